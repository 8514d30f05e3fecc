# SPDX-License-Identifier: GPL-2.0-or-later
volume_tests = tests/storage/test-browse.sh tests/storage/test-volumes.sh
SYSTEM_TESTS += $(volume_tests)
EXTRA_DIST += $(volume_tests) tests/storage/rig.sh
