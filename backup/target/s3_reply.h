/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The XML replies of S3 servers.  No I/O.  A malformed reply is BOT_EPROTO. */
#ifndef BOTELLA_BACKUP_TARGET_S3_REPLY_H
#define BOTELLA_BACKUP_TARGET_S3_REPLY_H

#include "backup/target/target.h"

#define S3_TOKEN_SIZE 4096
#define S3_DATE_SIZE sizeof "2026-01-31T12:00:00Z"

enum s3_kind { S3_OBJECT, S3_DELETE_MARKER, S3_PREFIX };

struct s3_entry {
    enum s3_kind kind;
    char *key;
    char *version; /* "" in a listing without versions, and for a prefix */
    uint64_t size;
};

/* In the server's order, which has the versions of a key newest first. */
struct s3_listing {
    struct s3_entry *entries;
    size_t count;
    bool is_truncated;
    /* Where the next page begins: a continuation token, or a key and a version. */
    char next[S3_TOKEN_SIZE], next_version[S3_TOKEN_SIZE];
};

struct s3_error {
    char code[64], message[256], region[64];
};

/* Appends a page of ListObjectVersions, or else of ListObjectsV2.  A page that does not say whether
 * it is the last, or does not lead to a new one, is malformed. */
int s3_listing_parse(struct s3_listing *listing, bool has_versions, const char *text,
                     size_t size) BOT_CHECK_RESULT;
void s3_listing_remove(struct s3_listing *listing, size_t index);
void s3_listing_clear(struct s3_listing *listing);

/* What is not in the reply is "". */
void s3_error_parse(const char *text, size_t size, struct s3_error *ret_error);
int s3_lock_configuration_parse(const char *text, size_t size, bool *ret_is_enabled,
                                bool *ret_has_default) BOT_CHECK_RESULT;
/* '*ret_until_s' is 0 without a retention. */
int s3_retention_parse(const char *text, size_t size, int64_t *ret_until_s,
                       bool *ret_is_compliance) BOT_CHECK_RESULT;
/* Returns 'to'. */
const char *s3_date_format(int64_t time_s, char to[S3_DATE_SIZE]);

#endif
