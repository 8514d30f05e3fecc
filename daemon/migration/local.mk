# SPDX-License-Identifier: GPL-2.0-or-later
daemon_botellad_SOURCES += \
	daemon/migration/hook.c \
	daemon/migration/many.c \
	daemon/migration/part.h \
	daemon/migration/rolling.c \
	daemon/migration/rolling_record.c \
	daemon/migration/rolling_step.c daemon/migration/rolling_step.h
api_libapi_a_SOURCES += api/verbs_migration.h
dist_doc_DATA += docs/examples/botella.nft
EXTRA_DIST += bench/migration.sh bench/transfer.sh bench/transfer-hosts.sh
