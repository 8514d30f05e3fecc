/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/guest.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/scope.h"
#include "base/text.h"
#include "import/paths.h"
#include "import/plan.h"
#include "import/vsphere/proof.h"

#include <assert.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>

#define LOCK_MS 60000    /* for the process of an interrupted batch to end */
#define WATCH_MS 20000   /* between two checks of the free space */
#define SNAPSHOTS_MAX 24 /* VMware supports 32 in a chain */
#define FREE_PERCENT 5
#define TWINS_MAX 16u /* guests with one instanceUuid */
#define ASKS_MAX 3
#define REACTION_S 60 /* in which VMware Tools end after a request to shut down */

/* --- its journal and its state ---------------------------------------------------------------- */

static int
take_lock(struct remote *remote)
{
    struct vsphere *client = &remote->batch->client;
    char path[PATH_MAX + 8];

    snprintf(path, sizeof path, "%s.lock", remote->path);
    if (file_make_folder(remote->batch->folder, 0700))
        return WHY_ERRNO(client->why, "cannot write to the volume");
    remote->lock = open(path, O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
    if (remote->lock < 0)
        return WHY_ERRNO(client->why, "cannot write to the volume");

    uint64_t until_ms = clock_now_ms() + LOCK_MS;
    while (flock(remote->lock, LOCK_EX | LOCK_NB)) {
        if (clock_now_ms() >= until_ms)
            return WHY(client->why, -EBUSY, "another import is working on it; see botella tasks");
        int error = http_pause(&client->http, 200, client->why);
        if (error)
            return error;
    }

    /* The previous holder may have changed the guest since the inventory was read. */
    return remote_refresh(remote);
}

static json_t *
origin_of(const struct remote *remote)
{
    const struct batch *batch = remote->batch;
    const char *vcenter = soap_text(batch->client.content, "about/instanceUuid");

    json_t *origin = proof_origin(batch->client.objects, remote->vm,
                                  *vcenter ? vcenter : batch->args.server.url);
    member_set_text(origin, "source", batch->args.server.url);
    return origin;
}

void
remote_note_origin(struct remote *remote)
{
    journal_replace(&remote->journal.origin, origin_of(remote));
}

static void
set_path(struct remote *remote, const char *id, unsigned twin)
{
    char file[GUEST_NAME_SIZE + 24];

    snprintf(file, sizeof file, twin == 1 ? "%s.json" : "%s-%u.json", id, twin);
    paths_join(remote->batch->folder, file, remote->path);
}

/* A guest whose folder was copied to another lone ESXi host can have the same instanceUuid.  Each
 * such twin has its own journal, with a number. */
static int
find_journal(struct remote *remote, const char *id, const char *name)
{
    struct why *why = remote->batch->client.why;
    json_auto_t *origin = origin_of(remote);
    unsigned unused = 0;

    for (unsigned twin = 1; twin <= TWINS_MAX; twin++) {
        set_path(remote, id, twin);
        int error = journal_open(&remote->journal, remote->path, name, why);
        bool is_new = remote->journal.state == JOURNAL_NEW;
        if (error || (!is_new && proof_is_about(&remote->journal, remote->vm, origin)))
            return error;

        journal_close(&remote->journal);
        if (is_new && !unused)
            unused = twin;
    }

    if (!unused)
        return WHY(why, -E2BIG, "%u other guests with its instanceUuid were moved to this volume",
                   TWINS_MAX);
    set_path(remote, id, unused);
    return journal_open(&remote->journal, remote->path, name, why);
}

int
remote_open(struct remote *remote, struct batch *batch, const struct estate_guest *guest,
            bool locks)
{
    struct why *why = batch->client.why;
    json_t *vm = json_object_get(batch->client.objects, guest->id);
    char id[GUEST_NAME_SIZE];

    *remote = (struct remote){
        .batch = batch,
        .guest = guest,
        .vm = vm,
        .runtime = estate_runtime(vm),
        .lock = -1,
        .compared = json_object(),
    };

    /* The server chooses the UUID, so it is reduced to a safe file name. */
    if (!*plan_name(soap_text(vm, "config/instanceUuid"), id, sizeof id))
        return WHY(why, -EREMOTEIO, "its configuration is not accessible in vSphere");

    if (locks) {
        set_path(remote, id, 1);
        int error = take_lock(remote);
        if (error)
            return error;
    }

    const char *given = batch->args.import.name;
    int error = find_journal(remote, id, *given ? given : guest->import_as);
    if (!error && remote->journal.state == JOURNAL_UNKNOWN)
        return WHY(why, BOT_EREFUSED, "a newer release has begun its move: use a host with that");
    if (!error && remote->journal.origin)
        remote_note_origin(remote);
    return error;
}

void
remote_close(struct remote *remote)
{
    scope_close(&remote->lock);
    journal_close(&remote->journal);
    json_decref(remote->compared);
}

int
remote_save(struct remote *remote)
{
    assert(remote->lock >= 0);
    return journal_save(&remote->journal, remote->path, remote->batch->client.why);
}

int
remote_enter(struct remote *remote, enum journal_state state)
{
    assert(state != JOURNAL_NEW && state != JOURNAL_UNKNOWN);
    remote->journal.state = state;
    return remote_save(remote);
}

int
remote_forget(struct remote *remote)
{
    if (unlink(remote->path) || file_sync_folder_of(remote->path))
        return WHY_ERRNO(remote->batch->client.why, remote->path);
    remote->journal.state = JOURNAL_NEW;
    return 0;
}

int
remote_refresh(struct remote *remote)
{
    int error = vsphere_refresh(&remote->batch->client, remote->vm);
    remote->runtime = estate_runtime(remote->vm);
    return error;
}

/* vSphere updates the sizes of files only now and then.  If it refuses, they are only older. */
int
remote_measure(struct remote *remote)
{
    int error = vsphere_call(&remote->batch->client, remote->vm, "RefreshStorageInfo", NULL, NULL);
    if (error == -EHOSTUNREACH || error == -ECANCELED)
        return error;
    return remote_refresh(remote);
}

bool
remote_is_off(const struct remote *remote)
{
    /* Without a connection to the guest's host, vCenter cannot know its power state. */
    return remote->runtime.power == POWER_OFF && remote->runtime.is_connected;
}

static bool
is_nic(const json_t *device)
{
    return soap_get(device, "macAddress") != NULL;
}

static bool
connects_at_start(const json_t *nic)
{
    return soap_is(nic, "connectable/startConnected", "true");
}

/* Whether it was connected by hand while the guest ran, so that a new boot leaves it unplugged. */
static bool
needs_plugging(const struct journal *journal, const json_t *nic)
{
    const json_t *known;
    size_t i;

    if (!is_nic(nic) || connects_at_start(nic) ||
        journal_has_disconnected(journal, soap_text(nic, "key")))
        return false;
    json_array_foreach(journal->nics, i, known)
        if (!strcasecmp(json_str(known, "mac"), soap_text(nic, "macAddress")))
            return json_flag(known, "connected");
    return false;
}

static bool
is_unplugged(const struct journal *journal, const json_t *nic)
{
    return needs_plugging(journal, nic) && !soap_is(nic, "connectable/connected", "true");
}

bool
remote_needs_plugging(const struct remote *remote)
{
    const json_t *device;

    soap_foreach(remote->vm, ESTATE_DEVICES, i, device)
        if (needs_plugging(&remote->journal, device))
            return true;
    return false;
}

/* vSphere can delete a snapshot and still fail to merge its delta, which then goes on growing. */
static bool
has_leftover_delta(const struct remote *remote)
{
    return remote->journal.datastores && soap_is(remote->vm, "runtime.consolidationNeeded", "true");
}

static int64_t
wall_s(void)
{
    return clock_wall_ns() / (int64_t)NS_PER_S;
}

void
remote_look(struct remote *remote)
{
    const struct journal *journal = &remote->journal;
    json_auto_t *snapshots = estate_snapshots(remote->vm, journal->snapshot);
    struct sight *sight = &remote->sight;
    const json_t *device;

    /* The answer to a question may start the guest at any moment. */
    bool is_certain = remote->runtime.is_connected && !estate_has_question(remote->vm);
    sight->power = is_certain ? remote->runtime.power : POWER_UNKNOWN;
    sight->has_snapshots = json_array_size(snapshots) || has_leftover_delta(remote);

    bool has_reacted = !estate_has_tools(remote->vm);
    bool is_recent = llabs(wall_s() - journal->asked_s) < REACTION_S;
    sight->may_be_stopping = sight->power == POWER_ON && journal->was_asked &&
                             !journal->has_stopped && (has_reacted || is_recent);

    sight->is_connected = false;
    sight->is_cut_off = false;
    sight->is_unplugged = false;
    soap_foreach(remote->vm, ESTATE_DEVICES, i, device) {
        /* A template cannot be started, nor edited. */
        if (!is_nic(device) || soap_is(remote->vm, "config/template", "true"))
            continue;
        if (connects_at_start(device))
            sight->is_connected = true;
        else if (journal_has_disconnected(journal, soap_text(device, "key")))
            sight->is_cut_off = true;
        else if (sight->power == POWER_ON && journal->has_stopped && is_unplugged(journal, device))
            sight->is_unplugged = true;
    }
}

/* --- the space for snapshots ------------------------------------------------------------------ */

int
batch_check_datastore(const struct batch *batch, const json_t *store)
{
    uint64_t free_bytes = soap_number(store, "summary/freeSpace");
    char size[32];

    if (free_bytes >= soap_number(store, "summary/capacity") / 100 * FREE_PERCENT)
        return 0;
    return WHY(batch->client.why, BOT_EREFUSED,
               "datastore %s has only %s free, and snapshots need %d %%: free some space, or "
               "use --cutover --cold",
               soap_text(store, "summary/name"), text_format_size(free_bytes, size, sizeof size),
               FREE_PERCENT);
}

void
batch_watch(struct batch *batch, const struct journal *journal)
{
    const json_t *item;
    size_t i;

    json_array_foreach(journal->datastores, i, item) {
        const char *id = soap_text(item, "");
        json_object_set_new(batch->watched, id, soap_ref("Datastore", id));
    }
}

static int
measure_datastore(struct batch *batch, json_t *store)
{
    /* If vSphere refuses to measure the space again, the figure is only older. */
    int error = vsphere_call(&batch->client, store, "RefreshDatastore", NULL, NULL);
    if (error == -EHOSTUNREACH)
        return error;

    /* One that was removed has no snapshots any more. */
    error = vsphere_refresh(&batch->client, store);
    if (error)
        return error == -ESTALE ? 0 : error;

    error = batch_check_datastore(batch, store);
    if (error)
        batch->filling = store;
    return error;
}

int
batch_check_space(struct batch *batch)
{
    const char *id;
    json_t *store;

    batch->watched_ms = clock_now_ms();
    json_object_foreach(batch->watched, id, store) {
        int error = measure_datastore(batch, store);
        if (error)
            return error;
    }
    return 0;
}

bool
batch_is_space_check_due(const struct batch *batch)
{
    return clock_now_ms() - batch->watched_ms >= WATCH_MS;
}

/* --- snapshots -------------------------------------------------------------------------------- */

static json_t *
list_datastores(const struct remote *remote)
{
    json_t *ids = json_array();
    const json_t *disk;

    for (size_t i = 0; (disk = estate_disk(remote->vm, i)); i++) {
        const char *file = soap_text(disk, "backing/fileName");
        const json_t *store = estate_locate(remote->batch->client.objects, remote->vm, &file);
        if (store && !json_array_has_text(ids, soap_text(store, "")))
            json_array_append_new(ids, json_string(soap_text(store, "")));
    }
    return ids;
}

int
remote_snapshot(struct remote *remote)
{
    struct batch *batch = remote->batch;
    const char *name = remote->journal.snapshot;

    json_auto_t *own = estate_snapshots(remote->vm, name);
    if (json_array_size(own) >= SNAPSHOTS_MAX)
        return WHY(
            batch->client.why, -E2BIG,
            "it has %d snapshots of this import: finish with --cutover --cold, or use --abandon",
            SNAPSHOTS_MAX);

    journal_replace(&remote->journal.datastores, list_datastores(remote));
    remote->journal.has_stage = true;
    int error = remote_enter(remote, JOURNAL_COPYING);
    if (error)
        return error;
    batch_watch(batch, &remote->journal);
    error = batch_check_space(batch);
    if (error)
        return error;

    job_step(batch->job, 0, "%s: taking a snapshot in VMware", remote->journal.name);
    json_t *args = json_pack("{s:s, s:s, s:s, s:s}", "name", name, "description",
                             "Botella is copying this guest, and will delete the snapshot.",
                             "memory", "false", "quiesce", "false");
    return vsphere_change(&batch->client, remote->vm, "CreateSnapshot_Task", args, NULL);
}

static int
consolidate(struct remote *remote)
{
    struct vsphere *client = &remote->batch->client;

    int error = remote_refresh(remote);
    if (error || !has_leftover_delta(remote))
        return error;

    job_step(remote->batch->job, 0, "%s: consolidating its disks in VMware", remote->journal.name);
    error = vsphere_change(client, remote->vm, "ConsolidateVMDisks_Task", NULL, NULL);
    if (!error)
        error = remote_refresh(remote);
    if (!error && has_leftover_delta(remote))
        error = WHY(client->why, BOT_EREFUSED, "vSphere still asks for a consolidation");
    if (error)
        return WHY(client->why, error,
                   "a deleted snapshot has left its delta, so consolidate its disks in vSphere: %s",
                   client->why->text);
    return 0;
}

/* The oldest goes first, so that each is merged once, and no delta grows. */
int
remote_delete_snapshots(struct remote *remote)
{
    json_auto_t *own = estate_snapshots(remote->vm, remote->journal.snapshot);

    for (size_t i = 0; i < json_array_size(own); i++) {
        job_step(remote->batch->job, 0, "%s: deleting snapshot %zu of %zu in VMware",
                 remote->journal.name, i + 1, json_array_size(own));
        int error = vsphere_change(&remote->batch->client, json_array_get(own, i),
                                   "RemoveSnapshot_Task",
                                   json_pack("{s:s}", "removeChildren", "false"), NULL);
        if (error)
            return error;
    }

    int error = consolidate(remote);
    if (error)
        return error;
    journal_replace(&remote->journal.datastores, NULL);
    return remote_save(remote);
}

/* --- power ------------------------------------------------------------------------------------ */

/* -ETIME, without a message: the time for a shutdown has run out. */
static int
wait_until_off(struct remote *remote)
{
    struct vsphere *client = &remote->batch->client;
    uint64_t until_ms = clock_now_ms() + remote->batch->args.shutdown_ms;

    for (uint64_t ms = 50; !remote_is_off(remote); ms = MIN_OF(2 * ms, UINT64_C(500))) {
        if (clock_now_ms() >= until_ms)
            return -ETIME;

        int error = http_pause(&client->http, ms, client->why);
        if (!error)
            error = remote_refresh(remote);
        if (error && !vsphere_is_passing(error))
            return error;
    }
    return 0;
}

static int
note_asked(struct remote *remote, bool was_asked)
{
    remote->journal.was_asked = was_asked;
    remote->journal.asked_s = was_asked ? wall_s() : 0;
    return remote_save(remote);
}

/* Returns 0 if the guest is off or may be stopping.  VMware Tools end early in a shutdown, so a
 * refusal proves nothing about an earlier request, nor does a fault about its own. */
static int
ask_to_shut_down(struct remote *remote)
{
    struct vsphere *client = &remote->batch->client;
    bool may_have_arrived = remote->sight.may_be_stopping;

    int error = note_asked(remote, true);
    for (unsigned asks = 1; !error; asks++) {
        error = vsphere_change(client, remote->vm, "ShutdownGuest", NULL, NULL);
        if (!error || error == -ECANCELED || error == -EHOSTUNREACH)
            return error;
        may_have_arrived |= error == -EAGAIN || error == -EPROTO;

        const struct why cause = *client->why;
        int failure = error;
        error = vsphere_settle(client, remote->vm);
        remote->runtime = estate_runtime(remote->vm);
        if (error || remote_is_off(remote) || !estate_has_tools(remote->vm))
            return error;
        if (asks < ASKS_MAX && vsphere_is_passing(failure))
            continue;
        if (may_have_arrived)
            return 0;

        error = note_asked(remote, false);
        if (!error)
            error = WHY(client->why, BOT_EREFUSED, "it cannot be shut down: %s", cause.text);
    }
    return error;
}

int
remote_shut_down(struct remote *remote)
{
    struct job *job = remote->batch->job;
    int error = 0;

    if (remote_is_off(remote))
        return 0;

    if (estate_has_tools(remote->vm) || remote->sight.may_be_stopping)
        job_step(job, 0, "%s: shutting down in VMware", remote->journal.name);
    else
        job_step(job, 0, "%s: it has no VMware Tools: shut it down now", remote->journal.name);
    if (estate_has_tools(remote->vm))
        error = ask_to_shut_down(remote);
    if (!error)
        error = wait_until_off(remote);

    if (error == -ETIME && !remote->journal.was_asked)
        return WHY(&job->why, BOT_EREFUSED,
                   "VMware Tools are not running, and it was not shut down within --timeout");
    if (error == -ETIME)
        return WHY(&job->why, error, "it has not shut down within --timeout, and may still do so");
    return error;
}

int
remote_await_off(struct remote *remote)
{
    job_step(remote->batch->job, 0, "%s: waiting for the end of its shutdown in VMware",
             remote->journal.name);
    int error = wait_until_off(remote);
    return error == -ETIME ? note_asked(remote, false) : error;
}

int
remote_power_on(struct remote *remote)
{
    job_step(remote->batch->job, 0, "%s: starting in VMware", remote->journal.name);

    /* From now on, a guest that is on is not one that is still stopping. */
    remote->journal.has_stopped = true;
    int error = remote_save(remote);
    if (error)
        return error;
    return vsphere_change(&remote->batch->client, remote->vm, "PowerOnVM_Task", NULL, NULL);
}

/* --- NICs ------------------------------------------------------------------------------------- */

/* An edit replaces the whole device. */
static json_t *
edit_connection(const json_t *nic, bool at_start, bool now)
{
    json_t *edited = json_deep_copy(nic);

    member_set_text(soap_get(edited, "connectable"), "startConnected", at_start ? "true" : "false");
    member_set_text(soap_get(edited, "connectable"), "connected", now ? "true" : "false");
    return json_pack("{s:s, s:o}", "operation", "edit", "device", edited);
}

static int
edit_devices(struct remote *remote, json_t *changes)
{
    return vsphere_change(&remote->batch->client, remote->vm, "ReconfigVM_Task",
                          json_pack("{s:{s:O}}", "spec", "deviceChange", changes), NULL);
}

/* Returns the edits for the NICs that must change, and notes these NICs in the journal.  Only those
 * that this move has disconnected are connected. */
static json_t *
plan_nic_changes(struct remote *remote, bool connects)
{
    json_t *changes = json_array();
    const json_t *device;

    soap_foreach(remote->vm, ESTATE_DEVICES, i, device) {
        const char *key = soap_text(device, "key");

        if (!is_nic(device) || connects_at_start(device) == connects)
            continue;
        if (connects && !journal_has_disconnected(&remote->journal, key))
            continue;

        json_array_append_new(changes, edit_connection(device, connects, connects));
        journal_add_disconnected(&remote->journal, key);
    }
    return changes;
}

/* The way back must know the NICs before they are disconnected. */
static int
connect_nics(struct remote *remote, bool connects)
{
    json_auto_t *changes = plan_nic_changes(remote, connects);

    int error = remote_save(remote);
    return error ? error : edit_devices(remote, changes);
}

int
remote_disconnect(struct remote *remote)
{
    return connect_nics(remote, false);
}

int
remote_reconnect(struct remote *remote)
{
    int error = connect_nics(remote, true);
    if (error)
        return error;

    journal_clear_disconnected(&remote->journal);
    return remote_save(remote);
}

int
remote_plug_in(struct remote *remote)
{
    json_auto_t *changes = json_array();
    const json_t *device;

    soap_foreach(remote->vm, ESTATE_DEVICES, i, device)
        if (is_unplugged(&remote->journal, device))
            json_array_append_new(changes, edit_connection(device, false, true));
    return edit_devices(remote, changes);
}
