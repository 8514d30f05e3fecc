/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Is a history of takes and releases of one lock linearizable?
 *
 *      linearize FILE          exit status 0: yes, 1: no, 2: not a history
 *
 *      begin SEQUENCE                      the lock is free, and its record says SEQUENCE
 *      client NAME HOST                    a process, and the host whose life it is part of: whoever comes next on the same host in the
 *                                          same life has what it had
 *      take NAME INVOKE RETURN ok|locked SEQUENCE
 *      take NAME INVOKE RETURN blocked 0   refused because of an intent: another host's operation must overlap it
 *      release NAME INVOKE RETURN ok SEQUENCE
 *      take|release NAME INVOKE - open 0   no reply came, or one that tells nothing; must be the client's last
 *      end NAME TIME                       it was killed, or may have been fenced, at TIME or later: what it holds may
 *                                          become free at any time from then on
 *
 * Times are of one clock.  Operations of a client follow one another.  The search is that of Wing and Gong: from the set of operations that may
 * come next (nobody else's ended before they began) one is taken that the lock, as it is by now, allows; a dead end goes back.
 * What was found to be a dead end (the place of each client, the holder, the sequence) is not looked at again.  And as sequences only
 * grow, it is one at once if a change that is still to come has seen a smaller one: else each operation whose outcome nobody knows would
 * double the search.
 *
 * The lock is either free or held by a client.  A change makes the record's sequence one more; so the sequences that the clients
 * have seen must fit the order too, and a lost or doubled change shows.
 */
#include <inttypes.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CLIENTS_MAX 512
#define NOBODY      CLIENTS_MAX
#define OPEN_END    UINT64_MAX

enum result { OK, LOCKED, OPEN };

struct op {
    bool is_release, is_blocked;
    enum result result;
    uint64_t invoke, end, sequence;
};

struct client {
    char name[32], host[32];
    struct op *ops;
    size_t count, room;
    size_t next;                    /* ops before this one have their place */
    size_t *changes;                /* for each op the first one from there on that is known to have changed the lock, or 'count' */
    uint64_t over;                  /* killed; OPEN_END: never */
};

struct step {
    unsigned client, holder_before;
    uint64_t sequence_before;
};

struct search {
    struct client clients[CLIENTS_MAX];
    unsigned client_count, holder;
    uint64_t sequence;
    struct step *steps;
    size_t depth, deepest;
    size_t certain, certain_done;   /* operations that must have a place */
    uint64_t *dead_ends;            /* hash table; 0: empty */
    size_t dead_end_count, dead_end_room;
};

/* --- reading ---------------------------------------------------------------------------------------------------------- */

static unsigned
find(const struct search *s, const char *name)
{
    for (unsigned i = 0; i < s->client_count; i++)
        if (strcmp(s->clients[i].name, name) == 0)
            return i;
    return NOBODY;
}

static bool
add_client(struct search *s, const char *name, const char *host)
{
    if (s->client_count == CLIENTS_MAX || find(s, name) != NOBODY)
        return false;
    struct client *c = &s->clients[s->client_count++];
    *c = (struct client){ .over = OPEN_END };
    snprintf(c->name, sizeof c->name, "%s", name);
    snprintf(c->host, sizeof c->host, "%s", host);
    return true;
}

static bool
add_op(struct search *s, const char *line, bool is_release)
{
    char name[32], end[32], result[16];
    struct op op = { .is_release = is_release };
    if (sscanf(line, "%*s %31s %" SCNu64 " %31s %15s %" SCNu64, name, &op.invoke, end, result, &op.sequence) != 5)
        return false;
    unsigned i = find(s, name);
    op.is_blocked = strcmp(result, "blocked") == 0;
    op.result = strcmp(result, "ok") == 0 ? OK : strcmp(result, "locked") == 0 || op.is_blocked ? LOCKED : OPEN;
    op.end = op.result == OPEN ? OPEN_END : strtoull(end, NULL, 10);
    if (i == NOBODY || op.end < op.invoke || (op.result == OPEN) != (strcmp(end, "-") == 0) || (is_release && op.result == LOCKED))
        return false;
    struct client *c = &s->clients[i];
    if (c->count > 0 && c->ops[c->count - 1].end > op.invoke)
        return false;               /* after an open one, or inside the one before */
    if (c->count == c->room) {
        c->room = c->room ? 2 * c->room : 64;
        c->ops = realloc(c->ops, c->room * sizeof *c->ops);
        if (!c->ops)
            abort();
    }
    c->ops[c->count++] = op;
    s->certain += op.result != OPEN;
    return true;
}

static bool
read_line(struct search *s, const char *line)
{
    char what[16], name[32], host[32];
    uint64_t number;
    if (sscanf(line, "%15s", what) != 1 || what[0] == '#')
        return true;
    if (strcmp(what, "begin") == 0)
        return sscanf(line, "%*s %" SCNu64, &s->sequence) == 1;
    if (strcmp(what, "client") == 0)
        return sscanf(line, "%*s %31s %31s", name, host) == 2 && add_client(s, name, host);
    if (strcmp(what, "take") == 0 || strcmp(what, "release") == 0)
        return add_op(s, line, what[0] == 'r');
    if (strcmp(what, "end") != 0 || sscanf(line, "%*s %31s %" SCNu64, name, &number) != 2 || find(s, name) == NOBODY)
        return false;
    s->clients[find(s, name)].over = number;
    return true;
}

static bool
read_history(struct search *s, const char *path)
{
    char line[256];
    unsigned number = 0;
    FILE *file = fopen(path, "r");
    if (!file) {
        perror(path);
        return false;
    }
    bool good = true;
    while (good && fgets(line, sizeof line, file)) {
        number++;
        good = read_line(s, line);
    }
    if (!good)
        fprintf(stderr, "%s:%u: not understood: %s", path, number, line);
    fclose(file);
    return good;
}

static void
find_changes(struct client *c)
{
    size_t change = c->count;
    c->changes = calloc(c->count + 1, sizeof *c->changes);
    if (!c->changes)
        abort();
    c->changes[c->count] = change;
    for (size_t i = c->count; i-- > 0;) {
        change = c->ops[i].result == OK ? i : change;
        c->changes[i] = change;
    }
}

/* --- dead ends -------------------------------------------------------------------------------------------------------- */

static uint64_t
mix(uint64_t x)
{
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9u;
    x = (x ^ x >> 27) * 0x94d049bb133111ebu;
    return x ^ x >> 31;
}

static uint64_t
place_hash(const struct search *s)
{
    uint64_t hash = mix(s->holder + 1) + mix(s->sequence ^ 0x5851f42d4c957f2du);
    for (unsigned i = 0; i < s->client_count; i++)
        hash += mix(((uint64_t)(i + 1) << 40) + s->clients[i].next);
    return hash ? hash : 1;
}

static size_t
dead_end_at(const struct search *s, uint64_t hash)
{
    size_t at = hash & (s->dead_end_room - 1);
    while (s->dead_ends[at] && s->dead_ends[at] != hash)
        at = (at + 1) & (s->dead_end_room - 1);
    return at;
}

static void
dead_end_add(struct search *s, uint64_t hash)
{
    if (2 * s->dead_end_count >= s->dead_end_room) {
        uint64_t *old = s->dead_ends;
        size_t room = s->dead_end_room;
        s->dead_end_room = room ? 2 * room : 4096;
        s->dead_ends = calloc(s->dead_end_room, sizeof *s->dead_ends);
        if (!s->dead_ends)
            abort();
        for (size_t i = 0; i < room; i++)
            if (old[i])
                s->dead_ends[dead_end_at(s, old[i])] = old[i];
        free(old);
    }
    size_t at = dead_end_at(s, hash);
    s->dead_end_count += s->dead_ends[at] == 0;
    s->dead_ends[at] = hash;
}

/* --- the search --------------------------------------------------------------------------------------------------------- */

static const struct op *
next_op(const struct client *c)
{
    return c->next < c->count ? &c->ops[c->next] : NULL;
}

/* Nothing that began after this may come next. */
static uint64_t
horizon(const struct search *s)
{
    uint64_t end = OPEN_END;
    for (unsigned i = 0; i < s->client_count; i++) {
        const struct op *op = next_op(&s->clients[i]);
        if (op && op->end < end)
            end = op->end;
    }
    return end;
}

static bool
same_host(const struct search *s, unsigned a, unsigned b)
{
    return strcmp(s->clients[a].host, s->clients[b].host) == 0;
}

/* Whether a change that is known and still to come has seen a sequence that the lock has left behind. */
static bool
is_too_late(const struct search *s)
{
    for (unsigned i = 0; i < s->client_count; i++) {
        const struct client *c = &s->clients[i];
        size_t at = c->changes[c->next];
        if (at == c->count || c->ops[at].sequence > s->sequence)
            continue;
        bool adopts = !c->ops[at].is_release && c->ops[at].sequence == s->sequence && s->holder != NOBODY;
        if (!adopts || !same_host(s, s->holder, i))
            return true;
    }
    return false;
}

static bool
has_rival(const struct search *s, unsigned i, const struct op *op)
{
    for (unsigned other = 0; other < s->client_count; other++) {
        const struct client *c = &s->clients[other];
        for (size_t k = 0; k < c->count && c->ops[k].invoke < op->end; k++)
            if (c->ops[k].end > op->invoke && !same_host(s, other, i))
                return true;
    }
    return false;
}

/* Whether 'op' of client 'i' may come now; then 'ret_sequence' is that of the record after it. */
static bool
allows(const struct search *s, unsigned i, const struct op *op, uint64_t end, uint64_t *ret_sequence)
{
    bool held = s->holder != NOBODY;
    *ret_sequence = s->sequence + 1;
    if (op->is_release)             /* one whose reply was lost reads the record again, which may be another's by then */
        return s->holder == i && (op->result == OPEN || op->sequence >= *ret_sequence);
    if (op->result == LOCKED) {
        *ret_sequence = s->sequence;
        return op->is_blocked ? has_rival(s, i, op) : held && !same_host(s, s->holder, i);
    }
    if (held && same_host(s, s->holder, i) && (op->result == OPEN || op->sequence == s->sequence)) {
        *ret_sequence = s->sequence;    /* what a life of a daemon before had */
        return s->holder != i;
    }
    bool is_free = !held || s->clients[s->holder].over <= end;
    return is_free && (op->result == OPEN || op->sequence == *ret_sequence);
}

/* Gives the next operation of client 'from' or a later one its place; false if none may come. */
static bool
go_on(struct search *s, unsigned from)
{
    uint64_t end = horizon(s), sequence;
    for (unsigned i = from; i < s->client_count; i++) {
        const struct op *op = next_op(&s->clients[i]);
        if (!op || op->invoke > end || !allows(s, i, op, end, &sequence))
            continue;
        s->steps[s->depth++] = (struct step){ .client = i, .holder_before = s->holder, .sequence_before = s->sequence };
        s->clients[i].next++;
        s->certain_done += op->result != OPEN;
        s->sequence = sequence;
        if (op->is_release)
            s->holder = NOBODY;
        else if (op->result != LOCKED)
            s->holder = i;
        return true;
    }
    return false;
}

/* Takes the last one back; returns the client to go on behind. */
static unsigned
go_back(struct search *s)
{
    dead_end_add(s, place_hash(s));
    const struct step *step = &s->steps[--s->depth];
    struct client *c = &s->clients[step->client];
    c->next--;
    s->certain_done -= c->ops[c->next].result != OPEN;
    s->holder = step->holder_before;
    s->sequence = step->sequence_before;
    return step->client + 1;
}

static bool
linearizable(struct search *s)
{
    unsigned from = 0;
    for (;;) {
        if (s->certain_done == s->certain)
            return true;
        if (s->depth > s->deepest)
            s->deepest = s->depth;
        bool dead = from == 0 && (is_too_late(s) || (s->dead_end_room && s->dead_ends[dead_end_at(s, place_hash(s))]));
        if (!dead && go_on(s, from)) {
            from = 0;
            continue;
        }
        if (s->depth == 0)
            return false;
        from = go_back(s);
    }
}

int
main(int argc, char **argv)
{
    static struct search s = { .holder = NOBODY };
    if (argc != 2 || strcmp(argv[1], "--help") == 0) {
        fprintf(stderr, "usage: linearize FILE\n");
        return 2;
    }
    if (!read_history(&s, argv[1]))
        return 2;
    size_t total = 1;
    for (unsigned i = 0; i < s.client_count; i++) {
        total += s.clients[i].count;
        find_changes(&s.clients[i]);
    }
    s.steps = calloc(total, sizeof *s.steps);
    if (!s.steps)
        abort();
    bool good = linearizable(&s);
    printf("# %zu operations of %u clients: %s\n", total - 1, s.client_count,
           good ? "linearizable" : "not linearizable");
    if (!good)
        printf("# at most %zu of them fit one after the other\n", s.deepest);
    for (unsigned i = 0; i < s.client_count; i++) {
        free(s.clients[i].ops);
        free(s.clients[i].changes);
    }
    free(s.steps);
    free(s.dead_ends);
    return good ? 0 : 1;
}
