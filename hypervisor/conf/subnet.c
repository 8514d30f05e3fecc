/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/conf/subnet.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TEXT_SIZE (INET6_ADDRSTRLEN + 4)

int
subnet_parse(const char *text, struct subnet *ret_subnet)
{
    char address[INET6_ADDRSTRLEN];
    size_t length = strcspn(text, "/");
    if (length >= sizeof address)
        return -EINVAL;
    snprintf(address, sizeof address, "%.*s", (int)length, text);

    struct subnet subnet = { .is_v6 = strchr(address, ':') != NULL };
    if (inet_pton(subnet.is_v6 ? AF_INET6 : AF_INET, address, subnet.address) != 1)
        return -EINVAL;

    unsigned most = subnet.is_v6 ? 128 : 32;
    subnet.bits = most;
    if (text[length]) {
        const char *bits = text + length + 1;
        size_t digits = strspn(bits, "0123456789");
        if (digits < 1 || digits > 3 || bits[digits])
            return -EINVAL;
        subnet.bits = (unsigned)strtoul(bits, NULL, 10);
    }
    if (subnet.bits > most)
        return -EINVAL;

    *ret_subnet = subnet;
    return 0;
}

int
subnet_parse_list(const char *text, struct subnet ret_list[SUBNETS_MAX])
{
    char one[TEXT_SIZE];
    int count = 0;
    for (text += strspn(text, ", "); *text; text += strspn(text, ", ")) {
        size_t length = strcspn(text, ", ");
        if (count == SUBNETS_MAX || length >= sizeof one)
            return -EINVAL;

        snprintf(one, sizeof one, "%.*s", (int)length, text);
        if (subnet_parse(one, &ret_list[count++]))
            return -EINVAL;
        text += length;
    }
    return count;
}

bool
subnet_contains(const char *subnet, const char *address)
{
    struct subnet net, one;
    if (subnet_parse(subnet, &net) || subnet_parse(address, &one) || net.is_v6 != one.is_v6)
        return false;

    for (unsigned bit = 0; bit < net.bits; bit++)
        if ((net.address[bit / 8] ^ one.address[bit / 8]) & (0x80 >> bit % 8))
            return false;
    return true;
}
