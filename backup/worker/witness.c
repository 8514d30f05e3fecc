/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/worker/witness.h"

#include "backup/source.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/files/guest_repairs.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

struct witness {
    const struct backup_store *store;
    struct guest_file file;
    char folder[PATH_MAX];
    const char *base;
    struct backup_source *source;

    struct guest_sums found; /* its 'sums' are NULL if there is none */
    struct backup_base opened;
    uint64_t repairs_seen; /* a position in the volume's log */
};

static void
forget(struct witness *witness)
{
    if (witness->source->witness)
        scope_close(&witness->opened.fd);
    witness->source->witness = NULL;
    sums_close(witness->found.sums);
    witness->found.sums = NULL;
}

/* Finds the newest checksums but the parent's.  Returns 0, -ENOENT or another error. */
static int
find_sums(struct witness *witness)
{
    char origin[PATH_MAX];
    struct guest_sums *found = &witness->found;
    int error = guest_sums_newest(&witness->file, &(struct guest_sums_choice){ 0 }, found);
    if (error == -ENOENT && !witness->base)
        error = guest_sums_of_origin(&witness->file, origin, found);
    if (error)
        return error;

    witness->source->is_witness_newer = !witness->base ||
                                        strcmp(found->snapshot, witness->base) != 0;
    if (witness->source->is_witness_newer)
        return 0;

    sums_close(found->sums);
    const struct guest_sums_choice choice = { .skipped = witness->base };
    return guest_sums_newest(&witness->file, &choice, found);
}

/* Returns 0 also if there is no witness, and -EAGAIN if it has just been replaced. */
static int
find_once(struct witness *witness)
{
    const struct guest_sums *found = &witness->found;
    forget(witness);

    int error = find_sums(witness);
    if (error)
        return error == -ENOENT ? 0 : error;

    int fd = guest_sums_open_file(found, O_RDONLY);
    if (fd < 0)
        return fd == -ENOENT ? -EAGAIN : fd;

    witness->opened = (struct backup_base){
        .snapshot = found->snapshot,
        .fd = fd,
        .identity = found->identity,
        .sums = found->sums,
        .accepted = found->accepted,
    };
    witness->source->witness = &witness->opened;
    return 0;
}

static int
find(struct witness *witness, struct target_error *why)
{
    const struct guest_file *file = &witness->file;
    struct backup_retry retry = { .cancel = witness->store->config.cancel,
                                  .fd = witness->source->fd };

    int error;
    do
        error = guest_changed_in(file->home, file->name, &witness->source->doubted);
    while (backup_retry_after(&retry, error));
    if (error)
        return backup_fail(why, error,
                           "cannot read what is known of silent data corruption in %s: %s; if that "
                           "persists, check the guest's data and run botella backup accept",
                           file->name, bot_strerror(error));

    do
        error = find_once(witness);
    while (backup_retry_after(&retry, error));
    if (error)
        return backup_fail(why, error,
                           "cannot read the checksums of earlier backups of %s: %s; if that "
                           "persists, delete the guest's snapshots named backup-*",
                           file->name, bot_strerror(error));
    return 0;
}

static int
repairs_failed(int error, struct target_error *why)
{
    return backup_fail(why, error, "cannot read the volume's log of repairs: %s",
                       bot_strerror(error));
}

int
witness_open(const struct backup_store *store, const struct guest_file *file,
             struct backup_source *source, struct witness **ret_witness, struct target_error *why)
{
    struct witness *witness = malloc(sizeof *witness);
    if (!witness)
        return backup_fail(why, -ENOMEM, "out of memory");

    *witness = (struct witness){
        .store = store,
        .file = *file,
        .base = source->base ? source->base->snapshot : NULL,
        .source = source,
    };
    text_copy(witness->folder, file->folder);
    witness->file.folder = witness->folder;

    *ret_witness = witness;
    int error = guest_repairs_end(witness->folder, &witness->repairs_seen);
    return error ? repairs_failed(error, why) : find(witness, why);
}

int
witness_renew(struct witness *witness, struct target_error *why)
{
    return find(witness, why);
}

int
witness_check_repairs(struct witness *witness, uint64_t offset,
                      const bool is_fresh[SUMS_PAGE_BLOCKS], struct target_error *why)
{
    struct guest_repairs repairs = { 0 };
    bool is_outdated = false;
    int error = guest_repairs_read(witness->folder, &witness->repairs_seen, &repairs);

    for (size_t i = 0; i < repairs.count; i++) {
        uint64_t at = repairs.items[i].offset - offset;
        is_outdated |= at < SUMS_PAGE_BYTES && is_fresh[at / SUMS_BLOCK_BYTES];
    }
    free(repairs.items);

    if (is_outdated)
        return backup_fail(why, -EAGAIN, "data of %s may have been repaired meanwhile; try again",
                           witness->file.name);
    return error ? repairs_failed(error, why) : 0;
}

void
witness_close(struct witness *witness)
{
    if (witness)
        forget(witness);
    free(witness);
}
