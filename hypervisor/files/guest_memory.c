/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/files/guest_memory.h"

#include "base/crc32c.h"
#include "base/file.h"
#include "base/scope.h"
#include "base/table.h"
#include "hypervisor/conf/guest_key.h"
#include "hypervisor/qemu/guest_pending.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define FORMAT 1
#define CHUNK_BYTES ((size_t)4 << 20)

/* --- the file --------------------------------------------------------------------------------- */

const char *
guest_memory_path(const char *folder, const char *snapshot, char to[GUEST_FOLDER_PATH_SIZE])
{
    snprintf(to, GUEST_FOLDER_PATH_SIZE, "%.900s/" GUEST_SNAPSHOT_PREFIX "%.64s.memory", folder,
             snapshot);
    return to;
}

const char *
guest_memory_then(const char *path, const char *snapshot, char to[GUEST_MEMORY_THEN_SIZE])
{
    const char *base = strrchr(path, '/');
    snprintf(to, GUEST_MEMORY_THEN_SIZE, "%.*s/.snapshots/%.64s%s", (int)(base - path), path,
             snapshot, base);
    return to;
}

int
guest_memory_is_suspended(const char *folder)
{
    char path[GUEST_FOLDER_PATH_SIZE];
    if (access(guest_memory_path(folder, GUEST_SUSPENDED, path), F_OK) == 0)
        return 1;
    return errno == ENOENT ? 0 : -errno;
}

int
guest_memory_remove(const char *folder, const char *snapshot)
{
    char path[GUEST_FOLDER_PATH_SIZE];
    int error = file_remove(guest_memory_path(folder, snapshot, path));
    return error == -ENOENT ? 0 : error;
}

int
guest_memory_name(const char *folder, const char *snapshot)
{
    char from[GUEST_FOLDER_PATH_SIZE], to[GUEST_FOLDER_PATH_SIZE];
    if (rename(guest_memory_path(folder, GUEST_MEMORY_UNNAMED, from),
               guest_memory_path(folder, snapshot, to)))
        return -errno;
    return file_sync_folder_of(to);
}

char *
guest_memory_format(const struct guest_memory *memory)
{
    json_auto_t *header = json_pack("{s:i, s:I, s:I, s:o}", "format", FORMAT, "bytes",
                                    (json_int_t)memory->bytes, "crc32c", (json_int_t)memory->crc,
                                    "config", qemu_config_to_json(&memory->config));
    return header ? json_dumps(header, JSON_COMPACT) : NULL;
}

int
guest_memory_parse(const char *text, size_t size, struct guest_memory *ret_memory, char *why,
                   size_t why_size)
{
    json_auto_t *header = json_loadb(text, strnlen(text, size), 0, NULL);
    long long bytes = json_number(header, "bytes");
    long long crc = json_number(header, "crc32c");

    if (json_number(header, "format") > FORMAT) {
        snprintf(why, why_size, "its saved memory was written by a newer release");
        return BOT_EVERSION;
    }
    if (json_number(header, "format") != FORMAT || bytes <= 0 || crc < 0 || crc > UINT32_MAX) {
        snprintf(why, why_size, "the header of its saved memory is damaged");
        return BOT_ECORRUPT;
    }

    ret_memory->bytes = (uint64_t)bytes;
    ret_memory->crc = (uint32_t)crc;
    return qemu_config_from_json(json_object_get(header, "config"), &ret_memory->config, why,
                                 why_size);
}

static int
complain(int error, const char *path, char *why, size_t why_size)
{
    snprintf(why, why_size, "%s: %s", path, bot_strerror(error));
    return error;
}

int
guest_memory_read(const char *folder, const char *snapshot, struct guest_memory *ret_memory,
                  char *why, size_t why_size)
{
    char path[GUEST_FOLDER_PATH_SIZE];
    struct stat st;
    CLEANUP_FREE char *text = malloc(GUEST_MEMORY_OFFSET);
    CLEANUP_CLOSE int fd = open(guest_memory_path(folder, snapshot, path),
                                O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    ssize_t size = -1;
    if (fd >= 0 && text && fstat(fd, &st) == 0)
        size = read(fd, text, GUEST_MEMORY_OFFSET);
    if (size < 0)
        return complain(-errno, path, why, why_size);

    int error = guest_memory_parse(text, (size_t)size, ret_memory, why, why_size);
    if (error)
        return error;

    if ((uint64_t)st.st_size < GUEST_MEMORY_OFFSET + ret_memory->bytes) {
        snprintf(why, why_size, "its saved memory is truncated");
        return BOT_ECORRUPT;
    }
    return 0;
}

int
guest_memory_stream(const char *folder, const char *snapshot, const struct guest_memory *memory,
                    guest_memory_take *take, void *arg, char *why, size_t why_size)
{
    char path[GUEST_FOLDER_PATH_SIZE];
    CLEANUP_FREE char *data = aligned_alloc(GUEST_MEMORY_ALIGN, CHUNK_BYTES);
    CLEANUP_CLOSE int fd = open(guest_memory_path(folder, snapshot, path),
                                O_RDONLY | O_DIRECT | O_NOFOLLOW | O_CLOEXEC);
    if (!data)
        return complain(-ENOMEM, path, why, why_size);
    if (fd < 0)
        return complain(-errno, path, why, why_size);

    uint32_t crc = 0;
    for (uint64_t at = 0; at < memory->bytes; at += CHUNK_BYTES) {
        size_t size = (size_t)MIN_OF(memory->bytes - at, (uint64_t)CHUNK_BYTES);
        ssize_t got = pread(fd, data, ROUND_UP(size, GUEST_MEMORY_ALIGN),
                            (off_t)(GUEST_MEMORY_OFFSET + at));
        if (got < (ssize_t)size)
            return complain(got < 0 ? -errno : -EIO, path, why, why_size);

        crc = crc32c_add(crc, data, size);
        if (at + size == memory->bytes && crc != memory->crc) {
            snprintf(why, why_size, "its saved memory is damaged (wrong checksum)");
            return BOT_ECHECKSUM;
        }

        int error = take(arg, data, size, at + size);
        if (error)
            return error;
    }
    return 0;
}

/* --- the machine ------------------------------------------------------------------------------ */

int
guest_memory_check(const struct qemu_config *config, char *why, size_t why_size)
{
    if (config->conf.passthrough[0]) {
        snprintf(why, why_size, "the state of a PCI device (passthrough) cannot be saved");
        return BOT_EREFUSED;
    }

    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &config->conf.disks[n];
        if (!disk->present || (!disk->lun[0] && !disk->shared))
            continue;
        snprintf(why, why_size, "disk.%u is %s, which can change while the memory is stored", n,
                 disk->lun[0] ? "a raw LUN" : "shared");
        return BOT_EREFUSED;
    }
    return 0;
}

/* The structure that has the field of 'ref'; NULL if 'conf' lacks that device. */
static const char *
holder_of(const struct guest_conf *conf, const struct guest_key_ref *ref)
{
    unsigned n = ref->number;
    switch (ref->group) {
    case GUEST_KEYS_DISK:
        return conf->disks[n].present ? (const char *)&conf->disks[n] : NULL;
    case GUEST_KEYS_CDROM:
        return conf->cdroms[n].present ? (const char *)&conf->cdroms[n] : NULL;
    case GUEST_KEYS_NIC:
        return conf->nics[n].present ? (const char *)&conf->nics[n] : NULL;
    default:
        return (const char *)conf;
    }
}

static bool
is_invisible(const struct guest_key *key)
{
    return key->invisible || key->class == GUEST_CLASS_ADMIN || key->at_once;
}

struct following {
    struct guest_conf *saved;
    const struct guest_conf *present;
};

/* Copies the present value of an invisible key into the saved definition. */
static void
follow_key(void *arg, const struct guest_key_ref *ref)
{
    const struct following *both = arg;
    char *to = (char *)holder_of(both->saved, ref);
    const char *from = holder_of(both->present, ref);
    if (to && from && is_invisible(ref->key))
        memcpy(to + ref->key->offset, from + ref->key->offset, ref->key->size);
}

int
guest_memory_adapt(struct qemu_config *config, const struct guest_conf *present, char *why,
                   size_t why_size)
{
    struct guest_conf *saved = &config->conf;
    if (strcasecmp(saved->uuid, present->uuid) != 0) {
        snprintf(why, why_size, "its uuid was %s", saved->uuid);
        return BOT_EREFUSED;
    }

    guest_key_walk(follow_key, &(struct following){ .saved = saved, .present = present });
    if (saved->genid[0] && present->genid[0]) /* QEMU tells the guest of a new one */
        memcpy(saved->genid, present->genid, sizeof saved->genid);

    json_auto_t *pending = guest_pending(saved, present);
    if (!pending) {
        snprintf(why, why_size, "out of memory");
        return -ENOMEM;
    }

    const json_t *change;
    size_t i;
    json_array_foreach(pending, i, change) {
        /* A device that was added or removed is listed as "disk.1", which is not a key. */
        const char *key = json_str(change, "key");
        struct guest_key_ref ref;
        if (!guest_key_find(key, &ref, why, why_size) && ref.key->setter == GUEST_SET_OWNER)
            continue;
        snprintf(why, why_size, "%s in " GUEST_CONF_NAME " differs from the machine in memory",
                 key);
        return BOT_EREFUSED;
    }

    snprintf(why, why_size, "%s", "");
    return 0;
}
