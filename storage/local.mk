# SPDX-License-Identifier: GPL-2.0-or-later
noinst_LIBRARIES += storage/libstorage.a
storage_libstorage_a_SOURCES = \
	storage/calls.c storage/calls.h \
	storage/describe.c storage/describe.h \
	storage/df.c \
	storage/fence.c \
	storage/grow.c \
	storage/locks.c \
	storage/op.c storage/op.h \
	storage/reservations.c \
	storage/restart.c \
	storage/scrub.c \
	storage/scrub_data.c storage/scrub_data.h \
	storage/scrub_file.c storage/scrub_file.h \
	storage/scrub_tally.c storage/scrub_tally.h \
	storage/slots.c storage/slots.h \
	storage/volumes.c storage/volumes.h
STORAGE_LIBS = storage/libstorage.a $(API_LIBS)

# LUNs and volumes from the API.
pkglibexec_PROGRAMS += storage/botella-lun
storage_botella_lun_SOURCES = \
	storage/lun/look.c \
	storage/lun/main.c \
	storage/lun/mount.c \
	storage/lun/step.h \
	storage/lun/users.c \
	vmfs/mount/exit_file.c
storage_botella_lun_SOURCES += vmfs/mount/ctl_cluster.c
storage_botella_lun_LDADD = $(API_LIBS) $(HYPERVISOR_LIBS) $(VMFS_LIBS) $(LOCK_LIBS) $(LUN_LIBS) \
	$(BASE_LIBS) $(BLKID_LIBS)
api_libapi_a_SOURCES += api/verbs_volumes.c
