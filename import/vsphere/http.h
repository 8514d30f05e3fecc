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
    char server[272];     /* HOST[:PORT] */
    char address[64];     /* all connections go there, so no name server is needed; or "" */
    char own_address[64]; /* of the last connection */
    char pin[64];         /* of the key of the certificate that has the given fingerprint */
    char cookie[256];     /* of the session */
    const char *ca_file;  /* borrowed; "": the system's CAs */
    bool is_known;        /* the server has answered, so failures are retried */
    bool ignores_cancel;  /* requests and pauses go on after the job was cancelled */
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
    bool is_once;      /* it is not repeated: -EAGAIN says that it may or may not have arrived */
    bool is_impatient; /* for vsphere_file(): a locked file is not waited for */
    /* With a sink, exactly this range is read, and continued if it is cut.  It shrinks by what the
     * sink has been given.  If it is sent once, the sink gets all that comes. */
    http_sink *sink;
    /* Optional, for a sender that may be silent for long: it is called at least once a second, and
     * its error ends the request. */
    int (*tick)(void *arg);
    void *arg;
    uint64_t offset, bytes;

    /* The answer. */
    long status;
    int64_t length; /* as announced; -1: unknown */
    char *reply;    /* without a sink; to be freed */
    size_t reply_size;
};

struct http_peer {
    const char *server;       /* HOST[:PORT], and at most a slash */
    const char *fingerprint;  /* SHA-256; may be "" */
    bool allows_sha1;         /* as the fingerprint, which vCenter gives for its hosts */
    const char *ca_file;      /* may be "" */
    const char *last_address; /* is used if its name cannot be resolved; may be "" */
};

/* http_close() follows either way. */
int http_open(struct http *http, const struct http_peer *peer, struct why *why) BOT_CHECK_RESULT;
/* Fails unless the server completes a TLS handshake.  It sends no request. */
int http_probe(const char *server, const char *last_address, struct why *why) BOT_CHECK_RESULT;
/* Writes the first address of the server HOST[:PORT]; returns false if it has none. */
bool http_resolve(const char *server, char address[64]);
void http_close(struct http *http);
/* Retries for some minutes while a known server is unreachable or overloaded, and then returns
 * -EHOSTUNREACH.  Returns 0 for any other HTTP status. */
int http_run(struct http *http, struct http_request *request, struct why *why) BOT_CHECK_RESULT;
/* Returns 0 after 'ms', or -ECANCELED. */
int http_pause(const struct http *http, uint64_t ms, struct why *why) BOT_CHECK_RESULT;
/* Returns a new string with 'text' escaped for a URL; its slashes stay. */
json_t *http_escape(const char *text);

#endif
