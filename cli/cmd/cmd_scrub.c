/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella volume scrub: checks metadata and guest data on the LUN while guests run. */
#include "cli/cmd/cmd.h"
#include "base/table.h"
#include "base/text.h"
#include "cli/cmd/storage_session.h"
#include "cli/run.h"

#include <stdio.h>
#include <string.h>

static void
show_damage(const json_t *result)
{
    const json_t *list = json_object_get(result, "damage"), *damage;
    char inode[32];
    bool is_healable = false;
    size_t i;
    struct table *table = table_new(">BLOCK|WHAT|>INODE|WRONG");
    json_array_foreach(list, i, damage) {
        is_healable |= json_is_true(json_object_get(damage, "in_use_elsewhere"));
        snprintf(inode, sizeof inode, "%lld", json_number(damage, "inode"));
        table_row(table, "%lld|%s|%s|%s", json_number(damage, "block"), json_text(damage, "kind"),
                  json_is_integer(json_object_get(damage, "inode")) ? inode : "-", json_text(damage, "why"));
    }
    table_print(table);
    if (json_number(result, "damaged") > (long long)json_array_size(list))
        printf("... and %lld more\n", json_number(result, "damaged") - (long long)json_array_size(list));
    if (is_healable)
        printf("Some of these have a good copy, but are in use on another host: run this scrub on the hosts of the volume's\n"
               "guests, and then here again.  The following is for what is left.\n");
    printf("What to do: copy what matters while it can be read, look for errors at the array, then unmount volume %s on all\n"
           "hosts and run fsck.botella -n on its source (docs/guide/runbooks.md, \"Damaged metadata\").\n", json_text(result, "label"));
}

static void
show_schedule(const json_t *result)
{
    char text[32];
    unsigned long long every_s = (unsigned long long)json_number(result, "every_s");
    if (every_s)
        printf("It is scrubbed automatically every %s.\n", text_duration(every_s * 1000, text, sizeof text));
    else if (json_object_get(result, "every_s"))
        printf("It is not scrubbed automatically; --every turns that on.\n");
}

static void
show_mirror(const json_t *result)
{
    long long healed = json_number(result, "healed"), unmirrored = json_number(result, "unmirrored");
    if (healed)
        printf("Repaired blocks: %lld.  Guest data may be damaged too: find the cause,\n"
               "and check the guests (docs/guide/storage.md, \"A damaged volume\").\n", healed);
    if (unmirrored)
        printf("Without a second copy: %lld.  botella volume show says why.\n", unmirrored);
}

static void
show_partition_table(const json_t *result)
{
    const char *state = json_text(result, "partition_table");
    if (!strcmp(state, "written"))
        printf("Its partition table, which shows other systems that the LUN is in use, was written.\n");
    else if (!strcmp(state, "missing") || !strcmp(state, "outdated"))
        printf("Its partition table is %s, and was not written: scrub it again on a writable mount once it has no damage.\n", state);
}

static void
show_data_damage(const json_t *data)
{
    const json_t *range;
    size_t i;
    struct table *table = table_new("GUEST|FILE|>OFFSET|>LENGTH");
    json_array_foreach(json_object_get(data, "damage"), i, range)
        table_row(table, "%s|%s|%lld|%lld", json_text(range, "guest"), json_text(range, "file"),
                  json_number(range, "offset"), json_number(range, "length"));
    table_print(table);
    printf("What to do: look for errors at the array.  botellad repairs what a backup or replica has;\n"
           "botella backup repair GUEST tells what is left (docs/guide/backup.md, \"Silent data corruption\").\n");
}

static void
show_data(const json_t *data)
{
    char size[32];
    long long damaged = json_number(data, "damaged_bytes");
    long long without = json_number(data, "guests_without_checksums");
    if (!data) {
        printf("Guest data was not checked.\n");
        return;
    }

    if (json_number(data, "checked_bytes")) {
        printf("Guest data: %s checked, ",
               text_format_size((uint64_t)json_number(data, "checked_bytes"), size, sizeof size));
        if (damaged)
            printf("%s DAMAGED\n", text_format_size((uint64_t)damaged, size, sizeof size));
        else
            printf("none of it is damaged\n");
    }
    if (damaged)
        show_data_damage(data);
    if (without)
        printf("Guests with data that had no checksums: %lld of %lld, and now %lld.\n", without, json_number(data, "guests"),
               json_number(data, "guests_uncovered"));
    const json_t *guest;
    size_t i;
    json_array_foreach(json_object_get(data, "cleared"), i, guest)
        printf("Guest %s is no longer in doubt: all its data matches its checksums.\n", json_text(guest, "guest"));
    json_array_foreach(json_object_get(data, "not_covered"), i, guest)
        printf("No new checksums for %s: %s\n", json_text(guest, "guest"), json_text(guest, "why"));
}

static void
show_result(const json_t *result)
{
    long long damaged = json_number(result, "damaged"), undecided = json_number(result, "undecided");
    printf("Volume %s: %lld blocks checked, ", json_text(result, "label"), json_number(result, "blocks"));
    if (damaged)
        printf("%lld DAMAGED\n", damaged);
    else if (json_number(result, "healed"))
        printf("all damage is repaired\n");
    else
        printf("none is damaged\n");
    show_mirror(result);
    if (undecided)
        printf("%lld more cannot be verified: a host may still have them in its journal; scrub again when no slot in\n"
               "botella volume show %s is LATE or recovering\n", undecided, json_text(result, "label"));
    if (damaged)
        show_damage(result);
    show_data(json_object_get(result, "data"));
    show_partition_table(result);
    show_schedule(result);
}

static void
show_results(const json_t *results)
{
    const json_t *result;
    size_t i;
    if (!json_array_size(results))
        printf("No volume is mounted on this host.\n");
    json_array_foreach(results, i, result)
        show_result(result);
}

/* With --no-wait, a task can have ended before it is reported as started. */
static void
show_ended(const json_t *result)
{
    show_results(json_object_get(result, "volumes"));
}

static int
scrub(struct storage_session *session, json_t *args)
{
    json_t *result;
    int code = storage_session_call(session, "volume.scrub", args, &result);
    if (code)
        return code;
    if (command_has(session->command, "no-wait"))
        return run_report_with(session->command, result, show_ended);
    return storage_session_report(session, result, "volumes", show_results);
}

int
cmd_volume_scrub(struct command *command)
{
    return storage_session_run(command, scrub);
}
