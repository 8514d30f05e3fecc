/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The call migrate.many: migrates a list of guests from wherever they run, a few at a time. */
#include "daemon/migration/private.h"

#include "api/args.h"
#include "api/verbs_migration.h"
#include "base/table.h"
#include "migrate/migration.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* One migration at a time. */
struct slot {
    struct many *many;
    const char *guest; /* NULL: the slot is free */
    char task[96];     /* of its migration; "": not known yet */
    bool told;         /* to cancel */
};

struct many {
    struct many *next;
    struct migration_part *part; /* NULL: closed, and only waits for its calls */
    struct rpc_request *request;
    json_t *args;         /* of the call; most are passed on to each migration */
    json_t *guests;       /* in 'args': different names or UUIDs */
    json_t *moved, *left; /* for the result */
    size_t begun;         /* of 'guests' */
    size_t parallel;      /* slots that may be used */
    size_t busy;          /* slots that are in use */
    struct slot slots[API_MIGRATE_PARALLEL_MAX];
    qb_loop_timer_handle timer;
    bool cancelled;
};

static void step(void *data);

static void
release(struct many *many)
{
    if (many->part) {
        struct many **link = &many->part->batches;
        while (*link != many)
            link = &(*link)->next;
        *link = many->next;
        agent_timer_stop(many->part->agent, &many->timer);
        many->part = NULL;
    }

    if (many->busy)
        return;

    json_decref(many->args);
    json_decref(many->moved);
    json_decref(many->left);
    free(many);
}

void
many_close(struct migration_part *part)
{
    for (struct many *many = part->batches, *next; many; many = next) {
        next = many->next;
        rpc_request_error(many->request, -ECANCELED, "botellad is stopping");
        release(many);
    }
}

static void
wake(struct many *many)
{
    agent_timer(many->part->agent, &many->timer, 0, step, many);
}

static void
leave(struct many *many, const char *guest, const char *why)
{
    json_array_append_new(many->left,
                          json_pack("{s:s, s:o}", "guest", guest, "why", rpc_json_text(why)));
}

static void
on_migrated(void *data, const struct rpc_answer *answer)
{
    struct slot *slot = data;
    struct many *many = slot->many;

    many->busy--;
    if (!many->part) {
        release(many);
        return;
    }

    if (answer->error) {
        leave(many, slot->guest, answer->message);
    } else {
        json_array_append(many->moved, answer->result);
        rpc_request_progress(many->request,
                             json_pack("{s:o, s:O}", "text",
                                       json_sprintf("%s: migrated to %s", slot->guest,
                                                    json_text(answer->result, "to")),
                                       "moved", answer->result));
    }

    slot->guest = NULL;
    wake(many);
}

static void
on_progress(void *data, json_t *progress)
{
    struct slot *slot = data;
    if (!slot->many->part)
        return;

    if (rpc_args_text(progress, "task"))
        snprintf(slot->task, sizeof slot->task, "%s", rpc_args_text(progress, "task"));
    if (rpc_args_text(progress, "text"))
        rpc_request_progress(slot->many->request, json_incref(progress));
    if (slot->many->cancelled)
        wake(slot->many);
}

static void
migrate(struct many *many, struct slot *slot, const char *guest)
{
    const struct rpc_callback callback = { .done = on_migrated,
                                           .progress = on_progress,
                                           .data = slot };
    *slot = (struct slot){ .many = many, .guest = guest };
    many->busy++;

    json_t *args = json_pack("{s:s, s:s*, s:s*}", "guest", guest, "to",
                             rpc_args_text(many->args, "to"), "volume",
                             rpc_args_text(many->args, "volume"));
    rpc_verbs_call(many->part->agent->client_verbs, "guest.migrate",
                   migration_limit_pass(many->args, args), rpc_request_peer(many->request),
                   &callback, NULL);
}

static void
on_told(void *data, const struct rpc_answer *answer)
{
    (void)data, (void)answer; /* the migration's own answer says what became of it */
}

static void
cancel(struct many *many, struct slot *slot)
{
    slot->told = true;
    rpc_verbs_call(many->part->agent->client_verbs, "task.cancel",
                   json_pack("{s:s, s:b}", "task", slot->task, "no_wait", true),
                   rpc_request_peer(many->request), &(struct rpc_callback){ .done = on_told },
                   NULL);
}

static void
finish(struct many *many)
{
    struct rpc_request *request = many->request;
    size_t count = json_array_size(many->guests);

    for (size_t i = many->begun; i < count; i++)
        leave(many, json_string_value(json_array_get(many->guests, i)), "cancelled");

    json_t *result = json_pack("{s:O, s:O}", "moved", many->moved, "left", many->left);
    if (json_array_size(many->left)) {
        char why[100];
        snprintf(why, sizeof why, "%s%zu of %zu guests not migrated",
                 many->cancelled ? "cancelled: " : "", json_array_size(many->left), count);
        api_set_incomplete(result, many->cancelled ? -ECANCELED : BOT_EPEER, why);
    }

    release(many);
    rpc_request_result(request, result);
}

static void
step(void *data)
{
    struct many *many = data;
    size_t count = json_array_size(many->guests);

    many->timer = 0;
    for (struct slot *slot = many->slots; slot < many->slots + many->parallel; slot++) {
        bool can_be_told = slot->guest && slot->task[0] && !slot->told;
        if (many->cancelled && can_be_told)
            cancel(many, slot);
        else if (!many->cancelled && !slot->guest && many->begun < count)
            migrate(many, slot, json_string_value(json_array_get(many->guests, many->begun++)));
    }

    if (!many->busy && (many->cancelled || many->begun == count))
        finish(many);
}

static void
on_cancel(void *data)
{
    struct many *many = data;
    many->cancelled = true;
    wake(many);
}

/* Answers 'request' if it is not a list of different names. */
static bool
is_good_list(struct rpc_request *request, const json_t *guests)
{
    for (size_t i = 0; i < json_array_size(guests); i++) {
        const json_t *guest = json_array_get(guests, i);
        if (!json_is_string(guest)) {
            rpc_request_error(request, -EINVAL, "guests: expected names or UUIDs");
            return false;
        }

        for (size_t earlier = 0; earlier < i; earlier++) {
            if (json_equal(json_array_get(guests, earlier), guest)) {
                rpc_request_error(request, -EINVAL, "guest %.64s is named twice",
                                  json_string_value(guest));
                return false;
            }
        }
    }
    return true;
}

void
many_on_call(struct rpc_request *request, json_t *args, void *data)
{
    struct migration_part *part = data;
    json_t *guests = json_object_get(args, "guests");
    long long parallel = json_number(args, "parallel");

    if (!is_good_list(request, guests))
        return;
    /* Each migration parses the time limit again; a wrong one is refused before any begins. */
    if (!migration_limit_parse(request, args, &(struct migration_limit){ 0 }))
        return;

    struct many *many = malloc(sizeof *many);
    if (!many) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }

    *many = (struct many){
        .next = part->batches,
        .part = part,
        .request = request,
        .args = json_incref(args),
        .guests = guests,
        .moved = json_array(),
        .left = json_array(),
        .parallel = parallel ? (size_t)parallel : API_MIGRATE_PARALLEL,
    };
    part->batches = many;

    rpc_request_on_gone(request, on_cancel, many);
    rpc_request_progress(request, json_pack("{s:{}}", "begun"));
    wake(many);
}
