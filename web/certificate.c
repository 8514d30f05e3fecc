/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "web/certificate.h"

#include "base/file.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <gnutls/crypto.h>
#include <gnutls/x509.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define DAY_S ((time_t)86400)
#define VALID_DAYS 825 /* the most that Apple's systems accept */
#define RENEW_DAYS 30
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

struct facts {
    time_t expires;
    char fingerprint[65];
};

/* Returns 0 or an error of GnuTLS. */
static int
inspect(const struct config *config, struct facts *facts)
{
    gnutls_certificate_credentials_t pair = NULL;
    gnutls_x509_crt_t certificate = NULL;
    gnutls_datum_t der;
    unsigned char digest[32];
    int error = gnutls_certificate_allocate_credentials(&pair);
    if (error)
        return error;
    error = gnutls_certificate_set_x509_key_file(pair, config->certificate, config->key,
                                                 GNUTLS_X509_FMT_PEM);
    if (!error)
        error = gnutls_certificate_get_crt_raw(pair, 0, 0, &der);
    if (!error)
        error = gnutls_hash_fast(GNUTLS_DIG_SHA256, der.data, der.size, digest);
    if (!error)
        error = gnutls_x509_crt_init(&certificate);
    if (!error)
        error = gnutls_x509_crt_import(certificate, &der, GNUTLS_X509_FMT_DER);
    if (!error) {
        facts->expires = gnutls_x509_crt_get_expiration_time(certificate);
        text_hex(digest, sizeof digest, facts->fingerprint);
    }
    gnutls_x509_crt_deinit(certificate);
    gnutls_certificate_free_credentials(pair);
    return error;
}

static int
fail(struct conf_error *why, int error, const char *doing, const char *path, const char *reason)
{
    snprintf(why->text, sizeof why->text, "cannot %s %.400s: %s", doing, path, reason);
    return error;
}

int
certificate_prepare(struct config *config, struct conf_error *why)
{
    struct facts facts = { 0 };
    time_t soon = time(NULL) + RENEW_DAYS * DAY_S;
    if (!config->certificate[0]) {
        snprintf(config->certificate, PATH_MAX, "%.3000s/web.crt", config->state_dir);
        snprintf(config->key, PATH_MAX, "%.3000s/web.key", config->state_dir);
        int error = inspect(config, &facts) || facts.expires < soon ? create(config) : 0;
        if (error)
            return fail(why, error, "create", config->certificate, bot_strerror(error));
    }
    const char *const paths[] = { config->certificate, config->key };
    for (size_t i = 0; i < ARRAY_SIZE(paths); i++)
        if (access(paths[i], R_OK))
            return fail(why, BOT_ECONFIG, "read", paths[i], bot_strerror(-errno));
    int error = inspect(config, &facts);
    if (error)
        return fail(why, BOT_ECONFIG, "use the PEM certificate and key of", config->certificate,
                    gnutls_strerror(error));
    log_note("certificate %s has the SHA-256 fingerprint %s", config->certificate,
             facts.fingerprint);
    if (facts.expires < soon)
        log_warn("certificate %s has expired or expires within %d days", config->certificate,
                 RENEW_DAYS);
    return 0;
}
