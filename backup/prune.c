/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Pruning has three stages: choose the points to remove, prove that this is safe, remove them. */
#include "backup/upkeep.h"

#include "backup/ids.h"
#include "backup/read_back.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "base/table.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

struct prune {
    struct backup_store *store;
    struct backup_pruning *pruning;
    struct backup_survey *survey;
    bool *doomed; /* by entry */
};

/* --- the choice ------------------------------------------------------------------------------- */

/* Whether the rules of retention apply to the points of 'owner'. */
static bool
is_ours(const struct backup_pruning *pruning, const struct backup_owner *owner)
{
    struct backup_owner wanted = pruning->owner;
    if (!wanted.created_ms)
        wanted.created_ms = owner->created_ms;

    if (owner->kind == BACKUP_COPY && pruning->with_copies)
        return true;
    return backup_owner_is_known(owner) && backup_owner_equal(owner, &wanted);
}

/* Whether 'entry' counts among the points of 'owner'.  One with corrupt data is like a damaged one.
 */
static bool
competes(const struct prune *prune, const struct backup_owner *owner,
         const struct backup_entry *entry, bool with_damaged)
{
    bool is_good = entry->state == BACKUP_OK &&
                   !json_flag(entry->point->manifest, BACKUP_CORRUPT_SOURCE);
    bool is_complete = entry->state == BACKUP_OK || entry->state == BACKUP_DAMAGED;

    return (with_damaged ? is_complete : is_good) && backup_owner_equal(&entry->owner, owner) &&
           !backup_ids_has(prune->pruning->spared, entry->id);
}

/* Reprieves the points that the rules select.  'times' and 'kept' have room for all. */
static void
apply_rules(struct prune *prune, const struct backup_owner *owner, bool with_damaged,
            int64_t *times, bool *kept)
{
    const struct backup_survey *survey = prune->survey;
    size_t count = 0;

    for (size_t i = survey->count; i-- > 0;) {
        const struct backup_entry *entry = &survey->entries[i];
        if (competes(prune, owner, entry, with_damaged))
            times[count++] = entry->point ? json_number(entry->point->manifest, "time_ms")
                                          : backup_id_time_ms(entry->id);
    }

    backup_keep_select(prune->pruning->keep, times, count, kept);

    /* 'kept' is newest first, and the entries are oldest first. */
    for (size_t i = 0; i < survey->count; i++)
        if (competes(prune, owner, &survey->entries[i], with_damaged) && kept[--count])
            prune->doomed[i] = false;
}

static void
choose_for(struct prune *prune, const struct backup_owner *owner, int64_t *times, bool *kept)
{
    const struct backup_survey *survey = prune->survey;

    /* Only a point with a newer whole one can expire. */
    bool has_successor = false;
    for (size_t i = survey->count; i-- > 0;) {
        prune->doomed[i] |= has_successor && competes(prune, owner, &survey->entries[i], true);
        has_successor |= competes(prune, owner, &survey->entries[i], false);
    }

    /* The first pass keeps damaged points from displacing whole ones.  The second keeps them for
     * as long as a whole one would stay. */
    apply_rules(prune, owner, false, times, kept);
    apply_rules(prune, owner, true, times, kept);
}

/* Whether the server has had time to write the point to its disks.  A marker without a time is from
 * an earlier release, or has lost it in a crash, after which a verification reads those disks. */
static int
has_settled(struct prune *prune, const struct backup_entry *entry, bool *ret_settled,
            struct target_error *why)
{
    struct backup_path path = backup_path("%s/%s/" BACKUP_COMPLETE, prune->survey->folder,
                                          entry->id);
    CLEANUP_FREE void *text = NULL;
    size_t size = 0;
    int error = target_get_all(prune->store->target, path.text, BACKUP_COMPLETE_MAX, &text, &size,
                               why);
    if (error && !backup_is_damage(error))
        return error;

    int64_t completed_ms = error ? json_number(entry->point->manifest, "time_ms")
                                 : strtoll(text, NULL, 10);
    *ret_settled = completed_ms <= backup_wall_ms() - BACKUP_SETTLE_MS;
    return 0;
}

/* Reprieves the point of 'owner' that would outlast a power failure of the server. */
static int
spare_settled(struct prune *prune, const struct backup_owner *owner, struct target_error *why)
{
    const struct backup_survey *survey = prune->survey;
    size_t chosen = survey->count;
    bool is_settled = false;

    for (size_t i = survey->count; !is_settled && i-- > 0;) {
        if (!competes(prune, owner, &survey->entries[i], false))
            continue;
        int error = has_settled(prune, &survey->entries[i], &is_settled, why);
        if (error)
            return error;
        chosen = i;
    }
    if (chosen == survey->count || !prune->doomed[chosen])
        return 0;

    /* After a backup this is the rule, and no cause for a warning. */
    prune->doomed[chosen] = false;
    if (prune->pruning->warnings && !prune->pruning->backup_began_ms)
        json_array_append_new(prune->pruning->warnings,
                              json_sprintf("restore point %s is kept until a newer one is %d "
                                           "minutes old, as the server does not confirm that data "
                                           "is on stable storage",
                                           survey->entries[chosen].id, BACKUP_SETTLE_MS / 60000));
    return 0;
}

static bool
is_first_of_owner(const struct backup_survey *survey, size_t i)
{
    for (size_t before = i; before-- > 0;)
        if (backup_owner_equal(&survey->entries[before].owner, &survey->entries[i].owner))
            return false;
    return true;
}

static int
choose(struct prune *prune, struct target_error *why)
{
    const struct backup_survey *survey = prune->survey;
    const struct backup_pruning *pruning = prune->pruning;
    CLEANUP_FREE int64_t *times = calloc(survey->count + 1, sizeof *times);
    CLEANUP_FREE bool *kept = calloc(survey->count + 1, sizeof *kept);
    if (!times || !kept)
        return backup_fail(why, -ENOMEM, "out of memory");

    bool is_durable = target_is_durable(prune->store->target);
    for (size_t i = 0; pruning->keep && i < survey->count; i++) {
        const struct backup_owner *owner = &survey->entries[i].owner;
        if (!is_ours(pruning, owner) || !is_first_of_owner(survey, i))
            continue;

        choose_for(prune, owner, times, kept);
        int error = is_durable ? 0 : spare_settled(prune, owner, why);
        if (error)
            return error;
    }

    for (size_t i = 0; i < survey->count; i++)
        prune->doomed[i] |= survey->entries[i].state == BACKUP_INCOMPLETE ||
                            (pruning->only && strcmp(pruning->only, survey->entries[i].id) == 0);
    return 0;
}

/* Reprieves the point 'i' if it is pinned. */
static int
spare_if_pinned(struct prune *prune, size_t i, struct target_error *why)
{
    const struct backup_pruning *pruning = prune->pruning;
    const char *folder = prune->survey->folder;
    const char *id = prune->survey->entries[i].id;
    bool is_named = pruning->only && strcmp(pruning->only, id) == 0;
    if (is_named && pruning->breaks_pins)
        return pruning->lock ? backup_pins_break(prune->store, folder, id, why) : 0;

    struct backup_pin_judge judge = pruning->judge;
    struct target_error holder;
    judge.tidies = pruning->lock != NULL;
    int error = backup_pin_holder(prune->store, folder, id, &judge, &holder, why);
    if (error || !holder.text[0])
        return error;

    prune->doomed[i] = false;
    if (is_named)
        return backup_fail(why, BOT_EREFUSED,
                           "restore point %s is in use by %s; --force deletes it anyway", id,
                           holder.text);
    if (pruning->warnings)
        json_array_append_new(pruning->warnings,
                              json_sprintf("restore point %s is kept for %s", id, holder.text));
    return 0;
}

static int
spare_pinned(struct prune *prune, struct target_error *why)
{
    int error = 0;
    for (size_t i = 0; !error && i < prune->survey->count; i++)
        if (prune->doomed[i])
            error = spare_if_pinned(prune, i, why);
    return error;
}

/* --- the proof -------------------------------------------------------------------------------- */

static int
check_listing(const struct backup_survey *survey, struct target_error *why)
{
    if (MUTATE(PRUNE_ANY_LISTING))
        return 0;

    if (survey->doubt.text[0])
        return backup_fail(why, -EIO, "%s", survey->doubt.text);
    if (!survey->count && survey->pack_count)
        return backup_fail(why, -EIO,
                           "%s has data, but lists no restore point; if it really has none, "
                           "remove that directory",
                           survey->folder);
    return 0;
}

/* Warns of the damaged points that stay.  Fails if it is not known what one of them needs. */
static int
check_damaged(struct prune *prune, struct target_error *why)
{
    const struct backup_entry *newest = NULL;
    size_t count = 0;

    for (size_t i = 0; i < prune->survey->count; i++) {
        const struct backup_entry *entry = &prune->survey->entries[i];
        if (prune->doomed[i] || entry->state != BACKUP_DAMAGED ||
            !is_ours(prune->pruning, &entry->owner))
            continue;
        if (!entry->has_catalog && prune->pruning->keep)
            return backup_fail(why, BOT_ECORRUPT,
                               "%s; repair it with backup copy, or delete it with backup prune "
                               "--at %s",
                               entry->why.text, entry->id);
        newest = entry;
        count++;
    }

    if (newest && prune->pruning->warnings)
        json_array_append_new(prune->pruning->warnings,
                              json_sprintf("damaged restore points are kept and not counted (%zu), "
                                           "such as %s: %s",
                                           count, newest->id, newest->why.text));
    return 0;
}

static bool
expires(const struct prune *prune, size_t i)
{
    return prune->doomed[i] && prune->survey->entries[i].state != BACKUP_INCOMPLETE;
}

/* The expiring points would be no help against damage in a pack that all of them use. */
static bool
is_shared(const struct prune *prune, size_t pack)
{
    for (size_t i = 0; i < prune->survey->count; i++)
        if (expires(prune, i) && !backup_survey_uses(&prune->survey->entries[i], pack))
            return false;
    return true;
}

/* Flags the packs that need not be read now. */
static void
flag_read(struct prune *prune)
{
    const struct backup_survey *survey = prune->survey;
    int64_t began_ms = prune->pruning->backup_began_ms;

    for (size_t n = 0; n < survey->pack_count; n++) {
        int64_t read_ms = survey->packs[n].read_ms;
        bool had_turn = read_ms && read_ms > began_ms - BACKUP_READ_BACK_MS;
        survey->packs[n].flag = began_ms && had_turn && (read_ms > began_ms || is_shared(prune, n));
    }
}

/* Whether the point 'i' stays in place of an older one of its owner. */
static bool
displaces(const struct prune *prune, size_t i)
{
    const struct backup_entry *entries = prune->survey->entries;
    if (prune->doomed[i] || !competes(prune, &entries[i].owner, &entries[i], false))
        return false;

    for (size_t older = 0; older < i; older++)
        if (expires(prune, older) && backup_owner_equal(&entries[older].owner, &entries[i].owner))
            return true;
    return false;
}

static int
verify_successor(struct prune *prune, struct backup_entry *entry, struct target_error *why)
{
    int error = backup_verify_checksums(prune->store, prune->survey, entry, why);
    if (error || entry->state == BACKUP_OK)
        return error;
    return backup_fail(why, BOT_ECORRUPT,
                       "restore point %s has failed its verification: %s; back up the guest again",
                       entry->id, entry->why.text);
}

/* Reads the points that displace older ones. */
static int
verify_successors(struct prune *prune, struct target_error *why)
{
    struct backup_survey *survey = prune->survey;
    size_t first = 0;
    while (first < survey->count && !displaces(prune, first))
        first++;
    if (first == survey->count || MUTATE(PRUNE_UNVERIFIED))
        return 0;

    int error = backup_read_times_load(prune->store, survey, why);
    if (error)
        return error;
    flag_read(prune);
    survey->lock = prune->pruning->lock;

    for (size_t i = first; !error && i < survey->count; i++)
        if (displaces(prune, i))
            error = verify_successor(prune, &survey->entries[i], why);

    backup_read_times_save(prune->store, survey);
    return error;
}

/* Flags the packs that the remaining points use, and no others. */
static void
flag_used(struct prune *prune)
{
    const struct backup_survey *survey = prune->survey;
    for (size_t n = 0; n < survey->pack_count; n++) {
        struct backup_stored_pack *pack = &survey->packs[n];
        pack->flag = false;
        for (size_t i = 0; !pack->flag && i < survey->count; i++) {
            const struct backup_entry *entry = &survey->entries[i];
            /* A point without a readable catalog may use any pack that is not newer. */
            bool uses = entry->has_catalog
                            ? backup_survey_uses(entry, n)
                            : strncmp(pack->name, entry->id, BACKUP_ID_SIZE - 1) <= 0;
            pack->flag = uses && !prune->doomed[i];
        }
    }
}

static int
decide(struct prune *prune, struct target_error *why)
{
    int error = check_listing(prune->survey, why);
    if (error)
        return error;
    error = choose(prune, why);
    if (error)
        return error;
    error = check_damaged(prune, why);
    if (error)
        return error;
    error = spare_pinned(prune, why);
    if (error || !prune->pruning->keep || !prune->pruning->lock)
        return error;

    return verify_successors(prune, why);
}

/* --- the removal ------------------------------------------------------------------------------ */

/* Removes the partial files in 'path' that begin with 'prefix', then the directory if empty. */
static int
tidy_directory(struct prune *prune, const char *path, const char *prefix, struct target_error *why)
{
    struct target_listing list;
    size_t removed = 0;

    int error = backup_store_list(prune->store, path, &list, why);
    for (size_t i = 0; !error && i < list.count; i++) {
        if (!strstr(list.entries[i].name, TARGET_PARTIAL_SUFFIX) ||
            strncmp(list.entries[i].name, prefix, strlen(prefix)))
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

/* Some servers answer "no such file" if they refuse. */
static int
remove_surely(struct prune *prune, const char *path, struct target_error *why)
{
    uint64_t size;
    int error = target_remove(prune->store->target, path, why);
    if (error != -ENOENT)
        return error;

    error = target_size(prune->store->target, path, &size, why);
    if (!error)
        return backup_fail(why, -EACCES, "cannot remove %s; check its permissions", path);
    return error == -ENOENT ? 0 : error;
}

static int
remove_files(struct prune *prune, const char *id, const char *const *names,
             struct target_error *why)
{
    int error = 0;
    for (; !error && *names; names++)
        error = remove_surely(prune,
                              backup_path("%s/%s/%s", prune->survey->folder, id, *names).text, why);
    return error;
}

/* A bucket whose policy does not allow that name refuses this, too. */
static int
remove_owner(struct prune *prune, const struct backup_entry *entry, struct target_error *why)
{
    int error = remove_files(prune, entry->id, (const char *[]){ BACKUP_OWNER, NULL }, why);
    return error == -EACCES && entry->owner.kind == BACKUP_UNOWNED ? 0 : error;
}

/* For a point that a reader has pinned since the choice. */
static int
show_again(struct prune *prune, const struct backup_entry *entry, struct target_error *why)
{
    const struct backup_path path = backup_path("%s/%s", prune->survey->folder, entry->id);
    struct target *target = prune->store->target;

    int error = target_put(target, backup_path("%s/" BACKUP_MANIFEST, path.text).text,
                           entry->point->text, entry->point->text_size, why);
    if (error)
        return error;
    return target_put(target, backup_path("%s/" BACKUP_COMPLETE, path.text).text, "", 0, why);
}

/* It may reprieve the point instead; see pin.h. */
static int
remove_point(struct prune *prune, size_t i, struct target_error *why)
{
    static const char *const visible[] = { BACKUP_COMPLETE, BACKUP_MANIFEST, NULL };
    static const char *const rest[] = { BACKUP_SCRIPT, BACKUP_SPARE, BACKUP_CATALOG, NULL };
    const struct backup_entry *entry = &prune->survey->entries[i];

    int error = backup_lock_renew(prune->pruning->lock, true, why);
    if (error)
        return error;
    error = remove_files(prune, entry->id, visible, why);
    if (error)
        return error;

    error = entry->point ? spare_if_pinned(prune, i, why) : 0;
    if (!error && prune->doomed[i]) {
        error = remove_files(prune, entry->id, rest, why);
        return error ? error : remove_owner(prune, entry, why);
    }

    struct target_error second;
    int second_error = show_again(prune, entry, error ? &second : why);
    return error ? error : second_error;
}

static int
remove_points(struct prune *prune, struct target_error *why)
{
    struct backup_pruning *pruning = prune->pruning;
    for (size_t i = 0; i < prune->survey->count; i++) {
        const struct backup_entry *entry = &prune->survey->entries[i];
        int error = prune->doomed[i] && pruning->lock ? remove_point(prune, i, why) : 0;
        if (error)
            return error;

        if (!prune->doomed[i]) {
            pruning->kept++;
            pruning->of_others += !is_ours(pruning, &entry->owner);
        } else if (entry->state != BACKUP_INCOMPLETE && pruning->removed) {
            json_array_append_new(pruning->removed, json_string(entry->id));
        }
    }
    return 0;
}

/* Returns the command that gives points to the pruning's owner.  A job takes only those of its own
 * guests and sessions, while "--manual" must be told. */
static json_t *
assign_command(const struct prune *prune)
{
    const char *job = prune->pruning->owner.job;
    const char *login = prune->store->config.credentials;
    const char *folder = prune->survey->folder;
    const char *uuid = strrchr(folder, '.');

    json_auto_t *heir = job[0]
                            ? json_sprintf("--job %s", job)
                            : json_sprintf("--manual --session %.*s %s", (int)strcspn(folder, "/"),
                                           folder, uuid ? uuid + 1 : "");
    return json_sprintf("botella backup assign --from %s%s%s %s", target_name(prune->store->target),
                        login ? " --credentials " : "", login ? login : "",
                        json_string_value(heir));
}

/* Marks the points without an owner, so that only one backup tells of them. */
static void
tell_of_unowned(struct prune *prune)
{
    static const struct backup_owner unknown = { .kind = BACKUP_UNKNOWN };
    const struct backup_survey *survey = prune->survey;
    struct target_error why;
    size_t count = 0;
    int error = 0;

    for (size_t i = 0; i < survey->count; i++) {
        const struct backup_entry *entry = &survey->entries[i];
        if (prune->doomed[i] || entry->owner.kind != BACKUP_UNOWNED)
            continue;
        count++;
        if (!error)
            error = backup_owner_save(prune->store, survey->folder, entry->id, &unknown, &why);
    }
    if (!count)
        return;

    const char *first = error == -EACCES ? "the target refuses the file \"" BACKUP_OWNER "\", so "
                                           "give its key the present s3-policy.json; then, "
                                         : "";
    json_auto_t *command = assign_command(prune);
    json_array_append_new(prune->pruning->warnings,
                          json_sprintf("restore points whose owner is not known are kept (%zu); "
                                       "%sif they belong to these backups, run: %s",
                                       count, first, json_string_value(command)));
}

static int
remove_pack(struct prune *prune, const struct backup_stored_pack *pack, struct target_error *why)
{
    const char *folder = prune->survey->folder;

    int error = backup_lock_renew(prune->pruning->lock, true, why);
    if (error)
        return error;

    struct backup_path path = backup_pack_path(folder, pack->name, BACKUP_PACK_SUFFIX);
    error = backup_store_remove(prune->store, path.text, why);
    if (error || !pack->damaged)
        return error;

    struct backup_path marker = backup_pack_path(folder, pack->name, BACKUP_DAMAGED_SUFFIX);
    return backup_store_remove(prune->store, marker.text, why);
}

/* Removes the packs that flag_used() has not flagged. */
static int
remove_packs(struct prune *prune, struct target_error *why)
{
    const struct backup_survey *survey = prune->survey;
    struct backup_lock *lock = prune->pruning->lock;

    int error = lock ? backup_lock_renew(lock, true, why) : 0;
    for (size_t i = 0; !error && i < survey->pack_count; i++) {
        const struct backup_stored_pack *pack = &survey->packs[i];
        if (pack->flag)
            continue;

        prune->pruning->freed_bytes += pack->size;
        if (lock)
            error = remove_pack(prune, pack, why);
    }
    return error;
}

static int
tidy_data(struct prune *prune, struct target_error *why)
{
    struct backup_path data = backup_path("%s/data", prune->survey->folder);
    struct target_listing list;

    int error = backup_store_list(prune->store, data.text, &list, why);
    for (size_t i = 0; !error && i < list.count; i++)
        if (backup_is_id(list.entries[i].name))
            error = tidy_directory(prune,
                                   backup_path("%s/%s", data.text, list.entries[i].name).text, "",
                                   why);
    target_listing_free(&list);
    if (error)
        return error;

    return tidy_directory(prune, data.text, "", why);
}

/* The directories of points go last: packs without any would block the next attempt. */
static int
tidy(struct prune *prune, struct target_error *why)
{
    const struct backup_survey *survey = prune->survey;
    json_auto_t *ids = json_array();

    int error = tidy_data(prune, why);
    for (size_t i = 0; !error && i < survey->count; i++) {
        const char *id = survey->entries[i].id;
        if (prune->doomed[i])
            error = tidy_directory(prune, backup_path("%s/%s", survey->folder, id).text, "", why);
        else
            error = backup_ids_add(ids, id, why);
    }
    if (error)
        return error;

    error = tidy_directory(prune, survey->folder, BACKUP_IDS, why);
    if (error)
        return error;
    error = tidy_directory(prune, survey->folder, BACKUP_READ_BACK, why);
    if (!error && !json_array_size(ids))
        error = backup_store_remove(prune->store,
                                    backup_path("%s/" BACKUP_READ_BACK, survey->folder).text, why);
    if (error)
        return error;
    return backup_ids_write(prune->store, survey->folder, ids, why);
}

int
backup_prune(struct backup_store *store, const char *folder, struct backup_pruning *pruning,
             struct target_error *why)
{
    struct backup_survey survey;
    int error = backup_survey(store, folder, &survey, why);
    if (error)
        backup_fail(why, error, "nothing was deleted: %s", why->text);
    else
        error = backup_prune_surveyed(store, &survey, pruning, why);
    backup_survey_clear(&survey);
    return error;
}

int
backup_prune_surveyed(struct backup_store *store, struct backup_survey *survey,
                      struct backup_pruning *pruning, struct target_error *why)
{
    CLEANUP_FREE bool *doomed = calloc(survey->count + 1, sizeof *doomed);
    if (!doomed)
        return backup_fail(why, -ENOMEM, "out of memory");

    struct prune prune = { .store = store, .pruning = pruning, .survey = survey, .doomed = doomed };
    int error = decide(&prune, why);
    if (error)
        return backup_fail(why, error, "nothing was deleted: %s", why->text);

    error = remove_points(&prune, why);
    if (error)
        return error;
    if (pruning->backup_began_ms && pruning->keep && pruning->warnings &&
        backup_owner_is_known(&pruning->owner))
        tell_of_unowned(&prune);

    flag_used(&prune);
    error = remove_packs(&prune, why);
    if (error || !pruning->lock)
        return error;

    /* A full target may have no room for the list of ids, which is only a hint. */
    error = tidy(&prune, why);
    return error == -ENOSPC ? 0 : error;
}
