/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One host fences another while they and a third one write.  They signal each other by folders on
 * the volume. */
#include "qualify/step.h"

#include "base/clock.h"
#include "qualify/load.h"
#include "storage/calls.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <syslog.h>

#define LATE_MS 3000 /* for writes that the array may still hold */
#define SIGNAL_POLL_MS 1000
#define QUIET_MS 15000

static const char *
signal_path(const struct step *step, const char *signal, char to[PATH_MAX])
{
    char name[LOAD_NAME_SIZE];
    snprintf(to, PATH_MAX, "%s/%s", step->mount_point,
             load_name(signal, json_text(step->op.args, "victim"), name));
    return to;
}

static bool
send_signal(const struct step *step, const char *signal)
{
    char path[PATH_MAX];
    return mkdir(signal_path(step, signal, path), 0700) == 0;
}

/* The hosts that poll for it compete for the lock of the folder. */
static bool
deliver_signal(struct step *step, const char *signal)
{
    for (uint64_t until = clock_now_ms() + STEP_WAIT_MS; !send_signal(step, signal);) {
        if (clock_now_ms() >= until)
            return step_error(step, "cannot create a folder: %m");
        syslog(LOG_WARNING, "qualify: cannot create a folder yet: %m");
        clock_sleep_ms(SIGNAL_POLL_MS);
    }
    return true;
}

static bool
await_signal(const struct step *step, const char *signal, const struct load *load, uint64_t ms)
{
    char path[PATH_MAX];
    for (uint64_t until = clock_now_ms() + ms; !load->error && clock_now_ms() < until;) {
        if (access(signal_path(step, signal, path), F_OK) == 0)
            return true;
        if (errno != ENOENT)
            syslog(LOG_WARNING, "qualify: cannot look for a folder: %m");
        clock_sleep_ms(SIGNAL_POLL_MS);
    }
    return false;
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
    /* Reading a signal takes a lock, and LIO breaks if a COMPARE AND WRITE meets the preempt. */
    for (unsigned ms = 0; good && !load.error && ms < QUIET_MS; ms += STEP_POLL_MS)
        clock_sleep_ms(STEP_POLL_MS);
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
    struct storage_op op = { .run_dir = step->folder, step->folder, -1, ignore_progress };
    json_auto_t *args = json_pack("{s:s, s:b}", "host", victim, "force", true), *result = NULL;
    bool fenced = !storage_host_fence(&op, args, &result) || step_error(step, "%s", op.op.why);
    storage_op_clear(&op);
    return fenced;
}

bool
step_fence(struct step *step)
{
    const char *victim = json_text(step->op.args, "victim");
    char file[LOAD_NAME_SIZE];
    struct load load;
    bool good = load_start(step, "survivor", &load) &&
                (await_signal(step, "writing", &load, STEP_WAIT_MS) ||
                 step_error(step, "%s has not begun to write", victim)) &&
                fence(step, victim) && load_read(step, load_name("victim", victim, file));
    good = has_survived(step, &load, good);
    clock_sleep_ms(LATE_MS);
    if (!good)
        (void)send_signal(step, "over");
    return good && deliver_signal(step, "over");
}
