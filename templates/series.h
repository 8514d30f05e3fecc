/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The names and IP addresses of the guests of one deployment.  No I/O. */
#ifndef BOTELLA_TEMPLATES_SERIES_H
#define BOTELLA_TEMPLATES_SERIES_H

#include "base/err.h"

#include <jansson.h>
#include <stdbool.h>

#define SERIES_NAME_SIZE 64
#define SERIES_ADDRESSES_MAX 4 /* of each kind */

/* The functions return 0, or -EINVAL with a message in 'why'. */

/* Writes the name of guest 'number'.  A run of '#' in 'pattern' stands for the number, padded with
 * zeros.  Without one, "-NUMBER" is appended if 'numbered'. */
int series_name(const char *pattern, bool numbered, unsigned number,
                char ret_name[SERIES_NAME_SIZE], char *why, size_t why_size) BOT_CHECK_RESULT;

/*
 * Returns the network settings of the guest that comes 'index' places after the first:
 *
 *      {"subnets": [{"address": "192.0.2.7/24", "gateway": "192.0.2.1"}], "dns": ["192.0.2.2"]}
 *
 * The three arguments are lists separated by commas, or NULL.  'addresses' are the first guest's.
 */
int series_network(const char *addresses, const char *gateways, const char *dns, unsigned index,
                   json_t **ret_network, char *why, size_t why_size) BOT_CHECK_RESULT;

#endif
