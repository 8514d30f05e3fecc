/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The control socket: calls in, events out.
 *
 *      loop thread                               job threads             lock layer's threads
 *      request -> job_start() ----------------> verb->run()
 *      job_done() <------------ inbox ---------- answer
 *      rpc_server_event() <---- inbox ------------------------------------ news
 *
 * Without memory or threads, a call fails.  An event that cannot be passed on is lost, as for a client that does not read.
 */
#include "vmfs/mount/ctl.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/loop.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/scrub_notes.h"
#include "vmfs/core.h"
#include "vmfs/guest/guest_find.h"
#include "vmfs/mount/patrol.h"
#include "vmfs/mount/upkeep.h"
#include "vmfs/pool.h"
#include "vmfs/space/metamap.h"

#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#define STACK_BYTES (512u * 1024u)
#define PATROL_RATE_MIB 8
#define CONFIG_ARG_MAX (512u * 1024u)

struct vmfs_ctl {
    struct vmfs_ctl_options options;
    char label[VMFS_LABEL_MAX + 1]; /* for answers that are still in the inbox when the volume has been freed */
    struct loop_inbox *inbox;
    struct rpc_verbs *verbs;
    struct rpc_server *server;
    struct vmfs_lost lost;
    struct vmfs_net_lease net_lease;
    json_t *scrubbed;               /* what the last scrub has found; NULL: none was done */
    struct vmfs_ctl_job *scrubbing; /* NULL: no scrub is running */
    bool stopping;                  /* none may begin */
    struct patrol *patrol;          /* NULL: mounted read-only */
    struct upkeep *upkeep;
    qb_loop_timer_handle latency_timer;
    char disks_path[PATH_MAX];
    struct vhost_server *disks;     /* those served past the kernel */
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    unsigned threads;               /* jobs under way */
};

/* --- calls that run on threads ------------------------------------------------------------------------------------------------- */

struct verb {
    const char *name;
    int (*run)(struct vmfs_ctl *ctl, const json_t *args, json_t **ret_result);
    bool in_order;                  /* of no use after a later one: runs on the loop's thread, and must not wait */
    int (*run_long)(struct vmfs_ctl_job *job, json_t **ret_result);    /* instead of 'run': ends when nobody waits for it */
    bool no_io;                     /* is answered while the volume is suspended */
};

struct vmfs_ctl_job {
    struct vmfs_ctl *ctl;
    struct rpc_request *request;    /* NULL: an automatic scrub */
    const json_t *args;
    const struct verb *verb;
    uint64_t began_ns;
    json_t *result;
    int err;
    _Atomic bool is_over;
};

static int
arg_name(const json_t *args, const char **ret_name)
{
    *ret_name = rpc_args_text(args, "name");
    return *ret_name ? 0 : -EINVAL;
}

static int
run_status(struct vmfs_ctl *ctl, const json_t *args, json_t **ret_result)
{
    (void)args;
    pthread_mutex_lock(&ctl->mutex);
    struct vmfs_lost lost = ctl->lost;
    struct vmfs_net_lease net_lease = ctl->net_lease;
    json_t *scrubbed = ctl->scrubbed ? json_deep_copy(ctl->scrubbed) : json_null();
    pthread_mutex_unlock(&ctl->mutex);
    *ret_result = vmfs_json_status(ctl->options.vol, &ctl->options, &lost, &net_lease);
    json_object_set_new(*ret_result, "scrubbed", scrubbed);
    upkeep_add_status(ctl->upkeep, *ret_result);
    return *ret_result ? 0 : -ENOMEM;
}

static int
run_upgrade(struct vmfs_ctl *ctl, const json_t *args, json_t **ret_result)
{
    (void)args, (void)ret_result;
    upkeep_allow_features(ctl->upkeep);
    return 0;
}

/* Calls that need no more than the guest's name. */
static int
run_named(struct vmfs_ctl *ctl, const json_t *args, int (*call)(struct vmfs_volume *vol, const char *name))
{
    const char *name = rpc_args_text(args, "name");
    return name ? call(ctl->options.vol, name) : -EINVAL;
}

#define NAMED_CALL(function, call)                                                                                      \
    static int                                                                                                          \
    function(struct vmfs_ctl *ctl, const json_t *args, json_t **ret_result)                                             \
    {                                                                                                                   \
        (void)ret_result;                                                                                               \
        return run_named(ctl, args, call);                                                                              \
    }
NAMED_CALL(run_take, vmfs_guest_take)
NAMED_CALL(run_checkpoint, vmfs_guest_checkpoint)
NAMED_CALL(run_accept, vmfs_guest_accept)
NAMED_CALL(run_take_back, vmfs_guest_take_back)

static int
run_grant(struct vmfs_ctl *ctl, const json_t *args, json_t **ret_result)
{
    const char *name;
    uint8_t to[16];
    (void)ret_result;
    int err = arg_name(args, &name);
    if (!err)
        err = vmfs_uuid_parse(rpc_args_text(args, "to"), to);
    return err ? err : vmfs_guest_grant(ctl->options.vol, name, to);
}

static int
run_show(struct vmfs_ctl *ctl, const json_t *args, json_t **ret_result)
{
    struct vmfs_guest_info info;
    const char *name;
    int err = arg_name(args, &name);
    if (!err)
        err = vmfs_guest_show_in_batch(ctl->options.vol, name, (uint64_t)json_integer_value(json_object_get(args, "batch_ns")), &info);
    if (!err)
        *ret_result = vmfs_json_guest(ctl->options.vol, &info);
    return err;
}

static int
run_set_wanted(struct vmfs_ctl *ctl, const json_t *args, json_t **ret_result)
{
    const char *name, *wanted = rpc_args_text(args, "wanted");
    enum vmfs_guest_wanted value = VMFS_WANTED_NOTHING;
    (void)ret_result;
    int err = arg_name(args, &name);
    if (!wanted)
        err = -EINVAL;
    else if (strcmp(wanted, "running") == 0)
        value = VMFS_WANTED_RUNNING;
    else if (strcmp(wanted, "stopped") == 0)
        value = VMFS_WANTED_STOPPED;
    else if (strcmp(wanted, "nothing") != 0)
        err = -EINVAL;
    return err ? err : vmfs_guest_set_wanted(ctl->options.vol, name, value, rpc_args_text(args, "by"));
}

static int
run_write_config(struct vmfs_ctl *ctl, const json_t *args, json_t **ret_result)
{
    const char *name, *text = rpc_args_text(args, "text");
    (void)ret_result;
    int err = arg_name(args, &name);
    if (!err && (!text || strlen(text) > CONFIG_ARG_MAX))
        err = -EINVAL;
    return err ? err : vmfs_guest_write_config(ctl->options.vol, name, text, strlen(text));
}

static int
run_read_config(struct vmfs_ctl *ctl, const json_t *args, json_t **ret_result)
{
    const char *name;
    char *text;
    size_t size;
    int err = arg_name(args, &name);
    if (!err)
        err = vmfs_guest_read_config(ctl->options.vol, name, &text, &size);
    if (err)
        return err;
    *ret_result = json_pack("{s:o}", "text", rpc_json_text(text));
    free(text);
    return 0;
}

static int
run_sync(struct vmfs_ctl *ctl, const json_t *args, json_t **ret_result)
{
    (void)args, (void)ret_result;
    return vmfs_sync_all(ctl->options.vol);
}

/* Calls of the files ctl_*.c. */
#define CALL(function, call, what)                                                                                     \
    static int                                                                                                          \
    function(struct vmfs_ctl *ctl, const json_t *args, json_t **ret_result)                                             \
    {                                                                                                                   \
        return call(what, args, ret_result);                                                                                 \
    }
#define VOLUME_CALL(function, call) CALL(function, call, ctl->options.vol)
VOLUME_CALL(run_recover, vmfs_ctl_peer_recover)
VOLUME_CALL(run_network, vmfs_ctl_peer_network)
VOLUME_CALL(run_absent, vmfs_ctl_peer_absent)
VOLUME_CALL(run_hint, vmfs_ctl_peer_hint)
VOLUME_CALL(run_prepare, vmfs_ctl_prepare)
VOLUME_CALL(run_bypass, vmfs_ctl_bypass)
VOLUME_CALL(run_bypass_list, vmfs_ctl_bypass_list)
VOLUME_CALL(run_lock_list, vmfs_ctl_lock_list)
VOLUME_CALL(run_lock_show, vmfs_ctl_lock_show)
VOLUME_CALL(run_stay_reserved, vmfs_ctl_stay_reserved)
CALL(run_restart, vmfs_ctl_restart, &ctl->options)
CALL(run_reconnect, vmfs_ctl_reconnect, &ctl->options)
VOLUME_CALL(run_cluster_record, vmfs_ctl_cluster_record)
VOLUME_CALL(run_usage, vmfs_ctl_usage)
VOLUME_CALL(run_disk_waits, vmfs_ctl_disk_waits)
VOLUME_CALL(run_list, vmfs_ctl_guest_list)
VOLUME_CALL(run_names, vmfs_ctl_guest_names)
VOLUME_CALL(run_describe, vmfs_ctl_guest_describe)
VOLUME_CALL(run_grow, vmfs_ctl_grow)
VOLUME_CALL(run_registrations, vmfs_ctl_registrations)
VOLUME_CALL(run_forget_key, vmfs_ctl_forget_key)
VOLUME_CALL(run_force, vmfs_ctl_force)
VOLUME_CALL(run_fenced, vmfs_ctl_fenced)
VOLUME_CALL(run_expect_fence, vmfs_ctl_expect_fence)
VOLUME_CALL(run_snapshot_create, vmfs_ctl_snapshot_create)
VOLUME_CALL(run_snapshot_release, vmfs_ctl_snapshot_release)
VOLUME_CALL(run_snapshot_list, vmfs_ctl_snapshot_list)
VOLUME_CALL(run_snapshot_delete, vmfs_ctl_snapshot_delete)
VOLUME_CALL(run_snapshot_diff, vmfs_ctl_snapshot_diff)
VOLUME_CALL(run_snapshot_clone, vmfs_ctl_snapshot_clone)
VOLUME_CALL(run_snapshot_room, vmfs_ctl_snapshot_room)
VOLUME_CALL(run_snapshot_rollback, vmfs_ctl_snapshot_rollback)
#define DISKS ctl->options.vol, ctl->disks
CALL(run_disk_serve, vmfs_ctl_disk_serve, DISKS)
CALL(run_disk_list, vmfs_ctl_disk_list, DISKS)
CALL(run_disk_end, vmfs_ctl_disk_end, ctl->disks)
CALL(run_disk_resize, vmfs_ctl_disk_resize, ctl->disks)
CALL(run_disk_changes, vmfs_ctl_disk_changes, ctl->disks)
CALL(run_release, vmfs_ctl_release, DISKS)
CALL(run_give_back, vmfs_ctl_give_back, DISKS)

static int run_scrub(struct vmfs_ctl_job *job, json_t **ret_result);

static int
run_snapshot_hold(struct vmfs_ctl_job *job, json_t **ret_result)
{
    return vmfs_ctl_snapshot_hold(job->ctl->options.vol, job->args, job, ret_result);
}

static int
run_scrub_schedule(struct vmfs_ctl *ctl, const json_t *args, json_t **ret_result)
{
    const json_t *every = json_object_get(args, "every_s");
    if (every) {
        if (!json_is_integer(every) || json_integer_value(every) < 0)
            return -EINVAL;
        int err = ctl->patrol ? patrol_set_interval(ctl->patrol, (uint64_t)json_integer_value(every)) : -EROFS;
        if (err)
            return err;
    }

    const struct patrol_schedule schedule = patrol_read_schedule(ctl->options.vol);
    *ret_result = json_pack("{s:I, s:I, s:I}", "every_s", (json_int_t)schedule.every_s, "clean_s", (json_int_t)schedule.clean_s,
                            "data_ended_s", (json_int_t)schedule.data_ended_s);
    return *ret_result ? 0 : -ENOMEM;
}

static int
run_scrub_tally(struct vmfs_ctl *ctl, const json_t *, json_t **ret_result)
{
    char text[SCRUB_TALLY_BYTES];
    int err = patrol_read_tally(ctl->options.vol, text, sizeof text);
    if (err)
        return err;
    *ret_result = json_pack("{s:o}", "tally", rpc_json_text(text));
    return *ret_result ? 0 : -ENOMEM;
}

static const struct verb verbs[] = {
    { "volume.status", run_status, .no_io = true },
    { "volume.sync", run_sync },
    { "volume.restart", run_restart },
    { "volume.reconnect", run_reconnect, .no_io = true },
    { "cluster.record", run_cluster_record },
    { "volume.scrub", .run_long = run_scrub },
    { "volume.scrub_schedule", run_scrub_schedule },
    { "volume.scrub_tally", run_scrub_tally },
    { "volume.usage", run_usage },
    { "volume.grow", run_grow },
    { "volume.upgrade", run_upgrade, .no_io = true },
    { "volume.fenced", run_fenced, .no_io = true },
    { "volume.expect_fence", run_expect_fence },
    { "volume.stay_reserved", run_stay_reserved },
    { "bypass.expect", run_bypass },
    { "bypass.list", run_bypass_list },
    { "guest.prepare", run_prepare },
    { "guest.take", run_take },
    { "guest.release", run_release },
    { "guest.checkpoint", run_checkpoint },
    { "guest.grant", run_grant },
    { "guest.accept", run_accept },
    { "guest.give_back", run_give_back },
    { "guest.take_back", run_take_back },
    { "guest.show", run_show },
    { "guest.list", run_list },
    { "guest.names", run_names },
    { "guest.describe", run_describe },
    { "guest.set_wanted", run_set_wanted },
    { "guest.write_config", run_write_config },
    { "guest.read_config", run_read_config },
    { "host.recover", run_recover },
    { "host.force", run_force },
    { "host.absent", run_absent, .no_io = true },
    { "lock.list", run_lock_list },
    { "lock.show", run_lock_show },
    { "volume.registrations", run_registrations },
    { "volume.forget_key", run_forget_key },
    { "snapshot.create", run_snapshot_create },
    { "snapshot.hold", .run_long = run_snapshot_hold },
    { "snapshot.release", run_snapshot_release, .in_order = true },
    { "snapshot.list", run_snapshot_list },
    { "snapshot.delete", run_snapshot_delete },
    { "snapshot.diff", run_snapshot_diff },
    { "snapshot.clone", run_snapshot_clone },
    { "snapshot.room", run_snapshot_room },
    { "snapshot.rollback", run_snapshot_rollback },
    { "disk.serve", run_disk_serve },
    { "disk.list", run_disk_list, .no_io = true },
    { "disk.waits", run_disk_waits },
    { "disk.end", run_disk_end },
    { "disk.resize", run_disk_resize },
    { "disk.changes", run_disk_changes },
    { "network", run_network, .in_order = true },
    { "hint", run_hint },
};

/* --- jobs ------------------------------------------------------------------------------------------------------------------------ */

static void
job_done(void *data)
{
    struct vmfs_ctl_job *job = data;
    struct vmfs_ctl *ctl = job->ctl;
    if (job->err && json_is_string(job->result))        /* the call has its own message */
        rpc_request_error(job->request, job->err, "%s", json_string_value(job->result));
    else if (job->err)
        rpc_request_error(job->request, job->err, "volume %s: %s: %s", ctl->label, job->verb->name, bot_strerror(job->err));
    else
        rpc_request_result(job->request, json_incref(job->result));
    json_decref(job->result);
    free(job);
}

static void
job_do(struct vmfs_ctl_job *job)
{
    job->err = job->verb->run_long ? job->verb->run_long(job, &job->result) : job->verb->run(job->ctl, job->args, &job->result);
    /* Steps of a hand-over tell when they began and ended, for timelines. */
    if (!job->err && !job->result)
        job->result = json_pack("{s:I, s:I}", "began_ns", (json_int_t)job->began_ns,
                                "now_ns", (json_int_t)clock_now_ns());
}

static void *
job_run(void *arg)
{
    struct vmfs_ctl_job *job = arg;
    struct vmfs_ctl *ctl = job->ctl;
    job_do(job);
    while (loop_inbox_post(ctl->inbox, job_done, job))
        clock_sleep_ms(10);             /* out of memory: the caller still waits for the answer */
    pthread_mutex_lock(&ctl->mutex);
    ctl->threads--;
    pthread_cond_broadcast(&ctl->changed);
    pthread_mutex_unlock(&ctl->mutex);
    return NULL;
}

static void
job_gone(void *data)
{
    struct vmfs_ctl_job *job = data;
    atomic_store(&job->is_over, true);
}

static void
job_start(struct rpc_request *request, json_t *args, void *data)
{
    struct vmfs_ctl *ctl = data;
    struct vmfs_ctl_job *job = calloc(1, sizeof *job);
    pthread_attr_t attr;
    pthread_t thread;
    if (!job) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }
    *job = (struct vmfs_ctl_job){ .ctl = ctl, .request = request, .args = args, .began_ns = clock_now_ns() };
    for (size_t i = 0; i < ARRAY_SIZE(verbs); i++)
        if (strcmp(verbs[i].name, rpc_request_verb(request)) == 0)
            job->verb = &verbs[i];
    if (job->verb->in_order) {
        job_do(job);
        job_done(job);
        return;
    }
    struct lockspace *ls = vmfs_lockspace(ctl->options.vol);
    bool suspended = ls && (lockspace_is_suspended(ls) || vmfs_pool_is_stalled(ctl->options.vol));
    if (suspended && !job->verb->no_io) {       /* each would keep a thread for as long as that lasts */
        struct lockspace_fault fault;
        rpc_request_error(request, -ENOLINK, "volume %s is suspended: %s", vmfs_super(ctl->options.vol)->label,
                          lockspace_last_fault(ls, false, &fault) ? fault.why : "all paths to its LUN are down");
        free(job);
        return;
    }
    rpc_request_on_gone(request, job_gone, job);
    pthread_mutex_lock(&ctl->mutex);
    ctl->threads++;
    pthread_mutex_unlock(&ctl->mutex);
    pthread_attr_init(&attr);
    pthread_attr_setstacksize(&attr, STACK_BYTES);
    pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED);
    /* Once the thread is there the job is its own, and may be over already. */
    int err = -pthread_create(&thread, &attr, job_run, job);
    pthread_attr_destroy(&attr);
    if (err) {
        job->err = err;
        pthread_mutex_lock(&ctl->mutex);
        ctl->threads--;
        pthread_mutex_unlock(&ctl->mutex);
        job_done(job);
    }
}

/* --- events ----------------------------------------------------------------------------------------------------------------------- */

struct news {
    struct vmfs_ctl *ctl;
    const char *name;
    json_t *body;
};

static void
news_send(void *data)
{
    struct news *news = data;
    if (news->ctl->server)
        rpc_server_event(news->ctl->server, news->name, news->body);
    else
        json_decref(news->body);
    free(news);
}

/* Passes an event to the loop; takes 'body' over. */
static void
tell(struct vmfs_ctl *ctl, const char *name, json_t *body)
{
    struct news *news = body ? malloc(sizeof *news) : NULL;
    if (news)
        *news = (struct news){ .ctl = ctl, .name = name, .body = body };
    if (!news || loop_inbox_post(ctl->inbox, news_send, news)) {
        json_decref(body);
        free(news);
    }
}

struct host_news {
    struct vmfs_ctl *ctl;
    enum lockspace_event event;
    unsigned slot;
    uint64_t now_ns;
};

/* On the loop's thread, where the lock layer can be asked who that is. */
static void
host_news_send(void *data)
{
    struct host_news *news = data;
    struct vmfs_ctl *ctl = news->ctl;
    CLEANUP_FREE struct lock_slot_info *slots = calloc(LOCK_SLOTS_MAX, sizeof *slots);
    if (!ctl->server) {             /* stopped: the volume may be gone */
        free(news);
        return;
    }
    struct lockspace *ls = vmfs_lockspace(ctl->options.vol);
    int count = slots && ls ? lockspace_slots(ls, slots, LOCK_SLOTS_MAX) : 0;
    json_t *body = (int)news->slot < count ? vmfs_json_slot(&slots[news->slot], news->slot)
                                           : json_pack("{s:i}", "slot", (int)news->slot);
    json_object_set_new(body, "event", json_string(vmfs_host_event_name(news->event)));
    json_object_set_new(body, "now_ns", json_integer((json_int_t)news->now_ns));
    rpc_server_event(ctl->server, "host", body);
    free(news);
}

void
vmfs_ctl_host_event(struct vmfs_ctl *ctl, enum lockspace_event event, unsigned slot, uint64_t now_ns)
{
    struct host_news *news = malloc(sizeof *news);
    if (!news)
        return;
    *news = (struct host_news){ .ctl = ctl, .event = event, .slot = slot, .now_ns = now_ns };
    if (loop_inbox_post(ctl->inbox, host_news_send, news))
        free(news);
}

void
vmfs_ctl_lost(struct vmfs_ctl *ctl, int error, const char *why)
{
    uint64_t now_ns = clock_now_ns();
    pthread_mutex_lock(&ctl->mutex);
    if (!ctl->lost.error) {
        ctl->lost = (struct vmfs_lost){ .error = error, .since_ns = now_ns };
        snprintf(ctl->lost.why, sizeof ctl->lost.why, "%s", why);
    }
    pthread_mutex_unlock(&ctl->mutex);
    tell(ctl, "lost", json_pack("{s:s, s:i, s:o, s:I}", "code", bot_errname(error), "number", error,
                                "why", rpc_json_text(why), "since_ns", (json_int_t)now_ns));
}

void
vmfs_ctl_net_lease(struct vmfs_ctl *ctl, const struct vmfs_net_lease *net_lease)
{
    pthread_mutex_lock(&ctl->mutex);
    ctl->net_lease = *net_lease;
    pthread_mutex_unlock(&ctl->mutex);
    tell(ctl, "net_lease", vmfs_json_net_lease(net_lease));
}

void
vmfs_ctl_hint(struct vmfs_ctl *ctl, uint64_t address, enum lock_mode mode, struct lock_host owner)
{
    struct lockspace *ls = vmfs_lockspace(ctl->options.vol);
    tell(ctl, "hint_wanted", json_pack("{s:I, s:s, s:i, s:I, s:i}", "address", (json_int_t)address,
                                       "mode", lock_mode_name(mode), "slot", (int)owner.slot,
                                       "generation", (json_int_t)owner.generation,
                                       "by_slot", ls ? (int)lockspace_self(ls).slot : -1));
}

void
vmfs_ctl_space(struct vmfs_ctl *ctl, bool low, uint64_t free_bytes)
{
    tell(ctl, "space_low", json_pack("{s:b, s:I}", "low", low, "free_bytes", (json_int_t)free_bytes));
}

static void
on_disk_event(void *arg, const char *name, json_t *body)
{
    tell(arg, name, body);
}

void
vmfs_ctl_notice(struct vmfs_ctl *ctl, const char *name, const json_t *body)
{
    tell(ctl, name, json_deep_copy(body));
}

/* Sets the array time of this process, and of botellad. */
static void
report_latency(void *data)
{
    struct vmfs_ctl *ctl = data;
    struct lockspace *ls = vmfs_lockspace(ctl->options.vol);
    uint32_t latency_ms = ls ? lockspace_latency_ms(ls) : 0;
    array_time_report(latency_ms);
    if (array_clock_factor(latency_ms) > 1)
        rpc_server_event(ctl->server, "latency", json_pack("{s:I}", "latency_ms", (json_int_t)latency_ms));
    if (qb_loop_timer_add(ctl->options.loop, QB_LOOP_MED, ARRAY_TIME_REPORT_MS * NS_PER_MS, ctl, report_latency, &ctl->latency_timer))
        log_warn("timeouts no longer follow the array's latency: no timer");
}

/* --- calls that take long --------------------------------------------------------------------------------------------------------- */

bool
vmfs_ctl_job_is_over(const struct vmfs_ctl_job *job)
{
    return atomic_load(&job->is_over);
}

struct progress {
    struct vmfs_ctl_job *job;
    json_t *body;
};

/* The job is still there: its end is posted after this. */
static void
progress_send(void *data)
{
    struct progress *progress = data;
    rpc_request_progress(progress->job->request, progress->body);
    free(progress);
}

void
vmfs_ctl_job_progress(struct vmfs_ctl_job *job, json_t *body)
{
    struct progress *progress = body && job->request ? malloc(sizeof *progress) : NULL;
    if (progress)
        *progress = (struct progress){ .job = job, .body = body };
    if (!progress || loop_inbox_post(job->ctl->inbox, progress_send, progress)) {
        json_decref(body);
        free(progress);
    }
}

/* With the mutex: ends an automatic scrub, and waits for that. */
static void
end_automatic_scrub(struct vmfs_ctl *ctl)
{
    while (ctl->scrubbing && !ctl->scrubbing->request) {
        atomic_store(&ctl->scrubbing->is_over, true);
        pthread_cond_wait(&ctl->changed, &ctl->mutex);
    }
}

/* One at a time: two would read twice as much as they may.  One that was asked for goes first. */
static int
run_scrub(struct vmfs_ctl_job *job, json_t **ret_result)
{
    struct vmfs_ctl *ctl = job->ctl;
    pthread_mutex_lock(&ctl->mutex);
    end_automatic_scrub(ctl);
    int err = ctl->scrubbing || ctl->stopping ? -EBUSY : 0;
    if (!err)
        ctl->scrubbing = job;
    pthread_mutex_unlock(&ctl->mutex);
    if (err)
        return err;
    err = vmfs_ctl_scrub(ctl->options.vol, job->args, job, ret_result);
    json_t *copy = err ? NULL : json_deep_copy(*ret_result);
    json_object_del(copy, "damage");        /* long: only for who has asked */
    if (copy && json_integer_value(json_object_get(copy, "damaged")))
        tell(ctl, "damage", json_deep_copy(copy));
    pthread_mutex_lock(&ctl->mutex);
    if (copy) {
        json_decref(ctl->scrubbed);
        ctl->scrubbed = copy;
    }
    ctl->scrubbing = NULL;
    pthread_cond_broadcast(&ctl->changed);
    pthread_mutex_unlock(&ctl->mutex);
    return err;
}

static bool
scrub_automatically(void *arg)
{
    json_auto_t *args = json_pack("{s:i, s:b}", "rate_mib", PATROL_RATE_MIB, "automatic", true), *result = NULL;
    struct vmfs_ctl_job job = { .ctl = arg, .args = args };

    int err = run_scrub(&job, &result);
    if (err && err != -ECANCELED && err != -EBUSY)
        log_warn("volume %s: the automatic scrub has failed and will be repeated: %s", vmfs_super(job.ctl->options.vol)->label,
                 bot_strerror(err));
    return !err && !json_integer_value(json_object_get(result, "damaged")) && !json_integer_value(json_object_get(result, "undecided"));
}

static bool
knows_damage(void *arg)
{
    struct vmfs_ctl *ctl = arg;
    SCOPED_LOCK(&ctl->mutex);
    return json_integer_value(json_object_get(ctl->scrubbed, "damaged")) || vmfs_metamap_told(ctl->options.vol);
}

/* --- open and close --------------------------------------------------------------------------------------------------------------- */

int
vmfs_ctl_open(const struct vmfs_ctl_options *options, struct vmfs_ctl **ret_ctl)
{
    struct vmfs_ctl *ctl = calloc(1, sizeof *ctl);
    if (!ctl)
        return -ENOMEM;
    ctl->options = *options;
    snprintf(ctl->label, sizeof ctl->label, "%s", vmfs_super(options->vol)->label);
    ctl->net_lease.state = "unused";
    snprintf(ctl->disks_path, sizeof ctl->disks_path, "%s.disks", options->path);
    pthread_mutex_init(&ctl->mutex, NULL);
    pthread_cond_init(&ctl->changed, NULL);
    int err = loop_inbox_open(options->loop, &ctl->inbox);
    if (!err) {
        ctl->verbs = rpc_verbs_new();
        err = ctl->verbs ? 0 : -ENOMEM;
    }
    for (size_t i = 0; !err && i < ARRAY_SIZE(verbs); i++)
        err = rpc_verbs_add(ctl->verbs, verbs[i].name, job_start, ctl);
    if (!err)
        err = vhost_server_open(&(struct vhost_server_options){ .vol = options->vol, .state = ctl->disks_path, .resume = options->resume,
                                                                .event = on_disk_event, .arg = ctl }, &ctl->disks);
    if (!err)
        err = upkeep_start(options->vol, &ctl->upkeep);
    if (!err && options->standalone)
        upkeep_allow_features(ctl->upkeep);
    if (!err)
        err = rpc_server_open(options->loop, options->path, ctl->verbs, &ctl->server);
    if (!err && !options->vol->read_only)
        err = patrol_start(&(struct patrol_config){ options->vol, scrub_automatically, knows_damage, ctl }, &ctl->patrol);
    if (err) {
        vmfs_ctl_close(ctl);
        return err;
    }
    report_latency(ctl);
    *ret_ctl = ctl;
    return 0;
}

void
vmfs_ctl_stop(struct vmfs_ctl *ctl)
{
    struct lockspace *ls = ctl->server ? vmfs_lockspace(ctl->options.vol) : NULL;
    if (ctl->server)
        (void)qb_loop_timer_del(ctl->options.loop, ctl->latency_timer);
    rpc_server_close(ctl->server);
    ctl->server = NULL;
    if (ls)
        lockspace_network_ends(ls);     /* what is under way, and unmounting, may take long */
    pthread_mutex_lock(&ctl->mutex);
    ctl->stopping = true;
    end_automatic_scrub(ctl);
    while (ctl->threads)
        pthread_cond_wait(&ctl->changed, &ctl->mutex);
    pthread_mutex_unlock(&ctl->mutex);
    patrol_stop(ctl->patrol);
    ctl->patrol = NULL;
    upkeep_stop(ctl->upkeep);
    ctl->upkeep = NULL;
    vhost_server_close(ctl->disks);
    ctl->disks = NULL;
}

void
vmfs_ctl_close(struct vmfs_ctl *ctl)
{
    if (!ctl)
        return;
    vmfs_ctl_stop(ctl);
    loop_inbox_close(ctl->inbox);           /* answers that came too late are dropped by rpc */
    rpc_verbs_free(ctl->verbs);
    json_decref(ctl->scrubbed);
    pthread_mutex_destroy(&ctl->mutex);
    pthread_cond_destroy(&ctl->changed);
    free(ctl);
}
