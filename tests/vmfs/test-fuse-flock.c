/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Locks as the kernel asks for them: the test is the kernel, at the other end of a socket, so nothing is mounted. */
#include "tests/test.h"

#include "tests/vmfs/mount_fixture.h"
#include "vmfs/mount/fuse_private.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#define SIZE (512ull << 20)

struct world {
    struct ram_lun *ram;
    struct mount_host host;
    struct vmfs_inode *inode;
    struct fuse_session *session;
    struct fuse_nodes nodes;
    int kernel, daemon;
    uint64_t unique;
    struct fuse_lk_out lock;    /* in the last answer that had one */
};

struct vmfs_volume *
vmfs_fuse_volume(fuse_req_t req)
{
    struct world *w = fuse_req_userdata(req);
    return w->host.vol;
}

struct fuse_nodes *
vmfs_fuse_nodes(fuse_req_t req)
{
    struct world *w = fuse_req_userdata(req);
    return &w->nodes;
}

static void
release(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    vmfs_fuse_unlock(req, node, fi);
    fuse_reply_err(req, 0);
}

static ssize_t
read_device(int fd, void *data, size_t size, void *arg)
{
    (void)arg;
    return read(fd, data, size);
}

static ssize_t
write_device(int fd, struct iovec *iov, int count, void *arg)
{
    (void)arg;
    return writev(fd, iov, count);
}

/* Sends a request and has it served as far as that goes without waiting.  Returns its number. */
static uint64_t
ask(struct world *w, uint32_t opcode, const void *data, size_t size)
{
    struct fuse_in_header header = { .len = (uint32_t)(sizeof header + size), .opcode = opcode, .unique = w->unique += 2,
                                     .nodeid = vmfs_inode_number(w->inode) };
    struct iovec iov[] = { { &header, sizeof header }, { (void *)(uintptr_t)data, size } };
    struct fuse_buf buf = { .mem = NULL };
    assert_int_equal(writev(w->kernel, iov, 2), header.len);
    assert_int_equal(fuse_session_receive_buf(w->session, &buf), header.len);
    fuse_session_process_buf(w->session, &buf);
    free(buf.mem);
    return header.unique;
}

static struct fuse_out_header
next_answer(struct world *w)
{
    char data[4096];
    struct fuse_out_header header;
    ssize_t size = read(w->kernel, data, sizeof data);
    assert_true(size >= (ssize_t)sizeof header);
    memcpy(&header, data, sizeof header);
    if (size == (ssize_t)(sizeof header + sizeof w->lock))
        memcpy(&w->lock, data + sizeof header, sizeof w->lock);
    return header;
}

/* Waits for the next answer, which must be to 'unique', and returns its error. */
static int
answer(struct world *w, uint64_t unique)
{
    struct fuse_out_header header = next_answer(w);
    assert_int_equal(header.unique, unique);
    return header.error;
}

/* The next two are good news for 'a' and 'b', in any order: two threads give them. */
static void
both_are_served(struct world *w, uint64_t a, uint64_t b)
{
    struct fuse_out_header first = next_answer(w);
    assert_true(first.unique == a || first.unique == b);
    assert_int_equal(first.error, 0);
    assert_int_equal(answer(w, first.unique == a ? b : a), 0);
}

static bool
is_silent(struct world *w)
{
    struct pollfd pollfd = { .fd = w->kernel, .events = POLLIN };
    return poll(&pollfd, 1, 200) == 0;
}

static uint64_t
lock(struct world *w, uint64_t owner, uint32_t type, bool wait)
{
    const struct fuse_lk_in in = { .fh = vmfs_inode_generation(w->inode), .owner = owner, .lk = { .type = type },
                                   .lk_flags = FUSE_LK_FLOCK };
    return ask(w, wait ? FUSE_SETLKW : FUSE_SETLK, &in, sizeof in);
}

static uint64_t
close_file(struct world *w, uint64_t owner)
{
    const struct fuse_release_in in = { .fh = vmfs_inode_generation(w->inode), .lock_owner = owner,
                                        .release_flags = FUSE_RELEASE_FLOCK_UNLOCK };
    return ask(w, FUSE_RELEASE, &in, sizeof in);
}

/* Bytes, through the open file 'handle' of 'owner'. */
static uint64_t
ask_bytes(struct world *w, uint32_t opcode, unsigned handle, uint64_t owner, uint32_t type, uint64_t first, uint64_t last)
{
    const struct fuse_lk_in in = { .fh = (uint64_t)handle << 32 | vmfs_inode_generation(w->inode), .owner = owner,
                                   .lk = { .type = type, .start = first, .end = last, .pid = 1000 + (uint32_t)owner } };
    return ask(w, opcode, &in, sizeof in);
}

static void
up(struct world *w)
{
    static const struct fuse_lowlevel_ops ops = { .flock = vmfs_fuse_flock, .setlk = vmfs_fuse_setlk, .getlk = vmfs_fuse_getlk,
                                                  .flush = vmfs_fuse_flush, .release = release };
    static const struct fuse_custom_io device = { .read = read_device, .writev = write_device };
    const struct fuse_init_in init = { .major = FUSE_KERNEL_VERSION, .minor = FUSE_KERNEL_MINOR_VERSION,
                                       .flags = FUSE_FLOCK_LOCKS | FUSE_POSIX_LOCKS };
    char name[] = "test", *argv[] = { name, NULL };
    struct fuse_args args = FUSE_ARGS_INIT(1, argv);
    int ends[2];
    *w = (struct world){ .ram = mount_lun(SIZE, false) };
    mount_up(&w->host, w->ram, 0);
    w->inode = mount_make(w->host.root, "f", S_IFREG | 0644);
    assert_int_equal(vmfs_open(w->inode, false), 0);
    assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends), 0);
    w->kernel = ends[0];
    w->daemon = ends[1];
    w->session = fuse_session_new(&args, &ops, sizeof ops, w);
    fuse_opt_free_args(&args);
    assert_non_null(w->session);
    assert_int_equal(fuse_session_custom_io(w->session, &device, w->daemon), 0);
    assert_int_equal(answer(w, ask(w, FUSE_INIT, &init, sizeof init)), 0);
}

static void
down(struct world *w)
{
    vmfs_flocks_end(w->host.vol);
    fuse_session_destroy(w->session);       /* closes its end */
    close(w->kernel);
    vmfs_close(w->inode);
    vmfs_inode_put(w->inode);
    mount_down(&w->host);
    mount_lun_free(w->ram);
}

static void
test_locks_and_close(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    assert_int_equal(answer(&w, lock(&w, 1, F_WRLCK, false)), 0);
    assert_int_equal(answer(&w, lock(&w, 2, F_RDLCK, false)), -EWOULDBLOCK);
    assert_int_equal(answer(&w, lock(&w, 1, F_RDLCK, false)), 0);
    assert_int_equal(answer(&w, lock(&w, 2, F_RDLCK, false)), 0);
    assert_int_equal(answer(&w, lock(&w, 1, F_UNLCK, false)), 0);
    assert_int_equal(answer(&w, lock(&w, 1, F_WRLCK, false)), -EWOULDBLOCK);
    assert_int_equal(answer(&w, close_file(&w, 2)), 0);
    assert_int_equal(answer(&w, lock(&w, 1, F_WRLCK, false)), 0);
    down(&w);
}

static void
test_waiting(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    assert_int_equal(answer(&w, lock(&w, 1, F_WRLCK, true)), 0);
    const struct fuse_interrupt_in interrupt = { .unique = lock(&w, 2, F_WRLCK, true) };
    assert_true(is_silent(&w));
    ask(&w, FUSE_INTERRUPT, &interrupt, sizeof interrupt);
    assert_int_equal(answer(&w, interrupt.unique), -EINTR);
    uint64_t waits = lock(&w, 2, F_WRLCK, true);
    assert_true(is_silent(&w));
    both_are_served(&w, lock(&w, 1, F_UNLCK, false), waits);
    waits = lock(&w, 1, F_RDLCK, true);     /* the end of the mount ends it */
    assert_true(is_silent(&w));
    vmfs_flocks_end(w.host.vol);
    assert_int_equal(answer(&w, waits), -EIO);
    down(&w);
}

static void
test_bytes(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    const struct fuse_flush_in flush = { .fh = 1ull << 32 | vmfs_inode_generation(w.inode), .lock_owner = 1 };
    const struct fuse_release_in closed = { .fh = 2ull << 32 | vmfs_inode_generation(w.inode) };
    assert_int_equal(answer(&w, ask(&w, FUSE_FLUSH, &flush, sizeof flush)), -ENOSYS);       /* closing is of no interest */
    w.nodes.keeps_spans = true;
    assert_int_equal(answer(&w, ask_bytes(&w, FUSE_SETLK, 1, 1, F_WRLCK, 10, 19)), 0);
    assert_int_equal(answer(&w, ask_bytes(&w, FUSE_SETLK, 2, 2, F_WRLCK, 20, INT64_MAX)), 0);
    assert_int_equal(answer(&w, ask_bytes(&w, FUSE_SETLK, 2, 2, F_RDLCK, 19, 19)), -EAGAIN);
    assert_int_equal(answer(&w, ask_bytes(&w, FUSE_GETLK, 2, 2, F_RDLCK, 0, INT64_MAX)), 0);
    assert_true(w.lock.lk.type == F_WRLCK && w.lock.lk.start == 10 && w.lock.lk.end == 19 && w.lock.lk.pid == 1001);
    assert_int_equal(answer(&w, ask_bytes(&w, FUSE_GETLK, 1, 1, F_RDLCK, 30, 30)), 0);
    assert_true(w.lock.lk.type == F_WRLCK && w.lock.lk.start == 20 && w.lock.lk.end == INT64_MAX && w.lock.lk.pid == 1002);
    assert_int_equal(answer(&w, ask_bytes(&w, FUSE_GETLK, 1, 1, F_WRLCK, 0, 9)), 0);
    assert_int_equal(w.lock.lk.type, F_UNLCK);
    assert_int_equal(answer(&w, ask_bytes(&w, FUSE_SETLK, 1, 1, F_UNLCK, 12, 12)), 0);
    assert_int_equal(answer(&w, ask_bytes(&w, FUSE_SETLK, 2, 2, F_RDLCK, 12, 12)), 0);
    assert_int_equal(answer(&w, ask(&w, FUSE_FLUSH, &flush, sizeof flush)), 0);             /* a process closes its file */
    assert_int_equal(answer(&w, ask_bytes(&w, FUSE_SETLK, 3, 3, F_WRLCK, 13, 19)), 0);
    assert_int_equal(answer(&w, ask_bytes(&w, FUSE_SETLK, 3, 3, F_RDLCK, 50, 50)), -EAGAIN);
    assert_int_equal(answer(&w, ask(&w, FUSE_RELEASE, &closed, sizeof closed)), 0);         /* an open file is no more */
    assert_int_equal(answer(&w, ask_bytes(&w, FUSE_SETLK, 3, 3, F_WRLCK, 0, INT64_MAX)), 0);
    const struct fuse_interrupt_in interrupt = { .unique = ask_bytes(&w, FUSE_SETLKW, 1, 1, F_RDLCK, 7, 7) };
    assert_true(is_silent(&w));
    ask(&w, FUSE_INTERRUPT, &interrupt, sizeof interrupt);
    assert_int_equal(answer(&w, interrupt.unique), -EINTR);
    down(&w);
}

/* The result of a request whose caller gets a signal meanwhile. */
static int
answer_despite_signal(struct world *w, uint64_t unique)
{
    const struct fuse_interrupt_in interrupt = { .unique = unique };
    ask(w, FUSE_INTERRUPT, &interrupt, sizeof interrupt);
    return answer(w, unique);
}

/* As on a local filesystem, only a blocking request ends with EINTR.  QEMU does not repeat F_OFD_GETLK. */
static void
test_signal_during_nonblocking_request(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    w.nodes.keeps_spans = true;
    assert_int_equal(answer(&w, lock(&w, 1, F_WRLCK, false)), 0);
    assert_int_equal(answer(&w, ask_bytes(&w, FUSE_SETLK, 1, 1, F_WRLCK, 10, 19)), 0);
    assert_int_equal(answer_despite_signal(&w, lock(&w, 2, F_WRLCK, false)), -EWOULDBLOCK);
    assert_int_equal(answer_despite_signal(&w, ask_bytes(&w, FUSE_SETLK, 2, 2, F_WRLCK, 10, 10)), -EAGAIN);
    assert_int_equal(answer_despite_signal(&w, ask_bytes(&w, FUSE_GETLK, 2, 2, F_WRLCK, 10, 10)), 0);
    assert_int_equal(w.lock.lk.type, F_WRLCK);
    down(&w);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_locks_and_close),
        cmocka_unit_test(test_waiting),
        cmocka_unit_test(test_bytes),
        cmocka_unit_test(test_signal_during_nonblocking_request),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
