/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What all filters have in common, and the textual way to stack them.
 *
 * Each operation gets a lun_io of its own for the way down.  One that is not to be carried out goes down as LUN_NOTHING, so
 * that its completion, too, comes on the queue's thread.
 */
#include "lun/filter/filter.h"

#include "base/scope.h"
#include "base/text.h"
#include "lun/backend.h"
#include "lun/iov.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct filter_queue {
    struct lun_queue queue;
    struct lun_queue *lower;
    pthread_mutex_t mutex;
    pthread_cond_t idle;
    unsigned in_flight;
};

bool
filter_matches(unsigned ops, enum lun_op op)
{
    return ops ? ops & FILTER_OP(op) : lun_op_writes(op);
}

int
filter_prefix_set(struct filter_prefix *prefix, const char *text)
{
    size_t length = strlen(text);
    if (length == 0 || length > sizeof prefix->bytes)
        return -EINVAL;
    memcpy(prefix->bytes, text, length);
    prefix->length = length;
    return 0;
}

bool
filter_prefix_matches(const struct filter_prefix *prefix, const struct lun_io *io)
{
    char begin[FILTER_PREFIX_MAX];
    if (prefix->length == 0 || io->op != LUN_WRITE || iov_size(io->iov, io->iovcnt) < prefix->length)
        return false;
    iov_copy_out(io->iov, io->iovcnt, 0, begin, prefix->length);
    return memcmp(begin, prefix->bytes, prefix->length) == 0;
}

static void
lower_done(struct lun_io *lower, int result)
{
    struct filter_io *io = CONTAINER_OF(lower, struct filter_io, lower);
    struct filter_queue *queue = io->queue;
    struct filter *filter = (struct filter *)queue->queue.lun;
    struct lun_io *upper = io->upper;
    upper->length = lower->length;
    upper->reply = lower->reply;
    if (io->decided)
        result = io->result;
    else if (filter->filter_ops->done)
        result = filter->filter_ops->done(filter, io, result);
    free(io->iov);
    free(io);
    upper->done(upper, result);
    SCOPED_LOCK(&queue->mutex);
    if (--queue->in_flight == 0)
        pthread_cond_signal(&queue->idle);
}

void
filter_pass(struct filter_io *io)
{
    lun_submit(io->queue->lower, &io->lower);
}

void
filter_send(struct filter_io *io, struct lun_io *lower)
{
    lun_submit(io->queue->lower, lower);
}

void
filter_finish(struct filter_io *io, int result)
{
    io->decided = true;
    io->result = result;
    io->lower.op = LUN_NOTHING;
    lun_submit(io->queue->lower, &io->lower);
}

static void
filter_submit(struct lun_queue *base, struct lun_io *upper)
{
    struct filter_queue *queue = (struct filter_queue *)base;
    struct filter *filter = (struct filter *)base->lun;
    struct filter_io *io = calloc(1, sizeof *io);
    if (!io)
        abort();        /* tests and demos only: nothing sensible is left to do */
    io->lower = *upper;
    io->lower.done = lower_done;
    io->upper = upper;
    io->queue = queue;
    {
        SCOPED_LOCK(&queue->mutex);
        queue->in_flight++;
    }
    if (upper->op == LUN_NOTHING)
        filter_pass(io);
    else
        filter->filter_ops->submit(filter, io);
}

static int
filter_queue_open(struct lun *base, const struct lun_queue_options *options, struct lun_queue **ret_queue)
{
    struct filter *filter = (struct filter *)base;
    struct filter_queue *queue = calloc(1, sizeof *queue);
    if (!queue)
        return -ENOMEM;
    queue->queue = (struct lun_queue){ .ops = base->ops, .lun = base };
    pthread_mutex_init(&queue->mutex, NULL);
    pthread_cond_init(&queue->idle, NULL);
    int error = lun_queue_open(filter->lower, options, &queue->lower);
    if (error < 0) {
        free(queue);
        return error;
    }
    *ret_queue = &queue->queue;
    return 0;
}

static void
filter_queue_close(struct lun_queue *base)
{
    struct filter_queue *queue = (struct filter_queue *)base;
    pthread_mutex_lock(&queue->mutex);
    while (queue->in_flight > 0)
        pthread_cond_wait(&queue->idle, &queue->mutex);
    pthread_mutex_unlock(&queue->mutex);
    lun_queue_close(queue->lower);
    pthread_cond_destroy(&queue->idle);
    pthread_mutex_destroy(&queue->mutex);
    free(queue);
}

static int
filter_path_allow(struct lun_queue *base, unsigned path, bool allow)
{
    return lun_path_allow(((struct filter_queue *)base)->lower, path, allow);
}

static uint32_t
filter_late_keys(struct lun_queue *base)
{
    return lun_late_keys(((struct filter_queue *)base)->lower);
}

static bool
filter_has_doubts(struct lun_queue *base)
{
    return lun_has_doubts(((struct filter_queue *)base)->lower);
}

static int
filter_watch(struct lun_queue *base, struct lun_watch *watch)
{
    return lun_queue_watch(((struct filter_queue *)base)->lower, watch);
}

static int
filter_expel(struct lun *base, const char *host_id, const struct lun_portals *portals)
{
    return lun_expel(((struct filter *)base)->lower, host_id, portals);
}

static int
filter_info(struct lun *base, struct lun_info *ret_info)
{
    return lun_info_refresh(((struct filter *)base)->lower, ret_info);
}

static void
filter_close(struct lun *base)
{
    struct filter *filter = (struct filter *)base;
    if (filter->filter_ops->close)
        filter->filter_ops->close(filter);
    lun_close(filter->lower);
    pthread_mutex_destroy(&filter->mutex);
    free(filter);
}

static const struct lun_ops lun_filter_ops = {
    .name = "filter", .info = filter_info, .queue_open = filter_queue_open, .submit = filter_submit,
    .path_allow = filter_path_allow, .late_keys = filter_late_keys, .has_doubts = filter_has_doubts,
    .watch = filter_watch, .expel = filter_expel, .queue_close = filter_queue_close,
    .close = filter_close,
};

void
filter_init(struct filter *filter, const struct filter_ops *ops, struct lun *lower)
{
    filter->lun = *lower;
    filter->lun.ops = &lun_filter_ops;
    filter->lun.info.can_copy = false;      /* filters need the data of a write */
    filter->filter_ops = ops;
    filter->lower = lower;
    pthread_mutex_init(&filter->mutex, NULL);
}

/* --- the textual way ------------------------------------------------------------------------------------------------------- */

#define WORDS_MAX 4

struct words {
    unsigned count;
    char *word[WORDS_MAX];
};

static int
parse_op(const char *name, unsigned *ret_ops)
{
    if (strcmp(name, "any") == 0) {
        *ret_ops = FILTER_ALL;
        return 0;
    }
    for (enum lun_op op = LUN_READ; op <= LUN_RESET; op++)
        if (strcmp(name, lun_op_name(op)) == 0) {
            *ret_ops = FILTER_OP(op);
            return 0;
        }
    return -EINVAL;
}

/* N or N+ */
static int
parse_number(char *text, uint64_t *ret_number, bool *ret_and_later)
{
    size_t length = strlen(text);
    bool plus = length > 0 && text[length - 1] == '+';
    if (plus)
        text[length - 1] = '\0';
    int error = text_u64(text, ret_number);
    *ret_and_later = plus;
    return error < 0 || *ret_number == 0 ? -EINVAL : 0;
}

static int
make_delay(const struct words *w, uint64_t unit_us, struct lun *lower, struct lun **ret_lun)
{
    uint64_t units;
    unsigned ops = FILTER_ALL;
    if (w->count < 2 || w->count > 3 || text_u64(w->word[1], &units) < 0 || (w->count == 3 && parse_op(w->word[2], &ops) < 0))
        return -EINVAL;
    int error = filter_delay_open(lower, ret_lun);
    if (error == 0)
        filter_delay_set_us(*ret_lun, ops, units * unit_us);
    return error;
}

static int
make_fail(const struct words *w, struct lun *lower, struct lun **ret_lun)
{
    uint64_t number;
    unsigned ops;
    bool and_later;
    if (w->count != 3 || parse_op(w->word[1], &ops) < 0 || parse_number(w->word[2], &number, &and_later) < 0)
        return -EINVAL;
    int error = filter_fail_open(lower, ret_lun);
    if (error == 0)
        filter_fail_arm(*ret_lun, ops, number, and_later, -EIO);
    return error;
}

static int
make_lose(const struct words *w, struct lun *lower, struct lun **ret_lun)
{
    uint64_t number;
    unsigned ops;
    if (w->count != 3 || parse_op(w->word[1], &ops) < 0 || text_u64(w->word[2], &number) < 0)
        return -EINVAL;
    int error = filter_lose_open(lower, ret_lun);
    if (error == 0)
        filter_lose_arm(*ret_lun, ops, number);
    return error;
}

static int
make_tear(const struct words *w, struct lun *lower, struct lun **ret_lun)
{
    uint64_t number, blocks;
    if (w->count != 3 || text_u64(w->word[1], &number) < 0 || text_u64(w->word[2], &blocks) < 0)
        return -EINVAL;
    int error = filter_tear_open(lower, ret_lun);
    if (error == 0)
        filter_tear_arm(*ret_lun, number, blocks);
    return error;
}

static int
make_drop(const struct words *w, struct lun *lower, struct lun **ret_lun)
{
    struct filter_prefix prefix;
    uint64_t number;
    if (w->count != 3 || filter_prefix_set(&prefix, w->word[1]) < 0 || text_u64(w->word[2], &number) < 0)
        return -EINVAL;
    int error = filter_drop_open(lower, ret_lun);
    return error < 0 ? error : filter_drop_arm(*ret_lun, w->word[1], number);
}

static int
make_repeat(const struct words *w, struct lun *lower, struct lun **ret_lun)
{
    struct filter_prefix prefix;
    uint64_t number;
    if (w->count != 3 || filter_prefix_set(&prefix, w->word[1]) < 0 || text_u64(w->word[2], &number) < 0)
        return -EINVAL;
    int error = filter_repeat_open(lower, ret_lun);
    return error < 0 ? error : filter_repeat_arm(*ret_lun, w->word[1], number);
}

static int
make(const struct words *w, const char *host, struct lun *lower, struct lun **ret_lun)
{
    if (w->count == 2 && strcmp(w->word[0], "record") == 0)
        return filter_record_open(lower, w->word[1], host, ret_lun);
    if (w->count == 2 && strcmp(w->word[0], "trace") == 0)
        return filter_trace_open(lower, w->word[1], host, ret_lun);
    if (strcmp(w->word[0], "delay") == 0)
        return make_delay(w, 1000, lower, ret_lun);
    if (strcmp(w->word[0], "delay-us") == 0)
        return make_delay(w, 1, lower, ret_lun);
    if (strcmp(w->word[0], "fail") == 0)
        return make_fail(w, lower, ret_lun);
    if (strcmp(w->word[0], "lose") == 0)
        return make_lose(w, lower, ret_lun);
    if (strcmp(w->word[0], "tear") == 0)
        return make_tear(w, lower, ret_lun);
    if (strcmp(w->word[0], "drop") == 0)
        return make_drop(w, lower, ret_lun);
    if (strcmp(w->word[0], "repeat") == 0)
        return make_repeat(w, lower, ret_lun);
    return -EINVAL;
}

static struct words
split(char *text)
{
    struct words w = { 0 };
    char *rest = text;
    while (rest && w.count < WORDS_MAX)
        w.word[w.count++] = strsep(&rest, ":");
    return w;
}

/* Takes the filters above 'lower' off again. */
static void
unstack(struct lun *top, struct lun *lower)
{
    while (top != lower) {
        struct filter *filter = (struct filter *)top;
        top = filter->lower;
        if (filter->filter_ops->close)
            filter->filter_ops->close(filter);
        pthread_mutex_destroy(&filter->mutex);
        free(filter);
    }
}

int
filter_open(const char *spec, const char *host, struct lun *lower, struct lun **ret_lun, char *why, size_t why_size)
{
    CLEANUP_FREE char *copy = strdup(spec);
    if (!copy)
        return -ENOMEM;
    struct lun *top = lower;
    char *rest = copy, *one;
    while ((one = strsep(&rest, ","))) {
        char name[64];
        snprintf(name, sizeof name, "%s", one);
        struct words words = split(one);
        int error = make(&words, host, top, &top);
        if (error < 0) {
            unstack(top, lower);
            return lun_why(why, why_size, error, "filter \"%s\": %s", name, error == -EINVAL ?
                           "use record:FILE, delay:MS[:OP], delay-us:N[:OP], fail:OP:N[+], lose:OP:N, tear:N:BLOCKS, "
                           "drop:PREFIX:N or repeat:PREFIX:N" : bot_strerror(error));
        }
    }
    *ret_lun = top;
    return 0;
}
