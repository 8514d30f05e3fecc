/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Run records: who may write a guest's disks, before, in and after a hand-over, and after the death of either side. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "tests/vmfs/mount_fixture.h"
#include "vmfs/as_of.h"
#include "vmfs/guest/guest_find.h"
#include "vmfs/inode/inode.h"
#include "vmfs/mount/ctl.h"
#include "vmfs/vhost/vhost.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SIZE (512ull << 20)

static const uint8_t uuid[16] = { 1, 2, 3 };
static const char *const disks[] = { "disk0.img", "disk1.img" };

struct world {
    struct ram_lun *ram;
    struct mount_host a, b;
    struct vmfs_inode *disk_a, *disk_b;     /* disk0, as each host has it */
    uint8_t uuid_a[16], uuid_b[16];
};

static uint8_t data[8192] __attribute__((aligned(4096)));

static void
up(struct world *w)
{
    memset(w, 0, sizeof *w);
    memset(w->uuid_a, 1, 16);
    memset(w->uuid_b, 2, 16);
    w->ram = mount_lun(SIZE, true);
    w->ram->watches = true;
    mount_up(&w->a, w->ram, 0);
    mount_up(&w->b, w->ram, 1);
    assert_int_equal(vmfs_guest_take(w->a.vol, "vm1"), -ENOENT);
    assert_int_equal(vmfs_guest_prepare(w->a.vol, "../x", uuid, NULL, 0), -EINVAL);
    assert_int_equal(vmfs_guest_prepare(w->a.vol, "vm1", uuid, NULL, 0), 0);
    struct vmfs_inode *dir = mount_walk(&w->a, "vms/vm1");
    w->disk_a = mount_make(dir, "disk0.img", S_IFREG | 0600);
    vmfs_inode_put(mount_make(dir, "disk1.img", S_IFREG | 0600));
    vmfs_inode_put(dir);
    memset(data, 'a', sizeof data);
    assert_int_equal(vmfs_write(w->disk_a, 0, data, sizeof data), sizeof data);
    assert_int_equal(vmfs_guest_prepare(w->a.vol, "vm1", uuid, disks, 2), 0);
    w->disk_b = mount_walk(&w->b, "vms/vm1/disk0.img");
}

static void
down(struct world *w)
{
    vmfs_inode_put(w->disk_a);
    vmfs_inode_put(w->disk_b);
    if (w->b.vol)
        mount_down(&w->b);
    if (w->a.vol)
        mount_down(&w->a);
    mount_lun_free(w->ram);
}

static ssize_t
write_byte(struct vmfs_inode *disk, uint64_t offset, uint8_t byte)
{
    uint8_t block[4096];
    memset(block, byte, sizeof block);
    return vmfs_write(disk, offset, block, sizeof block);
}

static int
read_byte(struct vmfs_inode *disk, uint64_t offset)
{
    uint8_t block[512];
    ssize_t n = vmfs_read(disk, offset, block, sizeof block);
    return n == sizeof block ? block[0] : (int)n;
}

static struct vmfs_guest_info
show(struct mount_host *host)
{
    struct vmfs_guest_info info;
    assert_int_equal(vmfs_guest_show(host->vol, "vm1", &info), 0);
    return info;
}

static void
delete_record(void *dir)
{
    assert_int_equal(vmfs_unlink(dir, "run.json"), 0);
}

/* Another host deletes the record between the lookup and the lock. */
static void
test_deleted_record_is_not_taken(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    for (unsigned is_open = 0; is_open < 2; is_open++) { /* open, it is not freed at once */
        assert_int_equal(vmfs_guest_prepare(w.a.vol, "vm2", uuid, NULL, 0), 0);
        struct vmfs_inode *dir = mount_walk(&w.a, "vms/vm2");
        struct vmfs_inode *run = mount_walk(&w.a, "vms/vm2/run.json");
        if (is_open)
            assert_int_equal(vmfs_open(run, false), 0);
        fake_lockspace_before_take(delete_record, dir);
        assert_int_equal(vmfs_guest_take(w.b.vol, "vm2"), -ENOENT);
        if (is_open)
            vmfs_close(run);
        vmfs_inode_put(run);
        vmfs_inode_put(dir);
    }
    down(&w);
}

static void
test_taken_guest_is_refused_elsewhere(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    assert_false(show(&w.b).owned);
    assert_memory_equal(show(&w.b).uuid, uuid, 16);
    assert_int_equal(vmfs_guest_take(w.a.vol, "vm1"), 0);
    assert_int_equal(vmfs_guest_take(w.a.vol, "vm1"), BOT_ERUNNING);
    assert_int_equal(vmfs_guest_take(w.b.vol, "vm1"), BOT_ELOCKED);
    struct vmfs_guest_info info = show(&w.b);
    assert_true(info.owned && info.alive && !info.mine && !info.held);
    assert_true(show(&w.a).mine && show(&w.a).held);

    assert_int_equal(vmfs_open(w.disk_b, true), BOT_ELOCKED);
    assert_int_equal(write_byte(w.disk_b, 0, 'b'), -EIO);
    assert_int_equal(vmfs_open(w.disk_b, false), 0);
    assert_int_equal(read_byte(w.disk_b, 0), 'a');          /* looking is allowed */
    vmfs_close(w.disk_b);
    assert_int_equal(write_byte(w.disk_a, 4096, 'c'), 4096);
    assert_int_equal(vmfs_guest_release(w.b.vol, "vm1"), BOT_ENOTRUNNING);
    assert_int_equal(vmfs_guest_release(w.a.vol, "vm1"), 0);

    assert_int_equal(vmfs_guest_take(w.b.vol, "vm1"), 0);   /* stopped there, started here */
    assert_int_equal(read_byte(w.disk_b, 4096), 'c');
    assert_int_equal(write_byte(w.disk_b, 4096, 'd'), 4096);
    assert_int_equal(write_byte(w.disk_a, 4096, 'x'), -EIO);
    assert_int_equal(vmfs_guest_release(w.b.vol, "vm1"), 0);
    down(&w);
}

static void
test_hand_over(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    assert_int_equal(vmfs_guest_take(w.a.vol, "vm1"), 0);
    assert_int_equal(vmfs_open(w.disk_a, true), 0);
    assert_int_equal(write_byte(w.disk_a, 1 << 20, 'e'), 4096);     /* thin: mapped here and now */
    assert_int_equal(vmfs_guest_checkpoint(w.a.vol, "vm1"), 0);
    assert_int_equal(vmfs_open(w.disk_b, false), 0);
    assert_int_equal(read_byte(w.disk_b, 1 << 20), -EBUSY);
    assert_int_equal(read_byte(w.disk_b, 0), read_byte(w.disk_a, 0));
    assert_int_equal(write_byte(w.disk_a, 2 << 20, 'f'), 4096);

    assert_int_equal(vmfs_guest_accept(w.b.vol, "vm1"), BOT_ESTALE);
    assert_int_equal(vmfs_guest_grant(w.a.vol, "vm1", uuid), -EHOSTUNREACH);
    assert_int_equal(vmfs_guest_grant(w.a.vol, "vm1", w.uuid_b), 0);
    mount_settle(&w.a);
    mount_settle(&w.b);
    uint64_t writes = w.ram->writes;
    assert_int_equal(vmfs_fsync(w.disk_a, false), 0);               /* a flush succeeds, without writing */
    assert_int_equal(w.ram->writes, writes);
    assert_int_equal(write_byte(w.disk_a, 0, 'x'), -EIO);
    assert_int_equal(vmfs_guest_take(w.b.vol, "vm1"), BOT_ELOCKED); /* granted is not free */
    assert_int_equal(show(&w.b).phase, LOCK_PHASE_GRANTED);

    assert_int_equal(vmfs_guest_accept(w.b.vol, "vm1"), 0);
    assert_true(show(&w.b).held);
    assert_int_equal(read_byte(w.disk_b, 1 << 20), 'e');
    assert_int_equal(read_byte(w.disk_b, 2 << 20), 'f');            /* metadata is read anew */
    assert_int_equal(vmfs_open(w.disk_b, true), 0);
    assert_int_equal(write_byte(w.disk_b, 3 << 20, 'g'), 4096);
    assert_int_equal(vmfs_fsync(w.disk_b, true), 0);
    assert_int_equal(write_byte(w.disk_a, 0, 'x'), -EIO);
    assert_int_equal(vmfs_fsync(w.disk_a, true), 0);
    assert_int_equal(vmfs_guest_take_back(w.a.vol, "vm1") < 0, 1);
    vmfs_close(w.disk_a);
    vmfs_close(w.disk_b);
    vmfs_close(w.disk_b);
    assert_int_equal(vmfs_guest_release(w.b.vol, "vm1"), 0);
    down(&w);
}

static void
test_given_back(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    assert_int_equal(vmfs_guest_take(w.a.vol, "vm1"), 0);
    assert_int_equal(vmfs_guest_grant(w.a.vol, "vm1", w.uuid_b), 0);
    assert_int_equal(vmfs_guest_take_back(w.a.vol, "vm1"), BOT_ELOCKED);        /* it may still accept */
    assert_int_equal(vmfs_guest_give_back(w.b.vol, "vm1"), 0);
    assert_int_equal(vmfs_guest_accept(w.b.vol, "vm1"), BOT_ESTALE);
    assert_int_equal(vmfs_guest_take_back(w.a.vol, "vm1"), 0);
    assert_int_equal(write_byte(w.disk_a, 0, 'h'), 4096);
    assert_int_equal(vmfs_guest_take(w.b.vol, "vm1"), BOT_ELOCKED);
    assert_int_equal(vmfs_guest_release(w.a.vol, "vm1"), 0);
    down(&w);
}

/* A restarted source can have the destination return a guest that it has just accepted. */
static void
test_late_give_back_keeps_the_disks(void **state)
{
    struct world w;
    struct vhost_server *server;
    char folder[] = "/tmp/test-guest-XXXXXX", file[64], socket[64];
    (void)state;
    up(&w);
    assert_non_null(mkdtemp(folder));
    snprintf(file, sizeof file, "%s/disks", folder);
    snprintf(socket, sizeof socket, "%s/socket", folder);
    const struct vhost_server_options options = { .vol = w.b.vol, .state = file };
    const struct vhost_export export = { .guest = "vm1", .socket = socket, .inode = vmfs_inode_number(w.disk_b), .user = getuid(),
                                         .generation = vmfs_inode_generation(w.disk_b), .serial = "" };
    json_t *args = json_pack("{s:s}", "name", "vm1"), *result = NULL;
    assert_int_equal(vhost_server_open(&options, &server), 0);
    assert_int_equal(vmfs_guest_take(w.a.vol, "vm1"), 0);

    assert_int_equal(vhost_serve(server, &export), 0);      /* aborted before the grant */
    assert_true(vmfs_ctl_give_back(w.b.vol, server, args, &result) < 0);
    assert_int_equal(access(socket, F_OK), -1);

    assert_int_equal(vhost_serve(server, &export), 0);      /* returned in time */
    assert_int_equal(vmfs_guest_grant(w.a.vol, "vm1", w.uuid_b), 0);
    assert_int_equal(vmfs_ctl_give_back(w.b.vol, server, args, &result), 0);
    assert_int_equal(access(socket, F_OK), -1);
    assert_int_equal(vmfs_guest_take_back(w.a.vol, "vm1"), 0);

    assert_int_equal(vhost_serve(server, &export), 0);      /* too late */
    assert_int_equal(vmfs_guest_grant(w.a.vol, "vm1", w.uuid_b), 0);
    assert_int_equal(vmfs_guest_accept(w.b.vol, "vm1"), 0);
    assert_true(vmfs_ctl_give_back(w.b.vol, server, args, &result) < 0);
    assert_int_equal(access(socket, F_OK), 0);
    assert_int_equal(write_byte(w.disk_b, 0, 'b'), 4096);

    assert_int_equal(vmfs_ctl_release(w.b.vol, server, args, &result), 0);
    assert_int_equal(access(socket, F_OK), -1);
    json_decref(args);
    vhost_server_close(server);
    assert_int_equal(unlink(file), 0);
    assert_int_equal(rmdir(folder), 0);
    down(&w);
}

static void
test_source_dies(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    assert_int_equal(vmfs_guest_take(w.a.vol, "vm1"), 0);
    assert_int_equal(vmfs_guest_set_wanted(w.a.vol, "vm1", VMFS_WANTED_RUNNING, "admin"), 0);
    assert_int_equal(vmfs_guest_write_config(w.a.vol, "vm1", "{\"cpu\":1}", 9), 0);
    assert_int_equal(write_byte(w.disk_a, 1 << 20, 'i'), 4096);
    assert_int_equal(vmfs_fsync(w.disk_a, true), 0);
    unsigned slot = lockspace_self(w.a.vol->ls).slot;
    vmfs_inode_put(w.disk_a);
    w.disk_a = NULL;
    mount_crash(&w.a);
    w.a.vol = NULL;
    assert_int_equal(vmfs_guest_take(w.b.vol, "vm1"), BOT_ELOCKED);             /* dead is not yet recovered */
    assert_int_equal(fake_lockspace_recover(w.b.vol->ls, slot), 0);
    struct vmfs_guest_info info = show(&w.b), *list;
    unsigned count;
    assert_true(info.owned && !info.alive);
    assert_int_equal(info.wanted, VMFS_WANTED_RUNNING);
    assert_string_equal(info.wanted_by, "admin");
    assert_int_equal(vmfs_guest_list(w.b.vol, &list, &count), 0);
    assert_int_equal(count, 1);
    assert_string_equal(list[0].name, "vm1");
    assert_false(list[0].alive);
    free(list);
    assert_int_equal(vmfs_guest_take(w.b.vol, "vm1"), 0);
    assert_int_equal(read_byte(w.disk_b, 1 << 20), 'i');
    char *text;
    size_t size;
    assert_int_equal(vmfs_guest_read_config(w.b.vol, "vm1", &text, &size), 0);
    assert_string_equal(text, "{\"cpu\":1}");
    free(text);
    assert_int_equal(vmfs_guest_release(w.b.vol, "vm1"), 0);
    down(&w);
}

/* Who has recovered its host asks another one to start it, which has not seen that yet. */
static void
start_elsewhere(bool prepares)
{
    struct world w;
    up(&w);
    assert_int_equal(vmfs_guest_take(w.a.vol, "vm1"), 0);
    unsigned slot = lockspace_self(w.a.vol->ls).slot;
    vmfs_inode_put(w.disk_a);
    w.disk_a = NULL;
    mount_crash(&w.a);
    w.a.vol = NULL;
    fake_lockspace_recover_at_look(w.b.vol->ls, slot);
    if (prepares)
        assert_int_equal(vmfs_guest_prepare(w.b.vol, "vm1", uuid, disks, 2), 0);
    assert_int_equal(vmfs_guest_take(w.b.vol, "vm1"), 0);
    assert_int_equal(vmfs_guest_release(w.b.vol, "vm1"), 0);
    down(&w);
}

static void
test_recovered_a_moment_ago(void **state)
{
    (void)state;
    start_elsewhere(false);
}

/* As botellad does. */
static void
test_prepared_a_moment_after(void **state)
{
    (void)state;
    start_elsewhere(true);
}

/* Takes it with 'daemon', on which the host died that had it, and says who starts it; returns the deaths in a row. */
static unsigned
deaths_after(struct mount_host *taker, struct mount_host *dead, struct vmfs_inode **disk, const char *by)
{
    unsigned slot = lockspace_self(dead->vol->ls).slot;
    vmfs_inode_put(*disk);
    *disk = NULL;
    mount_crash(dead);
    dead->vol = NULL;
    assert_int_equal(fake_lockspace_recover(taker->vol->ls, slot), 0);
    unsigned next = show(taker).deaths_next;
    assert_int_equal(vmfs_guest_prepare(taker->vol, "vm1", uuid, disks, 2), 0);
    assert_int_equal(vmfs_guest_take(taker->vol, "vm1"), 0);
    assert_int_equal(show(taker).deaths, next);
    assert_int_equal(vmfs_guest_set_wanted(taker->vol, "vm1", VMFS_WANTED_RUNNING, by), 0);
    return show(taker).deaths;
}

static void
test_hosts_that_die_with_it_are_counted(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    assert_int_equal(vmfs_guest_take(w.a.vol, "vm1"), 0);
    assert_int_equal(vmfs_guest_set_wanted(w.a.vol, "vm1", VMFS_WANTED_RUNNING, "admin"), 0);
    assert_int_equal(show(&w.a).deaths, 0);
    assert_int_equal(deaths_after(&w.b, &w.a, &w.disk_a, "failover"), 1);
    /* A start that fails gives it back and is no death. */
    assert_int_equal(vmfs_guest_release(w.b.vol, "vm1"), 0);
    assert_int_equal(show(&w.b).deaths_next, 1);
    assert_int_equal(vmfs_guest_take(w.b.vol, "vm1"), 0);
    assert_int_equal(show(&w.b).deaths, 1);
    mount_up(&w.a, w.ram, 0);
    assert_int_equal(deaths_after(&w.a, &w.b, &w.disk_b, "failover"), 2);
    mount_up(&w.b, w.ram, 1);
    assert_int_equal(deaths_after(&w.b, &w.a, &w.disk_a, "start = auto"), 3);
    assert_int_equal(vmfs_guest_set_wanted(w.b.vol, "vm1", VMFS_WANTED_STOPPED, "failover"), 0);
    assert_int_equal(show(&w.b).deaths, 3);
    assert_int_equal(vmfs_guest_set_wanted(w.b.vol, "vm1", VMFS_WANTED_RUNNING, "root"), 0);
    assert_int_equal(show(&w.b).deaths, 0);
    assert_int_equal(vmfs_guest_release(w.b.vol, "vm1"), 0);
    down(&w);
}

static void
test_destination_dies_while_granted(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    assert_int_equal(vmfs_guest_take(w.a.vol, "vm1"), 0);
    assert_int_equal(vmfs_guest_grant(w.a.vol, "vm1", w.uuid_b), 0);
    unsigned slot = lockspace_self(w.b.vol->ls).slot;
    vmfs_inode_put(w.disk_b);
    w.disk_b = NULL;
    mount_crash(&w.b);
    w.b.vol = NULL;
    assert_int_equal(vmfs_guest_take_back(w.a.vol, "vm1"), BOT_ELOCKED);
    assert_int_equal(fake_lockspace_recover(w.a.vol->ls, slot), 0);
    assert_int_equal(vmfs_guest_take_back(w.a.vol, "vm1"), 0);
    assert_int_equal(write_byte(w.disk_a, 0, 'k'), 4096);
    assert_int_equal(vmfs_guest_release(w.a.vol, "vm1"), 0);
    down(&w);
}

static void
test_restarted_daemon_takes_again(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    assert_int_equal(vmfs_guest_take(w.a.vol, "vm1"), 0);
    assert_int_equal(write_byte(w.disk_a, 5 << 20, 'l'), 4096);
    assert_int_equal(vmfs_fsync(w.disk_a, true), 0);
    vmfs_inode_put(w.disk_a);
    mount_crash(&w.a);
    mount_up(&w.a, w.ram, 0);
    w.disk_a = mount_walk(&w.a, "vms/vm1/disk0.img");
    assert_true(show(&w.a).mine && !show(&w.a).held);
    assert_int_equal(vmfs_guest_take(w.b.vol, "vm1"), BOT_ELOCKED);
    assert_int_equal(vmfs_guest_take(w.a.vol, "vm1"), 0);
    assert_int_equal(read_byte(w.disk_a, 5 << 20), 'l');
    assert_int_equal(write_byte(w.disk_a, 0, 'm'), 4096);
    assert_int_equal(vmfs_guest_release(w.a.vol, "vm1"), 0);
    down(&w);
}

static void
test_untied_disk_is_a_file_again(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    assert_int_equal(vmfs_guest_prepare(w.a.vol, "vm1", uuid, &disks[1], 1), 0);
    assert_int_equal(vmfs_guest_take(w.a.vol, "vm1"), 0);
    assert_int_equal(write_byte(w.disk_b, 0, 'n'), 4096);
    assert_int_equal(read_byte(w.disk_a, 0), 'n');
    const uint8_t other[16] = { 9 };
    assert_int_equal(vmfs_guest_prepare(w.a.vol, "vm1", other, &disks[1], 1), BOT_EREFUSED);
    assert_int_equal(vmfs_guest_release(w.a.vol, "vm1"), 0);
    down(&w);
}

struct changer {
    struct vmfs_inode *disk;
    atomic_bool end;
    unsigned mode;
};

static void *
change_modes(void *arg)
{
    struct changer *changer = arg;
    while (!changer->end) {
        struct vmfs_setattr attr = { .set = VMFS_SET_MODE, .mode = changer->mode % 0777 + 1 };
        assert_int_equal(vmfs_setattr(changer->disk, &attr), 0);
        changer->mode = attr.mode;
    }
    return NULL;
}

/* Somebody changes a disk all the time while it is tied to its guest and untied: it is done for both, one after the other. */
static void
test_disk_is_changed_while_it_is_tied(void **state)
{
    struct world w;
    pthread_t thread;
    struct stat st;
    (void)state;
    up(&w);
    struct changer changer = { .disk = w.disk_a };
    assert_int_equal(pthread_create(&thread, NULL, change_modes, &changer), 0);
    for (unsigned i = 0; i < 100; i++)
        assert_int_equal(vmfs_guest_prepare(w.a.vol, "vm1", uuid, &disks[1 - i % 2], 1 + i % 2), 0);
    changer.end = true;
    pthread_join(thread, NULL);
    assert_int_equal(vmfs_sync_all(w.a.vol), 0);
    assert_int_equal(vmfs_stat(w.disk_b, &st), 0);
    assert_int_equal(st.st_mode & 0777, changer.mode);
    down(&w);
}

static void
test_running_guest_keeps_its_names(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    struct vmfs_inode *dir = mount_walk(&w.a, "vms/vm1"), *guests = mount_walk(&w.b, "vms");
    vmfs_inode_put(mount_make(dir, "guest.conf", S_IFREG | 0600));
    vmfs_inode_put(mount_make(dir, "new", S_IFREG | 0600));
    assert_int_equal(vmfs_guest_take(w.a.vol, "vm1"), 0);
    assert_int_equal(vmfs_guest_set_wanted(w.a.vol, "vm1", VMFS_WANTED_RUNNING, "root"), 0);
    assert_int_equal(vmfs_unlink(dir, "disk0.img"), -EBUSY);
    vmfs_hurry(true);           /* on the LUN's own thread, reading the record would never end */
    assert_int_equal(vmfs_unlink(dir, "disk0.img"), -EAGAIN);
    vmfs_hurry(false);
    assert_int_equal(vmfs_unlink(dir, "run.json"), -EBUSY);
    assert_int_equal(vmfs_unlink(dir, "guest.conf"), -EBUSY);
    assert_int_equal(vmfs_rename(dir, "new", dir, "disk1.img", RENAME_EXCHANGE), -EBUSY);
    assert_int_equal(vmfs_rename(guests, "vm1", guests, "vm2", 0), -EBUSY);
    assert_int_equal(vmfs_rename(dir, "new", dir, "guest.conf", 0), 0);
    assert_int_equal(vmfs_setattr(w.disk_a, &(struct vmfs_setattr){ .set = VMFS_SET_SIZE }), -EBUSY);
    assert_int_equal(vmfs_setattr(w.disk_a, &(struct vmfs_setattr){ .set = VMFS_SET_SIZE, .size = 1 << 20 }), 0);
    /* Shutting down, then being deleted. */
    assert_int_equal(vmfs_open(w.disk_a, true), 0);
    assert_int_equal(vmfs_guest_set_wanted(w.a.vol, "vm1", VMFS_WANTED_STOPPED, "root"), 0);
    assert_int_equal(vmfs_unlink(dir, "disk0.img"), -EBUSY);
    vmfs_close(w.disk_a);
    assert_int_equal(vmfs_unlink(dir, "guest.conf"), 0);
    assert_int_equal(vmfs_unlink(dir, "disk1.img"), 0);
    assert_int_equal(vmfs_guest_release(w.a.vol, "vm1"), 0);
    assert_int_equal(vmfs_rename(guests, "vm1", guests, "vm2", 0), 0);
    vmfs_inode_put(guests);
    vmfs_inode_put(dir);
    down(&w);
}

/* What takes the place of a deleted disk is another inode, and does not belong to the guest. */
static void
test_place_of_a_deleted_disk(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    assert_int_equal(vmfs_guest_take(w.a.vol, "vm1"), 0);
    struct vmfs_inode *dir = mount_walk(&w.a, "vms/vm1");
    uint64_t number = vmfs_inode_number(w.disk_a);
    uint32_t generation = vmfs_inode_generation(w.disk_a);
    assert_int_equal(vmfs_unlink(dir, "disk0.img"), 0);
    vmfs_orphans_drain(w.a.vol);
    struct vmfs_inode *made = mount_make_at(&w.a, number);
    assert_int_not_equal(vmfs_inode_generation(made), generation);
    assert_int_equal(made->lock->record.parent, 0);
    vmfs_inode_put(made);
    assert_int_equal(read_byte(w.disk_b, 0), -ESTALE);
    assert_int_equal(vmfs_guest_release(w.a.vol, "vm1"), 0);
    vmfs_inode_put(dir);
    down(&w);
}

/* Damages the block that has the lock record of 'path', or the one behind it, which has its inode. */
static void
damage(struct mount_host *host, const char *path, unsigned block, struct ram_lun *ram)
{
    struct vmfs_inode *inode = mount_walk(host, path);
    uint64_t offset = inode->lock->address + block * 4096ull;
    vmfs_inode_put(inode);
    mount_down(host);
    memset(ram->image + offset, 0x77, 512);
    mount_up(host, ram, 0);
}

/* Failover goes by the list: what is wrong with one guest is no matter of the others. */
static void
test_damaged_guests_hide_no_others(void **state)
{
    static const char *const names[] = { "first", "folder", "last", "record" };
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host host;
    struct vmfs_guest_info *list;
    unsigned count, seen = 0;
    (void)state;
    mount_up(&host, ram, 0);
    for (unsigned i = 0; i < ARRAY_SIZE(names); i++)
        assert_int_equal(vmfs_guest_prepare(host.vol, names[i], uuid, NULL, 0), 0);
    damage(&host, "vms/folder", 1, ram);
    damage(&host, "vms/record/run.json", 0, ram);
    assert_int_equal(vmfs_guest_list(host.vol, &list, &count), 0);
    assert_int_equal(count, ARRAY_SIZE(names));
    for (unsigned i = 0; i < count; i++) {
        bool damaged = strcmp(list[i].name, "folder") == 0 || strcmp(list[i].name, "record") == 0;
        assert_int_equal(list[i].error != 0, damaged);
        assert_int_equal(list[i].address != 0, !damaged);
        for (unsigned n = 0; n < ARRAY_SIZE(names); n++)
            seen |= strcmp(list[i].name, names[n]) == 0 ? 1u << n : 0;
    }
    assert_int_equal(seen, 15);
    free(list);
    mount_down(&host);
    ram_lun_free(ram);
}

/* Failover waits for the list, and a host that cannot be recovered may hold a guest's folder for hours. */
static void
test_folder_of_a_dead_host_holds_nobody_up(void **state)
{
    struct world w;
    struct vmfs_guest_info *list;
    unsigned count;
    (void)state;
    up(&w);
    assert_int_equal(vmfs_guest_prepare(w.a.vol, "vm2", uuid, NULL, 0), 0);
    struct vmfs_inode *dir = mount_walk(&w.b, "vms/vm2");
    vmfs_inode_put(mount_make(dir, "notes", S_IFREG | 0600));
    vmfs_inode_put(dir);
    vmfs_inode_put(w.disk_b);
    w.disk_b = NULL;
    mount_crash(&w.b);
    w.b.vol = NULL;
    (void)fake_lockspace_longest_wait(w.a.vol->ls);
    assert_int_equal(vmfs_guest_list(w.a.vol, &list, &count), 0);
    assert_in_range(fake_lockspace_longest_wait(w.a.vol->ls), 0, 1000);
    assert_int_equal(count, 2);
    for (unsigned i = 0; i < count; i++)
        assert_int_equal(list[i].error, strcmp(list[i].name, "vm2") == 0 ? -EBUSY : 0);
    free(list);
    assert_int_equal(fake_lockspace_recover(w.a.vol->ls, 1), 0);
    assert_int_equal(vmfs_guest_list(w.a.vol, &list, &count), 0);
    assert_int_equal(list[0].error | list[1].error, 0);
    free(list);
    down(&w);
}

/* Reading hundreds of records can take more than a second.  A living host that holds the last folder must still be asked for it. */
static void
test_slow_list_still_asks_for_a_folder(void **state)
{
    static const char *const names[] = { "vm2", "vm3", "vm4", "vm5", "vm6", "vm7", "vm8" };
    struct world w;
    struct vmfs_guest_info *list;
    unsigned count;
    char path[80];
    (void)state;
    up(&w);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        assert_int_equal(vmfs_guest_prepare(w.b.vol, names[i], uuid, NULL, 0), 0);
    assert_int_equal(vmfs_guest_list(w.a.vol, &list, &count), 0);
    snprintf(path, sizeof path, "vms/%s", list[count - 1].name);
    free(list);
    struct vmfs_inode *dir = mount_walk(&w.b, path);
    vmfs_inode_put(mount_make(dir, "notes", S_IFREG | 0600));
    vmfs_inode_put(dir);

    (void)fake_lockspace_longest_wait(w.a.vol->ls);
    fake_lockspace_slow_reads(w.a.vol->ls, 100);
    assert_int_equal(vmfs_guest_list(w.a.vol, &list, &count), 0);
    fake_lockspace_slow_reads(w.a.vol->ls, 0);
    assert_in_range(fake_lockspace_longest_wait(w.a.vol->ls), 1, 1000);
    free(list);
    down(&w);
}

static bool
is_running_disk(struct mount_host *host, const char *file)
{
    struct vmfs_inode *disk = vmfs_guest_running_disk(host->vol, "vm1", file);
    vmfs_inode_put(disk);
    return disk != NULL;
}

static void
test_only_a_running_guests_disk_is_found_in_the_cache(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    assert_int_equal(vmfs_guest_prepare(w.a.vol, "vm1", uuid, disks, 2), 0);
    assert_false(is_running_disk(&w.a, "disk0.img"));
    assert_int_equal(vmfs_guest_take(w.a.vol, "vm1"), 0);
    uint64_t reads = ram_lun_thread_reads();
    assert_true(is_running_disk(&w.a, "disk0.img"));
    assert_int_equal(ram_lun_thread_reads(), reads);
    assert_false(is_running_disk(&w.a, "run.json"));
    assert_false(is_running_disk(&w.a, "missing"));
    assert_false(is_running_disk(&w.b, "disk0.img"));
    assert_int_equal(vmfs_guest_release(w.a.vol, "vm1"), 0);
    assert_false(is_running_disk(&w.a, "disk0.img"));
    down(&w);
}

/* The first byte of a small file, read as botellad's scan does. */
static int
scan(struct mount_host *host, const char *path)
{
    uint8_t content[4096];
    uint64_t before = vmfs_guest_read_ahead(host->vol, "vm1", "", VMFS_AHEAD_FILES);
    struct vmfs_inode *file = mount_walk(host, path);
    assert_true(vmfs_read(file, 0, content, sizeof content) > 0);
    vmfs_inode_put(file);
    vmfs_set_as_of(before);
    return content[0];
}

/* Whichever host has overwritten, replaced or run it last, a scan on either host sees that. */
static void
test_read_ahead_is_never_behind(void **state)
{
    struct world w;
    uint64_t seed = 1;
    (void)state;
    up(&w);
    for (uint8_t round = 1; round <= 24; round++) {
        struct mount_host *writer = ram_random(&seed) % 2 ? &w.a : &w.b;
        bool replaces = ram_random(&seed) % 3 == 0, runs = ram_random(&seed) % 2;
        struct vmfs_inode *dir = mount_walk(writer, "vms/vm1");
        if (replaces) {
            vmfs_inode_put(mount_make(dir, "new", S_IFREG | 0600));
            assert_int_equal(vmfs_rename(dir, "new", dir, "disk1.img", 0), 0);
        }
        if (runs) {
            assert_int_equal(vmfs_guest_prepare(writer->vol, "vm1", uuid, disks, 2), 0);
            assert_int_equal(vmfs_guest_take(writer->vol, "vm1"), 0);
        }
        struct vmfs_inode *file = mount_walk(writer, "vms/vm1/disk1.img");
        assert_int_equal(write_byte(file, 0, round), 4096);
        vmfs_inode_put(file);
        vmfs_inode_put(dir);
        if (runs) {
            assert_int_equal(vmfs_guest_checkpoint(writer->vol, "vm1"), 0);
            assert_int_equal(scan(writer == &w.a ? &w.b : &w.a, "vms/vm1/disk1.img"), round);
            assert_int_equal(vmfs_guest_release(writer->vol, "vm1"), 0);
        }
        for (unsigned i = 0; i < 3; i++)
            assert_int_equal(scan(i % 2 ? &w.a : &w.b, "vms/vm1/disk1.img"), round);
    }
    uint64_t reads = ram_lun_thread_reads();
    assert_int_equal(scan(&w.b, "vms/vm1/disk1.img"), 24);
    assert_int_equal(ram_lun_thread_reads(), reads); /* the read-ahead's threads did them all */
    down(&w);
}

/* A batch looks names up as of its beginning, and still reads each record as it is now. */
static void
test_batch_shares_names_but_not_records(void **state)
{
    struct vmfs_guest_info info;
    struct world w;
    (void)state;
    up(&w);
    struct vmfs_inode *guests = mount_walk(&w.a, "vms");
    assert_int_equal(vmfs_rename(guests, "vm1", guests, "before", 0), 0);
    uint64_t batch_ns = clock_now_ns();
    assert_int_equal(vmfs_guest_show_in_batch(w.b.vol, "vm1", batch_ns, &info), -ENOENT);
    assert_int_equal(vmfs_guest_show_in_batch(w.b.vol, "before", batch_ns, &info), 0);
    assert_false(info.owned);
    assert_int_equal(vmfs_rename(guests, "before", guests, "after", 0), 0);
    assert_int_equal(vmfs_guest_take(w.a.vol, "after"), 0);
    int err = vmfs_guest_show_in_batch(w.b.vol, "before", batch_ns, &info);
    if (clock_now_ns() - batch_ns < VMFS_JOIN_NS) {
        assert_int_equal(err, 0);
        assert_true(info.owned);
    }
    assert_int_equal(vmfs_guest_show_in_batch(w.b.vol, "before", VMFS_ANY_TIME, &info), -ENOENT);
    vmfs_inode_put(guests);
    down(&w);
}

static void
test_only_a_recent_batch_is_joined(void **state)
{
    const uint64_t now_ns = 5 * VMFS_JOIN_NS, ignored[] = { 0, VMFS_ANY_TIME, 4 * VMFS_JOIN_NS, now_ns + 1, UINT64_MAX };
    (void)state;
    assert_int_equal(vmfs_as_of_joined(4 * VMFS_JOIN_NS + 1, now_ns), 4 * VMFS_JOIN_NS + 1);
    for (size_t i = 0; i < ARRAY_SIZE(ignored); i++)
        assert_int_equal(vmfs_as_of_joined(ignored[i], now_ns), now_ns);
    assert_int_equal(vmfs_as_of_joined(VMFS_ANY_TIME, 1000), 1000);
}

/* The destination remembers another guest under that name. */
static void
test_accept_after_a_rename(void **state)
{
    struct vmfs_guest_info info;
    struct world w;
    (void)state;
    up(&w);
    struct vmfs_inode *guests = mount_walk(&w.a, "vms");
    assert_int_equal(vmfs_rename(guests, "vm1", guests, "old", 0), 0);
    vmfs_inode_put(guests);
    assert_int_equal(vmfs_guest_prepare(w.a.vol, "vm1", w.uuid_a, NULL, 0), 0);
    assert_int_equal(vmfs_guest_take_and_show(w.a.vol, "vm1", &info), 0);
    assert_true(info.held && info.mine && info.sequence == show(&w.a).sequence);
    assert_int_equal(vmfs_guest_grant(w.a.vol, "vm1", w.uuid_b), 0);
    assert_int_equal(vmfs_guest_accept(w.b.vol, "vm1"), 0);
    assert_true(show(&w.b).held);
    assert_memory_equal(show(&w.b).uuid, w.uuid_a, 16);
    down(&w);
}

static bool
is_on_path(struct mount_host *host, const char *path, const char *name)
{
    struct vmfs_inode *dir = mount_walk(host, path);
    struct stat st;
    assert_int_equal(vmfs_stat(dir, &st), 0);
    vmfs_inode_put(dir);
    return vmfs_guest_is_on_path(host->vol, st.st_ino, 0, name);
}

static void
test_only_paths_of_running_guests_are_trusted(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    assert_int_equal(vmfs_guest_prepare(w.a.vol, "vm1", uuid, disks, 1), 0);
    assert_false(is_on_path(&w.a, "vms", "vm1") || is_on_path(&w.a, "vms/vm1", "disk0.img"));
    assert_int_equal(vmfs_guest_take(w.a.vol, "vm1"), 0);
    assert_true(is_on_path(&w.a, "vms", "vm1") && is_on_path(&w.a, "vms/vm1", "disk0.img"));
    assert_false(is_on_path(&w.a, "vms/vm1", "disk1.img") || is_on_path(&w.a, "vms/vm1", "new"));
    assert_false(is_on_path(&w.a, "", "iso") || is_on_path(&w.b, "vms/vm1", "disk0.img"));
    down(&w);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_damaged_guests_hide_no_others),
        cmocka_unit_test(test_folder_of_a_dead_host_holds_nobody_up),
        cmocka_unit_test(test_slow_list_still_asks_for_a_folder),
        cmocka_unit_test(test_disk_is_changed_while_it_is_tied),
        cmocka_unit_test(test_running_guest_keeps_its_names),
        cmocka_unit_test(test_place_of_a_deleted_disk),
        cmocka_unit_test(test_taken_guest_is_refused_elsewhere),
        cmocka_unit_test(test_deleted_record_is_not_taken),
        cmocka_unit_test(test_hand_over),
        cmocka_unit_test(test_read_ahead_is_never_behind),
        cmocka_unit_test(test_only_a_running_guests_disk_is_found_in_the_cache),
        cmocka_unit_test(test_batch_shares_names_but_not_records),
        cmocka_unit_test(test_only_a_recent_batch_is_joined),
        cmocka_unit_test(test_accept_after_a_rename),
        cmocka_unit_test(test_only_paths_of_running_guests_are_trusted),
        cmocka_unit_test(test_given_back),
        cmocka_unit_test(test_late_give_back_keeps_the_disks),
        cmocka_unit_test(test_source_dies),
        cmocka_unit_test(test_recovered_a_moment_ago),
        cmocka_unit_test(test_prepared_a_moment_after),
        cmocka_unit_test(test_hosts_that_die_with_it_are_counted),
        cmocka_unit_test(test_destination_dies_while_granted),
        cmocka_unit_test(test_restarted_daemon_takes_again),
        cmocka_unit_test(test_untied_disk_is_a_file_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
