# SPDX-License-Identifier: GPL-2.0-or-later

EXTRA_DIST += bench/balance.sh
noinst_PROGRAMS += bench/balance-sim
bench_balance_sim_SOURCES = bench/balance-sim.c
bench_balance_sim_LDADD = $(MIGRATE_LIBS) $(BASE_LIBS) -lm
