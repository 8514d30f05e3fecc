/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A merged stream of records replays to the same blocks as the one that it was made of. */
#include "tests/test.h"

#include "vmfs/meta/journal_merge.h"

#include <endian.h>
#include <string.h>

#define BLOCKS 12
#define RECORDS 120
#define FIRST_BLOCK 4096
#define LOCK (16ULL << 20)
#define ROOM (RECORDS * (JOURNAL_RECORD_BYTES + VMFS_BLOCK_BYTES))

struct block {
    _Alignas(8) uint8_t data[VMFS_BLOCK_BYTES];
    uint64_t version, lsn, tenure;
    uint32_t flags, records;
    bool has_image;
};

static uint8_t streams[3][ROOM];

static void
append(struct journal_fill *fill, struct block *blocks, unsigned n, uint64_t lines, uint32_t flags)
{
    struct block *block = &blocks[n];
    struct journal_record record = { .lsn = fill->last_lsn,
                                     .block = FIRST_BLOCK + n,
                                     .version = ++block->version,
                                     .lock = LOCK,
                                     .lock_sequence = block->tenure,
                                     .lines = lines,
                                     .flags = flags,
                                     .type = VMFS_BLOCK_OVERFLOW };
    for (size_t i = 0; i < VMFS_BLOCK_BYTES; i++)
        if (lines >> (i / VMFS_LINE_BYTES) & 1)
            block->data[i] = (uint8_t)((size_t)fill->records * 31 + i);
    fill->bytes += journal_record_encode(&record, block->data, fill->stream + fill->bytes);
    fill->records++;
}

/* Onto blocks that an earlier commit has left at version 0. */
static void
replay(const struct journal_fill *fill, struct block *blocks)
{
    const struct journal_commit commit = { .first_lsn = fill->first_lsn,
                                           .last_lsn = fill->last_lsn,
                                           .stream_bytes = fill->bytes };
    struct journal_record record = { 0 };
    size_t at = 0;
    memset(blocks, 0, BLOCKS * sizeof *blocks);
    for (uint64_t i = 0, lsn = 0; i < fill->records; i++, lsn = record.lsn) {
        assert_int_equal(journal_record_next(&commit, 1ULL << 30, fill->stream, &at, &record), 1);
        struct block *block = &blocks[record.block - FIRST_BLOCK];
        assert_true(record.lsn >= lsn);
        assert_true(record.lines == JOURNAL_LINES_FULL || record.version == block->version + 1);
        journal_record_apply(&record, block->data);
        block->version = record.version;
        block->lsn = record.lsn;
        block->flags |= record.flags;
        block->has_image |= record.lines == JOURNAL_LINES_FULL;
        block->records++;
    }
    assert_int_equal(at, fill->bytes);
}

static void
check_merge(const struct journal_fill *from, struct journal_fill *to)
{
    static struct block before[BLOCKS], after[BLOCKS];
    assert_int_equal(journal_merge(from, to), 0);
    assert_true(to->bytes <= from->bytes);
    assert_int_equal(to->first_lsn, from->first_lsn);
    assert_int_equal(to->last_lsn, from->last_lsn);
    replay(from, before);
    replay(to, after);
    for (unsigned n = 0; n < BLOCKS; n++) {
        assert_memory_equal(after[n].data, before[n].data, VMFS_BLOCK_BYTES);
        assert_int_equal(after[n].version, before[n].version);
        assert_int_equal(after[n].lsn, before[n].lsn);
        assert_int_equal(after[n].flags, before[n].flags);
        assert_int_equal(after[n].records, before[n].has_image ? 1 : before[n].records);
    }
}

static void
append_random(struct journal_fill *fill, struct block *blocks, unsigned *seed)
{
    for (unsigned i = rand_r(seed) % (RECORDS / 2); i < RECORDS / 2; i++) {
        unsigned n = rand_r(seed) % BLOCKS;
        bool full = rand_r(seed) % 6 == 0, fresh = full && !blocks[n].version && rand_r(seed) % 2;
        uint64_t lines = (uint64_t)rand_r(seed) << rand_r(seed) % 34 | 1ULL << rand_r(seed) % 64;
        fill->last_lsn += rand_r(seed) % 2;
        append(fill, blocks, n, full ? JOURNAL_LINES_FULL : lines,
               fresh ? JOURNAL_RECORD_FRESH : 0);
    }
}

static void
test_random_streams(void **state)
{
    static struct block blocks[BLOCKS];
    (void)state;
    for (unsigned round = 1; round <= 300; round++) {
        struct journal_fill fill = { .stream = streams[0], .first_lsn = 7, .last_lsn = 7 };
        struct journal_fill once = { .stream = streams[1] }, twice = { .stream = streams[2] };
        unsigned seed = round;
        memset(blocks, 0, sizeof blocks);
        append_random(&fill, blocks, &seed);
        check_merge(&fill, &once);
        append_random(&once, blocks, &seed);
        check_merge(&once, &twice);
    }
}

static void
test_tenures_stay_apart(void **state)
{
    static struct block blocks[1];
    struct journal_fill fill = { .stream = streams[0], .first_lsn = 1, .last_lsn = 1 };
    struct journal_fill merged = { .stream = streams[1] };
    (void)state;
    append(&fill, blocks, 0, JOURNAL_LINES_FULL, 0);
    blocks[0].tenure++;
    append(&fill, blocks, 0, JOURNAL_LINES_FULL, 0);
    assert_int_equal(journal_merge(&fill, &merged), 0);
    assert_int_equal(merged.bytes, fill.bytes);
    assert_memory_equal(merged.stream, fill.stream, fill.bytes);
}

static void
test_a_bad_stream_is_refused(void **state)
{
    static struct block blocks[1];
    struct journal_fill fill = { .stream = streams[0], .first_lsn = 1, .last_lsn = 1 };
    struct journal_fill merged = { .stream = streams[1] };
    (void)state;
    append(&fill, blocks, 0, JOURNAL_LINES_FULL, 0);
    append(&fill, blocks, 0, 2, 0);
    for (fill.records = 1; fill.records <= 3; fill.records += 2)
        assert_int_equal(journal_merge(&fill, &merged), BOT_ECORRUPT);
    assert_int_equal(merged.records, 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_random_streams),
        cmocka_unit_test(test_tenures_stay_apart),
        cmocka_unit_test(test_a_bad_stream_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
