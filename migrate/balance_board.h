/* SPDX-License-Identifier: GPL-2.0-or-later */
/* For balance.c: a zone in which moves are tried, with its rules and its failover plan.  Hosts and
 * guests are indexes into the zone's arrays, and a set of hosts is a mask of PLACE_BIT(). */
#ifndef BOTELLA_MIGRATE_BALANCE_BOARD_H
#define BOTELLA_MIGRATE_BALANCE_BOARD_H

#include "migrate/balance.h"

#define BOARD_NONE (-1)

struct board_guest {
    int host;
    int group, next;  /* first and next of the guests that must be together */
    int rivals;       /* first of its entries in the board's 'rivals' */
    uint64_t allowed; /* place_allowed() */
    uint64_t tried;   /* destinations that would leave a gap in the failover plan */
    bool moved;       /* a plan moves a guest only once */
};

/* An entry of the list of guests that one guest must be apart from. */
struct board_rival {
    int guest, next;
};

struct board {
    const struct balance_zone *zone;
    struct place_host hosts[BALANCE_HOSTS_MAX];
    double load[BALANCE_HOSTS_MAX][BALANCE_RESOURCES]; /* 1 is 100 % */
    uint64_t working; /* hosts that take guests, but for the standbys */
    struct board_guest *guests;
    struct board_rival *rivals;
    int rival_count, rival_room;
    struct place_guest *orphans; /* scratch space for the failover plan */
    int *next_on_host;           /* likewise: links the guests of each host */
    size_t gaps;                 /* guests without a failover destination */
    uint64_t work;               /* spent on the failover plan */
};

/* The guests of a group that move as one: those on the hosts 'from'. */
struct party {
    int group; /* its first guest, which need not be a member */
    uint64_t from;
    int count, first;                       /* of the members */
    double load[BALANCE_RESOURCES], cost_s; /* their sums */
    uint64_t memory_bytes;
    uint64_t open;        /* working hosts to which the rules let all of them go */
    uint64_t left, tried; /* the unions over the members */
    bool held;            /* one of them is */
    bool measured;        /* all of them are */
    bool whole;           /* no guest of the group is elsewhere */
};

/* Returns 0 or -ENOMEM; close the board in both cases. */
int board_open(struct board *board, const struct balance_zone *zone) BOT_CHECK_RESULT;
void board_close(struct board *board);

/* The hosts that run a guest which 'guest' must be apart from. */
uint64_t board_barred(const struct board *board, int guest);
/* The hosts that run a guest of its group. */
uint64_t board_spread(const struct board *board, int guest);

/* The party of the group of 'guest'.  A guest without a host is in every party of its group. */
struct party board_party(const struct board *board, int guest, uint64_t from);
bool board_is_member(const struct board *board, const struct party *party, int guest);
/* Whether the rules and the memory of 'host' allow the move. */
bool board_fits(const struct board *board, const struct party *party, int host);
/* The load of 'host' with the party added (sign 1), removed (-1), or as it is (0). */
double board_load_with(const struct board *board, const struct party *party, int host,
                       enum balance_resource resource, int sign);

/* How many guests would have no failover destination after the move. */
size_t board_gaps_after(struct board *board, const struct party *party, int host);
void board_move(struct board *board, int guest, int host);

#endif
