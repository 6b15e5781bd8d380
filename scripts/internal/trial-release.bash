# What a test needs to run scripts/release: a clean clone and a throw-away key.

# clone_head DIRECTORY: the current commit, without the changes of the working tree.
clone_head() {
    git init --quiet "$1"
    git -C "$1" fetch --quiet --depth 1 "$PWD" HEAD
    git -C "$1" checkout --quiet --detach FETCH_HEAD
}

# use_keyring DIRECTORY: from here on, GnuPG does not see the keys of the user. Its agent exits when the directory is removed.
use_keyring() {
    export GNUPGHOME=$1
    mkdir -m 700 "$GNUPGHOME"
}

# make_key NAME [ALGORITHM]
make_key() { gpg --quiet --batch --passphrase '' --quick-generate-key "$1" "${2:-rsa3072}" sign never; }

# refuses PATTERN COMMAND...: succeeds if the command fails, and prints a line like this.
refuses() {
    local pattern=$1 output
    shift
    if output=$("$@" 2>&1); then
        printf '%s\nwas not refused: %s\n' "$output" "$*"
        return 1
    fi
    echo "$output"
    grep -qE -- "$pattern" <<<"$output" || { echo "was not refused with \"$pattern\": $*"; return 1; }
}
