/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/wire.h"

#include "base/rpc.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/conf/guest_conf.h"
#include "sites/pairing.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <stdckdint.h>
#include <stdio.h>
#include <string.h>

#define PRINTABLE_SIZE 600

const char *
site_wire_header(const uint8_t header[SITE_HEADER_BYTES], size_t *ret_length, size_t *ret_size)
{
    uint32_t words[2];
    memcpy(words, header, sizeof words);
    if (be32toh(words[0]) > SITE_TEXT_MAX || be32toh(words[1]) > SITE_DATA_MAX)
        return "a message is too long";

    *ret_length = be32toh(words[0]);
    *ret_size = be32toh(words[1]);
    return NULL;
}

json_t *
site_wire_message(const uint8_t *text, size_t length)
{
    json_auto_t *message = json_loadb((const char *)text, length, 0, NULL);
    return json_is_object(message) ? json_incref(message) : NULL;
}

json_t *
site_wire_printable(const json_t *text)
{
    char line[PRINTABLE_SIZE];
    snprintf(line, sizeof line, "%s", json_is_string(text) ? json_string_value(text) : "");
    for (char *at = line; *at; at++)
        if (*at < ' ' || *at > '~')
            *at = '?';
    return json_string(line);
}

int
site_wire_error(const json_t *message)
{
    json_int_t number = json_number(message, "error");
    bool usable = number < 0 && number > -4096 && number != -ECANCELED && number != BOT_EUNKNOWN;
    return usable ? (int)number : BOT_EPEER;
}

json_int_t
site_wire_generation(const json_t *value)
{
    json_int_t generation = json_integer_value(value);
    return generation > 0 && generation <= SITE_GENERATION_MAX ? generation : 0;
}

void
site_wire_add_claims(json_t *claims, json_t *more)
{
    const char *uuid;
    json_t *value;
    json_object_foreach(more, uuid, value) {
        bool has_room = json_object_get(claims, uuid) || json_object_size(claims) < SITE_CENSUS_MAX;
        if (has_room && site_is_uuid(uuid) &&
            site_wire_generation(value) > json_number(claims, uuid))
            json_object_set(claims, uuid, value);
    }
}

json_t *
site_wire_span_encode(struct byte_span span)
{
    if (span.begin == span.end)
        return NULL;
    return json_pack("{s:I, s:I}", "offset", (json_int_t)span.begin, "length",
                     (json_int_t)(span.end - span.begin));
}

const char *
site_wire_span(const json_t *object, struct byte_span bounds, struct byte_span *ret_span)
{
    *ret_span = (struct byte_span){ 0 };
    if (!object)
        return NULL;

    uint64_t begin = (uint64_t)json_number(object, "offset");
    uint64_t length = (uint64_t)json_number(object, "length");
    uint64_t end;
    if (!length || ckd_add(&end, begin, length) || begin < bounds.begin || end > bounds.end)
        return "a range is out of bounds";

    *ret_span = (struct byte_span){ begin, end };
    return NULL;
}

/* --- from the sender -------------------------------------------------------------------------- */

const char *
site_wire_check_cycle(const json_t *request)
{
    const char *guest = rpc_args_text(request, "guest");
    json_int_t rpo_ms = json_number(request, "rpo_ms");
    if (!site_is_uuid(rpc_args_text(request, "uuid")) || !guest || text_check_name(guest))
        return "the guest's UUID or name";
    return rpo_ms < 0 || rpo_ms > SITE_RPO_MAX_MS ? "the objective" : NULL;
}

static bool
is_group(const json_t *group)
{
    if (!json_is_array(group) || json_array_size(group) > SITE_GROUP_MAX)
        return false;

    const json_t *uuid;
    size_t i;
    json_array_foreach(group, i, uuid)
        if (!site_is_uuid(json_string_value(uuid)))
            return false;
    return true;
}

/* Whether entry 'index' of 'files' is valid, and has another name than those before it. */
static bool
is_file(const json_t *files, size_t index)
{
    const json_t *file = json_array_get(files, index);
    const char *name = rpc_args_text(file, "name");
    json_int_t size = json_number(file, "size");
    if (!name || !backup_is_file_name(name))
        return false;
    if (!strcmp(name, "run.json") || !strcmp(name, GUEST_CONF_NAME))
        return false;
    if (size < 0 || size > BACKUP_FILE_BYTES_MAX)
        return false;

    for (size_t i = 0; i < index; i++)
        if (json_says(json_array_get(files, i), "name", name))
            return false;
    return true;
}

const char *
site_wire_check_begin(const json_t *message)
{
    const char *id = rpc_args_text(message, "point");
    const char *conf = rpc_args_text(message, "conf");
    if (!id || !backup_is_id(id) || !conf || strlen(conf) > GUEST_CONF_BYTES_MAX)
        return "the point's name or definition";

    const json_t *group = json_object_get(message, "group");
    if (group && !is_group(group))
        return "the group";

    const json_t *files = json_object_get(message, "files");
    if (!json_is_array(files) || json_array_size(files) > SITE_FILES_MAX)
        return "the list of files";
    for (size_t i = 0; i < json_array_size(files); i++)
        if (!is_file(files, i))
            return "a file's name or size";
    return NULL;
}

const char *
site_wire_range(const json_t *message, uint64_t limit, uint64_t *ret_offset, size_t *ret_length)
{
    uint64_t offset = (uint64_t)json_number(message, "offset");
    uint64_t length = (uint64_t)json_number(message, "length");
    if (!length || length > BACKUP_DATA_FRAME_MAX || offset > limit || length > limit - offset)
        return "a range is outside its file";

    *ret_offset = offset;
    *ret_length = (size_t)length;
    return NULL;
}

const char *
site_wire_data(struct backup_codec *codec, const json_t *message, uint8_t *stored, size_t size,
               uint8_t *raw, size_t length)
{
    const char *const damaged = "data is damaged";
    struct backup_frame frame = { .stored = (uint32_t)size, .raw = (uint32_t)length };

    const char *hash = json_str(message, "sha256");
    if (!site_is_hex(hash, sizeof frame.hash) || !backup_unhex(hash, frame.hash, sizeof frame.hash))
        return damaged;
    return backup_frame_decode(codec, &frame, stored, raw) ? damaged : NULL;
}

void
site_wire_unchanged_encode(json_t *message, const struct site_unchanged *marks, size_t length)
{
    if (!site_unchanged_any(marks, (struct site_piece){ 0, length }))
        return;

    char text[2 * sizeof marks->bits + 1];
    text_hex(marks->bits, site_unchanged_size(length), text);
    json_object_set_new(message, "unchanged", json_string(text));
}

const char *
site_wire_unchanged(const json_t *message, size_t length, struct site_unchanged *ret_marks)
{
    *ret_marks = (struct site_unchanged){ 0 };
    if (!json_object_get(message, "unchanged"))
        return NULL;

    const char *text = json_str(message, "unchanged");
    size_t size = site_unchanged_size(length);
    assert(size <= sizeof ret_marks->bits);
    if (!site_is_hex(text, size) || !backup_unhex(text, ret_marks->bits, size))
        return "the list of unchanged sectors";
    return NULL;
}

/* --- from the receiver ------------------------------------------------------------------------ */

uint64_t
site_wire_sum_block(const uint8_t *sums, size_t index)
{
    uint64_t block;
    memcpy(&block, sums + index * SITE_SUM_BYTES, sizeof block);
    return be64toh(block);
}

const char *
site_wire_check_sums(const json_t *answer, const uint8_t *sums, size_t size, uint64_t from,
                     uint64_t blocks)
{
    const char *const malformed = "the list of checksums is malformed";
    size_t count = size / SITE_SUM_BYTES;
    if (count > SITE_SUMS_MAX || size % SITE_SUM_BYTES)
        return malformed;

    /* Each answer must cover more of the file, or the cycle would never end. */
    uint64_t end = (uint64_t)json_number(answer, "end");
    if (end > blocks || (blocks && end <= from))
        return malformed;

    uint64_t lowest = from;
    for (size_t i = 0; i < count; i++) {
        uint64_t block = site_wire_sum_block(sums, i);
        if (block < lowest || block >= end)
            return malformed;
        lowest = block + 1;
    }
    return NULL;
}
