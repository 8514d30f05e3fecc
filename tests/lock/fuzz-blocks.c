/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Fuzz target for the block formats of lock/: record, STATE and BEAT; each input is also read as an intent.
 *
 * The first byte of the input says which, the rest (padded with zeros to a block) is the block; its magic, address and
 * checksum are put right first, as a fuzzer can not.  Whatever is accepted must encode to the very same bytes.
 * `fuzz-blocks --write DIR` writes the first files of the corpus anew.
 */
#include "tests/fuzz.h"

#include "base/crc32c.h"
#include "lock/intent.h"
#include "lock/record.h"
#include "lock/slot.h"

#include <endian.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ADDRESS (3 * LOCK_PLACE_BYTES)
#define SLOT    2
#define VOLUME  0x1234

static void
put_right(uint8_t *block, uint32_t magic)
{
    uint32_t le = htole32(magic);
    memcpy(block, &le, 4);
    uint32_t crc = htole32(crc32c(block, 508));
    memcpy(block + 508, &crc, 4);
}

static int
decode_and_encode(unsigned which, uint8_t *block, uint8_t *again)
{
    struct lock_record record;
    struct slot_state state;
    struct slot_beat beat;
    int r;
    switch (which % 3) {
    case 0:
        put_right(block, LOCK_MAGIC);
        r = lock_record_decode(block, ADDRESS, &record);
        if (r == 0)
            lock_record_encode(&record, again);
        return r;
    case 1:
        put_right(block, SLOT_STATE_MAGIC);
        r = slot_state_decode(block, SLOT, VOLUME, &state);
        if (r == 0)
            slot_state_encode(&state, again);
        return r;
    default:
        put_right(block, SLOT_BEAT_MAGIC);
        r = slot_beat_decode(block, SLOT, VOLUME, &beat);
        if (r == 0)
            slot_beat_encode(&beat, again);
        return r;
    }
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t block[512] = { 0 }, again[512];
    if (size < 1)
        return 0;
    memcpy(block, data + 1, size - 1 < sizeof block ? size - 1 : sizeof block);
    if (decode_and_encode(data[0], block, again) == 0 && memcmp(block, again, sizeof block) != 0)
        abort();
    struct intent intent;
    put_right(block, INTENT_MAGIC);
    if (!intent_decode(block, SLOT, VOLUME, &intent) && !intent_names(&intent, ADDRESS))
        abort();
    intent_encode(&intent, VOLUME, again);
    return 0;
}

#ifndef FUZZER

static int
write_file(const char *dir, const char *name, uint8_t which, const uint8_t *block)
{
    char path[4096];
    snprintf(path, sizeof path, "%s/%s", dir, name);
    FILE *file = fopen(path, "wb");
    if (!file || fputc(which, file) == EOF || fwrite(block, 1, 512, file) != 512 || fclose(file) != 0) {
        perror(path);
        return -1;
    }
    return 0;
}

static int
write_corpus(const char *dir)
{
    static const uint8_t uuid[16] = { 1, 2, 3 };
    uint8_t block[512];
    int r = 0;
    struct lock_record record;
    lock_record_init(&record, ADDRESS, LOCK_KIND_INODE);
    lock_record_encode(&record, block);
    r |= write_file(dir, "record-free", 0, block);
    record.mode = LOCK_EXCLUSIVE;
    record.owner = (struct lock_host){ .slot = 1, .generation = 2 };
    record.other = (struct lock_host){ .slot = 3, .generation = 4 };
    record.phase = LOCK_PHASE_GRANTED;
    lock_record_encode(&record, block);
    r |= write_file(dir, "record-granted", 0, block);
    lock_record_init(&record, ADDRESS, LOCK_KIND_GROUP);
    record.mode = LOCK_SHARED;
    lock_record_add_sharer(&record, (struct lock_host){ .slot = 7, .generation = 9 });
    lock_record_encode(&record, block);
    r |= write_file(dir, "record-shared", 0, block);
    struct slot_state state;
    slot_state_init(&state, SLOT, VOLUME);
    slot_state_encode(&state, block);
    r |= write_file(dir, "state-free", 1, block);
    state = slot_state_joined(&state, uuid, "sparta", 5);
    slot_state_encode(&state, block);
    r |= write_file(dir, "state-active", 1, block);
    state = slot_state_recovering(&state, (struct lock_host){ .slot = 4, .generation = 1 }, 6);
    slot_state_encode(&state, block);
    r |= write_file(dir, "state-recovering", 1, block);
    struct slot_beat beat = { .slot = SLOT, .volume_key = VOLUME };
    slot_beat_encode(&beat, block);
    r |= write_file(dir, "beat-never", 2, block);
    beat = (struct slot_beat){
        .slot = SLOT, .volume_key = VOLUME, .generation = 1, .incarnation = 1, .sequence = 8, .request_count = 1,
        .requests = { { .address = ADDRESS, .mode = LOCK_SHARED, .target = 6, .id = 11 } },
    };
    slot_beat_encode(&beat, block);
    r |= write_file(dir, "beat-request", 2, block);
    return r;
}

int
main(int argc, char **argv)
{
    if (argc == 3 && strcmp(argv[1], "--write") == 0)
        return write_corpus(argv[2]) == 0 ? 0 : 1;
    return fuzz_main(argc, argv, "tests/lock/corpus/blocks", FUZZ_BUDGET);
}

#endif
