/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Compiled twice: as it is, and as test-snap-small with nodes, lists and tables of a few entries. */
#include "tests/test.h"

#include "tests/vmfs/tree_model.h"
#include "vmfs/format/limits.h"

#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void
model_end_all(struct model *m)
{
    for (unsigned i = 0; i < MODEL_FILES; i++)
        if (m->file[i].used && !m->file[i].unlinked)
            model_unlink(m, &m->file[i]);
    model_free(m);
}

static void
names_and_order(void **state)
{
    struct model *m = model_new(1, 0);
    struct model_file *f = model_file_new(m);
    struct vmfs_disk_snapshot disk;
    char name[80];
    uint32_t epoch, last = 0;

    (void)state;
    memset(name, 'x', sizeof(name));
    model_begin(m);
    name[63] = '\0';
    assert_int_equal(vmfs_snap_take(m->tx, &f->tree, name, 5, &epoch), 0);
    assert_int_equal(epoch, 1);
    assert_int_equal(vmfs_snap_take(m->tx, &f->tree, name, 5, &epoch), -EEXIST);
    assert_int_equal(vmfs_snap_take(m->tx, &f->tree, "", 5, &epoch), -EINVAL);
    assert_int_equal(vmfs_snap_take(m->tx, &f->tree, "a/b", 5, &epoch), -EINVAL);
    name[63] = 'x';
    name[64] = '\0';
    assert_int_equal(vmfs_snap_take(m->tx, &f->tree, name, 5, &epoch), -EINVAL);
    assert_true(model_end(m, 0));
    for (unsigned i = 0; i < 60; i++) {
        sprintf(name, "s%u", i);
        model_begin(m);
        assert_true(model_end(m, vmfs_snap_take(m->tx, &f->tree, name, i, &epoch)));
    }
    for (unsigned i = 0; i < 61; i++) {
        assert_int_equal(vmfs_snap_nth(&f->tree, i, &disk), 0);
        assert_true(le32toh(disk.epoch) > last);
        last = le32toh(disk.epoch);
    }
    assert_int_equal(vmfs_snap_nth(&f->tree, 61, &disk), -ENOENT);
    assert_int_equal(vmfs_snap_find(&f->tree, "s7", 0, &disk), 0);
    assert_int_equal(le64toh(disk.created_ns), 7);
    assert_int_equal(vmfs_snap_find(&f->tree, NULL, le32toh(disk.epoch), &disk), 0);
    assert_string_equal((char *)disk.name, "s7");
    /* a deleted one is gone at once, and its name free */
    model_begin(m);
    assert_int_equal(vmfs_snap_delete(m->tx, &f->tree, le32toh(disk.epoch)), 0);
    assert_int_equal(vmfs_snap_delete(m->tx, &f->tree, le32toh(disk.epoch)), -ENOENT);
    assert_int_equal(vmfs_snap_delete(m->tx, &f->tree, 1000), -ENOENT);
    assert_int_equal(vmfs_snap_find(&f->tree, "s7", 0, &disk), -ENOENT);
    assert_int_equal(vmfs_snap_take(m->tx, &f->tree, "s7", 99, &epoch), 0);
    assert_true(model_end(m, 0));
    model_check(m);
    for (unsigned i = 0; vmfs_snap_nth(&f->tree, 0, &disk) == 0; i++) {
        model_begin(m);
        assert_true(model_end(m, vmfs_snap_delete(m->tx, &f->tree, le32toh(disk.epoch))));
        if (i % 3 == 0)
            (void)model_reap(m, f);
        model_check(m);
    }
    model_end_all(m);
}

/* Taking and marking is the same work however large the file is; a snapshot costs nothing until something changes. */
static void
taking_is_constant_work(void **state)
{
    struct model *m = model_new(2, 0);
    struct model_file *f = model_file_new(m);

    (void)state;
    for (uint32_t c = 0; c < MODEL_CLUSTERS; c++)
        assert_true(model_write(m, f, c * MODEL_UNITS_PER + c % 3, 1));
    uint64_t nodes = fake_nodes_used(m->vol), clusters = fake_clusters_used(m->vol), gets = fake_gets(m->vol);
    assert_true(model_take(m, f));
    assert_true(fake_tx_blocks(m->vol) <= 2);
    assert_true(fake_gets(m->vol) - gets <= 2);
    assert_int_equal(fake_nodes_used(m->vol), nodes + 1);
    assert_int_equal(fake_clusters_used(m->vol), clusters);
    assert_true(model_write(m, f, 0, 1));
    assert_int_equal(fake_clusters_used(m->vol), clusters + 1);
    model_diff(m, f, &f->snapshot[0], NULL);
    assert_true(model_delete(m, f, &f->snapshot[0]));
    while (model_reap(m, f))
        ;
    assert_int_equal(fake_clusters_used(m->vol), clusters);
    /* nothing is shared any more: written in place again */
    for (uint32_t c = 0; c < MODEL_CLUSTERS; c++)
        assert_true(model_write(m, f, c * MODEL_UNITS_PER, 1));
    assert_int_equal(fake_clusters_used(m->vol), clusters);
    model_compare(m, f);
    model_check(m);
    model_end_all(m);
}

/* A clone's end does not walk what it has from its origin. */
static void
a_clone_goes_without_looking_at_its_origin(void **state)
{
    struct model *m = model_new(3, 0);
    struct model_file *f = model_file_new(m);

    (void)state;
    for (uint32_t c = 0; c < MODEL_CLUSTERS; c++)
        assert_true(model_write(m, f, c * MODEL_UNITS_PER + c % 3, 1));
    assert_true(model_take(m, f));
    struct model_file *clone = model_clone(m, f, &f->snapshot[0]);
    assert_non_null(clone);
    assert_int_equal(clone->tree.inode->inode->clusters, 0);
    model_compare(m, clone);
    assert_true(model_write(m, clone, 100, 9));
    model_compare(m, clone);
    model_compare(m, f);
    model_check(m);
    uint64_t gets = fake_gets(m->vol), left = UINT64_MAX;
    while (left > 0) {
        model_begin(m);
        assert_true(model_end(m, vmfs_extents_punch(m->tx, &clone->tree, 0, left, &left)));
    }
    assert_true(fake_gets(m->vol) - gets < 150);     /* to look at all would be thousands in small nodes */
    memset(clone->unit, 0, sizeof(clone->unit));
    model_unlink(m, clone);
    model_check(m);
    model_compare(m, f);
    model_end_all(m);
}

/* The origin is deleted before its clones: it stays, hidden, with just what they need. */
static void
clones_outlive_their_origin(void **state)
{
    struct model *m = model_new(4, 0);
    struct model_file *f = model_file_new(m);

    (void)state;
    assert_true(model_write(m, f, 0, 400));
    assert_true(model_take(m, f));
    assert_true(model_write(m, f, 200, 400));
    assert_true(model_take(m, f));
    assert_true(model_write(m, f, 300, 20));
    struct model_file *one = model_clone(m, f, &f->snapshot[0]);
    assert_non_null(one);
    assert_true(model_write(m, one, 8, 4));
    assert_true(model_take(m, one));
    struct model_file *two = model_clone(m, one, &one->snapshot[0]);    /* a clone of a clone */
    assert_non_null(two);
    assert_true(model_write(m, two, 12, 4));
    model_unlink(m, f);
    assert_true(f->used);
    model_compare(m, one);
    model_compare(m, two);
    model_check(m);
    assert_int_equal(fake_clusters_used(m->vol), 100 + 1 + 1);
    model_unlink(m, one);
    assert_true(f->used && one->used);
    model_compare(m, two);
    model_check(m);
    model_unlink(m, two);
    assert_false(f->used || one->used || two->used);
    model_end_all(m);
}

/* Maps 'cluster' to the place of 'physical', or where that is free. */
static uint64_t
map_at(struct model *m, struct model_file *f, uint64_t cluster, uint64_t physical)
{
    struct vmfs_extent extent = { .logical = cluster, .length = 1 };
    struct vmfs_goal goal = { .physical = physical };
    uint32_t got;

    model_begin(m);
    assert_int_equal(vmfs_alloc_clusters(m->tx, &goal, 1, false, &extent.physical, &got), 0);
    assert_true(model_end(m, vmfs_extents_insert(m->tx, &f->tree, &extent)));
    return extent.physical;
}

/* Clusters that lie side by side but were born at different times part again on the dead lists. */
static void
births_are_kept_apart(void **state)
{
    struct model *m = model_new(7, 0);
    struct model_file *f = model_file_new(m);

    (void)state;
    uint64_t first = map_at(m, f, 1, 0);
    assert_int_equal(map_at(m, f, 10, first + 2), first + 2);
    assert_true(model_take(m, f));
    assert_int_equal(map_at(m, f, 2, first + 1), first + 1);    /* between two that are older */
    assert_true(model_take(m, f));
    for (uint32_t c = 1; c < 11; c += c == 1 ? 1 : 8)           /* let go of in the order of their places */
        assert_true(model_write(m, f, c * MODEL_UNITS_PER, 4));
    assert_int_equal(fake_clusters_used(m->vol), 6);
    assert_true(model_delete(m, f, &f->snapshot[1]));
    while (model_reap(m, f))
        ;
    assert_int_equal(fake_clusters_used(m->vol), 5);
    assert_false(fake_cluster_used(m->vol, first + 1));
    assert_true(fake_cluster_used(m->vol, first) && fake_cluster_used(m->vol, first + 2));
    model_compare(m, f);
    model_check(m);
    model_end_all(m);
}

/* Leaves that are gone in the newer tree, beside leaves that both have; and the other way round. */
static void
differences_of_whole_leaves(void **state)
{
    struct model *m = model_new(8, 0);
    struct model_file *f = model_file_new(m);

    (void)state;
    for (uint32_t c = 0; c < MODEL_CLUSTERS; c++)
        assert_true(model_write(m, f, c * MODEL_UNITS_PER + c % 3, 1));
    assert_true(model_take(m, f));
    for (uint32_t c = 0; c < MODEL_CLUSTERS; c += 128) {
        uint64_t at = 0, length = 0;
        struct vmfs_disk_snapshot disk;
        assert_true(model_punch(m, f, c + 3, c + 97));
        model_diff(m, f, &f->snapshot[0], NULL);
        assert_int_equal(vmfs_snap_nth(&f->tree, 0, &disk), 0);
        assert_int_equal(vmfs_snap_diff(&f->tree, &disk, NULL, c, &at, &length), 0);
        assert_int_equal(at, c + 3);
        assert_int_equal(length, 94);
    }
    assert_true(model_take(m, f));
    model_diff(m, f, &f->snapshot[0], &f->snapshot[1]);
    for (uint32_t c = 0; c < MODEL_CLUSTERS; c++)
        assert_true(model_write(m, f, c * MODEL_UNITS_PER + c % 3, 1));
    model_diff(m, f, &f->snapshot[0], NULL);
    model_diff(m, f, &f->snapshot[1], NULL);
    model_check(m);
    model_end_all(m);
}

/* What a snapshot has cannot be said to be written. */
static void
shared_is_not_written(void **state)
{
    struct model *m = model_new(9, 0);
    struct model_file *f = model_file_new(m);
    struct vmfs_extent extent;

    (void)state;
    assert_true(model_allocate(m, f, 0, 4));
    assert_true(model_take(m, f));
    assert_int_equal(vmfs_extents_lookup(&f->tree, 1, 1, &extent), 0);
    assert_true(extent.physical && !extent.in_place);
    model_begin(m);
    assert_int_equal(vmfs_extents_written(m->tx, &f->tree, 1, 1, 1), -EINVAL);
    vmfs_tx_abort(m->tx);
    assert_true(model_clear(m, f, 1, 1));       /* but cleared */
    model_end_all(m);
}

static struct model_snapshot *
random_snapshot(struct model *m, struct model_file *f)
{
    return &f->snapshot[fake_random(m->vol, MODEL_SNAPSHOTS)];
}

static struct model_file *
random_file(struct model *m)
{
    struct model_file *f = &m->file[fake_random(m->vol, MODEL_FILES)];

    return f->used && !f->unlinked ? f : NULL;
}

static void
random_snapshot_step(struct model *m, struct model_file *f)
{
    struct model_snapshot *s = random_snapshot(m, f), *t = random_snapshot(m, f);

    switch (fake_random(m->vol, 12)) {
    case 0:
    case 1:
        (void)model_take(m, f);
        break;
    case 2:
    case 3:
        (void)model_delete(m, f, s);
        break;
    case 4:
        if (fake_random(m->vol, 3) == 0)
            (void)model_clone(m, f, s);
        break;
    case 5:
        if (fake_random(m->vol, 12) == 0)
            model_unlink(m, f);
        break;
    case 6:
        if (s->epoch && !s->deleted)
            model_diff(m, f, s, NULL);
        if (s->epoch && !s->deleted && t->epoch && !t->deleted && s->epoch != t->epoch)
            model_diff(m, f, s->epoch < t->epoch ? s : t, s->epoch < t->epoch ? t : s);
        break;
    default:
        (void)model_reap(m, f);
        break;
    }
}

static void
random_step(struct model *m)
{
    struct model_file *f = random_file(m);

    if (!f) {
        if (fake_random(m->vol, 40) == 0)
            (void)model_file_new(m);
        return;
    }
    uint32_t cluster = fake_random(m->vol, MODEL_CLUSTERS), to = MODEL_CLUSTERS - cluster;
    uint32_t length = 1 + fake_random(m->vol, to < 24 ? to : 24);
    uint32_t unit = cluster * MODEL_UNITS_PER + fake_random(m->vol, MODEL_UNITS_PER);
    uint32_t count = 1 + fake_random(m->vol, 10);
    switch (fake_random(m->vol, 16)) {
    case 0:
        (void)model_punch(m, f, cluster, fake_random(m->vol, 20) ? cluster + length : MODEL_CLUSTERS);
        break;
    case 1:
        (void)model_clear(m, f, cluster, 1 + fake_random(m->vol, 15));
        break;
    case 2:
        (void)model_allocate(m, f, cluster, length);
        break;
    case 3:
    case 4:
        (void)model_write(m, f, cluster * MODEL_UNITS_PER, length * MODEL_UNITS_PER);
        break;
    case 5:
    case 6:
    case 7:
        random_snapshot_step(m, f);
        break;
    default:
        (void)model_write(m, f, unit, unit + count <= MODEL_UNITS ? count : 1);
        break;
    }
}

static bool
one_change(struct model *m, struct model_file *f, unsigned i)
{
    uint32_t cluster = i * 37 % (MODEL_CLUSTERS - 40);

    switch (i % 8) {
    case 0: return model_take(m, f);
    case 1: return model_write(m, f, cluster * MODEL_UNITS_PER + 1, 9);
    case 2: return model_write(m, f, cluster * MODEL_UNITS_PER, 40 * MODEL_UNITS_PER);
    case 3: return model_allocate(m, f, cluster, 40);
    case 4: return model_clear(m, f, cluster, 2);
    case 5: return model_punch(m, f, cluster, cluster + 6);
    case 6: return f->snapshot[i / 8 % 3].epoch == 0 || model_delete(m, f, &f->snapshot[i / 8 % 3]);
    default: (void)model_reap(m, f); return true;
    }
}

/* Every change, with its first, second, ... allocation or read failing, until it has no more of them. */
static void
failure_at_every_place(void **state)
{
    struct model *m = model_new(6, 0);
    struct model_file *f = model_file_new(m);

    (void)state;
    for (unsigned i = 0; i < 400; i++) {
        for (unsigned kind = 0; kind < 2; kind++) {
            for (unsigned n = 1; n < 500; n++) {
                m->fail_alloc_at = kind == 0 ? n : 0;
                m->fail_get_at = kind == 1 ? n : 0;
                m->met = false;
                (void)one_change(m, f, i);
                if (!m->met)
                    break;
            }
        }
        m->fail_alloc_at = m->fail_get_at = 0;
        (void)one_change(m, f, i);
        model_check(m);
        model_compare(m, f);
    }
    print_message("# %lu failures\n", (unsigned long)m->failures);
    assert_true(m->failures > 1000);
    model_end_all(m);
}

/* Files, snapshots and clones, changed and deleted at random; one transaction in twelve fails or is aborted. */
static void
random_steps(void **state)
{
    const char *wish = getenv("VMFS_TEST_STEPS");
    unsigned steps = wish ? (unsigned)strtoul(wish, NULL, 0) : 8000;

    (void)state;
    for (uint64_t seed = 50; seed < 54; seed++) {
        struct model *m = model_new(seed, 8);
        for (unsigned i = 0; i < steps; i++) {
            random_step(m);
            if (i % 256 == 0) {
                model_check(m);
                for (unsigned n = 0; n < MODEL_FILES; n++)
                    if (m->file[n].used && !m->file[n].unlinked)
                        model_compare(m, &m->file[n]);
            }
        }
        print_message("# seed %lu: at most %u blocks a transaction, %lu failures met\n", (unsigned long)seed,
                      m->blocks_max, (unsigned long)m->failures);
        assert_true(m->failures > steps / 200);
        model_end_all(m);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_and_order),
        cmocka_unit_test(taking_is_constant_work),
        cmocka_unit_test(a_clone_goes_without_looking_at_its_origin),
        cmocka_unit_test(clones_outlive_their_origin),
        cmocka_unit_test(births_are_kept_apart),
        cmocka_unit_test(differences_of_whole_leaves),
        cmocka_unit_test(shared_is_not_written),
        cmocka_unit_test(failure_at_every_place),
        cmocka_unit_test(random_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
