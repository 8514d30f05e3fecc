/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"

#include "tests/vmfs/tree_model.h"
#include "tests/vmfs/tree_walk.h"

#include "base/scope.h"

#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

struct model *
model_new(uint64_t seed, unsigned fail_percent)
{
    struct model *m = calloc(1, sizeof(*m));

    assert_non_null(m);
    m->vol = fake_volume_new(14, seed);
    m->fail_percent = fail_percent;
    m->data = calloc((size_t)FAKE_CLUSTERS * MODEL_UNITS_PER, sizeof(m->data[0]));
    assert_non_null(m->data);
    return m;
}

void
model_free(struct model *m)
{
    for (unsigned i = 0; i < MODEL_FILES; i++)
        assert_false(m->file[i].used);
    assert_int_equal(fake_nodes_used(m->vol), 0);
    assert_int_equal(fake_clusters_used(m->vol), 0);
    fake_volume_free(m->vol);
    free(m->data);
    free(m);
}

struct model_file *
model_file_new(struct model *m)
{
    for (unsigned i = 0; i < MODEL_FILES; i++) {
        struct model_file *f = &m->file[i];
        if (f->used)
            continue;
        memset(f, 0, sizeof(*f));
        f->used = true;
        fake_inode_new(m->vol, S_IFREG | 0600, &f->tree);
        return f;
    }
    return NULL;
}

/* --- transactions ------------------------------------------------------------------------------------------------- */

void
model_begin(struct model *m)
{
    m->sabotaged = m->fail_percent && fake_random(m->vol, 100) < m->fail_percent;
    if (m->fail_alloc_at || m->fail_get_at) {
        m->sabotaged = m->summed = true;
        m->sum = fake_sum(m->vol);
        fake_fail_alloc(m->vol, m->fail_alloc_at);
        fake_fail_get(m->vol, m->fail_get_at);
    } else if (m->sabotaged) {
        m->summed = fake_random(m->vol, 16) == 0;
        m->sum = m->summed ? fake_sum(m->vol) : 0;
        unsigned n = 1 + fake_random(m->vol, fake_random(m->vol, 2) ? 4 : 24);
        switch (fake_random(m->vol, 3)) {
        case 0: fake_fail_alloc(m->vol, n); break;
        case 1: fake_fail_get(m->vol, n); break;
        default: break;         /* aborted although all went well */
        }
    }
    m->pending_count = 0;
    assert_int_equal(vmfs_tx_begin(m->vol, VMFS_TREE_BLOCKS_MAX, &m->tx), 0);
}

bool
model_end(struct model *m, int result)
{
    if (!m->sabotaged)
        assert_int_equal(result, 0);
    else if (result < 0)
        assert_true(result == -EIO || result == -ENOSPC);
    fake_fail_alloc(m->vol, 0);
    fake_fail_get(m->vol, 0);
    assert_int_equal(fake_refs(m->vol), 0);
    if (m->sabotaged) {
        m->met = result < 0;
        m->failures += m->met;
        vmfs_tx_abort(m->tx);
        if (m->summed)
            assert_int_equal(fake_sum(m->vol), m->sum);
        return false;
    }
    (void)vmfs_tx_commit(m->tx);
    m->blocks_max = MAX_OF(m->blocks_max, fake_tx_blocks(m->vol));
    assert_true(fake_tx_blocks(m->vol) <= VMFS_TREE_BLOCKS_MAX);
    for (unsigned i = 0; i < m->pending_count; i++)
        m->data[m->pending[i].unit] = m->pending[i].value;
    return true;
}

static void
model_store(struct model *m, uint64_t physical, uint32_t unit, uint32_t value)
{
    assert_true(m->pending_count < ARRAY_SIZE(m->pending));
    m->pending[m->pending_count].unit = (uint64_t)fake_cluster_index(physical) * MODEL_UNITS_PER + unit;
    m->pending[m->pending_count++].value = value;
}

uint32_t
model_read(const struct model *m, const struct vmfs_extent *extent, uint32_t unit)
{
    uint32_t within = unit % MODEL_UNITS_PER;

    if (extent->physical == 0 || !(extent->mask >> within & 1))
        return 0;
    uint64_t physical = extent->physical + (unit / MODEL_UNITS_PER - extent->logical);
    return m->data[(uint64_t)fake_cluster_index(physical) * MODEL_UNITS_PER + within];
}

/* --- writing ------------------------------------------------------------------------------------------------------ */

/* The units of cluster 'cluster' that [unit, end) covers. */
static uint64_t
units_mask(uint32_t cluster, uint32_t unit, uint32_t end)
{
    uint64_t mask = 0;

    for (uint32_t i = 0; i < MODEL_UNITS_PER; i++) {
        uint32_t at = cluster * MODEL_UNITS_PER + i;
        if (at >= unit && at < end)
            mask |= 1ull << i;
    }
    return mask;
}

static void
model_store_units(struct model *m, uint64_t physical, uint64_t mask, uint32_t value)
{
    for (uint32_t i = 0; i < MODEL_UNITS_PER; i++)
        if (mask >> i & 1)
            model_store(m, physical, i, value);
}

static void
model_touch(struct model_file *f, uint64_t cluster, uint64_t to)
{
    for (; cluster < to && cluster < MODEL_CLUSTERS; cluster++)
        f->touched[cluster] = le32toh(f->tree.inode->inode->epoch);
}

/* Writes the units of 'mask' in each of 'length' clusters from 'cluster' on (equal for all). '*ret_done' clusters. */
static int
model_write_piece(struct model *m, struct model_file *f, uint32_t cluster, uint32_t length, uint64_t mask,
                  uint32_t value, uint32_t *ret_done)
{
    struct vmfs_extent old, new = { 0 };
    uint32_t got;

    int ret = vmfs_extents_lookup(&f->tree, cluster, length, &old);
    if (ret < 0)
        return ret;
    *ret_done = (uint32_t)old.length;
    if (old.physical && old.in_place) {
        for (uint32_t i = 0; i < old.length; i++)
            model_store_units(m, old.physical + i, mask, value);
        return vmfs_extents_written(m->tx, &f->tree, cluster, old.length, mask);
    }
    if (mask != vmfs_mask_full(m->vol))
        old.length = 1;
    struct vmfs_goal goal = { .logical = cluster };
    ret = vmfs_alloc_clusters(m->tx, &goal, (uint32_t)old.length, false, &new.physical, &got);
    if (ret < 0)
        return ret;
    *ret_done = got;
    new.logical = cluster;
    new.length = got;
    new.mask = mask | (old.physical ? old.mask : 0);
    for (uint32_t i = 0; i < got; i++) {
        for (uint32_t u = 0; old.physical && u < MODEL_UNITS_PER; u++)
            if ((old.mask & ~mask) >> u & 1)
                model_store(m, new.physical + i, u, model_read(m, &old, (cluster + i) * MODEL_UNITS_PER + u));
        model_store_units(m, new.physical + i, mask, value);
    }
    return old.physical ? vmfs_extents_replace(m->tx, &f->tree, &new) : vmfs_extents_insert(m->tx, &f->tree, &new);
}

bool
model_write(struct model *m, struct model_file *f, uint32_t unit, uint32_t count)
{
    uint32_t value = ++m->next_value, end = unit + count, done;
    int ret = 0;

    model_begin(m);
    for (uint32_t c = unit / MODEL_UNITS_PER; ret == 0 && c * MODEL_UNITS_PER < end; c += done) {
        uint64_t mask = units_mask(c, unit, end);
        uint32_t last = (end - 1) / MODEL_UNITS_PER, length = 1;
        if (mask == vmfs_mask_full(m->vol))
            length = units_mask(last, unit, end) == mask ? last - c + 1 : last - c;
        done = 0;
        ret = model_write_piece(m, f, c, length, mask, value, &done);
    }
    if (!model_end(m, ret))
        return false;
    for (uint32_t u = unit; u < end; u++)
        f->unit[u] = value;
    model_touch(f, unit / MODEL_UNITS_PER, (end - 1) / MODEL_UNITS_PER + 1);
    return true;
}

bool
model_allocate(struct model *m, struct model_file *f, uint32_t cluster, uint32_t count)
{
    uint32_t end = cluster + count;
    int ret = 0;

    model_begin(m);
    while (ret == 0 && cluster < end) {
        struct vmfs_extent extent;
        struct vmfs_goal goal = { .logical = cluster };
        uint32_t got;
        ret = vmfs_extents_lookup(&f->tree, cluster, end - cluster, &extent);
        if (ret == 0 && !extent.physical) {
            ret = vmfs_alloc_clusters(m->tx, &goal, (uint32_t)extent.length, false, &extent.physical, &got);
            if (ret < 0)
                break;
            extent.length = got;
            extent.mask = 0;
            ret = vmfs_extents_insert(m->tx, &f->tree, &extent);
        }
        cluster += (uint32_t)extent.length;
    }
    if (!model_end(m, ret))
        return false;
    model_touch(f, end - count, end);
    return true;
}

/* Of what is punched to the end, the end is gone already: from where the map is one hole. */
static void
model_gone(struct model *m, struct model_file *f, uint32_t from)
{
    struct vmfs_extent extent;
    uint64_t at = from, hole = from;

    for (; at < MODEL_CLUSTERS; at += extent.length) {
        assert_int_equal(vmfs_extents_lookup(&f->tree, at, MODEL_CLUSTERS - at, &extent), 0);
        if (extent.physical)
            hole = at + extent.length;
    }
    memset(&f->unit[hole * MODEL_UNITS_PER], 0, (MODEL_UNITS - hole * MODEL_UNITS_PER) * sizeof(f->unit[0]));
    model_touch(f, hole, MODEL_CLUSTERS);
    assert_int_equal(fake_refs(m->vol), 0);
}

bool
model_punch(struct model *m, struct model_file *f, uint32_t cluster, uint32_t to)
{
    uint64_t left = to == MODEL_CLUSTERS ? UINT64_MAX : to;

    for (unsigned steps = 0; left > cluster; steps++) {
        uint64_t before = left;
        model_begin(m);
        int ret = vmfs_extents_punch(m->tx, &f->tree, cluster, before, &left);
        if (!model_end(m, ret))
            return false;
        assert_true((left < before || before == UINT64_MAX) && left >= cluster);
        if (left < before) {
            for (uint64_t u = left * MODEL_UNITS_PER; u < MODEL_UNITS && u / MODEL_UNITS_PER < before; u++)
                f->unit[u] = 0;
            model_touch(f, left, before);
        } else {
            model_gone(m, f, cluster);
        }
        assert_true(steps < 100 * MODEL_CLUSTERS);
    }
    return true;
}

bool
model_clear(struct model *m, struct model_file *f, uint32_t cluster, uint64_t mask)
{
    struct vmfs_extent extent;

    model_begin(m);
    int ret = vmfs_extents_lookup(&f->tree, cluster, 1, &extent);
    if (ret == 0 && extent.physical)
        ret = vmfs_extents_clear(m->tx, &f->tree, cluster, mask);
    if (!model_end(m, ret))
        return false;
    for (uint32_t i = 0; i < MODEL_UNITS_PER; i++)
        if (mask >> i & 1)
            f->unit[cluster * MODEL_UNITS_PER + i] = 0;
    model_touch(f, cluster, cluster + 1);
    return true;
}

/* --- snapshots ---------------------------------------------------------------------------------------------------- */

bool
model_take(struct model *m, struct model_file *f)
{
    struct model_snapshot *s = f->snapshot;
    uint32_t epoch = 0;
    char name[16];

    while (s < f->snapshot + MODEL_SNAPSHOTS && s->epoch)
        s++;
    if (s == f->snapshot + MODEL_SNAPSHOTS)
        return false;
    snprintf(name, sizeof(name), "snap-%u", ++m->next_value);
    model_begin(m);
    int ret = vmfs_snap_take(m->tx, &f->tree, name, 1, &epoch);
    if (!model_end(m, ret))
        return false;
    *s = (struct model_snapshot){ .epoch = epoch };
    memcpy(s->name, name, sizeof(name));
    memcpy(s->unit, f->unit, sizeof(s->unit));
    memcpy(s->touched, f->touched, sizeof(s->touched));
    return true;
}

static void
model_forget(struct model_snapshot *s)
{
    if (s->deleted && s->clones == 0)
        s->epoch = 0;
}

bool
model_delete(struct model *m, struct model_file *f, struct model_snapshot *s)
{
    if (!s->epoch || s->deleted)
        return false;
    model_begin(m);
    int ret = vmfs_snap_delete(m->tx, &f->tree, s->epoch);
    if (!model_end(m, ret))
        return false;
    s->deleted = true;
    model_forget(s);
    return true;
}

struct model_file *
model_clone(struct model *m, struct model_file *f, struct model_snapshot *s)
{
    if (!s->epoch || s->deleted)
        return NULL;
    struct model_file *clone = model_file_new(m);
    if (!clone)
        return NULL;
    model_begin(m);
    int ret = vmfs_snap_clone(m->tx, &f->tree, s->epoch, &clone->tree);
    if (!model_end(m, ret)) {
        fake_inode_free(&clone->tree);
        clone->used = false;
        return NULL;
    }
    s->clones++;
    clone->origin = f;
    clone->origin_epoch = s->epoch;
    memcpy(clone->unit, s->unit, sizeof(clone->unit));
    return clone;
}

bool
model_reap(struct model *m, struct model_file *f)
{
    bool more = true;

    model_begin(m);
    int ret = vmfs_snap_reap(m->tx, &f->tree, &more);
    return !model_end(m, ret) || more;
}

/* An unlinked file goes when it has nothing left; then its origin has a clone less. */
static void
model_settle(struct model *m, struct model_file *f)
{
    while (model_reap(m, f))
        ;
    if (f->tree.inode->inode->snapshot_count)
        return;
    struct model_file *origin = f->origin;
    int ret;
    assert_int_equal(f->tree.inode->inode->clusters, 0);
    assert_int_equal(f->tree.inode->inode->dead.head, 0);
    fake_inode_free(&f->tree);
    f->used = false;
    if (!origin)
        return;
    do {
        model_begin(m);
        ret = vmfs_snap_unclone(m->tx, &origin->tree, f->origin_epoch);
    } while (!model_end(m, ret));
    for (unsigned i = 0; i < MODEL_SNAPSHOTS; i++)
        if (origin->snapshot[i].epoch == f->origin_epoch) {
            origin->snapshot[i].clones--;
            model_forget(&origin->snapshot[i]);
        }
    if (origin->unlinked)
        model_settle(m, origin);
}

void
model_unlink(struct model *m, struct model_file *f)
{
    f->unlinked = true;
    for (unsigned i = 0; i < MODEL_SNAPSHOTS; i++)
        while (f->snapshot[i].epoch && !f->snapshot[i].deleted)
            (void)model_delete(m, f, &f->snapshot[i]);
    while (!model_punch(m, f, 0, MODEL_CLUSTERS))
        ;
    model_settle(m, f);
}

void
model_diff(struct model *m, struct model_file *f, struct model_snapshot *older, struct model_snapshot *newer)
{
    struct vmfs_disk_snapshot older_disk, newer_disk;
    uint64_t at = 0, begin, length;
    int ret;

    assert_int_equal(vmfs_snap_find(&f->tree, NULL, older->epoch, &older_disk), 0);
    if (newer)
        assert_int_equal(vmfs_snap_find(&f->tree, newer->name, 0, &newer_disk), 0);
    const uint32_t *unit = newer ? newer->unit : f->unit, *touched = newer ? newer->touched : f->touched;
    do {
        ret = vmfs_snap_diff(&f->tree, &older_disk, newer ? &newer_disk : NULL, at, &begin, &length);
        assert_true(ret == 0 || ret == -ENOENT);
        if (ret == -ENOENT)
            begin = MODEL_CLUSTERS, length = 0;
        assert_true(begin >= at && (ret < 0 || length > 0));
        /* what is passed over is the same; what is reported was touched */
        assert_memory_equal(&unit[at * MODEL_UNITS_PER], &older->unit[at * MODEL_UNITS_PER],
                            (begin - at) * MODEL_UNITS_PER * sizeof(unit[0]));
        for (uint64_t c = begin; c < begin + length; c++)
            assert_true(touched[c] > older->epoch);
        at = begin + length;
    } while (ret == 0);
    assert_int_equal(fake_refs(m->vol), 0);
}

/* --- comparing ---------------------------------------------------------------------------------------------------- */

static void
model_compare_units(struct model *m, const struct model_file *f, const struct vmfs_disk_snapshot *snapshot,
                    const uint32_t *unit)
{
    uint64_t at = 0;

    while (at < MODEL_CLUSTERS) {
        struct vmfs_extent extent;
        uint64_t length = 1 + fake_random(m->vol, MODEL_CLUSTERS);
        int ret = snapshot ? vmfs_snap_lookup(&f->tree, snapshot, at, length, &extent)
                           : vmfs_extents_lookup(&f->tree, at, length, &extent);
        assert_int_equal(ret, 0);
        assert_true(extent.logical == at && extent.length > 0 && extent.length <= length);
        assert_true(extent.mask == 0 || extent.mask == vmfs_mask_full(m->vol) || extent.length == 1);
        if (snapshot)
            assert_false(extent.in_place);
        for (uint64_t u = at * MODEL_UNITS_PER; u < (at + extent.length) * MODEL_UNITS_PER && u < MODEL_UNITS; u++)
            assert_int_equal(model_read(m, &extent, (uint32_t)u), unit[u]);
        at += extent.length;
    }
}

void
model_compare(struct model *m, struct model_file *f)
{
    model_compare_units(m, f, NULL, f->unit);
    for (unsigned i = 0; i < MODEL_SNAPSHOTS; i++) {
        struct model_snapshot *s = &f->snapshot[i];
        struct vmfs_disk_snapshot disk;
        if (!s->epoch)
            continue;
        assert_int_equal(vmfs_snap_find(&f->tree, NULL, s->epoch, &disk), s->deleted ? -ENOENT : 0);
        if (s->deleted)
            continue;
        assert_string_equal((char *)disk.name, s->name);
        assert_int_equal(le32toh(disk.clones), s->clones);
        model_compare_units(m, f, &disk, s->unit);
    }
}

/* --- whose is what ------------------------------------------------------------------------------------------------ */

struct owners {
    struct vmfs_volume *vol;
    uint8_t *node, *cluster;    /* times owned */
    uint64_t nodes, clusters;
};

static void
owners_node(void *arg, uint64_t block, bool owned)
{
    struct owners *o = arg;

    assert_true(fake_node_used(o->vol, block));
    if (!owned)
        return;
    assert_int_equal(o->node[fake_node_index(o->vol, block)]++, 0);
    o->nodes++;
}

static void
owners_clusters(void *arg, uint64_t start, uint32_t count, bool owned)
{
    struct owners *o = arg;

    for (uint64_t c = start; c < start + count; c++) {
        assert_true(fake_cluster_used(o->vol, c));
        if (owned)
            assert_int_equal(o->cluster[fake_cluster_index(c)]++, 0);
        o->clusters += owned;
    }
}

void
model_check(struct model *m)
{
    struct owners o = { .vol = m->vol };

    o.node = calloc(FAKE_NODES, 1);
    o.cluster = calloc(FAKE_CLUSTERS, 1);
    assert_true(o.node && o.cluster);
    for (unsigned i = 0; i < MODEL_FILES; i++) {
        struct tree_walk walk = {
            .tree = &m->file[i].tree, .node = owners_node, .clusters = owners_clusters, .arg = &o,
        };
        if (m->file[i].used)
            tree_walk(&walk);
    }
    assert_int_equal(o.nodes, fake_nodes_used(m->vol));
    assert_int_equal(o.clusters, fake_clusters_used(m->vol));
    free(o.node);
    free(o.cluster);
}
