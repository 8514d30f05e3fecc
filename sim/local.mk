# SPDX-License-Identifier: GPL-2.0-or-later
# The real code of lock/ and the steps of migrate/ (and what of base/ they use most), compiled a second time: on fibers and simulated time, with rules that can be
# broken.  Its objects have names of their own; nothing of it is in any other program.
check_PROGRAMS += sim/botella-sim
sim_botella_sim_SOURCES = \
	base/crc32c.c base/wire.c \
	sim/array.c sim/array.h sim/array_media.c sim/array_private.h \
	sim/calls.c sim/calls.h \
	sim/client.c sim/client.h \
	sim/damage.c sim/damage.h \
	sim/disk.c sim/disk.h \
	sim/failover.c sim/failover.h \
	sim/fault.c sim/fault.h \
	sim/fiber.c sim/fiber.h \
	sim/front.c \
	sim/guest.c sim/guest.h \
	sim/left.c sim/left.h \
	sim/main.c \
	sim/network.c sim/network.h \
	sim/op.c sim/op.h \
	sim/oracle.c sim/oracle.h sim/oracle_atomic.c sim/oracle_lease.c sim/oracle_private.h \
	sim/queue.c sim/queue.h sim/queue_private.h sim/queue_session.c \
	sim/revert.c sim/revert.h \
	sim/run.c sim/sim.h \
	sim/shim.c sim/shim.h \
	sim/standin.c sim/standin.h \
	sim/verdict.c sim/verdict.h \
	sim/words.c sim/words.h \
	lock/beat.c lock/beat_step.c lock/caw_watch.c lock/fence.c lock/guard.c lock/heir.c lock/join.c lock/locks.c lock/lockspace.c lock/paths.c lock/power.c lock/proof.c lock/reach.c lock/record.c \
	lock/intent.c lock/intent_flag.c lock/intent_io.c lock/intent_records.c lock/intent_rivals.c lock/intent_states.c \
	lock/idle.c lock/slot_mend.c lock/slot_mend_step.c lock/past.c lock/past_step.c lock/renewal.c lock/seal.c \
	lock/drain.c lock/faults.c lock/guard_retry.c lock/outage.c lun/block/lost_step.c lun/reply.c \
	lock/recover_step.c lock/recovery.c lock/registrations.c lock/reserve6.c lock/scan.c lock/slot.c lock/slot_io.c lock/stray.c lock/take_step.c lock/timeouts.c \
	lun/probe/caw_check.c lun/emulated/reservation.c lun/iscsi/standin_step.c \
	migrate/arbiter_step.c migrate/dest_step.c migrate/judge_step.c migrate/place.c migrate/rescue_step.c migrate/source_step.c
sim_botella_sim_CPPFLAGS = $(AM_CPPFLAGS) -DBOTELLA_MUTATIONS -include sim/shim.h
sim_botella_sim_CFLAGS = $(AM_CFLAGS) $(SIM_CFLAGS)
sim_botella_sim_LDADD = $(BASE_LIBS)
