/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The requests to an OpenID provider. */
#include "access/login/login.h"

#include "access/login/id_token.h"
#include "base/rpc.h"
#include "base/rpc_message.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/url_text.h"

#include <curl/curl.h>
#include <errno.h>
#include <string.h>
#include <time.h>

#define REPLY_BYTES_MAX (512 << 10)
#define REQUEST_S 10L

struct request {
    const char *url;
    const char *form, *user, *password, *bearer; /* each may be NULL */
};

static const json_t *
provider_of(const struct op *op)
{
    return json_object_get(op->args, "provider");
}

static size_t
on_data(char *data, size_t one, size_t size, void *arg)
{
    struct rpc_buffer *body = arg;
    char *room = body->end + size <= REPLY_BYTES_MAX ? rpc_buffer_room(body, size) : NULL;
    (void)one;
    if (!room)
        return 0;

    memcpy(room, data, size);
    body->end += size;
    return size;
}

static void
configure(CURL *curl, const struct request *request, const char *ca)
{
    curl_easy_setopt(curl, CURLOPT_URL, request->url);
    curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "https");
    curl_easy_setopt(curl, CURLOPT_TIMEOUT, REQUEST_S);
    curl_easy_setopt(curl, CURLOPT_USERAGENT, "botella/" PACKAGE_VERSION);
    curl_easy_setopt(curl, CURLOPT_USERNAME, request->user);
    curl_easy_setopt(curl, CURLOPT_PASSWORD, request->password);
    curl_easy_setopt(curl, CURLOPT_XOAUTH2_BEARER, request->bearer);
    curl_easy_setopt(curl, CURLOPT_HTTPAUTH, request->bearer ? CURLAUTH_BEARER : CURLAUTH_BASIC);
    if (request->form)
        curl_easy_setopt(curl, CURLOPT_POSTFIELDS, request->form);

    if (!*ca)
        return;

    struct curl_blob blob = { .data = (void *)ca, .len = strlen(ca), .flags = CURL_BLOB_COPY };
    curl_easy_setopt(curl, CURLOPT_CAINFO_BLOB, &blob);
    curl_easy_setopt(curl, CURLOPT_CAINFO, NULL);
    curl_easy_setopt(curl, CURLOPT_CAPATH, NULL);
}

/* The caller releases '*ret_reply' also after an error. */
static int
fetch(struct op *op, const struct request *request, json_t **ret_reply)
{
    struct rpc_buffer body = { 0 };
    char why[CURL_ERROR_SIZE] = "";
    long status = 0;

    CURL *curl = curl_easy_init();
    if (!curl)
        return -ENOMEM;

    configure(curl, request, json_str(provider_of(op), "ca"));
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, why);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, &body);

    CURLcode code = curl_easy_perform(curl);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_cleanup(curl);
    *ret_reply = json_loadb(body.data, body.end, 0, NULL);
    rpc_buffer_free(&body);

    if (code != CURLE_OK)
        return op_fail(op, -EHOSTUNREACH, "%s: %s", request->url,
                       *why ? why : curl_easy_strerror(code));

    /* Its description is left out, as it may repeat the request. */
    const char *refusal = json_str(*ret_reply, "error");
    if (request->form && *refusal)
        return op_fail(op, BOT_EAUTH, "the provider has refused the login: %.*s",
                       (int)strspn(refusal, "abcdefghijklmnopqrstuvwxyz_"), refusal);
    if (status != 200 || !json_is_object(*ret_reply))
        return op_fail(op, -EHOSTUNREACH,
                       "%s: expected a JSON object, but got HTTP status %ld with other content",
                       request->url, status);
    return 0;
}

/* Whether the provider takes the client's secret only in the body. */
static bool
posts_secret(const json_t *metadata)
{
    const json_t *methods = json_object_get(metadata, "token_endpoint_auth_methods_supported");
    return json_array_size(methods) && !json_array_has_text(methods, "client_secret_basic");
}

int
login_oidc_discover(struct op *op)
{
    static const char *const endpoints[] = { "authorization_endpoint", "token_endpoint",
                                             "jwks_uri" };
    const char *issuer = json_str(provider_of(op), "issuer");
    bool has_slash = *issuer && issuer[strlen(issuer) - 1] == '/';
    json_auto_t *url = json_sprintf("%s%s.well-known/openid-configuration", issuer,
                                    has_slash ? "" : "/");
    if (!url)
        return -ENOMEM;

    json_auto_t *metadata = NULL;
    int error = fetch(op, &(struct request){ .url = json_string_value(url) }, &metadata);
    if (error)
        return error;

    if (!json_says(metadata, "issuer", issuer))
        return op_fail(op, BOT_ECONFIG, "the provider calls its issuer %.300s: give exactly that",
                       json_text(metadata, "issuer"));

    for (size_t i = 0; i < ARRAY_SIZE(endpoints); i++) {
        if (strncmp(json_str(metadata, endpoints[i]), "https://", strlen("https://")) != 0)
            return op_fail(op, BOT_ECONFIG, "the provider's %s is no HTTPS URL", endpoints[i]);
        json_object_set(op->result, endpoints[i], json_object_get(metadata, endpoints[i]));
    }

    json_object_set(op->result, "userinfo_endpoint",
                    json_object_get(metadata, "userinfo_endpoint"));
    json_object_set_new(op->result, "posts_secret", json_boolean(posts_secret(metadata)));
    return 0;
}

static int
fetch_tokens(struct op *op, json_t **ret_tokens)
{
    const json_t *provider = provider_of(op);
    const char *id = json_str(provider, "client_id");
    const char *secret = json_str(provider, "secret");
    bool in_header = *secret && !json_flag(provider, "posts_secret");

    json_auto_t *fields =
        json_pack("{s:s, s:s, s:s, s:s, s:s*, s:s*}", "grant_type", "authorization_code", "code",
                  json_str(op->args, "code"), "code_verifier", json_str(op->args, "verifier"),
                  "redirect_uri", json_str(op->args, "redirect_uri"), "client_id",
                  in_header ? NULL : id, "client_secret", *secret && !in_header ? secret : NULL);

    CLEANUP_FREE char *form = url_query(fields);
    if (!form)
        return -ENOMEM;

    CLEANUP_FREE char *user = in_header ? url_escape(id) : NULL; /* RFC 6749, section 2.3.1 */
    CLEANUP_FREE char *password = in_header ? url_escape(secret) : NULL;
    const struct request request = {
        .url = json_str(provider, "token_endpoint"),
        .form = form,
        .user = user,
        .password = password,
    };
    return fetch(op, &request, ret_tokens);
}

/* 'name' may be a path, such as realm_access.roles. */
static json_t *
find_claim(const json_t *claims, const char *name)
{
    json_t *claim = json_object_get(claims, name);
    while (!claim) {
        const char *dot = strchr(name, '.');
        if (!dot)
            break;
        claims = json_object_getn(claims, name, (size_t)(dot - name));
        name = dot + 1;
        claim = json_object_get(claims, name);
    }
    return claim;
}

/* A provider may give the user's name and groups only at its UserInfo endpoint. */
static int
add_userinfo(struct op *op, const json_t *tokens, json_t *claims)
{
    const json_t *provider = provider_of(op);
    const struct request request = { .url = json_str(provider, "userinfo_endpoint"),
                                     .bearer = json_str(tokens, "access_token") };
    json_auto_t *info = NULL;

    bool has_user = find_claim(claims, json_str(provider, "user_claim"));
    bool has_groups = find_claim(claims, json_str(provider, "groups_claim"));
    if (!*request.url || (has_user && has_groups))
        return 0;

    int error = fetch(op, &request, &info);
    /* AD FS refuses its own access tokens there. */
    if (error && has_user)
        return json_object_set_new(op->result, "no_groups", rpc_json_text(op->why)) ? error : 0;
    if (error)
        return error;
    if (!json_says(info, "sub", json_str(claims, "sub")))
        return op_fail(op, BOT_EAUTH, "the provider's UserInfo is about another user");

    json_object_update_missing(claims, info);
    return 0;
}

static int
take_names(struct op *op, const json_t *claims)
{
    const char *name = json_str(provider_of(op), "user_claim");
    json_t *user = find_claim(claims, name);
    json_t *groups = find_claim(claims, json_str(provider_of(op), "groups_claim"));

    if (!json_string_length(user))
        return op_fail(
            op, BOT_EAUTH,
            "the provider sends no claim %s; see --user-claim and --scopes of botella sso set",
            name);
    if (strcmp(name, "email") == 0 && !json_flag(claims, "email_verified") &&
        !json_flag(claims, "xms_edov"))
        return op_fail(op, BOT_EAUTH,
                       "the provider has not verified the e-mail address; with Entra ID, add the "
                       "optional claim xms_edov");
    if (json_array_size(groups) > LOGIN_GROUPS_MAX)
        return op_fail(op, BOT_EAUTH, "the user is in more than %d groups", LOGIN_GROUPS_MAX);

    json_t *into = json_object_get(op->result, "groups");
    if (json_is_string(groups))
        json_array_append(into, groups);
    else
        json_array_extend(into, groups);

    /* Entra ID leaves the groups out if there are too many, and says so in one of two ways. */
    bool overage = json_object_get(json_object_get(claims, "_claim_names"), "groups") ||
                   json_flag(claims, "hasgroups");
    const char *sid = json_str(claims,
                               *json_str(claims, "onprem_sid") ? "onprem_sid" : "primarysid");

    json_object_update_new(op->result,
                           json_pack("{s:s, s:s*, s:b}", "sub", json_str(claims, "sub"), "sid",
                                     *sid ? sid : NULL, "overage", overage && !groups));
    return json_object_set(op->result, "user", user) ? -ENOMEM : 0;
}

int
login_oidc_redeem(struct op *op)
{
    const json_t *provider = provider_of(op);
    json_auto_t *tokens = NULL, *keys = NULL;
    const char *why = NULL;

    int error = fetch_tokens(op, &tokens);
    if (error)
        return error;
    error = fetch(op, &(struct request){ .url = json_str(provider, "jwks_uri") }, &keys);
    if (error)
        return error;

    const struct id_token_rules rules = {
        .keys = keys,
        .issuer = json_str(provider, "issuer"),
        .client_id = json_str(provider, "client_id"),
        .nonce = json_str(op->args, "nonce"),
        .now_s = time(NULL),
    };
    json_auto_t *claims = id_token_read(json_str(tokens, "id_token"), &rules, &why);
    if (!claims)
        return op_fail(op, BOT_EAUTH, "%s", why);

    error = add_userinfo(op, tokens, claims);
    if (error)
        return error;
    return take_names(op, claims);
}
