/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "access/login/id_token.h"

#include "base/json_member.h"
#include "base/scope.h"

#include <jose/jose.h>
#include <string.h>

/* From the compact form to the flattened one, which libjose reads. */
static json_t *
split(const char *token)
{
    const char *first = strchr(token, '.');
    const char *second = first ? strchr(first + 1, '.') : NULL;
    if (!second || strchr(second + 1, '.'))
        return NULL;

    return json_pack("{s:s%, s:s%, s:s}", "protected", token, (size_t)(first - token), "payload",
                     first + 1, (size_t)(second - first - 1), "signature", second + 1);
}

/* With "none" or an HMAC, whoever knows the published keys could sign. */
static bool
is_signed(const json_t *jws, const json_t *keys)
{
    static const char *const algorithms[] = { "RS256", "RS384", "RS512", "PS256", "PS384",
                                              "PS512", "ES256", "ES384", "ES512" };
    json_auto_t *header = jose_b64_dec_load(json_object_get(jws, "protected"));
    const json_t *key;
    bool allowed = false;
    size_t i;

    for (i = 0; i < ARRAY_SIZE(algorithms); i++)
        allowed |= json_says(header, "alg", algorithms[i]);
    if (!allowed || json_object_get(header, "crit"))
        return false;

    const char *type = *json_str(header, "alg") == 'E' ? "EC" : "RSA";
    json_array_foreach(json_object_get(keys, "keys"), i, key)
        if (json_says(key, "kty", type) && jose_jws_ver(NULL, jws, NULL, key, true))
            return true;
    return false;
}

static bool
is_for(const json_t *claims, const char *client_id)
{
    const json_t *audiences = json_object_get(claims, "aud");
    bool named = json_says(claims, "aud", client_id) || json_array_has_text(audiences, client_id);
    bool needs_party = json_array_size(audiences) > 1 || json_object_get(claims, "azp");
    return named && (!needs_party || json_says(claims, "azp", client_id));
}

/* Returns what is wrong, or NULL. */
static const char *
check_claims(const json_t *claims, const struct id_token_rules *rules)
{
    double now_s = (double)rules->now_s;
    double issued_s = json_number_value(json_object_get(claims, "iat"));

    if (!json_says(claims, "iss", rules->issuer))
        return "the ID token is from another issuer";
    if (!is_for(claims, rules->client_id))
        return "the ID token is for another audience";
    if (!json_says(claims, "nonce", rules->nonce))
        return "the ID token has the nonce of another login";

    double expires_s = json_number_value(json_object_get(claims, "exp"));
    double not_before_s = json_number_value(json_object_get(claims, "nbf"));
    if (expires_s < now_s - ID_TOKEN_SKEW_S || issued_s < now_s - ID_TOKEN_AGE_S)
        return "the ID token has expired; check the clocks of this host and of the provider";
    if (MAX_OF(issued_s, not_before_s) > now_s + ID_TOKEN_SKEW_S)
        return "the ID token is not valid yet; check the clocks of this host and of the provider";

    return *json_str(claims, "sub") ? NULL : "the ID token has no subject";
}

json_t *
id_token_read(const char *token, const struct id_token_rules *rules, const char **ret_why)
{
    json_auto_t *jws = split(token);

    *ret_why = "the ID token has no valid RSA or ECDSA signature of the provider";
    if (!jws || !is_signed(jws, rules->keys))
        return NULL;

    json_auto_t *claims = jose_b64_dec_load(json_object_get(jws, "payload"));
    *ret_why = check_claims(claims, rules);
    return *ret_why ? NULL : json_incref(claims);
}
