/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/volume/visit.h"

#include "base/crc32c.h"
#include "base/file.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/wire.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#define MAGIC 0x69567442U /* "BtVi" */
#define CRC_AT (VISIT_BYTES - 4)

uint64_t
visit_identity(const struct vmfs_super *super)
{
    uint64_t volume = crc32c(vmfs_super_made_as(super), 16);
    return volume << 32 | crc32c(super->lun_id, super->lun_id_length);
}

bool
visit_finds_revert(const struct visit_memory *memory, const struct vmfs_logbooks *books)
{
    if (books->era > memory->era)
        return false;
    if (memory->is_reverted)
        return true;
    if (!memory->count || memory->slot >= books->count)
        return false;

    /* Without a visit, the LUN is from before this host's first mount, or is damaged. */
    uint64_t count = vmfs_logbooks_visits(books, memory->slot, memory->host);
    return count ? count < memory->count : !books->has_gap;
}

void
visit_encode(const struct visit_memory *memory, uint8_t ret_bytes[VISIT_BYTES])
{
    struct wire out = wire_writer(ret_bytes, VISIT_BYTES);

    wire_put32(&out, MAGIC);
    wire_put16(&out, memory->slot);
    wire_put16(&out, memory->is_reverted);
    wire_put_bytes(&out, memory->host, sizeof memory->host);
    wire_put64(&out, memory->identity);
    wire_put64(&out, memory->count);
    wire_put64(&out, memory->era);
    wire_put_zero(&out, CRC_AT - wire_offset(&out));
    wire_put32(&out, crc32c(ret_bytes, CRC_AT));
    assert(!wire_error(&out));
}

int
visit_decode(const uint8_t *bytes, size_t size, struct visit_memory *ret_memory)
{
    struct wire in = wire_reader(bytes, size);
    if (size != VISIT_BYTES || wire_get32(&in) != MAGIC)
        return BOT_EMAGIC;

    struct visit_memory memory = { .slot = wire_get16(&in) };
    memory.is_reverted = wire_get16(&in) != 0;
    wire_get_bytes(&in, memory.host, sizeof memory.host);
    memory.identity = wire_get64(&in);
    memory.count = wire_get64(&in);
    memory.era = wire_get64(&in);

    wire_seek(&in, CRC_AT);
    if (wire_get32(&in) != crc32c(bytes, CRC_AT))
        return BOT_ECHECKSUM;
    if (memory.count > INT64_MAX || memory.era > INT64_MAX)
        return BOT_ECORRUPT;

    *ret_memory = memory;
    return 0;
}

struct visit_memory
visit_load(const char *path, uint64_t identity, const uint8_t host[16])
{
    struct visit_memory empty = { .identity = identity };
    memcpy(empty.host, host, sizeof empty.host);

    CLEANUP_FREE char *bytes = NULL;
    struct visit_memory memory;
    size_t size;
    int error = file_read(path, VISIT_BYTES, &bytes, &size);
    if (!error)
        error = visit_decode((const uint8_t *)bytes, size, &memory);
    if (error && error != -ENOENT)
        log_warn("%s cannot be read (%s), so this host would not notice a revert of the LUN since "
                 "its last mount",
                 path, bot_strerror(error));
    if (error)
        return empty;

    bool is_ours = memory.identity == empty.identity && !memcmp(memory.host, host, 16);
    return is_ours ? memory : empty;
}

/* It is rewritten in place, within one sector: a rename every few seconds would wear the disk. */
int
visit_store(const char *path, const struct visit_memory *memory)
{
    uint8_t bytes[VISIT_BYTES];
    visit_encode(memory, bytes);

    struct stat st;
    CLEANUP_CLOSE int fd = open(path, O_WRONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &st) || st.st_size != VISIT_BYTES)
        return file_replace(path, bytes, sizeof bytes, 0600);

    ssize_t written = pwrite(fd, bytes, sizeof bytes, 0);
    if (written != VISIT_BYTES)
        return written < 0 ? -errno : -EIO;
    return fdatasync(fd) ? -errno : 0;
}

void
visit_note_revert(const char *path, uint64_t identity, const uint8_t host[16])
{
    struct visit_memory memory = visit_load(path, identity, host);
    memory.is_reverted = true;

    int error = visit_store(path, &memory);
    if (error)
        log_err("the revert of the LUN cannot be noted in %s: %s", path, bot_strerror(error));
}
