/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The parameters of verbs that are durations, sizes or rates.  Their placeholders tell which. */
#ifndef BOTELLA_API_QUANTITIES_H
#define BOTELLA_API_QUANTITIES_H

#include "api/verb.h"
#include "base/quantity.h"

enum quantity_kind api_quantity_kind(const struct api_param *param);

/* As quantity_warning(), for a value of 'param'. */
json_t *api_quantity_warning(const struct api_param *param, const char *text);

/* Reads a word of the command line for an API_INT.  SECONDS may also be a duration, and MIB a size.
 * Returns whether it is valid, and within the limits. */
bool api_read_number(const struct api_param *param, const char *word, uint64_t *ret_number);

#endif
