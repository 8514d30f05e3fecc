#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Two teams on two hosts.  Only host a has the volume, so the calls to host b are relayed.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/access/common.sh"

cluster lab a b
volume one a --size 1G
wait_until has_volume b a one
for guest in "web1 tags=web" "web2 tags=web,prod" "db1 tags=db" "mine owner=web-team" \
    "base tags=images owner=builders" "raw tags=web qemu.args=-S"; do
    read -ra words <<<"$guest"
    expect 0 "" a create "${words[@]}" memory=32M display=none --disk 4M
done
expect 0 "" a template base
web=$(new_token web --groups web-team)
db=$(new_token db --groups db-team)
expect 0 "" a grant add web-team owner --tag web
expect 0 "" a grant add web-team viewer --tag images
expect 0 "" a grant add web-team administrator --tag lab
expect 0 "" a grant add db-team operator --guest db1
expect 0 "" a grant add db-team viewer --tag prod
subscribe web "$web"

echo "# lists show a team's own guests"
expect 0 "" as "$web" b list --json
is "$(field '.[] | "\(.name):\(.role)"')" \
    "base:viewer mine:owner raw:owner web1:owner web2:owner" list
expect 0 "" as "$db" b status --json
is "$(field '.guests_total, .guests[].name')" "2 db1 web2" status
is "$(jq -nc --arg auth "$web" '{id: 1, call: "guest.list", args: {$auth, offset: 2, limit: 2}}' |
    send | jq -r '.result[].name' | xargs)" "raw web1" "a page"
for verb in "host ls" "zone ls" "iso ls" "top" "tasks" "events" "show web1" "snapshot ls web1"; do
    read -ra words <<<"$verb"
    expect 0 "" as "$web" b "${words[@]}"
done

echo "# a foreign guest looks like one that does not exist"
denied as "$web" b show db1
hidden=$(<"$dir/last.err")
denied as "$web" b show db2
is "$(<"$dir/last.err")" "${hidden//db1/db2}" "refusal"
denied as "$web" b delete db1 --yes
denied as "$db" b delete db1 --yes
denied as "$db" b start web2
denied as "$web" b volume df one

echo "# an owner cannot reach into the host"
for setting in qemu.args=-S disk.1.lun=/dev/none passthrough=0000:03:00.0 boot.kernel=/etc/passwd \
    cdrom.0.file=/etc/passwd disk.1.file=guest.conf uuid=6f2a3b1c-0d4e-4f5a-8b9c-1d2e3f405162; do
    denied as "$web" b set web1 "$setting"
    denied as "$web" b create new memory=32M --volume one "$setting"
    denied as "$web" b create new --from base "$setting"
    { grep -v "^${setting%%=*} " "$dir/a/one/vms/web1/guest.conf" && echo "$setting"; } >"$dir/edit"
    denied as "$web" b edit web1 --file "$dir/edit"
done
denied as "$web" b cdrom insert web1 /etc/passwd
denied as "$web" b disk add web1 4M --file run.json
denied as "$web" b clone raw copy
expect 0 "" a template raw
denied as "$web" b create copy --from raw
sed 's/32M/48M/' "$dir/a/one/vms/raw/guest.conf" >"$dir/edit"
expect 0 "" as "$web" b edit raw --file "$dir/edit"

echo "# nor change who has rights"
for setting in tags=web,lab tags=web,images owner=db-team; do
    denied as "$web" b set web1 "$setting"
done
denied as "$web" b set web2 tags=web
denied as "$web" b set mine owner=
denied as "$web" b create new memory=32M --volume one tags=prod
denied as "$db" b create new memory=32M --volume one
expect 0 "" as "$web" b snapshot create web1 before
expect 0 "" as "$web" b set web1 tags=web,blue memory=64M
expect 0 "" as "$web" b rollback web1 before --yes
expect 0 "" a set web1 cpu.limit=50%
denied as "$web" b rollback web1 before --yes
denied as "$web" b clone web1 copy --snapshot before

echo "# a deployed guest belongs to the team, not to the template's users"
expect 0 "" a grant rm web-team --tag lab
expect 0 "" as "$web" b create web3 --from base
expect 0 "" as "$web" a create web4 memory=32M
expect 0 "" as "$web" b clone web3 web5
expect 0 "" a list --json
is "$(field '.[] | select(.name > "web2") | .tags, .owner')" "web null web null web null" new
expect 0 "Not inherited from the template: tags=images" a create secret --from base
assert 'all(.name != "secret")' as "$web" b list
assert '.[] | select(.name == "secret") | .owner == null' a list
check a delete secret --yes --purge
guest=$(new_token guest)
expect 0 "" a grant add token:guest viewer --guest base
expect 0 template.deploy as "$web" a history tasks --json
for kind in tasks events; do
    expect 0 template.deploy a history "$kind" --json
    expect 0 "" as "$guest" a history "$kind" --json
    ! grep -F template.deploy "$dir/last.out" || fail "a template's viewer sees foreign $kind"
done

echo "# tasks and events"
volume two a --size 1G
expect 3 "another guest has the name db1" as "$web" a rename web4 db1
expect 0 "" a create db1 memory=32M tags=web --volume two --json
own_db1=$(field .uuid)
expect 0 "" as "$db" b start db1 --volume one --json
task=$(field .task)
expect 3 "another guest has the name db1" as "$web" a stop db1 --volume two
expect 0 "" as "$db" b stop db1 --volume one
expect 0 "" a delete db1 --volume two --yes
expect 0 "token:db@b" as "$db" b task show "$task"
denied as "$web" b task show "$task"
denied as "$web" b task cancel "$task"
expect 0 "" as "$web" b tasks --json
is "$(field '.tasks[].call')" \
    "snapshot.create snapshot.rollback template.deploy snapshot.clone" tasks
expect 0 "" as "$db" b events --json
is "$(field '[.events[].guest] | unique[]')" db1 events
expect 0 "" a rename web5 web6
expect 0 "" a template web4
wait_until grep -q guest.template.\*web4 "$dir/web.events"
wait_until grep -q cluster.changed "$dir/web.events"
is "$(grep -Fw db1 "$dir/web.events" | jq -r '.event, .data.guest_uuid' | xargs)" \
    "guest.deleted $own_db1" "events about the team's db1, and none about the foreign one"

echo "# a grant follows its guest, and does not pass to another of the same name"
expect 0 "" a rename db1 db9
expect 0 "" a create db1 memory=32M --volume one
expect 0 "" as "$db" b show db9
denied as "$db" b show db1
expect 0 "guest db9" a grant ls

echo "# the audit shows a relayed call once"
expect 0 "" b audit --user token:db --guest db1 --outcome "done" --json
is "$(field '.records | length')" 0 "the audit of the new db1"
expect 0 "" b audit --user token:db --guest db9 --outcome "done" --json
is "$(field '.records[] | .actor, .call, .host')" \
    "token:db@b guest.start a token:db@b guest.stop a" audit

echo "# grants and tokens survive the host that made them"
admin=$(new_token admin --role administrator)
expect 0 "" as "$admin" b set web1 qemu.args=-S
kill_hard a
kill_hard b
start_daemon b
expect 0 "tag web" as "$web" b whoami
expect 0 "guest.start" as "$admin" b audit --limit 1000 --json
