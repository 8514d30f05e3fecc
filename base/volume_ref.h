/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A volume that is mounted on this host, as a copy that any thread may read. */
#ifndef BOTELLA_BASE_VOLUME_REF_H
#define BOTELLA_BASE_VOLUME_REF_H

#include <jansson.h>
#include <stdint.h>

struct volume_ref {
    char label[64], uuid[37], zone[64]; /* 'label' and 'zone' may be empty */
    char mount_point[512];
    char socket[512]; /* of its mount.botella */
    uint64_t total_bytes;
};

struct volume_refs {
    struct volume_ref *items;
    size_t count;
};

/* Returns the best match of 'name' (base/volume_name.h; may be NULL), or NULL. */
const struct volume_ref *volume_refs_find(const struct volume_refs *refs, const char *name);

/* Returns its label for a message: "-" if it has none, or is NULL. */
const char *volume_ref_title(const struct volume_ref *ref);

/* For another process: an array of objects with these members. */
json_t *volume_refs_encode(const struct volume_refs *refs);
/* Free the result's 'items'.  Without memory, that is NULL and there are no volumes. */
struct volume_refs volume_refs_decode(const json_t *array);

/* NOLINTBEGIN(bugprone-macro-parentheses): 'ref' is declared */
#define volume_refs_foreach(refs, ref)                \
    for (const struct volume_ref *ref = (refs).items; \
         (size_t)((ref) - (refs).items) < (refs).count; (ref)++)
/* NOLINTEND(bugprone-macro-parentheses) */

#endif
