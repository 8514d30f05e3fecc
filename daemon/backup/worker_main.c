/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella-backup: reads one call, carries it out, answers and exits; see backup/worker/job.h. */
#include "backup/worker/job.h"

#include "backup/drill/drill.h"
#include "backup/drill/prober.h"
#include "backup/drill/sources.h"
#include "backup/files/serve.h"
#include "backup/jobs/work.h"
#include "backup/worker/cluster.h"
#include "backup/worker/health.h"
#include "backup/worker/look.h"
#include "backup/worker/own_sums.h"
#include "backup/worker/unfinished.h"
#include "base/scope.h"
#include "hypervisor/files/guest_restore.h"
#include "sites/blocks.h"
#include "sites/site.h"

#include <errno.h>
#include <sched.h>
#include <string.h>
#include <sys/syscall.h>

static int
repair(struct backup_job *job)
{
    return backup_repair(job, site_offer_replica);
}

static const struct {
    const char *call;
    backup_handler *handler;
    bool in_background; /* no guest waits for it */
} handlers[] = {
    { "backup.run", backup_run, .in_background = true },
    { "backup.guest", backup_run_relayed, .in_background = true },
    { "backup.cluster", backup_cluster },
    { "cluster.fetch", backup_cluster_fetch },
    { "backup.list", backup_list },
    { "backup.look", backup_look, .in_background = true },
    { "backup.verify", backup_verify_all, .in_background = true },
    { "backup.prune", backup_prune_all },
    { "backup.assign", backup_assign_all },
    { "backup.accept", backup_accept },
    { "backup.repair", repair },
    { "backup.sums", backup_own_sums, .in_background = true },
    { "backup.release_sums", backup_release_own_sums },
    { "backup.copy", backup_copy_all, .in_background = true },
    { "backup.restore", backup_restore },
    { "zone.restore", backup_restore_zone },
    { "drill.run", drill_run },
    { "drill.backup", drill_backup },
    { "drill.failover", drill_failover },
    { "drill.rehearse", drill_rehearse },
    { "drill.replica", site_drill },
    { "files.serve", files_serve },
    { "job.work", job_work },
    { "target.test", job_test_target },
    { "site.sync", site_sync, .in_background = true },
    { "site.serve", site_serve },
    { "site.watch", site_watch },
    { "site.witness_read", site_witness_read },
    { "site.witness_write", site_witness_write },
    { "site.verdicts", site_ask_verdicts },
    { "site.pair", site_pair },
    { "site.replicas", site_list_replicas },
    { "site.remove", site_remove },
    { "site.demote", site_demote_named },
    { "site.failover", site_failover },
    { "site.switchover", site_switchover },
    { "site.failback", site_failback },
    { "site.test", site_test },
};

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

static int
run(struct op *op, const char *call)
{
    struct backup_job *job = (struct backup_job *)op;
    job->context = json_object_get(op->args, "context");
    op->volumes = volume_refs_decode(json_object_get(job->context, "volumes"));
    job->survey = survey_decode(json_incref(json_object_get(job->context, "survey")));
    job->is_query = call && strcmp(call, "backup.list") == 0;

    int error = backup_fail(&job->why, -ENOSYS, "botella-backup does not know this call");
    for (size_t i = 0; call && i < ARRAY_SIZE(handlers); i++) {
        if (strcmp(handlers[i].call, call) != 0)
            continue;
        if (handlers[i].in_background)
            yield_to_guests();
        error = handlers[i].handler(job);
    }
    backup_look_after(job, call, error);

    rpc_client_close(job->client);
    survey_clear(&job->survey);
    free(op->volumes.items);
    if (!error)
        return 0;

    /* botellad recognizes a worker that has died by BOT_EUNKNOWN. */
    return op_fail(op, error == BOT_EUNKNOWN ? BOT_EPEER : error, "%s", job->why.text);
}

int
main(int argc, char **argv)
{
    static struct backup_job job;
    if (argc == 4 && strcmp(argv[1], GUEST_RESTORE_VERB) == 0)
        _exit(unfinished_serve(HELPER_FD, argv[2], argv[3]));
    if (argc == 2 && strcmp(argv[1], PROBER_VERB) == 0)
        _exit(prober_main());
    return op_serve(&job.op, run, OP_BY_SIGTERM);
}
