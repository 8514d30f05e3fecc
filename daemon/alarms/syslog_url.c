/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/alarms/syslog_url.h"

#include "base/text.h"

#include <stdio.h>
#include <string.h>

#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789.-"

bool
syslog_url_parse(const char *text, struct syslog_url *ret_url)
{
    uint64_t port = 514;
    bool tcp = strncmp(text, "tcp://", 6) == 0;
    if (!tcp && strncmp(text, "udp://", 6) != 0)
        return false;

    bool bracket = text[6] == '[';
    const char *host = text + 6 + bracket;
    size_t length = strspn(host, bracket ? NAME_CHARACTERS ":" : NAME_CHARACTERS);
    if (!length || length >= sizeof ret_url->host || (bracket && host[length] != ']'))
        return false;

    const char *rest = host + length + bracket;
    if (*rest && (*rest != ':' || text_u64(rest + 1, &port) || !port || port > UINT16_MAX))
        return false;

    ret_url->tcp = tcp;
    snprintf(ret_url->host, sizeof ret_url->host, "%.*s", (int)length, host);
    snprintf(ret_url->port, sizeof ret_url->port, "%u", (uint16_t)port);
    return true;
}
