/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Binary data in calls: a list of base64 texts, each within API_TEXT_MAX. */
#ifndef BOTELLA_API_BYTES_H
#define BOTELLA_API_BYTES_H

#include "base/rpc_message.h"

/* Returns the list for 'size' bytes at 'data', or NULL without memory. */
json_t *bytes_to_json(const void *data, size_t size);
/* Appends the bytes of 'list' (NULL: none) to 'to'.  Returns 0, -EINVAL or -ENOMEM; after an error
 * some may have been appended. */
int bytes_from_json(const json_t *list, struct rpc_buffer *to) BOT_CHECK_RESULT;
/* Returns 0 or -ENOMEM. */
int bytes_append(struct rpc_buffer *to, const void *data, size_t size) BOT_CHECK_RESULT;

#endif
