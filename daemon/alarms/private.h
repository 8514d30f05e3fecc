/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Alarm notifications.  Every host watches the alarms in the inventory (seen.h).  One, the sender,
 * notifies: the reachable host with the highest "notifier" rank in its report.  It keeps what it
 * has told (told.h) in the cluster settings under its own name, and adopts and deletes the state of
 * earlier senders.  A host that is no manager sends only while it reaches none, and keeps its state
 * in a file.  A notice is confirmed after it was sent, so a crash may repeat it.
 */
#ifndef BOTELLA_DAEMON_ALARMS_PRIVATE_H
#define BOTELLA_DAEMON_ALARMS_PRIVATE_H

#include "base/runner.h"
#include "daemon/agent.h"
#include "daemon/alarms/alarms.h"

/* Stored as bits: append only.  Events are on if any other channel is. */
enum alarm_channel { CHANNEL_EVENT, CHANNEL_SYSLOG, CHANNEL_MAIL, CHANNEL_HOOK, CHANNEL_COUNT };

struct alarm_route {
    struct alarms *alarms;
    enum alarm_channel channel;
    bool busy;
    uint64_t retry_ms, backoff_ms;
    char error[240];
};

struct alarms {
    struct agent *agent;
    struct runner runner;
    char path[HOST_PATH_SIZE + 32];
    json_t *seen;
    json_t *witnessed; /* 'seen' when another host was last heard as the sender; or NULL */
    json_t *told;
    json_t *filed;     /* what the file 'path' has */
    json_t *taken;     /* { HOST: its stored state, as it was adopted } */
    json_t *deferred;  /* { ADDRESS: { notices, attempts, due_ms } }, after a 4xx reply */
    char retried[300]; /* the address of the attempt in progress */
    struct alarm_route routes[CHANNEL_COUNT];
    char sender[ROSTER_NAME_SIZE]; /* "": none yet */
    uint64_t ready_ms;             /* when the other hosts had connected, or were given up */
    uint64_t sender_seen_ms, taken_ms;
    int rank;
    bool adopted; /* 'told' is the cluster's state, not only this host's */
};

/* sender.c */
const char *alarms_channel_name(enum alarm_channel channel);
bool alarms_is_configured(const struct alarms *alarms, enum alarm_channel channel);
/* Runs botella-notify; 'notices' is taken over. */
void alarms_send(struct alarms *alarms, enum alarm_channel channel, json_t *notices, run_done *done,
                 void *data);
void alarms_tick(struct alarms *alarms, const struct inventory_table *table);

/* calls.c */
/* Forgets the acknowledgements of alarms that have cleared.  'away' has the silent hosts. */
void alarms_drop_acks(struct alarms *alarms, const json_t *away);
int alarms_add_verbs(struct alarms *alarms) BOT_CHECK_RESULT;

#endif
