#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The command line: help, usage errors, exit codes, JSON.  And a cluster of two hosts on the loopback interface, each below
# a root folder of its own, without corosync: beginning, joining, refusals, kill -9, garbage, removing.  Needs no root.
set -euo pipefail

# shellcheck source=tests/cli/common.sh
source "$(dirname "$0")/common.sh"
begin botella
bin=$builddir/cli

a() { "$bin/botella" "$@" --root "$dir/a"; }
b() { "$bin/botella" "$@" --root "$dir/b"; }

# json FILTER FILE: a filter of python on the parsed JSON "j" must be true.
json() { python3 -c 'import json,sys; j=json.load(open(sys.argv[2])); sys.exit(not eval(sys.argv[1]))' "$1" "$2" ||
    fail "not so: $1 in $(cat "$2")"; }
have_python() { command -v python3 >/dev/null; }

# one_json CODE FILTER COMMAND ...: with --json it prints one JSON document and nothing else, for which a filter of jq is true.
one_json() {
    local code=$1 filter=$2 got=0
    shift 2
    command -v jq >/dev/null || return 0
    "$@" --json >"$dir/last.out" 2>"$dir/last.err" </dev/null || got=$?
    ((got == code)) || fail "exit code $got instead of $code: $* --json"
    jq -es "length == 1 and (.[0] | $filter)" "$dir/last.out" >/dev/null 2>&1 || fail "not so: one document, and $filter: $* --json"
}

daemon() {
    "$builddir/daemon/botellad" --root "$dir/$1" --stderr >>"$dir/$1.log" 2>&1 &
    running[$1]=$!
    wait_until "$1" host ls         # not only its socket, which outlives a daemon that was killed
}
socket() { echo "$dir/$1/run/botella/botellad.sock"; }

echo "# help and usage"
expect 2 "Usage: botella" "$bin/botella"
expect 0 "Exit codes: 0 done" "$bin/botella" --help
expect 0 "botella 0." "$bin/botella" --version
expect 2 "no verb frobnicate" "$bin/botella" frobnicate
expect 2 "host ls" "$bin/botella" host
expect 2 "has no verb frob" "$bin/botella" host frob
expect 0 "host remove HOST" "$bin/botella" host --help
expect 2 "unknown option: --frob" "$bin/botella" status --frob
expect 2 "unknown option: -x" "$bin/botella" status -x
expect 2 "too many arguments: x" "$bin/botella" status x
expect 2 "arguments are missing" "$bin/botella" init
expect 2 "needs a value: --zone" "$bin/botella" init c --zone
expect 2 "takes no value: --standby=x" "$bin/botella" init c --standby=x
expect 2 "given twice: --zone" "$bin/botella" init c --zone a --zone=b
# every verb has help that names its options
"$bin/botella" --help --all | sed -n 's/^  \([a-z][a-z-]*\( [a-z][a-z-]*\)\?\)\( .*\)\?$/\1/p' >"$dir/verbs"
[[ $(wc -l <"$dir/verbs") -ge 12 ]] || fail "only $(wc -l <"$dir/verbs") verbs in the help"
[[ -z $(sort "$dir/verbs" | uniq -d) ]] || fail "a verb that is there twice: $(sort "$dir/verbs" | uniq -d)"
while read -r verb; do
    # shellcheck disable=SC2086
    expect 0 "--json" "$bin/botella" $verb --help
done <"$dir/verbs"

if command -v jq >/dev/null; then
    echo "# with --json every verb prints one document, whatever is wrong"
    while read -r verb; do
        for arguments in "" x "x x"; do
            got=0
            # shellcheck disable=SC2086
            "$bin/botella" $verb $arguments --json --root "$dir/none" >"$dir/last.out" 2>"$dir/last.err" </dev/null || got=$?
            [[ $(jq -s length "$dir/last.out" 2>&1) == 1 ]] || fail "not one JSON document: botella $verb $arguments --json"
            ((got == 2)) || break           # those were too few
        done
    done <"$dir/verbs"
fi

# as_known PASSWD COMMAND ...: on a host with those users.
as_known() { unshare --mount --propagation private sh -c 'mount --bind "$0" /etc/passwd && exec "$@"' "$@"; }
if [[ $(id -u) == 0 ]] && as_known /etc/passwd true 2>/dev/null; then
    echo "# a host on which QEMU's number is somebody's"
    echo alice:x:74210:100::/:/bin/sh >"$dir/passwd"
    expect 3 "that is user alice here" as_known "$dir/passwd" "$bin/botella" init lab --name a --address 127.0.0.1 --root "$dir/taken"
    [[ ! -e $dir/taken ]] || fail "it has begun to make a cluster"
fi

echo "# without a cluster"
expect 1 "belongs to no cluster" a status
expect 1 "belongs to no cluster" a check
expect 1 "belongs to no cluster" "$builddir/daemon/botellad" --root "$dir/a" --stderr
expect 0 "VOLUME" a volume ls
expect 2 "not a token" a join nonsense
expect 2 "a token is required" a join

truncate -s 64M "$dir/lun"
expect 0 "Verdict: locks by caw" a volume probe "$dir/lun"
if command -v mkfs.ext4 >/dev/null; then
    mkfs.ext4 -q "$dir/lun"
    expect 3 "the LUN is not empty" a volume probe "$dir/lun"
fi
expect 1 "botella: $dir/nothing: No such file" a volume probe "$dir/nothing"
truncate -s 256M "$dir/found"
"${builddir:-.}/mkfs.botella" --label found --zone red "$dir/found" >"$dir/last.out" 2>&1 || fail "mkfs.botella"
cp --sparse=always "$dir/found" "$dir/copy"
expect 0 "not mounted here" a volume scan "$dir/found"
expect 0 "COPY of another LUN" a volume scan "$dir/found" "$dir/copy"
expect 0 "duplicate UUID" a volume scan "$dir/found" "$dir/copy"
one_json 0 '.dry_run and .copy and .label == "found"' a volume resign "$dir/copy" --dry-run
one_json 0 '.label == "found"' a volume id "$dir/found" --udev
expect 0 "" a volume scan "$dir/lun"
expect 1 "botella: $dir/nothing: No such file" a volume scan "$dir/nothing"
scan_here() { (cd "$dir" && a volume scan found); }
expect 0 "not mounted here" scan_here
expect 1 "127.0.0.1:1" a volume scan 127.0.0.1:1
expect 3 "uses all of it; it can grow when the LUN is " a volume grow "$dir/found"
expect 1 "botella: $dir/nothing: No such file" a volume grow "$dir/nothing"
truncate -s 512M "$dir/found"
expect 0 "would grow from 256.0 MiB to 512.0 MiB" a volume grow "$dir/found" --dry-run
expect 0 "has grown from 256.0 MiB to 512.0 MiB" a volume grow "$dir/found"
expect 0 "512.0 MiB" a volume scan "$dir/found"
"${builddir:-.}/fsck.botella" -n "$dir/found" >"$dir/last.out" 2>&1 || fail "fsck.botella of a volume that has grown"
truncate -s 400M "$dir/found"
expect 1 "has shrunk" a volume grow "$dir/found"
expect 0 "No volume is mounted" a volume df
expect 1 "no volume found is mounted" a volume df found

echo "# beginning one"
expect 2 "cannot be a cluster's name" a init a/b
expect 2 "cannot be a host's name" a init c --name a.b
expect 2 "numeric address" a init c --name x --address x
expect 2 "fast or safe" a init c --name x --profile quick
expect 3 "only a standby may be in several zones" a init c --name x --zone r,s
expect 0 "Cluster bottle was created" a init bottle --name alpha --address 127.0.81.1 --listen 127.0.81.1 --port "$port" \
    --profile fast --zone dmz
expect 3 "is host alpha of cluster bottle already" a init other
# Encrypted; and a token that does not grow with the number of hosts.
for line in "crypto_cipher: aes256" "crypto_hash: sha256" "token: [0-9]*" "token_coefficient: 0" "ring0_addr: 127.0.81.1"; do
    grep -qx " *$line" "$dir/a/etc/corosync/corosync.conf" || fail "no \"$line\" in corosync.conf"
done
[[ $(stat -c %a "$dir/a/etc/corosync/authkey") == 400 ]] || fail "mode of corosync's key"
expect 1 "botellad is not running" a status
daemon a
expect 1 "botellad runs already" "$builddir/daemon/botellad" --root "$dir/a" --stderr
expect 0 "alpha" a status
expect 0 "no corosync" a status
[[ $(stat -c %a "$(socket a)") == 600 ]] || fail "mode of the socket"

echo "# where systemd runs, init starts the services, corosync with its new configuration; with --root never those of this machine"
mkdir -p "$dir/bin" "$dir/s/run/systemd/system"
cat >"$dir/bin/systemctl" <<EOF
#!/bin/sh
echo "\$@" >>"$dir/systemctl"
[ "\$1" = restart ] || exit 0
"$builddir/daemon/botellad" --root "$dir/s" --stderr >>"$dir/s.log" 2>&1 </dev/null &
echo \$! >"$dir/s.pid"
EOF
chmod +x "$dir/bin/systemctl"
PATH=$dir/bin:$PATH expect 0 "Now start corosync and botellad" "$bin/botella" init other --name x --address 127.0.81.8 --root "$dir/o"
[[ ! -e $dir/systemctl ]] || fail "services were started for another root: $(cat "$dir/systemctl")"
PATH=$dir/bin:$PATH expect 0 '"services": "started"' "$bin/botella" init other --name x --address 127.0.81.8 --listen 127.0.81.8 \
    --port "$port" --root "$dir/s" --json
running[s]=$(cat "$dir/s.pid")
[[ $(cat "$dir/systemctl") == "enable corosync botellad"$'\n'"restart corosync botellad"$'\n'"enable --now botella-guests" ]] ||
    fail "systemctl $(cat "$dir/systemctl")"
expect 0 "botella1/127.0.81.8" "$bin/botella" join --token --root "$dir/s"
kill -9 "${running[s]}"
unset "running[s]"

echo "# joining"
token=$(a join --token --zone dmz,lan --standby 2>/dev/null)
expect 3 "only a standby may be in several zones" a join --token --zone dmz,lan
expect 2 "--hours needs a number from 1" a join --token --hours 0
wrong=${token%?}; [[ $token == *0 ]] && wrong+=1 || wrong+=0
expect 3 "the token is invalid" b join "$wrong" --name beta --address 127.0.81.2
IFS=/ read -r magic address tport print secret <<<"$token"
expect 3 "another CA than the token says" b join "$magic/$address/$tport/${print//[0-7]/8}/$secret" --name beta
expect 1 "Connection refused" b join "$magic/127.0.81.9/$tport/$print/$secret" --name beta
expect 1 "already; choose others with --name" b join "$token" --name alpha --address 127.0.81.2
expect 1 "already" b join "$token" --name beta --address 127.0.81.1
expect 2 "only valid with --token" b join "$token" --zone lan
expect 0 "This is now host beta of cluster bottle" b join "$token" --name beta --address 127.0.81.2 --listen 127.0.81.2
expect 3 "already" b join "$token"
"$bin/botella" join "$token" --root "$dir/c" --name gamma --address 127.0.81.3 >"$dir/last.out" 2>&1 &&
    fail "a used token"
grep -qE "refused the connection|token is invalid" "$dir/last.out" || fail "a used token: $(cat "$dir/last.out")"
[[ ! -e $dir/c/etc/botella/botella.conf ]]

echo "# both see each other"
daemon b
up() { grep -q '^Channel: *up' <("$bin/botella" host show "$2" --root "$dir/$1") &&
    grep -q '^Network: *heard' <("$bin/botella" host show "$2" --root "$dir/$1"); }
wait_until up a beta
wait_until up b alpha
expect 0 "standby" b host ls
expect 1 "there is no host nix" a host show nix
expect 0 "alpha, beta" a zone ls
expect 0 "beta" b zone show lan
expect 1 "zone nix" b zone show nix
expect 0 "certificate" a check
expect 0 "host.joined" a events
chmod 644 "$(find "$dir/b" -name host.key)"
expect 1 "others can read" b check
chmod 600 "$(find "$dir/b" -name host.key)"
if have_python; then
    a status --json >"$dir/status.json"
    json 'j["host"]=="alpha" and [h["name"] for h in j["hosts"]]==["alpha","beta"] and j["hosts"][1]["standby"]' \
        "$dir/status.json"
    a host show nix --json >"$dir/error.json" 2>/dev/null && fail "no such host"
    json 'j["error"]["code"]=="ENOENT"' "$dir/error.json"
    for verb in "host ls" "zone ls" "volume ls" "events" "check"; do
        # shellcheck disable=SC2086
        a $verb --json >"$dir/any.json"
        json 'isinstance(j,(list,dict))' "$dir/any.json"
    done
fi

echo "# the roster changes while only one of the two channels is up"
# Somebody who never answers sits on b's port: b dials a, a cannot dial b.
kill_hard b
perl -MSocket -e 'socket(S, PF_INET, SOCK_STREAM, 0) and setsockopt(S, SOL_SOCKET, SO_REUSEADDR, 1) and
    bind(S, pack_sockaddr_in($ARGV[1], inet_aton($ARGV[0]))) and listen(S, 9) or die "$!"; sleep' 127.0.81.2 "$port" &
running[squatter]=$!
squats() { bash -c "exec 3<>/dev/tcp/127.0.81.2/$port"; }
wait_until squats
daemon b
channel() { grep -q "^Channel: *$3" <("$bin/botella" host show "$2" --root "$dir/$1"); }
wait_until channel b alpha up
! channel a beta up || fail "a has a channel to who never answers"
expect 0 "host gamma" "$bin/botella" join "$(a join --token --zone dmz 2>/dev/null)" --root "$dir/c" --name gamma \
    --address 127.0.81.3 --listen 127.0.81.3
expect 0 "gamma" a host ls
expect 1 "there is no host gamma" b host show gamma
kill_hard squatter
wait_until channel a beta up
knows_gamma() { b host show gamma; }
wait_until knows_gamma
expect 0 "was removed" a host remove gamma --yes

echo "# volumes"
cat >"$dir/volume.json" <<'JSON'
{"label":"fast","uuid":"0a0a0a0a-0000-4000-8000-000000000001","zone":"dmz","source":"iscsi://x/y/0",
 "mount_point":"/vmfs/fast","read_only":false,"pid":1,"now_ns":1,"size_bytes":4294967296,"lockop":"caw","fence":"pr","beat_interval_ms":250,
 "lease_ms":3000,"suspect_ms":1000,"space":{"total_bytes":4294967296,"free_bytes":2147483648,"available_bytes":1,"pool_full":false},
 "supervisor":null,"net_lease":null,"rejoin":null,
 "lost":null,"self":{"slot":0,"generation":1,"incarnation":1},
 "slots":[{"slot":0,"state":"active","generation":1,"incarnation":1,"mine":true,"beat_matches":true,"beat_sequence":5,
 "beat_age_ms":null,"host":"alpha","host_uuid":"33c246a2-5569-4839-bf1b-5f0e8bed9f4b"}]}
JSON
sed -i "s|/vmfs/fast|$dir/vmfs/fast|" "$dir/volume.json"
mkdir -p "$dir/vmfs/fast/vms/web"
echo '[]' >"$dir/guests.json"
mkfifo "$dir/events"
exec {events}<>"$dir/events"
"${builddir:-.}/tests/cli/fake-volume" "$dir/a/run/botella/volume-fast.sock" "$dir/volume.json" "$dir/guests.json" "$dir/usage.json" \
    <&"$events" &
running[volume]=$!
wait_until test -S "$dir/a/run/botella/volume-fast.sock"
expect 0 "2.0 GiB" a volume ls
expect 0 "fencing by pr" a volume show fast
expect 0 "/vmfs/fast" a status
expect 1 "no volume slow" a volume show slow
mounted() { grep -q "volume.mounted.*volume fast is mounted" <(a events); }
wait_until mounted
zone_has_volume() { grep -qx "Volumes: fast" <(b zone show dmz); }       # b has not mounted it
wait_until zone_has_volume

echo "# a volume's daemon that does not answer: the others are shown, and it is told"
c() { "$bin/botella" "$@" --root "$dir/c"; }
mkdir -p "$dir/c/run/botella"
for name in good hung; do
    sed "s/fast/$name/g" "$dir/volume.json" >"$dir/$name.json"
    "${builddir:-.}/tests/cli/fake-volume" "$dir/c/run/botella/volume-$name.sock" "$dir/$name.json" "$dir/$name-guests.json" \
        "$dir/$name-usage.json" <&"$events" &
    running[$name]=$!
    wait_until test -S "$dir/c/run/botella/volume-$name.sock"
done
expect 0 "hung" c volume ls
sed -i 's/"mine":true/"mine":false/' "$dir/good.json" "$dir/hung.json"
one_json 0 '.dry_run and .volumes == ["good", "hung"]' c host fence alpha --dry-run
echo '[]' >"$dir/good-guests.json"
echo '{"total_bytes":4096,"free_bytes":4096,"promised_bytes":0,"held_bytes":0,"freeing":0,"other_bytes":0,"guests":[]}' >"$dir/good-usage.json"
one_json 1 'map(.label) == ["good"]' c volume df
one_json 1 'map(.volume) == ["good"]' c lock ls
echo '[]' >"$dir/hung-guests.json"
one_json 0 'map(.volume) == ["good"]' c lock ls --limit 1
cursor=$(c lock ls --limit 1 --json | jq -r '.[0].next_cursor')
one_json 0 '. == [{volume: "hung", guests: [], locks: []}]' c lock ls --cursor "$cursor"
one_json 0 'map(.volume) == ["hung"]' c lock ls --filter 'volume=h*'
one_json 0 '. == []' a lock ls --filter 'volume!=fast'
one_json 1 '.error.message | test("good")' c volume scrub
kill -STOP "${running[hung]}"
expect 1 "volume-hung.sock" c volume ls
grep -q "^good" "$dir/last.out" || fail "the other volume is not shown"
expect 0 "Volume:     good" c volume show good
expect 1 "unless it is the one that does not respond" c volume show hung
kill_hard good
for verb in "volume scrub" "volume df" "lock ls"; do
    # shellcheck disable=SC2086
    expect 1 "the state of that volume is unknown" c $verb
    [[ ! -s $dir/last.out ]] || fail "$verb: says more than it knows"
done
kill_hard hung
expect 0 "No volume is mounted" c volume scrub

echo "# a volume that becomes full: told once at each threshold, an alarm, and when it will be"
space_is() {
    sed -i "s/\"free_bytes\":[0-9]*/\"free_bytes\":$1/" "$dir/volume.json"
    told() { grep -qF -- "$2" <(a events); }
    wait_until told "$1" "$2"
}
nearly_full() { grep -q "guests pause when it is full: botella volume df fast" <(a status); }
! nearly_full || fail "an alarm too early"
space_is 400000000 "volume fast is 90 % full: 381.5 MiB are free"
nearly_full || fail "no alarm"
kept=$dir/a/var/lib/botella/space/0a0a0a0a-0000-4000-8000-000000000001
grep -q " 3894967296 4294967296$" "$kept" || fail "the history is not kept"
echo '{"total_bytes":4294967296,"free_bytes":1073741824,"promised_bytes":8589934592,"held_bytes":536870912,"freeing":0,"other_bytes":0,"guests":[]}' \
    >"$dir/usage.json"
expect 0 "OVER-COMMITTED by 4.0 GiB" a volume df fast
expect 0 "Reclaimable: 512.0 MiB" a volume df fast
grep -q "^Full in: *-$" "$dir/last.out" || fail "a forecast from nothing"
echo 'host {"slot":0,"state":"active","generation":1,"host":"alpha","event":"pool_low","now_ns":1}' >&"$events"
runs_low() { grep -q "volume fast: .*storage pool is low on space" <(a events); }
wait_until runs_low
sed -i 's/"pool_full":false/"pool_full":true/' "$dir/volume.json"
pool_is_full() { grep -q "^  the array has no space left for volume fast" <(a status); }
pool_was_full() { grep -q "volume fast: the array has no space left for it" <(a events); }
wait_until pool_was_full
pool_is_full || fail "no alarm"
sed -i 's/"pool_full":true/"pool_full":false/' "$dir/volume.json"
pool_is_good() { grep -q "the array has space for it again" <(a events); }
wait_until pool_is_good
! pool_is_full || fail "an alarm that does not end"
kill_hard a
for ((n = 40; n > 0; n--)); do
    echo "$(($(date +%s) - n * 10800 + 5400)) $((3894967296 - n * 13421772)) 4294967296"
done >"$kept"
expect 0 "Full in:     10 days" a volume df fast
expect 0 '"days_to_full": 10' a volume df --json
daemon a
wait_until mounted
space_is 4000000000 "volume fast is only 6 % full"
[[ $(grep -c "volume fast is 90 % full" <(a events)) == 1 ]] || fail "told again after a restart"
! nearly_full || fail "an alarm that does not end"

echo "# a host that dies three times in an hour is in quarantine until it is released"
beta=$(sed -n 's/^UUID: *//p' <(a host show beta))
tell_of_beta() {
    # Times of events count from the start of the machine.
    printf 'host {"slot":1,"state":"%s","generation":%s,"host":"beta","host_uuid":"%s","event":"%s","beat_age_ms":9,"now_ns":%s}\n' \
        "$1" "$2" "$beta" "$3" "$(awk '{ printf "%.0f", $1 * 1e9 }' /proc/uptime)" >&"$events"
    heard() { grep -q "volume.host .*volume fast: host beta (slot 1): $1" <(a events); }
    wait_until heard "$4"
}
state_of_beta() { grep -q "^State: *$1" <(a host show beta); }
for life in 1 2 3; do
    tell_of_beta active "$life" joined "has mounted it"
    wait_until state_of_beta alive
    tell_of_beta free "$((life + 1))" recovered_elsewhere "another host has recovered it"
    wait_until state_of_beta dead
    ((life == 3)) || { a host show beta >"$dir/last.out"; ! grep -q Quarantine "$dir/last.out" || fail "quarantined too early"; }
done
expect 0 "died 3 times in the last hour" a host show beta
expect 0 "until: botella host release beta" a host show beta
expect 0 "QUARANTINED" a host ls
expect 0 "host beta is in quarantine" a status
expect 0 "it is quarantined, as it died three times" a events
expect 0 "fenced from the volume" a events
kill_hard a
daemon a
wait_until mounted
still_quarantined() { grep -q "until: botella host release beta" <(a host show beta); }
wait_until still_quarantined
expect 1 "there is no host nix" a host release nix
expect 0 "Host beta accepts guests again" a host release beta
expect 0 "was not in quarantine" a host release beta
expect 0 "released from quarantine" a events
a host show beta >"$dir/last.out"
! grep -q Quarantine "$dir/last.out" || fail "still quarantined"
tell_of_beta active 4 joined "has mounted it"

echo "# who recovers a host sees to its guests at once, also before the volume has read the slots again"
echo '[{"name":"web","wanted":"running","mine":false,"held":false,"phase":"held","owner":{"slot":1,"generation":4,"alive":false},"other":null}]' \
    >"$dir/guests.json"
tell_of_beta active 4 recovered "its slot and all its locks were freed by this host"
urgent() { grep -q '"urgent": *true' <(a status --json); }
wait_until urgent

echo "# a guest whose run record is damaged keeps no other from being started, and people are told of it"
echo '[{"name":"old","error":"structure is damaged"},
 {"name":"mail","wanted":"running","mine":false,"held":false,"phase":"held","owner":{"slot":1,"generation":4,"alive":false},"other":null}]' \
    >"$dir/guests.json"
sees_mail() { grep -q "guest mail is down (desired state: running)" <(a status); }
wait_until sees_mail
misses_old() { grep -q "no failover for old" <(a status); }
wait_until misses_old
expect 0 "volume fast: no failover for old: its run record cannot be read: structure is damaged" a status
expect 0 "failover.unseen" a events
expect 0 "no failover for old" a failover status
echo 'no JSON' >"$dir/guests.json"
sees_none() { grep -q "volume fast: no failover for its guests: they cannot be listed" <(a status); }
wait_until sees_none
echo '[{"name":"web","wanted":"stopped","phase":"held","owner":null,"other":null}]' >"$dir/guests.json"
sees_all() { ! grep -q "no failover for" <(a status); }
wait_until sees_all
tell_of_beta active 5 joined "has mounted it"

echo "# locks and fencing"
expect 1 "no volume slow" a lock ls --volume slow
expect 1 "no volume slow" a lock show slow x
expect 1 "no volume slow" a lock break slow x
expect 1 "host nix has none of the volumes" a host fence nix
expect 3 "cannot fence itself" a host fence alpha --yes
expect 0 "0 of 1 slots are free" a volume show fast
expect 1 "there is no host nix" a migrate web nix
expect 1 "there is no host nix" a migrate web nix --dry-run
expect 1 "there is no guest mail" a migrate mail --cancel
expect 2 "--cancel takes only a guest" a migrate web beta --cancel
expect 3 "guest web is not running" a migrate web --cancel
printf 'version = 1\nuuid = 6f2a3b1c-0d4e-4f5a-8b9c-1d2e3f405162\nname = web\nmemory = 64M\n' >"$dir/vmfs/fast/vms/web/guest.conf"
one_json 0 '.name == "web"' a set web memory=128M cpu.count=2
grep -qx "memory = 128M" "$dir/vmfs/fast/vms/web/guest.conf" || fail "nothing was set"
echo '[{"name":"web","wanted":"running","phase":"held","owner":{"slot":1,"generation":5,"alive":true,"host":"beta"},"other":null}]' \
    >"$dir/guests.json"
expect 3 "guest web is not being migrated" a migrate web --cancel

kill -9 "${running[volume]}"
unset "running[volume]"
gone() { grep -q "volume.gone" <(a events); }
wait_until gone
expect 0 "No volume is mounted" a status

echo "# botellad killed, and restarted"
kill_hard b
silent() { grep -q '^Network: *silent' <(a host show beta); }
wait_until silent
expect 0 "host beta is silent" a status
expect 0 "host.silent" a events
daemon b
wait_until up a beta
wait_until up b alpha
expect 0 "host.heard" a events
expect 0 "volume.gone" a events --limit 100

echo "# what says nothing to people says it to programs"
one_json 0 '.armed == false' a failover disarm
one_json 0 '.armed' a failover arm
one_json 0 '.dry_run and .removed == "beta"' a host remove beta --dry-run

echo "# Ctrl-C cancels a migration and says what became of it; the second one does not wait for that"
kill_hard a
# agent [deaf]: one whose migrations do not end by themselves.
agent() {
    rm -f "$(socket a)"
    "${builddir:-.}/tests/cli/fake-agent" "$(socket a)" "$@" >"$dir/agent.out" &
    running[agent]=$!
    wait_until test -S "$(socket a)"
}
# begin COMMAND ...: in the background, where a script's programs ignore Ctrl-C.
begin() {
    env --default-signal=INT,HUP "$bin/botella" "$@" --root "$dir/a" >"$dir/last.out" 2>"$dir/last.err" </dev/null &
    running[command]=$!
}
asked() { grep -qx "$*" "$dir/agent.out"; }
# ends CODE WORDS
ends() {
    local got=0
    wait "${running[command]}" || got=$?
    unset "running[command]"
    ((got == $1)) || fail "exit code $got instead of $1"
    [[ -z $2 ]] || grep -qF -- "$2" "$dir/last.out" "$dir/last.err" || fail "no \"$2\""
}
agent
begin migrate web h2
wait_until asked guest.migrate web
kill -INT "${running[command]}"
ends 1 "guest web was cancelled"
asked cancel alpha:7 || fail "nobody was asked to cancel it"
kill_hard agent
agent
begin evacuate alpha --json
wait_until asked host.evacuate alpha
kill -INT "${running[command]}"
ends 1 "guest db was cancelled"
asked cancel alpha:7 || fail "nobody was asked to cancel it"
grep -qF "not tried any more" "$dir/last.out" || fail "the evacuation went on"
! asked guest.migrate mail || fail "the evacuation went on"
begin evacuate alpha
wait_until grep -q "^app: migrated from alpha to h2" "$dir/last.out"
kill -INT "${running[command]}"
ends 1 "mail is still on alpha: not tried any more"
[[ $(grep -c "^app: migrated" "$dir/last.out") == 1 ]] || fail "a migration is reported twice"
begin shutdown web
wait_until asked guest.shutdown web
kill -INT "${running[command]}"
ends 130 "Task alpha:7 continues. To follow it: botella task wait alpha:7"
kill_hard agent
agent deaf
begin migrate web h2
wait_until asked guest.migrate web
kill -INT "${running[command]}"
wait_until asked cancel alpha:7
kill -INT "${running[command]}"
ends 130 "press Ctrl-C again to exit without waiting"
kill_hard agent

echo "# a hangup does not cancel a task; a lost botellad leaves its id"
agent
begin migrate web h2
wait_until asked guest.migrate web
kill -HUP "${running[command]}"
ends 129 ""
begin migrate db h2
wait_until asked guest.migrate db
! asked cancel alpha:7 || fail "a hangup has cancelled the task"
kill_hard agent
ends 4 "botella task wait alpha:7"
daemon a
wait_until up a beta

echo "# garbage on the sockets"
if command -v socat >/dev/null; then
    head -c 100000 /dev/urandom | socat -t 0.2 - "UNIX-CONNECT:$(socket a)" >/dev/null 2>&1 || true
    printf '{"id":1,"call":"status"' | socat -t 0.2 - "UNIX-CONNECT:$(socket a)" >/dev/null 2>&1 || true
    head -c 3000000 /dev/zero | tr '\0' ' ' | socat -t 0.2 - "UNIX-CONNECT:$(socket a)" >/dev/null 2>&1 || true
    printf '%s\n' '{"id":1,"call":"host.remove","args":{"name":5}}' \
        '{"id":2,"call":"events.list","args":{"limit":"x"}}' \
        '{"id":3,"call":"host.invite"}' | socat -t 1 - "UNIX-CONNECT:$(socket a)" >"$dir/last.out"
    [[ $(grep -c '"error"' "$dir/last.out") == 3 ]] || fail "wrong arguments are not refused"
    head -c 100000 /dev/urandom | socat -t 0.2 - "TCP:127.0.81.1:$port" >/dev/null 2>&1 || true
    head -c 500 /dev/urandom | socat -t 0.2 - "UDP:127.0.81.1:$port" >/dev/null 2>&1 || true
fi
expect 0 "beta" a status

echo "# following events; a reader that goes away"
(a events --follow || true) | head -n 3 >"$dir/followed" &
running[follow]=$!

echo "# another host takes the CA over, and gives it back"
# ca_moves FROM TO HOST: as docs/guide/runbooks.md says.
ca_moves() {
    local conf generation
    conf=$(find "$dir/$2" -name cluster.conf)
    generation=$(sed -n 's/^generation = //p' "$conf")
    cat "$(find "$dir/$1" -name ca.key)" >"$dir/ca.key"
    install -m 600 "$dir/ca.key" "$(dirname "$(find "$dir/$2" -name host.key)")/ca.key"
    sed -i "s/^ca-host = .*/ca-host = $3/; s/^generation = .*/generation = $((generation + 1))/" "$conf"
    kill -HUP "${running[$2]}"
    knows() { grep -q "only host $2 can do that" <("$1" join --token 2>&1); }
    wait_until knows "$1" "$3"
}
ca_moves a b beta
expect 0 "botella1/127.0.81.2" b join --token
expect 3 "holds the cluster's CA" b host remove beta --yes
ca_moves b a alpha

echo "# removing"
expect 3 "not confirmed" a host remove beta
expect 0 "would be removed" a host remove beta --dry-run
expect 3 "holds the cluster's CA and cannot" a host remove alpha --dry-run
expect 1 "no such host" a host remove nix --dry-run
expect 3 "only host alpha can do that" b host remove beta --dry-run
expect 3 "holds the cluster's CA" a host remove alpha --yes
expect 1 "no such host" a host remove nix --yes
expect 3 "only host alpha can do that" b host remove alpha --yes
expect 0 "was removed" a host remove beta --yes
removed() { grep -q 'does not accept our certificate' <(b host show alpha); }
wait_until removed
expect 1 "there is no host beta" a host show beta
wait "${running[follow]}" || true
unset "running[follow]"
[[ $(wc -l <"$dir/followed") == 3 ]] || fail "events --follow"

echo "# who was removed joins again, as another host"
kill_hard b
token=$(a join --token --zone dmz 2>/dev/null)
expect 3 "run botella leave first" b join "$token"
rm "$(find "$dir/b" -name botella.conf)"
expect 0 "This is now host beta" b join "$token" --name beta --address 127.0.81.2 --listen 127.0.81.2
daemon b
wait_until up a beta
wait_until up b alpha
expect 0 "was removed" a host remove beta --yes
wait_until removed
kill_hard a
daemon a
wait_until removed
expect 1 "there is no host beta" a host show beta

echo "# damaged files"
conf=$(find "$dir/a" -name cluster.conf)
cp "$conf" "$dir/cluster.conf"
printf 'nonsense\n' >>"$conf"
kill -HUP "${running[a]}"
expect 1 "not of the form key = value" a status
cp "$dir/cluster.conf" "$conf"
expect 0 "alpha" a status
kill "${running[a]}"
wait "${running[a]}" || fail "botellad does not end well"
unset "running[a]"
[[ ! -e $(socket a) ]] || fail "the socket stays"
echo 'frob = 1' >>"$(find "$dir/a" -name botella.conf)"
expect 1 "frob: unknown key" "$builddir/daemon/botellad" --root "$dir/a" --stderr
echo "ok"
