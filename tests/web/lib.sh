# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# botella-web for tests.  Starting sets web_url, web_pid and web_certificate.  $web_conf may hold
# more lines of web.conf, and $web_port a fixed port.
# shellcheck source=lab/web.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../lab/web.sh"

# web_start ROOT [CONSOLE_DIR]: beside the botellad of BOTELLA_ROOT=ROOT.  It runs as nobody, so
# the folders above ROOT need mode 755.  Its log is ROOT/web/web.log.
web_start() {
    local folder=$1/web until=$((SECONDS + 120))
    chmod a+x "$1"
    web_configure "$folder" "${2:-}"
    "${builddir:?}/web/botella-web" --root "$1" --config "$folder/web.conf" --stderr \
        2>>"$folder/web.log" &
    web_pid=$!
    until web_find_url "$folder/web.log"; do
        if ! kill -0 "$web_pid" 2>/dev/null || ((SECONDS > until)); then
            cat "$folder/web.log" >&2
            return 1
        fi
        sleep 0.05
    done
}

# web_start_lab HOST [CONSOLE_DIR]: beside a host of the lab, with which it ends.
web_start_lab() { lab_web_start "$@"; }

# Stops that of web_start.  Fails unless it exits cleanly.
web_stop() {
    local pid=${web_pid:-}
    web_pid=
    [[ -z $pid ]] || { kill "$pid" && wait "$pid"; }
}
