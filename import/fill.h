/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Copies the disks of one guest into its stage: all at once, or in the passes of a warm import. */
#ifndef BOTELLA_IMPORT_FILL_H
#define BOTELLA_IMPORT_FILL_H

#include "hypervisor/conf/guest_conf.h"
#include "import/image.h"
#include "import/source.h"
#include "import/warm.h"

/* A disk or a CD image. */
struct medium {
    json_t *entry; /* of the machine */
    char file[32];
    bool is_disk;
    uint64_t bytes;
    struct image image;
    size_t present;       /* layers that earlier passes have copied */
    uint64_t delta_bytes; /* copied from ESXi snapshots */
};

struct fill {
    struct job *job; /* its "warm", "cutover" and "verify" apply */
    const struct source *source;
    json_t *machine;
    char name[GUEST_NAME_SIZE], folder[GUEST_STAGE_PATH_SIZE];
    struct warm warm; /* open only with "warm" or "cutover" */
    struct medium media[GUEST_DISKS_MAX + GUEST_CDROMS_MAX];
    size_t count;
};

/* Checks that the media are not changing, and decides what to copy.  It writes nothing. */
int fill_prepare(struct fill *fill) BOT_CHECK_RESULT;
/* Copies them into the folder, and checks that they have not changed. */
int fill_run(struct fill *fill) BOT_CHECK_RESULT;
/* Compares them with the files in the folder instead.  -EILSEQ, without a message: they differ. */
int fill_compare(const struct fill *fill) BOT_CHECK_RESULT;
/* Returns a checksum of the chains of its open disks (image_chain()). */
uint32_t fill_chains_sum(const struct fill *fill);

#endif
