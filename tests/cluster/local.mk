# SPDX-License-Identifier: GPL-2.0-or-later
cluster_tests = tests/cluster/test-channel tests/cluster/test-membership tests/cluster/test-ping \
	tests/cluster/test-pki tests/cluster/test-redial tests/cluster/test-roster
check_PROGRAMS += $(cluster_tests)
TESTS += $(cluster_tests)
THREAD_TESTS += $(cluster_tests)
tests_cluster_test_channel_LDADD = $(CLUSTER_LIBS) $(TEST_LIBS)
tests_cluster_test_membership_SOURCES = tests/cluster/test-membership.c \
	tests/cluster/membership_loopback.c tests/cluster/membership_loopback.h
tests_cluster_test_membership_LDADD = $(CLUSTER_LIBS) $(TEST_LIBS)
tests_cluster_test_ping_LDADD = $(CLUSTER_LIBS) $(TEST_LIBS)
tests_cluster_test_pki_SOURCES = tests/cluster/test-pki.c $(SYNCS)
tests_cluster_test_pki_LDADD = $(CLUSTER_LIBS) $(TEST_LIBS)
tests_cluster_test_redial_LDADD = $(CLUSTER_LIBS) $(TEST_LIBS)
tests_cluster_test_roster_LDADD = $(CLUSTER_LIBS) $(TEST_LIBS)

# With real corosyncs in namespaces; needs root.
check_PROGRAMS += tests/cluster/corosync-member
tests_cluster_corosync_member_LDADD = $(CLUSTER_LIBS)
dist_check_SCRIPTS += tests/cluster/test-membership-corosync.sh tests/cluster/test-ring-corosync.sh
TESTS += tests/cluster/test-membership-corosync.sh tests/cluster/test-ring-corosync.sh
EXTRA_DIST += tests/cluster/namespaces.sh

# Fuzz targets with their corpora.
cluster_fuzz = tests/cluster/fuzz-hint tests/cluster/fuzz-ping tests/cluster/fuzz-roster tests/cluster/fuzz-token
check_PROGRAMS += $(cluster_fuzz)
TESTS += $(cluster_fuzz)
EXTRA_DIST += tests/cluster/corpus
tests_cluster_fuzz_hint_SOURCES = tests/cluster/fuzz-hint.c $(FUZZ_DRIVER)
tests_cluster_fuzz_hint_LDADD = $(CLUSTER_LIBS)
tests_cluster_fuzz_ping_SOURCES = tests/cluster/fuzz-ping.c $(FUZZ_DRIVER)
tests_cluster_fuzz_ping_LDADD = $(CLUSTER_LIBS)
tests_cluster_fuzz_roster_SOURCES = tests/cluster/fuzz-roster.c $(FUZZ_DRIVER)
tests_cluster_fuzz_roster_LDADD = $(CLUSTER_LIBS)
tests_cluster_fuzz_token_SOURCES = tests/cluster/fuzz-token.c $(FUZZ_DRIVER)
tests_cluster_fuzz_token_LDADD = $(CLUSTER_LIBS)
