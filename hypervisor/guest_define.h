/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Making definitions: VOLUME/vms/NAME with guest.conf and disks.  Plain file I/O; what is wrong is said,
 * and nothing is left half made: the guest is built in a stage (guest_stage.h).
 */
#ifndef BOTELLA_HYPERVISOR_GUEST_DEFINE_H
#define BOTELLA_HYPERVISOR_GUEST_DEFINE_H

#include "hypervisor/conf/guest_conf.h"

#include <jansson.h>

/*
 * Makes VOLUME/vms/NAME: guest.conf from 'conf' (an object of keys and texts; version, uuid and name are put in), and
 * thin disks of the sizes in 'disks' (array of a size, as text or number, or {"size", "file"}; NULL: none), which
 * become disk.0, disk.1 ... unless 'conf' names them.  Returns 0 or a negative error with 'why' (-EEXIST: it is there
 * already; -EINVAL: the definition is wrong).  '*ret_conf' gets the definition.
 */
int guest_define(const char *volume, const char *name, json_t *conf, json_t *disks, struct guest_conf *ret_conf, char *why,
                 size_t why_size) BOT_CHECK_RESULT;

#endif
