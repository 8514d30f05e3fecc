/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Whether a host may run the guests that another site could take over (docs/internals/sites.md).
 * No I/O; all times are of the host's monotonic clock.
 *
 * Only an answer or a person gives a permit.  Without a witness it then lasts while the site runs,
 * and only starts need it.  With a witness it is a lease, which ends unless answers renew it.
 */
#ifndef BOTELLA_SITES_PERMIT_H
#define BOTELLA_SITES_PERMIT_H

#include <stdint.h>

enum site_voice { SITE_VOICE_LINK, SITE_VOICE_WITNESS };

struct site_permit {
    uint64_t lease_ms;
    bool has_witness; /* both sites use the same one */

    /* Zero at first: */
    bool is_overridden; /* a person has given the permit, and nobody has answered since */
    uint64_t until_ms;
    uint64_t asked_ms, link_ms; /* when the last accepted answer, and the site's own, was asked */
};

/* What a host sees of its own site. */
struct site_sight {
    uint64_t now_ms;
    bool has_volume;  /* of the pairing's zone */
    bool runs_guests; /* protected ones */
    bool has_voucher; /* another host, for which site_permit_vouches() holds */
};

/* An answer has come to a question that was sent at or after 'asked_ms'.  Returns whether it is
 * accepted; the caller must then stop the guests that it claims. */
bool site_permit_hear(struct site_permit *permit, enum site_voice voice, uint64_t asked_ms);
void site_permit_override(struct site_permit *permit, uint64_t now_ms);
/* Call this every second, and after changing 'has_witness'. */
void site_permit_step(struct site_permit *permit, struct site_sight sight);

bool site_permit_holds(const struct site_permit *permit, uint64_t now_ms);
/* Whether the other hosts of the site may rely on it. */
bool site_permit_vouches(const struct site_permit *permit, uint64_t now_ms);
/* Until when a running guest may go on; UINT64_MAX: without an end. */
uint64_t site_permit_runs_until(const struct site_permit *permit, bool is_claimed);

/* How long after its claim a site may start the guests.  The margin is for clocks and delays. */
uint64_t site_takeover_wait_ms(uint64_t lease_ms);

#endif
