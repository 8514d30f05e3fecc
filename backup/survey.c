/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/survey.h"

#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define NUMBER_DIGITS (BACKUP_PACK_NAME_SIZE - BACKUP_ID_SIZE - 1)

static void
note_id(struct backup_survey *survey, const char *id)
{
    if (strcmp(id, survey->newest_id) > 0)
        text_copy(survey->newest_id, id);
}

static int
add_entry(struct backup_store *store, struct backup_survey *survey, const char *id,
          struct target_error *why)
{
    struct backup_entry *entry = &survey->entries[survey->count++];
    text_copy(entry->id, id);
    note_id(survey, id);
    int error = backup_point_peek(store, survey->folder, id, &entry->point, &entry->why);
    if (error && !backup_is_damage(error))
        return backup_fail(why, error, "%s", entry->why.text);
    entry->state = !error ? BACKUP_OK : error == -ENOENT ? BACKUP_INCOMPLETE : BACKUP_DAMAGED;
    return 0;
}

static int
read_manifests(struct backup_store *store, struct backup_survey *survey, struct target_error *why)
{
    struct target_listing list;
    int error = backup_store_list(store, survey->folder, &list, why);
    if (!error && !(survey->entries = calloc(list.count + 1, sizeof *survey->entries)))
        error = backup_fail(why, -ENOMEM, "out of memory");
    for (size_t i = 0; !error && survey->entries && i < list.count; i++)
        if (list.entries[i].is_directory && backup_is_id(list.entries[i].name))
            error = add_entry(store, survey, list.entries[i].name, why);
    target_listing_free(&list);
    return error;
}

/* A pack and its marker follow each other in the sorted listing. */
static void
add_pack(struct backup_survey *survey, const char *id, const struct target_entry *file)
{
    struct backup_stored_pack *pack = &survey->packs[survey->pack_count];
    if (strspn(file->name, "0123456789") != NUMBER_DIGITS)
        return;
    bool is_marker = strcmp(file->name + NUMBER_DIGITS, BACKUP_DAMAGED_SUFFIX) == 0;
    if (!is_marker && strcmp(file->name + NUMBER_DIGITS, BACKUP_PACK_SUFFIX))
        return;
    *pack = (struct backup_stored_pack){ .damaged = is_marker };
    snprintf(pack->name, sizeof pack->name, "%.25s/%.8s", id, file->name);
    if (survey->pack_count && strcmp(pack[-1].name, pack->name) == 0)
        pack--;
    else
        survey->pack_count++;
    if (!is_marker)
        pack->size = file->size;
}

static int
list_packs_of(struct backup_store *store, struct backup_survey *survey, const char *id,
              struct target_error *why)
{
    struct target_listing list;
    int error = backup_store_list(store, backup_path("%s/data/%s", survey->folder, id).text, &list,
                                  why);
    void *packs = reallocarray(survey->packs, survey->pack_count + list.count + 1,
                               sizeof *survey->packs);
    note_id(survey, id);
    if (packs)
        survey->packs = packs;
    else
        error = backup_fail(why, -ENOMEM, "out of memory");
    for (size_t i = 0; packs && !error && i < list.count; i++)
        add_pack(survey, id, &list.entries[i]);
    target_listing_free(&list);
    return error;
}

static int
list_packs(struct backup_store *store, struct backup_survey *survey, struct target_error *why)
{
    struct target_listing list;
    int error = backup_store_list(store, backup_path("%s/data", survey->folder).text, &list, why);
    for (size_t i = 0; !error && i < list.count; i++)
        if (list.entries[i].is_directory && backup_is_id(list.entries[i].name))
            error = list_packs_of(store, survey, list.entries[i].name, why);
    target_listing_free(&list);
    return error;
}

/* Catalogs are large, so only one is in memory at a time. */
static int
check_entry(struct backup_store *store, const struct backup_survey *survey,
            struct backup_entry *entry, struct target_error *why)
{
    struct backup_point *point = entry->point;
    int error = backup_point_catalog(store, point, &entry->why);
    entry->has_catalog = !error;
    for (size_t i = 0; !error && i < point->pack_count; i++) {
        const char *name = point->packs[i].name;
        const char *fault = backup_survey_fault(survey, &point->packs[i]);
        if (fault)
            error = backup_fail(&entry->why, BOT_ECORRUPT, "%s is %s",
                                backup_pack_path(survey->folder, name, BACKUP_PACK_SUFFIX).text,
                                fault);
    }
    free(point->packs);
    free(point->pages);
    point->packs = NULL;
    point->pages = NULL;
    point->pack_count = point->page_count = 0;
    if (error && !backup_is_damage(error))
        return backup_fail(why, error, "%s", entry->why.text);
    entry->state = error ? BACKUP_DAMAGED : BACKUP_OK;
    return 0;
}

int
backup_survey(struct backup_store *store, const char *folder, struct backup_survey *ret_survey,
              struct target_error *why)
{
    *ret_survey = (struct backup_survey){ .count = 0 };
    text_copy(ret_survey->folder, folder);
    /* In this order, a backup that completes meanwhile does not look damaged. */
    int error = read_manifests(store, ret_survey, why);
    if (!error)
        error = list_packs(store, ret_survey, why);
    for (size_t i = 0; !error && i < ret_survey->count; i++)
        if (ret_survey->entries[i].point)
            error = check_entry(store, ret_survey, &ret_survey->entries[i], why);
    return error;
}

void
backup_survey_clear(struct backup_survey *survey)
{
    for (size_t i = 0; i < survey->count; i++)
        backup_point_free(survey->entries[i].point);
    free(survey->entries);
    free(survey->packs);
    *survey = (struct backup_survey){ .count = 0 };
}

struct backup_entry *
backup_survey_entry(const struct backup_survey *survey, const char *id)
{
    for (size_t i = 0; i < survey->count; i++)
        if (strcmp(survey->entries[i].id, id) == 0)
            return &survey->entries[i];
    return NULL;
}

static int
compare_name(const void *name, const void *pack)
{
    return strcmp(name, ((const struct backup_stored_pack *)pack)->name);
}

struct backup_stored_pack *
backup_survey_pack(const struct backup_survey *survey, const char *name)
{
    if (!survey->pack_count)
        return NULL;
    return bsearch(name, survey->packs, survey->pack_count, sizeof *survey->packs, compare_name);
}

const char *
backup_survey_fault(const struct backup_survey *survey, const struct backup_pack *pack)
{
    const struct backup_stored_pack *stored = backup_survey_pack(survey, pack->name);
    if (!stored)
        return "missing";
    if (stored->damaged)
        return "damaged";
    return stored->size == pack->size ? NULL : "of the wrong size";
}
