# SPDX-License-Identifier: GPL-2.0-or-later
noinst_LIBRARIES += vmfs/libvmfs.a
vmfs_libvmfs_a_SOURCES = \
	vmfs/as_of.c vmfs/as_of.h \
	vmfs/core.h \
	vmfs/hurry.c \
	vmfs/iobatch.c vmfs/iobatch.h \
	vmfs/pool.c vmfs/pool.h \
	vmfs/reads.h \
	vmfs/relay.c vmfs/relay.h \
	vmfs/tree.h \
	vmfs/vmfs.h \
	vmfs/data/baseline.c vmfs/data/baseline.h \
	vmfs/data/data.c vmfs/data/data.h \
	vmfs/data/file.c \
	vmfs/data/first.c vmfs/data/first.h \
	vmfs/data/first_map.c \
	vmfs/data/first_pad.c vmfs/data/first_wait.c \
	vmfs/data/first_plan.c \
	vmfs/data/first_private.h \
	vmfs/data/flow.c vmfs/data/flow.h \
	vmfs/data/gather.c \
	vmfs/data/merge.c \
	vmfs/data/blocking.c \
	vmfs/inode/hot_map.c vmfs/inode/hot_map.h \
	vmfs/data/fold.c vmfs/data/fold.h vmfs/data/fold_back.c vmfs/data/fold_private.h \
	vmfs/data/sweep.c vmfs/data/sweep_step.c vmfs/pace.h \
	vmfs/format/partial.h \
	vmfs/snapshot/share.c \
	vmfs/data/unheld.c vmfs/data/unheld.h \
	vmfs/data/waits.h \
	vmfs/data/watch.c \
	vmfs/flock/flock.c vmfs/flock/flock.h \
	vmfs/flock/flock_record.c \
	vmfs/flock/flock_relay.c \
	vmfs/flock/flock_span.c \
	vmfs/flock/flock_wait.c \
	vmfs/flock/image.c vmfs/flock/image.h \
	vmfs/flock/spans.c vmfs/flock/spans.h \
	vmfs/format/bits.h \
	vmfs/format/format.c vmfs/format/format.h \
	vmfs/format/geometry.h \
	vmfs/format/limits.h \
	vmfs/format/logbook.c vmfs/format/logbook.h \
	vmfs/format/mirror.c vmfs/format/mirror.h \
	vmfs/format/super.c vmfs/format/super.h \
	vmfs/format/xattr_format.c vmfs/format/wanted_copy.h \
	vmfs/fsck/debug.c vmfs/fsck/debug.h \
	vmfs/fsck/debug_block.c \
	vmfs/fsck/fsck.c vmfs/fsck/fsck.h \
	vmfs/fsck/fsck_beat.c vmfs/fsck/fsck_beat.h \
	vmfs/fsck/fsck_dir.c \
	vmfs/fsck/fsck_inode.c \
	vmfs/fsck/fsck_lock.c \
	vmfs/fsck/fsck_mirror.c vmfs/fsck/fsck_mirror.h \
	vmfs/fsck/fsck_overlay.c vmfs/fsck/fsck_overlay.h \
	vmfs/fsck/fsck_private.h \
	vmfs/fsck/fsck_space.c \
	vmfs/fsck/gaps.c vmfs/fsck/gaps.h \
	vmfs/fsck/readcache.c vmfs/fsck/readcache.h \
	vmfs/fsck/repair.c vmfs/fsck/repair.h \
	vmfs/fsck/repair_alloc.c \
	vmfs/fsck/repair_chunk.c \
	vmfs/fsck/repair_claims.c \
	vmfs/fsck/repair_dir.c \
	vmfs/fsck/repair_extents.c \
	vmfs/fsck/repair_fixed.c \
	vmfs/fsck/repair_inode.c \
	vmfs/fsck/repair_lost.c \
	vmfs/fsck/repair_mirror.c \
	vmfs/fsck/repair_node.c \
	vmfs/fsck/repair_private.h \
	vmfs/fsck/repair_space.c \
	vmfs/fsck/repair_split.c \
	vmfs/fsck/repair_safe.c vmfs/fsck/repair_safe.h \
	vmfs/fsck/salvage.h \
	vmfs/fsck/salvage_hold.c \
	vmfs/fsck/salvage_inode.c \
	vmfs/fsck/salvage_origin.c \
	vmfs/fsck/salvage_places.c \
	vmfs/fsck/salvage_report.c \
	vmfs/fsck/salvage_survey.c \
	vmfs/fsck/salvage_tree.c \
	vmfs/fsck/scrub.c vmfs/fsck/scrub.h \
	vmfs/fsck/scrub_gpt.c vmfs/fsck/scrub_gpt.h \
	vmfs/fsck/scrub_group.c \
	vmfs/fsck/scrub_heal.c vmfs/fsck/scrub_heal.h \
	vmfs/fsck/scrub_judge.c \
	vmfs/fsck/scrub_private.h \
	vmfs/fsck/start.c vmfs/fsck/start.h \
	vmfs/guest/doubt.c vmfs/guest/doubt.h \
	vmfs/guest/guest.c \
	vmfs/guest/guest_app.c vmfs/guest/guest_app.h \
	vmfs/guest/wanted.c vmfs/guest/wanted.h \
	vmfs/guest/guest_config.c \
	vmfs/guest/guest_find.c vmfs/guest/guest_find.h \
	vmfs/guest/guest_relay.c \
	vmfs/guest/guest_snap.c \
	vmfs/guest/protect.c \
	vmfs/guest/usage.c \
	vmfs/inode/access.c \
	vmfs/inode/bypass.c vmfs/inode/bypass.h \
	vmfs/inode/create.c \
	vmfs/inode/gate.c vmfs/inode/gate.h \
	vmfs/inode/inode.c vmfs/inode/inode.h \
	vmfs/inode/mode.c \
	vmfs/inode/name.c vmfs/inode/name.h \
	vmfs/inode/orphan.c \
	vmfs/inode/orphan_adopt.c \
	vmfs/inode/orphan_leave.c \
	vmfs/inode/orphan_private.h \
	vmfs/inode/read_ahead.c vmfs/inode/read_ahead.h \
	vmfs/inode/reclaim.c vmfs/inode/reclaim.h \
	vmfs/inode/record.c \
	vmfs/inode/rename.c \
	vmfs/inode/writers.c vmfs/inode/writers.h \
	vmfs/inode/xattr.c vmfs/inode/xattr.h \
	vmfs/meta/budget.c vmfs/meta/budget.h \
	vmfs/meta/budget_step.c vmfs/meta/budget_step.h \
	vmfs/meta/host_memory.c vmfs/meta/host_memory.h \
	vmfs/meta/buf.c vmfs/meta/buf.h \
	vmfs/meta/flush.c vmfs/meta/flush.h \
	vmfs/meta/heal.c vmfs/meta/heal.h \
	vmfs/meta/journal.c vmfs/meta/journal.h \
	vmfs/meta/journal_flush.c \
	vmfs/meta/journal_format.c vmfs/meta/journal_format.h \
	vmfs/meta/journal_merge.c vmfs/meta/journal_merge.h \
	vmfs/meta/journal_private.h \
	vmfs/meta/journal_relay.c vmfs/meta/journal_relay.h \
	vmfs/meta/journal_ring.c vmfs/meta/journal_ring.h \
	vmfs/meta/journal_scan.c vmfs/meta/journal_scan.h \
	vmfs/meta/journal_survey.c vmfs/meta/journal_survey.h \
	vmfs/meta/replay.c vmfs/meta/replay.h \
	vmfs/meta/replay_loss.c vmfs/meta/replay_loss.h \
	vmfs/meta/replay_tenure.c vmfs/meta/replay_tenure.h \
	vmfs/meta/slab.c vmfs/meta/slab.h \
	vmfs/meta/tx.c vmfs/meta/tx.h \
	vmfs/meta/vlock.c vmfs/meta/vlock.h \
	vmfs/meta/vlock_list.c \
	vmfs/meta/vlock_mend.c vmfs/meta/vlock_mend.h \
	vmfs/meta/vlock_patrol.c \
	vmfs/meta/vlock_place.c vmfs/meta/vlock_place.h \
	vmfs/meta/vlock_private.h \
	vmfs/meta/vlock_ready.c \
	vmfs/meta/vlock_release.c \
	vmfs/meta/vlock_take.c \
	vmfs/meta/writeback.c vmfs/meta/writeback.h \
	vmfs/snapshot/clone.c \
	vmfs/snapshot/rollback.c \
	vmfs/snapshot/repair.c vmfs/snapshot/repair.h \
	vmfs/snapshot/unused.c vmfs/snapshot/unused.h \
	vmfs/snapshot/snapset.c vmfs/snapshot/snapset.h \
	vmfs/snapshot/snapspace.c vmfs/snapshot/snapspace.h \
	vmfs/snapshot/snapview.c \
	vmfs/space/alloc.c \
	vmfs/space/areas.c vmfs/space/areas.h \
	vmfs/space/changes.c \
	vmfs/space/chunk.c vmfs/space/chunk.h \
	vmfs/space/freeq.c vmfs/space/freeq.h \
	vmfs/space/freeq_adopt.c \
	vmfs/space/freeq_apply.c \
	vmfs/space/freeq_private.h \
	vmfs/space/freeq_unmap.c vmfs/space/warm.c vmfs/space/warm.h \
	vmfs/space/window.c vmfs/space/window.h \
	vmfs/space/group.c vmfs/space/group.h \
	vmfs/space/group_format.c \
	vmfs/space/group_private.h \
	vmfs/space/group_take.c \
	vmfs/space/journal_place.c \
	vmfs/space/twin.c vmfs/space/twin.h \
	vmfs/space/list.c vmfs/space/list.h \
	vmfs/space/metamap.c vmfs/space/metamap.h \
	vmfs/space/places.c vmfs/space/places.h \
	vmfs/space/reserve.c vmfs/space/reserve.h \
	vmfs/tree/cut.c \
	vmfs/tree/dead.c vmfs/tree/dead.h \
	vmfs/tree/dir.c \
	vmfs/tree/extents.c vmfs/tree/extents.h \
	vmfs/tree/leaf.c vmfs/tree/leaf.h \
	vmfs/tree/node.c vmfs/tree/node.h \
	vmfs/tree/pair.c vmfs/tree/pair.h vmfs/tree/pair_count.c \
	vmfs/tree/rewind.c vmfs/tree/rewind.h \
	vmfs/tree/snap.c \
	vmfs/tree/snapdiff.c \
	vmfs/tree/snaptable.c vmfs/tree/snaptable.h \
	vmfs/vhost/vhost.c vmfs/vhost/vhost.h \
	vmfs/vhost/vhost_dirty.c vmfs/vhost/vhost_dirty.h \
	vmfs/vhost/vhost_disk.c vmfs/vhost/vhost_disk.h \
	vmfs/vhost/vhost_memory.c vmfs/vhost/vhost_memory.h \
	vmfs/vhost/vhost_message.c vmfs/vhost/vhost_message.h \
	vmfs/vhost/vhost_pool.c \
	vmfs/vhost/vhost_private.h \
	vmfs/vhost/vhost_request.c \
	vmfs/vhost/vhost_ring.c vmfs/vhost/vhost_ring.h \
	vmfs/vhost/vhost_session.c vmfs/vhost/vhost_session.h \
	vmfs/volume/fence_mark.c vmfs/volume/fence_mark.h \
	vmfs/volume/claim.c vmfs/volume/claim.h \
	vmfs/volume/find.c vmfs/volume/find.h \
	vmfs/volume/feature.c vmfs/volume/feature.h \
	vmfs/volume/known.c vmfs/volume/known.h \
	vmfs/volume/follow.c \
	vmfs/volume/gpt.c vmfs/volume/gpt.h \
	vmfs/volume/grow.c vmfs/volume/grow.h \
	vmfs/volume/grow_json.c \
	vmfs/volume/holders.c vmfs/volume/holders.h \
	vmfs/volume/inuse.c vmfs/volume/inuse.h \
	vmfs/volume/mkfs.c vmfs/volume/mkfs.h \
	vmfs/volume/purser.c vmfs/volume/purser.h vmfs/volume/visit.c vmfs/volume/visit.h \
	vmfs/volume/recover.c vmfs/volume/recover.h \
	vmfs/volume/request_poll.c vmfs/volume/request_poll.h \
	vmfs/volume/refence.c vmfs/volume/refence.h \
	vmfs/volume/resign.c vmfs/volume/resign.h \
	vmfs/volume/volume.c vmfs/volume/volume.h
VMFS_LIBS = vmfs/libvmfs.a $(URCU_LIBS)
sbin_PROGRAMS += mkfs.botella
mkfs_botella_SOURCES = vmfs/volume/mkfs_main.c
mkfs_botella_LDADD = $(VMFS_LIBS) $(LOCK_LIBS) $(LUN_LIBS) $(BASE_LIBS) $(BLKID_LIBS)
sbin_PROGRAMS += fsck.botella
fsck_botella_SOURCES = vmfs/fsck/fsck_main.c vmfs/fsck/fsck_recover.c vmfs/fsck/fsck_recover.h \
	vmfs/fsck/fsck_search.c vmfs/fsck/fsck_search.h \
	vmfs/fsck/fsck_gpt.c vmfs/fsck/fsck_gpt.h
fsck_botella_LDADD = $(VMFS_LIBS) $(LOCK_LIBS) $(LUN_LIBS) $(BASE_LIBS) $(BLKID_LIBS)
sbin_PROGRAMS += mount.botella
mount_botella_SOURCES = \
	vmfs/mount/ctl.c vmfs/mount/ctl.h \
	vmfs/mount/ctl_bypass.c \
	vmfs/mount/ctl_disks.c \
	vmfs/mount/ctl_grow.c vmfs/mount/ctl_hold.c \
	vmfs/mount/ctl_cluster.c vmfs/mount/ctl_peers.c vmfs/mount/ctl_inventory.c vmfs/mount/ctl_prepare.c \
	vmfs/mount/ctl_json.c \
	vmfs/mount/ctl_locks.c \
	vmfs/mount/ctl_restart.c \
	vmfs/mount/ctl_scrub.c \
	vmfs/mount/patrol.c vmfs/mount/patrol.h vmfs/mount/patrol_step.c vmfs/mount/patrol_step.h \
	vmfs/mount/upkeep.c vmfs/mount/upkeep.h \
	vmfs/mount/ctl_snapshots.c \
	vmfs/mount/ctl_usage.c \
	vmfs/mount/ctl_waits.c \
	vmfs/mount/exit_file.c vmfs/mount/exit_file.h \
	vmfs/mount/fuse.c vmfs/mount/fuse.h \
	vmfs/mount/fuse_data.c vmfs/mount/fuse_data.h \
	vmfs/mount/fuse_flock.c \
	vmfs/mount/fuse_nodes.c \
	vmfs/mount/shrink.c vmfs/mount/shrink.h \
	vmfs/mount/fuse_op.c \
	vmfs/mount/fuse_private.h \
	vmfs/mount/fuse_readers.c vmfs/mount/fuse_readers.h \
	vmfs/mount/fuse_request.c vmfs/mount/fuse_request.h \
	vmfs/mount/fuse_send.c vmfs/mount/fuse_send.h \
	vmfs/mount/fuse_statx.c \
	vmfs/mount/fuse_view.c vmfs/mount/fuse_view.h \
	vmfs/mount/fuse_batch.c vmfs/mount/fuse_batch.h \
	vmfs/mount/fuse_copy.c \
	vmfs/mount/fuse_instant.c \
	vmfs/mount/fuse_scan.c vmfs/mount/fuse_scan.h \
	vmfs/mount/fuse_xattr.c \
	vmfs/mount/harden.c vmfs/mount/harden.h \
	vmfs/mount/mount.c \
	vmfs/mount/mount_options.c vmfs/mount/mount_options.h \
	vmfs/mount/netlease_nft.c \
	vmfs/mount/claim.c vmfs/mount/claim.h \
	vmfs/mount/reconnect.c vmfs/mount/reconnect.h vmfs/mount/rejoin.c vmfs/mount/rejoin.h \
	vmfs/mount/remount.c vmfs/mount/remount.h \
	vmfs/mount/supervisor.c vmfs/mount/supervisor.h \
	vmfs/mount/standalone.c vmfs/mount/standalone.h \
	vmfs/mount/umount.c vmfs/mount/umount.h \
	vmfs/mount/watchdog.c vmfs/mount/watchdog.h
mount_botella_LDADD = $(VMFS_LIBS) $(LOCK_LIBS) $(LUN_LIBS) $(FUSE_LIBS) $(MNL_LIBS) $(BASE_LIBS)
pkglibexec_PROGRAMS += botella-watchdog
botella_watchdog_SOURCES = vmfs/mount/watchdog_main.c vmfs/mount/harden.c
botella_watchdog_LDADD = $(BASE_LIBS)
EXTRA_DIST += vmfs/mount/link-helpers.sh
# The helpers for a mounted volume: `mount -o remount,ro DIR` and `umount DIR`.
install-exec-hook:
	ln -sf mount.botella "$(DESTDIR)$(sbindir)/mount.fuse.botella"
	ln -sf mount.botella "$(DESTDIR)$(sbindir)/umount.fuse.botella"
uninstall-hook:
	rm -f "$(DESTDIR)$(sbindir)/mount.fuse.botella" "$(DESTDIR)$(sbindir)/umount.fuse.botella"
EXTRA_DIST += vmfs/packages
