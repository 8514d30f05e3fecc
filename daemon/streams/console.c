/* SPDX-License-Identifier: GPL-2.0-or-later */
/* console.open, console.read, console.write and console.close: QEMU's VNC and serial sockets as
 * streams. */
#include "daemon/streams/stream.h"

#include "base/json_member.h"
#include "base/rpc_private.h"
#include "base/scope.h"
#include "daemon/inventory/inventory.h"
#include "daemon/local/guests.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

/* Each keeps up to two calls in progress; one host may relay 128 to another. */
#define PER_HOST_MAX 48
#define PER_GUEST_MAX 8
#define ENDED_MAX 256

/* QEMU owns the folder of its VNC socket, and must not lead us to another socket by a link. */
static int
connect_to(const char *path)
{
    char by_descriptor[40];
    struct stat st;
    CLEANUP_CLOSE int fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &st))
        return -errno;
    if (!S_ISSOCK(st.st_mode) || st.st_nlink != 1)
        return -ENOTSOCK;

    snprintf(by_descriptor, sizeof by_descriptor, "/proc/self/fd/%d", fd);
    return rpc_unix_connect(by_descriptor);
}

/* QEMU serves one serial client at a time, so the new one displaces the old.  Returns whether the
 * limits allow another console. */
static bool
make_room(struct streams *streams, enum stream_kind kind, const char *guest)
{
    unsigned all = 0, same = 0, ended = 0;
    for (struct stream *stream = streams->first, *next; stream; stream = next) {
        bool of_guest = strcmp(stream->guest, guest) == 0 && stream->kind == kind;
        next = stream->next;
        if (of_guest && kind == STREAM_SERIAL)
            stream_end(stream, -EUSERS);

        all += stream->fd >= 0 && stream->kind != STREAM_UPLOAD;
        same += stream->fd >= 0 && of_guest;
        if (stream->fd < 0 && ++ended > ENDED_MAX)
            stream_free(stream);
    }
    return all < PER_HOST_MAX && same < PER_GUEST_MAX;
}

static void
attach(struct streams *streams, struct rpc_request *request, const struct guest *guest,
       const char *volume, enum stream_kind kind)
{
    char path[GUEST_PATH_SIZE];
    struct stream *stream = NULL;
    int fd = connect_to(kind == STREAM_SCREEN ? guest_vnc_path(guest, path, sizeof path)
                                              : guest_serial_path(guest, path, sizeof path));
    int error = fd < 0 ? fd : stream_open(streams, kind, fd, &stream);
    if (error || !stream) {
        bool gone = error == -ENOENT || error == -ECONNREFUSED;
        rpc_request_error(request, gone ? BOT_ENOTRUNNING : error,
                          "guest %s: cannot connect to its console: %s", guest_name(guest),
                          gone ? "it is starting or stopping" : bot_strerror(error));
        return;
    }

    snprintf(stream->guest, sizeof stream->guest, "%s", guest_name(guest));
    snprintf(stream->volume, sizeof stream->volume, "%s", volume ? volume : "");
    rpc_request_result(request, json_pack("{s:s, s:s*, s:s, s:s}", "guest", stream->guest, "volume",
                                          volume ? stream->volume : NULL, "host",
                                          streams->agent->host.name, "stream", stream->id));
}

void
console_on_open(struct rpc_request *request, json_t *args, void *data)
{
    struct streams *streams = data;
    const char *name = json_str(args, "guest");
    const char *volume = rpc_args_text(args, "volume");
    enum stream_kind kind = json_says(args, "device", "screen") ? STREAM_SCREEN : STREAM_SERIAL;
    const struct guest *guest = guests_find_active(streams->agent, name, volume);
    const struct qemu_config *config = guest ? guest_resolved(guest) : NULL;

    if (kind == STREAM_SERIAL && !json_says(args, "device", "serial"))
        rpc_request_error(request, -EINVAL, "\"device\" must be screen or serial");
    else if (!guest && !inventory_table_find(inventory_table(streams->agent->inventory),
                                             json_str(args, "volume"), name))
        rpc_request_error(request, -ENOENT, "there is no guest %s", name);
    else if (!config)
        rpc_request_error(request, BOT_ENOTRUNNING, "guest %s is not running", name);
    else if (kind == STREAM_SCREEN && config->conf.display != GUEST_DISPLAY_VNC)
        rpc_request_error(request, BOT_EREFUSED,
                          "guest %s has no screen; set display = vnc and restart it", name);
    else if (kind == STREAM_SERIAL && !config->conf.serial)
        rpc_request_error(request, BOT_EREFUSED,
                          "guest %s has no serial port; set serial = yes and restart it", name);
    else if (!make_room(streams, kind, guest_name(guest)))
        rpc_request_error(request, -EAGAIN,
                          "too many open consoles; the limit is %d per guest and %d per host",
                          PER_GUEST_MAX, PER_HOST_MAX);
    else
        attach(streams, request, guest, volume, kind);
}

void
console_on_read(struct rpc_request *request, json_t *args, void *data)
{
    struct stream *stream = stream_find(data, request, args);
    if (stream)
        stream_read(stream, request);
}

void
console_on_write(struct rpc_request *request, json_t *args, void *data)
{
    struct stream *stream = stream_find(data, request, args);
    if (stream)
        stream_write(stream, request, json_object_get(args, "data"));
}

void
console_on_close(struct rpc_request *request, json_t *args, void *data)
{
    struct stream *stream = stream_find(data, request, args);
    if (!stream)
        return;
    stream_free(stream);
    rpc_request_result(request, json_object());
}
