/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Guests in doubt (hypervisor/files/guest_doubt.h): the calls that accept them, and the alarm of a
 * reverted volume.  A mount cannot reach a guest that only has a disk on its volume, so this part
 * also takes those notes to the guest's folder.
 */
#include "daemon/parts.h"

#include "base/clock.h"
#include "base/doubt_note.h"
#include "base/file.h"
#include "base/json_member.h"
#include "base/log.h"
#include "base/op.h"
#include "base/scope.h"
#include "base/text.h"
#include "daemon/inventory/inventory.h"
#include "daemon/local/guests.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/files/guest_doubt.h"
#include "migrate/failover.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#define CALLS_MAX 8
#define RETRY_MS 60000

/* What decides whether notes may wait beside disks. */
struct sight {
    uint64_t settled; /* the sum of that of all volumes */
    size_t guests;    /* that are known on them */
};

struct doubts {
    struct agent *agent;
    struct runner calls, rounds;
    json_t *doubted;        /* { inventory key: true } at the last tick */
    struct sight collected; /* when the last round of collecting began */
    bool is_collecting;
    bool has_left;     /* that round found no guest for a note */
    uint64_t retry_ms; /* it has failed; else 0 */
};

struct job {
    struct op op;
    struct doubts *part;
    json_t *guests; /* { UUID: [FOLDER] } of the volumes of this host */
    bool has_left;
    const struct volume_ref *accepted; /* by volume.accept */
    const struct volume_ref *visited;  /* whose folders it is looking at */
};

struct path {
    char text[PATH_MAX];
};

static struct path
path_of(const char *folder, const char *name)
{
    struct path path;
    snprintf(path.text, sizeof path.text, "%.2000s/%.2000s", folder, name);
    return path;
}

/* --- on the thread ---------------------------------------------------------------------------- */

/* Calls 'visit' with each entry of 'parent' that has a note, until one fails. */
static int
each_noted(struct job *job, const char *parent,
           int (*visit)(struct job *job, const char *folder, const char *name))
{
    DIR *directory = opendir(parent);
    if (!directory)
        return errno == ENOENT ? 0 : op_fail_at(&job->op, -errno, parent);

    int error = 0;
    while (!error) {
        errno = 0;
        const struct dirent *entry = readdir(directory);
        if (!entry) {
            error = errno ? op_fail_at(&job->op, -errno, parent) : 0;
            break;
        }

        if (entry->d_name[0] == '.')
            continue;

        const struct path folder = path_of(parent, entry->d_name);
        if (access(path_of(folder.text, DOUBT_NOTE).text, F_OK) == 0)
            error = visit(job, folder.text, entry->d_name);
        else if (errno != ENOENT && errno != ENOTDIR)
            error = op_fail_at(&job->op, -errno, folder.text);
    }

    closedir(directory);
    return error;
}

/* Returns NULL if the guest has no valid definition. */
static struct guest_conf *
read_conf(const char *folder)
{
    char errors[256];
    struct guest_conf_text collected = { .text = errors, .size = sizeof errors };
    const struct guest_conf_report report = { .say = guest_conf_collect, .arg = &collected };

    struct guest_conf *conf = malloc(sizeof *conf);
    if (conf && guest_conf_read(path_of(folder, GUEST_CONF_NAME).text, &report, conf) == 0)
        return conf;

    free(conf);
    return NULL;
}

static int
collect_for(struct op *op, const char *folder)
{
    CLEANUP_FREE struct guest_conf *conf = read_conf(folder);
    int error = conf ? guest_doubt_collect(folder, conf) : 0;
    return error ? op_fail_at(op, error, folder) : 0;
}

static int
take_home(struct job *job, const char *folder, const char *uuid)
{
    const json_t *home;
    size_t i;

    json_array_foreach(json_object_get(job->guests, uuid), i, home) {
        int error = collect_for(&job->op, json_string_value(home));
        if (error)
            return error;
    }

    json_object_set_new(job->op.result, uuid, json_true());
    job->has_left = job->has_left || guest_doubt_has(folder);
    return 0;
}

/* Its result has the UUIDs of the guests concerned as keys. */
static int
collect_all(struct op *op)
{
    int first_error = 0;

    volume_refs_foreach(op->volumes, volume) {
        const struct path disks = path_of(volume->mount_point, GUEST_DISKS_FOLDER);
        int error = each_noted((struct job *)op, disks.text, take_home);
        first_error = first_error ? first_error : error;
    }
    return first_error;
}

/* Finds the volume of the call, and has its notes written, so that none comes back. */
static int
settle_volume(struct op *op, const struct volume_ref **ret_volume)
{
    const char *name = json_str(op->args, "volume");
    *ret_volume = op_volume(op, name);
    if (!*ret_volume)
        return op_fail(op, -ENOENT, "volume %.64s is not mounted for writing on this host", name);

    int error = guest_doubt_settle((*ret_volume)->mount_point);
    if (error)
        return op_fail(op, error,
                       "the guests of volume %s cannot all be marked yet: %s; see its log, and "
                       "try again",
                       volume_ref_title(*ret_volume), bot_strerror(error));
    return 0;
}

static int
accept_guest(struct op *op)
{
    const char *guest = json_str(op->args, "guest");
    if (text_check_name(guest))
        return op_fail(op, -ENOENT, "there is no guest %.64s", guest);

    const struct volume_ref *volume;
    int error = settle_volume(op, &volume);
    if (error)
        return error;

    const struct path folder = path_of(path_of(volume->mount_point, "vms").text, guest);
    error = collect_for(op, folder.text);
    if (error)
        return error;

    json_t *doubts;
    error = guest_doubt_accept(folder.text, &doubts);
    if (error == -ENOENT)
        return op_fail(op, BOT_EREFUSED, "guest %s is not in doubt", guest);
    if (error)
        return op_fail_at(op, error, folder.text);

    op->result = json_pack("{s:s, s:o}", "guest", guest, "doubts", doubts);
    return 0;
}

static int
remove_note(struct job *job, const char *folder, const char *name)
{
    (void)name;
    int error = file_remove(path_of(folder, DOUBT_NOTE).text);
    return error && error != -ENOENT ? op_fail_at(&job->op, error, folder) : 0;
}

static bool
has_disk_on(const char *folder, const char *label)
{
    CLEANUP_FREE struct guest_conf *conf = label[0] ? read_conf(folder) : NULL;

    for (unsigned n = 0; conf && n < GUEST_DISKS_MAX; n++)
        if (conf->disks[n].present && strcmp(conf->disks[n].volume, label) == 0)
            return true;
    return false;
}

static int
accept_user(struct job *job, const char *folder, const char *name)
{
    if (job->visited != job->accepted && !has_disk_on(folder, job->accepted->label))
        return 0;

    int error = remove_note(job, folder, name);
    if (error)
        return error;

    json_t *guest = json_pack("{s:o, s:s}", "guest", rpc_json_text(name), "volume_uuid",
                              job->visited->uuid);
    return json_array_append_new(json_object_get(job->op.result, "guests"), guest) ? -ENOMEM : 0;
}

/* Accepts the guests that the volume holds, or holds a disk of. */
static int
accept_users(struct job *job)
{
    const struct path disks = path_of(job->accepted->mount_point, GUEST_DISKS_FOLDER);
    int error = each_noted(job, disks.text, remove_note);
    if (error)
        return error;

    volume_refs_foreach(job->op.volumes, volume) {
        job->visited = volume;
        if (strcmp(volume->zone, job->accepted->zone) != 0)
            continue;

        error = each_noted(job, path_of(volume->mount_point, "vms").text, accept_user);
        if (error)
            return error;
    }
    return 0;
}

static int
accept_volume(struct op *op)
{
    struct job *job = (struct job *)op;
    int error = settle_volume(op, &job->accepted);
    if (error)
        return error;

    op->result = json_pack("{s:s, s:[]}", "volume", volume_ref_title(job->accepted), "guests");
    error = accept_users(job);
    if (error)
        return error;

    const struct path mark = path_of(job->accepted->mount_point, DOUBT_REVERTED);
    error = file_remove(mark.text);
    if (error && error != -ENOENT)
        return op_fail_at(op, error, mark.text);

    json_object_set_new(op->result, "reverted", json_boolean(!error));
    return 0;
}

/* --- the calls -------------------------------------------------------------------------------- */

static void
volume_accepted(struct op *op, int error)
{
    struct inventory *inventory = ((struct job *)op)->part->agent->inventory;
    const json_t *guest;
    size_t i;

    json_array_foreach(json_object_get(op->result, "guests"), i, guest)
        inventory_refresh(inventory, json_str(guest, "volume_uuid"), json_str(guest, "guest"));
    op_answer(op, error);
}

static void
start(struct job *job, struct runner *runner)
{
    int error = volumes_copy(job->part->agent->volumes, VOLUME_WRITABLE, &job->op.volumes);
    if (!error)
        op_start(&job->op, runner, 0);
    else if (job->op.class->done)
        job->op.class->done(&job->op, error);
    else
        op_answer(&job->op, error);
}

static void
on_accept(struct rpc_request *request, json_t *args, void *data)
{
    static const struct op_class of_guest = { sizeof(struct job), accept_guest };
    static const struct op_class of_volume = { sizeof(struct job), accept_volume, volume_accepted };
    struct doubts *part = data;

    bool is_guest = strcmp(rpc_request_verb(request), "guest.accept") == 0;
    struct job *job = op_new(is_guest ? &of_guest : &of_volume, request, args);
    if (!job)
        return;

    job->part = part;
    start(job, &part->calls);
}

/* --- notes beside disks ----------------------------------------------------------------------- */

static const struct volume *
home_of(const struct doubts *part, const struct inventory_entry *entry)
{
    const struct volume *volume = volumes_find(part->agent->volumes, entry->volume);
    return entry->guest.uuid && volume_is(volume, VOLUME_WRITABLE) ? volume : NULL;
}

static json_t *
list_guests(const struct doubts *part, const struct inventory_table *table)
{
    json_t *guests = json_object();

    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        const struct volume *volume = home_of(part, entry);
        if (!volume)
            continue;

        if (!json_object_get(guests, entry->guest.uuid))
            json_object_set_new(guests, entry->guest.uuid, json_array());
        json_array_append_new(json_object_get(guests, entry->guest.uuid),
                              json_sprintf("%s/vms/%s", volume->mount_point, entry->name));
    }
    return guests;
}

static void
refresh_guests(const struct agent *agent, const char *uuid)
{
    for (size_t i = 0; i < agent->known->count; i++) {
        const struct inventory_entry *entry = agent->known->entries[i];
        if (guest_facts_have_uuid(&entry->guest, uuid))
            inventory_refresh(agent->inventory, entry->volume, entry->name);
    }
}

static void
collected(struct op *op, int error)
{
    struct job *job = (struct job *)op;
    struct doubts *part = job->part;
    if (error)
        log_warn("doubts about disks on other volumes cannot be collected: %s", op_why(op, error));

    part->is_collecting = false;
    part->has_left = job->has_left;
    part->retry_ms = error ? clock_now_ms() + RETRY_MS : 0;

    const char *uuid;
    const json_t *unused;
    json_object_foreach(op->result, uuid, unused)
        refresh_guests(part->agent, uuid);
    op_answer(op, error);
}

static void
clear_round(struct op *op)
{
    json_decref(((struct job *)op)->guests);
}

static struct sight
look(const struct doubts *part, const struct inventory_table *table)
{
    const struct agent *agent = part->agent;
    struct sight sight = { 0 };

    for (const struct volume *volume = volumes_first(agent->volumes); volume; volume = volume->next)
        sight.settled += inventory_doubts(agent->inventory, volume->uuid).settled;
    for (size_t i = 0; sight.settled && i < table->count; i++)
        sight.guests += home_of(part, table->entries[i]) != NULL;
    return sight;
}

static bool
is_round_due(const struct doubts *part, struct sight now)
{
    if (part->is_collecting || !now.settled)
        return false;
    if (now.settled != part->collected.settled)
        return true;
    if (part->retry_ms)
        return clock_now_ms() >= part->retry_ms;
    return part->has_left && now.guests != part->collected.guests;
}

static void
collect_if_due(struct doubts *part, const struct inventory_table *table)
{
    static const struct op_class class = { sizeof(struct job), collect_all, collected,
                                           clear_round };

    const struct sight now = look(part, table);
    struct job *job = is_round_due(part, now) ? op_new(&class, NULL, NULL) : NULL;
    if (!job)
        return;

    job->part = part;
    job->guests = list_guests(part, table);
    job->op.result = json_object();
    part->collected = now;
    part->is_collecting = true;
    start(job, &part->rounds);
}

/* --- the part --------------------------------------------------------------------------------- */

/* The starts that a doubt has refused must not stay as failures, on any host. */
static void
forget_refusals(const struct agent *agent, const char *key)
{
    char uuid[37];
    const char *name = inventory_split_key(key, uuid);
    failover_retry(agent->guests->failover, uuid, name);

    struct guest *guest = guest_find(agent->guests->host, name);
    const struct volume *volume = guest ? guests_volume_of(agent->guests, guest) : NULL;
    if (volume && strcmp(volume->uuid, uuid) == 0 && guest_autostart_failure(guest))
        guest_autostart_dismiss(guest);
}

static void
follow_doubted(struct doubts *part, const struct inventory_table *table)
{
    json_auto_t *before = part->doubted;
    part->doubted = json_object();

    char buffer[INVENTORY_KEY_SIZE];
    for (size_t i = 0; i < table->count; i++)
        if (table->entries[i]->guest.doubts)
            json_object_set_new(part->doubted, inventory_key(table->entries[i], buffer),
                                json_true());

    const char *key;
    const json_t *unused;
    json_object_foreach(before, key, unused)
        if (!json_object_get(part->doubted, key))
            forget_refusals(part->agent, key);
}

static void
on_inventory(void *self, const struct inventory_table *table)
{
    follow_doubted(self, table);
    collect_if_due(self, table);
}

static void
add_status(void *self, json_t *status)
{
    const struct agent *agent = ((struct doubts *)self)->agent;

    for (const struct volume *volume = volumes_first(agent->volumes); volume; volume = volume->next)
        if (inventory_doubts(agent->inventory, volume->uuid).is_reverted)
            alarm_raise(status, ALARM_VOLUME_REVERTED, subject_volume(volume->uuid), "volume",
                        volume->label[0] ? volume->label : volume->uuid);
}

static void
close_part(void *self)
{
    struct doubts *part = self;
    runner_stop(&part->calls);
    runner_stop(&part->rounds);
    json_decref(part->doubted);
    free(part);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    if (!agent->guests)
        return BOT_EREFUSED; /* the part "guests" did not open, and has said why */

    struct doubts *part = malloc(sizeof *part);
    if (!part)
        return -ENOMEM;
    *part = (struct doubts){
        .agent = agent,
        .calls = { .loop = agent->loop, .limit = CALLS_MAX, .what = "acceptances" },
        .rounds = { .loop = agent->loop, .limit = 1, .what = "collections of doubts" },
    };

    int error = rpc_verbs_add(agent->verbs, "guest.accept", on_accept, part);
    if (!error)
        error = rpc_verbs_add(agent->verbs, "volume.accept", on_accept, part);
    if (error)
        close_part(part);
    else
        *ret_self = part;
    return error;
}

const struct agent_part part_doubts = {
    .name = "doubts",
    .open = open_part,
    .close = close_part,
    .status = add_status,
    .inventory = on_inventory,
};
