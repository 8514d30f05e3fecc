/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which guests use an image of the ISO library. */
#ifndef BOTELLA_TEMPLATES_ISO_USERS_H
#define BOTELLA_TEMPLATES_ISO_USERS_H

#include "templates/work.h"

#define ISO_FOLDER "iso"

/* Sets "used_by" of each of 'images' ({"name", "path"}) to the guests on work->op.volumes.items
 * that have it in a drive: by their guest.conf, or as they run now.  "needed_by" describes those
 * that are in the recycle bin or at another site.  Fails if a guest cannot be read. */
int iso_users_find(struct work *work, json_t *images) BOT_CHECK_RESULT;

#endif
