/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"

#include "base/process.h"
#include "base/scope.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>

/* Runs a shell 'script' and returns its output. */
static char *
shell(const char *script)
{
    char *const argv[] = { (char *)"/bin/sh", (char *)"-c", (char *)script, NULL };
    char *text = NULL;
    assert_int_equal(process_output(argv, 5000, &text), 0);
    return text;
}

static void
children_inherit_nothing_but_what_they_are_given(void **state)
{
    (void)state;
    int inherited = memfd_create("leak", 0);
    char *text = shell("ls /proc/self/fd | tr '\\n' ' '; ps -o sid= -p $$ >/dev/null; umask");
    assert_null(strstr(text, "512"));
    /* 0, 1, 2 and the one that ls itself opened */
    assert_non_null(strstr(text, "0 1 2 3 0077"));
    free(text);
    close(inherited);
}

static void
descriptors_come_in_order(void **state)
{
    (void)state;
    int fds[2];
    for (int i = 0; i < 2; i++) {
        fds[i] = memfd_create("given", MFD_CLOEXEC);
        assert_int_equal(dprintf(fds[i], "given %d\n", i), 8);
    }
    /* in places that overlap the ones they shall go to */
    int high = fcntl(fds[0], F_DUPFD_CLOEXEC, 4);
    int swapped[2] = { high, fds[1] };
    int output = memfd_create("output", MFD_CLOEXEC);
    char *const argv[] = { (char *)"/bin/sh", (char *)"-c", (char *)"cat /proc/self/fd/3 /proc/self/fd/4", NULL };
    struct process process = PROCESS_NONE;
    assert_int_equal(process_start(&(struct process_options){ .argv = argv, .fds = swapped, .fd_count = 2,
                                                              .output = output },
                                   &process), 0);
    int status = -1;
    assert_true(process_wait(&process, 5000, &status));
    assert_int_equal(status, 0);
    char text[64] = "";
    assert_int_equal(pread(output, text, sizeof text, 0), 16);
    assert_string_equal(text, "given 0\ngiven 1\n");
    process_forget(&process);
    close(high);
    close(fds[0]);
    close(fds[1]);
    close(output);
}

static void
failures_to_start_are_told(void **state)
{
    (void)state;
    struct process process = { 77, 0, -1 };
    char *const nothing[] = { (char *)"/nonexistent/program", NULL };
    assert_int_equal(process_start(&(struct process_options){ .argv = nothing, .output = -1 }, &process), -ENOENT);
    char *const folder[] = { (char *)"/tmp", NULL };
    assert_int_equal(process_start(&(struct process_options){ .argv = folder, .output = -1 }, &process), -EACCES);
    char *const good[] = { (char *)"/bin/true", NULL };
    assert_int_equal(process_start(&(struct process_options){ .argv = good, .output = -1, .cpus = "900" }, &process),
                     -EINVAL);
    int not_a_cgroup = open("/dev/full", O_WRONLY | O_CLOEXEC);
    assert_int_equal(process_start(&(struct process_options){ .argv = good, .output = -1, .cgroup_fds = &not_a_cgroup,
                                                              .cgroup_count = 1 }, &process), -ENOSPC);
    close(not_a_cgroup);
    assert_int_equal(process.pid, 77);
    assert_int_equal(waitpid(-1, NULL, WNOHANG), -1);
}

static void
is_known_by_number_and_time(void **state)
{
    (void)state;
    char *const argv[] = { (char *)"/bin/sleep", (char *)"60", NULL };
    struct process process = PROCESS_NONE, found = PROCESS_NONE;
    assert_int_equal(process_start(&(struct process_options){ .argv = argv, .output = -1 }, &process), 0);
    assert_true(process.start_ticks > 0);
    assert_int_equal(getsid(process.pid), process.pid);
    assert_int_equal(process_find(process.pid, process.start_ticks + 1, &found), -ESRCH);
    assert_int_equal(process_find(process.pid, process.start_ticks, &found), 0);
    assert_false(process_ended(&found, NULL));
    assert_false(process_wait(&found, 20, NULL));
    assert_int_equal(process_signal(&found, SIGKILL), 0);
    int status = 0;
    assert_true(process_wait(&process, 5000, &status));
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
    char text[64];
    assert_string_equal(process_status_text(status, text, sizeof text), "signal 9 (Killed)");
    assert_true(process_ended(&found, &status));
    assert_int_equal(status, -1);
    assert_int_equal(process_signal(&found, SIGKILL), -ESRCH);
    assert_int_equal(process_find(process.pid, process.start_ticks, &found), -ESRCH);
    process_forget(&found);
    process_forget(&process);
    assert_int_equal(process_find(1, 0, &found), -ESRCH);
}

static void
output_has_a_limit_of_time(void **state)
{
    (void)state;
    char *text = NULL;
    char *const slow[] = { (char *)"/bin/sleep", (char *)"60", NULL };
    assert_int_equal(process_output(slow, 50, &text), -ETIMEDOUT);
    char *const bad[] = { (char *)"/bin/false", NULL };
    assert_int_equal(process_output(bad, 5000, &text), BOT_EQEMU);
    assert_null(text);
}

static void
rights_can_be_dropped(void **state)
{
    (void)state;
    if (getuid())
        return; /* nobody but root can */
    char *const argv[] = { (char *)"/usr/bin/id", NULL };
    int output = memfd_create("output", MFD_CLOEXEC);
    gid_t group = 65534;
    struct process process = PROCESS_NONE;
    assert_int_equal(process_start(&(struct process_options){ .argv = argv, .output = output, .uid = 65534,
                                                              .gid = 65534,
                                                              .groups = &group, .group_count = 1, .cpus = "0" },
                                                                  &process), 0);
    assert_true(process_wait(&process, 5000, NULL));
    process_forget(&process);
    char text[256] = "";
    assert_true(pread(output, text, sizeof text - 1, 0) > 0);
    assert_non_null(strstr(text, "uid=65534"));
    assert_null(strstr(text, "root"));
    close(output);
}

/* A positive score, as lowering it below 0 needs a capability. */
static void
oom_score_is_inherited_only_on_request(void **state)
{
    char *const argv[] = { (char *)"/bin/sh", (char *)"-c", (char *)"exit $(($(cat /proc/self/oom_score_adj) / 10))", NULL };
    (void)state;
    int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
    if (write(fd, "0", 1) != 1)
        skip();                 /* a container's minimum is higher */
    assert_int_equal(write(fd, "70", 2), 2);
    close(fd);
    for (int keeps = 0; keeps < 2; keeps++) {
        struct process process;
        int status;
        assert_int_equal(process_start(&(struct process_options){ .argv = argv, .output = -1, .keeps_oom_score = keeps }, &process), 0);
        assert_true(process_wait(&process, 60000, &status));
        assert_int_equal(WEXITSTATUS(status), keeps ? 7 : 0);
        process_forget(&process);
    }
}

static void
reserved_descriptors_are_reused(void **state)
{
    char *const argv[] = { (char *)"/bin/sh", (char *)"-c", (char *)"cd /proc/$$/fd; test -c 257 -a -f 258 -a ! -e 259", NULL };
    int fds[PROCESS_FDS_MAX], status;
    (void)state;
    process_reserve_fds();
    CLEANUP_CLOSE int null = open("/dev/null", O_RDONLY);
    CLEANUP_CLOSE int last = memfd_create("last", 0);
    assert_true(null >= 64);
    for (size_t i = 0; i < PROCESS_FDS_MAX; i++)
        fds[i] = i + 1 < PROCESS_FDS_MAX ? null : last;
    for (int round = 0; round < 70; round++) {
        const struct process_options options = { .argv = argv, .fds = fds, .fd_count = PROCESS_FDS_MAX, .output = -1 };
        struct process process;
        assert_int_equal(process_start(&options, &process), 0);
        assert_true(process.pidfd >= 64 && process_wait(&process, 60000, &status) && status == 0);
        process_forget(&process);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(children_inherit_nothing_but_what_they_are_given), cmocka_unit_test(descriptors_come_in_order),
        cmocka_unit_test(failures_to_start_are_told), cmocka_unit_test(is_known_by_number_and_time),
        cmocka_unit_test(output_has_a_limit_of_time), cmocka_unit_test(rights_can_be_dropped),
        cmocka_unit_test(oom_score_is_inherited_only_on_request), cmocka_unit_test(reserved_descriptors_are_reused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
