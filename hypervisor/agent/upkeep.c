/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/agent/upkeep.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/table.h"
#include "base/text.h"

#include <time.h>

#define CALL_MS 5000
#define RETRY_MS 2000
#define TRIES 20

/* The agent reads it before each freeze (qga/vss-win32/requester.cpp in QEMU). */
#define VSS_KEY "HKLM\\SYSTEM\\CurrentControlSet\\Services\\QEMU Guest Agent VSS Provider"
#define VSS_BT_COPY "5"

static void run(void *arg);

static void
schedule(struct upkeep *upkeep, uint64_t ms)
{
    if (upkeep->calling || upkeep->timer || (!upkeep->clock_tries && !upkeep->vss_tries))
        return;
    if (qb_loop_timer_add(upkeep->loop, QB_LOOP_LOW, ms * NS_PER_MS, upkeep, run, &upkeep->timer))
        upkeep->timer = 0;
}

static json_t *
clock_arguments(void *arg)
{
    struct timespec now;
    (void)arg;
    clock_gettime(CLOCK_REALTIME, &now);
    return json_pack("{s:I}", "time", (json_int_t)now.tv_sec * 1000000000 + now.tv_nsec);
}

static void
on_clock(void *arg, const struct qga_outcome *outcome)
{
    struct upkeep *upkeep = arg;
    upkeep->calling = false;

    if (!outcome->error) {
        upkeep->clock_tries = 0;
    } else if (upkeep->clock_tries) {
        upkeep->clock_tries--;
        if (!upkeep->clock_tries)
            log_warn("guest %s: its clock may be behind after a pause: %s", upkeep->guest,
                     outcome->why);
    }

    schedule(upkeep, RETRY_MS);
}

/* For guest-exec, which starts reg.exe, and then for guest-exec-status, which asks for its end. */
static json_t *
vss_arguments(void *arg)
{
    const struct upkeep *upkeep = arg;
    if (upkeep->pid)
        return json_pack("{s:I}", "pid", upkeep->pid);
    return json_pack("{s:s, s:[sssssssss]}", "path", "reg.exe", "arg", "add", VSS_KEY, "/v",
                     "VssOption", "/t", "REG_DWORD", "/d", VSS_BT_COPY, "/f");
}

static void
on_vss(void *arg, const struct qga_outcome *outcome)
{
    struct upkeep *upkeep = arg;
    const json_t *code = json_object_get(outcome->result, "exitcode");
    upkeep->calling = false;
    if (!upkeep->vss_tries) { /* it was reset */
        schedule(upkeep, 0);
        return;
    }

    upkeep->vss_tries--;
    if (outcome->error) {
        text_copy(upkeep->vss_why, outcome->why);
        upkeep->pid = 0;
    } else if (!upkeep->pid) {
        upkeep->pid = json_number(outcome->result, "pid");
    } else if (json_flag(outcome->result, "exited")) {
        upkeep->vss_copies = json_is_integer(code) && json_integer_value(code) == 0;
        upkeep->vss_tries = 0;
        upkeep->pid = 0;
        text_copy(upkeep->vss_why, upkeep->vss_copies ? "" : "reg.exe has failed");
    }

    schedule(upkeep, RETRY_MS);
}

static void
run(void *arg)
{
    struct upkeep *upkeep = arg;
    upkeep->timer = 0;

    int error;
    if (upkeep->clock_tries) {
        error = qga_call_with(upkeep->qga, "guest-set-time", clock_arguments, CALL_MS, on_clock,
                              upkeep);
    } else {
        const char *command = upkeep->pid ? "guest-exec-status" : "guest-exec";
        error = qga_call_with(upkeep->qga, command, vss_arguments, CALL_MS, on_vss, upkeep);
    }

    upkeep->calling = !error;
    schedule(upkeep, RETRY_MS);
}

void
upkeep_set_clock(struct upkeep *upkeep)
{
    upkeep->clock_tries = TRIES;
    schedule(upkeep, 0);
}

void
upkeep_set_vss(struct upkeep *upkeep)
{
    upkeep->vss_tries = upkeep->vss_copies ? 0 : TRIES;
    schedule(upkeep, 0);
}

void
upkeep_reset(struct upkeep *upkeep)
{
    if (upkeep->timer)
        (void)qb_loop_timer_del(upkeep->loop, upkeep->timer);

    /* A command in progress still calls back. */
    *upkeep = (struct upkeep){
        .loop = upkeep->loop,
        .qga = upkeep->qga,
        .guest = upkeep->guest,
        .calling = upkeep->calling,
    };
}
