/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/inherit.h"

#include "backup/reader.h"
#include "base/scope.h"
#include "base/table.h"

#include <errno.h>
#include <string.h>

/* A pack of which less than 1/7 is in use is always retired: that costs little. */
#define SPARSE_PACK 7
/* So are the emptiest of the others, while the unused bytes exceed both 1/5 of the used ones and a
 * size that is not worth the work. */
#define UNUSED_PARTS 5
#define UNUSED_BYTES_MIN (256U << 10)

struct heir {
    struct backup_store *store;
    const struct backup_plan *plan;
    struct backup_point *parent;
    struct backup_inheritance *inherited;
    struct backup_pack *packs; /* 'live' counts the pages that are shared, or not yet decided */
    size_t first_needed;       /* no retired pack before this one is still in use */
};

int
backup_base_of(const struct backup_plan *plan, const struct backup_source *source)
{
    if (!plan->parent || !source->changed)
        return -1;
    return backup_point_file(plan->parent, json_str(source->entry, "name"));
}

/* --- packs ------------------------------------------------------------------------------------ */

/* In stored bytes. */
struct usage {
    uint64_t used, size;
    size_t pack;
};

static int
emptiest_first(const void *left, const void *right)
{
    const struct usage *a = left, *b = right;
    uint64_t x = a->used * b->size, y = b->used * a->size;
    if (x != y)
        return x < y ? -1 : 1;
    return a->pack < b->pack ? -1 : a->pack > b->pack;
}

/* The catalog does not say how well each frame was compressed, so this is an estimate. */
static void
estimate_usage(const struct backup_point *parent, struct usage *usages)
{
    for (size_t i = 0; i < parent->pack_count; i++) {
        const struct backup_pack *pack = &parent->packs[i];
        double share = pack->raw ? (double)pack->live / (double)pack->raw : 0;
        /* Botella 0.3.0 has put whole indexes beside little data. */
        uint64_t used = MIN_OF((uint64_t)(share * pack->size), BACKUP_STORED_MAX(pack->live));
        usages[i] = (struct usage){ .used = used, .size = pack->size, .pack = i };
    }

    for (size_t i = 0; i < parent->page_count; i++) {
        const struct backup_frame *frame = &parent->pages[i].frame;
        if (backup_pack_has_twin(parent, frame->pack))
            usages[frame->pack + 1].used += frame->stored;
        if (!parent->packs[frame->pack].raw)
            usages[frame->pack].used += frame->stored;
    }
}

static void
retire_packs(const struct heir *heir, struct usage *usages)
{
    const struct backup_point *parent = heir->parent;
    uint64_t used = 0, size = 0;

    estimate_usage(parent, usages);
    for (size_t i = 0; i < parent->pack_count; i++) {
        used += usages[i].used;
        size += usages[i].size;
    }
    uint64_t allowed = used + MAX_OF(used / UNUSED_PARTS, (uint64_t)UNUSED_BYTES_MIN);

    qsort(usages, parent->pack_count, sizeof *usages, emptiest_first);
    for (const struct usage *it = usages; it < usages + parent->pack_count; it++) {
        const struct backup_pack *pack = &parent->packs[it->pack];
        bool is_sparse = it->used * SPARSE_PACK < it->size;
        if (size <= allowed && !is_sparse && !backup_survey_fault(heir->plan->survey, pack))
            continue;

        heir->inherited->retired[it->pack] = true;
        heir->inherited->retired_bytes += pack->live;
        size = size + it->used - it->size;
    }
}

/* --- pages ------------------------------------------------------------------------------------ */

/* Whether the page and both its copies can stay, if its blocks can.  'source' may be NULL. */
static bool
is_unchanged(const struct heir *heir, const struct backup_page_ref *ref,
             const struct backup_source *source)
{
    if (!source)
        return false;

    uint64_t end = MIN_OF((ref->number + 1ULL) * BACKUP_PAGE_BYTES,
                          heir->parent->files[ref->file].size);
    if (end > source->changed->size || backup_bitmap_has_page(source->changed, ref->number))
        return false;

    const bool *retired = heir->inherited->retired;
    uint32_t pack = ref->frame.pack;
    return backup_pack_has_twin(heir->parent, pack) && !retired[pack] && !retired[pack + 1];
}

/* A page is stored after its data, so it uses only earlier packs. */
static bool
may_use_retired(struct heir *heir, const struct backup_page_ref *ref)
{
    while (heir->first_needed < ref->frame.pack &&
           !(heir->inherited->retired[heir->first_needed] && heir->packs[heir->first_needed].live))
        heir->first_needed++;
    return heir->first_needed < ref->frame.pack;
}

static bool
uses_retired(const struct heir *heir, const struct backup_page *page)
{
    for (unsigned i = 0; i < BACKUP_PAGE_BLOCKS; i++) {
        const struct backup_frame *frame = &page->blocks[i].frame;
        if (frame->raw && heir->inherited->retired[frame->pack])
            return true;
    }
    return false;
}

/* Takes a page that is not shared out of 'live'.  The writer adds again what it keeps of it. */
static int
subtract_page(struct heir *heir, const struct backup_page *page)
{
    for (unsigned i = 0; i < BACKUP_PAGE_BLOCKS; i++) {
        struct backup_pack *pack = &heir->packs[page->blocks[i].frame.pack];
        uint32_t length = backup_block_length(&page->blocks[i]);
        if (pack->live < length)
            return BOT_ECORRUPT;
        pack->live -= length;
    }
    return 0;
}

static int
decide_page(struct heir *heir, struct backup_reader *reader, const struct backup_page_ref *ref,
            const struct backup_source *source, struct target_error *why)
{
    bool *shared = &heir->inherited->shared[ref - heir->parent->pages];
    *shared = is_unchanged(heir, ref, source);
    if (*shared && !may_use_retired(heir, ref))
        return 0;

    if (backup_store_cancelled(heir->store))
        return backup_fail(why, -ECANCELED, "cancelled");
    int error = backup_lock_renew(heir->plan->lock, false, why);
    if (error)
        return error;

    const struct backup_page *page = NULL;
    error = backup_reader_page(reader, ref->number, &page, why);
    if (error)
        return error;

    if (*shared && !uses_retired(heir, page))
        return 0;
    *shared = false;
    return subtract_page(heir, page);
}

static int
decide_file(struct heir *heir, unsigned file, struct target_error *why)
{
    const struct backup_source *source = NULL;
    for (unsigned i = 0; i < heir->plan->source_count; i++)
        if (backup_base_of(heir->plan, &heir->plan->sources[i]) == (int)file)
            source = &heir->plan->sources[i];

    struct backup_reader *reader = NULL;
    int error = backup_reader_open(heir->store, heir->parent, file, &reader, why);
    for (size_t i = 0; !error && i < heir->parent->page_count; i++)
        if (heir->parent->pages[i].file == file)
            error = decide_page(heir, reader, &heir->parent->pages[i], source, why);
    backup_reader_close(reader);
    return error;
}

int
backup_inherit(struct backup_store *store, const struct backup_plan *plan,
               struct backup_point *point, struct backup_inheritance *ret_inherited,
               struct target_error *why)
{
    struct backup_point *parent = plan->parent;
    CLEANUP_FREE struct usage *usages = calloc(parent->pack_count + 1, sizeof *usages);
    *ret_inherited = (struct backup_inheritance){
        .retired = calloc(parent->pack_count + 1, sizeof(bool)),
        .shared = calloc(parent->page_count + 1, sizeof(bool)),
    };
    point->packs = calloc(parent->pack_count + 1, sizeof *point->packs);
    if (!usages || !ret_inherited->retired || !ret_inherited->shared || !point->packs)
        return backup_fail(why, -ENOMEM, "out of memory");

    point->pack_count = parent->pack_count;
    memcpy(point->packs, parent->packs, point->pack_count * sizeof *point->packs);

    struct heir heir = {
        .store = store,
        .plan = plan,
        .parent = parent,
        .inherited = ret_inherited,
        .packs = point->packs,
    };
    retire_packs(&heir, usages);

    int error = 0;
    for (unsigned file = 0; !error && file < parent->file_count; file++)
        error = decide_file(&heir, file, why);
    if (!backup_is_damage(error))
        return error;

    /* It is not known what a damaged page used, so the whole index is counted and stored again. */
    memset(ret_inherited->shared, 0, parent->page_count * sizeof(bool));
    for (size_t i = 0; i < point->pack_count; i++)
        point->packs[i].live = 0;
    return 0;
}
