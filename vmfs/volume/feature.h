/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A mounted volume gains the features that it lacks: full-mirror with the protective GPT, and then
 * the mirror itself.  Each takes two changes of the superblock:
 *
 *      every host     notes that it has read the superblock, and agrees (known.h)
 *      lowest slot    announces the feature: its bit is in 'incompat' and in 'pending'
 *      every host     notes that again; it now understands the feature, and writes its mirrors
 *      lowest slot    copies what no header names a mirror for, and clears the bit in 'pending'
 *
 * Older programs never agree, and refuse the volume from the first announcement on.  One that
 * mounts it at that very moment keeps the feature pending, so nothing is stored that it cannot
 * read.
 *
 * After a crash any host goes on from the superblock.
 */
#ifndef BOTELLA_VMFS_VOLUME_FEATURE_H
#define BOTELLA_VMFS_VOLUME_FEATURE_H

#include "vmfs/core.h"

/* What a host remembers between the steps; all zero at first. */
struct vmfs_features {
    bool may_add;        /* no host of an older release needs to mount the volume any more */
    bool awaits_hosts;   /* the last step could do nothing without another host's consent */
    uint64_t grow_bytes; /* not 0: there is no room for the mirror unless the volume grows */
    uint64_t refused_size_bytes, refused_ms; /* when that was found */
    uint64_t heads_copied;                   /* of the first groups */
};

/* Does what this host can do now.  After an error, or until vmfs_full_mirror_is_on(), call it
 * again in a few seconds: read-only mounts need that long to notice an announcement. */
int vmfs_features_step(struct vmfs_volume *vol, struct vmfs_features *features) BOT_CHECK_RESULT;

#endif
