/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The address of a syslog server.  No I/O. */
#ifndef BOTELLA_DAEMON_ALARMS_SYSLOG_URL_H
#define BOTELLA_DAEMON_ALARMS_SYSLOG_URL_H

#include <stdbool.h>

struct syslog_url {
    bool tcp;
    char host[256], port[6];
};

/* Reads udp://HOST[:PORT] or tcp://HOST[:PORT]; an IPv6 address is in brackets. */
bool syslog_url_parse(const char *text, struct syslog_url *ret_url);

#endif
