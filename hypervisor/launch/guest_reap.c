/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/launch/guest_reap.h"

#include "base/clock.h"
#include "hypervisor/guest_priv.h"
#include "hypervisor/monitor/guest_logs.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>

#define POLL_MS 2
#define SWTPM_MS 1000 /* it may be writing its state, and exits by itself after QEMU */
#define LIMIT_MS 2000

static bool
runs(const struct process *process)
{
    struct pollfd ended = { .fd = process->pidfd, .events = POLLIN };
    return process->pidfd >= 0 && poll(&ended, 1, 0) != 1;
}

/* Returns whether the wait is over. */
static bool
step(struct guest *guest)
{
    uint64_t waited_ms = clock_now_ms() - guest->reaping.began_ms;
    (void)process_signal(&guest->process, SIGKILL);
    if (runs(&guest->tpm) && waited_ms < SWTPM_MS)
        return false;
    (void)process_signal(&guest->tpm, SIGKILL);

    int error = 0;
    if (guest->prepared && guest->grouped) {
        (void)!cgroup_kill(&guest->group);
        error = cgroup_remove(&guest->group);
        guest->grouped = error != 0;
    }

    bool all_ended = error != -EBUSY && !runs(&guest->process) && !runs(&guest->tpm);
    return all_ended || waited_ms >= LIMIT_MS;
}

static void
on_timer(void *data)
{
    struct guest *guest = data;
    struct reaping *reaping = &guest->reaping;
    reaping->timer = 0;
    if (step(guest)) {
        reaping->done(guest);
        return;
    }

    int error = qb_loop_timer_add(guest->host->loop, QB_LOOP_MED, POLL_MS * NS_PER_MS, guest,
                                  on_timer, &reaping->timer);
    if (error)
        reaping->done(guest);
}

void
guest_reap_cancel(struct guest *guest)
{
    if (guest->reaping.watched)
        (void)qb_loop_poll_del(guest->host->loop, guest->process.pidfd);
    if (guest->reaping.timer)
        (void)qb_loop_timer_del(guest->host->loop, guest->reaping.timer);
    guest_logs_cancel(&guest->reaping.look);
    guest->reaping = (struct reaping){ 0 };
}

void
guest_reap(struct guest *guest, guest_reaped *done)
{
    guest_reap_cancel(guest);
    guest->reaping = (struct reaping){ .done = done, .began_ms = clock_now_ms() };
    on_timer(guest);
}

static int32_t
on_exit_of_qemu(int32_t fd, int32_t revents, void *data)
{
    struct guest *guest = data;
    (void)fd, (void)revents;
    if (!runs(&guest->process))
        guest_reap(guest, guest->reaping.done);
    return 0;
}

int
guest_reap_on_exit(struct guest *guest, guest_reaped *done)
{
    int error = qb_loop_poll_add(guest->host->loop, QB_LOOP_MED, guest->process.pidfd, POLLIN,
                                 guest, on_exit_of_qemu);
    guest_logs_cancel(&guest->reaping.look);
    guest->reaping = (struct reaping){ .done = done, .watched = !error };
    return error;
}

void
guest_reap_now(struct guest *guest)
{
    guest_reap_cancel(guest);
    guest->reaping.began_ms = clock_now_ms();
    while (!step(guest))
        clock_sleep_ms(POLL_MS);
}
