/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/balance_board.h"

#include "base/scope.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static uint64_t
bit_of(int host)
{
    return host == BOARD_NONE ? 0 : PLACE_BIT(host);
}

/* --- rules ------------------------------------------------------------------------------------ */

/* A name or UUID.  Sorted, they spare comparing each rule with each guest. */
struct label {
    const char *text;
    int guest;
};

struct labels {
    struct label *all;
    size_t count;
};

static int
by_text(const void *a, const void *b)
{
    return strcasecmp(((const struct label *)a)->text, ((const struct label *)b)->text);
}

/* Returns the index of the first label that does not sort before 'word'. */
static size_t
first_label(const struct labels *labels, const char *word)
{
    size_t low = 0, high = labels->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (strcasecmp(labels->all[middle].text, word) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static int
add_rival(struct board *board, int guest, int other)
{
    if (board->rival_count == board->rival_room) {
        int room = 2 * board->rival_room + 64;
        struct board_rival *more = reallocarray(board->rivals, (size_t)room, sizeof *more);
        if (!more)
            return -ENOMEM;
        board->rivals = more;
        board->rival_room = room;
    }

    board->rivals[board->rival_count] = (struct board_rival){
        .guest = other,
        .next = board->guests[guest].rivals,
    };
    board->guests[guest].rivals = board->rival_count++;
    return 0;
}

static int
keep_apart(struct board *board, int a, int b)
{
    int error = add_rival(board, a, b);
    if (error)
        return error;
    return add_rival(board, b, a);
}

/* Merges two groups, unless that would bring guests together that must be apart. */
static int
keep_together(struct board *board, int a, int b)
{
    struct board_guest *guests = board->guests;
    int group = guests[a].group;
    int other = guests[b].group;
    if (group == other)
        return 0;

    int last = group;
    for (int i = group; i != BOARD_NONE; i = guests[i].next) {
        for (int n = guests[i].rivals; n != BOARD_NONE; n = board->rivals[n].next)
            if (guests[board->rivals[n].guest].group == other)
                return 0;
        last = i;
    }

    guests[last].next = other;
    for (int i = other; i != BOARD_NONE; i = guests[i].next)
        guests[i].group = group;
    return 0;
}

/* Whether the rule of 'guest' refers to 'other'.  The labels match in either case of letters, so
 * place_rule_has() has the last word. */
static bool
rule_applies(const char *rule, const struct place_guest *guest, const struct place_guest *other)
{
    return place_rule_has(rule, other->name, other->uuid) &&
           strcmp(other->name, guest->name) != 0 && strcmp(other->zone, guest->zone) == 0;
}

/* Calls 'relate' for 'guest' and each guest that its 'rule' names.  'rule' may be NULL. */
static int
read_rule(struct board *board, const struct labels *labels, int guest, const char *rule,
          int (*relate)(struct board *board, int a, int b))
{
    const struct balance_guest *guests = board->zone->guests;
    char word[PLACE_NAME_MAX];

    for (const char *at = rule; at && *at; at += strspn(at, ", ")) {
        size_t length = strcspn(at, ", ");
        snprintf(word, sizeof word, "%.*s", (int)length, at);
        at += length;

        for (size_t n = first_label(labels, word);
             n < labels->count && strcasecmp(labels->all[n].text, word) == 0; n++) {
            int other = labels->all[n].guest;
            if (!rule_applies(rule, &guests[guest].place, &guests[other].place))
                continue;
            int error = relate(board, guest, other);
            if (error)
                return error;
        }
    }
    return 0;
}

static int
read_rules(struct board *board)
{
    const struct balance_guest *guests = board->zone->guests;
    int count = (int)board->zone->guest_count;
    CLEANUP_FREE struct label *all = calloc(2 * (size_t)count + 1, sizeof *all);
    if (!all)
        return -ENOMEM;

    struct labels labels = { .all = all };
    for (int i = 0; i < count; i++) {
        all[labels.count++] = (struct label){ guests[i].place.name, i };
        if (guests[i].place.uuid)
            all[labels.count++] = (struct label){ guests[i].place.uuid, i };
    }
    qsort(all, labels.count, sizeof *all, by_text);

    /* keep_together() must know all rivals. */
    int error = 0;
    for (int i = 0; !error && i < count; i++)
        error = read_rule(board, &labels, i, guests[i].place.apart, keep_apart);
    for (int i = 0; !error && i < count; i++)
        error = read_rule(board, &labels, i, guests[i].place.together, keep_together);
    return error;
}

uint64_t
board_barred(const struct board *board, int guest)
{
    uint64_t hosts = 0;
    for (int n = board->guests[guest].rivals; n != BOARD_NONE; n = board->rivals[n].next)
        hosts |= bit_of(board->guests[board->rivals[n].guest].host);
    return hosts;
}

uint64_t
board_spread(const struct board *board, int guest)
{
    uint64_t hosts = 0;
    for (int i = board->guests[guest].group; i != BOARD_NONE; i = board->guests[i].next)
        hosts |= bit_of(board->guests[i].host);
    return hosts;
}

/* --- parties ---------------------------------------------------------------------------------- */

bool
board_is_member(const struct board *board, const struct party *party, int guest)
{
    int host = board->guests[guest].host;
    return host == BOARD_NONE || party->from & PLACE_BIT(host);
}

struct party
board_party(const struct board *board, int guest, uint64_t from)
{
    struct party party = { .group = board->guests[guest].group,
                           .from = from,
                           .first = BOARD_NONE,
                           .open = board->working & ~from,
                           .measured = true,
                           .whole = true };

    for (int i = party.group; i != BOARD_NONE; i = board->guests[i].next) {
        const struct balance_guest *member = &board->zone->guests[i];
        const struct board_guest *state = &board->guests[i];
        if (!board_is_member(board, &party, i)) {
            party.whole = false;
            continue;
        }

        if (party.count++ == 0)
            party.first = i;
        for (int r = 0; r < BALANCE_RESOURCES; r++)
            party.load[r] += member->load[r];
        party.cost_s += balance_cost_s(member);
        party.memory_bytes += member->place.memory_bytes;

        party.open &= state->allowed & ~member->refused & ~board_barred(board, i);
        bool in_maintenance = state->host != BOARD_NONE && board->hosts[state->host].maintenance;
        if (member->fixed || state->moved || in_maintenance)
            party.open = 0;

        party.left |= member->left;
        party.tried |= state->tried;
        party.held = party.held || member->held;
        party.measured = party.measured && member->measured;
    }
    return party;
}

static uint64_t
free_bytes(const struct place_host *host)
{
    return host->memory_bytes > host->used_bytes ? host->memory_bytes - host->used_bytes : 0;
}

bool
board_fits(const struct board *board, const struct party *party, int host)
{
    return party->open & PLACE_BIT(host) && free_bytes(&board->hosts[host]) >= party->memory_bytes;
}

double
board_load_with(const struct board *board, const struct party *party, int host,
                enum balance_resource resource, int sign)
{
    return board->load[host][resource] +
           sign * party->load[resource] / board->zone->hosts[host].size[resource];
}

void
board_move(struct board *board, int guest, int host)
{
    const struct balance_guest *moved = &board->zone->guests[guest];
    const struct balance_host *hosts = board->zone->hosts;
    int from = board->guests[guest].host;

    for (int r = 0; r < BALANCE_RESOURCES; r++) {
        board->load[from][r] -= moved->load[r] / hosts[from].size[r];
        board->load[host][r] += moved->load[r] / hosts[host].size[r];
    }
    board->hosts[from].used_bytes -= moved->place.memory_bytes;
    board->hosts[host].used_bytes += moved->place.memory_bytes;

    board->guests[guest].host = host;
    board->guests[guest].moved = true;
}

/* --- the failover plan ------------------------------------------------------------------------ */

/* Whether 'guest' finds a host wherever the others, with 'rest' bytes in all, are placed. */
static bool
is_safe(const struct board *board, const struct place_host *hosts, int guest, uint64_t rest)
{
    uint64_t bytes = board->zone->guests[guest].place.memory_bytes;
    uint64_t own = PLACE_BIT(board->guests[guest].host);
    uint64_t barred = board_barred(board, guest);
    if (barred & own)
        return false; /* A rival fails with it, and may take any of the hosts. */

    uint64_t spare = 0;
    for (uint64_t open = board->guests[guest].allowed & ~barred & ~own; open; open &= open - 1) {
        uint64_t left = free_bytes(&hosts[__builtin_ctzll(open)]);
        if (left < bytes)
            continue;
        spare += left - bytes;
        if (spare >= rest)
            return true;
    }
    return false;
}

/* A cheap test that spares most hosts the placement of their guests, which begin with 'first'. */
static bool
are_all_safe(const struct board *board, const struct place_host *hosts, int first)
{
    const struct balance_guest *guests = board->zone->guests;
    uint64_t bytes = 0;
    for (int i = first; i != BOARD_NONE; i = board->next_on_host[i])
        bytes += guests[i].place.memory_bytes;

    for (int i = first; i != BOARD_NONE; i = board->next_on_host[i])
        if (!is_safe(board, hosts, i, bytes - guests[i].place.memory_bytes))
            return false;
    return true;
}

/* The guests from 'first' on that could not be restarted if their host failed. */
static size_t
gaps_of(struct board *board, const struct place_host *hosts, int first)
{
    const struct balance_zone *zone = board->zone;
    if (are_all_safe(board, hosts, first))
        return 0;

    int failed = board->guests[first].host;
    struct place_host others[BALANCE_HOSTS_MAX];
    memcpy(others, hosts, zone->host_count * sizeof *others);
    others[failed].alive = false;

    size_t count = 0;
    for (int i = first; i != BOARD_NONE; i = board->next_on_host[i]) {
        struct place_guest *orphan = &board->orphans[count++];
        *orphan = zone->guests[i].place;
        orphan->barred = board_barred(board, i) & ~PLACE_BIT(failed);
        orphan->near = board_spread(board, i) & ~PLACE_BIT(failed);
    }
    place_guests(board->orphans, count, others, zone->host_count);
    board->work += count * (count + zone->host_count);

    size_t gaps = 0;
    for (size_t i = 0; i < count; i++)
        gaps += board->orphans[i].host < 0;
    return gaps;
}

static size_t
count_gaps(struct board *board, const struct place_host *hosts)
{
    const struct balance_zone *zone = board->zone;
    int first[BALANCE_HOSTS_MAX];

    for (int host = 0; host < BALANCE_HOSTS_MAX; host++)
        first[host] = BOARD_NONE;
    for (int i = 0; i < (int)zone->guest_count; i++) {
        int host = board->guests[i].host;
        if (host == BOARD_NONE || !zone->guests[i].place.failover)
            continue;
        board->next_on_host[i] = first[host];
        first[host] = i;
    }
    board->work += zone->guest_count * 8;

    size_t gaps = 0;
    for (size_t host = 0; host < zone->host_count; host++)
        if (first[host] != BOARD_NONE)
            gaps += gaps_of(board, hosts, first[host]);
    return gaps;
}

size_t
board_gaps_after(struct board *board, const struct party *party, int host)
{
    struct place_host hosts[BALANCE_HOSTS_MAX];
    int members[BALANCE_MOVES_MAX], were[BALANCE_MOVES_MAX];
    int count = 0;
    assert(party->count <= BALANCE_MOVES_MAX);

    /* The move is made on a copy of the hosts, but on the board's own guests, and undone. */
    memcpy(hosts, board->hosts, sizeof hosts);
    for (int i = party->group; i != BOARD_NONE; i = board->guests[i].next) {
        if (!board_is_member(board, party, i))
            continue;
        members[count] = i;
        were[count] = board->guests[i].host;
        if (were[count] != BOARD_NONE)
            hosts[were[count]].used_bytes -= board->zone->guests[i].place.memory_bytes;
        board->guests[i].host = host;
        count++;
    }
    hosts[host].used_bytes += party->memory_bytes;

    size_t gaps = count_gaps(board, hosts);

    while (count-- > 0)
        board->guests[members[count]].host = were[count];
    return gaps;
}

/* --- life ------------------------------------------------------------------------------------- */

int
board_open(struct board *board, const struct balance_zone *zone)
{
    assert(zone->host_count <= BALANCE_HOSTS_MAX);
    *board = (struct board){
        .zone = zone,
        .guests = calloc(zone->guest_count + 1, sizeof *board->guests),
        .orphans = calloc(zone->guest_count + 1, sizeof *board->orphans),
        .next_on_host = calloc(zone->guest_count + 1, sizeof *board->next_on_host),
    };
    if (!board->guests || !board->orphans || !board->next_on_host)
        return -ENOMEM;

    for (size_t i = 0; i < zone->host_count; i++) {
        const struct place_host *host = &zone->hosts[i].place;
        board->hosts[i] = *host;
        if (host->alive && !host->standby && !host->maintenance && !host->quarantined)
            board->working |= PLACE_BIT(i);
    }

    for (int i = 0; i < (int)zone->guest_count; i++) {
        const struct balance_guest *guest = &zone->guests[i];
        int host = guest->place.host;
        board->guests[i] = (struct board_guest){
            .host = host,
            .group = i,
            .next = BOARD_NONE,
            .rivals = BOARD_NONE,
            .allowed = place_allowed(&guest->place, board->hosts, zone->host_count),
        };
        for (int r = 0; host != BOARD_NONE && r < BALANCE_RESOURCES; r++)
            board->load[host][r] += guest->load[r] / zone->hosts[host].size[r];
    }

    int error = read_rules(board);
    if (!error)
        board->gaps = count_gaps(board, board->hosts);
    return error;
}

void
board_close(struct board *board)
{
    free(board->guests);
    free(board->rivals);
    free(board->orphans);
    free(board->next_on_host);
}
