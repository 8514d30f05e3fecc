/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Fuzz target for the three forms in which doubts and visits are stored.  The input is read as a
 * guest's note; and as a list of changes, three bytes each (le16 offset, the byte to put there), to
 * a logbook and to a host's memory, whose checksums are put right afterwards.
 */
#include "tests/fuzz.h"

#include "base/crc32c.h"
#include "base/doubt_note.h"
#include "base/json_member.h"
#include "base/scope.h"
#include "tests/vmfs/sample.h"
#include "vmfs/volume/visit.h"

#include <assert.h>
#include <endian.h>

static void
change(uint8_t *bytes, size_t count, const uint8_t *data, size_t size)
{
    for (; size >= 3; data += 3, size -= 3)
        bytes[(size_t)(data[0] | data[1] << 8) % count] = data[2];
}

static void
put_crc(uint8_t *to, const uint8_t *from, size_t size)
{
    uint32_t crc = htole32(crc32c(from, size));
    memcpy(to, &crc, sizeof crc);
}

static void
check_note(const uint8_t *data, size_t size)
{
    json_auto_t *doubts = doubt_note_parse((const char *)data, size);
    assert(json_array_size(doubts) >= 1 && json_array_size(doubts) <= 21);

    const json_t *doubt;
    size_t i;
    json_array_foreach(doubts, i, doubt) {
        assert(json_str(doubt, "cause")[0]);
        assert(json_number(doubt, "offset") >= 0 && json_number(doubt, "length") >= 0);
    }
}

/* A logbook that was accepted takes another doubt and another visit. */
static void
check_logbook(struct vmfs_logbooks *books, const uint8_t *data, size_t size)
{
    struct vmfs_super super;
    sample_super(&super);

    uint8_t block[VMFS_BLOCK_BYTES];
    const struct vmfs_doubt doubt = { VMFS_DOUBT_JOURNAL, 2048 };
    vmfs_logbooks_add(books, 0, &doubt, 1, 1000);
    vmfs_logbooks_visit(books, 0, (struct vmfs_visit){ { 1 }, 5 });
    vmfs_logbook_encode(&super, 0, &books->of[0], block);

    change(block, sizeof block, data, size);
    put_crc(block + 4, block + 8, sizeof block - 8);
    if (vmfs_logbook_decode(&super, 0, block, &books->of[0]))
        return;

    vmfs_logbooks_add(books, 0, &doubt, 1, 1000);
    vmfs_logbooks_visit(books, 0, (struct vmfs_visit){ { 1 }, 6 });
    assert(books->of[0].doubt_count >= 1 && books->of[0].doubt_count <= VMFS_LOGBOOK_DOUBTS);
    assert(vmfs_logbooks_visits(books, 0, (uint8_t[16]){ 1 }) == 6);
}

static void
check_memory(const struct vmfs_logbooks *books, const uint8_t *data, size_t size)
{
    struct visit_memory memory = { .host = { 1 }, .count = 5 };
    uint8_t bytes[VISIT_BYTES];
    visit_encode(&memory, bytes);

    change(bytes, sizeof bytes, data, size);
    put_crc(bytes + VISIT_BYTES - 4, bytes, VISIT_BYTES - 4);
    if (visit_decode(bytes, sizeof bytes, &memory) == 0 && visit_finds_revert(&memory, books))
        assert(memory.count || memory.is_reverted);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP_FREE struct vmfs_logbooks *books = calloc(1, sizeof *books);
    assert(books);
    books->count = 1;

    check_note(data, size);
    check_logbook(books, data, size);
    check_memory(books, data, size);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/vmfs/corpus/doubts", FUZZ_BUDGET / 30);
}
#endif
