# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2034 # the web_* variables are for the caller
# botella-web on a free loopback port of this machine.  Uses lab/lib.sh for lab_web_start.

# web_configure FOLDER [CONSOLE_DIR]: writes FOLDER/web.conf, with the lines of $web_conf.
web_configure() {
    mkdir -p "$1"
    : >"$1/web.log"
    printf '%s\n' "listen = 127.0.0.1:${web_port:-0}" "state-dir = $1" ${2:+"console = $2"} \
        "${web_conf:-}" >"$1/web.conf"
    web_certificate=$1/web.crt
}

# web_find_url LOG: sets web_url; fails until the service listens.
web_find_url() {
    web_url=$(sed -n 's/.*listening on \(https:[^ ]*\).*/\1/p' "$1")
    [[ -n $web_url ]]
}

# lab_web_start HOST [CONSOLE_DIR]: in all namespaces of HOST but that of the network, so that a
# browser on this machine reaches it.  It ends with that host.  Sets web_url, web_pid and
# web_certificate.
lab_web_start() {
    local host=$1 folder=$LAB_DIR/$1/web holder
    holder=$(lab_pid "$host") || return 1
    web_configure "$folder" "${2:-}"
    (
        lab_close_inherited
        echo "$BASHPID" >"$(lab_cgroup_root)/$host/cgroup.procs"
        exec setsid nsenter -t "$holder" -m -p -u -i -- "$LAB_BUILD/web/botella-web" --stderr \
            --config "$folder/web.conf"
    ) >>"$folder/web.log" 2>&1 </dev/null &
    disown
    lab_wait 60 "botella-web on $host" web_find_url "$folder/web.log" || return 1
    read -r web_pid _ <"/proc/$!/task/$!/children" || [[ -n $web_pid ]]
}
