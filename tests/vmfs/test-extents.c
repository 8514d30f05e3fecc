/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Compiled twice: as it is, and as test-extents-small with nodes of a few entries, so that trees are deep. */
#include "tests/test.h"

#include "tests/vmfs/tree_model.h"
#include "vmfs/tree/extents.h"

#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static unsigned
tree_depth(const struct model_file *f)
{
    return le16toh(f->tree.inode->inode->root.level);
}

static unsigned
file_pieces(struct model_file *f)
{
    unsigned pieces = 0;

    for (uint64_t at = 0; at < MODEL_CLUSTERS;) {
        struct vmfs_extent extent;
        assert_int_equal(vmfs_extents_lookup(&f->tree, at, MODEL_CLUSTERS - at, &extent), 0);
        pieces += extent.physical != 0;
        at += extent.length;
    }
    return pieces;
}

static void
file_destroy(struct model *m, struct model_file *f)
{
    while (!model_punch(m, f, 0, MODEL_CLUSTERS))
        ;
    assert_int_equal(tree_depth(f), 0);
    assert_int_equal(f->tree.inode->inode->root.count, 0);
    assert_int_equal(f->tree.inode->inode->clusters, 0);
    fake_inode_free(&f->tree);
    f->used = false;
}

static void
a_hole_is_as_long_as_it_is(void **state)
{
    struct model *m = model_new(1, 0);
    struct model_file *f = model_file_new(m);
    struct vmfs_extent extent;

    (void)state;
    assert_int_equal(vmfs_extents_lookup(&f->tree, 5, UINT64_MAX, &extent), 0);
    assert_true(extent.physical == 0 && extent.logical == 5 && extent.length == UINT64_MAX - 5);
    for (uint32_t c = 0; c < MODEL_CLUSTERS; c += 8)
        assert_true(model_allocate(m, f, c, 1));
    for (uint32_t c = 0; c + 8 < MODEL_CLUSTERS; c += 8) {
        assert_int_equal(vmfs_extents_lookup(&f->tree, c + 3, 100, &extent), 0);
        assert_true(extent.physical == 0 && extent.length == 5);
        assert_int_equal(vmfs_extents_lookup(&f->tree, c + 3, 2, &extent), 0);
        assert_true(extent.physical == 0 && extent.length == 2);
    }
    assert_int_equal(vmfs_extents_lookup(&f->tree, MODEL_CLUSTERS, 77, &extent), 0);
    assert_true(extent.physical == 0 && extent.length == 77);
    assert_true(tree_depth(f) > 0);
    model_check(m);
    file_destroy(m, f);
    model_free(m);
}

/* What belongs together is one extent, in whatever order it was written. */
static void
neighbours_become_one(void **state)
{
    struct model *m = model_new(2, 0);
    struct model_file *f = model_file_new(m);

    (void)state;
    assert_true(model_allocate(m, f, 0, 64));
    for (uint32_t i = 0; i < 64 * MODEL_UNITS_PER; i++)
        assert_true(model_write(m, f, i * 77 % (64 * MODEL_UNITS_PER), 1));
    model_compare(m, f);
    model_check(m);
    /* extents in two leaves are not joined */
    assert_true(file_pieces(f) <= 1 + 64 / 2);
    file_destroy(m, f);
    model_free(m);
}

static void
full_leaves_when_written_in_order(void **state)
{
    struct model *m = model_new(3, 0);
    struct model_file *f = model_file_new(m);

    (void)state;
    for (uint32_t c = 0; c < MODEL_CLUSTERS; c++)    /* masks differ, so each stays an extent */
        assert_true(model_write(m, f, c * MODEL_UNITS_PER + c % 2, 1));
    model_check(m);
    uint64_t leaves = MODEL_CLUSTERS / (VMFS_LIMIT_EXTENTS - 1) + 1;
    assert_true(fake_nodes_used(m->vol) <= leaves + leaves / (VMFS_LIMIT_BRANCHES - 2) + VMFS_DEPTH_MAX);
    file_destroy(m, f);
    model_free(m);
}

static void
wrong_calls_are_refused(void **state)
{
    struct model *m = model_new(4, 0);
    struct model_file *f = model_file_new(m);
    struct vmfs_extent extent = { .logical = 9, .length = 4, .physical = 0x50000, .mask = 0 };

    (void)state;
    assert_true(model_allocate(m, f, 10, 2));
    uint64_t sum = fake_sum(m->vol);
    model_begin(m);
    assert_int_equal(vmfs_extents_insert(m->tx, &f->tree, &extent), -EEXIST);
    extent.logical = 11;
    assert_int_equal(vmfs_extents_insert(m->tx, &f->tree, &extent), -EEXIST);
    extent.logical = UINT64_MAX - 1;
    assert_int_equal(vmfs_extents_insert(m->tx, &f->tree, &extent), -EFBIG);
    assert_int_equal(vmfs_extents_replace(m->tx, &f->tree, &extent), -EFBIG);
    assert_int_equal(vmfs_extents_written(m->tx, &f->tree, 9, 1, 1), -EINVAL);
    assert_int_equal(vmfs_extents_written(m->tx, &f->tree, 11, 2, 1), -EINVAL);
    assert_int_equal(vmfs_extents_clear(m->tx, &f->tree, 12, 1), -EINVAL);
    vmfs_tx_abort(m->tx);
    assert_int_equal(fake_sum(m->vol), sum);
    file_destroy(m, f);
    model_free(m);
}

/* One replace over many extents, several leaves and holes. */
static void
replace_takes_everything_in_its_way(void **state)
{
    struct model *m = model_new(5, 0);
    struct model_file *f = model_file_new(m);

    (void)state;
    for (uint32_t c = 100; c < 164; c += 2)
        assert_true(model_write(m, f, c * MODEL_UNITS_PER + 1, 1));
    model_begin(m);
    struct vmfs_goal goal = { 0 };
    struct vmfs_extent extent = { .logical = 101, .length = 60, .mask = 0 };
    uint32_t got;
    assert_int_equal(vmfs_alloc_clusters(m->tx, &goal, 60, false, &extent.physical, &got), 0);
    assert_int_equal(got, 60);
    int ret = vmfs_extents_replace(m->tx, &f->tree, &extent);
    assert_true(model_end(m, ret));
    memset(&f->unit[101 * MODEL_UNITS_PER], 0, 60 * MODEL_UNITS_PER * sizeof(f->unit[0]));
    model_compare(m, f);
    model_check(m);
    assert_int_equal(fake_clusters_used(m->vol), 60 + 2);
    file_destroy(m, f);
    model_free(m);
}

static void
random_step(struct model *m, struct model_file *f)
{
    uint32_t cluster = fake_random(m->vol, MODEL_CLUSTERS), to = MODEL_CLUSTERS - cluster;
    uint32_t length = 1 + fake_random(m->vol, to < 24 ? to : 24);
    uint32_t unit = cluster * MODEL_UNITS_PER + fake_random(m->vol, MODEL_UNITS_PER);

    switch (fake_random(m->vol, 16)) {
    case 0:
        (void)model_punch(m, f, cluster, fake_random(m->vol, 20) ? cluster + length : MODEL_CLUSTERS);
        break;
    case 1:
    case 2:
        (void)model_clear(m, f, cluster, 1 + fake_random(m->vol, 15));
        break;
    case 3:
    case 4:
        (void)model_allocate(m, f, cluster, length);
        break;
    case 5:
        (void)model_write(m, f, cluster * MODEL_UNITS_PER, length * MODEL_UNITS_PER);
        break;
    default:
        length = 1 + fake_random(m->vol, 10);
        (void)model_write(m, f, unit, unit + length <= MODEL_UNITS ? length : 1);
        break;
    }
}

/* Random changes, one in twelve of which fails or is aborted. */
static void
random_steps(void **state)
{
    const char *wish = getenv("VMFS_TEST_STEPS");
    unsigned steps = wish ? (unsigned)strtoul(wish, NULL, 0) : 8000, deepest = 0;

    (void)state;
    for (uint64_t seed = 10; seed < 14; seed++) {
        struct model *m = model_new(seed, 8);
        struct model_file *f[2] = { model_file_new(m), model_file_new(m) };
        for (unsigned i = 0; i < steps; i++) {
            random_step(m, f[i % 2]);
            deepest = tree_depth(f[i % 2]) > deepest ? tree_depth(f[i % 2]) : deepest;
            if (i % 256 == 0) {
                model_compare(m, f[0]);
                model_compare(m, f[1]);
                model_check(m);
            }
        }
        assert_true(m->failures > steps / 200);
        print_message("# seed %lu: depth %u, at most %u blocks a transaction, %lu failures met\n", (unsigned long)seed,
                      deepest, m->blocks_max, (unsigned long)m->failures);
        file_destroy(m, f[0]);
        file_destroy(m, f[1]);
        model_free(m);
    }
#ifdef VMFS_LIMITS
    assert_true(deepest >= 4);
#else
    assert_true(deepest >= 2);
#endif
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_hole_is_as_long_as_it_is),
        cmocka_unit_test(neighbours_become_one),
        cmocka_unit_test(full_leaves_when_written_in_order),
        cmocka_unit_test(wrong_calls_are_refused),
        cmocka_unit_test(replace_takes_everything_in_its_way),
        cmocka_unit_test(random_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
