/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Locked bytes of a file; spans.h has the picture. */
#include "vmfs/flock/spans.h"

#include "base/scope.h"

#include <assert.h>
#include <errno.h>

static bool
overlap(const struct vmfs_span *a, const struct vmfs_span *b)
{
    return a->first <= b->last && b->first <= a->last;
}

/* Whether 'a' and 'b' have a byte in common, or none between them. */
static bool
touch(const struct vmfs_span *a, const struct vmfs_span *b)
{
    return a->first <= b->last + 1 && b->first <= a->last + 1;
}

bool
vmfs_spans_has(const struct vmfs_spans *spans, const struct vmfs_span *what)
{
    const struct vmfs_span *span = spans->first;
    while (span && !(span->owner == what->owner && overlap(span, what)))
        span = span->next;
    return span != NULL;
}

const struct vmfs_span *
vmfs_spans_blocker(const struct vmfs_spans *spans, const struct vmfs_span *wanted)
{
    for (const struct vmfs_span *span = spans->first; span; span = span->next)
        if (span->owner != wanted->owner && overlap(span, wanted) &&
            (span->mode == VMFS_FLOCK_EXCLUSIVE || wanted->mode == VMFS_FLOCK_EXCLUSIVE))
            return span;
    return NULL;
}

/* Takes the bytes of 'what' out of '*at', which has some of them; 'spare' becomes the second part if two are left.  Returns the place of
 * what comes next. */
static struct vmfs_span **
cut(struct vmfs_span **at, const struct vmfs_span *what, struct vmfs_span *spare)
{
    struct vmfs_span *span = *at;
    bool before = span->first < what->first, after = span->last > what->last;
    if (!before && !after) {
        *at = span->next;
        free(span);
        return at;
    }
    if (before && after) {
        *spare = *span;
        spare->first = what->last + 1;
        span->next = spare;
        span->last = what->first - 1;
        return &spare->next;
    }
    if (before)
        span->last = what->first - 1;
    else
        span->first = what->last + 1;
    return &span->next;
}

/* Whether 'what' takes bytes out of the middle of a span. */
static bool
splits(const struct vmfs_spans *spans, const struct vmfs_span *what)
{
    const struct vmfs_span *span = spans->first;
    while (span && (span->owner != what->owner || span->mode == what->mode || span->first >= what->first || span->last <= what->last))
        span = span->next;
    return span != NULL;
}

/* Takes the bytes of 'what', and what can be one with it, from what its owner has; 'what' grows by the latter. */
static void
make_room(struct vmfs_spans *spans, struct vmfs_span *what, struct vmfs_span *spare)
{
    const struct vmfs_span bytes = *what;
    for (struct vmfs_span **at = &spans->first; *at;) {
        struct vmfs_span *span = *at;
        if (span->owner == bytes.owner && span->mode == bytes.mode && touch(span, &bytes)) {
            what->first = MIN_OF(what->first, span->first);
            what->last = MAX_OF(what->last, span->last);
            *at = span->next;
            free(span);
        } else if (span->owner == bytes.owner && overlap(span, &bytes)) {
            at = cut(at, &bytes, spare);
        } else {
            at = &span->next;
        }
    }
}

int
vmfs_spans_set(struct vmfs_spans *spans, const struct vmfs_span *what)
{
    struct vmfs_span grown = *what, *new = NULL, *spare = NULL;
    assert(what->first <= what->last && what->last <= INT64_MAX);
    if (what->mode != VMFS_FLOCK_NONE && !(new = malloc(sizeof *new)))
        return -ENOLCK;
    if (splits(spans, what) && !(spare = malloc(sizeof *spare))) {
        free(new);
        return -ENOLCK;
    }
    make_room(spans, &grown, spare);
    if (new) {
        *new = grown;
        new->next = spans->first;
        spans->first = new;
    }
    return 0;
}

const struct vmfs_span *
vmfs_spans_through(const struct vmfs_spans *spans, uint64_t handle)
{
    const struct vmfs_span *span = spans->first;
    while (span && span->handle != handle)
        span = span->next;
    return span;
}

void
vmfs_spans_clear(struct vmfs_spans *spans)
{
    while (spans->first) {
        struct vmfs_span *span = spans->first;
        spans->first = span->next;
        free(span);
    }
}
