/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A client: one connection, and the request or WebSocket that is in progress on it.
 *
 *      IDLE -> RECEIVING -> WAITING -> RESPONDING -> IDLE
 *        |                     `-----> STREAMING       server-sent events, downloads
 *        `---> WEBSOCKET
 *
 * A handler (web/handlers.h) begins in RECEIVING if there is a body, else in WAITING.  It ends
 * with a response, with client_close_websocket(), or when the connection is gone.  Its 'end' hook
 * runs later, from the loop, so its state stays valid until the handler returns.
 */
#ifndef BOTELLA_WEB_CLIENT_H
#define BOTELLA_WEB_CLIENT_H

#include "base/rpc_message.h"
#include "web/link.h"
#include "web/request.h"
#include "web/resources.h"

#include <netinet/in.h>

/* WebSocket close codes.  For an error of a call it is 4000 plus the HTTP status. */
#define CLOSE_MOVED 4001
#define CLOSE_TAKEN_OVER 4410
#define CLOSE_UNAVAILABLE 4503

struct client;
struct server;

enum client_phase {
    CLIENT_IDLE,
    CLIENT_RECEIVING,
    CLIENT_WAITING,
    CLIENT_RESPONDING,
    CLIENT_STREAMING,
    CLIENT_WEBSOCKET,
    CLIENT_LINGERING, /* answered early; the rest of the body is discarded */
    CLIENT_CLOSING,
};

/* Any hook may be NULL. */
struct handler {
    /* A piece of the body, or bytes from the WebSocket.  Without it, a body is collected in 'in'.
     */
    void (*receive)(struct client *client, const char *data, size_t size);
    void (*received)(struct client *client);              /* the body is complete */
    void (*tick)(struct client *client, uint64_t now_ms); /* after each turn of the loop */
    void (*end)(struct client *client);                   /* 'link' is still open */
};

/* What is cleared between two requests. */
struct exchange {
    int method; /* LWSHUMETH_* */
    struct route route;
    const struct resource *resource; /* of ROUTE_RESOURCE, for the method */
    unsigned status;                 /* of that, if its call succeeds */
    char token[REQUEST_TOKEN_SIZE];  /* "": not logged in */
    uint64_t length, received;       /* of the body */
    bool body_ended;                 /* libwebsockets has said so */
    bool last;                       /* the connection ends after the response */
    bool paused;
    bool text; /* each line of 'out' is a WebSocket message */
    struct rpc_buffer in, out;
    int file; /* is sent after 'out' */
    uint64_t file_left;
    unsigned close_code;
    char close_reason[124];
    const struct handler *handler;
    void *state; /* the handler's; freed after its end */
    struct link *link;
};

struct client {
    struct client *next;
    struct server *server;
    struct lws *wsi; /* NULL: the connection is gone */
    char address[INET6_ADDRSTRLEN];
    enum client_phase phase;
    uint64_t deadline_ms; /* when it is disconnected; 0: never */
    struct exchange now;
};

struct response {
    unsigned status;
    const char *type;
    const char *headers; /* further ones, each ended by CR LF; may be NULL */
    const char *cache;   /* Cache-Control; NULL: no-store */
    const void *body;
    size_t size;
};

/* Copies the header 'token' into 'to'; "" if it is absent.  Returns false if it does not fit. */
bool client_header(const struct client *client, enum lws_token_indexes token, char *to,
                   size_t size);
/* Returns the query parameters as arguments of 'verb', or fails the request and returns NULL. */
json_t *client_query(struct client *client, const struct api_verb *verb);

/* Sets the handler, with 'size' bytes of zeroed state, and opens its link.  Returns the state, or
 * fails the request and returns NULL. */
void *client_begin(struct client *client, const struct handler *handler, size_t size,
                   struct link_config link);
/* Stops or resumes reading.  The deadline does not run meanwhile. */
void client_pause(struct client *client, bool paused);
/* Disconnects it after 'ms', unless that is set again; 0: never. */
void client_set_deadline(struct client *client, uint64_t ms);

void client_respond(struct client *client, const struct response *response);
/* The same with response->size bytes of the file 'fd', which is taken over. */
void client_respond_file(struct client *client, const struct response *response, int fd);
void client_respond_json(struct client *client, unsigned status, const char *headers,
                         const json_t *json);
/* Responds with an error, or closes the WebSocket with it.  'status' 0: that of 'error'. */
void client_fail(struct client *client, unsigned status, int error, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Responds with 405; 'allowed' lists the methods. */
void client_fail_method(struct client *client, const char *allowed);

/* Sends the head of a response that does not end. */
void client_stream(struct client *client, const char *type);
/* The same for a stream of response->size bytes.  It does nothing once a head is sent. */
void client_stream_sized(struct client *client, const struct response *response);
/* Queues bytes for a stream or a WebSocket. */
void client_send(struct client *client, const void *data, size_t size);
/* Closes the WebSocket after what is queued.  Ends a stream too. */
void client_close_websocket(struct client *client, unsigned code, const char *reason);

/* --- for web/http.c and web/server.c --- */

/* Writes what is queued.  Returns what the callback of libwebsockets is to return. */
int client_write(struct client *client);
/* Ends the handler and frees what the exchange holds. */
void client_reset(struct client *client);
/* Closes the connection soon, without a response. */
void client_drop(struct client *client);

#endif
