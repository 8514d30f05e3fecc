# SPDX-License-Identifier: GPL-2.0-or-later
noinst_LIBRARIES += hypervisor/libhypervisor.a
hypervisor_libhypervisor_a_SOURCES = \
	hypervisor/guest.c hypervisor/guest.h \
	hypervisor/guest_autostart.c \
	hypervisor/guest_bypass.c \
	hypervisor/guest_disks.c \
	hypervisor/guest_files.c hypervisor/guest_files.h \
	hypervisor/guest_folder.c hypervisor/guest_folder.h \
	hypervisor/guest_gate.c \
	hypervisor/guest_host.c \
	hypervisor/guest_json.c \
	hypervisor/guest_launch.c \
	hypervisor/guest_media.c \
	hypervisor/guest_own.c \
	hypervisor/guest_priv.h \
	hypervisor/guest_qmp.h \
	hypervisor/guest_record.c \
	hypervisor/guest_rpc.c hypervisor/guest_rpc.h \
	hypervisor/guest_rpc_define.c \
	hypervisor/guest_rpc_priv.h \
	hypervisor/guest_save.c \
	hypervisor/guest_snapshot.c hypervisor/guest_snapshot.h \
	hypervisor/guest_state.c hypervisor/guest_state.h \
	hypervisor/guest_state_look.c \
	hypervisor/guest_talk.c \
	hypervisor/guest_transfer.c hypervisor/guest_transfer.h \
	hypervisor/run_record.c hypervisor/run_record.h \
	hypervisor/run_record_rpc.c hypervisor/run_record_rpc.h \
	hypervisor/conf/guest_clone.c hypervisor/conf/guest_clone.h \
	hypervisor/conf/guest_conf.c hypervisor/conf/guest_conf.h \
	hypervisor/conf/guest_define.c hypervisor/conf/guest_define.h \
	hypervisor/conf/guest_key.c hypervisor/conf/guest_key.h \
	hypervisor/host/cgroup.c hypervisor/host/cgroup.h \
	hypervisor/host/console.c hypervisor/host/console.h \
	hypervisor/host/disk_format.c hypervisor/host/disk_format.h \
	hypervisor/host/file_rights.c hypervisor/host/file_rights.h \
	hypervisor/host/process.c hypervisor/host/process.h \
	hypervisor/net/netgate.c hypervisor/net/netgate.h \
	hypervisor/net/netgate_nft.c \
	hypervisor/net/netgate_script.c \
	hypervisor/net/tap.c hypervisor/net/tap.h \
	hypervisor/qemu/accel.c hypervisor/qemu/accel.h \
	hypervisor/qemu/qemu.c hypervisor/qemu/qemu.h \
	hypervisor/qemu/qemu_config.c hypervisor/qemu/qemu_config.h \
	hypervisor/qemu/qemu_user.c hypervisor/qemu/qemu_user.h \
	hypervisor/qemu/qmp.c hypervisor/qemu/qmp.h \
	hypervisor/qemu/qmp_migration.c hypervisor/qemu/qmp_migration.h \
	hypervisor/qemu/report.h
HYPERVISOR_LIBS = hypervisor/libhypervisor.a lun/liblun.a $(URING_LIBS) $(BASE_LIBS)
EXTRA_DIST += hypervisor/packages
