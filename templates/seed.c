/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "templates/seed.h"

#include "base/encoding.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "templates/ssh_keys.h"

#include <errno.h>
#include <libxml/parser.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define USER_LENGTH_MAX 32
#define COMPUTER_NAME_MAX 15
#define NAME_SIZE 64
#define LOWER "abcdefghijklmnopqrstuvwxyz"

__attribute__((format(printf, 3, 4))) static int
refuse(char *why, size_t why_size, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(why, why_size, format, args);
    va_end(args);
    return -EINVAL;
}

/* A guest's name may have underscores; a host name may not. */
static const char *
host_name(const struct seed_guest *guest, char to[NAME_SIZE])
{
    snprintf(to, NAME_SIZE, "%s", guest->name);
    for (char *at = to; (at = strchr(at, '_'));)
        *at = '-';
    return to;
}

/* --- cloud-init ------------------------------------------------------------------------------- */

static int
add_users(json_t *config, const char *names, json_t *keys, char *why, size_t why_size)
{
    json_t *users = json_array();
    json_object_set_new(config, "users", users);
    while (names) {
        size_t length = strcspn(names, ",");
        if (!length || length > USER_LENGTH_MAX || !strchr(LOWER "_", *names) ||
            strspn(names, LOWER "0123456789_.-") != length)
            return refuse(why, why_size,
                          "--user: \"%.*s\" is not a user name: 1 to %d of a-z 0-9 _ . -, "
                          "beginning with a letter or _",
                          (int)MIN_OF(length, (size_t)80), names, USER_LENGTH_MAX);
        json_t *user = json_pack("{s:s%, s:s, s:s}", "name", names, length, "shell", "/bin/bash",
                                 "sudo", "ALL=(ALL) NOPASSWD:ALL");
        if (json_array_size(keys))
            json_object_set(user, "ssh_authorized_keys", keys);
        json_array_append_new(users, user);
        names = names[length] ? names + length + 1 : NULL;
    }
    return 0;
}

/* Takes 'document' over. */
static void
add_document(json_t *files, const char *name, const char *header, json_t *document)
{
    CLEANUP_FREE char *text = json_dumps(document, JSON_INDENT(2));
    json_object_set_new(files, name, text ? json_sprintf("%s%s\n", header, text) : NULL);
    json_decref(document);
}

/* Version 1, which every network renderer of cloud-init supports. */
static json_t *
network_config(const struct seed_guest *guest)
{
    json_t *subnets = json_deep_copy(json_object_get(guest->network, "subnets")), *subnet;
    json_t *dns = json_object_get(guest->network, "dns");
    size_t i;
    json_array_foreach(subnets, i, subnet) {
        bool v6 = strchr(rpc_args_text(subnet, "address"), ':');
        json_object_set_new(subnet, "type", json_string(v6 ? "static6" : "static"));
        if (i == 0 && json_array_size(dns))
            json_object_set(subnet, "dns_nameservers", dns);
    }
    return json_pack("{s:i, s:[{s:s, s:s, s:s, s:o}]}", "version", 1, "config", "type", "physical",
                     "name", "eth0", "mac_address", guest->mac, "subnets", subnets);
}

int
seed_cloud_init(const struct seed_options *options, const struct seed_guest *guest,
                json_t **ret_files, char *why, size_t why_size)
{
    char name[NAME_SIZE];
    bool is_static = json_array_size(json_object_get(guest->network, "subnets"));
    if (is_static && !guest->mac)
        return refuse(why, why_size, "--address needs a NIC: add nic.0.network=NETWORK");
    json_t *config = json_pack("{s:b}", "manage_etc_hosts", true), *keys = json_array();
    int error = options->ssh_keys ? ssh_keys_read(options->ssh_keys, keys, NULL, why, why_size) : 0;
    if (!error && options->users)
        error = add_users(config, options->users, keys, why, why_size);
    else if (json_array_size(keys))
        json_object_set(config, "ssh_authorized_keys", keys);
    json_decref(keys);
    if (error) {
        json_decref(config);
        return error;
    }
    json_t *files = json_object();
    add_document(files, "meta-data", "",
                 json_pack("{s:s, s:s}", "instance-id", guest->uuid, "local-hostname",
                           host_name(guest, name)));
    add_document(files, options->user_data ? "vendor-data" : "user-data", "#cloud-config\n",
                 config);
    /* cloud-init does not recognize the first line behind a byte order mark. */
    if (options->user_data)
        json_object_set_new(files, "user-data", json_string(encoding_skip_bom(options->user_data)));
    if (is_static)
        add_document(files, "network-config", "", network_config(guest));
    *ret_files = files;
    return 0;
}

/* --- the Windows answer file ------------------------------------------------------------------ */

void
seed_init(void)
{
    xmlInitParser();
}

/* Names and addresses are validated, so no value has a character that XML would need escaped. */
static json_t *
placeholders(const struct seed_guest *guest)
{
    char name[NAME_SIZE], mac[18];
    const json_t *subnet = json_array_get(json_object_get(guest->network, "subnets"), 0);
    const json_t *dns = json_object_get(guest->network, "dns");
    snprintf(mac, sizeof mac, "%s", guest->mac ? guest->mac : "");
    for (char *at = mac; (at = strchr(at, ':'));)
        *at = '-';
    return json_pack("{s:s, s:s, s:s?, s:O?, s:O?, s:O?, s:O?}", "name", host_name(guest, name),
                     "uuid", guest->uuid, "mac", guest->mac ? mac : NULL, "address",
                     json_object_get(subnet, "address"), "gateway",
                     json_object_get(subnet, "gateway"), "dns", json_array_get(dns, 0), "dns2",
                     json_array_get(dns, 1));
}

/* Braces that are no placeholder of ours stay: they may be part of a script. */
static int
fill_in(FILE *to, const char *text, const json_t *values, char *why, size_t why_size)
{
    for (const char *open; (open = strstr(text, "{{"));) {
        char key[16];
        size_t length = strspn(open + 2, LOWER "2");
        snprintf(key, sizeof key, "%.*s", (int)length, open + 2);
        const json_t *value = strncmp(open + 2 + length, "}}", 2) ? NULL
                                                                  : json_object_get(values, key);
        if (json_is_null(value))
            return refuse(why, why_size, "--unattend: the file uses {{%s}}, which has no value",
                          key);
        if (value && !strcmp(key, "name") &&
            (json_string_length(value) > COMPUTER_NAME_MAX ||
             strchr(json_string_value(value), '.')))
            return refuse(why, why_size,
                          "%s cannot be a Windows computer name: at most %d characters, no dots",
                          json_string_value(value), COMPUTER_NAME_MAX);
        fwrite(text, 1, (size_t)(open - text), to);
        fputs(value ? json_string_value(value) : "{", to);
        text = value ? open + length + 4 : open + 1;
    }
    fputs(text, to);
    return 0;
}

/* Loads nothing from outside and expands no entity. */
static int
check_answer_file(const char *text, size_t size, char *why, size_t why_size)
{
    xmlParserCtxt *parser = xmlNewParserCtxt();
    if (!parser)
        return refuse(why, why_size, "out of memory");
    xmlDoc *doc = xmlCtxtReadMemory(parser, text, (int)size, NULL, "UTF-8",
                                    XML_PARSE_NONET | XML_PARSE_NOERROR | XML_PARSE_NOWARNING);
    const xmlError *wrong = xmlCtxtGetLastError(parser);
    const xmlNode *root = doc ? xmlDocGetRootElement(doc) : NULL;
    int error = 0;
    if (!root && wrong && wrong->message)
        error = refuse(why, why_size, "--unattend: line %d is not well-formed XML: %.*s",
                       wrong->line, (int)strcspn(wrong->message, "\n"), wrong->message);
    else if (!root || !xmlStrEqual(root->name, (const xmlChar *)"unattend"))
        error = refuse(why, why_size, "--unattend: this is not an answer file: no <unattend>");
    xmlFreeDoc(doc);
    xmlFreeParserCtxt(parser);
    return error;
}

int
seed_unattend(const struct seed_options *options, const struct seed_guest *guest,
              json_t **ret_files, char *why, size_t why_size)
{
    CLEANUP_FREE char *text = NULL;
    size_t size = 0;
    FILE *to = open_memstream(&text, &size);
    if (!to)
        return refuse(why, why_size, "out of memory");
    json_t *values = placeholders(guest);
    int error = fill_in(to, options->unattend, values, why, why_size);
    json_decref(values);
    if (fclose(to))
        return refuse(why, why_size, "out of memory");
    if (!error)
        error = check_answer_file(text, size, why, why_size);
    /* Which name Windows looks for depends on the configuration pass. */
    if (!error)
        *ret_files = json_pack("{s:s, s:s}", "autounattend.xml", text, "unattend.xml", text);
    return error;
}
