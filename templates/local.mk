# SPDX-License-Identifier: GPL-2.0-or-later
EXTRA_DIST += templates/packages
hypervisor_libhypervisor_a_SOURCES += hypervisor/guest_stage.c hypervisor/guest_stage.h
