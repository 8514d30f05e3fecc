/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/journal.h"

#include "base/file.h"
#include "base/scope.h"

#include <errno.h>
#include <string.h>
#include <uuid/uuid.h>

#define JOURNAL_VERSION 1

static const char *const state_names[JOURNAL_UNKNOWN] = {
    [JOURNAL_NEW] = "",
    [JOURNAL_COPYING] = "copying",
    [JOURNAL_STOPPING] = "stopping",
    [JOURNAL_IMPORTED] = "imported",
    [JOURNAL_MOVED] = "moved",
    [JOURNAL_REVERTING] = "reverting",
};

/* --- reading ---------------------------------------------------------------------------------- */

static json_t *
new_document(const char *name)
{
    uuid_t random;
    char id[UUID_STR_LEN];

    uuid_generate(random);
    uuid_unparse_lower(random, id);
    return json_pack("{s:i, s:s, s:s+, s:{}, s:{}, s:[], s:b}", "version", JOURNAL_VERSION, "name",
                     name, "snapshot", "botella-", id, "options", "disconnected", "nics", "running",
                     false);
}

static enum journal_state
parse_state(const json_t *stored)
{
    for (enum journal_state state = JOURNAL_NEW; state < JOURNAL_UNKNOWN; state++)
        if (member_is(stored, "state", state_names[state]))
            return state;
    return JOURNAL_UNKNOWN;
}

/* Takes over 'stored', which may be NULL. */
static struct journal
parse(json_t *stored)
{
    return (struct journal){
        .stored = stored,
        .state = parse_state(stored),
        .name = json_str(stored, "name"),
        .uuid = json_str(stored, "uuid"),
        .snapshot = json_str(stored, "snapshot"),
        .options = json_object_get(stored, "options"),
        .was_running = json_flag(stored, "running"),
        .nics = json_incref(json_object_get(stored, "nics")),
        .has_stage = json_flag(stored, "has_stage"),
        .is_warm = json_flag(stored, "is_warm"),
        .has_timing = json_object_get(stored, "expected_downtime_ms") != NULL,
        .expected_downtime_ms = member_number(stored, "expected_downtime_ms"),
        .was_asked = json_flag(stored, "asked"),
        .has_stopped = json_flag(stored, "stopped"),
        .report = json_incref(json_object_get(stored, "report")),
        .has_started = json_flag(stored, "started"),
        .origin = json_incref(json_object_get(stored, "origin")),
        .basis = json_incref(json_object_get(stored, "basis")),
        .content = json_incref(json_object_get(stored, "content")),
        .datastores = json_incref(json_object_get(stored, "datastores")),
        .is_exported = json_flag(stored, "exported"),
        .whole_ms = member_number(stored, "whole_ms"),
        .asked_s = json_number(stored, "asked_s"),
        .was_serving = json_flag(stored, "serving"),
        .retired = json_incref(json_object_get(stored, "retired")),
    };
}

int
journal_open(struct journal *journal, const char *path, const char *name, struct why *why)
{
    /* A file that merely cannot be read must not look like a move that has not begun. */
    bool is_absent = access(path, F_OK) && errno == ENOENT;

    *journal = parse(is_absent ? new_document(name) : json_load_file(path, 0, NULL));
    if (member_number(journal->stored, "version") != JOURNAL_VERSION)
        return WHY(why, BOT_ECORRUPT, "%s is unreadable, or from a newer release", path);
    return 0;
}

void
journal_close(struct journal *journal)
{
    json_decref(journal->stored);
    json_decref(journal->nics);
    json_decref(journal->report);
    json_decref(journal->origin);
    json_decref(journal->basis);
    json_decref(journal->content);
    json_decref(journal->datastores);
    json_decref(journal->retired);
    *journal = (struct journal){ 0 };
}

/* --- writing ---------------------------------------------------------------------------------- */

/* A flag that is false and absent stays absent. */
static void
update_flag(json_t *stored, const char *key, bool flag)
{
    if (json_flag(stored, key) != flag)
        member_set_flag(stored, key, flag);
}

/* Likewise for 0. */
static void
update_number(json_t *stored, const char *key, uint64_t number)
{
    if (member_number(stored, key) != number)
        member_set_number(stored, key, number);
}

static void
update_value(json_t *stored, const char *key, json_t *value)
{
    if (value)
        json_object_set(stored, key, value);
    else
        json_object_del(stored, key);
}

static void
update_document(struct journal *journal)
{
    json_t *stored = journal->stored;

    if (journal->nics)
        json_object_set(stored, "nics", journal->nics);
    update_flag(stored, "running", journal->was_running);

    update_flag(stored, "has_stage", journal->has_stage);
    if (journal->has_stage)
        member_set_flag(stored, "is_warm", journal->is_warm);
    if (journal->state != JOURNAL_UNKNOWN)
        member_set_text(stored, "state", state_names[journal->state]);
    if (journal->has_timing)
        member_set_number(stored, "expected_downtime_ms", journal->expected_downtime_ms);
    else
        json_object_del(stored, "expected_downtime_ms");

    update_flag(stored, "asked", journal->was_asked);
    update_flag(stored, "stopped", journal->has_stopped);
    update_value(stored, "report", journal->report);
    update_flag(stored, "started", journal->has_started);

    update_value(stored, "origin", journal->origin);
    update_value(stored, "basis", journal->basis);
    update_value(stored, "content", journal->content);
    update_value(stored, "datastores", journal->datastores);
    update_flag(stored, "exported", journal->is_exported);
    update_number(stored, "whole_ms", journal->whole_ms);
    update_number(stored, "asked_s", (uint64_t)journal->asked_s);
    update_flag(stored, "serving", journal->was_serving);
    update_value(stored, "retired", journal->retired);
}

int
journal_save(struct journal *journal, const char *path, struct why *why)
{
    update_document(journal);

    CLEANUP_FREE char *text = json_dumps(journal->stored, JSON_INDENT(1));
    int error = text ? file_replace(path, text, strlen(text), 0600) : -ENOMEM;
    if (error)
        return WHY(why, error, "cannot write to the volume: %s", bot_strerror(error));
    return 0;
}

/* --- in memory -------------------------------------------------------------------------------- */

bool
journal_has_cutover_begun(const struct journal *journal)
{
    return journal->state != JOURNAL_NEW && journal->state != JOURNAL_COPYING;
}

bool
journal_has_published(const struct journal *journal)
{
    if (journal->state == JOURNAL_IMPORTED || journal->state == JOURNAL_MOVED)
        return true;
    return journal->report || journal->content || journal->has_started;
}

void
journal_set_uuid(struct journal *journal, const char *uuid)
{
    member_set_text(journal->stored, "uuid", uuid);
    journal->uuid = json_str(journal->stored, "uuid");
}

void
journal_set_original(struct journal *journal, bool is_running, json_t *nics)
{
    json_decref(journal->nics);
    journal->nics = json_incref(nics);
    journal->was_running = is_running;
}

void
journal_set_name(struct journal *journal, const char *name)
{
    member_set_text(journal->stored, "name", name);
    journal->name = json_str(journal->stored, "name");
}

void
journal_replace(json_t **field, json_t *value)
{
    json_decref(*field);
    *field = value;
}

void
journal_merge_options(struct journal *journal, const json_t *given)
{
    static const char *const keys[] = { "network", "conf", "new_identity", "generic", "luns" };
    json_auto_t *options = json_object();

    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        const json_t *value = json_object_get(given, keys[i]);
        if (value)
            json_object_set_new(options, keys[i], json_deep_copy(value));
    }

    /* The keys in "conf" add up; any other option replaces its earlier value. */
    json_object_update_recursive(json_object_get(journal->stored, "options"), options);
}

bool
journal_lacks_options(const struct journal *journal, const json_t *given)
{
    const json_t *conf = json_object_get(journal->options, "conf");
    const char *key;
    json_t *value;

    json_object_foreach(json_object_get(given, "conf"), key, value)
        if (!json_equal(value, json_object_get(conf, key)))
            return true;
    return json_object_get(given, "network") && !json_same(given, journal->options, "network");
}

void
journal_add_disconnected(struct journal *journal, const char *device_key)
{
    member_set_flag(json_object_get(journal->stored, "disconnected"), device_key, true);
}

bool
journal_has_disconnected(const struct journal *journal, const char *device_key)
{
    return json_flag(json_object_get(journal->stored, "disconnected"), device_key);
}

void
journal_clear_disconnected(struct journal *journal)
{
    json_object_clear(json_object_get(journal->stored, "disconnected"));
}

void
journal_fall_back(struct journal *journal)
{
    /* Once the last copy has failed, only new warm passes make the warm copy usable again. */
    if (journal->has_stopped)
        journal->is_warm = false;
    journal->has_stopped = false;
    journal->was_asked = false;
    journal->has_started = false;
    journal->state = JOURNAL_COPYING;
    journal_replace(&journal->report, NULL);
    journal_replace(&journal->content, NULL);

    /* After a fallback the file has these keys, even if they were never true. */
    member_set_flag(journal->stored, "stopped", journal->has_stopped);
    member_set_flag(journal->stored, "asked", journal->was_asked);
    member_set_flag(journal->stored, "is_warm", journal->is_warm);
}

void
journal_drop_warm(struct journal *journal)
{
    journal->is_warm = false;
    journal->is_exported = false;
    journal->has_timing = false;
    journal_replace(&journal->basis, NULL);
}
