/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/flock/image.h"

#define USES 100u
#define DENIES 200u
#define RANGE 10u /* QEMU has five permissions */
#define WRITE 1u

static bool
covers(const struct vmfs_span *span, uint64_t byte)
{
    return span->first <= byte && byte <= span->last;
}

static unsigned
covered(const struct vmfs_span *span)
{
    return (covers(span, USES + WRITE) ? VMFS_IMAGE_WRITES : 0) |
           (covers(span, DENIES + WRITE) ? VMFS_IMAGE_DENIES_WRITES : 0);
}

static bool
is_within(const struct vmfs_span *span, uint64_t first)
{
    return span->first >= first && span->last < first + RANGE;
}

static unsigned
image_of(const struct vmfs_span *span, enum vmfs_flock_mode mode)
{
    bool counts = span->mode == mode && (is_within(span, USES) || is_within(span, DENIES));
    return counts ? covered(span) : 0;
}

unsigned
vmfs_image_wanted(const struct vmfs_flock *flock)
{
    if (flock->kind != VMFS_FLOCK_SPAN)
        return 0;
    return image_of(&flock->span, flock->test ? VMFS_FLOCK_EXCLUSIVE : VMFS_FLOCK_SHARED);
}

unsigned
vmfs_image_held(const struct vmfs_spans *spans, const struct vmfs_span *unlocked)
{
    unsigned image = 0;
    for (const struct vmfs_span *span = spans->first; span; span = span->next) {
        unsigned gone = unlocked && unlocked->owner == span->owner ? covered(unlocked) : 0;
        image |= image_of(span, VMFS_FLOCK_SHARED) & ~gone;
    }
    return image;
}

struct vmfs_span
vmfs_image_blocker(unsigned image)
{
    uint64_t byte = (image & VMFS_IMAGE_WRITES ? USES : DENIES) + WRITE;
    return (struct vmfs_span){ .first = byte, .last = byte, .mode = VMFS_FLOCK_SHARED };
}
