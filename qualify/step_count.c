/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Raises a counter in competition with the other hosts.  Without mutual exclusion it ends short. */
#include "qualify/step.h"

#include "base/clock.h"
#include "base/scope.h"
#include "vmfs/format/format.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>

#define CONTEST_MS 3000
#define INCREMENTS_MIN 3 /* after all hosts have arrived */
#define HOLD_MS 20

/* Both are stored inverted: a COMPARE AND WRITE that expects only zeros can crash LIO. */
struct counter {
    _Alignas(4096) uint64_t value;
    uint64_t arrived; /* a bit for each host */
};

/* Reads '*counter', and raises it unless 'bit' is 0.  -EAGAIN: another host was faster. */
typedef int raiser(void *arg, uint64_t bit, struct counter *counter);

static void
increment(struct counter *counter, uint64_t bit)
{
    counter->value--;
    counter->arrived &= ~bit;
}

static int
raise_by_caw(void *queue, uint64_t bit, struct counter *counter)
{
    struct counter before;
    int error = lun_read(queue, VMFS_SCRATCH_OFFSET, counter, sizeof *counter);
    if (error || !bit)
        return error;
    memcpy(&before, counter, sizeof before);
    increment(counter, bit);
    error = lun_caw(queue, VMFS_SCRATCH_OFFSET, &before, counter);
    return error == BOT_EMISCOMPARE || error == BOT_EATTENTION ? -EAGAIN : error;
}

static int
raise_by_flock(void *arg, uint64_t bit, struct counter *counter)
{
    int fd = *(int *)arg;
    memset(counter, 0xff, sizeof *counter);
    if (flock(fd, LOCK_EX) || pread(fd, counter, sizeof *counter, 0) < 0)
        return -errno;
    if (!bit)
        return 0;
    increment(counter, bit);
    clock_sleep_ms(HOLD_MS);
    if (pwrite(fd, counter, sizeof *counter, 0) < 0 || flock(fd, LOCK_UN))
        return -errno;
    clock_sleep_ms(HOLD_MS);
    return 0;
}

static bool
contend(struct step *step, raiser *raise_once, void *arg)
{
    uint64_t bit = op_has(&step->op, "only_read")
                       ? 0
                       : 1ULL << (json_number(step->op.args, "index") & 63);
    uint64_t began_ms = clock_now_ms(), complete_ms = 0, increments = 0, contested = 0;
    struct counter counter;
    do {
        int error = raise_once(arg, bit, &counter);
        if (error && error != -EAGAIN)
            return step_error(step, "cannot raise the counter: %s", bot_strerror(error));
        increments += !error;
        contested += !error && complete_ms;
        if (!complete_ms &&
            __builtin_popcountll(~counter.arrived) >= json_number(step->op.args, "count"))
            complete_ms = clock_now_ms();
        if (!complete_ms && clock_now_ms() - began_ms > STEP_WAIT_MS)
            return step_error(step, "not all hosts have reached the counter");
    } while (bit && (contested < INCREMENTS_MIN || clock_now_ms() - complete_ms < CONTEST_MS));
    step_number(step, "increments", increments);
    step_number(step, "counter", ~counter.value);
    return true;
}

bool
step_count_caw(struct step *step)
{
    return step_open_volume(step) && contend(step, raise_by_caw, step->queue);
}

bool
step_count_flock(struct step *step)
{
    CLEANUP_CLOSE int fd = step_open_file(step, "test.counter", O_RDWR | O_CREAT);
    return fd >= 0 && contend(step, raise_by_flock, &fd);
}
