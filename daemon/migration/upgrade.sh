#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# One host's part of `botella cluster upgrade` and `botella updates`:
#
#     upgrade.sh survey RUN_DIR [refresh] [SETTING=VALUE...]
#     upgrade.sh check|install|reboot RUN_DIR [VOLUME...] [/plan [PACKAGE=VERSION|PACKAGE-]...]
#
# A survey prints the lines of updates_survey.h.  botellad runs the other actions as maintenance
# hooks, and reports their last line after a failure.  Each can be repeated.  Only what the plan
# names is installed.
set -uo pipefail
export LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
action=$1 run=$2 words=("${@:3}")
root=${run%/run/botella} # not empty with botellad --root
botella=$(dirname "$0")/../../sbin/botella
[[ -x $botella ]] || botella=$(dirname "$0")/../../cli/botella # in a build tree

fail() {
    echo "$*"
    exit 1
}

# Adds the first error of dpkg, or else of apt, from the log that is this script's output.  The
# line stays short enough for botellad to report all of it.
fail_with_cause() {
    local log=/proc/$$/fd/1 cause=''
    [[ ! -f $log ]] ||
        cause=$({ grep -a -m 1 -A 1 '^dpkg: error' "$log" || grep -a -m 1 '^E: ' "$log"; } |
            tr -s '[:space:]' ' ' | tr -cd '[:print:]' | cut -c 1-250)
    fail "$1${cause:+: ${cause% }}"
}

[[ $root != "$run" ]] || fail "botella.conf has moved its run directory; work on it by hand"

# One action at a time.  The programs that an action starts do not inherit the lock.
if [[ $action != reboot && -z ${BOTELLA_UPGRADE_LOCKED:-} ]]; then
    BOTELLA_UPGRADE_LOCKED=yes exec flock -o "$run/upgrade.lock" "$0" "$@"
fi

# shellcheck source=daemon/migration/upgrade-apt.sh
source "$(dirname "$(realpath "$0")")/upgrade-apt.sh"
# shellcheck source=daemon/migration/upgrade-running.sh
source "$(dirname "$(realpath "$0")")/upgrade-running.sh"
cd / || exit

volumes=() plan=()
read_plan() {
    local word in_plan=''
    for word in "${words[@]}"; do
        if [[ $word == /plan ]]; then
            in_plan=yes
        elif [[ $in_plan ]]; then
            plan+=("$word")
        else
            volumes+=("$word")
        fi
    done
}

has_systemd() { [[ -d $run/../systemd/system ]]; }

# Prints a sentence for each reason why this host cannot be upgraded.
obstacles() {
    has_systemd || echo "it cannot be rebooted without systemd"
    case $(dpkg_state) in
    busy) echo "another program is installing packages; try again when it has finished" ;;
    broken) echo "an earlier installation is incomplete; run apt-get --fix-broken install there" ;;
    esac
}

do_survey() {
    local word changes removals outdated
    for word in "${words[@]}"; do
        [[ $word != *=* ]] || apply_setting "${word%%=*}" "${word#*=}"
    done
    [[ " ${words[*]} " != *" refresh "* ]] || refresh

    list_installed | sed 's/^/installed /'
    show_last_refresh
    ! is_offered botella || echo offered
    [[ $(dpkg_state) != broken ]] || echo broken
    obstacles | sed 's/^/problem /'

    changes=$(list_changes)
    removals=$(list_old_kernels "$changes")
    outdated=$(list_outdated)
    printf '%s\n' "$changes" "$removals" "$outdated"
    list_space "$changes" "$removals"
    { sed -n 's/^outdated //p' <<<"$outdated" && list_effects "$changes"; } | sed 's/^/expected /'
}

# Prints those of the changes that are not in the plan.
unplanned() {
    awk '$1 == "package" { print $2 "=" $4 }' <<<"$1" |
        grep -vxFf <(printf '%s\n' "${plan[@]}")
}

# Fails if apt cannot make these changes, or would do more than the plan says.
check_changes() {
    local text
    text=$(sed -n 's/^problem //p' <<<"$1" | head -n 1)
    [[ -z $text ]] || fail "$text"

    text=$(unplanned "$1" | head -n 1)
    [[ -z $text ]] || fail "apt would install $text, which is not in the plan"
}

check_space() {
    local _ needed free path
    while read -r _ needed free path; do
        ((needed <= free)) ||
            fail "$path needs $((needed >> 20)) MiB, but has $((free >> 20)) MiB; free some space"
    done < <(list_space "$1" "$2")
}

do_check() {
    local text changes
    grep -q '^botella ' <(list_installed) ||
        fail "Botella was not installed from its Debian packages; upgrade it by hand"
    text=$(obstacles | head -n 1)
    [[ -z $text ]] || fail "$text"

    freeze_lists || fail "its package lists cannot be copied to $frozen"
    use_frozen_lists

    changes=$(list_changes)
    check_changes "$changes"
    apt dist-upgrade --no-remove --download-only || fail "the upgrade cannot be downloaded"
    check_space "$changes" "$(list_old_kernels "$changes")"
}

# Prints the lines of list_old_kernels that the plan has too.
planned_removals() {
    list_old_kernels "$1" |
        grep -xFf <(printf '%s\n' "${plan[@]}" | sed -n 's/\(.*\)-$/remove \1/p')
}

# Sets the PATH of the packages' scripts.
guard_scripts() {
    local path=$PATH
    eval "$(apt-config shell path DPkg::Path)"
    hold_carriers "$cache/bin" "$path" || fail "$cache/bin cannot be written"
    apt_options+=(-o "DPkg::Path=$cache/bin:$path")
}

install_packages() {
    local changes=$1 removals names missing
    removals=$(planned_removals "$changes")
    check_space "$changes" "$removals"
    guard_scripts

    mapfile -t names < <(awk 'NF { print $2 }' <<<"$removals")
    ((${#names[@]} == 0)) || apt purge "${names[@]}" ||
        fail_with_cause "old kernels could not be removed"
    apt dist-upgrade --no-remove || fail_with_cause "the packages could not be installed"

    missing=$(printf '%s\n' "${plan[@]}" | grep '=' | grep -vxFf <(list_installed | tr ' ' '='))
    [[ -z $missing ]] || fail "apt has not installed ${missing%%$'\n'*}"
    apt clean
}

restart_volumes() {
    local volume
    for volume in "${volumes[@]}"; do
        BOTELLA_ROOT=$root "$botella" volume restart "$volume" ||
            fail "volume $volume could not be restarted"
    done
}

ask_for_reboot() { echo "$1" >>"$run/reboot-required" || exit; }

# Takes a line of list_effects.  Guests and reboots are left to the task.
put_in_force() {
    case $1/$2 in
    reboot/*) ask_for_reboot "$2" ;;
    guests/*) echo "$2" >>"$run/guests-outdated" || exit ;;
    restart/mount.botella) ;;
    restart/systemd-manager) systemctl daemon-reexec || ask_for_reboot systemd ;;
    restart/botella*) systemctl try-restart "$2" || fail "$2 could not be restarted" ;;
    restart/*) systemctl try-restart "$2" || ask_for_reboot "$2" ;;
    esac
}

do_install() {
    local changes effects kind name
    [[ $(dpkg_state) != broken ]] || fail "$(obstacles | tail -n 1)"
    use_frozen_lists

    # The file keeps what these packages call for, in case this action has to be repeated.
    changes=$(list_changes)
    check_changes "$changes"
    list_certain_effects "$changes" >>"$run/upgrade-effects" || exit
    install_packages "$changes"

    # The volumes come first, as their restart needs botellad.
    rm -f "$run/guests-outdated"
    effects=$(list_outdated | sed -n 's/^outdated //p' | sort -u - "$run/upgrade-effects")
    ! grep -qx 'restart mount.botella' <<<"$effects" || restart_volumes
    while read -r kind name; do
        put_in_force "$kind" "$name" </dev/null
    done <<<"$effects"
    rm -f "$run/upgrade-effects"
}

do_reboot() {
    has_systemd || fail "it cannot be rebooted without systemd"
    systemctl reboot || fail "systemd has refused the reboot"
    return 194
}

case $action in
survey) do_survey || : ;;
check) read_plan && do_check ;;
install) read_plan && do_install ;;
reboot) do_reboot ;;
*) fail "unknown action: $action" ;;
esac
