/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Removes credentials from the addresses in a text before it is logged, stored or shown.
 *
 * The text is not a valid URL when it matters: passwords are pasted with "/", "@", "%" and blanks
 * in them, and messages cut them off.  So in doubt too much is removed.
 */
#ifndef BOTELLA_BASE_REDACT_H
#define BOTELLA_BASE_REDACT_H

#include <jansson.h>
#include <stdbool.h>

#define REDACTED "(omitted)"

/* Changes 'text' in its buffer of 'size' bytes, and cuts off what then does not fit. */
void redact_text(char *text, size_t size);
/* Returns all of the changed text, to be freed; NULL without memory. */
char *redact_copy(const char *text);
/* Whether redact_text() would change 'text'. */
bool redact_finds(const char *text);
/* Returns 'json' (taken over, may be NULL), or a copy if any of its strings had to be changed.
 * Members such as "target" and "source" hold one address, which may also lack its scheme. */
json_t *redact_json(json_t *json);

#endif
