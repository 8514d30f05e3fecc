/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Decides which snapshots a guest has, from those of its files on several volumes.  No I/O. */
#ifndef BOTELLA_HYPERVISOR_CHANGE_SPREAD_LIST_H
#define BOTELLA_HYPERVISOR_CHANGE_SPREAD_LIST_H

#include "hypervisor/conf/guest_conf.h"

#include <jansson.h>

struct spread_facts {
    /* One for each snapshot of each file: [{snapshot, created_ns, file, size_bytes, clones,
     * volume, aside}].  Files in the guest's folder come first, and have no "volume".  "aside" is
     * the present name of one that is set aside (guest_aside.h). */
    const json_t *parts;
    const json_t *records;         /* {SNAPSHOT: {files, created_ns}}, as in guest_snapshot.h */
    const json_t *unfinished;      /* names of snapshots that are being created or deleted */
    const json_t *abandoned;       /* times of snapshots that were never completed */
    const struct guest_conf *conf; /* NULL: not known */
    bool incomplete;               /* a volume that may have more parts was not read */
};

/* Returns [{snapshot, created_ns, files: [{file, size_bytes, clones, volume}], missing: [FILE]}],
 * oldest first; NULL without memory. */
json_t *spread_list(const struct spread_facts *facts);
/* The label of the volume of a part or of a member of "files"; "" for the guest's folder. */
const char *spread_volume_of(const json_t *part);
/* Whether the guest's own volume can handle these files alone, as those of its folder. */
bool spread_is_plain(const json_t *parts);
/* Whether that file is a disk in 'conf', which may be NULL. */
bool spread_is_attached(const struct guest_conf *conf, const json_t *part);

#endif
