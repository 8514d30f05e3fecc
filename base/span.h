/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A range of bytes in a file. */
#ifndef BOTELLA_BASE_SPAN_H
#define BOTELLA_BASE_SPAN_H

#include <stdint.h>

/* The bytes from 'begin' up to 'end'; none if they are equal. */
struct byte_span {
    uint64_t begin, end;
};

static inline struct byte_span
span_at(uint64_t offset, uint64_t size)
{
    return (struct byte_span){ offset, offset + size };
}

static inline bool
span_is_empty(struct byte_span span)
{
    return span.begin == span.end;
}

static inline bool
span_overlaps(struct byte_span one, struct byte_span other)
{
    return !span_is_empty(one) && !span_is_empty(other) && one.begin < other.end &&
           other.begin < one.end;
}

/* Makes 'span' cover 'other' too. */
static inline void
span_widen(struct byte_span *span, struct byte_span other)
{
    if (span_is_empty(other))
        return;
    if (span_is_empty(*span))
        *span = other;

    if (other.begin < span->begin)
        span->begin = other.begin;
    if (other.end > span->end)
        span->end = other.end;
}

#endif
