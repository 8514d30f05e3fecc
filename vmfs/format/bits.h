/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Looking for runs of zeros in a bitmap as it stands on disk: bit n is bits[n / 8] >> (n % 8) & 1. */
#ifndef BOTELLA_VMFS_FORMAT_BITS_H
#define BOTELLA_VMFS_FORMAT_BITS_H

#include <endian.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

static inline bool
bits_get(const uint8_t *bits, uint32_t n)
{
    return bits[n / 8] >> (n % 8) & 1;
}

static inline void
bits_set(uint8_t *bits, uint32_t n, bool value)
{
    uint8_t bit = (uint8_t)(1u << (n % 8));
    bits[n / 8] = (uint8_t)(value ? bits[n / 8] | bit : bits[n / 8] & ~bit);
}

/* The 64 bits from 'n', a multiple of 64; 'bits' must be readable there. */
static inline uint64_t
bits_word(const uint8_t *bits, uint32_t n)
{
    uint64_t word;
    memcpy(&word, bits + n / 8, sizeof word);
    return le64toh(word);
}

/* Returns the first n in [from, to) whose bit is 'value', or 'to'. 'bits' must be a multiple of 8 bytes long. */
static inline uint32_t
bits_find(const uint8_t *bits, uint32_t from, uint32_t to, bool value)
{
    for (uint32_t n = from; n < to;) {
        uint64_t word = bits_word(bits, n / 64 * 64);
        word = (value ? word : ~word) >> (n % 64);
        if (word) {
            n += (uint32_t)__builtin_ctzll(word);
            return n < to ? n : to;
        }
        n = n / 64 * 64 + 64;
    }
    return to;
}

/* How many bits of [from, to) are set. */
static inline uint32_t
bits_count(const uint8_t *bits, uint32_t from, uint32_t to)
{
    uint32_t count = 0;
    for (uint32_t n = from; n < to; n = n / 64 * 64 + 64) {
        uint64_t word = bits_word(bits, n / 64 * 64) >> (n % 64);
        count += (uint32_t)__builtin_popcountll(to - n < 64 ? word & ((1ull << (to - n)) - 1) : word);
    }
    return count;
}

#endif
