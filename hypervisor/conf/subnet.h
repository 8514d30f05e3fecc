/* SPDX-License-Identifier: GPL-2.0-or-later */
/* IPv4 and IPv6 addresses with a prefix length. */
#ifndef BOTELLA_HYPERVISOR_CONF_SUBNET_H
#define BOTELLA_HYPERVISOR_CONF_SUBNET_H

#include "base/err.h"

#include <stdbool.h>
#include <stdint.h>

#define SUBNETS_MAX 8

struct subnet {
    bool is_v6;
    uint8_t address[16]; /* IPv4: the first four bytes */
    unsigned bits;
};

/* Reads "10.0.0.0/24" or "2001:db8::5"; without a length it is one address.  0 or -EINVAL. */
int subnet_parse(const char *text, struct subnet *ret_subnet) BOT_CHECK_RESULT;
/* Reads up to SUBNETS_MAX, separated by commas or blanks.  Returns how many, or -EINVAL. */
int subnet_parse_list(const char *text, struct subnet ret_list[SUBNETS_MAX]) BOT_CHECK_RESULT;
/* Whether 'address' lies in 'subnet'; false if either text is invalid. */
bool subnet_contains(const char *subnet, const char *address);

#endif
