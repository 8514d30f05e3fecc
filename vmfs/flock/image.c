/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/flock/image.h"

#include "base/scope.h"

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

static bool
is_image(const struct vmfs_span *span, enum vmfs_flock_mode mode)
{
    return span->mode == mode && (is_within(span, USES) || is_within(span, DENIES));
}

bool
vmfs_image_is_meant(const struct vmfs_flock *flock)
{
    return flock->kind == VMFS_FLOCK_SPAN &&
           is_image(&flock->span, flock->test ? VMFS_FLOCK_EXCLUSIVE : VMFS_FLOCK_SHARED);
}

unsigned
vmfs_image_wanted(const struct vmfs_flock *flock)
{
    return vmfs_image_is_meant(flock) ? covered(&flock->span) : 0;
}

unsigned
vmfs_image_held(const struct vmfs_spans *spans, const struct vmfs_span *unlocked)
{
    unsigned image = 0;
    for (const struct vmfs_span *span = spans->first; span; span = span->next) {
        unsigned gone = unlocked && unlocked->owner == span->owner ? covered(unlocked) : 0;
        if (is_image(span, VMFS_FLOCK_SHARED))
            image |= covered(span) & ~gone;
    }
    return image;
}

static enum vmfs_flock_mode
plain_mode(const struct vmfs_span *span)
{
    return is_image(span, VMFS_FLOCK_SHARED) ? VMFS_FLOCK_NONE : span->mode;
}

enum vmfs_flock_mode
vmfs_image_plain_mode(const struct vmfs_spans *spans, const struct vmfs_span *what)
{
    enum vmfs_flock_mode mode = what ? plain_mode(what) : VMFS_FLOCK_NONE;
    for (const struct vmfs_span *span = spans->first; span; span = span->next) {
        bool is_replaced = what && span->owner == what->owner && span->first >= what->first &&
                           span->last <= what->last;
        if (!is_replaced)
            mode = MAX_OF(mode, plain_mode(span));
    }
    return mode;
}

struct vmfs_span
vmfs_image_blocker(unsigned image)
{
    uint64_t byte = (image & VMFS_IMAGE_WRITES ? USES : DENIES) + WRITE;
    return (struct vmfs_span){ .first = byte, .last = byte, .mode = VMFS_FLOCK_SHARED };
}
