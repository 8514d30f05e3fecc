/* SPDX-License-Identifier: GPL-2.0-or-later */
/* ID tokens that libjose has signed, each with one thing wrong. */
#include "access/login/id_token.h"

#include "base/json_member.h"

#include <jose/jose.h>
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static json_t *
new_key(const char *algorithm)
{
    json_t *key = json_pack("{s:s}", "alg", algorithm);
    assert_true(jose_jwk_gen(NULL, key));
    return key;
}

/* 'changes' is a JSON object, in which null stands for a missing claim. */
static json_t *
sign(const json_t *key, const char *changes)
{
    json_auto_t *claims = json_pack("{s:s, s:s, s:s, s:s, s:i, s:i}", "iss", "https://idp", "aud",
                                    "us", "nonce", "n", "sub", "1", "iat", 10000, "exp", 10300);
    assert_int_equal(json_object_update_new(claims, json_loads(changes, 0, NULL)), 0);
    json_auto_t *jws = json_pack("{s:o}", "payload", jose_b64_enc_dump(claims));
    assert_true(jose_jws_sig(NULL, jws, NULL, key));
    return json_sprintf("%s.%s.%s", json_str(jws, "protected"), json_str(jws, "payload"),
                        json_str(jws, "signature"));
}

/* 'token' is taken over.  'refusal' NULL: it is valid. */
static void
check(json_t *token, json_t *published, const char *refusal)
{
    json_auto_t *keys = json_pack("{s:[o, O]}", "keys", new_key("ES384"), published);
    const struct id_token_rules rules = { keys, "https://idp", "us", "n", 10000 };
    const char *why = NULL;
    json_auto_t *claims = id_token_read(json_string_value(token), &rules, &why);
    json_decref(token);
    assert_int_equal(claims == NULL, refusal != NULL);
    assert_true(!refusal || strstr(why, refusal));
}

static void
each_claim_is_checked(void **state)
{
    static const char *const cases[][2] = {
        { "{}", NULL },
        { "{\"aud\":[\"us\"]}", NULL },
        { "{\"aud\":[\"x\",\"us\"],\"azp\":\"us\"}", NULL },
        { "{\"exp\":9950.5}", NULL },
        { "{\"iss\":\"https://idp/\"}", "issuer" },
        { "{\"iss\":null}", "issuer" },
        { "{\"aud\":\"them\"}", "audience" },
        { "{\"aud\":[\"x\",\"us\"]}", "audience" },
        { "{\"azp\":\"x\"}", "audience" },
        { "{\"nonce\":\"m\"}", "nonce" },
        { "{\"nonce\":null}", "nonce" },
        { "{\"exp\":9939}", "expired" },
        { "{\"exp\":null}", "expired" },
        { "{\"iat\":9399}", "expired" },
        { "{\"iat\":10061}", "not valid yet" },
        { "{\"nbf\":10061}", "not valid yet" },
        { "{\"sub\":\"\"}", "subject" },
    };
    json_auto_t *key = new_key("ES256");
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        check(sign(key, cases[i][0]), key, cases[i][1]);
}

static void
only_the_provider_can_sign(void **state)
{
    json_auto_t *key = new_key("RS256"), *other = new_key("RS256"), *shared = new_key("HS256");
    json_auto_t *good = sign(key, "{}"), *forged = sign(key, "{\"sub\":\"2\"}");
    const char *text = json_string_value(good), *payload = strchr(text, '.');
    int signed_length = (int)(strrchr(text, '.') - text);
    (void)state;
    check(json_incref(good), key, NULL);
    check(sign(other, "{}"), key, "signature");
    check(sign(shared, "{}"), shared, "signature");
    check(json_sprintf("eyJhbGciOiJub25lIn0%s", payload), key, "signature"); /* "alg": "none" */
    check(json_sprintf("%.*s%s", signed_length, json_string_value(forged), text + signed_length),
          key, "signature");
    for (size_t length = 0; length < strlen(text); length += 5)
        check(json_stringn(text, length), key, "signature");
    check(json_stringn(text, (size_t)signed_length + 1), key, "signature");
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_claim_is_checked),
        cmocka_unit_test(only_the_provider_can_sign),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
