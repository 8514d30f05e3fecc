# SPDX-License-Identifier: GPL-2.0-or-later
TESTS += tests/release/test-disks.sh tests/release/test-repository.sh
SYSTEM_TESTS += tests/release/test-cluster.sh tests/release/test-guest.sh \
	tests/release/test-first-boot.sh
dist_check_SCRIPTS += tests/release/test-disks.sh tests/release/test-repository.sh \
	tests/release/test-cluster.sh tests/release/test-guest.sh tests/release/test-first-boot.sh
