/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The handlers.  A call that needs no notes goes straight to part_snapshots.c. */
#include "daemon/snapshots/private.h"

#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/parts.h"
#include "hypervisor/guest_memory.h"
#include "hypervisor/snapshot_tree.h"

#include <errno.h>
#include <string.h>

/* --- on a thread ------------------------------------------------------------------------------ */

static void
add_sums(json_t *snapshot)
{
    json_int_t used = json_number(snapshot, "memory_bytes"), freed = used;
    const json_t *file;
    size_t i;
    json_array_foreach(json_object_get(snapshot, "files"), i, file) {
        if (!json_object_get(file, "held_bytes"))
            return;
        used += json_number(file, "held_bytes");
        freed += json_number(file, "exclusive_bytes");
    }
    json_object_update_new(snapshot,
                           json_pack("{s:I, s:I}", "used_bytes", used, "freed_bytes", freed));
}

static int
list(struct snapshot_work *work)
{
    json_auto_t *tree = NULL;
    json_t *snapshot;
    size_t i;
    work->loan.measures = !json_is_true(json_object_get(work->args, "no_space"));
    int error = snapwork_read_tree(work, &tree);
    if (error)
        return error;
    json_decref(work->result);
    work->result = json_incref(work->answer);
    snapshot_tree_annotate(work->folder, tree, work->result);
    json_array_foreach(work->result, i, snapshot)
        add_sums(snapshot);
    return 0;
}

static int
create_noted(struct snapshot_work *work)
{
    int error = snapwork_lock(work);
    if (!error)
        error = snapwork_call_own(work, "snapshot.create");
    if (error)
        return error;
    error = snapwork_note(work, false);
    if (error)
        snapwork_undo(work, work->snapshot);
    return error;
}

/* '*ret_entry' is borrowed from '*ret_tree'. */
static int
find_entry(struct snapshot_work *work, json_t **ret_tree, json_t **ret_entry)
{
    int error = snapwork_lock(work);
    if (!error)
        error = snapwork_read_tree(work, ret_tree);
    *ret_entry = snapshot_tree_entry(*ret_tree, work->snapshot);
    if (error || *ret_entry)
        return error;
    return snapwork_fail(work, -ENOENT, "it has no snapshot %s", work->snapshot);
}

static int
delete_for_job(struct snapshot_work *work)
{
    json_auto_t *tree = NULL;
    json_t *entry;
    int error = find_entry(work, &tree, &entry);
    if (!error && !json_equal(json_object_get(entry, "job"), json_object_get(work->args, "job")))
        error = snapwork_fail(work, BOT_EREFUSED, "snapshot %s does not belong to job %s",
                              work->snapshot, json_text(work->args, "job"));
    return error ? error : snapwork_call_own(work, "snapshot.delete");
}

static int
set(struct snapshot_work *work)
{
    json_t *description = json_object_get(work->args, "description"), *entry;
    json_auto_t *tree = NULL;
    int error = find_entry(work, &tree, &entry);
    if (error)
        return error;
    if (json_string_length(description))
        json_object_set(entry, "description", description);
    else if (description)
        json_object_del(entry, "description");
    if (json_is_true(json_object_get(work->args, "keep")))
        json_object_del(entry, "job");
    json_object_update_new(work->result, json_pack("{s:s, s:s, s:s*}", "guest", work->guest,
                                                   "snapshot", work->snapshot, "description",
                                                   rpc_args_text(entry, "description")));
    return snapshot_tree_write(work->folder, tree);
}

/* --- on the loop ------------------------------------------------------------------------------ */

static bool
has_control(const char *text)
{
    for (const unsigned char *at = (const unsigned char *)text; *at; at++)
        if (*at < ' ' || *at == 0x7f || (*at == 0xc2 && at[1] < 0xa0))
            return true;
    return false;
}

/* Returns what is wrong with the arguments, or NULL. */
static const char *
check(const char *verb, const json_t *args)
{
    const char *description = rpc_args_text(args, "description");
    const char *snapshot = rpc_args_text(args, "snapshot"), *job = rpc_args_text(args, "job");
    if (text_check_name(json_text(args, "guest")))
        return "a valid guest name is required";
    if (description && (strlen(description) > SNAPSHOT_DESCRIPTION_MAX || has_control(description)))
        return "a description is one line of at most 1024 bytes";
    if (job && text_check_name(job))
        return "a valid job name is required";
    if (snapshot && text_check_name(snapshot))
        return "a snapshot has a name of 1 to 63 letters, digits, dots, dashes and underscores, "
               "that begins with no dot or dash";
    if (snapshot && strncmp(verb, "snapshot.create", 15) == 0 && !strcmp(snapshot, GUEST_SUSPENDED))
        return "the name " GUEST_SUSPENDED " is reserved for botella suspend";
    if (!strcmp(verb, "snapshot.set") && !description && !json_object_get(args, "keep"))
        return "nothing to change: give --description or --keep";
    return NULL;
}

static void
start_saving(struct snapshots *part, struct rpc_request *request, const json_t *args, bool stops)
{
    struct changes *changes = agent_part_self(part->agent, &part_devices);
    struct memory_save *save = changes ? memory_save_new(changes, request, args, stops) : NULL;
    if (save)
        snapwork_start(part, request, args, stops ? snapwork_suspend : snapwork_create_memory,
                       save);
    else
        rpc_request_error(request, changes ? -ENOMEM : -ENODEV, "this host cannot save memory now");
}

static void
on_call(struct rpc_request *request, json_t *args, void *part)
{
    const char *verb = rpc_request_verb(request), *wrong = check(verb, args);
    bool has_job = rpc_args_text(args, "job");
    bool has_notes = (has_job || rpc_args_text(args, "description")) &&
                     !json_is_true(json_object_get(args, "dry_run"));
    if (wrong)
        rpc_request_error(request, -EINVAL, "%s", wrong);
    else if (!strcmp(verb, "guest.suspend") || !strcmp(verb, "snapshot.create_memory"))
        start_saving(part, request, args, !strcmp(verb, "guest.suspend"));
    else if (!strcmp(verb, "snapshot.list"))
        snapwork_start(part, request, args, list, NULL);
    else if (!strcmp(verb, "snapshot.set"))
        snapwork_start(part, request, args, set, NULL);
    else if (!strcmp(verb, "snapshot.rollback"))
        snapwork_start(part, request, args, snapwork_rollback, NULL);
    else if (!strcmp(verb, "snapshot.create") && has_notes)
        snapwork_start(part, request, args, create_noted, NULL);
    else if (!strcmp(verb, "snapshot.delete") && has_job)
        snapwork_start(part, request, args, delete_for_job, NULL);
    else
        snapshots_call(part, request, args, NULL);
}

void
snapshots_resume(struct agent *agent, struct rpc_request *request, json_t *args, const char *volume)
{
    struct snapshots *part = agent->volumes ? agent_part_self(agent, &part_snapshots) : NULL;
    json_auto_t *own = json_copy(args);
    json_object_set_new(own, "volume", json_string(volume));
    if (part)
        snapwork_start(part, request, own, snapwork_resume, NULL);
    else
        rpc_request_error(request, BOT_ENOTRUNNING, "guest %s is not running",
                          json_text(args, "guest"));
}

void
snapshots_stop(struct agent *agent, struct rpc_request *request, const char *guest,
               const char *volume, bool was_wanted)
{
    struct snapshots *part = agent->volumes ? agent_part_self(agent, &part_snapshots) : NULL;
    const struct volume *home = part ? volumes_find(agent->volumes, volume) : NULL;
    json_auto_t *args = home ? json_pack("{s:s, s:s, s:b}", "guest", guest, "volume",
                                         home->mount_point, "was_wanted", was_wanted)
                             : NULL;
    if (args)
        snapwork_start(part, request, args, snapwork_stop, NULL);
    else
        rpc_request_error(request, BOT_ENOTRUNNING, "guest %s is not running", guest);
}

int
snapshots_add_verbs(struct snapshots *part)
{
    static const char *const verbs[] = {
        "snapshot.create", "snapshot.create_memory", "snapshot.list",
        "snapshot.set",    "snapshot.delete",        "snapshot.diff",
        "snapshot.clone",  "snapshot.rollback",      "guest.suspend",
    };
    int error = 0;
    for (size_t i = 0; !error && i < ARRAY_SIZE(verbs); i++)
        error = rpc_verbs_add(part->agent->verbs, verbs[i], on_call, part);
    return error;
}
