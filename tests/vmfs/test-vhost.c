/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Disks of guests past the kernel: what a guest asks for, nonsense that it writes, and what happens to requests that are not done. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "tests/vmfs/mount_fixture.h"
#include "tests/vmfs/vhost_guest.h"
#include "vmfs/vhost/vhost.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/falloc.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define SIZE      (256ull << 20)
#define DISK_SIZE (16u << 20)
#define SECTOR    512u

struct world {
    struct ram_lun *ram;
    struct mount_host host;
    struct vmfs_inode *file;
    struct vhost_disk disk;
    struct vhost_guest guest;
    _Atomic int held;
    atomic_bool over;
};

static void
on_hold(void *arg, int error)
{
    struct world *w = arg;
    w->held = error;
}

static void
up(struct world *w)
{
    memset(w, 0, sizeof *w);
    w->ram = mount_lun(SIZE, true);
    w->ram->watches = true;
    mount_up(&w->host, w->ram, 0);
    w->file = mount_make(w->host.root, "disk0.img", S_IFREG | 0600);
    assert_int_equal(vmfs_setattr(w->file, &(struct vmfs_setattr){ .set = VMFS_SET_SIZE, .size = DISK_SIZE }), 0);
    w->disk = (struct vhost_disk){ .vol = w->host.vol, .inode = w->file, .discards = true, .serial = "0123456789abcdefghij",
                                   .size_bytes = DISK_SIZE, .holds = on_hold, .arg = w };
    assert_int_equal(vhost_pool_open(&w->disk.pool), 0);
    assert_int_equal(vhost_disk_open(&w->disk), 0);
    guest_up(&w->guest, &w->disk);
    assert_int_equal(guest_say_state(&w->guest, VHOST_SET_VRING_ENABLE, 0, 1), 0);
}

static void
down(struct world *w)
{
    guest_down(&w->guest);
    vhost_disk_close(&w->disk);
    vhost_pool_close(w->disk.pool);
    vmfs_inode_put(w->file);
    mount_down(&w->host);
    mount_lun_free(w->ram);
}

/* --- what it asks for ------------------------------------------------------------------------------------------------------------------- */

/* Cuts [at, at + size) of the guest's memory into pieces as its pages would be. */
static unsigned
cut(struct world *w, size_t at, size_t size, uint64_t *seed, struct iovec *pieces)
{
    unsigned count = 0;
    while (size) {
        size_t length = count == 6 ? size : MIN_OF(size, SECTOR * (1 + ram_random(seed) % 64));
        pieces[count++] = (struct iovec){ w->guest.memory + at, length };
        at += length;
        size -= length;
    }
    return count;
}

/* Against a model: requests of all lengths, aligned to nothing but sectors, into holes and over what is there. */
static void
reads_and_writes(void **state)
{
    (void)state;
    struct world w;
    up(&w);
    CLEANUP_FREE uint8_t *model = calloc(1, DISK_SIZE);
    uint64_t seed = 7;
    for (unsigned round = 0; round < 600; round++) {
        bool write = ram_random(&seed) % 2;
        size_t align = ram_random(&seed) % 2 ? 4096 : SECTOR, most = round % 50 ? 32768 : 2u << 20;
        size_t size = align * (1 + ram_random(&seed) % (most / align)), at = align * (ram_random(&seed) % ((DISK_SIZE - size) / align));
        struct iovec pieces[9] = { { &w.guest.rings->header, sizeof w.guest.rings->header } };
        unsigned count = 1 + cut(&w, GUEST_DATA, size, &seed, pieces + 1);
        pieces[count++] = (struct iovec){ &w.guest.rings->status, 1 };
        memset(w.guest.memory + GUEST_DATA, (int)round, size);
        w.guest.rings->header = (struct virtio_blk_outhdr){ .type = write ? VIRTIO_BLK_T_OUT : VIRTIO_BLK_T_IN, .sector = at / SECTOR };
        uint32_t bytes;
        guest_give(&w.guest, 0, pieces, count, write ? 1 : count - 1);
        assert_int_equal(guest_take(&w.guest, &bytes), 0);
        assert_int_equal(w.guest.rings->status, VIRTIO_BLK_S_OK);
        assert_int_equal(bytes, write ? 1 : size + 1);
        if (write)
            memcpy(model + at, w.guest.memory + GUEST_DATA, size);
        else
            assert_memory_equal(w.guest.memory + GUEST_DATA, model + at, size);
    }
    assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_FLUSH, 0, 0, 0), VIRTIO_BLK_S_OK);
    CLEANUP_FREE uint8_t *back = malloc(DISK_SIZE);
    assert_int_equal(vmfs_read(w.file, 0, back, DISK_SIZE), DISK_SIZE);
    assert_memory_equal(back, model, DISK_SIZE);
    down(&w);
}

static uint8_t
clear(struct world *w, uint32_t type, uint64_t sector, uint32_t sectors, uint32_t flags)
{
    const struct virtio_blk_discard_write_zeroes range = { .sector = sector, .num_sectors = sectors, .flags = flags };
    memcpy(w->guest.memory + GUEST_DATA, &range, sizeof range);
    return guest_request(&w->guest, type, 0, GUEST_DATA, sizeof range);
}

static void
discards_zeroes_and_names(void **state)
{
    (void)state;
    struct world w;
    struct stat st;
    static uint8_t zero[65536];
    up(&w);
    memset(w.guest.memory + GUEST_DATA, 'x', 1u << 20);
    for (unsigned i = 0; i < 2; i++)
        assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_OUT, i * 2048, GUEST_DATA, 1u << 20), VIRTIO_BLK_S_OK);
    assert_int_equal(clear(&w, VIRTIO_BLK_T_WRITE_ZEROES, 128, 128, 0), VIRTIO_BLK_S_OK);
    assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_IN, 128, GUEST_DATA, 65536), VIRTIO_BLK_S_OK);
    assert_memory_equal(w.guest.memory + GUEST_DATA, zero, 65536);
    assert_int_equal(vmfs_stat(w.file, &st), 0);
    blkcnt_t before = st.st_blocks;
    assert_int_equal(clear(&w, VIRTIO_BLK_T_DISCARD, 0, 2048, 0), VIRTIO_BLK_S_OK);
    assert_int_equal(vmfs_stat(w.file, &st), 0);
    assert_true(st.st_blocks < before);
    assert_int_equal(clear(&w, VIRTIO_BLK_T_DISCARD, DISK_SIZE / SECTOR - 1, 2, 0), VIRTIO_BLK_S_IOERR);
    assert_int_equal(clear(&w, VIRTIO_BLK_T_DISCARD, UINT64_MAX, 2, 0), VIRTIO_BLK_S_IOERR);
    assert_int_equal(clear(&w, VIRTIO_BLK_T_WRITE_ZEROES, 0, 8, 2), VIRTIO_BLK_S_IOERR);
    assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_GET_ID, 0, GUEST_DATA, 20), VIRTIO_BLK_S_OK);
    assert_memory_equal(w.guest.memory + GUEST_DATA, "0123456789abcdefghij", 20);
    down(&w);
}

/* What cannot be done the guest hears, and the disk is as it was. */
static void
refuses(void **state)
{
    (void)state;
    struct world w;
    struct stat st;
    up(&w);
    uint64_t end = DISK_SIZE / SECTOR;
    assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_OUT, end, GUEST_DATA, 512), VIRTIO_BLK_S_IOERR);
    assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_OUT, end - 1, GUEST_DATA, 1024), VIRTIO_BLK_S_IOERR);
    assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_IN, end - 1, GUEST_DATA, 1024), VIRTIO_BLK_S_IOERR);
    assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_IN, 0, GUEST_DATA, 100), VIRTIO_BLK_S_IOERR);
    assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_OUT, 0, 0, 0), VIRTIO_BLK_S_IOERR);
    assert_int_equal(guest_request(&w.guest, 77, 0, GUEST_DATA, 512), VIRTIO_BLK_S_UNSUPP);
    assert_int_equal(guest_say_state(&w.guest, VHOST_SET_VRING_ENABLE, 0, 0), 0);
    w.disk.read_only = true;
    assert_int_equal(guest_say_state(&w.guest, VHOST_SET_VRING_ENABLE, 0, 1), 0);
    assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_OUT, 0, GUEST_DATA, 512), VIRTIO_BLK_S_IOERR);
    assert_int_equal(clear(&w, VIRTIO_BLK_T_WRITE_ZEROES, 0, 8, 0), VIRTIO_BLK_S_IOERR);
    assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_IN, 0, GUEST_DATA, 512), VIRTIO_BLK_S_OK);
    assert_int_equal(vmfs_stat(w.file, &st), 0);
    assert_int_equal(st.st_size, DISK_SIZE);
    assert_int_equal(st.st_blocks, 0);
    down(&w);
}

/* A flush for which only the LUN has to be waited for does not queue behind those that wait for something else. */
static void
flush_needs_no_thread(void **state)
{
    (void)state;
    struct world w;
    up(&w);
    assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_OUT, 0, GUEST_DATA, 4096), VIRTIO_BLK_S_OK);
    assert_int_equal(vmfs_sync_all(w.host.vol), 0);
    struct vhost_pool *pool = w.disk.pool;
    w.disk.pool = NULL;
    assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_FLUSH, 0, 0, 0), VIRTIO_BLK_S_OK);
    w.disk.pool = pool;
    down(&w);
}

/* --- nonsense ------------------------------------------------------------------------------------------------------------------------------ */

static void
kick(struct world *w, uint16_t head, uint16_t by)
{
    const uint64_t one = 1;
    struct guest_rings *rings = w->guest.rings;
    rings->avail.ring[rings->avail.idx % GUEST_RING] = head;
    __atomic_store_n(&rings->avail.idx, (uint16_t)(rings->avail.idx + by), __ATOMIC_RELEASE);
    assert_int_equal(write(w->guest.kick, &one, sizeof one), sizeof one);
}

/* A queue with nonsense in it rests, and works again once the guest has begun anew. */
static void
nonsense_breaks_the_queue_alone(void **state)
{
    (void)state;
    static const struct {
        struct vring_desc first, second;
        uint16_t head, by;
    } cases[] = {
        { { GUEST_AT, 16, VRING_DESC_F_NEXT, 0 }, { 0 }, 0, 1 },                                    /* a loop */
        { { GUEST_AT, 16, VRING_DESC_F_NEXT, GUEST_RING }, { 0 }, 0, 1 },                           /* beyond the table */
        { { GUEST_AT, 16, 0, 0 }, { 0 }, 0, 1 },                                                    /* no place for a status */
        { { GUEST_AT, 15, VRING_DESC_F_NEXT, 1 }, { GUEST_AT, 1, VRING_DESC_F_WRITE, 0 }, 0, 1 },   /* half a header */
        { { GUEST_AT, 16, VRING_DESC_F_NEXT, 1 }, { GUEST_AT - 1, 1, VRING_DESC_F_WRITE, 0 }, 0, 1 },
        { { GUEST_AT, 16, VRING_DESC_F_NEXT, 1 }, { GUEST_AT + GUEST_MEMORY - 1, 2, VRING_DESC_F_WRITE, 0 }, 0, 1 },
        { { GUEST_AT, 16, VRING_DESC_F_NEXT, 1 }, { UINT64_MAX, 2, VRING_DESC_F_WRITE, 0 }, 0, 1 },
        { { GUEST_AT, 16, VRING_DESC_F_WRITE | VRING_DESC_F_NEXT, 1 }, { GUEST_AT, 16, 0, 0 }, 0, 1 },  /* written before read */
        { { GUEST_AT, 17, VRING_DESC_F_INDIRECT, 0 }, { 0 }, 0, 1 },
        { { GUEST_AT, 32, VRING_DESC_F_INDIRECT | VRING_DESC_F_NEXT, 1 }, { GUEST_AT, 1, VRING_DESC_F_WRITE, 0 }, 0, 1 },
        { { 0 }, { 0 }, GUEST_RING, 1 },
        { { 0 }, { 0 }, 0, GUEST_RING + 1 },
    };
    struct world w;
    up(&w);
    for (unsigned i = 0; i < ARRAY_SIZE(cases); i++) {
        w.guest.rings->desc[0] = cases[i].first;
        w.guest.rings->desc[1] = cases[i].second;
        kick(&w, cases[i].head, cases[i].by);
        while (!w.disk.queues[0].broken)
            clock_sleep_ms(1);
        assert_int_equal(w.guest.rings->used.idx, w.guest.seen);
        assert_int_equal(guest_say_state(&w.guest, VHOST_GET_VRING_BASE, 0, 0), 1);
        memset(w.guest.rings, 0, sizeof *w.guest.rings);
        w.guest.seen = 0;
        guest_reconnect(&w.guest);
        assert_int_equal(guest_say_state(&w.guest, VHOST_SET_VRING_ENABLE, 0, 1), 0);
        assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_OUT, 0, GUEST_DATA, 4096), VIRTIO_BLK_S_OK);
    }
    down(&w);
}

/* Memory that could be taken away from under us, files that could have us wait, numbers that do not fit. */
static void
hostile_messages_are_refused(void **state)
{
    (void)state;
    struct world w;
    up(&w);
    int open = memfd_create("open", MFD_ALLOW_SEALING), pipes[2];
    union vhost_payload memory = { .memory.count = 1 };
    memory.memory.regions[0].size = 4096;
    assert_int_equal(guest_say_state(&w.guest, VHOST_SET_VRING_ENABLE, 0, 0), 0);
    assert_int_equal(ftruncate(open, 8192), 0);
    assert_int_equal(guest_say(&w.guest, VHOST_SET_MEM_TABLE, &memory, 40, open, NULL), -EPERM);
    assert_int_equal(fcntl(open, F_ADD_SEALS, F_SEAL_SHRINK), 0);
    assert_int_equal(guest_say(&w.guest, VHOST_SET_MEM_TABLE, &memory, 40, open, NULL), 0);
    memory.memory.regions[0].size = 8193;
    assert_int_equal(guest_say(&w.guest, VHOST_SET_MEM_TABLE, &memory, 40, open, NULL), -EINVAL);
    memory.memory.regions[0].size = UINT64_MAX;
    assert_int_equal(guest_say(&w.guest, VHOST_SET_MEM_TABLE, &memory, 40, open, NULL), -EINVAL);
    assert_int_equal(guest_say(&w.guest, VHOST_SET_MEM_TABLE, &memory, 40, -1, NULL), -EPROTO);
    close(open);
    const uint64_t zero = 0;
    assert_int_equal(pipe(pipes), 0);
    assert_int_equal(guest_say(&w.guest, VHOST_SET_VRING_KICK, &zero, sizeof zero, pipes[0], NULL), -EPROTO);
    /* What comes with a message that needs none is not kept: nobody can write to the pipe any more. */
    const union vhost_payload undone = { .undone = { .queues = 1, .queue_size = GUEST_RING } };
    char none;
    assert_int_equal(guest_say(&w.guest, VHOST_GET_INFLIGHT_FD, &undone, sizeof undone.undone, pipes[1], NULL), 1);
    close(pipes[1]);
    assert_int_equal(fcntl(pipes[0], F_SETFL, O_NONBLOCK), 0);
    assert_int_equal(read(pipes[0], &none, 1), 0);
    close(pipes[0]);
    assert_int_equal(guest_say_state(&w.guest, VHOST_SET_VRING_NUM, VHOST_QUEUES_MAX, 8), -EPROTO);
    assert_int_equal(guest_say_state(&w.guest, VHOST_SET_VRING_NUM, 0, 3), -EPROTO);
    assert_int_equal(guest_say_state(&w.guest, VHOST_SET_VRING_NUM, 0, 2 * VHOST_RING_MAX), -EPROTO);
    assert_int_equal(guest_say_state(&w.guest, 99, 0, 0), -EOPNOTSUPP);
    down(&w);
}

/* Interrupts for an eventfd that is full are not kept by the kernel for later: there would be more and more of them. */
static void
full_eventfd_keeps_no_interrupts(void **state)
{
    (void)state;
    struct world w;
    const uint64_t full = UINT64_MAX - 1;
    up(&w);
    (void)!read(w.guest.call, &(uint64_t){ 0 }, sizeof full);
    assert_int_equal(write(w.guest.call, &full, sizeof full), sizeof full);
    struct guest_rings *rings = w.guest.rings;
    const struct iovec pieces[] = { { &rings->header, sizeof rings->header }, { &rings->status, 1 } };
    rings->header = (struct virtio_blk_outhdr){ .type = VIRTIO_BLK_T_FLUSH };
    guest_give(&w.guest, 0, pieces, 2, 1);
    while (__atomic_load_n(&rings->used.idx, __ATOMIC_ACQUIRE) == w.guest.seen)
        clock_sleep_ms(1);
    unsigned ended = 0;
    for (unsigned waits = 0; !ended && waits < 60000; waits++, clock_sleep_ms(1)) {
        SCOPED_LOCK(&w.disk.mutex);
        ended = io_uring_cq_ready(&w.disk.caller);
    }
    assert_int_equal(ended, 1);
    down(&w);
}

static void *
swallow_kicks(void *arg)
{
    struct world *w = arg;
    uint64_t kicks;
    for (unsigned swallowed = 0; !w->over;)
        if (read(w->guest.kick, &kicks, sizeof kicks) > 0 && ++swallowed % 8 == 0)
            clock_sleep_ms(20);         /* with a core of its own it could win for minutes */
    return NULL;
}

/* A QEMU that reads what is meant for us does not keep its queues from being ended. */
static void
swallowed_kicks_keep_no_queue(void **state)
{
    (void)state;
    struct world w;
    pthread_t thread;
    up(&w);
    assert_int_equal(pthread_create(&thread, NULL, swallow_kicks, &w), 0);
    for (unsigned i = 0; i < 5; i++) {
        assert_int_equal(guest_say_state(&w.guest, VHOST_SET_VRING_ENABLE, 0, 0), 0);
        assert_int_equal(guest_say_state(&w.guest, VHOST_SET_VRING_ENABLE, 0, 1), 0);
    }
    w.over = true;
    pthread_join(thread, NULL);
    down(&w);
}

/* --- what is not done ------------------------------------------------------------------------------------------------------------------------ */

static struct vmfs_inode *
fill(struct world *w)
{
    struct vmfs_inode *file = mount_make(w->host.root, "full", S_IFREG | 0600);
    uint64_t at = 0;
    for (uint64_t step = 64u << 20; step >= 65536; step /= 2)
        while (vmfs_fallocate(file, 0, at, step) == 0)
            at += step;
    return file;
}

/*
 * On a full volume a write waits.  Its queue can be ended meanwhile, as for a migration: then it is in the ring again; and the session can
 * end, as with the daemon: then the next one does it.  Once there is room it is done.
 */
static void
waits_for_space(void **state)
{
    (void)state;
    struct world w;
    struct vhost_message answer;
    up(&w);
    assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_OUT, 0, GUEST_DATA, 4096), VIRTIO_BLK_S_OK);
    struct vmfs_inode *full = fill(&w);
    struct guest_rings *rings = w.guest.rings;
    const struct iovec pieces[] = { { &rings->header, sizeof rings->header }, { w.guest.memory + GUEST_DATA, 4096 }, { &rings->status, 1 } };
    memset(w.guest.memory + GUEST_DATA, 'w', 4096);
    rings->header = (struct virtio_blk_outhdr){ .type = VIRTIO_BLK_T_OUT, .sector = 8192 };
    rings->status = 0xff;
    guest_give(&w.guest, 4, pieces, 3, 1);
    for (unsigned i = 0; i < 3; i++) {
        while (w.held != -ENOSPC)
            clock_sleep_ms(1);
        w.held = 0;
        if (i == 0) {
            guest_reconnect(&w.guest);
            assert_int_equal(guest_say_state(&w.guest, VHOST_SET_VRING_ENABLE, 0, 1), 0);
        } else if (i == 1) {
            const uint32_t queue[2] = { 0 };
            assert_int_equal(guest_say(&w.guest, VHOST_GET_VRING_BASE, queue, sizeof queue, -1, &answer), 1);
            assert_int_equal(answer.payload.state.number, 1);
            assert_int_equal(rings->avail.ring[1], 4);
            assert_int_equal(rings->status, 0xff);
            guest_reconnect(&w.guest);
            assert_int_equal(guest_say_state(&w.guest, VHOST_SET_VRING_BASE, 0, 1), 0);
            assert_int_equal(guest_say_state(&w.guest, VHOST_SET_VRING_ENABLE, 0, 1), 0);
        }
    }
    assert_int_equal(vmfs_setattr(full, &(struct vmfs_setattr){ .set = VMFS_SET_SIZE, .size = 0 }), 0);
    while (__atomic_load_n(&rings->used.idx, __ATOMIC_ACQUIRE) == w.guest.seen) {
        clock_sleep_ms(5);
        vhost_queue_retry(&w.disk.queues[0]);
    }
    assert_int_equal(guest_take(&w.guest, NULL), 4);
    assert_int_equal(rings->status, VIRTIO_BLK_S_OK);
    assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_IN, 8192, 2 * GUEST_DATA, 4096), VIRTIO_BLK_S_OK);
    assert_memory_equal(w.guest.memory + 2 * GUEST_DATA, w.guest.memory + GUEST_DATA, 4096);
    vmfs_inode_put(full);
    down(&w);
}

/* Who is to hear of errors does. */
static void
tells_errors(void **state)
{
    (void)state;
    struct world w;
    up(&w);
    assert_int_equal(guest_say_state(&w.guest, VHOST_SET_VRING_ENABLE, 0, 0), 0);
    w.disk.tells_errors = true;
    assert_int_equal(guest_say_state(&w.guest, VHOST_SET_VRING_ENABLE, 0, 1), 0);
    struct vmfs_inode *full = fill(&w);
    assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_OUT, 0, GUEST_DATA, 4096), VIRTIO_BLK_S_IOERR);
    assert_int_equal(w.held, 0);
    vmfs_inode_put(full);
    down(&w);
}

/* All that is written into the guest's memory is marked while it moves. */
static void
marks_what_it_writes(void **state)
{
    (void)state;
    struct world w;
    const size_t pages = (GUEST_AT + GUEST_MEMORY) / VHOST_LOG_PAGE, bytes = pages / 8;
    const union vhost_payload log = { .log.size = bytes };
    int fd = memfd_create("log", MFD_ALLOW_SEALING);
    up(&w);
    assert_int_equal(ftruncate(fd, (off_t)bytes), 0);
    assert_int_equal(fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK), 0);
    const uint8_t *map = mmap(NULL, bytes, PROT_READ, MAP_SHARED, fd, 0);
    assert_int_equal(guest_say(&w.guest, VHOST_SET_LOG_BASE, &log, sizeof log.log, fd, NULL), 1);
    CLEANUP_FREE uint8_t *before = malloc(GUEST_MEMORY);
    assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_OUT, 0, GUEST_DATA, 4096), VIRTIO_BLK_S_OK);
    memset(w.guest.memory + 2 * GUEST_DATA, 'x', 3 * 4096);
    memcpy(before, w.guest.memory, GUEST_MEMORY);
    assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_IN, 0, 2 * GUEST_DATA + 4096, 4096), VIRTIO_BLK_S_OK);
    for (size_t page = 0; page < GUEST_MEMORY / VHOST_LOG_PAGE; page++) {
        size_t at = page * VHOST_LOG_PAGE, bit = GUEST_AT / VHOST_LOG_PAGE + page;
        bool changed = memcmp(before + at, w.guest.memory + at, VHOST_LOG_PAGE), marked = map[bit / 8] >> bit % 8 & 1;
        assert_true(marked == changed || page == 0);
    }
    assert_true(map[GUEST_AT / VHOST_LOG_PAGE / 8] & 1);
    munmap((void *)(uintptr_t)map, bytes);
    close(fd);
    down(&w);
}

/* --- after another daemon ------------------------------------------------------------------------------------------------------------------- */

static size_t
served_after(const struct vhost_server_options *options)
{
    struct vhost_server *server;
    assert_int_equal(vhost_server_open(options, &server), 0);
    json_t *list = vhost_list(server, NULL, NULL);
    size_t count = json_array_size(list);
    json_decref(list);
    vhost_server_close(server);
    return count;
}

/* A daemon that ends before it serves all disks again leaves all of them to the next one. */
static void
each_daemon_finds_all_disks(void **state)
{
    (void)state;
    struct world w;
    struct vhost_server *server;
    char folder[] = "/tmp/test-vhost-XXXXXX", file[64], inner[64], sockets[2][68];
    up(&w);
    assert_non_null(mkdtemp(folder));
    snprintf(file, sizeof file, "%s/disks", folder);
    snprintf(inner, sizeof inner, "%s/inner", folder);
    snprintf(sockets[0], sizeof sockets[0], "%s/a", folder);
    snprintf(sockets[1], sizeof sockets[1], "%s/b", inner);
    assert_int_equal(mkdir(inner, 0700), 0);
    struct vhost_server_options options = { .vol = w.host.vol, .state = file };
    assert_int_equal(vhost_server_open(&options, &server), 0);
    for (unsigned i = 0; i < 2; i++) {
        const struct vhost_export export = { .guest = "vm", .socket = sockets[i], .inode = vmfs_inode_number(w.file), .user = getuid(),
                                             .generation = vmfs_inode_generation(w.file), .serial = "" };
        assert_int_equal(vhost_serve(server, &export), 0);
    }
    vhost_server_close(server);
    options.resume = true;
    assert_int_equal(rmdir(inner), 0);
    assert_int_equal(served_after(&options), 1);
    assert_int_equal(mkdir(inner, 0700), 0);
    assert_int_equal(served_after(&options), 2);
    options.resume = false;
    assert_int_equal(served_after(&options), 0);
    assert_int_equal(rmdir(inner), 0);
    assert_int_equal(rmdir(folder), 0);
    down(&w);
}

static void
count_silence(void *arg, const char *name, json_t *body)
{
    if (strcmp(name, "disk_silent") == 0 && strcmp(json_string_value(json_object_get(body, "guest")), "vm") == 0)
        ++*(atomic_int *)arg;
    json_decref(body);
}

static size_t
listed(struct vhost_server *server, const char *guest)
{
    json_t *list = vhost_list(server, NULL, guest);
    size_t count = json_array_size(list);
    json_decref(list);
    return count;
}

/* As in a move: the changes outlive the export, which no later daemon serves. */
static void
silent_client_is_reported_and_disconnected(void **state)
{
    (void)state;
    struct world w;
    struct vhost_server *server;
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    char folder[] = "/tmp/test-vhost-XXXXXX", file[64], byte;
    atomic_int silences = 0;
    up(&w);
    assert_non_null(mkdtemp(folder));
    snprintf(file, sizeof file, "%s/disks", folder);
    snprintf(address.sun_path, sizeof address.sun_path, "%s/a", folder);
    struct vhost_server_options options = { .vol = w.host.vol, .state = file, .event = count_silence, .arg = &silences };
    const struct vhost_export export = { .guest = "vm", .socket = address.sun_path, .inode = vmfs_inode_number(w.file), .user = getuid(),
                                         .generation = vmfs_inode_generation(w.file), .serial = "" };
    json_t *ranges = json_array();
    CLEANUP_CLOSE int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    assert_int_equal(vhost_server_open(&options, &server), 0);
    assert_int_equal(vhost_serve(server, &export), 0);
    assert_int_equal(vhost_changes(server, export.socket, 0, 8, ranges), 1);
    assert_true(listed(server, "vm") == 1 && listed(server, "other") == 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&address, sizeof address), 0);
    for (unsigned waits = 0; !silences; waits++, clock_sleep_ms(10))
        assert_true(waits < 6000);
    assert_int_equal(vmfs_setattr(w.file, &(struct vmfs_setattr){ .set = VMFS_SET_SIZE, .size = 2 * DISK_SIZE }), 0);
    assert_int_equal(vhost_resize(server, export.socket), 1);
    assert_int_equal(vhost_changes(server, export.socket, 0, 8, ranges), 1);
    assert_int_equal(vhost_disconnect(server, export.socket), 0);
    assert_int_equal(read(fd, &byte, 1), 0);
    assert_int_equal(access(export.socket, F_OK), -1);
    assert_int_equal(listed(server, NULL), 0);
    assert_int_equal(vhost_changes(server, export.socket, 0, 8, ranges), 0);
    vhost_server_close(server);
    options.resume = true;
    assert_int_equal(served_after(&options), 0);
    json_decref(ranges);
    assert_true(unlink(file) == 0 && rmdir(folder) == 0);
    down(&w);
}

/* Requests that need no I/O complete in the batch that finds them. */
static void
one_interrupt_for_a_batch(void **state)
{
    (void)state;
    struct world w;
    uint64_t calls = 0;
    up(&w);
    assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_GET_ID, 0, GUEST_DATA, 20), VIRTIO_BLK_S_OK);
    assert_int_equal(guest_say_state(&w.guest, VHOST_SET_VRING_ENABLE, 0, 0), 0);
    (void)!read(w.guest.call, &calls, sizeof calls);
    for (uint16_t i = 0; i < 4; i++) {
        const struct iovec pieces[] = { { &w.guest.rings->header, sizeof w.guest.rings->header }, { w.guest.memory + GUEST_DATA, 20 },
                                        { &w.guest.rings->status, 1 } };
        guest_give(&w.guest, (uint16_t)(3 * i), pieces, 3, 2);
    }
    assert_int_equal(guest_say_state(&w.guest, VHOST_SET_VRING_ENABLE, 0, 1), 0);
    assert_int_equal(poll(&(struct pollfd){ .fd = w.guest.call, .events = POLLIN }, 1, 60000), 1);
    assert_int_equal(guest_say_state(&w.guest, VHOST_SET_VRING_ENABLE, 0, 0), 0);
    assert_int_equal(w.guest.rings->used.idx, 5);
    assert_int_equal(read(w.guest.call, &calls, sizeof calls), sizeof calls);
    assert_int_equal(calls, 1);
    down(&w);
}

/* A daemon may have died between a completion and its interrupt.  The guest then sends nothing more. */
static void
reconnect_repeats_the_interrupt(void **state)
{
    (void)state;
    struct world w;
    up(&w);
    assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_GET_ID, 0, GUEST_DATA, 20), VIRTIO_BLK_S_OK);
    guest_reconnect(&w.guest);
    (void)!read(w.guest.call, &(uint64_t){ 0 }, sizeof(uint64_t));
    assert_int_equal(guest_say_state(&w.guest, VHOST_SET_VRING_ENABLE, 0, 1), 0);
    assert_int_equal(poll(&(struct pollfd){ .fd = w.guest.call, .events = POLLIN }, 1, 60000), 1);
    down(&w);
}

/* QEMU keeps the area across an upgrade of the daemon: a request marked in it must not get lost. */
static void
area_of_an_older_daemon_keeps_its_layout(void **state)
{
    (void)state;
    struct world w;
    const size_t stride = vhost_undone_bytes(GUEST_RING);
    const union vhost_payload old = { .undone = { .size = 2 * stride, .queues = 2, .queue_size = GUEST_RING } };
    up(&w);
    assert_int_equal(guest_say(&w.guest, VHOST_SET_INFLIGHT_FD, &old, sizeof old.undone, w.guest.undone_fd, NULL), 0);
    assert_int_equal(vhost_undone_bytes(w.guest.session.undone_size), stride);
    assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_OUT, 0, GUEST_DATA, 4096), VIRTIO_BLK_S_OK);
    down(&w);
}

/* Such as a BIOS or an old driver. */
static void
writes_of_a_driver_without_flushes_are_durable(void **state)
{
    (void)state;
    struct world w;
    struct mount_host next;
    static uint8_t back[4096];
    up(&w);
    assert_int_equal(vmfs_fsync(w.file, false), 0);
    w.guest.never_flushes = true;
    guest_reconnect(&w.guest);
    assert_int_equal(guest_say_state(&w.guest, VHOST_SET_VRING_ENABLE, 0, 1), 0);
    memset(w.guest.memory + GUEST_DATA, 'x', sizeof back);
    assert_int_equal(guest_request(&w.guest, VIRTIO_BLK_T_OUT, 0, GUEST_DATA, sizeof back), VIRTIO_BLK_S_OK);
    guest_down(&w.guest);
    vhost_disk_close(&w.disk);
    vhost_pool_close(w.disk.pool);
    vmfs_inode_put(w.file);
    mount_crash(&w.host);

    mount_up(&next, w.ram, 0);
    struct vmfs_inode *file = mount_walk(&next, "disk0.img");
    assert_int_equal(vmfs_read(file, 0, back, sizeof back), sizeof back);
    assert_true(back[0] == 'x' && back[sizeof back - 1] == 'x');
    vmfs_inode_put(file);
    mount_down(&next);
    mount_lun_free(w.ram);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reads_and_writes), cmocka_unit_test(discards_zeroes_and_names), cmocka_unit_test(refuses),
        cmocka_unit_test(flush_needs_no_thread),
        cmocka_unit_test(nonsense_breaks_the_queue_alone), cmocka_unit_test(hostile_messages_are_refused),
        cmocka_unit_test(full_eventfd_keeps_no_interrupts), cmocka_unit_test(swallowed_kicks_keep_no_queue),
        cmocka_unit_test(waits_for_space), cmocka_unit_test(tells_errors), cmocka_unit_test(marks_what_it_writes),
        cmocka_unit_test(each_daemon_finds_all_disks), cmocka_unit_test(silent_client_is_reported_and_disconnected),
        cmocka_unit_test(one_interrupt_for_a_batch), cmocka_unit_test(area_of_an_older_daemon_keeps_its_layout),
        cmocka_unit_test(writes_of_a_driver_without_flushes_are_durable), cmocka_unit_test(reconnect_repeats_the_interrupt),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
