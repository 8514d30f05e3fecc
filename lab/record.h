/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A record that the demo's guest writes, and its check.  Header only: the guest's init is linked statically without our
 * libraries. */
#ifndef BOTELLA_LAB_RECORD_H
#define BOTELLA_LAB_RECORD_H

#include <endian.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#define RECORD_BYTES 4096
#define RECORD_MAGIC 0x64726f636552746full

/* Little-endian: magic, number, boot id (text), then a pattern that depends on number and boot id, then a checksum. */
struct record {
    uint64_t magic;
    uint64_t number;
    char boot[40];
    uint64_t pattern[(RECORD_BYTES - 64) / 8];
    uint64_t checksum;
};
_Static_assert(sizeof(struct record) == RECORD_BYTES, "record fills a block");

/* FNV-1a, 64 bits, over 64-bit words. */
static inline uint64_t
record_checksum(const struct record *record)
{
    uint64_t hash = 0xcbf29ce484222325ull, word;
    for (size_t i = 0; i + 8 < RECORD_BYTES; i += 8) {
        memcpy(&word, (const uint8_t *)record + i, sizeof word);
        hash = (hash ^ word) * 0x100000001b3ull;
    }
    return hash;
}

static inline void
record_make(void *to, uint64_t number, const char *boot)
{
    struct record *record = to;
    memset(record, 0, sizeof *record);
    record->magic = htole64(RECORD_MAGIC);
    record->number = htole64(number);
    for (size_t i = 0; i < sizeof record->boot - 1 && boot[i]; i++)
        record->boot[i] = boot[i];
    uint64_t x = number * 0x9e3779b97f4a7c15ull + 1;
    for (size_t i = 0; i < sizeof record->pattern / sizeof record->pattern[0]; i++) {
        x ^= x << 13;
        x ^= x >> 7;
        x ^= x << 17;
        record->pattern[i] = htole64(x);
    }
    record->checksum = htole64(record_checksum(record));
}

static inline bool
record_valid(const void *from, uint64_t number)
{
    const struct record *record = from;
    return le64toh(record->magic) == RECORD_MAGIC && le64toh(record->number) == number &&
           le64toh(record->checksum) == record_checksum(record);
}

#endif
