/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/worker/witness.h"

#include "backup/source.h"
#include "base/scope.h"
#include "base/text.h"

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
    struct guest_sums *found = &witness->found;
    int error = guest_sums_newest(&witness->file, &(struct guest_sums_choice){ 0 }, found);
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
    return find(witness, why);
}

int
witness_renew(struct witness *witness, struct target_error *why)
{
    return find(witness, why);
}

void
witness_close(struct witness *witness)
{
    if (witness)
        forget(witness);
    free(witness);
}
