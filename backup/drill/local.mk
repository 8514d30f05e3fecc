# SPDX-License-Identifier: GPL-2.0-or-later
EXTRA_DIST += bench/drill.sh

# The decisions and the prober's protocols, without I/O, and the lease of a trial.
noinst_LIBRARIES += backup/drill/libdrill.a
backup_drill_libdrill_a_SOURCES = \
	backup/drill/frame.c backup/drill/frame.h \
	backup/drill/judge.c backup/drill/judge.h \
	backup/drill/lease.c backup/drill/lease.h \
	backup/drill/probe.c backup/drill/probe.h \
	backup/drill/turns.c backup/drill/turns.h
DRILL_LIBS = backup/drill/libdrill.a $(BASE_LIBS)

backup_botella_backup_SOURCES += \
	backup/drill/drill.c backup/drill/drill.h \
	backup/drill/entrants.c backup/drill/entrants.h \
	backup/drill/evidence.c backup/drill/evidence.h \
	backup/drill/from_backup.c backup/drill/from_guest.c backup/drill/sources.h \
	backup/drill/prober.c backup/drill/prober.h \
	backup/drill/trial.c backup/drill/trial.h \
	backup/drill/watch.c
backup_botella_backup_LDADD += $(DRILL_LIBS) $(HYPERVISOR_LIBS)

daemon_botellad_SOURCES += \
	daemon/drills/calls.c \
	daemon/drills/evict.c \
	daemon/drills/part_drills.c \
	daemon/drills/private.h \
	daemon/drills/report.c \
	daemon/drills/sweep.c
daemon_botellad_LDADD += $(DRILL_LIBS) $(HYPERVISOR_LIBS)
cli_botella_SOURCES += cli/cmd/cmd_drills.c
