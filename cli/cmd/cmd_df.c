/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella volume df: thin disks promise more than they use; here is how much, and who. */
#include "cli/cmd/cmd.h"
#include "api/space_history.h"
#include "base/table.h"
#include "cli/cmd/volumes_here.h"

#include "base/clock.h"
#include "base/text.h"

#include <stdio.h>

#define USAGE_TIMEOUT_MS 60000

static const char *
size_of(const json_t *object, const char *key, char to[32])
{
    return text_format_size((uint64_t)json_number(object, key), to, 32);
}

static void
show_promised(const json_t *usage)
{
    long long promised = json_number(usage, "promised_bytes"), total = json_number(usage, "total_bytes");
    char text[32];
    printf("Provisioned: %s to guests", size_of(usage, "promised_bytes", text));
    if (promised > total)
        printf(": OVER-COMMITTED by %s", text_format_size((uint64_t)(promised - total), text, sizeof text));
    printf("\nReclaimable: %s held only by snapshots\n", size_of(usage, "held_bytes", text));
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

/* Days until the volume is full by what botellad has noted, or null. */
static json_t *
days_to_full(const struct host *host, const char *uuid, uint64_t free_bytes)
{
    struct space_history history;
    char path[HOST_PATH_SIZE + 64];
    unsigned days;
    int error = space_history_read(space_history_path(host->state_dir, uuid, path, sizeof path), &history);
    if (error)
        fprintf(stderr, "botella: %s: %s\n", path, bot_strerror(error));
    return space_history_forecast(&history, clock_wall_ns() / (int64_t)NS_PER_S, free_bytes, &days) ? json_integer(days)
                                                                                                  : json_null();
}

/* Asks the daemon of 'volume' and adds the answer to 'usages'. */
static int
add_usage(struct command *command, const struct host *host, const json_t *volume, json_t *usages)
{
    const char *label = json_text(volume, "label");
    json_t *usage;
    int error = command_ask_socket(command, json_text(volume, "socket"), "volume.usage", NULL, USAGE_TIMEOUT_MS, &usage);
    if (error)
        return command_fail(command, error, "volume %s does not report its usage: %s", label, bot_strerror(error));
    json_object_set_new(usage, "label", json_string(label));
    json_object_set_new(usage, "uuid", json_string(json_text(volume, "uuid")));
    json_object_set_new(usage, "days_to_full", days_to_full(host, json_text(volume, "uuid"),
                                                            (uint64_t)json_number(usage, "free_bytes")));
    json_array_append_new(usages, usage);
    return 0;
}

static int
add_usages(struct command *command, const json_t *volumes, json_t *usages)
{
    struct host host;
    const json_t *volume;
    size_t i;
    int code = volumes_host(command, &host);
    if (code)
        return code;
    json_array_foreach(volumes, i, volume) {
        int failed = add_usage(command, &host, volume, usages);
        code = code ? code : failed;
    }
    host_clear(&host);
    return code ? code : command->incomplete ? EXIT_FAILED : EXIT_DONE;
}

int
cmd_volume_df(struct command *command)
{
    json_t *volumes, *volume, *usages;
    int code = command->arg_count ? volume_here(command, command->args[0], &volume) : volumes_get(command, &volumes);
    if (code)
        return code;
    if (command->arg_count)
        volumes = json_pack("[o]", volume);
    usages = json_array();
    code = add_usages(command, volumes, usages);
    json_decref(volumes);
    if (!code || json_array_size(usages)) {
        int shown = command_show(command, usages, show_usages);
        return shown ? shown : code;
    }
    json_decref(usages);
    return code;
}
