# SPDX-License-Identifier: GPL-2.0-or-later
volume_tests = tests/storage/test-browse.sh tests/storage/test-late-write.sh \
	tests/storage/test-mkfs-race.sh tests/storage/test-one-writer.sh \
	tests/storage/test-repair-race.sh tests/storage/test-volumes.sh
SYSTEM_TESTS += $(volume_tests)
EXTRA_DIST += $(volume_tests)

check_PROGRAMS += tests/storage/test-luns
TESTS += tests/storage/test-luns
tests_storage_test_luns_LDADD = $(HYPERVISOR_LIBS) $(VMFS_TEST_LIBS) $(BLKID_LIBS)
