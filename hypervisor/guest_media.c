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
    struct guest_host *host;
    char name[GUEST_NAME_SIZE], folder[GUEST_PATH_SIZE + GUEST_NAME_SIZE + 8];
    uint64_t launch_id; /* of the guest: a later launch makes this one void */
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
    struct guest *guest = guest_find(search.host, search.name);
    if (search.host->closing || !guest || guest->launch_id != search.launch_id)
        return;
    guest->owning = false;
    if (guest->machine.state != GUEST_LAUNCHING) {
        guest_feed(guest, GUEST_EV_LAUNCH_FAILED);
        return;
    }
    bool fresh = guest_conf_of_launch(guest, false) == &guest->conf;
    memcpy(fresh ? guest->conf.cdroms : guest->resolved->conf.cdroms, search.cdroms,
           sizeof search.cdroms);
    guest_own_and_launch(guest, false);
}

/* Returns whether the search has begun. */
static bool
begin_search(struct guest *guest, const struct guest_conf *conf)
{
    struct guest_host *host = guest->host;
    if (!host->media_worker && worker_open(host->loop, &host->media_worker))
        return false;
    struct search *search = malloc(sizeof *search);
    if (!search)
        return false;
    *search = (struct search){ .host = host, .launch_id = guest->launch_id = ++host->launch_ids };
    text_copy(search->name, guest->name);
    text_copy(search->folder, guest->directory);
    memcpy(search->cdroms, conf->cdroms, sizeof search->cdroms);
    guest->owning = !worker_submit(host->media_worker, search_work, searched, free, search);
    if (!guest->owning)
        free(search);
    return guest->owning;
}

void
guest_eject_and_launch(struct guest *guest, bool incoming)
{
    const struct guest_conf *conf = guest_conf_of_launch(guest, incoming);
    bool restart = !incoming && (guest->rescuing || !guest->starting_fresh), any = false;
    for (unsigned n = 0; n < GUEST_CDROMS_MAX; n++)
        any = any || has_media(&conf->cdroms[n]);
    if (!restart || !any || !begin_search(guest, conf))
        guest_own_and_launch(guest, incoming);
}
