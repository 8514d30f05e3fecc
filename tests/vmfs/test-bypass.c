/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * When a file may be written past the mount.  The kernel's part (lun/block/bypass.h) is played here: one disk, whose writer goes straight to the
 * LUN while it is on, and through the mount else.
 */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "tests/vmfs/mount_fixture.h"
#include "vmfs/inode/bypass.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/falloc.h>
#include <pthread.h>
#include <string.h>

#define SIZE    (512ull << 20)
#define CLUSTER 65536u
#define BLOCKS  64u                 /* of the file, one cluster each */
#define WAIT_MS 30000u

static struct {
    pthread_mutex_t mutex;          /* held by a write under way, too */
    char id[BYPASS_ID_SIZE];        /* "": there is none */
    bool on;
    struct bypass_piece pieces[BLOCKS];
    unsigned count;
    void (*_Atomic before)(void *arg);  /* called between the reading of the map and the question */
    void *before_arg;
    struct vmfs_inode *_Atomic durable;     /* all of its metadata must be when it is switched on */
    _Atomic unsigned switched_on;
    _Atomic int error;              /* of who asks whether it is on; 0: none */
} kernel = { .mutex = PTHREAD_MUTEX_INITIALIZER };

int
bypass_is_on(const char *id)
{
    SCOPED_LOCK(&kernel.mutex);
    return kernel.error ? kernel.error : strcmp(id, kernel.id) ? -ENXIO : kernel.on;
}

static bool
is_on(void)
{
    SCOPED_LOCK(&kernel.mutex);
    return kernel.on;
}

/* Its user has ended. */
static void
take_away(void)
{
    SCOPED_LOCK(&kernel.mutex);
    kernel.id[0] = '\0';
}

int
bypass_on(const char *id, dev_t lun, const struct bypass_piece *pieces, unsigned count, bool (*may)(void *arg), void *arg)
{
    assert_int_equal(lun, 7);
    assert_true(count <= BLOCKS);
    void (*before)(void *) = kernel.before;
    kernel.before = NULL;
    struct vmfs_inode *durable = kernel.durable;
    if (durable)
        assert_true(vmfs_is_durable(durable->vol, durable->lsn));
    if (before)
        before(kernel.before_arg);
    SCOPED_LOCK(&kernel.mutex);
    if (strcmp(id, kernel.id))
        return -ENXIO;
    if (!may(arg))
        return -EAGAIN;
    memcpy(kernel.pieces, pieces, count * sizeof *pieces);
    kernel.count = count;
    kernel.on = true;
    kernel.switched_on++;
    return 0;
}

void
bypass_off(const char *id)
{
    SCOPED_LOCK(&kernel.mutex);
    kernel.on = kernel.on && strcmp(id, kernel.id);
}

int
bypass_off_all(dev_t lun)
{
    (void)lun;
    SCOPED_LOCK(&kernel.mutex);
    kernel.on = false;
    return 0;
}

int
bypass_list(const char *prefix, int (*each)(void *arg, const char *id), void *arg)
{
    return kernel.id[0] && strncmp(kernel.id, prefix, strlen(prefix)) == 0 ? each(arg, kernel.id) : 0;
}

struct world {
    struct ram_lun *ram;
    struct mount_host host;
    struct vmfs_inode *disk;
};

static void
make_whole(struct vmfs_inode *disk)
{
    CLEANUP_FREE uint8_t *data = aligned_alloc(4096, CLUSTER);
    for (unsigned i = 0; i < BLOCKS; i++) {
        memset(data, (int)i, CLUSTER);
        assert_int_equal(vmfs_write(disk, i * (uint64_t)CLUSTER, data, CLUSTER), CLUSTER);
    }
}

static void
up(struct world *w)
{
    memset(&kernel.id, 0, sizeof kernel - offsetof(__typeof__(kernel), id));
    w->ram = mount_lun(SIZE, false);
    w->ram->lun.device = 7;
    mount_up(&w->host, w->ram, 0);
    w->disk = mount_make(w->host.root, "disk", S_IFREG | 0600);
    assert_int_equal(vmfs_open(w->disk, true), 0);
}

static void
down(struct world *w)
{
    vmfs_close(w->disk);
    vmfs_inode_put(w->disk);
    mount_down(&w->host);
    assert_false(is_on());
    mount_lun_free(w->ram);
}

static void
wait_on(bool on)
{
    uint64_t until_ms = clock_now_ms() + WAIT_MS;
    while (bypass_is_on(kernel.id) != on && clock_now_ms() < until_ms)
        clock_sleep_ms(5);
    assert_int_equal(bypass_is_on(kernel.id), on);
}

/* --- what can have one ------------------------------------------------------------------------------------------------------------ */

static void
is_refused(void **state)
{
    struct world w;
    char id[BYPASS_ID_SIZE];
    uint32_t epoch;
    (void)state;
    up(&w);
    assert_int_equal(vmfs_bypass_expect(w.disk, id), -EINVAL);              /* empty */
    assert_int_equal(vmfs_fallocate(w.disk, 0, 0, 4 * CLUSTER), 0);
    assert_int_equal(vmfs_bypass_expect(w.disk, id), -ENODATA);             /* what was there before would be seen */
    make_whole(w.disk);
    assert_int_equal(vmfs_bypass_expect(w.disk, id), 0);
    assert_int_equal(vmfs_snapshot_take(w.disk, "s", &epoch), 0);
    assert_int_equal(vmfs_bypass_expect(w.disk, id), -EBUSY);
    down(&w);
}

static void
note_is_on(void *ret_on)
{
    *(bool *)ret_on = is_on();
}

/* The rest of the sector is read and written back, which would undo a write past us. */
static void
is_off_for_part_of_a_sector(void **state)
{
    struct world w;
    bool was_on = true;
    (void)state;
    up(&w);
    make_whole(w.disk);
    assert_int_equal(vmfs_bypass_expect(w.disk, kernel.id), 0);
    wait_on(true);

    w.ram->direct = true;
    ram_lun_call_in(w.ram, 1, note_is_on, &was_on);
    assert_int_equal(vmfs_write(w.disk, 7, "x", 1), 1);
    assert_false(was_on);

    wait_on(true);
    down(&w);
}

static void
volatile_cache(void **state)
{
    struct mount_host host;
    (void)state;
    struct ram_lun *ram = mount_lun(SIZE, true);
    ram->lun.device = 7;
    mount_up(&host, ram, 0);
    assert_non_null(vmfs_bypass_why(host.vol));
    assert_null(host.vol->bypasses);
    mount_down(&host);
    mount_lun_free(ram);
}

/* --- when it is off ---------------------------------------------------------------------------------------------------------------- */

static void
goes_off(void **state)
{
    struct world w;
    struct mount_host other;
    uint32_t epoch;
    uint8_t data[4096] __attribute__((aligned(4096)));
    (void)state;
    up(&w);
    make_whole(w.disk);
    assert_int_equal(vmfs_bypass_expect(w.disk, kernel.id), 0);
    wait_on(true);

    assert_int_equal(vmfs_snapshot_take(w.disk, "s", &epoch), 0);
    assert_false(is_on());
    assert_int_equal(vmfs_snapshot_delete(w.disk, "s"), 0);
    wait_on(true);

    assert_int_equal(vmfs_fallocate(w.disk, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, CLUSTER, CLUSTER), 0);
    assert_false(is_on());
    clock_sleep_ms(1500);
    assert_false(is_on());
    make_whole(w.disk);
    wait_on(true);

    struct vmfs_setattr attr = { .set = VMFS_SET_SIZE, .size = 2 * CLUSTER };
    assert_int_equal(vmfs_setattr(w.disk, &attr), 0);
    assert_false(is_on());
    wait_on(true);

    /* Another host reads it: first it must be ours no more. */
    mount_up(&other, w.ram, 1);
    wait_on(true);                  /* both share this kernel, so that mount has switched it off */
    struct vmfs_inode *same = mount_walk(&other, "disk");
    assert_int_equal(vmfs_read(same, 0, data, sizeof data), sizeof data);
    assert_false(is_on());
    vmfs_inode_put(same);
    mount_down(&other);
    down(&w);
}

/* A write that the kernel has given up with a path may land still: the file does not leave this host so soon. */
static void
path_was_away(void **state)
{
    struct world w;
    uint32_t epoch;
    (void)state;
    up(&w);
    make_whole(w.disk);
    assert_int_equal(vmfs_bypass_expect(w.disk, kernel.id), 0);
    wait_on(true);
    assert_int_equal(vmfs_snapshot_take(w.disk, "s", &epoch), 0);
    assert_int_equal(vmfs_snapshot_delete(w.disk, "s"), 0);
    assert_int_equal(fake_lockspace_landings(w.host.vol->ls), 0);
    wait_on(true);
    fake_lockspace_path_was_away(w.host.vol->ls);
    assert_int_equal(vmfs_snapshot_take(w.disk, "s", &epoch), 0);
    assert_int_equal(fake_lockspace_landings(w.host.vol->ls), 1);
    assert_int_equal(vmfs_snapshot_delete(w.disk, "s"), 0);

    wait_on(true);
    fake_lockspace_path_was_away(w.host.vol->ls);
    assert_int_equal(bypass_off_all(7), 0);             /* the key is registered there */
    wait_on(true);
    assert_int_equal(fake_lockspace_landings(w.host.vol->ls), 2);
    down(&w);
}

/* That it cannot be seen does not mean that it is gone. */
static void
out_of_sight(void **state)
{
    struct world w;
    uint32_t epoch;
    (void)state;
    up(&w);
    make_whole(w.disk);
    assert_int_equal(vmfs_bypass_expect(w.disk, kernel.id), 0);
    wait_on(true);
    kernel.error = -EMFILE;
    clock_sleep_ms(1500);
    kernel.error = 0;
    assert_true(is_on());
    assert_int_equal(vmfs_snapshot_take(w.disk, "s", &epoch), 0);
    assert_false(is_on());
    down(&w);
}

/* The program's flushes go to the LUN alone from then on: they must be good for what it wrote before, too. */
static void
flush_past_the_mount(void **state)
{
    struct world w;
    uint8_t data[4096] __attribute__((aligned(4096)));
    (void)state;
    up(&w);
    make_whole(w.disk);
    kernel.durable = w.disk;
    assert_int_equal(vmfs_bypass_expect(w.disk, kernel.id), 0);
    wait_on(true);
    kernel.durable = NULL;
    vmfs_close(w.disk);
    vmfs_inode_put(w.disk);
    take_away();
    mount_crash(&w.host);

    mount_up(&w.host, w.ram, 0);
    w.disk = mount_walk(&w.host, "disk");
    for (unsigned i = 0; i < BLOCKS; i++) {
        assert_int_equal(vmfs_read(w.disk, i * (uint64_t)CLUSTER, data, sizeof data), sizeof data);
        assert_int_equal(data[0], i);
    }
    vmfs_inode_put(w.disk);
    mount_down(&w.host);
    mount_lun_free(w.ram);
}

/* Its host has joined again, as others see, and reaches the LUN in another way than the kernel does, where nothing is switched off by that. */
static void
joins_in_another_way(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    make_whole(w.disk);
    assert_int_equal(vmfs_bypass_expect(w.disk, kernel.id), 0);
    wait_on(true);
    vmfs_close(w.disk);
    vmfs_inode_put(w.disk);
    char id[BYPASS_ID_SIZE];
    memcpy(id, kernel.id, sizeof id);
    take_away();                        /* out of sight of the daemon that dies */
    mount_crash(&w.host);
    memcpy(kernel.id, id, sizeof id);
    kernel.on = true;

    w.ram->lun.device = 0;
    mount_up(&w.host, w.ram, 0);
    assert_false(is_on());
    mount_down(&w.host);
    mount_lun_free(w.ram);
}

/* A snapshot comes between the reading of the map and the switch. */
static void
take_late(void *arg)
{
    uint32_t epoch;
    assert_int_equal(vmfs_snapshot_take(arg, "late", &epoch), 0);
}

static void
comes_too_late(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    make_whole(w.disk);
    kernel.before_arg = w.disk;
    kernel.before = take_late;
    assert_int_equal(vmfs_bypass_expect(w.disk, kernel.id), 0);
    uint64_t until_ms = clock_now_ms() + WAIT_MS;
    while (kernel.before && clock_now_ms() < until_ms)
        clock_sleep_ms(5);
    clock_sleep_ms(1500);
    assert_null(kernel.before);
    assert_int_equal(kernel.switched_on, 0);
    down(&w);
}

/* --- under load -------------------------------------------------------------------------------------------------------------------- */

struct writer {
    struct world *world;
    _Atomic bool quit;
    uint8_t last[BLOCKS];
    unsigned straight;
};

/* Writes 'byte' to a block the way that is on: false, it is off. */
static bool
write_straight(struct writer *writer, unsigned block, const uint8_t *data)
{
    uint64_t at = block * (uint64_t)CLUSTER;
    SCOPED_LOCK(&kernel.mutex);
    if (!kernel.on)
        return false;
    for (unsigned i = 0; i < kernel.count; at -= kernel.pieces[i++].bytes) {
        if (at >= kernel.pieces[i].bytes)
            continue;
        memcpy(writer->world->ram->image + kernel.pieces[i].offset + at, data, 4096);
        writer->straight++;
        return true;
    }
    fail();
    return false;
}

static void *
write_on(void *arg)
{
    struct writer *writer = arg;
    uint64_t seed = 5;
    uint8_t data[4096] __attribute__((aligned(4096)));
    while (!writer->quit) {
        unsigned block = (unsigned)(ram_random(&seed) % BLOCKS);
        memset(data, ++writer->last[block], sizeof data);
        if (!write_straight(writer, block, data))
            assert_int_equal(vmfs_write(writer->world->disk, block * (uint64_t)CLUSTER, data, sizeof data), sizeof data);
    }
    return NULL;
}

static void
read_firsts(struct vmfs_inode *disk, uint32_t epoch, uint8_t bytes[BLOCKS])
{
    uint8_t data[4096] __attribute__((aligned(4096)));
    for (unsigned i = 0; i < BLOCKS; i++) {
        assert_int_equal(vmfs_snapshot_read(disk, epoch, i * (uint64_t)CLUSTER, data, sizeof data), sizeof data);
        bytes[i] = data[0];
    }
}

static void
under_load(void **state)
{
    struct world w;
    struct writer writer = { .world = &w };
    uint8_t before[BLOCKS], after[BLOCKS];
    pthread_t thread;
    (void)state;
    up(&w);
    make_whole(w.disk);
    read_firsts(w.disk, 0, writer.last);
    assert_int_equal(vmfs_bypass_expect(w.disk, kernel.id), 0);
    wait_on(true);
    assert_int_equal(pthread_create(&thread, NULL, write_on, &writer), 0);
    for (unsigned round = 0; round < 5; round++) {
        uint32_t epoch;
        wait_on(true);
        clock_sleep_ms(20);
        assert_int_equal(vmfs_snapshot_take(w.disk, "s", &epoch), 0);
        read_firsts(w.disk, epoch, before);
        clock_sleep_ms(20);
        read_firsts(w.disk, epoch, after);
        assert_memory_equal(before, after, BLOCKS);
        assert_int_equal(vmfs_snapshot_delete(w.disk, "s"), 0);
    }
    writer.quit = true;
    pthread_join(thread, NULL);
    assert_true(writer.straight > 0);
    read_firsts(w.disk, 0, after);
    assert_memory_equal(writer.last, after, BLOCKS);
    down(&w);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(is_refused),
        cmocka_unit_test(volatile_cache),
        cmocka_unit_test(goes_off),
        cmocka_unit_test(is_off_for_part_of_a_sector),
        cmocka_unit_test(path_was_away),
        cmocka_unit_test(out_of_sight),
        cmocka_unit_test(flush_past_the_mount),
        cmocka_unit_test(joins_in_another_way),
        cmocka_unit_test(comes_too_late),
        cmocka_unit_test(under_load),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
