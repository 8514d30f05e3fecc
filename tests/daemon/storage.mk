# SPDX-License-Identifier: GPL-2.0-or-later
check_PROGRAMS += tests/daemon/fake-control
tests_daemon_fake_control_LDADD = $(BASE_LIBS)
dist_check_SCRIPTS += tests/daemon/test-storage.sh tests/daemon/test-storage-faults.sh
TESTS += tests/daemon/test-storage.sh tests/daemon/test-storage-faults.sh
THREAD_TESTS += tests/daemon/test-storage-faults.sh
