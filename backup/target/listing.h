/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Building a directory listing, also from the replies of FTP servers.  No I/O. */
#ifndef BOTELLA_BACKUP_TARGET_LISTING_H
#define BOTELLA_BACKUP_TARGET_LISTING_H

#include "backup/target/target.h"

/* As a size: the type and size of the entry have yet to be looked up. */
#define LISTING_UNKNOWN UINT64_MAX

enum listing_format { LISTING_MLSD, LISTING_NLST };

/* Skips a name that is not valid in a path.  Returns 0 or -ENOMEM. */
int listing_add(struct target_listing *listing, const char *name, bool is_directory,
                uint64_t size) BOT_CHECK_RESULT;
/* Adds the lines of 'text', which it changes.  A malformed or unterminated line is BOT_EPROTO: a
 * listing with gaps could make a prune remove data that is in use. */
int listing_parse(struct target_listing *listing, enum listing_format format, char *text,
                  size_t size) BOT_CHECK_RESULT;
void listing_sort(struct target_listing *listing);

#endif
