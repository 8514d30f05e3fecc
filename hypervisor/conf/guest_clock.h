/* SPDX-License-Identifier: GPL-2.0-or-later */
/* rtc.offset: how far a guest's hardware clock is ahead of UTC, such as "+09:00".  No I/O. */
#ifndef BOTELLA_HYPERVISOR_CONF_GUEST_CLOCK_H
#define BOTELLA_HYPERVISOR_CONF_GUEST_CLOCK_H

#include "hypervisor/conf/guest_conf.h"

#include <time.h>

/* Returns false unless 'text' is valid. */
bool guest_clock_parse(const char *text, int64_t *ret_seconds);
/* Writes the nearest offset that a time zone can have.  Returns false if none is that far. */
bool guest_clock_format(int64_t seconds, char to[GUEST_OFFSET_SIZE]);
/* The offset in seconds with which a guest of 'conf' would start at 'now'. */
int64_t guest_clock_offset(const struct guest_conf *conf, time_t now);

#endif
