/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters for replication to a second site. */
#include "cli/verb.h"

#include "base/rpc.h"
#include "base/table.h"
#include "base/text.h"
#include "cli/credentials.h"
#include "cli/fields.h"
#include "cli/run.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#define CELL_SIZE 32

static const char *
duration(const json_t *object, const char *key, char to[CELL_SIZE])
{
    return json_object_get(object, key)
               ? text_duration((unsigned long long)json_number(object, key), to, CELL_SIZE)
               : "-";
}

static const char *
bytes(const json_t *object, const char *key, char to[CELL_SIZE])
{
    return json_object_get(object, key)
               ? text_format_size((uint64_t)json_number(object, key), to, CELL_SIZE)
               : "-";
}

static void
show_site(const json_t *site)
{
    json_t *settings = json_object_get(site, "settings"), *value;
    const char *key;
    char rpo[CELL_SIZE];
    size_t i;
    printf("site %s, zone %s: %s\n", json_text(site, "site"), json_text(site, "zone"),
           json_text(site, rpc_args_text(site, "error") ? "error" : "state"));
    json_object_foreach(settings, key, value)
        printf("    %s = %s\n", key, json_text(settings, key));
    const json_t *witness = json_object_get(site, "witness");
    if (witness)
        printf("    state of the witness: %s\n",
               json_text(witness, rpc_args_text(witness, "error") ? "error" : "state"));
    if (json_says(site, "state", "unreachable") && !json_says(site, "permit", "held"))
        printf("    protected guests %s botella site proceed\n",
               json_says(site, "permit", "none") ? "wait for an answer, or for" : "run because of");
    json_array_foreach(json_object_get(site, "rules"), i, value) {
        char names[1024];
        printf("    protects %s %s, objective %s\n",
               json_object_get(value, "group") ? "group" : json_text(value, "kind"),
               rpc_args_text(value, "name") ? json_text(value, "name") : "guests of the zone",
               duration(value, "rpo_ms", rpo));
        if (json_object_get(value, "away"))
            printf("        now at site %s: %s\n", json_text(site, "site"),
                   json_list(value, "away", names, sizeof names));
    }
}

static void
show_sites(const json_t *result)
{
    const json_t *site;
    size_t i;
    json_array_foreach(json_object_get(result, "sites"), i, site)
        show_site(site);
    if (!i)
        printf("No site is paired; see botella site invite --help.\n");
}

static void
show_token(const json_t *result)
{
    char date[FIELDS_DATE_SIZE];
    printf("%s\n", json_text(result, "token"));
    fprintf(stderr, "Keep it secret.  Before %s, run at the other site: botella site pair NAME\n",
            fields_date(json_number(result, "expires_ms"), date));
}

static int
pair(struct command *command)
{
    char token[API_TEXT_MAX];
    json_t *args, *result;
    credentials_ask("Token", token, sizeof token);
    if (!*token)
        return command_fail(command, -EINVAL,
                            "expected the token of site invite on standard input");
    int code = run_args(command, &args);
    if (code)
        return code;
    json_object_set_new(args, "token", rpc_json_text(token));
    code = run_call(command, args, &result);
    return code ? code : run_report(command, result);
}

static void
show_paired(const json_t *site)
{
    printf("Paired with site %s for zone %s.\n", json_text(site, "site"), json_text(site, "zone"));
}

static void
show_unpaired(const json_t *result)
{
    printf("Site %s is no longer paired.  Its replicas stay until botella site remove.\n",
           json_text(result, "site"));
}

static const char *
startable(const json_t *guest)
{
    return rpc_args_text(guest, "startable") ? json_text(guest, "startable") : "unknown";
}

static void
show_problems(const json_t *guest)
{
    if (rpc_args_text(guest, "error"))
        printf("%s: %s\n", json_text(guest, "guest"), json_text(guest, "error"));
    if (rpc_args_text(guest, "obstacle"))
        printf("%s: could not start: %s\n", json_text(guest, "guest"),
               json_text(guest, "obstacle"));
}

static void
show_status(const json_t *result)
{
    const json_t *guests = json_object_get(result, "guests"), *guest;
    struct table *table =
        json_array_size(guests)
            ? table_new("GUEST|SITE|HOST|STATE|>AGE|>OBJECTIVE|>LAST SENT|CAN START")
            : NULL;
    char age[CELL_SIZE], rpo[CELL_SIZE], sent[CELL_SIZE], percent[CELL_SIZE];
    size_t i;
    json_array_foreach(guests, i, guest) {
        snprintf(percent, sizeof percent, ", sending (%lld%%)", json_number(guest, "percent"));
        table_row(table, "%s|%s|%s|%s%s|%s|%s|%s|%s", json_text(guest, "guest"),
                  json_text(guest, "site"), json_text(guest, "host"), json_text(guest, "state"),
                  json_object_get(guest, "percent") ? percent : "", duration(guest, "age_ms", age),
                  duration(guest, "rpo_ms", rpo),
                  bytes(json_object_get(guest, "last"), "sent_bytes", sent), startable(guest));
    }
    if (table)
        table_print(table);
    else
        printf("No guest is replicated from here; see botella site protect --help.\n");
    json_array_foreach(guests, i, guest)
        show_problems(guest);
    fields_warn_unreachable(result, "guests");
}

static void
show_cycle(const json_t *result)
{
    char sent[CELL_SIZE], changed[CELL_SIZE], took[CELL_SIZE];
    if (json_is_true(json_object_get(result, "idle")))
        printf("guest %s: unchanged since point %s\n", json_text(result, "guest"),
               json_text(result, "point"));
    else
        printf("guest %s: point %s is at site %s: %s changed, %s sent in %s\n",
               json_text(result, "guest"), json_text(result, "point"), json_text(result, "site"),
               bytes(result, "changed_bytes", changed), bytes(result, "sent_bytes", sent),
               duration(result, "duration_ms", took));

    const json_t *warning;
    size_t i;
    json_array_foreach(json_object_get(result, "warnings"), i, warning)
        printf("    warning: %s\n", json_string_value(warning));
}

static void
show_points(const json_t *replica)
{
    struct table *table = table_new("POINT|TAKEN|KIND|RUNNING|ARRIVED");
    char date[FIELDS_DATE_SIZE], arrived[FIELDS_DATE_SIZE];
    const json_t *point;
    size_t i;
    json_array_foreach(json_object_get(replica, "points"), i, point)
        table_row(table, "%s|%s|%s%s|%s|%s", json_text(point, "point"),
                  fields_date(json_number(point, "time_ms"), date), json_text(point, "kind"),
                  json_flag(point, "pinned") ? ", pinned" : "", json_yes(point, "running"),
                  fields_date(json_number(point, "arrived_ms"), arrived));
    printf("\n");
    table_print(table);
}

/* For a replica that its name alone does not explain.  The list is sorted by name. */
static void
show_identity(const json_t *replicas, size_t index)
{
    const json_t *replica = json_array_get(replicas, index);
    const json_t *name = json_object_get(replica, "guest");
    const char *key = json_number(replica, "deleted_ms") ? "deleted_ms" : "current_ms";
    char date[FIELDS_DATE_SIZE];
    if (json_number(replica, "deleted_ms") ||
        json_equal(name, json_object_get(json_array_get(replicas, index - 1), "guest")) ||
        json_equal(name, json_object_get(json_array_get(replicas, index + 1), "guest")))
        printf("%s (%s): %s %s\n", json_string_value(name), json_text(replica, "uuid"),
               json_number(replica, "deleted_ms") ? "its guest was deleted by" : "current as of",
               json_number(replica, key) ? fields_date(json_number(replica, key), date) : "-");
}

static void
show_stay(const json_t *replica)
{
    char date[FIELDS_DATE_SIZE], used[CELL_SIZE];
    const json_t *item;
    size_t i;
    json_array_foreach(json_object_get(replica, "snapshots"), i, item)
        printf("%s: snapshot %s%s, taken here at %s%s%s\n", json_text(replica, "guest"),
               json_text(item, "snapshot"),
               json_is_true(json_object_get(item, "memory")) ? " with memory" : "",
               fields_date(json_number(item, "time_ms"), date),
               json_object_get(item, "used_bytes") ? ", uses " : "",
               json_object_get(item, "used_bytes") ? bytes(item, "used_bytes", used) : "");
    json_array_foreach(json_object_get(replica, "disks"), i, item)
        printf("%s: %s stayed on volume %s, uses %s\n", json_text(replica, "guest"),
               json_text(item, "file"), json_text(item, "volume"), bytes(item, "used_bytes", used));
}

static void
show_replicas(const json_t *result)
{
    const json_t *replicas = json_object_get(result, "replicas"), *replica;
    struct table *table = json_array_size(replicas)
                              ? table_new("GUEST|VOLUME|CURRENT AS OF|>OBJECTIVE|>POINTS|CAN START")
                              : NULL;
    char date[FIELDS_DATE_SIZE], rpo[CELL_SIZE];
    const char *file;
    json_t *label;
    size_t i;
    json_array_foreach(replicas, i, replica)
        table_row(table, "%s|%s|%s|%s|%lld|%s", json_text(replica, "guest"),
                  json_text(replica, "volume"),
                  json_number(replica, "current_ms")
                      ? fields_date(json_number(replica, "current_ms"), date)
                      : "incomplete",
                  duration(replica, "rpo_ms", rpo), json_number(replica, "point_count"),
                  startable(replica));
    if (table)
        table_print(table);
    else
        printf("No replicas of site %s.\n", json_text(result, "site"));
    json_array_foreach(replicas, i, replica) {
        show_identity(replicas, i);
        show_problems(replica);
        json_object_foreach(json_object_get(replica, "volumes"), file, label)
            printf("%s: %s is on volume %s\n", json_text(replica, "guest"), file,
                   json_string_value(label));
        if (json_array_size(json_object_get(replica, "points")))
            show_points(replica);
        show_stay(replica);
    }
    if (rpc_args_text(result, "missing_volume"))
        fprintf(stderr, "botella: volume %s is not available, and may hold more\n",
                json_text(result, "missing_volume"));
}

static void
show_run(const json_t *result, const char *done)
{
    char date[FIELDS_DATE_SIZE], cell[CELL_SIZE];
    const json_t *guest, *warning;
    size_t i, n;
    json_array_foreach(json_object_get(result, "guests"), i, guest) {
        const json_t *boot = json_object_get(guest, "boot");
        bool ok = json_is_true(json_object_get(guest, "ok"));
        printf("%s: %s%s", json_text(guest, "guest"),
               ok ? done : "FAILED: ", ok ? "" : json_text(guest, "error"));
        if (ok && json_object_get(guest, "time_ms"))
            printf(", as of %s", fields_date(json_number(guest, "time_ms"), date));
        if (ok && json_object_get(guest, "sent_bytes"))
            printf(", %s sent", bytes(guest, "sent_bytes", cell));
        if (ok && rpc_args_text(guest, "point") && !boot)
            printf(", %s", json_is_true(json_object_get(guest, "started")) ? "running" : "stopped");
        if (boot)
            printf(", seen on its %s after %s", json_text(boot, "sign"),
                   duration(boot, "duration_ms", cell));
        if (rpc_args_text(guest, "kept"))
            printf("; its last state is %s", json_text(guest, "kept"));
        printf("\n");
        json_array_foreach(json_object_get(guest, "warnings"), n, warning)
            printf("    warning: %s\n", json_string_value(warning));
    }
    json_array_foreach(json_object_get(result, "left_out"), i, guest)
        printf("%s (%s): left out, as %s\n", json_text(guest, "guest"), json_text(guest, "uuid"),
               json_text(guest, "why"));
}

static void
show_failover(const json_t *result)
{
    show_run(result,
             json_object_get(result, "dry_run") ? "would be a guest here" : "is a guest here");
}

static void
show_switchover(const json_t *result)
{
    show_run(result, json_object_get(result, "dry_run") ? "would be handed over" : "handed over");
}

static void
show_test(const json_t *result)
{
    show_run(result, "booted");
}

static void
show_demoted(const json_t *result)
{
    show_run(result, "is a replica");
}

static void
show_proceeding(const json_t *result)
{
    char names[1024];
    if (json_array_size(json_object_get(result, "hosts")))
        printf("The protected guests may run on %s.\n",
               json_list(result, "hosts", names, sizeof names));
}

static void
show_removed(const json_t *result)
{
    show_run(result, "deleted");
}

const struct verb_code sites_codes[] = {
    { "site", "ls", NULL, show_sites },
    { "site", "invite", NULL, show_token },
    { "site", "pair", pair, show_paired },
    { "site", "set", NULL, show_site },
    { "site", "unpair", NULL, show_unpaired },
    { "site", "protect", NULL, show_site },
    { "site", "unprotect", NULL, show_site },
    { "site", "status", NULL, show_status },
    { "site", "sync", NULL, show_cycle },
    { "site", "replicas", NULL, show_replicas },
    { "site", "failover", .show = show_failover },
    { "site", "switchover", .show = show_switchover },
    { "site", "failback", .show = show_switchover },
    { "site", "test", NULL, show_test },
    { "site", "proceed", NULL, show_proceeding },
    { "site", "demote", NULL, show_demoted },
    { "site", "remove", NULL, show_removed },
    { 0 },
};
