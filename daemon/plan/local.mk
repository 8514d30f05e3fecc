# SPDX-License-Identifier: GPL-2.0-or-later
hypervisor_libhypervisor_a_SOURCES += hypervisor/guest_autostart.h \
	hypervisor/launch/guest_prestart.c hypervisor/launch/guest_prestart.h \
	hypervisor/launch/start_pace.c hypervisor/launch/start_pace.h
EXTRA_DIST += bench/failover_many.sh
