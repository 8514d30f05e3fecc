/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/volume/request_poll.h"

#include "base/clock.h"
#include "lock/slot.h"
#include "vmfs/volume/volume.h"

#include <errno.h>
#include <string.h>

/* The intervals are per SLOTS_PER_STEP slots that are read, which bounds the bytes per second. */
#define IDLE_MS 20u
#define BUSY_MS 3u
#define SLOTS_PER_STEP 4u
#define BUSY_FOR_MS 500u /* after a request in either direction */
#define ALONE_MS 100u    /* no other host: nothing is read */
#define ERROR_MS 10000u

struct request_poll {
    struct vmfs_volume *vol;
    pthread_t thread;
    uint8_t *blocks;
    pthread_mutex_t mutex; /* over the rest; only the thread changes 'seen' */
    pthread_cond_t changed;
    bool quit;
    uint64_t busy_until_ms;
    struct slot_beat seen[LOCK_SLOTS_MAX];
};

static bool
is_new(const struct slot_beat *before, const struct slot_beat *now, uint32_t id)
{
    if (before->generation != now->generation || before->incarnation != now->incarnation)
        return true;
    for (unsigned i = 0; i < before->request_count; i++)
        if (before->requests[i].id == id)
            return false;
    return true;
}

static void
pass_on(struct request_poll *poll, const struct slot_beat *before, const struct slot_beat *now)
{
    for (unsigned i = 0; i < now->request_count; i++) {
        const struct slot_request *request = &now->requests[i];
        if (request->target != lockspace_self(poll->vol->ls).slot ||
            !is_new(before, now, request->id))
            continue;
        vmfs_hinted(poll->vol, request->address, request->mode, now->slot);
        request_poll_expect(poll);
    }
}

static struct slot_beat
exchange_seen(struct request_poll *poll, unsigned slot, const struct slot_beat *beat)
{
    SCOPED_LOCK(&poll->mutex);
    struct slot_beat before = poll->seen[slot];
    poll->seen[slot] = *beat;
    return before;
}

/* Leaves the slot to the heartbeat thread, and repeats what that may have skipped as seen. */
static void
forget(struct request_poll *poll, unsigned slot)
{
    const struct slot_beat none = { .request_count = 0 };
    if (!poll->seen[slot].request_count)
        return;

    struct slot_beat before = exchange_seen(poll, slot, &none);
    pass_on(poll, &none, &before);
}

static bool
is_peer(const struct lock_slot_info *info)
{
    return info->state == LOCK_SLOT_ACTIVE && !info->mine;
}

/* Whether the BEAT that was read for 'slot' is intact, and of the generation that we know. */
static bool
decode_beat(const struct request_poll *poll, unsigned slot, const struct lock_slot_info *info,
            struct slot_beat *ret_beat)
{
    const uint8_t *block = poll->blocks + (size_t)slot * VMFS_BLOCK_BYTES;
    if (slot_beat_decode(block, (uint16_t)slot, poll->vol->super.volume_key, ret_beat))
        return false;
    return ret_beat->generation == info->generation;
}

/* Returns how many slots it has read, or a negative error. */
static int
read_requests(struct request_poll *poll)
{
    struct vmfs_volume *vol = poll->vol;
    struct lock_slot_info slots[LOCK_SLOTS_MAX];
    int count = lockspace_slots(vol->ls, slots, LOCK_SLOTS_MAX);

    /* One read covers the slots from the first peer to the last. */
    int first = 0, end = count;
    while (first < end && !is_peer(&slots[first]))
        first++;
    while (first < end && !is_peer(&slots[end - 1]))
        end--;

    size_t offset = (size_t)first * VMFS_BLOCK_BYTES;
    int err = vmfs_check(vol);
    if (!err && first < end)
        err = lun_read(vol->queue, VMFS_BEAT_OFFSET + offset, poll->blocks + offset,
                       (size_t)(end - first) * VMFS_BLOCK_BYTES);

    for (unsigned slot = 0; (int)slot < count; slot++) {
        struct slot_beat beat;
        if (err || !is_peer(&slots[slot]) || !decode_beat(poll, slot, &slots[slot], &beat)) {
            forget(poll, slot);
            continue;
        }
        struct slot_beat before = exchange_seen(poll, slot, &beat);
        pass_on(poll, &before, &beat);
    }
    return err ? err : end - first;
}

static unsigned
interval_ms(int slots_read, bool busy)
{
    if (slots_read < 0)
        return ERROR_MS;
    if (slots_read == 0)
        return ALONE_MS;

    unsigned steps = ((unsigned)slots_read + SLOTS_PER_STEP - 1) / SLOTS_PER_STEP;
    return steps * (busy ? BUSY_MS : IDLE_MS);
}

/* Sleeps until the next poll.  Returns false if the thread is to end. */
static bool
wait_for_next(struct request_poll *poll, int slots_read)
{
    uint64_t began_ms = clock_now_ms();

    SCOPED_LOCK(&poll->mutex);
    while (!poll->quit) {
        uint64_t now_ms = clock_now_ms();
        uint64_t next_ms = began_ms + interval_ms(slots_read, now_ms < poll->busy_until_ms);
        if (now_ms >= next_ms)
            return true;
        struct timespec until = clock_monotonic_after_ms(next_ms - now_ms);
        pthread_cond_clockwait(&poll->changed, &poll->mutex, CLOCK_MONOTONIC, &until);
    }
    return false;
}

static void *
run(void *arg)
{
    struct request_poll *poll = arg;
    int slots_read;

    do
        slots_read = read_requests(poll);
    while (wait_for_next(poll, slots_read));
    return NULL;
}

int
request_poll_start(struct vmfs_volume *vol)
{
    if (vol->read_only)
        return 0;

    struct request_poll *poll = calloc(1, sizeof *poll);
    if (!poll)
        return -ENOMEM;

    poll->vol = vol;
    poll->blocks = aligned_alloc(VMFS_BLOCK_BYTES, (size_t)LOCK_SLOTS_MAX * VMFS_BLOCK_BYTES);
    pthread_mutex_init(&poll->mutex, NULL);
    pthread_cond_init(&poll->changed, NULL);

    int err = poll->blocks ? -pthread_create(&poll->thread, NULL, run, poll) : -ENOMEM;
    if (err) {
        request_poll_free(poll);
        return err;
    }

    vmfs_mounted_of(vol)->request_poll = poll;
    return 0;
}

void
request_poll_stop(struct request_poll *poll)
{
    if (!poll)
        return;

    pthread_mutex_lock(&poll->mutex);
    poll->quit = true;
    pthread_cond_signal(&poll->changed);
    pthread_mutex_unlock(&poll->mutex);
    pthread_join(poll->thread, NULL);
}

void
request_poll_free(struct request_poll *poll)
{
    if (!poll)
        return;

    pthread_cond_destroy(&poll->changed);
    pthread_mutex_destroy(&poll->mutex);
    free(poll->blocks);
    free(poll);
}

void
request_poll_expect(struct request_poll *poll)
{
    if (!poll)
        return;

    SCOPED_LOCK(&poll->mutex);
    poll->busy_until_ms = clock_now_ms() + BUSY_FOR_MS;
    pthread_cond_signal(&poll->changed);
}

bool
request_poll_has_seen(struct request_poll *poll, uint64_t address, unsigned by_slot)
{
    if (!poll)
        return false;

    SCOPED_LOCK(&poll->mutex);
    const struct slot_beat *beat = &poll->seen[by_slot];
    for (unsigned i = 0; i < beat->request_count; i++)
        if (beat->requests[i].address == address &&
            beat->requests[i].target == lockspace_self(poll->vol->ls).slot)
            return true;
    return false;
}
