/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "access/otp.h"

#include "access/secret.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "base/url_text.h"

#include <liboath/oath.h>
#include <qrencode.h>
#include <string.h>
#include <sys/random.h>

#define SECRET_BYTES 20
#define RECOVERY_BYTES 10 /* 16 characters */
#define DIGITS 6
#define STEP_S 30

/* Returns 'size' random bytes in Base32, to be freed; or NULL. */
static char *
random_text(size_t size)
{
    char bytes[SECRET_BYTES];
    char *text = NULL;
    if (getrandom(bytes, size, 0) != (ssize_t)size)
        return NULL;
    return oath_base32_encode(bytes, size, &text, NULL) == OATH_OK ? text : NULL;
}

json_t *
otp_new(void)
{
    CLEANUP_FREE char *secret = random_text(SECRET_BYTES);
    return json_pack("{s:s}", "secret", secret);
}

/* Returns the QR code of 'text' as rows of '0' and '1'; none if 'text' is NULL or too long. */
static json_t *
qr_rows(const char *text)
{
    QRcode *code = text ? QRcode_encodeString8bit(text, 0, QR_ECLEVEL_L) : NULL;
    size_t width = code ? (size_t)code->width : 0;
    json_t *rows = json_array();

    for (size_t i = 0; i < width * width; i++)
        code->data[i] = code->data[i] & 1 ? '1' : '0';
    for (size_t y = 0; y < width; y++)
        json_array_append_new(rows, json_stringn((char *)code->data + y * width, width));
    QRcode_free(code);
    return rows;
}

json_t *
otp_describe(const json_t *record, const char *issuer, const char *user)
{
    json_auto_t *fields = json_pack("{s:s, s:s}", "secret", json_str(record, "secret"), "issuer",
                                    issuer);
    CLEANUP_FREE char *query = url_query(fields), *label = url_escape(user);
    json_auto_t *uri = query && label ? json_sprintf("otpauth://totp/%s?%s", label, query) : NULL;
    return json_pack("{s:s, s:O, s:o}", "secret", json_str(record, "secret"), "uri", uri, "qr",
                     qr_rows(json_string_value(uri)));
}

json_t *
otp_add_recovery(json_t *record)
{
    json_auto_t *codes = json_array(), *digests = json_array();
    for (unsigned i = 0; i < OTP_RECOVERY_CODES; i++) {
        CLEANUP_FREE char *code = random_text(RECOVERY_BYTES);
        char digest[SECRET_DIGEST_SIZE];
        if (!code)
            return NULL;

        text_lower(code);
        if (secret_digest(code, digest))
            return NULL;
        if (json_array_append_new(digests, json_string(digest)))
            return NULL;
        json_array_append_new(codes, json_sprintf("%.4s-%.4s-%.4s-%.4s", code, code + 4, code + 8,
                                                  code + 12));
    }

    return json_object_set(record, "recovery", digests) ? NULL : json_incref(codes);
}

static bool
use_recovery(json_t *record, const char *code)
{
    json_t *digests = json_object_get(record, "recovery");
    json_t *stored;
    char digest[SECRET_DIGEST_SIZE];
    size_t i;

    if (secret_digest(code, digest))
        return false;
    json_array_foreach(digests, i, stored)
        if (json_is_string(stored) && strcmp(json_string_value(stored), digest) == 0)
            return json_array_remove(digests, i) == 0;
    return false;
}

static bool
use_code(json_t *record, const char *code, int64_t now_s)
{
    const char *text = json_str(record, "secret");
    CLEANUP_FREE char *secret = NULL;
    size_t size = 0;
    uint64_t step = 0;

    if (oath_base32_decode(text, strlen(text), &secret, &size) != OATH_OK || size != SECRET_BYTES)
        return false;
    if (oath_init() != OATH_OK)
        return false;

    int position = oath_totp_validate3(secret, size, now_s, STEP_S, 0, 1, NULL, &step, code);
    oath_done();
    if (position < 0)
        return false;

    /* The last step that was used is recorded, so that no code works twice. */
    if ((json_int_t)step <= json_number(record, "step"))
        return false;
    return json_object_set_new(record, "step", json_integer((json_int_t)step)) == 0;
}

bool
otp_use(json_t *record, const char *typed, int64_t now_s)
{
    char code[40] = "";
    size_t length = 0;

    for (; *typed && length < sizeof code - 1; typed++)
        if (!strchr(" \t-", *typed))
            code[length++] = *typed;

    text_lower(code);
    return length == DIGITS ? use_code(record, code, now_s) : use_recovery(record, code);
}
