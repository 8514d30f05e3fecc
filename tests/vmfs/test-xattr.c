/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Extended attributes: against a model in memory, on two hosts in turn, one of which dies now and then. */
#include "tests/test.h"

#include "base/scope.h"
#include "tests/vmfs/mount_fixture.h"
#include "vmfs/inode/xattr.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define SIZE  (512ull << 20)
#define NAMES 40u

struct world {
    struct ram_lun *ram;
    struct mount_host host[2];
    uint64_t seed;
    int length[NAMES];          /* -1: not set */
    uint8_t fill[NAMES];
};

static uint32_t
some(struct world *w, uint32_t n)
{
    w->seed = w->seed * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)(w->seed >> 33) % n;
}

static void
up(struct world *w)
{
    *w = (struct world){ .ram = mount_lun(SIZE, true), .seed = 5 };
    mount_up(&w->host[0], w->ram, 0);
    mount_up(&w->host[1], w->ram, 1);
    memset(w->length, -1, sizeof w->length);
}

static void
down(struct world *w)
{
    mount_down(&w->host[1]);
    mount_down(&w->host[0]);
    mount_lun_free(w->ram);
}

static const char *
name_of(unsigned i)
{
    static char name[260];
    snprintf(name, sizeof name, "user.%0*u", (int)(i % 7 == 0 ? 200 : 1 + i % 9), i);
    return name;
}

static void
check_all(struct world *w, struct vmfs_inode *inode)
{
    uint8_t value[5000];
    char names[9000];
    size_t length, expected = 0;
    for (unsigned i = 0; i < NAMES; i++) {
        int err = vmfs_getxattr(inode, name_of(i), value, sizeof value, &length);
        assert_int_equal(err, w->length[i] < 0 ? -ENODATA : 0);
        if (err)
            continue;
        assert_int_equal(length, w->length[i]);
        for (size_t k = 0; k < length; k++)
            assert_int_equal(value[k], w->fill[i]);
        expected += strlen(name_of(i)) + 1;
    }
    assert_int_equal(vmfs_listxattr(inode, true, names, sizeof names, &length), 0);
    assert_int_equal(length, expected);
}

static void
change_one(struct world *w, struct vmfs_inode *inode)
{
    uint8_t value[5000];
    unsigned i = some(w, NAMES);
    if (some(w, 3) == 0) {
        assert_int_equal(vmfs_removexattr(inode, name_of(i)), w->length[i] < 0 ? -ENODATA : 0);
        w->length[i] = -1;
        return;
    }
    size_t length = some(w, 10) == 0 ? some(w, 4100) : some(w, 300);
    memset(value, (int)(i + length), sizeof value);
    int err = vmfs_setxattr(inode, name_of(i), value, length, 0);
    if (err == -ENOSPC)
        return;
    assert_int_equal(err, 0);
    w->length[i] = (int)length;
    w->fill[i] = (uint8_t)(i + length);
}

static void
test_model(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    vmfs_inode_put(mount_make(w.host[0].root, "f", S_IFREG | 0644));
    for (unsigned round = 0; round < 60; round++) {
        unsigned who = some(&w, 2);
        struct vmfs_inode *inode = mount_walk(&w.host[who], "f");
        check_all(&w, inode);
        for (unsigned i = some(&w, 30); i > 0; i--)
            change_one(&w, inode);
        check_all(&w, inode);
        assert_int_equal(vmfs_fsync(inode, false), 0);
        vmfs_inode_put(inode);
        if (some(&w, 4) == 0) {
            mount_crash(&w.host[who]);
            mount_up(&w.host[who], w.ram, who);
        }
    }
    down(&w);
}

static void
test_errors(void **state)
{
    struct world w;
    char name[300] = "user.", names[100], value[10];
    size_t length;
    (void)state;
    up(&w);
    struct vmfs_inode *f = mount_make(w.host[0].root, "f", S_IFREG | 0644);
    assert_int_equal(vmfs_setxattr(f, "other.a", "v", 1, 0), -EOPNOTSUPP);
    assert_int_equal(vmfs_setxattr(f, "system.a", "v", 1, 0), -EOPNOTSUPP);
    assert_int_equal(vmfs_setxattr(f, "user.", "v", 1, 0), -EINVAL);
    memset(name + 5, 'n', 251);
    assert_int_equal(vmfs_setxattr(f, name, "v", 1, 0), -ERANGE);
    assert_int_equal(vmfs_setxattr(f, "user.a", "v", 1, VMFS_XATTR_REPLACE), -ENODATA);
    assert_int_equal(vmfs_setxattr(f, "user.a", "value", 5, VMFS_XATTR_CREATE), 0);
    assert_int_equal(vmfs_setxattr(f, "user.a", "v", 1, VMFS_XATTR_CREATE), -EEXIST);
    assert_int_equal(vmfs_getxattr(f, "user.a", value, 4, &length), -ERANGE);
    assert_int_equal(vmfs_getxattr(f, "user.a", NULL, 0, &length), 0);
    assert_int_equal(length, 5);
    assert_int_equal(vmfs_setxattr(f, "trusted.a", "v", 1, 0), 0);
    assert_int_equal(vmfs_listxattr(f, false, names, sizeof names, &length), 0);
    assert_int_equal(length, 7);
    assert_string_equal(names, "user.a");
    assert_int_equal(vmfs_listxattr(f, true, names, 7, &length), -ERANGE);
    vmfs_inode_put(f);
    down(&w);
}

/* What is packed wrongly is not read beyond its end. */
static void
test_damaged_area(void **state)
{
    uint8_t area[64] = { 3, 0, 2, 0, 'a', 'b', 'c', 'v', 'w' };
    size_t at = 0;
    (void)state;
    assert_true(vmfs_xattrs_are_valid(area, sizeof area));
    assert_non_null(vmfs_xattr_next(area, sizeof area, &at));
    assert_int_equal(at, 9);
    assert_null(vmfs_xattr_next(area, sizeof area, &at));
    area[20] = 1;                               /* behind the end */
    assert_false(vmfs_xattrs_are_valid(area, sizeof area));
    area[20] = 0;
    area[1] = 1;
    assert_false(vmfs_xattrs_are_valid(area, sizeof area));
    area[1] = 0;
    area[2] = 58;                               /* one byte more than there is */
    at = 0;
    assert_null(vmfs_xattr_next(area, sizeof area, &at));
    assert_false(vmfs_xattrs_are_valid(area, sizeof area));
    area[2] = 57;
    assert_true(vmfs_xattrs_are_valid(area, sizeof area));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_damaged_area),
        cmocka_unit_test(test_errors),
        cmocka_unit_test(test_model),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
