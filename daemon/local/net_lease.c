/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/local/net_lease.h"

#include "base/log.h"
#include "base/scope.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct net_lease {
    struct agent *agent;
    struct netgate *gate;               /* NULL: off */
};

/* The file of nft's script; it must outlive a thread that hangs. */
static char script_path[HOST_PATH_SIZE + 16];

static void
on_told(void *context, bool works, const char *why)
{
    struct net_lease *lease = context;
    agent_event(lease->agent, works ? EVENT_NET_LEASE_ON : EVENT_NET_LEASE_OFF,
                notice_values("why", why));
}

static void
remove_table(void)
{
    char why[NETGATE_WHY_SIZE] = "";
    if (netgate_nft_ops.apply(script_path, netgate_removal, false, why, sizeof why))
        log_debug("network lease: off; %s", why);
}

int
net_lease_open(struct agent *agent, struct net_lease **ret_lease)
{
    struct net_lease *lease = calloc(1, sizeof *lease);
    struct netgate_config config = {
        .loop = agent->loop, .ops = &netgate_nft_ops, .ops_context = script_path, .told = on_told, .context = lease,
    };
    if (!lease)
        return -ENOMEM;
    lease->agent = agent;
    host_path(agent->host.run_dir, "netlease.nft", script_path, sizeof script_path);
    int error = 0;
    if (agent->host.network_lease == HOST_LEASE_OFF)
        remove_table();
    else
        error = netgate_open(&config, &lease->gate);
    if (error) {
        free(lease);
        return error;
    }
    *ret_lease = lease;
    return 0;
}

void
net_lease_close(struct net_lease *lease)
{
    if (!lease)
        return;
    netgate_close(lease->gate);
    free(lease);
}

struct netgate *
net_lease_gate(struct net_lease *lease)
{
    return lease->gate;
}

/* --- volumes ------------------------------------------------------------------------------------------------------ */

void
net_lease_volume(struct net_lease *lease, const struct volume *volume)
{
    const char *state = volume->net_lease;
    if (!lease->gate)
        return;
    if (!strcmp(state, "failed"))
        agent_event(lease->agent, EVENT_NET_LEASE_FAILED,
                    notice_values("volume", volume->label, "why", volume->net_lease_why));
    if (!state[0])                      /* a daemon that knows of none */
        netgate_volume_gone(lease->gate, volume->uuid);
    else
        netgate_volume(lease->gate, volume->uuid, !strcmp(state, "held") || !strcmp(state, "over"));
    if (!strcmp(state, "unused"))
        netgate_check(lease->gate);     /* there is no set: it was just mounted, or somebody flushed all rules of this host */
}

void
net_lease_volume_gone(struct net_lease *lease, const struct volume *volume)
{
    if (lease->gate)
        netgate_volume_gone(lease->gate, volume->uuid);
}

void
net_lease_settled(struct net_lease *lease)
{
    if (lease->gate)
        netgate_settled(lease->gate);
}

/* --- people ------------------------------------------------------------------------------------------------------- */

int
net_lease_allows(struct net_lease *lease, const struct volume *volume, const struct guest_conf *conf, char *why, size_t why_size)
{
    const char *reason = "";
    bool has_nic = false;
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++)
        has_nic = has_nic || conf->nics[n].present;
    if (lease->agent->host.network_lease != HOST_LEASE_REQUIRED || !has_nic)
        return 0;
    bool works = netgate_works(lease->gate, &reason);
    if (works && !strcmp(volume->net_lease, "held"))
        return 0;
    if (works)
        reason = volume->net_lease_why[0] ? volume->net_lease_why : "the volume's daemon does not maintain it (yet)";
    snprintf(why, why_size, "botella.conf requires a network lease (network-lease = required), which is unavailable: %s", reason);
    return BOT_EREFUSED;
}

void
net_lease_status(struct net_lease *lease, json_t *status)
{
    const char *why = "";
    bool works = lease->gate && netgate_works(lease->gate, &why);
    json_object_set_new(status, "net_lease", json_pack("{s:s, s:b, s:s}", "mode", host_lease_name(lease->agent->host.network_lease),
                                                       "works", works, "why", why));
    if (lease->gate && !works)
        alarm_raise(status, ALARM_NET_LEASE_OFF, NULL, "why", why);
    for (const struct volume *volume = volumes_first(lease->agent->volumes); lease->gate && volume; volume = volume->next)
        if (volume->known && !volume->lost && !strcmp(volume->net_lease, "failed"))
            alarm_raise(status, ALARM_NET_LEASE_FAILED, subject_volume(volume->uuid),
                        "volume", volume->label, "why", volume->net_lease_why);
}
