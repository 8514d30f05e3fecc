/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The second factor of logins with a password (access/otp.h).
 *
 * Every host knows who has one, but only managers get the secrets and can record a used code.  So
 * the other hosts refuse the logins that need a code.
 */
#ifndef BOTELLA_DAEMON_ACCESS_FACTORS_H
#define BOTELLA_DAEMON_ACCESS_FACTORS_H

#include "daemon/agent.h"

#define SETTINGS_OTP_SECRETS "otp-secrets"

struct factors;

int factors_open(struct agent *agent, struct factors **ret_factors) BOT_CHECK_RESULT;
void factors_close(struct factors *factors);

/* Both follow a correct password, and answer 'request', now or later. */

/* Gives the user a secret, which becomes their factor at the first login with one of its codes.
 * 'invitation' is from otp.invite, or "". */
void factors_enroll(struct factors *factors, struct rpc_request *request, const json_t *identity,
                    const char *invitation);
/* Starts the session if 'code' is right or none is needed.  Returns 0, BOT_EAUTH for a wrong code,
 * or another error if no code was tried. */
int factors_log_in(struct factors *factors, struct rpc_request *request, json_t *identity,
                   const char *code);

#endif
