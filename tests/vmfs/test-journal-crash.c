/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The crash test of the journal.
 *
 * Two hosts change blocks under several locks in transactions, give locks to each other, hand families of locks over, write
 * back, free blocks and use them again for another lock, while every write to the LUN is recorded.  Then the power is cut
 * after every single write, with unflushed writes lost, torn or kept at will; both journals are replayed and every block is
 * compared with a model:
 *
 *      what was synced is there; of each host's transactions a prefix is there, none in part; nothing else is there
 *
 * Each line of a block holds the number of the transaction that wrote it last, so the content tells which ones were seen.
 * The workload is of at least 2,000 writes of blocks, and as many of the LUN, in which the journals go round four times.
 * (The blocks are no files, so fsck has no say here: it has in test-tree-crash.c and test-clone.c.)
 */
#include "tests/test.h"
#include "tests/vmfs/volume_fixture.h"

#include "lock/slot.h"
#include "vmfs/meta/buf.h"
#include "vmfs/meta/journal_private.h"
#include "vmfs/meta/tx.h"
#include "vmfs/meta/writeback.h"

#include <endian.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HOSTS       2u
#define LOCKS       6u
#define NODES       90u
#define LINES       63u             /* of a node's body */
#define TX_NODES    6u
#define JOURNAL     (256u << 10)
#define ARRAY_BYTES (256ull << 20)

enum { STEPS = 1100 };

struct change {
    uint16_t node, lock;
    bool fresh;                     /* all lines first become 0 */
    bool freed;                     /* belongs to no lock any more, afterwards */
    uint64_t lines;
};

/* A transaction: number = index + 1. */
struct done {
    unsigned host;
    size_t committed_at;            /* entries in the log when it was committed */
    size_t synced_at;               /* SIZE_MAX: it was not waited for */
    unsigned count;
    struct change change[TX_NODES];
};

struct node {
    int lock;                       /* -1: free */
    uint64_t freed_lsn;             /* free: may be used again when the tail of ... */
    unsigned freed_host;            /* ... this host is past that */
    bool ever;
};

struct crash {
    struct volume_array array;
    struct volume_host host[HOSTS];
    uint64_t seed;
    struct node node[NODES];
    struct done *tx;
    unsigned tx_count, tx_room;
    unsigned synced[HOSTS];         /* transactions up to here are durable */
    uint64_t changes, wraps, merges;
    bool bursts;                    /* now and then a host changes a few blocks over and over, and nobody waits */
    unsigned hot_first, hot_count;  /* the nodes that may be chosen */
    uint8_t *base;                  /* image when recording began, moving on with what is flushed */
};

static uint64_t
pick(struct crash *c, uint64_t below)
{
    return ram_random(&c->seed) % below;
}

static void
line_fill(uint8_t *to, uint32_t tx, unsigned node, unsigned line)
{
    memset(to, 0, VMFS_LINE_BYTES);
    if (!tx)
        return;
    memcpy(to, &tx, sizeof(tx));
    for (unsigned i = 4; i < VMFS_LINE_BYTES; i++)
        to[i] = (uint8_t)(tx * 31 + node * 7 + line + i);
}

/* --- the workload ------------------------------------------------------------------------------------------------------------------- */

static bool
node_is_usable(struct crash *c, unsigned n, int lock)
{
    struct node *node = &c->node[n];

    if (node->lock >= 0)
        return node->lock == lock;
    return !node->ever || vmfs_journal_tail(&c->host[node->freed_host].vol) >= node->freed_lsn;
}

static void
change_node(struct crash *c, unsigned h, struct vmfs_tx *tx, struct vmfs_lock *lock, struct change *change, uint32_t number)
{
    struct vmfs_volume *vol = &c->host[h].vol;
    uint64_t block = volume_node(&c->array, change->node), owner = lock->address / VMFS_BLOCK_BYTES;
    struct vmfs_buf *buf;

    if (change->fresh)
        assert_int_equal(vmfs_tx_new(tx, lock, block, VMFS_BLOCK_OVERFLOW, owner, &buf), 0);
    else
        assert_int_equal(vmfs_buf_get(vol, lock, block, VMFS_BLOCK_OVERFLOW, owner, &buf), 0);
    for (unsigned i = 0; i < LINES; i++) {
        if (!(change->lines >> i & 1))
            continue;
        vmfs_tx_change(tx, buf, (i + 1) * VMFS_LINE_BYTES, VMFS_LINE_BYTES);
        line_fill(buf->data + (i + 1) * VMFS_LINE_BYTES, number, change->node, i);
    }
    vmfs_buf_put(vol, buf);
    c->changes++;
}

static struct done *
done_new(struct crash *c, unsigned h)
{
    struct done *done;

    if (c->tx_count == c->tx_room) {
        c->tx_room = c->tx_room ? c->tx_room * 2 : 256;
        c->tx = realloc(c->tx, c->tx_room * sizeof(*c->tx));
        assert_non_null(c->tx);
    }
    done = &c->tx[c->tx_count];
    memset(done, 0, sizeof(*done));
    done->host = h;
    done->synced_at = SIZE_MAX;
    return done;
}

/* Decides on up to TX_NODES different nodes under the locks 'first' and 'second'. */
static void
choose_changes(struct crash *c, struct done *done, unsigned first, unsigned second)
{
    unsigned want = 1 + (unsigned)pick(c, TX_NODES);

    for (unsigned tries = 0; tries < 60 && done->count < want; tries++) {
        unsigned n = c->hot_first + (unsigned)pick(c, c->hot_count), lock = pick(c, 3) ? first : second;
        struct change *change = &done->change[done->count];
        bool twice = false;

        for (unsigned i = 0; i < done->count; i++)
            twice |= done->change[i].node == n;
        if (twice || !node_is_usable(c, n, (int)lock))
            continue;
        change->node = (uint16_t)n;
        change->lock = (uint16_t)lock;
        change->fresh = c->node[n].lock < 0;
        change->freed = !change->fresh && pick(c, 12) == 0;
        change->lines = ram_random(&c->seed) & (pick(c, 2) ? ram_random(&c->seed) & ram_random(&c->seed) : UINT64_MAX);
        change->lines = (change->lines | 1ull << pick(c, LINES)) & ((1ull << LINES) - 1);
        done->count++;
    }
}

static struct vmfs_lock *
begin_lock(struct crash *c, unsigned h, unsigned lock)
{
    return volume_lock_begin(&c->host[h], volume_inode(&c->array, lock));
}

/* Mostly a lock that the host has already. */
static unsigned
pick_lock(struct crash *c, unsigned h)
{
    unsigned lock = (unsigned)pick(c, LOCKS);

    return pick(c, 10) ? lock / HOSTS * HOSTS + h : lock;
}

static void
run_tx(struct crash *c, unsigned h)
{
    unsigned a = pick_lock(c, h), b = pick_lock(c, h), first = a < b ? a : b, second = a < b ? b : a;
    struct vmfs_lock *lock[2] = { begin_lock(c, h, first), NULL };
    struct done *done = done_new(c, h);
    struct vmfs_tx *tx;
    uint64_t lsn;

    if (second != first)
        lock[1] = begin_lock(c, h, second);
    choose_changes(c, done, first, second);
    if (done->count > 0) {
        assert_int_equal(vmfs_tx_begin(&c->host[h].vol, done->count, &tx), 0);
        for (unsigned i = 0; i < done->count; i++)
            change_node(c, h, tx, lock[done->change[i].lock != first], &done->change[i], c->tx_count + 1);
        if (pick(c, 20) == 0) {
            vmfs_tx_abort(tx);
        } else {
            done->committed_at = ram_lun_log_count(c->array.ram);
            lsn = vmfs_tx_commit(tx);
            for (unsigned i = 0; i < done->count; i++) {
                struct node *node = &c->node[done->change[i].node];

                node->ever = true;
                node->lock = done->change[i].freed ? -1 : (int)done->change[i].lock;
                node->freed_lsn = lsn;
                node->freed_host = h;
            }
            c->tx_count++;
        }
    }
    if (lock[1])
        volume_lock_end(&c->host[h], lock[1]);
    volume_lock_end(&c->host[h], lock[0]);
}

/* Everything that host 'h' has committed is durable. */
static void
note_synced(struct crash *c, unsigned h)
{
    for (unsigned i = c->synced[h]; i < c->tx_count; i++)
        if (c->tx[i].host == h && c->tx[i].synced_at == SIZE_MAX)
            c->tx[i].synced_at = ram_lun_log_count(c->array.ram);
    c->synced[h] = c->tx_count;
}

/* Makes lock 1 or 2 a child of lock 0, or a lock of its own again. */
static void
run_family(struct crash *c, unsigned h)
{
    unsigned n = 1 + (unsigned)pick(c, 2);
    struct vmfs_lock *root = begin_lock(c, h, 0), *child = begin_lock(c, h, n);
    uint64_t parent = pick(c, 3) ? root->address : 0;

    if (child->record.parent != parent) {
        assert_int_equal(vmfs_lock_set_parent(&c->host[h].vol, child, parent), 0);
        note_synced(c, h);
    }
    volume_lock_end(&c->host[h], child);
    volume_lock_end(&c->host[h], root);
}

/* Hands lock 0, with whatever children it has, to the other host, or takes it back in between. */
static void
run_hand_over(struct crash *c, unsigned h)
{
    struct vmfs_lock *from = begin_lock(c, h, 0), *to;
    struct vmfs_volume *vol = &c->host[!h].vol;

    assert_int_equal(vmfs_lock_end(&c->host[h].vol, from, VMFS_LOCK_WRITE), 0);
    assert_int_equal(vmfs_lock_get(vol, from->address, &to), 0);
    if (vmfs_lock_grant(&c->host[h].vol, from, lockspace_self(c->host[!h].ls), 1000) == 0) {
        if (pick(c, 3)) {
            assert_int_equal(vmfs_lock_accept(vol, to), 0);
        } else {
            assert_int_equal(vmfs_lock_return(vol, to), 0);
            assert_int_equal(vmfs_lock_take_back(&c->host[h].vol, from), 0);
        }
    }
    vmfs_lock_put(vol, to);
    vmfs_lock_put(&c->host[h].vol, from);
}

/* Returns once the flusher has merged or committed, unless it had no reason to. */
static void
let_flusher_run(struct vmfs_journal *journal)
{
    for (bool due = true; due; sched_yield()) {
        pthread_mutex_lock(&journal->mutex);
        due = journal->fill.bytes >= journal_fill_mark(journal);
        pthread_mutex_unlock(&journal->mutex);
    }
}

static void
run_burst(struct crash *c, unsigned h)
{
    c->hot_count = 3;
    c->hot_first = (unsigned)pick(c, NODES - c->hot_count);
    for (unsigned i = 0; i < 40; i++) {
        run_tx(c, h);
        let_flusher_run(c->host[h].vol.journal);
    }
    c->hot_first = 0;
    c->hot_count = NODES;
}

static void
run_step(struct crash *c)
{
    unsigned h = (unsigned)pick(c, HOSTS);
    struct vmfs_volume *vol = &c->host[h].vol;
    struct vmfs_lock *lock;

    switch (pick(c, 18)) {
    case 0: case 1: case 2:
        assert_int_equal(vmfs_sync(vol, 0), 0);
        note_synced(c, h);
        break;
    case 3:
        lock = begin_lock(c, h, (unsigned)pick(c, LOCKS));
        assert_int_equal(vmfs_checkpoint(vol, lock), 0);
        volume_lock_end(&c->host[h], lock);
        break;
    case 4:
        assert_int_equal(vmfs_lock_get(vol, volume_inode(&c->array, (unsigned)pick(c, LOCKS)) * VMFS_BLOCK_BYTES, &lock), 0);
        assert_int_equal(vmfs_lock_release(vol, lock), 0);
        vmfs_lock_put(vol, lock);
        break;
    case 5:
        if (pick(c, 2) == 0)
            run_family(c, h);
        else
            run_hand_over(c, h);
        break;
    case 6:
        if (pick(c, 6) == 0) {
            assert_int_equal(vmfs_checkpoint(vol, NULL), 0);
            note_synced(c, h);
        }
        break;
    default:
        if (c->bursts && pick(c, 4) == 0)
            run_burst(c, h);
        else
            run_tx(c, h);
        break;
    }
}

static void
crash_up(struct crash *c, uint64_t seed, bool volatile_cache, bool background, bool bursts)
{
    memset(c, 0, sizeof(*c));
    c->bursts = bursts;
    c->hot_count = NODES;
    c->seed = seed;
    volume_array_up(&c->array, ARRAY_BYTES, JOURNAL, volatile_cache);
    for (unsigned h = 0; h < HOSTS; h++) {
        c->host[h].options.no_background = !background;
        c->host[h].options.commit_ms = c->host[h].options.write_back_ms = 1;
        volume_host_up(&c->host[h], &c->array, h);
    }
    for (unsigned i = 0; i < LOCKS; i++)
        volume_lock_format(&c->host[0], volume_inode(&c->array, i));
    for (unsigned i = 0; i < NODES; i++)
        c->node[i].lock = -1;
    c->base = ram_lun_copy_image(c->array.ram);
    ram_lun_record(c->array.ram, true);
    c->array.ram->delay_us = background ? 30 : 0;   /* so that home writes are under way while blocks change */
    for (unsigned i = 0; i < STEPS; i++)
        run_step(c);
    for (unsigned h = 0; h < HOSTS; h++) {
        struct vmfs_journal_stats stats;

        vmfs_journal_stats(&c->host[h].vol, &stats);
        c->wraps += stats.bytes / stats.size_bytes;
        c->merges += stats.merges;
    }
    ram_lun_record(c->array.ram, false);        /* (keeps the log) */
    for (unsigned h = 0; h < HOSTS; h++)
        volume_host_crash(&c->host[h]);
}

static void
crash_down(struct crash *c)
{
    ram_lun_free_image(c->array.ram, c->base);
    free(c->tx);
    volume_array_down(&c->array);
}

/* --- the check ---------------------------------------------------------------------------------------------------------------------- */

struct model {
    uint32_t line[NODES][LINES];
    int lock[NODES];
};

/* What the blocks must be if of each host 'upto[h]' is its last transaction there. */
static void
model_make(const struct crash *c, const unsigned upto[HOSTS], struct model *m)
{
    memset(m->line, 0, sizeof(m->line));
    for (unsigned n = 0; n < NODES; n++)
        m->lock[n] = -1;
    for (unsigned i = 0; i < c->tx_count; i++) {
        const struct done *done = &c->tx[i];

        if (i >= upto[done->host])
            continue;
        for (unsigned k = 0; k < done->count; k++) {
            const struct change *change = &done->change[k];

            if (change->fresh)
                memset(m->line[change->node], 0, sizeof(m->line[0]));
            for (unsigned l = 0; l < LINES; l++)
                if (change->lines >> l & 1)
                    m->line[change->node][l] = i + 1;
            m->lock[change->node] = change->freed ? -1 : (int)change->lock;
        }
    }
}

static uint32_t
image_line(const struct crash *c, const uint8_t *image, unsigned node, unsigned line)
{
    uint32_t tx;

    memcpy(&tx, image + volume_node(&c->array, node) * VMFS_BLOCK_BYTES + (line + 1) * VMFS_LINE_BYTES, sizeof(tx));
    return tx;
}

/* Which of each host's transactions is the last that left a trace, or must be there. */
static void
find_upto(const struct crash *c, const uint8_t *image, size_t cut, unsigned upto[HOSTS])
{
    memset(upto, 0, HOSTS * sizeof(*upto));
    for (unsigned i = 0; i < c->tx_count; i++)
        if (c->tx[i].synced_at <= cut)
            upto[c->tx[i].host] = i + 1;
    for (unsigned n = 0; n < NODES; n++)
        for (unsigned l = 0; l < LINES; l++) {
            uint32_t tx = image_line(c, image, n, l);

            assert_true(tx <= c->tx_count);
            if (tx && upto[c->tx[tx - 1].host] < tx)
                upto[c->tx[tx - 1].host] = tx;
        }
    for (unsigned h = 0; h < HOSTS; h++)
        if (upto[h] && c->tx[upto[h] - 1].committed_at > cut)
            fail_msg("cut %zu: transaction %u of host %u is there, committed at %zu", cut, upto[h], h,
                     c->tx[upto[h] - 1].committed_at);
}

static void
check_image(const struct crash *c, const uint8_t *image, size_t cut)
{
    static struct model m;
    unsigned upto[HOSTS];
    uint8_t line[VMFS_LINE_BYTES];

    find_upto(c, image, cut, upto);
    model_make(c, upto, &m);
    for (unsigned n = 0; n < NODES; n++) {
        const uint8_t *at = image + volume_node(&c->array, n) * VMFS_BLOCK_BYTES;
        uint64_t block = volume_node(&c->array, n);

        if (m.lock[n] < 0)
            continue;
        if (vmfs_block_check(&c->array.super, at, block, VMFS_BLOCK_OVERFLOW, NULL) != 0)
            fail_msg("cut %zu: node %u is damaged", cut, n);
        assert_int_equal(le64toh(((const struct vmfs_disk_header *)at)->owner), volume_inode(&c->array, (unsigned)m.lock[n]));
        for (unsigned l = 0; l < LINES; l++) {
            line_fill(line, m.line[n][l], n, l);
            if (memcmp(line, at + (l + 1) * VMFS_LINE_BYTES, sizeof(line)))
                fail_msg("cut %zu: node %u line %u is of transaction %u, not %u (last of host 0: %u, of host 1: %u)", cut, n, l,
                         image_line(c, image, n, l), m.line[n][l], upto[0], upto[1]);
        }
    }
}

/* --- cutting ------------------------------------------------------------------------------------------------------------------------ */

struct scratch {
    struct ram_lun *ram;            /* the image after a cut, and what replay does to it */
    struct lun_queue *queue;
};

static int
replay_slot(const struct crash *c, struct scratch *s, unsigned slot)
{
    struct lock_slot_info info = { .mine = false };
    struct vmfs_replay_report report;
    struct slot_state state;
    char why[256];
    int r;

    r = slot_state_decode(s->ram->image + VMFS_STATE_OFFSET + slot * VMFS_BLOCK_BYTES, (uint16_t)slot,
                          c->array.super.volume_key, &state);
    assert_int_equal(r, 0);
    info.state = state.state;
    info.generation = state.generation;
    info.journal_offset = state.journal_offset;
    info.journal_bytes = state.journal_bytes;
    r = vmfs_replay(s->queue, &c->array.super, slot, &info, &report, why, sizeof(why));
    if (r < 0 && s->ram->fail_at == 0)
        fail_msg("replay of slot %u: %s (%s)", slot, why, bot_strerror(r));
    return r;
}

static int
replay_all(const struct crash *c, struct scratch *s)
{
    int r = 0;

    for (unsigned h = 0; h < HOSTS && r == 0; h++)
        r = replay_slot(c, s, h);
    return r;
}

/* Makes the scratch image what it was before the log entries 'from' on of 'log' touched it. */
static void
restore(struct scratch *s, const struct ram_lun *log, size_t from, size_t to, const uint8_t *image)
{
    for (size_t i = from; i < to && i < log->log_count; i++)
        if (!log->log[i].flush)
            memcpy(s->ram->image + log->log[i].offset, image + log->log[i].offset, log->log[i].size);
}

/* The same for all of the image, which is mostly empty. */
static void
make_equal(uint8_t *image, const uint8_t *other)
{
    for (uint64_t at = 0; at < ARRAY_BYTES; at += VMFS_BLOCK_BYTES)
        if (memcmp(image + at, other + at, VMFS_BLOCK_BYTES))
            memcpy(image + at, other + at, VMFS_BLOCK_BYTES);
}

/* Applies 'count' more flushed entries to c->base, and returns the index of the first that is not flushed. */
static size_t
move_base(struct crash *c, size_t base_at, size_t cut, bool keep_all)
{
    const struct ram_lun *log = c->array.ram;
    size_t flushed = base_at;

    for (size_t i = base_at; i < cut; i++)
        if (log->log[i].flush || keep_all)
            flushed = i + 1;
    for (size_t i = base_at; i < flushed; i++)
        if (!log->log[i].flush)
            memcpy(c->base + log->log[i].offset, log->log[i].data, log->log[i].size);
    return flushed;
}

/* Replay cut at each of its own writes, and done again: the outcome is the same. */
static void
check_interrupted(struct crash *c, struct scratch *s, size_t cut, bool keep_all, const uint8_t *before)
{
    size_t writes = s->ram->log_count;
    struct ram_lun *first = ram_lun_take_log(s->ram);

    for (size_t k = 0; k < writes; k++) {
        make_equal(s->ram->image, before);
        ram_lun_cut(first, k, cut * 131 + k, keep_all, s->ram->image);
        assert_int_equal(replay_all(c, s), 0);
        check_image(c, s->ram->image, cut);
    }
    ram_lun_free(first);
}

static void
cut_once(struct crash *c, struct scratch *s, size_t base_at, size_t cut, bool keep_all, bool interrupt)
{
    const struct ram_lun *log = c->array.ram;
    struct ram_lun rest = *log;
    uint8_t *before = NULL;

    rest.log += base_at;
    rest.log_count -= base_at;
    ram_lun_cut(&rest, cut - base_at, cut * 7 + 1, keep_all, s->ram->image);
    if (interrupt)
        before = ram_lun_copy_image(s->ram);
    ram_lun_record(s->ram, true);
    assert_int_equal(replay_all(c, s), 0);
    check_image(c, s->ram->image, cut);
    /* Again: nothing is left to do. */
    size_t writes = s->ram->log_count;
    assert_int_equal(replay_all(c, s), 0);
    assert_int_equal(s->ram->log_count, writes);
    if (interrupt) {
        check_interrupted(c, s, cut, keep_all, before);
        make_equal(s->ram->image, c->base);
        ram_lun_free_image(s->ram, before);
    } else {
        restore(s, s->ram, 0, s->ram->log_count, c->base);
        restore(s, log, base_at, cut + 1, c->base);
    }
}

static void
cut_everywhere(uint64_t seed, bool volatile_cache, bool background, bool bursts, unsigned interrupt_every)
{
    static struct crash c;
    struct scratch s;
    size_t base_at = 0;

    crash_up(&c, seed, volatile_cache, background, bursts);
    print_message("# seed %llu: %u transactions, %llu changes, %zu writes, %llu turns of the journals, %llu merges\n",
                  (unsigned long long)seed, c.tx_count, (unsigned long long)c.changes, c.array.ram->log_count,
                  (unsigned long long)c.wraps, (unsigned long long)c.merges);
    size_t writes = 0;
    for (size_t i = 0; i < c.array.ram->log_count; i++)
        writes += !c.array.ram->log[i].flush;
    assert_true(c.changes >= 2000 && writes >= 2000);
    assert_true(c.wraps >= 4 && (!bursts || c.merges >= 50));
    s.ram = ram_lun_new(ARRAY_BYTES, volatile_cache);
    s.ram->direct = true;
    make_equal(s.ram->image, c.base);
    assert_int_equal(lun_queue_open(&s.ram->lun, &(struct lun_queue_options){ .role = "tool" }, &s.queue), 0);
    for (size_t cut = 0; cut <= c.array.ram->log_count; cut += test_brief(5)) {
        size_t flushed = move_base(&c, base_at, cut, !volatile_cache);

        for (size_t i = base_at; i < flushed; i++)
            restore(&s, c.array.ram, i, i + 1, c.base);
        base_at = flushed;
        cut_once(&c, &s, base_at, cut, !volatile_cache, cut % interrupt_every == 0);
    }
    lun_queue_close(s.queue);
    ram_lun_free(s.ram);
    crash_down(&c);
}

static void
test_cut_everywhere_with_volatile_cache(void **state)
{
    (void)state;
    cut_everywhere(1, true, true, false, 400);
}

static void
test_cut_everywhere_without_cache(void **state)
{
    (void)state;
    cut_everywhere(2, false, false, false, 400);
}

static void
test_cut_everywhere_with_merged_records(void **state)
{
    (void)state;
    cut_everywhere(3, true, false, true, 2000);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_cut_everywhere_with_volatile_cache),
        cmocka_unit_test(test_cut_everywhere_without_cache),
        cmocka_unit_test(test_cut_everywhere_with_merged_records),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
