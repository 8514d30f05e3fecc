#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=dash disable=SC1091,SC2119 # libraries of the installer
# The installer's step before partitioning.  Nothing is written to a disk until it has succeeded.
. /usr/share/debconf/confmodule
# shellcheck source=release/installer/disks.sh
. /usr/lib/botella/disks.sh
db_capb backup
NAME='[A-Za-z0-9][A-Za-z0-9_-]{0,62}'
URL='(https?://[][A-Za-z0-9._~:/%+-]+)?'
TOKEN='botella1/[0-9A-Fa-f.:]+/[0-9]{1,5}/[0-9a-f]{64}/[0-9a-f]{32}'
optional=high
[ ! -e /var/lib/botella-unattended ] || optional=low

go() { db_go || exit 10; } # back to the main menu

complain() {
    db_subst botella/error TITLE "$1"
    db_subst botella/error TEXT "$2"
    db_fset botella/error seen false
    db_input critical botella/error
    go
}

# ask PRIORITY QUESTION PATTERN EXPECTED: until the answer, left in $RET, matches.
ask() {
    local priority="$1"
    while :; do
        db_input "$priority" "botella/$2"
        go
        db_get "botella/$2"
        ! printf '%s\n' "$RET" | grep -qxE "$3" || return 0
        complain "Invalid answer for botella/$2" "Enter $4."
        db_fset "botella/$2" seen false
        priority=critical
    done
}

ask_cluster() {
    local name='up to 63 letters, digits, "-" and "_"' url='an http or https URL, or nothing'
    ask critical cluster 'new|join|later' "new, join or later"
    case $RET in
    new)
        ask $optional cluster_name "$NAME" "$name"
        ask medium zone "$NAME" "$name"
        ;;
    join) ask critical token "$TOKEN" "the whole token, which begins with botella1/" ;;
    esac
    ask $optional ntp_server '[A-Za-z0-9.:-]*' "one host name or address, or nothing"
    ask $optional repository "$URL" "$url"
    ask medium debian_mirror "$URL" "$url"
    ask medium security_mirror "$URL" "$url"
    ask low ssh_key '((ssh|ecdsa|sk)-[^ ]+ [A-Za-z0-9+/=]+( .*)?)?' "a public SSH key, or nothing"
}

label_of() {
    local model
    model=$(attribute "$1/device/model" | tr -cd 'A-Za-z0-9 ._-')
    echo "$1: $(gigabytes "$1") GB${model:+ $model} ($(content_of "$1"))"
}

choose_disk() {
    local names='' labels='' refused='' reason
    for disk in $(disks); do
        reason=$(why_refused "$disk")
        if [ "$reason" ]; then
            refused="${refused:+$refused, }$disk ($reason)"
        else
            names="${names:+$names, }$disk" labels="${labels:+$labels, }$(label_of "$disk")"
        fi
    done
    if [ -z "$names" ]; then
        complain "No usable system disk" "Botella needs a local disk of at least $DISK_MIN_GB GB \
without a volume or datastore. Nothing was changed. Not usable: ${refused:-no disk was found}."
        exit 10
    fi
    db_subst botella/choose_disk NAMES "$names"
    db_subst botella/choose_disk LABELS "$labels"
    db_subst botella/choose_disk REFUSED "${refused:-none}"
    db_fset botella/choose_disk seen false
    db_input critical botella/choose_disk
    go
    db_get botella/choose_disk
    disk=$RET
}

is_confirmed() {
    db_subst botella/confirm LABEL "$(label_of "$disk")"
    db_set botella/confirm false
    db_fset botella/confirm seen false
    db_input critical botella/confirm
    go
    db_get botella/confirm
    [ "$RET" = true ]
}

# Succeeds if the answer file has named a disk that may be erased.
take_answered_disk() {
    db_get botella/disk
    [ "$RET" ] || return 1
    if ! disk=$(answered_disk "$RET"); then
        complain "The answer file's disk cannot be used" "$disk"
        return 1
    fi
    db_get botella/erase
    may_erase_unattended "$disk" "$RET" || is_confirmed
}

rm -f /var/lib/botella-disk
ask_cluster
take_answered_disk || until choose_disk && is_confirmed; do :; done
usable_disks | grep -qxF -e "$disk" || exit 1
echo "/dev/$disk" >/var/lib/botella-disk
for question in partman-auto/disk grub-installer/bootdev; do
    db_set $question "/dev/$disk"
    db_fset $question seen true
done
