/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/import/batches.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/quantity.h"
#include "base/scope.h"
#include "base/text.h"
#include "base/writer.h"
#include "daemon/notices/notices.h"
#include "daemon/settings/stored_login.h"
#include "import/machine.h"

#include <errno.h>

#define FILE_NAME "imports.json"
#define SETTLE_MS 3000 /* for the inventory and the other hosts */
#define VOLUME_MS 300000

bool
batches_is_one(const json_t *args)
{
    return has_prefix(json_str(args, "source"), VSPHERE_SCHEME);
}

/* Returns the first of 'keys', which ends with NULL, that is among the arguments; or NULL. */
static const char *
first_given(const json_t *args, const char *const *keys)
{
    while (*keys && !json_flag(args, *keys) && !rpc_args_text(args, *keys))
        keys++;
    return *keys;
}

int
batches_prepare(const struct agent *agent, json_t *args, bool is_import, struct why *why)
{
    static const char *const own[] = { "credentials", "fingerprint", "folder", "tag",    "order",
                                       "luns",        "timeout",     "cold",   "revert", NULL };
    static const char *const foreign[] = { "allow", "extents", "ignore_locks", NULL };
    static const char *const selectors[] = { "guest", "folder", "tag", "all", NULL };
    struct target_error unknown;
    uint64_t ms;

    if (!batches_is_one(args)) {
        if (*json_str(args, "source") != '/')
            return WHY(why, -EINVAL, "\"source\" must be an absolute path, or vsphere://HOST");
        const char *key = first_given(args, own);
        return key ? WHY(why, -EINVAL, "--%s needs the source vsphere://HOST", key) : 0;
    }

    if (first_given(args, foreign))
        return WHY(why, -EINVAL,
                   "--allow, --extents and --ignore-locks are not for vSphere; see --luns");
    if (is_import && !first_given(args, selectors))
        return WHY(why, -EINVAL,
                   "select guests with --guest, --folder, --tag or --all; --inspect lists them");
    if (rpc_args_text(args, "name") && !rpc_args_text(args, "guest"))
        return WHY(why, -EINVAL, "--name needs --guest");
    if (json_flag(args, "cold") && !json_flag(args, "cutover"))
        return WHY(why, -EINVAL, "--cold needs --cutover");
    if (rpc_args_text(args, "timeout") && !quantity_time_with_unit(json_str(args, "timeout"), &ms))
        return WHY(why, -EINVAL, "--timeout is a time such as 90s or 20min");
    if (stored_login_check(agent, json_str(args, "credentials"), &unknown))
        return WHY(why, -EINVAL, "%s", unknown.text);

    stored_login_resolve(agent, args, "credentials");
    return 0;
}

void
batches_open(struct batches *batches, struct agent *agent)
{
    char path[HOST_PATH_SIZE + 16];
    host_path(agent->host.run_dir, FILE_NAME, path, sizeof path);
    *batches = (struct batches){
        .agent = agent,
        .running = json_array(),
        .interrupted = json_load_file(path, 0, NULL),
    };

    /* store() writes two copies, of which only that in the state directory survives a reboot. */
    batches->has_rebooted = !batches->interrupted;
    if (batches->has_rebooted)
        batches->interrupted =
            json_load_file(host_path(agent->host.state_dir, FILE_NAME, path, sizeof path), 0, NULL);
}

void
batches_close(struct batches *batches)
{
    json_decrefp(&batches->running);
    json_decrefp(&batches->interrupted);
}

static void
store(const struct batches *batches)
{
    json_auto_t *all = json_copy(batches->running);
    char path[HOST_PATH_SIZE + 16];
    json_array_extend(all, batches->interrupted);
    CLEANUP_FREE char *text = json_dumps(all, 0);
    const struct host *host = &batches->agent->host;
    if (!text)
        return;

    writer_replace(host_path(host->run_dir, FILE_NAME, path, sizeof path), text, 0600,
                   WRITER_UNSYNCED);
    writer_replace(host_path(host->state_dir, FILE_NAME, path, sizeof path), text, 0600,
                   WRITER_SYNCED);
}

json_t *
batches_begin(struct batches *batches, json_t *args, const char *volume)
{
    json_t *entry = json_copy(args);
    member_set_text(entry, "volume", volume);
    if (json_array_append_new(batches->running, entry))
        return NULL;
    store(batches);
    return entry;
}

void
batches_end(struct batches *batches, const json_t *entry, bool is_unfinished,
            const struct rpc_answer *outcome)
{
    const char *why = outcome->error
                          ? outcome->message
                          : json_str(json_object_get(outcome->result, "incomplete"), "message");
    if (entry && (is_unfinished || outcome->error == BOT_EUNKNOWN))
        notices_add_import(batches->agent, json_str(entry, "source"), why);

    for (size_t i = 0; i < json_array_size(batches->running); i++)
        if (json_array_get(batches->running, i) == entry && !json_array_remove(batches->running, i))
            store(batches);
}

static void
on_answer(void *data, const struct rpc_answer *answer)
{
    if (answer->error && answer->error != -ECANCELED)
        notices_add_import(data, "vSphere", answer->message);
}

void
batches_resume(struct batches *batches)
{
    struct agent *agent = batches->agent;
    if (batches->has_rebooted && json_array_size(batches->interrupted)) {
        notices_add_import(agent, json_str(json_array_get(batches->interrupted, 0), "source"),
                           "its host has rebooted; repeat the command");
        json_array_clear(batches->interrupted);
        store(batches);
    }

    json_auto_t *args = json_incref(json_array_get(batches->interrupted, 0));
    if (!args)
        return;
    const struct volume *volume = agent->volumes
                                      ? volumes_find(agent->volumes, json_str(args, "volume"))
                                      : NULL;
    uint64_t wait_ms = volume && volume->known ? SETTLE_MS : VOLUME_MS;
    if (clock_now_ms() < agent->started_ms + wait_ms)
        return;

    json_array_remove(batches->interrupted, 0);
    struct rpc_peer peer = { .kind = RPC_PEER_LOCAL, .uid = geteuid(), .user = "botellad" };
    text_copy(peer.host, agent->host.name);
    log_note("resuming the import from %s", json_str(args, "source"));
    rpc_verbs_call(agent->client_verbs, "guest.import", json_incref(args), &peer,
                   &(struct rpc_callback){ .done = on_answer, .data = agent }, NULL);
    store(batches);
}
