/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The reader of VMware's VMFS, on datastores of esx_writer.c.  ESX_SEEDS=N tries more of them. */
#include "base/scope.h"
#include "import/esx/directory.h"
#include "import/esx/file.h"
#include "import/esx/partition.h"
#include "tests/import/esx_writer.h"
#include "tests/test.h"

#include <endian.h>
#include <stdio.h>
#include <string.h>

#define FILES 12
#define WINDOW UINT64_C(9000)
#define OK(call) assert_string_equal((call) ? why.text : "", "")

static struct why why;
static uint64_t random_state;
static struct writer_options options;
static struct writer *writer;
static struct esx_extents extents;
static struct esx_fs fs;

static uint64_t
below(uint64_t limit)
{
    random_state = random_state * 6364136223846793005U + 1442695040888963407U;
    return (random_state >> 16 ^ random_state >> 40) % limit;
}

static void
begin(struct writer_options wanted)
{
    options = wanted;
    for (size_t i = 0; i < options.extents; i++)
        options.fds[i] = writer_scratch(0);
    writer = writer_new(&options);
}

static void
end(void)
{
    esx_fs_close(&fs);
    writer_free(writer);
    for (size_t i = 0; i < options.extents; i++)
        close(options.fds[i]);
}

/* 'order' has a digit for each extent; those that the datastore does not have are skipped. */
static int
open_extents(const char *order)
{
    esx_fs_close(&fs);
    extents.count = 0;
    for (; *order; order++)
        if ((size_t)(*order - '0') < options.extents)
            assert_true(esx_partition_scan(options.fds[*order - '0'], "image", &extents));
    return esx_fs_open(&fs, extents.list, extents.count, &why);
}

static int
open_file(const char *name, struct esx_file *file)
{
    struct esx_directory root;
    struct esx_descriptor descriptor;
    int error = esx_directory_read(&fs, &esx_root, &root, &why);
    if (error)
        return error;
    const struct esx_entry *entry = esx_directory_find(&root, name);
    assert_non_null(entry);
    error = esx_entry_descriptor(&fs, entry, &descriptor, &why);
    esx_directory_free(&root);
    return error ? error : esx_file_open(&fs, &descriptor, file, &why);
}

static void
assert_refused(int error, const char *words)
{
    if (!error || !strstr(why.text, words))
        fail_msg("VMFS-%u: \"%s\" instead of \"%s\"", options.version, error ? why.text : "",
                 words);
}

/* Mostly near a place where the addressing changes. */
static uint64_t
random_offset(uint64_t limit)
{
    static const uint64_t edges[] = {
        0,
        1024,
        3584,
        8192,
        65536,
        262144,
        MIB,
        256 * MIB,
        320 * MIB,
        512 * MIB,
        GIB,
        4 * GIB,
        8 * GIB,
        256 * GIB,
        1024 * GIB,
        2560 * GIB,
        62 * (1024 * GIB),
    };
    uint64_t edge = edges[below(ARRAY_SIZE(edges))];
    return (below(3) ? edge + below(3) - (edge > 0) : below(edge + 1)) % limit;
}

static int
random_file(uint64_t length)
{
    uint8_t data[WINDOW];
    int fd = writer_scratch(length);
    for (uint64_t n = below(8); length && n > 0; n--) {
        uint64_t offset = n == 3 ? length - 1 : random_offset(length);
        size_t size = MIN_OF(1 + below(WINDOW), length - offset);
        for (size_t i = 0; i < size; i++)
            data[i] = (uint8_t)below(256);
        assert_int_equal(pwrite(fd, data, size, (off_t)offset), size);
    }
    return fd;
}

static void
compare_around(const struct esx_file *file, int fd, uint64_t offset)
{
    uint8_t got[2 * WINDOW], expected[2 * WINDOW];
    offset -= MIN_OF(offset, below(WINDOW));
    ssize_t size = pread(fd, expected, sizeof expected, (off_t)offset);
    OK(esx_file_read(file, offset, got, (size_t)size, &why));
    assert_true(!memcmp(got, expected, (size_t)size));
}

static void
compare(const char *name, int fd)
{
    struct esx_file file = { 0 };
    OK(open_file(name, &file));
    assert_int_equal(file.length, lseek(fd, 0, SEEK_END));
    /* No data is taken for a hole ... */
    for (off_t at = 0; (at = lseek(fd, at, SEEK_DATA)) >= 0; at += 4096) {
        assert_int_equal(esx_file_next_data(&file, (uint64_t)at), at);
        compare_around(&file, fd, (uint64_t)at);
    }
    /* ... and no block without data is read. */
    for (uint64_t at = 0; (at = esx_file_next_data(&file, at)) < file.length;) {
        uint64_t hole = esx_file_next_hole(&file, at);
        assert_in_range(hole, at + 1, file.length);
        for (; file.length > fs.layout.resident_bytes && at < hole; at += fs.block_size) {
            assert_in_range(lseek(fd, (off_t)at, SEEK_DATA), at, at + fs.block_size - 1);
            compare_around(&file, fd, at);
        }
        compare_around(&file, fd, hole);
        assert_true(hole == file.length || esx_file_next_data(&file, hole) > hole);
        at = hole;
    }
    esx_file_close(&file);
}

static void
round_trip(struct writer_options wanted)
{
    int fds[FILES];
    begin(wanted);
    for (size_t i = 0; i < FILES; i++) {
        enum writer_style style = i == 0 ? WRITER_LARGE : i == 1 ? WRITER_LAZY : WRITER_THIN;
        fds[i] = random_file(i == 0 ? below(1200 * MIB)
                                    : random_offset(i == 1 ? 400 * MIB : UINT64_MAX));
        writer_file(writer, NULL, (char[]){ (char)('a' + i), 0 }, fds[i], style);
    }
    writer_finish(writer);
    OK(open_extents(below(2) ? "0123" : "2130"));
    for (size_t i = 0; i < FILES; i++) {
        compare((char[]){ (char)('a' + i), 0 }, fds[i]);
        close(fds[i]);
    }
    end();
}

static void
test_random_datastores(void **state)
{
    (void)state;
    const char *seeds = getenv("ESX_SEEDS");
    for (uint64_t seed = 0; seed < (seeds ? strtoul(seeds, NULL, 10) : 40); seed++) {
        struct writer_options wanted = { .version = seed % 2 ? 5 : 6, .seed = seed };
        print_message("# seed %llu\n", (unsigned long long)seed);
        random_state = seed;
        wanted.extents = 1 + below(WRITER_EXTENTS_MAX);
        wanted.extent_bytes = (8 + below(40)) * GIB;
        wanted.is_grown = below(2);
        wanted.block_size = seed % 4 == 1 ? MIB << below(4) : MIB;
        round_trip(wanted);
    }
}

static void
test_extent_of_40_tib(void **state)
{
    (void)state;
    for (unsigned version = 5; version <= 6; version++)
        round_trip((struct writer_options){ version, .extents = 1, .extent_bytes = 40960 * GIB });
}

static void
test_large_directory(void **state)
{
    (void)state;
    enum { COUNT = 1500 };
    CLEANUP_CLOSE int empty = writer_scratch(0);
    struct esx_directory root;
    uint64_t addresses[COUNT];
    char name[128];
    for (unsigned version = 5; version <= 6; version++) {
        begin((struct writer_options){ version, .extents = 1, .extent_bytes = GIB });
        for (unsigned i = COUNT; i-- > 0;) {
            snprintf(name, sizeof name, "%0127u", i);
            addresses[i] = writer_file(writer, NULL, name, empty, WRITER_THIN)->address;
        }
        writer_finish(writer);
        OK(open_extents("0"));
        OK(esx_directory_read(&fs, &esx_root, &root, &why));
        assert_int_equal(root.count, COUNT);
        for (size_t i = 0; i < COUNT; i++) {
            assert_int_equal(strtoul(root.entries[i].name, NULL, 10), i);
            assert_int_equal(root.entries[i].address, addresses[i]);
        }
        esx_directory_free(&root);
        end();
    }
}

static void
test_wrong_extents(void **state)
{
    (void)state;
    for (unsigned n = 0; n < 4; n++) {
        begin((struct writer_options){ 5 + n % 2, .extents = 3, .extent_bytes = GIB,
                                       .is_grown = n / 2 });
        writer_finish(writer);
        assert_refused(open_extents("12"), "extent 1 of 3 of volume test is missing");
        assert_refused(open_extents("0"), "naa.6002:1");
        assert_refused(open_extents("20"), "naa.6002:1");
        assert_refused(open_extents("01"), "naa.6003:1");
        assert_refused(open_extents("011"), "name each extent once");
        OK(open_extents("210"));
        assert_int_equal(ftruncate(options.fds[1], GIB), 0);
        assert_refused(open_extents("012"), "is truncated");
        end();
    }
}

/* Addresses that ESXi has written, as OpenVmfs's format notes list them. */
static void
test_known_addresses(void **state)
{
    (void)state;
    struct esx_address address = esx_address_decode(0x0610000000c08081, true);
    assert_true(address.kind == ESX_FILE_BLOCK && address.to_be_zeroed);
    assert_int_equal(address.block, 385 * 512 + 194);
    address = esx_address_decode(0x420007, true);
    assert_true(address.kind == ESX_LARGE_BLOCK && !address.to_be_zeroed);
    assert_int_equal(address.block, 132 * 512);
    address = esx_address_decode(0x0300000000000042, true);
    assert_true(address.kind == ESX_SUB_BLOCK && address.cluster == 1 && address.item == 3);
    address = esx_address_decode(0x00800b04, true);
    assert_true(address.kind == ESX_DESCRIPTOR && address.cluster == 44 && address.item == 2);
}

enum place { LVM, SUPER, ROOT, LOCK, METADATA, ADDRESSES, POINTERS };

static const struct damage {
    unsigned version; /* 0: both */
    enum place place;
    uint64_t offset, flip; /* 0: clears eight bytes */
    const char *words;
} damages[] = {
    { 0, LVM, 0x04, 8, "is not supported" },
    { 0, LVM, 0x66, 2, "unsupported LVM header" },
    { 0, LVM, 0x6a, 64, "LVM table" },
    { 6, LVM, 0x1010, 3, "resignaturing" },
    { 0, SUPER, 0x00, 1, "VMFS-L" },
    { 0, SUPER, 0x04, 32, "on-disk version" },
    { 0, SUPER, 0xa1, 0, "block sizes" },
    { 0, SUPER, 0xb1, 1, "another volume" },
    { 6, SUPER, 0x144, 0x120000, "block sizes" },
    { 5, ROOT, 0, 0, "no entry for itself" },
    { 6, ROOT, 0, 1, "header is invalid" },
    { 6, ROOT, 0x10040, 1, "2 entries instead of 11" },
    { 6, ROOT, 0x11002, 2, "wrong type" },
    { 6, ROOT, 0x11004, 1, "too many entries" },
    { 6, ROOT, 0x11008, 0x100, "10 entries instead of 11" },
    { 0, LOCK, 0x04, 0x2000, "descriptor is damaged" },
    { 0, METADATA, 0x00, 0x40, "descriptor is damaged" },
    { 0, METADATA, 0x04, 2, "another file" },
    { 0, METADATA, 0x14, 4096 * GIB, "does not fit" },
    { 0, METADATA, 0x1c, 3 * MIB, "damaged" },
    { 0, METADATA, 0x44, 8, "addressing mode 11" },
    { 0, METADATA, 0x44, 3 ^ 0x10d1, "too long" },
    { 0, METADATA, 0x4c, 1, "copy-on-write" },
    { 0, ADDRESSES, 0, 0, "it has 0 blocks" },
    { 0, ADDRESSES, 0, 0x20, "block address" },
    { 0, ADDRESSES, 0, 0x100000, "has no item" },
    { 0, POINTERS, 0, 0, "it has 0 blocks" },
    { 0, POINTERS, 0, 3, "block address" },
    { 0, POINTERS, 0, 0x10, "block address" },
    { 0, POINTERS, 0, 0x40000000, "block address" },
    { 5, POINTERS, 0, 0x20, "1 blocks to be zeroed" },
    { 6, POINTERS, 0, 0x80, "1 blocks to be zeroed" },
    { 6, POINTERS, 0, 0x20, "block address" },
    { 6, POINTERS, 0, 0x100, "block address" },
};

static void
try_damage(unsigned version, const struct damage *damage)
{
    CLEANUP_CLOSE int fd = writer_scratch(GIB);
    struct esx_file file = { 0 };
    uint64_t value;
    assert_int_equal(write(fd, "data", 4), 4);
    begin((struct writer_options){ version, .extents = 1, .extent_bytes = GIB });
    const struct writer_node *node = writer_file(writer, NULL, "disk", fd, WRITER_THIN);
    const struct writer_node *root = writer_finish(writer);
    const uint64_t places[] = {
        MIB - WRITER_DATA_OFFSET, 2 * MIB,         root->data,         node->lock,
        node->metadata,           node->addresses, node->pointer_block
    };
    off_t at = (off_t)(WRITER_DATA_OFFSET + places[damage->place] + damage->offset);
    assert_int_equal(pread(options.fds[0], &value, sizeof value, at), sizeof value);
    value = damage->flip ? value ^ htole64(damage->flip) : 0;
    assert_int_equal(pwrite(options.fds[0], &value, sizeof value, at), sizeof value);
    int error = open_extents("0");
    assert_refused(error ? error : open_file("disk", &file), damage->words);
    esx_file_close(&file);
    end();
}

static void
test_damage_is_refused(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(damages); i++)
        for (unsigned version = 5; version <= 6; version++)
            if (!damages[i].version || damages[i].version == version)
                try_damage(version, &damages[i]);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_known_addresses),  cmocka_unit_test(test_random_datastores),
        cmocka_unit_test(test_extent_of_40_tib), cmocka_unit_test(test_large_directory),
        cmocka_unit_test(test_wrong_extents),    cmocka_unit_test(test_damage_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
