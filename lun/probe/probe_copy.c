/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The probe of EXTENDED COPY, under the reservation that a volume would use.  Some arrays copy
 * through a nexus of their own, which that reservation shuts out.
 *
 * This is the last step, and it waits long for an answer: a copy that was given up could land in
 * the scratch area after its content has been put back.
 */
#include "base/clock.h"
#include "base/scope.h"
#include "lun/probe/probe_private.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define COPY_BYTES (64UL << 10)
#define ANSWER_MS 45000 /* SCST retries a conflict for 30 s */
#define SLOW_MS 5000    /* after which a mount gives a copy up */
#define ATTENTIONS_MAX 20

enum { MEMBER, FENCED };

static int
reserve(struct probe *p)
{
    struct lun_pr key = { .new_key = PROBE_KEY(p->round, MEMBER) };
    struct lun_pr reservation = { .key = key.new_key, .type = p->verdict.pr_type };

    int error = probe_pr(p, MEMBER, LUN_PR_REGISTER, &key);
    if (error < 0)
        return error;
    return probe_pr(p, MEMBER, LUN_PR_RESERVE, &reservation);
}

/* What came of a copy by one host. */
struct attempt {
    int result;
    uint64_t ms;
    bool complete, untouched; /* the destination */
};

/* Returns 0, or an error of the reads and writes around the copy. */
static int
try_copy(struct probe *p, unsigned host, uint8_t *data, struct attempt *ret_attempt)
{
    uint64_t to = p->options->offset + LUN_PROBE_SCRATCH_MIN - 2 * COPY_BYTES;
    uint8_t *source = data + COPY_BYTES;
    uint8_t *back = data + 2 * COPY_BYTES;

    /* The destination comes first, and differs from the source in every byte. */
    for (size_t i = 0; i < COPY_BYTES; i++) {
        source[i] = (uint8_t)(i + i / 512);
        data[i] = (uint8_t)~source[i];
    }
    int error = lun_write(p->queues[MEMBER], to, data, 2 * COPY_BYTES, false);
    if (error < 0)
        return error;

    struct attempt attempt = { .result = BOT_EATTENTION };
    uint64_t start_ms = clock_now_ms();
    for (int i = 0; i < ATTENTIONS_MAX && attempt.result == BOT_EATTENTION; i++) {
        struct lun_io io = { .op = LUN_WRITE,
                             .once = true,
                             .timeout_ms = ANSWER_MS,
                             .offset = to,
                             .length = COPY_BYTES,
                             .copy_from = to + COPY_BYTES };
        attempt.result = lun_run(p->queues[host], &io);
    }
    attempt.ms = clock_now_ms() - start_ms;

    error = lun_read(p->queues[MEMBER], to, back, COPY_BYTES);
    attempt.complete = error == 0 && memcmp(back, source, COPY_BYTES) == 0;
    attempt.untouched = error == 0 && memcmp(back, data, COPY_BYTES) == 0;
    *ret_attempt = attempt;
    return error;
}

static const char *
failure_of(const struct attempt *attempt)
{
    if (attempt->result == BOT_EUNKNOWN)
        return "no answer";
    if (attempt->result == BOT_ERESERVED)
        return "reservation conflict";
    if (attempt->result < 0)
        return bot_strerror(attempt->result);
    return attempt->complete ? "too slow" : "wrong data";
}

static int
try_both(struct probe *p, uint8_t *data)
{
    struct attempt own, fenced;

    int error = try_copy(p, MEMBER, data, &own);
    if (error < 0)
        return error;
    if (own.result < 0 || !own.complete || own.ms > SLOW_MS) {
        probe_note(p, "EXTENDED COPY: not used; under the reservation it ends after %.1f s: %s",
                   (double)own.ms / 1000, failure_of(&own));
        return 0;
    }

    error = try_copy(p, FENCED, data, &fenced);
    if (error < 0)
        return error;
    p->verdict.xcopy = fenced.result < 0 && fenced.result != BOT_EUNKNOWN && fenced.untouched;
    probe_note(p, "EXTENDED COPY: %s",
               p->verdict.xcopy ? "works under the reservation, and is refused to a fenced host"
                                : "not used: the array does not refuse it to a fenced host");
    return 0;
}

/* Returns NULL if a copy is to be tried. */
static const char *
reason_not_to_try(const struct probe *p)
{
    if (p->options->no_xcopy)
        return "it was switched off";
    if (!p->luns[MEMBER]->info.can_copy)
        return "it is not offered for this source";
    if (p->verdict.fence != LUN_FENCE_PR)
        return "no reservation could stop a copy";
    return NULL;
}

int
probe_copy(struct probe *p)
{
    const char *untried = reason_not_to_try(p);
    if (untried) {
        probe_note(p, "EXTENDED COPY: not used: %s", untried);
        return 0;
    }

    CLEANUP_FREE uint8_t *data = aligned_alloc(4096, 3 * COPY_BYTES);
    probe_step(p, "EXTENDED COPY");
    int error = data ? reserve(p) : -ENOMEM;
    if (error == 0)
        error = try_both(p, data);
    probe_unregister(p);
    return error;
}
