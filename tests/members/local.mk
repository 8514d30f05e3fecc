# SPDX-License-Identifier: GPL-2.0-or-later
check_PROGRAMS += tests/members/test-record
TESTS += tests/members/test-record
tests_members_test_record_SOURCES = tests/members/test-record.c daemon/state/record.c
tests_members_test_record_LDADD = $(CLUSTER_LIBS) $(TEST_LIBS)

members_scripts = tests/members/test-namesake.sh tests/members/test-lockouts.sh \
	tests/members/test-successors.sh tests/members/test-rehearsed.sh tests/members/test-revoked.sh \
	tests/members/test-keys.sh tests/members/test-reconnect.sh \
	tests/members/test-secrets.sh tests/members/test-stale.sh tests/members/test-upgrade.sh
SYSTEM_TESTS += $(members_scripts)
dist_check_SCRIPTS += $(members_scripts)
