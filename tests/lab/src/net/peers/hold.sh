#!/bin/bash
# keepalived's notify script for one address and one tunnel. $3 is the new state. It runs until the next state begins.
. "$(dirname "$0")/settings"
cd "$(dirname "$0")" || exit
[ ! -e /run/hold.pid ] || kill -- "-$(</run/hold.pid)"
echo $$ >/run/hold.pid
close() { swanctl --terminate --ike site --force --timeout -1; }
if [ "$3" != MASTER ]; then
    close
    # A standby can't test the tunnel. After a fault, it is ready again after as long as the default of `retry_after`.
    sleep 30
    echo 0 >tunnel
    exec sleep infinity
fi
./take.sh "$OWN_TABLE" "$OWN_INTERFACE" &
./take.sh "$OTHER_TABLE" "$OWN_INTERFACE" &
curl --silent --show-error --max-time 5 --aws-sigv4 "aws:amz:$AWS_REGION:ec2" \
    --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
    --data "Action=AssociateAddress&Version=2016-11-15&AllowReassociation=true&AllocationId=$ALLOCATION" \
    --data "NetworkInterfaceId=$OWN_INTERFACE&PrivateIpAddress=$SECONDARY" "$ENDPOINT"
until swanctl --initiate --child site --timeout 1; do close; done
exec ./pinger.sh
