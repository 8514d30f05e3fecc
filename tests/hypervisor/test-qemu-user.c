/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Who QEMU runs as on hosts with all kinds of users: /etc/passwd and /etc/group are ours, in a mount namespace. */
#include "tests/test.h"

#include "base/process.h"
#include "hypervisor/qemu/qemu_user.h"

#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

/* Puts 'text' in the place of 'file' in /etc; what was there is below and comes back with the namespace's end. */
static void
set_file(const char *file, const char *text)
{
    char path[64];
    snprintf(path, sizeof path, "/mnt/%s", file);
    FILE *to = fopen(path, "w");
    assert_non_null(to);
    fputs(text, to);
    assert_int_equal(fclose(to), 0);
}

static void
one_number_on_all_hosts(void **state)
{
    (void)state;
    struct qemu_user user;
    char why[256];
    set_file("passwd", "root:x:0:0::/:/bin/sh\n");
    set_file("group", "root:x:0:\n");
    assert_int_equal(qemu_user_find(&user, why, sizeof why), 0);
    assert_true(user.uid == QEMU_USER_ID && user.gid == QEMU_USER_ID && user.group_count >= 1);
    /* A user of that name is asked first, and keeps its groups. */
    set_file("passwd", "root:x:0:0::/:/bin/sh\n" QEMU_USER ":x:751:752::/:/bin/false\n");
    set_file("group", "root:x:0:\nqemus:x:752:\nothers:x:753:" QEMU_USER "\n");
    assert_int_equal(qemu_user_find(&user, why, sizeof why), 0);
    assert_true(user.uid == 751 && user.gid == 752 && user.groups[0] == 752 && user.groups[1] == 753);
}

static void
a_number_that_is_taken_is_not_shared(void **state)
{
    (void)state;
    struct qemu_user user = { .uid = 7 };
    char why[256] = "", line[128];
    snprintf(line, sizeof line, "alice:x:%d:100::/:/bin/sh\n", QEMU_USER_ID);
    set_file("passwd", line);
    set_file("group", "users:x:100:\n");
    assert_int_equal(qemu_user_find(&user, why, sizeof why), BOT_ECONFIG);
    assert_non_null(strstr(why, "user alice"));
    snprintf(line, sizeof line, "staff:x:%d:\n", QEMU_USER_ID);
    set_file("passwd", "root:x:0:0::/:/bin/sh\n");
    set_file("group", line);
    assert_int_equal(qemu_user_find(&user, why, sizeof why), BOT_ECONFIG);
    assert_non_null(strstr(why, "group staff"));
    assert_int_equal(user.uid, 7);
}

/* In some containers not even root may raise a limit. */
static bool
limits_can_be_raised(void)
{
    struct rlimit old, all = { RLIM_INFINITY, RLIM_INFINITY };
    return getrlimit(RLIMIT_MEMLOCK, &old) == 0 && setrlimit(RLIMIT_MEMLOCK, &all) == 0 && setrlimit(RLIMIT_MEMLOCK, &old) == 0;
}

/* A process of that user has no group of root's, and what is counted for each user does not limit it. */
static void
a_process_has_its_rights_only(void **state)
{
    (void)state;
    struct qemu_user user;
    char why[256], text[256] = "";
    set_file("passwd", "root:x:0:0::/:/bin/sh\n");
    set_file("group", "root:x:0:\n");
    assert_int_equal(qemu_user_find(&user, why, sizeof why), 0);
    FILE *output = tmpfile();
    char *const argv[] = { (char *)"/bin/sh", (char *)"-c", (char *)"id -u; id -g; id -G; ulimit -l; cat /mnt/secret", NULL };
    set_file("secret", "readable\n");
    assert_int_equal(chmod("/mnt/secret", 0640), 0);
    struct process process = PROCESS_NONE;
    assert_int_equal(process_start(&(struct process_options){ .argv = argv, .output = fileno(output), .uid = user.uid, .gid = user.gid,
                                                              .groups = user.groups, .group_count = (size_t)user.group_count },
                                   &process), 0);
    assert_true(process_wait(&process, 10000, NULL));
    process_forget(&process);
    rewind(output);
    (void)!fread(text, 1, sizeof text - 1, output);
    fclose(output);
    if (strncmp(text, "74210\n74210\n74210", 17) || (limits_can_be_raised() && !strstr(text, "\nunlimited\n")) || strstr(text, "readable"))
        fail_msg("%s", text);
}

/* Returns why it cannot run here, or NULL. */
static const char *
prepare(void)
{
    if (getuid() || unshare(CLONE_NEWNS) || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL))
        return "needs root and a mount namespace";
    if (mount("tmpfs", "/mnt", "tmpfs", 0, "mode=755") || system("touch /mnt/passwd /mnt/group") ||
        mount("/mnt/passwd", "/etc/passwd", NULL, MS_BIND, NULL) || mount("/mnt/group", "/etc/group", NULL, MS_BIND, NULL))
        return "needs mounts";
    return NULL;
}

int
main(void)
{
    const char *cannot = prepare();
    if (cannot) {
        printf("1..0 # SKIP %s\n", cannot);
        return 0;
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_number_on_all_hosts), cmocka_unit_test(a_number_that_is_taken_is_not_shared),
        cmocka_unit_test(a_process_has_its_rights_only),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
