/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/upkeep.h"

#include "base/scope.h"
#include "base/table.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

struct prune {
    struct backup_store *store;
    struct backup_pruning *pruning;
    struct backup_survey survey;
    bool *doomed; /* by entry */
};

static int
choose(struct prune *prune, struct target_error *why)
{
    const struct backup_survey *survey = &prune->survey;
    const struct backup_pruning *pruning = prune->pruning;
    CLEANUP_FREE int64_t *times = calloc(survey->count + 1, sizeof *times);
    CLEANUP_FREE bool *kept = calloc(survey->count + 1, sizeof *kept);
    size_t good = 0, kept_older = 0;
    if (!times || !kept)
        return backup_fail(why, -ENOMEM, "out of memory");
    for (size_t i = survey->count; i-- > 0;)
        if (survey->entries[i].state == BACKUP_OK)
            times[good++] = json_number(survey->entries[i].point->manifest, "time_ms");
    if (pruning->keep)
        backup_keep_select(pruning->keep, times, good, kept);
    for (size_t i = 0; i < survey->count; i++) {
        const struct backup_entry *entry = &survey->entries[i];
        bool doomed = true;
        if (entry->state == BACKUP_OK) {
            doomed = pruning->keep && !kept[--good];
            kept_older += !doomed;
        } else if (entry->state == BACKUP_DAMAGED) {
            doomed = pruning->keep && good && !kept_older;
        }
        prune->doomed[i] = doomed || (pruning->only && strcmp(pruning->only, entry->id) == 0);
    }
    return 0;
}

/* Flags the packs that the remaining points use. */
static int
flag_used(struct prune *prune, struct target_error *why)
{
    const struct backup_survey *survey = &prune->survey;
    for (size_t i = 0; i < survey->count; i++) {
        const struct backup_entry *entry = &survey->entries[i];
        struct backup_point *point;
        if (prune->doomed[i])
            continue;
        if (!entry->has_catalog) {
            /* It may use any pack that is not younger, and a copy may yet repair it. */
            for (size_t n = 0; n < survey->pack_count; n++)
                survey->packs[n].flag |= strncmp(survey->packs[n].name, entry->id,
                                                 strlen(entry->id)) <= 0;
            continue;
        }
        int error = backup_point_load(prune->store, survey->folder, entry->id, &point, why);
        if (error)
            return error;
        for (size_t n = 0; n < point->pack_count; n++) {
            struct backup_stored_pack *pack = backup_survey_pack(survey, point->packs[n].name);
            if (pack)
                pack->flag = true;
        }
        backup_point_free(point);
    }
    return 0;
}

/* Removes the partial files in 'path', then the directory if nothing else is in it. */
static int
tidy_directory(struct prune *prune, const char *path, struct target_error *why)
{
    struct target_listing list;
    size_t removed = 0;
    int error = backup_store_list(prune->store, path, &list, why);
    for (size_t i = 0; !error && i < list.count; i++) {
        if (!strstr(list.entries[i].name, TARGET_PARTIAL_SUFFIX))
            continue;
        error = backup_store_remove(prune->store,
                                    backup_path("%s/%s", path, list.entries[i].name).text, why);
        removed++;
    }
    /* A server may keep hidden files there, so this can fail. */
    if (!error && removed == list.count)
        (void)!target_rmdir(prune->store->target, path, why);
    target_listing_free(&list);
    return error;
}

static int
remove_point(struct prune *prune, const char *id, struct target_error *why)
{
    static const char *const in_order[] = { BACKUP_COMPLETE, BACKUP_MANIFEST, BACKUP_SCRIPT,
                                            BACKUP_CATALOG };
    struct backup_path path = backup_path("%s/%s", prune->survey.folder, id);
    int error = backup_lock_renew(prune->pruning->lock, true, why);
    for (size_t i = 0; !error && i < ARRAY_SIZE(in_order); i++)
        error = backup_store_remove(prune->store, backup_path("%s/%s", path.text, in_order[i]).text,
                                    why);
    return error ? error : tidy_directory(prune, path.text, why);
}

static int
remove_points(struct prune *prune, struct target_error *why)
{
    struct backup_pruning *pruning = prune->pruning;
    for (size_t i = 0; i < prune->survey.count; i++) {
        const struct backup_entry *entry = &prune->survey.entries[i];
        pruning->kept += !prune->doomed[i];
        if (!prune->doomed[i])
            continue;
        int error = pruning->lock ? remove_point(prune, entry->id, why) : 0;
        if (error)
            return error;
        if (entry->state != BACKUP_INCOMPLETE && pruning->removed)
            json_array_append_new(pruning->removed, json_string(entry->id));
    }
    return 0;
}

static int
remove_packs(struct prune *prune, struct target_error *why)
{
    const struct backup_survey *survey = &prune->survey;
    struct backup_lock *lock = prune->pruning->lock;
    int error = lock ? backup_lock_renew(lock, true, why) : 0;
    for (size_t i = 0; !error && i < survey->pack_count; i++) {
        const struct backup_stored_pack *pack = &survey->packs[i];
        if (pack->flag)
            continue;
        prune->pruning->freed_bytes += pack->size;
        if (!lock)
            continue;
        error = backup_lock_renew(lock, false, why);
        if (!error)
            error = backup_store_remove(
                prune->store, backup_pack_path(survey->folder, pack->name, BACKUP_PACK_SUFFIX).text,
                why);
        if (!error && pack->damaged)
            error = backup_store_remove(
                prune->store,
                backup_pack_path(survey->folder, pack->name, BACKUP_DAMAGED_SUFFIX).text, why);
    }
    return error;
}

static int
tidy_data(struct prune *prune, struct target_error *why)
{
    struct backup_path data = backup_path("%s/data", prune->survey.folder);
    struct target_listing list;
    int error = backup_store_list(prune->store, data.text, &list, why);
    for (size_t i = 0; !error && i < list.count; i++)
        if (backup_is_id(list.entries[i].name))
            error = tidy_directory(prune,
                                   backup_path("%s/%s", data.text, list.entries[i].name).text, why);
    target_listing_free(&list);
    return error ? error : tidy_directory(prune, data.text, why);
}

int
backup_prune(struct backup_store *store, const char *folder, struct backup_pruning *pruning,
             struct target_error *why)
{
    struct prune prune = { store, pruning };
    int error = backup_survey(store, folder, &prune.survey, why);
    CLEANUP_FREE bool *doomed = calloc(prune.survey.count + 1, sizeof *doomed);
    prune.doomed = doomed;
    if (!doomed) {
        backup_survey_clear(&prune.survey);
        return backup_fail(why, -ENOMEM, "out of memory");
    }
    if (!error)
        error = choose(&prune, why);
    if (!error)
        error = flag_used(&prune, why);
    if (!error)
        error = remove_points(&prune, why);
    if (!error)
        error = remove_packs(&prune, why);
    if (!error && pruning->lock)
        error = tidy_data(&prune, why);
    backup_survey_clear(&prune.survey);
    return error;
}
