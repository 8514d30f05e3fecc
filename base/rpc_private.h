/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the files of rpc share among themselves. */
#ifndef BOTELLA_BASE_RPC_PRIVATE_H
#define BOTELLA_BASE_RPC_PRIVATE_H

#include "base/rpc.h"
#include "base/rpc_message.h"

struct rpc_request {
    struct rpc_request *next;   /* in conn->requests */
    struct rpc_conn *conn;
    enum rpc_peer_kind from;
    struct rpc_message message;
    json_t *args;               /* own reference */
    void (*gone)(void *data);
    void *gone_data;
    rpc_filter *filter;
    void *filter_data;
    struct rpc_callback local;  /* of rpc_verbs_call(): gets the answer in place of a connection */
    struct rpc_peer peer;       /* the same: its caller */
};

struct sockaddr_un;

/* Finds verb 'name'.  Returns false if there is none. */
bool rpc_verbs_find(const struct rpc_verbs *verbs, const char *name, rpc_handler **ret_handler, void **ret_data);
/* Asks the gate, if there is one. */
bool rpc_verbs_admit(const struct rpc_verbs *verbs, struct rpc_request *request);
/* Returns an array of all names, or NULL. */
json_t *rpc_verbs_names(const struct rpc_verbs *verbs);

/* Did this peer ask for events? */
bool rpc_conn_wants_events(const struct rpc_conn *conn);
/* Returns the context of its subscription, or NULL. */
const json_t *rpc_conn_event_context(const struct rpc_conn *conn);

/* Its 'transport' points to the descriptor. */
extern const struct rpc_transport_ops rpc_socket_ops;
/* See rpc_conn_groups(). */
int rpc_socket_groups(int fd, gid_t **ret_groups);

/* Fills 'address' with 'path'.  Returns 0 or -ENAMETOOLONG. */
int rpc_unix_address(const char *path, struct sockaddr_un *ret_address);
/* Returns a connected, non-blocking socket or a negative error. */
int rpc_unix_connect(const char *path);

#endif
