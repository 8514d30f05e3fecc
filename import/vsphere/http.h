/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One HTTPS connection to vCenter or ESXi.  It follows no redirect and uses no proxy. */
#ifndef BOTELLA_IMPORT_VSPHERE_HTTP_H
#define BOTELLA_IMPORT_VSPHERE_HTTP_H

#include "base/credentials.h"
#include "import/machine.h"
#include "import/why.h"

#include <curl/curl.h>

struct http {
    CURL *curl;
    char server[272];    /* HOST[:PORT] */
    char pin[64];        /* of the key of the certificate that has the given fingerprint */
    char cookie[256];    /* of the session */
    const char *ca_file; /* borrowed; "": the system's CAs */
    bool is_known;       /* the server has answered, so failures are retried */
    bool ignores_cancel; /* requests and pauses go on after the job was cancelled */
};

/* Gets the bytes in order, each once.  Any result but 0 ends the request, and http_run() returns
 * it. */
typedef int http_sink(void *arg, const char *data, size_t size, struct why *why);

struct http_request {
    const char *path;
    const char *body;                /* for POST */
    const char *headers[3];          /* may be NULL */
    const struct credentials *login; /* for basic authentication */
    bool is_head;
    /* With a sink, exactly this range is read, and continued if it is cut.  It shrinks by what the
     * sink has been given. */
    http_sink *sink;
    void *arg;
    uint64_t offset, bytes;

    /* The answer. */
    long status;
    int64_t length; /* as announced; -1: unknown */
    char *reply;    /* without a sink; to be freed */
    size_t reply_size;
};

/* 'fingerprint' and 'ca_file' may be "".  http_close() follows either way. */
int http_open(struct http *http, const char *url, const char *fingerprint, const char *ca_file,
              struct why *why) BOT_CHECK_RESULT;
void http_close(struct http *http);
/* Retries for some minutes while a known server is unreachable or overloaded, and then returns
 * -EHOSTUNREACH.  Returns 0 for any other HTTP status. */
int http_run(struct http *http, struct http_request *request, struct why *why) BOT_CHECK_RESULT;
/* Returns 0 after 'ms', or -ECANCELED. */
int http_pause(const struct http *http, uint64_t ms, struct why *why) BOT_CHECK_RESULT;
/* Returns a new string with 'text' escaped for a URL; its slashes stay. */
json_t *http_escape(const char *text);

#endif
