/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Phrases that both the storage calls and the command's output use.  Each returns 'to'. */
#ifndef BOTELLA_STORAGE_DESCRIBE_H
#define BOTELLA_STORAGE_DESCRIBE_H

#include <jansson.h>

/* The holder of a lock: "host beta (slot 1, generation 4), last heartbeat 120 ms ago". */
const char *storage_describe_holder(const json_t *holder, char *to, size_t size);
/* The hosts that a growing volume waits for: "alpha, beta". */
const char *storage_describe_awaited(const json_t *growth, char *to, size_t size);

#endif
