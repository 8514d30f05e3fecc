/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Calls on the volume of a folder, here or on the host of its guest. */
#include "sites/folder.h"

#include "hypervisor/bin/tree.h"

#include <errno.h>
#include <string.h>

/* botellad passes it on to the guest's host. */
static int
call_elsewhere(struct rpc_client *client, const struct site_folder *folder, const char *call,
               json_t *args, const struct rpc_client_hooks *hooks, json_t **ret_result)
{
    const struct site_folder *home = folder->home ? folder->home : folder;
    json_auto_t *result = NULL;

    json_object_update_new(args,
                           json_pack("{s:s, s:s, s:s, s:s*}", "action", call, "guest",
                                     strrchr(home->place, '/') + 1, "volume", home->volume->uuid,
                                     "disk_volume", folder->home ? folder->volume->uuid : NULL));

    int error = rpc_client_call(client, "site.member", args, 0, hooks, &result);
    if (error)
        return error;

    *ret_result = json_loads(json_str(result, "answer"), 0, NULL);
    return *ret_result ? 0 : BOT_EPROTO;
}

/* A connection for each call, as the daemon accepts few and a cycle can last for hours. */
int
site_volume_follow(const struct site_folder *folder, const char *call, json_t *args,
                   const struct rpc_client_hooks *hooks, json_t **ret_result)
{
    const char *label = volume_ref_title(folder->volume);
    const char *run_dir = site_run_dir(folder->site);
    bool is_elsewhere = *folder->host;
    char path[PATH_MAX];
    if (is_elsewhere)
        tree_path(path, "%s/botellad.sock", run_dir);
    else
        tree_path(path, "%s/volume-%s.sock", run_dir, label);

    struct rpc_client *client;
    int error = rpc_client_open(path, &client);
    if (error) {
        json_decref(args);
        return site_fail(folder->site, -ENODEV, "volume %s does not respond: %s", label,
                         bot_strerror(error));
    }

    json_auto_t *result = NULL;
    if (is_elsewhere)
        error = call_elsewhere(client, folder, call, args, hooks, &result);
    else
        error = rpc_client_call(client, call, args, 0, hooks, &result);
    if (error)
        site_fail(folder->site, error, "volume %s, %s of %s: %s", label, call, folder->place,
                  rpc_client_message(client));
    rpc_client_close(client);

    if (!error && ret_result)
        *ret_result = json_incref(result);
    return error;
}

int
site_volume_call(const struct site_folder *folder, const char *call, json_t *args,
                 json_t **ret_result)
{
    return site_volume_follow(folder, call, args, NULL, ret_result);
}
