#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Chromium against a lab with a Samba domain controller.  A domain user logs in, sees only her
# group's guests, deploys one and types on its screen; an administrator migrates it, watches a
# failover and restores a backup.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# shellcheck source=/dev/null
. "$(dirname "$0")/../lab/common.sh"
export builddir=${LAB_BUILD:?}
# shellcheck source=/dev/null
. "${srcdir:?}/tests/console/common.sh"
# shellcheck source=/dev/null
. "$srcdir/lab/directory.sh"
test_requires
console_requires
directory_is_installed || test_skip "needs Samba's domain controller"

# shellcheck disable=SC2317 # called by the trap
ended() {
    local status=$?
    directory_stop
    set +e
    (exit $status) # for test_ended
    test_ended
}
trap ended EXIT
trap 'exit 1' INT TERM

b() { on h1 120 botella "$@"; }
# The domain controller listens on the loopback address of h1, which checks the passwords.
directory_run() { exec nsenter -t "$(lab_pid h1)" -n "$@"; }

test_say "three hosts and a domain"
lab down
lab up --hosts 3 --array lio --size 2G
make_volume h1 h2 h3
export CONSOLE_DATA=${LAB_DATA:?}/console
mkdir -p "$CONSOLE_DATA/backups"
chmod 755 "$LAB_DATA" "$CONSOLE_DATA"
directory_start "$CONSOLE_DATA/ad" || test_fail "Samba: $(tail "$CONSOLE_DATA/ad.log")"
directory_user alice secret
directory_user admin secret
directory_group web-interns alice
directory_group web-team web-interns
directory_group operations admin
b directory set ad.test "${DIRECTORY_URL:?}" --ca "${DIRECTORY_CA:?}"

test_say "guests and rights"
echo_disk "$CONSOLE_DATA/echo.img"
b create echo memory=32M --disk 16M
on h1 60 dd if="$CONSOLE_DATA/echo.img" of="${VOLUME:?}/vms/echo/disk0.img" conv=notrunc status=none
b template echo
b create web1 --from echo tags=web
b create payroll --from echo tags=finance
b grant add web-team@ad.test owner --tag web
b grant add web-team@ad.test viewer --guest echo
b grant add operations@ad.test administrator --cluster
b job create nightly schedule=manual tag=web "to=$CONSOLE_DATA/backups"

console_copy "$CONSOLE_DATA/dist"
web_start_lab h1 "$CONSOLE_DATA/dist"
CONSOLE_CLI="${lab_sh:?} exec h1 botella" CONSOLE_LAB=$lab_sh in_browser story
