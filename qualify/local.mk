# SPDX-License-Identifier: GPL-2.0-or-later

noinst_LIBRARIES += qualify/libqualify.a
qualify_libqualify_a_SOURCES = \
	qualify/calls.c \
	qualify/checks.c qualify/checks.h \
	qualify/judge.c qualify/judge.h \
	qualify/public.c qualify/public.h \
	qualify/qualify.c qualify/qualify.h
QUALIFY_LIBS = qualify/libqualify.a $(BASE_LIBS)

daemon_botellad_LDADD += $(QUALIFY_LIBS)
cli_botella_SOURCES += cli/cmd/cmd_qualify.c cli/cmd/cmd_qualify.h

pkglibexec_PROGRAMS += qualify/botella-qualify
qualify_botella_qualify_SOURCES = \
	qualify/load.c qualify/load.h \
	qualify/main.c \
	qualify/relay.c qualify/relay.h \
	qualify/step.h \
	qualify/step_count.c qualify/step_fence.c qualify/step_guest.c \
	qualify/step_lun.c qualify/step_mount.c qualify/step_paths.c \
	vmfs/mount/exit_file.c
qualify_botella_qualify_LDADD = $(STORAGE_LIBS) $(VMFS_LIBS) $(LOCK_LIBS) $(LUN_LIBS) \
	$(CLUSTER_LIBS) $(QUALIFY_LIBS) $(BLKID_LIBS)
