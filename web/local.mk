# SPDX-License-Identifier: GPL-2.0-or-later
EXTRA_DIST += web/packages bench/web.sh lab/web.sh web/botella-web.service.in
AM_CFLAGS += $(WEBSOCKETS_CFLAGS) -DBOTELLA_CONSOLEDIR='"$(pkgdatadir)/console"'

api_libapi_a_SOURCES += api/bytes.c api/bytes.h api/web_status.h
daemon_botellad_LDADD += $(API_LIBS) $(BASE_LIBS) $(NETTLE_LIBS)

# What does no I/O.
noinst_LIBRARIES += web/libweb.a
web_libweb_a_SOURCES = \
	web/config.c web/config.h \
	web/openapi.c web/openapi.h \
	web/prometheus.c web/prometheus.h \
	web/request.c web/request.h \
	web/resources.c web/resources.h \
	web/schema.c web/schema.h
WEB_LIBS = web/libweb.a $(API_LIBS) $(BASE_LIBS) $(NETTLE_LIBS)

sbin_PROGRAMS += web/botella-web
web_botella_web_SOURCES = \
	web/botella-web.c \
	web/calls.c \
	web/certificate.c web/certificate.h \
	web/client.c web/client.h \
	web/download.c \
	web/events.c \
	web/files.c \
	web/handlers.h \
	web/http.c \
	web/link.c web/link.h \
	web/metrics.c \
	web/proxy.c \
	web/server.c web/server.h \
	web/upload.c
web_botella_web_LDADD = $(WEB_LIBS) $(WEBSOCKETS_LIBS) $(GNUTLS_LIBS)

MAN_PODS += docs/man/botella-web.8.pod docs/man/web.conf.5.pod
dist_doc_DATA += web/web.conf

# Installed, but not enabled.
nodist_systemd_DATA += web/botella-web.service
CLEANFILES += web/botella-web.service
web/botella-web.service: web/botella-web.service.in Makefile
	@$(MKDIR_P) web
	$(AM_V_GEN)sed 's|[@]sbindir[@]|$(sbindir)|' $(srcdir)/web/botella-web.service.in >$@
