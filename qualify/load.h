/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Threads that write durable records (judge.h), and verify each before they overwrite it. */
#ifndef BOTELLA_QUALIFY_LOAD_H
#define BOTELLA_QUALIFY_LOAD_H

#include "qualify/step.h"

#include <pthread.h>

#define LOAD_WRITERS 8
#define LOAD_NAME_SIZE 100

struct load {
    char file[LOAD_NAME_SIZE];
    int fd;
    atomic_bool stopping, mismatch;
    atomic_int error; /* an errno that has ended a writer */
    unsigned count;
    pthread_t watcher; /* it does no I/O, so it is late only if this host has stalled */
    bool is_watched;
    atomic_bool has_ended;
    uint64_t stalled_ms;
    struct load_writer {
        struct load *load;
        pthread_t thread;
        atomic_uint acknowledged;
        uint64_t slowest_ms;
    } writers[LOAD_WRITERS];
};

/* Writes the name of the file that 'host' uses for 'purpose'.  Returns 'to'. */
const char *load_name(const struct step *step, const char *purpose, const char *host,
                      char to[LOAD_NAME_SIZE]);
/* Returns once all are writing.  load_stop() follows either way. */
bool load_start(struct step *step, const char *purpose, struct load *load);
/* Whether every writer completes some more records within 'ms'. */
bool load_advances(struct load *load, uint64_t ms);
/* Fails if a record was not read back as written. */
bool load_stop(struct step *step, struct load *load);
/* Adds "file", "acknowledged", "slowest_ms" and "stalled_ms" to the result. */
void load_report(struct step *step, const struct load *load);
/* Adds the "rings" of 'file' to the result. */
bool load_read(struct step *step, const char *file);

#endif
