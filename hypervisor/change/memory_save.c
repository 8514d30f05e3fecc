/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The copy is a pre-copy migration with auto-converge, so the pause does not grow with the memory.
 * QEMU's background-snapshot is not used: it needs userfaultfd, which an unprivileged QEMU lacks,
 * and it write-protects only QEMU's own mapping, while mount.botella writes to the guest's memory
 * through another one.
 */
#include "hypervisor/change/memory_save.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/crc32c.h"
#include "base/debug_stop.h"
#include "base/log.h"
#include "base/recycle.h"
#include "base/scope.h"
#include "base/stall.h"
#include "base/text.h"
#include "hypervisor/change/change_priv.h"
#include "hypervisor/conf/guest_time.h"
#include "hypervisor/files/guest_memory.h"
#include "hypervisor/guest_outage.h"
#include "hypervisor/monitor/guest_agent.h"
#include "hypervisor/monitor/guest_transfer.h"
#include "hypervisor/qemu/qmp_migration.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/statvfs.h>

#define MIB ((size_t)1 << 20)
#define WRITE_BYTES MIB
#define BUFFER_BYTES (64 * MIB) /* what arrives in the pause is written afterwards */
#define DOWNTIME_MS 10          /* QEMU's aim for the last pass */
#define TICK_MS 250
#define SETTLE_MS 60000
#define SPARE_BYTES_MAX ((uint64_t)1 << 30)

/* Copies from QEMU's socket to the file, on a thread of its own. */
struct pump {
    int socket, file;
    char *buffer;
    size_t used;             /* bytes in the buffer */
    uint64_t written, limit; /* bytes of the stream in the file, and the most that it may have */
    uint32_t crc;            /* of what was written */
    atomic_bool holds;       /* the guest is paused: the volume is left to the snapshot */
    atomic_int error;
    pthread_t thread;
    bool is_running;
};

struct memory_save {
    struct change *change;
    bool stops;      /* as in memory_save_new() */
    bool has_begun;  /* QEMU may have been told to transfer or to pause */
    bool is_settled; /* memory_save_abort() has nothing to do */
    bool was_forced; /* the guest was paused early, because it wrote too fast */
    int events;      /* an eventfd: the transfer has changed its phase */
    struct pump pump;
    struct stall stall;
    int64_t pause_us;
    char run_directory[RUN_DIRECTORY_SIZE];
};

/* --- the file --------------------------------------------------------------------------------- */

static int
write_at(int fd, const char *data, size_t size, uint64_t offset)
{
    ssize_t written = pwrite(fd, data, size, (off_t)offset);
    if (written < 0)
        return -errno;
    return (size_t)written < size ? -ENOSPC : 0;
}

/* Writes the first 'size' bytes of the buffer. */
static int
pump_write(struct pump *pump, size_t size)
{
    size_t padded = ROUND_UP(size, GUEST_MEMORY_ALIGN);
    if (pump->written + size > pump->limit)
        return -EFBIG;

    memset(pump->buffer + size, 0, padded - size);
    int error = write_at(pump->file, pump->buffer, padded, GUEST_MEMORY_OFFSET + pump->written);

    pump->crc = crc32c_add(pump->crc, pump->buffer, size);
    pump->written += size;
    pump->used -= size;
    memmove(pump->buffer, pump->buffer + size, pump->used);
    return error;
}

static void *
pump_main(void *arg)
{
    struct pump *pump = arg;
    ssize_t got = 1;

    while (got && !pump->error) {
        got = read(pump->socket, pump->buffer + pump->used, BUFFER_BYTES - pump->used);
        if (got < 0 && errno != EINTR)
            pump->error = -errno;
        pump->used += (size_t)MAX_OF(got, 0);
        if (pump->used >= (pump->holds ? BUFFER_BYTES : WRITE_BYTES))
            pump->error = pump_write(pump, pump->used / WRITE_BYTES * WRITE_BYTES);
    }

    (void)shutdown(pump->socket, SHUT_RDWR); /* after an error, QEMU must not wait for us */
    return NULL;
}

/* Reads what QEMU has sent by now, and no more. */
static void
pump_join(struct pump *pump)
{
    if (!pump->is_running)
        return;
    (void)shutdown(pump->socket, SHUT_RD);
    pthread_join(pump->thread, NULL);
    pump->is_running = false;
}

static int
fail_file(struct memory_save *save, int error)
{
    return op_fail(&save->change->op, error, "its memory cannot be written to the volume: %s",
                   bot_strerror(error));
}

static int
open_file(struct memory_save *save)
{
    struct pump *pump = &save->pump;
    char path[GUEST_FOLDER_PATH_SIZE];

    int error = guest_memory_remove(save->change->folder, GUEST_MEMORY_UNNAMED);
    if (error)
        return error;

    pump->limit = 4 * save->change->running.conf.memory_bytes + 512 * MIB;
    pump->buffer = aligned_alloc(GUEST_MEMORY_ALIGN, BUFFER_BYTES);
    pump->file = open(guest_memory_path(save->change->folder, GUEST_MEMORY_UNNAMED, path),
                      O_WRONLY | O_CREAT | O_EXCL | O_DIRECT | O_CLOEXEC, 0600);
    if (pump->file < 0)
        return -errno;
    return pump->buffer ? 0 : -ENOMEM;
}

/* Writes the rest of the stream and then the header, and flushes the file. */
static int
complete_file(struct memory_save *save)
{
    struct pump *pump = &save->pump;
    CLEANUP_FREE struct guest_memory *memory = malloc(sizeof *memory);

    pump_join(pump);
    if (pump->error)
        return pump->error;
    if (!memory)
        return -ENOMEM;
    int error = pump_write(pump, pump->used);
    if (error)
        return error;

    *memory = (struct guest_memory){
        .bytes = pump->written,
        .crc = pump->crc,
        .config = save->change->running,
    };
    CLEANUP_FREE char *header = guest_memory_format(memory);
    if (!header)
        return -ENOMEM;
    size_t length = strlen(header);
    size_t size = ROUND_UP(length + 1, GUEST_MEMORY_ALIGN);
    if (size > GUEST_MEMORY_OFFSET)
        return -ENOMEM;

    memset(pump->buffer, 0, size);
    memcpy(pump->buffer, header, length);
    error = write_at(pump->file, pump->buffer, size, 0);
    if (error)
        return error;
    return fsync(pump->file) ? -errno : 0;
}

/* A full volume would pause all of its guests, so 1 % of it is left. */
static int
check_space(struct change *change, uint64_t needed)
{
    char has[32], needs[32];
    struct statvfs volume;
    uint64_t available = 0;

    if (statvfs(change->volume, &volume))
        return op_fail_at(&change->op, -errno, change->volume);
    int error = recycle_available_bytes(change->volume, &available);
    if (error)
        return op_fail_at(&change->op, error, change->volume);

    needed += MIN_OF(volume.f_blocks * volume.f_frsize / 100, SPARE_BYTES_MAX);
    if (available >= needed)
        return 0;
    return op_fail(&change->op, BOT_EREFUSED, "its volume has %s free, but its memory needs %s",
                   text_format_size(available, has, sizeof has),
                   text_format_size(needed, needs, sizeof needs));
}

/* --- steps on the loop ------------------------------------------------------------------------ */

static int
gone(struct change *change)
{
    return op_fail(&change->op, BOT_ENOTRUNNING, "it has stopped meanwhile");
}

/* Refuses a guest that is paused by an error, as QEMU aborts if it saves a pvscsi controller with a
 * failed request.  Before the copy, 'resident' gets the bytes to save; later it is NULL. */
static int
check_step(struct change *change, void *resident)
{
    struct guest *guest = change_guest(change);
    if (!guest)
        return gone(change);

    /* QEMU 10 aborts if it resumes a sleeping guest after the copy. */
    if (resident)
        guest_wake(guest, false);
    else if (guest->sleeps)
        return op_fail(&change->op, BOT_EREFUSED, "it has gone to sleep meanwhile; try again");

    unsigned reasons = guest->machine.paused_by | guest->machine.pending_reasons;
    if (resident)
        *(uint64_t *)resident = guest_transfer_resident_bytes(guest);

    /* The end of a lease pauses it like an outage, but no request has failed. */
    guest->keeps_pause |= guest_lacks_only_lease(guest);
    unsigned barring = GUEST_PAUSED_SPACE | GUEST_PAUSED_ERROR;
    if (!guest->keeps_pause || guest->awaits_volume)
        barring |= GUEST_PAUSED_STORAGE;
    if (resident)
        barring |= GUEST_PAUSED_OTHER;
    if (reasons & barring)
        return op_fail(&change->op, BOT_EREFUSED, "it is paused by an error; see botella show %s",
                       change->name);
    if (guest_thaw_is_overdue(guest))
        return op_fail(&change->op, BOT_EREFUSED, "its file systems may be frozen");
    return 0;
}

static void
on_done(void *arg, int error, const char *why)
{
    change_reply(arg, error ? op_fail(arg, BOT_EQEMU, "QEMU: %s", why) : 0);
}

static int
attach_step(struct change *change, void *arg)
{
    const int *fds = arg; /* socket, events */
    struct guest *guest = change_guest(change);
    if (!guest)
        return gone(change);

    guest_watch_transfer(guest, fds[1]);
    guest->switching = true;
    guest->stopped_us = guest->resumed_us = 0;

    /* Only botellad itself can give this argument, for a guest that is to come back by itself.  It
     * is saved, as the next botellad may have to complete the suspension. */
    const char *by = rpc_args_text(change->op.args, "stopped_by");
    snprintf(guest->suspended_by, sizeof guest->suspended_by, "%s", by ? by : "");

    int error = guest_save(guest);
    if (!error)
        error = guest_transfer_attach(guest, fds[0], on_done, change);
    return error ? error : CHANGE_LATER;
}

static int
needs_pause_step(struct change *change, void *needs_pause)
{
    *(bool *)needs_pause = guest_transfer_needs_pause(change_guest(change));
    return 0;
}

static int
send_step(struct change *change, void *arg)
{
    (void)arg;
    int error = guest_transfer_send(change_guest(change), on_done, change);
    return error ? gone(change) : CHANGE_LATER;
}

/* Returns -EALREADY if an administrator, an outage or the end of its lease keeps it paused. */
static int
is_held_step(struct change *change, void *is_saved)
{
    struct guest *guest = change_guest(change);
    if (!guest)
        return BOT_ENOTRUNNING;
    unsigned holding = GUEST_PAUSED_ADMIN | (guest->machine.suspended ? GUEST_PAUSED_STORAGE : 0);
    if (!(guest->machine.paused_by & holding))
        return 0;

    guest->machine.asleep = *(const bool *)is_saved;
    return -EALREADY;
}

static int
measure_step(struct change *change, void *pause_us)
{
    struct guest *guest = change_guest(change);
    if (!guest)
        return 0;

    if (guest->stopped_us && guest->resumed_us > guest->stopped_us)
        *(int64_t *)pause_us = guest->resumed_us - guest->stopped_us;
    guest_watch_transfer(guest, -1);
    return 0;
}

static void
on_stopped(void *arg, int error, const char *why)
{
    change_reply(arg, error ? op_fail(arg, error, "%s", why) : 0);
}

static int
stop_step(struct change *change, void *arg)
{
    struct guest *guest = guest_find(change->changes->host, change->name);
    (void)arg;
    if (!guest || guest_is_down(guest))
        return 0;
    if (!change_guest(change) && guest->machine.wanted == GUEST_WANT_RUNNING)
        return op_fail(&change->op, BOT_ERUNNING, "its QEMU has crashed, and was restarted");

    const char *by = *guest->suspended_by ? guest->suspended_by : "botella suspend";
    int error = guest_wish_by(guest, GUEST_EV_STOP, by, on_stopped, change, change->op.why,
                              sizeof change->op.why);
    return error ? error : CHANGE_LATER;
}

/* --- the pause -------------------------------------------------------------------------------- */

/* Waits until QEMU has ended the transfer.  '*ret_status' is of qmp_query_status(). */
static int
await_end(struct change *change, enum transfer_phase *ret_phase, json_t **ret_status)
{
    uint64_t until_ms = array_time_ms() + guest_time_scan_ms(&change->running.conf, SETTLE_MS);
    while (array_time_ms() < until_ms) {
        json_auto_t *reply = NULL, *status = NULL;
        int error = change_qmp(change, qmp_query_migrate(), &reply);
        *ret_phase = qmp_migration_status(reply).phase;
        bool is_over = *ret_phase != TRANSFER_ACTIVE && *ret_phase != TRANSFER_SWITCHOVER;
        if (!error && is_over)
            error = change_qmp(change, qmp_query_status(), &status);
        if (error || (is_over && !qmp_migration_is_finishing(status))) {
            *ret_status = json_incref(status);
            return error;
        }
        clock_sleep_ms(1);
    }
    return op_fail(&change->op, -ETIMEDOUT, "QEMU does not complete the transfer of its memory");
}

static int
end_pause(struct change *change, const json_t *status)
{
    bool is_saved = qmp_migration_is_sent(status);
    if (qmp_state(status) == QMP_STATE_RUNNING || qmp_state(status) == QMP_STATE_OFF)
        return 0;

    int error = change_call(change, is_held_step, &is_saved);
    if (error)
        return error == -EALREADY ? 0 : error;
    return change_qmp(change, qmp_cont(), NULL);
}

/* Leaves the guest running, or suspended if its memory has got that name. */
static int
settle(struct change *change)
{
    json_auto_t *status = NULL;
    enum transfer_phase phase;

    int suspended = guest_memory_is_suspended(change->folder);
    if (suspended < 0)
        return suspended;
    if (suspended)
        return change_call(change, stop_step, NULL);

    int error = change_qmp(change, qmp_migration_cancel(), NULL);
    if (error)
        return error;
    error = await_end(change, &phase, &status);
    if (error)
        return error;
    return end_pause(change, status);
}

int
change_recover_memory(struct change *change)
{
    int error = settle(change);
    change->unfinished = error && error != BOT_ENOTRUNNING;
    if (error)
        return error;

    if (guest_memory_is_suspended(change->folder) == 0)
        guest_resume_drop_snapshot(change->host, change->volume, change->name,
                                   &change->running.conf);
    return guest_memory_remove(change->folder, GUEST_MEMORY_UNNAMED);
}

/* --- the copy --------------------------------------------------------------------------------- */

static int
configure_transfer(struct change *change)
{
    int error = change_qmp(change, qmp_migration_save_capabilities(), NULL);
    if (error)
        return error;
    error = change_qmp(change, qmp_migration_no_tls(), NULL);
    if (error)
        return error;
    return change_qmp(change, qmp_migration_limits(0, DOWNTIME_MS), NULL);
}

static int
begin_copy(struct memory_save *save)
{
    struct change *change = save->change;
    int ends[2];

    int error = open_file(save);
    if (error)
        return fail_file(save, error);

    save->events = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (save->events < 0 || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends))
        return change_fail_errno(change, "a socket for its memory");
    save->pump.socket = ends[0];
    CLEANUP_CLOSE int theirs = ends[1];

    error = -pthread_create(&save->pump.thread, NULL, pump_main, &save->pump);
    if (error)
        return error;
    save->pump.is_running = true;
    save->has_begun = true;

    error = change_call(change, attach_step, (int[]){ theirs, save->events });
    if (error)
        return error;
    error = configure_transfer(change);
    if (error)
        return error;

    bool needs_pause = false;
    error = change_call(change, needs_pause_step, &needs_pause);
    if (error)
        return error;

    if (save->stops || needs_pause) {
        error = change_qmp(change, qmp_stop(), NULL);
        if (error)
            return error;
    }
    return change_call(change, send_step, NULL);
}

/* Runs once a tick.  A guest that writes too fast even when it is throttled is paused for the rest
 * of the copy. */
static int
steer(struct memory_save *save, const struct transfer_status *status)
{
    struct change *change = save->change;
    uint64_t patience = 2 * change->running.conf.memory_bytes + 64 * MIB;

    if (change->op.cancelled)
        return op_fail(&change->op, -ECANCELED, "cancelled");

    uint64_t still_ms = stall_note(&save->stall, transfer_position(status), array_time_ms());
    if (still_ms >= guest_time_scan_ms(&change->running.conf, STALL_MS))
        return op_fail(&change->op, -ETIMEDOUT,
                       "saving its memory has made no progress for a minute; check its volume");

    op_progress(&change->op, json_pack("{s:s, s:I, s:I}", "text", "saving its memory", "done_bytes",
                                       (json_int_t)(status->total_bytes - status->remaining_bytes),
                                       "total_bytes", (json_int_t)status->total_bytes));

    int error = check_space(change, 0);
    if (error || save->was_forced || (uint64_t)status->transferred_bytes < patience)
        return error;
    save->was_forced = true;
    return change_qmp(change, qmp_stop(), NULL);
}

int
memory_save_copy(struct memory_save *save)
{
    struct change *change = save->change;
    int error = begin_copy(save);

    while (!error) {
        json_auto_t *reply = NULL;
        eventfd_t count;
        struct pollfd events = { .fd = save->events, .events = POLLIN };
        bool is_tick = poll(&events, 1, TICK_MS) == 0;
        (void)eventfd_read(save->events, &count);

        error = change_qmp(change, qmp_query_migrate(), &reply);
        const struct transfer_status status = qmp_migration_status(reply);
        if (error || status.phase == TRANSFER_SWITCHOVER)
            break;

        if (save->pump.error)
            error = fail_file(save, save->pump.error);
        else if (status.phase != TRANSFER_ACTIVE)
            error = op_fail(&change->op, BOT_EQEMU, "QEMU cannot save its memory: %s",
                            status.failure ? status.failure : "the transfer was cancelled");
        else if (is_tick)
            error = steer(save, &status);
    }

    save->pump.holds = true;
    if (error)
        return error;

    error = change_call(change, check_step, NULL);
    if (error)
        return error;
    debug_stop_here(save->run_directory, "memory.paused");
    return change_qmp(change, qmp_migration_continue(), NULL);
}

/* A disk that is a symbolic link, or in a subfolder, is not part of a snapshot. */
static int
check_snapshot(struct change *change, const char *snapshot)
{
    const struct guest_conf *conf = &change->running.conf;
    char path[CHANGE_PATH_SIZE], then[GUEST_MEMORY_THEN_SIZE];

    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        if (!conf->disks[n].present)
            continue;
        int error = change_disk_path(change, conf, n, path);
        if (error)
            return error;
        if (access(guest_memory_then(path, snapshot, then), F_OK))
            return op_fail(&change->op, BOT_EREFUSED, "disk.%u is not part of the snapshot", n);
    }
    return 0;
}

int
memory_save_finish(struct memory_save *save, const char *snapshot, json_t *result)
{
    struct change *change = save->change;
    json_auto_t *status = NULL;
    enum transfer_phase phase = TRANSFER_NONE;

    int error = await_end(change, &phase, &status);
    if (error)
        return error;
    if (save->pump.error)
        return fail_file(save, save->pump.error);
    /* `cont` and a reset leave this state for good, so it proves that the disks match. */
    if (phase != TRANSFER_COMPLETED || !qmp_migration_is_sent(status))
        return op_fail(&change->op, BOT_EQEMU, "it did not stay paused for the snapshot");

    if (!save->stops) {
        error = end_pause(change, status);
        save->is_settled = !error;
        if (error)
            return error;
    }

    (void)change_call(change, measure_step, &save->pause_us);
    error = complete_file(save);

    json_object_set_new(result, "memory_bytes", json_integer((json_int_t)save->pump.written));
    if (save->pause_us)
        json_object_set_new(result, "pause_ms", json_real((double)save->pause_us / 1000));
    if (save->was_forced && !save->stops)
        json_object_set_new(result, "warning",
                            json_string("it wrote to its memory faster than the volume could "
                                        "store it, so it was paused for the last pass"));

    if (error)
        return fail_file(save, error);
    return check_snapshot(change, snapshot);
}

/* --- beginning and end ------------------------------------------------------------------------ */

int
memory_save_acquire(struct memory_save *save)
{
    struct change *change = save->change;
    CLEANUP_FREE struct qemu_config *adapted = malloc(sizeof *adapted);
    char why[GUEST_WHY_SIZE];
    uint64_t resident = 0;

    if (!adapted)
        return -ENOMEM;
    int error = change_open(change);
    if (error)
        return error;
    if (!change->live)
        return op_fail(&change->op, BOT_ENOTRUNNING, "it is not running");

    *adapted = change->running;
    error = guest_memory_check(adapted, change->op.why, sizeof change->op.why);
    if (error)
        return error;
    if (guest_memory_adapt(adapted, &change->conf, why, sizeof why))
        return op_fail(&change->op, BOT_EREFUSED, "%s: undo that change, or stop and start it",
                       why);

    error = change_call(change, check_step, &resident);
    if (error)
        return error;
    return check_space(change, resident);
}

int
memory_save_stop(struct memory_save *save)
{
    debug_stop_here(save->run_directory, "memory.suspended");
    int error = change_call(save->change, stop_step, NULL);
    if (error == BOT_ERUNNING && guest_memory_remove(save->change->folder, GUEST_SUSPENDED))
        log_warn("guest %s: its outdated memory stays on the volume", save->change->name);
    save->is_settled = !error;
    return error;
}

void
memory_save_abort(struct memory_save *save)
{
    struct change *change = save->change;
    if (!save->has_begun || save->is_settled)
        return;

    int error = settle(change);
    change->unfinished = error && error != BOT_ENOTRUNNING; /* change_watch.c tries again */
    save->is_settled = true;
    (void)change_call(change, measure_step, &save->pause_us);
}

void
memory_save_release(struct memory_save *save)
{
    struct change *change = save->change;
    struct pump *pump = &save->pump;

    memory_save_abort(save);
    pump_join(pump);

    free(pump->buffer);
    scope_close(&pump->socket);
    scope_close(&save->events);
    if (pump->file >= 0 &&
        (close(pump->file) || guest_memory_remove(change->folder, GUEST_MEMORY_UNNAMED)))
        log_warn("guest %s: an unfinished file of its memory may be left", change->name);
}

struct memory_save *
memory_save_new(struct change *change, bool stops)
{
    struct memory_save *save = malloc(sizeof *save);
    if (!save)
        return NULL;

    *save = (struct memory_save){
        .change = change,
        .stops = stops,
        .events = -1,
        .pump = { .socket = -1, .file = -1 },
    };
    text_copy(save->run_directory, change->host->run_directory);
    return save;
}
