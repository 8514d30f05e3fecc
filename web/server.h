/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The server: the listening socket, the clients, the limits and the loop. */
#ifndef BOTELLA_WEB_SERVER_H
#define BOTELLA_WEB_SERVER_H

#include "web/certificate.h"
#include "web/client.h"

#include <signal.h>

#define SERVER_HEADER_BYTES 8192
#define SERVER_DESCRIPTORS_MAX 4096

struct server {
    const struct config *config;
    struct certificate *certificate;
    struct lws_context *context;
    struct lws *listener;
    lws_sorted_usec_list_t alarm; /* keeps the loop turning */
    struct links links;
    struct client *clients;
    unsigned client_count;
    uint64_t requests;
    uint64_t refused_ms; /* when a refused connection was last logged */
    int console;         /* the folder of its files, or -1 */
    char *openapi;
    char url[128];
};

/* Starts to listen.  Returns 0, or a negative error with '*why'; in
 * either case server_close() follows. */
int server_open(struct server *server, const struct config *config, struct certificate *certificate,
                struct conf_error *why) BOT_CHECK_RESULT;
/* Serves until '*stop' is set.  Reloads the certificate every few minutes, and at '*reload'. */
void server_run(struct server *server, const volatile sig_atomic_t *stop,
                volatile sig_atomic_t *reload);
void server_close(struct server *server);

/* Returns the client of 'wsi', or NULL if that is something else. */
struct client *server_find_client(const struct server *server, const struct lws *wsi);
/* Whether 'size' more bytes fit into the budget for bodies and responses. */
bool server_has_memory(const struct server *server, size_t size);

#endif
