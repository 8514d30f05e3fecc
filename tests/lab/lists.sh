# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# What a lab could leave behind on the machine, as sorted lists, and their comparison.  Uses tests/lab/common.sh.
#
# What else goes on on the machine, labs in other state folders included, does not count: processes are those that are in the lab's
# cgroups, name its state folder, have it in their environment or see mounts of it, as only its hosts do; namespaces are those of
# these processes and what keeps one by a mount.  Nor do dead processes that the machine's init has not reaped yet, which may be the
# last lab's.  A list is given time to become what it was.

readonly LISTS="links namespaces mounts processes nftables cgroups files folders"
readonly LAB_NAME=${LAB_DIR##*/}

list_links() { ip -o link show | awk -F': ' '{ print $2 }'; ip netns list; }
list_namespaces() {
    local pid ns
    find /run/netns -mindepth 1 2>/dev/null || :
    list_processes | while read -r pid _; do
        for ns in mnt net pid uts ipc; do
            readlink "/proc/$pid/ns/$ns" 2>/dev/null || :
        done
    done | sort -u
}
list_mounts() { awk '{ print $5, $9, $10 }' /proc/self/mountinfo; }
list_nftables() { nft list ruleset; }
# Labs and botellad name theirs after botella.
list_cgroups() {
    awk '$3 ~ /^cgroup/ { print $2 }' /proc/self/mounts | while read -r root; do
        find "$root" -mindepth 1 -name 'botella-*' ! -name "$LAB_NAME" -prune -o -type d -path '*botella*' -print 2>/dev/null || :
    done
}
# A lab's tgtd has /run/tgtd to itself, on a mount of its own; what is in the machine's is other tests'.  /run/mount is mount(8)'s.
list_files() {
    find /run /etc /var/lib /var/log /dev/shm /usr/sbin -xdev -path '/run/botella-*' ! -path "$LAB_DIR" ! -path "$LAB_DIR/*" -prune -o \
        \( -path /etc/botella -o -path /etc/corosync -o -path /var/lib/corosync -o -path /var/lib/botella -o -path /var/log/corosync \
        -o -path /run/tgtd -o -path /run/mount \) -prune -o -print 2>/dev/null || :
    find /tmp /var/tmp -maxdepth 1 \( -name "$LAB_NAME" -o -name 'botella-demo.*' -o -name 'vl.*' \) 2>/dev/null || :
}
# What labs mount on, on every host; the last lab takes it away.
list_folders() { lab_locked /etc list_folders_alone; }
list_folders_alone() {
    if lab_others_run; then
        echo "another lab runs"
    else
        find /etc/botella /etc/corosync /var/lib/corosync /var/lib/botella /var/log/corosync /vmfs "$LAB_DIRS_MADE" 2>/dev/null || :
    fi
}
# The patterns come from standard input, so that no grep finds itself.
list_processes() {
    {
        grep -lsE -f - /proc/[0-9]*/cgroup <<<"/$LAB_NAME(/|\$)" || :
        grep -lsaF -f - /proc/[0-9]*/cmdline /proc/[0-9]*/environ <<<"$LAB_DIR/" || :
        grep -lsF -f - /proc/[0-9]*/mountinfo <<<"/$LAB_NAME/" || :
    } | cut -d / -f 3 | sort -u | while read -r pid; do
        ! grep -qs '^State:.Z' "/proc/$pid/status" || continue
        echo "$pid $({ tr '\0' ' ' <"/proc/$pid/cmdline"; } 2>/dev/null || :)"
    done
}

# lists_take DIR
lists_take() {
    local list
    mkdir -p "$1"
    for list in $LISTS; do
        "list_$list" | sort >"$1/$list"
    done
}

# lists_begin DIR: no lab is up; those of one that has ended a moment ago have ended, too.
lists_begin() {
    until_true 60 "the end of the last lab's processes" no_processes
    lists_take "$1"
    ! grep -qxF "$LAB_DIRS_MADE" "$1/folders" || echo "another lab runs" >"$1/folders"     # it is just ending
}
no_processes() { [[ -z $(list_processes) ]]; }

# lists_equal BEFORE NOW LIST
lists_equal() {
    ! cmp -s "$1/$3" "$2/$3" || return 0
    [[ $3 == folders ]] && grep -qsx "another lab runs" "$1/$3" "$2/$3"
}
lists_all_equal() {
    local list
    lists_take "$2"
    for list in $LISTS; do
        lists_equal "$1" "$2" "$list" || return 1
    done
}

# nothing_stays BEFORE WHAT: fails, and shows what, if something is there that was not before, or the other way round.
nothing_stays() {
    local now list
    now=$(mktemp -d)
    if ! lab_wait 60 "the machine to be as before" lists_all_equal "$1" "$now"; then
        for list in $LISTS; do
            lists_equal "$1" "$now" "$list" || diff -U0 "$1/$list" "$now/$list" | head -n 20 || :
        done
        rm -rf "$now"
        test_fail "$2: something stays behind"
    fi
    rm -rf "$now"
    test_say "$2: nothing stays behind"
}
