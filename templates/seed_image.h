/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Small CD images (ISO 9660 with Joliet and Rock Ridge names), written by libarchive. */
#ifndef BOTELLA_TEMPLATES_SEED_IMAGE_H
#define BOTELLA_TEMPLATES_SEED_IMAGE_H

#include "base/err.h"

#include <jansson.h>

/* Creates the image 'path' with the volume 'label' and 'files' (file name: text).  It is not
 * synced.  Returns 0 or a negative errno. */
int seed_image_write(const char *path, const char *label, json_t *files) BOT_CHECK_RESULT;

#endif
