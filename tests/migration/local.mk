# SPDX-License-Identifier: GPL-2.0-or-later
migration_programs = tests/migration/test-forecast tests/migration/test-dial \
	tests/migration/test-rolling-record tests/migration/test-rolling-step \
	tests/migration/test-cipher tests/migration/test-relay tests/migration/test-upgrade-plan \
	tests/migration/fuzz-survey
check_PROGRAMS += $(migration_programs)
TESTS += $(migration_programs)
tests_migration_test_forecast_LDADD = $(MIGRATE_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests_migration_test_cipher_LDADD = $(MIGRATE_LIBS) $(BASE_LIBS) $(GNUTLS_LIBS) $(TEST_LIBS)
tests_migration_test_relay_LDADD = $(MIGRATE_LIBS) $(BASE_LIBS) $(TEST_LIBS)
EXTRA_tests_migration_test_relay_DEPENDENCIES = migrate/botella-relay$(EXEEXT)
tests_migration_test_dial_LDADD = $(MIGRATE_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests_migration_test_rolling_record_SOURCES = tests/migration/test-rolling-record.c \
	daemon/migration/rolling_record.c daemon/migration/rolling_step.c
tests_migration_test_rolling_record_LDADD = $(CLUSTER_LIBS) $(TEST_LIBS)
tests_migration_test_rolling_step_SOURCES = tests/migration/test-rolling-step.c \
	daemon/migration/rolling_step.c
tests_migration_test_rolling_step_LDADD = $(BASE_LIBS) $(TEST_LIBS)
tests_migration_test_upgrade_plan_SOURCES = tests/migration/test-upgrade-plan.c \
	daemon/migration/updates_survey.c daemon/migration/upgrade_plan.c
tests_migration_test_upgrade_plan_LDADD = $(BASE_LIBS) $(TEST_LIBS)
tests_migration_fuzz_survey_SOURCES = tests/migration/fuzz-survey.c $(FUZZ_DRIVER) \
	daemon/migration/updates_survey.c daemon/migration/upgrade_plan.c
tests_migration_fuzz_survey_LDADD = $(BASE_LIBS)

migration_scripts = tests/migration/test-evacuate.sh tests/migration/test-released.sh \
	tests/migration/test-record-upgrade.sh \
	tests/migration/test-updates.sh tests/migration/test-upgrade-back.sh \
	tests/migration/test-rolling-lapse.sh \
	tests/migration/test-rolling.sh tests/migration/test-upgrade.sh tests/migration/test-limits.sh \
	tests/migration/test-compatibility.sh tests/migration/test-versions.sh \
	tests/migration/test-qemu-10.sh tests/migration/test-power-cut.sh \
	tests/migration/test-cluster-upgrade.sh tests/migration/test-machines.sh \
	tests/migration/test-recorded.sh tests/migration/test-stalls.sh \
	tests/migration/test-outcomes.sh
EXTRA_DIST += tests/migration/soak-streams.py tests/migration/common.sh tests/migration/pattern.s
EXTRA_DIST += tests/migration/packages tests/migration/packages.sh tests/migration/proxy.py
EXTRA_DIST += tests/migration/corpus
dist_check_SCRIPTS += $(migration_scripts)
SYSTEM_TESTS += $(migration_scripts)

# tests/rig/released.sh keeps its builds of the releases there.
distclean-local: distclean-released
.PHONY: distclean-released
distclean-released:
	rm -rf released
