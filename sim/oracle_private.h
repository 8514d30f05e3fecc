/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What oracle.c and oracle_lease.c share. */
#ifndef BOTELLA_SIM_ORACLE_PRIVATE_H
#define BOTELLA_SIM_ORACLE_PRIVATE_H

#include "sim/oracle.h"

struct oracle_lease {
    uint64_t scanned_ns;                /* the last good scan */
    uint64_t streak_ns, last_streak_ns; /* since when they are good and close together; and before the last interruption */
    uint32_t life;
    struct lockspace **ls;
    const struct lun_io *renewal;       /* under way */
    uint64_t renewal_ns, start_ns;      /* its start; of the last good one; 0: none */
    uint64_t held_ns;                   /* for so long each was good, and writes were held */
    uint64_t lapsed_ns;                 /* its lease expired, and it has not changed its STATE since; by its clock */
    uint64_t suspended_ns, resumed_ns;  /* it was last told so */
    uint64_t restored_ns;               /* a power loss has undone the taking of its slot */
    bool suspended;
    bool power_lost, must_not_resume;   /* since it was suspended; and before it changed its STATE */
    bool joined, told_lost;
    bool narrows;                       /* a block could not be read: the others are, in parts */
};

#define ORACLE_CHANGES 32

/* The latest attempts to change a block, and what was written last; as CRCs. */
struct oracle_changes {
    uint32_t expected[ORACLE_CHANGES], desired[ORACLE_CHANGES], last;
    unsigned count, restored;           /* 'restored': 'count' when the block was last put back from outside */
    uint64_t stale_until_ns;            /* so long a reply may still show what was there before that */
    uint32_t marks[ORACLE_CHANGES];     /* written since 'last' */
    unsigned mark_count;
};

void oracle_see_format(void);
void oracle_see_restore(unsigned at);
void oracle_see_repair(unsigned at, const uint8_t *data);
/* Whether the host that writes 'data' had compared the block before that. */
bool oracle_compared_before_restore(unsigned at, const uint8_t *data);
void oracle_see_mark(unsigned at, const uint8_t *mark);
void oracle_check_atomic(const struct array_task *task, unsigned at, const uint8_t *old, const uint8_t *data);

struct oracle {
    uint32_t condemned[SIM_SLOTS_MAX];      /* the generation whose fence began before all was healed */
    struct oracle_changes changes[SIM_PLACE_HOME];
    struct slot_state slots[SIM_SLOTS_MAX];
    struct lock_record locks[SIM_LOCKS_MAX];
    uint64_t free_since_ns[SIM_LOCKS_MAX];      /* UINT64_MAX: is not */
    uint64_t intended_ns[SIM_LOCKS_MAX][SIM_SLOTS_MAX];     /* when the intent of that slot last named it */
    uint64_t told_sequence[SIM_LOCKS_MAX];
    uint64_t durable[SIM_LOCKS_MAX];            /* the highest sequence of a confirmed change that must stay */
    struct { uint64_t sequence, version; } committed[SIM_LOCKS_MAX];
    uint32_t lived[SIM_SLOTS_MAX][SIM_HOSTS_MAX];       /* the last generation in which that host made the slot active */
    uint32_t incarnation[SIM_SLOTS_MAX][SIM_HOSTS_MAX]; /* and its last incarnation in that generation */
    uint32_t freed[SIM_SLOTS_MAX];              /* the highest generation of the slot that was ever written */
    uint32_t closed[SIM_SLOTS_MAX];             /* the generation whose journal somebody began to replay: nothing of it may land */
    struct { uint32_t generation; int host; } heirs[SIM_SLOTS_MAX];     /* whose that life became: nothing of it lands from others */
    struct oracle_lease leases[SIM_HOSTS_MAX];
    uint8_t told[SIM_LOCKS_MAX][4096];          /* bit per sequence: somebody was told that its change made it */
};

extern struct oracle *oracle;           /* of the volume that was entered */

/* Whom the daemon of 'host' takes itself for; slot LOCK_SLOT_NONE: for nobody yet. */
struct lock_host oracle_self(unsigned host);

#endif
