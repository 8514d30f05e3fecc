#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A ministry on one machine: three zones, one standby, 64 guests that write numbered records.
# lab/mec-site.sh builds it, lab/mec-steps.sh is what happens to it, and lab/mec-evidence.sh gives
# the verdict from outside.

set -euo pipefail
mec_here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=/dev/null
. "$mec_here/lab.sh"
# shellcheck source=lab/mec-site.sh
. "$mec_here/mec-site.sh"
# shellcheck source=lab/mec-evidence.sh
. "$mec_here/mec-evidence.sh"
# shellcheck source=lab/mec-steps.sh
. "$mec_here/mec-steps.sh"

keep='' output='' profile=safe stall_seconds=60

mec_usage() {
    cat <<'HELP'
Usage: sudo ./setup mec [OPTION]...
Runs 10 hosts on this machine: zones of 6, 1 and 2 hosts with a LUN each, and one standby.  64
guests are deployed from templates and write records.  Then: migrations, an evacuation, a host
killed in each zone, a stall of the array, a backup and a restore, refused zone crossings, and a
recovery drill of one zone.  It needs 18 GiB of memory.

  --keep                leave the lab up afterwards (./setup lab down ends it)
  --guests A,B,C        guests in the zones intranet, extranet and dmz (44,4,16); at least 6,1,2
  --profile fast|safe   how soon a silent host is suspected (safe)
  --stall SECONDS       how long the array stalls (60)
  --output DIR          for the timeline picture, figures and logs (a new one below /var/tmp)

Its last line is "mec: ok ..." with what was measured, or "mec: FAILED reason (logs in DIR)".
Exit status: 0 ok, 1 failed, 2 usage, 3 refused (not root, too little memory, or a lab is already
up), 130 or 143 interrupted.
HELP
}

mec_wrong() {
    echo "mec: $*; see ./setup mec --help" >&2
    exit 2
}

mec_refuse() {
    echo "mec: $*" >&2
    exit 3
}

mec_set_guests() {
    local counts i zone
    [[ $1 =~ ^([1-9][0-9]?,){2}[1-9][0-9]?$ ]] || mec_wrong "--guests takes three numbers: 44,4,16"
    IFS=, read -r -a counts <<<"$1"
    for i in "${!ZONES[@]}"; do
        zone=${ZONES[i]}
        ((counts[i] >= $(wc -w <<<"${HOSTS_OF[$zone]}"))) ||
            mec_wrong "--guests: every host of $zone needs a guest"
        guest_count[$zone]=${counts[i]}
    done
}

mec_options() {
    while (($#)); do
        case $1 in
        --keep) keep=yes ;;
        --help | -h) mec_usage && exit 0 ;;
        --guests | --profile | --stall | --output)
            (($# > 1)) || mec_wrong "$1 needs a value"
            case $1 in
            --guests) mec_set_guests "$2" ;;
            --profile) profile=$2 ;;
            --stall) stall_seconds=$2 ;;
            --output) output=$2 ;;
            esac
            shift
            ;;
        *) mec_wrong "unknown option $1" ;;
        esac
        shift
    done
    [[ $profile == fast || $profile == safe ]] || mec_wrong "--profile takes fast or safe"
    [[ $stall_seconds =~ ^[1-9][0-9]{0,2}$ ]] || mec_wrong "--stall takes 1 to 999 seconds"
}

available_mib() { awk '$1 == "MemAvailable:" { print int($2 / 1024) }' /proc/meminfo; }

mec_requirements() {
    local needed=$((1024 + 230 * $(site_guests | wc -l)))
    [[ $(id -u) == 0 ]] || mec_refuse "this makes namespaces and mounts: run it as root"
    lab_in_use >/dev/null || mec_refuse "$(lab_in_use)"
    (($(available_mib) >= needed)) ||
        mec_refuse "it needs $needed MiB of memory, and $(available_mib) MiB are available;" \
            "use fewer --guests"
    [[ $output ]] || output=$(mktemp -d /var/tmp/botella-mec.XXXXXX)
    mkdir -p "$output" || mec_refuse "cannot create $output"
}

# step TITLE: a heading, and a mark in the timeline.
step() {
    printf '\n== %d:%02d %s\n' $((SECONDS / 60)) $((SECONDS % 60)) "$1"
    [[ ! -d $EVIDENCE ]] || echo "$(now_ns) $1" >>"$EVIDENCE/steps"
}

mec_keep_logs() {
    local host
    cp -r "$EVIDENCE" "$LAB_DIR/array/console.log" "$output/" 2>/dev/null || :
    for host in $(lab_hosts); do
        mkdir -p "$output/$host"
        cp -r --no-preserve=ownership "$LAB_DIR/$host"/{log,var-lib-botella/{log,*.json*}} \
            "$output/$host/" 2>/dev/null || :
    done
}

mec_end() {
    if [[ $keep ]]; then
        lab_release
        echo "   The lab stays up: ./setup lab shell $STANDBY; ./setup lab down ends it."
    else
        lab_down
    fi
}

mec_failed() {
    [[ $BASHPID == "$$" ]] || { echo "mec: $*" >&2 && exit 1; }
    trap - EXIT ERR
    trap '' INT TERM
    mec_keep_logs
    mec_end || echo "mec: the lab could not be removed completely: try ./setup lab down" >&2
    echo "mec: FAILED $* (logs in $output)"
    exit "${mec_status:-1}"
}

mec_main() {
    local verdict
    if [[ ${1:-} == --only-check ]]; then
        mec_options "${@:2}"
        return
    fi
    mec_options "$@"
    mec_requirements
    trap 'mec_status=130; mec_failed interrupted' INT
    trap 'mec_status=143; mec_failed interrupted' TERM
    # shellcheck disable=SC2154 # set by lab_die
    trap 'mec_failed "${lab_died:-ended with status $?}"' EXIT
    trap '[[ $BASHPID != "$$" ]] || mec_failed "${BASH_SOURCE[0]##*/}, line $LINENO"' ERR
    set -E
    site_build "$profile"
    steps_run "$stall_seconds"
    evidence_verdict "$output"
    verdict=$(jq -r 'to_entries | map("\(.key)=\(.value)") | join(" ")' <<<"$headline")
    trap '' INT TERM
    if [[ $keep ]]; then site_revive; fi
    mec_keep_logs
    mec_end || mec_failed "the lab could not be removed"
    trap - EXIT ERR
    echo "mec: ok $verdict"
}

mec_main "$@"
