/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/ova_write.h"

#include "base/scope.h"
#include "base/text.h"
#include "import/paths.h"

#include <archive.h>
#include <archive_entry.h>
#include <errno.h>
#include <fcntl.h>
#include <gnutls/crypto.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define BLOCK (1 << 20)
#define SHA256_BYTES 32
#define USTAR_BYTES_MAX ((8ULL << 30) - 1)
#define MANIFEST_LINE_MAX 200

struct packer {
    struct job *job;
    struct archive *archive;
    char manifest[(GUEST_DISKS_MAX + 1) * MANIFEST_LINE_MAX], block[BLOCK];
};

static int
write_failed(const struct packer *packer)
{
    int error = archive_errno(packer->archive) > 0 ? archive_errno(packer->archive) : EIO;
    return WHY(&packer->job->why, -error, "cannot write the archive: %s", strerror(error));
}

static int
begin_member(const struct packer *packer, const char *name, uint64_t size)
{
    struct archive_entry *entry = archive_entry_new();
    if (!entry)
        return WHY(&packer->job->why, -ENOMEM, "out of memory");
    archive_entry_set_pathname(entry, name);
    archive_entry_set_size(entry, (la_int64_t)size);
    archive_entry_set_mode(entry, AE_IFREG | 0644);
    archive_entry_set_mtime(entry, time(NULL), 0);
    int status = archive_write_header(packer->archive, entry);
    archive_entry_free(entry);
    return status == ARCHIVE_OK ? 0 : write_failed(packer);
}

static int
put(const struct packer *packer, const char *data, size_t size)
{
    return archive_write_data(packer->archive, data, size) == (la_ssize_t)size
               ? 0
               : write_failed(packer);
}

static void
list_digest(struct packer *packer, const char *name, const unsigned char *digest)
{
    char hex[2 * SHA256_BYTES + 1];
    size_t used = strlen(packer->manifest);
    text_hex(digest, SHA256_BYTES, hex);
    snprintf(packer->manifest + used, sizeof packer->manifest - used, "SHA256(%s)= %s\n", name,
             hex);
}

static int
pack_text(struct packer *packer, const char *name, const char *text)
{
    int error = begin_member(packer, name, strlen(text));
    return error ? error : put(packer, text, strlen(text));
}

static int
pack_disk(struct packer *packer, const char *folder, const struct ovf_disk *disk)
{
    struct job *job = packer->job;
    unsigned char digest[SHA256_BYTES];
    char path[PATH_MAX];
    gnutls_hash_hd_t hash;
    CLEANUP_CLOSE int fd = open(paths_join(folder, disk->file, path), O_RDONLY | O_CLOEXEC);
    if (fd < 0 || unlink(path))
        return WHY_ERRNO(&job->why, path);
    if (gnutls_hash_init(&hash, GNUTLS_DIG_SHA256))
        return WHY(&job->why, -ENOTSUP, "SHA-256 is not available");
    job_step(job, disk->file_bytes, "packing %s", disk->file);
    int error = begin_member(packer, disk->file, disk->file_bytes);
    for (uint64_t done = 0; !error && done < disk->file_bytes;) {
        ssize_t got = read(fd, packer->block, sizeof packer->block);
        if (got <= 0 || gnutls_hash(hash, packer->block, (size_t)got))
            error = WHY(&job->why, -EIO, "cannot read %s", path);
        else
            error = put(packer, packer->block, (size_t)got);
        if (!error)
            error = job_check(job);
        done += (uint64_t)got;
        job_progress(job, 100 * (double)done / (double)disk->file_bytes);
    }
    gnutls_hash_deinit(hash, digest);
    list_digest(packer, disk->file, digest);
    return error;
}

static int
pack(struct packer *packer, const struct guest_conf *conf, const char *folder,
     const struct ovf_disk *disks, size_t count)
{
    unsigned char digest[SHA256_BYTES];
    char name[GUEST_NAME_SIZE + 8];
    CLEANUP_FREE char *descriptor = ovf_write(conf, disks, count);
    if (!descriptor || gnutls_hash_fast(GNUTLS_DIG_SHA256, descriptor, strlen(descriptor), digest))
        return WHY(&packer->job->why, -ENOMEM, "out of memory");
    snprintf(name, sizeof name, "%s.ovf", conf->name);
    list_digest(packer, name, digest);
    int error = pack_text(packer, name, descriptor);
    for (size_t i = 0; !error && i < count; i++)
        error = pack_disk(packer, folder, &disks[i]);
    snprintf(name, sizeof name, "%s.mf", conf->name);
    if (!error)
        error = pack_text(packer, name, packer->manifest);
    return !error && archive_write_close(packer->archive) ? write_failed(packer) : error;
}

int
ova_write(struct job *job, const struct guest_conf *conf, const char *folder,
          const struct ovf_disk *disks, size_t count, int fd)
{
    CLEANUP_FREE struct packer *packer = calloc(1, sizeof *packer);
    int format = ARCHIVE_FORMAT_TAR_USTAR;
    if (!packer || !(packer->archive = archive_write_new()))
        return WHY(&job->why, -ENOMEM, "out of memory");
    packer->job = job;
    for (size_t i = 0; i < count; i++)
        if (disks[i].file_bytes > USTAR_BYTES_MAX)
            format = ARCHIVE_FORMAT_TAR_GNUTAR;
    int error = archive_write_set_format(packer->archive, format) ||
                        archive_write_set_bytes_per_block(packer->archive, BLOCK) ||
                        archive_write_set_bytes_in_last_block(packer->archive, 512) ||
                        archive_write_open_fd(packer->archive, fd)
                    ? write_failed(packer)
                    : pack(packer, conf, folder, disks, count);
    /* Else the rest of the current member would be filled with zeros. */
    if (error)
        archive_write_fail(packer->archive);
    archive_write_free(packer->archive);
    return error;
}
