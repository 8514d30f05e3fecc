/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The part of botellad for templates, the ISO library and the recycle bin.  Each call is a job that
 * runs an operation of templates/ on a thread of its own, so that a long copy delays no other call.
 */
#include "daemon/parts.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/bin/calls.h"
#include "daemon/bin/part_bin.h"
#include "daemon/calls/calls.h"
#include "daemon/calls/originals.h"
#include "daemon/calls/rules.h"
#include "daemon/calls/viewer.h"
#include "daemon/inventory/inventory.h"
#include "daemon/inventory/zone_hardware.h"
#include "daemon/settings/settings.h"
#include "daemon/streams/stream.h"
#include "daemon/templates/browse.h"
#include "daemon/templates/edit.h"
#include "hypervisor/files/guest_stage.h"
#include "templates/deploy.h"
#include "templates/iso.h"
#include "templates/seed.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define JOBS_MAX 64
#define SWEEP_MS ((uint64_t)3600 * 1000)

struct operation {
    const char *call;
    work_operation *run;
    const char *doing;     /* text of its progress; NULL: it is no task */
    enum event_kind event; /* used if the work sets its values */
    bool of_guest;         /* else it is about volumes */
    bool adds_names;       /* to the folder vms/ */
};

static const struct operation operations[] = {
    { "guest.edit", definition_edit, .event = EVENT_GUEST_EDITED, .of_guest = true },
    { "guest.rename", definition_rename, .event = EVENT_GUEST_RENAMED, .of_guest = true,
      .adds_names = true },
    { "guest.template", definition_template, .event = EVENT_GUEST_TEMPLATE, .of_guest = true },
    { "guest.upgrade_hardware", definition_upgrade, .event = EVENT_GUEST_UPGRADED,
      .of_guest = true },
    { "template.deploy", deploy_run, .doing = "deploying", .event = EVENT_TEMPLATE_DEPLOYED,
      .of_guest = true, .adds_names = true },
    { "iso.add", iso_add, .doing = "copying", .event = EVENT_ISO_ADDED },
    { "iso.upload", iso_upload, .doing = "uploading", .event = EVENT_ISO_ADDED },
    { "iso.list", iso_list, .event = EVENT_KINDS },
    { "iso.verify", iso_verify, .doing = "verifying", .event = EVENT_KINDS },
    { "iso.remove", iso_remove, .event = EVENT_ISO_REMOVED },
    { "guest.undelete", bin_call_undelete },
    { "bin.list", bin_call_list },
    { "bin.purge", bin_call_purge },
    { "bin.retention", bin_call_retention },
    { "volume.files", browse_files },
    { "guest.register", browse_register, .event = EVENT_GUEST_REGISTERED },
};

struct templates {
    struct agent *agent;
    struct job *jobs;
    struct runner runner;
    uint64_t sweep_ms; /* when the next one is due */
};

struct job {
    struct work work;
    struct job *next;
    struct templates *part;
    const struct operation *operation;
    bool working; /* the runner has it, and frees it if it is stopped */
    int error;
    unsigned published;          /* how many of work.referrers the other hosts were told of */
    char stream[STREAM_ID_SIZE]; /* that feeds work.input; "": none */
};

static void
clear(struct op *op)
{
    struct job *job = (struct job *)op;
    if (job->stream[0])
        close(job->work.input);
    json_decref(job->work.running);
    survey_clear(&job->work.survey);
    json_decref(job->work.originals);
    access_rights_clear(&job->work.rights);
    json_decref(job->work.rule_map);
    json_decref(job->work.level);
    json_decref(job->work.referrers);
    json_decref(job->work.event);
}

/* --- the life of a job ------------------------------------------------------------------------ */

static void
answer(void *data)
{
    struct job *job = data;
    struct job **link = &job->part->jobs;
    while (*link != job)
        link = &(*link)->next;
    *link = job->next;
    op_answer(&job->work.op, job->error);
}

static void
publish_referrers(void *data)
{
    struct job *job = data;
    const json_t *referrer = json_array_get(job->work.referrers, job->published++);
    if (referrer)
        inventory_publish(job->part->agent->inventory, json_str(referrer, "volume"),
                          (const char *const[]){ json_str(referrer, "guest"), NULL },
                          publish_referrers, job);
    else
        answer(job);
}

static json_t *
event_values(const struct work *work)
{
    /* The event is stored with "-" for a missing volume. */
    json_t *values = notice_values("guest", rpc_args_text(work->op.args, "guest"), "volume",
                                   text_or_dash(json_str(work->op.result, "volume")));
    json_object_update(values, work->event);
    return values;
}

static void
tell_purged(struct agent *agent, const struct work *work)
{
    const json_t *entry;
    size_t i;
    if (op_has(&work->op, "dry_run"))
        return;

    json_array_foreach(json_object_get(work->op.result, "purged"), i, entry)
        bin_tell(agent, json_str(entry, "volume"), entry, "command");
}

static void
publish_undeleted(struct job *job)
{
    struct agent *agent = job->part->agent;
    const json_t *result = job->work.op.result;
    const struct volume *volume = volumes_find(agent->volumes, json_str(result, "volume"));
    const char *const names[] = { json_str(result, "guest"), NULL };
    bin_tell(agent, json_str(result, "volume"), result, "undeleted");
    inventory_publish(agent->inventory, volume ? volume->uuid : "", names, answer, job);
}

static void
finish(struct op *op, int error)
{
    struct job *job = (struct job *)op;
    struct agent *agent = job->part->agent;
    const struct work *work = &job->work;
    bool changed = !error && work->event;
    job->working = false;
    job->error = error;

    if (changed)
        calls_event(agent->calls, op->request, job->operation->event, event_values(work));
    if (job->operation->run == bin_call_purge)
        tell_purged(agent, work);
    if (error == BOT_ECORRUPT && work->volume) /* a copy may have found damage in its source */
        inventory_refresh(agent->inventory, work->volume->uuid, json_str(op->args, "guest"));

    if (!job->error && job->operation->run == bin_call_undelete)
        publish_undeleted(job);
    else if (changed && job->operation->run == browse_register)
        inventory_publish(agent->inventory, work->volume->uuid,
                          (const char *const[]){ json_str(work->op.result, "guest"), NULL }, answer,
                          job);
    else if (changed && job->operation->adds_names)
        inventory_settle(agent->inventory, NULL, publish_referrers, job);
    else
        answer(job);
}

/* On the job's thread. */
static int
run(struct op *op)
{
    struct job *job = (struct job *)op;
    return job->operation->run(&job->work);
}

static json_t *
progress_of(struct op *op)
{
    struct job *job = (struct job *)op;
    const struct work *work = &job->work;
    uint64_t done = work->done_bytes, total = work->total_bytes;
    unsigned made = work->done_steps, steps = work->total_steps;

    json_t *progress = json_pack("{s:s}", "text", job->operation->doing);
    if (total) {
        json_object_set_new(progress, "done_bytes", json_integer((json_int_t)done));
        json_object_set_new(progress, "total_bytes", json_integer((json_int_t)total));
        json_object_set_new(progress, "percent",
                            json_integer((json_int_t)(MIN_OF(done, total) * 100 / total)));
    } else if (steps) {
        json_object_set_new(progress, "percent", json_integer(made * 100 / steps));
    }
    return progress;
}

static void
start(struct job *job)
{
    bool is_task = job->operation->doing;
    job->working = true;
    bool started = op_start(&job->work.op, &job->part->runner,
                            OP_CANCELLABLE | (is_task ? OP_WATCHED : 0));
    if (started && is_task)
        rpc_request_progress(job->work.op.request, json_pack("{s:{s:s*}}", "begun", "stream",
                                                             job->stream[0] ? job->stream : NULL));
}

/* --- what a job needs to know ----------------------------------------------------------------- */

/* 'name' is a label, UUID or mount point. */
static const struct volume_ref *
find_volume(const struct agent *agent, const struct work *work, const char *name)
{
    const struct volume *volume = name && agent->volumes ? volumes_find(agent->volumes, name)
                                                         : NULL;
    return volume ? op_volume(&work->op, volume->uuid) : NULL;
}

/* Routing has set "volume" if the guest is known. */
static int
prepare_for_guest(const struct agent *agent, struct work *work)
{
    const char *guest = json_str(work->op.args, "guest");
    const char *destination = rpc_args_text(work->op.args, "destination");

    if (text_check_name(guest))
        return op_fail(&work->op, -EINVAL, "\"%.64s\" cannot be a guest's name", guest);
    if (!work->volume)
        return op_fail(&work->op, -ENOENT, "there is no guest %s", guest);

    work->destination = destination ? find_volume(agent, work, destination) : work->volume;
    if (!work->destination)
        return op_fail(&work->op, -ENODEV, "volume %.200s is not mounted on host %s", destination,
                       agent->host.name);
    return 0;
}

/* Finds a volume that we lack, on a host that has one of those that the call is about. */
static void
note_unseen(const struct agent *agent, const struct inventory_host *host, struct work *work)
{
    const char *unseen = NULL;
    bool related = false;
    host_report_foreach_volume(host->reported, told) {
        const struct volume_ref *volume = find_volume(agent, work, told->uuid);
        related = related || (volume && (!work->volume || volume == work->volume));
        if (!volume)
            unseen = text_or_dash(told->label);
    }
    if (related && unseen)
        snprintf(work->unseen, sizeof work->unseen, "%s", unseen);
}

static int
prepare_for_images(const struct agent *agent, struct work *work)
{
    const struct inventory_table *table = inventory_table(agent->inventory);
    const char *volume = rpc_args_text(work->op.args, "volume");
    char key[INVENTORY_KEY_SIZE];
    if (volume && !work->volume)
        return op_fail(&work->op, -ENODEV, "volume %.200s is not mounted on host %s", volume,
                       agent->host.name);

    work->running = json_object();
    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        if (inventory_owner(table, entry) || inventory_needs_failover(table, entry))
            json_object_set_new(work->running, inventory_key(entry, key), json_true());
    }
    for (size_t i = 0; i < table->host_count; i++)
        note_unseen(agent, &table->hosts[i], work);
    return 0;
}

/* As far as access_on_guest() needs them. */
static struct access_rights
copy_rights(const struct agent *agent, struct rpc_request *request)
{
    const struct viewer *viewer = calls_viewer(agent->calls, rpc_request_peer(request));
    return (struct access_rights){
        .cluster = viewer->rights.cluster,
        .groups = json_deep_copy(viewer->rights.groups),
        .zones = json_deep_copy(viewer->rights.zones),
        .tags = json_deep_copy(viewer->rights.tags),
        .guests = json_deep_copy(viewer->rights.guests),
    };
}

static int
prepare_upload(struct job *job)
{
    int error = streams_open_upload(job->part->agent, job->stream, &job->work.input);
    return error ? op_fail(&job->work.op, error, "cannot receive: %s", bot_strerror(error)) : 0;
}

static int
prepare_rules(struct job *job)
{
    struct work *work = &job->work;
    bool renames = job->operation->run == definition_rename;
    if (renames || json_object_get(work->op.args, "text"))
        work->rule_map = rules_map_for_storing(job->part->agent, work->volume->uuid);
    if (!renames)
        return 0;

    return rules_check_rename(job->part->agent, work->volume->uuid,
                              json_str(work->op.args, "guest"), &work->has_namesake, work->op.why,
                              sizeof work->op.why);
}

/* Copies what the job's thread needs from the daemon's state.  'args' is NULL for a sweep. */
static int
prepare(struct job *job, const json_t *args)
{
    const struct agent *agent = job->part->agent;
    struct work *work = &job->work;
    int error = volumes_copy(agent->volumes, VOLUME_MOUNTED, &work->op.volumes);
    if (error || !args)
        return error;

    work->volume = find_volume(agent, work, rpc_args_text(args, "volume"));
    if (job->operation->of_guest)
        return prepare_for_guest(agent, work);

    json_auto_t *originals = agent->settings ? settings_list(agent->settings, SETTINGS_ORIGINALS)
                                             : NULL;
    work->originals = json_deep_copy(originals);
    work->verb = api_verb_by_call(job->operation->call);
    work->survey = survey_decode(bin_survey(agent));
    work->rights = copy_rights(agent, job->work.op.request);
    return strncmp(job->operation->call, "iso.", 4) ? 0 : prepare_for_images(agent, work);
}

static void
begin(struct templates *part, const struct operation *operation, struct rpc_request *request,
      const json_t *args)
{
    static const struct op_class class = { sizeof(struct job), run, finish, clear,
                                           .poll = progress_of };
    struct job *job = op_new(&class, request, args);
    if (!job)
        return;

    job->next = part->jobs;
    job->part = part;
    job->operation = operation;
    part->jobs = job;

    int error = prepare(job, args);
    if (!error && operation->of_guest)
        error = prepare_rules(job);
    if (!error && operation->of_guest)
        job->work.level = zone_hardware_level(part->agent, job->work.volume->zone);
    if (!error && operation->run == iso_upload)
        error = prepare_upload(job);

    job->error = error;
    if (error)
        answer(job);
    else
        start(job);
}

/* --- the part --------------------------------------------------------------------------------- */

static void
on_call(struct rpc_request *request, json_t *args, void *part)
{
    const struct operation *operation = operations;
    while (strcmp(operation->call, rpc_request_verb(request)))
        operation++;
    begin(part, operation, request, args);
}

static int
sweep(struct work *work)
{
    for (unsigned i = 0; i < work->op.volumes.count; i++)
        (void)guest_stage_sweep(work->op.volumes.items[i].mount_point);
    return 0;
}

/* Frees the space that a crash has left in a stage, also if nobody opens another one. */
static void
on_tick(void *self, const struct inventory_table *table)
{
    static const struct operation sweeping = { .run = sweep };
    struct templates *part = self;
    (void)table;
    if (clock_now_ms() < part->sweep_ms || part->jobs)
        return;
    part->sweep_ms = clock_now_ms() + SWEEP_MS;
    begin(part, &sweeping, NULL, NULL);
}

static void
close_part(void *self)
{
    struct templates *part = self;
    while (part->jobs) {
        struct job *job = part->jobs;
        part->jobs = job->next;
        if (job->working)
            continue;
        op_answer(&job->work.op, op_reword(&job->work.op, BOT_EUNKNOWN, "botellad is stopping"));
    }
    runner_stop(&part->runner);
    free(part);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    struct templates *part = calloc(1, sizeof *part);
    int error = part ? 0 : -ENOMEM;
    for (size_t i = 0; !error && i < ARRAY_SIZE(operations); i++)
        error = rpc_verbs_add(agent->verbs, operations[i].call, on_call, part);
    if (error) {
        free(part);
        return error;
    }

    seed_init();
    part->agent = agent;
    part->runner = (struct runner){ agent->loop, JOBS_MAX, "template and ISO operations" };
    part->sweep_ms = clock_now_ms() + SWEEP_MS;
    *ret_self = part;
    return 0;
}

const struct agent_part part_templates = {
    .name = "templates",
    .open = open_part,
    .close = close_part,
    .inventory = on_tick,
};
