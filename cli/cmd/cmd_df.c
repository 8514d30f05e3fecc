/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella volume df: thin disks promise more than they use; here is how much, and who. */
#include "cli/cmd/cmd.h"
#include "base/table.h"
#include "cli/cmd/storage_session.h"

#include "base/text.h"

#include <stdio.h>

static const char *
size_of(const json_t *object, const char *key, char to[32])
{
    return text_format_size((uint64_t)json_number(object, key), to, 32);
}

static void
show_promised(const json_t *usage)
{
    long long promised = json_number(usage, "promised_bytes"), total = json_number(usage, "total_bytes");
    char text[32], part[32];
    printf("Provisioned: %s to guests", size_of(usage, "promised_bytes", text));
    if (promised > total)
        printf(": OVER-COMMITTED by %s", text_format_size((uint64_t)(promised - total), text, sizeof text));
    printf("\nReclaimable: %s held only by snapshots\n", size_of(usage, "held_bytes", text));
    if (json_object_get(usage, "bin_bytes")) {
        printf("Recycle bin: %s, of which %s gives way to new data\n", size_of(usage, "bin_bytes", text),
               size_of(usage, "bin_reclaimable_bytes", part));
        printf("Other:       %s in metadata, journals and other files\n", size_of(usage, "other_bytes", text));
    }
    if (json_number(usage, "freeing"))
        printf("Freeing:     %lld deleted items; their space is reclaimed in the background\n", json_number(usage, "freeing"));
}

static void
show_forecast(const json_t *usage)
{
    const json_t *days = json_object_get(usage, "days_to_full");
    if (json_is_integer(days))
        printf("Full in:     %lld days at the current rate\n", (long long)json_integer_value(days));
    else
        printf("Full in:     -\n");
}

static void
show_usage(const json_t *usage)
{
    char size[32], used[32], left[32];
    const json_t *guests = json_object_get(usage, "guests"), *guest;
    size_t i;
    uint64_t used_bytes = (uint64_t)(json_number(usage, "total_bytes") - json_number(usage, "free_bytes"));
    printf("Volume:      %s (%s)\n", json_text(usage, "label"), json_text(usage, "uuid"));
    printf("Size:        %s, %s used, %s free\n", size_of(usage, "total_bytes", size),
           text_format_size(used_bytes, used, sizeof used), size_of(usage, "free_bytes", left));
    show_promised(usage);
    show_forecast(usage);
    if (!json_array_size(guests))
        return;
    printf("\n");
    struct table *table = table_new("GUEST|>FILES|>SIZE|>USED|>SNAPSHOTS");
    json_array_foreach(guests, i, guest)
        table_row(table, "%s|%lld|%s|%s|%s", json_text(guest, "guest"), json_number(guest, "files"),
                  size_of(guest, "size_bytes", size), size_of(guest, "used_bytes", used), size_of(guest, "held_bytes", left));
    table_print(table);
}

static void
show_usages(const json_t *usages)
{
    const json_t *usage;
    size_t i;
    if (!json_array_size(usages))
        printf("No volume is mounted on this host.\n");
    json_array_foreach(usages, i, usage) {
        if (i)
            printf("\n");
        show_usage(usage);
    }
}

int
cmd_volume_df(struct command *command)
{
    return storage_verb(command, "volumes", show_usages);
}
