/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella cluster shutdown: the hosts do the work, and this waits for them. */
#include "cli/cmd/cmd_operations.h"

#include "api/args.h"
#include "base/clock.h"
#include "base/table.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#define POLL_MS 500
#define TIMEOUT "5min"

/* Of those that were told to, the ones that did. */
static long long
count_shut_down(const json_t *host)
{
    long long forced = (long long)json_array_size(json_object_get(host, "forced"));
    return json_number(host, "shut_down") - forced;
}

static void
show_shutdown(const json_t *result)
{
    char forced[1024], running[1024];
    const json_t *host;
    size_t i;

    if (json_flag(result, "cancelled")) {
        puts(
            "The shutdown is cancelled. Guests that it has shut down return in their start order.");
        return;
    }

    struct table *table = table_new("HOST|>SUSPENDED|>SHUT DOWN|POWER CUT|STILL RUNNING|POWER");
    json_array_foreach(json_object_get(result, "hosts"), i, host)
        table_row(table, "%s|%zu|%lld|%s|%s|%s", json_text(host, "host"),
                  json_array_size(json_object_get(host, "suspended")), count_shut_down(host),
                  json_list(host, "forced", forced, sizeof forced),
                  json_list(host, "running", running, sizeof running),
                  json_flag(host, "power_off") ? "goes off" : "stays on");
    table_print(table);
    puts("The guests return at the next boot, or with: botella cluster shutdown --cancel");
}

/* Returns false if somebody has cancelled the shutdown. */
static bool
await_guests(struct command *command, uint64_t until_ms)
{
    for (long long shown = -1; clock_now_ms() < until_ms; clock_sleep_ms(POLL_MS)) {
        json_auto_t *status = NULL;
        if (command_call(command, "status", json_pack("{s:b}", "no_guests", true), &status))
            return true;

        const json_t *alarm = json_find(json_object_get(status, "alarm_details"), "kind",
                                        "cluster.shutdown");
        long long left = json_number(json_object_get(alarm, "values"), "waiting");
        if (!left)
            return alarm != NULL;
        if (left != shown)
            fprintf(stderr, "Guests still running: %lld\n", left);
        shown = left;
    }
    return true;
}

static void
mark_incomplete(json_t *result, bool has_waited)
{
    char names[600], why[700];
    json_t *host;
    size_t i;

    if (json_array_size(json_object_get(result, "unreachable"))) {
        snprintf(why, sizeof why, "these hosts do not respond: %s",
                 json_list(result, "unreachable", names, sizeof names));
        api_set_incomplete(result, BOT_EPEER, why);
    }
    json_array_foreach(json_object_get(result, "hosts"), i, host)
        if (has_waited && json_array_size(json_object_get(host, "running")))
            api_set_incomplete(result, -ETIMEDOUT, "some guests are still running");
}

int
cmd_cluster_shutdown(struct command *command)
{
    const char *timeout = command_option(command, "timeout");
    uint64_t began_ms = clock_now_ms();
    json_auto_t *args = NULL;
    int code = run_args(command, &args);
    if (code)
        return code;

    bool cancels = json_flag(args, "cancel");
    if (!cancels && isatty(STDIN_FILENO) && isatty(STDERR_FILENO)) {
        code = run_confirm(command, "Shut down the whole cluster?");
        if (code)
            return code;
    }

    json_t *result = NULL;
    code = run_call(command, json_copy(args), &result);
    if (code)
        return code;

    /* After the wait, the same call is repeated for the outcome. */
    uint64_t timeout_ms = 0;
    bool waits = !cancels && text_time(timeout ? timeout : TIMEOUT, &timeout_ms) == 0;
    if (waits) {
        json_decrefp(&result);
        if (!await_guests(command, began_ms + timeout_ms))
            return command_fail(command, -ECANCELED, "the shutdown was cancelled");
        code = command_call(command, "cluster.shutdown", json_copy(args), &result);
        if (code)
            return code;
    }

    mark_incomplete(result, waits);
    return run_report_with(command, result, show_shutdown);
}
