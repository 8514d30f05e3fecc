# SPDX-License-Identifier: GPL-2.0-or-later
hypervisor_libhypervisor_a_SOURCES += \
	hypervisor/snapshot/clone.c \
	hypervisor/snapshot/create.c \
	hypervisor/snapshot/delete.c \
	hypervisor/snapshot/frame.c \
	hypervisor/snapshot/list.c \
	hypervisor/snapshot/memory.c \
	hypervisor/snapshot/rollback.c \
	hypervisor/snapshot/snapshot.h \
	hypervisor/snapshot/steps.h \
	hypervisor/snapshot/volumes.c
