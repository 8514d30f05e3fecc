/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A guest that is restarted after a failure gets an empty drive for a CD image that is gone.  The
 * images are looked for on a thread of their own: they may be on a network filesystem that hangs,
 * which must not hold up the volume's other guests.
 */
#include "hypervisor/guest_priv.h"

#include "base/log.h"
#include "base/text.h"
#include "hypervisor/guest_folder.h"

#include <stdlib.h>
#include <string.h>

struct search {
    struct launch_ticket ticket;
    char name[GUEST_NAME_SIZE], folder[GUEST_PATH_SIZE + GUEST_NAME_SIZE + 8];
    struct guest_cdrom cdroms[GUEST_CDROMS_MAX];
};

static bool
has_media(const struct guest_cdrom *cdrom)
{
    return cdrom->present && cdrom->media == GUEST_MEDIA_INSERTED;
}

static void
search_work(void *arg)
{
    struct search *search = arg;
    for (unsigned n = 0; n < GUEST_CDROMS_MAX; n++) {
        struct guest_cdrom *cdrom = &search->cdroms[n];
        if (!has_media(cdrom) || !guest_folder_lacks(search->folder, cdrom->file))
            continue;
        log_warn("guest %s: %s is missing: cdrom.%u is left empty", search->name, cdrom->file, n);
        cdrom->media = GUEST_MEDIA_EJECTED;
    }
}

static void
searched(void *arg)
{
    struct search search = *(struct search *)arg;
    free(arg);
    struct guest *guest = launch_guest(&search.ticket);
    if (!guest)
        return;
    memcpy(launch_conf(guest)->cdroms, search.cdroms, sizeof search.cdroms);
    launch_done(guest, 0);
}

/* If the search cannot be made, QEMU reports a missing image. */
int
launch_check_media(struct guest *guest)
{
    struct guest_host *host = guest->host;
    const struct guest_conf *conf = launch_conf(guest);
    bool restart = guest->rescuing || !guest->starting_fresh, any = false;
    for (unsigned n = 0; n < GUEST_CDROMS_MAX; n++)
        any = any || has_media(&conf->cdroms[n]);
    if (!restart || !any || (!host->media_worker && worker_open(host->loop, &host->media_worker)))
        return 0;
    struct search *search = malloc(sizeof *search);
    if (!search)
        return 0;
    search->ticket = launch_wait(guest);
    text_copy(search->name, guest->name);
    text_copy(search->folder, guest->directory);
    memcpy(search->cdroms, conf->cdroms, sizeof search->cdroms);
    if (worker_submit(host->media_worker, search_work, searched, free, search))
        searched(search);
    return 0;
}
