/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The server's TLS certificate: the administrator's, or a self-signed one. */
#ifndef BOTELLA_WEB_CERTIFICATE_H
#define BOTELLA_WEB_CERTIFICATE_H

#include "web/config.h"

/* Unless 'config' names a certificate, sets it to the self-signed one in the state directory, which
 * is created if it is missing or about to expire.  Checks that certificate and key belong together,
 * and logs the fingerprint.  Returns 0, or a negative error with '*why'. */
int certificate_prepare(struct config *config, struct conf_error *why) BOT_CHECK_RESULT;

#endif
