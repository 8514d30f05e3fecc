# SPDX-License-Identifier: GPL-2.0-or-later
base_libbase_a_SOURCES += base/recycle.c base/recycle.h
vmfs_libvmfs_a_SOURCES += vmfs/volume/recycle.c vmfs/volume/recycle.h
hypervisor_libhypervisor_a_SOURCES += \
	hypervisor/bin/delete.c hypervisor/bin/delete.h \
	hypervisor/bin/delete_plan.c \
	hypervisor/bin/entry.c hypervisor/bin/entry.h \
	hypervisor/bin/guest_aside.c hypervisor/bin/guest_aside.h \
	hypervisor/bin/register.c hypervisor/bin/register.h \
	hypervisor/bin/survey.c hypervisor/bin/survey.h \
	hypervisor/bin/sweep.c hypervisor/bin/sweep.h \
	hypervisor/bin/tree.c hypervisor/bin/tree.h \
	hypervisor/bin/undelete.c hypervisor/bin/undelete.h \
	hypervisor/bin/uuid_lock.c hypervisor/bin/uuid_lock.h \
	hypervisor/guest_rpc_delete.c
api_libapi_a_SOURCES += api/verbs_bin.c
cli_botella_SOURCES += cli/cmd/cmd_bin.c
