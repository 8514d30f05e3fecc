/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Messages that several threads log at the same time all reach the log. */
#include "tests/test.h"

#include "base/log.h"
#include "base/log_queue.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define THREADS 4
#define MESSAGES 5000

static void *
log_many(void *arg)
{
    (void)arg;
    for (int i = 0; i < MESSAGES; i++)
        log_warn("message %d", i);
    return NULL;
}

static void
no_message_is_dropped(void **state)
{
    pthread_t threads[THREADS];
    char line[256];
    int found = 0, saved = dup(STDERR_FILENO);
    FILE *file = tmpfile();
    (void)state;
    assert_non_null(file);
    assert_int_equal(dup2(fileno(file), STDERR_FILENO), STDERR_FILENO);
    log_open("test-log", true, false);
    for (int i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, log_many, NULL), 0);
    for (int i = 0; i < THREADS; i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    log_close();
    assert_int_equal(dup2(saved, STDERR_FILENO), STDERR_FILENO);
    close(saved);
    assert_int_equal(fseek(file, 0, SEEK_SET), 0);
    while (fgets(line, sizeof line, file))
        found += strstr(line, "warning: message ") != NULL;
    assert_int_equal(fclose(file), 0);
    assert_int_equal(found, THREADS * MESSAGES);
}

static void
a_stalled_log_holds_up_nobody(void **state)
{
    char line[256];
    int ends[2], saved = dup(STDERR_FILENO);
    long written = 0, dropped = 0, total = 3L * LOG_QUEUE_MAX;
    (void)state;
    assert_int_equal(pipe(ends), 0);
    FILE *file = fdopen(ends[0], "r");
    assert_non_null(file);
    assert_int_equal(dup2(ends[1], STDERR_FILENO), STDERR_FILENO);
    alarm(120);
    log_open("test-log", true, false);
    log_queue_start();
    for (long i = 0; i < total; i++)
        log_err("message %ld", i);
    while (written + dropped < total && fgets(line, sizeof line, file)) {
        const char *count = strstr(line, "warning: ");
        written += !count;
        dropped += count ? strtol(count + strlen("warning: "), NULL, 10) : 0;
    }
    log_note("the last one");
    log_close();
    assert_int_equal(dup2(saved, STDERR_FILENO), STDERR_FILENO);
    close(saved);
    close(ends[1]);
    assert_non_null(fgets(line, sizeof line, file));
    assert_non_null(strstr(line, "the last one"));
    assert_true(written >= LOG_QUEUE_MAX && dropped > 0);
    assert_int_equal(fclose(file), 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_message_is_dropped),
        cmocka_unit_test(a_stalled_log_holds_up_nobody),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
