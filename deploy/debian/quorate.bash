# bash completion for quorate(8). Flags and option names come from the program's own help.
# shellcheck shell=bash

_quorate() {
    local word=${COMP_WORDS[COMP_CWORD]} words
    case ${COMP_WORDS[COMP_CWORD - 1]} in
        --set)
            words=$("$1" --help | sed -n 's/^ *\([a-z_.0-9]*\) (.*) = .*/\1=/p')
            compopt -o nospace 2>/dev/null
            ;;
        --check-acl) words="publish subscribe" ;;
        --hash-as) words="argon2id scram-sha-256 scram-sha-512" ;;
        --role) words="read inspect operate admin" ;;
        *)
            [[ $word == -* ]] || return 0
            words=$("$1" --help | grep -E '^ +-' | grep -oE -e '--[a-z-]+')
            ;;
    esac
    mapfile -t COMPREPLY < <(compgen -W "$words" -- "$word")
}
complete -o default -F _quorate quorate
