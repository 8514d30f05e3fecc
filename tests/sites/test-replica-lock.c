/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Who makes the holder of a replica's lock give up. */
#include "tests/test.h"

#include "sites/replica.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/syscall.h>
#include <unistd.h>

static struct site_replica holder;
static bool is_watching, was_wanted;

/* The holder looks after each of the other caller's steps. */
int
flock(int fd, int operation)
{
    int result = (int)syscall(SYS_flock, fd, operation);
    int error = errno;

    if (is_watching) {
        is_watching = false;
        was_wanted |= site_replica_is_wanted(&holder);
        is_watching = true;
    }
    errno = error;
    return result;
}

static bool
disturbs_holder(unsigned wait_ms)
{
    struct site_replica other = { .folder = holder.folder };

    was_wanted = false;
    is_watching = true;
    assert_int_equal(site_replica_lock(&other, wait_ms), -EBUSY);
    is_watching = false;

    site_replica_clear(&other);
    return was_wanted;
}

static void
test_only_a_caller_that_waits_is_heard(void **unused)
{
    static struct backup_job job;
    const struct site site = { .job = &job, .name = "east" };
    char folder[] = "/tmp/botella-test-replica.XXXXXX";
    char path[sizeof folder + 16];
    (void)unused;

    assert_non_null(mkdtemp(folder));
    holder.folder.site = &site;
    snprintf(holder.folder.path, sizeof holder.folder.path, "%s/r", folder);
    assert_int_equal(site_replica_lock(&holder, 0), 0);

    assert_false(disturbs_holder(0));
    assert_true(disturbs_holder(1));
    assert_false(site_replica_is_wanted(&holder));

    site_replica_clear(&holder);
    snprintf(path, sizeof path, "%s/r.lock", folder);
    assert_int_equal(unlink(path), 0);
    snprintf(path, sizeof path, "%s/r.want", folder);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(folder), 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_a_caller_that_waits_is_heard),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
