# SPDX-License-Identifier: GPL-2.0-or-later
EXTRA_DIST += bench/sites.sh
dist_doc_DATA += docs/guide/sites.md docs/reference/replica-format.md

# The rules, without I/O.
noinst_LIBRARIES += backup/site/libsite.a
backup_site_libsite_a_SOURCES = \
	backup/site/arrival.c backup/site/arrival.h \
	backup/site/definition.c backup/site/definition.h \
	backup/site/keep.c backup/site/keep.h \
	backup/site/pairing.c backup/site/pairing.h \
	backup/site/placement.c backup/site/placement.h \
	backup/site/wire.c backup/site/wire.h

backup_botella_backup_SOURCES += \
	backup/site/census.c backup/site/census.h \
	backup/site/choose.c backup/site/choose.h \
	backup/site/cycle.h \
	backup/site/failover.c \
	backup/site/folder.c backup/site/folder.h \
	backup/site/folder_call.c backup/site/folder_changes.c \
	backup/site/group.c backup/site/group.h \
	backup/site/instant.c backup/site/instant.h \
	backup/site/link.c backup/site/link.h \
	backup/site/manage.c \
	backup/site/offer.c backup/site/offer.h \
	backup/site/probe.c backup/site/probe.h \
	backup/site/receive.c \
	backup/site/rehearsal.c \
	backup/site/replica.c backup/site/replica.h \
	backup/site/report.c backup/site/report.h \
	backup/site/role.c backup/site/role.h \
	backup/site/send.c \
	backup/site/serve.c \
	backup/site/site.h \
	backup/site/start.c \
	backup/site/stay.c backup/site/stay.h \
	backup/site/switchover.c backup/site/switchover.h \
	backup/site/verdict.c backup/site/verdict.h \
	backup/site/watch.c
backup_botella_backup_LDADD += backup/site/libsite.a $(BACKUP_LIBS) cluster/libcluster.a $(HYPERVISOR_LIBS)

daemon_botellad_SOURCES += daemon/sites/asks.c
daemon_botellad_SOURCES += daemon/sites/calls.c daemon/sites/private.h daemon/sites/sites.h \
	daemon/sites/members.c daemon/sites/streams.c daemon/sites/watches.c daemon/sites/part_sites.c
daemon_botellad_SOURCES += daemon/sites/verdicts.c
daemon_botellad_LDADD += backup/site/libsite.a $(BASE_LIBS)
cli_botella_SOURCES += cli/cmd/cmd_sites.c
