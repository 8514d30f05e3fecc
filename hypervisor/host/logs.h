/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Whose logs are whose.  The files are named after the guest, for people, but belong to its UUID:
 *
 *      NAME.console.log, NAME.qemu.log     and their rotated copies
 *      former/UUID.console.log, ...        of a guest whose name another one has taken
 *      .uuids/NAME, .names/UUID            links that hold the owner of a name, and the reverse
 *
 * In a zone, UUID stands for UUID@ZONE.
 * Logs without an owner are from an older version, and go to the next guest of their name.
 */
#ifndef BOTELLA_HYPERVISOR_HOST_LOGS_H
#define BOTELLA_HYPERVISOR_HOST_LOGS_H

#include "base/err.h"

#include <jansson.h>
#include <stddef.h>

/* Returns { PATH: TARGET } of all links.  logs_claim() and logs_remove() put their changes into
 * such an object, with "" for a link that is gone. */
json_t *logs_read_links(const char *folder);
/* Makes NAME.*.log in 'folder' the logs of 'uuid'.  Returns 0 or a negative errno. */
int logs_claim(const char *folder, json_t *links, const char *name, const char *uuid,
               const char *zone) BOT_CHECK_RESULT;
/* Writes where the console log of a stopped guest is, without any I/O.  With an empty 'uuid',
 * its name counts within its zone.  Returns 'to'. */
const char *logs_console_path(const char *folder, json_t *links, const char *name, const char *uuid,
                              const char *zone, char *to, size_t size);
/* Deletes the logs called 'name'. */
void logs_remove(const char *folder, json_t *links, const char *name);

#endif
