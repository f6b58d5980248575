#!/bin/bash
# Creates the Secrets ADMIN_SECRET, LINK_CA_SECRET and USERS_SECRET, where named, for a release that
# was rendered without a cluster. It may only create, so one that exists stays as it is.
#
# They do not get the release's instance label: Argo CD would take them for its own and prune them.
set -euo pipefail

account=/var/run/secrets/creator
server=$KUBERNETES_SERVICE_HOST
if [[ $server == *:* ]]; then server="[$server]"; fi

create() { # NAME TYPE FILE...
    local file code
    {
        printf 'apiVersion: v1\nkind: Secret\nmetadata: {name: "%s"}\ntype: %s\n' "$1" "$2"
        echo stringData:
        for file in "${@:3}"; do
            printf '  %s: "%s"\n' "$file" "$(sed -z 's/\n/\\n/g' "$file")"
        done
    } >request
    code=$(printf 'Authorization: Bearer %s\n' "$(<"$account/token")" |
        curl --silent --show-error --max-time 20 --cacert "$account/ca.crt" --header @- \
            --header 'Content-Type: application/yaml' --data-binary @request \
            --output answer --write-out '%{http_code}' \
            "https://$server:$KUBERNETES_SERVICE_PORT/api/v1/namespaces/$NAMESPACE/secrets")
    case $code in
        201) echo "created the Secret $1" ;;
        409) echo "the Secret $1 exists and stays as it is" ;;
        *)
            echo "cannot create the Secret $1: HTTP $code: $(<answer)"
            exit 1
            ;;
    esac
}

cd /tmp
if [ -n "$ADMIN_SECRET" ]; then
    quoratectl cert ca --dir . >/dev/null
    quoratectl cert node quorate-admin --dir . --host quorate-admin --valid-for 3649d >/dev/null
    mv quorate-admin.crt tls.crt
    mv quorate-admin.key tls.key
    create "$ADMIN_SECRET" kubernetes.io/tls tls.crt tls.key ca.crt
fi
if [ -n "$LINK_CA_SECRET" ]; then
    rm -f ca.crt ca.key
    quoratectl cert ca --dir . >/dev/null
    create "$LINK_CA_SECRET" Opaque ca.crt ca.key
fi
if [ -n "$USERS_SECRET" ]; then
    od -An -N16 -tx1 /dev/urandom | tr -d ' \n' >quorate
    create "$USERS_SECRET" Opaque quorate
fi
