# The keys of a node, for boot.sh. They are SSM parameters, so they outlive each instance. Only the node's IAM role may read or write them.
#
#   node-1.identity   its certificate and key      node-1.public   its certificate, which all nodes read
#   admin.identity    the same for whoever may     admin.public
#                     read it: the first admin
#   tunnel-1.psk      the pre-shared key           kms-key.public  the ARN of the KMS key for the secrets
#   bgp.psk           the password of BGP, if the user has stored one
#
# If `arbiterctl pki publish` has stored the certificates of an authority, these count instead.

identity=/var/lib/route-arbiter-identity

# parameter NAME: prints an SSM parameter of the stack.
parameter() {
    aws ssm get-parameter --with-decryption --name "/route-arbiter/$stack/$1" --query Parameter.Value --output text
}

# fetch NAME FILE MODE [OWNER]: writes an SSM parameter to a file.
fetch() {
    echo "== reading the SSM parameter /route-arbiter/$stack/$1, which \`arbiterctl pki publish $stack\` writes"
    parameter "$1" >"$work/value"
    install -m "$3" -o "${4:-root}" -g "${4:-root}" "$work/value" "$etc/$2"
}

# exists NAME: reads the parameter into $work/value. Any failure but its absence ends the boot, so that no key is made twice.
exists() {
    parameter "$1" >"$work/value" 2>"$work/error" && return
    grep -qF '(ParameterNotFound)' "$work/error" || { cat "$work/error"; exit 1; }
    return 1
}

# await NAME: reads the parameter into $work/value, as soon as it can.
await() {
    local until=$((SECONDS + patience_s))
    until parameter "$1" >"$work/value" 2>"$work/error"; do
        [[ $SECONDS -lt $until ]] || { cat "$work/error"; exit 1; }
        sleep 5
    done
}

# store_once NAME FILE [OPTION...]: $work/value gets what is stored then. The other gateway may have been faster.
store_once() {
    if aws ssm put-parameter --type SecureString --name "/route-arbiter/$stack/$1" --value "file://$2" "${@:3}" 2>"$work/error"; then
        cp "$2" "$work/value"
    else
        grep -qF '(ParameterAlreadyExists)' "$work/error" || { cat "$work/error"; exit 1; }
        await "$1"
    fi
}

# store_secret NAME FILE: the same, under the KMS key of the stack. An older template has none.
store_secret() {
    local key
    if exists "$1"; then
        return 0
    elif exists kms-key.public; then
        key=$(<"$work/value")
        # While `arbiter-stack encrypt` moves a secret, only its copy exists.
        exists "$1.copy" || store_once "$1" "$2" --key-id "$key"
    else
        store_once "$1" "$2"
    fi
}

# key_of NAME HOLDER: $work/NAME gets the holder's own.crt and own.key. The first instance makes them.
key_of() {
    local folder=$work/$1
    echo "== reading or making the SSM parameter /route-arbiter/$stack/$1.identity"
    arbiterctl pki self-sign "$2" --cluster "$stack" --folder "$folder"
    cat "$folder"/own.{crt,key} >"$work/new"
    store_secret "$1.identity" "$work/new"

    sed '/END CERTIFICATE/q' "$work/value" >"$folder/own.crt"
    sed '1,/END CERTIFICATE/d' "$work/value" >"$folder/own.key"
    store_once "$1.public" "$folder/own.crt"
}

# exchange_certificates ID
exchange_certificates() {
    local holder
    key_of "node-$1" "node/$1"
    [[ $node != witness ]] || key_of admin admin/aws

    for holder in node-1 node-2 node-3 admin; do
        echo "== waiting for the SSM parameter /route-arbiter/$stack/$holder.public, which the first boot of another node writes"
        await "$holder.public"
        cp "$work/value" "$work/$holder.public"
    done
    arbiterctl pki trust --folder "$work/node-$1" "$work"/*.public
    install -d -m 700 -o arbiter -g arbiter "$identity"
    install -m 600 -o arbiter -g arbiter -t "$identity" "$work/node-$1"/{own.key,own.crt,ca.crt,access.json}
}

# get_identity ID
get_identity() {
    echo "== looking for an authority in SSM"
    if exists ca.crt; then
        install -m 644 "$work/value" "$etc/ca.crt"
        fetch "node-$1.crt" node.crt 644
        fetch "node-$1.key" node.key 600 arbiter
        fetch viewer-boot.crt viewer.crt 644
        fetch viewer-boot.key viewer.key 600
        return
    fi

    [[ -e $identity/access.json ]] || exchange_certificates "$1"
    sed -i -E -e "s|^ca = .*|folder = \"$identity\"|" -e '/^(certificate|key) = "node\./d' "$etc/cluster.toml"
}

# The roles of an older template may not ask for it.
get_password_of_bgp() {
    echo "== looking for the SSM parameter /route-arbiter/$stack/bgp.psk"
    if parameter bgp.psk >"$work/value" 2>"$work/error"; then
        install -m 640 -g arbiter "$work/value" "$etc/bgp.psk"
    else
        grep -qE '\((ParameterNotFound|AccessDeniedException)\)' "$work/error" || { cat "$work/error"; exit 1; }
    fi
}

# get_tunnel_key NAME: the first gateway makes it, unless the user has stored one.
get_tunnel_key() {
    echo "== reading or making the SSM parameter /route-arbiter/$stack/$1"
    arbiterctl tunnels secret "$work/$1"
    store_secret "$1" "$work/$1"
    install -m 600 "$work/value" "$etc/$1"
}
