/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A user's second factor: time-based one-time passwords (RFC 6238; SHA-1, 6 digits, 30 s) and
 * recovery codes.  No I/O and no clock.  Its record is
 *
 *      { secret (Base32), step (of the last code that was accepted), recovery: [SHA-256] }
 */
#ifndef BOTELLA_ACCESS_OTP_H
#define BOTELLA_ACCESS_OTP_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#define OTP_RECOVERY_CODES 10

/* Returns a record with a new secret, or NULL. */
json_t *otp_new(void);
/* Returns what an authenticator needs: {secret, uri, qr: [ROW]}, where a row has "0" and "1". */
json_t *otp_describe(const json_t *record, const char *issuer, const char *user);
/* Gives 'record' new recovery codes and returns them, or NULL. */
json_t *otp_add_recovery(json_t *record);
/* Whether 'typed' is an unused recovery code, or a code within one step of 'now_s' that is newer
 * than the last.  If so, 'record' is changed so that it is not accepted again. */
bool otp_use(json_t *record, const char *typed, int64_t now_s);

#endif
