#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# No false success: random verbs, back to back, from random hosts.  A model says which must succeed;
# each answer is compared with the QEMU processes that exist, and with `list` on another host.
# SEED and STEPS choose another run.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# shellcheck source=tests/daemon/lab.sh
. "$(dirname "$0")/lab.sh"

guests=(g1 g2 g10)
declare -A state=([g1]=absent [g2]=absent [g10]=absent) where=() uuid=() done_count=()

# expect STATUS HOST ARGUMENT...
expect() {
    local want=$1 status=0
    shift
    answer=$(b "$@" --json 2>"$LAB_DIR/stderr") || status=$?
    printf '%s# botella %s -> %d\n' "$1" "${*:2}" "$status"
    ((status == want)) || test_fail "exit code $status instead of $want: $(<"$LAB_DIR/stderr")"
    ((status != 0)) || done_count[$2]=1
}

is_up() { [[ ${state[$1]} == running || ${state[$1]} == paused ]]; }

# outcome GUEST IF_UP IF_STOPPED: the exit code that the model expects.
outcome() {
    case ${state[$1]} in
    absent) echo 1 ;;
    stopped) echo "$3" ;;
    *) echo "$2" ;;
    esac
}

do_create() {
    local exists=1
    [[ ${state[$2]} != absent ]] || exists=0
    expect $exists "$1" create "$2" memory=32M display=none shutdown.timeout=1s --disk 4M \
        --volume fast
    ((exists)) || state[$2]=stopped uuid[$2]=$(jq -r .uuid <<<"$answer")
}

do_migrate() {
    local to=h$((RANDOM % 4 + 1)) good=0
    [[ $to != h4 && $to != "${where[$2]:-}" ]] || good=3
    expect "$(outcome "$2" $good 3)" "$1" migrate "$3" "$to"
    is_up "$2" && ((good == 0)) || return 0
    where[$2]=$to
}

do_start() {
    expect "$(outcome "$2" 3 0)" "$1" start "$3"
    [[ ${state[$2]} == stopped ]] || return 0
    state[$2]=running where[$2]=$1
    [[ $1 != h4 ]] || where[$2]=$(jq -r .host <<<"$answer")
}

# do_verb VERB HOST GUEST NAME
do_verb() {
    local verb=$1 host=$2 guest=$3 name=$4
    case $verb in
    create | migrate | start) "do_$verb" "$host" "$guest" "$name" ;;
    stop) expect "$(outcome "$guest" 0 3)" "$host" stop "$name" ;;&
    shutdown) expect "$(outcome "$guest" 0 3)" "$host" shutdown "$name" --force ;;&
    stop | shutdown) ! is_up "$guest" || state[$guest]=stopped ;;
    pause | resume | reset) expect "$(outcome "$guest" 0 3)" "$host" "$verb" "$name" ;;&
    pause) ! is_up "$guest" || state[$guest]=paused ;;
    resume) ! is_up "$guest" || state[$guest]=running ;;
    snapshot) expect "$(outcome "$guest" 0 0)" "$host" snapshot create "$name" ;;
    set) expect "$(outcome "$guest" 0 0)" "$host" set "$name" "description=$RANDOM" ;;
    delete)
        expect "$(outcome "$guest" 3 0)" "$host" delete "$name" --yes
        is_up "$guest" || state[$guest]=absent
        ;;
    esac
}

modelled_qemus() {
    local guest
    for guest in "${guests[@]}"; do
        ! is_up "$guest" || echo "$guest ${where[$guest]}"
    done | sort
}

modelled_list() {
    local guest
    for guest in "${guests[@]}"; do
        if is_up "$guest"; then
            echo "$guest ${state[$guest]} ${where[$guest]} false"
        elif [[ ${state[$guest]} == stopped ]]; then
            echo "$guest stopped null false"
        fi
    done
}

begin_lab
RANDOM=${SEED:-16}
test_say "seed ${SEED:-16}"
verbs=(create start start start migrate migrate migrate migrate stop stop pause resume resume reset
    snapshot set delete shutdown)
listed='.[] | "\(.name) \(.state) \(.host) \(.stale)"'
guest=g1
for ((step = 0; step < ${STEPS:-150}; step++)); do
    # Mostly the same guest again, as races are between verbs about one guest.
    ((RANDOM % 4)) || guest=${guests[RANDOM % 3]}
    verb=${verbs[RANDOM % ${#verbs[@]}]} name=$guest
    [[ ${state[$guest]} != absent ]] || ((RANDOM % 2)) || verb=create
    [[ ${state[$guest]} == absent ]] || ((RANDOM % 4)) || name=${uuid[$guest]}
    do_verb "$verb" "${hosts[RANDOM % 4]}" "$guest" "$name"
    actual=$(qemus)
    equal "QEMU processes" "$(modelled_qemus)" "$actual"
    host=${hosts[RANDOM % 4]}
    case $((RANDOM % 4)) in
    0) equal "list on $host" "$(modelled_list)" "$(b "$host" list --json | jq -r "$listed")" ;;
    1)
        equal "status on $host" "$(modelled_list)" \
            "$(b "$host" status --json | jq -r ".guests | $listed")"
        ;;
    esac
done

test_say "stop right after a migration, asked of the source"
b h1 create web memory=32M display=none --disk 4M
for to in h2 h3 h2; do
    b h1 start web
    lab_on h1 sh -c "botella migrate web $to && botella stop web"
    equal "QEMU processes" "$(modelled_qemus)" "$(qemus)"
done
for verb in create start migrate stop pause resume delete; do
    [[ -n ${SEED:-}${STEPS:-} || -n ${done_count[$verb]:-} ]] || test_fail "no $verb has succeeded"
done
