/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The thread that keeps two copies of a volume's metadata.  Every few seconds it heals the start of
 * the volume (fsck/start.h), adds the features that it lacks (volume/feature.h), and closes the
 * gaps of its mirror (fsck/gaps.h).
 */
#ifndef BOTELLA_VMFS_MOUNT_UPKEEP_H
#define BOTELLA_VMFS_MOUNT_UPKEEP_H

#include "vmfs/vmfs.h"

#include <jansson.h>

struct upkeep;

int upkeep_start(struct vmfs_volume *vol, struct upkeep **ret_upkeep) BOT_CHECK_RESULT;
/* Accepts NULL. */
void upkeep_stop(struct upkeep *upkeep);

/* No host of an older release needs to mount the volume any more. */
void upkeep_allow_features(struct upkeep *upkeep);
/* Adds its members to the answer of volume.status.  Does no I/O. */
void upkeep_add_status(struct upkeep *upkeep, json_t *status);

#endif
