/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Output for people that any verb can use. */
#ifndef BOTELLA_CLI_FIELDS_H
#define BOTELLA_CLI_FIELDS_H

#include <jansson.h>

#define FIELDS_DATE_SIZE 32

/* Prints any result as "key: value" lines; what is nested is indented.  Members that are null or
 * empty are left out. */
void fields_show(const json_t *result);
/* Writes milliseconds since the epoch as local date and time, to the second.  Returns 'to'. */
const char *fields_date(long long ms, char to[FIELDS_DATE_SIZE]);
/* Print the cells of a CSV file: a comma and a text; a time in UTC, without a comma. */
void fields_csv_text(const char *text);
void fields_csv_time(long long ms);
/* Warns on standard error of the hosts in the member "unreachable": their 'what' is missing. */
void fields_warn_unreachable(const json_t *result, const char *what);

#endif
