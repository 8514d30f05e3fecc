# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# Bash completion for botella(8).  The command itself knows the candidates.

_botella() {
    local line=${COMP_LINE:0:COMP_POINT} words found status=0 candidate
    # Not COMP_WORDS: bash splits those at ":" and "=", as in h1:17 and --volume=fast.
    # shellcheck disable=SC2162 # a backslash quotes, as on the command line
    read -a words <<<"$line"
    [[ $line != *[^\\][[:blank:]] ]] || words+=("")
    found=$("${1/#\~\//$HOME/}" --complete "${words[@]:1}" 2>/dev/null) || status=$?

    # Bash replaces only what follows the last of these two characters.
    local breaks=${COMP_WORDBREAKS//[^:=]/} kept=
    [[ -z $breaks ]] || kept=${words[-1]%"${words[-1]##*["$breaks"]}"}
    COMPREPLY=()
    while IFS= read -r candidate; do
        [[ -n $candidate ]] || continue
        printf -v candidate %q "${candidate#"$kept"}"
        COMPREPLY+=("$candidate")
    done <<<"$found"
    ((status != 10)) || compopt -o default 2>/dev/null || true # COMPLETE_FILES in cli/complete.h
}

complete -F _botella botella
