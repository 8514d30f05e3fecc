/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Disk images, read in a jail: ESXi snapshots by import/merge.h, all else by qemu-img.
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
    bool is_running;       /* VMware writes to this snapshot: only its parents are opened */
};

struct image {
    char format[16];
    uint64_t bytes; /* as the guest sees it */
    char uuid[64];  /* ddb.uuid of a VMDK */
    /* The top one first: {name, options for qemu-img, descriptor (import/read/vmdk.h), extent
     * (import/merge.h), stamps of its data files} */
    json_t *layers;
    size_t deltas; /* that many at the top are ESXi snapshots; the rest is the base */
    uint64_t base_bytes;
    uint64_t offset, reported; /* where the base begins within the size that qemu-img reports */
    json_t *files;             /* path: size and modification time, of all extents and parents */
    json_t *visible;           /* for the jail */
    bool has_mixed_sizes;      /* its layers differ in size */
    const char *stream;        /* its address if it has no files; see image_open_stream() */
    int loops[IMAGE_CHAIN_MAX];
    unsigned loop_count;
};

/* Opens an image and its parents, all within 'roots'.  image_close() follows either way. */
int image_open(struct job *job, const json_t *roots, const struct image_place *place,
               struct image *image) BOT_CHECK_RESULT;
/* The same for a disk that the job's hooks deliver.  Its layers have only names, and are copied all
 * at once.  It borrows 'address'. */
int image_open_stream(struct job *job, const char *address, struct image *image) BOT_CHECK_RESULT;
void image_close(struct image *image);

/* Returns a list that identifies the content of each layer, the oldest first. */
json_t *image_chain(const struct image *image);

/* Checks and copies all but the 'present' oldest layers.  'target' is a file of image->bytes that
 * holds those, or is all holes.  Adds the data of ESXi snapshots to '*delta_bytes'. */
int image_copy(struct job *job, const struct image *image, size_t present, const char *target,
               uint64_t *delta_bytes) BOT_CHECK_RESULT;
/* Reads all of the image and of the raw file 'target'. */
int image_compare(struct job *job, const struct image *image, const char *target,
                  bool *ret_same) BOT_CHECK_RESULT;

/* Fails if one of its files or content IDs has changed since image_open(). */
int image_check_unchanged(struct job *job, const struct image *image) BOT_CHECK_RESULT;

/* Writes the raw file 'source' as 'format', with qemu-img's 'options', to the empty 'target'. */
int image_export(struct job *job, const char *source, const char *format, const char *options,
                 const char *target) BOT_CHECK_RESULT;

/* Writes a text that changes when the file is modified.  It bypasses the attribute cache of NFS. */
const char *image_stamp(const char *path, char to[64]);

#endif
