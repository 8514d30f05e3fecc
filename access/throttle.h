/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Slows down the guessing of passwords.  No I/O and no clock.
 *
 * An attempt counts as failed from the moment it begins, so parallel attempts gain nothing.  After
 * the free ones, each failure doubles the wait before the next attempt.
 */
#ifndef BOTELLA_ACCESS_THROTTLE_H
#define BOTELLA_ACCESS_THROTTLE_H

#include <stddef.h>
#include <stdint.h>

#define THROTTLE_KEYS_MAX 2048
#define THROTTLE_KEY_SIZE 72
#define THROTTLE_FIRST_WAIT_MS 10000u
#define THROTTLE_WAIT_MAX_MS (15u * 60 * 1000)
#define THROTTLE_FORGET_MS (60u * 60 * 1000)

struct throttle {
    unsigned free_attempts;
    uint64_t decay_ms; /* one failure is forgotten after each such time; 0: none */
    size_t count;
    struct throttle_entry {
        char key[THROTTLE_KEY_SIZE]; /* longer keys are cut */
        unsigned failures;
        uint64_t last_ms;    /* of the last attempt */
        uint64_t decayed_ms; /* up to when 'failures' has decayed */
    } entries[THROTTLE_KEYS_MAX];
};

/* Returns how long 'key' must wait before its next attempt; 0: not at all. */
uint64_t throttle_wait_ms(struct throttle *throttle, const char *key, uint64_t now_ms);
/* Counts an attempt.  In a full table it replaces the key that has the fewest failures. */
void throttle_begin(struct throttle *throttle, const char *key, uint64_t now_ms);
/* Takes one attempt back. */
void throttle_refund(struct throttle *throttle, const char *key);
/* Forgets all attempts of 'key'. */
void throttle_reset(struct throttle *throttle, const char *key);

#endif
