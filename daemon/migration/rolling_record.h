/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The record of the cluster's last rolling maintenance or upgrade.  It is a cluster setting, so
 * any host can continue the work, whatever its release:
 *
 *      { id, by, state: running | stopped | done, hosts: [HOST], skipped: [HOST], next, phase,
 *        volumes: [UUID], hook, parallel, migrations,
 *        upgrade, reboot, must_reboot, timeout_ms, alarms,
 *        plan: { id, version }, defer, deferred: [HOST], skip_reboot }
 *
 * Until an upgrade has ended, each host's part of its plan (upgrade_plan.h) is a setting of its
 * own. "by" is the host that runs the task.  Only rolling_record.c reads and writes this form.
 */
#ifndef BOTELLA_DAEMON_MIGRATION_ROLLING_RECORD_H
#define BOTELLA_DAEMON_MIGRATION_ROLLING_RECORD_H

#include "daemon/agent.h"
#include "daemon/migration/rolling_step.h"

#define ROLLING_ID_SIZE 128

enum rolling_state {
    ROLLING_RUNNING,
    ROLLING_STOPPED, /* it has failed or was cancelled, and can be resumed */
    ROLLING_DONE,
};

/* What the last call that succeeded has said about rebooting its host. */
enum rolling_reboot {
    ROLLING_REBOOT_UNKNOWN, /* no call has succeeded yet */
    ROLLING_REBOOT_NEEDLESS,
    ROLLING_REBOOT_NEEDED, /* only after an installation */
};

struct rolling_record {
    /* What is to be done.  This does not change once the record is made. */
    char hosts[ROSTER_HOSTS_MAX][ROSTER_NAME_SIZE]; /* in the order of the work */
    size_t host_count;
    json_t *skipped;     /* [HOST] that were in maintenance already; only shown; may be NULL */
    bool uses_hook;      /* a program works on each empty host, not an administrator */
    bool reboots;        /* that program is Botella's own, which reboots the host */
    bool upgrades;       /* packages are installed, and only some hosts reboot */
    long long parallel;  /* migrations at once; 0: the default */
    uint64_t timeout_ms; /* for one phase of one host; 0: none */

    /* For an upgrade. */
    json_t *plan;      /* NULL: it has yet to be made, or release 0.5.0 has stored the work */
    bool defers;       /* a host whose guests cannot leave is neither evacuated nor rebooted */
    json_t *deferred;  /* [HOST] to which that has happened; may be NULL */
    bool skips_reboot; /* the present host is only evacuated */

    /* How far the work has come. */
    char id[ROLLING_ID_SIZE]; /* a host runs each hook only once for one ID */
    size_t next;              /* the present host in 'hosts'; 'host_count': all are done */
    enum rolling_phase phase; /* of that host */
    enum rolling_reboot reboot;
    long long migrations; /* so far */

    /* Two sets that describe the present host as it was before the work on it began. */
    json_t *volumes; /* [UUID] that it had mounted; NULL: it has not been looked at yet */
    json_t *alarms;  /* { KIND AND SUBJECTS: TEXT } of its critical alarms; may be NULL */

    /* The stored form, which keeps the keys of other releases.  NULL: a new record. */
    json_t *stored;
};

/* Reads the stored record into '*ret_record'.  Returns false if there is none with hosts left to
 * work on, or if it is malformed. */
bool rolling_record_load(struct agent *agent, struct rolling_record *ret_record) BOT_CHECK_RESULT;
/* Stores 'record' with this host as its runner.  Returns 0 or an error of settings_set(). */
int rolling_record_store(struct agent *agent, struct rolling_record *record,
                         enum rolling_state state) BOT_CHECK_RESULT;
/* Makes a copy of 'plan' that of the record, and stores the hosts' parts.  Returns as above. */
int rolling_record_set_plan(struct agent *agent, struct rolling_record *record,
                            const json_t *plan) BOT_CHECK_RESULT;
/* Frees what the record holds. */
void rolling_record_clear(struct rolling_record *record);

/* Returns the present host, or NULL when all are done. */
const char *rolling_record_host(const struct rolling_record *record);
/* Returns the command that works on such a record: "host rolling" or "cluster upgrade". */
const char *rolling_record_command(const struct rolling_record *record);
/* Gives it a new ID, which lets --resume run the hook again. */
void rolling_record_renew_id(struct rolling_record *record);

/* Returns the present host of a stored upgrade that has begun to install and has not ended, or
 * NULL.  The name is valid until the settings change. */
const char *rolling_record_unfinished(struct agent *agent);
/* Returns 'timeout_ms' of the stored record. */
uint64_t rolling_record_timeout_ms(struct agent *agent);

/* Returns the host that stored the record last, or NULL if there is none or it is this one.  The
 * name is valid until the settings change. */
const char *rolling_record_rival(struct agent *agent);

#endif
