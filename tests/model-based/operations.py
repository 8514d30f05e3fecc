# SPDX-License-Identifier: GPL-2.0-or-later
"""The table of operations.  A new verb is a Command class and a line here."""
from typing import Callable, NamedTuple

import ops_backup
import ops_balance
import ops_bin
import ops_crash
import ops_disk
import ops_drill
import ops_file
import ops_guest
import ops_hosts
import ops_media
import ops_memory
import ops_site
import ops_provision
import ops_snapshot
import ops_storage
import ops_tiers
import scenarios
from command import Command
from dice import Dice
from lab import Lab
from model import Model


class Operation(NamedTuple):
    weight: int  # how often it is in the deck
    command: type[Command] | None = None
    concurrent: bool = True  # whether the command also runs at the same time as others
    interruptible: bool = False  # whether its host may be killed meanwhile
    scenario: Callable[[Model, Dice, Lab], None] | None = None


OPERATIONS = {
    "create": Operation(3, ops_guest.Create),
    "provision": Operation(1, ops_provision.Provision, concurrent=False),
    "set": Operation(6, ops_guest.Set),
    "rule": Operation(3, ops_guest.SetRule, concurrent=False),
    "rename": Operation(4, ops_guest.Rename),
    "template": Operation(2, ops_guest.Template),
    "deploy": Operation(1, ops_guest.Deploy),
    "start": Operation(6, ops_guest.Start),
    "stop": Operation(4, ops_guest.Stop),
    "migrate": Operation(3, ops_guest.Migrate),
    "balance-repair": Operation(1, scenario=ops_balance.repair),
    "balance-start": Operation(1, scenario=ops_balance.place),
    "snapshot": Operation(4, ops_snapshot.Snapshot),
    "snapshot-delete": Operation(3, ops_snapshot.SnapshotDelete),
    "rollback": Operation(4, ops_snapshot.Rollback),
    "suspend": Operation(2, ops_memory.Suspend, concurrent=False),
    "snapshot-memory": Operation(2, scenario=ops_memory.memory_snapshot),
    "clone": Operation(2, ops_snapshot.Clone),
    "disk-add": Operation(3, ops_disk.DiskAdd),
    "disk-exclude": Operation(2, ops_disk.DiskExclude),
    "disk-grow": Operation(2, ops_disk.DiskGrow),
    "disk-remove": Operation(3, ops_disk.DiskRemove),
    "disk-move": Operation(2, ops_disk.DiskMove, interruptible=True),
    "move": Operation(3, ops_disk.Move, interruptible=True),
    "spread-snapshot": Operation(2, ops_tiers.SpreadSnapshot, interruptible=True),
    "spread-delete": Operation(1, ops_tiers.SpreadDelete, interruptible=True),
    "spread-rollback": Operation(2, ops_tiers.SpreadRollback, interruptible=True),
    "spread-clone": Operation(1, ops_tiers.SpreadClone),
    "history-disk-move": Operation(2, ops_tiers.HistoryDiskMove, interruptible=True),
    "history-move": Operation(1, ops_tiers.HistoryMove, interruptible=True),
    "iso-add": Operation(1, ops_media.IsoAdd, concurrent=False),
    "iso-rm": Operation(1, ops_media.IsoRemove, concurrent=False),
    "cdrom-insert": Operation(2, ops_media.Insert, concurrent=False),
    "cdrom-eject": Operation(1, ops_media.Eject, concurrent=False),
    "backup": Operation(7, ops_backup.Backup),
    "prune": Operation(2, ops_backup.Prune),
    "restore": Operation(2, ops_backup.Restore),
    "replace": Operation(3, ops_backup.Replace),
    "job-define": Operation(2, ops_backup.JobDefine, concurrent=False),
    "job-run": Operation(2, ops_backup.JobRun, concurrent=False),
    "delete": Operation(6, ops_bin.Delete),
    "undelete": Operation(3, ops_bin.Undelete),
    "purge": Operation(1, ops_bin.Purge),
    "write": Operation(9, scenario=scenarios.write),
    "write-running": Operation(6, scenario=scenarios.write_running),
    "foreign-writer": Operation(2, scenario=scenarios.foreign_writer),
    "copy": Operation(1, scenario=scenarios.copy_directory),
    "register": Operation(1, scenario=ops_storage.register),
    "retire-needed": Operation(1, scenario=ops_storage.retire_needed),
    "scrub-every": Operation(1, scenario=ops_storage.scrub_every),
    "spare-volume": Operation(1, scenario=ops_storage.spare_volume),
    "damage": Operation(2, scenario=scenarios.damage),
    "verify": Operation(1, scenario=scenarios.verify),
    "salvage": Operation(1, scenario=scenarios.salvage),
    "drill": Operation(2, scenario=ops_drill.drill),
    "drill-crash": Operation(1, scenario=ops_drill.drill_with_crash),
    "job-typo": Operation(1, scenario=scenarios.job_with_typo),
    "job-unmounted": Operation(1, scenario=scenarios.job_without_volume),
    "host-facts": Operation(1, scenario=ops_hosts.facts),
    "site-sync": Operation(7, ops_site.Sync),
    "site-test": Operation(1, scenario=ops_site.rehearse),
    "site-protect": Operation(2, ops_site.Protect, concurrent=False),
    "site-unprotect": Operation(1, ops_site.Unprotect, concurrent=False),
    "site-switchover": Operation(7, scenario=ops_site.switch_over),
    "site-failback": Operation(2, scenario=ops_site.fail_back),
    "site-failover": Operation(4, scenario=ops_site.fail_over),
    "site-failover-all": Operation(1, scenario=ops_site.fail_over_all),
    "site-demote": Operation(1, scenario=ops_site.demote),
    "site-remove": Operation(2, scenario=ops_site.remove),
    "site-remove-snapshot": Operation(1, scenario=ops_site.remove_snapshot),
    "site-link-down": Operation(1, scenario=ops_site.link_down),
    "site-link-up": Operation(4, scenario=ops_site.link_up),
    "file-snapshot": Operation(1, scenario=ops_file.file_from_snapshot),
    "file-backup": Operation(1, scenario=ops_file.file_from_backup),
    "cluster-config": Operation(1, scenario=ops_file.cluster_config),
    "kill-host": Operation(1, scenario=scenarios.kill_host),
    "crash-during": Operation(1),  # the same during an interruptible command
    "crash-host": Operation(1),  # the same right after any command that can run concurrently
    "crash-qemu": Operation(2, scenario=ops_crash.qemu_dies),
    "full": Operation(2),  # some commands while a volume is full: see Sequence.while_full()
    # Three of the commands above, one on each host: see Sequence.choose_group().
    "parallel": Operation(4),
    "race": Operation(6),
    "race-set": Operation(2),
}
