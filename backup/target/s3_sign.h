/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Signature Version 4 for S3.  No I/O.
 *
 * libcurl has its own, but some versions (8.14, in Debian 13) refuse CURLOPT_PATH_AS_IS with it and
 * sign a "+" in a query wrongly.  Here the text that is signed is the text that is sent.
 */
#ifndef BOTELLA_BACKUP_TARGET_S3_SIGN_H
#define BOTELLA_BACKUP_TARGET_S3_SIGN_H

#include <stddef.h>

#define S3_FIELDS_MAX 7
#define S3_HASH_SIZE 65
#define S3_TIME_FORMAT "%Y%m%dT%H%M%SZ"
#define S3_TIME_SIZE sizeof "20260131T120000Z"

/* A query parameter, or a header with its name in lower case.  An array has S3_FIELDS_MAX of them,
 * sorted by name.  One whose value is NULL is left out. */
struct s3_field {
    const char *name, *value;
};

struct s3_message {
    const char *method;
    const char *resource; /* from s3_resource_format() */
    const char *time;     /* the header x-amz-date */
    const char *hash;     /* the header x-amz-content-sha256 */
    struct s3_field headers[S3_FIELDS_MAX];
};

/* The SHA-256 in hexadecimal. */
void s3_hash(const void *data, size_t size, char to[S3_HASH_SIZE]);

/* The caller frees the results of these, which are NULL without memory. */

/* Returns "PATH[?QUERY]", percent-encoded in the one way that a signature allows. */
char *s3_resource_format(const char *path, const struct s3_field *query);
/* Returns the value of the header Authorization. */
char *s3_sign(const struct s3_message *message, const char *region, const char *access_key,
              const char *secret_key);

#endif
