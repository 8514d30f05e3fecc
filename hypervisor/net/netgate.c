/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the gate shall be, and the one job at a time that makes it so.
 *
 *      a change --> dirty --> job: list, script, apply (on the worker) --> done: tell, call those who wait, dirty again?
 *                     ^                                                      |
 *                     '----------------- a few seconds later ---------------'- failed
 */
#include "hypervisor/net/netgate.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/loop.h"
#include "base/scope.h"
#include "base/text.h"
#include "base/worker.h"

#include <assert.h>
#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RETRY_MS    3000
#define END_MS      6000        /* how long the end waits for a job under way */

struct gate_volume {
    struct gate_volume *next;
    struct netgate_wish_volume wish;
    bool mounted;
};

struct gate_tap {
    struct gate_tap *next;
    struct netgate_wish_tap wish;
    void (*done)(void *arg, int error);     /* NULL: nobody waits */
    void *arg;
    uint64_t since;                         /* the change that brought it */
};

struct netgate {
    struct netgate_config config;
    struct worker *worker;
    struct gate_volume *volumes;
    struct gate_tap *taps;
    bool settled, works, told;
    bool lacks_leases;                      /* the last job has neither found nor made the set of a tap's lease */
    bool made;                              /* a transaction of ours made the table, or a part of it */
    char why[NETGATE_WHY_SIZE];
    uint64_t changes;                       /* so many there were */
    struct gate_job *job;                   /* under way */
    qb_loop_timer_handle soon, retry;       /* 0: not set */
};

/* A transaction; lives until the worker is done with it. */
struct gate_job {
    struct netgate *gate;
    const struct netgate_ops *ops;
    void *ops_context;
    struct netgate_wish wish;
    struct netgate_wish_volume *volumes;
    struct netgate_wish_tap *taps;
    uint64_t changes;
    _Atomic bool worked;                    /* the worker touches it no more */
    bool made, lacks_leases;
    int error;
    char why[NETGATE_WHY_SIZE];
};

static void change(struct netgate *gate);

/* --- the job ------------------------------------------------------------------------------------------------------ */

static void
job_free(void *arg)
{
    struct gate_job *job = arg;
    free(job->volumes);
    free(job->taps);
    free(job);
}

static void
job_work(void *arg)
{
    struct gate_job *job = arg;
    CLEANUP_FREE char *listed = NULL, *script = NULL;
    bool check = false;
    job->error = job->ops->list(job->ops_context, &listed, job->why, sizeof job->why);
    if (!job->error) {
        job->lacks_leases = !strstr(listed, "\"" NETGATE_LEASE_SET);
        job->wish.now_ms = clock_now_ms();
        script = netgate_script(&job->wish, listed, &check);
        if (!script) {
            job->error = -EPROTO;
            snprintf(job->why, sizeof job->why, "what nft lists cannot be read");
        }
    }
    if (!job->error)
        job->error = job->ops->apply(job->ops_context, script, check, job->why, sizeof job->why);
    job->made = !job->error && !check;
    job->worked = true;
}

static struct gate_job *
job_new(struct netgate *gate)
{
    size_t volumes = 0, taps = 0;
    for (const struct gate_volume *volume = gate->volumes; volume; volume = volume->next)
        volumes++;
    for (const struct gate_tap *tap = gate->taps; tap; tap = tap->next)
        taps++;
    struct gate_job *job = calloc(1, sizeof *job);
    if (!job)
        return NULL;
    job->volumes = calloc(volumes + 1, sizeof *job->volumes);
    job->taps = calloc(taps + 1, sizeof *job->taps);
    if (!job->volumes || !job->taps) {
        job_free(job);
        return NULL;
    }
    for (const struct gate_volume *volume = gate->volumes; volume; volume = volume->next)
        job->volumes[job->wish.volume_count++] = volume->wish;
    for (const struct gate_tap *tap = gate->taps; tap; tap = tap->next)
        job->taps[job->wish.tap_count++] = tap->wish;
    job->wish.volumes = job->volumes;
    job->wish.taps = job->taps;
    job->wish.settled = gate->settled;
    job->gate = gate;
    job->ops = gate->config.ops;
    job->ops_context = gate->config.ops_context;
    job->changes = gate->changes;
    return job;
}

/* --- its end ------------------------------------------------------------------------------------------------------ */

static void
on_retry(void *arg)
{
    struct netgate *gate = arg;
    gate->retry = 0;
    change(gate);
}

static void
tell(struct netgate *gate, int error, const char *why)
{
    bool works = !error, news = !gate->told || works != gate->works || (error && strcmp(gate->why, why));
    gate->works = works;
    gate->told = true;
    snprintf(gate->why, sizeof gate->why, "%s", works ? "" : why);
    if (news && gate->config.told)
        gate->config.told(gate->config.context, works, gate->why);
    if (error && !gate->retry &&
        qb_loop_timer_add(gate->config.loop, QB_LOOP_LOW, RETRY_MS * NS_PER_MS, gate, on_retry, &gate->retry))
        log_err("network lease: no timer: retrying at the next change only");
}

/* A volume that is not mounted any more is forgotten with the last tap that it gates. */
static void
forget_volumes(struct netgate *gate)
{
    for (struct gate_volume **link = &gate->volumes; *link;) {
        struct gate_volume *volume = *link;
        bool used = volume->mounted;
        for (const struct gate_tap *tap = gate->taps; tap && !used; tap = tap->next)
            for (unsigned i = 0; i < tap->wish.count; i++)
                used = used || !strcmp(tap->wish.uuids[i], volume->wish.uuid);
        if (used) {
            link = &volume->next;
        } else {
            *link = volume->next;
            free(volume);
        }
    }
}

/* Calls those whose tap was part of the job; they may add and remove taps. */
static void
call_waiting(struct netgate *gate, uint64_t changes, int error)
{
    for (struct gate_tap *tap = gate->taps; tap;) {
        void (*done)(void *arg, int error) = tap->since <= changes ? tap->done : NULL;
        if (!done) {
            tap = tap->next;
            continue;
        }
        tap->done = NULL;
        done(tap->arg, error);
        tap = gate->taps;
    }
}

static void
job_done(void *arg)
{
    struct gate_job *job = arg;
    struct netgate *gate = job->gate;
    uint64_t changes = job->changes;
    int error = job->error;
    gate->job = NULL;
    gate->made = gate->made || job->made;
    gate->lacks_leases = job->lacks_leases;
    for (size_t i = 0; i < job->wish.tap_count; i++)
        if (job->taps[i].is_told && job->taps[i].until_ms != UINT64_MAX)
            gate->lacks_leases = false;
    tell(gate, error, job->why);
    job_free(job);
    if (gate->changes > changes)
        change(gate);
    call_waiting(gate, changes, error);
}

/* --- changes ------------------------------------------------------------------------------------------------------ */

static void
begin(void *arg)
{
    struct netgate *gate = arg;
    gate->soon = 0;
    if (gate->job)
        return;                             /* its end begins the next one */
    forget_volumes(gate);
    struct gate_job *job = job_new(gate);
    if (job && !worker_submit(gate->worker, job_work, job_done, job_free, job)) {
        gate->job = job;
        return;
    }
    if (job)
        job_free(job);
    tell(gate, -ENOMEM, bot_strerror(-ENOMEM));
    call_waiting(gate, gate->changes, -ENOMEM);
}

/* Has a job begun in the loop's next turn, so that many changes at once are one. */
static void
change(struct netgate *gate)
{
    gate->changes++;
    if (!gate->job && !gate->soon && loop_soon(gate->config.loop, begin, gate, &gate->soon))
        log_err("network lease: no timer: pending changes are applied with the next change");
}

static struct gate_volume *
find_volume(struct netgate *gate, const char *uuid)
{
    struct gate_volume *volume = gate->volumes;
    while (volume && strcmp(volume->wish.uuid, uuid))
        volume = volume->next;
    return volume;
}

void
netgate_volume(struct netgate *gate, const char *uuid, bool keeps)
{
    struct gate_volume *volume = find_volume(gate, uuid);
    if (volume && volume->mounted && volume->wish.keeps == keeps)
        return;
    if (!volume) {
        volume = strlen(uuid) == NETGATE_UUID_SIZE - 1 ? calloc(1, sizeof *volume) : NULL;
        if (!volume) {
            log_err("network lease: volume %s cannot be added", uuid);
            return;
        }
        text_copy(volume->wish.uuid, uuid);
        volume->next = gate->volumes;
        gate->volumes = volume;
    }
    volume->mounted = true;
    volume->wish.keeps = keeps;
    change(gate);
}

void
netgate_volume_gone(struct netgate *gate, const char *uuid)
{
    struct gate_volume *volume = find_volume(gate, uuid);
    if (!volume)
        return;
    volume->mounted = false;
    change(gate);
}

int
netgate_add(struct netgate *gate, const char *name, const char *const *uuids, unsigned count,
            void (*done)(void *arg, int error), void *arg)
{
    if (!netgate_name_good(name))
        return -EINVAL;
    if (count > NETGATE_VOLUMES_MAX)
        return -E2BIG;
    netgate_remove(gate, name);
    struct gate_tap *tap = calloc(1, sizeof *tap);
    if (!tap)
        return -ENOMEM;
    text_copy(tap->wish.name, name);
    for (unsigned i = 0; i < count; i++)
        if (strlen(uuids[i]) == NETGATE_UUID_SIZE - 1)
            text_copy(tap->wish.uuids[tap->wish.count++], uuids[i]);
    tap->done = done;
    tap->arg = arg;
    tap->next = gate->taps;
    gate->taps = tap;
    change(gate);
    tap->since = gate->changes;
    return 0;
}

void
netgate_lease(struct netgate *gate, const char *name, uint64_t until_ms)
{
    struct gate_tap *tap = gate->taps;
    while (tap && strcmp(tap->wish.name, name))
        tap = tap->next;
    if (!tap || (tap->wish.is_told && tap->wish.until_ms == until_ms))
        return;
    bool changes_nothing = !tap->wish.is_told && until_ms == UINT64_MAX && gate->lacks_leases;
    tap->wish.is_told = true;
    tap->wish.until_ms = until_ms;
    if (!changes_nothing)
        change(gate);
}

void
netgate_remove(struct netgate *gate, const char *name)
{
    for (struct gate_tap **link = &gate->taps; *link; link = &(*link)->next) {
        struct gate_tap *tap = *link;
        if (strcmp(tap->wish.name, name))
            continue;
        *link = tap->next;
        free(tap);
        change(gate);
        return;
    }
}

void
netgate_settled(struct netgate *gate)
{
    if (gate->settled)
        return;
    gate->settled = true;
    change(gate);
}

void
netgate_check(struct netgate *gate)
{
    change(gate);
}

bool
netgate_works(const struct netgate *gate, const char **ret_why)
{
    if (ret_why)
        *ret_why = gate->told ? gate->why : "not tried yet";
    return gate->works;
}

/* --- beginning and end -------------------------------------------------------------------------------------------- */

int
netgate_open(const struct netgate_config *config, struct netgate **ret_gate)
{
    struct netgate *gate = calloc(1, sizeof *gate);
    if (!gate)
        return -ENOMEM;
    gate->config = *config;
    int error = worker_open(config->loop, &gate->worker);
    if (error) {
        free(gate);
        return error;
    }
    change(gate);
    *ret_gate = gate;
    return 0;
}

/* With a job under way, its end first: it must not make the table again. */
static void
remove_table(struct netgate *gate)
{
    char why[NETGATE_WHY_SIZE] = "";
    uint64_t end_ms = clock_now_ms() + END_MS;
    while (gate->job && !gate->job->worked && clock_now_ms() < end_ms)
        clock_sleep_ms(5);
    if (gate->job && !gate->job->worked)
        log_warn("network lease: nft does not respond: its table stays; without guests it does nothing");
    else if ((gate->made || (gate->job && gate->job->made)) &&
             gate->config.ops->apply(gate->config.ops_context, netgate_removal, false, why, sizeof why))
        log_warn("network lease: its table stays: %s; without guests it does nothing", why);
}

void
netgate_close(struct netgate *gate)
{
    if (!gate)
        return;
    if (gate->soon)
        (void)qb_loop_timer_del(gate->config.loop, gate->soon);
    if (gate->retry)
        (void)qb_loop_timer_del(gate->config.loop, gate->retry);
    if (gate->settled && !gate->taps)
        remove_table(gate);
    worker_close(gate->worker);
    while (gate->taps) {
        struct gate_tap *tap = gate->taps;
        gate->taps = tap->next;
        free(tap);
    }
    while (gate->volumes) {
        struct gate_volume *volume = gate->volumes;
        gate->volumes = volume->next;
        free(volume);
    }
    free(gate);
}
