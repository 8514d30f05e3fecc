/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Changes several keys of a guest.conf at once.  No I/O. */
#ifndef BOTELLA_TEMPLATES_REWRITE_H
#define BOTELLA_TEMPLATES_REWRITE_H

#include "hypervisor/conf/guest_conf.h"

#include <jansson.h>

/*
 * Applies 'settings' (KEY: text; an empty text removes the key) to 'text', and keeps its comments
 * and order.  Only the result must be valid, so keys that depend on each other can change together.
 * Returns it as '*ret_text' (to be freed) and parsed as '*ret_conf'; or a negative error with
 * 'why'.
 */
int rewrite_conf(const char *text, json_t *settings, char **ret_text, struct guest_conf *ret_conf,
                 char *why, size_t why_size) BOT_CHECK_RESULT;

/* Parses 'size' bytes of 'text' from the file 'path', with all errors in 'why'. */
int rewrite_parse(const char *text, size_t size, const char *path, struct guest_conf *ret_conf,
                  char *why, size_t why_size) BOT_CHECK_RESULT;

#endif
