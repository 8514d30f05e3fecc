/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"

#include "base/scope.h"
#include "hypervisor/host/console.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>

static char top[64], path[96];

/* The other side of a console: says something, hears something, and may hang up. */
struct guest_side {
    int listening;
    const char *says;
    size_t hears;
    char heard[256];
    bool hangs_up;
    pthread_t thread;
    int fd;
};

static void *
guest_run(void *arg)
{
    struct guest_side *side = arg;
    while ((side->fd = accept(side->listening, NULL, NULL)) < 0)
        usleep(1000);
    (void)!send(side->fd, side->says, strlen(side->says), MSG_NOSIGNAL);
    for (size_t have = 0; have < side->hears;) {
        ssize_t got = read(side->fd, side->heard + have, side->hears - have);
        if (got <= 0)
            break;
        have += (size_t)got;
    }
    if (side->hangs_up)
        close(side->fd);
    return NULL;
}

static void
guest_start(struct guest_side *side)
{
    side->listening = console_listen(path);
    assert_true(side->listening >= 0);
    assert_int_equal(pthread_create(&side->thread, NULL, guest_run, side), 0);
}

static void
guest_stop(struct guest_side *side)
{
    pthread_join(side->thread, NULL);
    if (!side->hangs_up)
        close(side->fd);
    close(side->listening);
}

static void
bytes_go_both_ways_until_the_escape(void **state)
{
    (void)state;
    struct guest_side side = { .says = "login: ", .hears = 5 };
    enum console_end end;
    int in[2], out[2];
    char text[64] = "";
    assert_int_equal(pipe(in) || pipe(out), 0);
    guest_start(&side);
    struct stat st;
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0600);
    assert_int_equal(write(in[1], "root\n", 5), 5);
    assert_int_equal(write(in[1], "\x1dignored", 8), 8);
    assert_int_equal(console_attach(path, in[0], out[1], false, &end), 0);
    assert_int_equal(end, CONSOLE_ESCAPED);
    guest_stop(&side);
    assert_string_equal(side.heard, "root\n");
    fcntl(out[0], F_SETFL, O_NONBLOCK);
    ssize_t got = read(out[0], text, sizeof text - 1);
    assert_true(got < 0 || !strncmp(text, "login: ", (size_t)got));
    for (int i = 0; i < 2; i++)
        close(in[i]), close(out[i]);
}

static void
it_ends_with_the_guest_or_the_input(void **state)
{
    (void)state;
    struct guest_side side = { .says = "bye\n", .hangs_up = true };
    enum console_end end;
    int in[2], out[2];
    char text[64] = "";
    assert_int_equal(pipe(in) || pipe(out), 0);
    guest_start(&side);
    close(in[1]);
    assert_int_equal(console_attach(path, in[0], out[1], true, &end), 0);
    assert_int_equal(end, CONSOLE_CLOSED);
    assert_int_equal(read(out[0], text, sizeof text), 4);
    guest_stop(&side);
    struct guest_side quiet = { .says = "" };
    guest_start(&quiet);
    assert_int_equal(console_attach(path, in[0], out[1], false, &end), 0);
    assert_int_equal(end, CONSOLE_NO_INPUT);
    guest_stop(&quiet);
    close(in[0]);
    close(out[0]);
    close(out[1]);
    assert_int_equal(console_attach("/nonexistent", 0, 1, false, &end), -ENOENT);
    char longer[200];
    memset(longer, 'x', sizeof longer - 1);
    longer[199] = '\0';
    assert_int_equal(console_attach(longer, 0, 1, false, &end), -ENAMETOOLONG);
    assert_int_equal(console_listen(longer), -ENAMETOOLONG);
}

/* --- the log ------------------------------------------------------------------------------------------------------ */

static void
append(int fd, unsigned first, unsigned last)
{
    for (unsigned n = first; n < last; n++)
        assert_true(dprintf(fd, "line %08u\n", n) == 14);
}

/* Checks that the log ends with line 'last' - 1 and misses none before it.  Returns how many it has. */
static unsigned
check_log(const char *log, unsigned last)
{
    char line[64];
    unsigned expected = 0, count = 0, number;
    FILE *file = fopen(log, "r");
    assert_non_null(file);
    while (fgets(line, sizeof line, file)) {
        if (sscanf(line, "line %u", &number) != 1 || strlen(line) != 14)
            continue; /* the first one may be cut */
        if (count++)
            assert_int_equal(number, expected);
        expected = number + 1;
    }
    fclose(file);
    assert_int_equal(expected, last);
    return count;
}

static void
trim_in(const char *directory)
{
    char log[160];
    snprintf(log, sizeof log, "%s/log", directory);
    assert_int_equal(console_log_trim(log, 1000), -ENOENT);
    CLEANUP_CLOSE int fd = open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    assert_true(fd >= 0);
    append(fd, 0, 100);
    assert_int_equal(console_log_trim(log, 100 * 14), 0);
    assert_int_equal(check_log(log, 100), 100);
    append(fd, 100, 100000);
    assert_int_equal(console_log_trim(log, 1u << 20), 0);
    struct stat st;
    assert_int_equal(stat(log, &st), 0);
    assert_true(st.st_size <= 1 << 20 && st.st_size >= (1 << 19) - 64);
    append(fd, 100000, 100100);
    assert_true(check_log(log, 100100) > 30000);
    unlink(log);
}

static void
a_log_keeps_its_end(void **state)
{
    (void)state;
    trim_in(top);           /* on a disk: a range is taken out */
    trim_in("/dev/shm");    /* in memory: rewritten */
}

int
main(void)
{
    snprintf(top, sizeof top, "/var/tmp/botella-console-XXXXXX");
    if (!mkdtemp(top))
        return 1;
    snprintf(path, sizeof path, "%s/serial.sock", top);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bytes_go_both_ways_until_the_escape), cmocka_unit_test(it_ends_with_the_guest_or_the_input),
        cmocka_unit_test(a_log_keeps_its_end),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    unlink(path);
    rmdir(top);
    return failed;
}
