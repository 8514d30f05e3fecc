/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Compiled twice: as it is, and as test-dir-small with small nodes and a bad hash, so that trees are deep and names
 * collide. */
#include "tests/test.h"

#include "tests/vmfs/fake_core.h"

#include "vmfs/format/limits.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define NAMES_MAX 100000u

/* A directory beside an array: 'inode' of name i, 0 if it is not there. */
struct dirs {
    struct vmfs_volume *vol;
    struct vmfs_tree tree;
    uint64_t *inode;
    unsigned names, present;
    unsigned blocks_max;
};

#ifdef VMFS_LIMITS
#define NAMES 2000u
#else
#define NAMES NAMES_MAX
#endif

static struct dirs *
dirs_new(uint64_t seed, unsigned names)
{
    struct dirs *d = calloc(1, sizeof(*d));

    assert_non_null(d);
    d->vol = fake_volume_new(16, seed);
    fake_inode_new(d->vol, S_IFDIR | 0700, &d->tree);
    d->names = names;
    d->inode = calloc(names, sizeof(d->inode[0]));
    assert_non_null(d->inode);
    return d;
}

static void
dirs_free(struct dirs *d)
{
    fake_inode_free(&d->tree);
    assert_int_equal(fake_nodes_used(d->vol), 0);
    fake_volume_free(d->vol);
    free(d->inode);
    free(d);
}

/* Name number i: of many lengths, among them 255. */
static size_t
name_of(unsigned i, char name[VMFS_NAME_MAX + 1])
{
    size_t length = (size_t)sprintf(name, "%u-", i);
    size_t wish = i % 10 ? 8 + i % 23 : i % 50 ? 100 : VMFS_NAME_MAX;

    for (; length < wish; length++)
        name[length] = (char)('a' + (i + length) % 26);
    name[length] = '\0';
    return length;
}

static uint64_t
some_inode(unsigned i)
{
    return (0x1000u + i % 1000) * 16 + 1;
}

/* One change of name i in a transaction, which is aborted or made to fail in 'percent' of the cases. */
static bool
dirs_change(struct dirs *d, unsigned i, unsigned percent)
{
    bool sabotaged = percent && fake_random(d->vol, 100) < percent, there = d->inode[i] != 0;
    uint64_t sum = sabotaged ? fake_sum(d->vol) : 0, inode = some_inode(fake_random(d->vol, 1u << 20));
    char name[VMFS_NAME_MAX + 1];
    size_t length = name_of(i, name);
    struct vmfs_tx *tx;
    bool replace = there && fake_random(d->vol, 4) == 0;
    int ret;

    if (sabotaged && fake_random(d->vol, 2))
        fake_fail_alloc(d->vol, 1 + fake_random(d->vol, 3));
    else if (sabotaged)
        fake_fail_get(d->vol, 1 + fake_random(d->vol, 8));
    assert_int_equal(vmfs_tx_begin(d->vol, VMFS_TREE_BLOCKS_MAX, &tx), 0);
    if (!there)
        ret = vmfs_dir_insert(tx, &d->tree, name, length, inode, i, DT_REG);
    else if (replace)
        ret = vmfs_dir_replace(tx, &d->tree, name, length, inode, i, DT_DIR);
    else
        ret = vmfs_dir_remove(tx, &d->tree, name, length);
    fake_fail_alloc(d->vol, 0);
    fake_fail_get(d->vol, 0);
    assert_int_equal(fake_refs(d->vol), 0);
    if (sabotaged) {
        assert_true(ret == 0 || ret == -ENOSPC || ret == -EIO);
        vmfs_tx_abort(tx);
        assert_int_equal(fake_sum(d->vol), sum);
        return false;
    }
    assert_int_equal(ret, 0);
    (void)vmfs_tx_commit(tx);
    if (fake_tx_blocks(d->vol) > d->blocks_max)
        d->blocks_max = fake_tx_blocks(d->vol);
    d->present = d->present + !there - (there && !replace);
    d->inode[i] = there && !replace ? 0 : inode;
    assert_int_equal(le64toh(d->tree.inode->inode->dir_entries), d->present);
    return true;
}

static void
dirs_check_name(struct dirs *d, unsigned i)
{
    struct vmfs_dirent entry;
    char name[VMFS_NAME_MAX + 1];
    size_t length = name_of(i, name);

    int ret = vmfs_dir_lookup(&d->tree, name, length, &entry);
    assert_int_equal(ret, d->inode[i] ? 0 : -ENOENT);
    if (ret == 0) {
        assert_int_equal(entry.inode, d->inode[i]);
        assert_int_equal(entry.generation, i);
        assert_int_equal(entry.name_length, length);
        assert_string_equal(entry.name, name);
    }
}

/* Lookups of all names; a listing has each once, with growing cookies. */
static void
dirs_check(struct dirs *d)
{
    struct vmfs_dirent entry = { .cookie = 0 };
    unsigned seen = 0;

    for (unsigned i = 0; i < d->names; i++)
        dirs_check_name(d, i);
    for (uint64_t last = 0; vmfs_dir_next(&d->tree, last, &entry) == 0; last = entry.cookie) {
        assert_true(entry.cookie > last && entry.cookie >= 256 && entry.cookie <= INT64_MAX);
        unsigned i = (unsigned)strtoul(entry.name, NULL, 10);
        assert_true(i < d->names && d->inode[i] == entry.inode);
        seen++;
    }
    assert_int_equal(seen, d->present);
    assert_int_equal(fake_refs(d->vol), 0);
}

static void
dirs_empty(struct dirs *d)
{
    struct vmfs_tx *tx;

    for (unsigned i = 0; i < d->names; i++)
        while (d->inode[i])
            (void)dirs_change(d, i, 0);
    assert_int_equal(fake_nodes_used(d->vol), 0);
    assert_int_equal(vmfs_tx_begin(d->vol, 1, &tx), 0);
    assert_int_equal(vmfs_dir_destroy(tx, &d->tree), 0);
    (void)vmfs_tx_commit(tx);
}

static void
few_names_stay_in_the_inode(void **state)
{
    struct dirs *d = dirs_new(1, 8);

    (void)state;
    dirs_check(d);
    for (unsigned i = 1; i < 8; i++)
        assert_true(dirs_change(d, i, 0));
    assert_int_equal(fake_nodes_used(d->vol), 0);
    dirs_check(d);
    dirs_empty(d);
    dirs_free(d);
}

static void
wrong_calls_are_refused(void **state)
{
    struct dirs *d = dirs_new(2, 4);
    struct vmfs_tx *tx;
    uint64_t sum;

    (void)state;
    assert_true(dirs_change(d, 1, 0));
    sum = fake_sum(d->vol);
    char name[VMFS_NAME_MAX + 1], other[VMFS_NAME_MAX + 1];
    size_t length = name_of(1, name), other_length = name_of(2, other);
    assert_int_equal(vmfs_tx_begin(d->vol, 1, &tx), 0);
    assert_int_equal(vmfs_dir_insert(tx, &d->tree, name, length, some_inode(1), 1, DT_REG), -EEXIST);
    assert_int_equal(vmfs_dir_remove(tx, &d->tree, other, other_length), -ENOENT);
    assert_int_equal(vmfs_dir_replace(tx, &d->tree, other, other_length, some_inode(1), 1, DT_REG), -ENOENT);
    assert_int_equal(vmfs_dir_remove(tx, &d->tree, name, length - 1), -ENOENT);
    assert_int_equal(vmfs_dir_destroy(tx, &d->tree), -ENOTEMPTY);
    (void)vmfs_tx_commit(tx);
    assert_int_equal(fake_tx_blocks(d->vol), 0);
    assert_int_equal(fake_sum(d->vol), sum);
    dirs_empty(d);
    dirs_free(d);
}

static void
many_names_in_and_out(void **state)
{
    struct dirs *d = dirs_new(3, NAMES);

    (void)state;
    for (unsigned i = 0; i < d->names; i++)
        assert_true(dirs_change(d, i, 0));
    unsigned depth = le16toh(d->tree.inode->inode->root.level);
    print_message("# %u names: depth %u, %lu nodes, at most %u blocks a transaction\n", d->names, depth,
                  (unsigned long)fake_nodes_used(d->vol), d->blocks_max);
    assert_true(depth >= 2 + (VMFS_LIMIT_DIR_BRANCHES < 10));
    uint64_t gets = fake_gets(d->vol);
    dirs_check_name(d, 77);
    assert_true(fake_gets(d->vol) - gets <= depth * 4u);    /* names of one hash may be in a few leaves */
    dirs_check(d);
    dirs_empty(d);
    dirs_free(d);
}

static void
random_changes(void **state)
{
    (void)state;
    for (uint64_t seed = 20; seed < 24; seed++) {
        struct dirs *d = dirs_new(seed, 1500);
        for (unsigned i = 0; i < 30000; i++) {
            /* now it grows, now it shrinks */
            unsigned n = fake_random(d->vol, d->names);
            bool wish = i / 5000 % 2 == 0;
            if ((d->inode[n] == 0) == wish || fake_random(d->vol, 3) == 0)
                (void)dirs_change(d, n, 5);
            if (i % 2500 == 0)
                dirs_check(d);
        }
        dirs_check(d);
        dirs_empty(d);
        dirs_free(d);
    }
}

/* Whoever lists while others change sees what stays exactly once, and nothing twice. */
static void
listing_while_changing(void **state)
{
    (void)state;
    for (uint64_t seed = 30; seed < 36; seed++) {
        struct dirs *d = dirs_new(seed, 1200);
        struct { uint8_t stayed, seen; } *name = calloc(d->names, sizeof(*name));
        struct vmfs_dirent entry;
        assert_non_null(name);
        for (unsigned i = 0; i < d->names; i += 1 + fake_random(d->vol, 2))
            assert_true(dirs_change(d, i, 0));
        for (unsigned i = 0; i < d->names; i++)
            name[i].stayed = d->inode[i] != 0;
        for (uint64_t last = 0; vmfs_dir_next(&d->tree, last, &entry) == 0; last = entry.cookie) {
            unsigned i = (unsigned)strtoul(entry.name, NULL, 10);
            assert_true(name[i].seen == 0 || !name[i].stayed);
            name[i].seen = 1;
            for (unsigned n = fake_random(d->vol, 4); n > 0; n--) {
                i = fake_random(d->vol, d->names);
                assert_true(dirs_change(d, i, 0));
                name[i].stayed &= d->inode[i] != 0;
            }
        }
        for (unsigned i = 0; i < d->names; i++)
            assert_true(!name[i].stayed || name[i].seen);
        free(name);
        dirs_empty(d);
        dirs_free(d);
    }
}

#ifdef VMFS_LIMITS
/* More than 256 names of one hash are refused; a freed index is used again, the lowest first. */
static void
too_many_names_of_one_hash(void **state)
{
    struct vmfs_volume *vol = fake_volume_new(16, 4);
    struct vmfs_tree tree;
    struct vmfs_dirent entry;
    struct vmfs_tx *tx;
    char name[32];
    unsigned taken = 0;
    int ret = 0;

    (void)state;
    fake_inode_new(vol, S_IFDIR, &tree);
    for (unsigned i = 0; taken < 40 * 256; i++) {
        size_t length = (size_t)sprintf(name, "%u", i);
        assert_int_equal(vmfs_tx_begin(vol, 1, &tx), 0);
        ret = vmfs_dir_insert(tx, &tree, name, length, some_inode(i), i, DT_REG);
        (void)vmfs_tx_commit(tx);
        assert_true(ret == 0 || ret == -ENOSPC);
        if (ret == -ENOSPC)
            assert_true(i > 256);
        taken += ret == 0;
    }
    assert_int_equal(le64toh(tree.inode->inode->dir_entries), 40 * 256);
    /* every index of every hash is taken: what comes anew gets the place of what went */
    assert_int_equal(vmfs_dir_lookup(&tree, "7", 1, &entry), 0);
    uint64_t cookie = entry.cookie;
    assert_int_equal(vmfs_tx_begin(vol, 1, &tx), 0);
    assert_int_equal(vmfs_dir_remove(tx, &tree, "7", 1), 0);
    ret = -ENOSPC;
    for (unsigned i = 0; ret != 0; i++) {
        size_t length = (size_t)sprintf(name, "x%u", i);
        ret = vmfs_dir_insert(tx, &tree, name, length, some_inode(i), i, DT_REG);
        assert_true(ret == 0 || ret == -ENOSPC);
    }
    (void)vmfs_tx_commit(tx);
    assert_int_equal(vmfs_dir_lookup(&tree, name, strlen(name), &entry), 0);
    assert_int_equal(entry.cookie, cookie);
    while (vmfs_dir_next(&tree, 0, &entry) == 0) {
        assert_int_equal(vmfs_tx_begin(vol, 1, &tx), 0);
        assert_int_equal(vmfs_dir_remove(tx, &tree, entry.name, entry.name_length), 0);
        (void)vmfs_tx_commit(tx);
    }
    assert_int_equal(fake_nodes_used(vol), 0);
    fake_inode_free(&tree);
    fake_volume_free(vol);
}
#endif

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(few_names_stay_in_the_inode),
        cmocka_unit_test(wrong_calls_are_refused),
        cmocka_unit_test(many_names_in_and_out),
        cmocka_unit_test(random_changes),
        cmocka_unit_test(listing_while_changing),
#ifdef VMFS_LIMITS
        cmocka_unit_test(too_many_names_of_one_hash),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
