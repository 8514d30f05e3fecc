/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which channel has been told of which alarm.  No I/O, no clock.  The state is an object
 *
 *      ID: { text, hosts, host?, raised_ms, cleared_ms?, raised, cleared, kind?, alarm?, extent? }
 *
 * 'raised' and 'cleared' have a bit for each channel that has been told so.  An entry stays until
 * all channels know that it has cleared, so a channel that was down catches up.  An alarm that gets
 * worse is raised again.
 *
 * A sender can fail between telling of a clearing and recording that.  So a clearing is in the
 * state for TOLD_HOLD_MS before it is told, which lets the state reach the disk and the other
 * hosts.  The next sender marks it TOLD_IN_DOUBT, and tells every channel if that alarm comes back.
 *
 * It can also fail between raising an alarm and recording that.  So the next sender raises the
 * alarms that it saw last long enough, also if they have ended since, and then clears them.
 *
 * An alarm that was raised under the ID of its text (alarms_text.h) clears under that; 'alarm' is
 * its own ID.
 *
 * A notice is { id, state: "raised" | "cleared", text, hosts, time_ms }, and for an alarm with a
 * kind also { kind, severity, runbook }.
 */
#ifndef BOTELLA_DAEMON_ALARMS_TOLD_H
#define BOTELLA_DAEMON_ALARMS_TOLD_H

#include "daemon/state/alarms_seen.h"

#include <stdbool.h>

/* Further alarms are raised as one, with this id, until there is room. */
#define TOLD_BYTES_MAX 26000
#define TOLD_OVERFLOW_ID "overflow"
#define TOLD_HOLD_MS 2000
#define TOLD_IN_DOUBT 64U /* in 'cleared', above the channels; a key of its own would not fit */

struct told_input {
    const json_t *seen;
    const json_t *away; /* { HOST: true }: what these last said of themselves does not clear */
    unsigned channels;  /* the bits of those that are configured */
    bool may_raise;
    struct alarm_time time;
};

void told_step(json_t *state, const struct told_input *input);
/* Returns the notices that 'channel' (one bit) lacks. */
json_t *told_pending(const json_t *state, unsigned channel, int64_t wall_ms);
void told_confirm(json_t *state, unsigned channel, const json_t *notice);
/* Adds what another sender has told. */
void told_adopt(json_t *state, const json_t *other);
/* Adds what the last sender may have raised without recording it.  input->seen has the alarms that
 * were known when it was last heard. */
void told_recall(json_t *state, const struct told_input *input);

#endif
