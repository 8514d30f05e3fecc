/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Sends e-mail by SMTP through libcurl, with the mail-* settings of a job.  Blocks. */
#ifndef BOTELLA_BACKUP_JOBS_MAIL_H
#define BOTELLA_BACKUP_JOBS_MAIL_H

#include "backup/target/target.h"

#include <jansson.h>

/* 'subject' is ASCII; 'body' is any UTF-8 text.  With mail-credentials, TLS is required.
 * If the server refuses only some recipients, it sets '*ret_sent' (may be NULL) and still fails. */
int mail_send(const json_t *settings, const char *host, const char *subject, const char *body,
              bool *ret_sent, struct target_error *why) BOT_CHECK_RESULT;

#endif
