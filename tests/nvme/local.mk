# SPDX-License-Identifier: GPL-2.0-or-later
nvme_programs = tests/nvme/test-commands tests/nvme/test-controllers tests/nvme/fuzz-nvme
check_PROGRAMS += $(nvme_programs)
TESTS += $(nvme_programs)
THREAD_TESTS += tests/nvme/test-commands
tests_nvme_test_commands_LDADD = $(LUN_TEST_LIBS)
tests_nvme_test_controllers_LDADD = $(LUN_TEST_LIBS)
tests_nvme_fuzz_nvme_SOURCES = tests/nvme/fuzz-nvme.c $(FUZZ_DRIVER)
tests_nvme_fuzz_nvme_LDADD = $(LUN_LIBS) $(BASE_LIBS)

SYSTEM_TESTS += tests/nvme/test-nvme.sh
dist_check_SCRIPTS += tests/nvme/test-nvme.sh
EXTRA_DIST += tests/nvme/corpus tests/nvme/init.sh tests/nvme/machines.sh tests/nvme/packages \
	tests/nvme/target.sh

# ./setup check --nvme
NVME_TESTS = $(nvme_programs) tests/nvme/test-nvme.sh
