/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a confined QEMU may open.  'paths' is { PATH: access of landlock_allow() }, in addition to
 * what QEMU itself needs.  All functions may block.
 */
#ifndef BOTELLA_HYPERVISOR_QEMU_QEMU_ACCESS_H
#define BOTELLA_HYPERVISOR_QEMU_QEMU_ACCESS_H

#include "hypervisor/qemu/qemu_user.h"

#include <jansson.h>
#include <stdbool.h>

/* Returns a ruleset, or a negative errno. */
int qemu_access_ruleset(const json_t *paths, bool connects, bool passthrough) BOT_CHECK_RESULT;
/* Whether that ruleset gives 'right' ('r', 'w' or 'c') on 'real', a result of realpath(). */
bool qemu_access_allows(const json_t *paths, const char *real, char right);
/* Whether the permissions of 'path' or its folders deny 'right' ('r', 'w' or 'x') to 'user'. */
bool qemu_access_is_denied(const struct qemu_user *user, const char *path, char right);

#endif
