/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A connection from another site.  Each message is read as each kind, at either end. */
#include "tests/fuzz.h"

#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "sites/pairing.h"
#include "sites/wire.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#define BLOCKS 40
#define FILE_BYTES ((uint64_t)BLOCKS * BACKUP_BLOCK_BYTES - 512)

static void
check_answer(const json_t *message)
{
    json_auto_t *text = site_wire_printable(json_object_get(message, "message"));
    for (const char *at = json_string_value(text); *at; at++)
        assert(*at >= ' ' && *at <= '~');
    int error = site_wire_error(message);
    assert(error < 0 && error != -ECANCELED && error != BOT_EUNKNOWN);
    json_int_t generation = site_wire_generation(json_object_get(message, "generation"));
    assert(generation >= 0 && generation <= SITE_GENERATION_MAX);
}

/* Whatever volume the other site names, the result is none or one that this site has allowed. */
static void
check_volume(const json_t *object)
{
    json_auto_t *pairing = json_pack("{s:s}", SITE_VOLUME_MAP, "slow:cold,fast:cold");
    json_auto_t *ours = site_map_volume(pairing, json_text(object, "volume"));
    assert(!ours || strcmp(json_string_value(ours), "cold") == 0);
}

/* What becomes a path is a plain name, and none of the replica's own files. */
static void
check_names(const json_t *message)
{
    json_auto_t *seen = json_object();
    const json_t *item;
    size_t i;
    if (!site_wire_check_cycle(message))
        assert(!strpbrk(json_text(message, "uuid"), "/.") &&
               !strchr(json_text(message, "guest"), '/'));
    check_volume(message);
    if (site_wire_check_begin(message))
        return;
    assert(!strpbrk(json_text(message, "point"), "/."));
    json_array_foreach(json_object_get(message, "group"), i, item)
        assert(!strpbrk(json_string_value(item), "/."));
    json_array_foreach(json_object_get(message, "files"), i, item) {
        const char *name = json_text(item, "name");
        assert(*name && *name != '.' && !strchr(name, '/') && strcmp(name, "guest.conf") != 0);
        assert(i < SITE_FILES_MAX && json_number(item, "size") >= 0);
        assert(!json_object_get(seen, name));
        check_volume(item);
        json_object_set_new(seen, name, json_true());
    }
}

/* The checksum is also put right, so that damage reaches the decompressor. */
static void
check_data(json_t *message, const uint8_t *data, size_t size)
{
    static struct backup_codec *codec;
    uint8_t hash[BACKUP_HASH_BYTES];
    char text[BACKUP_HASH_TEXT_SIZE];
    uint64_t offset;
    size_t length;
    if (site_wire_range(message, FILE_BYTES, &offset, &length))
        return;
    assert(length && length <= BACKUP_DATA_FRAME_MAX && offset < FILE_BYTES &&
           offset + length <= FILE_BYTES);
    CLEANUP_FREE uint8_t *stored = malloc(size + 1), *raw = malloc(length);
    codec = codec ? codec : backup_codec_new(NULL);
    assert(stored && raw && codec);
    backup_hash(data, size, hash);
    text_hex(hash, sizeof hash, text);
    memcpy(stored, data, size);
    if (!site_wire_data(codec, message, stored, size, raw, length))
        assert(strcmp(json_text(message, "sha256"), text) == 0);
    json_object_set_new(message, "sha256", json_string(text));
    memcpy(stored, data, size);
    (void)site_wire_data(codec, message, stored, size, raw, length);
}

/* Whatever is marked, each byte is afterwards the sender's or the base's, and the span has the
 * latter. */
static void
check_unchanged(const json_t *message)
{
    uint64_t offset;
    size_t length;
    struct site_unchanged marks;
    if (site_wire_range(message, FILE_BYTES, &offset, &length) ||
        site_wire_unchanged(message, length, &marks))
        return;

    CLEANUP_FREE uint8_t *raw = calloc(length, 1);
    CLEANUP_FREE uint8_t *base = malloc(length);
    assert(raw && base);
    memset(base, 1, length);

    const struct site_piece whole = { 0, length };
    struct byte_span kept = site_unchanged_keep(&marks, whole, raw, base);
    assert(kept.begin <= kept.end && kept.end <= length);
    assert(site_unchanged_any(&marks, whole) == (kept.begin < kept.end));
    assert(!memchr(raw, 1, kept.begin) && !memchr(raw + kept.end, 1, length - kept.end));
}

/* Neither site can name a range outside the part of the file that is in question. */
static void
check_span(const json_t *object)
{
    const struct byte_span bounds = { BACKUP_BLOCK_BYTES, FILE_BYTES };
    struct byte_span span;
    if (site_wire_span(object, bounds, &span) || !object)
        return;
    assert(bounds.begin <= span.begin && span.begin < span.end && span.end <= bounds.end);
}

/* The sender advances, and meets each checksum in order. */
static void
check_sums(const json_t *message, const uint8_t *data, size_t size)
{
    const uint64_t from = 2;
    if (site_wire_check_sums(message, data, size, from, BLOCKS))
        return;
    uint64_t end = (uint64_t)json_number(message, "end"), next = from;
    assert(end > from && end <= BLOCKS);
    for (size_t i = 0; i * SITE_SUM_BYTES < size; i++) {
        assert(site_wire_sum_block(data, i) >= next && site_wire_sum_block(data, i) < end);
        next = site_wire_sum_block(data, i) + 1;
    }
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    size_t length, data_size;
    while (size >= SITE_HEADER_BYTES && !site_wire_header(data, &length, &data_size)) {
        size_t whole = SITE_HEADER_BYTES + length + data_size;
        assert(length <= SITE_TEXT_MAX && data_size <= SITE_DATA_MAX);
        if (whole > size)
            break;
        json_auto_t *message = site_wire_message(data + SITE_HEADER_BYTES, length);
        if (message) {
            check_answer(message);
            check_names(message);
            check_unchanged(message);
            check_span(json_object_get(message, "accepted"));
            check_span(json_object_get(message, "range"));
            check_sums(message, data + whole - data_size, data_size);
            check_data(message, data + whole - data_size, data_size);
        }
        data += whole;
        size -= whole;
    }
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/sites/corpus/wire", FUZZ_BUDGET / 10);
}
#endif
