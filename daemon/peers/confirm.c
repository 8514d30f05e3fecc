/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/peers/confirm.h"

#include "base/text.h"
#include "daemon/peers/gossip.h"
#include "daemon/settings/settings.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define FLUSH_MS (GOSSIP_BARRIER_MS + 1000)

struct exchange {
    struct agent *agent;
    unsigned awaited; /* answers, plus one until all hosts have been asked */
    void (*done)(void *arg);
    void *arg;
};

struct confirmation {
    struct agent *agent;
    struct rpc_request *request;
    const char *section, *what;
    json_t *value, *result;
    char key[SETTINGS_KEY_MAX + 1];
};

static void
on_flushed(void *data, const struct rpc_answer *answer)
{
    struct exchange *exchange = data;
    (void)answer;
    if (--exchange->awaited)
        return;

    exchange->done(exchange->arg);
    free(exchange);
}

static void
on_sent(void *arg)
{
    struct exchange *exchange = arg;
    struct agent *agent = exchange->agent;
    const struct rpc_callback callback = { .done = on_flushed, .data = exchange };

    for (unsigned i = 0; i < agent->host.roster->host_count; i++) {
        const char *host = agent->host.roster->hosts[i].name;
        if (strcmp(host, agent->host.name) == 0 || !gossip_is_current(agent->gossip, host))
            continue;
        if (!agent_call_host(agent, host, "gossip.flush", json_object(), FLUSH_MS, &callback))
            exchange->awaited++;
    }

    on_flushed(exchange, NULL);
}

void
confirm_exchange(struct agent *agent, void (*done)(void *arg), void *arg)
{
    struct exchange *exchange = malloc(sizeof *exchange);
    if (!exchange) {
        done(arg);
        return;
    }

    *exchange = (struct exchange){ .agent = agent, .awaited = 1, .done = done, .arg = arg };
    gossip_barrier(agent->gossip, on_sent, exchange);
}

static void
on_exchanged(void *arg)
{
    struct confirmation *it = arg;
    if (json_equal(it->value, settings_get(it->agent->settings, it->section, it->key)))
        rpc_request_result(it->request, json_incref(it->result));
    else
        rpc_request_error(it->request, -EEXIST,
                          "%s %s was created or removed by another command at the same time",
                          it->what, it->key);

    json_decref(it->value);
    json_decref(it->result);
    free(it);
}

void
confirm_setting(struct agent *agent, struct rpc_request *request, const char *section,
                const char *key, const char *what, json_t *result)
{
    struct confirmation *it = malloc(sizeof *it);
    if (!it) {
        json_decref(result);
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }

    json_t *value = json_incref(settings_get(agent->settings, section, key));
    *it = (struct confirmation){
        .agent = agent,
        .request = request,
        .section = section,
        .what = what,
        .value = value,
        .result = result,
    };
    text_copy(it->key, key);
    confirm_exchange(agent, on_exchanged, it);
}
