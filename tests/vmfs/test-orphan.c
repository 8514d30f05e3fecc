/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Files without a name: they stay while open, and their space comes back, also when the host dies in between. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "tests/vmfs/mount_fixture.h"
#include "vmfs/space/freeq.h"
#include "vmfs/space/group_private.h"
#include "vmfs/inode/inode.h"
#include "vmfs/inode/name.h"
#include "vmfs/inode/orphan_private.h"

#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define SIZE (512ull << 20)
#define FILE_BYTES (4u << 20)

/* What a volume with some chunks of metadata and the journals of up to three hosts uses; a file more is seen. */
static uint64_t
empty_clusters(void)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host hosts[3];
    for (unsigned i = 0; i < 3; i++) {
        mount_up(&hosts[i], ram, i);
        vmfs_inode_put(mount_make(hosts[i].root, (const char[]){ (char)('x' + i), 0 }, S_IFREG));
    }
    for (unsigned i = 0; i < 3; i++)
        mount_down(&hosts[i]);
    return mount_lun_free(ram) + FILE_BYTES / 65536 - 8;
}

static void
fill(struct vmfs_inode *inode)
{
    uint8_t *data = malloc(FILE_BYTES);
    memset(data, 0x77, FILE_BYTES);
    assert_int_equal(vmfs_write(inode, 0, data, FILE_BYTES), FILE_BYTES);
    free(data);
}

/* How many are on the chain of a host's slot. */
static uint64_t
orphans_of(struct mount_host *host)
{
    struct vmfs_buf *slot;
    struct vmfs_tx *tx;
    assert_int_equal(vmfs_tx_begin(host->vol, 1, &tx), 0);          /* it changes in transactions only */
    assert_int_equal(vmfs_orphan_slot(host->vol, &slot), 0);
    uint64_t count = le64toh(slot->slot->orphan_count);
    vmfs_buf_put(host->vol, slot);
    vmfs_tx_abort(tx);
    return count;
}

static void
test_open_file_stays(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host a;
    uint8_t byte = 0;
    (void)state;
    mount_up(&a, ram, 0);
    struct vmfs_inode *inode = mount_make(a.root, "f", S_IFREG | 0600);
    assert_int_equal(vmfs_open(inode, true), 0);
    fill(inode);
    assert_int_equal(vmfs_unlink(a.root, "f"), 0);
    vmfs_orphans_drain(a.vol);
    assert_int_equal(vmfs_read(inode, 100, &byte, 1), 1);
    assert_int_equal(byte, 0x77);
    assert_int_equal(vmfs_write(inode, FILE_BYTES, &byte, 1), 1);
    assert_int_equal(mount_links(inode), 0);
    assert_int_equal(vmfs_link(inode, a.root, "again"), -ENOENT);
    vmfs_close(inode);
    vmfs_orphans_drain(a.vol);
    assert_int_equal(vmfs_read(inode, 0, &byte, 1), -ESTALE);
    vmfs_inode_put(inode);
    mount_down(&a);
    assert_true(mount_lun_free(ram) < empty_clusters());
}

static bool
knows(void *arg, uint64_t number, uint32_t generation)
{
    const struct vmfs_inode *inode = arg;
    return number == vmfs_inode_number(inode) && generation == vmfs_inode_generation(inode);
}

/* What a front end has told of stays until that is forgotten, and can be opened so long. */
static void
test_known_file_stays(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host a;
    (void)state;
    mount_up(&a, ram, 0);
    struct vmfs_inode *inode = mount_make(a.root, "f", S_IFREG | 0600);
    vmfs_set_knows(a.vol, knows, inode);
    assert_int_equal(vmfs_unlink(a.root, "f"), 0);
    vmfs_orphans_drain(a.vol);
    assert_int_equal(vmfs_known(inode), 0);
    assert_int_equal(mount_links(inode), 0);
    assert_int_equal(vmfs_open(inode, true), 0);
    fill(inode);
    vmfs_close(inode);
    vmfs_orphans_drain(a.vol);
    assert_int_equal(mount_links(inode), 0);
    vmfs_set_knows(a.vol, NULL, NULL);
    vmfs_forgotten(a.vol, vmfs_inode_number(inode));
    vmfs_orphans_drain(a.vol);
    assert_int_equal(vmfs_known(inode), -ESTALE);
    assert_int_equal(vmfs_open(inode, false), -ESTALE);
    vmfs_inode_put(inode);
    mount_down(&a);
    assert_true(mount_lun_free(ram) < empty_clusters());
}

static void
test_many_in_any_order(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host a;
    struct vmfs_inode *inodes[20];
    (void)state;
    mount_up(&a, ram, 0);
    vmfs_inode_put(mount_make(a.root, "dir", S_IFDIR | 0700));
    for (unsigned i = 0; i < 20; i++) {
        char name[16];
        snprintf(name, sizeof name, "f%u", i);
        inodes[i] = mount_make(a.root, name, S_IFREG | 0600);
        assert_int_equal(vmfs_open(inodes[i], true), 0);
        fill(inodes[i]);
        assert_int_equal(vmfs_unlink(a.root, name), 0);
    }
    assert_int_equal(vmfs_rmdir(a.root, "dir"), 0);
    for (unsigned i = 0; i < 20; i++) {
        unsigned n = (i * 7) % 20;
        vmfs_close(inodes[n]);
        vmfs_inode_put(inodes[n]);
    }
    assert_int_equal(mount_list(a.root, NULL, NULL), 1);
    mount_down(&a);
    assert_true(mount_lun_free(ram) < empty_clusters());
}

/* What nobody has open and has nothing to give back is gone with its last name, in one transaction; else it goes on the chain. */
static void
test_bare_file_is_no_orphan(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host a;
    struct stat st;
    (void)state;
    mount_up(&a, ram, 0);
    struct vmfs_inode *bare = mount_make(a.root, "f", S_IFREG | 0600), *open = mount_make(a.root, "g", S_IFREG | 0600);
    struct vmfs_inode *linked = mount_make(a.root, "h", S_IFREG | 0600);
    assert_int_equal(vmfs_open(open, false), 0);
    assert_int_equal(vmfs_link(linked, a.root, "i"), 0);
    assert_int_equal(vmfs_unlink(a.root, "f"), 0);
    assert_int_equal(vmfs_unlink(a.root, "h"), 0);
    assert_int_equal(orphans_of(&a), 0);
    assert_int_equal(vmfs_stat(bare, &st), -ESTALE);
    assert_int_equal(vmfs_open(bare, false), -ESTALE);
    assert_int_equal(mount_links(linked), 1);
    assert_int_equal(vmfs_unlink(a.root, "g"), 0);
    assert_int_equal(orphans_of(&a), 1);
    assert_int_equal(vmfs_stat(open, &st), 0);
    vmfs_close(open);
    vmfs_inode_put(open);
    vmfs_inode_put(linked);
    vmfs_inode_put(bare);
    vmfs_orphans_drain(a.vol);
    assert_int_equal(orphans_of(&a), 0);
    mount_down(&a);
    mount_lun_free(ram);
}

/* After a restart each file that is open may have lost its name.  So its last close can have the thread begin to destroy it before the unlink
 * that takes its name has come to its end: it stays the one struct of that file, which nobody can open any more. */
static void
test_closed_while_it_loses_its_name(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host a;
    struct vmfs_inode *again;
    (void)state;
    mount_up(&a, ram, 0);
    struct vmfs_inode *inode = mount_make(a.root, "f", S_IFREG | 0600);
    vmfs_reopen(inode, 1, false);
    fill(inode);
    assert_int_equal(vmfs_fsync(inode, false), 0);                  /* or its close would have times to store, and wait for the unlink */
    assert_int_equal(vmfs_unlink(a.root, "f"), 0);
    struct vmfs_access access;
    assert_int_equal(vmfs_access_begin(&access, inode, VMFS_LOCK_WRITE, true), 0);      /* as the unlink has it to its end */
    vmfs_close(inode);
    for (unsigned ms = 0; !vmfs_known(inode) && ms < 20000; ms++)
        clock_sleep_ms(1);
    assert_int_equal(vmfs_known(inode), -ESTALE);
    vmfs_name_dropped(&access);
    assert_int_equal(vmfs_inode_get(a.vol, vmfs_inode_number(inode), vmfs_inode_generation(inode), &again), 0);
    assert_ptr_equal(again, inode);
    assert_int_equal(vmfs_open(again, true), -ESTALE);
    vmfs_access_close(&access);
    vmfs_inode_put(again);
    vmfs_inode_put(inode);
    vmfs_orphans_drain(a.vol);
    assert_int_equal(orphans_of(&a), 0);
    mount_down(&a);
    assert_true(mount_lun_free(ram) < empty_clusters());
}

/* Takes all clusters and all places of nodes that there are, and all room in the queue of what is to be freed. */
static void
use_up(struct vmfs_tx *tx, uint64_t number)
{
    uint64_t start;
    uint32_t got;
    int err;
    do
        err = vmfs_alloc_clusters(tx, NULL, UINT32_MAX, true, &start, &got);
    while (!err);
    assert_int_equal(err, -ENOSPC);
    do
        err = vmfs_alloc_node(tx, 0, &start);
    while (!err);
    assert_int_equal(err, -ENOSPC);
    do
        err = vmfs_free_inode(tx, number);
    while (!err);
    assert_int_equal(err, -ENOSPC);
}

/* The queue needs one more block, and there is none: then it goes on the chain, and can be opened as long as it has a name. */
static void
test_no_room_in_the_queue(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct vmfs_access access;
    struct mount_host a;
    struct vmfs_tx *tx;
    bool freed = true;
    (void)state;
    mount_up(&a, ram, 0);
    struct vmfs_inode *inode = mount_make(a.root, "f", S_IFREG | 0600);
    assert_int_equal(vmfs_access_begin(&access, inode, VMFS_LOCK_WRITE, true), 0);
    assert_int_equal(vmfs_tx_begin(a.vol, VMFS_OP_BLOCKS, &tx), 0);
    use_up(tx, vmfs_inode_number(inode));
    assert_int_equal(vmfs_orphan_skip(tx, inode, &access.tree, &freed), 0);
    assert_false(freed);
    assert_int_equal(access.tree.inode->inode->nlink, htole32(1));
    assert_int_equal(vmfs_known(inode), 0);
    vmfs_tx_abort(tx);
    vmfs_access_close(&access);
    assert_int_equal(vmfs_open(inode, true), 0);
    vmfs_close(inode);
    vmfs_inode_put(inode);
    mount_down(&a);
    mount_lun_free(ram);
}

/* Whatever a file was, its place is free once it is gone, and a journal in which that stands can be replayed. */
static void
test_every_type_goes(void **state)
{
    static const mode_t types[] = { S_IFREG, S_IFDIR, S_IFLNK, S_IFLNK, S_IFIFO, S_IFSOCK, S_IFBLK, S_IFCHR };
    static char target[4096];           /* as long as one can be, and then of the length that an inode has room for */
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host a;
    (void)state;
    memset(target, 'x', sizeof target - 1);
    mount_up(&a, ram, 0);
    for (unsigned i = 0; i < ARRAY_SIZE(types); i++) {
        bool device = S_ISBLK(types[i]) || S_ISCHR(types[i]);
        struct vmfs_new what = { .mode = types[i] | 0600, .rdev = device ? 0x801 : 0, .target = target };
        struct vmfs_inode *inode;
        assert_int_equal(vmfs_make(a.root, "f", &what, &inode), 0);
        if (S_ISREG(types[i]))
            fill(inode);
        vmfs_inode_put(inode);
        assert_int_equal(S_ISDIR(types[i]) ? vmfs_rmdir(a.root, "f") : vmfs_unlink(a.root, "f"), 0);
        if (S_ISLNK(types[i]))
            target[VMFS_INODE_INLINE_BYTES] = '\0';
    }
    vmfs_orphans_drain(a.vol);
    assert_int_equal(orphans_of(&a), 0);
    assert_int_equal(vmfs_sync_all(a.vol), 0);
    mount_crash(&a);
    assert_int_equal(mount_lun_check(ram).journals_replayed, 1);
    mount_up(&a, ram, 0);
    mount_down(&a);
    mount_lun_check_and_free(ram);
}

/* The host dies with the file open; 'by_other': another host recovers it, else its own next life goes on. */
static void
die_with_open_file(bool by_other)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host a, b;
    mount_up(&a, ram, 0);
    mount_up(&b, ram, 1);
    struct vmfs_inode *inode = mount_make(a.root, "f", S_IFREG | 0600);
    assert_int_equal(vmfs_open(inode, true), 0);
    fill(inode);
    assert_int_equal(vmfs_unlink(a.root, "f"), 0);
    assert_int_equal(vmfs_sync_all(a.vol), 0);
    unsigned slot = lockspace_self(a.vol->ls).slot;
    vmfs_close(inode);
    fake_lockspace_kill(a.vol->ls, true);
    vmfs_inode_put(inode);
    mount_crash(&a);
    if (by_other) {
        assert_int_equal(fake_lockspace_recover(b.vol->ls, slot), 0);
        mount_up(&a, ram, 2);
    } else {
        mount_up(&a, ram, 0);
    }
    while (by_other && orphans_of(&b) > 0)      /* it tries when the slot is sure to be free */
        clock_sleep_ms(10);
    mount_down(&b);
    mount_down(&a);
    assert_true(mount_lun_free(ram) < empty_clusters());
}

static void
test_own_next_life_destroys(void **state)
{
    (void)state;
    die_with_open_file(false);
}

static void
test_recoverer_destroys(void **state)
{
    (void)state;
    die_with_open_file(true);
}

/* --- thousands --------------------------------------------------------------------------------------------------------------- */

/* Makes files, opens and deletes them, closes some again, and dies.  Returns its slot. */
static unsigned
die_with_many(struct mount_host *host, unsigned count)
{
    struct vmfs_inode **inodes = calloc(count, sizeof *inodes);
    unsigned slot = lockspace_self(host->vol->ls).slot;
    uint8_t byte = 1;
    assert_non_null(inodes);
    for (unsigned i = 0; i < count; i++) {
        char name[16];
        snprintf(name, sizeof name, "f%u", i);
        inodes[i] = mount_make(host->root, name, S_IFREG | 0600);
        assert_int_equal(vmfs_open(inodes[i], true), 0);
        if (i % 10 == 0)
            assert_int_equal(vmfs_write(inodes[i], 0, &byte, 1), 1);
        assert_int_equal(vmfs_unlink(host->root, name), 0);
        if (i % 7 == 0)
            vmfs_close(inodes[i]);
    }
    assert_int_equal(vmfs_sync_all(host->vol), 0);
    fake_lockspace_kill(host->vol->ls, true);
    for (unsigned i = 0; i < count; i++) {
        if (i % 7)
            vmfs_close(inodes[i]);
        vmfs_inode_put(inodes[i]);
    }
    mount_crash(host);
    free(inodes);
    return slot;
}

/* Unmounts when nothing is left to be destroyed, and looks whether that is so. */
static void
finish_many(struct ram_lun *ram, struct mount_host *host)
{
    while (orphans_of(host) > 0)
        clock_sleep_ms(10);
    assert_int_equal(vmfs_freeq_drain(host->vol, 240000), 0);
    mount_down(host);
    assert_int_equal(mount_lun_check_and_free(ram).inodes, 2);
}

static void
test_many_with_their_host(void **state)
{
    struct ram_lun *ram = mount_lun(4 * SIZE, false);
    struct mount_host a;
    (void)state;
    ram->direct = true;
    mount_up(&a, ram, 0);
    (void)die_with_many(&a, 3000 / test_brief(10));
    mount_up(&a, ram, 0);
    finish_many(ram, &a);
}

/* The guests of a dead host wait for its recovery, which does not look at each file. */
static void
test_many_with_a_recoverer(void **state)
{
    struct ram_lun *ram = mount_lun(4 * SIZE, false);
    const unsigned count = 3000 / test_brief(2);
    struct mount_host a, b;
    (void)state;
    ram->direct = true;
    mount_up(&a, ram, 0);
    mount_up(&b, ram, 1);
    unsigned slot = die_with_many(&a, count);
    uint64_t reads = ram->reads;
    assert_int_equal(fake_lockspace_recover(b.vol->ls, slot), 0);
    print_message("# %lu reads\n", (unsigned long)(ram->reads - reads));
    assert_true(ram->reads - reads < count);
    finish_many(ram, &b);
}

/* The second one dies when nothing of the first one's is destroyed yet. */
static void
test_two_dead_hosts(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host a, b, c;
    (void)state;
    mount_up(&a, ram, 0);
    mount_up(&b, ram, 1);
    mount_up(&c, ram, 2);
    assert_int_equal(fake_lockspace_recover(c.vol->ls, die_with_many(&a, 30)), 0);
    assert_int_equal(fake_lockspace_recover(c.vol->ls, die_with_many(&b, 30)), 0);
    finish_many(ram, &c);
}

/* The dead host had the lock of our last orphan: nobody gets that before its slot is free, so its chain stays there. */
static void
test_dead_host_has_our_tail(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host a, b;
    uint8_t byte = 1;
    (void)state;
    mount_up(&a, ram, 0);
    mount_up(&b, ram, 1);
    struct vmfs_inode *ours = mount_make(a.root, "ours", S_IFREG | 0600), *there = mount_walk(&b, "ours");
    assert_int_equal(vmfs_open(ours, true), 0);
    assert_int_equal(vmfs_unlink(a.root, "ours"), 0);
    assert_int_equal(vmfs_write(there, 0, &byte, 1), 1);
    vmfs_inode_put(there);
    unsigned slot = die_with_many(&b, 3);
    assert_int_equal(fake_lockspace_recover(a.vol->ls, slot), 0);
    assert_int_equal(orphans_of(&a), 1);
    vmfs_close(ours);
    vmfs_inode_put(ours);
    mount_up(&b, ram, 1);
    assert_int_equal(lockspace_self(b.vol->ls).slot, slot);
    while (orphans_of(&b) > 0)
        clock_sleep_ms(10);
    mount_down(&b);
    finish_many(ram, &a);
}

/* --- seen from elsewhere ------------------------------------------------------------------------------------------------------ */

static void
test_other_host_sees_it_go(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host a, b;
    uint8_t byte = 1;
    (void)state;
    mount_up(&a, ram, 0);
    mount_up(&b, ram, 1);
    vmfs_inode_put(mount_make(a.root, "f", S_IFREG | 0600));
    struct vmfs_inode *there = mount_walk(&b, "f");
    assert_int_equal(vmfs_open(there, true), 0);
    assert_int_equal(vmfs_write(there, 0, &byte, 1), 1);
    assert_int_equal(vmfs_unlink(a.root, "f"), 0);
    vmfs_orphans_drain(a.vol);
    assert_int_equal(vmfs_read(there, 0, &byte, 1), -ESTALE);
    assert_int_equal(vmfs_write(there, 0, &byte, 1), -ESTALE);
    for (unsigned i = 0; i < 20; i++) {         /* its place is used again: still the old file is meant */
        char name[16];
        snprintf(name, sizeof name, "g%u", i);
        vmfs_inode_put(mount_make(a.root, name, S_IFREG | 0600));
    }
    assert_int_equal(vmfs_read(there, 0, &byte, 1), -ESTALE);
    vmfs_close(there);
    vmfs_inode_put(there);
    mount_down(&b);
    mount_down(&a);
    mount_lun_free(ram);
}

/* --- places are used again ------------------------------------------------------------------------------------------------- */

/* A file is deleted by a host that dies 'n' I/Os later.  Returns whether its place was used again by the next life. */
static bool
die_while_deleting(uint64_t n)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host a;
    struct vmfs_inode *inode;
    mount_up(&a, ram, 0);
    inode = mount_make(a.root, "f", S_IFREG | 0600);
    uint64_t number = vmfs_inode_number(inode);
    uint32_t generation = vmfs_inode_generation(inode);
    vmfs_inode_put(inode);
    assert_int_equal(vmfs_sync_all(a.vol), 0);
    ram_lun_fail_at(ram, n, -EIO, true);
    if (vmfs_unlink(a.root, "f") == 0) {
        vmfs_orphans_drain(a.vol);
        int err = vmfs_sync_all(a.vol);
        if (!err)
            err = vmfs_freeq_drain(a.vol, 0);
        (void)err;                          /* it may have died at any of that */
    }
    mount_crash(&a);
    ram_lun_fail_at(ram, 0, 0, false);
    mount_up(&a, ram, 0);
    vmfs_orphans_drain(a.vol);
    bool deleted = vmfs_lookup(a.root, "f", &inode) == -ENOENT;
    if (deleted)
        inode = mount_make_at(&a, number);
    bool again = deleted && inode;
    if (again)
        assert_int_not_equal(vmfs_inode_generation(inode), generation);
    vmfs_inode_put(inode);
    mount_down(&a);
    mount_lun_free(ram);
    return again;
}

/* Who has the old file open never sees the new one in its place, whenever the host that deleted it died. */
static void
test_a_new_file_is_not_taken_for_the_old_one(void **state)
{
    unsigned again = 0;
    (void)state;
    for (uint64_t n = 1; n <= 16; n++)
        again += die_while_deleting(n);
    assert_true(again > 0);
}

/* Programs of one host have the old file open, and the new one that another host has put in its place: each file is known by its number
 * and generation alone, as the kernel says them, until it is closed. */
static void
test_old_and_new_file_are_open_at_once(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host a, b;
    struct vmfs_inode *inode;
    uint8_t byte = 1;
    (void)state;
    mount_up(&a, ram, 0);
    mount_up(&b, ram, 1);
    struct vmfs_inode *old = mount_make(a.root, "f", S_IFREG | 0600);
    uint64_t number = vmfs_inode_number(old);
    uint32_t generations[] = { vmfs_inode_generation(old), 0 };
    vmfs_inode_put(old);
    inode = mount_walk(&b, "f");
    assert_int_equal(vmfs_open(inode, true), 0);
    vmfs_inode_put(inode);
    assert_int_equal(vmfs_unlink(a.root, "f"), 0);
    vmfs_orphans_drain(a.vol);
    struct vmfs_inode *new = mount_make_at(&a, number);
    assert_non_null(new);
    generations[1] = vmfs_inode_generation(new);
    vmfs_inode_put(new);
    assert_int_equal(vmfs_inode_get(b.vol, number, generations[1], &inode), 0);
    assert_int_equal(vmfs_open(inode, true), 0);
    vmfs_inode_put(inode);
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(vmfs_inode_get(b.vol, number, generations[i], &inode), 0);
        assert_int_equal(vmfs_write(inode, 0, &byte, 1), i ? 1 : -ESTALE);
        vmfs_close(inode);
        vmfs_inode_put(inode);
    }
    mount_down(&b);
    mount_down(&a);
    mount_lun_free(ram);
}

/* Has 'vol' make new files in the group of inode 'number' as well. */
static void
own_group_of(struct vmfs_volume *vol, uint64_t number)
{
    struct vmfs_group *group = vmfs_group_find(vol->groups, vmfs_group_of_block(&vol->super, number));
    struct vmfs_lock *lock;
    struct vmfs_tx *tx;
    assert_int_equal(vmfs_lock_get(vol, vmfs_group_lock_address(&vol->super, group->number), &lock), 0);
    assert_int_equal(vmfs_lock_begin(vol, lock, VMFS_LOCK_WRITE, 10000), 0);
    assert_int_equal(vmfs_tx_begin(vol, 1, &tx), 0);
    if (group->owned)
        vmfs_group_end_lock(vol, lock);
    else
        assert_int_equal(vmfs_group_own(vol->groups, group, lock), 0);
    (void)vmfs_tx_commit(tx);
}

/* The generation is the low half of the lock's sequence, so after many lock changes a new file's is "before" the old one's. */
static void
test_a_place_is_reused_after_many_lock_changes(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host a, b;
    struct lock_record record;
    struct vmfs_inode *inode;
    struct stat st;
    (void)state;
    mount_up(&a, ram, 0);
    inode = mount_make(a.root, "f", S_IFREG | 0600);
    uint64_t number = vmfs_inode_number(inode), address = number << VMFS_BLOCK_SHIFT;
    vmfs_inode_put(inode);
    mount_down(&a);
    assert_int_equal(lock_record_decode(ram->image + address, address, &record), 0);
    record.sequence += 3u << 30;
    lock_record_encode(&record, ram->image + address);

    mount_up(&a, ram, 0);
    mount_up(&b, ram, 1);
    struct vmfs_inode *old = mount_walk(&b, "f");
    assert_int_equal(vmfs_stat(old, &st), 0);
    assert_int_equal(vmfs_unlink(a.root, "f"), 0);
    vmfs_orphans_drain(a.vol);
    own_group_of(a.vol, number);
    assert_int_equal(vmfs_freeq_drain(a.vol, 10000), 0);
    struct vmfs_inode *new = mount_make_at(&a, number);
    assert_non_null(new);
    assert_int_equal(vmfs_stat(old, &st), -ESTALE);
    assert_int_equal(vmfs_inode_get(b.vol, number, 0, &inode), 0);
    assert_int_equal(vmfs_stat(inode, &st), 0);
    assert_int_equal(vmfs_inode_generation(inode), vmfs_inode_generation(new));
    vmfs_inode_put(inode);
    vmfs_inode_put(new);
    vmfs_inode_put(old);
    mount_down(&b);
    mount_down(&a);
    mount_lun_free(ram);
}

/* The same where the host that has the old file open makes the new one itself: the other one, which deleted the old file, is gone. */
static void
test_a_new_file_is_made_beside_one_still_open(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host a, b;
    struct vmfs_inode *inode;
    uint8_t byte = 1;
    (void)state;
    mount_up(&a, ram, 0);
    mount_up(&b, ram, 1);
    inode = mount_make(a.root, "f", S_IFREG | 0600);
    uint64_t number = vmfs_inode_number(inode);
    uint32_t generation = vmfs_inode_generation(inode);
    assert_int_equal(vmfs_open(inode, true), 0);
    vmfs_inode_put(inode);
    assert_int_equal(vmfs_unlink(b.root, "f"), 0);
    vmfs_orphans_drain(b.vol);
    assert_int_equal(vmfs_freeq_drain(b.vol, 20000), 0);
    mount_down(&b);
    own_group_of(a.vol, number);
    struct vmfs_inode *new = mount_make_at(&a, number);
    assert_non_null(new);
    assert_int_equal(vmfs_write(new, 0, &byte, 1), 1);
    assert_int_equal(vmfs_inode_get(a.vol, number, generation, &inode), 0);
    assert_ptr_not_equal(inode, new);
    assert_int_equal(vmfs_write(inode, 0, &byte, 1), -ESTALE);
    vmfs_close(inode);
    vmfs_inode_put(inode);
    vmfs_inode_put(new);
    mount_down(&a);
    mount_lun_free(ram);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_open_file_stays),
        cmocka_unit_test(test_known_file_stays),
        cmocka_unit_test(test_many_in_any_order),
        cmocka_unit_test(test_bare_file_is_no_orphan),
        cmocka_unit_test(test_closed_while_it_loses_its_name),
        cmocka_unit_test(test_no_room_in_the_queue),
        cmocka_unit_test(test_every_type_goes),
        cmocka_unit_test(test_own_next_life_destroys),
        cmocka_unit_test(test_recoverer_destroys),
        cmocka_unit_test(test_many_with_their_host),
        cmocka_unit_test(test_many_with_a_recoverer),
        cmocka_unit_test(test_two_dead_hosts),
        cmocka_unit_test(test_dead_host_has_our_tail),
        cmocka_unit_test(test_other_host_sees_it_go),
        cmocka_unit_test(test_a_new_file_is_not_taken_for_the_old_one),
        cmocka_unit_test(test_old_and_new_file_are_open_at_once),
        cmocka_unit_test(test_a_place_is_reused_after_many_lock_changes),
        cmocka_unit_test(test_a_new_file_is_made_beside_one_still_open),
    };
    cmocka_set_test_filter(getenv("VMFS_TEST_FILTER"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
