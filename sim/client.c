/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sim/client.h"

#include "lock/idle.h"
#include "lock/timeouts.h"
#include "sim/calls.h"
#include "sim/damage.h"
#include "sim/disk.h"
#include "sim/failover.h"
#include "sim/guest.h"
#include "sim/queue.h"
#include "sim/revert.h"
#include "sim/shim.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#define WORKERS 2

/* One file, as a host has it. */
struct client_file {
    bool busy;                      /* a worker has it */
    bool held;                      /* exclusively */
    bool wanted;
    struct lock_record record;
    uint64_t version;               /* committed, or read */
    bool dirty;                     /* not at home yet */
    int entry;                      /* its record in the journal, or -1 */
};

struct client {
    unsigned host;
    struct lockspace *ls;
    bool serves, leaving, lost, broken, proving, proven;
    unsigned workers;
    uint64_t again_ns;
    struct fiber *main;
    struct client_file files[SIM_LOCKS_MAX];
    bool entry_used[SIM_JOURNAL];
    uint64_t number;                /* of the next journal record */
};

static struct client all_clients[SIM_VOLUMES_MAX][SIM_HOSTS_MAX], *clients = all_clients[0];

void
client_enter(unsigned volume)
{
    clients = all_clients[volume];
}

static uint64_t
lock_at(unsigned lock)
{
    return (uint64_t)(SIM_PLACE_LOCK + lock) * LOCK_PLACE_BYTES;
}

static void
client_sleep_us(uint64_t from_us, uint64_t to_us)
{
    fiber_wait(fiber_now_ns() + sim_between_ns(from_us, to_us));
}

/* --- blocks --------------------------------------------------------------------------------------------------------- */

/* Two blocks in one write, as files and journal records are. */
static int
client_write_two(struct client *c, unsigned place, const void *first, const void *second, size_t size, bool durable)
{
    uint8_t bytes[LOCK_PLACE_BYTES + SIM_BLOCK];    /* what is between the blocks nobody looks at */
    memset(bytes, 0, SIM_BLOCK);
    memset(bytes + LOCK_PLACE_BYTES, 0, SIM_BLOCK);
    memcpy(bytes, first, size);
    memcpy(bytes + LOCK_PLACE_BYTES, second, size);
    int r = lun_write(lockspace_queue(c->ls), (uint64_t)place * LOCK_PLACE_BYTES, bytes, sizeof bytes, durable);
    /* What may land later than what follows it: only a new daemon, whose sessions end ours, can go on. */
    if (r == BOT_EUNKNOWN)
        c->broken = true;
    return r;
}

static int
client_read_two(struct client *c, unsigned place, void *first, void *second, size_t size)
{
    uint8_t bytes[LOCK_PLACE_BYTES + SIM_BLOCK];
    memset(bytes, 0, size);
    memset(bytes + LOCK_PLACE_BYTES, 0, size);
    int r = lun_read(lockspace_queue(c->ls), (uint64_t)place * LOCK_PLACE_BYTES, bytes, sizeof bytes);
    memcpy(first, bytes, size);
    memcpy(second, bytes + LOCK_PLACE_BYTES, size);
    return r;
}

/* Where time fences nothing tells a loss of power from another reset: then each counts as one. */
static bool
client_must_look(const struct client *c, uint32_t resets)
{
    return sim.config.volatile_cache && sim.config.geometry.fence == LOCK_FENCE_TIME && c->ls->resets != resets;
}

static int
client_flush(struct client *c)
{
    return sim.config.volatile_cache && !MUTATE(NO_DATA_FLUSH) ? lun_flush(lockspace_queue(c->ls)) : 0;
}

static int
client_write_home(struct client *c, unsigned file, struct lock_host writer, struct lock_host replayer, uint64_t sequence,
                  uint64_t version)
{
    struct oracle_home halves[2];
    memset(halves, 0, sizeof halves);
    for (unsigned i = 0; i < 2; i++)
        halves[i] = (struct oracle_home){ .magic = ORACLE_HOME_MAGIC, .lock = (uint16_t)file, .half = (uint16_t)i,
                                          .writer = writer, .replayer = replayer, .sequence = sequence, .version = version };
    uint32_t resets = c->ls->resets;
    int r = client_write_two(c, SIM_PLACE_HOME + 2 * file, &halves[0], &halves[1], sizeof halves[0], false);
    if (r == 0)
        r = client_flush(c);
    return r == 0 && client_must_look(c, resets) ? -EIO : r;
}

/* The version that stands at home; torn: the lower one. */
static int
client_read_home(struct client *c, unsigned file, uint64_t *ret_version)
{
    struct oracle_home halves[2];
    int r = client_read_two(c, SIM_PLACE_HOME + 2 * file, &halves[0], &halves[1], sizeof halves[0]);
    if (r == 0)
        *ret_version = halves[0].version < halves[1].version ? halves[0].version : halves[1].version;
    return r;
}

/* --- the journal ---------------------------------------------------------------------------------------------------- */

static unsigned
journal_place(unsigned slot, unsigned entry)
{
    return SIM_PLACE_JOURNAL + 2 * (slot * SIM_JOURNAL + entry);
}

/* Commits the next version of 'file', which we hold. */
static int
client_commit(struct client *c, unsigned file)
{
    struct client_file *f = &c->files[file];
    unsigned at = 0;
    while (at < SIM_JOURNAL && c->entry_used[at])
        at++;
    if (at == SIM_JOURNAL)
        return -EAGAIN;
    struct oracle_entry halves[2];
    memset(halves, 0, sizeof halves);
    struct lock_host self = lockspace_self(c->ls);
    uint64_t number = ++c->number;
    for (unsigned i = 0; i < 2; i++)
        halves[i] = (struct oracle_entry){ .magic = ORACLE_ENTRY_MAGIC, .lock = (uint16_t)file, .half = (uint16_t)i, .writer = self,
                                           .sequence = f->record.sequence, .version = f->version + 1, .number = number };
    c->entry_used[at] = true;
    uint32_t resets = c->ls->resets;
    int r = client_write_two(c, journal_place(self.slot, at), &halves[0], &halves[1], sizeof halves[0], sim.config.durable_commits);
    if (r == 0 && !sim.config.durable_commits)
        r = client_flush(c);
    if (r == 0 && (!oracle_has_rights(c->host) || c->ls->lost))
        r = BOT_ELEASE;                 /* nobody is told of a commit after that */
    if (r == 0 && client_must_look(c, resets))
        r = -EIO;                       /* what the array confirmed before it lost power a flush cannot save */
    if (r < 0) {
        c->broken = c->broken || r == -EIO || r == -ETIMEDOUT;  /* what stands in that record now is not known */
        c->entry_used[at] = false;
        return r;
    }
    f->version++;
    oracle_committed(c->host, file, f->record.sequence, f->version);
    if (f->entry >= 0)
        c->entry_used[f->entry] = false;
    f->entry = (int)at;
    f->dirty = true;
    return 0;
}

static int
client_checkpoint(struct client *c, unsigned file)
{
    struct client_file *f = &c->files[file];
    if (!f->dirty)
        return 0;
    struct lock_host nobody = { .slot = LOCK_SLOT_NONE };
    int r = client_write_home(c, file, lockspace_self(c->ls), nobody, f->record.sequence, f->version);
    if (r < 0)
        return r;
    f->dirty = false;
    c->entry_used[f->entry] = false;
    f->entry = -1;
    return 0;
}

/* One record of the journal of 'victim': applied only if the lock still says so. */
static int
client_apply(struct client *c, const struct oracle_entry *entry, struct lock_host victim)
{
    struct lock_record lock;
    uint64_t version = 0;
    int r = lockspace_read(c->ls, lock_at(entry->lock), &lock);
    if (r < 0)
        return r;
    bool theirs = lock.mode == LOCK_EXCLUSIVE && lock_record_is_held_by(&lock, victim) && lock.sequence == entry->sequence;
    if (!theirs && !MUTATE(REPLAY_ANY_SEQUENCE))
        return 0;
    r = client_read_home(c, entry->lock, &version);
    if (r < 0 || (version >= entry->version && !MUTATE(REPLAY_ANY_VERSION)))
        return r;
    return client_write_home(c, entry->lock, victim, lockspace_self(c->ls), entry->sequence, entry->version);
}

/* The newest whole record of each file in the journal of 'victim', or writer slot LOCK_SLOT_NONE. */
static int
client_read_journal(struct client *c, struct lock_host victim, struct oracle_entry newest[SIM_LOCKS_MAX])
{
    for (unsigned i = 0; i < SIM_LOCKS_MAX; i++)
        newest[i] = (struct oracle_entry){ .writer = { .slot = LOCK_SLOT_NONE } };
    for (unsigned i = 0; i < SIM_JOURNAL; i++) {
        struct oracle_entry first, second;
        int r = client_read_two(c, journal_place(victim.slot, i), &first, &second, sizeof first);
        if (r < 0)
            return r;
        if (first.magic == ORACLE_ENTRY_MAGIC && first.number > c->number)
            c->number = first.number;
        bool whole = first.magic == ORACLE_ENTRY_MAGIC && second.magic == first.magic && first.number == second.number
            && first.version == second.version && first.lock == second.lock && lock_host_equal(first.writer, second.writer);
        if (!whole || first.lock >= sim.config.locks || !lock_host_equal(first.writer, victim))
            continue;
        struct oracle_entry *best = &newest[first.lock];
        if (best->writer.slot == LOCK_SLOT_NONE || first.version > best->version)
            *best = first;
    }
    return 0;
}

static int
client_replay(void *arg, unsigned slot, const struct lock_slot_info *info)
{
    struct client *c = arg;
    struct lock_host victim = { .slot = (uint16_t)slot, .generation = info->generation };
    struct oracle_entry newest[SIM_LOCKS_MAX];
    oracle_replays(c->host, victim);
    int r = client_read_journal(c, victim, newest);
    for (unsigned i = 0; r == 0 && i < SIM_LOCKS_MAX; i++)
        if (newest[i].writer.slot != LOCK_SLOT_NONE)
            r = client_apply(c, &newest[i], victim);
    return r < 0 ? r : client_flush(c);
}

/* --- locks ---------------------------------------------------------------------------------------------------------- */

static bool
client_is_over(const struct client *c)
{
    return c->lost || c->broken || lockspace_check(c->ls) < 0;
}

static int
client_take(struct client *c, unsigned file, enum lock_mode mode, uint64_t timeout_ms)
{
    struct client_file *f = &c->files[file];
    struct oracle_call call = oracle_begin(file);
    uint64_t before = f->record.sequence;
    const struct lock_record *known = f->record.address && sim_chance(512) ? &f->record : NULL;
    struct lock_record record;
    int r = timeout_ms ? lockspace_take(c->ls, lock_at(file), mode, known, timeout_ms, &record)
                       : lockspace_try(c->ls, lock_at(file), mode, known, &record);
    if (r == BOT_ELOCKED) {
        oracle_refused(&call, c->host);
        f->record = record;
    }
    if (r != 0) {
        f->wanted = f->wanted || r != BOT_ELOCKED;      /* perhaps we have it all the same: somebody looks and gives it back */
        return r;
    }
    f->record = record;
    if (mode == LOCK_EXCLUSIVE)
        oracle_owns(c->host, file);
    /* After an unknown outcome others may have come to share it too: then the sequence is theirs. */
    if (mode == LOCK_EXCLUSIVE && record.sequence != before)
        oracle_changed(&call, c->host, "take", record.sequence);
    return 0;
}

static int
client_release(struct client *c, unsigned file)
{
    struct client_file *f = &c->files[file];
    int r = client_checkpoint(c, file);
    if (r < 0)
        return r;
    struct oracle_call call = oracle_begin(file);
    uint64_t before = f->record.sequence;
    f->held = f->wanted = false;
    r = lockspace_release(c->ls, &f->record);
    if (r == BOT_ESTALE)
        oracle_stale(c->host, "release");
    /* After an unknown outcome it may be another's by now, and of one whose slot was taken another's first change. */
    if (r == 0 && f->record.sequence == before + 1 && oracle_is_member(c->host))
        oracle_changed(&call, c->host, "release", f->record.sequence);
    if (r < 0)
        c->broken = c->broken || !client_is_over(c);    /* a daemon that cannot release begins anew */
    return r;
}

/* Takes the file if it is not held; it is then as it stands at home. */
static int
client_own(struct client *c, unsigned file, uint64_t timeout_ms)
{
    struct client_file *f = &c->files[file];
    if (f->held)
        return 0;
    int r = client_take(c, file, LOCK_EXCLUSIVE, timeout_ms);
    if (r < 0)
        return r;
    f->held = true;
    r = client_read_home(c, file, &f->version);
    if (r == 0)
        oracle_read(c->host, file, f->version);
    else
        (void)client_release(c, file);
    return r;
}

/* --- workers -------------------------------------------------------------------------------------------------------- */

static void
client_write_some(struct client *c, unsigned file)
{
    if (client_own(c, file, sim_chance(512) ? sim.config.geometry.lease_ms : 0) < 0)
        return;
    struct client_file *f = &c->files[file];
    for (unsigned n = 1 + sim_random(3); n > 0 && !client_is_over(c); n--) {
        if (client_commit(c, file) < 0)
            break;
        if (sim_chance(400) && client_checkpoint(c, file) < 0)
            break;
        client_sleep_us(100, 4000);
    }
    bool keep = sim_chance(512) && !f->wanted && !c->leaving && !sim.healing;
    if (!client_is_over(c) && !keep)
        (void)client_release(c, file);
}

/* Reads the file under a shared lock: it must not change meanwhile. */
static void
client_read_some(struct client *c, unsigned file)
{
    struct client_file *f = &c->files[file];
    uint64_t first = 0, second = 0;
    if (f->held || client_take(c, file, LOCK_SHARED, sim_chance(512) ? sim.config.geometry.lease_ms / 2 : 0) < 0)
        return;
    int r = client_read_home(c, file, &first);
    client_sleep_us(100, 3000);
    if (r == 0)
        r = client_read_home(c, file, &second);
    if (r == 0 && oracle_is_member(c->host) && oracle_has_rights(c->host) && !c->ls->lost) {
        if (first != second)
            sim_fail("host %u shares lock %u, and the file changed from version %llu to %llu", c->host, file,
                     (unsigned long long)first, (unsigned long long)second);
        oracle_read(c->host, file, first);
    }
    if (!client_is_over(c))
        (void)client_release(c, file);
}

static int
client_pick(struct client *c, bool held)
{
    unsigned first = sim_random(sim.config.locks);
    for (unsigned i = 0; i < sim.config.locks; i++) {
        unsigned file = (first + i) % sim.config.locks;
        if (!c->files[file].busy && (!held || c->files[file].held || c->files[file].wanted))
            return (int)file;
    }
    return -1;
}

/* Gives back what is held, or what the array says we hold though we know nothing of it. */
static void
client_give_back(struct client *c, unsigned file)
{
    struct client_file *f = &c->files[file];
    if (!f->held) {
        f->wanted = false;
        struct lock_record record;
        if (lockspace_read(c->ls, lock_at(file), &record) < 0 || !lock_record_is_held_by(&record, lockspace_self(c->ls)))
            return;
        f->record = record;
        f->held = record.mode == LOCK_EXCLUSIVE;
    }
    (void)client_release(c, file);
}

static void *
client_worker(void *arg)
{
    struct client *c = arg;
    while (!client_is_over(c)) {
        bool calm = c->leaving || sim.healing;
        int file = client_pick(c, calm || sim_chance(300));
        if (file < 0 && c->leaving)
            break;
        if (file < 0) {
            client_sleep_us(5000, calm ? 120000 : 30000);
            continue;
        }
        struct client_file *f = &c->files[file];
        f->busy = true;
        if (calm || f->wanted)
            client_give_back(c, (unsigned)file);
        else if (sim_chance(768))
            client_write_some(c, (unsigned)file);
        else
            client_read_some(c, (unsigned)file);
        if (!calm && fiber_context() == 0 && sim_chance(80))
            disk_tool(c->host);
        f->busy = false;
        client_sleep_us(500, calm ? 3000 : 60000);
    }
    c->workers--;
    return NULL;
}

/* Outcomes that leave something open may come once or twice: of what went wrong before all was healed. */
static int
client_prove_one(struct client *c, unsigned file)
{
    int r = -EIO;
    for (unsigned tries = 0; tries < 8 && !c->broken && (r == -EIO || r == BOT_EUNKNOWN || r == -ETIMEDOUT); tries++) {
        if (tries > 0)
            client_sleep_us(50000, 100000);
        if (!c->files[file].held)
            client_give_back(c, file);
        r = client_own(c, file, 2 * sim.config.geometry.lease_ms + 3 * LOCK_IO_TIMEOUT_MS);
        if (r == 0)
            r = client_release(c, file);
    }
    return r;
}

static void *
client_prover(void *arg)
{
    struct client *c = arg;
    for (unsigned i = 0; i < sim.config.locks; i++) {
        struct client_file *f = &c->files[i];
        while (f->busy)
            client_sleep_us(1000, 2000);
        f->busy = true;
        int r = client_prove_one(c, i);
        /* A kernel's lost write from before ends the daemon, as in client_write_two(): it must join anew, and prove it then. */
        if (r == BOT_ELEASE && sim.config.geometry.lockop == LOCK_BY_INTENT && !lockspace_has_landed(c->ls))
            c->broken = true;
        /* So does an intent that could not be withdrawn for as long as the host's own STATE was damaged. */
        if (r == BOT_ELEASE && sim.config.geometry.lockop == LOCK_BY_INTENT && fiber_context() == 0 && damage_was_restored(c->ls->self.slot))
            c->broken = true;
        c->broken = c->broken || (r == BOT_EFENCED && oracle_is_condemned(c->ls->self));
        if (r < 0 && r != BOT_EPOWER && !c->broken)     /* a loss of power may be noticed late; it joins anew */
            sim_fail("all is healed, and host %u cannot take and release lock %u: %s", c->host, i, bot_errname(r));
        f->busy = false;
    }
    c->proven = !c->broken;
    c->workers--;
    return NULL;
}

bool
client_prove(unsigned host)
{
    struct client *c = &clients[host];
    if (client_serves(host) && !c->proving) {
        c->proving = true;
        c->workers++;                   /* nobody leaves before it has ended */
        fiber_begin((int)host, "prover", client_prover, c);
    }
    return c->proven;
}

/* --- callbacks ------------------------------------------------------------------------------------------------------ */

static void
client_wanted(void *arg, uint64_t address, enum lock_mode mode, unsigned by_slot)
{
    struct client *c = arg;
    (void)mode;
    unsigned file = (unsigned)(address / LOCK_PLACE_BYTES) - SIM_PLACE_LOCK;
    TRACE("host %u: lock %u is wanted by slot %u", c->host, file, by_slot);
    if (file < sim.config.locks)
        c->files[file].wanted = true;
    else if (file == SIM_LOCK_DISK)
        disk_wanted(c->host);
}

static void
client_lost(void *arg, int error, const char *why)
{
    struct client *c = arg;
    revert_see_lost(c->host, error);
    TRACE("host %u has lost its lease: %s", c->host, why);
    c->lost = true;
    oracle_told_lost(c->host);
    failover_volume_gone(c->host);
    if (fiber_context() == 0)
        guest_lost(c->host);
    fiber_wake(c->main);
}

static void
client_event(void *arg, enum lockspace_event event, unsigned slot, uint64_t now_ns)
{
    static const char *const names[] = {
        [LOCKSPACE_HOST_JOINED] = "joined", [LOCKSPACE_HOST_LEFT] = "left", [LOCKSPACE_HOST_LATE] = "is late",
        [LOCKSPACE_HOST_BACK] = "is back", [LOCKSPACE_FENCE_BEGIN] = "is being fenced", [LOCKSPACE_FENCED] = "is fenced",
        [LOCKSPACE_REPLAYED] = "is replayed", [LOCKSPACE_RECOVERED] = "is recovered",
        [LOCKSPACE_RECOVERED_ELSEWHERE] = "is recovered elsewhere", [LOCKSPACE_LUN_LOST] = "LUN lost", [LOCKSPACE_LUN_BACK] = "LUN back",
        [LOCKSPACE_SUSPENDED] = "is suspended", [LOCKSPACE_RESUMED] = "has resumed",
    };
    struct client *c = arg;
    (void)now_ns;
    TRACE("host %u sees: slot %u %s", c->host, slot, names[event]);
    if (event == LOCKSPACE_FENCE_BEGIN)
        oracle_fences(c->host, slot);
    if (event == LOCKSPACE_SUSPENDED || event == LOCKSPACE_RESUMED)
        oracle_suspended(c->host, event == LOCKSPACE_SUSPENDED);
    failover_volume_event(c->host, event, slot);
}

static const struct lockspace_ops client_ops = {
    .replay = client_replay, .wanted = client_wanted, .lost = client_lost, .event = client_event,
};

/* --- the daemon ----------------------------------------------------------------------------------------------------- */

static void
client_end_event(void *arg, uint64_t life)
{
    struct client *c = arg;
    if (sim.hosts[c->host].up && sim.hosts[c->host].life == (uint32_t)life)
        client_kill(c->host, c->again_ns);
}

/* The daemon's main thread ends: from outside, as its stack goes too. */
static void
client_exit(struct client *c, uint64_t again_ns)
{
    c->again_ns = again_ns;
    fiber_at(fiber_now_ns(), (int)c->host, client_end_event, c, sim.hosts[c->host].life);
    for (;;)
        fiber_wait(UINT64_MAX);
}

static bool
client_guest_is_idle(const struct client *c)
{
    return fiber_context() != 0 || (guest_is_idle(c->host) && disk_is_idle(c->host));
}

static void
client_serve(struct client *c)
{
    for (unsigned i = 0; i < WORKERS; i++) {
        c->workers++;
        fiber_begin((int)c->host, "worker", client_worker, c);
    }
    c->serves = true;
    if (fiber_context() == 0) {
        guest_daemon_begins(c->host);
        disk_daemon_begins(c->host);
    }
    failover_volume_added(c->host);
    while (!client_is_over(c) && !(c->leaving && c->workers == 0 && client_guest_is_idle(c)))
        client_sleep_us(15000, c->leaving ? 30000 : 150000);
    c->serves = false;
    lockspace_network_ends(c->ls);      /* as vmfs_ctl_stop() */
    failover_volume_gone(c->host);
    if (c->broken && !c->lost)
        client_exit(c, sim_between_ns(1000, 30000));    /* as after a crash: the slot stays ours */
    while (c->workers > 0 || calls_under_way(c->host) || !client_guest_is_idle(c) || !(c->lost || c->leaving))
        client_sleep_us(2000, 16000);
}

static void *
client_main(void *arg)
{
    struct client *c = arg;
    struct sim_host *host = &sim.hosts[c->host];
    char why[256];
    c->main = fiber_self();
    struct lockspace_options options = {
        .geometry = sim.config.geometry, .host_name = host->id, .tends_slots = true, .ops = &client_ops, .arg = c,
    };
    memcpy(options.host_uuid, host->uuid, 16);
    int r = lockspace_join(queue_lun(c->host), &options, &c->ls, why, sizeof why);
    if (r < 0) {
        TRACE("host %u cannot join: %s (%s)", c->host, why, bot_errname(r));
        client_exit(c, sim_between_ns(20000, 200000));
    }
    TRACE("host %u has joined: slot %u generation %u incarnation %u", c->host, c->ls->self.slot, c->ls->self.generation,
          c->ls->incarnation);
    oracle_joined(c->host);
    lockspace_stay_reserved(c->ls, true);
    if (sim.config.ride_through)
        lockspace_ride_through(c->ls, LOCKSPACE_FOREVER);
    /* What the last daemon held and we know nothing of. */
    for (unsigned i = 0; c->ls->incarnation > 1 && i < sim.config.locks; i++)
        if (!client_is_over(c))
            client_give_back(c, i);
    client_serve(c);
    lockspace_leave(c->ls);
    c->ls = NULL;
    TRACE("host %u has left", c->host);
    client_exit(c, c->leaving ? c->again_ns : sim_between_ns(20000, 200000));
    return NULL;
}

void
client_start(unsigned host)
{
    struct client *c = &clients[host];
    assert(!sim.hosts[host].up);
    memset(c, 0, sizeof *c);
    c->host = host;
    for (unsigned i = 0; i < SIM_LOCKS_MAX; i++)
        c->files[i].entry = -1;
    sim.hosts[host].up = true;
    sim.hosts[host].life = ++sim.lives;
    shim_daemon_begins(host);
    calls_daemon_begins(host);
    queue_set_lockspace(host, &c->ls);
    oracle_daemon_begins(host, &c->ls);
    TRACE("host %u: a daemon begins", host);
    fiber_begin((int)host, "main", client_main, c);
}

static void
client_again(void *arg, uint64_t number)
{
    struct client *c = arg;
    if (!sim.hosts[c->host].up && sim.hosts[c->host].life == (uint32_t)number && !sim.reverted)
        client_start(c->host);
}

void
client_kill(unsigned host, uint64_t again_ns)
{
    struct client *c = &clients[host];
    if (sim.hosts[host].up) {
        TRACE("host %u: its daemon is gone", host);
        fiber_kill((int)host);
        queue_daemon_ends(host);
        if (fiber_context() == 0) {
            guest_daemon_ends(host);
            disk_daemon_ends(host);
        }
        failover_volume_gone(host);
        sim.hosts[host].up = false;
        c->serves = false;
        c->ls = NULL;
    }
    if (again_ns != UINT64_MAX)
        fiber_at(fiber_now_ns() + again_ns, (int)host, client_again, c, sim.hosts[host].life);
}

void
client_leave(unsigned host, uint64_t again_ns)
{
    clients[host].again_ns = again_ns;
    TRACE("host %u is asked to leave", host);
    clients[host].leaving = true;
    fiber_wake(clients[host].main);
}

bool
client_serves(unsigned host)
{
    return sim.hosts[host].up && clients[host].serves && !clients[host].leaving;
}

bool
client_answers(unsigned host)
{
    return sim.hosts[host].up && clients[host].serves;
}

struct lockspace *
client_lockspace(unsigned host)
{
    return clients[host].ls;
}

void
client_break(unsigned host)
{
    clients[host].broken = true;
}

bool
client_is_leaving(unsigned host)
{
    return clients[host].leaving;
}

bool
client_is_ending(unsigned host)
{
    return !clients[host].ls || client_is_over(&clients[host]);
}

void
client_reset(void)
{
    memset(all_clients, 0, sim.config.volumes * sizeof all_clients[0]);
}
