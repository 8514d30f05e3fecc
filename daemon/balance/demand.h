/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How much CPU and memory a QEMU process asks for, on average over a window.
 *
 * CPU demand is the time that its threads have run plus the time that they have waited for a CPU,
 * so it keeps growing when the host is saturated.  Memory demand is resident plus swapped memory.
 */
#ifndef BOTELLA_DAEMON_BALANCE_DEMAND_H
#define BOTELLA_DAEMON_BALANCE_DEMAND_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define DEMAND_SAMPLES_PER_WINDOW 10

struct demand_sample {
    uint64_t at_ms;
    uint64_t run_ms, wait_ms; /* since the process began; the wait is that of its present threads */
    uint64_t bytes;
};

/* All zeros is empty. */
struct demand_window {
    struct demand_sample samples[DEMAND_SAMPLES_PER_WINDOW + 2]; /* oldest first */
    unsigned count;
};

struct demand {
    double cpus; /* negative: not known yet */
    uint64_t bytes;
    bool complete; /* the samples cover the whole window */
};

/* Reads /proc.  Returns false if the process is gone. */
bool demand_read(pid_t pid, uint64_t now_ms, struct demand_sample *ret_sample);
void demand_add(struct demand_window *window, const struct demand_sample *sample);
/* Waiting raises the CPU demand to at most 'cpus_max': a guest cannot use more than it has. */
struct demand demand_average(const struct demand_window *window, uint64_t window_ms,
                             double cpus_max);

#endif
