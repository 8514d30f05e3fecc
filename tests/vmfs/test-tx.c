/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Cache and transactions on one host: what is changed stays, what is aborted does not, broken promises are caught. */
#include "tests/test.h"
#include "tests/vmfs/volume_fixture.h"

#include "vmfs/meta/buf.h"
#include "vmfs/meta/tx.h"

#include <endian.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

struct fixture {
    struct volume_array array;
    struct volume_host host;
    struct vmfs_lock *lock;
    uint64_t inode;
};

static int
setup(void **state)
{
    struct fixture *f = test_calloc(1, sizeof(*f));

    volume_array_up(&f->array, 256 << 20, 256 << 10, true);
    volume_host_up(&f->host, &f->array, 0);
    f->inode = volume_inode(&f->array, 0);
    volume_lock_format(&f->host, f->inode);
    f->lock = volume_lock_begin(&f->host, f->inode);
    *state = f;
    return 0;
}

static int
teardown(void **state)
{
    struct fixture *f = *state;

    if (f->lock)
        volume_lock_end(&f->host, f->lock);
    volume_host_down(&f->host);
    volume_array_down(&f->array);
    test_free(f);
    return 0;
}

/* Makes node 'n' with its body full of 'byte'; returns the LSN. */
static uint64_t
make_node(struct fixture *f, unsigned n, uint8_t byte)
{
    struct vmfs_tx *tx;
    struct vmfs_buf *buf;

    assert_int_equal(vmfs_tx_begin(&f->host.vol, 4, &tx), 0);
    assert_int_equal(vmfs_tx_new(tx, f->lock, volume_node(&f->array, n), VMFS_BLOCK_OVERFLOW, f->inode, &buf), 0);
    memset(buf->data + sizeof(struct vmfs_disk_header), byte, VMFS_BODY_BYTES);
    vmfs_buf_put(&f->host.vol, buf);
    return vmfs_tx_commit(tx);
}

static struct vmfs_buf *
get_node(struct fixture *f, unsigned n)
{
    struct vmfs_buf *buf;

    assert_int_equal(vmfs_buf_get(&f->host.vol, f->lock, volume_node(&f->array, n), VMFS_BLOCK_OVERFLOW, f->inode, &buf), 0);
    return buf;
}

static uint8_t
node_byte(struct fixture *f, unsigned n, unsigned at)
{
    struct vmfs_buf *buf = get_node(f, n);
    uint8_t byte = buf->data[at];

    vmfs_buf_put(&f->host.vol, buf);
    return byte;
}

static void
test_new_and_change(void **state)
{
    struct fixture *f = *state;
    struct vmfs_buf *buf;
    struct vmfs_tx *tx;
    uint64_t first = make_node(f, 0, 0x11), second;

    buf = get_node(f, 0);
    assert_int_equal(vmfs_tx_begin(&f->host.vol, 1, &tx), 0);
    assert_ptr_equal(vmfs_tx_volume(tx), &f->host.vol);
    vmfs_tx_change(tx, buf, 1000, 3);
    memset(buf->data + 1000, 0x22, 3);
    second = vmfs_tx_commit(tx);
    assert_true(second > first);
    assert_int_equal(le64toh(buf->header->sequence), 2);
    vmfs_buf_put(&f->host.vol, buf);
    assert_int_equal(vmfs_sync(&f->host.vol, second), 0);
    assert_int_equal(node_byte(f, 0, 1001), 0x22);
    assert_int_equal(node_byte(f, 0, 999), 0x11);
    /* Not at home before the checkpoint, there after it. */
    assert_int_equal(f->array.ram->image[volume_node(&f->array, 0) * VMFS_BLOCK_BYTES], 0);
    assert_int_equal(vmfs_checkpoint(&f->host.vol, f->lock), 0);
    assert_int_equal(f->array.ram->image[volume_node(&f->array, 0) * VMFS_BLOCK_BYTES + 1001], 0x22);
    assert_int_equal(vmfs_cache_dirty_count(&f->host.vol), 0);
}

static void
test_abort_undoes(void **state)
{
    struct fixture *f = *state;
    struct vmfs_buf *buf, *fresh;
    struct vmfs_tx *tx;

    make_node(f, 0, 0x11);
    buf = get_node(f, 0);
    assert_int_equal(vmfs_tx_begin(&f->host.vol, 2, &tx), 0);
    vmfs_tx_change(tx, buf, 100, 50);
    memset(buf->data + 100, 0x33, 50);
    assert_int_equal(vmfs_tx_new(tx, f->lock, volume_node(&f->array, 1), VMFS_BLOCK_OVERFLOW, f->inode, &fresh), 0);
    vmfs_buf_put(&f->host.vol, fresh);
    assert_int_equal(vmfs_tx_room(tx), 0);
    vmfs_tx_abort(tx);
    assert_int_equal(buf->data[100], 0x11);
    assert_int_equal(le64toh(buf->header->sequence), 1);
    vmfs_buf_put(&f->host.vol, buf);
    /* What was never written is not there. */
    assert_int_equal(vmfs_buf_get(&f->host.vol, f->lock, volume_node(&f->array, 1), 0, 0, &fresh), BOT_EMAGIC);
}

static void
test_unchanged_block_costs_nothing(void **state)
{
    struct fixture *f = *state;
    struct vmfs_buf *buf;
    struct vmfs_tx *tx;
    uint64_t lsn = make_node(f, 0, 0x11);

    buf = get_node(f, 0);
    assert_int_equal(vmfs_tx_begin(&f->host.vol, 1, &tx), 0);
    vmfs_tx_change(tx, buf, 64, 4000);
    assert_int_equal(vmfs_tx_commit(tx), lsn);
    assert_int_equal(le64toh(buf->header->sequence), 1);
    vmfs_buf_put(&f->host.vol, buf);
}

static void
test_wrong_kind_and_owner(void **state)
{
    struct fixture *f = *state;
    struct vmfs_buf *buf = NULL;
    uint64_t block = volume_node(&f->array, 0);

    make_node(f, 0, 0x11);
    for (int pass = 0; pass < 2; pass++) {
        assert_int_equal(vmfs_buf_get(&f->host.vol, f->lock, block, VMFS_BLOCK_OVERFLOW, f->inode + 2, &buf), BOT_ECORRUPT);
        assert_true(vmfs_buf_get(&f->host.vol, f->lock, block, VMFS_BLOCK_DIR, 0, &buf) < 0);
        assert_int_equal(vmfs_buf_get(&f->host.vol, f->lock, UINT64_MAX, 0, 0, &buf), BOT_ECORRUPT);
        assert_int_equal(vmfs_buf_get(&f->host.vol, f->lock, 1, 0, 0, &buf), BOT_ECORRUPT);
        assert_null(buf);
        /* the second time from the LUN */
        assert_int_equal(vmfs_lock_end(&f->host.vol, f->lock, VMFS_LOCK_WRITE), 0);
        assert_int_equal(vmfs_lock_release(&f->host.vol, f->lock), 0);
        assert_int_equal(vmfs_lock_begin(&f->host.vol, f->lock, VMFS_LOCK_WRITE, 0), 0);
    }
}

static void
test_damaged_block(void **state)
{
    struct fixture *f = *state;
    struct vmfs_buf *buf;
    uint64_t block = volume_node(&f->array, 0);

    make_node(f, 0, 0x11);
    volume_lock_end(&f->host, f->lock);
    volume_host_down(&f->host);
    f->array.ram->image[block * VMFS_BLOCK_BYTES + 2000] ^= 1;
    volume_host_up(&f->host, &f->array, 0);
    f->lock = volume_lock_begin(&f->host, f->inode);
    assert_int_equal(vmfs_buf_get(&f->host.vol, f->lock, block, 0, 0, &buf), BOT_ECHECKSUM);
    assert_int_equal(vmfs_buf_get(&f->host.vol, f->lock, block, 0, 0, &buf), BOT_ECHECKSUM);
    f->array.ram->image[block * VMFS_BLOCK_BYTES + 2000] ^= 1;
    assert_int_equal(node_byte(f, 0, 2000), 0x11);
    ram_lun_fail_at(f->array.ram, 1, -EIO, false);
    assert_int_equal(vmfs_buf_get(&f->host.vol, f->lock, block + 1, 0, 0, &buf), -EIO);
}

/* A new life of a block goes on counting, and its old content is gone. */
static void
test_new_over_old(void **state)
{
    struct fixture *f = *state;
    struct vmfs_buf *buf;

    make_node(f, 0, 0x11);
    assert_int_equal(vmfs_checkpoint(&f->host.vol, NULL), 0);
    make_node(f, 0, 0x44);
    buf = get_node(f, 0);
    assert_int_equal(le64toh(buf->header->sequence), 2);
    assert_int_equal(buf->data[4095], 0x44);
    vmfs_buf_put(&f->host.vol, buf);
}

static void
test_two_owners_of_a_dirty_block(void **state)
{
    struct fixture *f = *state;
    uint64_t other = volume_inode(&f->array, 1);
    struct vmfs_lock *lock;
    struct vmfs_buf *buf;
    struct vmfs_tx *tx;

    volume_lock_format(&f->host, other);
    lock = volume_lock_begin(&f->host, other);
    make_node(f, 0, 0x11);
    assert_int_equal(vmfs_buf_get(&f->host.vol, lock, volume_node(&f->array, 0), 0, 0, &buf), BOT_ECORRUPT);
    assert_int_equal(vmfs_tx_begin(&f->host.vol, 1, &tx), 0);
    assert_int_equal(vmfs_tx_new(tx, lock, volume_node(&f->array, 0), VMFS_BLOCK_OVERFLOW, other, &buf), BOT_ECORRUPT);
    vmfs_tx_abort(tx);
    assert_int_equal(node_byte(f, 0, 100), 0x11);
    volume_lock_end(&f->host, lock);
}

static void
test_cache_has_a_limit(void **state)
{
    struct fixture *f = *state;
    struct vmfs_cache_stats stats;

    volume_lock_end(&f->host, f->lock);
    volume_host_down(&f->host);
    f->host.cache_bytes = 64 * VMFS_BLOCK_BYTES;
    volume_host_up(&f->host, &f->array, 0);
    f->lock = volume_lock_begin(&f->host, f->inode);
    for (unsigned i = 0; i < 300; i++)
        make_node(f, i, (uint8_t)i);
    assert_int_equal(vmfs_checkpoint(&f->host.vol, NULL), 0);
    for (unsigned i = 0; i < 300; i++)
        assert_int_equal(node_byte(f, i, 500), (uint8_t)i);
    vmfs_cache_stats(&f->host.vol, &stats);
    assert_true(stats.blocks <= 64);
    assert_true(stats.evictions >= 236);
    assert_true(stats.misses > 0);
    for (unsigned i = 0; i < 10; i++)
        assert_int_equal(node_byte(f, 299, 500), (uint8_t)299);
}

/* --- broken promises: the program must end ------------------------------------------------------------------------------------------- */

static void
write_unannounced_line(struct fixture *f)
{
    struct vmfs_buf *buf = get_node(f, 0);
    struct vmfs_tx *tx;

    assert_int_equal(vmfs_tx_begin(&f->host.vol, 1, &tx), 0);
    vmfs_tx_change(tx, buf, 64, 10);
    buf->data[200] = 1;
    vmfs_tx_commit(tx);
}

static void
write_without_transaction(struct fixture *f)
{
    struct vmfs_buf *buf = get_node(f, 0);

    assert_int_equal(vmfs_checkpoint(&f->host.vol, NULL), 0);
    buf->data[200] = 1;
    vmfs_buf_put(&f->host.vol, buf);
    assert_int_equal(vmfs_lock_end(&f->host.vol, f->lock, VMFS_LOCK_WRITE), 0);
    vmfs_cache_drop(&f->host.vol, (struct vmfs_vlock *)f->lock);
}

static void
write_without_lock(struct fixture *f)
{
    struct vmfs_buf *buf = get_node(f, 0);
    struct vmfs_tx *tx;

    assert_int_equal(vmfs_lock_end(&f->host.vol, f->lock, VMFS_LOCK_WRITE), 0);
    assert_int_equal(vmfs_tx_begin(&f->host.vol, 1, &tx), 0);
    vmfs_tx_change(tx, buf, 64, 10);
}

static void
write_more_blocks_than_asked_for(struct fixture *f)
{
    struct vmfs_buf *buf;
    struct vmfs_tx *tx;

    assert_int_equal(vmfs_tx_begin(&f->host.vol, 1, &tx), 0);
    for (unsigned i = 1; i < 3; i++)
        (void)!vmfs_tx_new(tx, f->lock, volume_node(&f->array, i), VMFS_BLOCK_OVERFLOW, f->inode, &buf);
}

static void
put_twice(struct fixture *f)
{
    struct vmfs_buf *buf = get_node(f, 0);

    vmfs_buf_put(&f->host.vol, buf);
    vmfs_buf_put(&f->host.vol, buf);
}

/* Runs 'bad' in a child, on a volume of its own, and sees that it ends by an assertion.  (The child must make the volume: of the
 * threads of a process a fork takes none along, but every lock that one of them held.) */
static void
expect_abort(void (*bad)(struct fixture *f))
{
    int status;
    pid_t pid;

    fflush(NULL);
    pid = fork();
    if (pid == 0) {
        struct fixture *f;
        void *state;

        if (!freopen("/dev/null", "w", stderr))
            _exit(1);
        alarm(120);
        signal(SIGABRT, SIG_DFL);
        setup(&state);
        f = state;
        make_node(f, 0, 0x11);
        if (vmfs_checkpoint(&f->host.vol, NULL) < 0)
            _exit(1);
        bad(f);
        _exit(0);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFSIGNALED(status));
    assert_int_equal(WTERMSIG(status), SIGABRT);
}

static void
test_broken_promises(void **state)
{
    (void)state;
    expect_abort(write_unannounced_line);
    expect_abort(write_without_transaction);
    expect_abort(write_without_lock);
    expect_abort(write_more_blocks_than_asked_for);
    expect_abort(put_twice);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_new_and_change, setup, teardown),
        cmocka_unit_test_setup_teardown(test_abort_undoes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_unchanged_block_costs_nothing, setup, teardown),
        cmocka_unit_test_setup_teardown(test_wrong_kind_and_owner, setup, teardown),
        cmocka_unit_test_setup_teardown(test_damaged_block, setup, teardown),
        cmocka_unit_test_setup_teardown(test_new_over_old, setup, teardown),
        cmocka_unit_test_setup_teardown(test_two_owners_of_a_dirty_block, setup, teardown),
        cmocka_unit_test_setup_teardown(test_cache_has_a_limit, setup, teardown),
        cmocka_unit_test(test_broken_promises),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
