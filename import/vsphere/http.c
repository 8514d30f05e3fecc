/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/http.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"
#include "import/job.h"
#include "import/read/xml.h"

#include <ctype.h>
#include <errno.h>
#include <gnutls/abstract.h>
#include <gnutls/x509.h>
#include <inttypes.h>
#include <netdb.h>
#include <string.h>

#define CONNECT_S 30L
#define STALL_S 120L
#define LONG_STALL_S 3600L /* an export sends nothing while it reads zeros */
#define RETRY_MS 180000    /* ESXi blocks a client for about 30 s when it has too many sessions */
#define PAUSE_MAX_MS UINT64_C(15000)
#define SHA256_BYTES 32
#define FINGERPRINT_SIZE (3 * SHA256_BYTES + 1)
#define HOST_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789.-_:[]"

/* One attempt at a request, for libcurl's callbacks. */
struct transfer {
    struct http *http;
    struct http_request *request;
    struct why *why;
    uint64_t position; /* in the file, of the next byte that arrives */
    int error;         /* why a callback has ended the attempt; it is then not repeated */
};

json_t *
http_escape(const char *text)
{
    CLEANUP_FREE char *escaped = calloc(3, strlen(text) + 1);
    if (!escaped)
        return NULL;

    for (char *to = escaped; *text; text++) {
        unsigned char byte = (unsigned char)*text;
        if (isalnum(byte) || strchr("/-._:", byte))
            *to++ = *text;
        else
            to += snprintf(to, 4, "%%%02X", byte);
    }
    return json_string(escaped);
}

int
http_pause(const struct http *http, uint64_t ms, struct why *why)
{
    uint64_t until_ms = clock_now_ms() + ms;

    while (http->ignores_cancel || !job_is_cancelled()) {
        if (clock_now_ms() >= until_ms)
            return 0;
        clock_sleep_ms(20);
    }
    return WHY(why, -ECANCELED, "cancelled");
}

/* --- one attempt ------------------------------------------------------------------------------ */

static int
on_progress(void *arg, curl_off_t total, curl_off_t done, curl_off_t to_send, curl_off_t sent)
{
    struct transfer *it = arg;

    (void)total, (void)done, (void)to_send, (void)sent;
    if (!it->error)
        it->error = http_pause(it->http, 0, it->why);
    if (!it->error && it->request->tick)
        it->error = it->request->tick(it->request->arg);
    return it->error != 0;
}

static size_t
on_header(const char *data, size_t one, size_t size, void *arg)
{
    struct transfer *it = arg;
    char line[512];

    snprintf(line, sizeof line, "%.*s", (int)size, data);
    if (has_prefix(line, "set-cookie: vmware_soap_session=") && it->request->body)
        (void)sscanf(line, "%*s %255[^;\r\n]", it->http->cookie);
    if (has_prefix(line, "content-range: bytes "))
        it->position = strtoull(line + strlen("content-range: bytes "), NULL, 10);
    return one * size;
}

/* Gives the sink what it has asked for; returns whether to go on.  A server that ignores the range
 * sends the file from its start. */
static bool
deliver(struct transfer *it, const char *data, size_t size)
{
    struct http_request *request = it->request;

    if (request->is_once) {
        it->error = request->sink(request->arg, data, size, it->why);
        return !it->error;
    }

    if (!request->bytes)
        return false;
    if (it->position > request->offset) {
        it->error = WHY(it->why, -EPROTO, "the server has sent another range than was asked for");
        return false;
    }

    size_t skip = MIN_OF(size, request->offset - it->position);
    size_t use = MIN_OF(size - skip, request->bytes);
    it->position += size;
    request->offset += use;
    request->bytes -= use;
    if (!use)
        return true;

    it->error = request->sink(request->arg, data + skip, use, it->why);
    return !it->error;
}

/* Appends to the request's 'reply'; returns whether to go on. */
static bool
collect(struct transfer *it, const char *data, size_t size)
{
    struct http_request *request = it->request;
    char *larger = NULL;

    if (request->reply_size + size <= XML_BYTES_MAX)
        larger = realloc(request->reply, request->reply_size + size + 1);
    if (!larger) {
        it->error = WHY(it->why, -EFBIG, "a reply of the server exceeds %d MiB",
                        XML_BYTES_MAX >> 20);
        return false;
    }

    request->reply = larger;
    memcpy(larger + request->reply_size, data, size);
    request->reply_size += size;
    return true;
}

/* The body of an error page is not part of the file. */
static bool
goes_to_sink(const struct http_request *request)
{
    return request->sink && request->status / 100 == 2;
}

static size_t
on_data(const char *data, size_t one, size_t size, void *arg)
{
    struct transfer *it = arg;

    (void)one;
    curl_easy_getinfo(it->http->curl, CURLINFO_RESPONSE_CODE, &it->request->status);
    bool goes_on = goes_to_sink(it->request) ? deliver(it, data, size) : collect(it, data, size);
    return goes_on ? size : 0;
}

/* Returns the list for CURLOPT_CONNECT_TO, to be freed. */
static struct curl_slist *
connect_to(const struct http *http)
{
    char rule[sizeof http->address + 8];

    snprintf(rule, sizeof rule, strchr(http->address, ':') ? "::[%s]:" : "::%s:", http->address);
    return *http->address ? curl_slist_append(NULL, rule) : NULL;
}

/* The name server may be one of the guests that are moved. */
static void
keep_addresses(struct http *http)
{
    const char *address = NULL;

    if (!curl_easy_getinfo(http->curl, CURLINFO_PRIMARY_IP, &address) && address && *address)
        text_copy(http->address, address);
    if (!curl_easy_getinfo(http->curl, CURLINFO_LOCAL_IP, &address) && address && *address)
        text_copy(http->own_address, address);
}

/* Resets the handle to the options that every connection has. */
static CURLcode
prepare(const struct http *http, const char *path, bool checks_ca)
{
    json_auto_t *url = json_sprintf("https://%s%s", http->server, path);
    CURL *curl = http->curl;

    curl_easy_reset(curl);
    curl_easy_setopt(curl, CURLOPT_URL, json_string_value(url));
    curl_easy_setopt(curl, CURLOPT_PROXY, "");
    curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    curl_easy_setopt(curl, CURLOPT_USERAGENT, "Botella/" PACKAGE_VERSION);
    curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, CONNECT_S);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, STALL_S);
    curl_easy_setopt(curl, CURLOPT_TCP_KEEPALIVE, 1L);
    curl_easy_setopt(curl, CURLOPT_BUFFERSIZE, 512L << 10);

    curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, (long)checks_ca);
    curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, checks_ca ? 2L : 0L);
    if (*http->ca_file || !checks_ca) {
        curl_easy_setopt(curl, CURLOPT_CAINFO, checks_ca ? http->ca_file : NULL);
        curl_easy_setopt(curl, CURLOPT_CAPATH, NULL);
    }

    if (!*http->pin)
        return CURLE_OK;
    return curl_easy_setopt(curl, CURLOPT_PINNEDPUBLICKEY, http->pin);
}

static CURLcode
attempt(struct transfer *it)
{
    struct http_request *request = it->request;
    CURL *curl = it->http->curl;
    curl_off_t length = -1;
    char range[48];

    /* A pinned key replaces the check against the CAs. */
    CURLcode code = prepare(it->http, request->path, !*it->http->pin);

    /* An empty "Expect:" keeps libcurl from waiting for "100 Continue". */
    struct curl_slist *headers = curl_slist_append(NULL, "Expect:");
    for (size_t i = 0; i < ARRAY_SIZE(request->headers) && request->headers[i]; i++)
        (void)curl_slist_append(headers, request->headers[i]);
    snprintf(range, sizeof range, "%" PRIu64 "-%" PRIu64, request->offset,
             request->offset + request->bytes - 1);
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(curl, CURLOPT_RANGE, request->sink && !request->is_once ? range : NULL);
    struct curl_slist *route = connect_to(it->http);
    curl_easy_setopt(curl, CURLOPT_CONNECT_TO, route);

    /* libcurl itself repeats a request whose reused connection ends without a reply. */
    curl_easy_setopt(curl, CURLOPT_FRESH_CONNECT, (long)request->is_once);
    curl_easy_setopt(curl, CURLOPT_COOKIE, *it->http->cookie ? it->http->cookie : NULL);
    curl_easy_setopt(curl, CURLOPT_NOBODY, (long)request->is_head);
    if (request->tick)
        curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, LONG_STALL_S);
    if (request->body)
        curl_easy_setopt(curl, CURLOPT_POSTFIELDS, request->body);
    if (request->login) {
        curl_easy_setopt(curl, CURLOPT_USERNAME, request->login->user);
        curl_easy_setopt(curl, CURLOPT_PASSWORD, request->login->password);
    }

    curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, on_header);
    curl_easy_setopt(curl, CURLOPT_HEADERDATA, it);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, it);
    curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_progress);
    curl_easy_setopt(curl, CURLOPT_XFERINFODATA, it);
    curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);

    uint64_t wanted = request->bytes;
    request->reply_size = 0;
    if (!code)
        code = curl_easy_perform(curl);
    curl_slist_free_all(headers);
    curl_slist_free_all(route);

    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &request->status);
    curl_easy_getinfo(curl, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &length);
    request->length = length;

    if (!goes_to_sink(request) || request->is_once)
        return code;

    /* A whole reply with nothing of the range would be the same at each repetition. */
    if (!code && wanted && request->bytes == wanted)
        it->error = WHY(it->why, -EAGAIN, "a file has shrunk in VMware during its download");
    /* deliver() aborts a transfer that has more than the range, which is no failure. */
    return request->bytes ? CURLE_PARTIAL_FILE : CURLE_OK;
}

/* --- the certificate -------------------------------------------------------------------------- */

/* What identifies a certificate. */
struct digests {
    char sha256[FINGERPRINT_SIZE], sha1[FINGERPRINT_SIZE]; /* as users see them */
    char pin[64]; /* its key, as CURLOPT_PINNEDPUBLICKEY takes it */
};

static bool
write_fingerprint(gnutls_x509_crt_t certificate, gnutls_digest_algorithm_t algorithm,
                  char to[FINGERPRINT_SIZE])
{
    uint8_t hash[SHA256_BYTES];
    size_t size = sizeof hash;

    if (gnutls_x509_crt_get_fingerprint(certificate, algorithm, hash, &size))
        return false;
    for (size_t i = 0; i < size; i++)
        snprintf(to + 3 * i, 4, "%02X%s", hash[i], i + 1 < size ? ":" : "");
    return true;
}

static bool
digest_certificate(gnutls_x509_crt_t certificate, char *pem, struct digests *digests)
{
    const gnutls_datum_t given = { .data = (uint8_t *)pem, .size = (unsigned)strlen(pem) };
    gnutls_datum_t text = { 0 };
    uint8_t key[SHA256_BYTES];
    size_t size = sizeof key;

    if (gnutls_x509_crt_import(certificate, &given, GNUTLS_X509_FMT_PEM))
        return false;
    if (gnutls_x509_crt_get_key_id(certificate, GNUTLS_KEYID_USE_SHA256, key, &size))
        return false;
    if (gnutls_base64_encode2(&(gnutls_datum_t){ .data = key, .size = sizeof key }, &text))
        return false;
    snprintf(digests->pin, sizeof digests->pin, "sha256//%.*s", (int)text.size,
             (const char *)text.data);
    gnutls_free(text.data);

    if (!write_fingerprint(certificate, GNUTLS_DIG_SHA1, digests->sha1))
        *digests->sha1 = '\0';
    return write_fingerprint(certificate, GNUTLS_DIG_SHA256, digests->sha256);
}

/* The same for the certificate that the server has shown to 'curl'. */
static bool
digest_peer(CURL *curl, struct digests *digests)
{
    struct curl_certinfo *info = NULL;
    gnutls_x509_crt_t certificate;

    if (curl_easy_getinfo(curl, CURLINFO_CERTINFO, &info) || !info->num_of_certs)
        return false;
    const struct curl_slist *line = info->certinfo[0];
    while (line && !has_prefix(line->data, "Cert:"))
        line = line->next;
    if (!line || gnutls_x509_crt_init(&certificate))
        return false;

    bool is_done = digest_certificate(certificate, line->data + strlen("Cert:"), digests);
    gnutls_x509_crt_deinit(certificate);
    return is_done;
}

/* It uses a connection of its own, which checks no CA, and over which nothing is sent. */
static int
read_certificate(struct http probe, struct digests *digests, struct why *why)
{
    struct curl_slist *route = connect_to(&probe);

    probe.curl = curl_easy_init();
    (void)prepare(&probe, "/", false);
    curl_easy_setopt(probe.curl, CURLOPT_CONNECT_TO, route);
    curl_easy_setopt(probe.curl, CURLOPT_CERTINFO, 1L);
    curl_easy_setopt(probe.curl, CURLOPT_CONNECT_ONLY, 1L);

    CURLcode code = curl_easy_perform(probe.curl);
    bool found = !code && digest_peer(probe.curl, digests);
    http_close(&probe);
    curl_slist_free_all(route);

    if (found)
        return 0;
    return WHY(why, -EHOSTUNREACH, "%s: %s", probe.server,
               code ? curl_easy_strerror(code) : "its certificate cannot be read");
}

/* The user may write it in any case, and with or without separators. */
static bool
is_same_fingerprint(const char *given, const char *real)
{
    for (;; given++, real++) {
        given += strspn(given, ": ");
        real += strspn(real, ":");
        if (!*real || toupper((unsigned char)*given) != *real)
            return !*real && !*given;
    }
}

/* --- requests --------------------------------------------------------------------------------- */

/* Returns the error for a request that is given up.  'code' is 0 if the server was too busy. */
static int
explain(const struct http *http, CURLcode code, struct why *why)
{
    struct digests real;

    if (code == CURLE_PEER_FAILED_VERIFICATION && !read_certificate(*http, &real, why))
        return WHY(
            why, BOT_EREFUSED,
            "the certificate of %s is not trusted: add ca-file to the credentials, or compare "
            "its SHA-256 fingerprint at the server and give --fingerprint %s",
            http->server, real.sha256);

    return WHY(why, -EHOSTUNREACH, "%s: %s", http->server,
               code ? curl_easy_strerror(code) : "the service is unavailable or overloaded");
}

int
http_run(struct http *http, struct http_request *request, struct why *why)
{
    uint64_t until_ms = 0;
    uint64_t pause_ms = 0;

    for (;;) {
        struct transfer it = { .http = http, .request = request, .why = why };
        uint64_t offset = request->offset;
        CURLcode code = attempt(&it);
        bool is_busy = request->status == 429 || (request->status >= 502 && request->status <= 504);
        if (!code) {
            http->is_known = true;
            keep_addresses(http);
        }
        if (it.error || (!code && !is_busy))
            return it.error;

        bool was_not_sent = code == CURLE_COULDNT_CONNECT || code == CURLE_SSL_CONNECT_ERROR;
        if (request->is_once && !was_not_sent) {
            int error = explain(http, code, why);
            return error == -EHOSTUNREACH ? -EAGAIN : error;
        }

        /* The time for retries begins anew whenever a download has made progress. */
        if (!until_ms || request->offset > offset) {
            until_ms = clock_now_ms() + RETRY_MS;
            pause_ms = 125;
        }
        if (!http->is_known || clock_now_ms() > until_ms)
            return explain(http, code, why);

        pause_ms = MIN_OF(2 * pause_ms, PAUSE_MAX_MS);
        if (http_pause(http, pause_ms, why))
            return -ECANCELED;
    }
}

int
http_probe(const char *server, const char *last_address, struct why *why)
{
    const struct http_peer peer = {
        .server = server, .fingerprint = "", .ca_file = "", .last_address = last_address
    };
    struct digests unused;
    struct http http;

    int error = http_open(&http, &peer, why);
    if (!error)
        error = read_certificate(http, &unused, why);
    http_close(&http);
    return error;
}

bool
http_resolve(const char *server, char address[64])
{
    const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
    bool has_brackets = *server == '[';
    struct addrinfo *found;
    char host[256];

    server += has_brackets;
    snprintf(host, sizeof host, "%.*s", (int)strcspn(server, has_brackets ? "]" : ":/"), server);
    if (getaddrinfo(host, NULL, &hints, &found))
        return false;

    int error = getnameinfo(found->ai_addr, found->ai_addrlen, address, 64, NULL, 0,
                            NI_NUMERICHOST);
    freeaddrinfo(found);
    return !error;
}

int
http_open(struct http *http, const struct http_peer *peer, struct why *why)
{
    const char *server = peer->server;
    size_t length = strspn(server, HOST_CHARACTERS);
    struct digests real;
    char unused[64];

    *http = (struct http){ .curl = curl_easy_init(), .ca_file = peer->ca_file };
    bool has_path = server[length] && strcmp(server + length, "/");
    if (!length || length >= sizeof http->server || has_path)
        return WHY(why, -EINVAL,
                   "write the source as vsphere://HOST[:PORT], and select guests with --guest, "
                   "--folder or --tag");
    memcpy(http->server, server, length);
    if (*peer->last_address && !http_resolve(server, unused))
        text_copy(http->address, peer->last_address);
    if (!*peer->fingerprint)
        return 0;

    /* All later connections must show the key of the certificate that is compared here. */
    int error = read_certificate(*http, &real, why);
    if (error)
        return error;
    if (!is_same_fingerprint(peer->fingerprint, real.sha256) &&
        !(peer->allows_sha1 && *real.sha1 && is_same_fingerprint(peer->fingerprint, real.sha1)))
        return WHY(why, BOT_EREFUSED, "the certificate of %s has another SHA-256 fingerprint: %s",
                   http->server, real.sha256);

    text_copy(http->pin, real.pin);
    return 0;
}

void
http_close(struct http *http)
{
    curl_easy_cleanup(http->curl);
    http->curl = NULL;
}
