/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A guest whose restarts have failed is placed once more, as the cause may be its host: a bridge is
 * gone, for example.  If this host fits, the fault is the guest's, and it stays down.
 */
#include "daemon/balance/private.h"

#include "base/log.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/balance/start.h"
#include "daemon/local/guests.h"
#include "daemon/state/table.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct revival {
    struct agent *agent;
    char guest[GUEST_NAME_SIZE], volume[37];
};

static void
on_started(void *data, const struct rpc_answer *answer)
{
    (void)data;
    if (answer->error)
        log_warn("a crashed guest cannot start on another host either: %s", answer->message);
}

static void
on_placed(void *arg, const char *host)
{
    struct revival *revival = arg;
    struct agent *agent = revival->agent;

    if (host && strcmp(host, agent->host.name) != 0) {
        const struct rpc_peer peer = { .kind = RPC_PEER_LOCAL,
                                       .uid = geteuid(),
                                       .user = "botellad" };
        json_t *args = json_pack("{s:s, s:s, s:s}", "guest", revival->guest, "volume",
                                 revival->volume, "on", host);

        log_note("guest %s: this host cannot restart it, so it goes to %s", revival->guest, host);
        rpc_verbs_call(agent->client_verbs, "guest.start", args, &peer,
                       &(struct rpc_callback){ .done = on_started }, NULL);
    }
    free(revival);
}

static void
revive(struct balancer *balancer, const struct guest *guest, const struct volume *volume)
{
    const struct inventory_entry *entry = inventory_table_find(balancer->agent->known, volume->uuid,
                                                               guest_name(guest));
    if (entry && entry->guest.doubts)
        return;

    struct revival *revival = malloc(sizeof *revival);
    if (!revival)
        return;

    *revival = (struct revival){ .agent = balancer->agent };
    text_copy(revival->guest, guest_name(guest));
    text_copy(revival->volume, volume->uuid);
    balance_start_rescue(balancer->agent, revival->volume, revival->guest, on_placed, revival);
}

void
crashed_note(struct balancer *balancer, const char *name)
{
    json_object_set_new(balancer->crashed, name, json_true());
}

void
crashed_tick(struct balancer *balancer)
{
    const char *name;
    json_t *unused;
    void *next;

    json_object_foreach_safe(balancer->crashed, next, name, unused) {
        const struct guest *guest = guest_find(balancer->guests->host, name);
        enum guest_state state = guest ? guest_machine(guest)->state : GUEST_STOPPED;
        if (state == GUEST_RELEASING)
            continue;

        const struct volume *volume = guest ? guests_volume_of(balancer->guests, guest) : NULL;
        if (state == GUEST_CRASHED && volume && guest_conf(guest)->failover != GUEST_FAILOVER_OFF)
            revive(balancer, guest, volume);
        json_object_del(balancer->crashed, name);
    }
}
