/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters for the failover plan. */
#include "base/rpc.h"
#include "base/table.h"
#include "base/text.h"
#include "cli/run.h"
#include "cli/verb.h"

#include <stdio.h>

static const char *
note_of(const json_t *guest)
{
    if (!rpc_args_text(guest, "to"))
        return json_text(guest, "why");
    if (rpc_args_text(guest, "risk"))
        return json_text(guest, "risk");
    if (json_is_true(json_object_get(guest, "split")))
        return "not together with its companions";
    return rpc_args_text(guest, "cold") ? json_text(guest, "cold") : "";
}

static const char *
start_of(const json_t *guest)
{
    if (!rpc_args_text(guest, "to"))
        return "-";
    return json_is_true(json_object_get(guest, "prestarted")) ? "prestarted" : "cold";
}

static void
show_objections(const json_t *guest)
{
    const char *host;
    const json_t *reason;
    json_t *reasons;
    size_t i;
    json_object_foreach(json_object_get(guest, "unfit"), host, reasons)
        json_array_foreach(reasons, i, reason)
            printf("%s cannot run on %s: %s\n", json_text(guest, "guest"), host,
                   json_text(reason, "text"));
}

static void
show_plan(const json_t *result)
{
    const json_t *hosts = json_object_get(result, "hosts"), *host, *guest;
    struct table *table =
        table_new("FAILED HOST|GUEST|>MEMORY|>ORDER|>PRIORITY|RESTARTS ON|START|NOTE");
    size_t i, n, down = 0;
    char size[32], names[1024];
    json_array_foreach(hosts, i, host) {
        json_array_foreach(json_object_get(host, "guests"), n, guest) {
            text_format_size((uint64_t)json_number(guest, "memory_bytes"), size, sizeof size);
            table_row(table, "%s|%s|%s|%lld|%lld|%s|%s|%s", json_text(host, "host"),
                      json_text(guest, "guest"), size, json_number(guest, "order"),
                      json_number(guest, "priority"), json_text(guest, "to"), start_of(guest),
                      note_of(guest));
            down += json_is_true(json_object_get(guest, "restart")) && !rpc_args_text(guest, "to");
        }
    }
    table_print(table);
    json_array_foreach(hosts, i, host)
        json_array_foreach(json_object_get(host, "guests"), n, guest)
            show_objections(guest);
    if (json_array_size(json_object_get(result, "unreachable")))
        printf("No plan from: %s\n", json_list(result, "unreachable", names, sizeof names));
    if (down)
        printf("%zu guest%s could not be restarted.\n", down, down == 1 ? "" : "s");
    else
        puts("Every guest listed with failover = restart can be restarted.\n"
             "Guests that are down now are not listed; see botella failover status.");
}

/* Fails unless the result is "ok". */
static int
run_verdict(struct command *command)
{
    json_t *result;
    int code = run_request(command, &result);
    if (code)
        return code;
    bool failed = json_is_false(json_object_get(result, "ok"));
    code = run_report(command, result);
    return code ? code : failed ? EXIT_FAILED : EXIT_DONE;
}

static void
show_rehearsal(const json_t *result)
{
    struct table *table = table_new("HOST|GUEST|OUTCOME|>BOOT TIME|NOTE");
    const json_t *guest;
    char time[32];
    size_t i;
    printf("Rehearsed on %s:\n", json_text(result, "on"));
    json_array_foreach(json_object_get(result, "guests"), i, guest) {
        const char *sign = rpc_args_text(guest, "sign");
        text_duration((unsigned long long)json_number(guest, "boot_ms"), time, sizeof time);
        table_row(table, "%s|%s|%s|%s|%s%s", json_text(guest, "host"), json_text(guest, "guest"),
                  json_text(guest, "outcome"), sign ? time : "-", sign ? "confirmed by its " : "",
                  sign ? sign : json_text(guest, "why"));
    }
    table_print(table);

    json_array_foreach(json_object_get(result, "guests"), i, guest)
        if (rpc_args_text(guest, "without"))
            printf("The clone of %s had no raw LUNs: %s.\n", json_text(guest, "guest"),
                   json_text(guest, "without"));

    size_t unproven = 0;
    for (size_t n = 0; n < json_array_size(json_object_get(result, "guests")); n++)
        if (json_says(json_array_get(json_object_get(result, "guests"), n), "proof", "unproven"))
            unproven++;
    if (unproven)
        printf("This proves nothing for %zu guest%s: neither an agent nor a port has responded.\n",
               unproven, unproven == 1 ? "" : "s");
}

static void
show_capacity(const json_t *result)
{
    char all[32], used[32];
    printf("%s: %s for guests (%s), %s in use\n", json_text(result, "host"),
           text_format_size((uint64_t)json_number(result, "memory_bytes"), all, sizeof all),
           json_is_true(json_object_get(result, "automatic")) ? "auto" : "set",
           text_format_size((uint64_t)json_number(result, "used_bytes"), used, sizeof used));
    if (json_is_false(json_object_get(result, "enforced")))
        puts("This limit is not enforced until you set a size or auto.");
    const json_t *prestart = json_object_get(result, "prestart");
    if (prestart)
        printf("%s for prestarted QEMUs: %lld of %lld planned guests have one\n",
               text_format_size((uint64_t)json_number(prestart, "budget_bytes"), all, sizeof all),
               json_number(prestart, "ready"), json_number(prestart, "planned"));
}

const struct verb_code plan_codes[] = {
    { "failover", "plan", run_verdict, show_plan },
    { "failover", "rehearse", NULL, show_rehearsal },
    { "host", "capacity", NULL, show_capacity },
    { 0 },
};
