# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # the rig sets the shared variables
# Holds an import in the middle of its work.  To be sourced before botellad starts.
source "$srcdir/tests/import/datastores.sh"
need pgrep

# In this test's mount namespace, qemu-img waits while the file "hold" has a word of its arguments.
real=$(realpath "$(command -v qemu-img)")
gate=/usr/local/sbin
[[ $real == /usr/bin/* && -d $gate ]] || skip "qemu-img is not the system's"
mount -t tmpfs gate $gate
cat >$gate/qemu-img <<GATE
#!$(realpath "$BASH")
while read -r word <$gate/hold && [[ \$1 == convert && \$* == *\$word* ]]; do
    /usr/bin/sleep 0.1
done
exec $real "\$@"
GATE
chmod 755 $gate/qemu-img
: >$gate/hold

# hold WORD COMMAND...: starts it, and returns when it is about to copy that file.
hold() {
    echo "$1" >$gate/hold
    task=$(a "${@:2}" --no-wait --json | jq -r .task)
    wait_until pgrep -f "$gate/qemu-img convert.*$dir/.*$1"
}

# then_fails CODE WORDS
then_fails() {
    : >$gate/hold
    expect "$1" "$2" a task wait "$task"
    stage_is_empty || fail "files are left in the stage"
}
