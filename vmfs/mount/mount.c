/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * mount.botella: mounts a volume and serves it.
 *
 *      parent (what mount(8) waits for)        the daemon, under a supervisor (supervisor.h)
 *      waits for the verdict <---- pipe ------ open the LUN, join, mount, socket; then its standard files become /dev/null
 *
 *      threads of the daemon: the loop (signals, control socket), LUN queues (the one for data
 *      serves what guests read and write), FUSE workers, lock layer, journal, background
 *
 * The end: umount(8) (the kernel lets go), SIGTERM (we unmount), both leave the slot cleanly.  A daemon that is killed leaves
 * its slot active: the next one goes on where it was; without a supervisor this host's next mount takes the slot over, or another host
 * recovers it.  When the volume is lost every request is answered with EIO, and the daemon stays so that it can be asked why (but see rejoin.h).
 */
#include "base/clock.h"
#include "base/debug_stop.h"
#include "base/file.h"
#include "base/log.h"
#include "base/loop.h"
#include "base/scope.h"
#include "lock/idle.h"
#include "lock/netlease.h"
#include "lock/timeouts.h"
#include "lun/filter/filter.h"
#include "lun/initiator.h"
#include "vmfs/core.h"
#include "vmfs/format/super.h"
#include "vmfs/mount/claim.h"
#include "vmfs/mount/ctl.h"
#include "vmfs/mount/exit_file.h"
#include "vmfs/mount/fuse.h"
#include "vmfs/mount/harden.h"
#include "vmfs/mount/mount_options.h"
#include "vmfs/mount/reconnect.h"
#include "vmfs/mount/rejoin.h"
#include "vmfs/mount/remount.h"
#include "vmfs/mount/shrink.h"
#include "vmfs/mount/standalone.h"
#include "vmfs/mount/supervisor.h"
#include "vmfs/mount/umount.h"
#include "vmfs/mount/watchdog.h"
#include "vmfs/pool.h"
#include "vmfs/volume/purser.h"
#include "vmfs/volume/request_poll.h"
#include "vmfs/volume/visit.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <qb/qbloop.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <uuid/uuid.h>

#define MUTE_MS 2000                /* how long an end waits for the kernel to mute guests, which by then are none */

#define REVERTED_ADVICE "Unmount it on all hosts, then follow \"An array snapshot was reverted\" in the runbooks"

struct daemon {
    struct mount_options options;
    int argc;                       /* of main() */
    char **argv;
    char dir[PATH_MAX];             /* absolute */
    char source[PATH_MAX];          /* the same, if it is a path */
    char ctl_path[512];
    char visit_path[PATH_MAX];      /* vmfs/volume/visit.h; empty: this host has no state directory */
    int ready;                      /* the parent waits at its other end; -1: none */
    struct relay *relay;            /* NULL: nobody goes on after this daemon */
    pid_t supervisor;               /* if there is a relay */
    int tell;                       /* the supervisor waits for /dev/fuse at its other end; -1: it has it, or there is none */
    int device;                     /* /dev/fuse of the daemon before this one; -1: there was none */
    int claim;                      /* locked file: one daemon for this volume and host */
    struct exit_file exit_file;
    qb_loop_t *loop;
    struct loop_inbox *inbox;
    struct lun *lun;
    struct lun_options login;
    char *secret;                   /* as in struct vmfs_ctl_options */
    struct vmfs_volume *vol;
    struct vmfs_fuse *fuse;
    int dead_mount;                     /* from rejoin_detach(), until the new one serves; else -1 */
    struct vmfs_ctl *ctl;
    struct netlease *netlease;      /* NULL: none, mounted read-only */
    struct watchdog *_Atomic watchdog;      /* NULL: not armed */
    const char *watchdog_state;     /* as in struct vmfs_ctl_options */
    pthread_mutex_t mutex;          /* over 'live' and what it guards */
    bool live;                      /* 'ctl' and 'fuse' may be told news */
    int lost;
    char lost_why[256];
    struct vmfs_net_lease net_lease;
    char label[VMFS_LABEL_MAX + 1];
    uint8_t uuid[16];
    uint64_t identity;              /* visit_identity() */
    uint32_t suspect_ms;
    uint32_t time_fence_ms;         /* W if it writes with fence = time, else 0 */
};

static void
complain(const char *what, const char *why)
{
    fprintf(stderr, "mount.botella: %s%s%s\n", what, why[0] ? ": " : "", why);
}

/* --- news from the volume ------------------------------------------------------------------------------------------------- */

static void
on_event(void *arg, enum lockspace_event event, unsigned slot, uint64_t now_ns)
{
    struct daemon *d = arg;
    char place[64];
    log_note("volume %s: host in slot %u: %s", d->label, slot, vmfs_host_event_name(event));
    snprintf(place, sizeof place, "host.%s", vmfs_host_event_name(event));
    debug_stop_here(d->options.run_dir, place);
    SCOPED_LOCK(&d->mutex);
    if (d->live)
        vmfs_ctl_host_event(d->ctl, event, slot, now_ns);
}

/* If this daemon dies there is nothing to go on with. */
static void
is_over(const struct daemon *d)
{
    if (d->relay)
        relay_head(d->relay)->over = true;
}

/* A new mount would start guests from old data, and write to a LUN that may have to be reverted once more.  The supervisor may still be
 * that of release 0.5.0, which knows only this flag. */
static void
is_reverted(const struct daemon *d)
{
    is_over(d);
    if (d->relay)
        relay_head(d->relay)->unmounted = true;
}

static void
on_lost(void *arg, int error, const char *why)
{
    struct daemon *d = arg;
    const char *what = d->vol && why == d->vol->failed_why ? "this host has given it up"
                     : error == BOT_EFENCED ? "this host was fenced: other hosts have taken over its locks"
                     : error == BOT_ELEASE  ? "this host could not renew its heartbeat in time, and its lease has expired"
                     : error == BOT_EPOWER  ? "the array has lost writes that it had confirmed"
                                            : "the LUN is gone";
    char back[PATH_MAX + 100];
    bool rejoins = d->options.rejoin && (d->options.standalone ? d->supervisor && d->supervisor == getppid() : !d->options.foreground);
    if (error == BOT_EREVERTED) {
        what = "its contents were replaced by older ones";
        rejoins = false;
        is_reverted(d);
        snprintf(back, sizeof back, "It is not mounted again automatically. " REVERTED_ADVICE);
    } else if (rejoins)
        snprintf(back, sizeof back, "It recovers automatically: %s unmounts it and mounts it again",
                 d->options.standalone ? SUPERVISOR_NAME : "botellad");
    else
        snprintf(back, sizeof back, "To recover: stop what still uses it, `umount %s`, mount it again", d->dir);
    if (d->netlease)
        netlease_end(d->netlease);      /* first of all: its guests are mute */
    is_over(d);
    log_console("volume %s is lost: %s (%s; %s). Its guests on this host %s stopped, every access to %s fails. %s; "
                "no reboot is needed", d->label, what, why, bot_errname(error), d->options.standalone ? "must be" : "are", d->dir, back);
    if (rejoins && d->options.standalone)
        rejoin_exit_soon();
    SCOPED_LOCK(&d->mutex);
    d->lost = error;
    snprintf(d->lost_why, sizeof d->lost_why, "%s", why);
    if (!d->live)
        return;
    purser_wake(d->vol);
    vmfs_fuse_lost(d->fuse);
    vmfs_ctl_lost(d->ctl, error, why);
}

static void
on_voice(void *arg, const struct netlease_voice *voice)
{
    struct daemon *d = arg;
    if (d->netlease)
        netlease_until(d->netlease, voice);
    watchdog_renew(d->watchdog, voice->until_ns / NS_PER_MS);
}

/* On the network lease's thread. */
static void
on_net_lease(void *arg, enum netlease_state state, int error)
{
    struct daemon *d = arg;
    SCOPED_LOCK(&d->mutex);
    d->net_lease = (struct vmfs_net_lease){ .state = netlease_state_name(state), .error = error };
    if (d->live)
        vmfs_ctl_net_lease(d->ctl, &d->net_lease);
}

static void
on_hint(void *arg, uint64_t address, enum lock_mode mode, struct lock_host owner)
{
    struct daemon *d = arg;
    SCOPED_LOCK(&d->mutex);
    if (d->live)
        vmfs_ctl_hint(d->ctl, address, mode, owner);
}

static void
on_space(void *arg, bool low, uint64_t free_bytes)
{
    struct daemon *d = arg;
    log_note("volume %s: %s (%lu MiB free)", d->label, low ? "space is low" : "space is no longer low",
             (unsigned long)(free_bytes / VMFS_MIB));
    SCOPED_LOCK(&d->mutex);
    if (d->live)
        vmfs_ctl_space(d->ctl, low, free_bytes);
}

static void
on_notice(void *arg, const char *name, json_t *body)
{
    struct daemon *d = arg;
    SCOPED_LOCK(&d->mutex);
    if (d->live)
        vmfs_ctl_notice(d->ctl, name, body);
}

static const struct vmfs_watch watch = {
    .event = on_event, .lost = on_lost, .voice = on_voice, .hint = on_hint, .space = on_space, .notice = on_notice,
};

/* --- starting ------------------------------------------------------------------------------------------------------------------ */

static int
fail(const char *what, int err, const char *why)
{
    char text[1024];
    snprintf(text, sizeof text, "%s", why[0] ? why : bot_strerror(err));
    complain(what, text);
    return err == -ENOMEM ? MOUNT_SYSTEM : MOUNT_FAILED;
}

/* Filters of -o debug-filter: in the list of mount options they are separated by semicolons. */
static int
add_filter(struct daemon *d, char *why, size_t why_size)
{
    char spec[1024];
    struct lun *filtered;
    snprintf(spec, sizeof spec, "%s", d->options.filter);
    for (char *c = spec; *c; c++)
        if (*c == ';')
            *c = ',';
    int err = filter_open(spec, d->options.host_name, d->lun, &filtered, why, why_size);
    if (!err)
        d->lun = filtered;
    return err;
}

static int
open_lun(struct daemon *d, char *why, size_t why_size)
{
    const struct mount_options *o = &d->options;
    struct lun_options options = { .read_only = o->read_only, .host_id = o->host_id, .initiator = o->initiator,
                                   .threads = o->data_threads ? o->data_threads : LUN_THREADS_AUTO,
                                   .secret_file = o->secret_file, .timeout_ms = o->timeout_ms, .trust_fua = o->trust_fua };
    d->login = options;
    if (o->secret_file)
        (void)!file_read(o->secret_file, VMFS_SECRET_MAX, &d->secret, &(size_t){ 0 });
    int err = lun_open(o->source, &options, &d->lun, why, why_size);
    return err || !o->filter ? err : add_filter(d, why, why_size);
}

/* Reads the label, which names the socket (without one the UUID does), before anything is joined. */
static int
read_label(struct daemon *d, char *why, size_t why_size)
{
    struct lun_queue_options options = { .role = "tool" };
    struct lun_queue *queue;
    struct vmfs_super super;
    char uuid[UUID_STR_LEN];
    bool read_only = false;
    int err = lun_queue_open(d->lun, &options, &queue);
    if (err)
        return err;
    err = vmfs_super_read(d->lun, queue, &super, &read_only, why, why_size);
    if (!err && d->options.lost)
        err = rejoin_check(d->options.lost, queue, &super, why, why_size);
    lun_queue_close(queue);
    if (err)
        return err;
    if (read_only && !d->options.read_only) {
        snprintf(why, why_size, "the volume uses a feature that this version can only read: mount it with -o ro");
        return BOT_EFEATURE;
    }
    snprintf(d->label, sizeof d->label, "%s", super.label);
    memcpy(d->uuid, super.uuid, sizeof d->uuid);
    uuid_unparse_lower(d->uuid, uuid);
    d->identity = visit_identity(&super);
    if (d->options.state_dir)
        snprintf(d->visit_path, sizeof d->visit_path, "%s/visit-%s", d->options.state_dir, uuid);
    d->suspect_ms = super.suspect_ms;
    d->time_fence_ms = super.fence == LOCK_FENCE_TIME && !d->options.read_only ? super.fence_wait_ms : 0;
    if (d->options.ctl)
        snprintf(d->ctl_path, sizeof d->ctl_path, "%s", d->options.ctl);
    else
        snprintf(d->ctl_path, sizeof d->ctl_path, "%s/volume-%s.sock", d->options.run_dir, super.label[0] ? super.label : uuid);
    return 0;
}

static int
start_netlease(struct daemon *d)
{
    struct netlease_options options = { .ops = &netlease_nft_ops, .told = on_net_lease, .arg = d,
                                        .step_ns = d->suspect_ms * NS_PER_MS / NETLEASE_STEPS };
    d->net_lease.state = netlease_state_name(NETLEASE_UNUSED);
    if (d->options.read_only)
        return 0;
    memcpy(options.volume_uuid, d->uuid, sizeof options.volume_uuid);
    int err = netlease_nft_open(&options.context);
    if (err)
        return err;
    err = netlease_start(&options, &d->netlease);
    if (err)
        netlease_nft_ops.close(options.context);
    return err;
}

/* 'lack' says why the volume needs it.  A restarted daemon goes on without one, as it would take its guests' disks away: release 0.6.0
 * mounted such volumes without a watchdog. */
static int
start_watchdog(struct daemon *d, uint32_t wait_ms, const char *lack, char *why, size_t why_size)
{
    const char *device = d->options.watchdog;
    struct watchdog *watchdog = NULL;
    char cause[500] = "";
    if (device && strcmp(device, "off") == 0) {
        d->watchdog_state = "off";
        return 0;
    }

    int err = watchdog_start(device, d->options.run_dir, wait_ms, &watchdog, cause, sizeof cause);
    d->watchdog = watchdog;
    d->watchdog_state = err ? "missing" : "armed";
    if (!err)
        return 0;

    snprintf(why, why_size, "%s, so writing needs a watchdog: %s. Name a device with watchdog=DEVICE (botella volume mount --watchdog), or "
             "accept with watchdog=off that a stalled host can overwrite data", lack, cause[0] ? cause : bot_strerror(err));
    if (!d->options.resume)
        return err;
    log_warn("volume %s stays mounted, but its next mount will be refused: %s", d->label, why);
    why[0] = '\0';
    return 0;
}

/* Only a registration shows whether the array keeps it, so this follows the join. */
static int
guard_against_forgetting(struct daemon *d, char *why, size_t why_size)
{
    struct lock_geometry geometry;
    if (!vmfs_lockspace(d->vol) || !lockspace_may_forget(vmfs_lockspace(d->vol)))
        return 0;

    vmfs_super_geometry(vmfs_super(d->vol), &geometry);
    return start_watchdog(d, lock_fence_wait_min_ms(&geometry), "the array forgets its reservations when it restarts", why, why_size);
}

static int
make_fuse(void *arg, struct vmfs_volume *vol)
{
    struct daemon *d = arg;
    const struct vmfs_fuse_options options = {
        .crowded = shrink_start,
        .source = d->options.shown ? d->options.shown : d->options.source,
        .debug = d->options.debug && d->options.verbose, .keeps_spans = !d->options.local_locks,
        .mount_options = d->options.kernel[0] ? d->options.kernel : NULL, .relay = d->relay, .device = d->device,
        .exit_file = d->exit_file.path,
    };
    return vmfs_fuse_new(vol, &options, &d->fuse);
}

static int
mount_volume(struct daemon *d, char *why, size_t why_size)
{
    const struct vmfs_mount_options options = {
        .host_name = d->options.host_name, .zones = (const char *const *)d->options.zones,
        .read_only = d->options.read_only, .relay = d->relay, .reopen = d->device >= 0 ? make_fuse : NULL,
        .run_dir = d->options.run_dir, .watch = &watch, .arg = d,
    };
    struct vmfs_mount_options copy = options;
    memcpy(copy.host_uuid, d->options.host_uuid, sizeof copy.host_uuid);
    int err = vmfs_mount(d->lun, &copy, &d->vol, why, why_size);
    lun_explain_masking(d->options.source, &(struct lun_options){ .host_id = d->options.host_id, .initiator = d->options.initiator }, err,
                        why, why_size);
    if (err == BOT_EFENCED || err == BOT_EPOWER)
        is_over(d);
    if (err == BOT_EREVERTED) {
        is_reverted(d);
        if (d->visit_path[0])
            visit_note_revert(d->visit_path, d->identity, d->options.host_uuid);
        log_console("volume %s is lost: its LUN has gone back in time (%s). " REVERTED_ADVICE, d->label, bot_errname(err));
    }
    if (!err && vmfs_lockspace(d->vol))
        lockspace_stay_reserved(vmfs_lockspace(d->vol), true);
    if (!err)
        err = purser_start(d->vol, d->visit_path[0] ? d->visit_path : NULL, d->options.host_uuid);
    return err || !d->options.standalone ? err : request_poll_start(d->vol);
}

static void
stop_loop(void *arg)
{
    struct daemon *d = arg;
    qb_loop_stop(d->loop);
}

/* The kernel has let go of the mount; on a FUSE thread. */
static void
on_ended(void *arg)
{
    struct daemon *d = arg;
    is_over(d);
    if (d->relay)
        relay_head(d->relay)->unmounted = true;
    exit_file_set_leaving(&d->exit_file);
    while (loop_inbox_post(d->inbox, stop_loop, d))
        clock_sleep_ms(10);
}

/* Signals and loop first, so that nothing of the outside is there when they fail. */
static int
serve(struct daemon *d)
{
    struct vmfs_ctl_options ctl = { .loop = d->loop, .path = d->ctl_path, .vol = d->vol, .source = d->options.source,
                                    .mount_point = d->dir, .login = &d->login, .secret = d->secret,
                                    /* One in the foreground is started again by whoever watches it. */
                                    .rejoin = d->options.rejoin && !d->options.foreground && !d->options.standalone ? d->options.given : NULL,
                                    .supervisor = d->supervisor, .resume = d->device >= 0, .standalone = d->options.standalone,
                                    .watchdog = d->watchdog_state };
    int err = vmfs_ctl_open(&ctl, &d->ctl);
    if (err)
        return fail(d->ctl_path, err, err == -EADDRINUSE ? "another daemon listens there already" : "");
    if (!d->fuse)
        err = make_fuse(d, d->vol);
    if (!err && d->options.lost)
        err = rejoin_detach(d->dir, &d->dead_mount);
    if (!err)
        err = vmfs_fuse_mount(d->fuse, d->dir);
    if (err)
        return fail(d->dir, err, "");
    pthread_mutex_lock(&d->mutex);
    d->live = true;
    int lost = d->lost;
    if (lost)
        vmfs_ctl_lost(d->ctl, lost, d->lost_why);
    vmfs_ctl_net_lease(d->ctl, &d->net_lease);
    pthread_mutex_unlock(&d->mutex);
    err = d->tell >= 0 ? supervisor_give(d->tell, vmfs_fuse_device(d->fuse)) : 0;
    d->tell = -1;
    if (!err)
        err = vmfs_fuse_start(d->fuse, on_ended, d);
    if (err)
        return fail(d->dir, err, "");
    if (vmfs_lockspace(d->vol))
        lockspace_ride_through(vmfs_lockspace(d->vol), d->options.suspend_ms);
    if (d->relay)
        relay_head(d->relay)->serves_ms = clock_now_ms();
    return MOUNT_OK;
}

static int
start(struct daemon *d)
{
    char why[900] = "";
    int err = open_lun(d, why, sizeof why);
    if (!err)
        err = read_label(d, why, sizeof why);
    if (err == BOT_EREFUSED && d->options.lost) {
        complain(d->options.source, why);
        return MOUNT_USAGE;
    }
    if (!err)
        err = claim_volume(d->ctl_path, d->options.run_dir, d->uuid, &d->claim, why, sizeof why);
    if (err)
        return fail(d->options.source, err, why);
    if (d->options.fake)
        return MOUNT_OK;
    if (d->relay)
        reconnect_end_sessions(relay_head(d->relay), &d->login, d->time_fence_ms);
    err = exit_file_open(&d->exit_file, d->ctl_path, d->options.resume);
    if (err)
        return fail(d->ctl_path, err, "");
    err = start_netlease(d);
    if (err)
        return fail(d->options.source, err, "");
    if (d->time_fence_ms)
        err = start_watchdog(d, d->time_fence_ms, "the volume is fenced by time", why, sizeof why);
    if (!err)
        err = mount_volume(d, why, sizeof why);
    if (!err)
        err = guard_against_forgetting(d, why, sizeof why);
    if (err)
        return fail(d->options.source, err, why);
    int code = serve(d);
    if (code != MOUNT_OK) {
        rejoin_restore(d->dir, d->dead_mount);
    } else if (d->dead_mount >= 0) {
        close(d->dead_mount);
        d->dead_mount = -1;
    }
    return code;
}

/* --- signals and the end ---------------------------------------------------------------------------------------------------------- */

static int32_t
on_terminate(int32_t signal, void *arg)
{
    struct daemon *d = arg;
    log_note("volume %s: signal %d: unmounting %s", d->label, (int)signal, d->dir);
    if (umount2(d->dir, UMOUNT_NOFOLLOW) == 0 || errno == EINVAL)       /* the latter: we were told twice, by the supervisor, too */
        return 0;
    if (errno == EBUSY) {
        log_warn("%s is in use: it takes no new users, and is unmounted when the last one closes", d->dir);
        if (umount2(d->dir, MNT_DETACH | UMOUNT_NOFOLLOW) == 0)
            return 0;
    }
    log_err("%s cannot be unmounted: %s", d->dir, strerror(errno));
    return 0;
}

static int
stop(struct daemon *d)
{
    int err = 0;
    pthread_mutex_lock(&d->mutex);
    d->live = false;
    pthread_mutex_unlock(&d->mutex);
    if (d->vol)
        vmfs_pool_leave(d->vol);
    if (d->ctl)
        vmfs_ctl_stop(d->ctl);          /* first: it may have files open, and vmfs_fuse_close() closes all that are */
    vmfs_fuse_close(d->fuse);
    rejoin_restore(d->dir, d->dead_mount);      /* if the start failed after the new mount was made */
    if (d->vol)
        purser_stop(d->vol);
    /* Mute before our slot is free for others. */
    if (d->netlease && netlease_stop(d->netlease, MUTE_MS))
        log_warn("volume %s: the kernel does not respond about the network lease; it will expire", d->label);
    if (d->vol)
        err = vmfs_unmount(d->vol);
    if (err)
        log_err("volume %s: not unmounted cleanly: %s; the next mount recovers it", d->label, bot_strerror(err));
    netlease_free(d->netlease);
    vmfs_ctl_close(d->ctl);
    lun_close(d->lun);
    free(d->secret);
    watchdog_stop(d->watchdog);
    exit_file_set_result(&d->exit_file, err);
    if (d->claim >= 0)
        close(d->claim);
    exit_file_close(&d->exit_file);     /* last: umount(8) returns now */
    return err;
}

static void
leave_terminal(void)
{
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    if (null < 0)
        return;
    dup2(null, STDIN_FILENO);
    dup2(null, STDOUT_FILENO);
    dup2(null, STDERR_FILENO);
    close(null);
}

/* Tells the parent how it went, and lets go of the terminal. */
static void
tell_parent(struct daemon *d, int code)
{
    unsigned char byte = (unsigned char)code;
    if (d->ready < 0)
        return;
    if (code == MOUNT_OK)
        leave_terminal();
    if (write(d->ready, &byte, 1) != 1)
        log_warn("mount(8) did not wait");
    close(d->ready);
    d->ready = -1;
}

static int
run(struct daemon *d)
{
    qb_loop_signal_handle term, interrupt;
    int code = MOUNT_SYSTEM;
    pthread_mutex_init(&d->mutex, NULL);
    signal(SIGPIPE, SIG_IGN);
    signal(SIGHUP, SIG_IGN);
    log_open("mount.botella", d->options.foreground, d->options.debug);
    harden();
    d->loop = qb_loop_create();
    if (!d->loop || loop_inbox_open(d->loop, &d->inbox) ||
        qb_loop_signal_add(d->loop, QB_LOOP_HIGH, SIGTERM, d, on_terminate, &term) ||
        qb_loop_signal_add(d->loop, QB_LOOP_HIGH, SIGINT, d, on_terminate, &interrupt))
        complain("cannot start", strerror(errno));
    else
        code = start(d);
    tell_parent(d, code);
    if (code != MOUNT_OK && d->options.resume)
        _exit(code);                    /* our slot stays for the next one */
    if (code == MOUNT_OK && !d->options.fake) {
        log_note("volume %s: %s is %smounted on %s%s", d->label, d->options.source, d->options.resume ? "still " : "", d->dir,
                 d->options.read_only ? " read-only" : "");
        qb_loop_run(d->loop);
    }
    if (stop(d) && code == MOUNT_OK)
        code = MOUNT_FAILED;
    if (code == MOUNT_OK && !d->options.fake)
        log_note("volume %s: %s is unmounted", d->label, d->dir);
    loop_inbox_close(d->inbox);
    if (d->loop)
        qb_loop_destroy(d->loop);
    log_close();
    pthread_mutex_destroy(&d->mutex);
    return code;
}

/* --- under a supervisor --------------------------------------------------------------------------------------------------------------- */

static int
run_first(void *arg, struct relay *relay, int tell)
{
    struct daemon *d = arg;
    d->relay = relay;
    d->supervisor = relay ? getppid() : 0;
    d->tell = tell;
    return run(d);
}

/* In the supervisor: the first daemon says how it went.  If it has died before it could, what it has mounted is there all the same. */
static void
tell_instead(void *arg)
{
    struct daemon *d = arg;
    const unsigned char code = MOUNT_OK;
    if (d->ready < 0)
        return;
    if (write(d->ready, &code, 1) == 1)         /* else nobody waits any more */
        log_note("%s is mounted, though the first mount.botella has died", d->dir);
    close(d->ready);
    d->ready = -1;
}

static void
watch_alone(void *arg)
{
    const struct daemon *d = arg;
    leave_terminal();
    supervisor_name(d->argc, d->argv, d->dir);
    log_open("mount.botella", false, d->options.debug);
    harden();
}

static int
run_supervised(struct daemon *d)
{
    char o[] = "-o", debug[] = "-d", verbose[] = "-v";
    if (d->options.source != d->source)
        snprintf(d->source, sizeof d->source, "%s", d->options.source);
    char *argv[] = { d->source, d->dir, o, d->options.given, d->options.debug ? debug : NULL,
                     d->options.verbose ? verbose : NULL, NULL };
    CLEANUP_FREE char *again = d->options.rejoin && d->options.standalone ? strdup(d->options.shown ? d->options.shown : d->source) : NULL;
    const struct supervised what = { .dir = d->dir, .argv = argv, .run = run_first, .arg = d, .up = watch_alone, .goes_on = tell_instead,
                                     .rejoin_source = again, .rejoin_options = d->options.given };
    return d->options.fake ? run(d) : supervise(&what);
}

/* Goes on after another daemon, with what the supervisor has handed over.  The directory must not be looked at: whoever does waits for us. */
static int
resume(struct daemon *d)
{
    d->supervisor = getppid();
    int err = supervisor_take(d->options.resume, &d->device, &d->relay);
    if (!err)
        err = reconnect_options(relay_head(d->relay), &d->options);
    snprintf(d->dir, sizeof d->dir, "%s", d->options.dir);
    if (err) {
        complain("cannot take over from the previous daemon", bot_strerror(err));
        return MOUNT_SYSTEM;
    }
    return run(d);
}

/* Runs the daemon in a child; returns its verdict once it is up, or not. */
static int
run_in_background(struct daemon *d)
{
    int fds[2];
    unsigned char code;
    if (pipe2(fds, O_CLOEXEC)) {
        complain("cannot start", strerror(errno));
        return MOUNT_SYSTEM;
    }
    pid_t pid = fork();
    if (pid < 0) {
        complain("cannot start", strerror(errno));
        return MOUNT_SYSTEM;
    }
    if (pid == 0) {
        close(fds[0]);
        d->ready = fds[1];
        if (setsid() < 0 || chdir("/"))
            complain("cannot detach from the terminal", strerror(errno));
        standalone_leave_session();
        return run_supervised(d);
    }
    close(fds[1]);
    ssize_t n;
    do
        n = read(fds[0], &code, 1);
    while (n < 0 && errno == EINTR);
    close(fds[0]);
    if (n == 1)
        return code;
    complain("the daemon died during startup", "see the system log");
    return MOUNT_FAILED;
}

int
main(int argc, char **argv)
{
    struct daemon d = { .argc = argc, .argv = argv, .ready = -1, .claim = -1, .tell = -1, .device = -1, .dead_mount = -1, .exit_file.fd = -1 };
    char why[2048] = "";
    int code = MOUNT_FAILED;
    if (argc > 0 && vmfs_is_umount_helper(argv[0]))
        return vmfs_umount_main(argc, argv);
    if (argc == 3 && strcmp(argv[1], SHRINK_OPTION) == 0)
        return shrink_main(argv[2]);
    if (mount_options_parse(argc, argv, &d.options, why, sizeof why)) {
        complain(why, "");
        return MOUNT_USAGE;
    }
    if (d.options.help || d.options.version) {
        if (d.options.help)
            mount_options_usage();
        else
            puts("mount.botella " PACKAGE_VERSION);
        mount_options_clear(&d.options);
        return MOUNT_OK;
    }
    if (geteuid() != 0) {
        complain("only root can mount", "");
        code = MOUNT_USAGE;
    } else if (d.options.remount) {
        if (vmfs_remount(d.options.dir, d.options.given, why, sizeof why))
            complain(why, "");
        else
            code = MOUNT_OK;
    } else if (mount_options_configure(&d.options, why, sizeof why)) {
        complain("configuration", why);
    } else if (d.options.resume) {
        code = resume(&d);
    } else if (mount_options_find(&d.options, why, sizeof why) || mount_options_resolve(&d.options, d.source, d.dir, why, sizeof why)) {
        complain(why, "");
    } else {
        code = d.options.foreground ? run(&d) : run_in_background(&d);
    }
    mount_options_clear(&d.options);
    return code;
}
