/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/sums.h"

#include "base/clock.h"
#include "base/crc32c.h"
#include "base/scope.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MAGIC "BSM1"
#define SECTOR_BYTES 512U

/* Little-endian.  The sums of the page's first 'count' blocks follow.  One with a 'count' of 0 is
 * the last, and has the snapshot's time as its 'identity'. */
struct header {
    char magic[4];
    uint32_t checksum; /* of the header with 0 here, and of the sums */
    uint64_t identity;
    uint32_t page, count;
    char file[NAME_MAX + 1];
};
static_assert(sizeof(struct header) == 280);

struct place {
    struct sums_key key; /* first, so that a key can be compared with a place */
    off_t offset;
};

struct sums {
    char path[PATH_MAX];
    struct place *places; /* sorted */
    size_t count;
    int64_t time_ms;
};

uint32_t
sums_of(const void *data, size_t size)
{
    static const uint8_t zeros[4096];
    assert(size <= SUMS_BLOCK_BYTES);

    uint32_t sum = size ? crc32c(data, size) : 0;
    while (size < SUMS_BLOCK_BYTES) {
        size_t padding = MIN_OF(SUMS_BLOCK_BYTES - size, sizeof zeros);
        sum = crc32c_add(sum, zeros, padding);
        size += padding;
    }
    return MAX_OF(sum, SUMS_DOUBTED + 1);
}

/* 'stored' are the sums in the byte order of the file. */
static uint32_t
checksum_of(struct header header, const struct sums_page *stored)
{
    header.checksum = 0;
    return crc32c_add(crc32c(&header, sizeof header), stored->blocks,
                      le32toh(header.count) * sizeof *stored->blocks);
}

void
sums_append(FILE *stream, const struct sums_key *key, const struct sums_page *page)
{
    uint32_t count = SUMS_PAGE_BLOCKS;
    while (count && page->blocks[count - 1] == SUMS_UNKNOWN)
        count--;
    if (!count)
        return;

    struct sums_page stored;
    for (uint32_t i = 0; i < count; i++)
        stored.blocks[i] = htole32(page->blocks[i]);

    struct header header = {
        .identity = htole64(key->identity),
        .page = htole32(key->page),
        .count = htole32(count),
    };
    memcpy(header.magic, MAGIC, sizeof header.magic);
    snprintf(header.file, sizeof header.file, "%s", key->file);
    header.checksum = htole32(checksum_of(header, &stored));

    if (fwrite(&header, sizeof header, 1, stream) == 1)
        (void)fwrite(stored.blocks, sizeof *stored.blocks, count, stream);
}

void
sums_finish(FILE *stream, int64_t time_ms)
{
    struct header header = { .identity = htole64((uint64_t)time_ms) };
    memcpy(header.magic, MAGIC, sizeof header.magic);
    (void)fwrite(&header, sizeof header, 1, stream);
}

static int
compare_keys(const void *left, const void *right)
{
    const struct sums_key *a = left, *b = right;
    int order = strcmp(a->file, b->file);
    if (order)
        return order;
    if (a->identity != b->identity)
        return a->identity < b->identity ? -1 : 1;
    return (a->page > b->page) - (a->page < b->page);
}

static int
error_of_call(void)
{
    return errno == ESTALE ? -ENOENT : -errno;
}

/* Returns 0, BOT_ECORRUPT if the file ends first, or another error. */
static int
read_exactly(int fd, void *to, size_t size, off_t offset)
{
    ssize_t got = pread(fd, to, size, offset);
    if (got < 0)
        return error_of_call();
    return (size_t)got == size ? 0 : BOT_ECORRUPT;
}

/* Returns BOT_ECORRUPT unless a plausible header is at 'offset'. */
static int
read_header(int fd, off_t offset, struct header *ret_header)
{
    int error = read_exactly(fd, ret_header, sizeof *ret_header, offset);
    if (error)
        return error;

    bool is_plausible = memcmp(ret_header->magic, MAGIC, sizeof ret_header->magic) == 0 &&
                        le32toh(ret_header->count) <= SUMS_PAGE_BLOCKS &&
                        ret_header->file[NAME_MAX] == '\0';
    return is_plausible ? 0 : BOT_ECORRUPT;
}

static struct sums_key
key_of(const struct header *header)
{
    struct sums_key key = { .identity = le64toh(header->identity), .page = le32toh(header->page) };
    memcpy(key.file, header->file, sizeof key.file);
    return key;
}

/* The list ends where the file is torn or damaged. */
static int
list_pages(struct sums *sums, int fd)
{
    size_t capacity = 0;

    for (off_t offset = 0;;) {
        struct header header;
        int error = read_header(fd, offset, &header);
        if (error)
            return error == BOT_ECORRUPT ? 0 : error;
        if (!header.count) {
            sums->time_ms = (int64_t)le64toh(header.identity);
            return 0;
        }

        if (sums->count == capacity) {
            capacity = 2 * capacity + 16;
            struct place *places = reallocarray(sums->places, capacity, sizeof *places);
            if (!places)
                return -ENOMEM;
            sums->places = places;
        }

        sums->places[sums->count++] = (struct place){ key_of(&header), offset };
        offset += (off_t)(sizeof header + le32toh(header.count) * sizeof(uint32_t));
    }
}

static int
open_file(const char *path)
{
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    return fd < 0 ? error_of_call() : fd;
}

int
sums_open(const char *path, struct sums **ret_sums)
{
    *ret_sums = NULL;
    CLEANUP_CLOSE int fd = open_file(path);
    if (fd < 0)
        return fd;

    struct sums *sums = calloc(1, sizeof *sums);
    int error = sums ? list_pages(sums, fd) : -ENOMEM;
    if (error) {
        sums_close(sums);
        return error;
    }

    snprintf(sums->path, sizeof sums->path, "%s", path);
    if (sums->count)
        qsort(sums->places, sums->count, sizeof *sums->places, compare_keys);
    *ret_sums = sums;
    return 0;
}

void
sums_close(struct sums *sums)
{
    if (sums)
        free(sums->places);
    free(sums);
}

int64_t
sums_time_ms(const struct sums *sums)
{
    return sums ? sums->time_ms : 0;
}

/* Leaves the sums in the byte order of the file.  BOT_ECORRUPT: the page is damaged. */
static int
read_page(const struct sums *sums, const struct place *place, struct sums_page *ret_stored)
{
    CLEANUP_CLOSE int fd = open_file(sums->path);
    struct header header;
    int error = fd < 0 ? fd : read_header(fd, place->offset, &header);
    if (error)
        return error;

    const struct sums_key found = key_of(&header);
    if (compare_keys(&found, &place->key) != 0)
        return BOT_ECORRUPT;

    size_t size = le32toh(header.count) * sizeof *ret_stored->blocks;
    error = read_exactly(fd, ret_stored->blocks, size, place->offset + (off_t)sizeof header);
    if (error)
        return error;
    return checksum_of(header, ret_stored) == le32toh(header.checksum) ? 0 : BOT_ECORRUPT;
}

int
sums_read(const struct sums *sums, const struct sums_key *key, struct sums_page *ret_page)
{
    const struct place *place = NULL;
    if (sums && sums->count)
        place = bsearch(key, sums->places, sums->count, sizeof *place, compare_keys);

    memset(ret_page, 0, sizeof *ret_page);
    if (!place)
        return 0;

    int error = read_page(sums, place, ret_page);
    if (error) {
        memset(ret_page, 0, sizeof *ret_page);
        return error == BOT_ECORRUPT ? 0 : error;
    }

    for (unsigned i = 0; i < SUMS_PAGE_BLOCKS; i++)
        ret_page->blocks[i] = le32toh(ret_page->blocks[i]);
    return 0;
}

bool
sums_share_sector(const uint8_t *one, const uint8_t *other, size_t size)
{
    for (size_t at = 0; at < size; at += SECTOR_BYTES)
        if (memcmp(one + at, other + at, MIN_OF(size - at, (size_t)SECTOR_BYTES)) == 0)
            return true;
    return false;
}

unsigned
sums_pace_ms(uint64_t *due_ns, uint64_t now_ns, size_t size, uint64_t bytes_per_s)
{
    uint64_t wait_ns = *due_ns - MIN_OF(*due_ns, now_ns);
    *due_ns = now_ns + wait_ns + size * NS_PER_S / bytes_per_s;
    return (unsigned)(wait_ns / NS_PER_MS);
}
