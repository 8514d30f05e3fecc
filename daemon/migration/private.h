/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the files of the part "migration" share.  Its tasks work through the dispatcher, on behalf
 * of their caller, so each migration and evacuation is a task of its own, authorized and audited.
 */
#ifndef BOTELLA_DAEMON_MIGRATION_PRIVATE_H
#define BOTELLA_DAEMON_MIGRATION_PRIVATE_H

#include "base/process.h"
#include "base/runner.h"
#include "daemon/migration/migration.h"

struct migration_part {
    struct agent *agent;
    struct many *batches;
    struct rolling *rolling;      /* NULL: this host runs none */
    struct process hook;          /* if this botellad has started it */
    struct rpc_request *starting; /* the hook, once its state is on the disk */
    unsigned hook_starts;
    struct runner hook_reads;
};

/* many.c: migrate.many */
void many_on_call(struct rpc_request *request, json_t *args, void *part);
void many_close(struct migration_part *part);

/* rolling.c: host.rolling and cluster.upgrade */
void rolling_on_call(struct rpc_request *request, json_t *args, void *part);
void rolling_on_upgrade(struct rpc_request *request, json_t *args, void *part);
void rolling_close(struct migration_part *part);

/*
 * rolling_record.c: the cluster's last rolling maintenance, which is a cluster setting:
 *
 *      { id, by, state: running | stopped | done, hosts: [HOST], skipped: [HOST], next, phase,
 *        volumes: [UUID], hook, parallel, migrations,
 *        upgrade, reboot, must_reboot, timeout_ms, alarms }
 *
 * "by" runs the task; hosts[next] is being worked on, and had "volumes" mounted before.
 */
/* Returns the record that a call with 'args' is to work on, or NULL after answering 'request'. */
json_t *rolling_record_open(struct agent *agent, struct rpc_request *request, const json_t *args);
/* Returns 0 or an error of settings_set(). */
int rolling_record_store(struct agent *agent, const json_t *record) BOT_CHECK_RESULT;
/* The host that has taken the work over from this one, or NULL. */
const char *rolling_record_rival(struct agent *agent);
/* Lets --resume run the hook again. */
void rolling_record_renew_id(json_t *record);

/* hook.c: host.hook_run and host.hook_status {id} -> {state: none | running | reboot | done} */
void hook_on_run(struct rpc_request *request, json_t *args, void *part);
/* Whether an upgrade, or a Debian package, has asked for a reboot. */
bool hook_reboot_is_pending(const struct host *host);
void hook_on_status(struct rpc_request *request, json_t *args, void *part);

#endif
