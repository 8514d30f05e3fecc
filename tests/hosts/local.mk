# SPDX-License-Identifier: GPL-2.0-or-later
SYSTEM_TESTS += $(HOSTS_TESTS)
dist_check_SCRIPTS += $(HOSTS_TESTS)
EXTRA_DIST += tests/hosts/common.sh tests/hosts/disk.sh tests/hosts/machines.sh \
	tests/hosts/writers.sh

# ./setup check --hosts
HOSTS_TESTS = tests/hosts/test-hosts.sh tests/hosts/test-multipath.sh tests/hosts/test-gfs2.sh \
	tests/hosts/test-install.sh

# ./setup check --kvm
KVM_TESTS = tests/hosts/test-kvm.sh
SYSTEM_TESTS += $(KVM_TESTS)
dist_check_SCRIPTS += $(KVM_TESTS)
EXTRA_DIST += tests/hosts/memory.sh
