/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Messages that several threads log at the same time all reach the log. */
#include "tests/test.h"

#include "base/log.h"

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

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_message_is_dropped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
