/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Serial consoles.  QEMU itself writes all that a guest says to the console's log (chardev logfile), attached or not,
 * with or without botellad: nothing is lost.  It also listens on a UNIX socket, where one terminal at a time can
 * attach.
 */
#ifndef BOTELLA_HYPERVISOR_HOST_CONSOLE_H
#define BOTELLA_HYPERVISOR_HOST_CONSOLE_H

#include "base/err.h"

#include <stdint.h>
#include <sys/types.h>

#define CONSOLE_ESCAPE 0x1d             /* Ctrl-] */
#define CONSOLE_LOG_BYTES (4u << 20)    /* a log is cut to half when it gets longer */

enum console_end {
    CONSOLE_ESCAPED,                    /* the user pressed Ctrl-] */
    CONSOLE_CLOSED,                     /* QEMU closed it: the guest has ended */
    CONSOLE_NO_INPUT,                   /* 'in' has ended and 'until_close' was not asked for */
};

/*
 * Attaches 'in' and 'out' to the UNIX socket 'path' until the end.  If 'in' is a terminal it is raw meanwhile, and
 * restored. With 'until_close' the end of 'in' is no end: output goes on.  Blocks; for tools.  Returns 0 or -errno of
 * connecting or talking.
 */
int console_attach(const char *path, int in, int out, int until_close, enum console_end *ret_end) BOT_CHECK_RESULT;

/*
 * Cuts the log 'path' down to about half of 'limit' bytes if it is longer, beginning at a line.  QEMU goes on writing
 * to it (it appends): where the filesystem can take a range out of a file (ext4, xfs) nothing is lost; elsewhere it is
 * rewritten, and left for another time when something was written meanwhile.  Returns 0 or -errno; -ENOENT if there is
 * none.
 */
int console_log_trim(const char *path, uint64_t limit) BOT_CHECK_RESULT;

/* Makes the listening UNIX socket 'path' (mode 0600), replacing one that is there.  Returns its descriptor or
 * -errno. */
int console_listen(const char *path) BOT_CHECK_RESULT;

#endif
