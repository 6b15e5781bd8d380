#!/bin/sh
# Simulates the AWS CLI for publish.rs. It writes its arguments, and the file that the last one names, to `calls` in the directory above.
# If there is a file `refuse`, it refuses node-2.key.
for value; do :; done
if [ -e ../refuse ] && [ "$value" = file://node-2.key ]; then
    echo "An error occurred (AccessDenied)" >&2
    exit 254
fi
echo "$*" >>../calls
/bin/cat "${value#file://}" >>../calls
