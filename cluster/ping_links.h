/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which of two links to a host has failed.  A link is down when the other has been heard without a
 * break for a whole period of silence and it has not, so a host that dies or returns, or a stall of
 * this process, is no link failure.  No I/O, no clock.
 */
#ifndef BOTELLA_CLUSTER_PING_LINKS_H
#define BOTELLA_CLUSTER_PING_LINKS_H

#include "cluster/roster.h"

struct ping_links {
    uint64_t heard_ms[ROSTER_LINKS];
    uint64_t alone_ms[ROSTER_LINKS]; /* since when only the other is heard; 0: not so */
    bool down[ROSTER_LINKS];
};

void ping_links_hear(struct ping_links *links, unsigned link, uint64_t now_ms);
/* Returns whether links->down[link] has changed. */
bool ping_links_judge(struct ping_links *links, unsigned link, uint64_t silent_ms, uint64_t now_ms);

#endif
