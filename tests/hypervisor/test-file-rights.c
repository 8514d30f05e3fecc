/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Files given to a user who is not to be trusted, out of a folder in which others have put links. */
#include "tests/test.h"

#include "hypervisor/host/file_rights.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static const struct file_user user = { 74210, 74210 };
static char top[] = "/tmp/botella-rights-XXXXXX";
static int folder;

static void
make(const char *path, mode_t mode, gid_t gid)
{
    int fd = openat(folder, path, O_WRONLY | O_CREAT | O_EXCL, 0600);
    assert_true(fd >= 0 && fchown(fd, 0, gid) == 0 && fchmod(fd, mode) == 0 && close(fd) == 0);
}

static struct stat
look(const char *path)
{
    struct stat st;
    assert_int_equal(fstatat(folder, path, &st, 0), 0);
    return st;
}

static int
lend(const char *path, mode_t bits)
{
    int fd = file_rights_open(folder, path);
    int result = fd < 0 ? fd : file_rights_lend(fd, &user, bits);
    if (fd >= 0)
        close(fd);
    return result;
}

static int
give(const char *path)
{
    int fd = file_rights_open(folder, path);
    int result = fd < 0 ? fd : file_rights_give(fd, &user);
    if (fd >= 0)
        close(fd);
    return result;
}

/* What the group before had is not for this one: who may write into a guest's folder can say what root does there. */
static void
lends_no_more_than_asked(void **state)
{
    (void)state;
    make("kernel", 0660, 100);
    assert_int_equal(lend("kernel", 4), 1);
    assert_int_equal(look("kernel").st_mode & 07777, 0640);
    assert_int_equal(look("kernel").st_gid, user.gid);
    assert_int_equal(lend("kernel", 4), 0);
    assert_int_equal(mkdirat(folder, "team", 0), 0);
    assert_true(fchownat(folder, "team", 0, 100, 0) == 0 && fchmodat(folder, "team", 02770, 0) == 0);
    assert_int_equal(lend("team", 1), 1);
    assert_int_equal(look("team").st_mode & 0777, 0710);
}

static void
leaves_what_may_be_read_anyway(void **state)
{
    (void)state;
    make("public", 0644, 100);
    make("his", 0, 100);
    assert_int_equal(fchownat(folder, "his", user.uid, 100, 0), 0);
    assert_int_equal(lend("public", 4), 0);
    assert_int_equal(look("public").st_gid, 100);
    assert_int_equal(lend("his", 4), 0);
}

static void
gives_a_disk(void **state)
{
    (void)state;
    make("disk", 0600, 0);
    assert_int_equal(give("disk"), 1);
    assert_int_equal(look("disk").st_uid, user.uid);
    assert_int_equal(look("disk").st_mode & 07777, 0600);
    assert_int_equal(give("disk"), 0);
    assert_int_equal(give("none"), -ENOENT);
}

static void
goes_through_no_link(void **state)
{
    (void)state;
    make("secret", 0600, 0);
    assert_true(symlinkat("secret", folder, "link") == 0 && symlinkat(".", folder, "here") == 0);
    assert_int_equal(give("link"), -ELOOP);
    assert_int_equal(give("here/secret"), -ELOOP);
    assert_int_equal(lend("link", 4), -ELOOP);
    assert_int_equal(give("../secret"), -EXDEV);
    assert_int_equal(give("/etc/passwd"), -EXDEV);
    assert_int_equal(look("secret").st_uid, 0);
    assert_int_equal(look("secret").st_mode & 07777, 0600);
}

static int
set_up(void **state)
{
    (void)state;
    assert_non_null(mkdtemp(top));
    folder = file_rights_open_folder(top);
    return folder < 0;
}

static int
tear_down(void **state)
{
    (void)state;
    static const char *const files[] = { "kernel", "public", "his", "disk", "secret", "link", "here" };
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++)
        unlinkat(folder, files[i], 0);
    unlinkat(folder, "team", AT_REMOVEDIR);
    close(folder);
    return rmdir(top);
}

int
main(void)
{
    if (getuid()) {
        printf("1..0 # SKIP only root gives files away\n");
        return 0;
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lends_no_more_than_asked), cmocka_unit_test(leaves_what_may_be_read_anyway),
        cmocka_unit_test(gives_a_disk), cmocka_unit_test(goes_through_no_link),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
