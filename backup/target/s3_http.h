/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Signed requests to one S3 bucket, through libcurl.
 *
 * Only the server of the URL is contacted: no redirection is followed, no proxy is used, and the
 * keys come from the credentials file alone.
 */
#ifndef BOTELLA_BACKUP_TARGET_S3_HTTP_H
#define BOTELLA_BACKUP_TARGET_S3_HTTP_H

#include "backup/target/driver.h"
#include "backup/target/s3_reply.h"
#include "backup/target/s3_sign.h"
#include "backup/target/stall.h"

#include <curl/curl.h>

/* How far servers let the time of a signature differ from theirs. */
#define S3_SKEW_MAX_S 900

struct s3_request {
    const char *method;
    const char *key;                      /* NULL: the bucket */
    struct s3_field query[S3_FIELDS_MAX]; /* sorted by name */
    const char *range;                    /* GET; may be NULL */
    bool is_exclusive;                    /* PUT: fails if the object exists */
    const void *body;                     /* PUT */
    size_t size; /* of the body; GET: how much is expected, if that is much */
};

struct s3_http {
    struct driver_config *config;
    CURL *curl;
    char *origin; /* "SCHEME://HOST[:PORT]" */
    char bucket[TARGET_URL_MAX], region[CREDENTIAL_SIZE];
    int64_t skew_s; /* the server's clock minus ours */
    /* The last reply: */
    long status; /* 0: there was none */
    char *body;
    size_t size;
    struct s3_error error;
    bool was_repeated; /* after an attempt that may have had its effect */
    /* Private: */
    size_t capacity; /* of 'body' */
    size_t limit;    /* for 'size' */
    size_t sent;     /* bytes of the request's body */
    const struct s3_request *request;
    struct stall stall;
};

/* Sends nothing.  Close also after an error. */
int s3_http_open(struct s3_http *http, struct driver_config *config) BOT_CHECK_RESULT;
void s3_http_close(struct s3_http *http);
/* Returns 0 for a status of 2xx, or an error of driver.h.  A request that is throttled is repeated
 * for some seconds, and then counts as an outage. */
int s3_http_send(struct s3_http *http, const struct s3_request *request) BOT_CHECK_RESULT;
/* Returns a header of the last reply, or "". */
const char *s3_http_header(const struct s3_http *http, const char *name);

#endif
