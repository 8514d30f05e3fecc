/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella migrate, evacuate, host maintenance: guests go to other hosts while they run, and stay away from one that is worked on. */
#include "cli/cmd/cmd.h"
#include "cli/run.h"
#include "base/table.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static void
show_forecast(const json_t *forecast)
{
    char memory[32], dirty[32], bandwidth[32];
    text_format_size((uint64_t)json_number(forecast, "memory_bytes"), memory, sizeof memory);
    text_format_size((uint64_t)json_number(forecast, "dirty_bytes_per_s"), dirty, sizeof dirty);
    text_format_size((uint64_t)json_number(forecast, "bandwidth_bytes_per_s"), bandwidth, sizeof bandwidth);
    printf("  memory in use  %s\n", memory);
    if (json_is_integer(json_object_get(forecast, "dirty_bytes_per_s")))
        printf("  dirty rate     %s/s\n", dirty);
    else
        printf("  dirty rate     not measurable; assumed to be 0\n");
    printf("  bandwidth      %s/s (%s)\n", bandwidth, json_text(forecast, "bandwidth_source"));
    if (!json_is_true(json_object_get(forecast, "finishes"))) {
        printf("  forecast       would not finish: raise migrate.bandwidth or migrate.max-downtime\n");
        return;
    }
    printf("  forecast       %.1f s, downtime %.0f ms plus the hand-over\n", json_number_value(json_object_get(forecast, "total_ms")) / 1000,
           json_number_value(json_object_get(forecast, "downtime_ms")));
    if (json_number(forecast, "throttle_percent"))
        printf("  throttling     its CPUs would be slowed by up to %lld %%\n", json_number(forecast, "throttle_percent"));
}

static void
show_limits(const json_t *forecast)
{
    char text[32];
    uint64_t limit_ms = (uint64_t)json_number(forecast, "timeout_ms"), bytes = (uint64_t)json_number(forecast, "allocates_bytes");
    if (limit_ms)
        printf("  time limit     %s, then %s\n", text_duration(limit_ms, text, sizeof text),
               strcmp(json_text(forecast, "on_timeout"), "pause") ? "the migration is cancelled" : "the guest is paused to finish");
    if (limit_ms && json_number_value(json_object_get(forecast, "total_ms")) > (double)limit_ms)
        printf("  warning        the forecast exceeds the time limit; see --timeout and --on-timeout\n");
    text_format_size(bytes, text, sizeof text);
    if (bytes)
        printf("  warning        %s of unused guest memory would be allocated on both hosts (vhost-user disks)\n", text);
}

void
show_migrated(const json_t *result)
{
    if (json_object_get(result, "possible")) {
        printf("%s would be migrated from %s to %s\n", json_text(result, "guest"), json_text(result, "from"), json_text(result, "to"));
        if (json_object_get(result, "forecast"))
            show_forecast(json_object_get(result, "forecast"));
        show_limits(json_object_get(result, "forecast"));
        return;
    }
    const json_t *downtime = json_object_get(result, "downtime_ms");
    printf("%s: migrated from %s to %s in %.0f ms", json_text(result, "guest"), json_text(result, "from"), json_text(result, "to"),
           json_number_value(json_object_get(result, "total_ms")));
    if (json_is_true(json_object_get(result, "timed_out")))
        printf(" (paused at the time limit)");
    if (json_is_true(json_object_get(result, "paused")))
        printf(", where it stays paused\n");
    else if (json_is_number(downtime))
        printf(", downtime %.1f ms\n", json_number_value(downtime));
    else
        printf("; downtime unknown\n");
}

static void
show_cancelled(const json_t *result)
{
    printf("%s: its migration to %s was cancelled, it stays on %s\n", json_text(result, "guest"), json_text(result, "to"),
           json_text(result, "from"));
}

int
cmd_guest_migrate(struct command *command)
{
    const struct api_verb *verb = command->verb;
    const char *to = command_option(command, "to");
    json_t *result;
    if (to && command->arg_count > 1)
        return command_fail(command, -EINVAL, "give the destination either as an argument or with --to");
    if (to)
        command->values[api_verb_param(verb, "to") - verb->params] = to;
    if (!command_has(command, "cancel"))
        return run_generic(command);
    if (command->arg_count > 1 || to || command_has(command, "dry-run"))
        return command_fail(command, -EINVAL, "--cancel takes only a guest");
    int code = run_request(command, &result);
    return code ? code : command_show(command, result, command_has(command, "no-wait") ? NULL : show_cancelled);
}

/* --- a host that is worked on --------------------------------------------------------------------------------------------------------------- */

static void
show_maintenance(const json_t *result)
{
    const char *host = json_text(result, "host");
    if (json_flag(result, "pending"))
        printf("Host %s cannot be reached. It will %senter maintenance when it reconnects.\n", host, json_flag(result, "on") ? "" : "not ");
    else if (json_is_true(json_object_get(result, "on")))
        printf("Host %s is in maintenance: it accepts no guests until: botella host maintenance %s off\n"
               "Its running guests stay; to migrate them: botella evacuate %s\n", host, host, host);
    else
        printf("Host %s accepts guests%s.\n", host, json_is_true(json_object_get(result, "was")) ? " again" : ", as before");
}

int
cmd_host_maintenance(struct command *command)
{
    json_t *args, *result;
    bool on;
    if (text_bool(command->args[1], &on))
        return command_fail(command, -EINVAL, "host maintenance: expected on or off, not %s", command->args[1]);
    int code = run_args(command, &args);
    if (code)
        return code;
    json_object_set_new(args, "on", json_boolean(on));
    code = run_call(command, args, &result);
    return code ? code : run_report_with(command, result, show_maintenance);
}

static void
show_plan(const json_t *plan)
{
    const json_t *guest;
    size_t i;
    json_array_foreach(plan, i, guest)
        if (json_is_string(json_object_get(guest, "to")))
            printf("%s would be migrated to %s\n", json_text(guest, "guest"), json_text(guest, "to"));
        else
            printf("%s would stay: %s\n", json_text(guest, "guest"), json_text(guest, "why"));
    if (!json_array_size(plan))
        puts("no guest is running there");
}

static size_t moves_shown;      /* while the evacuation was in progress */

static void
show_move(const json_t *moved)
{
    moves_shown++;
    show_migrated(moved);
}

void
show_evacuated(const json_t *result)
{
    const json_t *guest, *left = json_object_get(result, "left");
    const char *host = json_text(result, "host");
    size_t i;
    json_array_foreach(json_object_get(result, "moved"), i, guest)
        if (i >= moves_shown)
            show_migrated(guest);
    json_array_foreach(json_object_get(result, "interrupted"), i, guest)
        printf("%s\n", json_text(guest, "why"));
    json_array_foreach(left, i, guest)
        printf("%s is still on %s: %s\n", json_text(guest, "guest"), host, json_text(guest, "why"));
    if (json_array_size(left))
        printf("Host %s is not empty. Fix the cause, then repeat: botella evacuate %s\n", host, host);
    else
        printf("Host %s has no guests, and accepts none until: botella host maintenance %s off\n", host, host);
}

int
cmd_evacuate(struct command *command)
{
    json_t *result;
    command->step_key = "moved";
    command->show_step = show_move;
    int code = run_request(command, &result);
    return code ? code : run_report_with(command, result, command_has(command, "dry-run") ? show_plan : show_evacuated);
}
