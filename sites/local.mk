# SPDX-License-Identifier: GPL-2.0-or-later
EXTRA_DIST += bench/sites.sh

# The rules, without I/O.
noinst_LIBRARIES += sites/libsite.a
sites_libsite_a_SOURCES = \
	sites/arrival.c sites/arrival.h \
	sites/definition.c sites/definition.h \
	sites/keep.c sites/keep.h \
	sites/pairing.c sites/pairing.h \
	sites/permit.c sites/permit.h \
	sites/placement.c sites/placement.h \
	sites/unchanged.c sites/unchanged.h \
	sites/wire.c sites/wire.h

backup_botella_backup_SOURCES += \
	sites/base.c sites/base.h \
	sites/census.c sites/census.h \
	sites/choose.c sites/choose.h \
	sites/claims.c sites/claims.h \
	sites/cycle.h \
	sites/failover.c \
	sites/folder.c sites/folder.h \
	sites/folder_call.c sites/folder_changes.c \
	sites/group.c sites/group.h \
	sites/instant.c sites/instant.h \
	sites/link.c sites/link.h \
	sites/manage.c \
	sites/offer.c sites/offer.h \
	sites/point.c \
	sites/probe.c sites/probe.h \
	sites/receive.c \
	sites/rehearsal.c \
	sites/replica.c sites/replica.h \
	sites/report.c sites/report.h \
	sites/role.c sites/role.h \
	sites/send.c \
	sites/serve.c \
	sites/site.h \
	sites/start.c \
	sites/stay.c sites/stay.h \
	sites/switchover.c sites/switchover.h \
	sites/blocks.c sites/blocks.h \
	sites/verdict.c sites/verdict.h \
	sites/watch.c \
	sites/witness.c sites/witness.h
backup_botella_backup_LDADD += sites/libsite.a $(BACKUP_LIBS) cluster/libcluster.a $(HYPERVISOR_LIBS)

daemon_botellad_LDADD += sites/libsite.a $(BASE_LIBS)
cli_botella_SOURCES += cli/cmd/cmd_sites.c
