/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Events in words: what happened, to whom, and why. */
#ifndef BOTELLA_API_NEWS_H
#define BOTELLA_API_NEWS_H

#include <jansson.h>
#include <stddef.h>

/* Writes a sentence for 'event' with 'body' into 'to' of 'size' bytes, cut if need be; returns 'to'. */
const char *news_text(const char *event, const json_t *body, char *to, size_t size);

#endif
