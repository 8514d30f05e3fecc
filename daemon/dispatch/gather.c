/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/dispatch/gather.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define GATHER_MS 5000

struct gathering;

struct asked {
    struct gathering *gathering;
    char host[ROSTER_NAME_SIZE];
    json_t *result; /* NULL: it has not answered */
};

struct gathering {
    json_t *args;
    calls_merge *merge;
    struct rpc_callback callback;
    unsigned open;  /* answers that are awaited, plus one until all hosts have been asked */
    unsigned count; /* of 'asked' */
    struct asked asked[ROSTER_HOSTS_MAX + 1];
};

static int
by_host(const void *a, const void *b)
{
    return strverscmp(((const struct asked *)a)->host, ((const struct asked *)b)->host);
}

static void
close_one(struct gathering *gathering)
{
    if (--gathering->open)
        return;

    json_t *parts = json_object();
    json_t *unreachable = json_array();
    qsort(gathering->asked, gathering->count, sizeof gathering->asked[0], by_host);
    for (unsigned i = 0; i < gathering->count; i++) {
        const struct asked *asked = &gathering->asked[i];
        if (asked->result)
            json_object_set_new(parts, asked->host, asked->result);
        else
            json_array_append_new(unreachable, json_string(asked->host));
    }

    json_t *result = gathering->merge(parts, unreachable, gathering->args);
    gathering->callback.done(gathering->callback.data,
                             &(struct rpc_answer){ result ? 0 : -ENOMEM, "out of memory", result });

    json_decref(result);
    json_decref(parts);
    json_decref(unreachable);
    json_decref(gathering->args);
    free(gathering);
}

static void
on_answer(void *data, const struct rpc_answer *answer)
{
    struct asked *asked = data;
    asked->result = answer->error ? NULL : json_incref(answer->result);
    close_one(asked->gathering);
}

void
gather(struct agent *agent, const char *call, json_t *args, json_t *own, calls_merge *merge,
       const struct rpc_callback *callback)
{
    const struct roster *roster = agent->host.roster;
    struct gathering *gathering = malloc(sizeof *gathering);
    if (!gathering) {
        callback->done(callback->data, &(struct rpc_answer){ -ENOMEM, "out of memory", NULL });
        return;
    }

    *gathering = (struct gathering){
        .args = json_incref(args),
        .merge = merge,
        .callback = *callback,
        .open = 1,
        .count = 1,
    };
    gathering->asked[0].result = json_incref(own);
    memcpy(gathering->asked[0].host, agent->host.name, ROSTER_NAME_SIZE);

    for (unsigned i = 0; i < roster->host_count; i++) {
        const char *host = roster->hosts[i].name;
        if (strcmp(host, agent->host.name) == 0)
            continue;

        struct asked *asked = &gathering->asked[gathering->count++];
        const struct rpc_callback answered = { .done = on_answer, .data = asked };
        asked->gathering = gathering;
        memcpy(asked->host, host, ROSTER_NAME_SIZE);
        if (agent_is_silent(agent, host))
            continue;
        if (!agent_call_host(agent, host, call, json_incref(args), GATHER_MS, &answered))
            gathering->open++;
    }

    close_one(gathering);
}
