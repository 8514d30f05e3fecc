/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Gives the volume up if its LUN has gone back in time.  Private to lock/. */
#ifndef BOTELLA_LOCK_PAST_H
#define BOTELLA_LOCK_PAST_H

#include "lock/lockspace_private.h"

/* --- for the beat thread, and for a host that joins --- */

/* 'block' is our BEAT as just read. */
void ls_past_see_beat(struct lockspace *ls, const uint8_t *block);
/* Reads our BEAT for that.  0: the host may go on; BOT_EREVERTED; or why that is not known. */
int ls_past_look(struct lockspace *ls, ls_runner *run) BOT_CHECK_RESULT;
/* A round has judged our BEAT, or has found that it cannot be read. */
void ls_past_looked(struct lockspace *ls);
/* The write of the BEAT that ls_beat_fill() made last is about to be sent, or has ended. */
void ls_past_beat_begins(struct lockspace *ls);
void ls_past_beat_ends(struct lockspace *ls, int result);
/* Before a daemon that continues its predecessor writes anything: 0, BOT_EREVERTED, or why that is
 * not known. */
int ls_past_look_back(struct lockspace *ls,
                      const struct lockspace_options *options) BOT_CHECK_RESULT;

/* --- for any thread, without the mutex --- */

/* Returns our STATE as last written.  To be called before the read that is compared with it. */
struct slot_state ls_past_own(struct lockspace *ls);
void ls_past_see_state(struct lockspace *ls, const struct slot_state *own,
                       const struct slot_state *seen);
/* A command has met the RESERVE(6) of another host. */
void ls_past_shut_out(struct lockspace *ls);
/* Whether writes must wait until our BEAT has been read again, which this brings about.  A
 * RESERVE(6) delays that read, and the reset that breaks it would let the writes go first. */
bool ls_past_holds_writes(struct lockspace *ls);
/* What a flush that is sent now will cover; and the same when that flush was good. */
uint64_t ls_past_flush_covers(const struct lockspace *ls);
void ls_past_flushed(struct lockspace *ls, uint64_t covers);

#endif
