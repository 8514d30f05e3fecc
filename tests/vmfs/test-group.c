/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Allocation, freeing, the free queue, full volumes; one host, two hosts, crashes. */
#include "tests/test.h"
#include "tests/vmfs/space_check.h"

#include "base/clock.h"
#include "base/scope.h"
#include "vmfs/format/bits.h"
#include "vmfs/space/freeq_private.h"
#include "vmfs/format/geometry.h"
#include "vmfs/space/group.h"
#include "vmfs/space/group_private.h"
#include "vmfs/reads.h"
#include "vmfs/space/reserve.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SIZE    (256ull << 20)
#define JOURNAL (1ull << 20)

struct world {
    struct volume_array array;
    struct space_model model;
};

static void
world_up(struct world *w, bool volatile_cache)
{
    volume_array_up(&w->array, SIZE, JOURNAL, volatile_cache);
    space_model_init(&w->model, &w->array.super);
    space_reserve_journals(&w->array, &w->model);
}

static void
world_down(struct world *w)
{
    space_model_free(&w->model);
    volume_array_down(&w->array);
}

static void
host_open(struct volume_host *host, bool thread)
{
    assert_int_equal(vmfs_groups_open(&host->vol), 0);
    assert_int_equal(vmfs_freeq_open(&host->vol, !thread), 0);
    if (!thread)
        assert_int_equal(vmfs_freeq_step(&host->vol), 0);
}

static void
host_up(struct volume_host *host, struct volume_array *array, unsigned number, bool thread)
{
    memset(host, 0, sizeof *host);
    host->options.no_background = !thread;
    volume_host_up(host, array, number);
    host_open(host, thread);
}

static void
host_close(struct volume_host *host)
{
    vmfs_freeq_close(&host->vol);
    vmfs_groups_close(&host->vol);
}

static void
host_down(struct volume_host *host)
{
    host_close(host);
    volume_host_down(host);
}

static void
host_crash(struct volume_host *host)
{
    vmfs_volume_fail(&host->vol, BOT_EFENCED);
    host_close(host);
    volume_host_crash(host);
}

/* --- a workload ------------------------------------------------------------------------------------------------------------ */

#define THINGS_MAX 4096

enum kind { CLUSTERS, NODE, INODE };

struct thing {
    enum kind kind;
    uint64_t at;
    uint32_t count;
};

struct workload {
    struct volume_host *host;
    struct space_model *model;      /* NULL: not kept */
    struct thing things[THINGS_MAX];
    unsigned count;
    uint64_t seed;
    uint64_t lsn;
};

static void
note(struct workload *w, const struct thing *thing, bool used)
{
    if (!w->model)
        return;
    switch (thing->kind) {
    case CLUSTERS: space_model_clusters(w->model, thing->at, thing->count, used); break;
    case NODE: space_model_node(w->model, thing->at, used); break;
    case INODE: space_model_inode(w->model, thing->at, used); break;
    }
}

static int
alloc_thing(struct workload *w, struct vmfs_tx *tx, enum kind kind, uint32_t want, struct thing *ret)
{
    struct vmfs_goal goal = { .inode = 1000 + ram_random(&w->seed) % 5, .logical = ram_random(&w->seed) % 4096 };
    *ret = (struct thing){ .kind = kind, .count = 1 };
    switch (kind) {
    case CLUSTERS:
        return vmfs_alloc_clusters(tx, ram_random(&w->seed) % 4 ? &goal : NULL, want, false, &ret->at, &ret->count);
    case NODE: return vmfs_alloc_node(tx, 0, &ret->at);
    default: return vmfs_alloc_inode(tx, 0, &ret->at);
    }
}

static int
free_thing(struct vmfs_tx *tx, const struct thing *thing)
{
    switch (thing->kind) {
    case CLUSTERS: return vmfs_free_clusters(tx, thing->at, thing->count);
    case NODE: return vmfs_free_node(tx, thing->at);
    default: return vmfs_free_inode(tx, thing->at);
    }
}

/* Allocates one thing; 'abort' undoes it again. Returns 0, 1 (aborted) or an error. */
static int
do_alloc(struct workload *w, enum kind kind, uint32_t want, bool abort)
{
    struct thing thing;
    struct vmfs_tx *tx;
    int err = vmfs_tx_begin(&w->host->vol, 32, &tx);
    if (err)
        return err;
    err = alloc_thing(w, tx, kind, want, &thing);
    if (err || abort) {
        vmfs_tx_abort(tx);
        return err ? err : 1;
    }
    w->lsn = vmfs_tx_commit(tx);
    note(w, &thing, true);
    if (w->count < THINGS_MAX)
        w->things[w->count++] = thing;
    return 0;
}

static int
do_free(struct workload *w, unsigned n, bool abort)
{
    struct vmfs_tx *tx;
    int err = vmfs_tx_begin(&w->host->vol, 32, &tx);
    if (err)
        return err;
    err = free_thing(tx, &w->things[n]);
    if (err || abort) {
        vmfs_tx_abort(tx);
        return err ? err : 1;
    }
    w->lsn = vmfs_tx_commit(tx);
    note(w, &w->things[n], false);
    w->things[n] = w->things[--w->count];
    return 0;
}

static int
do_something(struct workload *w)
{
    uint64_t dice = ram_random(&w->seed) % 100;
    bool abort = ram_random(&w->seed) % 10 == 0;
    if (dice < 45 && w->count > 0)
        return do_free(w, (unsigned)(ram_random(&w->seed) % w->count), abort);
    enum kind kind = dice % 5 == 0 ? INODE : dice % 3 == 0 ? NODE : CLUSTERS;
    return do_alloc(w, kind, 1 + (uint32_t)(ram_random(&w->seed) % 40), abort);
}

/* --- tests ----------------------------------------------------------------------------------------------------------------- */

static void
test_random_against_model(void **state)
{
    (void)state;
    struct world world;
    struct volume_host host;
    world_up(&world, false);
    struct workload *w = calloc(1, sizeof *w);
    *w = (struct workload){ .host = &host, .model = &world.model, .seed = 1 };
    for (unsigned life = 0; life < 6; life++) {
        host_up(&host, &world.array, 0, false);
        for (unsigned n = 0; n < 400; n++) {
            int err = do_something(w);
            if (err < 0)
                fail_msg("life %u, step %u: %s", life, n, bot_strerror(err));
            if (n % 97 == 0)
                assert_int_equal(vmfs_freeq_step(&host.vol), 0);
        }
        assert_int_equal(vmfs_sync(&host.vol, 0), 0);
        if (life % 2) {
            host_crash(&host);          /* the next life replays */
        } else {
            assert_int_equal(vmfs_freeq_drain(&host.vol, 20000), 0);
            host_down(&host);
            space_check(&world.array, &world.model, false);
        }
    }
    host_up(&host, &world.array, 0, false);
    host_down(&host);
    space_check(&world.array, &world.model, false);
    free(w);
    world_down(&world);
}

/* What is freed comes back, and not before the journal's tail is past it. */
static void
test_quarantine(void **state)
{
    (void)state;
    struct world world;
    struct volume_host host;
    world_up(&world, false);
    host_up(&host, &world.array, 0, false);
    struct workload *w = calloc(1, sizeof *w);
    *w = (struct workload){ .host = &host, .model = &world.model, .seed = 3 };
    for (unsigned round = 0; round < 3; round++) {
        assert_int_equal(do_alloc(w, CLUSTERS, 16, false), 0);
        assert_int_equal(vmfs_checkpoint(&host.vol, NULL), 0);
        struct thing thing = w->things[0];
        assert_int_equal(do_free(w, 0, false), 0);
        struct vmfs_group *group = host.vol.groups->table[vmfs_group_of_cluster(&world.array.super, thing.at)];
        uint32_t at = (uint32_t)(thing.at - vmfs_group_first_cluster(&world.array.super, group->number));
        for (unsigned n = 0; n < 3; n++) {
            assert_int_equal(vmfs_freeq_step(&host.vol), 0);    /* nothing was written home: no step may free it */
            assert_true(bits_get(group->bitmap->bitmap->bits, at));
            assert_int_equal(vmfs_freeq_entries(&host.vol), 1);
        }
        assert_int_equal(vmfs_checkpoint(&host.vol, NULL), 0);
        assert_int_equal(vmfs_freeq_step(&host.vol), 0);
        assert_false(bits_get(group->bitmap->bitmap->bits, at));
        assert_int_equal(vmfs_freeq_entries(&host.vol), 0);
    }
    host_down(&host);
    space_check(&world.array, &world.model, false);
    free(w);
    world_down(&world);
}

/* An UNMAP that was lost may happen when somebody else has data there; so may a write from before what it was for was freed. */
static void
test_quarantine_of_what_was_lost(void **state)
{
    (void)state;
    struct world world;
    struct volume_host host;
    struct thing thing;
    struct vmfs_tx *tx;
    world_up(&world, false);
    host_up(&host, &world.array, 0, false);
    for (unsigned unmap = 0; unmap < 2; unmap++) {
        struct workload w = { .host = &host };
        assert_int_equal(vmfs_tx_begin(&host.vol, 32, &tx), 0);
        assert_int_equal(alloc_thing(&w, tx, CLUSTERS, 16, &thing), 0);
        (void)vmfs_tx_commit(tx);
        const struct vmfs_group *group = vmfs_group_find(host.vol.groups, vmfs_group_of_cluster(&world.array.super, thing.at));
        uint32_t at = (uint32_t)(thing.at - vmfs_group_first_cluster(&world.array.super, group->number));
        assert_int_equal(vmfs_tx_begin(&host.vol, 32, &tx), 0);
        assert_int_equal(free_thing(tx, &thing), 0);
        (void)vmfs_tx_commit(tx);
        assert_int_equal(vmfs_freeq_step(&host.vol), 0);    /* sees that it is there; the journal still has it */
        assert_int_equal(vmfs_checkpoint(&host.vol, NULL), 0);
        if (unmap)
            ram_lun_lose(world.array.ram, LUN_UNMAP, 0, fake_lockspace_lost, host.ls);
        else
            fake_lockspace_lost(host.ls);
        for (unsigned n = 0; n < 3; n++) {
            assert_int_equal(vmfs_freeq_step(&host.vol), 0);
            assert_true(bits_get(group->bitmap->bitmap->bits, at));
        }
        assert_int_equal(vmfs_freeq_drain(&host.vol, 20000), -ETIMEDOUT);       /* unmounting does not wait for it here */
        if (unmap)
            assert_int_equal(ram_lun_land(world.array.ram), thing.at << world.array.super.cluster_shift);
        fake_lockspace_landed(host.ls);
        assert_int_equal(vmfs_freeq_step(&host.vol), 0);
        assert_false(bits_get(group->bitmap->bitmap->bits, at));
    }
    host_down(&host);
    space_check(&world.array, &world.model, false);
    world_down(&world);
}

/* Fills what 'thing' has with something, as its owner would. */
static void
use(struct volume_array *array, const struct thing *thing)
{
    unsigned shift = array->super.cluster_shift;
    if (thing->kind == CLUSTERS)
        memset(array->ram->image + (thing->at << shift), 0xda, (size_t)thing->count << shift);
}

/* Counts granules that are free but were not given back to the array. */
static unsigned
count_kept(struct volume_host *host, uint64_t granule, uint64_t alignment)
{
    const struct volume_array *array = host->array;
    const struct vmfs_super *super = &array->super;
    uint32_t size = (uint32_t)(granule >> super->cluster_shift);
    unsigned kept = 0;
    for (uint64_t number = 0; number < super->group_count; number++) {
        uint64_t first = vmfs_group_first_cluster(super, number);
        uint64_t block = vmfs_group_block(super, number, VMFS_GROUP_BITMAP);
        const struct vmfs_disk_bitmap *bitmap = (const void *)(array->ram->image + block * VMFS_BLOCK_BYTES);
        uint64_t skew = alignment >> super->cluster_shift, at = ROUND_UP(first - skew, (uint64_t)size) + skew;
        for (; at + size <= first + super->group_clusters; at += size) {
            uint32_t from = (uint32_t)(at - first);
            const uint8_t *data = array->ram->image + (at << super->cluster_shift);
            if (at > first && bitmap->header.magic && bits_find(bitmap->bits, from, from + size, true) == from + size)
                kept += data[0] || memcmp(data, data + 1, granule - 1);
        }
    }
    return kept;
}

/* An array that frees only large pieces gets back each that is free, in whatever order its parts came free. */
static void
test_granules(void **state)
{
    static const uint64_t granules[][2] = { { 512, 0 }, { 65536, 0 }, { 1 << 20, 0 }, { 1 << 20, 3 << 16 }, { 3 << 18, 1 << 16 } };
    (void)state;
    for (unsigned g = 0; g < ARRAY_SIZE(granules); g++) {
        struct world world;
        struct volume_host host;
        world_up(&world, false);
        world.array.ram->lun.info.unmap_granule_bytes = granules[g][0];
        world.array.ram->lun.info.unmap_alignment_bytes = granules[g][1];
        host_up(&host, &world.array, 0, false);
        host.vol.freeq->batch_clusters = 7;     /* long runs go in pieces */
        struct workload *w = calloc(1, sizeof *w);
        *w = (struct workload){ .host = &host, .model = &world.model, .seed = g };
        for (unsigned n = 0; n < 500; n++) {
            unsigned before = w->count;
            assert_true(do_something(w) >= 0);
            if (w->count > before)
                use(&world.array, &w->things[before]);
            if (n % 10 == 0)
                assert_int_equal(vmfs_freeq_step(&host.vol), 0);
        }
        for (unsigned round = 0; round < 2; round++) {
            assert_int_equal(vmfs_freeq_drain(&host.vol, 20000), 0);
            assert_int_equal(vmfs_checkpoint(&host.vol, NULL), 0);
            assert_int_equal(count_kept(&host, MAX_OF(granules[g][0], (uint64_t)vmfs_cluster_bytes(&host.vol)), granules[g][1]), 0);
            while (w->count)
                assert_int_equal(do_free(w, w->count - 1, false), 0);
        }
        host_down(&host);
        space_check(&world.array, &world.model, false);
        free(w);
        world_down(&world);
    }
}

/* After much was unmapped the rest waits, unless somebody needs the space. */
static void
test_array_rests(void **state)
{
    (void)state;
    struct world world;
    struct volume_host host;
    world_up(&world, false);
    host_up(&host, &world.array, 0, false);
    struct workload *w = calloc(1, sizeof *w);
    *w = (struct workload){ .host = &host, .model = &world.model };
    struct vmfs_freeq *freeq = host.vol.freeq;
    freeq->may_rest = true;
    for (unsigned round = 0; round < 3; round++) {
        assert_int_equal(do_alloc(w, CLUSTERS, 16, false), 0);
        assert_int_equal(do_free(w, 0, false), 0);
        assert_int_equal(vmfs_freeq_step(&host.vol), 0);    /* sees that it is there; the journal still has it */
        assert_int_equal(vmfs_checkpoint(&host.vol, NULL), 0);
        freeq->owed_until_ms = round ? clock_now_ms() + 3600000 : 0;
        host.vol.groups->hungry = round == 2;
        assert_int_equal(vmfs_freeq_step(&host.vol), 0);
        assert_int_equal(vmfs_freeq_entries(&host.vol), round == 1);
        assert_int_equal(vmfs_freeq_drain(&host.vol, 20000), 0);        /* unmounting does not wait for it */
        assert_true(freeq->owed_until_ms <= clock_now_ms() + 10000);    /* however long the UNMAPs took */
        assert_int_equal(vmfs_freeq_entries(&host.vol), 0);
    }
    host_down(&host);
    space_check(&world.array, &world.model, false);
    free(w);
    world_down(&world);
}

/* Takes and lets go of some clusters of 'group', which are no neighbours. */
static void
queue_clusters(struct volume_host *host, const struct vmfs_group *group, unsigned count)
{
    struct vmfs_goal goal = { .physical = vmfs_group_first_cluster(&host->vol.super, group->number) + 40 };
    struct vmfs_tx *tx;
    for (; count; count--, goal.physical += 2) {
        uint64_t start;
        uint32_t got;
        assert_int_equal(vmfs_tx_begin(&host->vol, 32, &tx), 0);
        assert_int_equal(vmfs_alloc_clusters(tx, &goal, 1, false, &start, &got), 0);
        assert_int_equal(start, goal.physical);
        assert_int_equal(vmfs_free_clusters(tx, start, 1), 0);
        (void)vmfs_tx_commit(tx);
    }
}

struct slow_read {
    struct vmfs_volume *vol;
    unsigned side;
};

static void *
end_slow_read(void *arg)
{
    const struct slow_read *slow = arg;
    clock_sleep_ms(600);
    vmfs_reads_end(slow->vol, slow->side);
    return NULL;
}

/* Rounds that free nothing do not end a drain before its timeout. */
static void
test_drain_waits_for_a_slow_read(void **state)
{
    (void)state;
    struct world world;
    struct volume_host host;
    pthread_t thread;
    world_up(&world, false);
    host_up(&host, &world.array, 0, false);
    assert_int_equal(vmfs_freeq_step(&host.vol), 0);
    struct slow_read slow = { &host.vol, vmfs_reads_begin(&host.vol) };
    queue_clusters(&host, TAILQ_FIRST(&host.vol.groups->owned), 1);
    assert_int_equal(vmfs_freeq_drain(&host.vol, 10), -ETIMEDOUT);
    assert_int_equal(pthread_create(&thread, NULL, end_slow_read, &slow), 0);
    int err = vmfs_freeq_drain(&host.vol, 20000);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(err, 0);
    assert_int_equal(vmfs_freeq_entries(&host.vol), 0);
    host_down(&host);
    world_down(&world);
}

/* What is to be freed in a damaged group keeps nobody waiting, neither who unmounts nor what is queued behind it. */
static void
test_damaged_group_holds_nobody_up(void **state)
{
    (void)state;
    struct world world;
    struct volume_host host;
    world_up(&world, false);
    host_up(&host, &world.array, 0, false);
    struct vmfs_groups *groups = host.vol.groups;
    while (groups->owned_count < 2)
        assert_int_equal(vmfs_groups_gain(groups, false), 0);
    const struct vmfs_group *damaged = TAILQ_FIRST(&groups->owned), *whole = TAILQ_NEXT(damaged, link);
    uint8_t *image = world.array.ram->image;
    uint8_t *damage = image + (vmfs_group_block(&host.vol.super, damaged->number, VMFS_GROUP_BITMAP) << VMFS_BLOCK_SHIFT);
    const struct vmfs_disk_bitmap *bitmap =
        (const void *)(image + (vmfs_group_block(&host.vol.super, whole->number, VMFS_GROUP_BITMAP) << VMFS_BLOCK_SHIFT));
    queue_clusters(&host, damaged, 100);        /* more than a round looks at */
    queue_clusters(&host, whole, 1);
    host_down(&host);
    assert_true(bits_get(bitmap->bits, 40));
    *damage ^= 1;
    host_up(&host, &world.array, 0, false);
    alarm(60);
    assert_int_equal(vmfs_freeq_drain(&host.vol, 3600000), -ETIMEDOUT);
    alarm(0);
    assert_in_range(vmfs_freeq_entries(&host.vol), 100, 110);           /* with blocks of the queue itself */
    assert_int_equal(vmfs_checkpoint(&host.vol, NULL), 0);
    assert_false(bits_get(bitmap->bits, 40));
    *damage ^= 1;
    assert_int_equal(vmfs_freeq_drain(&host.vol, 20000), 0);
    host_down(&host);
    space_check(&world.array, &world.model, false);
    world_down(&world);
}

/* The clusters of a MiB of a file are in one MiB of the volume, at the same place in it, whatever the order of the writes. */
static void
test_one_mib_for_one_mib(void **state)
{
    (void)state;
    struct world world;
    struct volume_host host;
    world_up(&world, false);
    host_up(&host, &world.array, 0, false);
    uint32_t size = vmfs_mib_clusters(&world.array.super);
    uint64_t base[6][4] = { { 0 } }, seed = 5, seen[6][4][16] = { { { 0 } } };
    for (unsigned left = 6 * 4 * 16; left;) {
        unsigned file = (unsigned)(ram_random(&seed) % 6), mib = (unsigned)(ram_random(&seed) % 4);
        unsigned at = (unsigned)(ram_random(&seed) % 16);
        if (seen[file][mib][at])
            continue;
        struct vmfs_goal goal = { .inode = 100 + file, .logical = mib * size + at };
        struct vmfs_tx *tx;
        uint64_t start;
        uint32_t got;
        assert_int_equal(vmfs_tx_begin(&host.vol, 8, &tx), 0);
        assert_int_equal(vmfs_alloc_clusters(tx, &goal, 1, false, &start, &got), 0);
        (void)vmfs_tx_commit(tx);
        assert_int_equal(got, 1);
        assert_int_equal(start % size, at);
        if (base[file][mib])
            assert_int_equal(start - at, base[file][mib]);
        base[file][mib] = start - at;
        seen[file][mib][at] = 1;
        left--;
    }
    /* A long one stays in one piece over MiB borders. */
    struct vmfs_goal goal = { .inode = 200, .logical = 8 };
    struct vmfs_tx *tx;
    uint64_t start;
    uint32_t got;
    assert_int_equal(vmfs_tx_begin(&host.vol, 8, &tx), 0);
    assert_int_equal(vmfs_alloc_clusters(tx, &goal, 40, false, &start, &got), 0);
    (void)vmfs_tx_commit(tx);
    assert_int_equal(got, 40);
    assert_int_equal(start % size, 8);
    host_down(&host);
    world_down(&world);
}

/* Takes all that only who deletes may have: what data leaves alone, then the slot's reserve, until nothing is left. */
static void
take_reserve(struct workload *w)
{
    uint32_t all = 0;
    uint64_t before = 0, after = 1;
    assert_int_equal(vmfs_reserve_count(&w->host->vol, &before), 0);
    assert_true(before > 0);
    for (;;) {
        struct thing thing = { .kind = CLUSTERS };
        struct vmfs_tx *tx;
        assert_int_equal(vmfs_tx_begin(&w->host->vol, 32, &tx), 0);
        int err = vmfs_alloc_clusters(tx, NULL, 3, true, &thing.at, &thing.count);
        if (err) {
            assert_int_equal(err, -ENOSPC);
            vmfs_tx_abort(tx);
            break;
        }
        (void)vmfs_tx_commit(tx);
        note(w, &thing, true);
        w->things[w->count++] = thing;
        all += thing.count;
    }
    assert_int_equal(vmfs_reserve_count(&w->host->vol, &after), 0);
    assert_int_equal(after, 0);
    assert_true(all >= before);
}

/* What is promised is nobody else's, is not on the LUN, and keeps the group. */
static void
test_promises(void **state)
{
    (void)state;
    struct world world;
    struct volume_host host;
    struct vmfs_goal goal = { .inode = 100 };
    struct vmfs_tx *tx;
    uint64_t promised, start;
    uint32_t got, more;
    world_up(&world, false);
    host_up(&host, &world.array, 0, false);
    struct vmfs_groups *groups = host.vol.groups;
    assert_int_equal(vmfs_tx_begin(&host.vol, 8, &tx), 0);
    assert_int_equal(vmfs_alloc_clusters(tx, &goal, 1, false, &start, &got), 0);
    vmfs_tx_abort(tx);
    assert_int_equal(vmfs_tx_try(&host.vol, &tx), 0);
    uint64_t left = vmfs_groups_owned_free(groups);
    assert_int_equal(vmfs_alloc_promise(tx, &goal, 3, &promised, &got), 0);
    assert_int_equal(got, 3);
    assert_int_equal(vmfs_groups_owned_free(groups), left - 3);
    assert_true(vmfs_alloc_is_promised(tx, promised + 2, 1));
    assert_false(vmfs_alloc_is_promised(tx, promised + 3, 1));
    vmfs_tx_abort(tx);
    for (unsigned n = 0; n < 50; n++) {
        assert_int_equal(vmfs_tx_begin(&host.vol, 8, &tx), 0);
        assert_int_equal(vmfs_alloc_clusters(tx, n % 2 ? &goal : NULL, 20, false, &start, &more), 0);
        assert_true(start + more <= promised || start >= promised + got);
        vmfs_tx_abort(tx);
    }
    uint64_t number = vmfs_group_of_cluster(&host.vol.super, promised);
    vmfs_groups_wanted(&host.vol, vmfs_group_lock_address(&host.vol.super, number));
    assert_int_equal(vmfs_groups_give(groups), 0);
    assert_non_null(vmfs_group_if_owned(groups, number));
    assert_int_equal(vmfs_tx_begin(&host.vol, 8, &tx), 0);
    assert_int_equal(vmfs_alloc_promise(tx, &goal, 1, &start, &more), -EAGAIN);
    vmfs_alloc_unpromise(tx, promised, got);
    assert_int_equal(vmfs_groups_owned_free(groups), left);
    vmfs_tx_abort(tx);
    assert_int_equal(vmfs_groups_give(groups), 0);
    assert_null(vmfs_group_if_owned(groups, number));
    host_down(&host);
    space_check(&world.array, &world.model, false);
    world_down(&world);
}

/* Fills the volume until nothing more can be had, then deletes everything: that must always work. */
static void
test_full_volume(void **state)
{
    (void)state;
    struct world world;
    struct volume_host host;
    world_up(&world, false);
    host_up(&host, &world.array, 0, true);
    struct workload *w = calloc(1, sizeof *w);
    *w = (struct workload){ .host = &host, .model = &world.model, .seed = 7 };
    for (;;) {
        int err = do_alloc(w, CLUSTERS, 1 + (uint32_t)(ram_random(&w->seed) % 20), false);
        if (err == -ENOSPC) {
            err = vmfs_space_wait(&host.vol);
            if (err == -ENOSPC)
                break;
        }
        assert_int_equal(err, 0);
    }
    struct vmfs_space space;
    assert_int_equal(vmfs_groups_space(&host.vol, &space), 0);
    assert_in_range(space.clusters_free, 0, GROUPS_FLOOR_CLUSTERS);
    assert_int_equal(space.clusters_for_data, 0);
    /* Metadata can still be had. */
    for (unsigned n = 0; n < 20; n++)
        assert_int_equal(do_alloc(w, NODE, 1, false), 0);
    take_reserve(w);
    while (w->count) {
        int err = do_free(w, (unsigned)(ram_random(&w->seed) % w->count), false);
        if (err == -ENOSPC)
            err = vmfs_space_wait(&host.vol);
        assert_int_equal(err, 0);
    }
    assert_int_equal(vmfs_freeq_drain(&host.vol, 20000), 0);
    assert_int_equal(vmfs_groups_space(&host.vol, &space), 0);
    host_down(&host);
    space_check(&world.array, &world.model, false);
    free(w);
    world_down(&world);
}

/* A group that is given up may be in use again before its lock is given back: then it stays, and nobody waits. */
static void
test_giving_up_does_not_wait(void **state)
{
    (void)state;
    struct world world;
    struct volume_host host;
    struct vmfs_lock *locks[8];
    struct vmfs_group *group;
    unsigned count = 0;
    world_up(&world, false);
    host_up(&host, &world.array, 0, false);
    struct vmfs_groups *groups = host.vol.groups;
    while (groups->owned_count < ARRAY_SIZE(locks))
        assert_int_equal(vmfs_groups_gain(groups, false), 0);
    TAILQ_FOREACH(group, &groups->owned, link) {
        uint64_t address = vmfs_group_lock_address(&host.vol.super, group->number);
        assert_int_equal(vmfs_lock_get(&host.vol, address, &locks[count]), 0);
        assert_int_equal(vmfs_lock_begin(&host.vol, locks[count++], VMFS_LOCK_WRITE, 0), 0);
    }
    alarm(60);
    assert_int_equal(vmfs_groups_shed(groups), BOT_ELOCKED);
    alarm(0);
    assert_int_equal(groups->owned_count, ARRAY_SIZE(locks) - 1);
    while (count) {
        assert_int_equal(vmfs_lock_end(&host.vol, locks[--count], VMFS_LOCK_WRITE), 0);
        vmfs_lock_put(&host.vol, locks[count]);
    }
    assert_int_equal(vmfs_groups_shed(groups), 0);
    assert_true(groups->owned_count < ARRAY_SIZE(locks) - 1);
    host_down(&host);
    space_check(&world.array, &world.model, false);
    world_down(&world);
}

/* --- two hosts ------------------------------------------------------------------------------------------------------------- */

#define FILL_TRIES 30

struct racer {
    pthread_t thread;
    struct workload workload;
    int err;
    uint64_t fill;                  /* clusters that both can get together; 0: they do anything */
    _Atomic uint64_t *filled;       /* by both so far */
};

/* -ENOSPC is honest: but for the floors, the reserves and a few chunks all is in use. */
static bool
is_full(const struct racer *racer)
{
    return *racer->filled + 2 * (GROUPS_FLOOR_CLUSTERS + VMFS_RESERVE_CLUSTERS + 10) >= racer->fill;
}

/* Where others keep the processors busy, a host may not get in time what the other one gives up: then it asks again. */
static void *
race(void *arg)
{
    struct racer *racer = arg;
    struct workload *w = &racer->workload;
    for (unsigned n = 0, refused = 0; n < 1500 || racer->fill; n++) {
        int err = racer->fill ? do_alloc(w, CLUSTERS, 16, false) : do_something(w);
        if (racer->fill && err == 0)
            *racer->filled += w->things[w->count - 1].count;
        if (err == -ENOSPC) {
            err = vmfs_space_wait(&w->host->vol);
            if (err == -ENOSPC && racer->fill && (is_full(racer) || ++refused == FILL_TRIES))
                break;
            if (err == -ENOSPC && (racer->fill || ++refused < FILL_TRIES))
                err = 0;
        }
        if (err < 0) {
            racer->err = err;
            break;
        }
    }
    return NULL;
}

static void
run_race(struct world *world, struct volume_host *hosts, struct racer *racers, uint64_t fill)
{
    _Atomic uint64_t filled = 0;
    for (unsigned n = 0; n < 2; n++) {
        racers[n].workload.host = &hosts[n];
        racers[n].workload.seed = 11 + n;
        racers[n].fill = fill;
        racers[n].filled = &filled;
        assert_int_equal(pthread_create(&racers[n].thread, NULL, race, &racers[n]), 0);
    }
    for (unsigned n = 0; n < 2; n++)
        pthread_join(racers[n].thread, NULL);
    assert_true(!fill || is_full(&racers[0]));
    for (unsigned n = 0; n < 2; n++) {
        assert_int_equal(racers[n].err, 0);
        for (unsigned i = 0; i < racers[n].workload.count; i++) {
            racers[n].workload.model = &world->model;
            note(&racers[n].workload, &racers[n].workload.things[i], true);     /* fails if both have it */
        }
    }
}

static void
test_two_hosts(void **state)
{
    (void)state;
    struct world world;
    struct volume_host hosts[2];
    struct racer *racers = calloc(2, sizeof *racers);
    world_up(&world, false);
    host_up(&hosts[0], &world.array, 0, true);
    host_up(&hosts[1], &world.array, 1, true);
    run_race(&world, hosts, racers, 0);
    /* Each frees what the other one has: groups change hands. */
    for (unsigned n = 0; n < 2; n++)
        racers[n].workload.host = &hosts[!n];
    for (unsigned n = 0; n < 2; n++)
        while (racers[n].workload.count)
            assert_int_equal(do_free(&racers[n].workload, 0, false), 0);
    assert_int_equal(vmfs_freeq_drain(&hosts[0].vol, 20000), 0);
    assert_int_equal(vmfs_freeq_drain(&hosts[1].vol, 20000), 0);
    host_close(&hosts[0]);
    host_close(&hosts[1]);
    volume_host_down(&hosts[0]);
    volume_host_down(&hosts[1]);
    space_check(&world.array, &world.model, false);
    free(racers);
    world_down(&world);
}

static void
test_two_hosts_fill(void **state)
{
    (void)state;
    struct world world;
    struct volume_host hosts[2];
    struct racer *racers = calloc(2, sizeof *racers);
    world_up(&world, false);
    host_up(&hosts[0], &world.array, 0, true);
    host_up(&hosts[1], &world.array, 1, true);
    uint64_t before = space_free_clusters(&world.array);
    run_race(&world, hosts, racers, before);
    for (unsigned n = 0; n < 2; n++)
        while (racers[n].workload.count) {
            int err = do_free(&racers[n].workload, 0, false);
            if (err == -ENOSPC)
                err = vmfs_space_wait(&hosts[n].vol);
            assert_int_equal(err, 0);
        }
    assert_int_equal(vmfs_freeq_drain(&hosts[0].vol, 20000), 0);
    assert_int_equal(vmfs_freeq_drain(&hosts[1].vol, 20000), 0);
    host_close(&hosts[0]);
    host_close(&hosts[1]);
    volume_host_down(&hosts[0]);
    volume_host_down(&hosts[1]);
    space_check(&world.array, &world.model, false);
    free(racers);
    world_down(&world);
}

struct second_caller {
    struct vmfs_volume *vol;
    struct vmfs_space space;
    int error;
};

static void
count_space(void *arg)
{
    struct second_caller *second = arg;
    second->error = vmfs_groups_space(second->vol, &second->space);
}

/* A host that has read no group yet, on a volume that has some. */
static void
unscanned_host_up(struct world *world, struct volume_host *host)
{
    world_up(world, false);
    host_up(host, &world->array, 0, true);
    assert_int_equal(vmfs_space_wait(&host->vol), 0);
    host_down(host);
    host_up(host, &world->array, 1, false);
    host_close(host);       /* host_up() has scanned already */
    assert_int_equal(vmfs_groups_open(&host->vol), 0);
    assert_int_equal(vmfs_freeq_open(&host->vol, true), 0);
    assert_true(host->vol.groups->begun > 0);
}

/* An unreadable group fails statfs only during the first scan; then it counts as full. */
static void
test_space_with_an_unreadable_group(void **state)
{
    (void)state;
    struct world world;
    struct volume_host host;
    struct vmfs_space space;
    unscanned_host_up(&world, &host);
    world.array.ram->unreadable = vmfs_group_lock_address(&host.vol.super, 0);
    assert_int_equal(vmfs_groups_space(&host.vol, &space), BOT_EMEDIUM);
    assert_int_equal(vmfs_groups_space(&host.vol, &space), 0);
    assert_in_range(space.clusters_free, 1, space.clusters - (host.vol.super.group_clusters - 1));
    world.array.ram->unreadable = 0;
    host_down(&host);
    world_down(&world);
}

/* A statfs during the first one after mounting includes the group that the first is still reading. */
static void
test_space_during_the_first_scan(void **state)
{
    (void)state;
    struct world world;
    struct volume_host host;
    struct vmfs_space space;
    unscanned_host_up(&world, &host);
    struct second_caller second = { .vol = &host.vol, .error = 1 };
    world.array.ram->direct = true;
    ram_lun_call_at(world.array.ram, host.vol.groups->begun, count_space, &second);
    assert_int_equal(vmfs_groups_space(&host.vol, &space), 0);
    assert_int_equal(second.error, 0);
    assert_int_equal(second.space.clusters_free, space.clusters_free);
    host_down(&host);
    world_down(&world);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_space_with_an_unreadable_group),
        cmocka_unit_test(test_space_during_the_first_scan),
        cmocka_unit_test(test_random_against_model),
        cmocka_unit_test(test_quarantine),
        cmocka_unit_test(test_quarantine_of_what_was_lost),
        cmocka_unit_test(test_granules),
        cmocka_unit_test(test_array_rests),
        cmocka_unit_test(test_drain_waits_for_a_slow_read),
        cmocka_unit_test(test_damaged_group_holds_nobody_up),
        cmocka_unit_test(test_one_mib_for_one_mib),
        cmocka_unit_test(test_promises),
        cmocka_unit_test(test_full_volume),
        cmocka_unit_test(test_giving_up_does_not_wait),
        cmocka_unit_test(test_two_hosts),
        cmocka_unit_test(test_two_hosts_fill),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
