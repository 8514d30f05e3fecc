# SPDX-License-Identifier: GPL-2.0-or-later
EXTRA_DIST += backup/target/packages
AM_CFLAGS += $(SMBCLIENT_CFLAGS) $(LIBNFS_CFLAGS) $(LIBCURL_CFLAGS) $(LIBSSH2_CFLAGS)

# libtargeturl.a needs no protocol library, so botellad and botella may link it.
noinst_LIBRARIES += backup/target/libtargeturl.a backup/target/libtarget.a
backup_target_libtargeturl_a_SOURCES = $(target_url_sources)
target_url_sources = \
	backup/target/listing.c backup/target/listing.h \
	backup/target/url.c backup/target/url.h
backup_target_libtarget_a_SOURCES = \
	backup/target/directory.c \
	backup/target/driver.h \
	backup/target/ftp.c \
	backup/target/known_hosts.c backup/target/known_hosts.h \
	backup/target/nfs.c \
	backup/target/request.c backup/target/request.h \
	backup/target/s3.c \
	backup/target/s3_http.c backup/target/s3_http.h \
	backup/target/s3_reply.c backup/target/s3_reply.h \
	backup/target/s3_sign.c backup/target/s3_sign.h \
	backup/target/sftp.c \
	backup/target/smb.c \
	backup/target/ssh.c backup/target/ssh.h \
	backup/target/stall.c backup/target/stall.h \
	backup/target/target.c backup/target/target.h
BACKUP_TARGET_LIBS = backup/target/libtarget.a backup/target/libtargeturl.a \
	$(LIBNFS_LIBS) $(LIBCURL_LIBS) $(LIBSSH2_LIBS) $(LIBXML_LIBS) $(NETTLE_LIBS) $(JANSSON_LIBS)
dist_doc_DATA += docs/examples/s3-policy.json docs/examples/bacula-botella

api_libapi_a_SOURCES += api/verbs_targets.c
cli_botella_SOURCES += cli/cmd/cmd_targets.c
