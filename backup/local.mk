# SPDX-License-Identifier: GPL-2.0-or-later
EXTRA_DIST += backup/packages backup/restore.sh bench/backup.sh
AM_CFLAGS += $(ZSTD_CFLAGS) $(NETTLE_CFLAGS)

noinst_LIBRARIES += backup/libbackup.a
backup_libbackup_a_SOURCES = \
	backup/bitmap.c backup/bitmap.h backup/source.c backup/source.h \
	backup/commit.c backup/commit.h \
	backup/copy.c \
	backup/extract.c \
	backup/find.c backup/find.h \
	backup/frame.c backup/frame.h \
	backup/ids.c backup/ids.h \
	backup/immutable.c backup/immutable.h \
	backup/index.c \
	backup/inherit.c backup/inherit.h \
	backup/lock.c backup/lock.h \
	backup/manifest.c \
	backup/overlay.c backup/overlay.h \
	backup/owner.c backup/owner.h \
	backup/pin.c backup/pin.h \
	backup/point.c backup/point.h \
	backup/pool.c backup/pool.h \
	backup/prune.c \
	backup/read_back.c backup/read_back.h \
	backup/reader.c backup/reader.h \
	backup/retention.c backup/retention.h \
	backup/store.c backup/store.h \
	backup/survey.c backup/survey.h \
	backup/unchanged.c backup/unchanged.h \
	backup/upkeep.h \
	backup/verify.c backup/verify.h \
	backup/writer.c backup/writer.h
nodist_backup_libbackup_a_SOURCES = backup/script.c
BACKUP_LIBS = backup/libbackup.a $(BACKUP_TARGET_LIBS) $(ZSTD_LIBS) $(NETTLE_LIBS)

# The recovery script as a C string.
CLEANFILES += backup/script.c
backup/script.c: backup/restore.sh
	@$(MKDIR_P) backup
	$(AM_V_GEN){ echo 'const char backup_script[] ='; \
		sed -e 's/[\\"?]/\\&/g' -e 's/.*/"&\\n"/' $(srcdir)/backup/restore.sh; echo ';'; } >$@

pkglibexec_PROGRAMS += backup/botella-backup
backup_botella_backup_SOURCES = \
	backup/worker/capture.c backup/worker/capture.h \
	backup/worker/changes.c backup/worker/changes.h \
	backup/worker/cluster.c backup/worker/cluster.h backup/bundle.c backup/bundle.h \
	backup/worker/foreign.c backup/worker/foreign.h \
	backup/worker/health.c backup/worker/health.h \
	backup/worker/job.c backup/worker/job.h \
	backup/worker/live.c backup/worker/live.h \
	daemon/backup/worker_main.c \
	backup/worker/origin.c backup/worker/origin.h \
	backup/worker/owners.c backup/worker/owners.h \
	backup/worker/pins.c backup/worker/pins.h \
	backup/worker/points.c \
	backup/worker/replace.c backup/worker/replace.h \
	backup/worker/restore.c backup/worker/restore.h \
	backup/worker/run.c \
	backup/worker/salvage.c backup/worker/salvage.h \
	backup/worker/serve.c \
	backup/worker/space.c backup/worker/space.h \
	backup/worker/startable.c backup/worker/startable.h \
	backup/worker/unfinished.c backup/worker/unfinished.h \
	backup/worker/mend.c backup/worker/mend.h \
	backup/worker/own_sums.c backup/worker/own_sums.h \
	backup/worker/repair.c backup/worker/repair.h \
	backup/worker/summer.c backup/worker/summer.h \
	backup/worker/witness.c backup/worker/witness.h \
	backup/worker/zone.c
backup_botella_backup_LDADD = $(BACKUP_LIBS) $(API_LIBS) zones/libzones.a $(HYPERVISOR_LIBS)

backup_botella_backup_LDADD += $(CLUSTER_LIBS)
cli_botella_SOURCES += cli/cmd/cmd_cluster_restore.c cli/cmd/cmd_cluster_restore.h cli/cmd/cmd_join.h
cli_botella_LDADD += backup/target/libtargeturl.a $(BASE_LIBS)
