/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A session with vCenter or ESXi.  It logs in again when the session has expired. */
#ifndef BOTELLA_IMPORT_VSPHERE_CLIENT_H
#define BOTELLA_IMPORT_VSPHERE_CLIENT_H

#include "import/vsphere/http.h"
#include "import/vsphere/soap.h"

struct vsphere_server {
    const char *url;         /* vsphere://HOST[:PORT] */
    const char *fingerprint; /* the SHA-256 of its certificate, or "" to check that against a CA */
    const char *credentials; /* the path of a file for credentials_read(), or NULL */
};

struct vsphere {
    struct http http;
    struct why *why; /* of all errors */
    struct credentials login;
    json_t *content, *session; /* ServiceContent, UserSession */
    json_t *objects;           /* soap_add_objects() */
};

/* Logs in.  vsphere_close() follows either way. */
int vsphere_open(struct vsphere *client, const struct vsphere_server *server,
                 struct why *why) BOT_CHECK_RESULT;
void vsphere_close(struct vsphere *client);
/* For a child process: the same session, over a connection of its own. */
void vsphere_forked(struct vsphere *client, struct why *why);

/* Calls 'method' of 'object'.  It takes over 'args'; these and 'ret_value' may be NULL. */
int vsphere_call(struct vsphere *client, const json_t *object, const char *method, json_t *args,
                 json_t **ret_value) BOT_CHECK_RESULT;
/* The same, and waits for the task that it starts. */
int vsphere_task(struct vsphere *client, const json_t *object, const char *method,
                 json_t *args) BOT_CHECK_RESULT;

/* Reads all objects that import/vsphere/estate.h needs. */
int vsphere_read_estate(struct vsphere *client) BOT_CHECK_RESULT;
/* Reads one of them again.  Pointers to it stay valid, but not those to its members. */
int vsphere_refresh(struct vsphere *client, json_t *object) BOT_CHECK_RESULT;
/* Gives the virtual machines "@tags", a list of names. */
int vsphere_read_tags(struct vsphere *client) BOT_CHECK_RESULT;

/* Runs 'request' for a file of a datastore.  -EBUSY: ESXi cannot open it.  A result of the
 * request's sink is passed on, even if it is positive. */
int vsphere_file(struct vsphere *client, const json_t *datastore, const char *path,
                 struct http_request *request) BOT_CHECK_RESULT;

#endif
