#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Placement rules stay with their guests, and keys that apply at once do so.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/templates/definitions.sh"

# planned GUEST KEY EXPECTED
planned() { reports "$3" ".hosts[].guests[] | select(.guest == \"$1\").$2" b failover plan; }
stop() { for guest; do expect 0 "" a stop "$guest"; done; }

case_rename() {
    new a2
    new a1 apart=a2
    expect 0 "" a start a1
    expect 0 "" b rename a2 a3
    expect 3 "apart from guest a1" b start a3 --on alpha
    is "$(value a1 apart)" "$(value a3 uuid)" "the stored rule"
    reports '"a3"' .apart c show a1
    expect 0 "" b start a3
    planned a1 apart '"a3"'
    expect 3 "apart from guest a3" a migrate a1 beta
    new a2
    expect 0 "" a start a2
    expect 0 "" c set a1 apart=
    expect 0 "" a migrate a1 beta
    stop a1 a2 a3
}

case_names_in_files() {
    new n2
    stopped_guest a n1 --volume cold
    printf 'together = "n1, n2, later" # one rack\r\n' >>"$(conf n1 cold)"
    expect 0 "" a start n1
    expect 3 "together with guest n1" b start n2 --on beta
    expect 3 "guest n1 names it" c rename n2 n3
    cp "$(conf n1 cold)" "$dir/valid"
    echo "memroy = 1G" >>"$(conf n1 cold)"
    expect 3 "rules of guest n1" b rename n2 n3
    cp "$dir/valid" "$(conf n1 cold)"
    expect 0 "" b rename n2 n3
    expect 3 "together with guest n1" b start n3 --on beta
    reports '"n1,n3,later"' .together c show n1
    grep -q '# one rack' "$(conf n1 cold)" || fail "a comment was lost"
    expect 0 "" c rename n3 n4
    stop n1
}

case_delete() {
    new d1 apart=d2
    new d2
    expect 0 "" a start d1
    expect 3 "apart from guest d1" a start d2 --on alpha
    expect 0 "" b delete d2 --yes
    new d2
    expect 0 "" a start d2
    stop d1 d2
}

case_entry() {
    local uuid
    new e1
    new e2
    uuid=$(value e2 uuid)
    expect 0 "" c set e1 memory=64M apart=e2
    is "$(value e1 apart)" "$uuid" set
    sed 's/^apart.*/together = e2/' "$(conf e1)" >"$dir/edited"
    expect 0 "" b edit e1 --file "$dir/edited"
    is "$(value e1 together)" "$uuid" edit
    expect 0 "" a template e1
    expect 0 "" a create e3 --from e1 together= apart=e2
    is "$(value e3 apart)" "$uuid" deploy
}

case_copy() {
    new c1
    new original
    cp -a "$dir/a/here/vms/original" "$dir/a/here/vms/copy"
    sed -i 's/^name.*/name = copy/' "$(conf copy)"
    expect 0 copy a list --refresh
    expect 0 "" a set c1 apart=copy
    expect 0 "" a rename copy copy2
    is "$(value c1 apart)" copy2 "a rule about a copy"
    rm -r "$dir/a/here/vms/copy2"
}

case_at_once() {
    new f
    new g
    expect 0 "" a start f
    expect 0 "" b set f failover=off failover.priority=7 tags=x start=auto
    reports '[false,7,"x","auto",[]]' \
        '[.failover.restart, .failover.priority, .tags, .start, .pending]' c show f
    planned f restart false
    expect 0 "" b set f apart=g
    expect 3 "apart from guest f" a start g --on alpha
    expect 0 "" b set f apart=
    expect 0 "" a start g
    stop f g
}

# Last, as it ends a host.  Without the rule, the standby would get the guest.
case_z_failover() {
    local qemu
    new z1 failover=off apart=z2
    new z2
    expect 0 "" a start z1
    expect 0 "" b rename z2 z3
    expect 0 "" c start z3
    qemu=$(qemu_of a z1)
    expect 0 "" b set z1 failover=restart
    kill_daemons a here
    kill -9 "$qemu"
    wait_until holds 'any(.name == "z1" and .state == "running" and .host != "alpha")' b list
    state_is b z1 running beta || fail "it was restarted beside its rival"
    told_failover b z1
}

run_cases
