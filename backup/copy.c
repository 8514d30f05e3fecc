/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/upkeep.h"

#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <string.h>

/* Records in the survey that the destination has 'pack' now. */
static int
note_pack(struct backup_survey *survey, const struct backup_pack *pack, struct target_error *why)
{
    struct backup_stored_pack *stored = backup_survey_pack(survey, pack->name);
    if (!stored) {
        stored = reallocarray(survey->packs, survey->pack_count + 1, sizeof *stored);
        if (!stored)
            return backup_fail(why, -ENOMEM, "out of memory");
        survey->packs = stored;
        stored += survey->pack_count++;
        for (; stored > survey->packs && strcmp(stored[-1].name, pack->name) > 0; stored--)
            stored[0] = stored[-1];
    }
    *stored = (struct backup_stored_pack){ .size = pack->size };
    text_copy(stored->name, pack->name);
    return 0;
}

static int
copy_pack(struct backup_copying *copying, const struct backup_pack *pack, struct target_error *why)
{
    const char *folder = copying->survey->folder;
    const struct backup_stored_pack *stored = backup_survey_pack(copying->survey, pack->name);
    struct backup_path directory = backup_path("%s/data/%.*s", folder, (int)BACKUP_ID_SIZE - 1,
                                               pack->name);
    CLEANUP_FREE void *data = NULL;
    size_t size = 0;
    int error =
        backup_store_get(copying->from,
                         backup_pack_path(copying->folder, pack->name, BACKUP_PACK_SUFFIX).text,
                         pack->size, pack->hash, &data, &size, why);
    if (!error)
        error = backup_lock_renew(copying->lock, false, why);
    if (!error)
        error = target_mkdir(copying->to->target, directory.text, why);
    if (!error)
        error = backup_store_put(copying->to,
                                 backup_pack_path(folder, pack->name, BACKUP_PACK_SUFFIX).text,
                                 data, size, why);
    if (!error && stored && stored->damaged)
        error = backup_store_remove(
            copying->to, backup_pack_path(folder, pack->name, BACKUP_DAMAGED_SUFFIX).text, why);
    if (error)
        return error;
    copying->copied_bytes += size;
    return note_pack(copying->survey, pack, why);
}

static int
copy_packs(struct backup_copying *copying, const struct backup_point *point,
           struct target_error *why)
{
    uint64_t done = 0, total = 0;
    int error = 0;
    for (size_t i = 0; i < point->pack_count; i++)
        total += backup_survey_fault(copying->survey, &point->packs[i]) ? point->packs[i].size : 0;
    for (size_t i = 0; !error && i < point->pack_count; i++) {
        if (!backup_survey_fault(copying->survey, &point->packs[i]))
            continue;
        error = backup_store_step(copying->to, done, total, why);
        if (!error)
            error = copy_pack(copying, &point->packs[i], why);
        done += point->packs[i].size;
    }
    return error;
}

int
backup_copy(struct backup_copying *copying, const char *id, struct target_error *why)
{
    CLEANUP_FREE void *catalog = NULL, *script = NULL;
    struct backup_point *point;
    size_t size;
    int error = backup_point_load(copying->from, copying->folder, id, &point, why);
    if (error)
        return error;
    error = backup_store_get(copying->from,
                             backup_path("%s/%s/" BACKUP_SCRIPT, copying->folder, id).text,
                             BACKUP_MANIFEST_MAX, point->script_hash, &script, &size, why);
    if (!error)
        error = backup_store_get(copying->from,
                                 backup_path("%s/%s/" BACKUP_CATALOG, copying->folder, id).text,
                                 BACKUP_CATALOG_MAX, point->catalog_hash, &catalog, &size, why);
    if (!error)
        error = copy_packs(copying, point, why);
    if (!error)
        error = backup_lock_renew(copying->lock, true, why);
    if (!error)
        error = backup_point_commit(copying->to, copying->survey->folder, id, catalog, script,
                                    point->text, why);
    backup_point_free(point);
    return error;
}
