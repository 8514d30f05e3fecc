/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/relay.h"

#include "base/helper.h"
#include "base/scope.h"

#include <assert.h>
#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

static int
spawn(struct relay *relay, const char *program, const char *role, int qemu, int network,
      const char *secret)
{
    char path[PATH_MAX];
    CLEANUP_CLOSE int key = memfd_create("secret", MFD_CLOEXEC);
    if (key < 0 || pwrite(key, secret, MIGRATION_SECRET_SIZE - 1, 0) < 0)
        return -errno;

    relay->output = memfd_create("relay", MFD_CLOEXEC);
    if (relay->output < 0)
        return -errno;

    const char *argv[] = { program ? program : helper_path(HELPER_RELAY, path), role, NULL };
    const int fds[] = { qemu, network, key };
    const struct process_options options = {
        .argv = (char *const *)argv,
        .fds = fds,
        .fd_count = ARRAY_SIZE(fds),
        .output = relay->output,
    };
    return process_start(&options, &relay->process);
}

int
relay_start(struct relay *relay, const char *program, const char *role, int network,
            const char secret[MIGRATION_SECRET_SIZE])
{
    int ends[2];
    assert(relay->output < 0);
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends))
        return -errno;

    int error = spawn(relay, program, role, ends[1], network, secret);
    close(ends[1]);
    if (!error)
        return ends[0];

    close(ends[0]);
    relay_forget(relay);
    return error;
}

const char *
relay_failure(const struct relay *relay, char *to, size_t size)
{
    ssize_t got = relay->output < 0 ? 0 : pread(relay->output, to, size - 1, 0);

    to[MAX_OF(got, 0)] = '\0';
    to[strcspn(to, "\n")] = '\0';
    return to;
}

void
relay_stop(struct relay *relay)
{
    process_discard(&relay->process);
    relay_forget(relay);
}

void
relay_forget(struct relay *relay)
{
    process_forget(&relay->process);
    scope_close(&relay->output);
    *relay = RELAY_NONE;
}
