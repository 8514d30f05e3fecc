/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Links: connections to botellad, in the protocol of base/rpc.h but on the loop of libwebsockets.
 *
 * Each request or WebSocket has its own link.  So botellad sees when a caller has gone, and no
 * user's long wait or large answer holds up another's.  Every call carries the link's token.
 * Callbacks never run from within link_call().
 */
#ifndef BOTELLA_WEB_LINK_H
#define BOTELLA_WEB_LINK_H

#include "base/rpc.h"

#include <libwebsockets.h>

#define LINK_PROTOCOL "botellad"

/* Together below what botellad allows one user. */
#define LINK_REQUESTS_MAX 64 /* further ones wait their turn */
#define LINK_REQUESTS_PER_TOKEN 12
#define LINK_STREAMS_MAX 120 /* further ones fail with -EAGAIN */
#define LINK_STREAMS_PER_TOKEN 64

struct link;

struct links {
    struct lws_vhost *vhost;
    const char *path;   /* of botellad's socket */
    struct link *first; /* in the order of their creation */
};

typedef void link_done(void *data, const struct rpc_answer *answer);

struct link_config {
    const char *token;
    bool stream;                                               /* it stays open for long */
    void (*event)(void *data, const char *name, json_t *body); /* may be NULL */
    link_done *lost; /* it has broken while no call was in progress; may be NULL */
    void *data;
};

/* Returns NULL without memory.  A failure to connect is the answer to the first call. */
struct link *link_open(struct links *links, const struct link_config *config);
/* No callback runs after this.  A call that was just made is still sent.  Accepts NULL. */
void link_close(struct link *link);

/* Calls 'verb' with 'args' (taken over; may be NULL); at most four at a time.  'timeout_ms' 0: no
 * limit; 'done' may be NULL.  Besides botellad's errors there are -ECONNREFUSED (it is down),
 * -ECONNRESET (it went away) and -ETIMEDOUT. */
void link_call(struct link *link, const char *verb, json_t *args, uint64_t timeout_ms,
               link_done *done);

/* Connects, reports failures and frees closed links.  To be called after each turn of the loop. */
void links_service(struct links *links, uint64_t now_ms);

/* The callback of LINK_PROTOCOL. */
int link_callback(struct lws *wsi, enum lws_callback_reasons reason, void *user, void *in,
                  size_t size);

#endif
