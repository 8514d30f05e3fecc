/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/change/move_journal.h"

#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"

#include <jansson.h>
#include <string.h>
#include <uuid/uuid.h>

#define JOURNAL_VERSION 2 /* 1 without snapshots */

static const char *const phases[] = { "copying", "switching", "done", "undone" };

static json_t *
format_stamp(const struct move_stamp *stamp)
{
    return json_pack("{s:I, s:I, s:I}", "inode", (json_int_t)stamp->inode, "size",
                     (json_int_t)stamp->size, "mtime_ns", (json_int_t)stamp->mtime_ns);
}

static struct move_stamp
parse_stamp(const json_t *json)
{
    return (struct move_stamp){
        .inode = json_number(json, "inode"),
        .size = json_number(json, "size"),
        .mtime_ns = json_number(json, "mtime_ns"),
    };
}

/* Reads a volume's UUID.  The journal of an older release has none. */
static bool
parse_volume(const json_t *json, char to[37])
{
    uuid_t binary;
    if (!json_string_length(json))
        return !json || json_is_string(json);

    if (uuid_parse(json_string_value(json), binary))
        return false;
    uuid_unparse_lower(binary, to);
    return true;
}

char *
move_journal_format(const struct move *move)
{
    json_t *items = json_array();
    bool good = true;
    for (unsigned i = 0; good && i < move->count; i++) {
        const struct move_item *item = &move->items[i];
        json_t *entry = json_pack("{s:s, s:s, s:s, s:i, s:b, s:b, s:o, s:o}", "file", item->file,
                                  "volume", item->volume, "node", item->node, "disk", item->disk,
                                  "exported", item->exported, "history", item->history, "original",
                                  format_stamp(&item->original), "copy", format_stamp(&item->copy));
        good = !json_array_append_new(items, entry);
    }

    int version = move_has_history(move) ? JOURNAL_VERSION : 1;
    json_t *json = json_pack("{s:i, s:s, s:s, s:s, s:b, s:s, s:b, s:b, s:o, s:s, s:s}", "version",
                             version, "uuid", move->uuid, "home", move->home, "to", move->to,
                             "whole", move->whole, "phase", phases[move->phase], "resume",
                             move->resume, "restart", move->restart, "items", items, "home_uuid",
                             move->home_uuid, "to_uuid", move->to_uuid);
    char *text = json && good ? json_dumps(json, JSON_INDENT(2)) : NULL;
    json_decref(json);
    return text;
}

static bool
is_file_name(const char *file)
{
    return *file && !strchr(file, '/') && strcmp(file, ".") != 0 && strcmp(file, "..") != 0;
}

static bool
parse_item(json_t *json, struct move_item *item)
{
    const char *file, *volume, *node;

    if (json_unpack(json, "{s:s, s:s, s:s, s:i}", "file", &file, "volume", &volume, "node", &node,
                    "disk", &item->disk))
        return false;
    if (!is_file_name(file) || strlen(file) >= sizeof item->file)
        return false;
    if (*volume && text_check_name(volume))
        return false;
    if (strlen(node) >= sizeof item->node || item->disk < -1 || item->disk >= GUEST_DISKS_MAX)
        return false;

    text_copy(item->file, file);
    text_copy(item->volume, volume);
    text_copy(item->node, node);
    item->original = parse_stamp(json_object_get(json, "original"));
    item->copy = parse_stamp(json_object_get(json, "copy"));
    item->exported = item->disk >= 0 && json_flag(json, "exported");
    item->history = json_flag(json, "history");
    return true;
}

/* An original that is its own copy would be deleted either way. */
static bool
has_two_sides(const struct move *move)
{
    if (move->whole)
        return strcmp(move->home, move->to) != 0;
    return move->count == 1 && move->items[0].disk >= 0 &&
           strcmp(move->items[0].volume, move_copy_volume(move)) != 0;
}

static int
parse_move(json_t *json, struct move *move)
{
    const char *uuid, *home, *to, *phase;
    int whole, resume, restart;
    json_t *items;
    uuid_t binary;

    if (json_integer_value(json_object_get(json, "version")) > JOURNAL_VERSION)
        return BOT_EVERSION;
    if (json_unpack(json, "{s:s, s:s, s:s, s:b, s:s, s:b, s:b, s:o}", "uuid", &uuid, "home", &home,
                    "to", &to, "whole", &whole, "phase", &phase, "resume", &resume, "restart",
                    &restart, "items", &items))
        return BOT_ECORRUPT;
    if (uuid_parse(uuid, binary) || text_check_name(home) || text_check_name(to))
        return BOT_ECORRUPT;
    if (!json_is_array(items) || json_array_size(items) > MOVE_ITEMS_MAX)
        return BOT_ECORRUPT;

    memset(move, 0, sizeof *move);
    uuid_unparse_lower(binary, move->uuid);
    if (!parse_volume(json_object_get(json, "home_uuid"), move->home_uuid) ||
        !parse_volume(json_object_get(json, "to_uuid"), move->to_uuid))
        return BOT_ECORRUPT;

    text_copy(move->home, home);
    text_copy(move->to, to);
    move->whole = whole;
    move->resume = resume;
    move->restart = restart;

    while (move->phase < ARRAY_SIZE(phases) && strcmp(phases[move->phase], phase) != 0)
        move->phase++;

    for (; move->count < json_array_size(items); move->count++)
        if (!parse_item(json_array_get(items, move->count), &move->items[move->count]))
            return BOT_ECORRUPT;

    if (!has_two_sides(move) || move->phase >= ARRAY_SIZE(phases))
        return BOT_ECORRUPT;
    return 0;
}

int
move_journal_parse(const char *text, size_t size, struct move *ret_move)
{
    json_t *json = json_loadb(text, size, 0, NULL);
    int error = json ? parse_move(json, ret_move) : BOT_ECORRUPT;
    json_decref(json);
    return error;
}

bool
move_has_history(const struct move *move)
{
    for (unsigned i = 0; i < move->count; i++)
        if (move->items[i].history)
            return true;
    return false;
}

bool
move_is_in_use(const struct move_item *item)
{
    return item->node[0] || item->exported;
}

const char *
move_copy_volume(const struct move *move)
{
    return move->whole || strcmp(move->to, move->home) == 0 ? "" : move->to;
}

enum move_side
move_side_of(const struct move *move, const struct guest_conf *conf)
{
    const struct move_item *item = &move->items[0];
    const struct guest_disk *disk = &conf->disks[item->disk];
    if (!disk->present || strcmp(disk->file, item->file) != 0)
        return MOVE_ELSEWHERE;
    if (strcmp(disk->volume, item->volume) == 0)
        return MOVE_AT_ORIGINAL;
    return strcmp(disk->volume, move_copy_volume(move)) == 0 ? MOVE_AT_COPY : MOVE_ELSEWHERE;
}

enum move_verdict
move_decide(enum move_phase phase, bool runs, enum move_side running, enum move_side defined)
{
    if (phase != MOVE_SWITCHING)
        return phase == MOVE_DONE ? MOVE_COMPLETE : MOVE_UNDO;

    enum move_side side = runs && running != MOVE_ELSEWHERE ? running : defined;
    if (side == MOVE_AT_COPY)
        return MOVE_COMPLETE;
    if (side == MOVE_AT_ORIGINAL)
        return MOVE_UNDO;
    return MOVE_KEEP_BOTH;
}
