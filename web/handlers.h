/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The handlers of the routes.  Each is called while the headers of the request can be read. */
#ifndef BOTELLA_WEB_HANDLERS_H
#define BOTELLA_WEB_HANDLERS_H

#include "web/client.h"

void handle_call(struct client *client);     /* web/calls.c */
void handle_resource(struct client *client); /* web/calls.c */
void handle_session(struct client *client);  /* web/calls.c */
void handle_console(struct client *client);  /* web/proxy.c */
void handle_download(struct client *client); /* web/download.c */
void handle_events(struct client *client);   /* web/events.c */
void handle_file(struct client *client);     /* web/files.c */
void handle_metrics(struct client *client);  /* web/metrics.c */
void handle_upload(struct client *client);   /* web/upload.c */

/* web/http.c: the callback of libwebsockets for all clients. */
int http_callback(struct lws *wsi, enum lws_callback_reasons reason, void *user, void *in,
                  size_t size);
/* Tells a client that waits for "100 Continue" to send its body. */
void http_continue(struct client *client);

#endif
