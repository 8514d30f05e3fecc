/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/files/guest_check.h"

#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/files/guest_repairs.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define BLOCK SUMS_BLOCK_BYTES
#define RENEWALS_MAX 16 /* snapshots that vanish while one block is checked */
#define NO_PAGE UINT32_MAX

struct guest_check {
    const struct guest_file *file;
    const char *owner;     /* the folder that has the checksums */
    char origin[PATH_MAX]; /* of a linked clone */
    int64_t since_ms;
    struct byte_span known;  /* of the findings in the file, for want of checksums */
    uint64_t repairs_seen;   /* a position in the volume's log */
    struct guest_sums found; /* its 'sums' are NULL if there are none */
    uint32_t page_number;
    struct sums_page page;
    uint8_t block[BLOCK];
};

/* A part of one block. */
struct piece {
    const uint8_t *data;
    uint64_t offset;
    size_t size;
};

static int
search(struct guest_check *check)
{
    sums_close(check->found.sums);
    check->page_number = NO_PAGE;
    check->owner = check->file->home;

    int error = guest_sums_newest(check->file, &(struct guest_sums_choice){ 0 }, &check->found);
    if (error == -ENOENT && !check->since_ms) {
        error = guest_sums_of_origin(check->file, check->origin, &check->found);
        if (!error)
            check->owner = check->origin;
    }

    if (!error && sums_time_ms(check->found.sums) < check->since_ms) {
        sums_close(check->found.sums);
        check->found.sums = NULL;
    }
    return error == -ENOENT ? 0 : error;
}

int
guest_check_open(const struct guest_file *file, int64_t since_ms, struct guest_check **ret_check)
{
    struct guest_check *check = *ret_check = calloc(1, sizeof *check);
    if (!check)
        return -ENOMEM;
    check->file = file;
    check->since_ms = since_ms;

    int error = search(check);
    if (error)
        return error;

    if (check->found.sums)
        return guest_repairs_end(file->folder, &check->repairs_seen);
    return since_ms ? 0 : guest_changed_in(file->home, file->name, &check->known);
}

static int
find_sum(struct guest_check *check, uint64_t offset, uint32_t *ret_sum)
{
    struct sums_key key = { .identity = check->found.identity,
                            .page = (uint32_t)(offset / SUMS_PAGE_BYTES) };
    if (key.page != check->page_number) {
        text_copy(key.file, check->file->name);
        int error = sums_read(check->found.sums, &key, &check->page);
        if (error)
            return error;
        check->page_number = key.page;
    }

    *ret_sum = check->page.blocks[offset % SUMS_PAGE_BYTES / BLOCK];
    return 0;
}

static int
read_block(struct guest_check *check, uint64_t offset)
{
    CLEANUP_CLOSE int fd = guest_sums_open_file(&check->found, O_RDONLY);
    if (fd < 0)
        return fd;

    memset(check->block, 0, BLOCK);
    if (pread(fd, check->block, BLOCK, (off_t)offset) < 0)
        return errno == ESTALE ? -ENOENT : -errno;
    return 0;
}

/* -ENOENT: the snapshot has gone. */
static int
check_once(struct guest_check *check, struct piece piece)
{
    const struct byte_span block = span_at(ROUND_DOWN(piece.offset, (uint64_t)BLOCK), BLOCK);
    uint32_t sum;
    int error = find_sum(check, block.begin, &sum);
    if (error || sum == SUMS_UNKNOWN || span_overlaps(check->found.accepted, block))
        return error;
    if (piece.offset == block.begin && sums_of(piece.data, piece.size) == sum)
        return 0;

    error = read_block(check, block.begin);
    if (error || sums_of(check->block, BLOCK) == sum)
        return error;
    if (!sums_share_sector(check->block + (piece.offset - block.begin), piece.data, piece.size))
        return 0;

    error = guest_changed_note(check->owner, check->file->name, block);
    return error ? error : BOT_ECORRUPT;
}

static int
check_piece(struct guest_check *check, struct piece piece)
{
    if (span_overlaps(check->known, span_at(piece.offset, piece.size)))
        return BOT_ECORRUPT;

    int error = 0;
    for (unsigned renewals = 0; !error && check->found.sums; renewals++) {
        error = check_once(check, piece);
        if (error != -ENOENT || renewals == RENEWALS_MAX)
            break;
        error = search(check);
    }
    return error;
}

int
guest_check_data(struct guest_check *check, const void *data, size_t size, uint64_t offset,
                 uint64_t *ret_offset)
{
    for (size_t at = 0; at < size;) {
        struct piece piece = { (const uint8_t *)data + at, offset + at, size - at };
        piece.size = MIN_OF(piece.size, (size_t)(BLOCK - piece.offset % BLOCK));
        *ret_offset = ROUND_DOWN(piece.offset, (uint64_t)BLOCK);

        int error = check_piece(check, piece);
        if (error)
            return error;
        at += piece.size;
    }

    if (!check->found.sums)
        return 0;
    return guest_repairs_missed(check->file->folder, &check->repairs_seen, offset, size);
}

bool
guest_check_can_fail(const struct guest_check *check)
{
    return check->found.sums || !span_is_empty(check->known);
}

const char *
guest_check_culprit(const struct guest_check *check)
{
    return strrchr(check->owner, '/') + 1;
}

void
guest_check_close(struct guest_check *check)
{
    if (check)
        sums_close(check->found.sums);
    free(check);
}
