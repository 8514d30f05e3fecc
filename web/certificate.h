/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The server's TLS certificate: the administrator's, or a self-signed one. */
#ifndef BOTELLA_WEB_CERTIFICATE_H
#define BOTELLA_WEB_CERTIFICATE_H

#include "web/config.h"

#include <openssl/ssl.h>
#include <stdbool.h>

struct certificate {
    const struct config *config;
    bool is_self_signed;
    SSL_CTX *loaded; /* only holds the chain and the key */
    char fingerprint[65];
    bool failed;   /* the last reload */
    int status_fd; /* see api/web_status.h; may be -1 */
};

/* Loads the certificate, and logs its fingerprint.  Unless 'config' names one, sets it to the
 * self-signed one in the state directory, which is created if it is missing or about to expire.
 * Returns 0, or a negative error with '*why'; in either case certificate_close() follows. */
int certificate_open(struct certificate *certificate, struct config *config,
                     struct conf_error *why) BOT_CHECK_RESULT;
/* Does the same again.  After an error, which is logged, the previous certificate stays. */
void certificate_reload(struct certificate *certificate);
/* Makes each new connection of 'server' use the certificate that was loaded last. */
void certificate_attach(struct certificate *certificate, SSL_CTX *server);
void certificate_close(struct certificate *certificate);

#endif
