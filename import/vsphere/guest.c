/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/guest.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/scope.h"
#include "base/text.h"
#include "import/paths.h"
#include "import/plan.h"
#include "import/vsphere/estate.h"

#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <uuid/uuid.h>

#define JOURNAL_VERSION 1
#define LOCK_MS 60000 /* for the process of an interrupted batch to end */
#define SHUTDOWN_MS 600000
#define SNAPSHOTS_MAX 24 /* VMware supports 32 in a chain */
#define FREE_PERCENT 5

/* --- the journal ------------------------------------------------------------------------------ */

static int
take_lock(struct remote *remote)
{
    struct vsphere *client = &remote->batch->client;
    char path[PATH_MAX + 8];
    snprintf(path, sizeof path, "%s.lock", remote->path);
    int error = file_make_folder(remote->batch->folder, 0700);
    if (error || (remote->lock = open(path, O_RDONLY | O_CREAT | O_CLOEXEC, 0600)) < 0)
        return WHY_ERRNO(client->why, "cannot write to the volume");
    for (uint64_t until = clock_now_ms() + LOCK_MS;
         !error && flock(remote->lock, LOCK_EX | LOCK_NB);)
        error = clock_now_ms() < until ? http_pause(&client->http, 200, client->why)
                                       : WHY(client->why, -EBUSY,
                                             "another import is working on it; see botella tasks");
    return error ? error : vsphere_refresh(client, remote->vm);
}

int
remote_open(struct remote *remote, struct batch *batch, json_t *machine, bool locks)
{
    struct why *why = batch->client.why;
    char id[GUEST_NAME_SIZE], name[GUEST_NAME_SIZE + 8];
    uuid_t random;
    *remote = (struct remote){ batch, machine,
                               json_object_get(batch->client.objects, json_str(machine, "id")),
                               .compared = json_object(), .lock = -1 };
    if (!*plan_name(soap_text(remote->vm, "config/instanceUuid"), id, sizeof id))
        return WHY(why, -EREMOTEIO, "its configuration is not accessible in vSphere");
    snprintf(name, sizeof name, "%s.json", id);
    paths_join(batch->folder, name, remote->path);
    int error = locks ? take_lock(remote) : 0;
    if (error)
        return error;
    uuid_generate(random);
    uuid_unparse_lower(random, id);
    remote->journal =
        !access(remote->path, F_OK) || errno != ENOENT
            ? json_load_file(remote->path, 0, NULL)
            : json_pack("{s:i, s:s, s:s+, s:{}, s:{}}", "version", JOURNAL_VERSION, "name",
                        *json_str(batch->args, "name") ? json_str(batch->args, "name")
                                                       : json_str(machine, "import_as"),
                        "snapshot", "botella-", id, "options", "disconnected");
    if (member_number(remote->journal, "version") != JOURNAL_VERSION)
        return WHY(why, BOT_ECORRUPT, "%s is unreadable, or from a newer release", remote->path);
    return 0;
}

void
remote_close(struct remote *remote)
{
    scope_close(&remote->lock);
    json_decref(remote->journal);
    json_decref(remote->compared);
}

int
remote_save(struct remote *remote, const char *state)
{
    member_set_text(remote->journal, "state", state);
    CLEANUP_FREE char *text = json_dumps(remote->journal, JSON_INDENT(1));
    int error = text ? file_replace(remote->path, text, strlen(text), 0600) : -ENOMEM;
    return error ? WHY(remote->batch->client.why, error, "cannot write to the volume: %s",
                       bot_strerror(error))
                 : 0;
}

int
remote_forget(struct remote *remote)
{
    if (unlink(remote->path) || file_sync_folder_of(remote->path))
        return WHY_ERRNO(remote->batch->client.why, remote->path);
    return 0;
}

const char *
remote_name(const struct remote *remote)
{
    return json_str(remote->journal, "name");
}

bool
remote_is_off(const struct remote *remote)
{
    return soap_is(remote->vm, "runtime.powerState", "poweredOff") &&
           soap_is(remote->vm, "runtime.connectionState", "connected");
}

/* --- checks ----------------------------------------------------------------------------------- */

int
remote_check_privileges(struct remote *remote, bool snapshots, bool cutover)
{
    static const char *const names[] = {
        "State.CreateSnapshot", "State.RemoveSnapshot",      "Interact.PowerOff",
        "Interact.PowerOn",     "Interact.DeviceConnection", "Config.EditDevice",
    };
    struct vsphere *client = &remote->batch->client;
    json_auto_t *needed = json_array(), *granted = NULL;
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        if (has_prefix(names[i], "State.") ? snapshots : cutover)
            json_array_append_new(needed, json_pack("s+", "VirtualMachine.", names[i]));
    if (!json_array_size(needed))
        return 0;
    int error = vsphere_call(client, soap_get(client->content, "authorizationManager"),
                             "HasPrivilegeOnEntity",
                             json_pack("{s:o, s:s, s:O}", "entity",
                                       soap_ref("VirtualMachine", soap_text(remote->vm, "")),
                                       "sessionId", "", "privId", needed),
                             &granted);
    for (size_t i = 0; !error && i < json_array_size(needed); i++)
        if (!soap_is(soap_item(granted, "", i), "", "true"))
            error = WHY(client->why, BOT_EREFUSED, "the vSphere user lacks the privilege %s",
                        soap_text(json_array_get(needed, i), ""));
    return error;
}

void
remote_watch(const struct remote *remote)
{
    const json_t *device;
    for (size_t i = 0; (device = soap_item(remote->vm, ESTATE_DEVICES, i)); i++) {
        const char *file = soap_text(device, "backing/fileName");
        json_t *store = estate_locate(remote->batch->client.objects, remote->vm, &file);
        if (store && soap_is(device, "@xsi", "VirtualDisk"))
            json_object_set(remote->batch->watched, soap_text(store, ""), store);
    }
}

int
batch_check_space(struct batch *batch)
{
    const char *id;
    json_t *store;
    char size[32];
    batch->watched_ms = clock_now_ms();
    json_object_foreach(batch->watched, id, store) {
        int error = vsphere_call(&batch->client, store, "RefreshDatastore", NULL, NULL);
        /* If that fails, the figure is only older. */
        if (error == -EHOSTUNREACH || (error = vsphere_refresh(&batch->client, store)))
            return error;
        uint64_t free_bytes = soap_number(store, "summary/freeSpace");
        if (free_bytes >= soap_number(store, "summary/capacity") / 100 * FREE_PERCENT)
            continue;
        batch->filling = store;
        return WHY(batch->client.why, BOT_EREFUSED,
                   "datastore %s has only %s free, and snapshots need %d %%: free some space, or "
                   "use --cutover --cold",
                   soap_text(store, "summary/name"),
                   text_format_size(free_bytes, size, sizeof size), FREE_PERCENT);
    }
    return 0;
}

/* --- changes ---------------------------------------------------------------------------------- */

int
remote_snapshot(struct remote *remote)
{
    struct batch *batch = remote->batch;
    const char *name = json_str(remote->journal, "snapshot");
    remote_watch(remote);
    int error = batch_check_space(batch);
    if (error || (error = vsphere_refresh(&batch->client, remote->vm)))
        return error;
    json_auto_t *own = estate_snapshots(remote->vm, name);
    if (json_array_size(own) >= SNAPSHOTS_MAX)
        return WHY(
            batch->client.why, -E2BIG,
            "it has %d snapshots of this import: finish with --cutover --cold, or use --abandon",
            SNAPSHOTS_MAX);
    job_step(batch->job, 0, "%s: taking a snapshot in VMware", remote_name(remote));
    return vsphere_task(&batch->client, remote->vm, "CreateSnapshot_Task",
                        json_pack("{s:s, s:s, s:s, s:s}", "name", name, "description",
                                  "Botella is copying this guest, and will delete the snapshot.",
                                  "memory", "false", "quiesce", "false"));
}

/* The oldest first, so that each is merged once, and no delta grows. */
int
remote_delete_snapshots(struct remote *remote)
{
    struct vsphere *client = &remote->batch->client;
    int error = vsphere_refresh(client, remote->vm);
    json_auto_t *own = estate_snapshots(remote->vm, json_str(remote->journal, "snapshot"));
    for (size_t i = 0; !error && i < json_array_size(own); i++) {
        job_step(remote->batch->job, 0, "%s: deleting snapshot %zu of %zu in VMware",
                 remote_name(remote), i + 1, json_array_size(own));
        error = vsphere_task(client, json_array_get(own, i), "RemoveSnapshot_Task",
                             json_pack("{s:s}", "removeChildren", "false"));
    }
    return error;
}

int
remote_shut_down(struct remote *remote)
{
    struct vsphere *client = &remote->batch->client;
    uint64_t ms = SHUTDOWN_MS;
    (void)text_time(json_str(remote->batch->args, "timeout"), &ms);
    if (remote_is_off(remote))
        return 0;
    job_step(remote->batch->job, 0, "%s: shutting down in VMware", remote_name(remote));
    int error = vsphere_call(client, remote->vm, "ShutdownGuest", NULL, NULL);
    /* A request without an answer may have arrived, and VMware Tools end early in a shutdown. */
    bool may_be_stopping = error == -ECANCELED || error == -EHOSTUNREACH ||
                           (error == -EREMOTEIO && json_flag(remote->journal, "asked"));
    if (error && !may_be_stopping)
        return WHY(client->why, error,
                   "it cannot be shut down: %s; do that in the guest, and repeat --cutover",
                   client->why->text);
    member_set_flag(remote->journal, "asked", true);
    error = remote_save(remote, "");
    for (uint64_t until = clock_now_ms() + ms;
         !error && !(error = vsphere_refresh(client, remote->vm)) && !remote_is_off(remote);)
        error = clock_now_ms() < until ? http_pause(&client->http, 500, client->why)
                                       : WHY(client->why, -ETIME, "the timeout has expired");
    return error ? WHY(client->why, -ETIME, "it is still shutting down in VMware (%s)",
                       client->why->text)
                 : 0;
}

/* An edit replaces the whole device. */
static int
connect_nics(struct remote *remote, bool connects)
{
    json_t *keys = json_object_get(remote->journal, "disconnected");
    json_auto_t *changes = json_array();
    const json_t *device;
    int error = vsphere_refresh(&remote->batch->client, remote->vm);
    for (size_t i = 0; (device = soap_item(remote->vm, ESTATE_DEVICES, i)); i++) {
        if (!soap_get(device, "macAddress") ||
            soap_is(device, "connectable/startConnected", "true") == connects ||
            (connects && !json_flag(keys, soap_text(device, "key"))))
            continue;
        json_t *edited = json_deep_copy(device);
        member_set_text(soap_get(edited, "connectable"), "startConnected",
                        connects ? "true" : "false");
        member_set_text(soap_get(edited, "connectable"), "connected", connects ? "true" : "false");
        json_array_append_new(changes,
                              json_pack("{s:s, s:o}", "operation", "edit", "device", edited));
        member_set_flag(keys, soap_text(device, "key"), true);
    }
    if (error || !json_array_size(changes) || (!connects && (error = remote_save(remote, ""))))
        return error;
    return vsphere_task(&remote->batch->client, remote->vm, "ReconfigVM_Task",
                        json_pack("{s:{s:O}}", "spec", "deviceChange", changes));
}

int
remote_disconnect(struct remote *remote)
{
    return json_flag(remote->machine, "template") ? 0 : connect_nics(remote, false);
}

int
remote_restore(struct remote *remote)
{
    int error = connect_nics(remote, true);
    if (!error && json_flag(remote->journal, "running") &&
        !soap_is(remote->vm, "runtime.powerState", "poweredOn"))
        error = vsphere_task(&remote->batch->client, remote->vm, "PowerOnVM_Task", NULL);
    return error;
}
