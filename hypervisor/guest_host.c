/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The guests of a host: volumes, finding definitions, a tick a second, adoption after a restart of botellad.
 */
#include "hypervisor/guest_autostart.h"
#include "hypervisor/guest_outage.h"
#include "hypervisor/guest_priv.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/host/logs.h"
#include "hypervisor/launch/guest_prestart.h"
#include "hypervisor/monitor/guest_logs.h"
#include "lock/timeouts.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define TICK_MS 1000
#define TRIM_TICKS 30

/* --- opening ------------------------------------------------------------------------------------------------------ */

static int
make_directory(const char *path, mode_t mode)
{
    return mkdir(path, mode) && errno != EEXIST ? -errno : 0;
}

static void
read_boot_id(struct guest_host *host)
{
    CLEANUP_CLOSE int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
    ssize_t got = fd < 0 ? 0 : read(fd, host->boot_id, 36);
    host->boot_id[got > 0 ? got : 0] = '\0';
}

static int
prepare(struct guest_host *host, char *why, size_t why_size)
{
    char path[GUEST_PATH_SIZE + 16];
    snprintf(path, sizeof path, "%s/guests", host->run_directory);
    int error = make_directory(host->run_directory, 0755);
    if (!error)
        error = make_directory(path, 0711);
    if (!error) {
        snprintf(path, sizeof path, "%s/" PRESTART_FOLDER, host->run_directory);
        error = make_directory(path, 0700);
    }
    if (!error)
        error = make_directory(host->log_directory, 0751);
    if (error) {
        snprintf(why, why_size, "%s and %s cannot be created: %s", path, host->log_directory, bot_strerror(error));
        return error;
    }
    error = host->config.defers_qemu ? 0 : qemu_facts_query(host->qemu, &host->facts, why, why_size);
    if (error)
        return error;
    /* What is wrong with the user is said when a guest is to start: the rest works without. */
    if (host->config.unprivileged && qemu_user_find(&host->user, host->no_user, sizeof host->no_user))
        log_err("guests cannot be started here: %s", host->no_user);
    else
        log_note("QEMU runs as user %d", (int)(host->config.unprivileged ? host->user.uid : geteuid()));
    return error;
}

/* Sockets below RUNDIR must fit a UNIX socket's address, at least for names of ordinary length. */
static bool
path_fits(const char *run_directory)
{
    return strlen(run_directory) + strlen("/guests//serial.sock") + 16 < RUN_DIRECTORY_SIZE && !strchr(run_directory,
            ',');
}

bool
guest_host_set_qemu(struct guest_host *host, enum accel accel, const struct qemu_facts *facts)
{
    for (const struct guest *guest = host->guests; guest; guest = guest->next)
        if (guest->launch.id)
            return false;
    host->config.accel = accel;
    host->facts = *facts;
    return true;
}

static void tick(void *arg);

int
guest_host_open(const struct guest_host_config *config, struct guest_host **ret_host, char *why, size_t why_size)
{
    if (!path_fits(config->run_directory) || strlen(config->log_directory) >= GUEST_PATH_SIZE ||
        strlen(config->qemu) >= GUEST_PATH_SIZE || strlen(config->cgroup) >= GUEST_NAME_SIZE) {
        snprintf(why, why_size, "%s is too long (sockets have short names), or has a comma", config->run_directory);
        return BOT_ECONFIG;
    }
    struct guest_host *host = calloc(1, sizeof *host);
    if (!host)
        return -ENOMEM;
    host->config = *config;
    host->opened_ms = clock_now_ms();
    host->loop = host->media_checks.loop = config->loop;
    text_copy(host->run_directory, config->run_directory);
    text_copy(host->log_directory, config->log_directory);
    text_copy(host->qemu, config->qemu);
    text_copy(host->cgroup, config->cgroup);
    snprintf(host->name, sizeof host->name, "%s%.63s", config->name ? "host " : "this host",
             config->name ? config->name : "");
    snprintf(host->zone_cpu_model, sizeof host->zone_cpu_model, "%s",
             config->zone_cpu_model ? config->zone_cpu_model : "");
    host->aio = qemu_aio_here();
    read_boot_id(host);
    int error = prepare(host, why, why_size);
    if (!error)
        error = worker_open(host->loop, &host->log_worker);
    if (!error)
        error = qb_loop_timer_add(host->loop, QB_LOOP_LOW, TICK_MS * NS_PER_MS, host, tick, &host->timer);
    if (error) {
        worker_close(host->log_worker);
        free(host);
        return error;
    }
    host->log_links = logs_read_links(host->log_directory);
    *ret_host = host;
    return 0;
}

static void
volume_free(struct guest_volume *volume)
{
    worker_close(volume->worker);
    for (size_t i = 0; i < GUEST_LANES; i++)
        worker_close(volume->lanes[i]);
    free(volume);
}

void
guest_host_close(struct guest_host *host)
{
    if (!host)
        return;
    guest_host_stop_looking(host);
    guest_rpc_resume_stops(host);
    (void)qb_loop_timer_del(host->loop, host->timer);
    runner_stop(&host->media_checks);
    worker_close(host->log_worker);
    prestart_close(host);
    while (host->guests)
        guest_free(host->guests);
    json_decref(host->log_links);
    while (host->volumes) {
        struct guest_volume *volume = host->volumes;
        host->volumes = volume->next;
        volume_free(volume);
    }
    guest_files_forget(host);
    free(host);
}

/* --- time --------------------------------------------------------------------------------------------------------- */

static void
tick_guest(struct guest *guest, bool trim)
{
    launch_tick(guest);
    bool down = guest_is_down(guest);
    if (down && guest->gone && !guest->waiters && !guest->busy && !guest->editing) {
        guest_free(guest);
        return;
    }
    if (trim && guest->machine.qemu)
        guest_logs_trim(guest);
    guest_ping(guest);
    if (!down) {
        guest_machine_postpone(&guest->machine, TICK_MS - TICK_MS / array_time_scale(1), clock_now_ms());
        guest->machine.refused_briefly = guest_has_bypass(guest);
        guest_feed(guest, GUEST_EV_TICK);
    }
}

/* Is it of an earlier botellad, and what became of it not known yet? */
static bool
is_left(const struct guest *guest)
{
    enum guest_state state = guest->machine.state;
    return state == GUEST_ADOPTING || state == GUEST_MIGRATING || state == GUEST_INCOMING;
}

/* Those whose volume did not come: its daemon has ended for good, and other hosts may have them by now. */
static void
end_forsaken(struct guest_host *host)
{
    const struct guest_host_ops *ops = host->config.ops;
    uint32_t patience_ms = host->config.volume_ms ? host->config.volume_ms : LOCK_LEASE_MAX_MS;
    if (clock_now_ms() - host->opened_ms < patience_ms || (ops && ops->volume_may_come && ops->volume_may_come(host->config.context)))
        return;
    for (struct guest *guest = host->guests, *next; guest; guest = next) {
        next = guest->next;
        if (is_left(guest) && !guest_host_has_volume(host, guest->volume))
            guest_host_remove_volume(host, guest->volume, true);
    }
}

static void
tick(void *arg)
{
    struct guest_host *host = arg;
    bool trim = ++host->ticks % TRIM_TICKS == 0 && !host->log_jobs;
    end_forsaken(host);
    guest_rpc_resume_stops(host);
    for (struct guest *guest = host->guests, *next; guest; guest = next) {
        next = guest->next;
        tick_guest(guest, trim);
    }
    guest_autostart_due(host);
    guest_autostart_note(host);
    if (qb_loop_timer_add(host->loop, QB_LOOP_LOW, TICK_MS * NS_PER_MS, host, tick, &host->timer))
        log_err("guest monitoring has stopped: no timer");
}

/* --- volumes ------------------------------------------------------------------------------------------------------ */

struct guest_volume **
guest_host_find_volume(struct guest_host *host, const char *mountpoint)
{
    struct guest_volume **link = &host->volumes;
    while (*link && strcmp((*link)->mountpoint, mountpoint))
        link = &(*link)->next;
    return link;
}

static void
feed_all(struct guest_host *host, const char *mountpoint, enum guest_event event)
{
    for (struct guest *guest = host->guests, *next; guest; guest = next) {
        next = guest->next;
        if (!strcmp(guest->volume, mountpoint))
            guest_feed(guest, event);
    }
}

int
guest_host_add_volume(struct guest_host *host, const char *mountpoint)
{
    struct guest_volume **link = guest_host_find_volume(host, mountpoint);
    if (*link)
        return 0;
    if (*mountpoint != '/' || strlen(mountpoint) >= sizeof (*link)->mountpoint)
        return -EINVAL;
    struct guest_volume *volume = calloc(1, sizeof *volume);
    if (!volume)
        return -ENOMEM;
    text_copy(volume->mountpoint, mountpoint);
    int error = worker_open(host->loop, &volume->worker);
    if (error) {
        free(volume);
        return error;
    }
    *link = volume;
    /* Those of an earlier botellad wait for their records. */
    feed_all(host, mountpoint, GUEST_EV_TICK);
    /* Those that were ended with it, and were wanted then: again, if they still are.  Unless the record has not heard of it. */
    for (struct guest *guest = host->guests; guest; guest = guest->next)
        if (!strcmp(guest->volume, mountpoint) && guest->machine.state == GUEST_STOPPED &&
            guest->machine.wanted == GUEST_WANT_RUNNING)
            guest_autostart_at(guest, clock_now_ms(), guest->told && !guest->wanted_call);
    return 0;
}

bool
guest_host_must_wait(const struct guest_host *host, const char *volume, const char *name)
{
    const struct guest_host_ops *ops = host->config.ops;
    return ops && ops->must_wait && ops->must_wait(host->config.context, volume, name);
}

bool
guest_host_is_cold(const struct guest_host *host, const char *volume, const char *name)
{
    const struct guest_host_ops *ops = host->config.ops;
    return ops && ops->is_cold && ops->is_cold(host->config.context, volume, name);
}

bool
guest_host_has_volume(struct guest_host *host, const char *mountpoint)
{
    return *guest_host_find_volume(host, mountpoint) != NULL;
}

void
guest_host_remove_volume(struct guest_host *host, const char *mountpoint, bool lost)
{
    if (lost) {
        log_note("volume %s is no longer available: stopping its guests on this host", mountpoint);
        feed_all(host, mountpoint, GUEST_EV_VOLUME_LOST);
    }
    struct guest_volume **link = guest_host_find_volume(host, mountpoint), *volume = *link;
    if (!volume)
        return;
    *link = volume->next;
    guest_files_volume_gone(host, mountpoint);
    volume_free(volume);
}

void
guest_host_suspend(struct guest_host *host, bool (*is_suspended)(void *arg, const char *volume), void *arg)
{
    for (struct guest *guest = host->guests, *next; guest; guest = next) {
        next = guest->next;
        bool suspended = is_suspended(arg, guest->volume);
        for (unsigned n = 0; guest->resolved && n < GUEST_DISKS_MAX && !suspended; n++) {
            const struct guest_disk *disk = &guest->resolved->conf.disks[n];
            suspended = disk->present && disk->volume[0] && is_suspended(arg, disk->volume);
        }
        guest->awaits_volume = suspended;
        guest->keeps_pause = guest->keeps_pause && guest->change[0];
        suspended = suspended || guest->lacks_lease || guest->keeps_pause;
        if (suspended != guest->machine.suspended)
            guest_feed(guest, suspended ? GUEST_EV_VOLUME_SUSPENDED : GUEST_EV_VOLUME_RESUMED);
    }
}

void
guest_host_space_back(struct guest_host *host, const char *mountpoint)
{
    feed_all(host, mountpoint, GUEST_EV_SPACE_BACK);
}

void
guest_host_each_volume(struct guest_host *host, void (*each)(void *arg, const char *mountpoint), void *arg)
{
    for (struct guest_volume *volume = host->volumes; volume; volume = volume->next)
        each(arg, volume->mountpoint);
}

void
guest_host_each(struct guest_host *host, void (*each)(void *arg, struct guest *guest), void *arg)
{
    for (struct guest *guest = host->guests, *next; guest; guest = next) {
        next = guest->next;
        each(arg, guest);
    }
}

/* --- finding ------------------------------------------------------------------------------------------------------ */

struct guest *
guest_find(struct guest_host *host, const char *name)
{
    for (struct guest *guest = host->guests; guest; guest = guest->next)
        if (!strcmp(guest->name, name))
            return guest;
    return NULL;
}

/* Is there a guest of that name on the volume?  0, -ENOENT, or why that is not known. */
static int
defined_on(struct guest_host *host, const char *mountpoint, const char *name)
{
    const struct guest_look *look = guest_files_see(host, mountpoint, name);
    return look ? look->error : -ENOENT;
}

/* Nothing was found: is it not there, or could we only not see it? */
static int
not_found(struct guest_host *host, const char *name, const char *silent, char *why, size_t why_size)
{
    if (host->closing)
        return -ECANCELED;
    if (silent) {
        snprintf(why, why_size, "guest %s was not found, and volume %s does not respond", name, silent);
        return -ETIMEDOUT;
    }
    snprintf(why, why_size, "there is no guest %s", name);
    return -ENOENT;
}

int
guest_host_is_open(const struct guest_host *host, char *why, size_t why_size)
{
    const struct guest_host_ops *ops = host->config.ops;
    return ops && ops->closed && ops->closed(host->config.context, why, why_size) ? BOT_EREFUSED : 0;
}

int
guest_has_room(const struct guest *guest, const struct guest_conf *conf, bool placed, char *why, size_t why_size)
{
    const struct guest_host_config *config = &guest->host->config;
    if (!config->ops || !config->ops->has_room)
        return 0;
    return config->ops->has_room(config->context, guest->volume, conf, placed, why, why_size);
}

int
guest_get(struct guest_host *host, const char *name, const char *volume, struct guest **ret_guest, char *why,
          size_t why_size)
{
    if (text_check_name(name)) {
        snprintf(why, why_size, "\"%.64s\" cannot be a guest's name", name);
        return -EINVAL;
    }
    struct guest *known = guest_find(host, name);
    bool down = known && guest_is_down(known);
    if (known && !down && (!volume || !strcmp(volume, known->volume))) {
        *ret_guest = known;
        return 0;
    }
    const char *found = NULL, *silent = NULL;
    for (struct guest_volume *v = host->volumes; v; v = v->next) {
        int error = volume && strcmp(volume, v->mountpoint) ? -ENOENT : defined_on(host, v->mountpoint, name);
        if (error == -ETIMEDOUT)
            silent = v->mountpoint;
        if (error)
            continue;
        if (found) {
            snprintf(why, why_size, "guest %s is on %s and on %s: specify the volume", name, found, v->mountpoint);
            return BOT_EREFUSED;
        }
        found = v->mountpoint;
    }
    if (known && !down) {
        snprintf(why, why_size, "a guest %s of another volume runs on this host: migrate or stop that one first", name);
        return BOT_EREFUSED;
    }
    if (!found)
        return not_found(host, name, silent, why, why_size);
    if (known && strcmp(known->volume, found)) {
        if (known->waiters || known->busy || known->editing)
            return -EBUSY;
        guest_free(known);
        known = NULL;
    }
    if (!known && !(known = guest_new(host, name, found)))
        return -ENOMEM;
    known->gone = false;
    *ret_guest = known;
    return 0;
}

/* --- adopting ----------------------------------------------------------------------------------------------------- */

int
guest_host_adopt(struct guest_host *host)
{
    char path[GUEST_PATH_SIZE + 16];
    snprintf(path, sizeof path, "%s/guests", host->run_directory);
    prestart_sweep(host);
    DIR *directory = opendir(path);
    if (!directory)
        return -errno;
    int count = 0;
    for (struct dirent *entry; (entry = readdir(directory)) != NULL;)
        if (entry->d_name[0] != '.' && !guest_find(host, entry->d_name) && guest_adopt(host, entry->d_name))
            count++;
    closedir(directory);
    return count;
}
