# SPDX-License-Identifier: GPL-2.0-or-later
# One Makefile, a fragment per folder, in the order in which data flows.

AM_CPPFLAGS = -I$(top_srcdir) --embed-dir=. -include config.h \
	-DBOTELLA_SYSCONFDIR='"$(sysconfdir)/botella"' -DBOTELLA_RUNDIR='"/run/botella"' \
	-DBOTELLA_LIBEXECDIR='"$(pkglibexecdir)"'
if YIELDS
AM_CPPFLAGS += -include $(top_srcdir)/tests/yields.h
endif
AM_CFLAGS = -g $(WARN_CFLAGS) $(SAN_CFLAGS) \
	$(QB_CFLAGS) $(JANSSON_CFLAGS) $(UUID_CFLAGS) $(BLKID_CFLAGS) $(ISAL_CFLAGS) $(ISCSI_CFLAGS) $(URING_CFLAGS) \
	$(DEVMAPPER_CFLAGS) $(URCU_CFLAGS) $(FUSE_CFLAGS) $(COROSYNC_CFLAGS) $(GNUTLS_CFLAGS) $(MNL_CFLAGS) $(CMOCKA_CFLAGS)
# Debian's compiler passes --build-id and --as-needed by itself, but others do not.
AM_LDFLAGS = $(SAN_CFLAGS) -Wl,--build-id -Wl,--as-needed
if SANITIZED
# The tests start thousands of programs, and the sanitizer's tables have many relocations.
AM_LDFLAGS += $(if $(filter %.so,$@),,-no-pie)
# Tests spend little time in this code, and it compiles twice as fast without optimization.
unoptimized = daemon hypervisor migrate sites backup/jobs backup/drill backup/worker $(seldom_run)
# They spend even less in this, which compiles a third faster again if the checks are calls.
seldom_run = access api cli history integrations qualify storage templates web lab bench tests
checks_as_calls := $(if $(findstring clang,$(CC)),,--param=asan-instrumentation-with-call-threshold=0)
# The models of these tests compute for long.
is_below = $(filter $(addsuffix /%.o,$(1)),$(filter-out tests/vmfs/% tests/migrate/%,$@))
override CFLAGS += $(if $(call is_below,$(unoptimized)),-O0) $(if $(call is_below,$(seldom_run)),$(checks_as_calls))
endif
if COVERAGE
# The process for a connection from another site would end without writing its counters.
AM_CPPFLAGS += $(if $(filter sites/%serve.o,$@),-D_exit=exit)
endif

BASE_LIBS = base/libbase.a $(QB_LIBS) $(JANSSON_LIBS) $(UUID_LIBS) $(ISAL_LIBS) -lm

bin_PROGRAMS =
sbin_PROGRAMS =
pkglibexec_PROGRAMS =
noinst_LIBRARIES =
noinst_PROGRAMS =
check_PROGRAMS =
dist_man_MANS =
EXTRA_DIST = setup .ci/run README.md COPYING CONTRIBUTING.md SECURITY.md
CLEANFILES =
PODS =

LOG_DRIVER = env AM_TAP_AWK='$(AWK)' $(top_srcdir)/tests/driver.sh $(test_seconds) $(top_srcdir)/build-aux/tap-driver.sh
SH_LOG_DRIVER = $(top_srcdir)/tests/driver.sh $(test_seconds) $(top_srcdir)/build-aux/test-driver
# Shell tests, *.sh: exit status only, 77 = skipped.
TEST_EXTENSIONS = .sh
AM_TESTS_ENVIRONMENT = srcdir='$(abs_srcdir)'; export srcdir; builddir='$(abs_builddir)'; export builddir;
# SYSTEM_TESTS bring up whole systems (mounts under load, lab hosts, guests).  THREAD_TESTS
# are those of TESTS in which threads meet; the thread sanitizer runs these.
TESTS =
SYSTEM_TESTS =
THREAD_TESTS =
# Tiers: a test is quick unless it is in LONG_TESTS (tests/tiers.mk).
LONG_TESTS =

include base/local.mk
include lun/local.mk
include lock/local.mk
include vmfs/local.mk
include cluster/local.mk
include hypervisor/local.mk
include zones/local.mk
include migrate/local.mk
include api/local.mk
include storage/local.mk
include daemon/local.mk
include cli/local.mk
include docs/local.mk
include daemon/plan/local.mk
include daemon/balance/local.mk
# These also add to the lists of the programs above.
include hypervisor/change/local.mk
include hypervisor/snapshot/local.mk
include hypervisor/agent/local.mk
include templates/local.mk
include hypervisor/bin/local.mk
include import/local.mk
include integrations/xen/local.mk
include qualify/local.mk
include backup/target/local.mk
include backup/local.mk
include backup/jobs/local.mk
include backup/drill/local.mk
include sites/local.mk
include backup/files/local.mk
include daemon/migration/local.mk
include access/local.mk
include daemon/settings/local.mk
include daemon/zones/local.mk
include daemon/interfaces/local.mk
include daemon/alarms/local.mk
include daemon/operations/local.mk
include debian/local.mk
include release/local.mk
include integrations/pve/local.mk
include integrations/ansible/local.mk
include history/local.mk
include web/local.mk
include web/console/local.mk
include sim/local.mk
include lab/local.mk
include lab/debian/local.mk
include bench/local.mk
include tests/local.mk
TESTS += $(SYSTEM_TESTS)

include tests/tiers.mk

# Cancels make's own rule, which would replace a folder such as bench/rivals by a newer rivals.sh.
%: %.sh

# The compiler's arguments for clang-tidy, one per line.
print-lint-flags: hypervisor/qemu/pvscsi.efi
	@printf '%s\n' $(filter -std=%,$(CC)) $(DEFS) $(DEFAULT_INCLUDES) $(AM_CPPFLAGS) $(filter-out $(WARN_CFLAGS) $(SAN_CFLAGS),$(AM_CFLAGS))
.PHONY: print-lint-flags
