/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/target/s3_sign.h"

#include "base/scope.h"
#include "base/text.h"

#include <nettle/hmac.h>
#include <nettle/sha2.h>
#include <stdio.h>
#include <string.h>

#define ALGORITHM "AWS4-HMAC-SHA256"
#define UNRESERVED "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~"
#define DAY_LENGTH 8

void
s3_hash(const void *data, size_t size, char to[S3_HASH_SIZE])
{
    uint8_t digest[SHA256_DIGEST_SIZE];
    struct sha256_ctx sha256;
    sha256_init(&sha256);
    sha256_update(&sha256, size, data);
    sha256_digest(&sha256, sizeof digest, digest);
    text_hex(digest, sizeof digest, to);
}

/* Closes a stream of open_memstream(), and returns its text or NULL. */
static char *
finish(FILE *out, char **text)
{
    bool failed = ferror(out);
    if (fclose(out) == 0 && !failed)
        return *text;
    free(*text);
    return NULL;
}

static void
encode(FILE *out, const char *text, const char *plain)
{
    for (; *text; text++)
        fprintf(out, strchr(plain, *text) ? "%c" : "%%%02X", (unsigned char)*text);
}

char *
s3_resource_format(const char *path, const struct s3_field *query)
{
    char *text = NULL;
    size_t size;
    FILE *out = open_memstream(&text, &size);
    if (!out)
        return NULL;

    encode(out, path, UNRESERVED "/");
    char separator = '?';
    for (size_t i = 0; i < S3_FIELDS_MAX; i++) {
        if (!query[i].value)
            continue;
        fprintf(out, "%c%s=", separator, query[i].name);
        encode(out, query[i].value, UNRESERVED);
        separator = '&';
    }
    return finish(out, &text);
}

static void
print_header_names(FILE *out, const struct s3_message *message)
{
    const char *separator = "";
    for (size_t i = 0; i < S3_FIELDS_MAX; i++) {
        if (!message->headers[i].value)
            continue;
        fprintf(out, "%s%s", separator, message->headers[i].name);
        separator = ";";
    }
}

static char *
format_canonical_request(const struct s3_message *message)
{
    char *text = NULL;
    size_t size;
    FILE *out = open_memstream(&text, &size);
    if (!out)
        return NULL;

    const char *resource = message->resource;
    const char *query = strchrnul(resource, '?');
    fprintf(out, "%s\n%.*s\n%s\n", message->method, (int)(query - resource), resource,
            *query ? query + 1 : "");
    for (size_t i = 0; i < S3_FIELDS_MAX; i++)
        if (message->headers[i].value)
            fprintf(out, "%s:%s\n", message->headers[i].name, message->headers[i].value);
    fputc('\n', out);
    print_header_names(out, message);
    fprintf(out, "\n%s", message->hash);
    return finish(out, &text);
}

/* Each part of the scope, and at last the text, is signed with the result of the step before. */
static bool
compute_signature(const char *secret_key, const char *scope, const char *text,
                  char to[S3_HASH_SIZE])
{
    CLEANUP_FREE char *first_key = NULL;
    int size = asprintf(&first_key, "AWS4%s", secret_key);
    if (size < 0) {
        first_key = NULL;
        return false;
    }

    uint8_t key[SHA256_DIGEST_SIZE];
    struct hmac_sha256_ctx hmac;
    hmac_sha256_set_key(&hmac, (size_t)size, (const uint8_t *)first_key);
    while (*scope) {
        size_t length = strcspn(scope, "/");
        hmac_sha256_update(&hmac, length, (const uint8_t *)scope);
        hmac_sha256_digest(&hmac, sizeof key, key);
        hmac_sha256_set_key(&hmac, sizeof key, key);
        scope += length + (scope[length] == '/');
    }

    hmac_sha256_update(&hmac, strlen(text), (const uint8_t *)text);
    hmac_sha256_digest(&hmac, sizeof key, key);
    text_hex(key, sizeof key, to);
    return true;
}

char *
s3_sign(const struct s3_message *message, const char *region, const char *access_key,
        const char *secret_key)
{
    CLEANUP_FREE char *request = format_canonical_request(message);
    if (!request)
        return NULL;

    char hash[S3_HASH_SIZE], scope[320], summary[512], signature[S3_HASH_SIZE];
    s3_hash(request, strlen(request), hash);
    snprintf(scope, sizeof scope, "%.*s/%.256s/s3/aws4_request", DAY_LENGTH, message->time, region);
    snprintf(summary, sizeof summary, ALGORITHM "\n%.16s\n%s\n%s", message->time, scope, hash);
    if (!compute_signature(secret_key, scope, summary, signature))
        return NULL;

    char *text = NULL;
    size_t size;
    FILE *out = open_memstream(&text, &size);
    if (!out)
        return NULL;
    fprintf(out, ALGORITHM " Credential=%s/%s, SignedHeaders=", access_key, scope);
    print_header_names(out, message);
    fprintf(out, ", Signature=%s", signature);
    return finish(out, &text);
}
