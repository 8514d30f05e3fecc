# SPDX-License-Identifier: GPL-2.0-or-later
noinst_LIBRARIES += lock/liblock.a
lock_liblock_a_SOURCES = \
	lock/beat.c \
	lock/beat_step.c lock/beat_step.h \
	lock/caw_watch.c \
	lock/damage.h \
	lock/faults.c \
	lock/drain.c \
	lock/fence.c \
	lock/guard.c lock/guard_private.h lock/guard_retry.c \
	lock/heir.c \
	lock/idle.c lock/idle.h \
	lock/intent.c lock/intent_flag.c lock/intent_io.c lock/intent_records.c lock/intent_rivals.c lock/intent_states.c \
	lock/intent.h lock/intent_private.h \
	lock/join.c \
	lock/life.h \
	lock/locks.c \
	lock/mend.c lock/mend.h lock/mend_step.c lock/mend_step.h \
	lock/netlease.c lock/netlease.h \
	lock/lockspace.c lock/lockspace.h lock/lockspace_private.h \
	lock/outage.c \
	lock/past.c lock/past.h lock/past_step.c lock/past_step.h \
	lock/paths.c lock/paths.h \
	lock/power.c \
	lock/proof.c \
	lock/reach.c \
	lock/record.c lock/record.h \
	lock/registrations.c \
	lock/recover_step.c lock/recover_step.h \
	lock/recovery.c \
	lock/renewal.c lock/renewal.h \
	lock/reserve6.c lock/scan.c \
	lock/seal.c lock/seal.h \
	lock/slot.c lock/slot.h \
	lock/slot_io.c \
	lock/slot_mend.c lock/slot_mend.h lock/slot_mend_step.c lock/slot_mend_step.h \
	lock/stray.c \
	lock/take_step.c lock/take_step.h \
	lock/timeouts.c lock/timeouts.h
LOCK_LIBS = lock/liblock.a
