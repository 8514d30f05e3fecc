# SPDX-License-Identifier: GPL-2.0-or-later
hypervisor_libhypervisor_a_SOURCES += \
	hypervisor/qemu/guest_pending.c hypervisor/qemu/guest_pending.h \
	hypervisor/files/guest_changed.c hypervisor/files/guest_changed.h \
	hypervisor/files/guest_doubt.c hypervisor/files/guest_doubt.h \
	hypervisor/files/guest_check.c hypervisor/files/guest_check.h \
	hypervisor/files/guest_repairs.c hypervisor/files/guest_repairs.h \
	hypervisor/files/guest_sums.c hypervisor/files/guest_sums.h \
	hypervisor/files/guest_restore.c hypervisor/files/guest_restore.h \
	hypervisor/host/nbd_server.c hypervisor/host/nbd_server.h \
	hypervisor/change/change.c hypervisor/change/change.h \
	hypervisor/change/change_cdrom.c \
	hypervisor/change/change_conf.c \
	hypervisor/change/change_disk.c \
	hypervisor/change/change_export.c \
	hypervisor/change/change_files.c \
	hypervisor/change/change_guest.c \
	hypervisor/change/change_nic.c \
	hypervisor/change/change_op.h hypervisor/change/change_priv.h \
	hypervisor/change/change_qmp.c \
	hypervisor/change/change_record.c \
	hypervisor/change/change_resize.c \
	hypervisor/change/change_restore.c \
	hypervisor/change/change_sync.c \
	hypervisor/change/change_watch.c \
	hypervisor/change/memory_save.c hypervisor/change/memory_save.h \
	hypervisor/change/move.c hypervisor/change/move.h \
	hypervisor/change/move_clean.c \
	hypervisor/change/move_compare.c \
	hypervisor/change/move_copy.c \
	hypervisor/change/move_export.c \
	hypervisor/change/move_files.c \
	hypervisor/change/move_journal.c hypervisor/change/move_journal.h \
	hypervisor/change/move_mirror.c \
	hypervisor/change/move_plan.c \
	hypervisor/change/move_proof.c \
	hypervisor/change/move_settle.c \
	hypervisor/change/move_history.c \
	hypervisor/change/move_records.c hypervisor/change/move_records.h \
	hypervisor/change/spread.c hypervisor/change/spread.h \
	hypervisor/change/spread_clone.c \
	hypervisor/change/spread_list.c hypervisor/change/spread_list.h \
	hypervisor/change/spread_rollback.c \
	hypervisor/change/spread_scan.c \
	hypervisor/change/spread_settle.c \
	hypervisor/files/snapshot_identity.c hypervisor/files/snapshot_identity.h \
	hypervisor/files/snapshot_journal.c hypervisor/files/snapshot_journal.h
