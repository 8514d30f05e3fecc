/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/copy.h"

#include "base/clock.h"
#include "base/conf.h"
#include "base/file.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_conf.h"
#include "import/baseline.h"
#include "import/paths.h"

#include <string.h>

#define MARK_BYTES_MAX 256
#define LISTED_MS 60000 /* until botellad has found a new guest */

int
copy_call(const struct batch *batch, const char *verb, json_t *args, json_t **ret_result)
{
    return job_call(batch->args.import.botellad, verb, args, ret_result, &batch->job->why);
}

/* Returns the arguments that name the copy. */
static json_t *
our_guest(const struct remote *remote)
{
    return json_pack("{s:s}", "guest", remote->journal.uuid);
}

/* Returns 1 if the volume has it under the journal's name, 0 if not, or an error. */
static int
is_in_place(const struct remote *remote)
{
    struct conf *conf = NULL;
    struct conf_error said;
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s/vms/%s/" GUEST_CONF_NAME,
             remote->batch->args.import.mount_point, remote->journal.name);
    int error = conf_read(path, &conf, &said);
    if (error)
        return error == -ENOENT ? 0 : WHY(remote->batch->client.why, error, "%s", said.text);

    bool is_ours = !strcasecmp(conf_text(conf, "uuid", ""), remote->journal.uuid);
    conf_free(conf);
    return is_ours;
}

/* Returns what guest.show says, which also finds a guest that was renamed or is on another volume;
 * or -ENOENT.  It waits for botellad to find one that has just been published. */
static int
show(const struct remote *remote, json_t **ret_guest)
{
    uint64_t until_ms = clock_now_ms() + LISTED_MS;

    for (;;) {
        int error = copy_call(remote->batch, "guest.show", our_guest(remote), ret_guest);
        if (error != -ENOENT)
            return error;
        int is_there = is_in_place(remote);
        if (is_there <= 0)
            return is_there ? is_there : -ENOENT;

        if (clock_now_ms() > until_ms)
            return WHY(remote->batch->client.why, -ETIMEDOUT, "botellad does not list its copy");
        clock_sleep_ms(50);
    }
}

/* Returns 1 if 'guest', which has the journal's UUID, is this move's copy; 0 if it is that of a
 * clone with the same BIOS UUID; or an error. */
static int
is_own_copy(const struct remote *remote, const json_t *guest)
{
    const struct journal *journal = &remote->journal;
    CLEANUP_FREE char *mark = NULL;
    char path[PATH_MAX];
    size_t size;

    int is_there = is_in_place(remote);
    if (is_there < 0)
        return is_there;
    if (is_there)
        snprintf(path, sizeof path, "%s/vms/%s/" IMPORT_MARK_NAME,
                 remote->batch->args.import.mount_point, journal->name);
    else
        snprintf(path, sizeof path, "%s/" IMPORT_MARK_NAME, json_str(guest, "directory"));

    int error = file_read(path, MARK_BYTES_MAX, &mark, &size);
    if (!error)
        return strcmp(mark, journal->snapshot) == 0;
    if (error != -ENOENT)
        return WHY(remote->batch->client.why, error, "cannot read %s: %s", path,
                   bot_strerror(error));

    /* A restore drops the mark, 0.6.0 has made none, and the volume may not be mounted here.  A
     * command may have ended between publishing the copy and noting that. */
    return journal_has_published(journal) || (journal->has_stopped && is_there);
}

/* As show(), but only this move's copy is found. */
static int
find_copy(const struct remote *remote, json_t **ret_guest)
{
    if (!journal_has_cutover_begun(&remote->journal))
        return -ENOENT;
    int error = show(remote, ret_guest);
    if (error)
        return error;

    int is_own = is_own_copy(remote, *ret_guest);
    if (is_own < 0)
        return is_own;
    return is_own ? 0 : -ENOENT;
}

/* Returns 1 if its run record proves that it has never been started, 0 if not, or an error. */
static int
is_fresh(const struct remote *remote)
{
    int error = is_in_place(remote);
    if (error <= 0)
        return error;
    return baseline_is_fresh(remote->batch->args.import.socket, remote->journal.name,
                             remote->batch->client.why);
}

int
copy_look(struct remote *remote, enum copy *ret_copy)
{
    json_auto_t *guest = NULL;

    int error = find_copy(remote, &guest);
    text_copy(remote->copy_name, error ? remote->journal.name : json_str(guest, "name"));
    if (error == -ENOENT) {
        *ret_copy = COPY_NONE;
        return 0;
    }
    if (error)
        return error;

    if (json_says(guest, "state", "running") || json_says(guest, "state", "paused") ||
        json_says(guest, "state", "migrating") || json_says(guest, "state", "shutting-down")) {
        *ret_copy = COPY_RUNS;
        return 0;
    }
    if (!json_says(guest, "state", "stopped") || json_says(guest, "wanted", "running")) {
        *ret_copy = COPY_WANTED;
        return 0;
    }

    int fresh = remote->journal.has_started ? 0 : is_fresh(remote);
    if (fresh < 0)
        return fresh;
    *ret_copy = fresh ? COPY_FRESH : COPY_STOPPED;
    return 0;
}

int
copy_folder(const struct remote *remote, char ret_folder[PATH_MAX])
{
    int is_there = is_in_place(remote);
    if (is_there < 0)
        return is_there;
    if (is_there) {
        snprintf(ret_folder, PATH_MAX, "%s/vms/%s", remote->batch->args.import.mount_point,
                 remote->journal.name);
        return 0;
    }

    json_auto_t *guest = NULL;
    int error = show(remote, &guest);
    snprintf(ret_folder, PATH_MAX, "%s", json_str(guest, "directory"));
    return error;
}

int
copy_start(const struct remote *remote)
{
    job_step(remote->batch->job, 0, "%s: starting", remote->copy_name);
    return copy_call(remote->batch, "guest.start", our_guest(remote), NULL);
}

int
copy_shut_down(const struct remote *remote)
{
    struct why *why = remote->batch->client.why;

    job_step(remote->batch->job, 0, "%s: shutting down here", remote->copy_name);
    int error = copy_call(remote->batch, "guest.shutdown", our_guest(remote), NULL);
    if (error)
        return WHY(why, error, "%s; shut it down yourself, or use botella stop %s", why->text,
                   remote->copy_name);
    return 0;
}

static int
set_keys(const struct remote *remote, json_t *keys)
{
    json_t *args = our_guest(remote);

    json_object_set(args, "conf", keys);
    return copy_call(remote->batch, "guest.set", args, NULL);
}

/* Returns the present values of 'keys'.  If this host cannot read them, they are the defaults. */
static json_t *
read_keys(const json_t *guest, json_t *keys)
{
    json_t *values = json_object();
    struct conf *conf = NULL;
    struct conf_error unused;
    char path[PATH_MAX];
    const json_t *value;
    const char *key;

    (void)!conf_read(paths_join(json_str(guest, "directory"), GUEST_CONF_NAME, path), &conf,
                     &unused);
    json_object_foreach(keys, key, value)
        json_object_set_new(values, key, json_string(conf ? conf_text(conf, key, "") : ""));
    conf_free(conf);
    return values;
}

int
copy_retire(struct remote *remote)
{
    json_auto_t *keys = json_pack("{s:s}", "start", "manual");
    json_auto_t *guest = NULL;
    const json_t *nic;
    char key[32];
    size_t i;

    int error = show(remote, &guest);
    if (error)
        return error;
    json_array_foreach(json_object_get(guest, "nics"), i, nic) {
        snprintf(key, sizeof key, "nic.%u.link", (unsigned)member_number(nic, "number"));
        member_set_text(keys, key, "down");
    }

    if (!remote->journal.retired)
        remote->journal.retired = read_keys(guest, keys);
    error = remote_save(remote);
    return error ? error : set_keys(remote, keys);
}

int
copy_reinstate(struct remote *remote)
{
    int error = set_keys(remote, remote->journal.retired);
    if (error)
        return error;

    journal_replace(&remote->journal.retired, NULL);
    return remote_save(remote);
}

int
copy_discard(const struct remote *remote)
{
    json_t *uuids = remote->batch->args.import.uuids;

    /* After a failed start, the cluster may go on trying. */
    (void)!copy_call(remote->batch, "guest.stop", our_guest(remote), NULL);
    int error = copy_call(remote->batch, "guest.delete", our_guest(remote), NULL);
    if (error)
        return error;

    for (size_t i = json_array_size(uuids); i-- > 0;)
        if (soap_is(json_array_get(uuids, i), "", remote->journal.uuid))
            json_array_remove(uuids, i);
    return 0;
}
