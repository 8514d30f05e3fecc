/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/streams/stream.h"

#include "api/bytes.h"
#include "base/scope.h"
#include "base/table.h"
#include "cluster/pki.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>

#define BUFFER_BYTES ((size_t)96 << 10)
#define READ_WAIT_MS 10000
#define IDLE_MS 60000

static void
refuse(struct rpc_request *request, int error)
{
    rpc_request_error(request, error, "%s",
                      error == -EUSERS ? "another viewer has taken over the serial console"
                                       : "the stream is closed");
}

static void
answer_reader(struct stream *stream)
{
    struct rpc_request *request = stream->reader;
    size_t size = rpc_buffer_pending(&stream->in);
    stream->reader = NULL;
    agent_timer_stop(stream->streams->agent, &stream->read_timer);
    if (!size && stream->error) {
        refuse(request, stream->error);
        return;
    }

    json_t *data = bytes_to_json(size ? stream->in.data + stream->in.at : "", size);
    rpc_buffer_take(&stream->in, size);
    rpc_request_result(request, json_pack("{s:o}", "data", data));
}

void
stream_end(struct stream *stream, int error)
{
    struct rpc_request *writer = stream->writer;
    if (stream->fd < 0)
        return;

    (void)qb_loop_poll_del(stream->streams->agent->loop, stream->fd);
    close(stream->fd);
    stream->fd = -1;
    stream->error = error;
    stream->writer = NULL;
    rpc_buffer_free(&stream->out);

    if (writer)
        refuse(writer, error);
    if (stream->reader)
        answer_reader(stream);
}

void
stream_free(struct stream *stream)
{
    struct stream **link = &stream->streams->first;
    while (*link != stream)
        link = &(*link)->next;
    *link = stream->next;

    stream_end(stream, -EPIPE);
    agent_timer_stop(stream->streams->agent, &stream->idle_timer);
    rpc_buffer_free(&stream->in);
    free(stream);
}

/* --- the socket ------------------------------------------------------------------------------- */

static int32_t on_ready(int32_t fd, int32_t events, void *data);

static void
watch(struct stream *stream)
{
    int32_t events = (rpc_buffer_pending(&stream->in) < BUFFER_BYTES ? POLLIN : 0) |
                     (stream->writer ? POLLOUT : 0);
    if (stream->fd >= 0 && qb_loop_poll_mod(stream->streams->agent->loop, QB_LOOP_MED, stream->fd,
                                            events, stream, on_ready))
        stream_end(stream, -EPIPE);
}

static void
receive(struct stream *stream)
{
    size_t size = BUFFER_BYTES - rpc_buffer_pending(&stream->in);
    char *room = size ? rpc_buffer_room(&stream->in, size) : NULL;
    ssize_t n = room ? recv(stream->fd, room, size, MSG_DONTWAIT) : 0;
    if (n < 0 && errno == EAGAIN)
        return;
    if (n <= 0) {
        stream_end(stream, -EPIPE);
        return;
    }

    stream->in.end += (size_t)n;
    /* A serial port that is not read stalls the guest, so its oldest output is dropped instead. */
    if (stream->reader)
        answer_reader(stream);
    else if (stream->kind == STREAM_SERIAL && (size_t)n == size)
        rpc_buffer_take(&stream->in, BUFFER_BYTES / 2);
}

static void
transmit(struct stream *stream)
{
    struct rpc_request *request = stream->writer;
    struct rpc_buffer *out = &stream->out;
    while (rpc_buffer_pending(out)) {
        ssize_t n = send(stream->fd, out->data + out->at, rpc_buffer_pending(out),
                         MSG_DONTWAIT | MSG_NOSIGNAL);
        if (n < 0 && errno != EAGAIN)
            stream_end(stream, -EPIPE);
        if (n < 0)
            return;
        rpc_buffer_take(out, (size_t)n);
    }

    stream->writer = NULL;
    rpc_request_result(request, json_object());
}

static int32_t
on_ready(int32_t fd, int32_t events, void *data)
{
    struct stream *stream = data;
    (void)fd;
    if (events & (POLLHUP | POLLERR) ||
        (events & POLLIN && rpc_buffer_pending(&stream->in) < BUFFER_BYTES))
        receive(stream);
    if (stream->writer && events & POLLOUT)
        transmit(stream);
    watch(stream);
    return 0;
}

/* --- calls ------------------------------------------------------------------------------------ */

static void on_idle(void *data);

static void
note_use(struct stream *stream)
{
    agent_timer(stream->streams->agent, &stream->idle_timer, IDLE_MS, on_idle, stream);
}

static void
on_idle(void *data)
{
    struct stream *stream = data;
    stream->idle_timer = 0;
    if (stream->kind == STREAM_UPLOAD && stream->writer) /* the volume is slow, not the caller */
        note_use(stream);
    else
        stream_free(stream);
}

int
stream_open(struct streams *streams, enum stream_kind kind, int fd, struct stream **ret_stream)
{
    struct stream *stream = calloc(1, sizeof *stream);
    if (!stream) {
        close(fd);
        return -ENOMEM;
    }

    int error = pki_random_hex(stream->id, STREAM_ID_SIZE / 2);
    if (!error)
        error = qb_loop_poll_add(streams->agent->loop, QB_LOOP_MED, fd, POLLIN, stream, on_ready);
    if (error) {
        close(fd);
        free(stream);
        return error;
    }

    stream->next = streams->first;
    stream->streams = streams;
    stream->kind = kind;
    stream->fd = fd;
    streams->first = stream;
    *ret_stream = stream;
    note_use(stream);
    return 0;
}

/* The caller's rights were checked for the guest in 'args', so it must be the stream's. */
static bool
is_named_by(const struct stream *stream, const json_t *args)
{
    const char *guest = rpc_args_text(args, "guest");
    const char *volume = rpc_args_text(args, "volume");
    bool wants_upload = !guest;
    return json_says(args, "stream", stream->id) &&
           (stream->kind == STREAM_UPLOAD) == wants_upload &&
           strcmp(stream->guest, guest ? guest : "") == 0 &&
           strcmp(stream->volume, volume ? volume : "") == 0;
}

struct stream *
stream_find(struct streams *streams, struct rpc_request *request, const json_t *args)
{
    struct stream *stream = streams->first;
    while (stream && !is_named_by(stream, args))
        stream = stream->next;

    if (stream)
        note_use(stream);
    else
        refuse(request, -EPIPE);
    return stream;
}

static void
on_nothing_read(void *data)
{
    struct stream *stream = data;
    stream->read_timer = 0;
    answer_reader(stream);
}

void
stream_read(struct stream *stream, struct rpc_request *request)
{
    if (stream->reader) {
        rpc_request_error(request, -EBUSY, "another read of this stream is in progress");
        return;
    }

    stream->reader = request;
    if (stream->error || rpc_buffer_pending(&stream->in))
        answer_reader(stream);
    else
        agent_timer(stream->streams->agent, &stream->read_timer, READ_WAIT_MS, on_nothing_read,
                    stream);
    watch(stream);
}

void
stream_write(struct stream *stream, struct rpc_request *request, const json_t *data)
{
    if (stream->error) {
        refuse(request, stream->error);
    } else if (stream->writer) {
        rpc_request_error(request, -EBUSY, "another write to this stream is in progress");
    } else if (bytes_from_json(data, &stream->out)) {
        rpc_buffer_free(&stream->out);
        rpc_request_error(request, -EINVAL, "\"data\" must be a list of base64 texts");
    } else {
        stream->writer = request;
        transmit(stream);
        watch(stream);
    }
}
