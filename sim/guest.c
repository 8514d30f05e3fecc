/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sim/guest.h"

#include "migrate/dest_step.h"
#include "migrate/source_step.h"
#include "sim/client.h"
#include "sim/disk.h"
#include "sim/network.h"
#include "sim/shim.h"

#include <assert.h>
#include <string.h>

#define INBOX_MAX   64
#define GUEST_AT    ((uint64_t)(SIM_PLACE_LOCK + SIM_LOCK_GUEST) * LOCK_PLACE_BYTES)

enum qemu { Q_NONE, Q_RUNS, Q_COPYING, Q_PRE_SWITCHOVER, Q_SENT, Q_WAITS, Q_READY };

/* What one agent gets: a message of another host, an answer of its own QEMU, or of the lock layer. */
enum word {
    W_PREPARE, W_PREPARED, W_REFUSED, W_ASK, W_READY, W_ACCEPT, W_RUNS, W_COLD, W_ABORT, W_ASK_SOURCE,
    W_SOURCE,               /* an event of the source's step */
    W_DEST,                 /* an event of the destination's step */
    W_START,                /* for failover; 'from' wants it */
};

struct letter {
    enum word word;
    unsigned from;
    uint32_t id;            /* of the migration */
    int event;
};

struct agent {
    unsigned host;
    struct fiber *fiber;    /* it waits in */
    bool begun, ended;
    enum qemu qemu;
    bool is_source, is_dest;
    struct source source;
    struct dest dest;
    unsigned peer;
    uint32_t id;
    struct lock_host peer_host;
    unsigned busy;          /* calls of the lock layer under way */
    bool changing;          /* one that changes the record: vmfs/ lets in one at a time for each lock */
    struct letter inbox[INBOX_MAX];
    unsigned first, last;
    uint64_t next_ns;       /* when it looks around again */
};

static struct agent agents[SIM_HOSTS_MAX];
static uint32_t next_id;
static bool admin_started;              /* for the first time; it is wanted from then on */

static const struct source_deadlines source_deadlines = {
    .prepare_ms = 400, .checkpoint_ms = 400, .copy_ms = 800, .finish_ms = 400, .ready_ms = 400, .grant_ms = 400,
    .accept_ms = 300, .confirm_ms = 300, .cancel_ms = 400,
};
static const struct dest_deadlines dest_deadlines = { .open_ms = 400, .receive_ms = 1500, .accept_ms = 300, .cont_tries = 2 };

/* --- QEMU ------------------------------------------------------------------------------------------------------------- */

static bool
guest_counts(const struct agent *a)
{
    return a->qemu == Q_RUNS && oracle_is_member(a->host) && oracle_has_rights(a->host);
}

static void
guest_run(struct agent *a, const char *how)
{
    const struct lock_record *record = oracle_lock(SIM_LOCK_GUEST);
    bool was_running = a->qemu == Q_RUNS;
    a->qemu = Q_RUNS;
    disk_open(a->host);
    if (was_running || !guest_counts(a))
        return;
    TRACE("host %u: the guest runs (%s)", a->host, how);
    struct lock_host self = client_lockspace(a->host)->self;
    if (!lock_host_equal(record->owner, self) || record->phase != LOCK_PHASE_HELD)
        sim_fail("host %u (slot %u) runs the guest (%s), and its record says %s %s of %d.%u", a->host, self.slot, how,
                 lock_mode_name(record->mode), lock_phase_name(record->phase), (int16_t)record->owner.slot, record->owner.generation);
    for (unsigned i = 0; i < sim.config.hosts; i++)
        if (i != a->host && guest_counts(&agents[i]))
            sim_fail("hosts %u and %u both run the guest", a->host, i);
}

/* --- letters ---------------------------------------------------------------------------------------------------------- */

static void
agent_get(struct agent *a, struct letter letter)
{
    unsigned next = (a->last + 1) % INBOX_MAX;
    if (!a->begun || a->ended || next == a->first)
        return;                         /* nobody is there, or nobody listens */
    a->inbox[a->last] = letter;
    a->last = next;
    if (a->fiber)
        fiber_wake(a->fiber);
}

static void
agent_letter_arrives(void *arg, uint64_t value)
{
    agent_get(arg, (struct letter){ .word = (enum word)(value >> 40), .from = (unsigned)(value >> 32 & 0xff), .id = (uint32_t)value });
}

static void
agent_send(const struct agent *a, unsigned to, enum word word, uint32_t id)
{
    uint64_t value = (uint64_t)word << 40 | (uint64_t)a->host << 32 | id;
    unsigned copies = sim_chance(20) ? 2 : 1;
    if (!network_reaches(a->host, to) || (!sim.healing && sim_chance(60)))
        return;
    for (unsigned i = 0; i < copies; i++)
        fiber_at(fiber_now_ns() + sim_between_ns(200, sim_chance(100) ? 400000 : 3000), (int)to, agent_letter_arrives, &agents[to],
                 value);
}

static void
agent_own_event(void *arg, uint64_t value)
{
    struct agent *a = arg;
    if (a->begun && a->id == (uint32_t)(value >> 16))
        agent_get(a, (struct letter){ .word = value & 0x8000 ? W_DEST : W_SOURCE, .id = a->id, .event = (int)(value & 0x7fff) });
}

/* QEMU's answers take their time. */
static void
agent_event_later(struct agent *a, bool dest, int event, uint64_t from_us, uint64_t to_us)
{
    fiber_at(fiber_now_ns() + sim_between_ns(from_us, to_us), (int)a->host, agent_own_event, a,
             (uint64_t)a->id << 16 | (dest ? 0x8000u : 0u) | (unsigned)event);
}

/* --- the record, by fibers of their own, as their calls wait --------------------------------------------------------- */

enum record_call { CALL_GRANT, CALL_TAKE_BACK, CALL_ACCEPT, CALL_RETURN, CALL_READ_SOURCE, CALL_READ_DEST };

struct call {
    struct agent *a;
    uint32_t id;
    enum record_call kind;
    bool used;
};

static struct call calls[64];

static enum source_event
source_reads(const struct lock_record *record, struct lock_host self)
{
    if (record->mode != LOCK_EXCLUSIVE || !lock_host_equal(record->owner, self))
        return SOURCE_EV_RECORD_MOVED;
    return record->phase == LOCK_PHASE_HELD ? SOURCE_EV_RECORD_HELD
        : record->phase == LOCK_PHASE_GRANTED ? SOURCE_EV_RECORD_GRANTED : SOURCE_EV_RECORD_RETURNED;
}

static enum dest_event
dest_reads(struct lockspace *ls, const struct lock_record *record, struct lock_host source)
{
    if (record->mode != LOCK_EXCLUSIVE)
        return DEST_EV_RECORD_OTHER;
    if (record->phase == LOCK_PHASE_GRANTED && lock_host_equal(record->other, ls->self))
        return DEST_EV_RECORD_GRANTED;
    if (lock_record_is_held_by(record, ls->self))
        return DEST_EV_RECORD_MINE;
    bool theirs = record->phase == LOCK_PHASE_HELD && lock_host_equal(record->owner, source) && lockspace_is_alive(ls, source);
    return theirs ? DEST_EV_RECORD_THEIRS : DEST_EV_RECORD_OTHER;
}

static int
call_grant(struct lockspace *ls, struct lock_record *record, struct lock_host to)
{
    disk_close((unsigned)fiber_host());
    int r = lockspace_read(ls, GUEST_AT, record);
    if (r == 0)
        r = lockspace_grant(ls, record, to);
    return r == 0 ? SOURCE_EV_GRANT_OK : SOURCE_EV_GRANT_UNKNOWN;       /* it may have been accepted, and released, already */
}

static int
call_take_back(struct lockspace *ls, struct lock_record *record)
{
    lock_record_init(record, GUEST_AT, LOCK_KIND_TEST);
    return lockspace_take_back(ls, record) == 0 ? SOURCE_EV_TAKEN_BACK : SOURCE_EV_TAKE_BACK_FAILED;
}

static void *
call_run(void *arg)
{
    struct call *call = arg;
    struct agent *a = call->a;
    struct lockspace *ls = client_lockspace(a->host);
    struct lock_record record;
    bool dest = call->kind == CALL_ACCEPT || call->kind == CALL_RETURN || call->kind == CALL_READ_DEST;
    bool changes = call->kind != CALL_READ_SOURCE && call->kind != CALL_READ_DEST;
    int event = 0, r;
    while (changes && a->changing)
        fiber_wait(fiber_now_ns() + SIM_MS);
    a->changing = a->changing || changes;
    switch (call->kind) {
    case CALL_GRANT: event = call_grant(ls, &record, a->peer_host); break;
    case CALL_TAKE_BACK: event = call_take_back(ls, &record); break;
    case CALL_ACCEPT:
        r = lockspace_accept(ls, GUEST_AT, &record);
        event = r == 0 ? DEST_EV_ACCEPTED : r == BOT_ESTALE ? DEST_EV_ACCEPT_FAILED : DEST_EV_ACCEPT_UNKNOWN;
        break;
    case CALL_RETURN:
        event = lockspace_return(ls, GUEST_AT, &record) == 0 ? DEST_EV_RETURNED : DEST_EV_RETURN_FAILED;
        break;
    case CALL_READ_SOURCE:
        event = lockspace_read(ls, GUEST_AT, &record) < 0 ? SOURCE_EV_RECORD_UNREADABLE : source_reads(&record, ls->self);
        break;
    case CALL_READ_DEST:
        event = lockspace_read(ls, GUEST_AT, &record) < 0 ? DEST_EV_RECORD_UNREADABLE : dest_reads(ls, &record, a->peer_host);
        break;
    }
    a->busy--;
    a->changing = a->changing && !changes;
    call->used = false;
    if (call->id == a->id)
        agent_get(a, (struct letter){ .word = dest ? W_DEST : W_SOURCE, .id = call->id, .event = event });
    return NULL;
}

/* A call that takes long, as with RESERVE(6), is not made for ever beside itself: each of those under way answers. */
static bool
agent_calls_enough(const struct agent *a, enum record_call kind)
{
    unsigned same = 0;
    for (unsigned i = 0; i < sizeof calls / sizeof calls[0]; i++)
        same += calls[i].used && calls[i].a == a && calls[i].id == a->id && calls[i].kind == kind;
    return same >= 4;
}

static void
agent_call(struct agent *a, enum record_call kind)
{
    if (agent_calls_enough(a, kind))
        return;
    for (unsigned i = 0; i < sizeof calls / sizeof calls[0]; i++) {
        if (calls[i].used)
            continue;
        calls[i] = (struct call){ .a = a, .id = a->id, .kind = kind, .used = true };
        a->busy++;
        fiber_begin((int)a->host, "record", call_run, &calls[i]);
        return;
    }
    assert(!"too many calls");
}

/* --- the source ------------------------------------------------------------------------------------------------------- */

static void source_feed(struct agent *a, enum source_event event);
static void dest_feed(struct agent *a, enum dest_event event);

/* QEMU sends the rest; D has it when we hear "completed". */
static void
source_continue(struct agent *a)
{
    struct agent *d = &agents[a->peer];
    bool good = d->is_dest && d->id == a->id && d->qemu == Q_WAITS && !sim_chance(80);
    if (!good) {
        guest_run(a, "its migration failed");
        agent_event_later(a, false, SOURCE_EV_QEMU_FAILED, 500, 3000);
        return;
    }
    a->qemu = Q_SENT;
    d->qemu = Q_READY;
    agent_event_later(a, false, SOURCE_EV_COMPLETED, 500, 20000);
    agent_event_later(d, true, DEST_EV_STATE_COMPLETE, 500, 20000);
}

static void
source_cancel_qemu(struct agent *a)
{
    bool sent = a->qemu == Q_SENT;
    if (!sent)
        guest_run(a, "its migration was cancelled");
    agent_event_later(a, false, sent ? SOURCE_EV_COMPLETED : SOURCE_EV_QEMU_FAILED, 500, 5000);
}

static void
source_do(struct agent *a, unsigned actions)
{
    if (actions & SOURCE_DO_PREPARE_D) agent_send(a, a->peer, W_PREPARE, a->id);
    if (actions & SOURCE_DO_CHECKPOINT) agent_event_later(a, false, SOURCE_EV_CHECKPOINTED, 500, 5000);
    if (actions & SOURCE_DO_MIGRATE) {
        a->qemu = Q_COPYING;
        agent_event_later(a, false, SOURCE_EV_PRE_SWITCHOVER, 5000, 100000);
    }
    if (actions & SOURCE_DO_CONTINUE) source_continue(a);
    if (actions & SOURCE_DO_CANCEL_QEMU) source_cancel_qemu(a);
    if (actions & SOURCE_DO_ASK_D) agent_send(a, a->peer, W_ASK, a->id);
    if (actions & SOURCE_DO_GRANT) agent_call(a, CALL_GRANT);
    if (actions & SOURCE_DO_TELL_D) agent_send(a, a->peer, W_ACCEPT, a->id);
    if (actions & SOURCE_DO_READ_RECORD) agent_call(a, CALL_READ_SOURCE);
    if (actions & SOURCE_DO_TAKE_BACK) agent_call(a, CALL_TAKE_BACK);
    if (actions & SOURCE_DO_ABORT_D) agent_send(a, a->peer, W_ABORT, a->id);
    if (actions & SOURCE_DO_QUIT) a->qemu = Q_NONE;
    if (actions & SOURCE_DO_RESUME) {
        guest_run(a, "resumed");
        agent_event_later(a, false, SOURCE_EV_RESUMED, 200, 2000);
    }
    if (actions & SOURCE_DO_REPORT) {
        TRACE("host %u: migration %u ends in %s", a->host, a->id, source_state_name(a->source.state));
        a->is_source = false;
    }
}

static void
source_feed(struct agent *a, enum source_event event)
{
    if (event == SOURCE_EV_PRE_SWITCHOVER)
        a->qemu = a->qemu == Q_COPYING ? Q_PRE_SWITCHOVER : a->qemu;
    if (event != SOURCE_EV_TICK)
        TRACE("host %u: source %s, %s", a->host, source_state_name(a->source.state), source_event_name(event));
    source_do(a, source_step(&a->source, event, fiber_now_ns()));
}

/* --- the destination -------------------------------------------------------------------------------------------------- */

static void
dest_do(struct agent *a, unsigned actions)
{
    if (actions & DEST_DO_OPEN) {
        a->qemu = Q_WAITS;
        agent_event_later(a, true, sim_chance(30) ? DEST_EV_OPEN_FAILED : DEST_EV_OPENED, 1000, 20000);
    }
    if (actions & DEST_DO_TELL_PREPARED) agent_send(a, a->peer, W_PREPARED, a->id);
    if (actions & DEST_DO_TELL_READY) agent_send(a, a->peer, W_READY, a->id);
    if (actions & DEST_DO_TELL_REFUSED) agent_send(a, a->peer, W_REFUSED, a->id);
    if (actions & DEST_DO_TELL_RUNS) agent_send(a, a->peer, W_RUNS, a->id);
    if (actions & DEST_DO_TELL_COLD) agent_send(a, a->peer, W_COLD, a->id);
    if (actions & DEST_DO_ASK_SOURCE) agent_send(a, a->peer, W_ASK_SOURCE, a->id);
    if (actions & DEST_DO_ACCEPT) agent_call(a, CALL_ACCEPT);
    if (actions & DEST_DO_RETURN) agent_call(a, CALL_RETURN);
    if (actions & DEST_DO_READ_RECORD) agent_call(a, CALL_READ_DEST);
    if (actions & DEST_DO_KILL) a->qemu = Q_NONE;
    if (actions & DEST_DO_START_COLD) guest_run(a, "cold, as its memory is lost");
    if (actions & DEST_DO_CONT) {
        bool good = a->qemu == Q_READY && !sim_chance(40);
        if (good)
            guest_run(a, "migrated here");
        agent_event_later(a, true, good ? DEST_EV_RUNS : DEST_EV_CONT_FAILED, 200, 3000);
    }
}

static void
dest_feed(struct agent *a, enum dest_event event)
{
    if (event != DEST_EV_TICK)
        TRACE("host %u: destination %s, %s", a->host, dest_state_name(a->dest.state), dest_event_name(event));
    dest_do(a, dest_step(&a->dest, event, fiber_now_ns()));
    bool over = a->dest.state == DEST_GONE || a->dest.state == DEST_RUNNING || a->dest.state == DEST_COLD;
    if (over && event == DEST_EV_TICK && a->busy == 0 && sim_chance(100))
        a->is_dest = false;             /* forgotten: from now on it answers as one who knows nothing */
}

/* --- letters that come ------------------------------------------------------------------------------------------------ */

static void
agent_prepare(struct agent *a, const struct letter *letter)
{
    struct lockspace *source = client_lockspace(letter->from);
    if (!source || a->is_source || a->is_dest || a->qemu != Q_NONE || client_is_leaving(a->host) || sim_chance(40)) {
        if (!(a->is_dest && a->id == letter->id))
            agent_send(a, letter->from, W_REFUSED, letter->id);
        return;
    }
    a->is_dest = true;
    a->peer = letter->from;
    a->peer_host = source->self;
    a->id = letter->id;
    dest_do(a, dest_init(&a->dest, &dest_deadlines, fiber_now_ns()));
}

/* Of a migration that is not known here: a grant that was made for it must not stay. */
static void
agent_knows_nothing(struct agent *a, const struct letter *letter)
{
    struct lock_record record;
    if (letter->word != W_ACCEPT && letter->word != W_ABORT)
        return;
    if (!a->is_dest && !a->changing && lockspace_return(client_lockspace(a->host), GUEST_AT, &record) == 0)
        TRACE("host %u gives a grant back", a->host);
    agent_send(a, letter->from, W_REFUSED, letter->id);
}

static void
agent_ask_source(struct agent *a, const struct letter *letter)
{
    bool known = a->is_source && a->id == letter->id;
    if (!known || a->source.state == SOURCE_FAILED)
        agent_send(a, letter->from, W_ABORT, letter->id);
    else if (a->source.state == SOURCE_GRANTED)
        agent_send(a, letter->from, W_ACCEPT, letter->id);
}

static void
agent_to_source(struct agent *a, const struct letter *letter)
{
    static const enum source_event events[] = {
        [W_PREPARED] = SOURCE_EV_PREPARED, [W_REFUSED] = SOURCE_EV_D_REFUSED, [W_READY] = SOURCE_EV_D_READY, [W_RUNS] = SOURCE_EV_D_RUNS,
        [W_COLD] = SOURCE_EV_D_COLD,
    };
    if (a->is_source && a->id == letter->id)
        source_feed(a, events[letter->word]);
}

static void
agent_to_dest(struct agent *a, const struct letter *letter)
{
    if (!a->is_dest || a->id != letter->id) {
        agent_knows_nothing(a, letter);
    } else if (letter->word == W_ASK) {
        if (a->dest.state == DEST_READY)
            agent_send(a, a->peer, W_READY, a->id);
        else if (a->dest.state == DEST_GONE)
            agent_send(a, a->peer, W_REFUSED, a->id);
        else if (a->dest.state == DEST_RUNNING || a->dest.state == DEST_COLD)
            agent_send(a, a->peer, a->dest.state == DEST_RUNNING ? W_RUNS : W_COLD, a->id);
    } else {
        dest_feed(a, letter->word == W_ACCEPT ? DEST_EV_ACCEPT : DEST_EV_ABORT);
    }
}

static void agent_start_for(struct agent *a, const struct letter *letter);

static void
agent_read(struct agent *a, const struct letter *letter)
{
    switch (letter->word) {
    case W_PREPARE: agent_prepare(a, letter); break;
    case W_PREPARED: case W_REFUSED: case W_READY: case W_RUNS: case W_COLD: agent_to_source(a, letter); break;
    case W_ASK: case W_ACCEPT: case W_ABORT: agent_to_dest(a, letter); break;
    case W_ASK_SOURCE: agent_ask_source(a, letter); break;
    case W_SOURCE:
        if (a->is_source && a->id == letter->id)
            source_feed(a, (enum source_event)letter->event);
        break;
    case W_START: agent_start_for(a, letter); break;
    case W_DEST:
        if (a->is_dest && a->id == letter->id)
            dest_feed(a, (enum dest_event)letter->event);
        break;
    }
}

/* --- looking around --------------------------------------------------------------------------------------------------- */

static void
agent_migrate(struct agent *a)
{
    unsigned to = sim_random(sim.config.hosts);
    if (to == a->host || sim.config.small >> to & 1 || !client_serves(to) || !client_lockspace(to))
        return;
    a->is_source = true;
    a->is_dest = false;
    a->peer = to;
    a->peer_host = client_lockspace(to)->self;
    a->id = ++next_id;
    TRACE("host %u: migration %u to host %u begins", a->host, a->id, to);
    source_init(&a->source, &source_deadlines);
    source_feed(a, SOURCE_EV_START);
}

/* Takes the record for a start, or goes on with what a life of this daemon that is over had begun with it. */
static int
agent_take(struct agent *a, struct lock_record *record)
{
    struct lockspace *ls = client_lockspace(a->host);
    int r = lockspace_read(ls, GUEST_AT, record);
    if (r < 0)
        return r;
    bool exclusive = record->mode == LOCK_EXCLUSIVE;
    bool mine = exclusive && lock_host_equal(record->owner, ls->self);
    bool to_me = exclusive && record->phase == LOCK_PHASE_GRANTED && lock_host_equal(record->other, ls->self);
    if (mine && record->phase == LOCK_PHASE_HELD)
        return 0;
    if (mine) {                         /* granted, or given back */
        for (unsigned i = 0; i < sim.config.hosts; i++)
            if (i != a->host && client_lockspace(i) && lock_host_equal(client_lockspace(i)->self, record->other))
                agent_send(a, i, W_ABORT, 0);
        return lockspace_take_back(ls, record);
    }
    if (to_me)
        return lockspace_is_alive(ls, record->owner) ? BOT_ELOCKED : lockspace_accept(ls, GUEST_AT, record);
    return lockspace_try(ls, GUEST_AT, LOCK_EXCLUSIVE, NULL, record);
}

/* Takes the record and starts the guest from its disks. */
static int
agent_start(struct agent *a, const char *why)
{
    struct lockspace *ls = client_lockspace(a->host);
    struct lock_record record;
    int r = agent_take(a, &record);
    if (r == 0 && !client_is_leaving(a->host) && lock_record_is_held_by(&record, ls->self)) {
        guest_run(a, why);
        return 0;
    }
    if (r == 0 && lock_record_is_held_by(&record, ls->self) && lockspace_release(ls, &record) < 0)
        a->next_ns = 0;                 /* it is looked at again */
    return r < 0 ? r : BOT_EREFUSED;
}

/* The record may wait for this host alone: granted by or to it, in a life of its daemon that is over.  What nobody has is for
 * failover to see. */
static void
agent_finish(struct agent *a)
{
    struct lockspace *ls = client_lockspace(a->host);
    struct lock_record record;
    if (lockspace_read(ls, GUEST_AT, &record) < 0 || record.mode != LOCK_EXCLUSIVE || record.phase == LOCK_PHASE_HELD)
        return;
    if (lock_host_equal(record.owner, ls->self) || lock_host_equal(record.other, ls->self))
        (void)agent_start(a, "what was begun is finished");
}

/* Who wants it started, and what it is told. */
static void
agent_start_for(struct agent *a, const struct letter *letter)
{
    bool busy = a->is_source || a->is_dest || a->busy > 0 || a->qemu != Q_NONE;
    int r = busy ? -EBUSY : agent_start(a, "started for failover");
    TRACE("host %u was asked by host %u to start the guest: %s", a->host, letter->from, r < 0 ? bot_errname(r) : "it runs");
    failover_started(a->host, letter->from, letter->id, r);
}

static void
agent_stop(struct agent *a)
{
    struct lock_record record;
    a->qemu = Q_NONE;
    disk_close(a->host);
    struct lockspace *ls = client_lockspace(a->host);
    if (lockspace_read(ls, GUEST_AT, &record) == 0 && lock_record_is_held_by(&record, ls->self)
        && lockspace_release(ls, &record) < 0)
        TRACE("host %u leaves, and its guest's record could not be released: whoever frees its slot frees it", a->host);
}

static void
agent_look_around(struct agent *a)
{
    a->next_ns = fiber_now_ns() + sim_between_ns(50000, 200000);
    if (a->is_source || a->is_dest || a->busy > 0)
        return;
    if (a->qemu == Q_RUNS && !sim.healing && sim_chance(500))
        agent_migrate(a);
    else if (a->qemu == Q_NONE && !admin_started && !(sim.config.small >> a->host & 1))
        admin_started = agent_start(a, "started by an admin") == 0;
    else if (a->qemu == Q_NONE)
        agent_finish(a);
}

static void *
agent_main(void *arg)
{
    struct agent *a = arg;
    uint64_t next_tick_ns = 0;
    a->fiber = fiber_self();
    while (!client_is_ending(a->host)) {
        while (a->first != a->last && !client_is_ending(a->host)) {
            struct letter letter = a->inbox[a->first];
            a->first = (a->first + 1) % INBOX_MAX;
            agent_read(a, &letter);
        }
        if (fiber_now_ns() >= next_tick_ns) {
            next_tick_ns = fiber_now_ns() + 50 * SIM_MS;
            if (a->is_source)
                source_feed(a, SOURCE_EV_TICK);
            if (a->is_dest)
                dest_feed(a, DEST_EV_TICK);
        }
        if (fiber_now_ns() >= a->next_ns)
            agent_look_around(a);
        bool calm = !a->is_source && (!a->is_dest || a->dest.state == DEST_GONE || dest_may_run(&a->dest)) && a->busy == 0;
        if (client_is_leaving(a->host) && calm) {
            agent_stop(a);
            break;
        }
        bool ticks = a->is_source || a->is_dest || a->busy > 0;
        uint64_t until_ns = fiber_now_ns() + (ticks ? 25 : 100) * SIM_MS;
        fiber_wait(!ticks && a->next_ns < until_ns ? a->next_ns : until_ns);
    }
    a->qemu = Q_NONE;
    while (a->busy > 0)
        fiber_wait(fiber_now_ns() + 3 * SIM_MS);
    a->ended = true;
    return NULL;
}

void
guest_daemon_begins(unsigned host)
{
    struct agent *a = &agents[host];
    *a = (struct agent){ .host = host, .begun = true };
    fiber_begin((int)host, "guest", agent_main, a);
}

void
guest_daemon_ends(unsigned host)
{
    for (unsigned i = 0; i < sizeof calls / sizeof calls[0]; i++)
        if (calls[i].used && calls[i].a->host == host)
            calls[i].used = false;
    agents[host] = (struct agent){ .host = host };
}

void
guest_lost(unsigned host)
{
    agents[host].qemu = Q_NONE;
}

bool
guest_start(unsigned host, unsigned by, uint32_t id)
{
    struct agent *a = &agents[host];
    if (!a->begun || a->ended || !client_serves(host) || (a->last + 1) % INBOX_MAX == a->first)
        return false;
    agent_get(a, (struct letter){ .word = W_START, .from = by, .id = id });
    return true;
}

void
guest_list(unsigned host, struct failover_listing *ret)
{
    const struct agent *a = &agents[host];
    struct lockspace *ls = client_lockspace(host);
    struct lock_record record;
    ret->error = lockspace_read(ls, GUEST_AT, &record);
    if (ret->error < 0)
        return;
    bool held = a->qemu != Q_NONE || a->is_source || a->is_dest || a->busy > 0;
    bool mine = lock_record_is_held_by(&record, ls->self);
    bool exclusive = record.mode == LOCK_EXCLUSIVE;
    bool alive = exclusive && (lockspace_is_alive(ls, record.owner)
                               || (record.phase != LOCK_PHASE_HELD && lockspace_is_alive(ls, record.other)));
    ret->ours = mine && !held;
    ret->orphan = admin_started && (ret->ours || !alive);
    ret->owner_slot = exclusive ? record.owner.slot : LOCK_SLOT_NONE;
}

bool
guest_runs(unsigned host)
{
    return agents[host].qemu == Q_RUNS || agents[host].qemu == Q_COPYING;
}

bool
guest_is_idle(unsigned host)
{
    return !agents[host].begun || agents[host].ended;
}

bool
guest_is_well(void)
{
    unsigned running = 0;
    for (unsigned i = 0; i < sim.config.hosts; i++)
        running += agents[i].qemu == Q_RUNS && guest_counts(&agents[i]) && disk_is_well(i);
    return running == 1 || (running == 0 && !failover_has_room());
}

void
guest_reset(void)
{
    memset(agents, 0, sizeof agents);
    memset(calls, 0, sizeof calls);
    next_id = 0;
    admin_started = false;
}
