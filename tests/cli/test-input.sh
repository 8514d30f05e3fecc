#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Files and values as people save and type them, from the command to the result, on one host.
source "$(dirname "$0")/../rig/rig.sh"
need ssh-keygen iconv
cluster bottle a --zone dmz --profile fast
for label in fast slow; do
    volume "$label" a
done
for guest in web gold; do
    expect 0 "" a create "$guest" memory=64M display=none --disk 1M --volume fast
done
expect 0 "" a template gold
bom=$'\xef\xbb\xbf' nas=$dir/nas
mkdir "$nas"

# save NAME TEXT [ENCODING]
save() {
    printf %s "$2" | iconv -f UTF-8 -t "${3:-UTF-8}" >"$dir/$1"
    chmod 600 "$dir/$1"
}
warns() {
    expect 0 "botella: warning: $1" "${@:2}"
    [[ $(grep -c warning: "$dir/last.err") == 1 ]] || fail "more than one warning: ${*:2}"
}
silent() {
    expect 0 "" "$@"
    ! grep warning: "$dir/last.err" || fail "a warning: $*"
}

echo "# every verb takes every name of a volume"
{ head -c 32768 /dev/zero; printf '\1CD001\1'; } >"$dir/cd.iso"
truncate -s 64K "$dir/cd.iso"
truncate -s 1M "$dir/disk.img"
uuid=$(a volume ls --json | jq -r '.[] | select(.label == "slow").uuid')
count=0
for name in LABEL=slow label=slow "UUID=$uuid" "${uuid^^}" "$dir/a/slow/"; do
    count=$((count + 1))
    expect 0 "" a move web "$name" --dry-run
    expect 0 "" a disk move web 0 "$name" --dry-run
    expect 0 "" a disk add web 1M --on "$name"
    grep -q "^disk.$count.volume = slow" "$dir/a/fast/vms/web/guest.conf" || fail "not on $name"
    expect 0 "/slow/" a iso add "$dir/cd.iso" "$count.iso" --volume "$name"
    expect 0 "$count.iso" a iso ls --volume "$name"
    expect 0 "" a bin ls --volume "$name"
    expect 0 "" a import "$dir/disk.img" --dry-run --volume "$name"
    for verb in files show df; do expect 0 "" a volume "$verb" "$name"; done
    expect 3 "is mounted on host a" a volume forget "$name" --yes
    expect 0 "" a site invite other --volume "$name" --replace
    expect 0 "" a site set other "volume=$name" --json
    result_is .settings.volume '"slow"'
done
for name in UUID=slow "LABEL=$uuid"; do # as in 0.3.0
    for verb in show df; do expect 0 "slow ($uuid)" a volume "$verb" "$name"; done
done
expect 1 "UUID=slow" a iso ls --volume UUID=slow

echo "# durations, sizes and rates keep their meaning, and doubtful ones are explained"
silent a job create nightly 'schedule=every 1d' guests=web "to=$nas" \
    max-age=2w retry-delay=1d keep=7
warns "bwlimit=100Mb means bytes per second, not bits (100.0 MiB/s" a job set nightly bwlimit=100Mb
warns "schedule=every 1M means minutes" a job set nightly 'schedule=every 1M' enabled=no
warns "snapshot-age=3M means minutes (3 min)" a alarm set snapshot-age=3M --json
result_is '.name_warnings | length' 1
silent a alarm set snapshot-age=14d snapshot-size=50GB
warns "--expires 90 has no unit, so it means seconds" a token create t --role viewer --expires 90
warns "time 1M means minutes" a bin retention 1M
warns "--since 3m means minutes" a audit --since 3m
warns "migrate.max-downtime=30 has no unit" a set web migrate.max-downtime=30 start.delay=2m
warns "--disk 20480 has no unit" a create tiny memory=64M --disk 20480 --volume fast
warns "--retry-for 90 has no unit" a backup run tiny --to "$nas" --retry-for 90 --no-wait --json
result_is '.name_warnings | length' 1
expect 0 "" a task wait "$(jq -r .task "$dir/last.out")"
silent a snapshot create tiny one --freeze-timeout 1min
expect 0 "warning: suspend=3M means minutes" "$builddir/mount.botella" -o suspend=3M --help
silent "$builddir/mount.botella" -o suspend=3min --help
expect 2 "in brackets" a alarm set mail-server=smtp://::1
silent a alarm set 'mail-server=smtp://[::1]:25'
expect 0 "web" a list --filter state=Stopped

echo "# a backup opens with its key file, however that is saved again"
key='correct horse battery staple'
save plain "$key"$'\n'
save marked "$bom$key"$'\r\n'
save spaced "$key "$'\n\n'
save wide "$key"$'\r\n' UTF-16
for pair in plain:marked marked:plain plain:spaced spaced:plain plain:wide; do
    session=${pair/:/-} first=$dir/${pair%:*} second=$dir/${pair#*:}
    where=(--session "$session" --key-file)
    expect 0 "full" a backup run tiny --to "$nas" "${where[@]}" "$first"
    scribble "$dir/a/fast/vms/tiny/disk0.img" 0 8
    expect 0 "incremental" a backup run tiny --to "$nas" "${where[@]}" "$second"
    expect 0 "" a backup verify tiny --from "$nas" "${where[@]}" "$first"
    points=("$nas/$session"/tiny.*/2*)
    expect 0 "Done" bash "${points[-1]}/restore.sh" --key-file "$second" --extract "$dir/$session"
    same_file "$dir/$session/disk0.img" "$dir/a/fast/vms/tiny/disk0.img"
done
save wrong "${key^}"
expect 3 "wrong key" a backup run tiny --to "$nas" "${where[@]}" "$dir/wrong"

echo "# tokens"
token=$(a token create windows --role viewer 2>/dev/null | tail -n 1)
BOTELLA_TOKEN=$bom$token$'\r' expect 0 "windows" a whoami
cluster bottle b --zone dmz --profile fast
volume far b
for encoding in UTF-8 UTF-16LE; do
    save invitation "$bom$(a site invite other --replace 2>/dev/null)"$'\r\n' "$encoding"
    wait_until eval "b site pair home --replace <'$dir/invitation'"
done

echo "# cloud-init"
ssh-keygen -qt ed25519 -N '' -f "$dir/one"
ssh-keygen -qt rsa -b 2048 -N '' -f "$dir/two"
ssh-keygen -qt ecdsa -N '' -f "$dir/three"
ssh-keygen -qs "$dir/one" -I ops "$dir/three.pub"
save keys "$bom$(<"$dir/one.pub")"$'\r\n'"${bom}no-pty $(cat "$dir"/{two,three*}.pub)"$'\r\n'
for encoding in UTF-8 UTF-16LE; do
    save user-data "$bom#cloud-config"$'\r\n' "$encoding"
    silent a create "$encoding" --from gold --ssh-keys "$dir/keys" --user-data "$dir/user-data"
    seed=$dir/a/fast/vms/$encoding/cloud-init.iso
    grep -aq $'^#cloud-config\r' <(tr '\0' '\n' <"$seed") || fail "no user data"
    ! LC_ALL=C grep -aq "$bom" "$seed" || fail "a byte order mark in the seed"
done
for size in 200 201 32; do
    save cut "$(head -c "$size" "$dir/two.pub")"
    warns "--ssh-keys: a key on line 1 is cut short" \
        a create cut --from gold --ssh-keys "$dir/cut" --dry-run
done

echo "# import"
save domain.xml "<domain><name>d</name><memory>65536</memory><devices>
    <disk device='cdrom'><target dev='hdc'/><boot order='1'/></disk>
    <disk><source file='/data.img'/><target dev='vda'/><boot order='10'/></disk>
    <disk><source file='/system.img'/><target dev='vdb'/><boot order='2'/></disk>
    <disk><source file='/log.img'/><target dev='vdc'/><boot order='3'/></disk></devices></domain>"
expect 0 "" a import "$dir/domain.xml" --inspect --json
result_is '[.disks[].file]' '["/system.img","/data.img","/log.img"]'
save large.cfg "$(printf 'memory = 512\n#%0300000d' 0)"
expect 1 "at most 256 KiB" a import "$dir/large.cfg" --inspect

echo "# days are stored only when every host is known to read them"
via=a join_host c --zone lab
expect 3 "host c is older or has not reported" a job set nightly max-age=2d
expect 3 "give it in hours" a set web shutdown.timeout=1d
silent a job set nightly max-age=48h
start_daemon c
wait_until a job set nightly max-age=2d
