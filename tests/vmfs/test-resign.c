/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A copy of a volume that hosts were writing to becomes a volume of its own, beside the original, wherever that is interrupted. */
#include "tests/test.h"

#include "base/scope.h"
#include "tests/vmfs/mount_fixture.h"
#include "vmfs/format/geometry.h"
#include "vmfs/space/group.h"
#include "vmfs/volume/recover.h"
#include "vmfs/volume/resign.h"
#include "vmfs/format/super.h"
#include "vmfs/volume/volume.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#define SIZE  (512ull << 20)
#define CONF  "name = web\n"
#define LATER "uuid = another\n"

static const uint8_t uuid[16] = { 1, 2, 3 };
static const char *const disks[] = { "disk0.img" };
static uint8_t data[4096] __attribute__((aligned(4096)));

static void
set_id(struct ram_lun *ram, uint8_t id)
{
    ram->lun.info.id_length = 1;
    ram->lun.info.id[0] = id;
}

static struct vmfs_super
super_of(struct ram_lun *ram)
{
    struct vmfs_super super;
    struct lun_queue *queue;
    assert_int_equal(lun_queue_open(&ram->lun, &(struct lun_queue_options){ .role = "tool" }, &queue), 0);
    assert_int_equal(vmfs_super_find(queue, lun_size(&ram->lun), &super, NULL, NULL, 0), 0);
    lun_queue_close(queue);
    return super;
}

static int
try_mount(struct ram_lun *ram)
{
    const struct vmfs_mount_options options = { .host_name = "test", .host_uuid = { 77 } };
    struct vmfs_volume *vol;
    char why[512];
    int err = vmfs_mount(&ram->lun, &options, &vol, why, sizeof why);
    return err ? err : vmfs_unmount(vol);
}

/* Every guest gets the next UUID. */
static int
renew(void *arg, const char *guest, const char *text, char **ret_text, uint8_t ret_uuid[16])
{
    uint8_t *next = arg;
    assert_string_equal(guest, "web");
    assert_memory_equal(text, CONF, strlen(CONF));
    memset(ret_uuid, (*next)++, 16);
    *ret_text = strdup(CONF LATER);
    return *ret_text ? 0 : -ENOMEM;
}

static struct vmfs_super
resign(struct ram_lun *ram, const char *label)
{
    uint8_t next = 0x90;
    const struct vmfs_resign_options options = { .label = label, .by = "resign", .renew = renew, .arg = &next };
    struct vmfs_super super;
    char why[512] = "";
    int err = vmfs_resign(&ram->lun, &options, &super, why, sizeof why);
    if (err)
        fail_msg("it is not resigned: %s (%s)", bot_strerror(err), why);
    return super;
}

/* --- a volume in use ---------------------------------------------------------------------------------------------------------- */

struct world {
    struct ram_lun *ram;
    struct mount_host a, b;
    struct vmfs_inode *disk;
    pthread_t thread;
    _Atomic bool enough;
};

/* What is going on when the array makes its copy: changes of names and maps. */
static void *
write_on(void *arg)
{
    struct world *w = arg;
    char name[32];
    for (unsigned n = 0; !w->enough; n++) {
        snprintf(name, sizeof name, "file%u", n % 50);
        struct vmfs_inode *file;
        if (vmfs_make(w->b.root, name, &(struct vmfs_new){ .mode = S_IFREG | 0600 }, &file) == 0) {
            assert_int_equal(vmfs_write(file, 0, data, sizeof data), sizeof data);
            vmfs_inode_put(file);
        } else {
            assert_int_equal(vmfs_unlink(w->b.root, name), 0);
        }
    }
    return NULL;
}

static void
write_text(struct vmfs_inode *dir, const char *name, const char *text)
{
    struct vmfs_inode *file = mount_make(dir, name, S_IFREG | 0640);
    assert_int_equal(vmfs_write(file, 0, text, strlen(text)), strlen(text));
    assert_int_equal(vmfs_fsync(file, false), 0);
    vmfs_inode_put(file);
}

static void
up(struct world *w)
{
    struct vmfs_super super;
    char why[256];
    memset(w, 0, sizeof *w);
    memset(data, 'x', sizeof data);
    w->ram = mount_lun(SIZE, true);
    set_id(w->ram, 1);
    assert_int_equal(vmfs_resign_same(&w->ram->lun, NULL, &super, why, sizeof why), 0);
    mount_up(&w->a, w->ram, 0);
    mount_up(&w->b, w->ram, 1);
    assert_int_equal(vmfs_guest_prepare(w->a.vol, "web", uuid, NULL, 0), 0);
    struct vmfs_inode *dir = mount_walk(&w->a, "vms/web");
    write_text(dir, "guest.conf", CONF);
    w->disk = mount_make(dir, "disk0.img", S_IFREG | 0600);
    vmfs_inode_put(dir);
    assert_int_equal(vmfs_guest_prepare(w->a.vol, "web", uuid, disks, 1), 0);
    assert_int_equal(vmfs_guest_take(w->a.vol, "web"), 0);
    assert_int_equal(vmfs_guest_set_wanted(w->a.vol, "web", VMFS_WANTED_RUNNING, "root"), 0);
    assert_int_equal(vmfs_write(w->disk, 0, data, sizeof data), sizeof data);
    assert_int_equal(vmfs_fsync(w->disk, false), 0);
    assert_int_equal(pthread_create(&w->thread, NULL, write_on, w), 0);
}

/* What the array copies at some instant; 'id' is that of the new LUN. */
static struct ram_lun *
copy(struct world *w, uint8_t id)
{
    struct ram_lun *copied = ram_lun_record_copy(w->ram);
    ram_lun_record(w->ram, false);
    set_id(copied, id);
    return copied;
}

static void
down(struct world *w)
{
    w->enough = true;
    pthread_join(w->thread, NULL);
    assert_int_equal(vmfs_write(w->disk, 4096, data, sizeof data), sizeof data);
    assert_int_equal(vmfs_guest_release(w->a.vol, "web"), 0);
    vmfs_inode_put(w->disk);
    mount_down(&w->a);
    mount_down(&w->b);
    mount_lun_free(w->ram);
}

static void
check_text(struct mount_host *host, const char *path, const char *expected)
{
    char text[256] = "";
    struct vmfs_inode *file = mount_walk(host, path);
    assert_int_equal(vmfs_read(file, 0, text, sizeof text - 1), strlen(expected));
    assert_string_equal(text, expected);
    vmfs_inode_put(file);
}

/* Uses a copy that was resigned: the guest is there, another one, and not wanted. */
static void
use(struct ram_lun *ram)
{
    struct mount_host host;
    struct vmfs_guest_info info;
    uint8_t block[4096];
    char why[256];
    mount_up(&host, ram, 5);
    assert_int_equal(vmfs_recover_all(host.vol->ls, &host.vol->super, why, sizeof why), 0);     /* it may have died after the last step */
    check_text(&host, "vms/web/guest.conf", CONF LATER);
    assert_int_equal(vmfs_guest_show(host.vol, "web", &info), 0);
    assert_int_equal(info.uuid[0], 0x90);
    assert_false(info.owned);
    assert_int_equal(info.wanted, VMFS_WANTED_STOPPED);
    assert_string_equal(info.wanted_by, "resign");
    assert_int_equal(vmfs_guest_prepare(host.vol, "web", info.uuid, disks, 1), 0);
    assert_int_equal(vmfs_guest_take(host.vol, "web"), 0);
    struct vmfs_inode *disk = mount_walk(&host, "vms/web/disk0.img");
    assert_int_equal(vmfs_read(disk, 0, block, sizeof block), sizeof block);
    assert_memory_equal(block, data, sizeof block);
    assert_int_equal(vmfs_write(disk, 8192, block, sizeof block), sizeof block);
    vmfs_inode_put(disk);
    assert_int_equal(vmfs_guest_release(host.vol, "web"), 0);
    mount_down(&host);
}

/* --- tests -------------------------------------------------------------------------------------------------------------------- */

/* Takes a copy for the original. */
static void
replace(struct ram_lun *ram, const struct vmfs_super *original)
{
    struct vmfs_super super;
    char why[256];
    assert_int_equal(try_mount(ram), BOT_EIDENTITY);
    assert_int_equal(vmfs_resign_same(&ram->lun, NULL, &super, why, sizeof why), 0);
    assert_memory_equal(super.uuid, original->uuid, 16);
    assert_string_equal(super.label, original->label);
}

static void
is_used_beside_its_original(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    struct vmfs_super original = super_of(w.ram);
    for (uint8_t id = 2; id < 8; id++) {
        struct ram_lun *copied = copy(&w, id);
        assert_int_equal(try_mount(copied), BOT_EIDENTITY);
        struct vmfs_super super = resign(copied, id == 3 ? "mine" : NULL);
        assert_memory_not_equal(super.uuid, original.uuid, 16);
        assert_memory_equal(vmfs_super_made_as(&super), original.uuid, 16);
        if (id == 3)
            assert_string_equal(super.label, "mine");
        else
            assert_memory_equal(super.label, "test-", 5);
        use(copied);
        if (id == 4) {                                      /* a copy of the copy */
            struct ram_lun *again = ram_lun_copy(copied);
            set_id(again, 99);
            replace(again, &super);
            use(again);
            mount_lun_free(again);
        }
        mount_lun_free(copied);
    }
    assert_memory_equal(super_of(w.ram).uuid, original.uuid, 16);
    down(&w);
}

/* Dies at each write: it is a copy still, or has to be done again, or is done; and doing it again does it. */
static void
a_cut_anywhere_is_made_good_by_the_next_try(void **state)
{
    struct world w;
    unsigned unfinished = 0, refused = 0, done = 0;
    struct vmfs_super super;
    char why[256];
    (void)state;
    up(&w);
    struct ram_lun *copied = copy(&w, 2);
    down(&w);
    struct ram_lun *before = ram_lun_record_copy(copied);
    (void)resign(copied, NULL);
    for (size_t cut = 0; cut <= ram_lun_log_count(copied); cut++) {
        struct ram_lun *after = ram_lun_copy(before);
        set_id(after, 2);
        ram_lun_cut(copied, cut, cut, false, after->image);
        int err = try_mount(after);
        unfinished += err == BOT_EFEATURE;
        refused += err == BOT_EIDENTITY;
        done += !err;
        if (err) {
            assert_true(err == BOT_EFEATURE || err == BOT_EIDENTITY);
            (void)resign(after, NULL);
        } else {
            assert_int_equal(vmfs_resign_same(&after->lun, NULL, &super, why, sizeof why), 0);    /* all copies of the superblock say the same */
        }
        use(after);
        mount_lun_free(after);
    }
    assert_true(unfinished && refused && done);
    ram_lun_free(before);
    mount_lun_free(copied);
}

static void
a_full_copy_stays_a_copy(void **state)
{
    static uint8_t mib[VMFS_MIB] __attribute__((aligned(4096)));
    struct world w = { .ram = mount_lun(256 * VMFS_MIB, true) };
    struct vmfs_super original, super;
    char why[512];
    (void)state;
    set_id(w.ram, 1);
    assert_int_equal(vmfs_resign_same(&w.ram->lun, NULL, &original, why, sizeof why), 0);
    mount_up(&w.a, w.ram, 0);
    w.disk = mount_make(w.a.root, "all", S_IFREG | 0600);
    memset(mib, 1, sizeof mib);
    for (uint64_t at = 0; vmfs_write(w.disk, at, mib, sizeof mib) > 0;)
        at += sizeof mib;
    assert_int_equal(vmfs_fsync(w.disk, false), 0);
    vmfs_inode_put(w.disk);
    mount_down(&w.a);
    mount_up(&w.a, w.ram, 0);           /* it has the only journal, but no locks */
    struct ram_lun *copied = copy(&w, 2);
    mount_down(&w.a);
    assert_int_equal(vmfs_resign(&copied->lun, &(struct vmfs_resign_options){ .by = "resign" }, &super, why, sizeof why), -ENOSPC);
    assert_int_equal(try_mount(copied), BOT_EIDENTITY);
    assert_int_equal(vmfs_resign_same(&copied->lun, NULL, &super, why, sizeof why), 0);
    assert_memory_equal(super.uuid, original.uuid, sizeof super.uuid);
    mount_lun_free(copied);
    mount_lun_free(w.ram);
}

/* The copy has caught a host that was beginning a group, and no begun group is free for the new journal. */
static void
a_copy_with_the_volume_locked_is_resigned(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host host;
    struct lock_record record;
    struct vmfs_super super;
    struct vmfs_space space;
    char why[256];
    (void)state;
    set_id(ram, 1);
    assert_int_equal(vmfs_resign_same(&ram->lun, NULL, &super, why, sizeof why), 0);
    mount_up(&host, ram, 0);
    mount_without_timers(&host);
    assert_int_equal(vmfs_groups_space(host.vol, &space), 0);
    for (uint64_t n = 0; n < space.groups_begun; n++)
        assert_int_equal(lockspace_try(host.vol->ls, vmfs_group_lock_address(&super, n), LOCK_EXCLUSIVE, NULL, &record), 0);
    assert_int_equal(lockspace_try(host.vol->ls, VMFS_VOLUME_OFFSET, LOCK_EXCLUSIVE, NULL, &record), 0);
    mount_crash(&host);
    set_id(ram, 2);
    super = resign(ram, "copy");
    assert_string_equal(super.label, "copy");
    mount_lun_free(ram);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_copy_with_the_volume_locked_is_resigned),
        cmocka_unit_test(a_full_copy_stays_a_copy),
        cmocka_unit_test(is_used_beside_its_original),
        cmocka_unit_test(a_cut_anywhere_is_made_good_by_the_next_try),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
