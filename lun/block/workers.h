/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Threads for system calls that block: as many as are needed at once, up to a limit. */
#ifndef BOTELLA_LUN_BLOCK_WORKERS_H
#define BOTELLA_LUN_BLOCK_WORKERS_H

#include "base/err.h"

#include <stdbool.h>

/* Embedded in what is to be done. */
struct worker_job {
    void (*work)(struct worker_job *job);       /* on a worker; may block */
    void (*done)(struct worker_job *job);       /* by workers_reap() */
    struct worker_job *next;
};

struct workers;

#define WORKERS_MAX 64

/* Has up to 'most' threads (at most WORKERS_MAX), the first one now.  'finished' is called on a worker whenever workers_reap() has
 * something to do.  Returns 0 or a negative error. */
int workers_open(unsigned most, void (*finished)(void *arg), void *arg, struct workers **ret_workers) BOT_CHECK_RESULT;
/* There may be 'most' threads from now on, if that is more than before. */
void workers_allow(struct workers *workers, unsigned most);
/* Waits until everything pushed has been worked on (done() is not called any more); NULL is fine. */
void workers_close(struct workers *workers);
/* Has 'job' worked on; in order, as far as there are threads.  From any thread. */
void workers_push(struct workers *workers, struct worker_job *job);
/* Calls done() of what is finished. */
void workers_reap(struct workers *workers);

#endif
