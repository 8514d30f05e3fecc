/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps the inventory's facts in step with the volumes that are mounted here.
 *
 * It asks mount.botella's control socket and never touches the mount, which would make `umount`
 * fail now and then.  When nothing happens, each volume costs one look at the folder vms/ and the
 * read of one guest per READER_PERIOD_MS, however many guests there are.  During a failover it
 * reads only what a call waits for and, once the starts have ended, the guests that have changed.
 */
#ifndef BOTELLA_DAEMON_INVENTORY_READER_H
#define BOTELLA_DAEMON_INVENTORY_READER_H

#include "daemon/agent.h"
#include "daemon/inventory/inventory.h"
#include "daemon/state/table.h"

#define READER_PERIOD_MS 2000
#define READER_HUNG_MS 5000

/* One volume.  It is kept after an unmount, as answers may still come. */
struct reader {
    struct reader *next;
    struct readers *readers;
    char volume[37];
    pid_t daemon;      /* its mount.botella */
    bool mounted;      /* here, and this host is one of those that read it */
    bool loaded;       /* its folders were listed since it was mounted */
    bool failed;       /* the last listing was not successful */
    bool suspended;    /* its LUN did not respond when the mount was last looked at */
    bool too_many;     /* it has more folders than can be listed */
    char stamp[80];    /* of vms/ at the last listing */
    uint64_t asked_ms; /* a listing is in progress since then; 0: none */
    uint64_t asked;    /* its ticket */
    uint64_t listed;   /* ticket of the last listing that has ended */
    bool wanted;       /* another one is to be started */
    uint64_t next_ms;  /* of the next background round */
    uint64_t round_ms; /* of the last one */
    uint64_t since;    /* ticket at the time of the mount */
    uint64_t event_ms; /* a host has come or gone then, and failover has not listed it since */
    unsigned reading;  /* guests being read */
    size_t sweep;      /* index in the table of the guest that is read next */
    struct volume_doubts doubts; /* as of the last listing */
};

struct readers {
    struct agent *agent;
    struct inventory_table *table;
    struct reader *first;
    void (*progress)(void *arg); /* an answer has come */
    void *arg;
    unsigned waiting;    /* calls that wait for new folders to be read */
    unsigned publishing; /* calls that wait for the guests that they have changed */
    bool stopped;
};

struct reader *readers_find(const struct readers *readers, const char *volume);
/* Follows mounts and unmounts, starts the background rounds and the reads that are due. */
void readers_work(struct readers *readers);
void readers_clear(struct readers *readers);

/* Whether the volume answers, so that what is cached of it can be trusted. */
bool reader_is_ok(const struct reader *reader);
/* Guests of the volume are being changed: background reads would only take locks away from that. */
void reader_yield(struct reader *reader);
/* Reads 'entry' now, ahead of everything that is due.  The result is published assertively. */
void reader_read_now(struct reader *reader, struct inventory_entry *entry);

/* facts.c: the facts of a guest from the answer to guest.describe; NULL: there is no folder. */
json_t *inventory_facts(const char *name, const json_t *described);
/* How its live restore fares, from the same answer.  The caller frees its 'error'. */
struct restore_progress inventory_restore_progress(const json_t *described);

#endif
