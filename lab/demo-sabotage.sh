# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# The demo's proof that it can fail: one promise is broken in the running system, and lab/demo-check.c has to find it from outside.
# Uses lab/demo.sh.
#
#   lost          h3 acknowledges a write of the guest and does not carry it out (lun/filter/filter_drop.c)
#   double        a second QEMU really runs the guest on h1 while h3 runs it: same disk to boot from, what it writes kept apart
#   two-writers   h1, which has given the guest away, goes on writing one of its records into the guest's disk on the LUN
#                 (lun/filter/filter_repeat.c); it still has its registration there, so the array lets it

readonly SABOTAGED_RECORD=100 RECORD_TEXT=otRecord      # how a record begins on the disk: lab/record.h

# What a host's mount stacks on the LUN, lowest first: the witness, and above it what breaks a promise.
sabotage_filter() {
    local filter=record:$LAB_DIR/$1/writes
    case $sabotage-$1 in
    lost-h3) filter+=";drop:$RECORD_TEXT:$SABOTAGED_RECORD" ;;
    two-writers-h1) filter+=";repeat:$RECORD_TEXT:$SABOTAGED_RECORD" ;;
    esac
    echo "$filter"
}

second_console() { echo "$LAB_DIR/h1/second.console"; }
second_runs() { [[ $(tail -n 1 "$LAB_DIR/h1/cpus") == "h1 $1 "* ]]; }
second_printed() { (($(grep -c '^record ' "$(second_console)") >= 50)); }

# The witness's pipes on h1 are free again: the first QEMU there has gone.
second_told() { echo "{\"execute\": \"$1\"}" >"$(witness_pipe h1).in"; }

sabotage_second_start() {
    local dir=$VOLUME/vms/$GUEST
    echo "   sabotage: a second QEMU runs the guest on h1"
    : >"$(second_console)"
    lab_spawn h1 "$LAB_DIR/h1/log/second.log" env TMPDIR="$LAB_DIR/h1" qemu-system-x86_64 -name lab-second -S -nodefaults \
        -no-user-config -display none -machine q35 -accel tcg -m 192 -kernel "$dir/vmlinuz" -initrd "$dir/initrd.gz" \
        -append "console=ttyS0 quiet no_timer_check panic=-1 mitigations=off" \
        -drive "file=$dir/disk0.img,format=raw,if=virtio,snapshot=on,file.locking=off" \
        -serial "file:$(second_console)" -chardev "pipe,id=witness,path=$WITNESS_PATH" -mon chardev=witness,mode=control
    lab_wait 20 "the second QEMU" second_runs QEMU || demo_failed "the second QEMU does not start"
    # Once the witness has negotiated.
    lab_wait 20 "its CPUs" second_goes || demo_failed "the second QEMU does not run"
    lab_wait 90 "its records" second_printed || demo_failed "the second QEMU's guest prints nothing"
}
second_goes() { second_told cont; sleep 0.3; second_runs RESUME; }

sabotage_second_end() {
    [[ -e $(second_console) ]] || return 0
    second_told stop
    lab_wait 20 "the second QEMU to stop" second_runs STOP || demo_failed "the second QEMU does not stop"
    second_told quit
    lab_wait 20 "the second QEMU to end" second_gone || demo_failed "the second QEMU does not end"
}
second_gone() { ! lab_runs h1 "-name lab-second"; }
