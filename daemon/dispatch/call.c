/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a call holds.  Its arguments and its message are cleared of passwords as they are set. */
#include "daemon/dispatch/private.h"

#include "api/args.h"
#include "base/clock.h"
#include "base/redact.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/dispatch/addresses.h"

#include <stdio.h>
#include <stdlib.h>
#include <uuid/uuid.h>

struct call *
call_new(const struct api_verb *verb, const struct rpc_peer *caller)
{
    struct call *call = calloc(1, sizeof *call);
    uuid_t id;
    if (!call)
        return NULL;

    call->verb = verb;
    call->caller = *caller;
    uuid_generate_random(id);
    uuid_unparse_lower(id, call->id);
    call->began_ms = clock_now_ms();
    caller_text(caller, call->actor);
    return call;
}

bool
call_take_args(struct call *call, const json_t *args)
{
    call->args = api_known_args(call->verb, args, 0);
    if (!addresses_screen(call->verb, call->args, call->refusal, sizeof call->refusal))
        call->refusal[0] = '\0';
    return call->args != NULL;
}

void
call_keep_outcome(struct call *call, const struct rpc_answer *outcome)
{
    call->error = outcome->error;
    /* To a user who is logged in, BOT_EAUTH would say that the session has ended. */
    if (call->error == BOT_EAUTH && call->viewer.identity &&
        !(call->verb->flags & (API_NO_LOGIN | API_NO_ROLE)))
        call->error = BOT_EREFUSED;

    snprintf(call->message, sizeof call->message, "%s", outcome->message);
    redact_text(call->message, sizeof call->message);
    json_decref(call->result);
    call->result = json_is_null(outcome->result) ? json_object() : json_incref(outcome->result);
}

void
call_free(struct call *call, qb_loop_t *loop)
{
    if (call->yields)
        (void)qb_loop_timer_del(loop, call->timer);

    viewer_clear(&call->viewer);
    page_clear(&call->page);
    json_decref(call->result);
    json_decref(call->args);
    json_decref(call->subject);
    json_decref(call->checked);
    json_decref(call->changes);
    free(call);
}

json_t *
caller_relay(const struct call *call)
{
    json_t *args = json_copy(call->args);
    json_t *caller = caller_to_json(&call->caller);

    /* Also an administrator's task must learn of a revocation where it runs. */
    const json_t *identity = call->viewer.identity;
    if (call->caller.uid != 0 || (call->verb->flags & API_TASK && !json_flag(identity, "root"))) {
        json_object_set(caller, "groups", json_object_get(identity, "groups"));
        json_object_set(caller, "session", json_object_get(identity, "session"));
    }
    json_object_set_new(caller, "id", json_string(call->id));
    if (call->part_of[0])
        json_object_set_new(caller, "part_of", json_string(call->part_of));
    json_object_set_new(args, "caller", caller);
    json_object_set_new(args, "hops", json_integer(call->hops + 1));
    return args;
}

void
caller_note_relay(struct call *call, const struct rpc_peer *peer, const json_t *args)
{
    const char *id = rpc_args_text(json_object_get(args, "caller"), "id");
    long long hops = json_number(args, "hops");
    uuid_t parsed;

    if (hops < 1)
        hops = 1;
    if (hops > ROUTE_HOPS_MAX)
        hops = ROUTE_HOPS_MAX;
    call->hops = (unsigned)hops;

    text_copy(call->via, peer->host);
    if (id && uuid_parse(id, parsed) == 0)
        text_copy(call->id, id);
    snprintf(call->part_of, sizeof call->part_of, "%s",
             json_str(json_object_get(args, "caller"), "part_of"));
}

void
caller_note_parent(struct call *call, const struct call *parent)
{
    if (parent)
        text_copy(call->part_of,
                  parent->verb->flags & API_HAS_STEPS ? parent->task_id : parent->part_of);
}
