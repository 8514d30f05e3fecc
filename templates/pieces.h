/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A file's text as an argument of a call: a list of pieces, each within the limit of a text. */
#ifndef BOTELLA_TEMPLATES_PIECES_H
#define BOTELLA_TEMPLATES_PIECES_H

#include <jansson.h>

#define PIECES_BYTES_MAX ((size_t)256 * 1024)

/* Returns the list, or NULL if 'text' is not UTF-8 or contains a NUL. */
json_t *pieces_split(const char *text, size_t size);
/* Returns the text, to be freed; NULL if 'pieces' is not a list of texts, or they are too long. */
char *pieces_join(const json_t *pieces);

#endif
