# Makes the OpenPGP signatures of a release. scripts/release loads this file.

# use_key NAME: selects the secret key of GnuPG with which the other functions sign. Exits if it can't sign a release.
use_key() {
    local keys algorithm
    keys=$(gpg --batch --with-colons --list-secret-keys -- "$1" 2>/dev/null) || true
    if [[ $(grep -c '^sec:' <<<"$keys") -ne 1 ]]; then
        say "--key $1 must name exactly one secret key of GnuPG. Take its fingerprint from \`gpg --list-secret-keys\`"
        exit 1
    fi
    signing_key=$(awk -F : '$1 == "fpr" { print $10; exit }' <<<"$keys")

    # A trial at the real time, which an expired key fails. It also asks for the passphrase before the long build.
    algorithm=$(gpg --local-user "$signing_key" --status-fd 1 --yes --output /dev/null --detach-sign </dev/null |
        awk '$2 == "SIG_CREATED" { print $4 }') || { say "the key $signing_key can't sign; see the message of gpg above"; exit 1; }
    if [[ $algorithm != 1 ]]; then
        say "the key $signing_key does not sign with RSA, which every version of rpm can verify. See docs/internals/releasing.md"
        exit 1
    fi

    # An RSA signature has no random part, so with a fixed time it is reproducible. It must not be older than any part of the published
    # key. That has only the newest self-signatures, and for sqv the key was not valid before them.
    signing_time=$(public_key | gpg --batch --with-colons --with-sig-list --show-keys |
        awk -F : -v time="$SOURCE_DATE_EPOCH" '/^(pub|sub|sig):/ && $6 > time { time = $6 } END { print time }')
}

# sign ARGUMENT...: gpg with the selected key.
sign() { gpg --quiet --yes --local-user "$signing_key" --faked-system-time "$signing_time!" --digest-algo SHA256 --armor "$@"; }

# sign_detached FILE: writes FILE.asc.
sign_detached() { sign --output "$1.asc" --detach-sign "$1"; }

# sign_rpm FILE: adds the signature to the package itself.
sign_rpm() {
    rpmsign --addsign --define "__gpg $(command -v gpg)" --define "_gpg_name $signing_key" --define "_gpg_digest_algo sha256" \
        --define "_gpg_sign_cmd_extra_args --quiet --faked-system-time $signing_time!" "$1" >/dev/null
}

public_key() { gpg --batch --armor --export-options export-minimal --export "$signing_key"; }
