/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef BOTELLA_IMPORT_FD_H
#define BOTELLA_IMPORT_FD_H

/* Returns a CLEANUP_CLOSE descriptor, which then stays open. */
static inline int
fd_keep(int *fd)
{
    int kept = *fd;
    *fd = -1;
    return kept;
}

#endif
