/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "templates/series.h"

#include "base/text.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define IP_TEXT_SIZE (INET6_ADDRSTRLEN + 4)

struct ip {
    int family;
    unsigned size, prefix;
    uint8_t bytes[16];
};

struct ips {
    struct ip at[SERIES_ADDRESSES_MAX];
    unsigned count;
};

int
series_name(const char *pattern, bool numbered, unsigned number, char ret_name[SERIES_NAME_SIZE],
            char *why, size_t why_size)
{
    char name[2 * SERIES_NAME_SIZE];
    size_t before = strcspn(pattern, "#"), width = strspn(pattern + before, "#");
    if (width)
        snprintf(name, sizeof name, "%.*s%0*u%s", (int)before, pattern, (int)width, number,
                 pattern + before + width);
    else if (numbered)
        snprintf(name, sizeof name, "%s-%u", pattern, number);
    else
        snprintf(name, sizeof name, "%s", pattern);
    if (text_check_name(name)) {
        snprintf(why, why_size, "\"%.80s\" cannot be a guest's name: 1 to 63 of A-Z a-z 0-9 . _ -",
                 name);
        return -EINVAL;
    }
    text_copy_into(ret_name, SERIES_NAME_SIZE, name);
    return 0;
}

/* --- addresses -------------------------------------------------------------------------------- */

static bool
parse_ip(const char *from, size_t length, bool with_prefix, struct ip *ip)
{
    char text[IP_TEXT_SIZE];
    uint64_t prefix = 0;
    if (length >= sizeof text)
        return false;
    snprintf(text, sizeof text, "%.*s", (int)length, from);
    text_tidy(text);
    char *slash = strchr(text, '/');
    if (with_prefix != (slash != NULL) || (slash && text_u64(slash + 1, &prefix)))
        return false;
    if (slash)
        *slash = '\0';
    bool v6 = strchr(text, ':');
    *ip = (struct ip){ v6 ? AF_INET6 : AF_INET, v6 ? 16 : 4, (unsigned)prefix, { 0 } };
    return inet_pton(ip->family, text, ip->bytes) == 1 && prefix <= 8 * ip->size &&
           (prefix || !slash);
}

static int
parse_list(const char *option, const char *list, bool with_prefix, struct ips *ips, char *why,
           size_t why_size)
{
    ips->count = 0;
    while (list) {
        size_t length = strcspn(list, ",");
        if (ips->count == SERIES_ADDRESSES_MAX) {
            snprintf(why, why_size, "%s takes at most %d addresses", option, SERIES_ADDRESSES_MAX);
            return -EINVAL;
        }
        if (!parse_ip(list, length, with_prefix, &ips->at[ips->count++])) {
            snprintf(why, why_size, "%s: \"%.*s\" is not an IP address %s", option,
                     (int)(length < 80 ? length : 80), list,
                     with_prefix ? "with a prefix length, such as 192.0.2.10/24"
                                 : "such as 192.0.2.1");
            return -EINVAL;
        }
        list = list[length] ? list + length + 1 : NULL;
    }
    return 0;
}

static const char *
format_ip(const struct ip *ip, char to[IP_TEXT_SIZE])
{
    size_t length = inet_ntop(ip->family, ip->bytes, to, IP_TEXT_SIZE) ? strlen(to) : 0;
    if (ip->prefix)
        snprintf(to + length, IP_TEXT_SIZE - length, "/%u", ip->prefix);
    return to;
}

static bool
bit(const struct ip *ip, unsigned n)
{
    return ip->bytes[n / 8] >> (7 - n % 8) & 1;
}

/* Returns whether the sum is still in the subnet. */
static bool
advance(struct ip *ip, unsigned by)
{
    const struct ip first = *ip;
    uint64_t carry = by;
    for (unsigned i = ip->size; i--; carry >>= 8) {
        carry += ip->bytes[i];
        ip->bytes[i] = (uint8_t)carry;
    }
    for (unsigned n = 0; n < ip->prefix; n++)
        if (bit(ip, n) != bit(&first, n))
            return false;
    return !carry;
}

static bool
is_network_or_broadcast(const struct ip *ip)
{
    unsigned ones = 0;
    if (ip->family != AF_INET || ip->prefix > 30)
        return false;
    for (unsigned n = ip->prefix; n < 32; n++)
        ones += bit(ip, n);
    return ones == 0 || ones == 32 - ip->prefix;
}

/* Returns the first address of 'family', or NULL. */
static const struct ip *
first_of(const struct ips *ips, int family)
{
    for (unsigned i = 0; i < ips->count; i++)
        if (ips->at[i].family == family)
            return &ips->at[i];
    return NULL;
}

static int
advance_all(struct ips *own, const struct ips *gateways, unsigned index, char *why, size_t why_size)
{
    char first[IP_TEXT_SIZE];
    for (unsigned i = 0; i < own->count; i++) {
        struct ip *ip = &own->at[i];
        const struct ip *gateway = first_of(gateways, ip->family);
        const char *wrong = NULL;
        format_ip(ip, first);
        if (!advance(ip, index))
            wrong = "an address outside the subnet";
        else if (is_network_or_broadcast(ip))
            wrong = "the network or broadcast address";
        else if (gateway && !memcmp(gateway->bytes, ip->bytes, ip->size))
            wrong = "the gateway's address";
        if (wrong) {
            snprintf(why, why_size, "--address %s: guest %u would get %s", first, index + 1, wrong);
            return -EINVAL;
        }
    }
    return 0;
}

static json_t *
describe(const struct ips *own, const struct ips *gateways, const struct ips *dns)
{
    char address[IP_TEXT_SIZE], via[IP_TEXT_SIZE];
    json_t *subnets = json_array(), *servers = json_array();
    for (unsigned i = 0; i < own->count; i++) {
        const struct ip *ip = &own->at[i];
        const struct ip *gateway = ip == first_of(own, ip->family) ? first_of(gateways, ip->family)
                                                                   : NULL;
        json_array_append_new(subnets,
                              json_pack("{s:s, s:s*}", "address", format_ip(ip, address), "gateway",
                                        gateway ? format_ip(gateway, via) : NULL));
    }
    for (unsigned i = 0; i < dns->count; i++)
        json_array_append_new(servers, json_string(format_ip(&dns->at[i], address)));
    return json_pack("{s:o, s:o}", "subnets", subnets, "dns", servers);
}

int
series_network(const char *addresses, const char *gateways, const char *dns, unsigned index,
               json_t **ret_network, char *why, size_t why_size)
{
    struct ips own, routers, servers;
    if (parse_list("--address", addresses, true, &own, why, why_size) ||
        parse_list("--gateway", gateways, false, &routers, why, why_size) ||
        parse_list("--dns", dns, false, &servers, why, why_size))
        return -EINVAL;
    if (!own.count && (routers.count || servers.count)) {
        snprintf(why, why_size, "--gateway and --dns need --address");
        return -EINVAL;
    }
    for (unsigned i = 0; i < routers.count; i++) {
        int family = routers.at[i].family;
        if (first_of(&own, family) && first_of(&routers, family) == &routers.at[i])
            continue;
        snprintf(why, why_size, "--gateway takes one address for each IP version in --address");
        return -EINVAL;
    }
    if (advance_all(&own, &routers, index, why, why_size))
        return -EINVAL;
    *ret_network = describe(&own, &routers, &servers);
    return 0;
}
