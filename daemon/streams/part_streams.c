/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad that carries consoles and uploads for callers on any host. */
#include "daemon/parts.h"

#include "base/scope.h"
#include "base/text.h"
#include "daemon/streams/stream.h"

#include <errno.h>
#include <sys/socket.h>

int
streams_open_upload(struct agent *agent, char ret_id[STREAM_ID_SIZE], int *ret_fd)
{
    struct streams *streams = agent_part_self(agent, &part_streams);
    struct stream *stream;
    int fds[2];
    if (!streams)
        return -ENOSYS;

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds))
        return -errno;
    int error = stream_open(streams, STREAM_UPLOAD, fds[0], &stream);
    if (error) {
        close(fds[1]);
        return error;
    }

    text_copy_into(ret_id, STREAM_ID_SIZE, stream->id);
    *ret_fd = fds[1];
    return 0;
}

static void
on_upload_write(struct rpc_request *request, json_t *args, void *data)
{
    struct stream *stream = stream_find(data, request, args);
    if (stream)
        stream_write(stream, request, json_object_get(args, "data"));
}

static void
close_part(void *self)
{
    struct streams *streams = self;
    while (streams->first)
        stream_free(streams->first);
    free(streams);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    static const struct {
        const char *call;
        rpc_handler *handler;
    } calls[] = {
        { "console.open", console_on_open },   { "console.read", console_on_read },
        { "console.write", console_on_write }, { "console.close", console_on_close },
        { "iso.write", on_upload_write },
    };

    struct streams *streams = calloc(1, sizeof *streams);
    int error = streams ? 0 : -ENOMEM;
    for (size_t i = 0; !error && i < ARRAY_SIZE(calls); i++)
        error = rpc_verbs_add(agent->verbs, calls[i].call, calls[i].handler, streams);
    if (error) {
        free(streams);
        return error;
    }

    streams->agent = agent;
    *ret_self = streams;
    return 0;
}

const struct agent_part part_streams = {
    .name = "streams",
    .open = open_part,
    .close = close_part,
};
