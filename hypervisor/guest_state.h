/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The life of one guest on this host, as a pure step: (machine, event, now) -> actions.  No clock, process or socket
 * inside; guest.c carries the actions out and reports what came of them as events.
 *
 *                START                TAKEN              QMP_READY           RESUMED
 *      STOPPED ---------> TAKING ------------> LAUNCHING ----------> STARTING -------> RUNNING <-----> PAUSED
 *         ^                 |                      | ^                               |   |  ^
 *         |                 | TAKE_FAILED          | |  QEMU died (3 in 10 min)      |   |  | KEPT
 *         |<----------------+                      | +-------------------------------+   v  |
 *         |                                        v                                 | MIGRATING --MOVED--> STOPPED
 *      RELEASING <------------------------------ STOPPING <---- SHUTTING <-----------+
 *         |  died too often
 *         +---------------> CRASHED                INCOMING --WON--> RUNNING     ADOPTING: a new botellad looks
 *
 * Rules that the code below keeps, and tests try to break:
 *   - QEMU's CPUs are let go (CONT) only while the run record is held; STARTING, RUNNING, PAUSED, SHUTTING imply held.
 *   - The record is given back (RELEASE) only when QEMU has ended.
 *   - What a person paused only a person resumes; what a full volume or an I/O error paused goes on by itself.
 *   - In MIGRATING and INCOMING migrate/ decides; nothing is continued, restarted or released from here.
 *   - A QEMU that dies is started again in place at most GUEST_RESTARTS_MAX times in GUEST_RESTARTS_MS.
 */
#ifndef BOTELLA_HYPERVISOR_GUEST_STATE_H
#define BOTELLA_HYPERVISOR_GUEST_STATE_H

#include "base/err.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define GUEST_RESTARTS_MAX 3
#define GUEST_RESTARTS_MS 600000
/* To each of these three, guest_machine.memory_ms is added. */
#define GUEST_LAUNCH_MS 60000           /* until QMP answers; then QEMU is killed */
#define GUEST_START_MS 60000            /* until the CPUs run after `cont` */
#define GUEST_QUIT_MS 15000             /* until QEMU has ended after `quit`; then it is killed */
#define GUEST_RESET_MS 30000            /* until QEMU has confirmed a reset; then its outcome is unknown */
#define GUEST_RETRY_SPACE_MS 5000       /* paused by a full volume: tried again so often */
#define GUEST_RETRY_ERROR_MS 30000      /* paused by an I/O error */
#define GUEST_RETRY_SOON_MS 1000        /* the same, with 'refused_briefly' */
#define GUEST_RELEASE_RETRY_MS 2000

#define GUEST_STATES(X)                                                                                                \
    X(STOPPED) X(TAKING) X(LAUNCHING) X(STARTING) X(RUNNING) X(PAUSED) X(SHUTTING) X(STOPPING) X(RELEASING)            \
    X(INCOMING) X(MIGRATING) X(ADOPTING) X(CRASHED)

enum guest_state {
#define X(name) GUEST_##name,
    GUEST_STATES(X)
#undef X
};

#define GUEST_EVENTS(X)                                                                                                \
    /* what somebody wants */                                                                                          \
    X(START)            /* run */                                                                                      \
    X(START_OWNED)      /* run; the record is held already (failover, or a migration whose memory was lost) */         \
    X(SHUTDOWN)         /* ask the guest to power off */                                                               \
    X(SHUTDOWN_FORCE)   /* the same, and end it when it does not in time */                                            \
    X(STOP)             /* pull the plug */                                                                            \
    X(REBOOT)           /* ask the guest to power off, then run it again in place */                                   \
    X(RESET)            /* press the reset button */                                                                   \
    X(PAUSE)                                                                                                           \
    X(RESUME)                                                                                                          \
    X(VOLUME_LOST)      /* this host lost its rights on the volume: end it now, touch nothing */                       \
    X(SPACE_BACK)       /* the volume has room again */                                                                \
    /* migrate/ */                                                                                                     \
    X(OPEN_INCOMING)    /* wait for the guest's memory */                                                              \
    X(INCOMING_WON)     /* the record says held by us: let it run (again, if that failed), or keep it paused */            \
    X(INCOMING_COLD)    /* the record says us but the memory is lost: start it from its disks */                       \
    X(INCOMING_LOST)    /* throw it away */                                                                            \
    X(MIGRATE_BEGIN)    /* hands off */                                                                                \
    X(MIGRATE_KEPT)     /* it failed; the guest is ours as before */                                                   \
    X(MIGRATE_MOVED)    /* the guest is somebody else's: end QEMU, the record is not ours */                           \
    /* what came of actions */                                                                                         \
    X(TAKEN)                                                                                                           \
    X(TAKE_FAILED)                                                                                                     \
    X(TAKE_UNKNOWN)                                                                                                    \
    X(LAUNCH_FAILED)                                                                                                   \
    X(QMP_READY)                                                                                                       \
    X(QMP_LOST)                                                                                                        \
    X(CONT_FAILED)                                                                                                     \
    X(RELEASED)         /* or certainly not ours */                                                                    \
    X(RELEASE_FAILED)                                                                                                  \
    X(LOOK_RUNNING)     /* query-status: running */                                                                    \
    X(LOOK_PAUSED)      /* not running; machine.look_reasons says why */                                               \
    X(LOOK_OFF)         /* the guest has powered off */                                                                \
    X(RECORD_OURS)                                                                                                     \
    X(RECORD_THEIRS)                                                                                                   \
    /* what QEMU tells */                                                                                              \
    X(CPUS_STOPPED)                                                                                                    \
    X(CPUS_RUN)                                                                                                        \
    X(POWERED_OFF)      /* the guest did, QEMU is still there */                                                       \
    X(WAS_RESET)                                                                                                       \
    X(NO_SPACE)         /* a write failed with ENOSPC; CPUS_STOPPED follows */                                         \
    X(IO_ERROR)         /* another error; CPUS_STOPPED follows */                                                      \
    X(QEMU_ENDED)                                                                                                      \
    X(TICK)                                                                                                            \
    /* a storage outage: guest_state_outage.c */                                                                       \
    X(VOLUME_SUSPENDED)                                                                                                \
    X(VOLUME_RESUMED)

enum guest_event {
#define X(name) GUEST_EV_##name,
    GUEST_EVENTS(X)
#undef X
};

#define GUEST_ACTIONS(X)                                                                                               \
    X(CLEAN, 0)         /* QEMU has ended: remove what it left on this host */                                         \
    X(TELL_CRASH, 1)    /* tell people that QEMU died */                                                               \
    X(TAKE, 2)          /* take the run record -> TAKEN, TAKE_FAILED, TAKE_UNKNOWN */                                  \
    X(RELEASE, 3)       /* give it back -> RELEASED, RELEASE_FAILED */                                                 \
    X(LAUNCH, 4)        /* resolve, start QEMU, connect -> QMP_READY, LAUNCH_FAILED, QEMU_ENDED */                     \
    X(LAUNCH_INCOMING, 5)                                                                                              \
    X(CONNECT, 6)       /* connect to QMP again -> QMP_READY, QMP_LOST */                                              \
    X(RESET, 7)         /* press the reset button */                                                                   \
    X(CONT, 8)          /* let the CPUs run -> CPUS_RUN, CONT_FAILED */                                                \
    X(PAUSE, 9)         /* stop them -> CPUS_STOPPED */                                                                \
    X(POWERDOWN, 10)    /* press the power button */                                                                   \
    X(QUIT, 11)         /* ask QEMU to end -> QEMU_ENDED */                                                            \
    X(KILL, 12)         /* SIGKILL -> QEMU_ENDED */                                                                    \
    X(LOOK, 13)         /* ask QEMU how it is -> LOOK_... */                                                           \
    X(READ_RECORD, 14)  /* -> RECORD_OURS, RECORD_THEIRS (or nothing: asked again) */                                  \
    X(SAVE, 15)         /* keep the machine for the next botellad */

enum guest_action {
#define X(name, bit) GUEST_DO_##name = 1 << (bit),
    GUEST_ACTIONS(X)
#undef X
};

enum guest_pause {                      /* who stopped the CPUs */
    GUEST_PAUSED_ADMIN = 1, GUEST_PAUSED_SPACE = 2, GUEST_PAUSED_ERROR = 4, GUEST_PAUSED_OTHER = 8, GUEST_PAUSED_STORAGE = 16,
};

enum guest_wanted { GUEST_WANT_STOPPED, GUEST_WANT_RUNNING };

struct guest_machine {
    enum guest_state state;
    enum guest_wanted wanted;
    unsigned paused_by;                 /* of enum guest_pause */
    unsigned look_reasons;              /* in, for LOOK_PAUSED; and for OPEN_INCOMING: who has paused it there */
    unsigned pending_reasons;           /* told before CPUS_STOPPED */
    bool held;                          /* the run record says us */
    bool qemu;                          /* there is a process */
    bool qmp;                           /* and we can talk to it */
    bool ran;                           /* its CPUs ran since START */
    bool force, reboot;                 /* in SHUTTING */
    bool cold;                          /* in STOPPING: launch again, it is ours */
    bool too_often;                     /* QEMU died too often */
    bool powered_off;                   /* the guest has, and not for a reboot; it stays so until the next QEMU */
    bool reset_unconfirmed;             /* QEMU has let 'reset_by_ms' pass */
    bool asleep;                        /* it came here paused and has not run since: see guest_transfer_rouse() */
    bool cont_failed;                   /* in INCOMING; until it is tried again */
    bool record_known, adopt_stop;      /* in ADOPTING; it was being stopped */
    bool timed_out;                     /* the last shutdown or reboot did not happen in time */
    bool suspended;                     /* one of its volumes is */
    bool refused_briefly;               /* an I/O error may be one of a path that is not registered yet (guest_bypass.c) */
    enum guest_event looked;            /* in ADOPTING: what QEMU said, or TICK */
    uint64_t entered_ms, retry_ms;
    uint64_t reset_by_ms;               /* QEMU was told to reset the guest, and has until then; 0: it has */
    uint32_t shutdown_ms;               /* shutdown.timeout */
    uint32_t memory_ms;                 /* in: what QEMU may take to set up or free this guest's memory (conf/guest_time.h) */
    uint64_t crashes_ms[GUEST_RESTARTS_MAX];
    unsigned crashes;                   /* in all */
};

struct guest_step {
    unsigned actions;                   /* of enum guest_action; carried out in the order of their bits */
    int error;                          /* of a wish: refused, nothing has changed */
};

/* A guest that is not here. */
void guest_machine_init(struct guest_machine *machine, uint32_t shutdown_ms, uint64_t now_ms);

/* A restarted botellad found what 'saved' says.  'qemu': its process is still there.  Returns actions. */
struct guest_step guest_machine_adopt(struct guest_machine *machine, const struct guest_machine *saved, bool qemu,
                                      uint64_t now_ms);

/* Takes 'event'.  GUEST_EV_TICK comes about every second, and brings the deadlines. */
struct guest_step guest_machine_step(struct guest_machine *machine, enum guest_event event, uint64_t now_ms);

/* The end of guest_machine_step(): returns 'actions' as a storage outage changes them. */
unsigned guest_machine_outage(struct guest_machine *machine, enum guest_event event, unsigned actions, uint64_t now_ms);

/* Whether what is ending here is only the QEMU that a migration has left behind: the guest is another host's. */
bool guest_machine_is_leftover(const struct guest_machine *machine);

/* What somebody waits for. */
enum guest_goal {
    GUEST_GOAL_RUNNING,
    GUEST_GOAL_INCOMING,
    GUEST_GOAL_STOPPED,
    GUEST_GOAL_POWERED_OFF,             /* stopped, after the guest has powered itself off */
    /* These need the QEMU that was there at the wish.  If it dies, they end with BOT_EQEMU in LAUNCHING. */
    GUEST_GOAL_PAUSED,
    GUEST_GOAL_RESUMED,
    GUEST_GOAL_RESET,
    GUEST_GOAL_REBOOTED,
};
/* Returns 1 if it is reached, 0 if it may still be, a negative error if it will not be. */
int guest_machine_goal(const struct guest_machine *machine, enum guest_goal goal);

const char *guest_state_name(enum guest_state state);       /* "running" */
const char *guest_event_name(enum guest_event event);
/* Writes the actions as "TAKE SAVE" into 'to'; returns 'to'. */
const char *guest_actions_text(unsigned actions, char *to, size_t size);
/* Finds a state by its name.  Returns 0 or -EINVAL. */
int guest_state_parse(const char *name, enum guest_state *ret_state) BOT_CHECK_RESULT;

#endif
