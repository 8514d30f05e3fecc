# SPDX-License-Identifier: GPL-2.0-or-later
# Whole clusters: they need root, namespaces and QEMU, and skip without.
LAB_TESTS = tests/lab/test-lab-guest.sh tests/lab/test-lab-orphans.sh tests/lab/test-lab-freeze.sh \
	tests/lab/test-lab-migrate.sh tests/lab/test-lab-migrate-dest.sh tests/lab/test-lab-migrate-source.sh \
	tests/lab/test-lab-failover.sh tests/lab/test-lab-daemons.sh tests/lab/test-lab-arbiter.sh \
	tests/lab/test-lab-return.sh \
	tests/lab/test-lab-pool.sh tests/lab/test-lab-power.sh tests/lab/test-lab-vhost.sh tests/lab/test-lab-evacuate.sh \
	tests/lab/test-lab-portals.sh \
	tests/lab/test-lab-outage.sh tests/lab/test-lab-slow.sh tests/lab/test-lab-like.sh tests/lab/test-lab-masked.sh
EXTRA_DIST += tests/lab/common.sh tests/lab/chaos.sh tests/lab/chaos-combined.sh tests/lab/last-ran.pl
EXTRA_DIST += tests/lab/chaos-storage.sh tests/lab/chaos-writers.sh tests/lab/late_relay.py tests/lab/transports.sh tests/lab/writer.pl
dist_check_SCRIPTS += tests/lab/test-transports.sh
SYSTEM_TESTS += tests/lab/test-transports.sh
dist_check_SCRIPTS += $(LAB_TESTS)
SYSTEM_TESTS += $(LAB_TESTS)
# What chaos.sh runs, and the demo's judge, need none of that.
dist_check_SCRIPTS += tests/lab/test-chaos.sh tests/lab/test-kill-time.sh
TESTS += tests/lab/test-chaos.sh tests/lab/test-kill-time.sh
check_PROGRAMS += tests/lab/test-demo-check
TESTS += tests/lab/test-demo-check
tests_lab_test_demo_check_SOURCES = tests/lab/test-demo-check.c tests/test.h lab/record.h
tests_lab_test_demo_check_LDADD = $(BASE_LIBS) $(TEST_LIBS)
# The demo as a whole, and what labs leave behind: nothing.
DEMO_TESTS = tests/lab/test-lab-clean.sh tests/lab/test-demo.sh tests/lab/test-demo-quick.sh
EXTRA_DIST += tests/lab/lists.sh
dist_check_SCRIPTS += $(DEMO_TESTS)
SYSTEM_TESTS += $(DEMO_TESTS)
