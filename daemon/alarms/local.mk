# SPDX-License-Identifier: GPL-2.0-or-later
dist_doc_DATA += docs/guide/alarms.md

# The rules, without I/O.
noinst_LIBRARIES += daemon/alarms/libalarms.a
daemon_alarms_libalarms_a_SOURCES = \
	daemon/alarms/seen.c daemon/alarms/seen.h \
	daemon/alarms/syslog_url.c daemon/alarms/syslog_url.h \
	daemon/alarms/told.c daemon/alarms/told.h
ALARMS_LIBS = daemon/alarms/libalarms.a $(BASE_LIBS)

base_libbase_a_SOURCES += base/helper_main.c base/helper_main.h
daemon_botellad_SOURCES += daemon/run/helper.c daemon/run/helper.h \
	daemon/alarms/calls.c daemon/alarms/private.h daemon/alarms/sender.c
daemon_botellad_LDADD += $(ALARMS_LIBS)

pkglibexec_PROGRAMS += daemon/alarms/botella-notify
daemon_alarms_botella_notify_SOURCES = daemon/alarms/notify.c backup/jobs/hook.c backup/jobs/mail.c
daemon_alarms_botella_notify_LDADD = $(JOBS_LIBS) $(ALARMS_LIBS) $(LIBCURL_LIBS)
