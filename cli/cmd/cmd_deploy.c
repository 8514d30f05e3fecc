/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella create --from: the options of `create` become the call template.deploy. */
#include "cli/cmd/cmd_templates.h"

#include "api/args.h"
#include "base/table.h"
#include "base/text.h"
#include "cli/interrupt.h"
#include "cli/run.h"
#include "cli/syntax.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define CALL "template.deploy"

/* Returns the first option given that only a deployment has, or NULL. */
static const struct api_param *
own_option(const struct command *command)
{
    const struct api_param *params = command->verb->params;
    for (const struct api_param *param = api_verb_param(command->verb, "from"); param->key; param++)
        if (command->values[param - params])
            return param;
    return NULL;
}

bool
cmd_deploy_is_meant(const struct command *command, bool is_task)
{
    const struct api_param *option = own_option(command);
    return option && !(is_task && strcmp(option->key, "no_wait") == 0);
}

static const char *
key_in_call(const char *key)
{
    return !strcmp(key, "from")     ? "guest"
           : !strcmp(key, "guest")  ? "name"
           : !strcmp(key, "volume") ? "destination"
                                    : key;
}

static int
fill_args(struct command *command, json_t *args)
{
    const struct api_param *params = command->verb->params;
    char name[SYNTAX_NAME_SIZE];
    int code = 0;
    for (const struct api_param *param = params; !code && param->key; param++) {
        const char *value = command->values[param - params], *key = key_in_call(param->key);
        if (value && param->value && !strcmp(param->value, "FILE"))
            code = cmd_add_file(command, value, args, key);
        else if (value && json_object_set_new(args, key, run_value(command, param)))
            code = command_fail(command, -EINVAL, "%s is not valid UTF-8",
                                syntax_param_name(param, name));
    }
    return code;
}

static void
show_deployed(const json_t *result)
{
    bool dry_run = json_is_true(json_object_get(result, "dry_run"));
    const json_t *guest;
    char size[32];
    size_t i;
    json_array_foreach(json_object_get(result, "guests"), i, guest) {
        const char *address = rpc_args_text(guest, "address");
        printf("%s: %s on %s from %s (%s)%s%s\n", json_text(guest, "name"),
               dry_run ? "would be created" : "created", json_text(result, "volume"),
               json_text(result, "template"),
               json_is_true(json_object_get(result, "linked")) ? "linked" : "full",
               address ? ", address " : "", address ? address : "");
    }

    const char *key;
    json_t *value;
    json_object_foreach(json_object_get(result, "not_inherited"), key, value)
        printf("Not inherited from the template: %s=%s\n", key, json_string_value(value));

    if (dry_run && json_number(result, "copied_bytes"))
        printf("%s would be copied\n",
               text_format_size((uint64_t)json_number(result, "copied_bytes"), size, sizeof size));
}

static void
show_started(const json_t *result)
{
    const char *task = json_text(result, "task");
    printf("Started task %s. To follow it: botella task wait %s\n", task, task);
}

int
cmd_deploy(struct command *command)
{
    char name[SYNTAX_NAME_SIZE];
    json_t *result;
    if (!command_has(command, "from"))
        return command_fail(command, -EINVAL, "%s needs --from TEMPLATE",
                            syntax_param_name(own_option(command), name));
    json_t *args = json_object();
    int code = fill_args(command, args);
    if (code) {
        json_decref(args);
        return code;
    }
    if (api_is_task(api_verb_by_call(CALL), args) && !command_has(command, "no-wait"))
        interrupt_cancels_task(command);
    code = command_call(command, CALL, args, &result);
    interrupt_restore(command);
    if (code == EXIT_UNKNOWN && command->task[0])
        fprintf(stderr, "For the outcome: botella task wait %s\n", command->task);
    if (code)
        return code;
    return run_report_with(command, result,
                           json_object_get(result, "guests") ? show_deployed : show_started);
}
