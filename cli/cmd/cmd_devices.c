/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters of the verbs for changes to a guest's devices. */
#include "cli/verb.h"

#include "base/table.h"

#include <stdio.h>

static void
show_change(const json_t *result)
{
    printf("%s: %s", json_text(result, "guest"), json_text(result, "summary"));
    if (json_object_get(result, "downtime_ms"))
        printf(", downtime %lld ms", json_number(result, "downtime_ms"));
    printf("\n");
    if (json_object_get(result, "reason"))
        printf("Pending until its next start: %s.\n", json_text(result, "reason"));
    if (json_object_get(result, "warning"))
        fprintf(stderr, "Warning: %s.\n", json_text(result, "warning"));
}

const struct verb_code devices_codes[] = {
    { "disk", "add", .show = show_change },    { "disk", "grow", .show = show_change },
    { "disk", "remove", .show = show_change }, { "disk", "move", .show = show_change },
    { NULL, "move", .show = show_change },     { "cdrom", "insert", .show = show_change },
    { "cdrom", "eject", .show = show_change }, { "nic", "add", .show = show_change },
    { "nic", "remove", .show = show_change },  { "nic", "set", .show = show_change },
    { NULL, "resize", .show = show_change },   { 0 },
};
