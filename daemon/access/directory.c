/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The Active Directory domain for logins, stored as {domain, servers: [URL], ca}. */
#include "daemon/access/private.h"

#include "access/account.h"
#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <gnutls/x509.h>
#include <stdio.h>
#include <string.h>

#define CA_BYTES_MAX 24576
#define HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:[]"

static json_t *
describe(const struct agent *agent)
{
    const json_t *stored = settings_get(agent->settings, SETTINGS_DIRECTORY, DIRECTORY_KEY);
    return json_pack("{s:b, s:O*, s:O*, s:b}", "configured", stored != NULL, "domain",
                     json_object_get(stored, "domain"), "servers",
                     json_object_get(stored, "servers"), "has_ca",
                     json_object_get(stored, "ca") != NULL);
}

/* Returns the URLs of the servers in 'list', or NULL.  A bare host name stands for LDAPS. */
static json_t *
split_servers(const char *list)
{
    json_auto_t *names = access_split_tags(list);
    if (!json_object_size(names) || json_object_size(names) > DIRECTORY_SERVERS_MAX)
        return NULL;

    json_t *servers = json_array();
    const char *name;
    json_t *value;
    json_object_foreach(names, name, value) {
        const char *host = strncasecmp(name, "ldaps://", 8) == 0 ? name + 8 : name;
        size_t length = strspn(host, HOST_CHARACTERS);
        bool ends_there = !host[length] || strcmp(host + length, "/") == 0;
        if (!length || length >= 256 || !ends_there) {
            json_decref(servers);
            return NULL;
        }
        json_array_append_new(servers, json_sprintf("ldaps://%.*s", (int)length, host));
    }
    return servers;
}

json_t *
directory_read_ca(const json_t *pieces)
{
    char text[CA_BYTES_MAX + 1], pem[CA_BYTES_MAX + 1];
    size_t length = 0, used = 0, i;
    const json_t *piece;
    gnutls_x509_crt_t *certificates;
    unsigned count;

    json_array_foreach(pieces, i, piece) {
        if (!json_is_string(piece) || json_string_length(piece) > CA_BYTES_MAX - length)
            return NULL;
        memcpy(text + length, json_string_value(piece), json_string_length(piece));
        length += json_string_length(piece);
    }

    const gnutls_datum_t data = { (unsigned char *)text, (unsigned)length };
    if (!length ||
        gnutls_x509_crt_list_import2(&certificates, &count, &data, GNUTLS_X509_FMT_PEM, 0) < 0)
        return NULL;

    bool valid = count > 0;
    for (i = 0; i < count; i++) {
        size_t size = sizeof pem - used;
        if (valid)
            valid = !gnutls_x509_crt_export(certificates[i], GNUTLS_X509_FMT_PEM, pem + used,
                                            &size);
        if (valid)
            used += size;
        gnutls_x509_crt_deinit(certificates[i]);
    }
    gnutls_free(certificates);
    return valid ? json_stringn(pem, used) : NULL;
}

static void
on_set(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    const json_t *pieces = json_object_get(args, "ca_pem");
    json_t *servers = split_servers(rpc_args_text(args, "servers"));
    json_t *ca = json_is_array(pieces) ? directory_read_ca(pieces) : NULL;
    char domain[ACCOUNT_DOMAIN_SIZE];

    if (text_check_name(rpc_args_text(args, "domain"))) {
        rpc_request_error(request, -EINVAL, "the domain must be a DNS name such as example.org");
    } else if (!servers) {
        rpc_request_error(request, -EINVAL,
                          "give 1 to %d servers as ldaps://HOST[:PORT], separated by commas; "
                          "unencrypted ldap:// is not supported",
                          DIRECTORY_SERVERS_MAX);
    } else if (json_is_array(pieces) && !ca) {
        rpc_request_error(request, -EINVAL, DIRECTORY_CA_RULE);
    } else {
        text_copy(domain, rpc_args_text(args, "domain"));
        text_lower(domain);
        json_t *value = json_pack("{s:s, s:O, s:O*}", "domain", domain, "servers", servers, "ca",
                                  ca);
        int error = value ? settings_set(agent->settings, SETTINGS_DIRECTORY, DIRECTORY_KEY, value)
                          : -ENOMEM;
        access_answer(request, error, describe(agent));
    }

    json_decref(servers);
    json_decref(ca);
}

static void
on_show(struct rpc_request *request, json_t *args, void *agent)
{
    (void)args;
    rpc_request_result(request, describe(agent));
}

static void
on_remove(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    int error = settings_set(agent->settings, SETTINGS_DIRECTORY, DIRECTORY_KEY, NULL);
    (void)args;
    access_answer(request, error, describe(agent));
}

int
directory_add_verbs(struct agent *agent)
{
    int error = rpc_verbs_add(agent->verbs, "directory.set", on_set, agent);
    if (error)
        return error;
    error = rpc_verbs_add(agent->verbs, "directory.show", on_show, agent);
    if (error)
        return error;
    return rpc_verbs_add(agent->verbs, "directory.remove", on_remove, agent);
}
