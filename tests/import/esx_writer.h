/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Writes VMFS-5 and VMFS-6 datastores for tests, into sparse files.  They have no allocation
 * bitmaps, name hashes, heartbeats or journal, so ESXi could not mount them.
 *
 * It shares no code or constant with the reader.  Any failure aborts.
 */
#ifndef BOTELLA_TESTS_IMPORT_ESX_WRITER_H
#define BOTELLA_TESTS_IMPORT_ESX_WRITER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MIB (UINT64_C(1) << 20)
#define GIB (UINT64_C(1) << 30)
#define WRITER_EXTENTS_MAX 4
#define WRITER_DATA_OFFSET (17 * MIB) /* of the volume in its first extent */

struct writer_options {
    unsigned version;
    int fds[WRITER_EXTENTS_MAX]; /* empty files */
    size_t extents;
    uint64_t extent_bytes; /* a multiple of 1 GiB */
    bool is_grown;         /* the first extent also holds the end of the volume */
    uint64_t block_size;   /* 0: 1 MiB */
    uint64_t seed;         /* for the placement of blocks */
    /* May be NULL.  Learns where each field of metadata is. */
    void (*on_field)(int fd, uint64_t offset, size_t size);
};

enum writer_style {
    WRITER_THIN,
    WRITER_LAZY,  /* holes get blocks that are to be zeroed, and hold stale data */
    WRITER_LARGE, /* the same in large file blocks, on VMFS-6 */
    WRITER_SYMLINK,
};

/* Positions are in the volume.  Those of a folder's content are known after writer_finish(). */
struct writer_node {
    char name[128];
    uint64_t address, type;
    uint64_t lock, metadata, addresses; /* the parts of its descriptor */
    uint64_t pointer_block, data;       /* the first of each; 0: none */
    struct writer_node *parent, *next;
};

struct writer *writer_new(const struct writer_options *options);
/* 'parent' NULL is the root.  The writer owns the nodes. */
struct writer_node *writer_folder(struct writer *writer, struct writer_node *parent,
                                  const char *name);
/* Copies the sparse file 'fd'.  Its length decides how it is addressed. */
struct writer_node *writer_file(struct writer *writer, struct writer_node *parent, const char *name,
                                int fd, enum writer_style style);
/* Returns the list of all nodes. */
const struct writer_node *writer_finish(struct writer *writer);
void writer_free(struct writer *writer);

/* Returns a sparse file in memory. */
int writer_scratch(uint64_t length);

#endif
