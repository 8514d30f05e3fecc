/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The names that a user may have meant, for a message. */
#ifndef BOTELLA_IMPORT_CANDIDATES_H
#define BOTELLA_IMPORT_CANDIDATES_H

#include <jansson.h>

struct candidates {
    char text[600];
};

/* Lists as many of the array 'names' as fit, first those that resemble 'given'. */
const char *candidates_near(const json_t *names, const char *given, struct candidates *to);

#endif
