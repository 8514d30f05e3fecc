/* SPDX-License-Identifier: GPL-2.0-or-later */
/* backup/target/target.h in memory, with crashes.  All targets are views of one tree. */
#ifndef BOTELLA_TESTS_BACKUP_MEMORY_TARGET_H
#define BOTELLA_TESTS_BACKUP_MEMORY_TARGET_H

#include "backup/target/target.h"

struct memory_object {
    char path[2 * TARGET_PATH_MAX]; /* URL/PATH */
    bool is_directory;
    uint8_t *data;
    size_t size;
    unsigned reads;
};

/* Lets so many changes succeed; then every call fails, as if the caller had died.  -1: never. */
void memory_crash_after(int changes);
/* A full target takes only empty files. */
void memory_set_full(bool full);
/* Whether the target confirms durability, as it does at first. */
void memory_set_durable(bool durable);
enum memory_call { MEMORY_LIST, MEMORY_READ, MEMORY_REMOVE };
/* Makes calls deny that an object exists if 'denies' says so.  NULL: the target is honest. */
void memory_lie(bool (*denies)(enum memory_call call, const char *path));
/* Returns object number 'index', or NULL. */
struct memory_object *memory_object(size_t index);
void memory_clear(void);

#endif
