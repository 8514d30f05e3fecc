/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"
#include "tests/vmfs/ranges.h"

#include "base/scope.h"
#include "lun/iov.h"
#include "vmfs/format/bits.h"

#include <errno.h>
#include <stdlib.h>

struct undo {
    struct undo *next;
    uint64_t offset;
    size_t length;
    uint8_t data[];
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static const struct lun_ops *ram_ops;
static struct damage range;
static uint8_t rewritten[RANGES_LUN_BYTES / RANGES_SECTOR / 8];
static uint64_t noise[251][RANGES_SECTOR / 8];
static struct undo *undos;
static bool is_marked, is_off;
static unsigned writes_left;

bool
ranges_hit(uint64_t offset, uint64_t length)
{
    return offset < range.offset + range.length && range.offset < offset + length;
}

static int
read_sector(const uint8_t *image, uint64_t offset, uint8_t *to)
{
    uint32_t sector = (uint32_t)(offset / RANGES_SECTOR);
    if (!ranges_hit(offset, RANGES_SECTOR) || bits_get(rewritten, sector))
        memcpy(to, image + offset, RANGES_SECTOR);
    else if (range.fill == FILL_NOISE)
        memcpy(to, noise[sector % ARRAY_SIZE(noise)], RANGES_SECTOR);
    else if (range.fill == FILL_ZEROES)
        memset(to, 0, RANGES_SECTOR);
    else
        return BOT_EMEDIUM;
    return 0;
}

static int
read_damaged(const uint8_t *image, const struct lun_io *io)
{
    SCOPED_LOCK(&mutex);
    uint64_t offset = io->offset;
    for (int i = 0; i < io->iovcnt; i++) {
        for (size_t at = 0; at < io->iov[i].iov_len; at += RANGES_SECTOR, offset += RANGES_SECTOR)
            if (read_sector(image, offset, (uint8_t *)io->iov[i].iov_base + at))
                return BOT_EMEDIUM;
    }
    return (int)(offset - io->offset);
}

/* False: the power has failed. */
static bool
note_write(uint8_t *image, const struct lun_io *io, size_t length)
{
    SCOPED_LOCK(&mutex);
    if (is_off)
        return false;

    if (is_marked) {
        struct undo *undo = malloc(sizeof *undo + length);
        assert_non_null(undo);
        *undo = (struct undo){ undos, io->offset, length };
        memcpy(undo->data, image + io->offset, length);
        undos = undo;
    }

    if (writes_left && --writes_left == 0) {
        is_off = true;
        length = RANGES_SECTOR;
        memcpy(image + io->offset, io->iov[0].iov_base, length);
    }

    for (size_t at = 0; range.length && at < length; at += RANGES_SECTOR)
        bits_set(rewritten, (uint32_t)((io->offset + at) / RANGES_SECTOR), true);
    return !is_off;
}

static void
submit(struct lun_queue *queue, struct lun_io *io)
{
    uint8_t *image = ((struct ram_lun *)queue->lun)->image;
    size_t length = iov_size(io->iov, io->iovcnt);
    if (io->op == LUN_READ && ranges_hit(io->offset, length))
        io->done(io, read_damaged(image, io));
    else if (io->op == LUN_WRITE && !note_write(image, io, length))
        io->done(io, -EIO);
    else
        ram_ops->submit(queue, io);
}

struct ram_lun *
ranges_lun(uint64_t bytes)
{
    static struct lun_ops ops;
    struct ram_lun *ram = mount_lun(bytes, false);
    ram->direct = true;
    ram->lun.info.can_unmap = false; /* so the data of deleted files stays */

    ram_ops = ram->lun.ops;
    ops = *ram_ops;
    ops.submit = submit;
    ram->lun.ops = &ops;
    return ram;
}

void
ranges_damage(const struct damage *damage)
{
    uint64_t seed = damage->offset;
    SCOPED_LOCK(&mutex);
    range = *damage;
    for (size_t i = 0; i < ARRAY_SIZE(noise); i++)
        for (size_t n = 0; n < ARRAY_SIZE(noise[i]); n++)
            noise[i][n] = ram_random(&seed);
}

void
ranges_mark(void)
{
    is_marked = true;
}

void
ranges_undo(struct ram_lun *ram)
{
    is_marked = false;
    while (undos) {
        struct undo *undo = undos;
        memcpy(ram->image + undo->offset, undo->data, undo->length);
        undos = undo->next;
        free(undo);
    }
}

void
ranges_cut_power(unsigned writes)
{
    writes_left = writes;
    is_off = false;
}
