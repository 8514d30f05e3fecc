/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A file as the base of a cycle has it, against which each site checks a message (unchanged.h). */
#ifndef BOTELLA_SITES_BASE_H
#define BOTELLA_SITES_BASE_H

#include "sites/folder.h"

/* With an 'fd' of -1 there is no base, and no sector counts as unchanged. */
struct site_base {
    int fd;
    uint64_t size;
    uint8_t data[BACKUP_DATA_FRAME_MAX]; /* what it has in the place of a message */
};

/* 'part' has the 'file' of 'point'. */
int site_base_open(struct site_base *base, const struct site_folder *part, const json_t *point,
                   const char *file) BOT_CHECK_RESULT;
void site_base_close(struct site_base *base);

/* The sender's check of the 'length' bytes that it has read at 'offset', where a block begins.
 * 'written' iterates over the changes since the base.  Blocks that touch 'accepted' get no marks.
 */
int site_base_mark(struct site_base *base, struct site_changes *written, struct byte_span accepted,
                   const uint8_t *message, uint64_t offset, size_t length,
                   struct site_unchanged *ret_marks) BOT_CHECK_RESULT;

/* The receiver's check: puts the base's bytes into the marked sectors of 'message', and returns the
 * span of the file in which they differed. */
struct byte_span site_base_keep(struct site_base *base, const struct site_unchanged *marks,
                                uint8_t *message, uint64_t offset, size_t length);

#endif
