/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella host fence: fences a host from the volumes that are mounted here; botella host release: ends its quarantine. */
#include "cli/cmd/cmd.h"
#include "cli/command.h"
#include "base/table.h"
#include "cli/cmd/storage_session.h"
#include "cli/run.h"

#include <stdio.h>

static void
show_fenced(const json_t *result)
{
    char text[400];
    size_t count = json_array_size(json_object_get(result, "volumes"));
    if (json_is_true(json_object_get(result, "dry_run"))) {
        printf("%s would be fenced from %zu volume%s: %s.\n", json_text(result, "host"), count, count == 1 ? "" : "s",
               json_list(result, "volumes", text, sizeof text));
        return;
    }
    printf("Host %s is fenced from %s; its locks there are free.\n"
           "To rejoin, unmount and mount the volumes again on that host, unless it does so itself (option rejoin).\n",
           json_text(result, "host"),
           json_list(result, "volumes", text, sizeof text));
}

/* Asks only after a dry run has passed all checks. */
static int
confirm(struct storage_session *session, json_t *args)
{
    struct command *command = session->command;
    char question[300];
    json_t *plan;
    if (command_has(command, "dry-run") || command_has(command, "yes"))
        return 0;
    int code = storage_session_plan(session, "host.fence", args, &plan);
    if (code)
        return code;
    size_t count = json_array_size(json_object_get(plan, "volumes"));
    json_decref(plan);
    snprintf(question, sizeof question, "Fence host %.60s from %zu volume%s? It loses its guests there.", command->args[0], count,
             count == 1 ? "" : "s");
    return run_confirm(command, question);
}

static int
fence(struct storage_session *session, json_t *args)
{
    json_t *result;
    int code = confirm(session, args);
    if (!code)
        code = storage_session_call(session, "host.fence", args, &result);
    if (code)
        return code;
    json_object_set(result, "host", json_object_get(args, "host"));     /* as it was given, also as a UUID */
    return storage_session_report(session, result, NULL, show_fenced);
}

int
cmd_host_fence(struct command *command)
{
    return storage_session_run(command, fence);
}

/* ---- release ---- */

static void
show_released(const json_t *result)
{
    printf("Host %s %s.\n", json_text(result, "host"),
           json_is_true(json_object_get(result, "was_quarantined")) ? "accepts guests again" : "was not in quarantine here");
}

int
cmd_host_release(struct command *command)
{
    json_t *result;
    int code = command_call(command, "host.release", json_pack("{s:s}", "host", command->args[0]), &result);
    return code ? code : run_report_with(command, result, show_released);
}
