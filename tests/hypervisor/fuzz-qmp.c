/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Fuzz target for the QMP client: the input is all that QEMU says before it hangs up.  The end is told once, and so is the outcome of a
 * command that was given before. */
#include "tests/fuzz.h"

#include "hypervisor/qemu/qmp.h"

#include <assert.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define SAY_MAX 65536u          /* what surely fits into a socket */

struct qemu {
    qb_loop_t *loop;
    const uint8_t *data;
    size_t size;
    struct sockaddr_un address;
    int listening, fd;
    unsigned closed, done;
};

/* Says all of it at once, and that there is no more; still takes what the client sends. */
static int32_t
on_client(int32_t fd, int32_t revents, void *arg)
{
    struct qemu *qemu = arg;
    (void)revents;
    qemu->fd = accept(fd, NULL, NULL);
    assert(qemu->fd >= 0 && send(qemu->fd, qemu->data, qemu->size, MSG_NOSIGNAL) == (ssize_t)qemu->size);
    assert(shutdown(qemu->fd, SHUT_WR) == 0);
    return -1;                  /* nobody else will come */
}

static void
listen_for_client(struct qemu *qemu)
{
    const char *folder = getenv("TMPDIR");
    snprintf(qemu->address.sun_path, sizeof qemu->address.sun_path, "%s/botella-qmp-%d", folder ? folder : "/tmp", (int)getpid());
    qemu->listening = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    (void)unlink(qemu->address.sun_path);
    assert(qemu->listening >= 0 && bind(qemu->listening, (struct sockaddr *)&qemu->address, sizeof qemu->address) == 0);
    assert(listen(qemu->listening, 1) == 0);
    assert(qb_loop_poll_add(qemu->loop, QB_LOOP_MED, qemu->listening, POLLIN, qemu, on_client) == 0);
}

static void
on_closed(void *arg, int error, const char *why)
{
    struct qemu *qemu = arg;
    assert(error < 0 && why);
    qemu->closed++;
    qb_loop_stop(qemu->loop);
}

static void
on_event(void *arg, const struct qmp_event *event)
{
    (void)arg;
    assert(event->name);
}

static void
on_done(void *arg, int error, json_t *result, const char *why)
{
    struct qemu *qemu = arg;
    assert(error ? why != NULL : result != NULL);
    qemu->done++;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct qmp_ops ops = { .event = on_event, .closed = on_closed };
    static qb_loop_t *loop;
    struct qemu qemu = { .data = data, .size = size < SAY_MAX ? size : SAY_MAX, .address.sun_family = AF_UNIX, .fd = -1 };
    struct qmp *qmp;
    if (!loop)
        loop = qb_loop_create();
    qemu.loop = loop;
    listen_for_client(&qemu);
    int error = qmp_open(loop, qemu.address.sun_path, QMP_TIMEOUT_MS, &ops, &qemu, &qmp);
    assert(error == 0 && qmp_send(qmp, "query-status", NULL, QMP_TIMEOUT_MS, on_done, &qemu) == 0);
    qb_loop_run(loop);
    qmp_close(qmp);
    assert(qemu.closed == 1 && qemu.done == 1 && qemu.fd >= 0);
    close(qemu.fd);
    close(qemu.listening);
    unlink(qemu.address.sun_path);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/hypervisor/corpus/qmp", FUZZ_BUDGET / 10);
}
#endif
