/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * delay-line NAME MS PID PID: a cable with latency, for kernels without netem.  It creates the
 * interface NAME in the network namespaces of both processes, and delays each frame by MS.
 */
#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"

#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <sys/ioctl.h>

#define FRAMES_MAX 4096
#define FRAME_BYTES 1600

struct direction {
    unsigned first, count;
    struct frame {
        uint64_t due_ms;
        ssize_t size;
        char bytes[FRAME_BYTES];
    } frames[FRAMES_MAX];
};

static int
open_end(const char *name, const char *pid)
{
    struct ifreq request = { .ifr_flags = IFF_TAP | IFF_NO_PI };
    char path[64];
    snprintf(path, sizeof path, "/proc/%s/ns/net", pid);
    snprintf(request.ifr_name, sizeof request.ifr_name, "%s", name);
    CLEANUP_CLOSE int space = open(path, O_RDONLY | O_CLOEXEC);
    int fd = space < 0 || setns(space, CLONE_NEWNET)
                 ? -1
                 : open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
    return fd < 0 || ioctl(fd, TUNSETIFF, &request) ? -1 : fd;
}

/* Returns the time until its next frame is due, or -1. */
static int
advance(struct direction *it, int from, int to, uint64_t delay_ms)
{
    uint64_t now_ms = clock_now_ms();
    for (; it->count < FRAMES_MAX; it->count++) {
        struct frame *frame = &it->frames[(it->first + it->count) % FRAMES_MAX];
        frame->due_ms = now_ms + delay_ms;
        if ((frame->size = read(from, frame->bytes, sizeof frame->bytes)) <= 0)
            break;
    }
    for (; it->count; it->count--, it->first = (it->first + 1) % FRAMES_MAX) {
        const struct frame *frame = &it->frames[it->first];
        if (frame->due_ms > now_ms)
            return (int)(frame->due_ms - now_ms);
        (void)!write(to, frame->bytes, (size_t)frame->size); /* lost if that end is down */
    }
    return -1;
}

int
main(int argc, char **argv)
{
    static struct direction directions[2];
    struct pollfd ends[2];
    uint64_t delay_ms;
    if (argc != 5 || text_u64(argv[2], &delay_ms) || delay_ms > 10000) {
        fprintf(stderr, "Usage: delay-line NAME MS PID PID\n");
        return 2;
    }
    for (int n = 0; n < 2; n++) {
        ends[n] = (struct pollfd){ open_end(argv[1], argv[3 + n]), POLLIN };
        if (ends[n].fd < 0) {
            perror("delay-line: cannot create the interface");
            return 1;
        }
    }
    for (;;) {
        int there = advance(&directions[0], ends[0].fd, ends[1].fd, delay_ms);
        int back = advance(&directions[1], ends[1].fd, ends[0].fd, delay_ms);
        (void)poll(ends, 2, there < 0 || (back >= 0 && back < there) ? back : there);
    }
}
