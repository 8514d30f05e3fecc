# SPDX-License-Identifier: GPL-2.0-or-later
sbin_PROGRAMS += daemon/botellad
daemon_botellad_SOURCES = \
	daemon/agent.c daemon/agent.h \
	daemon/agent_events.c \
	daemon/agent_verbs.c \
	daemon/botellad.c \
	daemon/guests_calls.c \
	daemon/guests_private.h \
	daemon/guests_relay.c \
	daemon/guests_status.c \
	daemon/maintenance.c daemon/maintenance.h \
	daemon/net_lease.c daemon/net_lease.h \
	daemon/part_guests.c \
	daemon/part_roster.c \
	daemon/part_snapshots.c \
	daemon/part_space.c \
	daemon/parts.c daemon/parts.h \
	daemon/rejoin.c daemon/rejoin.h
daemon_botellad_LDADD = $(API_LIBS) $(MIGRATE_LIBS) zones/libzones.a $(HYPERVISOR_LIBS) \
	$(CLUSTER_LIBS)

# KillMode=process in it lets guests live on.
systemddir = $(prefix)/lib/systemd/system
nodist_systemd_DATA = daemon/botellad.service
EXTRA_DIST += daemon/botellad.service.in
CLEANFILES += daemon/botellad.service
daemon/botellad.service: daemon/botellad.service.in Makefile
	@$(MKDIR_P) daemon
	$(AM_V_GEN)sed 's|[@]sbindir[@]|$(sbindir)|' $(srcdir)/daemon/botellad.service.in >$@
