# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # lab/demo.sh sets the shared variables
# The step of --repair.  The verdict, which reads every record, shows that the repair was right.

is_repaired() { [[ -n $(event h3 'select(.event == "guest.repaired")') ]]; }

demo_repair() {
    local began_ns snapshot
    began_ns=$(now_ns)
    say "a sector of the first record changes on the LUN, and is repaired while the guest runs"
    mkdir "$LAB_DIR/backups"
    typed h3 botella target add backups "$LAB_DIR/backups" || demo_failed "botella target add"
    typed h3 botella backup run "$GUEST" || demo_failed "botella backup run"

    snapshot=$VOLUME/vms/$GUEST/.snapshots
    snapshot+=/$(lab_on h3 ls "$snapshot")
    lab_on h3 "$LAB_BUILD/lab/demo-rot" "$snapshot/disk0.img" || demo_failed "changing the sector"
    if typed h3 botella volume scrub fast --rate 500; then
        demo_failed "the scrub has not found the sector"
    fi

    lab_wait 60 "the repair" is_repaired || demo_failed "the sector is not repaired"
    event h3 'select(.event == "guest.repaired") | "   repaired \(.file) from \(.copy)"'
    echo "   this step took $(ms "$(now_ns)" "$began_ns") ms"
}
