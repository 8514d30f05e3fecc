/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Streams: sockets that a caller on any host reads and writes through calls.
 *
 * Every piece passes the dispatcher, so rights are checked as long as a stream is in use.  It is
 * named by a random id that only its opener learns, and closed when no call has come for a minute.
 * A call on a stream that has ended fails with -EPIPE.
 */
#ifndef BOTELLA_DAEMON_STREAMS_STREAM_H
#define BOTELLA_DAEMON_STREAMS_STREAM_H

#include "base/rpc_message.h"
#include "daemon/agent.h"

#define STREAM_ID_SIZE 33

enum stream_kind { STREAM_SCREEN, STREAM_SERIAL, STREAM_UPLOAD };

struct streams {
    struct agent *agent;
    struct stream *first;
};

struct stream {
    struct stream *next;
    struct streams *streams;
    enum stream_kind kind;
    char id[STREAM_ID_SIZE];
    char guest[64], volume[64]; /* of a console */
    int fd;                     /* -1: it has ended */
    int error;                  /* what calls get then */
    struct rpc_buffer in, out;
    struct rpc_request *reader, *writer; /* that wait */
    qb_loop_timer_handle idle_timer, read_timer;
};

/* Makes a stream of the non-blocking socket 'fd', which is taken over. */
int stream_open(struct streams *streams, enum stream_kind kind, int fd,
                struct stream **ret_stream) BOT_CHECK_RESULT;
/* Closes its socket.  Calls that wait, and those that come later, fail with 'error'. */
void stream_end(struct stream *stream, int error);
void stream_free(struct stream *stream);
/* Returns the stream "stream" of 'args', or answers the request and returns NULL. */
struct stream *stream_find(struct streams *streams, struct rpc_request *request,
                           const json_t *args);

/* Answers with {"data"} once there is some, and with none after 10 s. */
void stream_read(struct stream *stream, struct rpc_request *request);
/* Answers once the socket has taken all of 'data' (api/bytes.h). */
void stream_write(struct stream *stream, struct rpc_request *request, const json_t *data);

/* --- console.c: the calls console.*; their data is the struct streams --- */

rpc_handler console_on_open, console_on_read, console_on_write, console_on_close;

/* --- daemon/streams/part_streams.c --- */

/* Opens a stream for iso.write.  What is written can be read from '*ret_fd', which is non-blocking
 * and the caller's to close. */
int streams_open_upload(struct agent *agent, char ret_id[STREAM_ID_SIZE],
                        int *ret_fd) BOT_CHECK_RESULT;

#endif
