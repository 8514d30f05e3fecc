/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Sends e-mail by SMTP through libcurl, with the mail-* settings of a job.  Blocks. */
#ifndef BOTELLA_BACKUP_JOBS_MAIL_H
#define BOTELLA_BACKUP_JOBS_MAIL_H

#include "backup/target/target.h"

#include <jansson.h>

struct mail_outcome {
    bool sent;        /* to at least one recipient */
    json_t *deferred; /* the caller's array, for the recipients that got a 4xx reply */
};

/* 'subject' is ASCII; 'body' is any UTF-8 text.  With mail-credentials, TLS is required.
 * If the server refuses only some recipients, it still fails.  'outcome' may be NULL. */
int mail_send(const json_t *settings, const char *host, const char *subject, const char *body,
              struct mail_outcome *outcome, struct target_error *why) BOT_CHECK_RESULT;

#endif
