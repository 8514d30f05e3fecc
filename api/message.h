/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Renders the message of an alarm or event from its values.
 *
 *      {key}                   a text, a number, or a list of texts; "-" if it is absent or empty
 *      {key:size}              bytes;  {key:duration}: milliseconds;  {key:state}: a guest's state
 *      {key?yes|no}            "no" if the value is absent, null, false, 0 or empty
 *      {key=word?yes|no}       "yes" if the value, or the length of a list, is 'word'
 *
 * "|no" is optional, and both parts may contain fields.  Values are never interpreted.
 * web/console/src/lib/message.ts does the same for translations.
 */
#ifndef BOTELLA_API_MESSAGE_H
#define BOTELLA_API_MESSAGE_H

#include <jansson.h>

/* Returns 'to', truncated at a character boundary if need be. */
const char *message_render(const char *message, const json_t *values, char *to, size_t size);

#endif
