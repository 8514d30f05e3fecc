/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella volume ls, show; and the mounted volumes for other verbs. */
#include "cli/cmd/cmd.h"
#include "base/table.h"
#include "cli/cmd/storage_session.h"
#include "cli/cmd/volumes_here.h"

#include "base/scope.h"
#include "base/text.h"
#include "storage/volumes.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

static void
print_warning(void *data, json_t *progress)
{
    (void)data;
    fprintf(stderr, "botella: %s\n", json_text(progress, "warning"));
}

json_t *
volumes_here(struct command *command, const struct host *host)
{
    struct storage_op op = { .run_dir = host->run_dir, .cancel_fd = -1, .progress = print_warning };
    json_t *volumes = storage_volumes(&op);
    command->incomplete = command->incomplete || op.unresponsive;
    storage_op_clear(&op);
    return volumes;
}

int
volumes_host(struct command *command, struct host *host)
{
    struct conf_error why;
    int error = host_init(host, command->root);
    if (error)
        return command_fail(command, error, "the path given with --root is too long");
    error = host_read(host, &why);
    if (!error || error == -ENOENT)
        return 0;
    host_clear(host);
    return command_fail(command, error, "%s", why.text);
}

int
volumes_get(struct command *command, json_t **ret_volumes)
{
    struct host host;
    int code = volumes_host(command, &host);
    if (code)
        return code;
    *ret_volumes = volumes_here(command, &host);
    host_clear(&host);
    return 0;
}

static const char *
state_of(const json_t *volume)
{
    if (json_is_object(json_object_get(volume, "lost")))
        return "LOST";
    if (json_is_true(json_object_get(volume, "suspended")))
        return "SUSPENDED";
    return json_is_true(json_object_get(volume, "read_only")) ? "read-only" : "mounted";
}

void
volumes_show(const json_t *volumes)
{
    struct table *table = table_new("VOLUME|ZONE|>SIZE|>FREE|STATE|MOUNTED ON|SOURCE");
    size_t i;
    json_t *volume;
    char size[32], left[32];
    json_array_foreach(volumes, i, volume) {
        json_t *space = json_object_get(volume, "space");
        table_row(table, "%s|%s|%s|%s|%s|%s|%s", json_text(volume, "label"), json_text(volume, "zone"),
                  text_format_size((uint64_t)json_number(volume, "size_bytes"), size, sizeof size),
                  space ? text_format_size((uint64_t)json_number(space, "free_bytes"), left, sizeof left) : "-",
                  state_of(volume), json_text(volume, "mount_point"), json_text(volume, "source"));
    }
    table_print(table);
}

int
cmd_volume_ls(struct command *command)
{
    return storage_verb(command, "volumes", volumes_show);
}

/* What is to be said of a slot: whose recovery it is in, a heartbeat that stands still. */
static const char *
slot_note(const json_t *volume, const json_t *slot, char *to, size_t size)
{
    const json_t *beat = json_object_get(slot, "beat_age_ms");
    to[0] = '\0';
    if (json_is_true(json_object_get(slot, "mine")))
        snprintf(to, size, "this host");
    else if (!strcmp(json_text(slot, "state"), "recovering"))
        snprintf(to, size, "being recovered by slot %lld", json_number(slot, "recoverer"));
    else if (!json_is_true(json_object_get(slot, "beat_matches")))
        snprintf(to, size, "NO HEARTBEAT in this generation yet");
    else if (json_is_integer(beat) && json_integer_value(beat) >= json_number(volume, "suspect_ms"))
        snprintf(to, size, "LATE: its heartbeat has stopped");
    return to;
}

static void
show_slots(const json_t *volume)
{
    struct table *table = table_new(">SLOT|HOST|STATE|>GENERATION|LAST HEARTBEAT|KEY|");
    const json_t *slots = json_object_get(volume, "slots");
    size_t i;
    unsigned free_slots = 0;
    json_t *slot;
    char age[32], note[64];
    json_array_foreach(slots, i, slot) {
        json_t *beat = json_object_get(slot, "beat_age_ms");
        if (!strcmp(json_text(slot, "state"), "free")) {
            free_slots++;
            continue;
        }
        table_row(table, "%lld|%s|%s|%lld.%lld|%s|%s|%s", json_number(slot, "slot"), json_text(slot, "host"),
                  json_text(slot, "state"), json_number(slot, "generation"), json_number(slot, "incarnation"),
                  json_is_integer(beat) ? text_duration((unsigned long long)json_integer_value(beat), age, sizeof age)
                                        : "none yet",
                  json_text(slot, "key"), slot_note(volume, slot, note, sizeof note));
    }
    table_print(table);
    printf("%u of %zu slots are free.\n", free_slots, json_array_size(slots));
}

static void
show_lost(const json_t *volume, const json_t *lost)
{
    char since[32];
    unsigned long long ms = (unsigned long long)(json_number(volume, "now_ns") - json_number(lost, "since_ns")) / 1000000;
    printf("Lost:       %s ago: %s (%s)\n", text_duration(ms, since, sizeof since), json_text(lost, "why"),
           json_text(lost, "code"));
    if (strcmp(json_text(lost, "code"), bot_errname(BOT_EREVERTED)) == 0) {
        printf("To recover: unmount it on all hosts, then follow \"An array snapshot was reverted\" in the runbooks\n");
        return;
    }
    if (json_is_string(json_object_get(volume, "rejoin")))
        printf("To recover: botellad remounts it automatically (option rejoin); if botellad is not running:\n");
    printf("To recover: stop what still uses %s, umount it, mount it again; no reboot is needed\n",
           json_text(volume, "mount_point"));
}

/* What the network lease means for guests of this host. */
static const char *
net_lease_text(const json_t *net_lease)
{
    static const struct { const char *state, *text; } texts[] = {
        { "held", "held: its guests on this host may send traffic" },
        { "unused", "unused: no network gate uses it; see botella check" },
        { "failed", "FAILED: rejected by the kernel" },
        { "over", "expired: traffic from its guests on this host is blocked" },
    };
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
        if (!strcmp(texts[i].state, json_text(net_lease, "state")))
            return texts[i].text;
    return json_text(net_lease, "state");
}

static void
show_net_lease(const json_t *net_lease)
{
    const char *why = json_text(net_lease, "why");
    bool tell = why[0] && strcmp(why, "-");
    printf("Network:    %s%s%s%s\n", net_lease_text(net_lease), tell ? " (" : "", tell ? why : "", tell ? ")" : "");
}

static void
show_scrubbed(const json_t *volume, const json_t *scrubbed)
{
    char since[32];
    unsigned long long ms = (unsigned long long)(json_number(volume, "now_ns") - json_number(scrubbed, "ended_ns")) / 1000000;
    printf("Scrubbed:   %s ago, %lld blocks, %lld damaged\n", text_duration(ms, since, sizeof since), json_number(scrubbed, "blocks"),
           json_number(scrubbed, "damaged"));
}

static void
show_guest_data(const json_t *data)
{
    char size[32], since[32];
    long long age_s = time(NULL) - json_number(data, "ended_s");
    if (json_is_null(data)) {
        printf("Guest data: not checked yet\n");
        return;
    }
    printf("Guest data: checked %s ago; %s have checksums; %lld of %lld guests have data without%s%s\n",
           text_duration(age_s > 0 ? (unsigned long long)age_s * 1000 : 0, since, sizeof since),
           text_format_size((uint64_t)json_number(data, "covered_bytes"), size, sizeof size),
           json_number(data, "guests_uncovered"), json_number(data, "guests"),
           json_number(data, "damaged_bytes") ? "; damage was found" : "",
           json_number(data, "unreadable_bytes") ? "; some could not be read" : "");
}

static void
show_mirror(const json_t *volume)
{
    const json_t *one_copy = json_object_get(volume, "one_copy");
    char size[32];

    printf("Metadata:   ");
    if (json_is_true(json_object_get(volume, "metadata_mirror"))) {
        puts(json_object_get(volume, "upgrade") ? "mirrored, except for the volume block and slot roots until all hosts are upgraded"
                                                : "mirrored");
        return;
    }
    if (json_says(one_copy, "reason", "checking")) {
        puts("its second copies are being checked");
        return;
    }
    if (json_says(one_copy, "reason", "journal")) {
        puts("one copy of this host's journal, which has no room for a second: free space, or grow the volume");
        return;
    }

    if (json_number(one_copy, "blocks"))
        printf("one copy of %lld blocks", json_number(one_copy, "blocks"));
    else
        printf("one copy");
    if (json_says(one_copy, "reason", "hosts"))
        printf(", until all hosts are upgraded");
    else if (json_says(one_copy, "reason", "copying"))
        printf("; the second is being written");
    else if (json_says(one_copy, "reason", "full"))
        printf(", as the mirror is full: grow the volume");
    else if (json_says(one_copy, "reason", "no_room"))
        printf("; a mirror needs the volume grown by %s", text_format_size((uint64_t)json_number(one_copy, "grow_bytes"), size, sizeof size));
    putchar('\n');
}

static void
show_cache(const json_t *cache)
{
    char used[32], share[32];
    printf("Cache:      %s%s; this host's volumes may grow theirs by %s in all\n",
           text_format_size((uint64_t)json_number(cache, "used_bytes"), used, sizeof used),
           json_flag(cache, "too_small") ? ", which is too small" : "",
           text_format_size((uint64_t)json_number(cache, "share_bytes"), share, sizeof share));
}

static void
show_volume(const json_t *volume)
{
    char text[32];
    const json_t *space = json_object_get(volume, "space"), *lost = json_object_get(volume, "lost");
    printf("Volume:     %s (%s)\n", json_text(volume, "label"), json_text(volume, "uuid"));
    printf("Zone:       %s\n", json_text(volume, "zone"));
    printf("Source:     %s\n", json_text(volume, "source"));
    printf("Mounted on: %s (%s)\n", json_text(volume, "mount_point"), state_of(volume));
    if (json_is_object(lost))
        show_lost(volume, lost);
    const json_t *fault = json_object_get(volume, "array_error");
    if (json_is_object(fault))
        printf("Errors:     %lld, the last %s ago: %s\n", json_number(fault, "count"),
               text_duration((unsigned long long)(json_number(volume, "now_ns") - json_number(fault, "last_ns")) / 1000000, text, sizeof text),
               json_text(fault, "why"));
    printf("Size:       %s", text_format_size((uint64_t)json_number(volume, "size_bytes"), text, sizeof text));
    if (json_is_object(space))
        printf(", %s free", text_format_size((uint64_t)json_number(space, "free_bytes"), text, sizeof text));
    printf("\nLocks:      %s, fencing by %s\n", json_text(volume, "lockop"), json_text(volume, "fence"));
    if (json_object_get(volume, "fencing"))
        printf("Fencing:    %s\n", json_text(volume, "fencing"));
    if (json_object_get(volume, "metadata_mirror"))
        show_mirror(volume);
    if (json_object_get(volume, "cache"))
        show_cache(json_object_get(volume, "cache"));
    printf("Times:      heartbeat every %lld ms, suspected after %lld ms, lease %lld ms\n",
           json_number(volume, "beat_interval_ms"), json_number(volume, "suspect_ms"), json_number(volume, "lease_ms"));
    bool read_only = json_is_true(json_object_get(volume, "read_only"));
    if (!read_only && json_is_object(json_object_get(volume, "net_lease")))
        show_net_lease(json_object_get(volume, "net_lease"));
    if (json_is_object(json_object_get(volume, "scrubbed")))
        show_scrubbed(volume, json_object_get(volume, "scrubbed"));
    if (json_object_get(volume, "guest_data"))
        show_guest_data(json_object_get(volume, "guest_data"));
    printf("\n");
    if (read_only)
        printf("Mounted read-only: this host has no slot. Run this on a read-write host to see who uses the volume.\n");
    else
        show_slots(volume);
    if (json_is_object(json_object_get(volume, "registrations"))) {
        printf("\n");
        reservations_show(json_object_get(volume, "registrations"));
    }
}

int
cmd_volume_show(struct command *command)
{
    return storage_verb(command, NULL, show_volume);
}
