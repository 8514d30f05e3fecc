/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The start of a suspended guest (guest_memory.h), while this host holds its run record.
 *
 *      launch: check the disks, take the saved hardware -> QEMU with -incoming
 *      QMP is ready: GUEST_RESUME_LOADING -> GUEST_RESUME_LOADED -> remove the file -> `cont`
 *
 * The guest stays suspended after any failure before the removal.  A botellad that finds it LOADING
 * kills that QEMU and begins again; one that finds it LOADED repeats the removal.
 */
#include "hypervisor/guest_priv.h"

#include "base/clock.h"
#include "base/debug_stop.h"
#include "base/log.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/conf/guest_time.h"
#include "hypervisor/devices/guest_nic.h"
#include "hypervisor/files/guest_memory.h"
#include "hypervisor/files/guest_nvram.h"
#include "hypervisor/files/guest_snapshot.h"
#include "hypervisor/guest_rpc_priv.h"
#include "hypervisor/monitor/guest_transfer.h"
#include "hypervisor/qemu/qmp_migration.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>

#define CALL_MS 60000
#define POLL_MS 5
#define PROGRESS_MS 500

/* What a runner's thread needs.  It has copies, because the guest belongs to the loop. */
struct resuming {
    struct guest_host *host;
    struct launch_ticket ticket;
    pid_t pid; /* of the QEMU that loads the memory */
    char name[GUEST_NAME_SIZE], volume[GUEST_PATH_SIZE], folder[GUEST_PATH_SIZE * 2];
    char run_directory[RUN_DIRECTORY_SIZE];
    bool discards;  /* the memory is removed instead of loaded */
    bool is_loaded; /* an earlier botellad has got that far */
    struct guest_conf conf;
    struct guest_memory memory;
    uint64_t sent_bytes, told_ms;
    int ends[2]; /* ours and QEMU's */
    char why[GUEST_WHY_SIZE];
};

__attribute__((format(printf, 3, 4))) static int
fail(struct resuming *it, int error, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    vsnprintf(it->why, sizeof it->why, format, list);
    va_end(list);
    return error;
}

/* --- calls from a runner's thread ------------------------------------------------------------- */

struct call {
    struct guest_host *host;
    struct run *run;
    const char *volume, *verb;
    json_t *args, *result;
    const struct resuming *of; /* for QMP */
    struct qmp_command command;
};

static void
on_answer(void *arg, int error, json_t *result, const char *why)
{
    struct call *call = arg;
    (void)why;
    call->result = error ? NULL : json_deep_copy(result);
    run_reply(call->run, error);
}

static int
volume_step(struct run *run, void *arg)
{
    struct call *call = arg;
    const struct guest_host_config *config = &call->host->config;
    call->run = run;
    if (!config->record->disk_call)
        return -EOPNOTSUPP;

    int error = config->record->disk_call(config->record_context, call->volume, call->verb,
                                          json_deep_copy(call->args), CALL_MS, on_answer, call);
    return error ? error : RUN_LATER;
}

/* Asks about the snapshot GUEST_SUSPENDED of what 'key' names.  'ret_result' may be NULL. */
static int
ask_volume(struct guest_host *host, const char *volume, const char *verb, const char *key,
           const char *name, json_t **ret_result)
{
    json_auto_t *args = json_pack("{s:s, s:s}", key, name, "snapshot", GUEST_SUSPENDED);
    struct call call = { .host = host, .volume = volume, .verb = verb, .args = args };
    int error = run_on_loop(volume_step, &call);
    if (ret_result)
        *ret_result = call.result;
    else
        json_decref(call.result);
    return error;
}

/* The guest, while it is being started in that QEMU. */
static struct guest *
guest_of(const struct resuming *it)
{
    struct guest *guest = guest_find(it->host, it->name);
    if (!guest || !guest->resuming || guest->process.pid != it->pid)
        return NULL;
    if (!guest->qmp || guest->machine.state == GUEST_STOPPING)
        return NULL;
    return guest;
}

/* Each sign of progress renews the time limit of the launch. */
static int
progress_step(struct run *run, void *arg)
{
    struct resuming *it = arg;
    struct guest *guest = guest_of(it);
    uint64_t now_ms = clock_now_ms();
    (void)run;
    if (!guest)
        return BOT_ENOTRUNNING;

    guest->machine.entered_ms = now_ms;
    if (now_ms - it->told_ms < PROGRESS_MS)
        return 0;

    it->told_ms = now_ms;
    for (const struct guest_waiter *waiter = guest->waiters; waiter; waiter = waiter->next)
        if (waiter->request)
            rpc_request_progress(waiter->request,
                                 json_pack("{s:s, s:I, s:I}", "text", "loading its memory",
                                           "done_bytes", (json_int_t)it->sent_bytes, "total_bytes",
                                           (json_int_t)it->memory.bytes));
    return 0;
}

static int
qmp_step(struct run *run, void *arg)
{
    struct call *call = arg;
    const struct guest *guest = guest_of(call->of);
    struct qmp_command copy = call->command;
    call->run = run;
    if (!guest)
        return BOT_ENOTRUNNING;

    copy.arguments = json_deep_copy(copy.arguments);
    uint32_t limit_ms = guest_time_start_ms(&call->of->conf, CALL_MS);
    int error = qmp_run(guest->qmp, copy, limit_ms, on_answer, call);
    return error ? error : RUN_LATER;
}

static void
on_attached(void *run, int error, const char *why)
{
    (void)why;
    run_reply(run, error);
}

static int
attach_step(struct run *run, void *arg)
{
    const struct resuming *it = arg;
    int error = guest_transfer_attach(guest_of(it), it->ends[1], on_attached, run);
    if (error == -ENOTCONN)
        return BOT_ENOTRUNNING;
    return error ? error : RUN_LATER;
}

static int
ask_qemu(struct resuming *it, struct qmp_command command, enum transfer_phase *ret_phase)
{
    struct call call = { .of = it, .command = command };
    int error = run_on_loop(qmp_step, &call);
    if (ret_phase)
        *ret_phase = qmp_migration_status(call.result).phase;
    json_decref(command.arguments);
    json_decref(call.result);
    return error ? fail(it, error, "QEMU does not take its memory: %s", bot_strerror(error)) : 0;
}

/* --- the disks -------------------------------------------------------------------------------- */

/* Splits the path of a file in vms/NAME or disks/UUID into mount point and '*ret_inside'. */
static void
split_path(char *path, const char *file, const char **ret_inside)
{
    char *slash = path + strlen(path) - strlen(file) - 1;
    for (int up = 0; up < 2; up++)
        slash = memrchr(path, '/', (size_t)(slash - path));
    *slash = '\0';
    *ret_inside = slash + 1;
}

/* Refuses if the file differs from its snapshot GUEST_SUSPENDED.  'path' ends with 'file', and is
 * overwritten. */
static int
check_file(struct resuming *it, char *path, const char *file)
{
    char then_path[GUEST_MEMORY_THEN_SIZE];
    const char *inside;
    struct stat now = { 0 }, then = { 0 };
    json_auto_t *diff = NULL;
    guest_memory_then(path, GUEST_SUSPENDED, then_path);

    int error = stat(path, &now) || stat(then_path, &then) ? -errno : 0;
    if (error == -ENOENT)
        return fail(it, BOT_EREFUSED, "%s, or its snapshot " GUEST_SUSPENDED ", is missing", file);

    split_path(path, file, &inside);
    if (!error)
        error = ask_volume(it->host, path, "snapshot.diff", "path", inside, &diff);
    if (error)
        return fail(it, error, "%s cannot be compared with its snapshot: %s", file,
                    bot_strerror(error));

    const json_t *ranges = json_object_get(json_array_get(diff, 0), "ranges");
    if (!json_is_array(ranges) || json_array_size(ranges) || now.st_size != then.st_size)
        return fail(it, BOT_EREFUSED, "%s has changed since its memory was saved", file);
    return 0;
}

/* The file of a TPM is not checked: its state is part of the stream, and swtpm rewrites the file
 * when it ends. */
static int
check_disks(struct resuming *it)
{
    const struct guest_conf *conf = &it->memory.config.conf;
    char path[GUEST_DISK_PATH_SIZE];
    int error = guest_memory_check(&it->memory.config, it->why, sizeof it->why);
    if (error)
        return error;

    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        if (!conf->disks[n].present)
            continue;
        error = guest_disk_path(it->folder, conf, n, path, sizeof path);
        if (error)
            return fail(it, error, "disk.%u: %s", n, bot_strerror(error));
        error = check_file(it, path, conf->disks[n].file);
        if (error)
            return error;
    }

    if (conf->firmware != GUEST_FIRMWARE_UEFI)
        return 0;
    snprintf(path, sizeof path, "%s/%s", it->folder, guest_nvram_uefi_name(conf));
    return check_file(it, path, guest_nvram_uefi_name(conf));
}

void
guest_resume_drop_snapshot(struct guest_host *host, const char *volume, const char *name,
                           const struct guest_conf *conf)
{
    char path[GUEST_DISK_PATH_SIZE];
    const char *inside;
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &conf->disks[n];
        if (!disk->present || !disk->volume[0] || guest_disk_path("", conf, n, path, sizeof path))
            continue;
        split_path(path, disk->file, &inside);
        (void)ask_volume(host, path, "snapshot.delete", "path", inside, NULL);
    }

    int error = ask_volume(host, volume, "snapshot.delete", "guest", name, NULL);
    if (error && error != -ENOENT) {
        log_warn("guest %s: its snapshot " GUEST_SUSPENDED " stays: %s", name, bot_strerror(error));
        return;
    }

    const struct guest_snapshot snapshot = { .volume = volume,
                                             .guest = name,
                                             .name = GUEST_SUSPENDED };
    guest_snapshot_forget(&snapshot);
}

static int
remove_state(struct resuming *it)
{
    int error = guest_memory_remove(it->folder, GUEST_SUSPENDED);
    if (error)
        return fail(it, error, "its saved memory cannot be removed: %s", bot_strerror(error));
    guest_resume_drop_snapshot(it->host, it->volume, it->name, &it->conf);
    return 0;
}

/* --- before QEMU ------------------------------------------------------------------------------ */

static void
resuming_free(void *arg)
{
    struct resuming *it = arg;
    scope_close(&it->ends[0]);
    scope_close(&it->ends[1]);
    free(it);
}

static struct resuming *
resuming_new(struct guest *guest)
{
    struct resuming *it = calloc(1, sizeof *it);
    if (!it)
        return NULL;
    it->host = guest->host;
    it->pid = guest->process.pid;
    it->conf = *launch_conf(guest);

    it->ends[0] = -1;
    it->ends[1] = -1;
    text_copy(it->name, guest->name);
    text_copy(it->volume, guest->volume);
    text_copy(it->folder, guest->directory);
    text_copy(it->run_directory, guest->host->run_directory);
    return it;
}

static void
start_work(struct resuming *it, int (*work)(void *arg), run_done *done)
{
    const struct run_config config = {
        .arg = it,
        .done = done,
        .thread = { .work = work, .drop = resuming_free },
    };
    (void)run_start(&it->host->media_checks, &config);
}

void
guest_resume_advise(struct guest *guest, int error, const char *why)
{
    char reason[GUEST_WHY_SIZE]; /* 'why' may be the text that guest_say() overwrites */
    snprintf(reason, sizeof reason, "%s", why);
    if (guest->resuming == GUEST_RESUME_LOADED) {
        guest_say(guest, error,
                  "it cannot be resumed on %s: %.700s. Its saved memory may be gone: botella start "
                  "%s then boots it from its disks",
                  guest->host->name, reason, guest->name);
        return;
    }

    guest_say(guest, error,
              "it cannot be resumed on %s: %.700s. It stays suspended; to boot it from its disks: "
              "botella start %s --discard-memory",
              guest->host->name, reason, guest->name);
}

static int
check_work(void *arg)
{
    struct resuming *it = arg;
    char path[GUEST_FOLDER_PATH_SIZE];
    if (it->discards)
        return remove_state(it);

    int error = guest_conf_read(guest_folder_path(it->folder, GUEST_CONF_NAME, path), NULL,
                                &it->conf);
    if (error)
        return fail(it, error, GUEST_CONF_NAME ": %s", bot_strerror(error));

    error = guest_memory_read(it->folder, GUEST_SUSPENDED, &it->memory, it->why, sizeof it->why);
    if (error)
        return error;
    error = guest_memory_adapt(&it->memory.config, &it->conf, it->why, sizeof it->why);
    if (error)
        return error;

    return check_disks(it);
}

static int
check_mtus(const struct guest *guest, struct resuming *it)
{
    const struct qemu_config *config = &it->memory.config;

    for (unsigned n = 0; n < GUEST_NICS_MAX; n++) {
        unsigned mtu = guest_nic_mtu(guest, &config->conf.nics[n]);
        if (mtu && mtu < config->nic_mtus[n])
            return fail(it, BOT_EREFUSED,
                        "nic.%u ran with the MTU %u, but its network has %u on this host; raise "
                        "that, or use another host",
                        n, config->nic_mtus[n], mtu);
    }
    return 0;
}

/* The launch begins again with the saved hardware. */
static int
take_hardware(struct guest *guest, struct resuming *it)
{
    const struct qemu_config *config = &it->memory.config;
    if (config->accel != guest->host->config.accel)
        return fail(it, BOT_EREFUSED, "it ran with %s, but this host has %s",
                    accel_name(config->accel), accel_name(guest->host->config.accel));

    const json_t *offer = guest_host_zone(guest->host, guest->volume).own_offer;
    int error = qemu_offer_check_cpu(offer, config->cpu_vendor, config->cpu_features, it->why,
                                     sizeof it->why);
    if (!error)
        error = check_mtus(guest, it);
    if (!error)
        error = guest_may_start(guest, &config->conf, it->why, sizeof it->why);
    if (error)
        return error;

    if (!guest->resolved)
        guest->resolved = malloc(sizeof *guest->resolved);
    if (!guest->resolved)
        return -ENOMEM;
    *guest->resolved = *config;
    qemu_offer_hide_surplus(offer, guest->resolved);
    guest->conf = config->conf;
    guest->starting_fresh = false;
    guest->resuming = GUEST_RESUME_LOADING;
    guest->launch.next = 0;
    return guest_keep_config(guest);
}

static void
checked(void *arg, const struct rpc_answer *outcome)
{
    struct resuming *it = arg;
    struct guest *guest = launch_guest(&it->ticket);
    if (!guest) {
        resuming_free(it);
        return;
    }

    int error = outcome->error;
    if (!error && !it->discards)
        error = take_hardware(guest, it);
    if (error && it->discards)
        guest_say(guest, error, "%s", it->why);
    else if (error)
        guest_resume_advise(guest, error, it->why[0] ? it->why : bot_strerror(error));

    resuming_free(it);
    launch_done(guest, error);
}

int
launch_check_memory(struct guest *guest)
{
    if (!guest->launch.suspended || guest->resuming)
        return 0;

    struct resuming *it = resuming_new(guest);
    if (!it)
        return -ENOMEM;
    it->ticket = launch_wait(guest);
    it->discards = guest->discards_memory;
    start_work(it, check_work, checked);
    return 0;
}

/* --- loading ---------------------------------------------------------------------------------- */

static int
send_all(int socket, const char *data, size_t size)
{
    while (size) {
        ssize_t sent = send(socket, data, size, MSG_NOSIGNAL);
        if (sent < 0 && errno == EINTR)
            continue;
        if (sent < 0)
            return BOT_ENOTRUNNING; /* QEMU has ended, and its log has the reason */
        data += sent;
        size -= (size_t)sent;
    }
    return 0;
}

static int
send_piece(void *arg, const char *data, size_t size, uint64_t end)
{
    struct resuming *it = arg;
    int error = send_all(it->ends[0], data, size);
    it->sent_bytes = end;
    if (error)
        return error;
    return run_on_loop(progress_step, it);
}

/* Has QEMU read the stream from the other end of it->ends[0]. */
static int
connect_qemu(struct resuming *it)
{
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, it->ends))
        return -errno;

    int error = run_on_loop(attach_step, it);
    if (error)
        return error;
    error = ask_qemu(it, qmp_migration_load(GUEST_TRANSFER_SOCKET), NULL);
    if (error)
        return error;

    /* With our copy closed, a send fails once QEMU has ended. */
    close(it->ends[1]);
    it->ends[1] = -1;
    return 0;
}

static int
load(struct resuming *it)
{
    int error = guest_memory_read(it->folder, GUEST_SUSPENDED, &it->memory, it->why,
                                  sizeof it->why);
    if (error)
        return error;
    error = connect_qemu(it);
    if (error)
        return error;

    debug_stop_here(it->run_directory, "memory.loading");
    error = guest_memory_stream(it->folder, GUEST_SUSPENDED, &it->memory, send_piece, it, it->why,
                                sizeof it->why);

    enum transfer_phase phase = TRANSFER_ACTIVE;
    while (!error && phase != TRANSFER_COMPLETED) { /* the launch has a time limit */
        clock_sleep_ms(POLL_MS);
        error = ask_qemu(it, qmp_query_migrate(), &phase);
    }
    return error;
}

static int
loaded_step(struct run *run, void *arg)
{
    struct guest *guest = guest_of(arg);
    (void)run;
    if (!guest)
        return BOT_ENOTRUNNING;
    if (guest->machine.state == GUEST_ADOPTING && !guest->machine.record_known)
        return -EAGAIN; /* the guest, and so the file, may be another host's by now */
    guest->resuming = GUEST_RESUME_LOADED;
    return guest_save(guest);
}

static int
load_work(void *arg)
{
    struct resuming *it = arg;
    int error = it->is_loaded ? 0 : load(it);
    if (error)
        return error;

    while ((error = run_on_loop(loaded_step, it)) == -EAGAIN)
        clock_sleep_ms(10 * POLL_MS);
    if (error)
        return error;

    debug_stop_here(it->run_directory, "memory.loaded");
    return remove_state(it);
}

static void
loaded(void *arg, const struct rpc_answer *outcome)
{
    struct resuming *it = arg;
    struct guest *guest = guest_of(it);
    int error = outcome->error;
    if (guest && !error) {
        log_note("guest %s: its saved memory is loaded", guest->name);
        guest->resuming = GUEST_RESUME_NONE;
        guest->was_resumed = true;
        guest_feed(guest, GUEST_EV_QMP_READY);
    } else if (guest && error != BOT_ENOTRUNNING && error != BOT_EUNKNOWN) {
        guest_resume_advise(guest, error, it->why[0] ? it->why : bot_strerror(error));
        guest_feed(guest, GUEST_EV_STOP);
    }
    resuming_free(it);
}

void
guest_resume_load(struct guest *guest)
{
    struct resuming *it = resuming_new(guest);
    if (!it) {
        guest_kill(guest);
        return;
    }
    it->is_loaded = guest->resuming == GUEST_RESUME_LOADED;
    start_work(it, load_work, loaded);
}
