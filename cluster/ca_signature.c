/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/ca_signature.h"

#include "base/mirror.h"
#include "base/scope.h"
#include "base/text.h"
#include "cluster/pki.h"

#include <gnutls/abstract.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

static gnutls_datum_t
datum_of(const char *text)
{
    return (gnutls_datum_t){ (unsigned char *)text, (unsigned)strlen(text) };
}

static bool
load(const char *folder, const char *name, gnutls_datum_t *ret_pem)
{
    char path[PATH_MAX], *text;
    size_t size;
    snprintf(path, sizeof path, "%s/%s", folder, name);
    if (mirror_read(path, PKI_TEXT_MAX, &text, &size))
        return false;
    *ret_pem = (gnutls_datum_t){ (unsigned char *)text, (unsigned)size };
    return true;
}

/* Ed25519 has SHA-512 built in, and the other algorithms accept it. */
static char *
sign(const gnutls_datum_t *pem, const char *text)
{
    gnutls_datum_t data = datum_of(text), signature = { 0 };
    gnutls_privkey_t key = NULL;
    char *hex = NULL;
    if (gnutls_privkey_init(&key) >= 0 &&
        gnutls_privkey_import_x509_raw(key, pem, GNUTLS_X509_FMT_PEM, NULL, 0) >= 0 &&
        gnutls_privkey_sign_data(key, GNUTLS_DIG_SHA512, 0, &data, &signature) >= 0 &&
        (hex = malloc(2 * (size_t)signature.size + 1)))
        text_hex(signature.data, signature.size, hex);
    gnutls_free(signature.data);
    gnutls_privkey_deinit(key);
    return hex;
}

char *
ca_signature_make(const char *folder, const char *text)
{
    gnutls_datum_t pem;
    if (!load(folder, "ca.key", &pem))
        return NULL;

    char *hex = sign(&pem, text);
    gnutls_memset(pem.data, 0, pem.size);
    free(pem.data);
    return hex;
}

bool
ca_signature_key_fits(const char *folder, const char *key)
{
    static const char text[] = "not a roster";
    const gnutls_datum_t pem = datum_of(key);
    CLEANUP_FREE char *signature = sign(&pem, text);
    return ca_signature_is_good(folder, text, signature);
}

bool
ca_signature_is_good(const char *folder, const char *text, const char *signature)
{
    gnutls_datum_t pem = { 0 }, bytes = { 0 }, data = datum_of(text);
    gnutls_datum_t hex = datum_of(signature ? signature : "");
    gnutls_pubkey_t key = NULL;
    gnutls_x509_crt_t ca = NULL;
    bool good = hex.size && gnutls_hex_decode2(&hex, &bytes) >= 0 && load(folder, "ca.crt", &pem) &&
                gnutls_pubkey_init(&key) >= 0 && gnutls_x509_crt_init(&ca) >= 0 &&
                gnutls_x509_crt_import(ca, &pem, GNUTLS_X509_FMT_PEM) >= 0 &&
                gnutls_pubkey_import_x509(key, ca, 0) >= 0;
    gnutls_x509_crt_deinit(ca);
    free(pem.data);
    if (good) {
        gnutls_pk_algorithm_t algorithm = gnutls_pubkey_get_pk_algorithm(key, NULL);
        good = gnutls_pubkey_verify_data2(key, gnutls_pk_to_sign(algorithm, GNUTLS_DIG_SHA512), 0,
                                          &data, &bytes) >= 0;
    }
    gnutls_free(bytes.data);
    gnutls_pubkey_deinit(key);
    return good;
}
