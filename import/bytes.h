/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Little-endian fields at fixed offsets of a buffer that is known to hold them. */
#ifndef BOTELLA_IMPORT_BYTES_H
#define BOTELLA_IMPORT_BYTES_H

#include <endian.h>
#include <stdint.h>
#include <string.h>

static inline uint64_t
le_at(const void *buffer, size_t offset, size_t width)
{
    uint64_t value = 0;
    memcpy(&value, (const char *)buffer + offset, width);
    return le64toh(value);
}

/* The result is wide, so that the product of two fields cannot overflow. */
static inline uint64_t
le32_at(const void *buffer, size_t offset)
{
    return le_at(buffer, offset, 4);
}

static inline uint64_t
le64_at(const void *buffer, size_t offset)
{
    return le_at(buffer, offset, 8);
}

#endif
