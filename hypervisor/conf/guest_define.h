/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Making and removing definitions: VOLUME/vms/NAME with guest.conf and disks.  Plain file I/O; what is wrong is said,
 * and nothing is left half made.
 */
#ifndef BOTELLA_HYPERVISOR_CONF_GUEST_DEFINE_H
#define BOTELLA_HYPERVISOR_CONF_GUEST_DEFINE_H

#include "hypervisor/conf/guest_conf.h"

#include <jansson.h>

/*
 * Makes VOLUME/vms/NAME: guest.conf from 'conf' (an object of keys and texts; version, uuid and name are put in), and
 * thin disks of the sizes in 'disks' (array of a size, as text or number, or {"size", "file"}; NULL: none), which
 * become disk.0, disk.1 ... unless 'conf' names them.  Returns 0 or a negative error with 'why' (-EEXIST: it is there
 * already; -EINVAL: the definition is wrong).
 */
int guest_define(const char *volume, const char *name, json_t *conf, json_t *disks, char *why, size_t why_size)
    BOT_CHECK_RESULT;

enum guest_undefine_what {
    GUEST_UNDEFINE_CONF,                /* guest.conf only */
    GUEST_UNDEFINE_DISKS,               /* and the disks that it names */
    GUEST_UNDEFINE_ALL                  /* and whatever else is in VOLUME/vms/NAME */
};

/* Removes the definition of 'conf' from VOLUME/vms/NAME and 'what' belongs to it; with 'dry_run' only tells.  '*ret_files' is the caller's:
 * {"removed": [path], "left": [path]}, the latter being what stays in the folder.  The run record must be ours meanwhile. */
int guest_undefine(const char *volume, const char *name, const struct guest_conf *conf, enum guest_undefine_what what, bool dry_run,
                   json_t **ret_files, char *why, size_t why_size) BOT_CHECK_RESULT;

/* When the run record has been given back: removes its file, and the directory if nothing else is in it.  From then on the guest does not come
 * back; or a negative error, and it may. */
int guest_undefine_rest(const char *volume, const char *name) BOT_CHECK_RESULT;

#endif
