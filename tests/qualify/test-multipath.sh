#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# botella qualify says "safe" for three emulated hosts with multipathd and the Linux target.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
LAB_TEST_NAME=qualify transport=multipath
# shellcheck source=tests/lab/common.sh
. "$(dirname "$0")/../lab/common.sh"
# shellcheck source=tests/lab/transports.sh
. "$srcdir/tests/lab/transports.sh"

exec </dev/null
test_requires
trap test_ended EXIT INT TERM
transport_up
for host in h1 h2 h3; do
    multipath_host $host
    until_true 60 "both paths of $host" has_both_paths $host
    at $host 'chmod 666 /dev/kvm'
done
LAB_DAEMON_ENV=BOTELLA_ACCEL=kvm cluster_start_all
on h1 300 botella qualify "$(array_source)" --yes --output "$LAB_DIR/report"
jq -e '.verdict == "safe" and .fence_pause_ms > 0 and (.fencing | test("wait of 15 s"))' \
    "$LAB_DIR/report"
for host in h1 h2 h3; do has_both_paths $host || test_fail "a path of $host stays down"; done
