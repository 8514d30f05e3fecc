#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The installer still knows, reads and accepts the answers in each release's answer file.
# An array stands in for debconf; test-cluster.sh runs the whole installer.
set -euo pipefail
installer=${srcdir:?}/release/installer
declare -A answers

fail() {
    echo "FAILED: $*"
    exit 1
}

db_input() { :; }
go() { :; }
# shellcheck disable=SC2034 # the installer reads it
db_get() { RET=${answers[$1]:-}; }
complain() { fail "$file: $1"; }

# Only the constants, and the functions that validate answers.
# shellcheck source=/dev/null
source <(sed -n '/^[A-Za-z_]*=/p; /^ask.*() {$/,/^}/p' "$installer/questions.sh")

type_of() { sed -n "\\|^Template: $1\$|,/^\$/s/^Type: //p" "$installer/templates"; }
is_read() { grep -qE "(db_get botella/|answer )${1#botella/}\\b" "$installer"/*.sh; }

grep -qx ANSWERS_LABEL=BOTELLA_CFG "$installer/disks.sh" || fail "the medium's label has changed"
grep -qF /botella.cfg "$installer/answers.sh" || fail "the file's name has changed"

for file in "$srcdir"/tests/release/answers-*.cfg; do
    answers=()
    while read -r owner question type value; do
        [[ $owner == d-i ]] || continue
        [[ $(type_of "$question") == "$type" ]] || fail "$file: there is no $type $question"
        is_read "$question" || fail "$file: nothing reads $question"
        answers[$question]=$value
    done <"$file"

    for action in new join later; do
        answers["botella/cluster"]=$action
        ask_cluster
    done
    echo "${file##*/}: ${#answers[@]} answers are accepted"
done
