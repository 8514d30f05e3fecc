/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Mode, access control lists, what a program loses when it is written, and the times that go with a write. */
#include "tests/test.h"

#include "tests/vmfs/mount_fixture.h"
#include "vmfs/inode/inode.h"
#include "vmfs/inode/xattr.h"

#include <endian.h>
#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>

#define SIZE (512ull << 20)

struct world {
    struct ram_lun *ram;
    struct mount_host a, b;
    struct vmfs_inode *dir, *file;
};

static void
up(struct world *w)
{
    w->ram = mount_lun(SIZE, false);
    mount_up(&w->a, w->ram, 0);
    mount_up(&w->b, w->ram, 1);
    w->dir = mount_make(w->a.root, "d", S_IFDIR | 0755);
    w->file = mount_make(w->dir, "f", S_IFREG | 0755);
}

static void
down(struct world *w)
{
    vmfs_inode_put(w->file);
    vmfs_inode_put(w->dir);
    mount_down(&w->b);
    mount_down(&w->a);
    mount_lun_free(w->ram);
}

static struct stat
stat_of(struct vmfs_inode *inode)
{
    struct stat st;
    assert_int_equal(vmfs_stat(inode, &st), 0);
    return st;
}

static mode_t
mode_of(struct vmfs_inode *inode)
{
    return stat_of(inode).st_mode & 07777;
}

static void
chmod_to(struct vmfs_inode *inode, mode_t mode)
{
    assert_int_equal(vmfs_setattr(inode, &(struct vmfs_setattr){ .set = VMFS_SET_MODE, .mode = mode }), 0);
}

/* Owner, user 7, group, mask, others. */
struct acl {
    struct posix_acl_xattr_header header;
    struct posix_acl_xattr_entry entries[5];
};

static struct acl
make_acl(unsigned owner, unsigned user, unsigned group, unsigned mask, unsigned others)
{
    const unsigned tags[] = { ACL_USER_OBJ, ACL_USER, ACL_GROUP_OBJ, ACL_MASK, ACL_OTHER };
    const unsigned perms[] = { owner, user, group, mask, others };
    struct acl acl = { .header.a_version = htole32(POSIX_ACL_XATTR_VERSION) };
    for (unsigned i = 0; i < 5; i++)
        acl.entries[i] = (struct posix_acl_xattr_entry){ htole16((uint16_t)tags[i]), htole16((uint16_t)perms[i]),
                                                         htole32(i == 1 ? 7 : 0xffffffffu) };
    return acl;
}

static void
assert_acl(struct vmfs_inode *inode, const char *name, struct acl expected)
{
    struct acl acl;
    size_t length;
    assert_int_equal(vmfs_getxattr(inode, name, &acl, sizeof acl, &length), 0);
    assert_int_equal(length, sizeof acl);
    assert_memory_equal(&acl, &expected, sizeof acl);
}

static void
test_lists_follow_the_mode(void **state)
{
    struct world w;
    struct acl acl = make_acl(7, 6, 5, 4, 1), none = { .header.a_version = htole32(POSIX_ACL_XATTR_VERSION) };
    size_t length;
    (void)state;
    up(&w);
    chmod_to(w.file, 02755);
    assert_int_equal(vmfs_setxattr(w.file, VMFS_XATTR_ACCESS, &acl, sizeof acl, 0), 0);
    assert_int_equal(mode_of(w.file), 02741);
    chmod_to(w.file, 0632);
    assert_acl(w.file, VMFS_XATTR_ACCESS, make_acl(6, 6, 5, 3, 2));
    chmod_to(w.file, 02755);
    assert_int_equal(vmfs_setxattr(w.file, VMFS_XATTR_ACCESS, &acl, sizeof acl, VMFS_XATTR_DROP_SET_GROUP), 0);
    assert_int_equal(mode_of(w.file), 0741);
    assert_int_equal(vmfs_setxattr(w.file, VMFS_XATTR_DEFAULT, &acl, sizeof acl, 0), -EACCES);
    assert_int_equal(vmfs_setxattr(w.file, VMFS_XATTR_ACCESS, &acl, sizeof acl - 1, 0), -EINVAL);
    assert_int_equal(vmfs_setxattr(w.file, VMFS_XATTR_ACCESS, &acl, sizeof acl - 8, 0), -EINVAL);
    acl.entries[0].e_perm = htole16(8);
    assert_int_equal(vmfs_setxattr(w.file, VMFS_XATTR_ACCESS, &acl, sizeof acl, 0), -EINVAL);
    assert_int_equal(vmfs_setxattr(w.file, VMFS_XATTR_ACCESS, &none, sizeof none.header, 0), 0);
    assert_int_equal(vmfs_getxattr(w.file, VMFS_XATTR_ACCESS, NULL, 0, &length), -ENODATA);
    assert_int_equal(mode_of(w.file), 0741);
    down(&w);
}

static void
test_lists_are_handed_on(void **state)
{
    struct world w;
    struct acl acl = make_acl(7, 6, 5, 7, 5);
    struct vmfs_new what = { .mode = S_IFREG | 0666, .umask = 027 };
    struct vmfs_inode *made;
    size_t length;
    (void)state;
    up(&w);
    assert_int_equal(vmfs_make(w.dir, "before", &what, &made), 0);
    assert_int_equal(mode_of(made), 0640);
    vmfs_inode_put(made);
    assert_int_equal(vmfs_setxattr(w.dir, VMFS_XATTR_DEFAULT, &acl, sizeof acl, 0), 0);
    assert_int_equal(vmfs_make(w.dir, "file", &what, &made), 0);
    assert_int_equal(mode_of(made), 0664);
    assert_acl(made, VMFS_XATTR_ACCESS, make_acl(6, 6, 5, 6, 4));
    assert_int_equal(vmfs_getxattr(made, VMFS_XATTR_DEFAULT, NULL, 0, &length), -ENODATA);
    vmfs_inode_put(made);
    what.mode = S_IFDIR | 0700;
    assert_int_equal(vmfs_make(w.dir, "dir", &what, &made), 0);
    vmfs_inode_put(made);
    made = mount_walk(&w.b, "d/dir");
    assert_int_equal(mode_of(made), 0700);
    assert_acl(made, VMFS_XATTR_ACCESS, make_acl(7, 6, 5, 0, 0));
    assert_acl(made, VMFS_XATTR_DEFAULT, acl);
    vmfs_inode_put(made);
    down(&w);
}

static void
write_as(struct vmfs_inode *inode, unsigned flags)
{
    struct vmfs_io io = { .write = true, .flags = flags, .inode = inode, .size = 4, .data = (char[]){ "text" } };
    assert_int_equal(vmfs_io_run(&io), 4);
}

static void
test_writing_takes_rights(void **state)
{
    struct world w;
    size_t length;
    (void)state;
    up(&w);
    chmod_to(w.file, 06755);
    write_as(w.file, 0);
    assert_int_equal(mode_of(w.file), 06755);
    write_as(w.file, VMFS_IO_DROP_SET_ID);
    assert_int_equal(mode_of(w.file), 0755);
    chmod_to(w.file, 06745);            /* the group has no x: its bit never made a program */
    write_as(w.file, VMFS_IO_DROP_SET_ID);
    assert_int_equal(mode_of(w.file), 02745);
    assert_int_equal(vmfs_setxattr(w.file, "security.capability", "c", 1, 0), 0);
    assert_int_equal(vmfs_setxattr(w.file, "security.other", "o", 1, 0), 0);
    write_as(w.file, 0);
    assert_int_equal(vmfs_getxattr(w.file, "security.capability", NULL, 0, &length), -ENODATA);
    assert_int_equal(vmfs_getxattr(w.file, "security.other", NULL, 0, &length), 0);
    down(&w);
}

static void
set_mtime(struct vmfs_inode *inode, int64_t s)
{
    assert_int_equal(vmfs_setattr(inode, &(struct vmfs_setattr){ .set = VMFS_SET_MTIME, .mtime_ns = s * 1000000000 }), 0);
}

/* The time of a write is in memory only for a while; whatever was last counts, here and on the other host. */
static void
test_time_of_writing(void **state)
{
    const int64_t future = 4000000000;
    struct world w;
    (void)state;
    up(&w);
    set_mtime(w.file, -5);
    assert_int_equal(stat_of(w.file).st_mtim.tv_sec, -5);
    assert_int_equal(vmfs_open(w.file, true), 0);
    write_as(w.file, 0);
    write_as(w.file, 0);
    assert_true(stat_of(w.file).st_mtim.tv_sec > 0);
    set_mtime(w.file, future);
    vmfs_close(w.file);                 /* later than the setting, as archivers' closes are */
    assert_int_equal(stat_of(w.file).st_mtim.tv_sec, future);
    write_as(w.file, 0);
    assert_true(stat_of(w.file).st_mtim.tv_sec < future);
    struct timespec before = stat_of(w.file).st_ctim;
    chmod_to(w.file, 0600);
    struct vmfs_inode *there = mount_walk(&w.b, "d/f");
    struct stat st = stat_of(there);
    assert_true(st.st_mtim.tv_sec > 0 && st.st_mtim.tv_sec < future);
    assert_true(st.st_ctim.tv_sec > before.tv_sec || st.st_ctim.tv_nsec > before.tv_nsec);
    vmfs_inode_put(there);
    down(&w);
}

/* --- snapshots, clones ------------------------------------------------------------------------------------------------------------- */

static void
set(struct vmfs_inode *inode, const char *name, const void *value, size_t size)
{
    assert_int_equal(vmfs_setxattr(inode, name, value, size, 0), 0);
}

static void
check_set(struct vmfs_inode *inode, const char *name, const void *value, size_t size)
{
    uint8_t there[4000];
    size_t length;
    assert_int_equal(vmfs_getxattr(inode, name, there, sizeof there, &length), 0);
    assert_int_equal(length, size);
    assert_memory_equal(there, value, size);
}

/* A clone has what says who may do what with its origin, and all other attributes, as copies: the origin may go. */
static void
test_a_clone_has_attributes_of_its_own(void **state)
{
    struct world w;
    struct acl acl = make_acl(6, 4, 0, 4, 0), other = make_acl(7, 7, 7, 7, 7);
    struct vmfs_inode *clone;
    char large[3000];
    size_t length;
    uint32_t epoch;
    (void)state;
    up(&w);
    memset(large, 'x', sizeof large);
    set(w.dir, VMFS_XATTR_DEFAULT, &other, sizeof other);       /* for what is made here anew, and a clone is not */
    assert_int_equal(vmfs_snapshot_take(w.file, "s", &epoch), 0);
    set(w.file, VMFS_XATTR_ACCESS, &acl, sizeof acl);
    set(w.file, "user.small", "value", 5);
    set(w.file, "user.large", large, sizeof large);             /* in a block of its own */
    set(w.file, VMFS_XATTR_CAPABILITY, "all", 3);
    chmod_to(w.file, 06750);
    assert_int_equal(vmfs_clone(w.file, "s", w.dir, "clone", &clone), 0);
    assert_int_equal(mode_of(w.file), 06750);
    check_set(w.file, VMFS_XATTR_CAPABILITY, "all", 3);
    for (unsigned round = 0; round < 2; round++) {
        acl = make_acl(7, 4, 0, 5, 0);
        check_set(clone, VMFS_XATTR_ACCESS, &acl, sizeof acl);
        check_set(clone, "user.small", "value", 5);
        check_set(clone, "user.large", large, sizeof large);
        assert_int_equal(vmfs_getxattr(clone, VMFS_XATTR_CAPABILITY, NULL, 0, &length), -ENODATA);
        assert_int_equal(mode_of(clone), 0750);
        assert_int_equal(stat_of(clone).st_uid, stat_of(w.file).st_uid);
        assert_int_equal(stat_of(clone).st_gid, stat_of(w.file).st_gid);
        if (round)
            break;
        assert_int_equal(vmfs_removexattr(w.file, "user.large"), 0);
        set(w.file, "user.small", "other", 5);
        assert_int_equal(vmfs_unlink(w.dir, "f"), 0);
        vmfs_orphans_drain(w.a.vol);
    }
    vmfs_inode_put(clone);
    down(&w);
}

/* Snapshots have no attributes: what was set stays, but what was in the file then gets no rights that it did not have. */
static void
test_rollback_leaves_attributes(void **state)
{
    struct world w;
    size_t length;
    uint32_t epoch;
    (void)state;
    up(&w);
    set(w.file, "user.a", "old", 3);
    assert_int_equal(vmfs_snapshot_take(w.file, "s", &epoch), 0);
    set(w.file, "user.a", "new", 3);
    set(w.file, VMFS_XATTR_CAPABILITY, "all", 3);
    chmod_to(w.file, 04711);
    assert_int_equal(vmfs_open(w.file, false), 0);
    assert_int_equal(vmfs_rollback(w.file, "s"), -EBUSY);
    vmfs_close(w.file);
    assert_int_equal(mode_of(w.file), 04711);
    check_set(w.file, VMFS_XATTR_CAPABILITY, "all", 3);
    assert_int_equal(vmfs_rollback(w.file, "s"), 0);
    assert_int_equal(mode_of(w.file), 0711);
    check_set(w.file, "user.a", "new", 3);
    assert_int_equal(vmfs_getxattr(w.file, VMFS_XATTR_CAPABILITY, NULL, 0, &length), -ENODATA);
    down(&w);
}

static atomic_bool written;

static void *
give_rights(void *arg)
{
    while (!written)
        chmod_to(arg, 06755);
    return NULL;
}

/* Somebody makes it a program with rights again and again while it is written: what is said to be written is. */
static void
test_a_write_is_whole_whatever_rights_come(void **state)
{
    static uint8_t data[4096] __attribute__((aligned(4096)));
    pthread_t thread;
    struct world w;
    (void)state;
    up(&w);
    assert_int_equal(vmfs_write(w.file, 0, data, sizeof data), sizeof data);
    written = false;
    assert_int_equal(pthread_create(&thread, NULL, give_rights, w.file), 0);
    for (unsigned i = 0; i < 5000; i++) {
        struct vmfs_io io = { .write = true, .flags = VMFS_IO_DROP_SET_ID, .inode = w.file, .size = sizeof data, .data = data };
        assert_int_equal(vmfs_io_run(&io), sizeof data);
    }
    written = true;
    pthread_join(thread, NULL);
    down(&w);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_clone_has_attributes_of_its_own),
        cmocka_unit_test(test_rollback_leaves_attributes),
        cmocka_unit_test(test_lists_follow_the_mode),
        cmocka_unit_test(test_lists_are_handed_on),
        cmocka_unit_test(test_writing_takes_rights),
        cmocka_unit_test(test_time_of_writing),
        cmocka_unit_test(test_a_write_is_whole_whatever_rights_come),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
