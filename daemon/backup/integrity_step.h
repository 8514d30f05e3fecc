/* SPDX-License-Identifier: GPL-2.0-or-later */
/* When this host scrubs and repairs the guest data of one volume by itself, as a pure step. */
#ifndef BOTELLA_DAEMON_BACKUP_INTEGRITY_STEP_H
#define BOTELLA_DAEMON_BACKUP_INTEGRITY_STEP_H

#include <stdint.h>

enum integrity_action {
    INTEGRITY_WAIT,
    INTEGRITY_ASK, /* for the schedule */
    INTEGRITY_RELEASE,
    INTEGRITY_REPAIR,
    INTEGRITY_SCRUB,
    INTEGRITY_ACTIONS,
};

struct integrity_schedule {
    uint64_t every_s; /* 0: neither scrub nor repair */
    uint64_t ended_s; /* when a scrub last read all data, since 1970; 0: never */
};

/* Its times are on the monotonic clock.  All but 'since_s' start at zero. */
struct integrity_state {
    uint64_t since_s; /* the start, or the end of this host's last automatic scrub */
    struct integrity_schedule schedule;
    uint64_t read_s;  /* when the schedule was read; 0: it is not known */
    bool is_outdated; /* it has changed since */
    bool is_busy[INTEGRITY_ACTIONS];
    uint64_t rests_until_s[INTEGRITY_ACTIONS];
    uint64_t retried_s;
    uint64_t filling_since_s; /* 0: it is not filling */
};

struct integrity_facts {
    uint64_t now_s, wall_s;
    bool is_first;          /* of the hosts that can write to the volume */
    bool has_damaged_guest; /* which is this host's to repair */
    bool is_filling;
};

/* Returns what to begin now.  integrity_ended() must follow. */
enum integrity_action integrity_step(struct integrity_state *state,
                                     const struct integrity_facts *facts);
/* 'schedule' is the answer to INTEGRITY_ASK, and else NULL. */
void integrity_ended(struct integrity_state *state, enum integrity_action action,
                     const struct integrity_schedule *schedule, uint64_t now_s);
/* Whether it is time to repeat the repairs that have failed, as a target may be back. */
bool integrity_retries(struct integrity_state *state, uint64_t now_s);

#endif
