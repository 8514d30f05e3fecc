# SPDX-License-Identifier: GPL-2.0-or-later
daemon_botellad_SOURCES += \
	daemon/balance/advice.c daemon/balance/apply.c \
	daemon/balance/demand.c daemon/balance/demand.h \
	daemon/balance/gauges.c daemon/balance/part_balance.c daemon/balance/policy.c \
	daemon/balance/private.h \
	daemon/balance/start.c daemon/balance/start.h \
	daemon/balance/survey.c daemon/balance/survey.h

EXTRA_DIST += bench/balance.sh
noinst_PROGRAMS += bench/balance-sim
bench_balance_sim_SOURCES = bench/balance-sim.c
bench_balance_sim_LDADD = $(MIGRATE_LIBS) $(BASE_LIBS) -lm
