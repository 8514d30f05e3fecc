/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Several write, read and punch one file at once, each its own sectors, which lie between those of the others, while snapshots come and
 * go.  Nobody loses anything, and a snapshot stays as it was taken.
 *
 * VMFS_TEST_ROUNDS: how many files, each for a few I/Os, as it is the first ones that get into each other's way; 8 without it.
 */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "tests/vmfs/mount_fixture.h"
#include "vmfs/inode/inode.h"

#include <assert.h>
#include <fcntl.h>
#include <linux/falloc.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>
#include <string.h>

#define SECTOR     512u
#define FILE_BYTES (128u << 10)
#define SECTORS    (FILE_BYTES / SECTOR)
#define THREADS    4u
#define IOS        200
#define PIECE_MAX  12u              /* sectors in a row that one has */

struct piece {
    unsigned from, count, owner;
};

static struct world {
    struct vmfs_inode *file;
    struct piece pieces[SECTORS];
    unsigned piece_count;
    uint8_t model[FILE_BYTES];      /* each part of it is its owner's */
    _Atomic long left;              /* I/Os to do */
    _Atomic unsigned tried, waited; /* I/Os that needed no waiting, and that did */
} w;

static void
on_done(struct vmfs_io *io, ssize_t result)
{
    assert(result == (ssize_t)io->size);
    sem_post(io->arg);
}

/* As requests of the kernel are served. */
static void
transfer(bool write, uint64_t offset, void *data, size_t size)
{
    sem_t sem;
    struct vmfs_io io = { .write = write, .inode = w.file, .offset = offset, .size = size, .data = data, .done = on_done, .arg = &sem };
    sem_init(&sem, 0, 0);
    bool tried = vmfs_io_try(&io);
    (*(tried ? &w.tried : &w.waited))++;
    if (!tried)
        vmfs_io_submit(&io);
    while (sem_wait(&sem))
        ;
    sem_destroy(&sem);
}

static void *
use(void *arg)
{
    unsigned self = (unsigned)(uintptr_t)arg;
    uint64_t seed = clock_now_ns();
    uint8_t *data = aligned_alloc(4096, ROUND_UP(PIECE_MAX * SECTOR, 4096u));
    while (w.left > 0) {
        const struct piece *piece = &w.pieces[ram_random(&seed) % w.piece_count];
        unsigned first = (unsigned)(ram_random(&seed) % piece->count), count = 1 + (unsigned)(ram_random(&seed) % (piece->count - first));
        uint64_t offset = (uint64_t)(piece->from + first) * SECTOR;
        size_t size = count * SECTOR;
        unsigned what = ram_random(&seed) % 16;
        if (piece->owner != self)
            continue;
        w.left--;
        if (what == 0) {
            int err = vmfs_fallocate(w.file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, size);
            assert(!err);
            memset(w.model + offset, 0, size);
        } else if (what < 11) {
            memset(data, (int)ram_random(&seed), size);
            memcpy(w.model + offset, data, size);
            transfer(true, offset, data, size);
        } else {
            transfer(false, offset, data, size);
            assert(memcmp(data, w.model + offset, size) == 0);
        }
    }
    free(data);
    return NULL;
}

static void
deal_out(uint64_t seed)
{
    w.piece_count = 0;
    for (unsigned at = 0; at < SECTORS; w.piece_count++) {
        unsigned count = MIN_OF(1 + (unsigned)(ram_random(&seed) % PIECE_MAX), SECTORS - at);
        w.pieces[w.piece_count] = (struct piece){ at, count, (unsigned)(ram_random(&seed) % THREADS) };
        at += count;
    }
}

/* A snapshot stays as it was taken. */
static void
look_at_snapshot(void)
{
    static uint8_t before[FILE_BYTES], after[FILE_BYTES];
    uint32_t epoch;
    assert_int_equal(vmfs_snapshot_take(w.file, "now", &epoch), 0);
    assert_int_equal(vmfs_snapshot_read(w.file, epoch, 0, before, FILE_BYTES), FILE_BYTES);
    clock_sleep_ms(5);
    assert_int_equal(vmfs_snapshot_read(w.file, epoch, 0, after, FILE_BYTES), FILE_BYTES);
    assert_memory_equal(before, after, FILE_BYTES);
    assert_int_equal(vmfs_snapshot_delete(w.file, "now"), 0);
}

static void
play(struct mount_host *host, unsigned round)
{
    static uint8_t data[FILE_BYTES];
    pthread_t threads[THREADS];
    w.file = mount_make(host->root, "disk", S_IFREG | 0600);
    assert_int_equal(vmfs_truncate(w.file, FILE_BYTES), 0);
    memset(w.model, 0, sizeof w.model);
    deal_out(round);
    w.left = IOS;
    for (uintptr_t i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, use, (void *)i), 0);
    while (w.left > 0 && round % 2)
        look_at_snapshot();
    for (unsigned i = 0; i < THREADS; i++)
        pthread_join(threads[i], NULL);
    assert_int_equal(vmfs_read(w.file, 0, data, FILE_BYTES), FILE_BYTES);
    assert_memory_equal(data, w.model, FILE_BYTES);
    vmfs_inode_put(w.file);
    assert_int_equal(vmfs_unlink(host->root, "disk"), 0);
}

static void
test_everybody_keeps_his_own(void **state)
{
    const char *rounds = getenv("VMFS_TEST_ROUNDS");
    struct mount_host host;
    (void)state;
    struct ram_lun *ram = mount_lun(512ull << 20, true);
    mount_up(&host, ram, 0);
    ram->delay_us = 1;              /* so that there is always something under way */
    for (unsigned round = 0; round < (rounds ? strtoul(rounds, NULL, 10) : 8); round++)
        play(&host, round);
    ram->delay_us = 0;
    assert_true(w.tried > 0 && w.waited > 0);
    mount_down(&host);
    mount_lun_check_and_free(ram);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_everybody_keeps_his_own),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
