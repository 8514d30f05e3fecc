/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "web/certificate.h"

#include "api/web_status.h"
#include "base/file.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <gnutls/crypto.h>
#include <gnutls/x509.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <openssl/err.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <time.h>

#define DAY_S ((time_t)86400)
#define VALID_DAYS 825 /* the most that Apple's systems accept */
#define RENEW_DAYS 30
#define ALARM_DAYS 21 /* ACME clients renew 30 days ahead */
#define ADDRESSES_MAX 32

static int
add_name(gnutls_x509_crt_t certificate, gnutls_x509_subject_alt_name_t type, const void *name,
         size_t size)
{
    return gnutls_x509_crt_set_subject_alt_name(certificate, type, name, (unsigned)size,
                                                GNUTLS_FSAN_APPEND);
}

static void
add_addresses(gnutls_x509_crt_t certificate)
{
    struct ifaddrs *all;
    unsigned count = 0;
    if (getifaddrs(&all))
        return;
    for (const struct ifaddrs *one = all; one && count < ADDRESSES_MAX; one = one->ifa_next) {
        const struct sockaddr_in *v4 = (const void *)one->ifa_addr;
        const struct sockaddr_in6 *v6 = (const void *)one->ifa_addr;
        if (v4 && v4->sin_family == AF_INET)
            count += !add_name(certificate, GNUTLS_SAN_IPADDRESS, &v4->sin_addr, 4);
        else if (v6 && v6->sin6_family == AF_INET6 && !IN6_IS_ADDR_LINKLOCAL(&v6->sin6_addr))
            count += !add_name(certificate, GNUTLS_SAN_IPADDRESS, &v6->sin6_addr, 16);
    }
    freeifaddrs(all);
}

static bool
sign(gnutls_x509_crt_t certificate, gnutls_x509_privkey_t key)
{
    unsigned char serial[16];
    char host[HOST_NAME_MAX + 1] = "";
    time_t from = time(NULL) - DAY_S;
    if (gethostname(host, sizeof host - 1) || text_check_name(host))
        text_copy(host, "botella");
    if (gnutls_rnd(GNUTLS_RND_NONCE, serial, sizeof serial) ||
        add_name(certificate, GNUTLS_SAN_DNSNAME, host, strlen(host)) ||
        add_name(certificate, GNUTLS_SAN_DNSNAME, "localhost", strlen("localhost")))
        return false;
    add_addresses(certificate);
    serial[0] = (serial[0] & 0x7f) | 0x40; /* positive, and of full length */
    return !(gnutls_x509_crt_set_version(certificate, 3) ||
             gnutls_x509_crt_set_serial(certificate, serial, sizeof serial) ||
             gnutls_x509_crt_set_dn_by_oid(certificate, GNUTLS_OID_X520_COMMON_NAME, 0, host,
                                           (unsigned)strlen(host)) ||
             gnutls_x509_crt_set_activation_time(certificate, from) ||
             gnutls_x509_crt_set_expiration_time(certificate, from + VALID_DAYS * DAY_S) ||
             gnutls_x509_crt_set_key(certificate, key) ||
             gnutls_x509_crt_set_basic_constraints(certificate, 0, -1) ||
             gnutls_x509_crt_set_key_purpose_oid(certificate, GNUTLS_KP_TLS_WWW_SERVER, 0) ||
             gnutls_x509_crt_sign2(certificate, certificate, key, GNUTLS_DIG_SHA256, 0));
}

static int
create(const struct config *config)
{
    gnutls_x509_crt_t certificate = NULL;
    gnutls_x509_privkey_t key = NULL;
    gnutls_datum_t certificate_pem = { 0 }, key_pem = { 0 };
    int error = file_make_folder(config->state_dir, 0755);
    if (!error &&
        (gnutls_x509_crt_init(&certificate) || gnutls_x509_privkey_init(&key) ||
         gnutls_x509_privkey_generate(key, GNUTLS_PK_ECDSA,
                                      GNUTLS_CURVE_TO_BITS(GNUTLS_ECC_CURVE_SECP256R1), 0) ||
         !sign(certificate, key) ||
         gnutls_x509_crt_export2(certificate, GNUTLS_X509_FMT_PEM, &certificate_pem) ||
         gnutls_x509_privkey_export2(key, GNUTLS_X509_FMT_PEM, &key_pem)))
        error = -EIO;
    if (!error)
        error = file_replace(config->key, key_pem.data, key_pem.size, 0600);
    if (!error)
        error = file_replace(config->certificate, certificate_pem.data, certificate_pem.size, 0644);
    gnutls_free(key_pem.data);
    gnutls_free(certificate_pem.data);
    gnutls_x509_privkey_deinit(key);
    gnutls_x509_crt_deinit(certificate);
    return error;
}

static int
fail(struct conf_error *why, int error, const char *doing, const char *path, const char *reason)
{
    snprintf(why->text, sizeof why->text, "cannot %s %.400s: %s", doing, path, reason);
    return error;
}

/* Returns NULL, or what is wrong.  'key' NULL: the one in its file. */
static const char *
load_into(SSL_CTX *to, const struct config *config, EVP_PKEY *key)
{
    SSL_CTX_set_default_passwd_cb_userdata(to, (char *)""); /* never ask for a passphrase */
    ERR_clear_error();
    if (!(key ? SSL_CTX_use_PrivateKey(to, key)
              : SSL_CTX_use_PrivateKey_file(to, config->key, SSL_FILETYPE_PEM)))
        return "the key is damaged or encrypted";
    if (!SSL_CTX_use_certificate_chain_file(to, config->certificate)) {
        const char *reason = ERR_reason_error_string(ERR_peek_error());
        return reason ? reason : "the certificate is damaged";
    }
    if (SSL_CTX_check_private_key(to))
        return NULL;
    return key ? "its new key is not readable without privileges; restart the service"
               : "they do not match";
}

/* A key that only root could read is kept, and may fit a renewed certificate. */
static int
load(struct certificate *certificate, struct conf_error *why)
{
    const struct config *config = certificate->config;
    EVP_PKEY *key = NULL;
    if (access(config->certificate, R_OK))
        return fail(why, BOT_ECONFIG, "read", config->certificate, bot_strerror(-errno));
    if (access(config->key, R_OK)) {
        if (errno != EACCES || !certificate->loaded)
            return fail(why, BOT_ECONFIG, "read", config->key, bot_strerror(-errno));
        key = SSL_CTX_get0_privatekey(certificate->loaded);
    }
    SSL_CTX *loaded = SSL_CTX_new(TLS_server_method());
    const char *wrong = loaded ? load_into(loaded, config, key) : "out of memory";
    ERR_clear_error(); /* or the next connection would take them for its own */
    SSL_CTX_free(wrong ? loaded : certificate->loaded);
    if (wrong)
        return fail(why, BOT_ECONFIG, "use the PEM certificate and key of", config->certificate,
                    wrong);
    certificate->loaded = loaded;
    return 0;
}

static time_t
time_of(const ASN1_TIME *stamp)
{
    struct tm parts;
    return ASN1_TIME_to_tm(stamp, &parts) ? timegm(&parts) : 0;
}

static time_t
expiry_of(const struct certificate *certificate)
{
    return time_of(X509_get0_notAfter(SSL_CTX_get0_certificate(certificate->loaded)));
}

static bool
is_current(const struct certificate *certificate)
{
    const X509 *leaf = SSL_CTX_get0_certificate(certificate->loaded);
    return time_of(X509_get0_notBefore(leaf)) <= time(NULL) &&
           expiry_of(certificate) >= time(NULL) + RENEW_DAYS * DAY_S;
}

static int
load_or_renew(struct certificate *certificate, struct conf_error *why)
{
    int error = load(certificate, why);
    if (!certificate->is_self_signed || (!error && is_current(certificate)))
        return error;
    error = create(certificate->config);
    if (error)
        return fail(why, error, "create", certificate->config->certificate, bot_strerror(error));
    return load(certificate, why);
}

static void
publish(struct certificate *certificate)
{
    const X509 *leaf = SSL_CTX_get0_certificate(certificate->loaded);
    time_t expires = expiry_of(certificate), life = expires - time_of(X509_get0_notBefore(leaf));
    time_t alarm_from = expires - MIN_OF(ALARM_DAYS * DAY_S, life / 4);
    char text[WEB_STATUS_BYTES], fingerprint[sizeof certificate->fingerprint];
    unsigned char digest[32] = "";
    (void)X509_digest(leaf, EVP_sha256(), digest, NULL);
    text_hex(digest, sizeof digest, fingerprint);
    if (strcmp(fingerprint, certificate->fingerprint) != 0)
        log_note("certificate %s has the SHA-256 fingerprint %s", certificate->config->certificate,
                 fingerprint);
    text_copy(certificate->fingerprint, fingerprint);
    /* Always of the same length, as it is overwritten in place. */
    int length = snprintf(text, sizeof text,
                          "{\"expires_s\":%20lld,\"alarm_s\":%20lld,\"reload_failed\":%5s}\n",
                          (long long)expires, (long long)alarm_from,
                          certificate->failed ? "true" : "false");
    if (certificate->status_fd >= 0 && pwrite(certificate->status_fd, text, (size_t)length, 0) < 0)
        log_warn("cannot tell botellad when the certificate expires: %s", bot_strerror(-errno));
}

/* Returns -1 if there is no such file, or another botella-web has it. */
static int
open_status(const struct config *config)
{
    char folder[PATH_MAX + 8], path[PATH_MAX + 32];
    snprintf(folder, sizeof folder, "%.*s" WEB_STATUS_SUFFIX,
             (int)(strrchr(config->socket, '/') - config->socket), config->socket);
    snprintf(path, sizeof path, "%s/" WEB_STATUS_NAME, folder);
    int error = file_make_folder(folder, 0755);
    int fd = error ? -1 : open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0644);
    if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) == 0)
        return fd;
    log_warn("the certificate's expiry will raise no alarm: %s: %s", path,
             bot_strerror(error ? error : -errno));
    scope_close(&fd);
    return -1;
}

int
certificate_open(struct certificate *certificate, struct config *config, struct conf_error *why)
{
    *certificate = (struct certificate){ config, !config->certificate[0], .status_fd = -1 };
    if (certificate->is_self_signed) {
        snprintf(config->certificate, PATH_MAX, "%.3000s/web.crt", config->state_dir);
        snprintf(config->key, PATH_MAX, "%.3000s/web.key", config->state_dir);
    }
    int error = load_or_renew(certificate, why);
    if (error)
        return error;
    certificate->status_fd = open_status(config);
    publish(certificate);
    return 0;
}

void
certificate_reload(struct certificate *certificate)
{
    struct conf_error why = { "" };
    bool failed = load_or_renew(certificate, &why);
    if (failed)
        log_warn("%s; the previous certificate stays in use", why.text);
    certificate->failed = failed;
    publish(certificate);
}

/* OpenSSL keeps one certificate per type of key, so the first one is cleared, not just replaced. */
static int
on_handshake(SSL *connection, void *arg)
{
    SSL_CTX *loaded = ((const struct certificate *)arg)->loaded;
    STACK_OF(X509) *chain = NULL;
    SSL_certs_clear(connection);
    return SSL_CTX_get0_chain_certs(loaded, &chain) &&
           SSL_use_cert_and_key(connection, SSL_CTX_get0_certificate(loaded),
                                SSL_CTX_get0_privatekey(loaded), chain, 1);
}

void
certificate_attach(struct certificate *certificate, SSL_CTX *server)
{
    SSL_CTX_set_cert_cb(server, on_handshake, certificate);
}

void
certificate_close(struct certificate *certificate)
{
    if (certificate->status_fd >= 0)
        (void)!ftruncate(certificate->status_fd, 0);
    scope_close(&certificate->status_fd);
    SSL_CTX_free(certificate->loaded);
}
