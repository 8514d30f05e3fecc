/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Lock records that are damaged while hosts have the volume mounted. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lock/mend.h"
#include "tests/vmfs/mount_fixture.h"
#include "vmfs/format/geometry.h"
#include "vmfs/format/mirror.h"
#include "vmfs/format/wanted_copy.h"
#include "vmfs/fsck/scrub.h"
#include "vmfs/guest/wanted.h"
#include "vmfs/inode/inode.h"
#include "vmfs/meta/vlock_mend.h"
#include "vmfs/meta/vlock_private.h"
#include "vmfs/relay.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define SIZE (512ULL << 20)
#define MIRRORED_SIZE (4ULL << 30)
#define GUARD_MS 60000

enum damage { ZEROS, NOISE, UNREADABLE, DAMAGES };

static const uint8_t guest_uuid[16] = { 1, 2, 3 };
static const char *const disks[] = { "disk.img" };

struct world {
    struct ram_lun *ram;
    struct mount_host a, b; /* vol is NULL while a host is down */
    uint64_t run, disk;     /* the records of the guest, which runs on a */
};

static uint64_t
address_of(struct mount_host *host, const char *path)
{
    struct vmfs_inode *inode = mount_walk(host, path);
    uint64_t address = inode->lock->address;

    vmfs_inode_put(inode);
    return address;
}

/* Writes and flushes the 'mib'th MiB's first block. */
static int
write_at(struct mount_host *host, const char *path, unsigned mib, uint8_t byte)
{
    struct vmfs_inode *inode = mount_walk(host, path);
    uint8_t block[4096];

    ssize_t n = vmfs_write(inode, (uint64_t)mib << 20, memset(block, byte, sizeof block), 4096);
    int err = n < 0 ? (int)n : vmfs_fsync(inode, true);
    vmfs_inode_put(inode);
    return err;
}

/* Returns the first byte there, or an error. */
static int
read_at(struct mount_host *host, const char *path, unsigned mib)
{
    struct vmfs_inode *inode;
    uint8_t block[512] = { 0 };

    int err = vmfs_walk(host->vol, path, &inode);
    if (err)
        return err;
    ssize_t n = vmfs_read(inode, (uint64_t)mib << 20, block, sizeof block);
    vmfs_inode_put(inode);
    return n < 0 ? (int)n : block[0];
}

static uint64_t
make_file(struct mount_host *host, const char *name)
{
    vmfs_inode_put(mount_make(host->root, name, S_IFREG | 0600));
    assert_int_equal(write_at(host, name, 0, 'f'), 0);
    return address_of(host, name);
}

static void
release(struct mount_host *host, uint64_t address)
{
    struct vmfs_lock *lock;

    assert_int_equal(vmfs_lock_get(host->vol, address, &lock), 0);
    assert_int_equal(vmfs_lock_release(host->vol, lock), 0);
    vmfs_lock_put(host->vol, lock);
}

static int
setup_on(void **state, struct ram_lun *ram)
{
    static struct world w;

    w = (struct world){ .ram = ram };
    mount_up(&w.a, w.ram, 0);
    mount_up(&w.b, w.ram, 1);

    assert_int_equal(vmfs_guest_prepare(w.a.vol, "vm", guest_uuid, NULL, 0), 0);
    struct vmfs_inode *dir = mount_walk(&w.a, "vms/vm");
    vmfs_inode_put(mount_make(dir, disks[0], S_IFREG | 0600));
    vmfs_inode_put(dir);
    assert_int_equal(vmfs_guest_prepare(w.a.vol, "vm", guest_uuid, disks, 1), 0);
    assert_int_equal(vmfs_guest_take(w.a.vol, "vm"), 0);
    assert_int_equal(vmfs_guest_set_wanted(w.a.vol, "vm", VMFS_WANTED_RUNNING, "admin"), 0);
    assert_int_equal(write_at(&w.a, "vms/vm/disk.img", 0, 'a'), 0);

    w.run = address_of(&w.a, "vms/vm/run.json");
    w.disk = address_of(&w.a, "vms/vm/disk.img");
    *state = &w;
    return 0;
}

static int
setup(void **state)
{
    return setup_on(state, mount_lun(SIZE, true));
}

static int
setup_with_mirror(void **state)
{
    assert_int_equal(setenv("BOTELLA_TEST_MIRROR", "1", 1), 0);
    struct ram_lun *ram = mount_lun(MIRRORED_SIZE, true);
    assert_int_equal(unsetenv("BOTELLA_TEST_MIRROR"), 0);
    return setup_on(state, ram);
}

/* Also checks the volume as fsck.botella does. */
static int
teardown(void **state)
{
    struct world *w = *state;

    if (w->a.vol)
        mount_down(&w->a);
    mount_down(&w->b);
    mount_lun_free(w->ram);
    return 0;
}

static void
damage(struct world *w, uint64_t address, enum damage how)
{
    SCOPED_LOCK(&w->ram->mutex);

    memset(w->ram->image + address, how == ZEROS ? 0 : 0xa5, LOCK_PLACE_BYTES);
    if (how == UNREADABLE)
        w->ram->unreadable = address;
}

static bool
is_whole(struct world *w, uint64_t address)
{
    return lockspace_inspect(w->b.vol->ls, address) == 0;
}

static void
wait_until_whole(struct world *w, uint64_t address)
{
    uint64_t until_ms = clock_now_ms() + GUARD_MS;

    while (!is_whole(w, address)) {
        assert_true(clock_now_ms() < until_ms);
        clock_sleep_ms(20);
    }
}

static struct lock_record
record_at(struct world *w, uint64_t address)
{
    struct lock_record record;

    assert_int_equal(lockspace_read(w->b.vol->ls, address, &record), 0);
    return record;
}

/* Returns its slot. */
static unsigned
crash_a(struct world *w)
{
    unsigned slot = lockspace_self(w->a.vol->ls).slot;

    mount_crash(&w->a);
    w->a.vol = NULL;
    return slot;
}

static int
grant(struct mount_host *from, unsigned to_number)
{
    uint8_t uuid[16];

    return vmfs_guest_grant(from->vol, "vm", memset(uuid, (int)to_number + 1, sizeof uuid));
}

/* --- records that a host holds ---------------------------------------------------------------- */

static void
the_patrol_saves_a_failover(void **state)
{
    struct world *w = *state;
    struct vmfs_guest_info info;

    damage(w, w->run, NOISE);
    damage(w, w->disk, UNREADABLE);
    wait_until_whole(w, w->run);
    wait_until_whole(w, w->disk);
    assert_int_equal(record_at(w, w->disk).parent, w->run);

    assert_int_equal(write_at(&w->a, "vms/vm/disk.img", 1, 'b'), 0);
    assert_int_equal(fake_lockspace_recover(w->b.vol->ls, crash_a(w)), 0);
    assert_int_equal(vmfs_guest_show(w->b.vol, "vm", &info), 0);
    assert_true(info.owned && !info.alive);
    assert_int_equal(info.wanted, VMFS_WANTED_RUNNING);
    assert_int_equal(vmfs_guest_take(w->b.vol, "vm"), 0);
    assert_int_equal(read_at(&w->b, "vms/vm/disk.img", 1), 'b');
}

static void
the_patrol_reads_one_record_a_second(void **state)
{
    struct world *w = *state;
    struct vmfs_locks *locks = w->a.vol->locks;
    struct vlock_patrol patrol = { 0 };
    unsigned reads = 0;
    unsigned of_disk = 0;

    for (char name[] = "vm0"; name[2] <= '7'; name[2]++) {
        assert_int_equal(vmfs_guest_prepare(w->a.vol, name, guest_uuid, NULL, 0), 0);
        assert_int_equal(vmfs_guest_take(w->a.vol, name), 0);
    }

    SCOPED_LOCK(&locks->mutex);
    uint64_t start_ms = clock_now_ms() + GUARD_MS;
    for (uint64_t ms = 0; ms < 30000; ms += 10) {
        const struct vmfs_vlock *next = vlock_patrol_next(&patrol, locks, start_ms + ms);

        reads += next != NULL;
        of_disk += next && next->lock.address == w->disk;
    }
    free(patrol.addresses);
    assert_int_equal(reads, 30);
    assert_int_equal(of_disk, 3);
}

static void
a_guest_changes_and_migrates(void **state)
{
    struct world *w = *state;
    struct vmfs_guest_info info;

    for (enum damage how = ZEROS; how < DAMAGES; how++) {
        struct mount_host *from = how % 2 ? &w->b : &w->a;
        struct mount_host *to = how % 2 ? &w->a : &w->b;

        damage(w, w->run, how);
        assert_int_equal(vmfs_guest_set_wanted(from->vol, "vm", VMFS_WANTED_RUNNING, "again"), 0);
        damage(w, w->run, how);
        assert_int_equal(vmfs_guest_show(from->vol, "vm", &info), 0);
        assert_true(info.mine);

        damage(w, w->disk, how);
        assert_int_equal(vmfs_guest_checkpoint(from->vol, "vm"), 0);
        wait_until_whole(w, w->disk);
        damage(w, w->run, how);
        assert_int_equal(grant(from, to == &w->b), 0);
        assert_int_equal(vmfs_guest_accept(to->vol, "vm"), 0);

        assert_int_equal(write_at(to, "vms/vm/disk.img", 0, 'm'), 0);
        assert_int_equal(write_at(from, "vms/vm/disk.img", 0, 'x'), -EIO);
        assert_int_equal(record_at(w, w->disk).parent, w->run);
    }

    damage(w, w->run, ZEROS);
    assert_int_equal(vmfs_guest_release(w->b.vol, "vm"), 0);
    assert_int_equal(vmfs_guest_show(w->a.vol, "vm", &info), 0);
    assert_string_equal(info.wanted_by, "again");
}

struct late_check {
    struct world *w;
    _Atomic bool has_read;
};

/* Follows each I/O, until a read of the run record, whose answer it delays. */
static void
damage_after_read(void *arg)
{
    struct late_check *check = arg;
    struct ram_lun *ram = check->w->ram;

    if (ram->call_offset != check->w->run) {
        SCOPED_LOCK(&ram->mutex);
        ram->call_at = 1;
        return;
    }

    damage(check->w, check->w->run, ZEROS);
    check->has_read = true;
    clock_sleep_ms(300);
}

static void
an_older_check_does_not_answer_for_new_damage(void **state)
{
    struct world *w = *state;
    struct vmfs_locks *locks = w->a.vol->locks;
    struct late_check check = { .w = w };
    struct vmfs_guest_info info;

    mount_without_timers(&w->a);
    mount_without_timers(&w->b);
    w->ram->direct = true;
    ram_lun_call_after(w->ram, 1, damage_after_read, &check);

    /* The check is repeated, as another I/O can slip past the call. */
    uint64_t until_ms = clock_now_ms() + GUARD_MS;
    while (!check.has_read) {
        assert_true(clock_now_ms() < until_ms);
        pthread_mutex_lock(&locks->mutex);
        vmfs_vlock_check(locks, w->run);
        pthread_mutex_unlock(&locks->mutex);
        clock_sleep_ms(5);
    }

    int shown = vmfs_guest_show(w->a.vol, "vm", &info);
    ram_lun_call_at(w->ram, 0, NULL, NULL);
    assert_int_equal(shown, 0);
    assert_true(info.mine);
}

static void
a_running_guest_is_not_taken_from_its_host(void **state)
{
    struct world *w = *state;
    uint64_t sequence = record_at(w, w->run).sequence;

    for (enum damage how = ZEROS; how < DAMAGES; how++) {
        damage(w, w->run, how);
        assert_int_equal(vmfs_guest_take(w->b.vol, "vm"), BOT_ELOCKED);

        damage(w, w->run, NOISE);
        damage(w, w->disk, how);
        assert_int_equal(write_at(&w->b, "vms/vm/disk.img", 0, 'x'), -EIO);
        assert_true(is_whole(w, w->run) && is_whole(w, w->disk));
    }
    assert_int_equal(record_at(w, w->run).sequence, sequence);
    assert_int_equal(read_at(&w->a, "vms/vm/disk.img", 0), 'a');
}

static void
a_holder_releases_on_request(void **state)
{
    struct world *w = *state;
    uint64_t file = make_file(&w->a, "file");

    for (enum damage how = ZEROS; how < DAMAGES; how++) {
        assert_int_equal(write_at(&w->a, "file", 1 + how, 'h'), 0);
        uint64_t sequence = record_at(w, file).sequence;

        damage(w, file, how);
        assert_int_equal(read_at(&w->b, "file", 1 + how), 'h');
        assert_int_equal(record_at(w, file).sequence, sequence + 1);
    }
}

static void
lose_grant(void *arg)
{
    struct world *w = arg;

    memset(w->ram->image + w->run, 0, LOCK_PLACE_BYTES);
}

/* For all that a knows, b has accepted the guest before its record was damaged. */
static void
a_grant_in_doubt_is_not_undone(void **state)
{
    struct world *w = *state;

    mount_without_timers(&w->a);
    mount_without_timers(&w->b);
    assert_int_equal(grant(&w->a, 1), 0);
    assert_int_equal(vmfs_guest_give_back(w->b.vol, "vm"), 0);
    assert_int_equal(vmfs_guest_take_back(w->a.vol, "vm"), 0);

    ram_lun_lose(w->ram, LUN_WRITE, LOCK_PLACE_BYTES, lose_grant, w);
    assert_int_equal(grant(&w->a, 1), BOT_EUNKNOWN);
    assert_int_equal(vmfs_lock_mend(w->a.vol, w->run), BOT_ECORRUPT);
    assert_true(lock_is_damage(vmfs_guest_take_back(w->a.vol, "vm")));

    assert_int_equal(vmfs_guest_take(w->b.vol, "vm"), 0);
    assert_int_equal(write_at(&w->a, "vms/vm/disk.img", 0, 'x'), -EIO);
}

/* --- records that no host holds --------------------------------------------------------------- */

static void
free_records_become_usable(void **state)
{
    struct world *w = *state;
    const struct vmfs_super *super = &w->a.vol->super;
    uint64_t file = make_file(&w->a, "file");
    const uint64_t others[] = { VMFS_VOLUME_OFFSET, vmfs_group_lock_address(super, 0),
                                super->root_inode << VMFS_BLOCK_SHIFT };

    for (enum damage how = ZEROS; how < DAMAGES; how++) {
        assert_int_equal(write_at(&w->a, "file", 0, (uint8_t)('0' + how)), 0);
        release(&w->a, file);
        uint64_t sequence = record_at(w, file).sequence;

        damage(w, file, how);
        assert_int_equal(read_at(&w->b, "file", 0), '0' + how);
        assert_true(record_at(w, file).sequence > sequence);

        for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
            damage(w, others[i], how);
            assert_int_equal(vmfs_lock_mend(w->b.vol, others[i]), 0);
        }
    }
}

static void
a_file_is_made_in_a_damaged_place(void **state)
{
    struct world *w = *state;
    uint64_t places[256];
    unsigned count = 0;

    /* Without a place that is ready, the lock is taken when the file is made. */
    mount_without_timers(&w->b);
    (void)make_file(&w->b, "first");
    mount_settle(&w->b);
    while (vmfs_lock_first_ready(w->b.vol, &places[count])) {
        release(&w->b, places[count]);
        w->ram->image[places[count] + 100] ^= 1;
        assert_true(++count < ARRAY_SIZE(places));
    }

    uint64_t second = make_file(&w->b, "second");
    bool was_damaged = false;
    for (unsigned i = 0; i < count; i++) {
        was_damaged |= places[i] == second;
        if (places[i] != second)
            w->ram->image[places[i] + 100] ^= 1;
    }
    assert_true(was_damaged);
}

/* Like one of release 0.5.0, or a frozen one. */
static void
a_host_that_does_not_answer_keeps_it_closed(void **state)
{
    struct world *w = *state;
    uint64_t file = make_file(&w->a, "file");

    mount_settle(&w->a);
    vmfs_mender_stop(w->a.vol);
    damage(w, file, ZEROS);
    assert_int_equal(vmfs_lock_mend(w->b.vol, file), BOT_ECORRUPT);

    assert_int_equal(fake_lockspace_recover(w->b.vol->ls, crash_a(w)), 0);
    assert_int_equal(read_at(&w->b, "file", 0), 'f');
}

static void
note_result(struct vmfs_flock *flock, int result)
{
    *(_Atomic int *)flock->arg = result;
}

static void
a_program_keeps_its_file_lock(void **state)
{
    struct world *w = *state;
    uint64_t file = make_file(&w->a, "file");
    struct vmfs_inode *inode = mount_walk(&w->a, "file");
    _Atomic int result = 1;
    struct vmfs_flock flock = {
        .vol = w->a.vol,
        .number = inode->number,
        .generation = inode->generation,
        .owner = 1,
        .mode = VMFS_FLOCK_EXCLUSIVE,
        .done = note_result,
        .arg = &result,
    };

    vmfs_flock_submit(&flock);
    assert_int_equal(result, 0);
    release(&w->a, file);
    damage(w, file, ZEROS);
    assert_int_equal(vmfs_lock_mend(w->b.vol, file), BOT_ECORRUPT);

    vmfs_flock_drop(w->a.vol, flock.number, flock.generation, flock.owner);
    assert_int_equal(vmfs_lock_mend(w->a.vol, file), 0);
    vmfs_inode_put(inode);
}

/* The guest's QEMU outlives the daemon, and the next one has no copy of the record. */
static void
a_restarted_daemon_does_not_give_its_guest_away(void **state)
{
    struct world *w = *state;
    struct relay *relay;

    assert_int_equal(vmfs_guest_release(w->a.vol, "vm"), 0);
    mount_down(&w->a);
    assert_int_equal(relay_create(&relay), 0);
    mount_up_with(&w->a, w->ram, 0, relay);
    assert_int_equal(vmfs_guest_take(w->a.vol, "vm"), 0);

    struct vmfs_inode *run = mount_walk(&w->a, "vms/vm/run.json");
    struct vmfs_inode left = { .number = run->number, .generation = run->generation };
    vmfs_inode_put(run);
    crash_a(w);
    left.vol = &(struct vmfs_volume){ .relay = relay };
    vmfs_guest_leave(&left, true); /* A real crash does not clear the entry. */

    damage(w, w->run, ZEROS);
    mount_up_with(&w->a, w->ram, 0, relay);
    assert_true(lock_is_damage(vmfs_guest_take(w->b.vol, "vm")));

    mount_down(&w->a);
    w->a.vol = NULL;
    relay_close(relay);
    assert_int_equal(vmfs_guest_take(w->b.vol, "vm"), 0);
}

static void
data_is_never_taken_for_a_lock(void **state)
{
    struct world *w = *state;
    struct vmfs_inode *file = mount_make(w->a.root, "file", S_IFREG | 0600);
    static uint8_t data[65536];

    assert_int_equal(vmfs_write(file, 0, memset(data, 'D', sizeof data), sizeof data), sizeof data);
    assert_int_equal(vmfs_fsync(file, true), 0);
    vmfs_inode_put(file);
    mount_settle(&w->a);

    const uint8_t *cluster = w->ram->image + VMFS_GROUPS_OFFSET;
    while (memcmp(cluster, data, sizeof data) != 0)
        cluster += sizeof data;
    uint64_t address = (uint64_t)(cluster - w->ram->image) + LOCK_PLACE_BYTES;
    assert_int_equal(vmfs_lock_mend(w->b.vol, address), BOT_ECORRUPT);
    assert_memory_equal(cluster, data, sizeof data);
}

/* --- a dead host's journal -------------------------------------------------------------------- */

static void
what_a_dead_holder_flushed_is_replayed(void **state)
{
    struct world *w = *state;
    const struct vmfs_super *super = &w->b.vol->super;
    struct vmfs_guest_info info;

    mount_without_timers(&w->a);
    assert_int_equal(write_at(&w->a, "vms/vm/disk.img", 5, 'j'), 0);
    unsigned slot = crash_a(w);
    uint64_t group = vmfs_group_of_block(super, w->run >> VMFS_BLOCK_SHIFT);
    damage(w, vmfs_group_lock_address(super, group), NOISE);
    damage(w, w->run, UNREADABLE);
    damage(w, w->disk, ZEROS);
    assert_int_equal(fake_lockspace_recover(w->b.vol->ls, slot), 0);
    assert_int_equal(vmfs_lock_mend(w->b.vol, vmfs_group_lock_address(super, group)), 0);

    /* Without a mirror, a free record would hide that the guest should run: the damage stays. */
    assert_int_equal(vmfs_lock_mend(w->b.vol, w->run), BOT_ECORRUPT);
    assert_true(lock_is_damage(vmfs_guest_show(w->b.vol, "vm", &info)));
    assert_int_equal(vmfs_guest_prepare(w->b.vol, "vm", guest_uuid, disks, 1), 0);
    assert_int_equal(vmfs_guest_take(w->b.vol, "vm"), 0);
    assert_int_equal(record_at(w, w->disk).parent, w->run);
    assert_int_equal(read_at(&w->b, "vms/vm/disk.img", 5), 'j');
}

/* Damages the record, which nobody holds, and returns what b sees once it has been made anew. */
static struct vmfs_guest_info
show_after_damage(struct world *w)
{
    struct vmfs_guest_info info;

    damage(w, w->run, NOISE);
    assert_int_equal(vmfs_lock_mend(w->b.vol, w->run), 0);
    assert_int_equal(vmfs_guest_show(w->b.vol, "vm", &info), 0);
    assert_false(info.owned);
    assert_memory_equal(info.uuid, guest_uuid, sizeof info.uuid);
    return info;
}

static void
the_desired_state_outlasts_its_record(void **state)
{
    struct world *w = *state;

    mount_without_timers(&w->a);
    assert_int_equal(fake_lockspace_recover(w->b.vol->ls, crash_a(w)), 0);
    struct vmfs_guest_info info = show_after_damage(w);
    assert_int_equal(info.wanted, VMFS_WANTED_RUNNING);
    assert_string_equal(info.wanted_by, "admin");

    /* A start that fails must leave it wanted. */
    assert_int_equal(vmfs_guest_prepare(w->b.vol, "vm", guest_uuid, disks, 1), 0);
    assert_int_equal(vmfs_guest_take_and_show(w->b.vol, "vm", &info), 0);
    assert_int_equal(info.wanted, VMFS_WANTED_RUNNING);

    assert_int_equal(vmfs_guest_set_wanted(w->b.vol, "vm", VMFS_WANTED_STOPPED, "drain"), 0);
    assert_int_equal(vmfs_guest_release(w->b.vol, "vm"), 0);
    info = show_after_damage(w);
    assert_int_equal(info.wanted, VMFS_WANTED_STOPPED);
    assert_string_equal(info.wanted_by, "drain");
}

static void
a_guest_from_before_the_upgrade_gets_its_copy(void **state)
{
    struct world *w = *state;
    struct vmfs_inode *run = mount_walk(&w->a, "vms/vm/run.json");

    assert_int_equal(vmfs_removexattr(run, VMFS_XATTR_WANTED), 0);
    vmfs_inode_put(run);
    assert_int_equal(vmfs_wanted_copy_all(w->a.vol), 0);

    assert_int_equal(fake_lockspace_recover(w->b.vol->ls, crash_a(w)), 0);
    assert_int_equal(show_after_damage(w).wanted, VMFS_WANTED_RUNNING);
}

/* As by `cp -a` of a running guest's folder. */
static void
a_copied_file_wants_nothing(void **state)
{
    struct world *w = *state;
    uint8_t bytes[VMFS_LOCK_APP_BYTES];
    struct vmfs_guest_info info;
    size_t length;

    struct vmfs_inode *run = mount_walk(&w->a, "vms/vm/run.json");
    struct vmfs_inode *guests = mount_walk(&w->a, "vms");
    struct vmfs_inode *folder = mount_make(guests, "twin", S_IFDIR | 0755);
    struct vmfs_inode *copy = mount_make(folder, "run.json", S_IFREG | 0640);
    assert_int_equal(vmfs_getxattr(run, VMFS_XATTR_WANTED, bytes, sizeof bytes, &length), 0);
    assert_int_equal(vmfs_setxattr(copy, VMFS_XATTR_WANTED, bytes, length, 0), 0);

    assert_int_equal(vmfs_guest_show(w->a.vol, "twin", &info), 0);
    assert_int_equal(info.wanted, VMFS_WANTED_NOTHING);
    assert_int_equal(vmfs_guest_prepare(w->a.vol, "twin", (uint8_t[16]){ 9 }, NULL, 0), 0);
    assert_int_equal(vmfs_guest_show(w->a.vol, "twin", &info), 0);
    assert_int_equal(info.wanted, VMFS_WANTED_NOTHING);

    vmfs_inode_put(copy);
    vmfs_inode_put(folder);
    vmfs_inode_put(guests);
    vmfs_inode_put(run);
}

/* Leaves images of the file and of a new node of its map in a's journal, and b with newer ones. */
static uint64_t
overtake_journal(struct world *w)
{
    uint64_t file = make_file(&w->a, "file");

    mount_without_timers(&w->a);
    assert_int_equal(write_at(&w->a, "vms/vm/disk.img", 5, 'j'), 0); /* holds the tail */
    for (unsigned mib = 1; mib < 120; mib += 2)
        assert_int_equal(write_at(&w->a, "file", mib, 'o'), 0);

    /* A reader's request would make a empty its journal. */
    release(&w->a, file);
    release(&w->a, w->a.root->lock->address);
    assert_int_equal(write_at(&w->b, "file", 2, 'n'), 0);
    release(&w->b, file);
    return file;
}

static void
what_it_had_released_is_not_replayed(void **state)
{
    struct world *w = *state;
    uint64_t file = overtake_journal(w);
    unsigned slot = crash_a(w);

    damage(w, file, ZEROS);
    assert_int_equal(fake_lockspace_recover(w->b.vol->ls, slot), 0);
    assert_int_equal(read_at(&w->b, "file", 2), 'n');
    assert_int_equal(read_at(&w->b, "file", 119), 'o');
}

static void
without_proof_nothing_is_replayed(void **state)
{
    struct world *w = *state;
    uint64_t file = overtake_journal(w);
    unsigned slot = crash_a(w);
    uint8_t *inode = w->ram->image + file + VMFS_BLOCK_BYTES;

    damage(w, file, ZEROS);
    inode[100] ^= 1;
    assert_int_equal(fake_lockspace_recover(w->b.vol->ls, slot), BOT_ECORRUPT);

    inode[100] ^= 1;
    assert_int_equal(fake_lockspace_recover(w->b.vol->ls, slot), 0);
    assert_int_equal(read_at(&w->b, "file", 2), 'n');
}

struct race {
    struct world *w;
    uint64_t inode; /* its byte offset */
    unsigned reads;
};

/* Precedes each I/O of the recovery, until the one after its first look at the inode. */
static void
checkpoint_after_first_look(void *arg)
{
    struct race *race = arg;
    struct ram_lun *ram = race->w->ram;

    race->reads += ram->call_offset == race->inode;
    if (race->reads == 2) {
        assert_int_equal(vmfs_checkpoint(race->w->b.vol, NULL), 0);
        return;
    }

    SCOPED_LOCK(&ram->mutex);
    ram->call_at = 1;
}

/* The blocks equal a's images when they are examined, and then b writes newer ones home. */
static void
a_replay_does_not_race_with_the_next_holder(void **state)
{
    struct world *w = *state;

    mount_without_timers(&w->a);
    mount_without_timers(&w->b);
    assert_int_equal(write_at(&w->a, "vms/vm/disk.img", 5, 'j'), 0); /* holds the tail */
    uint64_t file = make_file(&w->a, "file");
    release(&w->a, file);
    release(&w->a, w->a.root->lock->address);
    assert_int_equal(write_at(&w->b, "file", 2, 'n'), 0);

    unsigned slot = crash_a(w);
    struct race race = { .w = w, .inode = file + VMFS_BLOCK_BYTES };
    damage(w, file, ZEROS);
    w->ram->direct = true;
    ram_lun_call_in(w->ram, 1, checkpoint_after_first_look, &race);
    assert_int_equal(fake_lockspace_recover(w->b.vol->ls, slot), 0);
    ram_lun_call_in(w->ram, 0, NULL, NULL);
    assert_true(race.reads > 0);

    const struct vmfs_disk_inode *at_home = (const void *)(w->ram->image + race.inode);
    assert_int_equal(vmfs_checkpoint(w->b.vol, NULL), 0);
    assert_int_equal(le64toh(at_home->size), 2 * VMFS_MIB + 4096);
    assert_int_equal(vmfs_lock_mend(w->b.vol, file), 0);
}

/* The holder died in a checkpoint that had written all homes, but not the inode's mirror. */
static void
a_mirror_that_is_behind_is_replayed(void **state)
{
    struct world *w = *state;
    uint8_t *home = w->ram->image + w->disk + VMFS_BLOCK_BYTES;
    uint8_t old[VMFS_BLOCK_BYTES];

    mount_without_timers(&w->a);
    const struct vmfs_super *super = &w->b.vol->super;
    uint8_t *mirror = w->ram->image + (vmfs_mirror_of(super, home) << VMFS_BLOCK_SHIFT);
    memcpy(old, mirror, sizeof old);

    struct vmfs_inode *disk = mount_walk(&w->a, "vms/vm/disk.img");
    assert_int_equal(write_at(&w->a, "vms/vm/disk.img", 5, 'j'), 0);
    assert_int_equal(vmfs_checkpoint(w->a.vol, disk->lock->root), 0);
    vmfs_inode_put(disk);
    unsigned slot = crash_a(w);

    memcpy(mirror, old, sizeof old);
    assert_false(vmfs_mirror_matches(super, mirror, home));
    damage(w, w->run, ZEROS);
    assert_int_equal(fake_lockspace_recover(w->b.vol->ls, slot), 0);
    assert_true(vmfs_mirror_matches(super, mirror, home));
    assert_int_equal(vmfs_guest_prepare(w->b.vol, "vm", guest_uuid, disks, 1), 0);
}

static void
wipe(struct world *w, uint64_t address, size_t bytes)
{
    SCOPED_LOCK(&w->ram->mutex);
    memset(w->ram->image + address, 0, bytes);
}

static uint64_t
scrub_on_b(struct world *w)
{
    const struct vmfs_scrub_options options = { .vol = w->b.vol };
    struct vmfs_scrub_result result;

    assert_int_equal(vmfs_scrub(&w->ram->lun, w->b.vol->queue, &options, &result), 0);
    return result.damaged + result.undecided;
}

/* The guest's chunks and the heads of their group and of the journal's, with all their locks. */
static void
mirrors_stand_in_for_a_wiped_range(void **state)
{
    struct world *w = *state;
    const struct vmfs_super *super = &w->b.vol->super;
    const uint64_t cluster_bytes = vmfs_cluster_bytes(w->b.vol);
    struct lock_slot_info slots[LOCK_SLOTS_MAX];

    mount_without_timers(&w->a);
    assert_int_equal(write_at(&w->a, "vms/vm/disk.img", 5, 'j'), 0);
    unsigned slot = crash_a(w);
    assert_true(lockspace_slots(w->b.vol->ls, slots, LOCK_SLOTS_MAX) > 0);

    const uint64_t hit[] = { w->run, w->disk, slots[slot].journal_offset };
    for (size_t i = 0; i < ARRAY_SIZE(hit); i++) {
        uint64_t group = vmfs_group_of_block(super, hit[i] >> VMFS_BLOCK_SHIFT);

        wipe(w, vmfs_group_lock_address(super, group), cluster_bytes);
    }
    wipe(w, ROUND_DOWN(w->run, cluster_bytes), cluster_bytes);
    wipe(w, ROUND_DOWN(w->disk, cluster_bytes), cluster_bytes);

    assert_int_equal(fake_lockspace_recover(w->b.vol->ls, slot), 0);
    assert_int_equal(vmfs_guest_prepare(w->b.vol, "vm", guest_uuid, disks, 1), 0);
    assert_int_equal(vmfs_guest_take(w->b.vol, "vm"), 0);
    assert_int_equal(read_at(&w->b, "vms/vm/disk.img", 0), 'a');
    assert_int_equal(read_at(&w->b, "vms/vm/disk.img", 5), 'j');
    assert_int_equal(scrub_on_b(w), 0);
}

static void
a_scrub_has_records_rewritten(void **state)
{
    struct world *w = *state;
    uint64_t file = make_file(&w->a, "file");

    release(&w->a, file);
    mount_settle(&w->a);
    mount_settle(&w->b);
    damage(w, file, NOISE);
    damage(w, w->disk, ZEROS);
    damage(w, VMFS_VOLUME_OFFSET, UNREADABLE);
    assert_int_equal(scrub_on_b(w), 0);
    assert_true(is_whole(w, file) && is_whole(w, VMFS_VOLUME_OFFSET));
    assert_int_equal(record_at(w, w->disk).parent, w->run);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_patrol_saves_a_failover, setup, teardown),
        cmocka_unit_test_setup_teardown(the_patrol_reads_one_record_a_second, setup, teardown),
        cmocka_unit_test_setup_teardown(a_guest_changes_and_migrates, setup, teardown),
        cmocka_unit_test_setup_teardown(an_older_check_does_not_answer_for_new_damage, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_running_guest_is_not_taken_from_its_host, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_holder_releases_on_request, setup, teardown),
        cmocka_unit_test_setup_teardown(a_grant_in_doubt_is_not_undone, setup, teardown),
        cmocka_unit_test_setup_teardown(free_records_become_usable, setup, teardown),
        cmocka_unit_test_setup_teardown(a_file_is_made_in_a_damaged_place, setup, teardown),
        cmocka_unit_test_setup_teardown(a_host_that_does_not_answer_keeps_it_closed, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_program_keeps_its_file_lock, setup, teardown),
        cmocka_unit_test_setup_teardown(a_restarted_daemon_does_not_give_its_guest_away, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(data_is_never_taken_for_a_lock, setup, teardown),
        cmocka_unit_test_setup_teardown(what_a_dead_holder_flushed_is_replayed, setup, teardown),
        cmocka_unit_test_setup_teardown(the_desired_state_outlasts_its_record, setup_with_mirror,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_guest_from_before_the_upgrade_gets_its_copy,
                                        setup_with_mirror, teardown),
        cmocka_unit_test_setup_teardown(a_copied_file_wants_nothing, setup_with_mirror, teardown),
        cmocka_unit_test_setup_teardown(what_it_had_released_is_not_replayed, setup, teardown),
        cmocka_unit_test_setup_teardown(without_proof_nothing_is_replayed, setup, teardown),
        cmocka_unit_test_setup_teardown(a_replay_does_not_race_with_the_next_holder, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_mirror_that_is_behind_is_replayed, setup_with_mirror,
                                        teardown),
        cmocka_unit_test_setup_teardown(mirrors_stand_in_for_a_wiped_range, setup_with_mirror,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_scrub_has_records_rewritten, setup, teardown),
    };
    cmocka_set_test_filter(getenv("VMFS_TEST_FILTER"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
