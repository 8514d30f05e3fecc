/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/agent/qga_reply.h"

#include <arpa/inet.h>
#include <netinet/ether.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DELIMITER 0xff
#define MAC_LENGTH 17

static enum qga_step
end_line(struct qga_stream *stream, json_t **ret_reply)
{
    json_t *message = json_loadb(stream->line, stream->used, 0, NULL);
    const json_t *result = json_object_get(message, "return");
    stream->used = 0;

    if (stream->synced && (result || json_object_get(message, "error"))) {
        *ret_reply = message;
        return QGA_REPLY;
    }

    /* Before the token, any other line is the reply to an earlier command. */
    bool is_token = json_is_integer(result) && json_integer_value(result) == stream->token;
    json_decref(message);
    if (stream->synced)
        return QGA_INVALID;
    stream->synced = is_token;
    stream->delimited = is_token;
    return is_token ? QGA_SYNCED : QGA_MORE;
}

enum qga_step
qga_stream_feed(struct qga_stream *stream, const uint8_t *bytes, size_t size, json_t **ret_reply)
{
    if (size > QGA_BYTES_MAX - stream->total)
        return QGA_INVALID;

    char *line = realloc(stream->line, stream->used + size + 1);
    if (!line)
        return QGA_INVALID;
    stream->line = line;
    stream->total += size;

    enum qga_step step = QGA_MORE;
    for (size_t i = 0; i < size && step == QGA_MORE; i++) {
        if (bytes[i] == DELIMITER && !stream->synced) {
            stream->delimited = true;
            stream->used = 0;
        } else if (stream->delimited && bytes[i] != '\n') {
            line[stream->used++] = (char)bytes[i];
        } else if (stream->used) {
            step = end_line(stream, ret_reply);
        }
    }
    return step;
}

void
qga_stream_clear(struct qga_stream *stream)
{
    free(stream->line);
    *stream = (struct qga_stream){ 0 };
}

const char *
qga_text(const json_t *text, char *to, size_t size)
{
    snprintf(to, size, "%s", json_is_string(text) ? json_string_value(text) : "");
    for (char *at = to; *at; at++)
        if (*at < ' ' || *at > '~')
            *at = '?';
    return to;
}

/* Returns "ADDRESS/PREFIX", or NULL.  Windows appends "%ZONE", and may report no prefix. */
static json_t *
address_of(const json_t *entry)
{
    char text[INET6_ADDRSTRLEN + 16];
    struct in6_addr address;
    qga_text(json_object_get(entry, "ip-address"), text, sizeof text);
    text[strcspn(text, "%")] = '\0';

    bool v6 = strchr(text, ':') != NULL;
    int family = v6 ? AF_INET6 : AF_INET;
    if (inet_pton(family, text, &address) != 1 || !inet_ntop(family, &address, text, sizeof text))
        return NULL;

    if (v6 ? IN6_IS_ADDR_LOOPBACK(&address) : address.s6_addr[0] == IN_LOOPBACKNET)
        return NULL;

    json_int_t prefix = json_integer_value(json_object_get(entry, "prefix"));
    if (prefix < 1 || prefix > (v6 ? 128 : 32))
        return json_string(text);
    return json_sprintf("%s/%d", text, (int)prefix);
}

static json_t *
mac_of(const json_t *entry)
{
    const char *text = json_string_value(json_object_get(entry, "hardware-address"));
    struct ether_addr mac;
    if (!text || strlen(text) != MAC_LENGTH || !ether_aton_r(text, &mac))
        return NULL;

    const uint8_t *b = mac.ether_addr_octet;
    if (!(b[0] | b[1] | b[2] | b[3] | b[4] | b[5]))
        return NULL;
    return json_sprintf("%02x:%02x:%02x:%02x:%02x:%02x", b[0], b[1], b[2], b[3], b[4], b[5]);
}

/* Returns NULL for an interface that has neither a MAC nor an address. */
static json_t *
interface_of(const json_t *entry)
{
    json_auto_t *addresses = json_array();
    const json_t *address;
    size_t i;
    json_array_foreach(json_object_get(entry, "ip-addresses"), i, address)
        if (json_array_size(addresses) < QGA_ADDRESSES_MAX)
            json_array_append_new(addresses, address_of(address)); /* It ignores NULL. */

    json_t *mac = mac_of(entry);
    if (!mac && !json_array_size(addresses))
        return NULL;

    char name[64];
    qga_text(json_object_get(entry, "name"), name, sizeof name);
    return json_pack("{s:s, s:o*, s:O}", "name", name, "mac", mac, "addresses", addresses);
}

json_t *
qga_interfaces(const json_t *result)
{
    json_t *list = json_array();
    const json_t *entry;
    size_t i;
    json_array_foreach(result, i, entry) {
        if (json_array_size(list) == QGA_INTERFACES_MAX)
            break;
        json_t *interface = interface_of(entry);
        if (interface)
            json_array_append_new(list, interface);
    }
    return list;
}

json_t *
qga_addresses(const json_t *interfaces)
{
    json_t *list = json_array();
    const json_t *interface, *address;
    size_t i, n;

    json_array_foreach(interfaces, i, interface)
        json_array_foreach(json_object_get(interface, "addresses"), n, address) {
            const char *text = json_string_value(address);
            bool is_link_local = strncmp(text, "fe80:", 5) == 0 ||
                                 strncmp(text, "169.254.", 8) == 0;
            if (!is_link_local)
                json_array_append_new(list, json_stringn(text, strcspn(text, "/")));
        }
    return list;
}
