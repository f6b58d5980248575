#!/bin/bash
# Before an install or an upgrade: the server checks the files that its pods would get.
#
# A Secret may appear only with the release, from this chart, its parent or cert-manager. Stand-ins
# take the place of its files. SECRETS has a line "NAME FILE..." for each.
set -euo pipefail

given=/etc/quorate-new
running=/etc/quorate-release # empty before an install
made=/run/quorate/stand-ins
cd /etc/quorate

version=$(quorate --version 2>/dev/null)
if [[ $version == 'quorate 0.'[1-5].* ]]; then
    echo "Refused: the image has $version, and this chart needs 0.6.0 or later."
    exit 2
fi

link_mode() { # FOLDER
    case $(<"$1/quorate.yaml") in
        */run/quorate/links/*) echo generated ;;
        */etc/quorate/links/*) echo given ;;
        *) echo plaintext ;;
    esac
}

# A rendering without a cluster cannot see the running release. It sets the refusals that apply.
if [ -e "$running/quorate.yaml" ] && [ "$(link_mode "$running")" != "$(link_mode "$given")" ]; then
    refusal=
    if (($(<"$running/replicas") > 1 || $(<"$given/replicas") > 1)); then
        refusal=${ROLLING_LINKS_REFUSAL:-}
    fi
    if [ "$(link_mode "$running")" = plaintext ]; then
        refusal=${UNNAMED_LINKS_REFUSAL:-$refusal}
    fi
    if [ -n "$refusal" ]; then
        echo "Refused: $refusal."
        exit 2
    fi
fi

quoratectl cert ca --dir "$made" >/dev/null
quoratectl cert node "$QUORATE_NODE__NAME" --dir "$made" >/dev/null

stand_in() { # FILE
    mkdir -p "${1%/*}"
    case $1 in
        */tls.*) cat "$made/$QUORATE_NODE__NAME.${1##*.}" ;;
        */ca.crt | */ca.key) cat "$made/${1##*/}" ;;
        jwt/admin/keys) printf '{"keys": [{"kty": "oct", "k": "%064d"}]}\n' 1 ;;
        psk/keys) printf 'stand-in:%032d\n' 1 ;;
    esac >"$1"
    # A revocation list fits only its own CA.
    if [[ $1 == tls/ca.* ]]; then sed -i 's|crl: /etc/quorate/tls/ca.crl|crl: ""|' quorate.yaml; fi
}

umask 077
find "$given/..data/" -type d -printf './%P\n' | while read -r folder; do mkdir -p "$folder"; done
find "$given/..data/" -type f -printf '%P\n' | while read -r file; do
    cat "$given/$file" >"$file"
done

while read -ra line; do
    secret=${line[0]} files=("${line[@]:1}") missing=()
    for file in "${files[@]}"; do [ -e "$file" ] || missing+=("$file"); done
    if ((${#missing[@]} == ${#files[@]})); then
        echo "not checked: the Secret $secret does not provide ${files[*]} yet"
        for file in "${files[@]}"; do stand_in "$file"; done
    elif ((${#missing[@]})); then
        echo "Refused: the Secret $secret lacks the key ${missing[0]##*/}."
        exit 2
    fi
done <<<"$SECRETS"

echo stand-in >/etc/quorate-users/stand-in
if [ -e .password_file ]; then mv .password_file /etc/quorate-users/password_file; fi

cd /
if ! bash /etc/quorate/start.sh --check-config 2>&1; then
    echo "Refused: the server would not start with these values."
    exit 2
fi
