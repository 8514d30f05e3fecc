/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The checks of the start that follows a rollback with memory, made before any disk is changed.
 * That start checks two machines: the one in guest.conf, and the one in the saved memory.
 */
#include "daemon/snapshots/hooks.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"
#include "daemon/local/guests.h"
#include "daemon/parts.h"
#include "daemon/plan/fit.h"
#include "hypervisor/conf/guest_text.h"
#include "hypervisor/files/guest_memory.h"
#include "hypervisor/files/guest_snapshot.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define PROGRESS_MS 500

struct foresight {
    struct snapshot_op *s;
    struct guest_conf conf; /* after the rollback */
    struct guest_memory memory;
    const struct qemu_config *saved; /* the machine to be checked; NULL: 'conf' */
    struct run *waiter;
    int error; /* of the answer; 1 until that has come */
    uint64_t told_ms;
    char host[ROSTER_NAME_SIZE], why[GUEST_WHY_SIZE];
};

static void
on_answers(void *arg, json_t *answers)
{
    struct foresight *it = arg;
    const json_t *reasons = json_object_get(json_object_get(answers, it->conf.name), it->host);
    it->error = fit_refusal(reasons, it->conf.name, it->host, it->why, sizeof it->why);
    if (it->waiter)
        run_reply(it->waiter, it->error);
}

/* On the loop: asks whether this host could start the machine. */
static int
ask_step(struct run *run, void *arg)
{
    struct foresight *it = arg;
    struct agent *agent = it->s->context;
    struct guests *guests = agent->volumes ? agent->guests : NULL;
    struct volume *volume = guests ? volumes_find(agent->volumes, it->s->home->uuid) : NULL;
    const struct guest_conf *conf = it->saved ? &it->saved->conf : &it->conf;
    if (!volume)
        return -ENODEV;

    int error = guests_admit(guests, volume->mount_point, conf, it->why, sizeof it->why);
    if (error)
        return error;

    json_auto_t *questions = json_pack("[o]", fit_question(volume, conf, it->saved));
    json_auto_t *hosts = json_pack("[s]", agent->host.name);
    text_copy(it->host, agent->host.name);

    /* The answer may come before fit_ask() returns; nobody is waiting for it then. */
    it->waiter = NULL;
    it->error = 1;
    error = questions ? fit_ask(guests->fit, FIT_START, questions, hosts, on_answers, it) : -ENOMEM;
    it->waiter = run;
    if (error)
        return error;
    return it->error == 1 ? RUN_LATER : it->error;
}

static int
tell_progress(void *arg, const char *data, size_t size, uint64_t end)
{
    struct foresight *it = arg;
    (void)data, (void)size;
    if (clock_now_ms() - it->told_ms < PROGRESS_MS)
        return 0;

    json_auto_t *progress = json_pack("{s:s, s:I, s:I}", "text", "verifying its memory",
                                      "done_bytes", (json_int_t)end, "total_bytes",
                                      (json_int_t)it->memory.bytes);
    it->told_ms = clock_now_ms();
    run_progress(progress);
    return 0;
}

/* A snapshot without a definition leaves guest.conf as it is. */
static int
read_machines(struct foresight *it)
{
    const struct snapshot_op *s = it->s;
    const struct guest_snapshot snapshot = { s->change.volume, s->change.name, s->name };
    const char *text = s->definition;

    int error = guest_memory_read(s->change.folder, s->name, &it->memory, it->why, sizeof it->why);
    if (error)
        return error;

    if (text)
        error = guest_text_parse(text, strlen(text), GUEST_CONF_NAME, &it->conf, it->why,
                                 sizeof it->why);
    else if (!guest_snapshot_present(&snapshot, &it->conf))
        error = BOT_ECONFIG;
    if (error)
        return error;

    error = guest_memory_adapt(&it->memory.config, &it->conf, it->why, sizeof it->why);
    if (error)
        return error;
    return guest_memory_check(&it->memory.config, it->why, sizeof it->why);
}

static int
refuse(const struct foresight *it, int error, const char *advice)
{
    if (error == -ESHUTDOWN)
        return error;
    return snapshot_refuse(it->s, BOT_EREFUSED,
                           "it could not continue from snapshot %s, so nothing was changed: %s. %s "
                           "--disks-only for the disks alone",
                           it->s->name, it->why[0] ? it->why : bot_strerror(error), advice);
}

int
snapshots_foresee(struct snapshot_op *s)
{
    CLEANUP_FREE struct foresight *it = calloc(1, sizeof *it);
    if (!it)
        return -ENOMEM;

    it->s = s;
    int error = read_machines(it);
    if (error)
        return refuse(it, error, "Add");

    /* First the machine of guest.conf, then the saved one. */
    error = run_on_loop(ask_step, it);
    it->saved = &it->memory.config;
    if (!error)
        error = run_on_loop(ask_step, it);
    if (error)
        return refuse(it, error, "Correct that, choose another host with --on, or add");

    it->told_ms = clock_now_ms();
    error = guest_memory_stream(s->change.folder, s->name, &it->memory, tell_progress, it, it->why,
                                sizeof it->why);
    return error ? refuse(it, error, "Add") : 0;
}
