/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A session with vCenter or ESXi.  It logs in again when the session has expired. */
#ifndef BOTELLA_IMPORT_VSPHERE_CLIENT_H
#define BOTELLA_IMPORT_VSPHERE_CLIENT_H

#include "import/vsphere/http.h"
#include "import/vsphere/soap.h"

struct vsphere_server {
    const char *url;          /* vsphere://HOST[:PORT] */
    const char *fingerprint;  /* the SHA-256 of its certificate, or "" to check that against a CA */
    const char *credentials;  /* the path of a file for credentials_read(), or NULL */
    const char *last_address; /* as in struct http_peer */
    uint64_t busy_ms;         /* how long other tasks are waited for */
};

struct vsphere {
    struct http http;
    struct why *why; /* of all errors */
    struct credentials login;
    uint64_t busy_ms;          /* as in struct vsphere_server */
    uint64_t locked_ms;        /* how long a locked file is waited for */
    json_t *content, *session; /* ServiceContent, UserSession */
    json_t *objects;           /* soap_add_objects() */
};

/* Logs in.  vsphere_close() follows either way. */
int vsphere_open(struct vsphere *client, const struct vsphere_server *server,
                 struct why *why) BOT_CHECK_RESULT;
void vsphere_close(struct vsphere *client);
/* For a child process: the same session, over a connection of its own. */
void vsphere_forked(struct vsphere *client, struct why *why);

/* Calls a 'method' of 'object' that may be repeated.  It takes over 'args'; these and 'ret_value'
 * may be NULL. */
int vsphere_call(struct vsphere *client, const json_t *object, const char *method, json_t *args,
                 json_t **ret_value) BOT_CHECK_RESULT;
/* The same for one that changes something.  It is repeated only while the object is busy, and waits
 * for the task of a method that has one.  Unless the error is BOT_EREFUSED or SOAP_BUSY, only the
 * object's state can tell whether it has had its effect. */
int vsphere_change(struct vsphere *client, const json_t *object, const char *method, json_t *args,
                   json_t **ret_value) BOT_CHECK_RESULT;
/* Whether what has failed with 'error' may succeed a moment later. */
bool vsphere_is_passing(int error);
/* Waits until a virtual machine has no task that is under way, asks a question, or 'busy_ms' have
 * passed. */
int vsphere_settle(struct vsphere *client, json_t *vm) BOT_CHECK_RESULT;

/* Reads all objects that import/vsphere/estate.h needs. */
int vsphere_read_estate(struct vsphere *client) BOT_CHECK_RESULT;
/* Reads one of them again.  Pointers to it stay valid, but not those to its members. */
int vsphere_refresh(struct vsphere *client, json_t *object) BOT_CHECK_RESULT;
/* Gives the virtual machines "@tags", a list of names.  Those with the one tag that is called
 * 'wanted' or CATEGORY/'wanted' also get "@is_tagged", unless that is NULL. */
int vsphere_read_tags(struct vsphere *client, const char *wanted) BOT_CHECK_RESULT;

/* Runs 'request' for a file of a datastore.  -EBUSY: ESXi cannot open it.  A result of the
 * request's sink is passed on, even if it is positive. */
int vsphere_file(struct vsphere *client, const json_t *datastore, const char *path,
                 struct http_request *request) BOT_CHECK_RESULT;

#endif
