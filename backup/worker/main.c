/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella-backup: reads one call, carries it out, answers and exits; see job.h. */
#include "backup/worker/job.h"

#include "backup/files/serve.h"
#include "backup/jobs/work.h"
#include "backup/site/site.h"
#include "backup/worker/cluster.h"
#include "backup/worker/unfinished.h"
#include "base/rpc_message.h"
#include "base/scope.h"
#include "hypervisor/guest_restore.h"

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>

static const struct {
    const char *call;
    backup_handler *handler;
    bool in_background; /* no guest waits for it */
} handlers[] = {
    { "backup.run", backup_run, true },   { "backup.guest", backup_run_relayed, true },
    { "backup.cluster", backup_cluster }, { "cluster.fetch", backup_cluster_fetch },
    { "backup.list", backup_list },       { "backup.verify", backup_verify_all, true },
    { "backup.prune", backup_prune_all }, { "backup.copy", backup_copy_all, true },
    { "backup.restore", backup_restore }, { "zone.restore", backup_restore_zone },
    { "files.serve", files_serve },       { "job.work", job_work },
    { "site.sync", site_sync, true },     { "site.serve", site_serve },
    { "site.watch", site_watch },         { "site.verdicts", site_ask_verdicts },
    { "site.pair", site_pair },           { "site.replicas", site_list_replicas },
    { "site.remove", site_remove },       { "site.demote", site_demote_named },
    { "site.failover", site_failover },   { "site.switchover", site_switchover },
    { "site.failback", site_failback },   { "site.test", site_test },
};

static int
read_call(struct rpc_message *ret_call)
{
    CLEANUP_FREE char *line = malloc(RPC_LINE_MAX);
    const char *why;
    size_t size = 0;
    while (line && (!size || line[size - 1] != '\n')) {
        ssize_t got = read(BACKUP_JOB_FD, line + size, RPC_LINE_MAX - size);
        if (got <= 0)
            return BOT_EPROTO;
        size += (size_t)got;
    }
    return line ? rpc_message_parse(line, size - 1, ret_call, &why) : -ENOMEM;
}

/* With a long time slice (Linux 6.12), any thread that wakes up preempts ours, so guests do not
 * wait for the compression.  Unlike a low priority, it does not starve a backup on a busy host. */
static void
yield_to_guests(void)
{
    struct {
        uint32_t size, policy;
        uint64_t flags;
        int32_t nice;
        uint32_t priority;
        uint64_t slice_ns, deadline_ns, period_ns;
    } attributes = { sizeof attributes, SCHED_BATCH, .nice = nice(0), .slice_ns = 100000000 };
    (void)syscall(SYS_sched_setattr, 0, &attributes, 0);
}

int
main(int argc, char **argv)
{
    struct rpc_message call;
    if (argc == 4 && strcmp(argv[1], GUEST_RESTORE_VERB) == 0)
        _exit(unfinished_serve(BACKUP_JOB_FD, argv[2], argv[3]));
    backup_job_begin();
    if (read_call(&call)) {
        fprintf(stderr, "botella-backup is started by botellad; use: botella backup --help\n");
        return 2;
    }
    struct backup_job job = {
        .args = call.body,
        .context = json_object_get(call.body, "context"),
        .result = json_object(),
        .id = call.id,
        .is_query = call.name && strcmp(call.name, "backup.list") == 0,
    };
    int error = backup_fail(&job.why, -ENOSYS, "botella-backup does not know this call");
    for (size_t i = 0; call.name && i < ARRAY_SIZE(handlers); i++) {
        if (strcmp(handlers[i].call, call.name) != 0)
            continue;
        if (handlers[i].in_background)
            yield_to_guests();
        error = handlers[i].handler(&job);
    }
    backup_job_end(&job, error);
    rpc_message_clear(&call);
    return 0;
}
