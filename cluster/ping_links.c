/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/ping_links.h"

_Static_assert(ROSTER_LINKS == 2, "!link is the other one");

void
ping_links_hear(struct ping_links *links, unsigned link, uint64_t now_ms)
{
    links->heard_ms[link] = now_ms;
    links->alone_ms[link] = 0;
    if (!links->alone_ms[!link])
        links->alone_ms[!link] = now_ms;
}

bool
ping_links_judge(struct ping_links *links, unsigned link, uint64_t silent_ms, uint64_t now_ms)
{
    bool before = links->down[link];
    uint64_t other_ms = links->heard_ms[!link];
    if (!links->alone_ms[link] || now_ms - links->heard_ms[link] < silent_ms)
        links->down[link] = false;
    else if (now_ms - other_ms >= silent_ms)
        links->alone_ms[link] = now_ms; /* both are silent */
    else if (other_ms >= links->alone_ms[link] + silent_ms)
        links->down[link] = true;
    return links->down[link] != before;
}
