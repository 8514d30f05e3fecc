/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The disk of a live restore against a model: seeded I/O and crashes, and threads. */
#include "tests/test.h"

#include "backup/overlay.h"
#include "base/scope.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>

#define BLOCK ((size_t)BACKUP_BLOCK_BYTES)
#define SECTOR ((size_t)512)
#define BLOCKS 12
#define SECTORS ((BLOCKS - 1) * BLOCK / SECTOR + 3) /* the last block is short */
#define BYTES (SECTORS * SECTOR)
#define WRITERS 3

/* Each sector is filled with one value. */
static struct {
    uint64_t random;
    struct backup_overlay_config config;
    struct backup_overlay *overlay;
    uint8_t backup[BYTES], now[BYTES];
    bool unflushed[SECTORS];
    int fetch_error;
} world;

static size_t
below(size_t limit)
{
    world.random = world.random * 6364136223846793005ULL + 1442695040888963407ULL;
    return (size_t)(world.random >> 33) % limit;
}

static int
fetch(void *arg, void *buffer, size_t size, uint64_t offset)
{
    (void)arg;
    memcpy(buffer, world.backup + offset, size);
    return world.fetch_error;
}

static void
begin(unsigned seed)
{
    memset(&world, 0, sizeof world);
    world.random = seed;
    for (size_t block = 0; block < BLOCKS; block++) {
        bool is_hole = below(3) == 0;
        for (size_t at = block * BLOCK; !is_hole && at < MIN_OF((block + 1) * BLOCK, BYTES);
             at += SECTOR)
            memset(world.backup + at, 1 + (int)below(255), SECTOR);
    }
    memcpy(world.now, world.backup, BYTES);
    world.config = (struct backup_overlay_config){ memfd_create("data", 0), memfd_create("map", 0),
                                                   100, BYTES, fetch };
    assert_int_equal(ftruncate(world.config.data, BYTES), 0);
    assert_int_equal(ftruncate(world.config.map, 100 + (off_t)backup_overlay_map_bytes(BYTES)), 0);
    assert_int_equal(backup_overlay_open(&world.config, &world.overlay), 0);
}

static void
fill_block(size_t block)
{
    size_t at = block * BLOCK, size = MIN_OF(BLOCK, BYTES - at);
    const uint8_t *data = backup_is_zero(world.backup + at, size) ? NULL : world.backup + at;
    if (backup_overlay_fill(world.overlay, data, size, at))
        abort();
}

/* The finished file alone is the disk. */
static void
end(void)
{
    static uint8_t got[BYTES];
    for (size_t block = 0; block < BLOCKS; block++)
        fill_block(block);
    assert_true(backup_overlay_is_complete(world.overlay));
    assert_int_equal(pread(world.config.data, got, BYTES, 0), BYTES);
    assert_memory_equal(got, world.now, BYTES);
    backup_overlay_close(world.overlay);
    close(world.config.data);
    close(world.config.map);
}

/* An unflushed write may be lost, with the bit of its block. */
static void
crash(void)
{
    backup_overlay_close(world.overlay);
    assert_int_equal(backup_overlay_open(&world.config, &world.overlay), 0);
    for (size_t i = 0; i < SECTORS; i++) {
        if (!world.unflushed[i])
            continue;
        bool is_present = backup_overlay_has(world.overlay, i * SECTOR);
        if (!is_present)
            memcpy(world.now + i * SECTOR, world.backup + i * SECTOR, SECTOR);
        world.unflushed[i] = false;
    }
}

static void
step(void)
{
    static uint8_t buffer[BYTES];
    size_t first = below(2) ? below(SECTORS) : below(BLOCKS) * BLOCK / SECTOR;
    size_t count = MIN_OF(below(2) ? 1 + below(200) : BLOCK / SECTOR, SECTORS - first);
    size_t at = first * SECTOR, size = count * SECTOR, what = below(10);
    if (what < 2) {
        assert_int_equal(backup_overlay_read(world.overlay, buffer, size, at), 0);
        assert_memory_equal(buffer, world.now + at, size);
    } else if (what < 6) {
        memset(world.now + at, what == 2 ? 0 : (int)below(256), size);
        memset(world.unflushed + first, true, count);
        assert_int_equal(backup_overlay_write(world.overlay, what == 2 ? NULL : world.now + at,
                                              size, at),
                         0);
    } else if (what == 6) {
        assert_int_equal(backup_overlay_flush(world.overlay), 0);
        memset(world.unflushed, false, SECTORS);
    } else if (what == 7) {
        fill_block(below(BLOCKS));
    } else {
        crash();
    }
}

static void
test_random_sequences(void **unused)
{
    (void)unused;
    for (unsigned seed = 1; seed <= 100; seed++) {
        begin(seed);
        for (unsigned i = 0; i < 40; i++)
            step();
        end();
    }
}

static void
test_without_the_backup(void **unused)
{
    uint8_t sector[SECTOR] = { 0 };
    (void)unused;
    begin(1);
    world.fetch_error = BOT_ECHECKSUM;
    assert_int_equal(backup_overlay_read(world.overlay, sector, SECTOR, 0), BOT_ECHECKSUM);
    assert_int_equal(backup_overlay_write(world.overlay, sector, SECTOR, 0), BOT_ECHECKSUM);
    assert_false(backup_overlay_has(world.overlay, 0));
    memset(world.now, 7, BLOCK);
    assert_int_equal(backup_overlay_write(world.overlay, world.now, BLOCK, 0), 0);
    assert_int_equal(backup_overlay_read(world.overlay, sector, SECTOR, SECTOR), 0);
    assert_int_equal(sector[0], 7);
    assert_int_equal(backup_overlay_read(world.overlay, sector, SECTOR, BYTES - 1), -EINVAL);
    assert_int_equal(backup_overlay_write(world.overlay, NULL, 2, UINT64_MAX), -EINVAL);
    end();
}

/* A disk that has grown has a short block in its middle. */
static void
test_short_block(void **unused)
{
    (void)unused;
    begin(2);
    memset(world.now, 9, BLOCK);
    assert_int_equal(backup_overlay_write(world.overlay, world.now, BLOCK, 0), 0);
    crash();
    memset(world.now + SECTOR, 0, BLOCK - SECTOR);
    assert_int_equal(backup_overlay_fill(world.overlay, world.now, SECTOR, 0), 0);
    end();
}

static void *
run_writer(void *arg)
{
    size_t number = *(const size_t *)arg;
    for (size_t block = number; block < BLOCKS - 1; block += WRITERS) {
        size_t at = block * BLOCK + block % 2 * SECTOR, size = block % 2 ? SECTOR : BLOCK;
        memset(world.now + at, 0xaa, size);
        if (backup_overlay_write(world.overlay, world.now + at, size, at) ||
            backup_overlay_flush(world.overlay))
            abort();
    }
    return NULL;
}

static void
test_writes_beat_the_background(void **unused)
{
    static size_t numbers[WRITERS] = { 0, 1, 2 };
    pthread_t threads[WRITERS];
    (void)unused;
    for (unsigned seed = 1; seed <= 20; seed++) {
        begin(seed);
        for (size_t i = 0; i < WRITERS; i++)
            assert_int_equal(pthread_create(&threads[i], NULL, run_writer, &numbers[i]), 0);
        for (size_t block = 0; block < BLOCKS; block++)
            fill_block(block);
        for (size_t i = 0; i < WRITERS; i++)
            pthread_join(threads[i], NULL);
        crash();
        end();
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_random_sequences),
        cmocka_unit_test(test_without_the_backup),
        cmocka_unit_test(test_short_block),
        cmocka_unit_test(test_writes_beat_the_background),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
