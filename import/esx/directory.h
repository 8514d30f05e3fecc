/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Lists a VMFS directory: all of it, or not at all. */
#ifndef BOTELLA_IMPORT_ESX_DIRECTORY_H
#define BOTELLA_IMPORT_ESX_DIRECTORY_H

#include "import/esx/fs.h"

struct esx_entry {
    char *name;
    uint64_t type, address, generation;
};

/* Sorted by name, without ".", ".." and the system files. */
struct esx_directory {
    struct esx_entry *entries;
    size_t count;
};

extern const struct esx_entry esx_root;

/* Reads the descriptor of 'entry', and checks that it is still that file's. */
int esx_entry_descriptor(struct esx_fs *fs, const struct esx_entry *entry,
                         struct esx_descriptor *descriptor, struct why *why) BOT_CHECK_RESULT;

/* After an error, 'directory' is empty. */
int esx_directory_read(struct esx_fs *fs, const struct esx_entry *entry,
                       struct esx_directory *directory, struct why *why) BOT_CHECK_RESULT;
void esx_directory_free(struct esx_directory *directory);

/* Returns NULL if there is none. */
const struct esx_entry *esx_directory_find(const struct esx_directory *directory, const char *name);

#endif
