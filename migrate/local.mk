# SPDX-License-Identifier: GPL-2.0-or-later
noinst_LIBRARIES += migrate/libmigrate.a
migrate_libmigrate_a_SOURCES = \
	migrate/arbiter_step.c migrate/arbiter_step.h \
	migrate/balance.c migrate/balance.h migrate/balance_board.c migrate/balance_board.h \
	migrate/capacity.c \
	migrate/dest_step.c migrate/dest_step.h \
	migrate/dial.c migrate/dial.h \
	migrate/failover.c migrate/failover.h migrate/failover_private.h \
	migrate/forecast.c migrate/forecast.h \
	migrate/history.c migrate/history.h \
	migrate/incoming.c \
	migrate/judge_step.c migrate/judge_step.h \
	migrate/migration.c migrate/migration.h migrate/migration_private.h \
	migrate/outgoing.c migrate/outgoing_calls.c migrate/outgoing_copy.c migrate/outgoing_report.c \
	migrate/place.c migrate/place.h migrate/place_conf.c migrate/place_conf.h \
	migrate/placing.c migrate/placing.h \
	migrate/plan.c \
	migrate/quarantine.c migrate/quarantine.h \
	migrate/relay.c migrate/relay.h \
	migrate/rescue.c migrate/rescue.h migrate/rescue_private.h migrate/rescue_queue.c \
	migrate/rescue_step.c migrate/rescue_step.h \
	migrate/secret.c migrate/secret.h \
	migrate/source_step.c migrate/source_step.h \
	migrate/survey.c \
	migrate/timeline.c migrate/timeline.h \
	migrate/unseen.c migrate/unseen.h \
	migrate/volumes.c migrate/volumes.h \
	migrate/words.c
MIGRATE_LIBS = migrate/libmigrate.a

pkglibexec_PROGRAMS += migrate/botella-relay
migrate_botella_relay_SOURCES = migrate/relay_main.c
migrate_botella_relay_LDADD = $(MIGRATE_LIBS) $(BASE_LIBS) $(GNUTLS_LIBS)

EXTRA_DIST += migrate/packages
