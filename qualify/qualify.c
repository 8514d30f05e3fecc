/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "qualify/qualify.h"

#include "base/clock.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "qualify/checks.h"
#include "qualify/judge.h"

#include <errno.h>
#include <string.h>

#define FORGET_TRIES 60
#define FORGET_MS 500

static const struct check {
    const char *name;
    int (*run)(struct qualify *q, size_t host);
    bool per_host;
} checks[] = {
    { "probe", check_probe },           { "atomicity", check_atomicity },
    { "locking", check_locking },       { "fencing", check_fencing, true },
    { "paths", check_paths, true },     { "migration", check_migration },
    { "filesystem", check_filesystem },
};

static void
announce(const struct qualify *q, const char *what, const char *host)
{
    json_t *progress = json_pack("{s:s++}", "text", what, host ? " of " : "", host ? host : "");
    op_progress(&q->op, progress);
}

/* Changes nothing. */
static int
inspect(struct qualify *q)
{
    json_auto_t *seen = NULL;
    announce(q, "inspecting and probing the LUN", NULL);
    int error = qualify_everywhere(q, "inspect", NULL, &seen);
    json_t *lun = json_object_get(json_array_get(seen, 0), "lun"), *one;
    size_t i;
    json_array_foreach(error ? NULL : seen, i, one) {
        if (!json_equal(lun, json_object_get(one, "lun")))
            return op_reword(&q->op, BOT_EREFUSED,
                             "this is not the same LUN on %s and %s; name a device by its WWID",
                             qualify_host(q, 0), qualify_host(q, i));
        if (rpc_args_text(one, "refused"))
            return op_reword(&q->op, BOT_EREFUSED, "%s: %s", qualify_host(q, i),
                             json_text(one, "refused"));
        json_array_append(json_object_get(q->op.result, "hosts"), json_object_get(one, "host"));
        if (rpc_args_text(one, "uuid"))
            snprintf(q->uuid, sizeof q->uuid, "%s", json_str(one, "uuid"));
    }
    json_object_set(q->op.result, "lun", lun);
    return error;
}

/* After a failure, q->hosts has only those that must be released. */
static int
claim(struct qualify *q)
{
    json_auto_t *results = NULL;
    int error = qualify_everywhere(q, "claim", NULL, &results);
    for (size_t i = json_array_size(results); i--;)
        if (json_is_null(json_array_get(results, i)))
            json_array_remove(q->hosts, i);
    return error;
}

static int
unmount(struct qualify *q)
{
    if (q->shared && !qualify_verb(q, "guest.show", NULL, NULL)) {
        (void)qualify_verb(q, "guest.stop", NULL, NULL);
        int error = qualify_verb(q, "guest.delete", json_pack("{s:b}", "purge", true), NULL);
        if (error)
            return error;
    }
    return qualify_everywhere(q, "unmount", NULL, NULL);
}

static int
attempt(struct qualify *q, const struct check *check, size_t host, bool is_repeating)
{
    q->is_repeating = is_repeating;
    q->stalled_ms = 0;

    int outcome = unmount(q);
    if (!outcome)
        outcome = check->run(q, host);

    q->is_repeating = false;
    return outcome;
}

static int
run_check(struct qualify *q, const struct check *check, size_t host)
{
    int outcome = attempt(q, check, host, false);
    if (outcome != STALLED || !q->stalled_ms || q->op.cancelled)
        return outcome;
    return attempt(q, check, host, true);
}

static void
run_checks(struct qualify *q)
{
    const char *obstacle = NULL;
    for (const struct check *check = checks; check < checks + ARRAY_SIZE(checks); check++) {
        if (q->by_intents && check->run == check_atomicity) /* "locking" tests those */
            continue;
        for (size_t n = 0; n < (check->per_host ? json_array_size(q->hosts) : 1); n++) {
            const char *host = check->per_host ? qualify_host(q, n) : NULL;
            if (q->op.cancelled)
                return;
            if (!obstacle)
                announce(q, check->name, host);
            int outcome = obstacle ? op_reword(&q->op, -ECANCELED, "%s", obstacle)
                                   : run_check(q, check, n);
            const char *word = !outcome ? "passed" : outcome == UNSAFE ? "failed" : "untested";
            json_array_append_new(json_object_get(q->op.result, "checks"),
                                  json_pack("{s:s, s:s*, s:s, s:o}", "check", check->name, "host",
                                            host, "outcome", word, "detail",
                                            rpc_json_text(q->op.why)));
            if (outcome == UNSAFE || !q->uuid[0])
                obstacle = "an earlier check did not pass";
        }
    }
}

static void
warn_of_pause(struct qualify *q)
{
    const char *effect = judge_pause(q->longest_pause_ms);
    if (!effect)
        return;

    json_t *warning = json_sprintf("a write waited for %.1f s: %s",
                                   (double)q->longest_pause_ms / 1000, effect);
    json_object_set_new(q->op.result, "pause_warning", warning);
}

/* It is refused until every host has reported its unmount. */
static int
forget(struct qualify *q)
{
    int error = BOT_EREFUSED;
    for (int tries = 0; error == BOT_EREFUSED && tries < FORGET_TRIES; tries++) {
        clock_sleep_ms(FORGET_MS);
        error = qualify_verb(q, "volume.forget", json_pack("{s:s}", "name", q->uuid), NULL);
    }
    return error == -ENOENT ? 0 : error;
}

/* The volume is erased late, as --clean finds everything else by its UUID. */
static int
clean_up(struct qualify *q)
{
    announce(q, "cleaning up", NULL);
    int error = unmount(q);
    if (!error && q->shared)
        error = qualify_step(q, 0, "confirm-unused", NULL, NULL);
    if (!error && q->shared)
        error = forget(q);
    if (!error)
        error = qualify_step(q, 0, "erase", json_pack("{s:b}", "exists", q->uuid[0]), NULL);
    return error ? error : qualify_everywhere(q, "release", NULL, NULL);
}

int
qualify_run(struct qualify *q)
{
    q->op.result = json_pack("{s:s, s:I, s:[], s:[]}", "source", json_text(q->op.args, "source"),
                             "time_ms", (json_int_t)(clock_wall_ns() / (int64_t)NS_PER_MS), "hosts",
                             "checks");
    int error = inspect(q);
    if (error)
        return error;
    error = claim(q);
    if (error && json_array_size(q->hosts))
        (void)qualify_everywhere(q, "release", NULL, NULL);
    if (error)
        return error;
    if (json_is_true(json_object_get(q->op.args, "clean"))) {
        q->shared = q->uuid[0];
        return clean_up(q);
    }
    run_checks(q);
    warn_of_pause(q);
    bool cancelled = q->op.cancelled;
    error = clean_up(q);
    if (cancelled)
        return op_reword(&q->op, -ECANCELED, "cancelled%s",
                         error ? "; remove the test volume with botella qualify --clean" : "");
    if (error)
        json_object_set_new(q->op.result, "left_behind", rpc_json_text(q->op.why));
    json_object_set_new(q->op.result, "verdict",
                        json_string(judge_verdict(json_object_get(q->op.result, "checks"))));
    return 0;
}
