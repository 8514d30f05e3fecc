/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Active Directory over LDAPS.  A login binds as the user, and a lookup as a service account.
 *
 * The attribute tokenGroups of the root DSE lists the SIDs of whoever has bound: the account and
 * all its groups, including nested and primary ones.  These are looked up by SID.  So the server
 * says who the user is, and nothing that the user has typed goes into a search filter.
 */
#include "access/login/login.h"

#include "base/clock.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"

#include <errno.h>
#include <ldap.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>

#define TIMEOUT_S 5
#define SIDS_PER_SEARCH 100
#define SID_SIZE 200
#define LOOKUP_MS 15000
#define LOOKUP_BYTES (256u << 10)
#define ACCOUNT_DISABLED 0x2 /* in userAccountControl */
/* accountExpires counts 100 ns since 1601. */
#define FILETIME_PER_S 10000000LL
#define FILETIME_EPOCH_S 11644473600LL
/* Values of sAMAccountType. */
#define TYPE_USER "805306368"
#define TYPE_GROUP "268435456"
#define TYPE_LOCAL_GROUP "536870912"

struct directory {
    LDAP *ldap;
    const char *server, *domain;
    char *base;
    char *why;
};

static int
unusable(struct directory *directory, const char *step, int status)
{
    char *detail = NULL;
    if (directory->ldap)
        ldap_get_option(directory->ldap, LDAP_OPT_DIAGNOSTIC_MESSAGE, (void *)&detail);
    snprintf(directory->why, LOGIN_WHY_SIZE, "%.100s: %s: %s%s%.150s", directory->server, step,
             status == LDAP_SERVER_DOWN ? "no connection, or its certificate is not trusted"
                                        : ldap_err2string(status),
             detail && detail[0] ? ": " : "", detail ? detail : "");
    ldap_memfree(detail);
    return -EHOSTUNREACH;
}

/* libldap takes certificates from files only.  The descriptor stays open until the exit. */
static bool
trust_only(const char *ca)
{
    char path[32];
    int fd = memfd_create("ca", MFD_CLOEXEC);
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    return fd >= 0 && dprintf(fd, "%s", ca) >= 0 &&
           ldap_set_option(NULL, LDAP_OPT_X_TLS_CACERTFILE, path) == LDAP_OPT_SUCCESS &&
           ldap_set_option(NULL, LDAP_OPT_X_TLS_CACERTDIR, NULL) == LDAP_OPT_SUCCESS;
}

static int
prepare(struct directory *directory, const char *ca)
{
    const int version = LDAP_VERSION3, require = LDAP_OPT_X_TLS_HARD;
    const struct timeval timeout = { .tv_sec = TIMEOUT_S };
    if (!ldap_is_ldaps_url(directory->server) || strpbrk(directory->server, ", ") ||
        ldap_set_option(NULL, LDAP_OPT_PROTOCOL_VERSION, &version) ||
        ldap_set_option(NULL, LDAP_OPT_REFERRALS, LDAP_OPT_OFF) ||
        ldap_set_option(NULL, LDAP_OPT_NETWORK_TIMEOUT, &timeout) ||
        ldap_set_option(NULL, LDAP_OPT_TIMEOUT, &timeout) ||
        ldap_set_option(NULL, LDAP_OPT_X_TLS_REQUIRE_CERT, &require) || (ca && !trust_only(ca)))
        return unusable(directory, "setting up LDAPS", LDAP_PARAM_ERROR);
    int status = ldap_initialize(&directory->ldap, directory->server);
    return status == LDAP_SUCCESS ? 0 : unusable(directory, "setting up LDAPS", status);
}

static int
bind_user(struct directory *directory, const char *user, const char *password)
{
    struct berval secret = { strlen(password), (char *)password };
    int status = ldap_sasl_bind_s(directory->ldap, user, LDAP_SASL_SIMPLE, &secret, NULL, NULL,
                                  NULL);
    if (status == LDAP_SUCCESS)
        return 0;
    int error = unusable(directory, "bind", status);
    return status == LDAP_INVALID_CREDENTIALS ? BOT_EAUTH : error;
}

/* Returns the first value of 'attribute', to be freed, or NULL. */
static char *
text_of(struct directory *directory, LDAPMessage *entry, const char *attribute)
{
    struct berval **values = ldap_get_values_len(directory->ldap, entry, attribute);
    bool is_text = values && values[0] && !memchr(values[0]->bv_val, 0, values[0]->bv_len);
    char *text = is_text ? strndup(values[0]->bv_val, values[0]->bv_len) : NULL;
    ldap_value_free_len(values);
    return text;
}

/* Writes objectSid as "S-1-5-...".  It consists of a revision, a count, a big-endian authority of
 * 48 bits, and that many little-endian numbers of 32 bits. */
static bool
sid_of(struct directory *directory, LDAPMessage *entry, char to[SID_SIZE])
{
    struct berval **values = ldap_get_values_len(directory->ldap, entry, "objectSid");
    size_t size = values && values[0] ? values[0]->bv_len : 0;
    const unsigned char *bytes = size ? (const unsigned char *)values[0]->bv_val : NULL;
    bool valid = size >= 8 && bytes[1] <= 15 && size == 8 + 4 * (size_t)bytes[1];
    unsigned long long authority = 0;
    for (size_t i = 2; valid && i < 8; i++)
        authority = authority << 8 | bytes[i];
    int used = valid ? snprintf(to, SID_SIZE, "S-%u-%llu", bytes[0], authority) : 0;
    for (size_t at = 8; valid && at < size; at += 4) {
        uint32_t number;
        memcpy(&number, bytes + at, sizeof number);
        used += snprintf(to + used, SID_SIZE - (size_t)used, "-%u", le32toh(number));
    }
    ldap_value_free_len(values);
    return valid;
}

/* Returns "user:NAME@DOMAIN", "NAME@DOMAIN" for a security group, or NULL. */
static json_t *
name_of(struct directory *directory, LDAPMessage *entry)
{
    CLEANUP_FREE char *name = text_of(directory, entry, "sAMAccountName");
    CLEANUP_FREE char *type = text_of(directory, entry, "sAMAccountType");
    if (!name || !type || strchr(name, ':'))
        return NULL;
    if (strcmp(type, TYPE_USER) == 0)
        return json_sprintf("user:%s@%s", name, directory->domain);
    if (strcmp(type, TYPE_GROUP) == 0 || strcmp(type, TYPE_LOCAL_GROUP) == 0)
        return json_sprintf("%s@%s", name, directory->domain);
    return NULL;
}

static bool
is_user(const char *name)
{
    return name && strncmp(name, "user:", 5) == 0;
}

/* '*found' is to be freed, also after an error. */
static int
search(struct directory *directory, const char *filter, LDAPMessage **found)
{
    char *attributes[] = {
        (char *)"objectSid",          (char *)"sAMAccountName", (char *)"sAMAccountType",
        (char *)"userAccountControl", (char *)"accountExpires", NULL,
    };
    int status = filter ? ldap_search_ext_s(directory->ldap, directory->base, LDAP_SCOPE_SUBTREE,
                                            filter, attributes, 0, NULL, NULL, NULL, 0, found)
                        : LDAP_NO_MEMORY;
    return status == LDAP_SUCCESS ? 0 : unusable(directory, "reading users and groups", status);
}

/* Returns the filter for any of 'count' SIDs, to be freed, or NULL. */
static char *
filter_of(struct berval *const *sids, size_t count)
{
    char *filter = NULL;
    size_t size;
    FILE *to = open_memstream(&filter, &size);
    if (!to)
        return NULL;
    fputs("(|", to);
    for (size_t i = 0; i < count; i++) {
        fputs("(objectSid=", to);
        for (size_t at = 0; at < sids[i]->bv_len; at++)
            fprintf(to, "\\%02x", (unsigned char)sids[i]->bv_val[at]);
        fputs(")", to);
    }
    fputs(")", to);
    if (fclose(to) == 0)
        return filter;
    free(filter);
    return NULL;
}

static int
add_names(struct directory *directory, struct berval *const *sids, size_t count, json_t *names)
{
    CLEANUP_FREE char *filter = filter_of(sids, count);
    LDAPMessage *found = NULL;
    char sid[SID_SIZE];
    int error = search(directory, filter, &found);
    LDAPMessage *entry = error ? NULL : ldap_first_entry(directory->ldap, found);
    for (; entry; entry = ldap_next_entry(directory->ldap, entry))
        if (sid_of(directory, entry, sid))
            json_object_set_new(names, sid, name_of(directory, entry));
    ldap_msgfree(found);
    return error;
}

/* Adds { SID: name } for the tokenGroups of 'dn', if they can be read.  "" is the root DSE. */
static int
read_groups(struct directory *directory, const char *dn, json_t *names)
{
    char *attributes[] = { (char *)"tokenGroups", *dn ? NULL : (char *)"defaultNamingContext",
                           NULL };
    LDAPMessage *found = NULL;
    int status = ldap_search_ext_s(directory->ldap, dn, LDAP_SCOPE_BASE, "(objectClass=*)",
                                   attributes, 0, NULL, NULL, NULL, 0, &found);
    LDAPMessage *entry = status == LDAP_SUCCESS ? ldap_first_entry(directory->ldap, found) : NULL;
    struct berval **sids = entry ? ldap_get_values_len(directory->ldap, entry, attributes[0])
                                 : NULL;
    size_t count = MIN_OF((size_t)ldap_count_values_len(sids), (size_t)LOGIN_GROUPS_MAX);
    int error = 0;
    if (entry && !*dn)
        directory->base = text_of(directory, entry, attributes[1]);
    if (!*dn && (!directory->base || !sids))
        error = unusable(directory, "reading tokenGroups of the root DSE",
                         status == LDAP_SUCCESS ? LDAP_NO_SUCH_ATTRIBUTE : status);
    for (size_t at = 0; !error && at < count; at += SIDS_PER_SEARCH)
        error = add_names(directory, sids + at, MIN_OF(count - at, (size_t)SIDS_PER_SEARCH), names);
    ldap_value_free_len(sids);
    ldap_msgfree(found);
    return error;
}

static int
identify(struct directory *directory, json_t *result)
{
    json_auto_t *names = json_object();
    int error = read_groups(directory, "", names);
    unsigned users = 0;
    const char *sid;
    json_t *name;
    json_object_set(result, "sids", names);
    json_object_foreach(names, sid, name) {
        if (!is_user(json_string_value(name))) {
            json_array_append(json_object_get(result, "groups"), name);
            continue;
        }
        users++;
        json_object_set_new(result, "user", json_string(json_string_value(name) + 5));
        json_object_set_new(result, "sid", json_string(sid));
    }
    if (error || users == 1)
        return error;
    snprintf(directory->why, LOGIN_WHY_SIZE, "not a user account of %.100s", directory->domain);
    return BOT_EAUTH;
}

/* --- lookups ---------------------------------------------------------------------------------- */

/* Returns the filter for a SID or a name, to be freed, or NULL. */
static char *
filter_of_key(const char *key)
{
    const char *name = is_user(key) ? key + 5 : key, *end = strrchr(name, '@');
    struct berval plain = { end ? (size_t)(end - name) : strlen(name), (char *)name }, escaped;
    char *filter;
    if (!plain.bv_len)
        return strdup("(!(objectClass=*))");
    if (ldap_bv2escaped_filter_value(&plain, &escaped))
        return NULL;
    int length = end ? asprintf(&filter, "(&(objectClass=%s)(sAMAccountName=%.*s))",
                                is_user(key) ? "user" : "group", (int)escaped.bv_len,
                                escaped.bv_val)
                     : asprintf(&filter, "(objectSid=%.*s)", (int)escaped.bv_len, escaped.bv_val);
    ldap_memfree(escaped.bv_val);
    return length < 0 ? NULL : filter;
}

/* A lockout after wrong passwords does not count: anybody can cause one. */
static void
add_state(struct directory *directory, LDAPMessage *entry, json_t *answer)
{
    CLEANUP_FREE char *control = text_of(directory, entry, "userAccountControl");
    CLEANUP_FREE char *expires = text_of(directory, entry, "accountExpires");
    long long until = expires ? strtoll(expires, NULL, 10) : 0;
    if (!control)
        json_object_set_new(answer, "problem",
                            json_sprintf("the service account cannot read userAccountControl of %s",
                                         json_text(answer, "name")));
    else if (strtoll(control, NULL, 10) & ACCOUNT_DISABLED)
        json_object_set_new(answer, "closed", json_string("disabled"));
    else if (until > 0 && until / FILETIME_PER_S - FILETIME_EPOCH_S <= time(NULL))
        json_object_set_new(answer, "closed", json_string("expired"));
}

static int
describe(struct directory *directory, LDAPMessage *entry, bool with_groups, json_t *answer)
{
    json_auto_t *name = name_of(directory, entry), *names = json_object();
    char sid[SID_SIZE];
    if (!sid_of(directory, entry, sid))
        return unusable(directory, "reading objectSid", LDAP_NO_SUCH_ATTRIBUTE);
    json_object_set_new(answer, "sid", json_string(sid));
    json_object_set(answer, "name", name);
    if (with_groups || is_user(json_string_value(name)))
        add_state(directory, entry, answer);
    if (!with_groups || json_object_get(answer, "closed"))
        return 0;
    char *dn = ldap_get_dn(directory->ldap, entry);
    int error = dn && *dn ? read_groups(directory, dn, names) : 0;
    ldap_memfree(dn);
    /* Every user has a primary group. */
    if (json_object_size(names) && !json_object_set(names, sid, name))
        json_object_set(answer, "sids", names);
    else
        json_object_set_new(answer, "problem",
                            json_sprintf("the service account cannot read tokenGroups of %s",
                                         json_text(answer, "name")));
    return error;
}

/* Whether the server's domain, of which 'own' is a SID, is the one that would have 'key'. */
static bool
is_of_domain(const char *key, const char *own)
{
    return strchr(key, '@') || strncmp(key, own, (size_t)(strrchr(own, '-') - own) + 1) == 0;
}

static int
look_up(struct directory *directory, const char *own, const char *key, bool with_groups,
        json_t *answer)
{
    CLEANUP_FREE char *filter = filter_of_key(key);
    LDAPMessage *found = NULL;
    int error = search(directory, filter, &found);
    LDAPMessage *entry = error ? NULL : ldap_first_entry(directory->ldap, found);
    if (entry)
        error = describe(directory, entry, with_groups, answer);
    else if (is_of_domain(key, own))
        json_object_set_new(answer, "closed", json_string("removed"));
    else
        json_object_set_new(answer, "problem",
                            json_sprintf("%s is not of the domain of %s", key, directory->server));
    ldap_msgfree(found);
    return error;
}

static int
answer_queries(struct directory *directory, json_t *queries, json_t *result)
{
    uint64_t until_ms = clock_now_ms() + LOOKUP_MS;
    json_auto_t *answers = json_object();
    json_t *with_groups;
    const char *key;
    size_t bytes = 0;
    json_object_set(result, "answers", answers);
    json_object_foreach(queries, key, with_groups) {
        json_auto_t *answer = json_object();
        int error = look_up(directory, json_str(result, "sid"), key, json_is_true(with_groups),
                            answer);
        json_object_set(answers, key, answer);
        bytes += strlen(key) + json_dumpb(answer, NULL, 0, JSON_COMPACT);
        if (error || bytes > LOOKUP_BYTES || clock_now_ms() > until_ms)
            return error;
    }
    return 0;
}

int
login_ldap(const json_t *args, json_t *result, char why[LOGIN_WHY_SIZE])
{
    struct directory directory = {
        .server = json_str(args, "server"),
        .domain = json_str(args, "domain"),
        .why = why,
    };
    int error = prepare(&directory, rpc_args_text(args, "ca"));
    if (!error)
        error = bind_user(&directory, rpc_args_text(args, "user"), rpc_args_text(args, "password"));
    if (!error)
        error = identify(&directory, result);
    if (!error)
        error = answer_queries(&directory, json_object_get(args, "queries"), result);
    if (directory.ldap)
        ldap_unbind_ext_s(directory.ldap, NULL, NULL);
    free(directory.base);
    return error;
}
