/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Ends the work that a revoked session or token has begun, on whichever host it runs.  A bulk
 * action is not cancelled: authorize.c refuses its further steps. */
#include "daemon/access/private.h"

#include "base/json_member.h"
#include "base/log.h"
#include "daemon/access/authorize.h"
#include "daemon/peers/gossip.h"

#include <unistd.h>

#define TELL_MS 60000

static void
on_told(void *data, const struct rpc_answer *answer)
{
    (void)data;
    if (answer->error)
        log_info("a host was not told of a revoked session: %s", answer->message);
}

unsigned
revocation_end_session(struct agent *agent, const char *digest)
{
    const struct roster *roster = agent->host.roster;

    /* Only this host knows the session, but any may be running one of its calls. */
    for (unsigned i = 0; i < roster->host_count; i++) {
        const char *host = roster->hosts[i].name;
        if (!gossip_is_current(agent->gossip, host))
            continue;

        int error = agent_call_host(agent, host, "session.withdraw",
                                    json_pack("{s:s}", "session", digest), TELL_MS,
                                    &(struct rpc_callback){ .done = on_told });
        if (error)
            on_told(NULL, &(struct rpc_answer){ .error = error, .message = bot_strerror(error) });
    }

    return calls_revoke_session(agent->calls, digest);
}

static void
on_withdraw(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    const char *digest = rpc_args_text(args, "session");
    if (digest && *digest)
        (void)calls_revoke_session(agent->calls, digest);
    rpc_request_result(request, NULL);
}

static void
on_cancelled(void *data, const struct rpc_answer *answer)
{
    (void)data;
    if (answer->error)
        log_warn("a task of a revoked login continues: %s", answer->message);
}

/* A call that began after the revocation is spared: with it, a cancelled task cleans up. */
static bool
is_to_be_cancelled(const struct agent *agent, const struct call *call)
{
    if (!call->task || call->is_withdrawn || call->verb->flags & API_HAS_STEPS || call->part_of[0])
        return false;
    return call->is_revoked || (call->token_digest[0] && authorize_token_is_revoked(agent, call));
}

void
revocation_cancel_tasks(struct agent *agent)
{
    const struct rpc_peer self = { .kind = RPC_PEER_LOCAL, .uid = geteuid(), .user = "botellad" };
    struct call *call = agent->calls->first;

    while (call) {
        if (!is_to_be_cancelled(agent, call)) {
            call = call->next;
            continue;
        }

        call->is_withdrawn = true;
        log_note("task %s of %s is cancelled, as its login was revoked", call->task_id,
                 call->actor);
        rpc_verbs_call(agent->client_verbs, "task.cancel",
                       json_pack("{s:s, s:b}", "task", call->task_id, "no_wait", true), &self,
                       &(struct rpc_callback){ .done = on_cancelled }, NULL);
        call = agent->calls->first; /* the list may have changed */
    }
}

int
revocation_add_verbs(struct agent *agent)
{
    return rpc_verbs_add(agent->peer_verbs, "session.withdraw", on_withdraw, agent);
}
