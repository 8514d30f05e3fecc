# SPDX-License-Identifier: GPL-2.0-or-later
lun_tests = tests/lun/test-block tests/lun/test-cdb tests/lun/test-file tests/lun/test-filter tests/lun/test-guard tests/lun/test-iov tests/lun/test-iscsi tests/lun/test-memory tests/lun/test-probe tests/lun/test-reservation tests/lun/test-settle tests/lun/test-standin
lun_tests += tests/lun/test-spread tests/lun/test-silent tests/lun/test-idle-path tests/lun/test-timers
lun_tests += tests/lun/test-arrays tests/lun/test-chap tests/lun/test-find-paths tests/lun/test-redirect tests/lun/test-source
check_PROGRAMS += $(lun_tests) tests/lun/block-left tests/lun/block-paths tests/lun/conform tests/lun/faults tests/lun/paths tests/lun/probe
lun_scripts = tests/lun/conform-file.sh tests/lun/conform-istgt.sh tests/lun/conform-lio.sh tests/lun/conform-memory.sh \
	tests/lun/conform-tgt.sh tests/lun/paths-tgt.sh
lun_system = tests/lun/block-guest.sh tests/lun/faults-lio.sh tests/lun/paths-lio.sh
TESTS += $(lun_tests) $(lun_scripts)
THREAD_TESTS += $(lun_tests) tests/lun/conform-file.sh tests/lun/conform-memory.sh tests/lun/conform-tgt.sh tests/lun/conform-istgt.sh
SYSTEM_TESTS += $(lun_system)
EXTRA_DIST += $(lun_scripts) $(lun_system) tests/lun/block-init.sh tests/lun/proxies.sh tests/lun/targets.sh
check_LIBRARIES = tests/lun/libmemory.a
tests_lun_libmemory_a_SOURCES = tests/lun/memory.c tests/lun/memory.h
LUN_TEST_LIBS = tests/lun/libmemory.a $(LUN_LIBS) $(BASE_LIBS) $(TEST_LIBS)
LUN_HOSTS = tests/lun/hosts.c tests/lun/hosts.h
tests_lun_block_left_LDADD = $(LUN_TEST_LIBS)
tests_lun_block_paths_SOURCES = tests/lun/block-paths.c $(LUN_HOSTS)
tests_lun_block_paths_LDADD = $(LUN_TEST_LIBS)
FAKE_SG = tests/lun/fake_sg.c tests/lun/fake_sg.h
tests_lun_test_block_SOURCES = tests/lun/test-block.c $(FAKE_SG)
tests_lun_test_block_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=engine_start
tests_lun_test_block_LDADD = $(LUN_TEST_LIBS)
tests/lun/conform-file.needs tests/lun/conform-memory.needs tests/lun/conform-tgt.needs: \
	tests/lun/conform$(EXEEXT) tests/lun/probe$(EXEEXT)
tests_lun_conform_SOURCES = tests/lun/conform.c $(LUN_HOSTS)
tests_lun_conform_LDADD = $(LUN_TEST_LIBS)
tests_lun_test_file_SOURCES = tests/lun/test-file.c $(LUN_HOSTS)
tests_lun_test_file_LDADD = $(LUN_TEST_LIBS)
tests_lun_test_iov_LDADD = $(LUN_TEST_LIBS)
tests_lun_test_iscsi_SOURCES = tests/lun/test-iscsi.c tests/lun/fake_target.c tests/lun/fake_target.h
tests_lun_test_iscsi_LDADD = $(LUN_TEST_LIBS)
LUN_RIG = tests/lun/rig.c tests/lun/rig.h tests/lun/fake_target.c tests/lun/fake_target.h
tests_lun_test_arrays_SOURCES = tests/lun/test-arrays.c $(LUN_RIG)
tests_lun_test_arrays_LDADD = $(LUN_TEST_LIBS)
tests_lun_test_spread_SOURCES = tests/lun/test-spread.c $(LUN_RIG)
tests_lun_test_spread_LDADD = $(LUN_TEST_LIBS)
tests_lun_test_chap_SOURCES = tests/lun/test-chap.c $(LUN_RIG)
tests_lun_test_chap_LDADD = $(LUN_TEST_LIBS) $(GNUTLS_LIBS)
tests_lun_test_silent_SOURCES = tests/lun/test-silent.c $(LUN_RIG)
tests_lun_test_silent_LDADD = $(LUN_TEST_LIBS)
tests_lun_test_idle_path_SOURCES = tests/lun/test-idle-path.c
tests_lun_test_idle_path_LDADD = $(LUN_TEST_LIBS)
tests_lun_test_timers_SOURCES = tests/lun/test-timers.c $(LUN_RIG)
tests_lun_test_timers_LDADD = $(LUN_TEST_LIBS)
tests_lun_test_redirect_SOURCES = tests/lun/test-redirect.c $(LUN_RIG)
tests_lun_test_redirect_LDADD = $(LUN_TEST_LIBS)
tests_lun_test_find_paths_SOURCES = tests/lun/test-find-paths.c $(LUN_RIG)
tests_lun_test_find_paths_LDADD = $(VMFS_TEST_LIBS)
tests_lun_test_memory_LDADD = $(LUN_TEST_LIBS)
tests_lun_test_reservation_LDADD = $(LUN_TEST_LIBS)
tests_lun_test_guard_LDADD = $(LUN_TEST_LIBS)
tests_lun_test_settle_LDADD = $(LUN_TEST_LIBS)
tests_lun_test_source_LDADD = $(LUN_TEST_LIBS)
tests_lun_test_standin_LDADD = $(LUN_TEST_LIBS)
tests_lun_test_filter_SOURCES = tests/lun/test-filter.c $(LUN_HOSTS)
tests_lun_test_filter_LDADD = $(LUN_TEST_LIBS)
tests_lun_test_cdb_LDADD = $(LUN_TEST_LIBS)
tests_lun_probe_LDADD = $(LUN_LIBS) $(BASE_LIBS)
tests_lun_test_probe_LDADD = $(LUN_TEST_LIBS)
tests_lun_faults_SOURCES = tests/lun/faults.c $(LUN_HOSTS)
tests_lun_faults_LDADD = $(LUN_TEST_LIBS)

# Fuzz targets with their corpora.
lun_fuzz = tests/lun/fuzz-scsi tests/lun/fuzz-source
check_PROGRAMS += $(lun_fuzz)
TESTS += $(lun_fuzz)
EXTRA_DIST += tests/lun/corpus
tests_lun_fuzz_scsi_SOURCES = tests/lun/fuzz-scsi.c $(FUZZ_DRIVER)
tests_lun_fuzz_scsi_LDADD = $(LUN_LIBS) $(BASE_LIBS)
tests_lun_fuzz_source_SOURCES = tests/lun/fuzz-source.c $(FUZZ_DRIVER)
tests_lun_fuzz_source_LDADD = $(LUN_LIBS) $(BASE_LIBS)
tests_lun_paths_SOURCES = tests/lun/paths.c $(LUN_HOSTS)
tests_lun_paths_LDADD = $(LUN_TEST_LIBS)

check_PROGRAMS += tests/lun/test-busy-poll
TESTS += tests/lun/test-busy-poll
tests_lun_test_busy_poll_LDADD = $(BASE_LIBS) $(TEST_LIBS)
