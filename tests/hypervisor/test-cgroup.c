/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"

#include "base/process.h"
#include "base/scope.h"
#include "hypervisor/host/cgroup.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

static char tag[32];

static void
write_mounts(char path[], const char *text)
{
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, text, strlen(text)), (ssize_t)strlen(text));
    close(fd);
}

static void
hierarchies_are_found(void **state)
{
    (void)state;
    char hybrid[] = "/tmp/botella-mounts-XXXXXX", none[] = "/tmp/botella-mounts-XXXXXX";
    write_mounts(hybrid, "33 23 0:29 / /nonexistent/memory rw,nosuid shared:3 - cgroup cgroup rw,memory\n"
                         "34 23 0:30 / /nonexistent/cpu rw - cgroup cgroup rw,cpu,cpuacct\n"
                         "35 23 0:31 / /nonexistent/net rw - cgroup cgroup rw,net_cls\n"
                         "nonsense\n"
                         "30 23 0:26 / /nonexistent/unified rw - cgroup2 cgroup2 rw\n");
    write_mounts(none, "30 23 0:26 / /tmp rw - tmpfs tmpfs rw\n");
    struct cgroup group;
    assert_int_equal(cgroup_find(hybrid, "botella/h1", "web", &group), 0);
    assert_int_equal(group.count, 3);
    assert_string_equal(group.directories[0].path, "/nonexistent/unified/botella/h1/web");
    assert_int_equal(group.directories[0].uses, CGROUP_V2 | CGROUP_FREEZER);
    assert_string_equal(group.directories[1].path, "/nonexistent/memory/botella/h1/web");
    assert_int_equal(group.directories[2].uses, CGROUP_CPU);
    assert_int_equal(cgroup_count(&group), 0);
    assert_int_equal(cgroup_remove(&group), 0);
    assert_int_equal(cgroup_find(none, "h1", "web", &group), -ENOENT);
    assert_int_equal(cgroup_find("/nonexistent/mounts", "h1", "web", &group), -ENOENT);
    unlink(hybrid);
    unlink(none);
}

static void
a_guest_lives_and_dies_in_its_group(void **state)
{
    (void)state;
    struct cgroup group;
    if (getuid() || cgroup_find(CGROUP_MOUNTS, tag, "web", &group)) {
        print_message("# no control groups here\n");
        return;
    }
    char why[256] = "";
    struct cgroup_limits limits = { .cpu_weight = 100, .pids = 0 };
    int error = cgroup_create(&group, &limits, why, sizeof why);
    if (error == -EROFS || error == -EACCES || error == -EPERM) {
        print_message("# control groups are read-only here\n");
        return;
    }
    assert_int_equal(error, 0);
    int entries[CGROUP_DIRECTORIES_MAX];
    int count = cgroup_open_entries(&group, entries);
    assert_int_equal(count, group.count);
    char *const argv[] = { (char *)"/bin/sh", (char *)"-c", (char *)"sleep 60 & sleep 60", NULL };
    struct process process = PROCESS_NONE;
    assert_int_equal(process_start(&(struct process_options){ .argv = argv, .output = -1, .cgroup_fds = entries,
                                                              .cgroup_count = (size_t)count }, &process), 0);
    for (int i = 0; i < count; i++)
        close(entries[i]);
    for (int i = 0; i < 100 && cgroup_count(&group) < 3; i++)
        usleep(10000);
    assert_int_equal(cgroup_count(&group), 3);
    pid_t first = 0;
    assert_int_equal(cgroup_list(&group, &first, 1), 3);
    assert_true(first > 0);
    assert_int_equal(cgroup_remove(&group), -EBUSY);
    assert_int_equal(cgroup_kill(&group), 0);
    assert_true(process_wait(&process, 5000, NULL));
    process_forget(&process);
    for (int i = 0; i < 100 && cgroup_count(&group) > 0; i++)
        usleep(10000);
    assert_int_equal(cgroup_count(&group), 0);
    assert_int_equal(cgroup_remove(&group), 0);
    assert_int_not_equal(access(group.directories[0].path, F_OK), 0);
}

static void
limits_are_set_or_refused(void **state)
{
    (void)state;
    struct cgroup group;
    char why[256] = "";
    if (getuid() || cgroup_find(CGROUP_MOUNTS, tag, "limited", &group))
        return;
    struct cgroup_limits limits = { .cpu_weight = 200, .cpu_percent = 150, .memory_bytes = 512u << 20 };
    int error = cgroup_create(&group, &limits, why, sizeof why);
    print_message("# limits: %s %s\n", bot_strerror(error), why);
    assert_true(error == 0 || why[0]);
    assert_int_equal(cgroup_remove(&group), 0);
    /* A hierarchy without controllers cannot promise anything. */
    struct cgroup bare = group;
    for (unsigned i = 0; i < bare.count; i++)
        bare.directories[i].uses &= CGROUP_V2 | CGROUP_FREEZER;
    error = cgroup_create(&bare, &limits, why, sizeof why);
    assert_true(error < 0);
    assert_int_equal(cgroup_remove(&bare), 0);
}

int
main(void)
{
    snprintf(tag, sizeof tag, "botella-test/%d", (int)getpid());
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hierarchies_are_found), cmocka_unit_test(a_guest_lives_and_dies_in_its_group),
        cmocka_unit_test(limits_are_set_or_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
