/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Exclusive use of a guest by one change, and the configuration that it runs with. */
#include "hypervisor/change/change_priv.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/files/guest_restore.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define PATIENCE_MS 30000 /* for a short change, a start or a stop to end */

struct guest *
change_guest(struct change *change)
{
    if (change->abandoned || !change->live)
        return NULL;

    struct guest *guest = guest_find(change->changes->host, change->name);
    if (!guest || !guest_resolved(guest) || guest_pid(guest) != change->pid)
        return NULL;
    return guest;
}

static void
note_place(struct change *change, const struct guest *guest)
{
    text_copy(change->volume, guest->volume);
    text_copy(change->folder, guest->directory);
    change->user = (struct file_user){
        .uid = guest_is_down(guest) ? guest->host->user.uid : guest->uid,
        .gid = guest->host->user.gid,
    };
    change->aio = guest->aio;
}

static int
acquire_running(struct change *change, struct guest *guest)
{
    enum guest_state state = guest->machine.state;
    if (state == GUEST_MIGRATING || state == GUEST_INCOMING)
        return op_fail(&change->op, -EBUSY, "it is being migrated; try again afterwards");
    if ((state != GUEST_RUNNING && state != GUEST_PAUSED) || !guest_qmp(guest))
        return op_fail(&change->op, -EAGAIN, "it is %s; try again", guest_state_name(state));
    if (!guest->resolved)
        return op_fail(&change->op, BOT_EREFUSED,
                       "its configuration is unknown: stop and start it");

    if (change->op.request && !change->kind->is_snapshot && guest->machine.asleep)
        return op_fail(&change->op, BOT_EREFUSED,
                       "it has been paused since it was migrated here or saved: resume it "
                       "first");
    if (change->op.request && strcmp(guest->change, GUEST_RESTORE_CHANGE) == 0)
        return op_fail(&change->op, BOT_EREFUSED, GUEST_RESTORE_UNFINISHED);
    if (change->op.request && guest->change[0] && !change->pid)
        return op_fail(&change->op, -EAGAIN, "an interrupted %s is being settled", guest->change);

    note_place(change, guest);
    change->live = true;
    change->pid = guest_pid(guest);
    change->running = *guest->resolved;
    guest->devices_changed = false;
    guest->is_checked = change->kind->is_check;
    if (change->kind->is_check || guest->change[0])
        return 0;

    /* guest->change outlasts botellad, so the next one finds the change (change_watch.c). */
    guest->changing = change->op.request && !change->kind->is_move;
    text_copy(guest->change, change->kind->call ? change->kind->call : "recovery");
    return guest_save(guest) ? op_fail(&change->op, -EIO, "its state cannot be saved") : 0;
}

static void
on_taken(void *arg, int error, const struct run_record_state *state, const char *why)
{
    struct change *change = arg;
    change->taken = !error;
    change->has_record = !error && state->ours;
    if (error == BOT_ELOCKED && state->owner[0])
        op_fail(&change->op, error, "it is held by host %s", state->owner);
    else if (error)
        op_fail(&change->op, error, "its run record cannot be taken: %s", why);
    change_reply(change, error);
}

static int
refuse(struct change *change, int error, const char *why)
{
    return op_fail(&change->op, error, "%s", *why ? why : bot_strerror(error));
}

static int
acquire_looked(struct change *change)
{
    char why[GUEST_WHY_SIZE] = "";
    struct guest *guest;

    int error = guest_get(change->changes->host, change->name,
                          change->volume[0] ? change->volume : NULL, &guest, why, sizeof why);
    if (error)
        return refuse(change, error, why);
    if (!guest_is_down(guest))
        return acquire_running(change, guest);

    if (guest->editing)
        return refuse(change, -EBUSY, "its files are being modified");
    error = guest_check_alone(guest, why, sizeof why);
    if (error)
        return refuse(change, error, why);

    note_place(change, guest);
    guest->change[0] = '\0';
    guest->switching = false;
    guest_take_record(guest, on_taken, change);
    return CHANGE_LATER;
}

static void
on_looked(void *arg)
{
    struct change *change = arg;
    int result = change->abandoned ? -ESHUTDOWN : acquire_looked(change);
    if (result != CHANGE_LATER)
        change_reply(change, result);
}

static int
acquire_step(struct change *change, void *arg)
{
    struct guest_host *host = change->changes->host;
    const char *const names[] = { change->name };
    (void)arg;

    for (const struct change *other = change->changes->first; other; other = other->next) {
        if (other == change || !other->exclusive || strcmp(other->name, change->name) != 0)
            continue;
        if (other->kind->is_move)
            return op_fail(&change->op, -EBUSY, "a move is in progress; see botella tasks");
        return op_fail(&change->op, -EAGAIN, "another change is in progress");
    }

    change->exclusive = true;
    change->live = false;

    struct guest *guest = guest_find(host, change->name);
    /* A recovery meets the guest on either volume of its move. */
    bool is_meant = guest && (!change->op.request || !change->volume[0] ||
                              strcmp(guest->volume, change->volume) == 0);
    if (is_meant && !guest_is_down(guest))
        return acquire_running(change, guest);

    if (!change->op.request && !change->volume[0])
        return BOT_ENOTRUNNING;
    int error = guest_host_look(host, change->volume[0] ? change->volume : NULL, names, 1,
                                on_looked, change);
    return error ? error : CHANGE_LATER;
}

/* Lets other changes acquire the guest, unless this one has acquired it while it was running. */
static int
step_aside(struct change *change, void *arg)
{
    (void)arg;
    change->exclusive = change->pid != 0;
    return 0;
}

int
change_acquire(struct change *change)
{
    const char *name = rpc_args_text(change->op.args, "volume");
    const struct volume_ref *volume = name ? op_volume(&change->op, name) : NULL;

    if (change->taken)
        return 0;
    if (name && !volume)
        return op_fail(&change->op, -ENODEV, "volume %.100s is not mounted for writing here", name);
    if (volume && !change->volume[0])
        snprintf(change->volume, sizeof change->volume, "%s", volume->mount_point);

    uint64_t until_ms = array_time_ms() + PATIENCE_MS;
    bool locks = change->op.request && !change->pid && !change->kind->is_snapshot;
    for (;;) {
        /* The lock comes before the run record, so that changes from several hosts wait for each
         * other. */
        int error = locks && change->volume[0] ? change_lock(change) : 0;
        if (!error)
            error = change_call(change, acquire_step, NULL);
        if (!error && locks)
            error = change_lock(change);

        if (error != -EAGAIN || array_time_ms() > until_ms)
            return error == -EAGAIN ? -EBUSY : error;

        if (locks)
            change_unlock(change); /* a recovery that we wait for may need it */
        op_forget(&change->op);
        (void)change_call(change, step_aside, NULL);
        clock_sleep_ms(CHANGE_POLL_MS);
    }
}

static void
on_given(void *arg, int error, const struct run_record_state *state, const char *why)
{
    struct change *change = arg;
    (void)state;
    if (error && change->has_record)
        log_warn("guest %s: its run record was not released: %s", change->name, why);
    change_reply(change, 0);
}

static int
release_step(struct change *change, void *arg)
{
    struct guest *guest = guest_find(change->changes->host, change->name);
    (void)arg;

    if (guest && change->pid)
        guest->changing = guest->is_checked = false;
    if (guest && change->taken) {
        guest_give_record(guest, on_given, change);
        return CHANGE_LATER;
    }

    if (!guest || !change->pid || change->kind->is_check || change->unfinished)
        return 0;
    guest->change[0] = '\0';
    guest->switching = false;
    if (change_guest(change) && guest_save(guest))
        log_warn("guest %s: its state cannot be saved for a restart of botellad", guest->name);
    return 0;
}

void
change_release(struct change *change)
{
    (void)change_call(change, release_step, NULL);
    change_unlock(change);
    change->taken = change->live = false;
    change->pid = 0;
}

void
change_let_go(struct change *change)
{
    if (!change->exclusive)
        return;

    (void)change_call(change, release_step, NULL);
    change->taken = change->live = change->unfinished = false;
    change->pid = 0;
    (void)change_call(change, step_aside, NULL);
}

/* Returns 0 if the guest was stopped, and -EAGAIN while its QEMU is ending for that reason. */
static int
stopped_step(struct change *change, void *arg)
{
    const struct guest *guest = guest_find(change->changes->host, change->name);
    (void)arg;
    if (!guest || guest->machine.state == GUEST_STOPPED)
        return 0;
    if (guest->machine.wanted == GUEST_WANT_STOPPED && !guest_is_down(guest))
        return -EAGAIN;
    return BOT_ERUNNING;
}

int
change_unless_stopped(struct change *change, int error)
{
    if (!error || !change->live)
        return error;

    uint64_t until_ms = array_time_ms() + PATIENCE_MS;
    int state = change_call(change, stopped_step, NULL);
    while (state == -EAGAIN && array_time_ms() < until_ms) {
        clock_sleep_ms(CHANGE_POLL_MS);
        state = change_call(change, stopped_step, NULL);
    }
    if (state)
        return error;

    change->live = change->unfinished = false;
    op_forget(&change->op);
    change_applied(change, NULL);
    return 0;
}

static void
on_kept(void *arg, int error, const struct run_record_state *state, const char *why)
{
    (void)state;
    if (error)
        op_fail(arg, error, "its resolved configuration cannot be written: %s", why);
    change_reply(arg, error);
}

static int
keep_step(struct change *change, void *text)
{
    char path[GUEST_PATH_SIZE];
    struct guest *guest = change_guest(change);
    if (!guest)
        return op_fail(&change->op, BOT_ENOTRUNNING, "it has stopped meanwhile");

    guest_run_path(guest, "resolved.json", path, sizeof path);
    int error = file_replace(path, text, strlen(text), 0600);
    if (error)
        return op_fail_at(&change->op, error, path);

    *guest->resolved = change->running;
    guest->conf = change->running.conf;

    const struct guest_host_config *config = &guest->host->config;
    config->record->write_config(config->record_context, guest->volume, guest->name, text, on_kept,
                                 change);
    return CHANGE_LATER;
}

int
change_keep(struct change *change)
{
    CLEANUP_FREE char *text = qemu_config_format(&change->running);
    return text ? change_call(change, keep_step, text) : -ENOMEM;
}
