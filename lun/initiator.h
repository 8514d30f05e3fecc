/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The iSCSI initiator names of this host.  An array with LUN masking admits no others, so every
 * program logs in under them: lun_open() uses them unless its options name a host or an initiator.
 */
#ifndef BOTELLA_LUN_INITIATOR_H
#define BOTELLA_LUN_INITIATOR_H

#include "lun/lun.h"

#include <jansson.h>

#define LUN_INITIATOR_SIZE 224 /* RFC 7143, 4.2.7.1 */
#define LUN_HOST_NAME_SIZE 64
#define LUN_HOST_ID_SIZE 37

/* For a host outside any cluster: derives its name and UUID from its host name, machine ID and
 * firmware UUID, so that they survive a reboot and differ between clones of one image.
 * -ENOENT: it has no machine ID. */
int lun_standalone_identity(char ret_name[LUN_HOST_NAME_SIZE],
                            char ret_id[LUN_HOST_ID_SIZE]) BOT_CHECK_RESULT;

/* The same from botella.conf, or derived if there is none.  -ENOENT: this host has no identity. */
int lun_own_identity(char ret_name[LUN_HOST_NAME_SIZE],
                     char ret_id[LUN_HOST_ID_SIZE]) BOT_CHECK_RESULT;

/* The name of a session with 'options', in the heartbeat's role or another, through the portal at
 * 'place' (from 0).  Returns 'to'. */
const char *lun_initiator(const struct lun_options *options, bool beat, unsigned place,
                          char to[LUN_INITIATOR_SIZE]);

/* The first name of a host: 'pattern' with its "%h" replaced by 'host', or the default name for
 * 'host_id' if 'pattern' is NULL.  Returns 'to'. */
const char *lun_initiator_of(const char *pattern, const char *host, const char *host_id,
                             char to[LUN_INITIATOR_SIZE]);

/* Every name that an administrator may have to register for this host, with 'portals' portals per
 * LUN: [{ name, transport, portal? }].  Those of the kernel's initiators are included. */
json_t *lun_initiators_list(const struct lun_options *options, unsigned portals);

/* Appends advice to 'why' if 'error' of a login at 'source' may be caused by LUN masking. */
void lun_explain_masking(const char *source, const struct lun_options *options, int error,
                         char *why, size_t why_size);

#endif
