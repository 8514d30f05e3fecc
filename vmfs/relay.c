/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/relay.h"

#include "base/log.h"
#include "base/scope.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAGIC "VMrelay"
#define MIB   (1024ull * 1024)
#define HUGE_BYTES (2 * MIB)

#ifndef MADV_COLLAPSE
#define MADV_COLLAPSE 25        /* Linux 6.1 */
#endif

static const uint64_t sizes[RELAY_PARTS] = {
    [RELAY_HEAD] = 1 * MIB,
    [RELAY_GUESTS] = 1 * MIB,
    [RELAY_JOURNAL] = 9 * MIB,
    [RELAY_NODES] = 512 * MIB,
    [RELAY_FLOCKS] = 64 * MIB,
    [RELAY_REQUESTS] = 4608 * MIB,
};

struct relay {
    int fd;
    uint8_t *base;
    uint64_t bytes;
};

static uint64_t
offset_of(enum relay_part part)
{
    uint64_t offset = 0;
    for (unsigned i = 0; i < part; i++)
        offset += sizes[i];
    return offset;
}

/* At an address that huge pages can have; MAP_FAILED with errno. */
static void *
map_aligned(int fd, uint64_t bytes)
{
    uint8_t *room = mmap(NULL, bytes + HUGE_BYTES, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (room == MAP_FAILED)
        return room;
    size_t skip = ROUND_UP((uintptr_t)room, HUGE_BYTES) - (uintptr_t)room;
    if (mmap(room + skip, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_NORESERVE | MAP_FIXED, fd, 0) == MAP_FAILED) {
        int saved = errno;
        munmap(room, bytes + HUGE_BYTES);
        errno = saved;
        return MAP_FAILED;
    }
    if (skip)
        munmap(room, skip);
    munmap(room + skip + bytes, HUGE_BYTES - skip);
    return room + skip;
}

/* 'fd' becomes the relay's, also if this fails. */
static int
map(int fd, struct relay **ret_relay)
{
    struct relay *relay = calloc(1, sizeof *relay);
    if (!relay) {
        close(fd);
        return -ENOMEM;
    }
    relay->fd = fd;
    relay->bytes = offset_of(RELAY_PARTS);
    relay->base = map_aligned(fd, relay->bytes);
    if (relay->base == MAP_FAILED) {
        int err = -errno;
        relay->base = NULL;
        relay_close(relay);
        return err;
    }
    if (madvise(relay->base, relay->bytes, MADV_DONTDUMP))
        log_info("a core dump would have guests' data in it: %s", strerror(errno));
    *ret_relay = relay;
    return 0;
}

int
relay_create(struct relay **ret_relay)
{
    int fd = memfd_create("botella-relay", MFD_CLOEXEC);
    if (fd < 0)
        return -errno;
    if (ftruncate(fd, (off_t)offset_of(RELAY_PARTS))) {
        int err = -errno;
        close(fd);
        return err;
    }
    int err = map(fd, ret_relay);
    if (err)
        return err;
    struct relay_head *head = relay_head(*ret_relay);
    memcpy(head->magic, MAGIC, sizeof head->magic);
    head->version = RELAY_VERSION;
    return 0;
}

int
relay_open(int fd, struct relay **ret_relay)
{
    struct relay_head head;
    struct stat st;
    int err = fstat(fd, &st) ? -errno : 0;
    if (!err && (pread(fd, &head, sizeof head, 0) != sizeof head || memcmp(head.magic, MAGIC, sizeof head.magic)))
        err = BOT_EMAGIC;
    if (!err && (head.version != RELAY_VERSION || (uint64_t)st.st_size != offset_of(RELAY_PARTS)))
        err = BOT_EVERSION;
    if (!err)
        return map(fd, ret_relay);
    close(fd);
    return err;
}

void
relay_close(struct relay *relay)
{
    if (!relay)
        return;
    if (relay->base)
        munmap(relay->base, relay->bytes);
    close(relay->fd);
    free(relay);
}

int
relay_fd(const struct relay *relay)
{
    return relay->fd;
}

struct relay_head *
relay_head(struct relay *relay)
{
    return relay_part(relay, RELAY_HEAD, NULL);
}

void *
relay_part(struct relay *relay, enum relay_part part, uint64_t *ret_size)
{
    if (ret_size)
        *ret_size = sizes[part];
    return relay->base + offset_of(part);
}

void
relay_drop(struct relay *relay, void *from, uint64_t bytes)
{
    off_t offset = (uint8_t *)from - relay->base;
    if (fallocate(relay->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, (off_t)bytes))     /* madvise() does not if it is locked */
        log_debug("memory cannot be released: %s", strerror(errno));
}

void
relay_collapse(struct relay *relay, void *from, uint64_t bytes)
{
    uint64_t offset = (uint64_t)((uint8_t *)from - relay->base), begin = ROUND_DOWN(offset, HUGE_BYTES);
    (void)madvise(relay->base + begin, ROUND_UP(offset + bytes, HUGE_BYTES) - begin, MADV_COLLAPSE);
}
