/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters for alarm notifications. */
#include "cli/verb.h"

#include "base/rpc.h"
#include "base/table.h"
#include "cli/fields.h"

#include <stdio.h>

static void
show_list(const json_t *result)
{
    const json_t *alarms = json_object_get(result, "alarms"), *alarm;
    char date[FIELDS_DATE_SIZE], hosts[512];
    size_t i;
    if (!json_array_size(alarms))
        printf("No alarms.\n");
    json_array_foreach(alarms, i, alarm) {
        printf("%s\n    since %s, reported by %s\n", json_text(alarm, "text"),
               fields_date(json_number(alarm, "since_ms"), date),
               json_list(alarm, "hosts", hosts, sizeof hosts));
        if (rpc_args_text(alarm, "runbook"))
            printf("    %s: %s; see %s\n", json_text(alarm, "severity"), json_text(alarm, "kind"),
                   json_text(alarm, "runbook"));
        const json_t *ack = json_object_get(alarm, "acknowledged");
        if (ack)
            printf("    ID %s, acknowledged by %s at %s%s%s\n", json_text(alarm, "id"),
                   json_text(ack, "user"), fields_date(json_number(ack, "time_ms"), date),
                   *json_str(ack, "comment") ? ": " : "", json_str(ack, "comment"));
        else
            printf("    ID %s\n", json_text(alarm, "id"));
    }
    fields_warn_unreachable(result, "alarms");
}

static void
show_settings(const json_t *result)
{
    json_t *settings = json_object_get(result, "settings"), *value;
    const char *key;
    json_object_foreach(settings, key, value)
        printf("%s = %s\n", key, json_text(settings, key));
    if (!json_object_get(settings, "syslog") && !json_object_get(settings, "mail-to") &&
        !json_object_get(settings, "hook"))
        printf("\nNo notification is configured: "
               "set syslog, mail-to or hook with botella alarm set.\n");
    else if (rpc_args_text(result, "sender"))
        printf("\nHost %s sends the notifications; to try: botella alarm test --host %s\n",
               json_text(result, "sender"), json_text(result, "sender"));
}

static void
show_test(const json_t *result)
{
    const json_t *channel;
    size_t i;
    json_array_foreach(json_object_get(result, "channels"), i, channel)
        if (rpc_args_text(channel, "error"))
            printf("%s: FAILED: %s\n", json_text(channel, "channel"), json_text(channel, "error"));
        else
            printf("%s: sent by host %s\n", json_text(channel, "channel"),
                   json_text(result, "host"));
}

const struct verb_code alarms_codes[] = {
    { "alarm", "ls", NULL, show_list },      { "alarm", "ack", NULL, show_list },
    { "alarm", "set", NULL, show_settings }, { "alarm", "show", NULL, show_settings },
    { "alarm", "test", NULL, show_test },    { 0 },
};
