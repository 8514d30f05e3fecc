/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "qualify/load.h"

#include "base/clock.h"
#include "base/json_member.h"
#include "base/scope.h"
#include "qualify/judge.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#define PLACES 64
#define STRIDE ((size_t)4096)
#define RING_BYTES (PLACES * STRIDE)
#define ADVANCE 4
#define STALL_MIN_MS 1000 /* a shorter delay is only load */

const char *
load_name(const struct step *step, const char *purpose, const char *host, char to[LOAD_NAME_SIZE])
{
    const char *prefix = json_flag(step->op.args, "again") ? "again" : "test";
    snprintf(to, LOAD_NAME_SIZE, "%s.%s.%.64s", prefix, purpose, host);
    return to;
}

static void
make_record(char *block, uint32_t writer, uint32_t number)
{
    struct record record = { .number = number, .run = writer };
    memcpy(record.magic, RECORD_MAGIC, sizeof record.magic);
    memset(block, (int)(number % 251), STRIDE);
    memcpy(block, &record, sizeof record);
}

/* Returns 0 or an errno. */
static int
write_record(struct load *load, uint32_t writer, uint32_t number)
{
    _Alignas(4096) char block[STRIDE], found[STRIDE];
    off_t offset = (off_t)(writer * RING_BYTES + number % PLACES * STRIDE);
    errno = EIO;
    if (number > PLACES) {
        make_record(block, writer, number - PLACES);
        if (pread(load->fd, found, STRIDE, offset) != STRIDE)
            return errno;
        if (memcmp(block, found, STRIDE) != 0)
            load->mismatch = true;
    }
    make_record(block, writer, number);
    return pwrite(load->fd, block, STRIDE, offset) != STRIDE || fdatasync(load->fd) ? errno : 0;
}

static void *
write_records(void *arg)
{
    struct load_writer *writer = arg;
    struct load *load = writer->load;
    while (!load->stopping) {
        uint64_t began_ms = clock_now_ms();
        int error = write_record(load, (uint32_t)(writer - load->writers),
                                 writer->acknowledged + 1);
        if (error) {
            load->error = error;
            break;
        }
        writer->acknowledged++;
        uint64_t took_ms = clock_now_ms() - began_ms;
        if (took_ms > writer->slowest_ms)
            writer->slowest_ms = took_ms;
    }
    return NULL;
}

static void *
watch_host(void *arg)
{
    struct load *load = arg;
    uint64_t last_ms = clock_now_ms();

    while (!load->has_ended) {
        clock_sleep_ms(STEP_POLL_MS);
        uint64_t gap_ms = clock_now_ms() - last_ms;
        last_ms += gap_ms;
        if (gap_ms >= STALL_MIN_MS)
            load->stalled_ms += gap_ms;
    }
    return NULL;
}

/* It counts polls, so that a stall of this host costs only one. */
bool
load_advances(struct load *load, uint64_t ms)
{
    uint64_t polls = ms / STEP_POLL_MS;
    unsigned goals[LOAD_WRITERS];
    for (unsigned i = 0; i < LOAD_WRITERS; i++)
        goals[i] = load->writers[i].acknowledged + ADVANCE;
    for (unsigned i = 0; i < LOAD_WRITERS; i++) {
        while (load->writers[i].acknowledged < goals[i]) {
            if (load->error || polls-- == 0)
                return false;
            clock_sleep_ms(STEP_POLL_MS);
        }
    }
    return true;
}

/* The load measures the array, so no write may wait for space that another host has locked. */
static bool
allocate(int fd)
{
    static _Alignas(4096) char zeros[LOAD_WRITERS * RING_BYTES];
    errno = ENOSPC;
    return pwrite(fd, zeros, sizeof zeros, 0) == sizeof zeros && !fsync(fd);
}

bool
load_start(struct step *step, const char *purpose, struct load *load)
{
    *load = (struct load){ .fd = -1 };
    load_name(step, purpose, step->host, load->file);
    load->fd = step_open_file(step, load->file, O_RDWR | O_CREAT | O_EXCL);
    if (load->fd < 0 || !allocate(load->fd))
        return step_error(step, "cannot create %s: %m", load->file);

    load->is_watched = pthread_create(&load->watcher, NULL, watch_host, load) == 0;
    if (!load->is_watched)
        return step_error(step, "cannot start a thread");

    for (; load->count < LOAD_WRITERS; load->count++) {
        struct load_writer *writer = &load->writers[load->count];
        writer->load = load;
        if (pthread_create(&writer->thread, NULL, write_records, writer))
            return step_error(step, "cannot start a thread");
    }
    return load_advances(load, STEP_WAIT_MS) ||
           step_error(step, "cannot write: %s", strerror(load->error ? load->error : ETIMEDOUT));
}

bool
load_stop(struct step *step, struct load *load)
{
    load->stopping = true;
    for (unsigned i = 0; i < load->count; i++)
        pthread_join(load->writers[i].thread, NULL);

    load->has_ended = true;
    if (load->is_watched)
        pthread_join(load->watcher, NULL);

    scope_close(&load->fd);
    return !load->mismatch || step_unsafe(step, "an acknowledged write is lost or damaged");
}

void
load_report(struct step *step, const struct load *load)
{
    json_t *acknowledged = json_array();
    uint64_t slowest_ms = 0;
    for (unsigned i = 0; i < LOAD_WRITERS; i++) {
        json_array_append_new(acknowledged, json_integer(load->writers[i].acknowledged));
        slowest_ms = MAX_OF(slowest_ms, load->writers[i].slowest_ms);
    }
    json_object_set_new(step->op.result, "acknowledged", acknowledged);
    step_number(step, "slowest_ms", slowest_ms);
    step_number(step, "stalled_ms", load->stalled_ms);
    step_note(step, "file", "%s", load->file);
}

bool
load_read(struct step *step, const char *file)
{
    static _Alignas(4096) char ring[RING_BYTES];
    json_auto_t *rings = json_array();
    CLEANUP_CLOSE int fd = step_open_file(step, file, O_RDONLY);
    for (unsigned i = 0; i < LOAD_WRITERS; i++) {
        memset(ring, 0, sizeof ring);
        if (fd < 0 || pread(fd, ring, sizeof ring, (off_t)(i * RING_BYTES)) < 0)
            return step_error(step, "cannot read %s: %m", file);
        json_array_append_new(rings, judge_ring(ring, PLACES, STRIDE));
    }
    return !json_object_set(step->op.result, "rings", rings);
}
