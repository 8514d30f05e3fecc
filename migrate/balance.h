/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Load balancing: which guests of a zone to migrate, and where to start one.  No I/O and no clock.
 *
 * The goals, in this order:
 *
 *      1. guests that must be apart are;   2. guests that must be together are;
 *      3. the standby is empty;            4. no host is overloaded;       5. none is nearly empty.
 *
 * Each move improves one goal and worsens no earlier one.  So while the load stays the same, no
 * placement can come back, and plans become empty.  Against changing load there are a dead band,
 * 'held' and 'left'.  Only a move for the first two goals may leave more guests without a failover
 * destination, and only if there is no other.
 */
#ifndef BOTELLA_MIGRATE_BALANCE_H
#define BOTELLA_MIGRATE_BALANCE_H

#include "base/err.h"
#include "migrate/place.h"

#define BALANCE_HOSTS_MAX 64
#define BALANCE_MOVES_MAX 64 /* in a plan, and so many notes */

/* Times, as multiples of the window over which load is averaged. */
#define BALANCE_WINDOW_MS 300000
#define BALANCE_PLANS_PER_WINDOW 5
#define BALANCE_HOLD_WINDOWS 3
#define BALANCE_RETURN_WINDOWS 24

enum balance_resource { BALANCE_CPUS, BALANCE_BYTES, BALANCE_RESOURCES };

struct balance_host {
    struct place_host place;        /* 'used_bytes' includes its guests */
    double size[BALANCE_RESOURCES]; /* above 0 */
};

struct balance_guest {
    struct place_guest place;       /* 'host' is where it runs; 'barred' and 'near' are 0 */
    double load[BALANCE_RESOURCES]; /* what it asks for */
    double cpus;                    /* how many it has */
    bool fixed;                     /* it cannot be migrated */
    bool measured;                  /* 'load' covers a whole window */
    bool held;                      /* it was migrated lately: only a rule moves it again */
    uint64_t left;                  /* the host that it left lately: load does not send it back */
    uint64_t refused;               /* hosts to which it must not be migrated */
};

struct balance_zone {
    const struct balance_host *hosts;
    size_t host_count;
    const struct balance_guest *guests;
    size_t guest_count;
};

enum balance_reason {
    BALANCE_APART,
    BALANCE_TOGETHER,
    BALANCE_STANDBY,
    BALANCE_CPU,
    BALANCE_MEMORY,
    BALANCE_REFILL,
};

struct balance_move {
    int guest, from, to;
    enum balance_reason reason;
    int other;                 /* the guest of a broken rule; -1: none */
    bool companion;            /* it follows the guest of the move before, to stay together */
    double from_load, to_load; /* before the move, of the resource that is short; 1 is 100 % */
    double cost_s;             /* estimated duration */
};

/* A goal that no move can reach. */
struct balance_note {
    enum balance_reason reason;
    int host;
    int guest, other; /* -1: none */
};

struct balance_plan {
    struct balance_move moves[BALANCE_MOVES_MAX]; /* to be made in this order */
    size_t move_count;
    struct balance_note notes[BALANCE_MOVES_MAX];
    size_t note_count;
    double before[BALANCE_HOSTS_MAX][BALANCE_RESOURCES]; /* the hosts' loads; 1 is 100 % */
    double after[BALANCE_HOSTS_MAX][BALANCE_RESOURCES];
};

/* Returns 0 or -ENOMEM.  The work is bounded: at its limit, the plan ends early. */
int balance_plan(const struct balance_zone *zone, struct balance_plan *ret_plan) BOT_CHECK_RESULT;

/* Chooses the destination of the last guest of 'zone', whose 'host' is -1, as for a move.  Returns
 * the host, -ENOENT if only a standby or none could take it, or -ENOMEM. */
int balance_place(const struct balance_zone *zone) BOT_CHECK_RESULT;

/* The estimated duration of a guest's migration. */
double balance_cost_s(const struct balance_guest *guest);

#endif
