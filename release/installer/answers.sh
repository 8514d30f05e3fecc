#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=dash disable=SC1091,SC2119 # libraries of the installer
# The installer's first step: loads botella.cfg from a local filesystem with the answers' label.
. /usr/share/debconf/confmodule
# shellcheck source=release/installer/disks.sh
. /usr/lib/botella/disks.sh

fail() {
    db_subst botella/error TITLE "The answer file cannot be used"
    db_subst botella/error TEXT "$1 Correct it and repeat this step, or continue with the next."
    db_input critical botella/error
    db_go
    exit 1
}

media() {
    local disk part
    for disk in $(disks) $(cd /sys/block && echo sr*); do
        ! is_san "$disk" || continue
        for part in $(parts_of "$disk"); do
            [ "$(probe "$part" LABEL)" != "$ANSWERS_LABEL" ] || echo "/dev/${part##*/}"
        done
    done
}

sleep 5 # for USB devices
udevadm settle
medium=$(media)
[ "$medium" ] || exit 0
[ -b "$medium" ] || fail "Several devices have the label $ANSWERS_LABEL."
mkdir -p /media
mount -t "$(probe "$medium" TYPE)" -o ro "$medium" /media || fail "$medium cannot be mounted."
[ -f /media/botella.cfg ] && debconf-set-selections /media/botella.cfg
status=$?
umount /media
rm -f /var/lib/preseed/log # it has the secrets
[ $status = 0 ] || fail "botella.cfg on $medium is missing, or has a syntax error."
: >/var/lib/botella-unattended
db_set finish-install/reboot_in_progress ''
db_fset finish-install/reboot_in_progress seen true
preseed_command preseed/early_command
