/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Disk images, read by a jailed qemu-img.
 *
 * qemu-img reads zeros from a truncated file, and ignores the parent of a differencing VHD and the
 * encryption of a VMDK.  Those are errors here, so that no import ends with wrong data.
 */
#ifndef BOTELLA_IMPORT_IMAGE_H
#define BOTELLA_IMPORT_IMAGE_H

#include "import/job.h"

#define IMAGE_CHAIN_MAX 64

/* A file, or a member of a tar file. */
struct image_place {
    const char *path;      /* real */
    uint64_t offset, size; /* size 0: the whole file */
    const char *name;      /* for messages */
    const char *format;    /* qemu-img's; "": probe it */
};

struct image {
    char format[16];
    uint64_t bytes;            /* as the guest sees it */
    uint64_t offset, reported; /* where it begins within the size that qemu-img reports */
    json_t *layers;            /* options for qemu-img, the top one first */
    json_t *files;             /* path: size and modification time, of all extents and parents */
    json_t *visible;           /* for the jail */
    bool has_small_grains;     /* one of its layers is an ESXi snapshot */
    bool has_mixed_sizes;      /* its layers differ in size */
    int loops[IMAGE_CHAIN_MAX];
    unsigned loop_count;
};

/* Opens an image and its parents, all within 'roots'.  image_close() follows either way. */
int image_open(struct job *job, const json_t *roots, const struct image_place *place,
               struct image *image) BOT_CHECK_RESULT;
void image_close(struct image *image);

/* Checks its consistency, then fills 'target': a file of image->bytes that is all holes. */
int image_copy(struct job *job, const struct image *image, const char *target) BOT_CHECK_RESULT;

/* Fails if one of its files was modified since image_open(). */
int image_check_unchanged(const struct image *image, struct why *why) BOT_CHECK_RESULT;

/* Writes the raw file 'source' as 'format', with qemu-img's 'options', to the empty 'target'. */
int image_export(struct job *job, const char *source, const char *format, const char *options,
                 const char *target) BOT_CHECK_RESULT;

/* Writes a text that changes when the file is modified. */
const char *image_stamp(const char *path, char to[64]);

#endif
