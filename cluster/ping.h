/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Our own ping: since when is a host silent on the network?  Corosync's token stays calm, so this is what makes
 * detection fast. UDP on the roster's port, over all links of a host; authenticated with the key of the cluster
 * (cluster.key).  Packets and judgement: cluster/ping_step.h.
 *
 * Silence of the network alone condemns nobody (migrate/judge_step.h wants the BEAT to stand still, too).
 */
#ifndef BOTELLA_CLUSTER_PING_H
#define BOTELLA_CLUSTER_PING_H

#include "cluster/host.h"
#include "cluster/ping_step.h"

#include <qb/qbloop.h>

struct ping;

struct ping_config {
    qb_loop_t *loop;
    const struct host *host;            /* its roster may change: then call ping_roster_changed() */
    uint8_t key[PING_KEY_SIZE];
    /* 'host' has fallen silent, or is heard (again); from the loop. */
    void (*changed)(void *data, const char *host, bool silent);
    /* One of two links to 'host' has failed while the other works, or is back.  May be NULL. */
    void (*link)(void *data, const char *host, unsigned link, bool down);
    void *data;
};

/* Starts.  If the port is taken, it is tried again with every tick.  Returns 0 or a negative error. */
int ping_open(const struct ping_config *config, struct ping **ret_ping) BOT_CHECK_RESULT;
/* Accepts NULL. */
void ping_close(struct ping *ping);
void ping_roster_changed(struct ping *ping);

struct ping_status {
    bool silent;
    bool ever;                          /* was heard since we started */
    uint64_t heard_ms;                  /* clock_now_ms() of the last sign of life, if 'ever' */
    bool link_down[ROSTER_LINKS];       /* it is heard, but only over the other link */
};
/* Returns false if 'host' is not in the roster, or is this host. */
bool ping_status(const struct ping *ping, const char *host, struct ping_status *ret_status);

/* Packets that were not ours to take: wrong key, wrong form. */
uint64_t ping_refused(const struct ping *ping);

/* The key file 'path': 64 hexadecimal digits, mode 0600.  Make it (-EEXIST if there is one); read it. */
int ping_key_create(const char *path) BOT_CHECK_RESULT;
int ping_key_read(const char *path, uint8_t ret_key[PING_KEY_SIZE]) BOT_CHECK_RESULT;
/* Reads a key from text.  Returns 0 or -EINVAL. */
int ping_key_parse(const char *text, uint8_t ret_key[PING_KEY_SIZE]) BOT_CHECK_RESULT;

#endif
