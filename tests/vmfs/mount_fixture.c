/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"
#include "tests/vmfs/mount_fixture.h"

#include "vmfs/format/mirror.h"
#include "vmfs/fsck/gaps.h"
#include "vmfs/space/group.h"
#include "vmfs/volume/feature.h"
#include "vmfs/data/fold.h"
#include "vmfs/meta/journal_private.h"
#include "vmfs/space/freeq.h"
#include "vmfs/fsck/fsck.h"
#include "vmfs/space/group_private.h"
#include "vmfs/volume/mkfs.h"

#include <stdio.h>
#include <errno.h>
#include <string.h>

struct ram_lun *
mount_lun(uint64_t size, bool volatile_cache)
{
    return mount_lun_with(size, volatile_cache, 512);
}

struct ram_lun *
mount_lun_with(uint64_t size, bool volatile_cache, uint32_t block_bytes)
{
    struct vmfs_mkfs_options options = { .label = "test", .zone = "red", .slots = 16, .lockop = LOCK_BY_CAW,
                                         .fence = LOCK_FENCE_PR };
    struct vmfs_mkfs_verdict verdict = { .probed = true, .caw = true, .pr_type = 7, .xcopy = true };
    struct ram_lun *ram = ram_lun_new(size, volatile_cache);
    struct vmfs_super super;
    struct lun_queue *queue;
    char why[256] = "";
    ram->lun.info.block_bytes = block_bytes;
    options.uuid[0] = 9;
    options.partial_cow = getenv("BOTELLA_TEST_PARTIAL_COW");
    const char *mirror = getenv("BOTELLA_TEST_MIRROR");
    options.mirror = mirror;
    options.no_full_mirror = mirror && strcmp(mirror, "0.6.0") == 0;
    assert_int_equal(vmfs_mkfs_plan(&options, &ram->lun.info, &verdict, &super, why, sizeof why), 0);
    assert_int_equal(lun_queue_open(&ram->lun, &(struct lun_queue_options){ .role = "tool" }, &queue), 0);
    assert_int_equal(vmfs_mkfs_write(&ram->lun, queue, &super), 0);
    lun_queue_close(queue);
    return ram;
}

static void
tell_finding(void *arg, const struct fsck_finding *finding)
{
    (void)arg;
    if (finding->severity != FSCK_NOTE)
        print_error("fsck: %s: block %lu, inode %lu: %s\n", finding->code, (unsigned long)finding->block,
                    (unsigned long)finding->inode, finding->text);
}

struct fsck_result
mount_lun_check(struct ram_lun *ram)
{
    const struct fsck_options options = { .finding = tell_finding };
    struct fsck_result result;
    struct lun_queue *queue;
    fake_lockspace_detach(&ram->lun);
    ram->lun.info.size_bytes = ram->size_bytes;         /* as who opens it now sees it */
    assert_int_equal(lun_queue_open(&ram->lun, &(struct lun_queue_options){ .role = "tool" }, &queue), 0);
    assert_int_equal(vmfs_fsck(&ram->lun, queue, &options, &result), 0);
    lun_queue_close(queue);
    assert_int_equal(result.errors + result.leaks, 0);
    return result;
}

struct fsck_result
mount_lun_check_and_free(struct ram_lun *ram)
{
    struct fsck_result result = mount_lun_check(ram);
    ram_lun_free(ram);
    return result;
}

uint64_t
mount_lun_free(struct ram_lun *ram)
{
    return mount_lun_check_and_free(ram).clusters_used;
}

void
mount_up(struct mount_host *host, struct ram_lun *ram, unsigned number)
{
    mount_up_with(host, ram, number, NULL);
}

void
mount_up_with(struct mount_host *host, struct ram_lun *ram, unsigned number, struct relay *relay)
{
    const char *const zones[] = { "blue", "red", NULL };
    struct vmfs_mount_options options = { .host_name = "test", .zones = zones, .lock_timeout_ms = 10000, .relay = relay };
    char why[256] = "";
    memset(options.host_uuid, (int)number + 1, sizeof options.host_uuid);
    int err = vmfs_mount(&ram->lun, &options, &host->vol, why, sizeof why);
    if (err)
        fail_msg("host %u does not mount: %s (%s)", number, bot_strerror(err), why);
    assert_int_equal(vmfs_inode_get(host->vol, vmfs_root(host->vol), 0, &host->root), 0);
}

void
mount_without_freeq_thread(struct mount_host *host)
{
    vmfs_freeq_close(host->vol);
    assert_int_equal(vmfs_freeq_open(host->vol, true), 0);
    assert_int_equal(vmfs_freeq_step(host->vol), 0);        /* the thread may not have acquired a group yet */
}

void
mount_without_timers(struct mount_host *host)
{
    struct vmfs_journal *journal = host->vol->journal;
    vmfs_folds_stop(host->vol);
    mount_without_freeq_thread(host);
    pthread_mutex_lock(&journal->mutex);
    journal->options.no_background = true;
    pthread_mutex_unlock(&journal->mutex);
    assert_int_equal(vmfs_checkpoint(host->vol, NULL), 0);
}

void
mount_settle(struct mount_host *host)
{
    for (unsigned n = 0; n < 8; n++)
        assert_int_equal(vmfs_freeq_step(host->vol), 0);
    assert_int_equal(vmfs_checkpoint(host->vol, NULL), 0);
}

static bool
upkeep_round(struct vmfs_volume *vol, struct vmfs_features *features, struct vmfs_gaps *gaps, uint64_t now_ms)
{
    int err = vmfs_features_step(vol, features);
    if (err != -EAGAIN && err != BOT_ELOCKED)
        assert_int_equal(err, 0);

    bool has_more;
    assert_int_equal(vmfs_checkpoint(vol, NULL), 0);
    assert_int_equal(vmfs_groups_refresh(vol), 0);
    assert_int_equal(vmfs_gaps_step(gaps, now_ms, &has_more), 0);

    struct vmfs_gaps_count count = vmfs_gaps_count(gaps);
    return vmfs_full_mirror_is_on(&vol->super) && !count.blocks && !count.unchecked;
}

void
mount_upgrade(struct mount_host *hosts, unsigned count)
{
    struct vmfs_features features[2] = { { .may_add = true }, { .may_add = true } };
    struct vmfs_gaps *gaps[2];
    assert_in_range(count, 1, 2);
    for (unsigned n = 0; n < count; n++)
        assert_int_equal(vmfs_gaps_open(hosts[n].vol, &gaps[n]), 0);

    unsigned done = 0;
    for (uint64_t round = 0; done < count; round++) {
        assert_true(round < 200);
        done = 0;
        for (unsigned n = 0; n < count; n++)
            done += upkeep_round(hosts[n].vol, &features[n], gaps[n], round * 3600000);
    }

    for (unsigned n = 0; n < count; n++)
        vmfs_gaps_close(gaps[n]);
}

void
mount_down(struct mount_host *host)
{
    vmfs_inode_put(host->root);
    assert_int_equal(vmfs_unmount(host->vol), 0);
}

void
mount_crash(struct mount_host *host)
{
    fake_lockspace_kill(host->vol->ls, true);
    vmfs_inode_put(host->root);
    (void)!vmfs_unmount(host->vol);
}

struct vmfs_inode *
mount_make(struct vmfs_inode *dir, const char *name, mode_t mode)
{
    struct vmfs_new what = { .mode = mode, .uid = 1000, .gid = 100 };
    struct vmfs_inode *inode;
    int err = vmfs_make(dir, name, &what, &inode);
    if (err)
        fail_msg("cannot make %s: %s", name, bot_strerror(err));
    return inode;
}

/* Frees what was deleted, and lets the search for free places begin at the first one. */
static void
look_from_the_start(struct vmfs_volume *vol)
{
    struct vmfs_group *group;
    struct vmfs_tx *tx;
    assert_int_equal(vmfs_freeq_drain(vol, 20000), 0);
    assert_int_equal(vmfs_tx_begin(vol, 1, &tx), 0);
    TAILQ_FOREACH(group, &vol->groups->owned, link)
        group->chunk_hint[VMFS_CHUNK_INODES] = 0;
    vmfs_tx_abort(tx);
}

struct vmfs_inode *
mount_make_at(struct mount_host *host, uint64_t number)
{
    look_from_the_start(host->vol);
    for (unsigned i = 0; i < 200; i++) {
        char name[16];
        snprintf(name, sizeof name, "new%u", i);
        struct vmfs_inode *inode = mount_make(host->root, name, S_IFREG | 0600);
        if (vmfs_inode_number(inode) == number)
            return inode;
        vmfs_inode_put(inode);
    }
    return NULL;
}

struct vmfs_inode *
mount_walk(struct mount_host *host, const char *path)
{
    struct vmfs_inode *inode;
    int err = vmfs_walk(host->vol, path, &inode);
    if (err)
        fail_msg("no %s: %s", path, bot_strerror(err));
    return inode;
}

struct list_args {
    void (*each)(void *arg, const char *name);
    void *arg;
    unsigned count, total;
    uint64_t cookie;
};

static bool
list_entry(void *arg, const char *name, uint64_t inode, uint32_t generation, uint8_t type, uint64_t cookie)
{
    struct list_args *args = arg;
    (void)inode, (void)generation, (void)type;
    if (args->each)
        args->each(args->arg, name);
    args->count++;
    args->cookie = cookie;
    return true;
}

unsigned
mount_list(struct vmfs_inode *dir, void (*each)(void *arg, const char *name), void *arg)
{
    struct list_args args = { .each = each, .arg = arg };
    do {
        args.count = 0;
        assert_int_equal(vmfs_readdir(dir, args.cookie, list_entry, &args), 0);
        args.total += args.count;
    } while (args.count);
    return args.total;
}

nlink_t
mount_links(struct vmfs_inode *inode)
{
    struct stat st;
    assert_int_equal(vmfs_stat(inode, &st), 0);
    return st.st_nlink;
}

void
mount_check_reaped(struct vmfs_inode *inode)
{
    struct stat before, after;
    assert_int_equal(vmfs_stat(inode, &before), 0);
    assert_int_equal(vmfs_snapshot_reap(inode), 0);
    assert_int_equal(vmfs_stat(inode, &after), 0);
    assert_int_equal(before.st_blocks, after.st_blocks);
}
