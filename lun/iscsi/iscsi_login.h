/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The parts of a login that I/O sessions and discovery share: CHAP, redirects, error texts. */
#ifndef BOTELLA_LUN_ISCSI_ISCSI_LOGIN_H
#define BOTELLA_LUN_ISCSI_ISCSI_LOGIN_H

#include "lun/iscsi/iscsi_source.h"

#define ISCSI_REDIRECTS_MAX 4 /* followed in one login */

struct iscsi_context;

struct iscsi_redirect {
    char portal[ISCSI_PORTAL_MAX + 1];
    /* Not 0.  Equal for two redirects to the same portal group tag or, without a tag, address. */
    uint32_t group;
};

/* Gives the CHAP credentials of 'login', if any, to libiscsi. */
void iscsi_login_set_chap(struct iscsi_context *context, const struct iscsi_login *login);

/* After a failed login: 1 if the target redirected it, 0 if not, -EINVAL for an invalid address. */
int iscsi_login_redirect(struct iscsi_context *context, struct iscsi_redirect *ret_redirect);

/* After a failed login that was not redirected: -EACCES, -ENODEV, -ETOOMANYREFS (the target may be
 * at its limit of sessions) or -ECONNREFUSED. */
int iscsi_login_error(struct iscsi_context *context);

/* The same in words: the target's own reason, and what to change if it may be a limit. */
#define ISCSI_REFUSAL_MAX 220
void iscsi_login_refusal(struct iscsi_context *context, char *to, size_t size);

/* The last error of libiscsi, which has no text for a connection that the target closed. */
const char *iscsi_error_text(struct iscsi_context *context);

#endif
