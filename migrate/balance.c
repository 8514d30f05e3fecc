/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/balance.h"

#include "base/scope.h"
#include "migrate/balance_board.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

/*
 * A host is overloaded above the zone's mean plus a band, and is then relieved down to the mean
 * plus half of it.  The band is a third of the zone's headroom, within these limits.
 */
#define BAND_MIN 0.05
#define BAND_MAX 0.15
#define OVERLOAD_MIN 0.75 /* below it, guests hardly wait */
#define MARGIN 0.05       /* by which the destination must stay below what the source had */

/* A host is refilled from below, and up to, these parts of the zone's mean. */
#define REFILL_FROM 0.5
#define REFILL_TO 0.8

/* A migration keeps a CPU busy on both hosts, and must gain twice that within PAYBACK_S. */
#define COPY_BYTES_PER_S (256.0 * 1024 * 1024)
#define SETUP_S 2.0
#define COST_CPUS 4.0
#define PAYBACK_S 900.0
#define NUISANCE_S 60.0 /* added to each migration, so that one large move beats two small ones */

#define PLAN_WORK_MAX 16000000 /* in the units of board.work: about half a second */
#define PLACE_WORK_MAX 1000000

struct planner {
    struct board board;
    struct balance_plan *plan;        /* NULL in balance_place() */
    uint64_t work_max;                /* for board.work */
    double mean[BALANCE_RESOURCES];   /* load of the working hosts; 1 is 100 % */
    double limit[BALANCE_RESOURCES];  /* a host above it is overloaded */
    double target[BALANCE_RESOURCES]; /* an overloaded host is relieved down to it */
};

/* A move under consideration. */
struct choice {
    struct party party;
    int to;       /* BOARD_NONE: there is none */
    double score; /* higher is better */
    size_t gaps;  /* in the failover plan afterwards */
};

/* A fault of the placement that one move is to mend. */
struct goal {
    enum balance_reason reason;
    int host;                       /* where the fault is */
    int guest, other;               /* whom it concerns; each may be BOARD_NONE */
    enum balance_resource resource; /* whose load the move reports */
    /* Offers the moves that would serve the goal to 'best'. */
    void (*search)(const struct planner *planner, const struct goal *goal, struct choice *best);
    bool forced; /* its move may leave gaps in the failover plan, if every move would */
};

double
balance_cost_s(const struct balance_guest *guest)
{
    /* A busy guest writes to its memory, which is then copied again. */
    double busy = guest->cpus > 0 ? MIN_OF(guest->load[BALANCE_CPUS] / guest->cpus, 1.0) : 0;
    return SETUP_S + guest->load[BALANCE_BYTES] * (1 + busy) / COPY_BYTES_PER_S;
}

/* --- choosing --------------------------------------------------------------------------------- */

/* The rule for destinations: the host where this is lowest. */
static double
pressure_with(const struct board *board, const struct party *party, int host)
{
    double cpu = board_load_with(board, party, host, BALANCE_CPUS, 1);
    double memory = board_load_with(board, party, host, BALANCE_BYTES, 1);
    return cpu * cpu + memory * memory;
}

/* Whether the party may go to 'host', was not tried there yet, and fits into the plan. */
static bool
is_open(const struct planner *planner, const struct party *party, int host)
{
    size_t room = BALANCE_MOVES_MAX - (planner->plan ? planner->plan->move_count : 0);
    return host >= 0 && board_fits(&planner->board, party, host) &&
           !(party->tried & PLACE_BIT(host)) && (size_t)party->count <= room;
}

typedef bool host_filter(const struct planner *planner, const struct goal *goal,
                         const struct party *party, int host);

/* Returns the open host with the lowest pressure, or BOARD_NONE.  'suits' may be NULL. */
static int
destination(const struct planner *planner, const struct goal *goal, const struct party *party,
            host_filter *suits)
{
    int best = BOARD_NONE;
    double lowest = 0;

    for (int host = 0; party->open && host < (int)planner->board.zone->host_count; host++) {
        if (!is_open(planner, party, host) || (suits && !suits(planner, goal, party, host)))
            continue;

        double pressure = pressure_with(&planner->board, party, host);
        if (best == BOARD_NONE || pressure < lowest) {
            best = host;
            lowest = pressure;
        }
    }

    return best;
}

static double
per_cost(double gain, const struct party *party)
{
    return gain / (party->count * NUISANCE_S + party->cost_s);
}

static void
offer(struct choice *best, const struct party *party, int to, double score)
{
    if (to != BOARD_NONE && (best->to == BOARD_NONE || score > best->score))
        *best = (struct choice){ .party = *party, .to = to, .score = score };
}

/* Whether planning must end, because its work or the room for moves is used up. */
static bool
is_spent(const struct planner *planner)
{
    return planner->board.work > planner->work_max ||
           (planner->plan && planner->plan->move_count == BALANCE_MOVES_MAX);
}

/* Returns the best move for 'goal' that leaves no further gap in the failover plan.  If there is
 * none, a forced goal gets the move that leaves the fewest. */
static struct choice
choose(struct planner *planner, const struct goal *goal)
{
    struct board *board = &planner->board;
    struct choice fallback = { .to = BOARD_NONE };

    for (size_t i = 0; i < board->zone->guest_count; i++)
        board->guests[i].tried = 0;

    do {
        struct choice best = { .to = BOARD_NONE };
        goal->search(planner, goal, &best);
        if (best.to == BOARD_NONE)
            break;

        best.gaps = board_gaps_after(board, &best.party, best.to);
        if (best.gaps <= board->gaps)
            return best;
        if (goal->forced && (fallback.to == BOARD_NONE || best.gaps < fallback.gaps))
            fallback = best;

        /* The next search finds the next best move. */
        board->guests[best.party.first].tried |= PLACE_BIT(best.to);
        board->work += board->zone->guest_count * 8;
    } while (!is_spent(planner));

    return fallback;
}

/* Records in the plan that no move reaches 'goal'. */
static void
note(struct planner *planner, const struct goal *goal)
{
    struct balance_plan *plan = planner->plan;
    if (is_spent(planner) || plan->note_count >= ARRAY_SIZE(plan->notes))
        return;

    plan->notes[plan->note_count++] = (struct balance_note){
        .reason = goal->reason,
        .host = goal->host,
        .guest = goal->guest,
        .other = goal->other,
    };
}

/* The guest of the goal's rule from which 'guest' is moved away, or which it joins. */
static int
other_of(const struct board *board, const struct goal *goal, const struct choice *choice)
{
    int group = choice->party.group;
    if (goal->reason == BALANCE_APART)
        return board->guests[goal->guest].group == group ? goal->other : goal->guest;
    if (goal->reason != BALANCE_TOGETHER)
        return BOARD_NONE;

    for (int i = group; i != BOARD_NONE; i = board->guests[i].next)
        if (board->guests[i].host == choice->to)
            return i;
    return BOARD_NONE;
}

/* Adds the best move for 'goal' to the plan.  Returns false if there is none. */
static bool
pursue(struct planner *planner, const struct goal *goal)
{
    struct board *board = &planner->board;
    struct balance_plan *plan = planner->plan;
    if (is_spent(planner))
        return false;

    const struct choice choice = choose(planner, goal);
    if (choice.to == BOARD_NONE)
        return false;

    /* is_open() has allowed only parties that fit. */
    assert(plan->move_count + (size_t)choice.party.count <= BALANCE_MOVES_MAX);
    struct balance_move move = {
        .to = choice.to,
        .reason = goal->reason,
        .other = other_of(board, goal, &choice),
        .from_load = board->load[board->guests[choice.party.first].host][goal->resource],
        .to_load = board->load[choice.to][goal->resource],
    };
    for (int i = choice.party.group; i != BOARD_NONE; i = board->guests[i].next) {
        if (!board_is_member(board, &choice.party, i))
            continue;

        move.guest = i;
        move.from = board->guests[i].host;
        move.cost_s = balance_cost_s(&board->zone->guests[i]);
        plan->moves[plan->move_count++] = move;
        move.companion = goal->reason != BALANCE_TOGETHER;
        board_move(board, i, choice.to);
    }

    board->gaps = choice.gaps;
    return true;
}

/* --- rules and the standby -------------------------------------------------------------------- */

/* The fewest guests, and if possible not one that somebody has just migrated. */
static double
cheapness(const struct party *party)
{
    return per_cost(party->held ? 0.25 : 1, party);
}

static void
search_apart(const struct planner *planner, const struct goal *goal, struct choice *best)
{
    const int pair[] = { goal->guest, goal->other };
    for (size_t i = 0; i < ARRAY_SIZE(pair); i++) {
        struct party party = board_party(&planner->board, pair[i], PLACE_BIT(goal->host));
        offer(best, &party, destination(planner, goal, &party, NULL), cheapness(&party));
    }
}

static void
repair_apart(struct planner *planner, int guest)
{
    const struct board *board = &planner->board;
    bool noted = false;

    for (int n = board->guests[guest].rivals; n != BOARD_NONE; n = board->rivals[n].next) {
        int other = board->rivals[n].guest;
        int host = board->guests[guest].host;
        /* Both guests list each other, and the one with the lower index deals with the pair. */
        if (other < guest || board->guests[other].host != host)
            continue;

        const struct goal goal = {
            .reason = BALANCE_APART,
            .host = host,
            .guest = guest,
            .other = other,
            .resource = BALANCE_CPUS,
            .search = search_apart,
            .forced = true,
        };
        if (pursue(planner, &goal) || noted)
            continue;
        note(planner, &goal);
        noted = true;
    }
}

static void
search_together(const struct planner *planner, const struct goal *goal, struct choice *best)
{
    const struct board *board = &planner->board;
    for (int host = 0; host < (int)board->zone->host_count; host++) {
        struct party party = board_party(board, goal->guest, ~PLACE_BIT(host));
        double crowding = 1 + pressure_with(board, &party, host) / 100; /* it only breaks ties */
        if (is_open(planner, &party, host))
            offer(best, &party, host, cheapness(&party) / crowding);
    }
}

static void
repair_together(struct planner *planner, int guest)
{
    const struct board *board = &planner->board;
    if (board->guests[guest].group != guest)
        return; /* The first guest of a group stands for it. */

    int host = board->guests[guest].host;
    int other = guest;
    while (other != BOARD_NONE && board->guests[other].host == host)
        other = board->guests[other].next;
    if (other == BOARD_NONE)
        return;

    const struct goal goal = {
        .reason = BALANCE_TOGETHER,
        .host = host,
        .guest = guest,
        .other = other,
        .resource = BALANCE_CPUS,
        .search = search_together,
        .forced = true,
    };
    if (!pursue(planner, &goal))
        note(planner, &goal);
}

/* A standby that stands in for a failed host is not emptied into hosts that cannot bear it. */
static bool
bears(const struct planner *planner, const struct goal *goal, const struct party *party, int host)
{
    const struct board *board = &planner->board;
    for (int r = 0; r < BALANCE_RESOURCES; r++)
        if (board_load_with(board, party, host, r, 1) >
            MAX_OF(1.0, board->load[goal->host][r]) + MARGIN)
            return false;
    return true;
}

static void
search_standby(const struct planner *planner, const struct goal *goal, struct choice *best)
{
    struct party party = board_party(&planner->board, goal->guest, PLACE_BIT(goal->host));
    if (party.whole)
        offer(best, &party, destination(planner, goal, &party, bears), 1);
}

static void
empty_standby(struct planner *planner, int guest)
{
    const struct board *board = &planner->board;
    int host = board->guests[guest].host;
    if (!board->hosts[host].standby || board->guests[guest].group != guest)
        return;

    const struct party party = board_party(board, guest, PLACE_BIT(host));
    if (!party.measured || party.held)
        return;

    const struct goal goal = {
        .reason = BALANCE_STANDBY,
        .host = host,
        .guest = guest,
        .other = BOARD_NONE,
        .resource = BALANCE_CPUS,
        .search = search_standby,
    };
    if (!pursue(planner, &goal))
        note(planner, &goal);
}

/* --- load ------------------------------------------------------------------------------------- */

static void
set_limits(struct planner *planner)
{
    const struct board *board = &planner->board;
    for (int r = 0; r < BALANCE_RESOURCES; r++) {
        double load = 0, size = 0;
        for (uint64_t hosts = board->working; hosts; hosts &= hosts - 1) {
            int host = __builtin_ctzll(hosts);
            load += board->load[host][r] * board->zone->hosts[host].size[r];
            size += board->zone->hosts[host].size[r];
        }

        double mean = size > 0 ? load / size : 0;
        double third = (1 - mean) / 3;
        double band = third < BAND_MIN ? BAND_MIN : MIN_OF(third, BAND_MAX);
        planner->mean[r] = mean;
        planner->limit[r] = MAX_OF(mean + band, OVERLOAD_MIN);
        planner->target[r] = planner->limit[r] - band / 2;
    }
}

/* How far 'host' is above its targets.  'sign' is that of board_load_with(). */
static double
squared_excess(const struct planner *planner, const struct party *party, int host, int sign)
{
    double sum = 0;
    for (int r = 0; r < BALANCE_RESOURCES; r++) {
        double excess = board_load_with(&planner->board, party, host, r, sign) - planner->target[r];
        sum += excess > 0 ? excess * excess : 0;
    }
    return sum;
}

/* By how much a move lowers the zone's overload.  No move for load makes that negative. */
static double
improvement(const struct planner *planner, const struct party *party, int from, int to)
{
    return (squared_excess(planner, party, from, 0) - squared_excess(planner, party, from, -1)) -
           (squared_excess(planner, party, to, 1) - squared_excess(planner, party, to, 0));
}

/* Whether load may move the group that 'guest' is the first of. */
static bool
find_movable(const struct board *board, int guest, struct party *ret_party)
{
    int host = board->guests[guest].host;
    if (board->guests[guest].group != guest || !(board->working & PLACE_BIT(host)))
        return false;

    *ret_party = board_party(board, guest, PLACE_BIT(host));
    ret_party->open &= ~ret_party->left;
    return ret_party->whole && ret_party->measured && !ret_party->held;
}

/* The part of the source's excess that the move removes, without creating as much elsewhere. */
static double
relief(const struct planner *planner, const struct goal *goal, const struct party *party, int to)
{
    const struct board *board = &planner->board;
    enum balance_resource r = goal->resource;
    double load = board->load[goal->host][r];
    double source = board_load_with(board, party, goal->host, r, -1);
    double worse = MAX_OF(board_load_with(board, party, to, r, 1), source);
    return load - MAX_OF(worse, planner->target[r]);
}

static bool
relieves(const struct planner *planner, const struct goal *goal, const struct party *party, int to)
{
    const struct board *board = &planner->board;
    enum balance_resource r = goal->resource;
    double cpus = board->zone->hosts[goal->host].size[BALANCE_CPUS];

    bool keeps_margin = board_load_with(board, party, to, r, 1) <=
                        board->load[goal->host][r] - MARGIN;
    if (!keeps_margin)
        return false;

    bool pays = relief(planner, goal, party, to) * cpus * PAYBACK_S >= party->cost_s * COST_CPUS;
    return pays && improvement(planner, party, goal->host, to) > 0;
}

static void
search_relief(const struct planner *planner, const struct goal *goal, struct choice *best)
{
    const struct board *board = &planner->board;
    struct party party;
    for (int i = 0; i < (int)board->zone->guest_count; i++) {
        if (board->guests[i].host != goal->host || !find_movable(board, i, &party))
            continue;
        int to = destination(planner, goal, &party, relieves);
        if (to != BOARD_NONE)
            offer(best, &party, to, per_cost(relief(planner, goal, &party, to), &party));
    }
}

/* Guests that have only just started, and may be booting, do not make a host overloaded. */
static void
find_overloaded(const struct planner *planner, uint64_t ret_hosts[BALANCE_RESOURCES])
{
    const struct board *board = &planner->board;
    for (int r = 0; r < BALANCE_RESOURCES; r++) {
        double load[BALANCE_HOSTS_MAX] = { 0 };
        for (size_t i = 0; i < board->zone->guest_count; i++)
            if (board->zone->guests[i].measured)
                load[board->guests[i].host] += board->zone->guests[i].load[r];

        ret_hosts[r] = 0;
        for (size_t host = 0; host < board->zone->host_count; host++)
            if (load[host] > planner->limit[r] * board->zone->hosts[host].size[r])
                ret_hosts[r] |= board->working & PLACE_BIT(host);
    }
}

/* Returns the goal for the host and resource that are furthest above their target.  Its host is
 * BOARD_NONE if none is above. */
static struct goal
worst_overload(const struct planner *planner, const uint64_t overloaded[BALANCE_RESOURCES])
{
    struct goal goal = {
        .host = BOARD_NONE,
        .guest = BOARD_NONE,
        .other = BOARD_NONE,
        .search = search_relief,
    };
    double worst = 0;

    for (int r = 0; r < BALANCE_RESOURCES; r++) {
        for (uint64_t hosts = overloaded[r]; hosts; hosts &= hosts - 1) {
            int host = __builtin_ctzll(hosts);
            double excess = planner->board.load[host][r] - planner->target[r];
            if (excess <= worst)
                continue;

            worst = excess;
            goal.reason = r == BALANCE_CPUS ? BALANCE_CPU : BALANCE_MEMORY;
            goal.host = host;
            goal.resource = r;
        }
    }
    return goal;
}

static void
relieve(struct planner *planner)
{
    const struct board *board = &planner->board;
    uint64_t overloaded[BALANCE_RESOURCES];
    find_overloaded(planner, overloaded);

    for (;;) {
        const struct goal goal = worst_overload(planner, overloaded);
        if (goal.host == BOARD_NONE)
            return;
        if (pursue(planner, &goal))
            continue;

        overloaded[goal.resource] &= ~PLACE_BIT(goal.host);
        if (board->load[goal.host][goal.resource] > planner->limit[goal.resource])
            note(planner, &goal);
    }
}

/* The load of a host as a part of the zone's mean. */
static double
share_with(const struct planner *planner, const struct party *party, int host, int sign)
{
    return (board_load_with(&planner->board, party, host, BALANCE_CPUS, sign) +
            board_load_with(&planner->board, party, host, BALANCE_BYTES, sign)) /
           (planner->mean[BALANCE_CPUS] + planner->mean[BALANCE_BYTES]);
}

static void
search_refill(const struct planner *planner, const struct goal *goal, struct choice *best)
{
    const struct board *board = &planner->board;
    struct party party;

    for (int i = 0; i < (int)board->zone->guest_count; i++) {
        int from = board->guests[i].host;
        int to = goal->host;
        if (!find_movable(board, i, &party) || !is_open(planner, &party, to))
            continue;

        double source = share_with(planner, &party, from, 0);
        double before = share_with(planner, &party, to, 0);
        double after = share_with(planner, &party, to, 1);
        double remains = share_with(planner, &party, from, -1);
        bool evens_out = source > 1 && after <= source - MARGIN && after > before;
        bool empties_source = remains < REFILL_FROM;
        if (!evens_out || empties_source || improvement(planner, &party, from, to) < 0)
            continue;

        double gain = MIN_OF(after, 1.0) - before;
        double loss = remains < REFILL_TO ? 0.5 : 1;
        offer(best, &party, to, per_cost(gain * source * loss, &party));
    }
}

/* Memory must be low too: it changes slowly, so a host whose guests fall idle is left alone. */
static bool
was_nearly_empty(const struct planner *planner, int host)
{
    const double *load = planner->plan->before[host];
    const double *mean = planner->mean;
    return load[BALANCE_BYTES] < REFILL_FROM * mean[BALANCE_BYTES] &&
           load[BALANCE_CPUS] + load[BALANCE_BYTES] <
               REFILL_FROM * (mean[BALANCE_CPUS] + mean[BALANCE_BYTES]);
}

static void
refill(struct planner *planner)
{
    static const struct party nobody;
    const struct board *board = &planner->board;
    uint64_t empty = 0;

    for (uint64_t hosts = board->working; hosts; hosts &= hosts - 1) {
        int host = __builtin_ctzll(hosts);
        if (was_nearly_empty(planner, host))
            empty |= PLACE_BIT(host);
    }

    while (empty) {
        struct goal goal = {
            .reason = BALANCE_REFILL,
            .host = __builtin_ctzll(empty),
            .guest = BOARD_NONE,
            .other = BOARD_NONE,
            .resource = BALANCE_BYTES,
            .search = search_refill,
        };

        /* The emptiest host goes first. */
        for (uint64_t hosts = empty; hosts; hosts &= hosts - 1)
            if (share_with(planner, &nobody, __builtin_ctzll(hosts), 0) <
                share_with(planner, &nobody, goal.host, 0))
                goal.host = __builtin_ctzll(hosts);

        if (share_with(planner, &nobody, goal.host, 0) >= REFILL_TO || !pursue(planner, &goal))
            empty &= ~PLACE_BIT(goal.host);
    }
}

/* --- interface -------------------------------------------------------------------------------- */

int
balance_plan(const struct balance_zone *zone, struct balance_plan *ret_plan)
{
    struct planner planner = { .plan = ret_plan, .work_max = PLAN_WORK_MAX };
    ret_plan->move_count = 0;
    ret_plan->note_count = 0;

    int error = board_open(&planner.board, zone);
    if (error) {
        board_close(&planner.board);
        return error;
    }
    memcpy(ret_plan->before, planner.board.load, sizeof ret_plan->before);

    /* The goals, in the order of balance.h. */
    for (int i = 0; i < (int)zone->guest_count; i++)
        repair_apart(&planner, i);
    for (int i = 0; i < (int)zone->guest_count; i++)
        repair_together(&planner, i);
    for (int i = 0; i < (int)zone->guest_count; i++)
        empty_standby(&planner, i);
    set_limits(&planner);
    relieve(&planner);
    refill(&planner);

    memcpy(ret_plan->after, planner.board.load, sizeof ret_plan->after);
    board_close(&planner.board);
    return 0;
}

static void
search_start(const struct planner *planner, const struct goal *goal, struct choice *best)
{
    struct party party = board_party(&planner->board, goal->guest, 0);
    uint64_t companions = board_spread(&planner->board, goal->guest);
    if (companions)
        party.open &= companions;
    offer(best, &party, destination(planner, goal, &party, NULL), 1);
}

int
balance_place(const struct balance_zone *zone)
{
    const struct goal goal = { .guest = (int)zone->guest_count - 1,
                               .search = search_start,
                               .forced = true };
    struct planner planner = { .work_max = PLACE_WORK_MAX };

    int error = board_open(&planner.board, zone);
    int host = error ? BOARD_NONE : choose(&planner, &goal).to;
    board_close(&planner.board);

    if (error)
        return error;
    return host == BOARD_NONE ? -ENOENT : host;
}
