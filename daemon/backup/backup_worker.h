/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Runs calls in botella-backup processes (backup/worker/job.h), and carries out the undo records of
 * those that were killed, also of an earlier botellad.  The records are in STATE_DIR/backup-undo/.
 */
#ifndef BOTELLA_DAEMON_BACKUP_BACKUP_WORKER_H
#define BOTELLA_DAEMON_BACKUP_BACKUP_WORKER_H

#include "daemon/agent.h"

#define BACKUP_WORKERS_MAX 16

struct backup_workers;

/* Sees the progress of a call with 'args' before its caller does.  Both are borrowed. */
typedef void backup_observer(struct agent *agent, const json_t *args, json_t *progress);

/* A worker's look at a target (backup/worker/look.h). */
struct worker_look {
    uint64_t began;     /* for the watcher */
    bool is_unattended; /* no command has asked for it */
};

/* Learns what the workers find at targets. */
struct target_watcher {
    /* 'news' is the member "look" of a worker's progress. */
    void (*look)(struct agent *agent, struct worker_look *look, const json_t *news);
    /* Points at 'url' may have been deleted without a look. */
    void (*doubt)(struct agent *agent, const char *url);
};

int backup_workers_open(struct agent *agent, backup_observer *observe,
                        struct backup_workers **ret_workers) BOT_CHECK_RESULT;
/* Kills the processes. */
void backup_workers_close(struct backup_workers *workers);
void backup_workers_watch(struct backup_workers *workers, const struct target_watcher *watcher);
/* Returns { SITE: its pairing for a worker } of the sites that the guests of 'volume' may go to. */
typedef json_t *backup_pairings(const struct agent *agent, const struct volume *volume);
void backup_workers_use_sites(struct backup_workers *workers, backup_pairings *pairings);
/* Returns the "context" of a worker's call, without "undo". */
json_t *backup_worker_context(struct agent *agent);
/* An rpc_handler; its 'data' is the struct backup_workers. */
void backup_worker_handle(struct rpc_request *request, json_t *args, void *data);

/* ---- backup_disk.c ---- */

/* The rpc_handler of backup.disk; its 'data' is the agent. */
void backup_disk_handle(struct rpc_request *request, json_t *args, void *data);

/* ---- backup_undo.c ---- */

struct backup_undo;

/* 'in_use' tells whether the record 'name' belongs to a running worker.  NULL: out of memory. */
struct backup_undo *backup_undo_open(struct agent *agent,
                                     bool (*in_use)(void *arg, const char *name), void *arg);
void backup_undo_close(struct backup_undo *undo);
const char *backup_undo_directory(const struct backup_undo *undo);
/* A worker has exited. */
void backup_undo_look(struct backup_undo *undo);

#endif
