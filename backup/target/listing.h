/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Building a directory listing, also from the text that FTP and SFTP servers send.  No I/O. */
#ifndef BOTELLA_BACKUP_TARGET_LISTING_H
#define BOTELLA_BACKUP_TARGET_LISTING_H

#include "backup/target/target.h"

/* Skips a name that is not valid in a path.  Returns 0 or -ENOMEM. */
int listing_add(struct target_listing *listing, const char *name, bool is_directory,
                uint64_t size) BOT_CHECK_RESULT;
/* Adds the lines of 'text', which it changes, in the format of `ls -l` or of Windows' `dir`.  Any
 * other line is BOT_EPROTO: a listing with gaps could make a prune remove data that is in use. */
int listing_parse(struct target_listing *listing, char *text) BOT_CHECK_RESULT;
void listing_sort(struct target_listing *listing);

#endif
