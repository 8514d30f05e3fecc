/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/target/s3_http.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <nettle/base64.h>
#include <nettle/md5.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define DEFAULT_REGION "us-east-1"
#define REGION_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
#define REPLY_BYTES_MAX ((size_t)16 << 20)
#define ATTEMPTS_MAX 6
#define FIRST_PAUSE_MS 100U

/* --- the transfer ----------------------------------------------------------------------------- */

static size_t
receive(char *data, size_t one, size_t count, void *arg)
{
    struct s3_http *http = arg;
    size_t needed = http->size + one * count;
    if (needed > http->limit)
        return 0;

    if (needed > http->capacity) {
        size_t capacity = MIN_OF(2 * needed, http->limit);
        char *grown = realloc(http->body, capacity);
        if (!grown)
            return 0;
        http->body = grown;
        http->capacity = capacity;
    }

    if (needed > http->size)
        memcpy(http->body + http->size, data, one * count);
    http->size = needed;
    return one * count;
}

static size_t
supply(char *to, size_t one, size_t count, void *arg)
{
    struct s3_http *http = arg;
    size_t size = MIN_OF(one * count, http->request->size - http->sent);
    if (size)
        memcpy(to, (const char *)http->request->body + http->sent, size);
    http->sent += size;
    return size;
}

/* libcurl starts over if the server has closed an idle connection. */
static int
rewind_body(void *arg, curl_off_t offset, int origin)
{
    struct s3_http *http = arg;
    if (offset || origin != SEEK_SET)
        return CURL_SEEKFUNC_FAIL;
    http->sent = 0;
    return CURL_SEEKFUNC_OK;
}

/* What all attempts at a request have in common. */
struct envelope {
    char *url, *resource;
    char hash[S3_HASH_SIZE];
    char md5[BASE64_ENCODE_RAW_LENGTH(MD5_DIGEST_SIZE) + 1];
    bool uploads;
};

/* The server checks both checksums of a body.  Object Lock requires the MD5. */
static void
set_checksums(struct envelope *envelope, const struct s3_request *request)
{
    size_t size = envelope->uploads ? request->size : 0;
    const uint8_t *body = size ? request->body : (const uint8_t *)"";
    uint8_t digest[MD5_DIGEST_SIZE];
    struct md5_ctx md5;

    s3_hash(body, size, envelope->hash);
    md5_init(&md5);
    md5_update(&md5, size, body);
    md5_digest(&md5, sizeof digest, digest);
    base64_encode_raw(envelope->md5, sizeof digest, digest);
}

static bool
set_address(struct envelope *envelope, const struct s3_http *http, const struct s3_request *request)
{
    char path[DRIVER_PATH_SIZE + TARGET_URL_MAX];
    snprintf(path, sizeof path, "/%s%s%s", http->bucket, request->key ? "/" : "",
             request->key ? request->key : "");

    envelope->resource = s3_resource_format(path, request->query);
    if (!envelope->resource)
        return false;

    char *url;
    if (asprintf(&url, "%s%s", http->origin, envelope->resource) < 0)
        return false;
    envelope->url = url;
    return true;
}

static bool
add_header(struct curl_slist **headers, const char *name, const char *value)
{
    char line[4 * CREDENTIAL_SIZE];
    snprintf(line, sizeof line, "%s: %s", name, value);

    struct curl_slist *longer = curl_slist_append(*headers, line);
    if (longer)
        *headers = longer;
    return longer;
}

/* Returns NULL without memory. */
static struct curl_slist *
signed_headers(const struct s3_http *http, const struct envelope *envelope)
{
    const struct credentials *credentials = &http->config->credentials;
    const struct s3_request *request = http->request;
    char now[S3_TIME_SIZE] = "";
    struct tm utc;
    if (gmtime_r(&(time_t){ time(NULL) }, &utc))
        strftime(now, sizeof now, S3_TIME_FORMAT, &utc);

    const struct s3_message message = {
        .method = request->method,
        .resource = envelope->resource,
        .time = now,
        .hash = envelope->hash,
        .headers = { { "content-md5", envelope->uploads ? envelope->md5 : NULL },
                     { "host", strrchr(http->origin, '/') + 1 },
                     { "if-none-match", request->is_exclusive ? "*" : NULL },
                     { "range", request->range },
                     { "x-amz-content-sha256", envelope->hash },
                     { "x-amz-date", now } },
    };

    CLEANUP_FREE char *signature = s3_sign(&message, http->region, credentials->user,
                                           credentials->password);
    struct curl_slist *headers = NULL;
    bool is_whole = signature && add_header(&headers, "authorization", signature);
    for (size_t i = 0; is_whole && i < S3_FIELDS_MAX; i++)
        if (message.headers[i].value)
            is_whole = add_header(&headers, message.headers[i].name, message.headers[i].value);

    if (is_whole)
        return headers;
    curl_slist_free_all(headers);
    return NULL;
}

static void
prepare(struct s3_http *http, const struct envelope *envelope, struct curl_slist *headers)
{
    const struct credentials *credentials = &http->config->credentials;
    CURL *curl = http->curl;

    curl_easy_reset(curl);
    curl_easy_setopt(curl, CURLOPT_URL, envelope->url);
    curl_easy_setopt(curl, CURLOPT_PATH_AS_IS, 1L);
    curl_easy_setopt(curl, CURLOPT_PROXY, "");
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, (long)http->config->timeout_s);
    curl_easy_setopt(curl, CURLOPT_TCP_KEEPALIVE, 1L);
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, receive);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, http);
    curl_easy_setopt(curl, CURLOPT_BUFFERSIZE, 512L << 10);

    if (*credentials->ca_file) {
        curl_easy_setopt(curl, CURLOPT_CAINFO, credentials->ca_file);
        curl_easy_setopt(curl, CURLOPT_CAPATH, NULL);
    }

    if (!envelope->uploads) {
        curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, http->request->method);
        return;
    }
    curl_easy_setopt(curl, CURLOPT_UPLOAD, 1L);
    curl_easy_setopt(curl, CURLOPT_UPLOAD_BUFFERSIZE, 1L << 20);
    curl_easy_setopt(curl, CURLOPT_INFILESIZE_LARGE, (curl_off_t)http->request->size);
    curl_easy_setopt(curl, CURLOPT_READFUNCTION, supply);
    curl_easy_setopt(curl, CURLOPT_READDATA, http);
    curl_easy_setopt(curl, CURLOPT_SEEKFUNCTION, rewind_body);
    curl_easy_setopt(curl, CURLOPT_SEEKDATA, http);
}

/* One attempt.  CURLE_OK means that there is a reply, of whatever status. */
static CURLcode
transfer(struct s3_http *http, const struct envelope *envelope, char message[CURL_ERROR_SIZE])
{
    struct curl_slist *headers = signed_headers(http, envelope);
    if (!headers)
        return CURLE_OUT_OF_MEMORY;
    prepare(http, envelope, headers);

    http->status = 0;
    http->size = http->sent = 0;
    http->error = (struct s3_error){ .code = "" };

    stall_watch(&http->stall, http->curl, http->config->timeout_s);
    curl_easy_setopt(http->curl, CURLOPT_ERRORBUFFER, message);
    CURLcode code = curl_easy_perform(http->curl);
    curl_easy_setopt(http->curl, CURLOPT_ERRORBUFFER, NULL);
    curl_slist_free_all(headers);
    if (code)
        return code;

    curl_easy_getinfo(http->curl, CURLINFO_RESPONSE_CODE, &http->status);
    time_t theirs = curl_getdate(s3_http_header(http, "Date"), NULL);
    if (theirs > 0)
        http->skew_s = theirs - time(NULL);
    if (http->status / 100 != 2)
        s3_error_parse(http->body, http->size, &http->error);
    return CURLE_OK;
}

/* --- errors ----------------------------------------------------------------------------------- */

static bool
has_code(const struct s3_http *http, const char *code)
{
    return strcmp(http->error.code, code) == 0;
}

/* The server has not carried out the request, and asks for it again later. */
static bool
is_throttled(const struct s3_http *http)
{
    return http->status == 429 || has_code(http, "SlowDown") || has_code(http, "RequestTimeout") ||
           has_code(http, "ConditionalRequestConflict") || has_code(http, "OperationAborted") ||
           has_code(http, "BadDigest") || has_code(http, "ThrottlingException");
}

static bool
is_server_fault(const struct s3_http *http)
{
    return http->status == 500 || (http->status >= 502 && http->status <= 504);
}

static int
explain_transfer(struct s3_http *http, CURLcode code, const char *message)
{
    struct target_error *detail = &http->config->detail;
    switch (code) {
    case CURLE_OPERATION_TIMEDOUT:
    case CURLE_ABORTED_BY_CALLBACK:
        return -ETIMEDOUT;
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
        return target_fail(detail, BOT_EAUTH, "%s", message);
    case CURLE_WRITE_ERROR:
        return target_fail(detail, BOT_EPROTO, "the reply is too large");
    case CURLE_OUT_OF_MEMORY:
        return -ENOMEM;
    case CURLE_COULDNT_RESOLVE_HOST:
        return target_fail(detail, -ENOTCONN, "%s; the form is s3://SERVER/BUCKET", message);
    default:
        return target_fail(detail, -ENOTCONN, "%s", message);
    }
}

static int
error_of_reply(const struct s3_http *http)
{
    if (is_throttled(http) || is_server_fault(http))
        return -ENOTCONN;
    if (http->status == 507 || strstr(http->error.code, "QuotaExceeded"))
        return -ENOSPC;
    if (http->status == 401 || http->status == 403)
        return -EACCES;
    if (http->status == 501)
        return -ENOTSUP;
    return -EREMOTEIO; /* not -EIO, which stands for unreadable data */
}

static int
explain_reply(struct s3_http *http)
{
    struct target_error *detail = &http->config->detail;
    const struct s3_error *error = &http->error;

    /* The 404 of a proxy or of a lost bucket says nothing about an object. */
    if (has_code(http, "NoSuchKey") || has_code(http, "NoSuchVersion"))
        return -ENOENT;
    if (has_code(http, "NoSuchBucket"))
        return target_fail(detail, -ENOENT, "the bucket must exist");
    if (http->status == 412)
        return -EEXIST;
    if (http->status == 416)
        return -ENODATA;

    if (has_code(http, "RequestTimeTooSkewed") ||
        (http->status == 403 && llabs(http->skew_s) > S3_SKEW_MAX_S))
        return target_fail(detail, BOT_EAUTH,
                           "this host's clock is %lld min %s the server's; set both by NTP",
                           (llabs(http->skew_s) + 30) / 60,
                           http->skew_s < 0 ? "ahead of" : "behind");
    if (has_code(http, "InvalidAccessKeyId") || has_code(http, "SignatureDoesNotMatch"))
        return target_fail(detail, BOT_EAUTH, "wrong access key or secret key");
    if (http->status / 100 == 3)
        return target_fail(detail, BOT_ECONFIG,
                           "the server redirects to another; use the endpoint of the bucket's "
                           "region %.64s",
                           s3_http_header(http, "x-amz-bucket-region"));

    return target_fail(detail, error_of_reply(http), "HTTP %ld%s%s%s%s", http->status,
                       *error->code ? " " : "", error->code, *error->message ? ": " : "",
                       error->message);
}

/* --- requests --------------------------------------------------------------------------------- */

static bool
is_region(const char *text)
{
    return *text && !text[strspn(text, REGION_CHARACTERS)];
}

/* A server names its region when it refuses a signature for another one. */
static bool
adopt_region(struct s3_http *http)
{
    const char *region = http->error.region;
    if (*http->config->credentials.region || !has_code(http, "AuthorizationHeaderMalformed") ||
        !is_region(region) || strcmp(region, http->region) == 0)
        return false;
    text_copy(http->region, region);
    return true;
}

/* Repeats the transfer for another region, and with back-off while the server asks for that. */
static CURLcode
transfer_patiently(struct s3_http *http, const struct envelope *envelope,
                   char message[CURL_ERROR_SIZE])
{
    for (unsigned attempt = 1;; attempt++) {
        CURLcode code = transfer(http, envelope, message);
        if (code || attempt == ATTEMPTS_MAX)
            return code;
        if (adopt_region(http))
            continue;
        if (!is_throttled(http) && !is_server_fault(http))
            return CURLE_OK;

        http->was_repeated |= !is_throttled(http);
        uint64_t pause_ms = FIRST_PAUSE_MS << (attempt - 1);
        clock_sleep_ms(pause_ms + clock_now_ns() % pause_ms); /* hosts must not stay in step */
    }
}

int
s3_http_send(struct s3_http *http, const struct s3_request *request)
{
    struct envelope envelope = { .uploads = strcmp(request->method, "PUT") == 0 };
    set_checksums(&envelope, request);
    http->request = request;
    http->limit = MAX_OF(envelope.uploads ? 0 : request->size, REPLY_BYTES_MAX);
    http->was_repeated = false;

    char message[CURL_ERROR_SIZE] = "";
    CURLcode code = CURLE_OUT_OF_MEMORY;
    if (set_address(&envelope, http, request))
        code = transfer_patiently(http, &envelope, message);
    free(envelope.url);
    free(envelope.resource);
    http->request = NULL;

    if (code)
        return explain_transfer(http, code, *message ? message : curl_easy_strerror(code));
    return http->status / 100 == 2 ? 0 : explain_reply(http);
}

const char *
s3_http_header(const struct s3_http *http, const char *name)
{
    struct curl_header *header;
    return curl_easy_header(http->curl, name, 0, CURLH_HEADER, -1, &header) ? "" : header->value;
}

int
s3_http_open(struct s3_http *http, struct driver_config *config)
{
    const struct credentials *credentials = &config->credentials;
    const char *bucket = config->url.path + 1;
    *http = (struct s3_http){ .config = config };
    snprintf(http->bucket, sizeof http->bucket, "%.*s", (int)strcspn(bucket, "/"), bucket);
    text_copy(http->region, *credentials->region ? credentials->region : DEFAULT_REGION);

    if (!*credentials->user || !*credentials->password)
        return target_fail(&config->detail, BOT_ECONFIG,
                           "S3 needs a credentials file with access-key and secret-key");
    if (!is_region(http->region))
        return target_fail(&config->detail, BOT_ECONFIG,
                           "a region consists of letters, digits and dashes");

    /* A proxy before the server may drop the default port from the header Host, which is signed. */
    struct target_url server = config->url;
    bool has_tls = server.kind == TARGET_S3;
    if (server.port == (has_tls ? 443 : 80))
        server.port = 0;
    http->origin = target_url_format(has_tls ? "https" : "http", &server, "");
    http->curl = curl_easy_init();
    return http->origin && http->curl ? 0 : -ENOMEM;
}

void
s3_http_close(struct s3_http *http)
{
    curl_easy_cleanup(http->curl);
    free(http->origin);
    free(http->body);
}
