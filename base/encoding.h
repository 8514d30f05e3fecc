/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The encodings in which editors and shells save text. */
#ifndef BOTELLA_BASE_ENCODING_H
#define BOTELLA_BASE_ENCODING_H

#include <stddef.h>

#define ENCODING_BOM "\xef\xbb\xbf" /* the byte order mark in UTF-8 */

/* Returns the name of the UTF-16 or UTF-32 variant of a text that begins with a byte order mark or
 * an ASCII character, or NULL. */
const char *encoding_wide(const char *data, size_t size);

/* Returns the text in UTF-8, to be freed, or NULL if it is not valid in 'encoding'. */
char *encoding_convert(const char *encoding, const char *data, size_t size);

/* Returns a copy with a final NUL, to be freed.  UTF-16 and UTF-32 become UTF-8 without a byte
 * order mark, or NULL if they are invalid.  Anything else keeps its bytes. */
char *encoding_narrow(const char *data, size_t size, size_t *ret_size);

/* Returns the position after the byte order marks at the start of 'text'. */
char *encoding_skip_bom(const char *text);

#endif
