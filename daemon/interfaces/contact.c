/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/interfaces/contact.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/sysfs.h"
#include "base/table.h"

#include <errno.h>
#include <glob.h>
#include <netdb.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/socket.h>

#define CONNECT_MS 2000
#define WITNESSES_MAX 512

static struct addrinfo *
resolve(const json_t *witness, int flags)
{
    const struct addrinfo hints = { .ai_flags = flags | AI_NUMERICSERV,
                                    .ai_socktype = SOCK_STREAM };
    struct addrinfo *found = NULL;
    char port[24];
    snprintf(port, sizeof port, "%lld", json_number(witness, "port"));
    return getaddrinfo(json_str(witness, "address"), port, &hints, &found) ? NULL : found;
}

static int
begin_connection(const json_t *witness)
{
    struct addrinfo *to = resolve(witness, AI_NUMERICHOST);
    if (!to)
        return -1;

    int fd = socket(to->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd >= 0 && connect(fd, to->ai_addr, to->ai_addrlen) && errno != EINPROGRESS)
        scope_close(&fd);
    freeaddrinfo(to);
    return fd;
}

/* A refusal is an answer, too: its botellad may be restarting. */
static bool
is_answered(int fd, uint64_t until_ms)
{
    if (fd < 0)
        return false;

    uint64_t now_ms = clock_now_ms();
    int left_ms = now_ms < until_ms ? (int)(until_ms - now_ms) : 0;
    if (poll(&(struct pollfd){ .fd = fd, .events = POLLOUT }, 1, left_ms) <= 0)
        return false;

    int error = 0;
    socklen_t size = sizeof error;
    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size))
        return false;
    return !error || error == ECONNREFUSED;
}

/* Tries all at once.  Returns how many entries of 'ret_answered' it has set. */
static size_t
probe(const json_t *witnesses, bool ret_answered[WITNESSES_MAX])
{
    size_t count = MIN_OF(json_array_size(witnesses), (size_t)WITNESSES_MAX);
    int fds[WITNESSES_MAX];
    for (size_t i = 0; i < count; i++)
        fds[i] = begin_connection(json_array_get(witnesses, i));

    uint64_t until_ms = clock_now_ms() + CONNECT_MS;
    for (size_t i = 0; i < count; i++) {
        ret_answered[i] = is_answered(fds[i], until_ms);
        scope_close(&fds[i]);
    }
    return count;
}

static void
add_numeric(json_t *list, const json_t *candidate)
{
    char address[NI_MAXHOST];
    struct addrinfo *found = resolve(candidate, 0);
    if (!found)
        return;

    int error = getnameinfo(found->ai_addr, found->ai_addrlen, address, sizeof address, NULL, 0,
                            NI_NUMERICHOST);
    freeaddrinfo(found);
    if (error)
        return;

    json_auto_t *witness = json_pack("{s:s, s:s, s:I}", "name", json_text(candidate, "name"),
                                     "address", address, "port",
                                     (json_int_t)json_number(candidate, "port"));
    if (!json_array_has(list, witness))
        json_array_append(list, witness);
}

static void
add_kernel_portals(json_t *list)
{
    char address[NI_MAXHOST];
    glob_t found = { 0 };
    (void)glob("/sys/class/iscsi_connection/connection*", 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        const char *folder = found.gl_pathv[i];
        json_auto_t *portal = json_pack("{s:s, s:s, s:I}", "name", "an iSCSI portal", "address",
                                        sysfs_text(folder, "address", address, sizeof address),
                                        "port", (json_int_t)sysfs_number(folder, "port"));
        add_numeric(list, portal);
    }
    globfree(&found);
}

json_t *
contact_find(const json_t *candidates)
{
    json_auto_t *all = json_array();
    json_t *witnesses = json_array();
    bool answered[WITNESSES_MAX];

    for (size_t i = 0; i < json_array_size(candidates); i++)
        add_numeric(all, json_array_get(candidates, i));
    add_kernel_portals(all);

    for (size_t i = 0, count = probe(all, answered); i < count; i++)
        if (answered[i])
            json_array_append(witnesses, json_array_get(all, i));
    return witnesses;
}

const json_t *
contact_lost(const json_t *witnesses)
{
    bool answered[WITNESSES_MAX];
    for (size_t i = 0, count = probe(witnesses, answered); i < count; i++)
        if (!answered[i])
            return json_array_get(witnesses, i);
    return NULL;
}
