#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Every tool works on an array that admits only the names of docs/guide/san.md, also after a crash
# has left this host's reservation; and a volume that fences by time can be raised.

# shellcheck source=tests/lab/common.sh
. "$(dirname "$0")/common.sh"
test_requires
trap test_ended EXIT
trap 'exit 1' INT TERM

b() { on h1 300 botella "$@"; }
# holds FILTER ARGUMENT...
holds() { b "${@:2}" --json | jq -e "$1" >/dev/null || test_fail "botella ${*:2}: not $1"; }
mount_on() { on "$1" 120 mount --mkdir -t botella "$2" /vmfs/v; }
umount_on() {
    on "$1" 60 umount /vmfs/v
    until_true 30 "the end of the mount on $1" gone "$1" " /vmfs/v"
}
has_data() { on "$1" 30 grep -qx kept /vmfs/v/file || test_fail "the file is lost on $1"; }
logins() { lab_net_on "$1" ss -Htn state established dst "${ARRAY_ADDRESS:?}" | wc -l; }
has_logins() { (($(logins "$1") == $2)); }
crash() {
    local host
    for host; do lab kill "$host"; done
    for host; do lab start "$host"; done
}

lab down
lab up --hosts 2 --array uml --luns 4 --size 512M --profile safe
source=$(array_source)
both_portals=${source/:3260/:3260,$ARRAY_ADDRESS:3261}

test_say "the names are known before the first volume, and no others are admitted"
name=iqn.2026-11.org.botella:$(sed -n 's/^uuid = //p' "${LAB_DIR:?}/h2/etc-botella/botella.conf")
holds "[.initiators[] | select(.transport == \"iscsi\").name] ==
    [\"$name\" + (\"\", \":beat\", \":2\", \":beat:2\")]" host facts h2
b host facts h2 | grep -F "$name:beat:2" || test_fail "host facts does not print the names"
stranger=iqn.2026-12.lab:stranger
refused 1 "maps the LUN to $stranger " on h1 60 mkfs.botella --initiator $stranger "$source"

test_say "a probe that lacks a name stops, and formats nothing"
lab admit $stranger
refused 1 "same name with :beat" on h1 120 mkfs.botella --initiator $stranger "$source"
holds '.luns | length == 4 and all(.content == "empty")' lun ls "$ARRAY_ADDRESS"

test_say "volume create, and two logins per portal and volume"
holds '.fence == "pr" and all(.hosts[]; .state == "mounted")' \
    volume create fast "${both_portals%/0}/3" --quick
until_true 30 "four logins" has_logins h2 4
holds '.volume == "fast"' volume retire fast --yes

test_say "a volume that fences by time is raised, and keeps its data"
on h1 120 mkfs.botella -q --label v --zone intranet --slots 4 --fence time "$source"
mount_on h2 "$source"
on h2 30 sh -c 'echo kept >/vmfs/v/file'
refused 3 "in use" b volume probe --apply "$source"
umount_on h2
refused 1 "" b volume probe --apply "$(array_source 1)"
holds '.applied and .fence == "pr"' volume probe --apply "$source"
holds '.applied == false' volume probe --apply "$source"

test_say "scan, LABEL= and fsck"
echo "scan = $ARRAY_ADDRESS" >>"$LAB_DIR/h1/etc-botella/botella.conf"
b volume scan | grep -F "$source" || test_fail "the scan does not find the volume"
on h1 60 fsck.botella -n LABEL=v
mount_on h1 label:v
mount_on h2 "$source"
has_data h1
holds '.reserved' volume reservations v
holds '.fence_method == "sessions"' volume show v

test_say "a repair refuses a mounted volume, and does not disturb the mount"
refused 8 "mounted" on h1 120 fsck.botella -y "$source"
on h1 30 sh -c 'echo kept >/vmfs/v/other && sync /vmfs/v/other'
umount_on h2
refused 8 "host h1 has the volume mounted" on h2 120 fsck.botella -y "$source"
mount_on h2 "$source"

test_say "after a crash of all hosts, the one that held the reservation repairs"
crash h1 h2
status=0
on h1 240 fsck.botella -y "$source" || status=$?
((status <= 1)) || test_fail "fsck.botella -y: status $status"
on h2 60 fsck.botella -n "$source"
mount_on h1 "$source"
has_data h1
on h1 30 grep -qx kept /vmfs/v/other

test_say "a copy of the LUN is resignatured"
dd if="${LAB_DATA:?}/lun0.img" of="$LAB_DATA/lun2.img" bs=1M conv=notrunc,sparse status=none
b volume resign "$(array_source 2)" --label copy --yes
on h1 60 fsck.botella -n LABEL=copy

test_say "after a crash, the host that held the reservation clears it"
crash h1
holds '.removed == 2' volume reservations "$source" --clear --yes
mount_on h2 "$source"
has_data h2
echo ok
