/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One host fences another while they and a third one write.  They signal each other by folders on
 * the volume. */
#include "qualify/step.h"

#include "base/clock.h"
#include "base/rpc.h"
#include "qualify/load.h"
#include "storage/calls.h"

#include <string.h>
#include <sys/stat.h>

#define LATE_MS 3000 /* for writes that the array may still hold */
#define SIGNAL_POLL_MS 1000
#define QUIET_MS 6000 /* for the victim to see the signal "ready" */

static const char *
signal_path(const struct step *step, const char *signal, char to[PATH_MAX])
{
    char name[LOAD_NAME_SIZE];
    snprintf(to, PATH_MAX, "%s/%s", step->mount_point,
             load_name(step, signal, json_str(step->op.args, "victim"), name));
    return to;
}

static bool
send_signal(const struct step *step, const char *signal)
{
    char path[PATH_MAX];
    return mkdir(signal_path(step, signal, path), 0700) == 0;
}

static bool
deliver_signal(struct step *step, const char *signal)
{
    return send_signal(step, signal) ||
           step_error(step, "cannot create a folder: %m; see the log of mount.botella");
}

static bool
await_signal(const struct step *step, const char *signal, const struct load *load, uint64_t ms)
{
    char path[PATH_MAX];
    for (uint64_t until = clock_now_ms() + ms; !load->error && clock_now_ms() < until;) {
        if (access(signal_path(step, signal, path), F_OK) == 0)
            return true;
        clock_sleep_ms(SIGNAL_POLL_MS);
    }
    return false;
}

/* LIO breaks if a COMPARE AND WRITE meets the preempt.  In a real failure none does, as a host
 * whose heartbeat is late sends none. */
static bool
expect_fence(struct step *step)
{
    char path[PATH_MAX];
    struct rpc_client *client;
    json_auto_t *result = NULL;
    snprintf(path, sizeof path, "%s/volume-" QUALIFY_NAME ".sock", step->folder);
    int error = rpc_client_open(path, &client);
    if (!error) {
        error = rpc_client_call(client, "volume.expect_fence", NULL, STEP_WAIT_MS, NULL, &result);
        rpc_client_close(client);
    }
    return !error || step_error(step, "its mount does not respond: %s", bot_strerror(error));
}

bool
step_be_fenced(struct step *step)
{
    struct load load;
    bool good = load_start(step, "victim", &load) &&
                (json_number(step->op.args, "count") < 3 ||
                 await_signal(step, "watching", &load, STEP_WAIT_MS) ||
                 step_error(step, "the third host has not begun to write")) &&
                deliver_signal(step, "writing");
    if (good && await_signal(step, "ready", &load, STEP_WAIT_MS))
        good = expect_fence(step);
    if (good && !await_signal(step, "over", &load, 3ULL * STEP_WAIT_MS) && !load.error)
        good = step_error(step, "it was not fenced in time");
    good = load_stop(step, &load) && good;
    if (good && load.error && send_signal(step, "alive"))
        return step_error(step, "a write failed before it was fenced: %s", strerror(load.error));
    json_object_set_new(step->op.result, "stopped", json_boolean(load.error));
    load_report(step, &load);
    return good;
}

/* Stops the load of a host that must not have noticed the fence. */
static bool
has_survived(struct step *step, struct load *load, bool good)
{
    if (good && !load_advances(load, STEP_WAIT_MS))
        good = step_unsafe(step, "it cannot write after %s was fenced",
                           json_text(step->op.args, "victim"));
    good = load_stop(step, load) && good;
    load_report(step, load);
    return good;
}

bool
step_stand_by(struct step *step)
{
    struct load load;
    bool good = load_start(step, "bystander", &load) && deliver_signal(step, "watching");
    if (good && !await_signal(step, "over", &load, 3ULL * STEP_WAIT_MS) && !load.error)
        good = step_error(step, "the fence has not ended in time");
    return has_survived(step, &load, good);
}

static void
ignore_progress(void *data, json_t *body)
{
    (void)data, (void)body;
}

/* As `host fence --force`, in a run directory that has only the test volume. */
static bool
fence(struct step *step, const char *victim)
{
    clock_sleep_ms(QUIET_MS);
    struct storage_op op = { .run_dir = step->folder, step->folder, -1, ignore_progress };
    json_auto_t *args = json_pack("{s:s, s:b}", "host", victim, "force", true), *result = NULL;
    bool fenced = !storage_host_fence(&op, args, &result) || step_error(step, "%s", op.op.why);
    storage_op_clear(&op);
    return fenced;
}

bool
step_fence(struct step *step)
{
    const char *victim = json_str(step->op.args, "victim");
    char file[LOAD_NAME_SIZE];
    struct load load;
    bool good = load_start(step, "survivor", &load) &&
                (await_signal(step, "writing", &load, STEP_WAIT_MS) ||
                 step_error(step, "%s has not begun to write", victim)) &&
                deliver_signal(step, "ready") && fence(step, victim) &&
                load_read(step, load_name(step, "victim", victim, file));
    good = has_survived(step, &load, good);
    clock_sleep_ms(LATE_MS);
    if (!good)
        (void)send_signal(step, "over");
    return good && deliver_signal(step, "over");
}
