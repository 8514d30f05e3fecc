/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The reader of a volume's name: its label, UUID or mount point, or LABEL=NAME or UUID=UUID. */
#ifndef BOTELLA_BASE_VOLUME_NAME_H
#define BOTELLA_BASE_VOLUME_NAME_H

#include <jansson.h>
#include <stdbool.h>

/* A higher value is a better match: two volumes can have the same label. */
enum volume_fit { VOLUME_FIT_NONE, VOLUME_FIT_LABEL, VOLUME_FIT_UNIQUE };

/* Returns what follows LABEL= or UUID= in 'name', or NULL if it has neither prefix. */
const char *volume_name_tag(const char *name, bool *ret_is_uuid);

/* How 'name' fits a volume.  Any argument may be NULL. */
enum volume_fit volume_name_fit(const char *name, const char *uuid, const char *label,
                                const char *mount_point);

/* The same for an object with the members "uuid", "label" and "mount_point".  'uuid' is for one
 * that is listed under its UUID instead; else NULL. */
enum volume_fit volume_name_fit_json(const char *name, const char *uuid, const json_t *volume);

/* Returns the first best match in an array of such objects, or NULL. */
json_t *volume_name_find(const char *name, const json_t *volumes);

#endif
