/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Fuzz target for the journal.  Without a fuzzer a program that runs the files given (`make check` gives it the corpus) and a number
 * of random changes, the same ones every time.
 *
 * The input is a list of changes, three bytes each: le16 offset into a small, good journal (anchor, seven commits, round the end
 * of the ring), and the byte to put there.  Checksums are put right afterwards, as a fuzzer would never find them; an input of
 * an odd number of changes leaves them wrong.  Then the journal is replayed on a LUN in memory.  Whatever comes out: nothing is
 * written but valid blocks at their own places and the mark; and nothing at all if replay says that the journal is damaged.
 */
#include "tests/fuzz.h"

#include "base/crc32c.h"
#include "tests/vmfs/sample.h"
#include "vmfs/format/geometry.h"
#include "vmfs/meta/journal_format.h"
#include "vmfs/meta/replay.h"

#include <assert.h>
#include <endian.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define JOURNAL_BLOCKS (JOURNAL_BYTES_MIN / VMFS_BLOCK_BYTES)
#define GENERATION 5u
#define NODES 6u

static struct vmfs_super super;
static struct journal_place place;
static uint8_t good[JOURNAL_BYTES_MIN], bytes[JOURNAL_BYTES_MIN];
static uint64_t lock_address, node_block[NODES];
static unsigned nodes_written, marks_written;

/* --- a LUN of which only the journal, one lock place and the nodes exist ------------------------------------------------------------------ */

static void
fuzz_read(uint64_t offset, uint8_t *to)
{
    memset(to, 0, VMFS_BLOCK_BYTES);
    if (offset >= place.offset && offset < place.offset + place.bytes) {
        memcpy(to, bytes + (offset - place.offset), VMFS_BLOCK_BYTES);
    } else if (offset == lock_address) {
        struct lock_record record;

        lock_record_init(&record, lock_address, LOCK_KIND_INODE);
        record.mode = LOCK_EXCLUSIVE;
        record.owner = (struct lock_host){ .slot = place.slot, .generation = GENERATION };
        record.sequence = 9;
        lock_record_encode(&record, to);
    }
}

static void
fuzz_write(uint64_t offset, const uint8_t *from)
{
    if (offset >= place.offset && offset < place.offset + place.bytes) {
        marks_written++;
        assert(marks_written == 1 ? offset > place.offset : marks_written <= 3);       /* after damage, an anchor and filler follow */
        return;
    }
    assert(marks_written == 0);
    assert(vmfs_block_check(&super, from, offset >> VMFS_BLOCK_SHIFT, 0, NULL) == 0);
    nodes_written++;
}

static void
fuzz_submit(struct lun_queue *queue, struct lun_io *io)
{
    uint64_t done = 0;

    (void)queue;
    for (int i = 0; i < io->iovcnt && io->op != LUN_FLUSH; i++) {
        assert(io->iov[i].iov_len % VMFS_BLOCK_BYTES == 0 && io->offset % VMFS_BLOCK_BYTES == 0);
        for (uint64_t at = 0; at < io->iov[i].iov_len; at += VMFS_BLOCK_BYTES, done += VMFS_BLOCK_BYTES) {
            assert(io->offset + done < super.size_bytes);
            if (io->op == LUN_READ)
                fuzz_read(io->offset + done, (uint8_t *)io->iov[i].iov_base + at);
            else
                fuzz_write(io->offset + done, (uint8_t *)io->iov[i].iov_base + at);
        }
    }
    io->done(io, (int)done);
}

static const struct lun_ops fuzz_ops = { .name = "fuzz", .submit = fuzz_submit };
static struct lun fuzz_lun = { .ops = &fuzz_ops };
static struct lun_queue fuzz_queue = { .ops = &fuzz_ops, .lun = &fuzz_lun };

/* --- the good journal ---------------------------------------------------------------------------------------------------------------------- */

static uint8_t images[NODES][VMFS_BLOCK_BYTES];

/* Adds a record of 'lines' of node 'n' to the stream. */
static uint32_t
add_record(uint8_t *stream, uint64_t lsn, unsigned n, uint64_t lines)
{
    struct vmfs_disk_header *header = (struct vmfs_disk_header *)images[n];
    struct journal_record record = {
        .lsn = lsn, .block = node_block[n], .lock = lock_address, .lock_sequence = 9, .lines = lines,
        .type = VMFS_BLOCK_OVERFLOW,
    };

    header->sequence = htole64(le64toh(header->sequence) + 1);
    record.version = le64toh(header->sequence);
    record.flags = record.version == 1 ? JOURNAL_RECORD_FRESH : 0;
    for (unsigned i = 1; i < 64; i++)
        if (lines >> i & 1)
            memset(images[n] + i * VMFS_LINE_BYTES, (int)lsn, VMFS_LINE_BYTES);
    return (uint32_t)journal_record_encode(&record, images[n], stream);
}

/* Writes a commit with two transactions at '*position' and moves on. */
static void
add_commit(uint64_t *position, uint64_t *previous, uint64_t *lsn, uint64_t tail_position, uint64_t tail_lsn, unsigned round)
{
    static uint8_t stream[5 * VMFS_BLOCK_BYTES], blocks[8 * VMFS_BLOCK_BYTES];
    struct journal_commit commit = {
        .incarnation = 1, .position = *position, .previous = *previous, .first_lsn = *lsn + 1, .last_lsn = *lsn + 2,
        .tail_position = tail_position == UINT64_MAX ? *position : tail_position, .tail_lsn = tail_lsn,
    };
    uint64_t size;

    for (unsigned i = 0; i < 2; i++) {
        unsigned n = (round * 2 + i) % NODES;

        commit.stream_bytes += add_record(stream + commit.stream_bytes, *lsn + 1, n,
                                          round < 3 ? JOURNAL_LINES_FULL : 0x8000000000000006ull);
        commit.records++;
    }
    commit.stream_bytes += add_record(stream + commit.stream_bytes, *lsn + 2, (round * 2) % NODES, 0xf0);
    commit.records++;
    size = journal_commit_bytes(commit.stream_bytes);
    journal_commit_encode(&place, &commit, stream, blocks);
    for (uint64_t at = 0; at < size; at += VMFS_BLOCK_BYTES)
        memcpy(good + (journal_offset_of(&place, *position + at) - place.offset), blocks + at, VMFS_BLOCK_BYTES);
    *previous = *position;
    *position += size;
    *lsn += 2;
}

static void
make_good(void)
{
    uint64_t ring, position, previous, lsn = 10, tail;

    sample_super(&super);
    memcpy(place.volume, super.uuid, sizeof(place.volume));
    place.slot = 1;
    place.generation = GENERATION;
    place.offset = (uint64_t)(vmfs_group_first_cluster(&super, 1) + 20) << super.cluster_shift;
    place.bytes = JOURNAL_BYTES_MIN;
    assert(journal_place_is_valid(&place, super.size_bytes));
    lock_address = vmfs_chunk_item_block(&super, vmfs_group_first_cluster(&super, 1) + 2, VMFS_CHUNK_INODES, 0) *
                   VMFS_BLOCK_BYTES;
    for (unsigned i = 0; i < NODES; i++) {
        node_block[i] = vmfs_chunk_item_block(&super, vmfs_group_first_cluster(&super, 1) + 3, VMFS_CHUNK_NODES, i);
        vmfs_block_init(&super, images[i], node_block[i], VMFS_BLOCK_OVERFLOW, lock_address / VMFS_BLOCK_BYTES);
    }
    ring = journal_ring_bytes(&place);
    journal_filler_encode(good + VMFS_BLOCK_BYTES, ring);
    position = previous = tail = ring + 8 * VMFS_BLOCK_BYTES;
    for (unsigned round = 0; round < 7; round++) {
        add_commit(&position, &previous, &lsn, tail, 11, round);
        if (round == 2)
            journal_anchor_encode(&place, place.offset, &(struct journal_commit){ .position = previous, .last_lsn = lsn }, good);
    }
    assert(position - tail < ring && position / ring > tail / ring);
}

/* --- running -------------------------------------------------------------------------------------------------------------------------------- */

static void
seal(uint8_t *data, uint64_t size)
{
    struct vmfs_disk_header *header = (struct vmfs_disk_header *)data;

    header->crc = 0;
    header->crc = htole32(crc32c(data, size));
}

/* Makes the checksum of whatever may be a commit right, for the length that it says. */
static void
put_checksums_right(void)
{
    struct journal_commit commit;
    uint64_t position, last_lsn;

    for (uint64_t at = 0; at < journal_ring_bytes(&place); at += VMFS_BLOCK_BYTES) {
        static uint8_t all[JOURNAL_BYTES_MIN];
        uint8_t *block = bytes + VMFS_BLOCK_BYTES + at;
        uint64_t size, ring = journal_ring_bytes(&place);

        if (journal_commit_decode_fields(&place, block, at, &commit) < 0)
            continue;
        size = journal_commit_bytes(commit.stream_bytes);
        for (uint64_t i = 0; i < size; i += VMFS_BLOCK_BYTES)
            memcpy(all + i, bytes + VMFS_BLOCK_BYTES + (at + i) % ring, VMFS_BLOCK_BYTES);
        seal(all, size);
        memcpy(block, all, sizeof(struct vmfs_disk_header));
    }
    if (journal_anchor_decode(&place, bytes, &position, &last_lsn) == BOT_ECHECKSUM)
        seal(bytes, VMFS_BLOCK_BYTES);
}

/* Returns what replay says. */
static int
run(const uint8_t *data, size_t size)
{
    struct lock_slot_info info = {
        .state = LOCK_SLOT_RECOVERING, .generation = GENERATION, .journal_offset = place.offset, .journal_bytes = place.bytes,
    };
    struct vmfs_replay_report report = { 0 };
    char why[256];
    int r;

    memcpy(bytes, good, sizeof(bytes));
    for (size_t i = 0; i + 3 <= size; i += 3)
        bytes[(data[i] | (size_t)data[i + 1] << 8) % sizeof(bytes)] = data[i + 2];
    if (size / 3 % 2 == 0)
        put_checksums_right();
    nodes_written = marks_written = 0;
    r = vmfs_replay(&fuzz_queue, &super, place.slot, &info, &report, why, sizeof(why));
    assert(r == 0 || (nodes_written == 0 && marks_written == 0 && why[0]));
    assert(r < 0 || report.written == nodes_written);
    return r;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (!super.size_bytes)
        make_good();
    (void)run(data, size);
    return 0;
}

#ifndef FUZZER
static uint64_t
next_random(uint64_t *seed)
{
    *seed = *seed * 6364136223846793005ull + 1442695040888963407ull;
    return *seed >> 33;
}

/* Changes where they hurt: the prefixes of the blocks, the first bytes of records. */
static size_t
random_input(uint64_t *seed, uint8_t *data)
{
    unsigned changes = 2 * (unsigned)(1 + next_random(seed) % 4) - next_random(seed) % 8 / 7;

    for (unsigned i = 0; i < changes; i++) {
        unsigned span = next_random(seed) % 4 ? JOURNAL_FIRST_PREFIX + 64 : VMFS_BLOCK_BYTES;
        unsigned at = (unsigned)(next_random(seed) % JOURNAL_BLOCKS * VMFS_BLOCK_BYTES + next_random(seed) % span);

        data[3 * i] = (uint8_t)at;
        data[3 * i + 1] = (uint8_t)(at >> 8);
        data[3 * i + 2] = (uint8_t)(next_random(seed) % 3 ? good[at] + next_random(seed) % 5 - 2 : next_random(seed));
    }
    return 3ul * changes;
}

static int
run_file(const char *path)
{
    static uint8_t data[4096];
    FILE *file = fopen(path, "rb");
    size_t size;

    if (!file)
        return -1;
    size = fread(data, 1, sizeof(data), file);
    fclose(file);
    (void)run(data, size);
    return 0;
}

int
main(int argc, char **argv)
{
    unsigned long replayed = 0, refused = 0;
    uint64_t seed = 1;
    bool ok;

    make_good();
    ok = run(NULL, 0) == 0 && nodes_written == NODES && marks_written == 1;
    printf("1..3\n%s 1 - the good journal is replayed\n", ok ? "ok" : "not ok");
    for (int i = 1; i < argc; i++)
        ok &= run_file(argv[i]) == 0;
    printf("%s 2 - %d files\n", ok ? "ok" : "not ok", argc - 1);
    for (unsigned round = 0; round < 12000; round++) {
        uint8_t data[64];
        size_t size = random_input(&seed, data);

        if (run(data, size) == 0)
            replayed++;
        else
            refused++;
    }
    ok &= replayed > 1000 && refused > 1000;
    printf("# %lu changed journals replayed, %lu refused\n%s 3 - nothing but valid blocks is written\n", replayed, refused,
           ok ? "ok" : "not ok");
    return ok ? 0 : 1;
}
#endif
