/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/several.h"

#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "cli/run.h"

#include <stdio.h>
#include <string.h>

#define PAGE 300

bool
several_are_meant(const struct command *command)
{
    return command->verb->params[0].flags & API_EACH &&
           (command->arg_count != 1 || command_has(command, "tag"));
}

bool
several_has_tag(const json_t *guest, const char *tag)
{
    CLEANUP_FREE char *tags = strdup(json_str(guest, "tags"));
    for (char *rest = tags, *word; (word = strsep(&rest, ", "));)
        if (*word && strcmp(word, tag) == 0)
            return true;
    return false;
}

/* Returns "" unless the guest is known to be in the state that it should be in. */
static const char *
settled_state(const json_t *guest)
{
    const char *wanted = json_str(guest, "wanted");
    if (!*wanted || !strcmp(wanted, "nothing")) /* it has never run */
        wanted = "stopped";
    bool is_known = !json_flag(guest, "stale") && !json_flag(guest, "suspended");
    return is_known && json_says(guest, "state", wanted) ? wanted : "";
}

/* Appends {guest, volume, state} for the guests that have the tag. */
static int
find_tagged(struct command *command, const char *tag, json_t *guests)
{
    for (size_t offset = 0, count = PAGE; count == PAGE; offset += count) {
        json_auto_t *page = NULL;
        const json_t *guest;
        int code = command_call(command, "guest.list",
                                json_pack("{s:I, s:i, s:s*}", "offset", (json_int_t)offset, "limit",
                                          PAGE, "volume", command_option(command, "volume")),
                                &page);
        if (code)
            return code;

        json_array_foreach(page, count, guest)
            if (several_has_tag(guest, tag) && !json_flag(guest, "template"))
                json_array_append_new(guests,
                                      json_pack("{s:s, s:s, s:s}", "guest", json_str(guest, "name"),
                                                "volume", json_str(guest, "volume_uuid"), "state",
                                                settled_state(guest)));
    }

    if (!json_array_size(guests))
        return command_fail(command, -ENOENT, "no guest has the tag %s", tag);
    return 0;
}

/* A tag selects guests in any state, so one that needs no change is no failure. */
static bool
is_done(const struct command *command, const json_t *guest)
{
    const char *verb = command->verb->name;
    bool starts = strcmp(verb, "start") == 0;
    bool resumes = strcmp(verb, "resume") == 0;
    return (json_says(guest, "state", "running") && (starts || resumes)) ||
           (json_says(guest, "state", "stopped") && !starts);
}

static int
run_one(struct command *command, const json_t *guest, json_t *results)
{
    json_auto_t *args = NULL, *result = NULL;
    int code = run_args(command, &args);
    if (code)
        return code;

    json_object_set(args, "guest", json_object_get(guest, "guest"));
    json_object_set(args, "volume", json_object_get(guest, "volume"));
    command->task[0] = '\0';

    if (is_done(command, guest))
        result = json_pack("{s:s, s:s}", "guest", json_str(guest, "guest"), "state",
                           json_str(guest, "state"));
    else
        code = run_call(command, json_incref(args), &result);
    if (code)
        result = json_pack("{s:s, s:O*}", "guest", json_str(guest, "guest"), "error",
                           json_object_get(command->failure, "error"));
    json_decrefp(&command->failure);
    json_array_append(results, result);

    if (rpc_args_text(result, "warning"))
        command_warn(command, json_str(result, "warning"));
    if (!code && !command->json) {
        const char *task = command_has(command, "no-wait") ? json_str(result, "task") : "";
        printf("%s: %s%s%s\n", json_str(guest, "guest"), json_text(result, "state"),
               *task ? ", task " : "", task);
    }
    (void)fflush(stdout);
    return code;
}

int
several_run(struct command *command)
{
    json_auto_t *guests = json_array(), *results = json_array();
    const char *tag = command_option(command, "tag");
    const json_t *guest;
    size_t i;

    if (tag && command->arg_count)
        return command_fail(command, -EINVAL, "give either guests or --tag");

    if (tag) {
        int code = find_tagged(command, tag, guests);
        if (code)
            return code;
    }
    for (i = 0; i < command->arg_count; i++) {
        json_auto_t *named = json_pack("{s:o}", "guest", rpc_json_text(command->args[i]));
        json_array_append(guests, named);
    }

    int first_failure = 0;
    json_array_foreach(guests, i, guest) {
        int code = command->was_interrupted ? EXIT_FAILED : run_one(command, guest, results);
        if (!first_failure)
            first_failure = code;
    }

    if (command->json && (json_dumpf(results, stdout, JSON_INDENT(2)) || putchar('\n') == EOF))
        return EXIT_FAILED;
    return first_failure;
}
