/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One call to a host of a cluster from somebody without a certificate, who pins the cluster's CA: how a host joins. */
#ifndef BOTELLA_CLUSTER_ASK_H
#define BOTELLA_CLUSTER_ASK_H

#include "base/conf.h"

#include <jansson.h>
#include <stdint.h>

struct ask {
    const char *address;            /* numeric */
    uint16_t port;
    const char *pin;                /* fingerprint of the CA */
    const char *pki_folder;         /* instead of 'pin': call with the certificate that a join has stored there */
    const char *verb;
    json_t *args;                   /* taken over */
    uint64_t timeout_ms;
};

/* Calls and waits, on a loop of its own.  '*ret_result' is the caller's.  Returns 0 or a negative error with '*why':
 * BOT_EAUTH (another CA, refused), BOT_EUNKNOWN (no answer: it may have been done), the other side's error, or one of
 * the connection. */
int ask_host(const struct ask *ask, json_t **ret_result, struct conf_error *why) BOT_CHECK_RESULT;

#endif
