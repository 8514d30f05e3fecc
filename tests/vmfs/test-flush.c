/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Flushes that are shared; the test is the LUN, and says when each is done. */
#include "tests/test.h"

#include "base/scope.h"
#include "vmfs/core.h"
#include "vmfs/meta/flush.h"

#include <errno.h>
#include <string.h>

struct world {
    struct lun_queue queue;
    struct vmfs_volume vol;
    struct vmfs_unflushed file, other;
    struct lun_io *io;              /* under way */
    unsigned flushes;
};

struct waiter {
    struct vmfs_flush flush;
    int result;                     /* 1: not told yet */
};

static void
submit(struct lun_queue *queue, struct lun_io *io)
{
    struct world *w = CONTAINER_OF(queue, struct world, queue);
    assert_int_equal(io->op, LUN_FLUSH);
    assert_null(w->io);             /* one at a time */
    w->io = io;
    w->flushes++;
}

static const struct lun_ops lun_ops = { .name = "test", .submit = submit };

static void
complete(struct world *w, int result)
{
    struct lun_io *io = w->io;
    assert_non_null(io);
    w->io = NULL;
    io->done(io, result);
}

static void
told(struct vmfs_flush *flush, int error)
{
    struct waiter *waiter = flush->arg;
    assert_int_equal(waiter->result, 1);
    waiter->result = error;
}

static void
ask(struct world *w, struct waiter *waiter)
{
    *waiter = (struct waiter){ .flush = { .done = told, .arg = waiter }, .result = 1 };
    vmfs_flush_submit(&w->vol, &w->file, &waiter->flush);
}

static void
write_and_ask(struct world *w, struct waiter *waiter)
{
    w->file.written = true;
    ask(w, waiter);
}

static int
set_up(void **state)
{
    struct world *w = *state = calloc(1, sizeof *w);
    w->queue.ops = &lun_ops;
    w->vol.queue = &w->queue;
    return vmfs_flusher_open(&w->vol);
}

static int
tear_down(void **state)
{
    struct world *w = *state;
    vmfs_flusher_close(&w->vol);
    free(w);
    return 0;
}

static void
test_who_writes_meanwhile_waits_for_the_next(void **state)
{
    struct world *w = *state;
    struct waiter first, later[16];
    write_and_ask(w, &first);
    for (unsigned i = 0; i < ARRAY_SIZE(later); i++)
        write_and_ask(w, &later[i]);
    assert_int_equal(w->flushes, 1);
    complete(w, 0);
    assert_int_equal(first.result, 0);
    for (unsigned i = 0; i < ARRAY_SIZE(later); i++)
        assert_int_equal(later[i].result, 1);
    complete(w, 0);
    for (unsigned i = 0; i < ARRAY_SIZE(later); i++)
        assert_int_equal(later[i].result, 0);
    assert_int_equal(w->flushes, 2);
    assert_null(w->io);
}

/* Whoever has written nothing since waits for the flush that covers the rest, and for none if that has ended. */
static void
test_nothing_is_flushed_twice(void **state)
{
    struct world *w = *state;
    struct waiter first, same, next, same_as_next, none;
    write_and_ask(w, &first);
    ask(w, &same);
    write_and_ask(w, &next);
    ask(w, &same_as_next);
    assert_int_equal(same.result, 1);
    complete(w, 0);
    assert_int_equal(first.result, 0);
    assert_int_equal(same.result, 0);
    assert_int_equal(next.result, 1);
    assert_int_equal(same_as_next.result, 1);
    complete(w, 0);
    assert_int_equal(next.result, 0);
    assert_int_equal(same_as_next.result, 0);
    ask(w, &none);
    assert_int_equal(none.result, 0);
    assert_int_equal(w->flushes, 2);
}

/* A daemon before this one may have written it, or this one when it knew the file by another object. */
static void
test_what_is_not_known_is_flushed_once(void **state)
{
    struct world *w = *state;
    struct waiter waiter;
    for (unsigned i = 0; i < 2; i++) {
        ask(w, &waiter);
        if (i == 0)
            complete(w, 0);
        assert_int_equal(waiter.result, 0);
    }
    assert_int_equal(w->flushes, 1);
}

/* What a flush that failed was for is durable after the next good one. */
static void
test_error_is_told_to_those_it_is_of(void **state)
{
    struct world *w = *state;
    struct waiter first, same, again, next;
    write_and_ask(w, &first);
    ask(w, &same);
    complete(w, -EIO);
    assert_int_equal(first.result, -EIO);
    assert_int_equal(same.result, -EIO);
    ask(w, &again);
    assert_int_equal(again.result, 1);
    complete(w, 0);
    assert_int_equal(again.result, 0);
    ask(w, &next);
    assert_int_equal(next.result, 0);
    assert_int_equal(w->flushes, 2);
}

/* The journal flushes for itself what its transactions point to. */
static void
test_flush_of_somebody_else_is_good_enough(void **state)
{
    struct world *w = *state;
    struct waiter other, waiter;
    w->file.written = true;
    vmfs_flush_note(&w->vol, &w->file);
    w->other.written = true;
    other = (struct waiter){ .flush = { .done = told, .arg = &other }, .result = 1 };
    vmfs_flush_submit(&w->vol, &w->other, &other.flush);
    ask(w, &waiter);
    assert_int_equal(waiter.result, 1);
    complete(w, 0);
    assert_int_equal(waiter.result, 0);
    assert_int_equal(other.result, 0);
    assert_int_equal(w->flushes, 1);
}

/* --- files that are given away ------------------------------------------------------------------------------------------------- */

/* The LUN answers at once here: vmfs_flush_rest() waits. */
static void
submit_and_complete(struct lun_queue *queue, struct lun_io *io)
{
    submit(queue, io);
    complete(CONTAINER_OF(queue, struct world, queue), 0);
}

static const struct lun_ops prompt_ops = { .name = "prompt", .submit = submit_and_complete };

/* Gives the file away: so many flushes. */
static unsigned
give_away(struct world *w, struct vmfs_unflushed *file)
{
    unsigned before = w->flushes;
    w->queue.ops = &prompt_ops;
    assert_int_equal(vmfs_flush_rest(&w->vol, file), 0);
    w->queue.ops = &lun_ops;
    return w->flushes - before;
}

static void
test_what_was_written_goes_before_the_file(void **state)
{
    struct world *w = *state;
    struct waiter waiter;
    assert_int_equal(give_away(w, &w->file), 1);        /* what a daemon before has written */
    assert_int_equal(give_away(w, &w->file), 0);
    w->file.written = true;
    assert_int_equal(give_away(w, &w->other), 0);
    assert_int_equal(give_away(w, &w->file), 1);
    write_and_ask(w, &waiter);
    complete(w, -EIO);
    assert_int_equal(give_away(w, &w->file), 1);
    assert_int_equal(give_away(w, &w->file), 0);
}

/* A file that was written and closed is not known for ever. */
static void
test_what_is_forgotten_goes_before_any_file(void **state)
{
    struct world *w = *state;
    assert_int_equal(give_away(w, NULL), 1);
    vmfs_flush_forget(&w->vol, &w->file);
    assert_int_equal(give_away(w, NULL), 0);
    w->file.written = true;
    vmfs_flush_forget(&w->vol, &w->file);
    assert_int_equal(give_away(w, &w->other), 1);
    assert_int_equal(give_away(w, NULL), 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_who_writes_meanwhile_waits_for_the_next, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_nothing_is_flushed_twice, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_what_is_not_known_is_flushed_once, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_error_is_told_to_those_it_is_of, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_flush_of_somebody_else_is_good_enough, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_what_was_written_goes_before_the_file, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_what_is_forgotten_goes_before_any_file, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
