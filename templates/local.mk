# SPDX-License-Identifier: GPL-2.0-or-later
EXTRA_DIST += templates/packages
hypervisor_libhypervisor_a_SOURCES += hypervisor/files/guest_stage.c hypervisor/files/guest_stage.h
hypervisor_libhypervisor_a_SOURCES += hypervisor/conf/guest_rules.c hypervisor/conf/guest_rules.h

AM_CFLAGS += $(SEED_CFLAGS)
noinst_LIBRARIES += templates/libtemplates.a
templates_libtemplates_a_SOURCES = \
	templates/copy.c templates/copy.h \
	templates/deploy.c templates/deploy.h \
	templates/iso.c templates/iso.h \
	templates/iso_users.c templates/iso_users.h \
	templates/pieces.c templates/pieces.h \
	templates/plan.c templates/plan.h \
	templates/seed.c templates/seed.h \
	templates/ssh_keys.c templates/ssh_keys.h \
	templates/seed_image.c templates/seed_image.h \
	templates/series.c templates/series.h \
	templates/work.c templates/work.h
TEMPLATES_LIBS = templates/libtemplates.a $(SEED_LIBS) $(API_LIBS) $(HYPERVISOR_LIBS) $(GNUTLS_LIBS)
daemon_botellad_LDADD += $(TEMPLATES_LIBS)
cli_botella_SOURCES += cli/cmd/cmd_deploy.c cli/cmd/cmd_edit.c cli/cmd/cmd_templates.h
cli_botella_LDADD += templates/libtemplates.a $(JANSSON_LIBS)
EXTRA_DIST += bench/templates.sh
