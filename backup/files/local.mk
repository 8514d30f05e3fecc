# SPDX-License-Identifier: GPL-2.0-or-later
EXTRA_DIST += backup/files/packages

noinst_LIBRARIES += backup/files/libfiles.a
backup_files_libfiles_a_SOURCES = \
	backup/files/filesystems.c \
	backup/files/library.c backup/files/library.h \
	backup/files/link.c backup/files/link.h \
	backup/files/name.c backup/files/name.h \
	backup/files/tree.c backup/files/tree.h
FILES_LIBS = backup/files/libfiles.a $(API_LIBS) $(NETTLE_LIBS) $(BASE_LIBS)

pkglibexec_PROGRAMS += backup/botella-files
backup_botella_files_SOURCES = backup/files/main.c
backup_botella_files_LDADD = $(FILES_LIBS)

backup_botella_backup_SOURCES += \
	backup/files/appliance.c backup/files/appliance.h \
	backup/files/disks.c backup/files/disks.h \
	backup/files/serve.c backup/files/serve.h
backup_botella_backup_LDADD += import/libimport.a $(FILES_LIBS)
api_libapi_a_SOURCES += api/verbs_files.c
cli_botella_SOURCES += cli/cmd/cmd_files.c
cli_botella_LDADD += $(NETTLE_LIBS)
