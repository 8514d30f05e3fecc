# SPDX-License-Identifier: GPL-2.0-or-later
daemon_botellad_SOURCES += \
	daemon/plan/calls.c \
	daemon/plan/capacity.c daemon/plan/capacity.h \
	daemon/plan/fit.c daemon/plan/fit.h daemon/plan/fit_private.h \
	daemon/plan/fit_here.c daemon/plan/fit_probe.c \
	daemon/plan/island.c daemon/plan/island.h \
	daemon/plan/newcomers.c daemon/plan/newcomers.h \
	daemon/plan/plan.c daemon/plan/plan.h \
	daemon/plan/rehearse.c daemon/plan/rehearse.h \
	daemon/plan/standby.c daemon/plan/standby.h
hypervisor_libhypervisor_a_SOURCES += hypervisor/guest_autostart.h \
	hypervisor/launch/guest_prestart.c hypervisor/launch/guest_prestart.h \
	hypervisor/launch/start_pace.c hypervisor/launch/start_pace.h
EXTRA_DIST += bench/failover_many.sh
