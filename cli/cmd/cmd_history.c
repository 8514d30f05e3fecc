/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella failover history. */
#include "cli/cmd/cmd.h"

#include "base/table.h"
#include "cli/fields.h"

#include <stdio.h>
#include <string.h>

/* Prints the integer members of 'times', earliest first. */
static void
show_times(const char *indent, const json_t *times, long long zero_ns)
{
    json_t *left = json_copy((json_t *)times), *value;
    for (;;) {
        const char *first = NULL, *step;
        json_object_foreach(left, step, value)
            if (json_is_integer(value) &&
                (!first || json_integer_value(value) < json_number(left, first)))
                first = step;
        if (!first)
            break;
        printf("%s%-*s %+9.1f ms\n", indent, 24 - (int)strlen(indent), first,
               (double)(json_number(left, first) - zero_ns) / 1e6);
        json_object_del(left, first);
    }
    json_decref(left);
}

static void
show_guests(const json_t *guests, long long zero_ns)
{
    json_t *left = json_copy((json_t *)guests), *times;
    while (json_object_size(left)) {
        const char *first = NULL, *name;
        json_object_foreach(left, name, times)
            if (!first || strcmp(name, first) < 0)
                first = name;
        times = json_object_get(left, first);
        if (json_object_get(times, "to"))
            printf("  guest %s, to %s\n", first, json_text(times, "to"));
        else
            printf("  guest %s: not restarted\n", first);
        show_times("    ", times, zero_ns);
        json_object_del(left, first);
    }
    json_decref(left);
}

void
show_failover_history(const json_t *history)
{
    const json_t *entry;
    size_t i;
    json_array_foreach(history, i, entry) {
        const char *zero = json_says(entry, "zero", "last_beat") ? "its last heartbeat"
                                                                 : json_text(entry, "zero");
        char date[FIELDS_DATE_SIZE];
        printf("%s%s  host %s, recorded by %s; times since %s:\n", i ? "\n" : "",
               fields_date(json_number(entry, "wall_ns") / 1000000, date), json_text(entry, "host"),
               json_text(entry, "by"), zero);
        show_times("  ", json_object_get(entry, "times"), json_number(entry, "zero_ns"));
        show_guests(json_object_get(entry, "guests"), json_number(entry, "zero_ns"));
    }
    if (!json_array_size(history))
        printf("No failovers are recorded.\n");
    fields_warn_unreachable(json_array_get(history, 0), "steps and failovers");
}
