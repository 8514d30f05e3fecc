/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Active Directory over LDAPS.  It binds as the user, so no service account is needed.
 *
 * The attribute tokenGroups of the root DSE lists the SIDs of whoever has bound: the account and
 * all its groups, including nested and primary ones.  These are looked up by SID.  So the server
 * says who the user is, and nothing that the user has typed goes into a search filter.
 */
#include "access/login/login.h"

#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"

#include <errno.h>
#include <ldap.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

#define TIMEOUT_S 5
#define SIDS_PER_SEARCH 100
/* Values of sAMAccountType. */
#define TYPE_USER "805306368"
#define TYPE_GROUP "268435456"
#define TYPE_LOCAL_GROUP "536870912"

struct directory {
    LDAP *ldap;
    const char *server, *domain;
    json_t *result;
    unsigned users;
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

static void
add_entry(struct directory *directory, LDAPMessage *entry)
{
    CLEANUP_FREE char *name = text_of(directory, entry, "sAMAccountName");
    CLEANUP_FREE char *type = text_of(directory, entry, "sAMAccountType");
    if (!name || !type)
        return;
    if (strcmp(type, TYPE_USER) == 0) {
        directory->users++;
        json_object_set_new(directory->result, "user",
                            json_sprintf("%s@%s", name, directory->domain));
    } else if (strcmp(type, TYPE_GROUP) == 0 || strcmp(type, TYPE_LOCAL_GROUP) == 0) {
        json_array_append_new(json_object_get(directory->result, "groups"),
                              json_sprintf("%s@%s", name, directory->domain));
    }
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
look_up(struct directory *directory, const char *base, struct berval *const *sids, size_t count)
{
    char *attributes[] = { (char *)"sAMAccountName", (char *)"sAMAccountType", NULL };
    CLEANUP_FREE char *filter = filter_of(sids, count);
    LDAPMessage *found = NULL;
    int status = filter ? ldap_search_ext_s(directory->ldap, base, LDAP_SCOPE_SUBTREE, filter,
                                            attributes, 0, NULL, NULL, NULL, 0, &found)
                        : LDAP_NO_MEMORY;
    LDAPMessage *entry = status == LDAP_SUCCESS ? ldap_first_entry(directory->ldap, found) : NULL;
    for (; entry; entry = ldap_next_entry(directory->ldap, entry))
        add_entry(directory, entry);
    ldap_msgfree(found);
    return status == LDAP_SUCCESS ? 0 : unusable(directory, "reading groups", status);
}

static int
identify(struct directory *directory)
{
    char *attributes[] = { (char *)"defaultNamingContext", (char *)"tokenGroups", NULL };
    LDAPMessage *found = NULL;
    int status = ldap_search_ext_s(directory->ldap, "", LDAP_SCOPE_BASE, "(objectClass=*)",
                                   attributes, 0, NULL, NULL, NULL, 0, &found);
    LDAPMessage *root = status == LDAP_SUCCESS ? ldap_first_entry(directory->ldap, found) : NULL;
    CLEANUP_FREE char *base = root ? text_of(directory, root, attributes[0]) : NULL;
    struct berval **sids = root ? ldap_get_values_len(directory->ldap, root, attributes[1]) : NULL;
    size_t count = MIN_OF((size_t)ldap_count_values_len(sids), (size_t)LOGIN_GROUPS_MAX);
    int error = 0;
    if (!base || !sids)
        error = unusable(directory, "reading tokenGroups of the root DSE",
                         status == LDAP_SUCCESS ? LDAP_NO_SUCH_ATTRIBUTE : status);
    for (size_t at = 0; !error && at < count; at += SIDS_PER_SEARCH)
        error = look_up(directory, base, sids + at, MIN_OF(count - at, (size_t)SIDS_PER_SEARCH));
    ldap_value_free_len(sids);
    ldap_msgfree(found);
    if (error || directory->users == 1)
        return error;
    snprintf(directory->why, LOGIN_WHY_SIZE, "not a user account of %.100s", directory->domain);
    return BOT_EAUTH;
}

int
login_ldap(const json_t *args, json_t *result, char why[LOGIN_WHY_SIZE])
{
    struct directory directory = {
        .server = json_text(args, "server"),
        .domain = json_text(args, "domain"),
        .result = result,
        .why = why,
    };
    int error = prepare(&directory, rpc_args_text(args, "ca"));
    if (!error)
        error = bind_user(&directory, rpc_args_text(args, "user"), rpc_args_text(args, "password"));
    if (!error)
        error = identify(&directory);
    if (directory.ldap)
        ldap_unbind_ext_s(directory.ldap, NULL, NULL);
    return error;
}
