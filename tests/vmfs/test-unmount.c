/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Unmounting a volume that has failed, while its threads are still at work. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "tests/vmfs/mount_fixture.h"
#include "vmfs/inode/inode.h"
#include "vmfs/meta/journal_private.h"
#include "vmfs/meta/vlock.h"

#include <semaphore.h>

#define SIZE (256ull << 20)
#define SLOW_MS 300u
#define GUARD_MS 20000u

struct release {
    struct vmfs_volume *vol;
    sem_t begun;
    _Atomic bool parts_were_open;
};

static int
release_slowly(void *arg, struct vmfs_lock *lock)
{
    struct release *release = arg;
    sem_post(&release->begun);
    clock_sleep_ms(SLOW_MS);
    release->parts_were_open = release->vol->inodes && release->vol->journal;
    return vmfs_inodes_release_hook(release->vol, lock);
}

static void
test_a_lock_release_ends_before_the_volume_is_freed(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host host;
    (void)state;
    mount_up(&host, ram, 0);
    mount_without_freeq_thread(&host);
    struct vmfs_inode *file = mount_make(host.root, "file", S_IFREG | 0600);
    uint64_t address = vmfs_inode_number(file) << VMFS_BLOCK_SHIFT;
    vmfs_inode_put(file);
    assert_int_equal(vmfs_sync_all(host.vol), 0);

    struct release release = { .vol = host.vol };
    sem_init(&release.begun, 0, 0);
    vmfs_locks_set_release_hook(host.vol, release_slowly, &release);
    vmfs_locks_wanted(host.vol, address, LOCK_EXCLUSIVE);
    assert_int_equal(sem_wait(&release.begun), 0);
    mount_crash(&host);
    assert_true(release.parts_were_open);
    sem_destroy(&release.begun);

    mount_up(&host, ram, 0);
    vmfs_inode_put(mount_walk(&host, "file")); /* it was synced */
    mount_down(&host);
    mount_lun_free(ram);
}

/* Waits as vmfs_sync() does, and the volume fails before the thread behind 'work' wakes up. */
static void
check_waiter_is_woken(struct vmfs_volume *vol, pthread_cond_t *work)
{
    struct timespec until = clock_monotonic_after_ms(GUARD_MS);
    SCOPED_LOCK(&vol->journal->mutex);
    pthread_cond_signal(work);
    vol->failed = BOT_EFENCED; /* all that the lock layer's callback does during an unmount */
    assert_int_equal(pthread_cond_timedwait(&vol->journal->changed, &vol->journal->mutex, &until),
                     0);
}

static void
test_fencing_during_an_unmount_wakes_journal_waiters(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host host;
    (void)state;
    mount_up(&host, ram, 0);
    mount_without_timers(&host);
    check_waiter_is_woken(host.vol, &host.vol->journal->flush_work);
    check_waiter_is_woken(host.vol, &host.vol->journal->write_work);
    mount_crash(&host);
    ram_lun_free(ram);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_lock_release_ends_before_the_volume_is_freed),
        cmocka_unit_test(test_fencing_during_an_unmount_wakes_journal_waiters),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
