/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/keep.h"

#include "base/scope.h"

#define MINUTE_MS 60000LL
#define HOUR_MS (60 * MINUTE_MS)
#define DAY_MS (24 * HOUR_MS)
#define JUMP_MS (10 * MINUTE_MS) /* a shorter step of the clock is taken as it is */
#define SETBACKS_MAX 8           /* hosts whose clocks disagree must not keep every point */

/* A walk from the newest point to older ones. */
struct walk {
    int64_t age_ms;     /* the time that counts */
    int64_t doubted_ms; /* gaps that do not count yet */
    int64_t undone_ms;  /* steps back that no earlier gap has made up for */
    unsigned setbacks;  /* steps back that were met */
};

/* Moves on to the next older point, which was stored 'gap_ms' before the present one by the clock.
 * Returns whether the points on both sides of the gap stay, as the evidence of a jump. */
static bool
cross(struct walk *walk, int64_t gap_ms, int64_t keep_ms)
{
    /* The clock was set back.  That undoes either time that was counted, or an earlier gap. */
    if (gap_ms < -JUMP_MS && walk->setbacks++ < SETBACKS_MAX) {
        if (walk->age_ms >= -gap_ms)
            walk->age_ms += gap_ms;
        else
            walk->undone_ms -= gap_ms;
        return walk->age_ms <= keep_ms;
    }

    int64_t undone_ms = gap_ms > JUMP_MS ? MIN_OF(gap_ms, walk->undone_ms) : 0;
    walk->undone_ms -= undone_ms;
    gap_ms -= undone_ms;

    /* A long gap may be a jump, until the clock has run on for long enough. */
    if (gap_ms > JUMP_MS && walk->age_ms + walk->doubted_ms < MIN_OF(gap_ms, keep_ms)) {
        walk->doubted_ms += gap_ms;
        return true;
    }

    walk->age_ms += MAX_OF(gap_ms, (int64_t)0);
    return false;
}

bool
site_keeps(const int64_t *times_ms, size_t count, size_t index, int64_t now_ms, int64_t keep_ms)
{
    static const struct {
        int64_t every_ms, for_ms;
    } tiers[] = {
        { .every_ms = 5 * MINUTE_MS, .for_ms = HOUR_MS },
        { .every_ms = HOUR_MS, .for_ms = DAY_MS },
        { .every_ms = DAY_MS, .for_ms = INT64_MAX },
    };

    if (index < SITE_KEEP_LAST)
        return true;

    /* While no cycle fits on the volume, points must expire without a new one. */
    int64_t waited_ms = now_ms - times_ms[0];
    struct walk walk = { .age_ms = waited_ms > 0 && waited_ms <= keep_ms ? waited_ms : 0 };
    for (size_t i = 1; i < index; i++)
        cross(&walk, times_ms[i - 1] - times_ms[i], keep_ms);

    /* The point was the replica's state until the next one arrived, which is 'age_ms' ago. */
    int64_t superseded_ms = times_ms[index - 1];
    int64_t age_ms = walk.age_ms;
    if (cross(&walk, superseded_ms - times_ms[index], keep_ms))
        return true;

    if (index == count - 1) {
        /* The first point may be superseded before any of the fixed times. */
        if (age_ms <= keep_ms)
            return true;
    } else if (cross(&walk, times_ms[index] - times_ms[index + 1], keep_ms)) {
        return true;
    }

    /* It stays if it was the replica's state at one of the fixed times that are still kept. */
    for (size_t i = 0; i < ARRAY_SIZE(tiers); i++) {
        int64_t mark_ms = ROUND_DOWN(superseded_ms, tiers[i].every_ms);
        if (mark_ms > times_ms[index] &&
            age_ms + superseded_ms - mark_ms <= MIN_OF(tiers[i].for_ms, keep_ms))
            return true;
    }
    return false;
}

int64_t
site_time_passed(int64_t from_ms, int64_t to_ms, int64_t keep_ms)
{
    int64_t gap_ms = MAX_OF(to_ms - from_ms, (int64_t)0);
    return gap_ms <= DAY_MS + HOUR_MS ? gap_ms : MIN_OF(gap_ms, keep_ms / 8);
}
