/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A TLS 1.3 connection on the loop: handshake, who is on the other side, and then a transport for base/rpc.h.
 *
 *      tcp_dial() or accept() -> tls_open() -> handshake -> certificate checked -> ready(stream, peer)
 *                                                      `-> failed(error, why)
 *      ready: rpc_conn_open() with tls_transport_ops, or tls_close()
 *
 * Both sides show a certificate of the cluster's CA; only a new host that wants to join has none yet: it pins the CA
 * by its fingerprint, and the server is told that the peer is a stranger.  No session tickets: each connection is
 * checked anew, so that a removed host is out at once.  Which host may be on the other side is up to the caller
 * (cluster/channel.c).
 */
#ifndef BOTELLA_CLUSTER_TLS_H
#define BOTELLA_CLUSTER_TLS_H

#include "base/rpc.h"
#include "cluster/pki.h"

#include <sys/socket.h>

struct tls_credentials;
struct tls_stream;

/* Loads our certificate, key and CA from 'folder' (cluster/pki.h).  Returns 0 or a negative error. */
int tls_credentials_open(const char *folder, struct tls_credentials **ret_credentials) BOT_CHECK_RESULT;
/* The same in place of '*credentials', which stay valid for their streams until the new ones are freed. */
int tls_credentials_replace(const char *folder, struct tls_credentials **credentials) BOT_CHECK_RESULT;
/* Credentials of somebody without a certificate. */
int tls_credentials_stranger(struct tls_credentials **ret_credentials) BOT_CHECK_RESULT;
void tls_credentials_free(struct tls_credentials *credentials);

struct tls_peer {
    bool stranger;                          /* has shown no certificate; only servers get these */
    struct pki_identity identity;           /* otherwise: checked against the CA and the clock */
};

struct tls_config {
    qb_loop_t *loop;
    int fd;                                 /* non-blocking, connected or connecting; taken over on success */
    bool server;
    struct tls_credentials *credentials;    /* must outlive the stream */
    const char *pin;                        /* client without CA: the CA's fingerprint; else NULL */
    uint64_t timeout_ms;                    /* for connecting and the handshake together */
    /* Exactly one of these is called, once, from the loop.  After 'ready' the stream is the caller's; after 'failed'
     * it is gone. */
    void (*ready)(void *data, struct tls_stream *stream, const struct tls_peer *peer);
    void (*failed)(void *data, int error, const char *why);
    void *data;
};

/* Starts a handshake.  Returns 0 or a negative error. */
int tls_open(const struct tls_config *config, struct tls_stream **ret_stream) BOT_CHECK_RESULT;
/* Ends it without a callback; accepts NULL. */
void tls_close(struct tls_stream *stream);
/* Tells the peer that its certificate does not count (any more), then ends. */
void tls_refuse(struct tls_stream *stream);
int tls_fd(const struct tls_stream *stream);

/* For rpc_conn_config: ops, with the stream as transport, which it then owns. */
extern const struct rpc_transport_ops tls_transport_ops;

/* Starts a TCP connection to 'address' (numeric).  '*ret_fd' is non-blocking and may still be connecting.  Returns 0
 * or a negative error. */
int tcp_dial(const char *address, uint16_t port, int *ret_fd) BOT_CHECK_RESULT;
/* Listens on 'address' ("" = all) and 'port'. */
int tcp_listen(const char *address, uint16_t port, int *ret_fd) BOT_CHECK_RESULT;
/* Sets what all our TCP connections have: no delay, and an end within some 5 s when the other side is gone. */
void tcp_tune(int fd);
/* Fills '*to' from a numeric 'address' ("" = all).  Returns its size, or 0 if it is none. */
socklen_t tcp_address(const char *address, uint16_t port, struct sockaddr_storage *to);
/* Whether both are the same IP address, whatever the ports. */
bool tcp_same_address(const struct sockaddr_storage *a, const struct sockaddr_storage *b);

#endif
