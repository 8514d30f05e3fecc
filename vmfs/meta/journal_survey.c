/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/meta/journal_survey.h"

#include "base/scope.h"
#include "lock/slot.h"
#include "vmfs/format/geometry.h"
#include "vmfs/iobatch.h"
#include "vmfs/meta/journal_ring.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>

#define TWIN_PLACES_MAX 16U /* in a group */

/* --- finding twins ---------------------------------------------------------------------------- */

uint64_t
journal_twin_place(const struct vmfs_super *super, uint64_t group, unsigned n)
{
    uint64_t group_bytes = (uint64_t)super->group_clusters << super->cluster_shift;
    uint64_t at = VMFS_MIB + n * super->journal_bytes;

    /* A mirror that is added later needs the second halves of the last groups. */
    if (n >= TWIN_PLACES_MAX || at + super->journal_bytes > group_bytes / 2)
        return 0;
    return vmfs_group_lock_address(super, group) + at;
}

/* Reads single blocks together.  One that the array has lost has its error, and is no failure. */
static int
read_blocks(struct lun_queue *queue, struct vmfs_io_item *items, unsigned count)
{
    (void)!vmfs_iobatch_run(queue, LUN_READ, items, count); /* each item has its result */

    for (unsigned i = 0; i < count; i++)
        if (items[i].result && items[i].result != BOT_EMEDIUM)
            return items[i].result;
    return 0;
}

static struct vmfs_io_item
block_item(uint64_t offset, void *data)
{
    return (struct vmfs_io_item){ .offset = offset, .data = data, .size = VMFS_BLOCK_BYTES };
}

int
journal_twins_find(struct lun_queue *queue, const struct vmfs_super *super, uint64_t groups,
                   journal_twin_visitor *visit, void *arg)
{
    CLEANUP_FREE uint8_t *pages = aligned_alloc(VMFS_BLOCK_BYTES,
                                                (size_t)TWIN_PLACES_MAX * VMFS_BLOCK_BYTES);
    if (!pages)
        return -ENOMEM;

    for (uint64_t group = 0; group < groups; group++) {
        struct vmfs_io_item items[TWIN_PLACES_MAX];
        unsigned count = 0;

        for (uint64_t twin; (twin = journal_twin_place(super, group, count)); count++)
            items[count] = block_item(twin, pages + (size_t)count * VMFS_BLOCK_BYTES);
        int error = read_blocks(queue, items, count);
        if (error)
            return error;

        for (const struct vmfs_io_item *item = items; item < items + count; item++) {
            struct journal_anchor anchor;
            if (item->result ||
                journal_anchor_parse(vmfs_super_made_as(super), item->offset, item->data, &anchor))
                continue;
            if (anchor.is_twin && visit(arg, item->offset, &anchor))
                return 0;
        }
    }
    return 0;
}

static bool
take_own_twin(void *arg, uint64_t twin, const struct journal_anchor *anchor)
{
    struct journal_survey *survey = arg;

    if (journal_anchor_is_of(anchor, survey->place) &&
        anchor->place.generation == survey->place->generation)
        survey->twin.twin = twin;
    return survey->twin.twin != 0;
}

static int
search_twin(struct journal_survey *survey, const struct vmfs_super *super)
{
    alignas(VMFS_BLOCK_BYTES) uint8_t data[VMFS_BLOCK_BYTES];
    const struct vmfs_disk_volume *volume = (const void *)data;
    uint64_t block = (VMFS_VOLUME_OFFSET >> VMFS_BLOCK_SHIFT) + 1;

    int error = lun_read(survey->queue, block << VMFS_BLOCK_SHIFT, data, sizeof data);
    if (error && error != BOT_EMEDIUM)
        return error;

    uint64_t groups = vmfs_groups_usable(super);
    if (!error && !vmfs_block_check(super, data, block, VMFS_BLOCK_VOLUME, NULL))
        groups = le64toh(volume->groups_begun);
    return journal_twins_find(survey->queue, super, groups, take_own_twin, survey);
}

/* --- the survey ------------------------------------------------------------------------------- */

static uint64_t
twin_named_by(const struct journal_survey *survey, const struct vmfs_super *super)
{
    struct journal_place twin = *survey->place;

    twin.offset = survey->end.commit.twin;
    return journal_place_is_valid(&twin, super->size_bytes) ? twin.offset : 0;
}

/* What other blocks say about the end of the journal's own ring. */
struct glance {
    uint64_t beat_end;
    bool was_never_opened; /* in this generation */
    enum journal_behind in_twin;
};

static uint64_t
end_in_beat(const struct vmfs_super *super, const struct journal_place *place, const uint8_t *data)
{
    struct slot_beat beat;

    if (slot_beat_decode(data, place->slot, super->volume_key, &beat) ||
        beat.generation != place->generation)
        return 0;
    return beat.journal_end % VMFS_BLOCK_BYTES || beat.journal_end > JOURNAL_POSITION_MAX
               ? 0
               : beat.journal_end;
}

static bool
is_anchor_of_unused(const struct journal_place *place, const uint8_t *data)
{
    struct journal_anchor anchor;

    if (journal_is_filler(data))
        return true;
    return !journal_anchor_parse(place->volume, place->offset, data, &anchor) &&
           anchor.place.generation != place->generation;
}

/* One round trip, which is all that an intact journal needs of its twin. */
static int
take_glance(struct journal_survey *survey, const struct vmfs_super *super,
            struct glance *ret_glance)
{
    enum { BEAT, ANCHOR, TWIN_ANCHOR, TWIN_END, BLOCKS };
    alignas(VMFS_BLOCK_BYTES) uint8_t data[BLOCKS][VMFS_BLOCK_BYTES];
    const struct journal_place *place = survey->place;
    uint64_t twin = survey->twin.twin;
    uint64_t beat = VMFS_BEAT_OFFSET + (uint64_t)place->slot * LOCK_PLACE_BYTES;
    struct vmfs_io_item items[BLOCKS] = {
        [BEAT] = block_item(beat, data[BEAT]),
        [ANCHOR] = block_item(place->offset, data[ANCHOR]),
        [TWIN_ANCHOR] = block_item(twin, data[TWIN_ANCHOR]),
        [TWIN_END] = block_item(journal_offset_in(place, twin, survey->end.next_position),
                                data[TWIN_END]),
    };

    int error = read_blocks(survey->queue, items, twin ? BLOCKS : TWIN_ANCHOR);
    if (error)
        return error;

    *ret_glance = (struct glance){
        .beat_end = items[BEAT].result ? 0 : end_in_beat(super, place, data[BEAT]),
        .was_never_opened = survey->end.empty && !items[ANCHOR].result &&
                            is_anchor_of_unused(place, data[ANCHOR]),
    };
    if (!twin)
        return 0;

    const uint8_t *behind = items[TWIN_END].result ? NULL : data[TWIN_END];
    ret_glance->in_twin = journal_judge_behind(place, &survey->end, behind);
    if (!items[TWIN_ANCHOR].result && journal_ring_is_twin(place, twin, data[TWIN_ANCHOR]))
        survey->confirmed_twin = twin;
    return 0;
}

/* Takes the twin's end if that is the later one.  '*behind' is judged anew for both rings. */
static int
add_twin(struct journal_survey *survey, enum journal_behind *behind)
{
    struct journal_end end;
    uint64_t durable;
    enum journal_behind in_twin;

    int error = journal_scan_last(survey->queue, survey->place, &survey->twin, &end, &durable);
    if (error)
        return error;

    survey->durable = MAX_OF(survey->durable, durable);
    if (!end.empty && (survey->end.empty || end.commit.position >= survey->end.next_position)) {
        survey->end = end;
        survey->is_damaged = true;
    }

    error = journal_scan_behind(survey->queue, survey->place, &survey->own, &survey->end, behind);
    if (!error)
        error = journal_scan_behind(survey->queue, survey->place, &survey->twin, &survey->end,
                                    &in_twin);
    if (!error)
        *behind = MAX_OF(*behind, in_twin);
    return error;
}

/* Asks the twin whatever the journal's own ring has left open. */
static int
ask_twin(struct journal_survey *survey, const struct vmfs_super *super, const struct glance *glance,
         enum journal_behind *behind)
{
    bool lacks_more = survey->durable > survey->end.next_position;
    bool is_plain = *behind == JOURNAL_BEHIND_UNTOUCHED && !lacks_more;

    if (survey->twin.twin)
        return is_plain && glance->in_twin != JOURNAL_BEHIND_BEGUN ? 0 : add_twin(survey, behind);

    /* The commits that name it may all be lost. */
    if (!survey->end.empty && !lacks_more && *behind != JOURNAL_BEHIND_DAMAGE)
        return 0;
    int error = search_twin(survey, super);
    survey->confirmed_twin = survey->twin.twin;
    return error || !survey->twin.twin ? error : add_twin(survey, behind);
}

int
journal_survey_take(struct lun_queue *queue, const struct vmfs_super *super,
                    const struct journal_place *place, struct journal_survey *ret_survey)
{
    struct journal_survey *survey = ret_survey;
    enum journal_behind behind;
    struct glance glance;

    *survey = (struct journal_survey){ .queue = queue, .place = place };
    int error = journal_scan_last(queue, place, &survey->own, &survey->end, &survey->durable);
    if (!error)
        error = journal_scan_behind(queue, place, &survey->own, &survey->end, &behind);
    if (error)
        return error;

    survey->twin.twin = twin_named_by(survey, super);
    error = take_glance(survey, super, &glance);
    if (error)
        return error;

    survey->durable = MAX_OF(survey->durable, glance.beat_end);
    if (glance.was_never_opened && !survey->durable)
        return 0;

    survey->is_damaged = survey->own.has_gap || behind == JOURNAL_BEHIND_DAMAGE;
    error = ask_twin(survey, super, &glance, &behind);
    if (error)
        return error;

    survey->lacks_tail = survey->end.empty || behind == JOURNAL_BEHIND_DAMAGE ||
                         survey->durable > survey->end.next_position;
    survey->durable = MAX_OF(survey->durable, survey->end.next_position);
    return 0;
}

void
journal_survey_free(struct journal_survey *survey)
{
    journal_window_free(&survey->own);
    journal_window_free(&survey->twin);
}

int
journal_survey_read(struct journal_survey *survey, uint64_t position,
                    struct journal_commit *ret_commit, uint8_t **ret_stream)
{
    int error = journal_scan_commit(survey->queue, survey->place, &survey->own, position,
                                    ret_commit, ret_stream);
    if (!journal_scan_is_missing(error))
        return error;

    survey->is_damaged = true;
    if (!survey->twin.twin)
        return error;
    return journal_scan_commit(survey->queue, survey->place, &survey->twin, position, ret_commit,
                               ret_stream);
}
