/* SPDX-License-Identifier: GPL-2.0-or-later */
/* QMP commands, from the thread of a change. */
#include "hypervisor/change/change_priv.h"

#include "base/scope.h"
#include "hypervisor/conf/guest_time.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define COMMAND_MS 60000 /* a command may wait for all I/O of a disk */

struct command {
    struct change *change;
    struct qmp_command what;
    json_t *result;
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
    if (!qmp)
        return BOT_ENOTRUNNING;

    struct qmp_command copy = command->what;
    copy.arguments = json_deep_copy(copy.arguments);

    /* A command may add memory, up to the maximum, or a device that has to map it. */
    const struct guest_conf *conf = guest_conf(guest);
    uint64_t bytes = MAX_OF(conf->memory_bytes, conf->memory_max_bytes);
    int error = qmp_run(qmp, copy, guest_time_setup_ms(conf, COMMAND_MS, bytes), on_reply, command);
    return error ? error : CHANGE_LATER;
}

static int
run(struct command *command, json_t **ret_result)
{
    int error = change_call(command->change, send_step, command);
    json_decref(command->what.arguments);
    if (ret_result && !error)
        *ret_result = command->result;
    else
        json_decref(command->result);
    return error;
}

int
change_qmp(struct change *change, struct qmp_command command, json_t **ret_result)
{
    struct command call = { .change = change, .what = command };

    int error = run(&call, ret_result);
    if (error == BOT_ENOTRUNNING)
        return op_fail(&change->op, error, "it has stopped meanwhile");
    if (error == BOT_EUNKNOWN && qmp_is_query(&command))
        error = BOT_EQEMU; /* whether or not it was carried out, it has changed nothing */
    if (error)
        op_fail(&change->op, error, "QEMU: %s: %s", command.name,
                call.why[0] ? call.why : bot_strerror(error));
    return error;
}

int
change_qmp_try(struct change *change, struct qmp_command command)
{
    struct command call = { .change = change, .what = command };
    return run(&call, NULL);
}

int
change_qmp_all(struct change *change, json_t *commands)
{
    int error = commands ? 0 : -ENOMEM;
    for (size_t i = 0; !error && i < json_array_size(commands); i++)
        error = change_qmp(change, qmp_listed(commands, i), NULL);
    json_decref(commands);
    return error;
}

const char *
change_next_node(const char *node, char to[CHANGE_ID_SIZE])
{
    size_t length = strlen(node);
    bool is_a = length > 2 && strcmp(node + length - 2, "-a") == 0;
    bool is_b = length > 2 && strcmp(node + length - 2, "-b") == 0;
    size_t stem = is_a || is_b ? length - 2 : length;

    snprintf(to, CHANGE_ID_SIZE, "%.*s-%c", (int)stem, node, is_a ? 'b' : 'a');
    return to;
}

int
change_root_node(struct change *change, unsigned n, char to[CHANGE_ID_SIZE])
{
    char id[CHANGE_ID_SIZE];
    CLEANUP_JSON json_t *blocks = NULL;

    int error = change_qmp(change, qmp_query_block(), &blocks);
    if (error)
        return error;

    snprintf(id, sizeof id, QEMU_ID_DISK, n);
    const char *node = qmp_drive(blocks, id).node;
    if (!node)
        return op_fail(&change->op, BOT_EQEMU, "QEMU has no disk.%u", n);
    snprintf(to, CHANGE_ID_SIZE, "%s", node);
    return 0;
}
