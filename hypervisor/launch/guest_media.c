/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A guest that is restarted after a failure gets an empty drive for a CD image that is gone.  Each
 * image is looked for on a thread of its own: it may be on a network filesystem that hangs, which
 * must not hold up other guests.
 */
#include "hypervisor/guest_priv.h"

#include "base/log.h"
#include "base/read_batch.h"
#include "base/text.h"
#include "hypervisor/files/guest_folder.h"

#include <stdlib.h>
#include <string.h>

#define SEARCH_MS 20000

struct search {
    struct launch_ticket ticket;
    char volume[GUEST_PATH_SIZE], folder[GUEST_PATH_SIZE + GUEST_NAME_SIZE + 8];
    struct guest_cdrom cdrom;
    unsigned drive;
    bool missing;
};

static bool
is_on_volume(const char *file, const char *volume)
{
    size_t length = strlen(volume);
    return *file != '/' || (strncmp(file, volume, length) == 0 && file[length] == '/');
}

static void
leave_empty(struct guest *guest, unsigned drive, const char *why)
{
    struct guest_cdrom *cdrom = &launch_conf(guest)->cdroms[drive];
    log_warn("guest %s: %s %s: cdrom.%u is left empty", guest->name, cdrom->file, why, drive);
    cdrom->media = GUEST_MEDIA_EJECTED;
}

static int
search_work(void *arg)
{
    struct search *search = arg;
    bool batched = is_on_volume(search->cdrom.file, search->volume);
    if (batched)
        read_batch_begin(search->volume);
    search->missing = guest_folder_lacks(search->folder, search->cdrom.file);
    if (batched)
        read_batch_end(search->volume);
    return 0;
}

static void
searched(void *arg, const struct rpc_answer *outcome)
{
    struct search search = *(struct search *)arg;
    (void)outcome;
    free(arg);

    struct guest *guest = launch_guest(&search.ticket);
    if (!guest)
        return;

    guest->launch.unchecked_media &= ~(1U << search.drive);
    if (search.missing)
        leave_empty(guest, search.drive, "is missing");
    launch_done(guest, 0);
}

/* An image on the guest's own volume stays: the next steps wait for that volume anyway. */
static void
expired(struct guest *guest)
{
    for (unsigned n = 0; n < GUEST_CDROMS_MAX; n++) {
        bool is_unchecked = guest->launch.unchecked_media & (1U << n);
        if (is_unchecked && !is_on_volume(launch_conf(guest)->cdroms[n].file, guest->volume))
            leave_empty(guest, n, "does not respond");
    }
}

/* If the search cannot be made, QEMU reports a missing image. */
int
launch_check_media(struct guest *guest)
{
    if (guest->starting_fresh && !guest->rescuing)
        return 0;

    launch_may_abandon(guest, SEARCH_MS, expired);
    for (unsigned n = 0; n < GUEST_CDROMS_MAX; n++) {
        const struct guest_cdrom *cdrom = &launch_conf(guest)->cdroms[n];
        if (!cdrom->present || cdrom->media != GUEST_MEDIA_INSERTED)
            continue;

        struct search *search = malloc(sizeof *search);
        if (!search)
            continue;
        *search = (struct search){ .ticket = launch_wait(guest), .cdrom = *cdrom, .drive = n };
        text_copy(search->volume, guest->volume);
        text_copy(search->folder, guest->directory);
        guest->launch.unchecked_media |= 1U << n;

        const struct run_config config = {
            .arg = search,
            .done = searched,
            .thread = { .work = search_work, .drop = free },
        };
        (void)run_start(&guest->host->media_checks, &config);
    }
    return 0;
}
