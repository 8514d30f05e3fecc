/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/drill/prober.h"

#include "backup/frame.h"
#include "backup/store.h"
#include "base/clock.h"
#include "base/scope.h"
#include "hypervisor/net/tap.h"
#include "hypervisor/qemu/qemu_user.h"

#include <errno.h>
#include <grp.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <linux/virtio_net.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>

#define TICK_MS 500
#define EXIT_MS 1000
#define FRAMES_AT_ONCE 64 /* from one island, so that a flood delays no tick */
#define READ_BYTES 2048

/* Its descriptors. */
enum { FINDINGS_FD = PROCESS_FD_FIRST, ORDERS_FD, FIRST_TAP_FD };

/* At the beginning of ORDERS_FD, before the orders. */
struct preamble {
    uint32_t secret, island_count;
    size_t order_count;
};

struct message {
    size_t copy;
    struct probe_finding finding;
};

/* --- the process ------------------------------------------------------------------------------ */

#if defined(__x86_64__)
#define OWN_ARCHITECTURE AUDIT_ARCH_X86_64
#elif defined(__aarch64__)
#define OWN_ARCHITECTURE AUDIT_ARCH_AARCH64
#else
#error "the prober's filter of system calls does not know this architecture"
#endif

#define LOAD(member) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, member))
#define ALLOW(name)                                        \
    BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_##name, 0, 1), \
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)

static bool
confine(void)
{
    static struct sock_filter filter[] = {
        LOAD(arch),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, OWN_ARCHITECTURE, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_KILL_PROCESS),
        LOAD(nr),
        ALLOW(readv),
        ALLOW(write),
        ALLOW(writev),
        ALLOW(ppoll),
        ALLOW(restart_syscall),
        ALLOW(clock_gettime),
        ALLOW(mmap),
        ALLOW(munmap),
        ALLOW(exit_group),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
    };
    const struct sock_fprog program = { ARRAY_SIZE(filter), filter };

    /* No zone can have this name, so no QEMU has this user. */
    uid_t user = qemu_user_of_zone("(prober)");
    if (geteuid() == 0 && (setgroups(0, NULL) || setgid(user) || setuid(user)))
        return false;
    return !prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) &&
           !prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program);
}

/* A frame that is lost is sent again at the next tick. */
static void
send_frame(void *arg, unsigned island, const uint8_t *frame, size_t size)
{
    struct virtio_net_hdr header = { 0 };
    uint8_t bytes[FRAME_BYTES_MAX];
    const struct iovec parts[] = { { &header, sizeof header }, { bytes, size } };
    (void)arg;

    memcpy(bytes, frame, size);
    (void)!writev(FIRST_TAP_FD + (int)island, parts, ARRAY_SIZE(parts));
}

static void
send_finding(void *arg, size_t copy, const struct probe_finding *finding)
{
    const struct message message = { copy, *finding };
    (void)arg;
    (void)!write(FINDINGS_FD, &message, sizeof message);
}

static void
receive_frames(struct probe *probe, unsigned island)
{
    struct virtio_net_hdr header;
    uint8_t bytes[READ_BYTES];
    const struct iovec parts[] = { { &header, sizeof header }, { bytes, sizeof bytes } };

    for (unsigned i = 0; i < FRAMES_AT_ONCE; i++) {
        ssize_t size = readv(FIRST_TAP_FD + (int)island, parts, ARRAY_SIZE(parts));
        if (size < (ssize_t)sizeof header)
            return;
        probe_receive(probe, island, bytes, MIN_OF((size_t)size - sizeof header, sizeof bytes));
    }
}

static void
serve(struct probe *probe, unsigned island_count)
{
    struct pollfd fds[PROBER_ISLANDS_MAX + 1];
    for (unsigned i = 0; i < island_count; i++)
        fds[i] = (struct pollfd){ .fd = FIRST_TAP_FD + (int)i, .events = POLLIN };
    struct pollfd *hangup = &fds[island_count];
    *hangup = (struct pollfd){ .fd = FINDINGS_FD, .events = POLLIN };

    for (uint64_t due_ms = 0; !hangup->revents;) {
        uint64_t now_ms = clock_now_ms();
        if (now_ms >= due_ms) {
            probe_tick(probe);
            due_ms = now_ms + TICK_MS;
        }

        const struct timespec timeout = { .tv_nsec = (long)((due_ms - now_ms) * NS_PER_MS) };
        if (ppoll(fds, island_count + 1, &timeout, NULL) < 0 && errno != EINTR)
            return;
        for (unsigned i = 0; i < island_count; i++)
            if (fds[i].revents)
                receive_frames(probe, i);
    }
}

int
prober_main(void)
{
    struct preamble preamble;
    if (pread(ORDERS_FD, &preamble, sizeof preamble, 0) != sizeof preamble ||
        preamble.island_count > PROBER_ISLANDS_MAX)
        return 1;

    CLEANUP_FREE struct probe_order *orders = calloc(preamble.order_count, sizeof *orders);
    size_t size = preamble.order_count * sizeof *orders;
    if (!orders || pread(ORDERS_FD, orders, size, sizeof preamble) != (ssize_t)size)
        return 1;

    const struct probe_hooks hooks = { .send = send_frame, .found = send_finding };
    CLEANUP_FREE struct probe *probe = probe_new(orders, preamble.order_count, preamble.secret,
                                                 hooks);
    if (!probe || !confine())
        return 1;

    serve(probe, preamble.island_count);
    return 0;
}

/* --- its caller ------------------------------------------------------------------------------- */

/* Returns a descriptor, or a negative errno. */
static int
store_orders(const struct probe_order *orders, size_t count, unsigned island_count)
{
    struct preamble preamble = { .island_count = island_count, .order_count = count };
    backup_random(&preamble.secret, sizeof preamble.secret);

    int fd = memfd_create("orders", MFD_CLOEXEC);
    if (fd < 0)
        return -errno;

    size_t size = count * sizeof *orders;
    if (write(fd, &preamble, sizeof preamble) == sizeof preamble &&
        write(fd, orders, size) == (ssize_t)size)
        return fd;
    close(fd);
    return -ENOMEM;
}

/* Appends to 'fds', also if it fails halfway. */
static int
open_taps(const struct prober_islands *islands, int *fds, size_t *count, struct target_error *why)
{
    for (unsigned i = 0; i < islands->count; i++) {
        struct tap tap;
        int error = tap_open(islands->names[i], &tap, why->text, sizeof why->text);
        if (error)
            return error;
        fds[(*count)++] = tap.fd;
    }
    return 0;
}

static int
spawn(const int *fds, size_t count, struct process *ret_process, struct target_error *why)
{
    char program[] = "/proc/self/exe", verb[] = PROBER_VERB;
    char *const argv[] = { program, verb, NULL };
    const struct process_options options = {
        .argv = argv,
        .fds = fds,
        .fd_count = count,
        .output = -1,
    };

    int error = process_start(&options, ret_process);
    if (error)
        return backup_fail(why, error, "cannot start the prober: %s", bot_strerror(error));
    return 0;
}

int
prober_start(const struct prober_islands *islands, const struct probe_order *orders, size_t count,
             struct prober *ret_prober, struct target_error *why)
{
    int pair[2];
    CLEANUP_CLOSE int orders_fd = store_orders(orders, count, islands->count);
    if (orders_fd < 0 || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair)) {
        int error = orders_fd < 0 ? orders_fd : -errno;
        return backup_fail(why, error, "cannot start the prober: %s", bot_strerror(error));
    }
    CLEANUP_CLOSE int its_end = pair[1];
    ret_prober->fd = pair[0];

    int fds[PROCESS_FDS_MAX] = { its_end, orders_fd };
    const size_t first_tap = FIRST_TAP_FD - PROCESS_FD_FIRST;
    size_t fd_count = first_tap;
    int error = open_taps(islands, fds, &fd_count, why);
    if (!error)
        error = spawn(fds, fd_count, &ret_prober->process, why);

    for (size_t i = first_tap; i < fd_count; i++)
        close(fds[i]);
    if (error)
        prober_stop(ret_prober);
    return error;
}

int
prober_collect(const struct prober *prober, struct probe_finding *findings, size_t count,
               struct target_error *why)
{
    /* Each port of each copy is reported at most twice. */
    for (size_t i = 0; prober->fd >= 0 && i <= 2 * count * GUEST_PORTS_MAX; i++) {
        struct message message;
        ssize_t size = recv(prober->fd, &message, sizeof message, MSG_DONTWAIT);
        if (size < 0 && (errno == EAGAIN || errno == EINTR))
            break;
        if (size != sizeof message || message.copy >= count)
            return backup_fail(why, -EPIPE, "the process that tries the guests' ports has exited");
        findings[message.copy] = message.finding;
    }
    return 0;
}

void
prober_stop(struct prober *prober)
{
    if (prober->fd >= 0)
        close(prober->fd);
    if (prober->process.pid)
        (void)process_wait(&prober->process, EXIT_MS, NULL);
    process_discard(&prober->process);
    *prober = (struct prober)PROBER_NONE;
}
