/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/permit.h"

#include <assert.h>

static bool
is_lease(const struct site_permit *permit)
{
    return permit->has_witness && !permit->is_overridden;
}

/* The witness counts only while the site is silent: it lags if that site cannot reach it. */
bool
site_permit_hear(struct site_permit *permit, enum site_voice voice, uint64_t asked_ms)
{
    assert(permit->lease_ms && asked_ms);
    bool has_link = permit->link_ms && asked_ms < permit->link_ms + permit->lease_ms / 3;
    if (asked_ms <= permit->asked_ms)
        return false;
    if (voice == SITE_VOICE_WITNESS && (!permit->has_witness || has_link))
        return false;

    permit->is_overridden = false;
    permit->asked_ms = asked_ms;
    permit->until_ms = asked_ms + permit->lease_ms;
    if (voice == SITE_VOICE_LINK)
        permit->link_ms = asked_ms;
    return true;
}

void
site_permit_override(struct site_permit *permit, uint64_t now_ms)
{
    permit->is_overridden = true;
    permit->asked_ms = now_ms;
    permit->until_ms = now_ms + permit->lease_ms;
}

void
site_permit_step(struct site_permit *permit, struct site_sight sight)
{
    if (is_lease(permit)) {
        permit->until_ms = permit->asked_ms ? permit->asked_ms + permit->lease_ms : 0;
        return;
    }

    bool has_run_on = sight.runs_guests || site_permit_holds(permit, sight.now_ms);
    bool is_vouched_for = sight.has_voucher && !permit->has_witness;
    if (sight.has_volume && (has_run_on || is_vouched_for))
        permit->until_ms = sight.now_ms + permit->lease_ms;
    if (!site_permit_holds(permit, sight.now_ms))
        permit->is_overridden = false;
}

bool
site_permit_holds(const struct site_permit *permit, uint64_t now_ms)
{
    return now_ms < permit->until_ms;
}

bool
site_permit_vouches(const struct site_permit *permit, uint64_t now_ms)
{
    return !permit->has_witness && site_permit_holds(permit, now_ms);
}

uint64_t
site_permit_runs_until(const struct site_permit *permit, bool is_claimed)
{
    if (permit->has_witness && is_claimed)
        return 0;
    return is_lease(permit) ? permit->until_ms : UINT64_MAX;
}

uint64_t
site_takeover_wait_ms(uint64_t lease_ms)
{
    return lease_ms + lease_ms / 8;
}
