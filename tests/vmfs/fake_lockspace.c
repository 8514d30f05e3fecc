/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/vmfs/fake_lockspace.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lock/idle.h"
#include "lock/mend.h"
#include "lock/slot.h"
#include "lock/take_step.h"

#include <assert.h>
#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#define WORLDS_MAX  64
#define RECOVERY_MS 100

struct fake_world {
    void *id;
    pthread_mutex_t mutex;          /* makes each change of a record or STATE atomic */
    pthread_cond_t asked;           /* somebody has been */
    struct lockspace *hosts[LOCK_SLOTS_MAX];
};

/* The guard: a queue that lets nothing through once the host is dead. */
struct fake_guard {
    struct lun_queue queue;
    struct lockspace *ls;
};

struct lockspace {
    struct fake_world *world;
    struct lun *lun;
    struct lun_queue *base;
    struct fake_guard guard;
    struct lock_geometry geometry;
    bool read_only;
    const struct lockspace_ops *ops;
    void *arg;
    struct lock_host self;
    unsigned asking;                /* others call its ops->wanted() just now, without the mutex; it stays so long */
    uint32_t incarnation, since;
    _Atomic int dead;
    _Atomic unsigned paths_away, landings;
    _Atomic bool in_the_air;
    _Atomic uint64_t longest_wait_ms;
    _Atomic unsigned read_ms;
    int recover_at_look;            /* a slot; -1: none */
};

static pthread_mutex_t worlds_mutex = PTHREAD_MUTEX_INITIALIZER;
static struct { struct lun *lun; struct fake_world *world; } worlds[WORLDS_MAX];
static _Atomic uint64_t next_token = 1;
static _Thread_local bool recovers;         /* another host, whose locks nobody gets before that is done */

/* --- worlds ------------------------------------------------------------------------------------------------------------------------- */

static struct fake_world *
world_new(void *id)
{
    struct fake_world *world = calloc(1, sizeof(*world));

    assert(world);
    world->id = id;
    pthread_mutex_init(&world->mutex, NULL);
    pthread_cond_init(&world->asked, NULL);
    return world;
}

void
fake_lockspace_attach(struct lun *lun, void *id)
{
    struct fake_world *world = NULL;
    int place = -1;

    SCOPED_LOCK(&worlds_mutex);
    for (int i = 0; i < WORLDS_MAX; i++) {
        if (worlds[i].world && worlds[i].world->id == id)
            world = worlds[i].world;
        if (worlds[i].lun == lun)
            return;
        if (!worlds[i].lun)
            place = i;
    }
    assert(place >= 0);
    worlds[place].lun = lun;
    worlds[place].world = world ? world : world_new(id);
}

void
fake_lockspace_detach(struct lun *lun)
{
    struct fake_world *world = NULL;
    bool used = false;

    SCOPED_LOCK(&worlds_mutex);
    for (int i = 0; i < WORLDS_MAX; i++)
        if (worlds[i].lun == lun) {
            world = worlds[i].world;
            worlds[i].lun = NULL;
            worlds[i].world = NULL;
        }
    for (int i = 0; i < WORLDS_MAX; i++)
        used |= world && worlds[i].world == world;
    if (world && !used) {
        for (int i = 0; i < LOCK_SLOTS_MAX; i++)
            assert(!world->hosts[i]);
        pthread_cond_destroy(&world->asked);
        pthread_mutex_destroy(&world->mutex);
        free(world);
    }
}

static struct fake_world *
world_of(struct lun *lun)
{
    fake_lockspace_attach(lun, lun);
    SCOPED_LOCK(&worlds_mutex);
    for (int i = 0; i < WORLDS_MAX; i++)
        if (worlds[i].lun == lun)
            return worlds[i].world;
    return NULL;
}

/* --- the guard ---------------------------------------------------------------------------------------------------------------------- */

struct fake_refused {
    struct lun_io io, *original;
    int error;
};

static void
refused_done(struct lun_io *io, int result)
{
    struct fake_refused *refused = io->arg;

    (void)result;
    refused->original->done(refused->original, refused->error);
    free(refused);
}

static void
guard_submit(struct lun_queue *queue, struct lun_io *io)
{
    struct lockspace *ls = ((struct fake_guard *)queue)->ls;
    int dead = atomic_load(&ls->dead);

    if (dead && io->op != LUN_READ) {
        struct fake_refused *refused = calloc(1, sizeof(*refused));

        assert(refused);
        refused->original = io;
        refused->error = dead;
        refused->io.op = LUN_CHECK;
        refused->io.done = refused_done;
        refused->io.arg = refused;
        lun_submit(ls->base, &refused->io);
        return;
    }
    lun_submit(ls->base, io);
}

static int
guard_watch(struct lun_queue *queue, struct lun_watch *watch)
{
    return lun_queue_watch(((struct fake_guard *)queue)->ls->base, watch);
}

static const struct lun_ops guard_ops = { .name = "fake guard", .submit = guard_submit, .watch = guard_watch };

/* --- blocks on the LUN ---------------------------------------------------------------------------------------------------------------- */

static int
state_read(struct lun_queue *queue, const struct lock_geometry *geometry, unsigned slot, struct slot_state *ret_state)
{
    uint8_t data[LOCK_PLACE_BYTES];
    int r = lun_read(queue, geometry->state_offset + slot * (uint64_t)LOCK_PLACE_BYTES, data, sizeof(data));

    if (r == BOT_EMEDIUM)       /* as ls_read_state() */
        return BOT_ECORRUPT;
    return r < 0 ? r : slot_state_decode(data, (uint16_t)slot, geometry->volume_key, ret_state);
}

static int
state_write(struct lun_queue *queue, const struct lock_geometry *geometry, const struct slot_state *state)
{
    uint8_t data[LOCK_PLACE_BYTES] = { 0 };

    slot_state_encode(state, data);
    return lun_write(queue, geometry->state_offset + state->slot * (uint64_t)LOCK_PLACE_BYTES, data, sizeof(data), true);
}

static int
record_read(struct lockspace *ls, uint64_t address, struct lock_record *ret_record)
{
    uint8_t data[LOCK_PLACE_BYTES];
    int r = lun_read(ls->base, address, data, sizeof(data));

    return r < 0 ? r : lock_record_decode(data, address, ret_record);
}

static int
record_write(struct lockspace *ls, const struct lock_record *record)
{
    uint8_t data[LOCK_PLACE_BYTES] = { 0 };

    lock_record_encode(record, data);
    return lun_write(&ls->guard.queue, record->address, data, sizeof(data), true);
}

void
fake_lockspace_format(struct lun *lun, const struct lock_geometry *geometry)
{
    struct lun_queue *queue;

    assert(!lun_queue_open(lun, &(struct lun_queue_options){ .role = "tool" }, &queue));
    for (unsigned i = 0; i < geometry->slot_count; i++) {
        struct slot_state state;

        slot_state_init(&state, (uint16_t)i, geometry->volume_key);
        assert(!state_write(queue, geometry, &state));
    }
    lun_queue_close(queue);
}

/* --- joining and leaving ---------------------------------------------------------------------------------------------------------------- */

static void
state_to_info(const struct slot_state *state, struct lock_slot_info *ret_info)
{
    memset(ret_info, 0, sizeof(*ret_info));
    ret_info->state = state->state;
    ret_info->generation = state->generation;
    ret_info->incarnation = state->incarnation;
    ret_info->since = slot_state_since(state);
    ret_info->recoverer = state->recoverer;
    ret_info->key = state->key;
    memcpy(ret_info->host_uuid, state->host_uuid, sizeof(ret_info->host_uuid));
    memcpy(ret_info->host_name, state->host_name, sizeof(ret_info->host_name));
    ret_info->journal_offset = state->journal_offset;
    ret_info->journal_bytes = state->journal_bytes;
    ret_info->beat_matches = state->state == LOCK_SLOT_ACTIVE;
}

/* Takes our own slot over, or a free one. */
static int
join_slot(struct lockspace *ls, const struct lockspace_options *options, bool *ret_again)
{
    struct slot_state state, next;
    int pick = -1;

    *ret_again = false;
    for (unsigned i = 0; i < ls->geometry.slot_count; i++) {
        int r = state_read(ls->base, &ls->geometry, i, &state);

        if (r < 0 && slot_is_damaged(r))
            continue;
        if (r < 0)
            return r;
        if (state.state == LOCK_SLOT_ACTIVE && !memcmp(state.host_uuid, options->host_uuid, 16)) {
            if (ls->world->hosts[i])
                return BOT_EIDENTITY;
            pick = (int)i;
            *ret_again = true;
            break;
        }
        if (state.state == LOCK_SLOT_FREE && pick < 0)
            pick = (int)i;
    }
    if (pick < 0)
        return BOT_ENOSLOT;
    if (state_read(ls->base, &ls->geometry, (unsigned)pick, &state) < 0)
        return -EIO;
    next = *ret_again ? options->ended_incarnation ? slot_state_continued(&state, next_token++) : slot_state_restarted(&state, next_token++)
                      : slot_state_joined(&state, options->host_uuid, options->host_name, next_token++);
    ls->self = (struct lock_host){ .slot = (uint16_t)pick, .generation = next.generation };
    ls->incarnation = next.incarnation;
    ls->since = slot_state_since(&next);
    ls->world->hosts[pick] = ls;
    return state_write(ls->base, &ls->geometry, &next);
}

int
lockspace_join(struct lun *lun, const struct lockspace_options *options, struct lockspace **ret_ls, char *why, size_t why_size)
{
    struct lockspace *ls = calloc(1, sizeof(*ls));
    bool again = false;
    int r;

    (void)why;
    (void)why_size;
    assert(ls);
    ls->world = world_of(lun);
    ls->lun = lun;
    ls->geometry = options->geometry;
    ls->read_only = options->read_only;
    ls->ops = options->ops;
    ls->arg = options->arg;
    ls->self.slot = LOCK_SLOT_NONE;
    ls->recover_at_look = -1;
    r = lun_queue_open(lun, &(struct lun_queue_options){ .role = "data" }, &ls->base);
    if (r < 0) {
        free(ls);
        return r;
    }
    ls->guard.queue.ops = &guard_ops;
    ls->guard.queue.lun = lun;
    ls->guard.ls = ls;
    if (!ls->read_only) {
        SCOPED_LOCK(&ls->world->mutex);
        r = join_slot(ls, options, &again);
    }
    if (r == 0 && again) {
        struct slot_state state;
        struct lock_slot_info info;

        r = state_read(ls->base, &ls->geometry, ls->self.slot, &state);
        state_to_info(&state, &info);
        *ret_ls = ls;
        if (r == 0)
            r = ls->ops->replay(ls->arg, ls->self.slot, &info);
    }
    if (r < 0) {
        *ret_ls = NULL;
        atomic_store(&ls->dead, r);
        lockspace_leave(ls);
        return r;
    }
    *ret_ls = ls;
    return 0;
}

void
lockspace_leave(struct lockspace *ls)
{
    struct slot_state state;

    if (!ls)
        return;
    pthread_mutex_lock(&ls->world->mutex);
    if (!ls->read_only && ls->self.slot != LOCK_SLOT_NONE) {
        if (!atomic_load(&ls->dead) && state_read(ls->base, &ls->geometry, ls->self.slot, &state) == 0) {
            state = slot_state_freed(&state, next_token++);
            assert(!state_write(ls->base, &ls->geometry, &state));
        }
        if (ls->world->hosts[ls->self.slot] == ls)
            ls->world->hosts[ls->self.slot] = NULL;
    }
    while (ls->asking)
        pthread_cond_wait(&ls->world->asked, &ls->world->mutex);
    pthread_mutex_unlock(&ls->world->mutex);
    lun_queue_close(ls->base);
    free(ls);
}

void
fake_lockspace_kill(struct lockspace *ls, bool tell)
{
    atomic_store(&ls->dead, BOT_EFENCED);
    pthread_mutex_lock(&ls->world->mutex);
    if (ls->self.slot != LOCK_SLOT_NONE && ls->world->hosts[ls->self.slot] == ls)
        ls->world->hosts[ls->self.slot] = NULL;
    pthread_mutex_unlock(&ls->world->mutex);
    if (tell && ls->ops->lost)
        ls->ops->lost(ls->arg, BOT_EFENCED, "killed by the test");
}

static int view_read(struct lockspace *ls, struct lock_view *view);

int
fake_lockspace_recover(struct lockspace *by, unsigned slot)
{
    struct slot_state state;
    struct lock_slot_info info;
    int r;

    pthread_mutex_lock(&by->world->mutex);
    assert(!by->world->hosts[slot]);
    r = state_read(by->base, &by->geometry, slot, &state);
    if (r == 0 && state.state == LOCK_SLOT_RECOVERING && !lock_host_equal(state.recoverer, by->self)) {
        struct lock_view view;

        r = view_read(by, &view);
        if (r == 0 && lock_view_life(&view, state.recoverer) != LOCK_LIFE_GONE)
            r = BOT_ELOCKED;
    }
    if (r == 0 && state.state != LOCK_SLOT_FREE) {
        state = slot_state_recovering(&state, by->self, next_token++);
        r = state_write(&by->guard.queue, &by->geometry, &state);
    }
    pthread_mutex_unlock(&by->world->mutex);
    if (r < 0 || state.state == LOCK_SLOT_FREE)
        return r;
    state_to_info(&state, &info);
    recovers = true;
    r = by->ops->replay(by->arg, slot, &info);
    recovers = false;
    if (r < 0)
        return r;
    SCOPED_LOCK(&by->world->mutex);
    state = slot_state_freed(&state, next_token++);
    return state_write(&by->guard.queue, &by->geometry, &state);
}

void
lockspace_abandon(struct lockspace *ls)
{
    if (ls)
        atomic_store(&ls->dead, BOT_EFENCED);
    lockspace_leave(ls);
}

struct lun_queue *
lockspace_queue(struct lockspace *ls)
{
    return ls->read_only ? ls->base : &ls->guard.queue;
}

struct lock_host
lockspace_self(const struct lockspace *ls)
{
    return ls->self;
}

uint32_t
lockspace_since(const struct lockspace *ls)
{
    return ls->since;
}

uint32_t
lockspace_incarnation(const struct lockspace *ls)
{
    return ls->incarnation;
}

int
lockspace_check(const struct lockspace *ls)
{
    return atomic_load(&ls->dead);
}

/* Its LUN is never away. */
bool
lockspace_is_suspended(const struct lockspace *ls)
{
    (void)ls;
    return false;
}

void
lockspace_wait_resumed(struct lockspace *ls)
{
    (void)ls;
}

void
lockspace_ride_through(struct lockspace *ls, uint64_t limit_ms)
{
    (void)ls, (void)limit_ms;
}

uint64_t
lockspace_deadline_ms(const struct lockspace *ls, uint64_t since_ms, uint64_t timeout_ms)
{
    (void)ls;
    return since_ms + timeout_ms;
}

void
lockspace_expect_fence(struct lockspace *ls, uint32_t ms)
{
    (void)ls, (void)ms;
}

void
lockspace_give_up(struct lockspace *ls, int error, const char *why)
{
    (void)why;
    fake_lockspace_kill(ls, error != BOT_ELEASE);      /* that comes from within the volume, and the real one tells on its own thread */
}

uint64_t
lockspace_ride_limit_ms(const struct lockspace *ls)
{
    (void)ls;
    return 0;
}

bool
lockspace_last_fault(struct lockspace *ls, bool unconfirmed, struct lockspace_fault *ret_fault)
{
    (void)ls, (void)unconfirmed, (void)ret_fault;
    return false;
}

bool
lockspace_shuts_out(const struct lockspace *ls)
{
    (void)ls;
    return true;
}

uint64_t
lockspace_confirmed(const struct lockspace *ls)
{
    return lockspace_check(ls) ? 0 : 1 + ls->paths_away;
}

bool
lockspace_has_landed(const struct lockspace *ls)
{
    return !ls->in_the_air;
}

void
fake_lockspace_lost(void *ls)
{
    ((struct lockspace *)ls)->in_the_air = true;
}

void
fake_lockspace_landed(struct lockspace *ls)
{
    ls->in_the_air = false;
}

void
lockspace_may_land(struct lockspace *ls)
{
    ls->landings++;
}

void
fake_lockspace_path_was_away(struct lockspace *ls)
{
    ls->paths_away++;
}

unsigned
fake_lockspace_landings(const struct lockspace *ls)
{
    return ls->landings;
}

/* There are no reservations here. */
void
lockspace_stay_reserved(struct lockspace *ls, bool stays)
{
    (void)ls, (void)stays;
}

/* There are no BEATs here. */
void
lockspace_set_journal_end(struct lockspace *ls, uint64_t position)
{
    (void)ls, (void)position;
}

int
lockspace_set_journal(struct lockspace *ls, uint64_t offset, uint64_t bytes)
{
    struct slot_state state;
    int r;

    SCOPED_LOCK(&ls->world->mutex);
    r = state_read(ls->base, &ls->geometry, ls->self.slot, &state);
    if (r < 0)
        return r;
    state.journal_offset = offset;
    state.journal_bytes = bytes;
    state.token = next_token++;
    return state_write(&ls->guard.queue, &ls->geometry, &state);
}

/* --- locks ------------------------------------------------------------------------------------------------------------------------------ */

static int
view_read(struct lockspace *ls, struct lock_view *view)
{
    memset(view, 0, sizeof(*view));
    for (unsigned i = 0; i < ls->geometry.slot_count; i++) {
        struct slot_state state;
        int r = state_read(ls->base, &ls->geometry, i, &state);

        if (r < 0)
            return r;
        view->slots[i].state = state.state;
        view->slots[i].generation = state.generation;
    }
    return 0;
}

static bool
records_equal(const struct lock_record *a, const struct lock_record *b)
{
    uint8_t x[LOCK_RECORD_BYTES], y[LOCK_RECORD_BYTES];

    lock_record_encode(a, x);
    lock_record_encode(b, y);
    return memcmp(x, y, sizeof(x)) == 0;
}

/* Carries out one change; nobody else changes anything meanwhile. */
static int
take_run(struct lockspace *ls, struct take_state *state)
{
    struct take_event event = { .kind = TAKE_BEGIN };
    struct lock_record record;
    struct lock_view view;
    int r = atomic_load(&ls->dead);

    if (r < 0)
        return r;
    SCOPED_LOCK(&ls->world->mutex);
    r = view_read(ls, &view);
    for (int i = 0; i < 1000 && r == 0; i++) {
        struct take_action action = take_step(state, &event, &view, clock_now_ns());

        switch (action.act) {
        case TAKE_ACT_DONE:
            return state->result;
        case TAKE_ACT_READ:
        case TAKE_ACT_READ_PARENT:
            event.kind = action.act == TAKE_ACT_READ ? TAKE_READ : TAKE_READ_PARENT;
            event.result = record_read(ls, action.address, &record);
            event.record = &record;
            break;
        case TAKE_ACT_CAW:
            event.kind = TAKE_CAW;
            event.result = record_read(ls, action.address, &record);
            if (event.result == 0)
                event.result = records_equal(&record, &state->record) ? record_write(ls, &state->desired) : BOT_EMISCOMPARE;
            break;
        }
    }
    return r < 0 ? r : -EIO;
}

static void
take_prepare(struct lockspace *ls, struct take_state *state, enum take_op op, uint64_t address, const struct lock_record *known)
{
    take_init(state, op, ls->self, address, atomic_fetch_add(&next_token, 1024), known, clock_now_ns() + NS_PER_S);
}

int
lockspace_read(struct lockspace *ls, uint64_t address, struct lock_record *ret_record)
{
    if (ls->read_ms)
        clock_sleep_ms(ls->read_ms);
    SCOPED_LOCK(&ls->world->mutex);
    return record_read(ls, address, ret_record);
}

void
fake_lockspace_slow_reads(struct lockspace *ls, unsigned ms)
{
    ls->read_ms = ms;
}

uint64_t
fake_lockspace_longest_wait(struct lockspace *ls)
{
    return atomic_exchange(&ls->longest_wait_ms, 0);
}

bool
lockspace_is_alive(struct lockspace *ls, struct lock_host host)
{
    struct lock_view view;

    SCOPED_LOCK(&ls->world->mutex);
    return view_read(ls, &view) == 0 && lock_view_life(&view, host) == LOCK_LIFE_ALIVE;
}

void
fake_lockspace_recover_at_look(struct lockspace *ls, unsigned slot)
{
    ls->recover_at_look = (int)slot;
}

int
lockspace_look(struct lockspace *ls)
{
    int slot = ls->recover_at_look;

    ls->recover_at_look = -1;
    return slot < 0 ? 0 : fake_lockspace_recover(ls, (unsigned)slot);
}

int
lockspace_format(struct lockspace *ls, const struct lock_record *record)
{
    SCOPED_LOCK(&ls->world->mutex);
    return record_write(ls, record);
}

int
lockspace_replace(struct lockspace *ls, uint64_t address, const uint8_t *expected, const uint8_t *desired)
{
    uint8_t data[LOCK_PLACE_BYTES] = { 0 };
    uint32_t bytes = expected ? ls->lun->info.block_bytes : LOCK_PLACE_BYTES;

    SCOPED_LOCK(&ls->world->mutex);
    int r = expected ? lun_read(ls->base, address, data, bytes) : 0;
    if (r < 0)
        return r;
    if (expected && memcmp(data, expected, LOCK_RECORD_BYTES) != 0)
        return BOT_EMISCOMPARE;

    memcpy(data, desired, LOCK_RECORD_BYTES);
    return lun_write(&ls->guard.queue, address, data, bytes, true);
}

void
lockspace_record_new(struct lockspace *ls, uint64_t address, enum lock_kind kind, struct lock_record *ret_record)
{
    lock_record_init(ret_record, address, kind);
    ret_record->mode = LOCK_EXCLUSIVE;
    ret_record->owner = ls->self;
    ret_record->token = atomic_fetch_add(&next_token, 1024);
}

void
lockspace_record_renew(struct lockspace *ls, struct lock_record *record)
{
    assert(lock_record_is_held_by(record, ls->self));
    record->sequence += 2;
    record->token = atomic_fetch_add(&next_token, 1024);
    memset(record->app, 0, sizeof(record->app));
}

int
lockspace_try(struct lockspace *ls, uint64_t address, enum lock_mode mode, const struct lock_record *known,
              struct lock_record *ret_record)
{
    struct take_state state;
    int r;

    take_prepare(ls, &state, TAKE_TAKE, address, known);
    state.mode = mode;
    r = take_run(ls, &state);
    if (r == 0 || r == BOT_ELOCKED)
        *ret_record = state.record;
    return r;
}

static bool
is_pinned(struct lockspace *ls, const struct lock_record *record)
{
    struct lock_record root = *record;

    return (!record->parent || lockspace_read(ls, record->parent, &root) == 0) &&
           ls->ops->is_pinned && ls->ops->is_pinned(&root);
}

/* With the world's mutex, which is released meanwhile. */
static void
tell_wanted(struct lockspace *ls, struct lockspace *host, uint64_t address, enum lock_mode mode)
{
    host->asking++;
    pthread_mutex_unlock(&ls->world->mutex);
    host->ops->wanted(host->arg, address, mode, ls->self.slot);
    pthread_mutex_lock(&ls->world->mutex);
    host->asking--;
    pthread_cond_broadcast(&ls->world->asked);
}

int
lockspace_request_look(struct lockspace *ls, uint64_t address, unsigned slot)
{
    SCOPED_LOCK(&ls->world->mutex);
    struct lockspace *host = ls->world->hosts[slot];

    if (host && host->ops->wanted)
        tell_wanted(ls, host, address, LOCK_REQUEST_LOOK);
    return 0;
}

/* A request is delivered once. */
void
lockspace_withdraw(struct lockspace *ls, int request)
{
    (void)ls, (void)request;
}

/* Tells the owner of 'record' (or of its parent) that we want it. */
static void
lockspace_ask(struct lockspace *ls, const struct lock_record *record, enum lock_mode mode)
{
    struct lock_record parent = *record;
    struct lockspace *owner = NULL;

    if (record->parent && lockspace_read(ls, record->parent, &parent) < 0)
        return;
    SCOPED_LOCK(&ls->world->mutex);
    if (parent.mode == LOCK_EXCLUSIVE && parent.owner.slot < LOCK_SLOTS_MAX)
        owner = ls->world->hosts[parent.owner.slot];
    if (!owner || owner->self.generation != parent.owner.generation || !owner->ops->wanted)
        return;
    tell_wanted(ls, owner, parent.address, mode);
}

/* A wait of more than two leases is one for the recovery that the real lockspace runs in the background. */
static bool
outlasts_owner(struct lockspace *ls, const struct lock_record *record, uint64_t timeout_ms)
{
    SCOPED_LOCK(&ls->world->mutex);
    return ls->geometry.lease_ms && timeout_ms > 2ull * ls->geometry.lease_ms && record->mode == LOCK_EXCLUSIVE &&
           record->owner.slot < LOCK_SLOTS_MAX && !ls->world->hosts[record->owner.slot];
}

static _Thread_local void (*before_take)(void *arg);
static _Thread_local void *before_take_arg;

void
fake_lockspace_before_take(void (*call)(void *arg), void *arg)
{
    before_take = call;
    before_take_arg = arg;
}

int
lockspace_take(struct lockspace *ls, uint64_t address, enum lock_mode mode, const struct lock_record *known,
               uint64_t timeout_ms, struct lock_record *ret_record)
{
    void (*call)(void *arg) = before_take;
    before_take = NULL;
    if (call)
        call(before_take_arg);
    uint64_t until_ms = clock_now_ms() + timeout_ms;
    int r;

    assert(!recovers || timeout_ms <= RECOVERY_MS);
    while ((r = lockspace_try(ls, address, mode, known, ret_record)) == BOT_ELOCKED && clock_now_ms() < until_ms) {
        if (is_pinned(ls, ret_record))
            break;
        if (outlasts_owner(ls, ret_record, timeout_ms) && (r = fake_lockspace_recover(ls, ret_record->owner.slot)) < 0)
            break;
        lockspace_ask(ls, ret_record, mode);
        clock_sleep_ms(2);
        known = NULL;
    }
    return r;
}

bool
lockspace_is_readable(struct lockspace *ls, const struct lock_record *record)
{
    struct lock_view view;

    if (record->mode != LOCK_EXCLUSIVE || lock_record_is_held_by(record, ls->self))
        return true;
    SCOPED_LOCK(&ls->world->mutex);
    return view_read(ls, &view) == 0 && lock_view_life(&view, record->owner) == LOCK_LIFE_GONE;
}

static int
readable_now(struct lockspace *ls, uint64_t address, struct lock_record *ret_record)
{
    int r = lockspace_read(ls, address, ret_record);
    struct lock_record root = *ret_record;

    if (r == 0 && root.parent)
        r = lockspace_read(ls, root.parent, &root);
    return r == 0 && !lockspace_is_readable(ls, &root) ? BOT_ELOCKED : r;
}

int
lockspace_wait_readable(struct lockspace *ls, uint64_t address, uint64_t timeout_ms, struct lock_record *ret_record)
{
    uint64_t until_ms = clock_now_ms() + timeout_ms;
    int r;

    assert(!recovers || timeout_ms <= RECOVERY_MS);
    for (uint64_t longest = ls->longest_wait_ms; timeout_ms > longest;)
        if (atomic_compare_exchange_weak(&ls->longest_wait_ms, &longest, timeout_ms))
            break;
    while ((r = readable_now(ls, address, ret_record)) == BOT_ELOCKED && clock_now_ms() < until_ms) {
        if (is_pinned(ls, ret_record))
            break;
        lockspace_ask(ls, ret_record, LOCK_SHARED);
        clock_sleep_ms(2);
    }
    return r;
}

int
lockspace_release(struct lockspace *ls, struct lock_record *record)
{
    struct take_state state;
    int r;

    take_prepare(ls, &state, TAKE_RELEASE, record->address, record);
    r = take_run(ls, &state);
    if (r == 0)
        *record = state.record;
    return r;
}

int
lockspace_update(struct lockspace *ls, struct lock_record *record, const uint8_t app[LOCK_APP_BYTES], uint64_t parent)
{
    struct take_state state;
    int r;

    take_prepare(ls, &state, TAKE_UPDATE, record->address, record);
    memcpy(state.app, app, LOCK_APP_BYTES);
    state.parent = parent;
    r = take_run(ls, &state);
    if (r == 0)
        *record = state.record;
    return r;
}

int
lockspace_grant(struct lockspace *ls, struct lock_record *record, struct lock_host to)
{
    struct take_state state;
    int r;

    take_prepare(ls, &state, TAKE_GRANT, record->address, record);
    state.to = to;
    r = take_run(ls, &state);
    if (r == 0)
        *record = state.record;
    return r;
}

static int
lockspace_hand_over(struct lockspace *ls, enum take_op op, uint64_t address, const struct lock_record *known,
                    struct lock_record *ret_record)
{
    struct take_state state;
    int r;

    take_prepare(ls, &state, op, address, known);
    r = take_run(ls, &state);
    if (r == 0)
        *ret_record = state.record;
    return r;
}

int
lockspace_accept(struct lockspace *ls, uint64_t address, struct lock_record *ret_record)
{
    return lockspace_hand_over(ls, TAKE_ACCEPT, address, NULL, ret_record);
}

int
lockspace_return(struct lockspace *ls, uint64_t address, struct lock_record *ret_record)
{
    return lockspace_hand_over(ls, TAKE_RETURN, address, NULL, ret_record);
}

int
lockspace_take_back(struct lockspace *ls, struct lock_record *record)
{
    return lockspace_hand_over(ls, TAKE_BACK, record->address, record, record);
}

/* --- the other hosts -------------------------------------------------------------------------------------------------------------------- */

int
lockspace_slots(struct lockspace *ls, struct lock_slot_info *ret_info, unsigned room)
{
    SCOPED_LOCK(&ls->world->mutex);
    for (unsigned i = 0; i < ls->geometry.slot_count && i < room; i++) {
        struct slot_state state;
        int r = state_read(ls->base, &ls->geometry, i, &state);

        if (r < 0 && !slot_is_damaged(r))
            return r;
        if (r < 0)
            slot_state_init(&state, (uint16_t)i, ls->geometry.volume_key);
        state_to_info(&state, &ret_info[i]);
        ret_info[i].mine = i == ls->self.slot;
    }
    return ls->geometry.slot_count;
}

void
lockspace_network(struct lockspace *ls, const uint8_t host_uuid[16], uint64_t silent_until_ns)
{
    (void)ls;
    (void)host_uuid;
    (void)silent_until_ns;
}

void
lockspace_network_ends(struct lockspace *ls)
{
    (void)ls;
}

uint64_t
lockspace_absent_until_ns(struct lockspace *ls, const uint8_t host_uuid[16])
{
    (void)ls;
    (void)host_uuid;
    return 0;
}

/* This lockspace has no registrations that could outlive a host. */
void
lockspace_forget_fenced(struct lockspace *ls)
{
    (void)ls;
}

int
lockspace_recover(struct lockspace *ls, unsigned slot, uint32_t generation, uint64_t timeout_ms)
{
    (void)generation;
    (void)timeout_ms;
    if (ls->world->hosts[slot])
        return BOT_EREFUSED;
    return fake_lockspace_recover(ls, slot);
}
