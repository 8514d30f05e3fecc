#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# modules.py against botella-web and hosts a and b, with volumes on files and real QEMUs.
# Arguments select tests, such as modules.Power.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/ansible/common.sh"
source "$srcdir/tests/web/common.sh"
add_bridges br0 br1
cluster lab a b
for volume in fast slow spare; do
    volume $volume a --size 1G --zone default
done
mount_volume b fast
wait_until has_volume a b fast
start_web
collection_install "$dir/ansible"
BOTELLA_TOKEN=$(new_token ansible --role administrator)
export dir builddir BOTELLA_TOKEN BOTELLA_URL=$web_url BOTELLA_CA_PATH=$web_certificate
python_tests "${@:-modules}"
