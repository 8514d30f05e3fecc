/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/overlay.h"

#include "base/scope.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <string.h>

#define BLOCK ((uint64_t)BACKUP_BLOCK_BYTES)
#define MAP_PAGE_BYTES 4096
#define MAP_PAGE_BLOCKS ((uint64_t)MAP_PAGE_BYTES * 8)

struct backup_overlay {
    struct backup_overlay_config config;
    uint64_t blocks;          /* of the disk */
    uint64_t pages;           /* of the map; 0: there is none */
    _Atomic uint8_t *bits;    /* by block: it is present */
    _Atomic uint64_t missing; /* the number of blocks that are not */

    pthread_mutex_t filling; /* held while absent blocks are written and their bits are set */
    atomic_bool *dirty;      /* by page of the map */

    pthread_mutex_t flushing; /* guards what follows */
    uint8_t *staged;          /* the map as it is to be stored */
    bool *unsaved;            /* its pages that differ from the file */
};

static uint64_t
blocks_in(uint64_t bytes)
{
    return (bytes + BLOCK - 1) / BLOCK;
}

uint64_t
backup_overlay_map_bytes(uint64_t size)
{
    return (blocks_in(size) / MAP_PAGE_BLOCKS + 1) * MAP_PAGE_BYTES;
}

static bool
is_present(const struct backup_overlay *overlay, uint64_t block)
{
    return overlay->config.map < 0 || atomic_load(&overlay->bits[block / 8]) >> block % 8 & 1;
}

/* Returns the first block in [block, end) whose state is not 'present', or 'end'. */
static uint64_t
end_of_run(const struct backup_overlay *overlay, uint64_t block, uint64_t end, bool present)
{
    while (block < end && is_present(overlay, block) == present)
        block++;
    return block;
}

/* Under 'filling'. */
static void
set_present(struct backup_overlay *overlay, uint64_t block, uint64_t end)
{
    for (; block < end; block++) {
        if (is_present(overlay, block))
            continue;
        /* Whoever sees the bit and flushes must find its page dirty. */
        atomic_store(&overlay->dirty[block / MAP_PAGE_BLOCKS], true);
        atomic_fetch_or(&overlay->bits[block / 8], (uint8_t)(1U << block % 8));
        overlay->missing--;
    }
}

/* --- files ------------------------------------------------------------------------------------ */

static int
read_all(int fd, uint8_t *to, uint64_t size, uint64_t offset)
{
    for (uint64_t done = 0; done < size;) {
        ssize_t got = TEMP_FAILURE_RETRY(pread(fd, to + done, size - done, (off_t)(offset + done)));
        if (got <= 0)
            return got ? -errno : -ENODATA;
        done += (uint64_t)got;
    }
    return 0;
}

/* 'from' NULL: zeros. */
static int
write_all(int fd, const uint8_t *from, uint64_t size, uint64_t offset)
{
    if (!from && size) {
        int mode = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
        return fallocate(fd, mode, (off_t)offset, (off_t)size) ? -errno : 0;
    }

    for (uint64_t done = 0; done < size;) {
        ssize_t written =
            TEMP_FAILURE_RETRY(pwrite(fd, from + done, size - done, (off_t)(offset + done)));
        if (written < 0)
            return -errno;
        done += (uint64_t)written;
    }
    return 0;
}

static int
load_map(struct backup_overlay *overlay)
{
    uint64_t size = overlay->pages * MAP_PAGE_BYTES;
    overlay->bits = calloc(size, sizeof *overlay->bits);
    overlay->staged = malloc(size);
    overlay->dirty = calloc(overlay->pages, sizeof *overlay->dirty);
    overlay->unsaved = calloc(overlay->pages, sizeof *overlay->unsaved);
    if (!overlay->bits || !overlay->staged || !overlay->dirty || !overlay->unsaved)
        return -ENOMEM;

    int error = read_all(overlay->config.map, overlay->staged, size, overlay->config.map_offset);
    if (error)
        return error;
    for (uint64_t i = 0; i < size; i++)
        atomic_init(&overlay->bits[i], overlay->staged[i]);

    uint64_t missing = 0;
    for (uint64_t block = 0; block < overlay->blocks; block++)
        missing += !is_present(overlay, block);
    overlay->missing = missing;
    return 0;
}

int
backup_overlay_open(const struct backup_overlay_config *config, struct backup_overlay **ret_overlay)
{
    struct backup_overlay *overlay = calloc(1, sizeof *overlay);
    if (!overlay)
        return -ENOMEM;

    overlay->config = *config;
    overlay->blocks = blocks_in(config->size);
    overlay->pages = config->map < 0 ? 0 : backup_overlay_map_bytes(config->size) / MAP_PAGE_BYTES;
    pthread_mutex_init(&overlay->filling, NULL);
    pthread_mutex_init(&overlay->flushing, NULL);

    int error = overlay->pages ? load_map(overlay) : 0;
    if (error) {
        backup_overlay_close(overlay);
        return error;
    }

    *ret_overlay = overlay;
    return 0;
}

void
backup_overlay_close(struct backup_overlay *overlay)
{
    if (!overlay)
        return;

    pthread_mutex_destroy(&overlay->filling);
    pthread_mutex_destroy(&overlay->flushing);
    free((void *)overlay->bits);
    free(overlay->dirty);
    free(overlay->staged);
    free(overlay->unsaved);
    free(overlay);
}

/* --- the backup's content --------------------------------------------------------------------- */

bool
backup_overlay_has(const struct backup_overlay *overlay, uint64_t offset)
{
    return offset >= overlay->config.size || is_present(overlay, offset / BLOCK);
}

bool
backup_overlay_is_complete(const struct backup_overlay *overlay)
{
    return overlay->missing == 0;
}

static bool
is_inside(const struct backup_overlay *overlay, uint64_t size, uint64_t offset)
{
    return offset <= overlay->config.size && size <= overlay->config.size - offset;
}

/* Zeros are written too: before a crash, the guest may have written there without a flush. */
int
backup_overlay_fill(struct backup_overlay *overlay, const void *data, uint64_t size,
                    uint64_t offset)
{
    if (offset % BLOCK || !is_inside(overlay, size, offset))
        return -EINVAL;

    uint64_t end = blocks_in(offset + size);
    SCOPED_LOCK(&overlay->filling);
    uint64_t block = end_of_run(overlay, offset / BLOCK, end, true);
    while (block < end) {
        /* This run of absent blocks gets data in [from, zeros), and zeros in [zeros, to). */
        uint64_t next = end_of_run(overlay, block, end, false);
        uint64_t from = block * BLOCK;
        uint64_t to = MIN_OF(next * BLOCK, overlay->config.size);
        uint64_t zeros = data ? MIN_OF(to, offset + size) : from;
        int error;

        if (data) {
            error = write_all(overlay->config.data, (const uint8_t *)data + (from - offset),
                              zeros - from, from);
            if (error)
                return error;
        }
        error = write_all(overlay->config.data, NULL, to - zeros, zeros);
        if (error)
            return error;

        set_present(overlay, block, next);
        block = end_of_run(overlay, next, end, true);
    }
    return 0;
}

static int
need_block(struct backup_overlay *overlay, uint64_t block)
{
    if (is_present(overlay, block))
        return 0;

    size_t size = MIN_OF(BLOCK, overlay->config.size - block * BLOCK);
    CLEANUP_FREE uint8_t *data = malloc(size);
    int error = -ENOMEM;
    if (data)
        error = overlay->config.fetch(overlay->config.arg, data, size, block * BLOCK);
    if (error)
        return is_present(overlay, block) ? 0 : error; /* Another thread may have stored it. */

    return backup_overlay_fill(overlay, backup_is_zero(data, size) ? NULL : data, size,
                               block * BLOCK);
}

/* --- the guest's I/O -------------------------------------------------------------------------- */

int
backup_overlay_read(struct backup_overlay *overlay, void *buffer, size_t size, uint64_t offset)
{
    if (!is_inside(overlay, size, offset))
        return -EINVAL;

    for (uint64_t block = offset / BLOCK; block < blocks_in(offset + size); block++) {
        int error = need_block(overlay, block);
        if (error)
            return error;
    }

    return read_all(overlay->config.data, buffer, size, offset);
}

int
backup_overlay_write(struct backup_overlay *overlay, const void *data, uint64_t size,
                     uint64_t offset)
{
    if (!size)
        return 0;
    if (!is_inside(overlay, size, offset))
        return -EINVAL;

    /* A block that is written only in part needs the rest of its content first. */
    uint64_t first = offset / BLOCK, end = blocks_in(offset + size);
    int error;
    if (offset % BLOCK) {
        error = need_block(overlay, first);
        if (error)
            return error;
    }
    if ((offset + size) % BLOCK && offset + size < overlay->config.size) {
        error = need_block(overlay, end - 1);
        if (error)
            return error;
    }

    if (end_of_run(overlay, first, end, true) == end)
        return write_all(overlay->config.data, data, size, offset);

    /* The lock keeps a concurrent fill from overwriting the guest's data. */
    SCOPED_LOCK(&overlay->filling);
    error = write_all(overlay->config.data, data, size, offset);
    if (!error)
        set_present(overlay, first, end);
    return error;
}

/* Returns whether any page is to be saved. */
static bool
stage_map(struct backup_overlay *overlay)
{
    bool any = false;
    for (uint64_t page = 0; page < overlay->pages; page++) {
        if (atomic_load(&overlay->dirty[page])) {
            SCOPED_LOCK(&overlay->filling);
            for (uint64_t i = page * MAP_PAGE_BYTES; i < (page + 1) * MAP_PAGE_BYTES; i++)
                overlay->staged[i] = atomic_load(&overlay->bits[i]);
            atomic_store(&overlay->dirty[page], false);
            overlay->unsaved[page] = true;
        }
        any |= overlay->unsaved[page];
    }
    return any;
}

int
backup_overlay_flush(struct backup_overlay *overlay)
{
    const struct backup_overlay_config *config = &overlay->config;
    SCOPED_LOCK(&overlay->flushing);

    /* The map is copied before the data is flushed, so it names only blocks that are durable. */
    bool saves = stage_map(overlay);
    if (fdatasync(config->data))
        return -errno;
    if (!saves)
        return 0;

    for (uint64_t page = 0; page < overlay->pages; page++) {
        if (!overlay->unsaved[page])
            continue;
        int error = write_all(config->map, overlay->staged + page * MAP_PAGE_BYTES, MAP_PAGE_BYTES,
                              config->map_offset + page * MAP_PAGE_BYTES);
        if (error)
            return error;
    }
    if (fdatasync(config->map))
        return -errno;

    memset(overlay->unsaved, 0, overlay->pages * sizeof *overlay->unsaved);
    return 0;
}
