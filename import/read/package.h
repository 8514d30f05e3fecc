/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * OVF packages: a descriptor with its files, in a folder or in an archive.  These functions run in
 * a jail.
 *
 * The members of a plain tar file are read in place.  Other archives, compressed files and chunks
 * are unpacked into a scratch folder.
 */
#ifndef BOTELLA_IMPORT_READ_PACKAGE_H
#define BOTELLA_IMPORT_READ_PACKAGE_H

#include "import/paths.h"

#define PACKAGE_MEMBERS_MAX 10000

struct package {
    const char *archive; /* NULL: the files are in 'folder' */
    json_t *members;     /* of 'archive'; name: {offset, size} */
    json_t *roots;
    char folder[PATH_MAX]; /* of the descriptor, also within the archive */
    char descriptor[NAME_MAX + 1];
};

/* A file of a package. */
struct package_file {
    char path[PATH_MAX];
    uint64_t offset, size;
};

/* Reads the descriptor of an archive, as xml_read(). */
int package_describe(const char *archive, json_t **ret_source, struct why *why) BOT_CHECK_RESULT;

/*
 * Verifies the manifest, and makes files readable for qemu-img.
 *
 * {path, is_archive, roots, scratch?, files: [disk or CD of import/machine.h]}
 *      -> {file: {path, offset, size}}, with a size of 0 for a whole file
 *
 * Without "scratch" it only checks what it can without reading the files.
 */
int package_prepare(const json_t *args, json_t **ret_places, struct why *why) BOT_CHECK_RESULT;

/* Returns -ENOENT if there is no such file. */
int package_find(const struct package *package, const char *name, struct package_file *ret_file,
                 struct why *why) BOT_CHECK_RESULT;
/* manifest.c.  A package without a manifest passes. */
int package_verify(const struct package *package, struct why *why) BOT_CHECK_RESULT;

/* archive.c.  Lists the members, and unpacks them into 'scratch' unless it is NULL.  Without
 * 'scratch', package->members stays NULL if they cannot be read in place. */
int package_scan(struct package *package, const char *scratch, struct why *why) BOT_CHECK_RESULT;
/* Appends 'file' to 'fd', decompressed if 'decompress' is set. */
int package_append(const struct package_file *file, bool decompress, int fd,
                   struct why *why) BOT_CHECK_RESULT;

#endif
