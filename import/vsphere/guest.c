/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/guest.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/scope.h"
#include "base/text.h"
#include "import/paths.h"
#include "import/plan.h"

#include <assert.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>

#define LOCK_MS 60000    /* for the process of an interrupted batch to end */
#define WATCH_MS 20000   /* between two checks of the free space */
#define SNAPSHOTS_MAX 24 /* VMware supports 32 in a chain */
#define FREE_PERCENT 5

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

int
remote_open(struct remote *remote, struct batch *batch, const struct estate_guest *guest,
            bool locks)
{
    struct why *why = batch->client.why;
    json_t *vm = json_object_get(batch->client.objects, guest->id);
    char id[GUEST_NAME_SIZE];
    char file[GUEST_NAME_SIZE + 8];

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
    snprintf(file, sizeof file, "%s.json", id);
    paths_join(batch->folder, file, remote->path);

    if (locks) {
        int error = take_lock(remote);
        if (error)
            return error;
    }

    const char *given = batch->args.import.name;
    return journal_open(&remote->journal, remote->path, *given ? given : guest->import_as, why);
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
    return 0;
}

int
remote_refresh(struct remote *remote)
{
    int error = vsphere_refresh(&remote->batch->client, remote->vm);
    remote->runtime = estate_runtime(remote->vm);
    return error;
}

bool
remote_is_off(const struct remote *remote)
{
    /* Without a connection to the guest's host, vCenter cannot know its power state. */
    return remote->runtime.power == POWER_OFF && remote->runtime.is_connected;
}

/* --- checks ----------------------------------------------------------------------------------- */

static json_t *
privileges_for(bool snapshots, bool cutover)
{
    json_t *names = json_array();

    if (snapshots) {
        json_array_append_new(names, json_string("VirtualMachine.State.CreateSnapshot"));
        json_array_append_new(names, json_string("VirtualMachine.State.RemoveSnapshot"));
    }
    if (cutover) {
        json_array_append_new(names, json_string("VirtualMachine.Interact.PowerOff"));
        json_array_append_new(names, json_string("VirtualMachine.Interact.PowerOn"));
        json_array_append_new(names, json_string("VirtualMachine.Interact.DeviceConnection"));
        json_array_append_new(names, json_string("VirtualMachine.Config.EditDevice"));
    }
    return names;
}

int
remote_check_privileges(struct remote *remote, bool snapshots, bool cutover)
{
    struct vsphere *client = &remote->batch->client;
    json_auto_t *needed = privileges_for(snapshots, cutover);
    json_auto_t *granted = NULL;

    if (!json_array_size(needed))
        return 0;

    /* vsphere_call() fills in the session. */
    json_t *args = json_pack("{s:o, s:s, s:O}", "entity",
                             soap_ref("VirtualMachine", soap_text(remote->vm, "")), "sessionId", "",
                             "privId", needed);
    int error = vsphere_call(client, soap_get(client->content, "authorizationManager"),
                             "HasPrivilegeOnEntity", args, &granted);
    if (error)
        return error;

    for (size_t i = 0; i < json_array_size(needed); i++)
        if (!soap_is(soap_item(granted, "", i), "", "true"))
            return WHY(client->why, BOT_EREFUSED, "the vSphere user lacks the privilege %s",
                       soap_text(json_array_get(needed, i), ""));
    return 0;
}

void
remote_watch(const struct remote *remote)
{
    const json_t *device;

    soap_foreach(remote->vm, ESTATE_DEVICES, i, device) {
        const char *file = soap_text(device, "backing/fileName");
        json_t *store = estate_locate(remote->batch->client.objects, remote->vm, &file);
        if (store && soap_is(device, "@xsi", "VirtualDisk"))
            json_object_set(remote->batch->watched, soap_text(store, ""), store);
    }
}

static int
check_datastore(struct batch *batch, json_t *store)
{
    char size[32];

    /* If vSphere refuses to measure the space again, the figure is only older. */
    int error = vsphere_call(&batch->client, store, "RefreshDatastore", NULL, NULL);
    if (error == -EHOSTUNREACH)
        return error;
    error = vsphere_refresh(&batch->client, store);
    if (error)
        return error;

    uint64_t free_bytes = soap_number(store, "summary/freeSpace");
    if (free_bytes >= soap_number(store, "summary/capacity") / 100 * FREE_PERCENT)
        return 0;

    batch->filling = store;
    return WHY(batch->client.why, BOT_EREFUSED,
               "datastore %s has only %s free, and snapshots need %d %%: free some space, or "
               "use --cutover --cold",
               soap_text(store, "summary/name"), text_format_size(free_bytes, size, sizeof size),
               FREE_PERCENT);
}

int
batch_check_space(struct batch *batch)
{
    const char *id;
    json_t *store;

    batch->watched_ms = clock_now_ms();
    json_object_foreach(batch->watched, id, store) {
        int error = check_datastore(batch, store);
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

int
remote_snapshot(struct remote *remote)
{
    struct batch *batch = remote->batch;
    const char *name = remote->journal.snapshot;

    remote_watch(remote);
    int error = batch_check_space(batch);
    if (error)
        return error;

    error = remote_refresh(remote);
    if (error)
        return error;
    json_auto_t *own = estate_snapshots(remote->vm, name);
    if (json_array_size(own) >= SNAPSHOTS_MAX)
        return WHY(
            batch->client.why, -E2BIG,
            "it has %d snapshots of this import: finish with --cutover --cold, or use --abandon",
            SNAPSHOTS_MAX);

    job_step(batch->job, 0, "%s: taking a snapshot in VMware", remote->journal.name);
    return vsphere_task(&batch->client, remote->vm, "CreateSnapshot_Task",
                        json_pack("{s:s, s:s, s:s, s:s}", "name", name, "description",
                                  "Botella is copying this guest, and will delete the snapshot.",
                                  "memory", "false", "quiesce", "false"));
}

/* The oldest goes first, so that each is merged once, and no delta grows. */
int
remote_delete_snapshots(struct remote *remote)
{
    int error = remote_refresh(remote);
    if (error)
        return error;

    json_auto_t *own = estate_snapshots(remote->vm, remote->journal.snapshot);
    for (size_t i = 0; i < json_array_size(own); i++) {
        job_step(remote->batch->job, 0, "%s: deleting snapshot %zu of %zu in VMware",
                 remote->journal.name, i + 1, json_array_size(own));
        error = vsphere_task(&remote->batch->client, json_array_get(own, i), "RemoveSnapshot_Task",
                             json_pack("{s:s}", "removeChildren", "false"));
        if (error)
            return error;
    }
    return 0;
}

/* --- power and NICs --------------------------------------------------------------------------- */

static int
wait_until_off(struct remote *remote)
{
    struct vsphere *client = &remote->batch->client;
    uint64_t until_ms = clock_now_ms() + remote->batch->args.shutdown_ms;

    for (;;) {
        int error = remote_refresh(remote);
        if (error || remote_is_off(remote))
            return error;

        if (clock_now_ms() >= until_ms)
            return WHY(client->why, -ETIME, "the timeout has expired");
        error = http_pause(&client->http, 500, client->why);
        if (error)
            return error;
    }
}

int
remote_shut_down(struct remote *remote)
{
    struct vsphere *client = &remote->batch->client;

    if (remote_is_off(remote))
        return 0;

    job_step(remote->batch->job, 0, "%s: shutting down in VMware", remote->journal.name);
    int error = vsphere_call(client, remote->vm, "ShutdownGuest", NULL, NULL);

    /* A request without an answer may have arrived.  A repeated one may be refused because VMware
     * Tools end early in a shutdown. */
    bool may_be_stopping = error == -ECANCELED || error == -EHOSTUNREACH ||
                           (error == -EREMOTEIO && remote->journal.was_asked);
    if (error && !may_be_stopping)
        return WHY(client->why, error,
                   "it cannot be shut down: %s; do that in the guest, and repeat --cutover",
                   client->why->text);

    remote->journal.was_asked = true;
    error = remote_save(remote);
    if (!error)
        error = wait_until_off(remote);
    if (error)
        return WHY(client->why, -ETIME, "it is still shutting down in VMware (%s)",
                   client->why->text);
    return 0;
}

/* An edit replaces the whole device. */
static json_t *
edit_connection(const json_t *nic, bool connects)
{
    const char *value = connects ? "true" : "false";
    json_t *edited = json_deep_copy(nic);

    member_set_text(soap_get(edited, "connectable"), "startConnected", value);
    member_set_text(soap_get(edited, "connectable"), "connected", value);
    return json_pack("{s:s, s:o}", "operation", "edit", "device", edited);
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
        bool is_nic = soap_get(device, "macAddress") != NULL;
        bool is_connected = soap_is(device, "connectable/startConnected", "true");

        if (!is_nic || is_connected == connects)
            continue;
        if (connects && !journal_has_disconnected(&remote->journal, key))
            continue;

        json_array_append_new(changes, edit_connection(device, connects));
        journal_add_disconnected(&remote->journal, key);
    }
    return changes;
}

static int
connect_nics(struct remote *remote, bool connects)
{
    int error = remote_refresh(remote);
    json_auto_t *changes = plan_nic_changes(remote, connects);
    if (error || !json_array_size(changes))
        return error;

    /* The way back must know the NICs before they are disconnected. */
    if (!connects) {
        error = remote_save(remote);
        if (error)
            return error;
    }

    return vsphere_task(&remote->batch->client, remote->vm, "ReconfigVM_Task",
                        json_pack("{s:{s:O}}", "spec", "deviceChange", changes));
}

int
remote_disconnect(struct remote *remote)
{
    /* A template cannot be started. */
    if (remote->guest->is_template)
        return 0;
    return connect_nics(remote, false);
}

int
remote_restore(struct remote *remote)
{
    int error = connect_nics(remote, true);
    if (error)
        return error;

    if (!remote->journal.was_running || remote->runtime.power == POWER_ON)
        return 0;
    return vsphere_task(&remote->batch->client, remote->vm, "PowerOnVM_Task", NULL);
}
