/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The test copies on this host. */
#include "daemon/local/guests.h"

#include "hypervisor/conf/guest_drill.h"

static void
count(void *arg, struct guest *guest)
{
    struct guests_copies *copies = arg;
    if (guest_is_down(guest) || !guest_gives_way(guest_conf(guest)))
        return;

    copies->count++;
    copies->memory_bytes += guest_conf(guest)->memory_bytes;
}

struct guests_copies
guests_copies(const struct guests *guests)
{
    struct guests_copies copies = { 0 };
    guest_host_each(guests->host, count, &copies);
    return copies;
}
