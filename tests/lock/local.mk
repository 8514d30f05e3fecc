# SPDX-License-Identifier: GPL-2.0-or-later
lock_tests = tests/lock/test-registrations tests/lock/test-keys tests/lock/test-beat-step tests/lock/test-block-caw tests/lock/test-caw-watch tests/lock/test-heir tests/lock/test-hiccups tests/lock/test-lockspace tests/lock/test-lost-places tests/lock/test-power tests/lock/test-reach tests/lock/test-record tests/lock/test-recover-step tests/lock/test-slot tests/lock/test-stray tests/lock/test-take-step tests/lock/test-timeouts tests/lock/fuzz-blocks \
	tests/lock/test-drain tests/lock/test-idle tests/lock/test-intent tests/lock/test-waits
check_PROGRAMS += $(lock_tests)
TESTS += $(lock_tests)
# Not test-reach: it changes what a host that runs knows of its LUN.
THREAD_TESTS += tests/lock/test-drain
THREAD_TESTS += tests/lock/test-intent tests/lock/test-keys tests/lock/test-lockspace tests/lock/test-lost-places tests/lock/test-heir tests/lock/test-hiccups tests/lock/test-power tests/lock/test-stray
tests_lock_test_record_LDADD = $(LOCK_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests_lock_test_slot_LDADD = $(LOCK_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests_lock_test_timeouts_LDADD = $(LOCK_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests_lock_fuzz_blocks_SOURCES = tests/lock/fuzz-blocks.c $(FUZZ_DRIVER)
tests_lock_fuzz_blocks_LDADD = $(LOCK_LIBS) $(BASE_LIBS)
EXTRA_DIST += tests/lock/corpus
tests_lock_test_take_step_LDADD = $(LOCK_LIBS) $(BASE_LIBS) $(TEST_LIBS)
LOCK_TEST_LIBS = $(LOCK_LIBS) tests/lun/libmemory.a $(LUN_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests_lock_test_caw_watch_SOURCES = tests/lock/test-caw-watch.c tests/lock/hosts.c tests/lock/hosts.h
tests_lock_test_caw_watch_LDADD = $(LOCK_TEST_LIBS)
tests_lock_test_drain_SOURCES = tests/lock/test-drain.c tests/lock/hosts.c tests/lock/hosts.h
tests_lock_test_drain_LDADD = $(LOCK_TEST_LIBS)
tests_lock_test_idle_SOURCES = tests/lock/test-idle.c tests/lock/hosts.c tests/lock/hosts.h
tests_lock_test_idle_LDADD = $(LOCK_TEST_LIBS)
tests_lock_test_intent_SOURCES = tests/lock/test-intent.c tests/lock/hosts.c tests/lock/hosts.h
tests_lock_test_intent_LDADD = $(LOCK_TEST_LIBS)
tests_lock_test_heir_SOURCES = tests/lock/test-heir.c tests/lock/hosts.c tests/lock/hosts.h
tests_lock_test_heir_LDADD = $(LOCK_TEST_LIBS)
tests_lock_test_waits_SOURCES = tests/lock/test-waits.c tests/lock/hosts.c tests/lock/hosts.h
tests_lock_test_waits_LDADD = $(LOCK_TEST_LIBS)
tests_lock_test_hiccups_SOURCES = tests/lock/test-hiccups.c tests/lock/hosts.c tests/lock/hosts.h
tests_lock_test_hiccups_LDADD = $(LOCK_TEST_LIBS)
tests_lock_test_stray_SOURCES = tests/lock/test-stray.c tests/lock/hosts.c tests/lock/hosts.h
tests_lock_test_stray_LDADD = $(LOCK_TEST_LIBS)
tests_lock_test_lost_places_SOURCES = tests/lock/test-lost-places.c tests/lock/hosts.c tests/lock/hosts.h
tests_lock_test_lost_places_LDADD = $(LOCK_TEST_LIBS)
tests_lock_test_power_SOURCES = tests/lock/test-power.c tests/lock/hosts.c tests/lock/hosts.h
tests_lock_test_power_LDADD = $(LOCK_TEST_LIBS)
tests_lock_test_keys_SOURCES = tests/lock/test-keys.c tests/lock/hosts.c tests/lock/hosts.h
tests_lock_test_keys_LDADD = $(LOCK_TEST_LIBS)
tests_lock_test_lockspace_SOURCES = tests/lock/test-lockspace.c tests/lock/hosts.c tests/lock/hosts.h
tests_lock_test_lockspace_LDADD = $(LOCK_TEST_LIBS)
tests_lock_test_block_caw_SOURCES = tests/lock/test-block-caw.c $(FAKE_SG)
tests_lock_test_block_caw_LDADD = $(LOCK_TEST_LIBS)
tests_lock_test_registrations_SOURCES = tests/lock/test-registrations.c tests/lock/hosts.c tests/lock/hosts.h
tests_lock_test_registrations_LDADD = $(LOCK_TEST_LIBS)
tests_lock_test_reach_SOURCES = tests/lock/test-reach.c tests/lock/hosts.c tests/lock/hosts.h
tests_lock_test_reach_LDADD = $(LOCK_TEST_LIBS)
tests_lock_test_beat_step_LDADD = $(LOCK_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests_lock_test_recover_step_LDADD = $(LOCK_LIBS) $(BASE_LIBS) $(TEST_LIBS)
check_PROGRAMS += tests/lock/hammer tests/lock/linearize
tests_lock_hammer_LDADD = $(LOCK_LIBS) $(LUN_LIBS) $(BASE_LIBS)
lock_scripts = tests/lock/hammer-istgt.sh tests/lock/hammer-lio.sh tests/lock/hammer-tgt.sh
SYSTEM_TESTS += $(lock_scripts)
TESTS += tests/lock/test-linearize.sh tests/lock/hammer-file.sh
EXTRA_DIST += tests/lock/test-linearize.sh tests/lock/hammer-file.sh
EXTRA_DIST += $(lock_scripts)
# The network lease.
netlease_tests = tests/lock/test-netlease tests/lock/test-voice
check_PROGRAMS += $(netlease_tests)
TESTS += $(netlease_tests)
THREAD_TESTS += $(netlease_tests)
tests_lock_test_netlease_LDADD = $(LOCK_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests_lock_test_voice_SOURCES = tests/lock/test-voice.c tests/lock/hosts.c tests/lock/hosts.h
tests_lock_test_voice_LDADD = $(LOCK_TEST_LIBS)

check_PROGRAMS += tests/lock/test-outage
TESTS += tests/lock/test-outage
THREAD_TESTS += tests/lock/test-outage
tests_lock_test_outage_SOURCES = tests/lock/test-outage.c tests/lock/hosts.c tests/lock/hosts.h
tests_lock_test_outage_LDADD = $(LOCK_TEST_LIBS)

check_PROGRAMS += tests/lock/test-mend
TESTS += tests/lock/test-mend
tests_lock_test_mend_SOURCES = tests/lock/test-mend.c tests/lock/hosts.c tests/lock/hosts.h
tests_lock_test_mend_LDADD = $(LOCK_TEST_LIBS)

check_PROGRAMS += tests/lock/test-past
TESTS += tests/lock/test-past
tests_lock_test_past_SOURCES = tests/lock/test-past.c tests/lock/hosts.c tests/lock/hosts.h
tests_lock_test_past_LDADD = $(LOCK_TEST_LIBS)

check_PROGRAMS += tests/lock/test-slot-mend
TESTS += tests/lock/test-slot-mend
tests_lock_test_slot_mend_SOURCES = tests/lock/test-slot-mend.c tests/lock/hosts.c tests/lock/hosts.h
tests_lock_test_slot_mend_LDADD = $(LOCK_TEST_LIBS)
