/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Scrubbing finds a damaged block of every kind, and never takes for damage what hosts are only about to write. */
#include "tests/test.h"

#include "base/scope.h"
#include "lock/slot.h"
#include "tests/vmfs/block_samples.h"
#include "vmfs/format/bits.h"
#include "vmfs/fsck/scrub.h"
#include "vmfs/format/geometry.h"
#include "vmfs/meta/replay.h"
#include "vmfs/format/super.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LUN_BYTES      (512ull << 20)
#define CLUSTER_BYTES  65536u
#define INSIDE         100u             /* a byte of every block, lock and STATE */
#define AT_END         4095u            /* where locks and STATEs must be zero */
#define FILES_MIN      300u             /* that each host makes while the volume is scrubbed over and over */
#define FILES_LIFE     50u              /* after which it leaves, or dies */
#define FILES          6u               /* of a host at a time */
#define EXTENTS        60u              /* of a file: more than its inode has room for */

struct found {
    struct vmfs_scrub_damage damage[100];
    unsigned count;
    unsigned asked, end_at;             /* go_on() says no when it is asked for the 'end_at'th time; 0: never */
};

static void
add_damage(void *arg, const struct vmfs_scrub_damage *damage)
{
    struct found *found = arg;
    assert_in_range(found->count, 0, ARRAY_SIZE(found->damage) - 1);
    found->damage[found->count++] = *damage;
}

static bool
go_on(void *arg)
{
    struct found *found = arg;
    return ++found->asked != found->end_at;
}

static int
scrub(struct ram_lun *ram, struct found *found, struct vmfs_scrub_result *ret_result)
{
    const struct vmfs_scrub_options options = { .go_on = go_on, .damage = add_damage, .arg = found };
    struct lun_queue *queue;
    assert_int_equal(lun_queue_open(&ram->lun, &(struct lun_queue_options){ .role = "tool" }, &queue), 0);
    int err = vmfs_scrub(&ram->lun, queue, &options, ret_result);
    lun_queue_close(queue);
    return err;
}

/* --- damage --------------------------------------------------------------------------------------------------------------- */

/* What these say decides which other blocks are looked at, or whether they can be judged. */
static bool
leads_to_others(const struct sample *sample)
{
    return sample->kind == SAMPLE_STATE || sample->type == VMFS_BLOCK_VOLUME || sample->type == VMFS_BLOCK_CHUNKMAP ||
           sample->type == VMFS_BLOCK_CHUNK;
}

static void
flip(struct ram_lun *ram, uint64_t block, unsigned byte)
{
    ram->image[(block << VMFS_BLOCK_SHIFT) + byte] ^= 1;
}

static bool
is_found(const struct found *found, uint64_t block)
{
    for (unsigned i = 0; i < found->count; i++)
        if (found->damage[i].block == block)
            return true;
    return false;
}

static void
every_kind_of_block_is_checked(void **state)
{
    struct samples samples = { 0 };
    struct ram_lun *ram = samples_volume();
    struct vmfs_scrub_result result;
    struct found found = { 0 }, none = { 0 };
    unsigned flipped = 0;
    (void)state;
    samples_find(&samples, ram);
    assert_int_equal(scrub(ram, &none, &result), 0);
    assert_int_equal(result.damaged + result.undecided, 0);
    for (unsigned i = 0; i < samples.count; i++)
        if (!leads_to_others(&samples.items[i])) {
            flip(ram, samples.items[i].block, AT_END);
            flipped++;
        }
    assert_int_equal(scrub(ram, &found, &result), 0);
    for (unsigned i = 0; i < samples.count; i++)
        if (!leads_to_others(&samples.items[i])) {
            if (!is_found(&found, samples.items[i].block))
                fail_msg("a damaged %s (block %lu) is not seen", sample_names[samples.items[i].kind],
                         (unsigned long)samples.items[i].block);
            flip(ram, samples.items[i].block, AT_END);
        }
    assert_int_equal(result.damaged, flipped);
    assert_int_equal(result.undecided, 0);
    for (unsigned i = 0; i < samples.count; i++) {
        struct found one = { 0 };
        if (!leads_to_others(&samples.items[i]))
            continue;
        flip(ram, samples.items[i].block, INSIDE);
        assert_int_equal(scrub(ram, &one, &result), 0);
        assert_int_equal(result.damaged, 1);
        assert_int_equal(one.damage[0].block, samples.items[i].block);
        flip(ram, samples.items[i].block, INSIDE);
    }
    mount_lun_check_and_free(ram);
}

/* --- what cannot be read -------------------------------------------------------------------------------------------------- */

static struct {
    const struct lun_ops *below;
    uint64_t offset;
    int error;
} bad;

static void
submit_but_bad(struct lun_queue *queue, struct lun_io *io)
{
    if (io->op == LUN_READ && io->offset <= bad.offset && bad.offset < io->offset + io->iov->iov_len)
        io->done(io, bad.error);
    else
        bad.below->submit(queue, io);
}

static void
a_bad_sector_is_damage_but_no_time_out(void **state)
{
    struct ram_lun *ram = mount_lun(LUN_BYTES, false);
    struct vmfs_scrub_result result;
    struct found found = { 0 };
    struct lun_ops ops = *ram->lun.ops;
    (void)state;
    bad.below = ram->lun.ops;
    bad.offset = VMFS_GROUPS_OFFSET + VMFS_GROUP_SUMMARY * VMFS_BLOCK_BYTES;
    bad.error = -EIO;
    ops.submit = submit_but_bad;
    ram->lun.ops = &ops;
    assert_int_equal(scrub(ram, &found, &result), 0);
    assert_int_equal(result.damaged, 1);
    assert_int_equal(found.damage[0].block, bad.offset >> VMFS_BLOCK_SHIFT);
    assert_int_equal(found.damage[0].error, -EIO);
    bad.error = BOT_EUNKNOWN;
    assert_int_equal(scrub(ram, &found, &result), BOT_EUNKNOWN);
    ram->lun.ops = bad.below;
    mount_lun_check_and_free(ram);
}

/* --- lost writes ---------------------------------------------------------------------------------------------------------- */

static void *
block_of_type(struct samples *samples, unsigned type)
{
    for (unsigned i = 0; i < samples->count; i++)
        if (samples->items[i].type == type)
            return samples->ram->image + (samples->items[i].block << VMFS_BLOCK_SHIFT);
    fail_msg("no %s", sample_names[type]);
    return NULL;
}

static void
expect_damage(struct ram_lun *ram, const void *block)
{
    struct vmfs_scrub_result result;
    struct found found = { 0 };
    assert_int_equal(scrub(ram, &found, &result), 0);
    assert_int_equal(result.damaged, block ? 1 : 0);
    assert_int_equal(result.undecided, 0);
    if (block)
        assert_int_equal(found.damage[0].block, (uint64_t)((const uint8_t *)block - ram->image) >> VMFS_BLOCK_SHIFT);
}

/* A host comes to slot 0 and takes the lock of the first group. */
static void
take_group(struct ram_lun *ram)
{
    static const uint8_t uuid[16] = { 1 };
    uint8_t *at = ram->image + VMFS_STATE_OFFSET, *place = ram->image + VMFS_GROUPS_OFFSET;
    struct lock_record record;
    struct slot_state state;
    struct vmfs_super super;
    vmfs_super_decode(ram->image + VMFS_SUPER0_OFFSET, &super);
    assert_int_equal(slot_state_decode(at, 0, super.volume_key, &state), 0);
    state = slot_state_joined(&state, uuid, "test", 1);
    slot_state_encode(&state, at);
    assert_int_equal(lock_record_decode(place, VMFS_GROUPS_OFFSET, &record), 0);
    record.mode = LOCK_EXCLUSIVE;
    record.owner = (struct lock_host){ .slot = 0, .generation = state.generation };
    lock_record_encode(&record, place);
}

/* Each block of the group is whole, but one is as it was some time ago. */
static void
what_does_not_fit_together_is_damage(void **arg)
{
    struct samples samples = { 0 };
    struct ram_lun *ram = samples_volume();
    (void)arg;
    samples_find(&samples, ram);
    struct vmfs_disk_bitmap *bitmap = block_of_type(&samples, VMFS_BLOCK_BITMAP);
    struct vmfs_disk_summary *summary = block_of_type(&samples, VMFS_BLOCK_SUMMARY);
    const uint8_t *chunk = block_of_type(&samples, VMFS_BLOCK_CHUNK);
    uint32_t cluster = (uint32_t)((uint64_t)(chunk - ram->image - VMFS_GROUPS_OFFSET) / CLUSTER_BYTES);
    bits_set(bitmap->bits, cluster, false);
    vmfs_block_seal(bitmap);
    expect_damage(ram, summary);
    summary->clusters_free = htole32(le32toh(summary->clusters_free) + 1);
    vmfs_block_seal(summary);
    expect_damage(ram, bitmap);

    /* Whoever has the lock may have the newer blocks in its journal; until it has left, or was recovered. */
    uint8_t *place = ram->image + VMFS_GROUPS_OFFSET, lock[LOCK_RECORD_BYTES], state[SLOT_BLOCK_BYTES];
    memcpy(lock, place, sizeof lock);
    memcpy(state, ram->image + VMFS_STATE_OFFSET, sizeof state);
    take_group(ram);
    expect_damage(ram, NULL);
    memcpy(ram->image + VMFS_STATE_OFFSET, state, sizeof state);
    expect_damage(ram, bitmap);
    memcpy(place, lock, sizeof lock);

    bits_set(bitmap->bits, cluster, true);
    vmfs_block_seal(bitmap);
    summary->clusters_free = htole32(le32toh(summary->clusters_free) - 1);
    vmfs_block_seal(summary);
    mount_lun_check_and_free(ram);
}

/* --- what is only in a journal -------------------------------------------------------------------------------------------- */

static bool
journal_is_dirty(struct ram_lun *ram, struct mount_host *host)
{
    struct lock_slot_info slots[LOCK_SLOTS_MAX];
    unsigned slot = lockspace_self(host->vol->ls).slot;
    struct lun_queue *queue;
    bool dirty;
    assert_int_equal(lun_queue_open(&ram->lun, &(struct lun_queue_options){ .role = "tool" }, &queue), 0);
    assert_in_range(lockspace_slots(host->vol->ls, slots, LOCK_SLOTS_MAX), slot + 1, LOCK_SLOTS_MAX);
    assert_int_equal(vmfs_replay_needed(queue, &host->vol->super, slot, &slots[slot], &dirty), 0);
    lun_queue_close(queue);
    return dirty;
}

/* A host dies while it writes a block home: the block is torn until the host is recovered. */
static void
a_dead_hosts_journal_may_have_it(void **state)
{
    struct ram_lun *ram = mount_lun(LUN_BYTES, false);
    struct mount_host a, b;
    struct vmfs_scrub_result result;
    struct found found = { 0 };
    struct stat st;
    (void)state;
    mount_up(&a, ram, 0);
    mount_up(&b, ram, 1);
    struct vmfs_inode *file = mount_make(b.root, "file", S_IFREG | 0600);
    assert_int_equal(vmfs_stat(file, &st), 0);
    assert_int_equal(vmfs_checkpoint(b.vol, NULL), 0);
    do
        assert_int_equal(vmfs_setxattr(file, "user.a", "b", 1, 0) || vmfs_fsync(file, false), 0);
    while (!journal_is_dirty(ram, &b));
    unsigned slot = lockspace_self(b.vol->ls).slot;
    vmfs_inode_put(file);
    mount_crash(&b);
    flip(ram, st.st_ino + 1, INSIDE);
    const struct vmfs_scrub_options options = { .damage = add_damage, .arg = &found, .wait_ms = 1 };
    assert_int_equal(vmfs_scrub(&ram->lun, a.vol->queue, &options, &result), 0);
    assert_int_equal(result.damaged, 0);
    assert_int_equal(result.undecided, 1);
    assert_int_equal(fake_lockspace_recover(a.vol->ls, slot), 0);
    assert_int_equal(vmfs_scrub(&ram->lun, a.vol->queue, &options, &result), 0);
    assert_int_equal(result.damaged + result.undecided, 0);
    mount_down(&a);
    mount_lun_check_and_free(ram);
}

/* --- hosts at work -------------------------------------------------------------------------------------------------------- */

struct worker {
    struct ram_lun *ram;
    struct mount_host *heir;            /* recovers it when it dies */
    unsigned number;
    _Atomic unsigned made;
    _Atomic bool stop;
    pthread_t thread;
};

struct names {
    char own;                           /* what they begin with */
    char names[2 * FILES][256];
    unsigned count;
};

/* A file with a tree, attributes in a block of their own and a snapshot. */
static void
make_file(struct vmfs_inode *dir, const char *name)
{
    static const uint8_t data[4096] __attribute__((aligned(4096)));
    char value[3000];
    uint32_t epoch;
    struct vmfs_inode *file = mount_make(dir, name, S_IFREG | 0600);
    memset(value, 'x', sizeof value);
    assert_int_equal(vmfs_setxattr(file, "user.long", value, sizeof value, 0), 0);
    for (uint64_t n = 0; n < EXTENTS; n++) {
        assert_int_equal(vmfs_write(file, n * (128u << 10), data, sizeof data), sizeof data);
        if (n == EXTENTS / 2)
            assert_int_equal(vmfs_snapshot_take(file, "s", &epoch), 0);
    }
    vmfs_inode_put(file);
}

static void
add_name(void *arg, const char *name)
{
    struct names *names = arg;
    if (name[0] == names->own && names->count < ARRAY_SIZE(names->names))
        snprintf(names->names[names->count++], sizeof names->names[0], "%s", name);
}

/* What an earlier life has left. */
static void
remove_old(struct vmfs_inode *dir, unsigned number)
{
    struct names names = { .own = (char)('0' + number) };
    (void)mount_list(dir, add_name, &names);
    for (unsigned i = 0; i < names.count; i++)
        assert_int_equal(vmfs_unlink(dir, names.names[i]), 0);
}

/* Long names: the directory needs nodes. */
static const char *
name_of(const struct worker *worker, unsigned n, char name[256])
{
    snprintf(name, 256, "%u-%0200u", worker->number, n);
    return name;
}

static void
make_files(struct worker *worker, struct vmfs_volume *vol, struct vmfs_inode *dir)
{
    char name[256];
    for (unsigned n = 0; n < FILES_LIFE; n++) {
        make_file(dir, name_of(worker, n, name));
        if (n >= FILES)
            assert_int_equal(vmfs_unlink(dir, name_of(worker, n - FILES, name)), 0);
        if (n % 5 == 0)
            assert_int_equal(vmfs_checkpoint(vol, NULL), 0);
        atomic_fetch_add(&worker->made, 1);
    }
}

static void *
work(void *arg)
{
    struct worker *worker = arg;
    struct mount_host host;
    for (unsigned life = 0; !atomic_load(&worker->stop); life++) {
        mount_up(&host, worker->ram, worker->number);
        unsigned slot = lockspace_self(host.vol->ls).slot;
        remove_old(host.root, worker->number);
        make_files(worker, host.vol, host.root);
        if (life % 2) {
            mount_down(&host);
            continue;
        }
        mount_crash(&host);
        assert_int_equal(fake_lockspace_recover(worker->heir->vol->ls, slot), 0);
    }
    return NULL;
}

/* Hosts come and go, and die. */
static void
hosts_at_work_raise_no_alarm(void **state)
{
    struct ram_lun *ram = mount_lun(LUN_BYTES, false);
    struct mount_host heir;
    struct worker workers[2] = { { .ram = ram, .heir = &heir, .number = 0 }, { .ram = ram, .heir = &heir, .number = 1 } };
    struct vmfs_scrub_result result;
    (void)state;
    mount_up(&heir, ram, 2);
    for (unsigned i = 0; i < 2; i++)
        assert_int_equal(pthread_create(&workers[i].thread, NULL, work, &workers[i]), 0);
    while (atomic_load(&workers[0].made) < FILES_MIN || atomic_load(&workers[1].made) < FILES_MIN) {
        struct found found = { 0 };
        assert_int_equal(scrub(ram, &found, &result), 0);
        if (found.count)
            print_error("%s %lu: %s\n", found.damage[0].kind, (unsigned long)found.damage[0].block, found.damage[0].why);
        assert_int_equal(result.damaged + result.undecided, 0);
    }
    for (unsigned i = 0; i < 2; i++) {
        atomic_store(&workers[i].stop, true);
        pthread_join(workers[i].thread, NULL);
    }
    mount_down(&heir);
    mount_lun_check_and_free(ram);
}

/* --- its end -------------------------------------------------------------------------------------------------------------- */

static void
it_ends_when_it_shall(void **state)
{
    struct ram_lun *ram = mount_lun(LUN_BYTES, false);
    struct vmfs_scrub_result result;
    struct found found = { .end_at = 3 };
    (void)state;
    assert_int_equal(scrub(ram, &found, &result), -ECANCELED);
    ram_lun_fail_at(ram, 5, -EIO, true);
    found = (struct found){ 0 };
    assert_int_equal(scrub(ram, &found, &result), -EIO);
    ram_lun_fail_at(ram, 0, 0, false);
    mount_lun_check_and_free(ram);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_kind_of_block_is_checked),
        cmocka_unit_test(a_bad_sector_is_damage_but_no_time_out),
        cmocka_unit_test(what_does_not_fit_together_is_damage),
        cmocka_unit_test(a_dead_hosts_journal_may_have_it),
        cmocka_unit_test(hosts_at_work_raise_no_alarm),
        cmocka_unit_test(it_ends_when_it_shall),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
