# SPDX-License-Identifier: GPL-2.0-or-later
migrate_tests = tests/migrate/test-handover tests/migrate/test-judge tests/migrate/test-place \
	tests/migrate/test-arbiter tests/migrate/test-quarantine tests/migrate/test-rescue \
	tests/migrate/test-words tests/migrate/test-migration
check_PROGRAMS += $(migrate_tests)
TESTS += $(migrate_tests)
tests_migrate_test_handover_LDADD = $(MIGRATE_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests_migrate_test_judge_LDADD = $(MIGRATE_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests_migrate_test_place_LDADD = $(MIGRATE_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests_migrate_test_quarantine_LDADD = $(MIGRATE_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests_migrate_test_rescue_LDADD = $(MIGRATE_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests_migrate_test_arbiter_LDADD = $(MIGRATE_LIBS) $(BASE_LIBS) $(TEST_LIBS)
# Its volumes are its own.
tests_migrate_test_words_SOURCES = tests/migrate/test-words.c migrate/arbiter_step.c migrate/words.c
tests_migrate_test_words_LDADD = $(BASE_LIBS) $(TEST_LIBS)
tests_migrate_test_migration_SOURCES = tests/migrate/test-migration.c $(GUEST_HOSTS)
EXTRA_tests_migrate_test_migration_DEPENDENCIES = migrate/botella-relay$(EXEEXT)
tests_migrate_test_migration_LDADD = $(MIGRATE_LIBS) $(HYPERVISOR_LIBS) $(TEST_LIBS)
