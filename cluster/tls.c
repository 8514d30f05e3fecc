/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The handshake as callbacks of the loop, then GnuTLS records as a transport.
 *
 * In TLS 1.3 a client is done before the server has looked at its certificate, so a client that is refused learns it
 * from an alert at its first read (BOT_EAUTH).  The server decides after its handshake and before it reads a single
 * byte of data.
 */
#include "cluster/tls.h"

#include "base/clock.h"
#include "base/mirror.h"
#include "base/scope.h"

#include <errno.h>
#include <gnutls/gnutls.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#define PRIORITY "SECURE128:-VERS-ALL:+VERS-TLS1.3"
#define ALPN     "botella/1"

struct tls_credentials {
    gnutls_certificate_credentials_t gnutls;
    gnutls_priority_t priority;
    struct tls_credentials *replaced;
};

struct tls_stream {
    struct tls_config config;
    gnutls_session_t session;
    qb_loop_timer_handle timer;
    bool timed;
    bool polled;                /* the handshake watches 'fd' */
    bool connecting;
    bool read_wants_write;
    bool has_read;
    size_t half_written;        /* bytes of a record that GnuTLS keeps and wants to be asked about again */
};

/* ---- credentials ---- */

int
tls_credentials_stranger(struct tls_credentials **ret_credentials)
{
    struct tls_credentials *credentials = calloc(1, sizeof *credentials);
    if (!credentials)
        return -ENOMEM;
    if (gnutls_certificate_allocate_credentials(&credentials->gnutls) ||
        gnutls_priority_init(&credentials->priority, PRIORITY, NULL)) {
        tls_credentials_free(credentials);
        return -ENOMEM;
    }
    *ret_credentials = credentials;
    return 0;
}

/*
 * The host's certificate with the CA's behind it, for those who pin the CA, and the CA as whom to trust.  Each is parsed
 * here, alone: GnuTLS 3.7 forgets the good ones of a list in which a later one is damaged.
 */
static int
take_certificates(struct tls_credentials *credentials, const char *host_text, const char *ca_text, const char *key_text)
{
    gnutls_x509_crt_t chain[2] = { 0 };
    gnutls_x509_privkey_t key = NULL;
    int error = pki_parse(host_text, &chain[0]);
    if (!error)
        error = pki_parse(ca_text, &chain[1]);
    if (!error)
        error = pki_parse_key(key_text, &key);
    if (!error && (gnutls_certificate_set_x509_trust(credentials->gnutls, &chain[1], 1) < 1 ||
                   gnutls_certificate_set_x509_key(credentials->gnutls, chain, 2, key) < 0))
        error = BOT_EAUTH;
    if (key)
        gnutls_x509_privkey_deinit(key);
    for (int i = 0; i < 2; i++) {
        if (chain[i])
            gnutls_x509_crt_deinit(chain[i]);
    }
    return error;
}

int
tls_credentials_open(const char *folder, struct tls_credentials **ret_credentials)
{
    char ca[512], key[512], chain[512], *host_text = NULL, *ca_text = NULL, *key_text = NULL;
    size_t size;
    snprintf(ca, sizeof ca, "%s/ca.crt", folder);
    snprintf(key, sizeof key, "%s/host.key", folder);
    snprintf(chain, sizeof chain, "%s/host.crt", folder);
    struct tls_credentials *credentials = NULL;
    int error = tls_credentials_stranger(&credentials);
    if (!error)
        error = mirror_read(key, PKI_TEXT_MAX, &key_text, &size);
    if (!error)
        error = mirror_read(chain, PKI_TEXT_MAX, &host_text, &size);
    if (!error)
        error = mirror_read(ca, PKI_TEXT_MAX, &ca_text, &size);
    if (!error)
        error = take_certificates(credentials, host_text, ca_text, key_text);
    if (key_text)
        gnutls_memset(key_text, 0, strlen(key_text));
    free(key_text);
    free(host_text);
    free(ca_text);
    if (error)
        tls_credentials_free(credentials);
    else
        *ret_credentials = credentials;
    return error;
}

int
tls_credentials_replace(const char *folder, struct tls_credentials **credentials)
{
    struct tls_credentials *fresh;
    int error = tls_credentials_open(folder, &fresh);
    if (error)
        return error;
    fresh->replaced = *credentials;
    *credentials = fresh;
    return 0;
}

void
tls_credentials_free(struct tls_credentials *credentials)
{
    if (!credentials)
        return;
    if (credentials->gnutls)
        gnutls_certificate_free_credentials(credentials->gnutls);
    if (credentials->priority)
        gnutls_priority_deinit(credentials->priority);
    tls_credentials_free(credentials->replaced);
    free(credentials);
}

/* ---- the other side's certificate ---- */

/* Describes what is wrong with a certificate in 'status'. */
static int
explain(unsigned status, char *why, size_t size)
{
    const char *what = "its certificate is not acceptable";
    if (status & GNUTLS_CERT_SIGNER_NOT_FOUND)
        what = "its certificate is of another CA";
    else if (status & GNUTLS_CERT_EXPIRED)
        what = "its certificate has expired";
    else if (status & GNUTLS_CERT_NOT_ACTIVATED)
        what = "its certificate is not valid yet (is a clock wrong?)";
    else if (status & GNUTLS_CERT_SIGNATURE_FAILURE)
        what = "the signature of its certificate is wrong";
    snprintf(why, size, "%s", what);
    return BOT_EAUTH;
}

/* Checks 'leaf' against the CA with fingerprint 'pin', which the other side must have sent as the 'last' one. */
static int
check_pin(gnutls_x509_crt_t leaf, gnutls_x509_crt_t last, const char *pin, char *why, size_t size)
{
    char fingerprint[PKI_FINGERPRINT_SIZE];
    unsigned status = 0;
    int error = pki_fingerprint(last, fingerprint);
    if (error)
        return error;
    if (strcmp(fingerprint, pin)) {
        snprintf(why, size, "it has another CA than the token says");
        return BOT_EAUTH;
    }
    if (gnutls_x509_crt_verify(leaf, &last, 1, 0, &status))
        return -EIO;
    return status ? explain(status, why, size) : 0;
}

/* Checks the certificate of the peer and reads its identity. */
static int
check_peer(struct tls_stream *stream, struct tls_peer *peer, char *why, size_t size)
{
    unsigned count = 0, status = 0;
    const gnutls_datum_t *list = gnutls_certificate_get_peers(stream->session, &count);
    if (!list || !count) {
        snprintf(why, size, "it showed no certificate");
        peer->stranger = true;
        return stream->config.server ? 0 : BOT_EAUTH;
    }
    gnutls_x509_crt_t leaf, last;
    if (gnutls_x509_crt_init(&leaf))
        return -ENOMEM;
    if (gnutls_x509_crt_init(&last)) {
        gnutls_x509_crt_deinit(leaf);
        return -ENOMEM;
    }
    int error = 0;
    if (gnutls_x509_crt_import(leaf, &list[0], GNUTLS_X509_FMT_DER) ||
        gnutls_x509_crt_import(last, &list[count - 1], GNUTLS_X509_FMT_DER)) {
        snprintf(why, size, "its certificate cannot be read");
        error = BOT_EAUTH;
    } else if (stream->config.pin) {
        error = check_pin(leaf, last, stream->config.pin, why, size);
    } else if (gnutls_certificate_verify_peers2(stream->session, &status) || status) {
        error = explain(status, why, size);
    }
    if (!error && pki_identity(leaf, &peer->identity)) {
        snprintf(why, size, "its certificate names no host");
        error = BOT_EAUTH;
    }
    gnutls_x509_crt_deinit(leaf);
    gnutls_x509_crt_deinit(last);
    return error;
}

/* ---- handshake ---- */

static void
leave_loop(struct tls_stream *stream)
{
    if (stream->polled)
        (void)qb_loop_poll_del(stream->config.loop, stream->config.fd);
    if (stream->timed)
        qb_loop_timer_del(stream->config.loop, stream->timer);
    stream->polled = stream->timed = false;
}

static void
stream_free(struct tls_stream *stream)
{
    leave_loop(stream);
    close(stream->config.fd);
    gnutls_deinit(stream->session);
    free(stream);
}

static void
stream_fail(struct tls_stream *stream, int error, const char *why)
{
    struct tls_config config = stream->config;
    char text[256];
    snprintf(text, sizeof text, "%s", why);     /* 'why' may belong to the session */
    stream_free(stream);
    config.failed(config.data, error, text);
}

static void
stream_ready(struct tls_stream *stream)
{
    struct tls_peer peer = { 0 };
    char why[128] = "";
    int error = check_peer(stream, &peer, why, sizeof why);
    if (error) {
        (void)gnutls_alert_send(stream->session, GNUTLS_AL_FATAL, GNUTLS_A_BAD_CERTIFICATE); /* as far as it goes */
        stream_fail(stream, error, *why ? why : bot_strerror(error));
        return;
    }
    leave_loop(stream);
    stream->config.ready(stream->config.data, stream, &peer);
}

/* Turns an error of GnuTLS into one of ours, and a text. */
static int
map_error(struct tls_stream *stream, int result, const char **ret_why)
{
    if (result == GNUTLS_E_FATAL_ALERT_RECEIVED) {
        const char *name = gnutls_alert_get_name(gnutls_alert_get(stream->session));
        *ret_why = name ? name : "refused";
        return BOT_EAUTH;
    }
    *ret_why = gnutls_strerror(result);
    switch (result) {
    case GNUTLS_E_PREMATURE_TERMINATION:
    case GNUTLS_E_PULL_ERROR:
    case GNUTLS_E_PUSH_ERROR:
        return -ECONNRESET;
    case GNUTLS_E_MEMORY_ERROR:
        return -ENOMEM;
    default:
        return BOT_EPROTO;
    }
}

static int32_t
on_handshake(int32_t fd, int32_t events, void *data)
{
    struct tls_stream *stream = data;
    const char *why;
    (void)events;
    if (stream->connecting) {
        int error = 0;
        socklen_t size = sizeof error;
        if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size))
            error = errno;
        if (error) {
            stream_fail(stream, -error, strerror(error));
            return 0;
        }
        stream->connecting = false;
    }
    int result = gnutls_handshake(stream->session);
    if (result == 0) {
        stream_ready(stream);
    } else if (gnutls_error_is_fatal(result)) {
        int error = map_error(stream, result, &why);
        stream_fail(stream, error, why);
    } else {
        int wanted = gnutls_record_get_direction(stream->session) ? POLLOUT : POLLIN;
        if (qb_loop_poll_mod(stream->config.loop, QB_LOOP_MED, fd, wanted, stream, on_handshake))
            stream_fail(stream, -ENOMEM, "out of memory");
    }
    return 0;
}

static void
on_timeout(void *data)
{
    struct tls_stream *stream = data;
    stream->timed = false;
    stream_fail(stream, -ETIMEDOUT, stream->connecting ? "no response" : "the handshake timed out");
}

/* Makes the session; stream->session is set even on failure if it needs to be freed. */
static int
start_session(struct tls_stream *stream)
{
    const struct tls_config *config = &stream->config;
    unsigned flags = GNUTLS_NONBLOCK | GNUTLS_NO_SIGNAL | GNUTLS_NO_TICKETS;
    gnutls_datum_t alpn = { (unsigned char *)(uintptr_t)ALPN, sizeof ALPN - 1 };
    if (gnutls_init(&stream->session, flags | (config->server ? GNUTLS_SERVER : GNUTLS_CLIENT))) {
        stream->session = NULL;
        return -ENOMEM;
    }
    if (gnutls_priority_set(stream->session, config->credentials->priority) ||
        gnutls_credentials_set(stream->session, GNUTLS_CRD_CERTIFICATE, config->credentials->gnutls) ||
        gnutls_alpn_set_protocols(stream->session, &alpn, 1, GNUTLS_ALPN_MANDATORY))
        return -ENOMEM;
    if (config->server)
        gnutls_certificate_server_set_request(stream->session, GNUTLS_CERT_REQUEST);
    gnutls_transport_set_int(stream->session, config->fd);
    gnutls_handshake_set_timeout(stream->session, GNUTLS_INDEFINITE_TIMEOUT);   /* ours counts */
    return 0;
}

int
tls_open(const struct tls_config *config, struct tls_stream **ret_stream)
{
    struct tls_stream *stream = calloc(1, sizeof *stream);
    if (!stream)
        return -ENOMEM;
    stream->config = *config;
    stream->connecting = !config->server;
    int error = start_session(stream);
    if (!error)
        error = qb_loop_poll_add(config->loop, QB_LOOP_MED, config->fd, config->server ? POLLIN : POLLOUT, stream,
                                 on_handshake);
    stream->polled = !error;
    if (!error)
        error = qb_loop_timer_add(config->loop, QB_LOOP_MED, config->timeout_ms * NS_PER_MS, stream, on_timeout,
                                  &stream->timer);
    stream->timed = !error;
    if (error) {
        leave_loop(stream);
        if (stream->session)
            gnutls_deinit(stream->session);
        free(stream);
        return error;
    }
    *ret_stream = stream;
    return 0;
}

void
tls_close(struct tls_stream *stream)
{
    if (stream)
        stream_free(stream);
}

void
tls_refuse(struct tls_stream *stream)
{
    (void)gnutls_alert_send(stream->session, GNUTLS_AL_FATAL, GNUTLS_A_CERTIFICATE_REVOKED);    /* as far as it goes */
    stream_free(stream);
}

int
tls_fd(const struct tls_stream *stream)
{
    return stream->config.fd;
}

/* ---- records as a transport ---- */

static ssize_t
stream_read(void *transport, void *to, size_t size)
{
    struct tls_stream *stream = transport;
    const char *why;
    ssize_t n = gnutls_record_recv(stream->session, to, size);
    stream->has_read = stream->has_read || n > 0;
    if (n >= 0)
        return n;
    if (!gnutls_error_is_fatal((int)n)) {
        stream->read_wants_write = gnutls_record_get_direction(stream->session) == 1;
        return -EAGAIN;
    }
    return map_error(stream, (int)n, &why);
}

static ssize_t
stream_write(void *transport, const void *from, size_t size)
{
    struct tls_stream *stream = transport;
    const char *why;
    stream->read_wants_write = false;
    /* A record that did not fit into the socket stays with GnuTLS; ask about it without giving the data again. */
    ssize_t n = stream->half_written ? gnutls_record_send(stream->session, NULL, 0)
                                     : gnutls_record_send(stream->session, from, size);
    if (n >= 0) {
        stream->half_written = 0;
        return n;
    }
    if (!gnutls_error_is_fatal((int)n)) {
        stream->half_written = size;
        return -EAGAIN;
    }
    /* A server that refuses us sends an alert and closes.  Our write can fail before we have read that alert: with
     * EPIPE, or with ECONNRESET, for which GnuTLS has another code. */
    char byte;
    if (map_error(stream, (int)n, &why) == -ECONNRESET && !stream->has_read && stream_read(stream, &byte, 1) == BOT_EAUTH)
        return BOT_EAUTH;
    return map_error(stream, (int)n, &why);
}

static bool
stream_wants_write(void *transport)
{
    return ((struct tls_stream *)transport)->read_wants_write;
}

static void
stream_close(void *transport)
{
    struct tls_stream *stream = transport;
    (void)gnutls_bye(stream->session, GNUTLS_SHUT_WR);  /* as far as it goes without blocking */
    stream_free(stream);
}

const struct rpc_transport_ops tls_transport_ops = {
    .read = stream_read, .write = stream_write, .wants_write = stream_wants_write, .close = stream_close,
};
