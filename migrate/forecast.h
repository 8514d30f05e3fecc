/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The arithmetic of pre-copy migration.  No I/O and no clock.
 *
 * Each pass sends what the guest has written during the one before.  QEMU stops the CPUs once the
 * rest can be sent within its downtime limit, so that limit is time spent in the pause.  A
 * migration therefore starts with a small limit, the aim, and relaxes it towards
 * migrate.max-downtime only if it does not converge.
 */
#ifndef BOTELLA_MIGRATE_FORECAST_H
#define BOTELLA_MIGRATE_FORECAST_H

#include <stdbool.h>
#include <stdint.h>

/* What one migration carries if the network is no limit (docs/reference/bench.md). */
#define FORECAST_STREAM_BYTES_PER_S UINT64_C(700000000)

struct forecast_input {
    uint64_t memory_bytes; /* to be sent in the first pass */
    uint64_t dirty_bytes_per_s;
    uint64_t bandwidth_bytes_per_s; /* 0 counts as 1 */
    uint64_t max_downtime_ms;
};

struct forecast {
    double total_ms;    /* of the transfer */
    double downtime_ms; /* of its last pass; the hand-over comes on top */
    double transferred_bytes;
    unsigned passes;
    unsigned throttle_percent; /* by which the CPUs must be slowed */
    bool finishes;             /* false: not even when throttled; the rest is then a lower bound */
};

/* The downtime limit to start with. */
uint64_t forecast_first_aim_ms(uint64_t max_downtime_ms);
/* The limit that follows 'aim_ms' when pass number 'pass' (from 1) has begun. */
uint64_t forecast_next_aim_ms(uint64_t aim_ms, uint64_t max_downtime_ms, uint64_t pass,
                              bool throttled);

#define FORECAST_PARALLEL_MAX 8u
#define FORECAST_LIMIT_MAX_MS (UINT64_C(7) * 86400000)
/* The default time limit of the copy.  'bytes_per_s' is the guest's bandwidth limit, or 0. */
uint64_t forecast_limit_ms(uint64_t memory_bytes, uint64_t bytes_per_s);

/* The least time that a migration can take.  'bytes_per_s' is the guest's bandwidth limit, or 0. */
uint64_t forecast_least_ms(uint64_t memory_bytes, uint64_t bytes_per_s);
/* The most bytes per second that a migration can hope for; 0 if nothing is known.  'measured' is
 * the rate of one that may have shared the network with 'parallel' - 1 others.  Either rate may be
 * 0. */
uint64_t forecast_best_rate(uint64_t measured, uint64_t link_bytes_per_s, unsigned parallel);
/* How many migrations at once fill a link (0: its speed is unknown), as far as the cores allow. */
unsigned forecast_parallel(uint64_t link_bytes_per_s, unsigned cores);

/* Assumes that the guest writes distinct pages at a constant rate, which is the worst case. */
struct forecast forecast_run(const struct forecast_input *input);

#endif
