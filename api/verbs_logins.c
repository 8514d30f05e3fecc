/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs for single sign-on and the second factor. */
#include "api/verbs.h"

/* clang-format off */
#define SECRET(key, text) { key, API_TEXT, API_REQUIRED | API_PRIVATE, .help = (text) }

static const struct api_shape shape_sso = TYPE("Sso", "the OpenID Connect provider",
    KEY("configured", "there is one", BOOLEAN),
    OPT("issuer", "its URL", STRING),
    OPT("client_id", "the cluster's ID there", STRING),
    OPT("domain", "the suffix of its users and groups", STRING),
    OPT("scopes", "what is requested", STRING),
    OPT("user_claim", "the claim with a user's name", STRING),
    OPT("groups_claim", "the claim with a user's groups", STRING),
    OPT("zone", "only this zone's hosts and the managers have it; or @managers", STRING),
    KEY("has_secret", "a client secret is stored", BOOLEAN),
    KEY("has_ca", "only a stored CA is trusted", BOOLEAN));

static const struct api_shape shape_factors = TYPE("Factors", "the use of one-time codes",
    KEY("required", "every login with a password needs one", BOOLEAN),
    OPT("by_invitation", "setting up a factor needs an invitation", BOOLEAN),
    KEY("users", "those who have a second factor", ARRAY(OBJECT(
        KEY("user", "the name at the last login", STRING),
        KEY("since_ms", "when that was", INTEGER),
        OPT("recovery_codes", "on a manager: how many are left", INTEGER)))));

const struct api_verb api_logins_verbs[] = {
    {
        .noun = "sso",
        .name = "set",
        .call = "sso.set",
        .summary = "let users log in to the console through an OpenID Connect provider",
        .help = "At the provider, register the console's URL, such as "
                "https://h1.example.org:8443/,\n"
                "as the redirect URI.  A change ends the sessions that it has opened.",
        .right = API_RIGHT_ADMIN,
        .flags = API_MUTATES,
        .params = {
            ARG("issuer", "URL", "the provider's issuer"),
            ARG("client_id", "CLIENT", "the cluster's client ID there"),
            CLIENT_OPTION("secret_file", "FILE", "the client secret (default: a public client)"),
            CLIENT_OPTION("ca", "FILE", "trust only this CA (default: the system's CAs)"),
            OPTION("domain", "DOMAIN", "its users and groups are NAME@DOMAIN (default: sso)"),
            OPTION("scopes", "TEXT", "the scopes to request (default: \"openid profile\")"),
            OPTION("user_claim", "CLAIM", "has the user's name (default: preferred_username)"),
            OPTION("groups_claim", "CLAIM", "has the user's groups (default: groups)"),
            HOLDERS,
            { "secret", API_TEXT, API_PRIVATE, .help = "the client secret" },
            { "ca_pem", API_LIST, API_PRIVATE, .help = "certificates in PEM format, in pieces" },
        },
        .result = &shape_sso,
    },
    {
        .noun = "sso",
        .name = "show",
        .call = "sso.show",
        .summary = "show the OpenID Connect provider",
        .right = API_RIGHT_ADMIN,
        .result = &shape_sso,
    },
    {
        .noun = "sso",
        .name = "rm",
        .call = "sso.remove",
        .summary = "turn single sign-on off, and end its sessions",
        .right = API_RIGHT_ADMIN,
        .flags = API_MUTATES,
        .result = &shape_sso,
    },
    {
        .call = "session.methods",
        .summary = "tell which kinds of login the cluster offers",
        .right = API_RIGHT_VIEW,
        .flags = API_NO_LOGIN,
        .result = OBJECT(KEY("sso", "single sign-on is configured", BOOLEAN)),
    },
    {
        .call = "session.sso_begin",
        .summary = "begin a single sign-on",
        .right = API_RIGHT_VIEW,
        .flags = API_NO_LOGIN,
        .params = {
            { "redirect_uri", API_TEXT, API_REQUIRED, .help = "the URL of the console" },
        },
        .result = OBJECT(
            KEY("url", "where the browser goes next", STRING),
            KEY("ticket", "a secret for session.sso, valid for 10 minutes", STRING)),
    },
    {
        .call = "session.sso",
        .summary = "complete a single sign-on",
        .right = API_RIGHT_VIEW,
        .flags = API_NO_LOGIN | API_AUDITED | API_SETS_COOKIE,
        .params = {
            SECRET("ticket", "from session.sso_begin"),
            SECRET("state", "from the provider's redirect"),
            SECRET("code", "from the provider's redirect"),
            { "redirect_uri", API_TEXT, API_REQUIRED, .help = "the URL of the console" },
            SOURCE_PARAM,
        },
        .result = &shape_session,
    },
    {
        .call = "session.enroll",
        .summary = "get the secret of a second factor; a login with its code activates it",
        .right = API_RIGHT_VIEW,
        .flags = API_NO_LOGIN | API_AUDITED,
        .params = {
            ARG("user", "USER", "as for a login"),
            SECRET("password", "the password"),
            OPTION("realm", "REALM", "as for a login"),
            { "invitation", API_TEXT, API_PRIVATE, .help = "from otp.invite" },
            SOURCE_PARAM,
        },
        .result = OBJECT(
            KEY("secret", "in Base32", STRING),
            KEY("uri", "the same as an otpauth URI", STRING),
            KEY("qr", "the rows of its QR code, with 1 for black", ARRAY(STRING))),
    },
    {
        .noun = "otp",
        .name = "require",
        .call = "otp.require",
        .summary = "require a one-time code at every login with a password",
        .help = "Users without an authenticator app then need botella otp invite.  Root on a\n"
                "host, Unix users with a shell, API tokens and single sign-on need no code.",
        .right = API_RIGHT_ADMIN,
        .flags = API_MUTATES,
        .params = {
            ARG("state", "on|off", "on also ends the sessions that were opened without a code"),
        },
        .result = &shape_factors,
    },
    {
        .noun = "otp",
        .name = "invite",
        .call = "otp.invite",
        .summary = "let a user set up a second factor",
        .help = "The invitation is shown once, is valid for 7 days, and replaces an earlier one.",
        .right = API_RIGHT_ADMIN,
        .flags = API_MUTATES,
        .params = {
            ARG("user", "USER", "NAME, or NAME@DOMAIN for an account of the directory"),
        },
        .result = OBJECT(
            KEY("user", "name of the user", STRING),
            KEY("invitation", "the secret for session.enroll", STRING),
            KEY("expires_ms", "when it expires", INTEGER)),
    },
    {
        .noun = "otp",
        .name = "show",
        .call = "otp.show",
        .summary = "show who has a second factor, and whether one is required",
        .right = API_RIGHT_ADMIN,
        .result = &shape_factors,
    },
    {
        .noun = "otp",
        .name = "reset",
        .call = "otp.reset",
        .summary = "remove a user's second factor, such as after a lost phone",
        .right = API_RIGHT_ADMIN,
        .flags = API_MUTATES,
        .params = {
            ARG("user", "USER", "as botella otp show lists it"),
        },
        .result = &shape_factors,
    },
    { 0 },
};
/* clang-format on */
