/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A file that lines are appended to.  When it is full it becomes PATH.1, replacing the last one. */
#ifndef BOTELLA_DAEMON_LOGFILE_H
#define BOTELLA_DAEMON_LOGFILE_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

struct logfile {
    char path[PATH_MAX];
    int fd; /* -1: not open */
    off_t size, limit;
    bool failed; /* the last line was not written */
};

void logfile_open(struct logfile *file, const char *path, off_t limit);
/* Appends 'line' and a newline.  A line that cannot be written is lost, and sets 'failed'. */
void logfile_append(struct logfile *file, const char *line);
void logfile_close(struct logfile *file);

#endif
