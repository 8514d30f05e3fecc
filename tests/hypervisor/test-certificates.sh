#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The Secure Boot certificates of 2023, on a host whose OVMF lacks them.
source "$(dirname "$0")/../rig/rig.sh"
editor=/usr/bin/virt-fw-vars
! grep -qa "KEK 2K CA 2023" /usr/share/OVMF/OVMF_VARS_4M.ms.fd || skip "this OVMF has them"
[[ ! -e $editor ]] || mount --bind /dev/null $editor
add_bridges br0
cluster bottle a=alpha
volume here a --size 1G
vars=$dir/a/here/vms/old/uefi-vars-secure.fd

variables() { $editor --input "$1" --print --verbose 2>/dev/null; }
is_current() { [[ $(variables "$1" | grep -c 'subject.*CA 2023') == 3 ]] || fail "$1 is outdated"; }
boots() {
    a start "$1"
    wait_until grep -a BdsDxe "$dir/a/var/lib/botella/log/$1.console.log"
}
for guest in old new; do
    a create $guest memory=256M firmware=uefi secure-boot=yes display=none --disk 1M
done

echo "# without the package"
no_alarm a host.secure_boot_outdated
boots old
has_alarm a host.secure_boot_outdated
expect 0 "lacks the Secure Boot certificates" a upgrade-hardware old
expect 3 "" a upgrade-hardware old --certificates
expect 3 python3-virt-firmware a upgrade-hardware new --certificates
[[ -e $editor ]] || skip "the rest needs Debian 13's python3-virt-firmware"
umount $editor
wait_until no_alarm a host.secure_boot_outdated
a stop old

echo "# a new guest gets them, and its firmware keeps them"
boots new
a stop new
is_current "$dir/a/here/vms/new/uefi-vars-secure.fd"

echo "# an old one only on request, and loses no variable, certificate or snapshot"
a snapshot create old before
cp "$vars" "$dir/before"
assert '.old_certificates and (.enrolled | not)' a upgrade-hardware old
assert .enrolled a upgrade-hardware old --certificates --dry-run
cmp "$vars" "$dir/before"
assert .enrolled a upgrade-hardware old --certificates
is_current "$vars"
! grep -vxFf <(variables "$vars") <(variables "$dir/before") | grep -vE '^name=(db|KEK) ' ||
    fail "these are lost"
assert '.enrolled or .old_certificates | not' a upgrade-hardware old --certificates
a start old
a stop old
a rollback old before --yes
cmp "$vars" "$dir/before"

echo "# damaged variables, and an interrupted enrollment"
echo damaged >"$vars"
expect 1 "could not enroll" a upgrade-hardware old --certificates
[[ $(<"$vars") == damaged ]] || fail "they were overwritten"
cp "$dir/before" "$vars.saved"
expect 3 "was interrupted" a upgrade-hardware old --certificates
echo ok
