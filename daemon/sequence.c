/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/sequence.h"

#include "base/file.h"
#include "base/log.h"
#include "base/scope.h"

#include <stdio.h>

#define RESERVE 1000 /* numbers per synchronous write */
#define SEQUENCE_MAX (1ULL << 52)

static void
save(struct sequence *sequence, uint64_t reserved)
{
    char text[32];
    int length = snprintf(text, sizeof text, "%llu\n", (unsigned long long)reserved);
    int error = file_replace(sequence->path, text, (size_t)length, 0600);
    if (error)
        log_warn("cannot write %s: %s; numbers may repeat after a restart", sequence->path,
                 bot_strerror(error));
    sequence->reserved = reserved;
}

void
sequence_open(struct sequence *sequence, const char *path, uint64_t used)
{
    char *text = NULL;
    size_t size;
    snprintf(sequence->path, sizeof sequence->path, "%s", path);
    uint64_t saved = file_read(path, 32, &text, &size) ? 0 : strtoull(text, NULL, 10);
    free(text);
    sequence->last = saved < SEQUENCE_MAX ? saved : 0;
    if (used < SEQUENCE_MAX && used > sequence->last)
        sequence->last = used;
    sequence->reserved = sequence->last;
}

uint64_t
sequence_next(struct sequence *sequence)
{
    if (sequence->last == sequence->reserved)
        save(sequence, sequence->last + RESERVE);
    return ++sequence->last;
}

void
sequence_close(struct sequence *sequence)
{
    if (sequence->reserved != sequence->last)
        save(sequence, sequence->last);
}
