/* SPDX-License-Identifier: GPL-2.0-or-later */
/* QMP commands, from the thread of a change. */
#include "hypervisor/change/change_priv.h"

#include "base/table.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define COMMAND_MS 60000 /* a command may wait for all I/O of a disk */

struct command {
    struct change *change;
    const char *name;
    json_t *arguments, *result;
    char why[GUEST_WHY_SIZE];
};

static void
on_reply(void *arg, int error, json_t *result, const char *why)
{
    struct command *command = arg;
    command->result = error ? NULL : json_deep_copy(result);
    snprintf(command->why, sizeof command->why, "%s", error ? why : "");
    change_reply(command->change, error == -ECANCELED ? BOT_EQEMU : error);
}

static int
send_step(struct change *change, void *arg)
{
    struct command *command = arg;
    const struct guest *guest = change_guest(change);
    struct qmp *qmp = guest ? guest_qmp(guest) : NULL;
    int error = qmp ? qmp_send(qmp, command->name, json_deep_copy(command->arguments), COMMAND_MS,
                               on_reply, command)
                    : BOT_ENOTRUNNING;
    return error ? error : CHANGE_LATER;
}

static int
run(struct command *command, json_t **ret_result)
{
    int error = change_call(command->change, send_step, command);
    json_decref(command->arguments);
    if (ret_result && !error)
        *ret_result = command->result;
    else
        json_decref(command->result);
    return error;
}

int
change_qmp(struct change *change, const char *command, json_t *arguments, json_t **ret_result)
{
    struct command call = { .change = change, .name = command, .arguments = arguments };
    int error = run(&call, ret_result);
    if (error == BOT_ENOTRUNNING)
        return change_fail(change, error, "it has stopped meanwhile");
    if (error)
        change_fail(change, error, "QEMU: %s: %s", command,
                    call.why[0] ? call.why : bot_strerror(error));
    return error;
}

int
change_qmp_try(struct change *change, const char *command, json_t *arguments)
{
    struct command call = { .change = change, .name = command, .arguments = arguments };
    return run(&call, NULL);
}

int
change_qmp_all(struct change *change, json_t *commands)
{
    int error = commands ? 0 : -ENOMEM;
    for (size_t i = 0; !error && i < json_array_size(commands); i++) {
        const json_t *command = json_array_get(commands, i);
        error = change_qmp(change, json_text(command, "execute"),
                           json_incref(json_object_get(command, "arguments")), NULL);
    }
    json_decref(commands);
    return error;
}

json_t *
change_find(const json_t *list, const char *key, const char *value)
{
    json_t *item;
    size_t i;
    json_array_foreach(list, i, item)
        if (rpc_args_text(item, key) && strcmp(rpc_args_text(item, key), value) == 0)
            return item;
    return NULL;
}

const char *
change_next_node(const char *node, char to[CHANGE_ID_SIZE])
{
    size_t length = strlen(node);
    bool is_a = length > 2 && strcmp(node + length - 2, "-a") == 0;
    bool is_b = length > 2 && strcmp(node + length - 2, "-b") == 0;
    snprintf(to, CHANGE_ID_SIZE, "%.*s-%c", (int)(is_a || is_b ? length - 2 : length), node,
             is_a ? 'b' : 'a');
    return to;
}

int
change_root_node(struct change *change, unsigned n, char to[CHANGE_ID_SIZE])
{
    char id[CHANGE_ID_SIZE], path[128];
    CLEANUP_JSON json_t *blocks = NULL;
    int error = change_qmp(change, "query-block", NULL, &blocks);
    if (error)
        return error;
    snprintf(id, sizeof id, QEMU_ID_DISK, n);
    snprintf(path, sizeof path, "/machine/peripheral/%s/virtio-backend", id);
    const json_t *block = change_find(blocks, "qdev", id);
    if (!block)
        block = change_find(blocks, "qdev", path);
    const char *node = rpc_args_text(json_object_get(block, "inserted"), "node-name");
    if (!node)
        return change_fail(change, BOT_EQEMU, "QEMU has no disk.%u", n);
    snprintf(to, CHANGE_ID_SIZE, "%s", node);
    return 0;
}
