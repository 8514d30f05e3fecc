/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Percent-encoding (RFC 3986).  The results are to be freed, and NULL without memory. */
#ifndef BOTELLA_BASE_URL_TEXT_H
#define BOTELLA_BASE_URL_TEXT_H

#include <jansson.h>

char *url_escape(const char *text);
/* Returns KEY=VALUE&... for an object of texts. */
char *url_query(json_t *fields);

#endif
