/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A daemon dies, and the next one goes on where it was: nothing that was answered is undone. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "tests/vmfs/mount_fixture.h"
#include "vmfs/meta/journal.h"
#include "vmfs/meta/journal_private.h"
#include "vmfs/relay.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILES 24u
#define SIZE  5000u

/* What programs were told: the content of each file, 0 for none. */
struct told {
    uint8_t content[FILES];
    int doubtful;                   /* of this one the last call failed: it may be as before or after; -1: of none */
};

static const char *
name_of(unsigned i, char to[8])
{
    snprintf(to, 8, "f%u", i);
    return to;
}

static int
fill(struct mount_host *host, unsigned i, uint8_t content)
{
    uint8_t data[SIZE];
    char name[8];
    struct vmfs_inode *inode;
    memset(data, content, sizeof data);
    int err = vmfs_lookup(host->root, name_of(i, name), &inode);
    if (err)
        return err;
    ssize_t written = vmfs_write(inode, 0, data, sizeof data);
    vmfs_inode_put(inode);
    return written < 0 ? (int)written : 0;
}

static int
make(struct mount_host *host, unsigned i)
{
    struct vmfs_new what = { .mode = S_IFREG | 0600 };
    struct vmfs_inode *inode;
    char name[8];
    int err = vmfs_make(host->root, name_of(i, name), &what, &inode);
    if (!err)
        vmfs_inode_put(inode);
    return err;
}

/* One call after the other until one fails; each n-th makes durable what was done. */
static void
work(struct mount_host *host, struct told *told)
{
    char name[8], other[8];
    int err = 0;
    for (unsigned step = 0; !err && step < 3 * FILES; step++) {
        unsigned i = step % FILES;
        told->doubtful = (int)i;
        if (step < FILES) {
            err = make(host, i);
            if (!err)
                err = fill(host, i, (uint8_t)(i + 1));
            if (!err)
                told->content[i] = (uint8_t)(i + 1);
        } else if (i % 3 == 0) {
            err = vmfs_unlink(host->root, name_of(i, name));
            if (err == -ENOENT)
                err = told->content[i] ? err : 0;
            if (!err)
                told->content[i] = 0;
        } else if (i % 3 == 1) {
            err = fill(host, i, (uint8_t)(100 + step));
            if (!err)
                told->content[i] = (uint8_t)(100 + step);
        } else {
            err = vmfs_rename(host->root, name_of(i, name), host->root, name_of(i, other), 0);
        }
        if (!err && step % 7 == 6)
            err = vmfs_sync_all(host->vol);
    }
    if (!err)
        told->doubtful = -1;
}

static void
check(struct mount_host *host, const struct told *told)
{
    for (unsigned i = 0; i < FILES; i++) {
        uint8_t data[SIZE];
        char name[8];
        struct vmfs_inode *inode;
        int err = vmfs_lookup(host->root, name_of(i, name), &inode);
        if ((int)i == told->doubtful) {
            if (!err)
                vmfs_inode_put(inode);
            continue;
        }
        if (err != (told->content[i] ? 0 : -ENOENT))
            fail_msg("%s: %s", name, err ? bot_strerror(err) : "it is there again");
        if (err)
            continue;
        assert_int_equal(vmfs_read(inode, 0, data, sizeof data), sizeof data);
        vmfs_inode_put(inode);
        for (unsigned at = 0; at < sizeof data; at++)
            assert_int_equal(data[at], told->content[i]);
    }
}

/* The daemon dies before its n-th I/O, for each n. */
static void
what_was_answered_stays(void **state)
{
    (void)state;
    for (unsigned n = 1, over = 0; over < 2; n += 1 + n / 6) {
        struct ram_lun *ram = mount_lun(256 * VMFS_MIB, n % 2);
        struct mount_host host;
        struct relay *relay;
        struct told told = { .doubtful = -1 };
        assert_int_equal(relay_create(&relay), 0);
        ram->direct = true;
        mount_up_with(&host, ram, 1, relay);
        ram_lun_fail_at(ram, n, BOT_EFENCED, true);
        work(&host, &told);
        over += told.doubtful < 0;
        mount_crash(&host);
        ram_lun_fail_at(ram, 0, 0, false);
        mount_up_with(&host, ram, 1, relay);
        check(&host, &told);
        mount_down(&host);
        relay_close(relay);
        mount_lun_check_and_free(ram);
    }
}

/* The daemon dies as a process does, without taking anything down: the next one finds what stood in 'relay' at that moment. */
static void
replace_daemon(struct mount_host *host, struct ram_lun *ram, struct relay **relay)
{
    struct relay *left;
    mount_without_freeq_thread(host); /* it would write to the relay during the copy */
    assert_int_equal(relay_create(&left), 0);
    for (unsigned part = 0; part < RELAY_REQUESTS; part++) {
        uint64_t size;
        void *to = relay_part(left, part, &size);
        memcpy(to, relay_part(*relay, part, NULL), part == RELAY_JOURNAL ? size : 1u << 20);
    }
    mount_crash(host);
    relay_close(*relay);
    *relay = left;
    mount_up_with(host, ram, 1, left);
}

static bool
is_at_last_block(struct vmfs_journal *journal)
{
    SCOPED_LOCK(&journal->mutex);
    return (journal->head_position + VMFS_BLOCK_BYTES) % journal_ring_bytes(&journal->place) == 0;
}

static void
a_commit_wraps_around_the_journal(void **state)
{
    struct ram_lun *ram = mount_lun(256 * VMFS_MIB, false);
    struct told told = { .doubtful = -1 };
    struct mount_host host;
    struct relay *relay;
    (void)state;
    assert_int_equal(relay_create(&relay), 0);
    ram->direct = true;
    mount_up_with(&host, ram, 1, relay);
    assert_int_equal(make(&host, FILES), 0);
    mount_without_timers(&host);
    for (unsigned n = 0; !is_at_last_block(host.vol->journal); n++) {
        assert_int_equal(vmfs_setxattr(host.root, "user.n", &n, sizeof n, 0), 0);
        assert_int_equal(vmfs_fsync(host.root, false), 0);
    }
    for (unsigned i = 0; i < 4; i++) {
        told.content[i] = (uint8_t)(i + 1);
        assert_int_equal(make(&host, i), 0);
        assert_int_equal(fill(&host, i, told.content[i]), 0);
    }
    mount_crash(&host);
    mount_up_with(&host, ram, 1, relay);
    check(&host, &told);
    mount_down(&host);
    relay_close(relay);
    mount_lun_check_and_free(ram);
}

static _Atomic int result;

static void
note_result(struct vmfs_flock *flock, int flock_result)
{
    (void)flock;
    result = flock_result;
}

static int
lock_file(struct mount_host *host, uint64_t owner)
{
    struct vmfs_inode *inode = mount_walk(host, "f");
    struct vmfs_flock flock = { .vol = host->vol, .number = vmfs_inode_number(inode), .generation = vmfs_inode_generation(inode),
                                .mode = VMFS_FLOCK_EXCLUSIVE, .owner = owner, .done = note_result };
    result = 1;
    vmfs_flock_submit(&flock);
    while (result == 1)
        clock_sleep_ms(1);
    vmfs_inode_put(inode);
    return result;
}

/* On this host and, as it stands in the file's record, on another one. */
static void
what_is_locked_stays_locked(void **state)
{
    struct ram_lun *ram = mount_lun(256 * VMFS_MIB, false);
    struct mount_host host, other;
    struct relay *relay;
    (void)state;
    assert_int_equal(relay_create(&relay), 0);
    mount_up_with(&host, ram, 1, relay);
    mount_up(&other, ram, 2);
    struct vmfs_inode *inode = mount_make(host.root, "f", S_IFREG | 0600);
    uint64_t number = vmfs_inode_number(inode);
    uint32_t generation = vmfs_inode_generation(inode);
    vmfs_inode_put(inode);
    assert_int_equal(lock_file(&host, 5), 0);
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(lock_file(&other, 1), -EWOULDBLOCK);
        replace_daemon(&host, ram, &relay);
        assert_int_equal(lock_file(&other, 1), -EWOULDBLOCK);
        assert_int_equal(lock_file(&host, 6), -EWOULDBLOCK);
    }
    vmfs_flock_drop(host.vol, number, generation, 5);
    assert_int_equal(lock_file(&other, 1), 0);
    assert_int_equal(lock_file(&host, 6), -EWOULDBLOCK);
    replace_daemon(&host, ram, &relay);
    assert_int_equal(lock_file(&host, 6), -EWOULDBLOCK);
    vmfs_flock_drop(other.vol, number, generation, 1);
    assert_int_equal(lock_file(&host, 6), 0);
    mount_down(&other);
    mount_down(&host);
    relay_close(relay);
    mount_lun_check_and_free(ram);
}

/* A guest that runs on is not taken for one that died with its host. */
static void
guests_run_on(void **state)
{
    const uint8_t uuid[16] = { 3 };
    struct ram_lun *ram = mount_lun(256 * VMFS_MIB, false);
    struct mount_host host;
    struct vmfs_guest_info info;
    struct relay *relay;
    (void)state;
    assert_int_equal(relay_create(&relay), 0);
    mount_up_with(&host, ram, 1, relay);
    assert_int_equal(vmfs_guest_prepare(host.vol, "one", uuid, NULL, 0), 0);
    assert_int_equal(vmfs_guest_prepare(host.vol, "two", uuid, NULL, 0), 0);
    assert_int_equal(vmfs_guest_take(host.vol, "one"), 0);
    assert_int_equal(vmfs_guest_take(host.vol, "two"), 0);
    assert_int_equal(vmfs_guest_release(host.vol, "one"), 0);
    replace_daemon(&host, ram, &relay);
    assert_int_equal(vmfs_guest_take(host.vol, "two"), BOT_ERUNNING);
    assert_int_equal(vmfs_guest_show(host.vol, "two", &info), 0);
    assert_true(info.held);
    assert_int_equal(info.deaths, 0);
    assert_int_equal(vmfs_guest_release(host.vol, "one"), BOT_ENOTRUNNING);
    assert_int_equal(vmfs_guest_release(host.vol, "two"), 0);
    mount_down(&host);
    relay_close(relay);
    mount_lun_check_and_free(ram);
}

/* What another life of this host has left there is not used, and who has been replaced is told so. */
static void
others_have_taken_over(void **state)
{
    struct ram_lun *ram = mount_lun(256 * VMFS_MIB, false);
    struct mount_host host, other;
    struct vmfs_volume *vol;
    struct relay *relay;
    char why[256] = "";
    (void)state;
    assert_int_equal(relay_create(&relay), 0);
    mount_up_with(&host, ram, 1, relay);
    mount_up(&other, ram, 2);
    vmfs_inode_put(mount_make(host.root, "new", S_IFREG | 0600));
    unsigned slot = lockspace_self(host.vol->ls).slot;
    mount_crash(&host);
    assert_int_equal(fake_lockspace_recover(other.vol->ls, slot), 0);
    struct vmfs_mount_options options = { .host_name = "test", .relay = relay };
    memset(options.host_uuid, 2, sizeof options.host_uuid);
    assert_int_equal(vmfs_mount(&ram->lun, &options, &vol, why, sizeof why), BOT_EFENCED);
    assert_non_null(strstr(why, "other hosts have taken over"));
    mount_down(&other);
    relay_close(relay);
    mount_lun_check_and_free(ram);
}

static void
another_version_is_refused(void **state)
{
    struct relay *relay;
    (void)state;
    assert_int_equal(relay_create(&relay), 0);
    relay_head(relay)->version++;
    int fd = dup(relay_fd(relay));
    relay_close(relay);
    assert_int_equal(relay_open(fd, &relay), BOT_EVERSION);
    fd = memfd_create("nothing", MFD_CLOEXEC);
    assert_int_equal(relay_open(fd, &relay), BOT_EMAGIC);
}

/* mount.botella locks its memory. */
static void
locked_memory_is_given_back(void **state)
{
    const size_t size = 8 * 4096;
    struct relay *relay;
    struct stat before, after;
    (void)state;
    assert_int_equal(relay_create(&relay), 0);
    uint8_t *part = relay_part(relay, RELAY_REQUESTS, NULL);
    assert_int_equal(mlock(part, size), 0);
    memset(part, 'x', size);
    assert_int_equal(fstat(relay_fd(relay), &before), 0);
    relay_drop(relay, part + 4096, size - 8192);
    assert_int_equal(fstat(relay_fd(relay), &after), 0);
    assert_int_equal((before.st_blocks - after.st_blocks) * 512, size - 8192);
    assert_true(part[4095] == 'x' && part[4096] == 0 && part[size - 4097] == 0 && part[size - 4096] == 'x');
    relay_close(relay);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_was_answered_stays),
        cmocka_unit_test(a_commit_wraps_around_the_journal),
        cmocka_unit_test(what_is_locked_stays_locked),
        cmocka_unit_test(guests_run_on),
        cmocka_unit_test(others_have_taken_over),
        cmocka_unit_test(another_version_is_refused),
        cmocka_unit_test(locked_memory_is_given_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
