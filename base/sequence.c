/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/sequence.h"

#include "base/file.h"
#include "base/scope.h"
#include "base/writer.h"

#include <stdio.h>

/* How many numbers the file reserves.  It is renewed at half, so that nobody waits for the disk. */
#define RESERVE 1000
#define SEQUENCE_MAX (1ULL << 52)

static void
save(struct sequence *sequence, uint64_t reserved)
{
    char text[32];
    snprintf(text, sizeof text, "%llu\n", (unsigned long long)reserved);
    writer_replace(sequence->path, text, 0600, WRITER_SYNCED);
    sequence->reserved = reserved;
}

void
sequence_open(struct sequence *sequence, const char *path, uint64_t used)
{
    snprintf(sequence->path, sizeof sequence->path, "%s", path);

    char *text = NULL;
    size_t size;
    uint64_t saved = 0;
    if (file_read(path, 32, &text, &size) == 0)
        saved = strtoull(text, NULL, 10);
    free(text);

    sequence->last = saved < SEQUENCE_MAX ? saved : 0;
    if (used < SEQUENCE_MAX && used > sequence->last)
        sequence->last = used;
    save(sequence, sequence->last + RESERVE);
}

uint64_t
sequence_next(struct sequence *sequence)
{
    if (sequence->reserved - sequence->last <= RESERVE / 2)
        save(sequence, sequence->last + RESERVE);
    return ++sequence->last;
}

void
sequence_close(struct sequence *sequence)
{
    if (sequence->reserved != sequence->last)
        save(sequence, sequence->last);
}
