/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The only writer of a published guest.conf; tests/style.pl enforces that.  File I/O on a volume:
 * not for the thread of a loop.  All functions return 0, or a negative error with 'why'.
 */
#ifndef BOTELLA_HYPERVISOR_CONF_GUEST_UPDATE_H
#define BOTELLA_HYPERVISOR_CONF_GUEST_UPDATE_H

#include "hypervisor/conf/guest_lock.h"
#include "hypervisor/conf/guest_text.h"

/* Given the present 'text', which may be invalid, sets '*ret_text' to a malloc()ed new one; or
 * leaves it NULL, to change nothing. */
typedef int guest_conf_editor(void *arg, const char *text, size_t size, char **ret_text, char *why,
                              size_t why_size);

/* Rereads the guest.conf that 'lock' protects, has 'editor' change it, validates the result and
 * replaces the file durably.  -EINVAL: the change is invalid; BOT_ECONFIG: the file already was. */
int guest_conf_update(const struct guest_lock *lock, guest_conf_editor *editor, void *arg,
                      char *why, size_t why_size) BOT_CHECK_RESULT;
/* The argument in which a handler gets the text on which its caller's rights were decided. */
#define GUEST_CONF_CHECKED "checked_conf"
/* BOT_ESTALE if a key that limits an owner's rights has changed since 'checked', which may be NULL.
 * A call that 'reverts' the definition depends on every key that an owner may not set freely. */
int guest_conf_confirm(const char *folder, const char *checked, bool reverts, char *why,
                       size_t why_size) BOT_CHECK_RESULT;
/* Writes the first guest.conf into the guest's folder; -EEXIST if it has one. */
int guest_conf_create(const struct guest_lock *lock, const char *text, char *why,
                      size_t why_size) BOT_CHECK_RESULT;

#endif
