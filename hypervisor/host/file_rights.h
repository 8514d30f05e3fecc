/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Rights to files for a user who is not to be trusted.
 *
 * Root hands files out of a folder in which others may have put links.  So files are opened first, through no link and not outside of the
 * folder, and what is open is changed, not what has the name by then.
 */
#ifndef BOTELLA_HYPERVISOR_HOST_FILE_RIGHTS_H
#define BOTELLA_HYPERVISOR_HOST_FILE_RIGHTS_H

#include "base/err.h"

#include <stdbool.h>
#include <sys/types.h>

struct file_user {
    uid_t uid;
    gid_t gid;
};

/* Opens the folder 'path' or, below the open folder 'folder', 'file', to be given to the functions below: it can be neither read nor
 * written.  Returns it or a negative errno; -ELOOP: there is a link on the way. */
int file_rights_open_folder(const char *path) BOT_CHECK_RESULT;
int file_rights_open(int folder, const char *file) BOT_CHECK_RESULT;

/* Lets 'user' read a file or enter a folder ('bits': 4 or 1), through its group, unless it may anyway.  The group gets these rights only,
 * whatever the one before had.  Returns 1 if something was changed, 0 or a negative errno. */
int file_rights_lend(int fd, const struct file_user *user, mode_t bits) BOT_CHECK_RESULT;

/* Gives a file to 'user'.  Returns as above. */
int file_rights_give(int fd, const struct file_user *user) BOT_CHECK_RESULT;

#endif
