# SPDX-License-Identifier: GPL-2.0-or-later
check_PROGRAMS += tests/daemon/fake-control
tests_daemon_fake_control_LDADD = $(BASE_LIBS)
dist_check_SCRIPTS += tests/daemon/test-storage.sh tests/daemon/test-storage-faults.sh
TESTS += tests/daemon/test-storage.sh tests/daemon/test-storage-faults.sh
THREAD_TESTS += tests/daemon/test-storage-faults.sh

dist_check_SCRIPTS += tests/daemon/test-system-disk.sh tests/daemon/test-hung-mount.sh \
	tests/daemon/test-hung-peer.sh
SYSTEM_TESTS += tests/daemon/test-system-disk.sh tests/daemon/test-hung-mount.sh \
	tests/daemon/test-hung-peer.sh
check_PROGRAMS += tests/daemon/bad-disk.so
tests_daemon_bad_disk_so_SOURCES = tests/daemon/bad-disk.c
tests_daemon_bad_disk_so_CFLAGS = $(AM_CFLAGS) -fPIC -fno-sanitize=all
tests_daemon_bad_disk_so_LDFLAGS = $(AM_LDFLAGS) -shared -fno-sanitize=all

dist_check_SCRIPTS += tests/daemon/test-loop-files.sh
SYSTEM_TESTS += tests/daemon/test-loop-files.sh
check_PROGRAMS += tests/daemon/test-no-wait
TESTS += tests/daemon/test-no-wait
THREAD_TESTS += tests/daemon/test-no-wait
tests_daemon_test_no_wait_LDADD = $(BASE_LIBS) $(TEST_LIBS)

check_PROGRAMS += tests/hypervisor/test-guest-doubt
TESTS += tests/hypervisor/test-guest-doubt
tests_hypervisor_test_guest_doubt_LDADD = $(HYPERVISOR_LIBS) $(BASE_LIBS) $(TEST_LIBS)
dist_check_SCRIPTS += tests/daemon/test-doubts.sh
SYSTEM_TESTS += tests/daemon/test-doubts.sh
LONG_TESTS += tests/daemon/test-doubts.sh

dist_check_SCRIPTS += tests/daemon/test-lost-commits.sh
SYSTEM_TESTS += tests/daemon/test-lost-commits.sh
LONG_TESTS += tests/daemon/test-lost-commits.sh

dist_check_SCRIPTS += tests/daemon/test-twins.sh
SYSTEM_TESTS += tests/daemon/test-twins.sh
LONG_TESTS += tests/daemon/test-twins.sh

dist_check_SCRIPTS += tests/daemon/test-cache-share.sh
SYSTEM_TESTS += tests/daemon/test-cache-share.sh

dist_check_SCRIPTS += tests/daemon/test-heal.sh
SYSTEM_TESTS += tests/daemon/test-heal.sh
dist_check_SCRIPTS += tests/daemon/test-damage.sh
SYSTEM_TESTS += tests/daemon/test-damage.sh
dist_check_SCRIPTS += tests/daemon/test-lost-locks.sh
SYSTEM_TESTS += tests/daemon/test-lost-locks.sh
LONG_TESTS += tests/daemon/test-lost-locks.sh

dist_check_SCRIPTS += tests/daemon/test-revert.sh
SYSTEM_TESTS += tests/daemon/test-revert.sh
