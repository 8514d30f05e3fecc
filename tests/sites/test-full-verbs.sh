#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# On a full volume, each verb that writes either completes, or changes nothing and says how much it
# needs; its dry run agrees.  The table runs twice: on volumes that are full of data, and on volumes
# where small and empty files have also taken all that they can get.
if [[ -z ${FULL_OF:-} ]]; then
    FULL_OF=data "$(dirname "$0")/../sandbox.sh" "$0" || exit
    FULL_OF=files exec "$0"
fi
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/sites.sh"
need fallocate qemu-img
two_sites

# The outcome when it is full of data and of files, the site, and the command.  After "done+", the
# space that has come back is filled again.
table() {
    cat <<TABLE
done    refused a create new memory=32M --disk 4M --volume tight
refused refused a create copy --from pattern --full --volume tight
refused refused a create linked --from pattern --volume tight
refused refused a import $dir/image.raw --name imported --volume tight
refused refused a iso add $dir/image.iso second.iso --volume tight
refused refused a restore idle --from $dir/target --as restored --volume tight
refused refused a restore idle --from $dir/target --replace
refused refused a move outside tight
refused refused a disk move outside 0 tight
done    refused a disk add outside 4M --on tight
done    refused a disk add idle 4M
done    done    a disk grow idle 0 +4M
done    done    a set idle memory=64M
done    done    a resize idle --cpus 2
done    done    a upgrade-hardware idle
done    done    a cdrom insert idle first.iso
done    done    a cdrom eject idle
done    done    a rename pattern model
done    done    a template model --undo
done    done    a register tight found
refused refused a rollback idle old --yes
refused refused a rollback wide old --yes
done+   done+   a rollback idle newest --yes
done    done    a snapshot set idle old --description text
done    refused a snapshot create idle more
done    refused a snapshot create wide more
done    refused a clone idle twin
done    refused a clone wide double
done    done    a backup run wide --to $dir/target
done    done    a start live
refused refused a suspend live
refused refused a snapshot create live ram --memory
done    done    a site sync west live
done+   done+   a move live fast
done    done    a stop live
done+   done+   a snapshot delete idle old
done+   done+   a disk move wide 0 fast
done+   done+   a move idle fast
done+   done+   a disk remove stray 0 --delete
done    done    a delete model --yes
done    done    a undelete model
done    done    a delete model --yes
done+   done+   a bin purge model --yes
done+   done+   a delete stray --purge --yes
done+   done+   a iso rm first.iso
refused refused a site sync west outside
refused refused b site test east live
refused refused b site failover east outside --at $old_point --force --yes
done    done    b site failover east outside --force --yes --start-all
done+   done+   b site remove east live --yes
TABLE
}

small_volume() {
    volume "$2" "$1" --size 512M
    mkdir "$1/$2/fill"
    touch "$1/$2/fill/large"
}
fill_up() {
    ! fallocate -l 1G "$1/fill/large" 2>/dev/null || fail "$1 is not full"
    [[ $FULL_OF == files ]] || return 0
    while ((++files)) && { echo text >"$1/fill/$files"; } 2>/dev/null; do :; done
    while touch "$1/fill/$((++files))" 2>/dev/null; do :; done
}
# Names and contents, with those of snapshots.  Locks may appear, and a failed cycle keeps its point
# at the source for the next one.
contents() {
    local places=([ab]/*/{vms,disks,iso,.staging,.moves,.recycle}/* b/brim/.replicas/*/*/)
    find "${places[@]}" a/tight/vms/*/.snapshots -type d -print -o -exec cksum {} + |
        grep -v ' 0 .*/run.json$\|a/fast/.*/.snapshot-' | sort
}
# outcome EXPECTED COMMAND...
outcome() {
    local status=0 pattern='[0-9] ?[KMG](iB)? (are )?needed|needs (more than |at least )?[0-9]'
    "${@:2}" >last.out 2>&1 </dev/null || status=$?
    case $1/$status in
    done*/0) ;;
    refused/[13]) [[ $(<last.out) =~ $pattern ]] ;;
    *) false ;;
    esac || wrong "not $1, exit code $status: ${*:2}: $(<last.out)"
}
wrong() { echo "WRONG: $*" && ((++mistakes)); }
has_dry_run() {
    [[ $2 != create || $* == *--from* ]] && grep -q -- '^ *--dry-run' <("$@" --help)
}
try() {
    local before
    echo "$*"
    [[ $1 == done* ]] || before=$(contents)
    ! has_dry_run "${@:2}" || outcome "$@" --dry-run
    outcome "$@"
    [[ $1 == done* ]] || diff <(echo "$before") <(contents) || wrong "it has changed something"
    [[ $1 != done+ || $2 != a ]] || fill_up a/tight
}

files=0 mistakes=0
small_volume a tight
small_volume b brim
b site invite east --volume brim 2>/dev/null | a site pair west >/dev/null
wait_until is_connected a
wait_until is_connected b
head -c 2M /dev/urandom | tee image.iso >image.raw
printf '\1CD001' | dd of=image.iso bs=32K seek=1 conv=notrunc,sync status=none
expect 0 "" a iso add image.iso first.iso --volume tight
for name in idle live wide pattern stray outside; do
    new_guest $name 4M
    scribble a/fast/vms/$name/disk0.img 64 3072
    [[ $name == outside ]] || expect 0 "" a move $name tight
done
mv a/tight/vms/stray a/tight/found
mkdir target
expect 0 "" a template pattern
expect 0 "" a backup run idle --to "$dir/target"
expect 0 "" a disk add wide 4M --on fast
for name in idle wide; do
    expect 0 "" a snapshot create $name old
    scribble a/tight/vms/$name/disk0.img 64 2048
    expect 0 "" a snapshot create $name newest
done
cp a/tight/vms/idle/disk0.img idle.img
fallocate -p -l 3M a/tight/vms/idle/disk0.img
wait_until a site sync west live
wait_until a site sync west outside
old_point=$(b site replicas east outside --json | jq -r '.replicas[0].points[0].point')
scribble a/fast/vms/outside/disk0.img 1024 2048
expect 0 "" a site sync west outside
cp a/fast/vms/outside/disk0.img outside.img
# The next cycle discards data before it fails, and that must be undone without space.
fallocate -p -o 1M -l 1M a/fast/vms/outside/disk0.img
scribble a/fast/vms/outside/disk0.img 2048 2048
fill_up a/tight
fill_up b/brim

shopt -s nullglob
while read -r -u 3 -a row; do
    [[ $FULL_OF == data ]] || row[0]=${row[1]}
    try "${row[0]}" "${row[@]:2}"
done 3< <(table)
same_file a/fast/vms/idle/disk0.img idle.img
same_file b/brim/vms/outside/disk0.img outside.img
check state_is b outside running
expect 0 "" b stop outside

truncate -s 1G tight.lun
try "done" a volume grow tight
try "done" a restore idle --from "$dir/target" --as restored --volume tight
for volume in a/tight b/brim; do
    wait_until umount $volume
    wait "${running[mount-${volume/\//-}]}"
    expect 0 "" "$builddir/fsck.botella" -n "${volume#?/}.lun"
done
((mistakes == 0)) || fail "$mistakes mistakes on volumes that are full of $FULL_OF"
