/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Freeing, adoption and the placing of a journal, cut off at any write of the LUN, with what was not flushed lost or torn.
 * Each time another host recovers, works off the queues and leaves; then what is in use must be exactly what it should be.
 *
 * BOTELLA_CUTS: how many cuts of each recording are tried (else 60).
 */
#include "tests/test.h"
#include "tests/vmfs/space_check.h"

#include "base/scope.h"
#include "lock/slot.h"
#include "vmfs/space/freeq_private.h"
#include "vmfs/format/geometry.h"
#include "vmfs/space/group.h"

#include <stdlib.h>
#include <string.h>

#define SIZE     (256ull << 20)
#define JOURNAL  (1ull << 20)
#define THINGS   220
#define DRAIN_MS 60000u     /* against hanging; the machine may be busy */

struct thing {
    unsigned kind;
    uint64_t at;
    uint32_t count;
};

struct world {
    struct volume_array array;
    struct space_model model;
    struct ram_lun *log;            /* what was recorded ... */
    struct ram_lun *work;           /* ... over this: an image of before */
    uint8_t *before;
};

static uint64_t placed_offset;      /* by vmfs_journal_place(); the fixture's own journals lie across groups */

/* --- hosts ----------------------------------------------------------------------------------------------------------------- */

static int
adopt(void *arg, struct volume_host *host, unsigned slot, const struct lock_slot_info *info)
{
    struct lock_host dead = { .slot = (uint16_t)slot, .generation = info->generation };
    (void)arg;
    int err = info->journal_offset != placed_offset ? 0
        : vmfs_journal_place_finish(&host->vol, dead, info->journal_offset, info->journal_bytes);
    return err ? err : vmfs_freeq_adopt(&host->vol, slot, info->generation);
}

static void
host_up(struct volume_host *host, struct volume_array *array, unsigned number)
{
    memset(host, 0, sizeof *host);
    host->options.no_background = true;
    array->ram->lun.info.unmap_granule_bytes = 4 << array->super.cluster_shift;
    volume_host_up(host, array, number);
    host->replayed = adopt;
    assert_int_equal(vmfs_groups_open(&host->vol), 0);
    assert_int_equal(vmfs_freeq_open(&host->vol, true), 0);
    host->vol.freeq->batch_clusters = 5;            /* longer runs go in pieces */
    assert_int_equal(vmfs_freeq_step(&host->vol), 0);
}

static void
host_close(struct volume_host *host)
{
    vmfs_freeq_close(&host->vol);
    vmfs_groups_close(&host->vol);
}

static void
host_crash(struct volume_host *host)
{
    vmfs_volume_fail(&host->vol, BOT_EFENCED);
    host_close(host);
    volume_host_crash(host);
}

/* --- recording and cutting --------------------------------------------------------------------------------------------------- */

static void
record(struct world *w)
{
    w->work = ram_lun_copy(w->array.ram);
    w->before = ram_lun_copy_image(w->array.ram);
    ram_lun_record(w->array.ram, true);
}

/* Calls 'look' on what cuts all over the recording leave. */
static void
cut_all_over(struct world *w, void (*look)(struct world *w, struct volume_array *array))
{
    const char *wish = getenv("BOTELLA_CUTS");
    size_t cuts = wish ? strtoul(wish, NULL, 0) : 60;
    w->log = ram_lun_take_log(w->array.ram);
    size_t stride = MAX_OF(w->log->log_count / cuts, (size_t)1);
    for (size_t cut = 0; cut <= w->log->log_count; cut += stride) {
        struct volume_array array;
        ram_lun_cut(w->log, cut, cut + 1, cut / stride % 4 == 0, w->work->image);
        volume_array_on(&array, w->work, &w->array);
        ram_lun_record(w->work, true);
        look(w, &array);
        fake_lockspace_detach(&w->work->lun);
        struct ram_lun *after = ram_lun_take_log(w->work);
        ram_lun_undo(w->work, after, after->log_count, w->before);
        ram_lun_undo(w->work, w->log, cut + 1, w->before);
        ram_lun_free(after);
    }
}

static void
world_up(struct world *w)
{
    memset(w, 0, sizeof *w);
    volume_array_up(&w->array, SIZE, JOURNAL, true);
    space_model_init(&w->model, &w->array.super);
    space_reserve_journals(&w->array, &w->model);
}

static void
world_down(struct world *w)
{
    ram_lun_free_image(w->work, w->before);
    ram_lun_free(w->work);
    ram_lun_free(w->log);
    space_model_free(&w->model);
    volume_array_down(&w->array);
}

/* --- what is done ------------------------------------------------------------------------------------------------------------ */

static void
alloc_things(struct volume_host *host, struct space_model *model, uint64_t seed, struct thing *things)
{
    for (unsigned n = 0; n < THINGS; n++) {
        struct thing *thing = &things[n];
        struct vmfs_goal goal = { .inode = 50 + ram_random(&seed) % 3, .logical = ram_random(&seed) % 2000 };
        struct vmfs_tx *tx;
        *thing = (struct thing){ .kind = ram_random(&seed) % 4, .count = 1 };
        if (n % 16 == 0)
            assert_int_equal(vmfs_freeq_step(&host->vol), 0);   /* there is no thread that gets more groups */
        assert_int_equal(vmfs_tx_begin(&host->vol, 32, &tx), 0);
        if (thing->kind == 0) {
            assert_int_equal(vmfs_alloc_node(tx, 0, &thing->at), 0);
            space_model_node(model, thing->at, true);
        } else if (thing->kind == 1) {
            assert_int_equal(vmfs_alloc_inode(tx, 0, &thing->at), 0);
            space_model_inode(model, thing->at, true);
        } else {
            assert_int_equal(vmfs_alloc_clusters(tx, &goal, 8, false, &thing->at, &thing->count), 0);
            space_model_clusters(model, thing->at, thing->count, true);
        }
        (void)vmfs_tx_commit(tx);
    }
}

/* Frees all but every eighth. */
static void
free_things(struct volume_host *host, struct space_model *model, const struct thing *things)
{
    for (unsigned n = 0; n < THINGS; n++) {
        struct vmfs_tx *tx;
        if (n % 8 == 0)
            continue;
        assert_int_equal(vmfs_tx_begin(&host->vol, 32, &tx), 0);
        if (things[n].kind == 0) {
            assert_int_equal(vmfs_free_node(tx, things[n].at), 0);
            space_model_node(model, things[n].at, false);
        } else if (things[n].kind == 1) {
            assert_int_equal(vmfs_free_inode(tx, things[n].at), 0);
            space_model_inode(model, things[n].at, false);
        } else {
            assert_int_equal(vmfs_free_clusters(tx, things[n].at, things[n].count), 0);
            space_model_clusters(model, things[n].at, things[n].count, false);
        }
        (void)vmfs_tx_commit(tx);
    }
}

/* A third host clears up: recovers 'first', then 'second' (slots; they may be free, or its own now), frees everything, leaves. */
static void
clear_up(struct volume_array *array, unsigned first, unsigned second)
{
    struct volume_host host;
    host_up(&host, array, 9);
    unsigned self = lockspace_self(host.ls).slot;
    assert_int_equal(self == first ? 0 : fake_lockspace_recover(host.ls, first), 0);
    assert_int_equal(self == second ? 0 : fake_lockspace_recover(host.ls, second), 0);
    assert_int_equal(vmfs_freeq_drain(&host.vol, DRAIN_MS), 0);
    assert_int_equal(vmfs_freeq_entries(&host.vol), 0);
    host_close(&host);
    volume_host_down(&host);
}

/* --- working off the queue ----------------------------------------------------------------------------------------------------- */

static void
look_after_drain(struct world *w, struct volume_array *array)
{
    struct volume_host host;
    host_up(&host, array, 0);           /* the same host: replays its own journal */
    assert_int_equal(vmfs_freeq_drain(&host.vol, DRAIN_MS), 0);
    host_close(&host);
    volume_host_down(&host);
    space_check(array, &w->model, false);
}

static void
test_queue_cut_anywhere(void **state)
{
    (void)state;
    struct world w;
    struct volume_host host;
    struct thing *things = calloc(THINGS, sizeof *things);
    world_up(&w);
    host_up(&host, &w.array, 0);
    alloc_things(&host, &w.model, 21, things);
    free_things(&host, &w.model, things);
    assert_int_equal(vmfs_sync(&host.vol, 0), 0);
    record(&w);
    assert_int_equal(vmfs_freeq_drain(&host.vol, DRAIN_MS), 0);
    assert_int_equal(vmfs_checkpoint(&host.vol, NULL), 0);
    cut_all_over(&w, look_after_drain);
    host_crash(&host);
    free(things);
    world_down(&w);
}

/* --- adoption ------------------------------------------------------------------------------------------------------------------ */

static void
look_after_adoption(struct world *w, struct volume_array *array)
{
    clear_up(array, 1, 0);              /* the recoverer that died first: its journal speaks of the other slot, too */
    space_check(array, &w->model, false);
}

static void
test_adoption_cut_anywhere(void **state)
{
    (void)state;
    struct world w;
    struct volume_host dead, by;
    struct thing *things = calloc(THINGS, sizeof *things);
    world_up(&w);
    host_up(&dead, &w.array, 0);
    host_up(&by, &w.array, 1);
    alloc_things(&by, &w.model, 33, things);
    free_things(&by, &w.model, things);
    alloc_things(&dead, &w.model, 34, things);
    free_things(&dead, &w.model, things);
    assert_int_equal(vmfs_freeq_step(&dead.vol), 0);        /* fills its reserve */
    assert_int_equal(vmfs_sync(&dead.vol, 0), 0);
    assert_int_equal(vmfs_sync(&by.vol, 0), 0);
    host_crash(&dead);
    record(&w);
    assert_int_equal(fake_lockspace_recover(by.ls, 0), 0);
    assert_int_equal(vmfs_freeq_drain(&by.vol, DRAIN_MS), 0);
    assert_int_equal(vmfs_checkpoint(&by.vol, NULL), 0);
    cut_all_over(&w, look_after_adoption);
    host_crash(&by);
    free(things);
    world_down(&w);
}

/* --- placing a journal ----------------------------------------------------------------------------------------------------------- */

static void
look_after_placing(struct world *w, struct volume_array *array)
{
    struct slot_state slot;
    struct space_model model;
    assert_int_equal(slot_state_decode(array->ram->image + VMFS_STATE_OFFSET, 0, array->super.volume_key, &slot), 0);
    space_model_copy(&model, &w->model);
    if (slot.journal_offset == placed_offset)
        space_model_clusters(&model, placed_offset >> array->super.cluster_shift,
                             (uint32_t)(array->super.journal_bytes >> array->super.cluster_shift), true);
    clear_up(array, 0, 0);
    space_check(array, &model, false);
    space_model_free(&model);
}

static void
test_placing_cut_anywhere(void **state)
{
    (void)state;
    struct world w;
    struct volume_host host;
    world_up(&w);
    host_up(&host, &w.array, 0);
    host_close(&host);
    assert_int_equal(vmfs_locks_release_all(&host.vol), 0);
    assert_int_equal(vmfs_checkpoint(&host.vol, NULL), 0);
    record(&w);
    assert_int_equal(vmfs_journal_place(&host.vol, &placed_offset), 0);
    assert_int_equal(placed_offset % VMFS_MIB, 0);
    cut_all_over(&w, look_after_placing);
    volume_host_crash(&host);
    world_down(&w);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_queue_cut_anywhere),
        cmocka_unit_test(test_adoption_cut_anywhere),
        cmocka_unit_test(test_placing_cut_anywhere),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
