/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/access/sso.h"

#include "base/log.h"
#include "base/runner.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "base/url_text.h"
#include "daemon/access/private.h"
#include "daemon/settings/holders.h"

#include <errno.h>
#include <nettle/base64.h>
#include <nettle/sha2.h>
#include <string.h>

#define SECTION "sso"
#define KEY "default"
#define TICKET_MS 600000
#define PROVIDER_MS 35000
#define REQUESTS_MAX 16
#define DIGEST_SIZE (BASE64_ENCODE_RAW_LENGTH(SHA256_DIGEST_SIZE) + 1)

struct sso {
    struct agent *agent;
    struct runner runner;
    json_t *used; /* { STATE: when its ticket expires } of the logins that have succeeded */
};

struct exchange {
    struct sso *sso;
    struct rpc_request *request;
    const json_t *args; /* of the request */
    json_t *provider;
};

json_t *
sso_provider(const struct agent *agent)
{
    return settings_get(agent->settings, SECTION, KEY);
}

/* Writes the SHA-256 of both texts in base64url, without padding.  Returns 'to'. */
static const char *
digest(const char *purpose, const char *text, char to[DIGEST_SIZE])
{
    struct base64_encode_ctx base64;
    struct sha256_ctx sha;
    uint8_t hash[SHA256_DIGEST_SIZE];

    sha256_init(&sha);
    sha256_update(&sha, strlen(purpose), (const uint8_t *)purpose);
    sha256_update(&sha, strlen(text), (const uint8_t *)text);
    sha256_digest(&sha, sizeof hash, hash);

    base64url_encode_init(&base64);
    size_t length = base64_encode_update(&base64, to, sizeof hash, hash);
    to[length + base64_encode_final(&base64, to + length) - 1] = '\0';
    return to;
}

/* A subject is unique only within its issuer. */
json_t *
sso_subject(const json_t *provider, const char *sub)
{
    char issuer[DIGEST_SIZE], subject[DIGEST_SIZE];

    digest("", json_str(provider, "issuer"), issuer);
    return json_string(digest(issuer, sub, subject));
}

/* 'input' is taken over.  'done' frees the exchange. */
static void
ask_provider(struct exchange wanted, const char *call, json_t *input, run_done *done)
{
    json_auto_t *args = input;
    struct exchange *it = malloc(sizeof *it);
    if (!it) {
        rpc_request_error(wanted.request, -ENOMEM, "out of memory");
        return;
    }

    *it = wanted;
    json_object_set(args, "provider", json_incref(it->provider));
    const struct run_config config = {
        .arg = it,
        .done = done,
        .idle_ms = PROVIDER_MS,
        .process = { HELPER_LOGIN, call, args, .quiet = true },
    };
    (void)run_start(&it->sso->runner, &config);
}

static bool
is_https(const char *url)
{
    return strncmp(url, "https://", strlen("https://")) == 0 && !strpbrk(url, "?#@ \t\r\n");
}

/* --- the provider ----------------------------------------------------------------------------- */

static const struct {
    const char *key, *otherwise;
} options[] = {
    { "issuer" },
    { "client_id" },
    { "domain", "sso" },
    { "scopes", "openid profile" },
    { "user_claim", "preferred_username" },
    { "groups_claim", "groups" },
};

static json_t *
describe(const struct agent *agent)
{
    const json_t *stored = sso_provider(agent);
    json_t *shown = json_pack("{s:b, s:b, s:b, s:s*}", "configured", stored != NULL, "has_secret",
                              *json_str(stored, "secret"), "has_ca", *json_str(stored, "ca"),
                              "zone", holders_shown(stored));
    for (size_t i = 0; i < ARRAY_SIZE(options); i++)
        json_object_set(shown, options[i].key, json_object_get(stored, options[i].key));
    return shown;
}

static void
on_discovered(void *arg, const struct rpc_answer *answer)
{
    CLEANUP_FREE struct exchange *it = arg;
    json_auto_t *provider = it->provider;
    struct agent *agent = it->sso->agent;
    if (answer->error) {
        rpc_request_error(it->request, BOT_ECONFIG, "nothing was changed: %s", answer->message);
        return;
    }

    json_object_update(provider, answer->result);
    int error = settings_set(agent->settings, SECTION, KEY, json_incref(provider));
    access_answer(it->request, error, describe(agent));
}

static void
on_set(struct rpc_request *request, json_t *args, void *sso)
{
    const json_t *pieces = json_object_get(args, "ca_pem");
    json_auto_t *provider = json_pack("{s:s, s:o*}", "secret", json_str(args, "secret"), "ca",
                                      directory_read_ca(pieces));
    for (size_t i = 0; i < ARRAY_SIZE(options); i++) {
        const char *given = json_str(args, options[i].key);
        json_object_set_new(provider, options[i].key,
                            json_string(*given ? given : options[i].otherwise));
    }

    const struct agent *agent = ((struct sso *)sso)->agent;
    const json_t *old = sso_provider(agent);
    if (json_flag(old, "strict") || !json_says(old, "issuer", json_str(provider, "issuer")))
        json_object_set_new(provider, "strict", json_true());

    char why[HOLDERS_WHY_SIZE];
    int error = holders_choose(agent, SECTION, provider, old, args, why);
    if (error)
        rpc_request_error(request, error, "%s", why);
    else if (!is_https(json_str(provider, "issuer")) || !*json_str(provider, "client_id"))
        rpc_request_error(request, -EINVAL,
                          "give the issuer as an https:// URL, and the client's ID");
    else if (text_check_name(json_str(provider, "domain")))
        rpc_request_error(request, -EINVAL, "the domain must be a name such as example.org");
    else if (!strstr(json_str(provider, "scopes"), "openid") ||
             strchr(json_str(provider, "scopes"), ','))
        rpc_request_error(request, -EINVAL,
                          "the scopes are separated by blanks, and must include openid");
    else if (json_is_array(pieces) && !json_object_get(provider, "ca"))
        rpc_request_error(request, -EINVAL, DIRECTORY_CA_RULE);
    else
        ask_provider(
            (struct exchange){ .sso = sso, .request = request, .args = args, .provider = provider },
            "oidc.discover", json_object(), on_discovered);
}

static void
on_show(struct rpc_request *request, json_t *args, void *sso)
{
    (void)args;
    rpc_request_result(request, describe(((struct sso *)sso)->agent));
}

static void
on_remove(struct rpc_request *request, json_t *args, void *sso)
{
    struct agent *agent = ((struct sso *)sso)->agent;
    int error = settings_set(agent->settings, SECTION, KEY, NULL);
    (void)args;
    access_answer(request, error, describe(agent));
}

/* The names of another provider's users must not keep their meaning. */
static void
on_change(void *sso, const char *section, const char *key, json_t *value)
{
    (void)section, (void)key, (void)value;
    (void)sessions_end(calls_sessions(((struct sso *)sso)->agent->calls), "kind", "sso");
}

/* --- logins ----------------------------------------------------------------------------------- */

static void
on_methods(struct rpc_request *request, json_t *args, void *sso)
{
    (void)args;
    rpc_request_result(request,
                       json_pack("{s:b}", "sso", sso_provider(((struct sso *)sso)->agent) != NULL));
}

/* Returns the provider, or answers the request. */
static json_t *
admit(const struct sso *sso, struct rpc_request *request, const json_t *args)
{
    json_t *provider = sso_provider(sso->agent);

    if (!provider) {
        rpc_request_error(request, BOT_ECONFIG,
                          "single sign-on is not configured for this host; see botella sso set");
        return NULL;
    }
    if (!is_https(json_str(args, "redirect_uri"))) {
        rpc_request_error(request, -EINVAL, "the redirect URI must be an https:// URL");
        return NULL;
    }
    return provider;
}

/* The ticket is EXPIRY.RANDOM, with the expiry in milliseconds of the wall clock. */
static void
on_begin(struct rpc_request *request, json_t *args, void *sso)
{
    char random[SECRET_SIZE], ticket[SECRET_SIZE + 24];
    char state[DIGEST_SIZE], nonce[DIGEST_SIZE], verifier[DIGEST_SIZE], challenge[DIGEST_SIZE];
    const json_t *provider = admit(sso, request, args);
    if (!provider)
        return;

    if (secret_new(NULL, random)) {
        rpc_request_error(request, -EIO, "no random numbers are available");
        return;
    }

    snprintf(ticket, sizeof ticket, "%lld.%s", identity_now_ms() + TICKET_MS, random);
    digest("state", ticket, state);
    digest("nonce", ticket, nonce);
    digest("verifier", ticket, verifier);
    digest("", verifier, challenge);

    json_auto_t *fields = json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s}", "response_type",
                                    "code", "client_id", json_str(provider, "client_id"),
                                    "redirect_uri", json_str(args, "redirect_uri"), "scope",
                                    json_str(provider, "scopes"), "state", state, "nonce", nonce,
                                    "code_challenge", challenge, "code_challenge_method", "S256");

    CLEANUP_FREE char *query = url_query(fields);
    const char *endpoint = json_str(provider, "authorization_endpoint");
    rpc_request_result(request,
                       json_pack("{s:s++, s:s}", "url", endpoint, strchr(endpoint, '?') ? "&" : "?",
                                 query, "ticket", ticket));
}

static json_int_t
expiry_ms(const json_t *args)
{
    return strtoll(json_str(args, "ticket"), NULL, 10);
}

/* Returns why the login cannot be completed, or NULL. */
static const char *
check_ticket(struct sso *sso, const json_t *args)
{
    json_int_t now_ms = identity_now_ms();
    char state[DIGEST_SIZE];
    const char *key;
    json_t *expires;
    void *next;

    json_object_foreach_safe(sso->used, next, key, expires)
        if (json_integer_value(expires) < now_ms)
            json_object_del(sso->used, key);

    if (!json_says(args, "state", digest("state", json_str(args, "ticket"), state)))
        return "this login was not begun in this browser tab; log in again";
    if (expiry_ms(args) < now_ms || expiry_ms(args) > now_ms + TICKET_MS)
        return "the login has taken more than 10 minutes; log in again";
    return json_object_get(sso->used, state) ? "this code has been used; log in again" : NULL;
}

/* The domain keeps the provider's names apart from Unix accounts and groups.  Characters that no
 * group can have are replaced.  Returns NULL if it is no name even then. */
static json_t *
qualify(const char *given, const char *domain)
{
    char text[ACCESS_GROUP_SIZE + 4] = "", name[ACCESS_GROUP_SIZE];
    const char *at = given ? strrchr(given, '@') : NULL;
    size_t used = 0;

    for (const char *c = given; c && *c && used < ACCESS_GROUP_SIZE; c++) {
        if (*c == ',' || *c == ':')
            used += (size_t)snprintf(text + used, 4, "%%%02x", *c);
        else
            text[used++] = *c == '\\' ? '/' : *c;
    }

    if (!at || strcasecmp(at + 1, domain) != 0)
        snprintf(text + used, sizeof text - used, "@%s", domain);
    return access_group_normalize(text, name) ? json_string(name) : NULL;
}

/* Release 0.4.0 appended the domain to every name, and grants may be written that way. */
static void
add_doubled_names(struct agent *agent, json_t *groups, const char *domain)
{
    json_auto_t *in_use = sids_names_in_use(agent);
    char name[2 * ACCESS_GROUP_SIZE];

    for (size_t i = json_array_size(groups); i-- > 0;) {
        snprintf(name, sizeof name, "%s@%s", json_string_value(json_array_get(groups, i)), domain);
        text_lower(name);
        if (json_object_get(in_use, name))
            json_array_append_new(groups, json_string(name));
    }
}

static json_t *
unproven_names(const struct agent *agent, const json_t *groups)
{
    json_t *names = json_array();
    json_t *group;
    size_t i;

    json_array_foreach(groups, i, group)
        if (sids_claim_of(agent, json_string_value(group)) == SIDS_BY_SUBJECT)
            json_array_append(names, group);
    return names;
}

static json_t *
identity_of(const struct exchange *it, const json_t *result)
{
    const char *domain = json_str(it->provider, "domain");
    json_auto_t *user = qualify(json_str(result, "user"), domain);
    json_auto_t *groups = json_array();
    const json_t *group;
    size_t i;

    json_array_foreach(json_object_get(result, "groups"), i, group)
        if (json_array_append_new(groups, qualify(json_string_value(group), domain)))
            log_note("single sign-on: a group is ignored, as its name is empty or too long");

    json_t *identity = session_identity(json_string_value(user), "sso", groups, it->args);
    add_doubled_names(it->sso->agent, json_object_get(identity, "groups"), domain);

    json_t *unproven = unproven_names(it->sso->agent, json_object_get(identity, "groups"));
    json_t *subject = sso_subject(it->provider, json_str(result, "sub"));
    json_t *proof = json_pack("{s:{s:s}, s:o, s:O*, s:o, s:s}", "account", "user",
                              json_str(identity, "user"), "subject", subject, "sid",
                              json_object_get(result, "sid"), "unproven", unproven, "sub",
                              json_str(result, "sub"));
    if (json_object_update_new(identity, proof))
        json_decrefp(&identity);
    return identity;
}

/* Returns the user's own name if it has roles that wait for a subject, or NULL. */
static const char *
find_unbound(struct agent *agent, const json_t *identity)
{
    const char *name = json_string_value(json_array_get(json_object_get(identity, "unproven"), 0));
    json_auto_t *in_use = sids_names_in_use(agent);

    return json_object_get(in_use, name) && !sids_has_subject(agent, name) ? name : NULL;
}

/* The key "owner" gives a role without a grant. */
static bool
has_name_in_use(struct agent *agent, const struct viewer *viewer)
{
    json_auto_t *in_use = sids_names_in_use(agent);
    const char *name;
    json_t *unused;

    json_object_foreach(in_use, name, unused)
        if (json_object_get(viewer->rights.groups, name))
            return true;
    return false;
}

static void
start_session(const struct exchange *it, const json_t *result)
{
    static const char overage[] =
        "the provider has sent no groups, as the user is in too many (group overage): have it "
        "send only the groups that are assigned to this application";
    struct agent *agent = it->sso->agent;
    json_auto_t *identity = identity_of(it, result);
    const char *why = json_flag(result, "overage") ? overage : rpc_args_text(result, "no_groups");
    struct viewer viewer;
    if (why)
        log_warn("single sign-on: %s has no groups: %s", json_text(identity, "user"), why);

    viewer_init(&viewer, agent, identity_with_groups(agent, identity), false);
    bool has_roles = json_array_size(viewer.rights.grants) || has_name_in_use(agent, &viewer);
    const char *unbound = find_unbound(agent, identity);
    if (why == overage && !has_roles)
        rpc_request_error(it->request, BOT_EAUTH, "%s", overage);
    else if (unbound && !has_roles)
        rpc_request_error(it->request, BOT_EAUTH,
                          "the roles of %s are not bound to an account yet: give an administrator "
                          "your subject, %.255s, for botella directory rebind --subject",
                          unbound, json_str(result, "sub"));
    else
        session_start(agent, it->request, identity, NULL);
    viewer_clear(&viewer);
}

static void
on_redeemed(void *arg, const struct rpc_answer *answer)
{
    CLEANUP_FREE struct exchange *it = arg;
    json_auto_t *provider = it->provider;
    struct sso *sso = it->sso;

    const char *why = answer->error ? answer->message : check_ticket(sso, it->args);
    if (!why && !json_equal(provider, sso_provider(sso->agent)))
        why = "the provider was changed meanwhile; log in again";
    if (why)
        log_note("single sign-on has failed: %s", why);

    if (answer->error && answer->error != BOT_EAUTH) {
        rpc_request_error(
            it->request, -EHOSTUNREACH,
            "the identity provider cannot be used; the log of botellad has the reason");
    } else if (why) {
        rpc_request_error(it->request, BOT_EAUTH, "%s", why);
    } else {
        json_object_set_new(sso->used, json_str(it->args, "state"),
                            json_integer(expiry_ms(it->args)));
        start_session(it, answer->result);
    }
}

static void
on_login(struct rpc_request *request, json_t *args, void *sso)
{
    const char *why = check_ticket(sso, args);
    json_t *provider = admit(sso, request, args);
    if (!provider)
        return;
    if (why) {
        rpc_request_error(request, BOT_EAUTH, "%s", why);
        return;
    }

    const char *ticket = json_str(args, "ticket");
    char nonce[DIGEST_SIZE], verifier[DIGEST_SIZE];
    digest("nonce", ticket, nonce);
    digest("verifier", ticket, verifier);

    const struct exchange exchange = {
        .sso = sso,
        .request = request,
        .args = args,
        .provider = provider,
    };
    json_t *input = json_pack("{s:s, s:s, s:s, s:s}", "code", json_str(args, "code"),
                              "redirect_uri", json_str(args, "redirect_uri"), "nonce", nonce,
                              "verifier", verifier);
    ask_provider(exchange, "oidc.redeem", input, on_redeemed);
}

int
sso_open(struct agent *agent, struct sso **ret_sso)
{
    static const struct {
        const char *call;
        rpc_handler *handler;
    } calls[] = {
        { "sso.set", on_set },
        { "sso.show", on_show },
        { "sso.remove", on_remove },
        { "session.methods", on_methods },
        { "session.sso_begin", on_begin },
        { "session.sso", on_login },
    };

    struct sso *sso = malloc(sizeof *sso);
    *ret_sso = sso;
    if (!sso)
        return -ENOMEM;
    *sso = (struct sso){
        .agent = agent,
        .runner = { agent->loop, REQUESTS_MAX, "logins" },
        .used = json_object(),
    };
    if (!sso->used)
        return -ENOMEM;

    int error = settings_watch(agent->settings, SECTION, on_change, sso);
    for (size_t i = 0; !error && i < ARRAY_SIZE(calls); i++)
        error = rpc_verbs_add(agent->verbs, calls[i].call, calls[i].handler, sso);
    return error;
}

void
sso_close(struct sso *sso)
{
    if (!sso)
        return;

    runner_stop(&sso->runner);
    settings_unwatch(sso->agent->settings, sso);
    json_decref(sso->used);
    free(sso);
}
