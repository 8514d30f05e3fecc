/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/plan/reason.h"

#include "base/rpc.h"
#include "base/table.h"
#include "hypervisor/guest.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static const char *const check_names[REASON_UNKNOWN] = {
    [REASON_REACHABILITY] = "reachability",
    [REASON_MAINTENANCE] = "maintenance",
    [REASON_QUARANTINE] = "quarantine",
    [REASON_VOLUME] = "volume",
    [REASON_ZONE] = "zone",
    [REASON_LEASE] = "lease",
    [REASON_DEFINITION] = "definition",
    [REASON_MEMORY] = "memory",
    [REASON_CPU] = "cpu",
    [REASON_NETWORK] = "network",
    [REASON_DISK] = "disk",
    [REASON_ISO] = "iso",
    [REASON_BOOT] = "boot",
    [REASON_DEVICE] = "device",
    [REASON_RULE] = "rule",
    [REASON_MIGRATION] = "migration",
};

static enum reason_check
parse_check(const char *name)
{
    for (unsigned check = 0; check < REASON_UNKNOWN; check++)
        if (strcmp(check_names[check], name) == 0)
            return (enum reason_check)check;
    return REASON_UNKNOWN;
}

struct reason
reason_parse(const json_t *json)
{
    long long error = json_number(json, "error");
    return (struct reason){
        .check = parse_check(json_str(json, "check")),
        .error = error < 0 && error > INT32_MIN ? (int)error : 0,
        .text = json_text(json, "text"),
        .shared = json_flag(json, "shared"),
    };
}

json_t *
reason_add(json_t *reasons, enum reason_check check, int error, const char *format, ...)
{
    assert(check < REASON_UNKNOWN);

    char text[GUEST_WHY_SIZE];
    va_list list;
    va_start(list, format);
    vsnprintf(text, sizeof text, format, list);
    va_end(list);

    json_t *reason = json_pack("{s:s, s:o, s:i}", "check", check_names[check], "text",
                               rpc_json_text(text), "error", error);
    return json_array_append_new(reasons, reason) ? NULL : reason;
}

void
reason_append_texts(const json_t *reasons, char *why, size_t why_size)
{
    for (size_t i = 0; i < json_array_size(reasons); i++) {
        size_t length = strlen(why);
        snprintf(why + length, why_size - length, "%s %s", i ? ";" : ":",
                 reason_parse(json_array_get(reasons, i)).text);
    }
}
