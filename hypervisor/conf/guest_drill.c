/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/conf/guest_drill.h"

#include "base/json_member.h"
#include "base/siphash.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ISLAND_PREFIX "drill"
#define ISLAND_DIGITS 10 /* of the trial and of the network */

int
guest_ports_parse(const char *text, uint16_t ret_ports[GUEST_PORTS_MAX])
{
    for (int count = 0; count < GUEST_PORTS_MAX; text++) {
        text += strspn(text, " ");
        size_t digits = strspn(text, "0123456789");
        unsigned long port = digits && digits <= 5 ? strtoul(text, NULL, 10) : 0;
        if (!port || port > UINT16_MAX)
            return -EINVAL;
        ret_ports[count++] = (uint16_t)port;

        text += digits;
        text += strspn(text, " ");
        if (*text != ',')
            return *text ? -EINVAL : count;
    }
    return -EINVAL;
}

static const char *
if_set(const char *text)
{
    return *text ? text : NULL;
}

json_t *
guest_drill_encode(const struct guest_drill *drill)
{
    json_auto_t *json = json_pack("{s:s*, s:s*, s:s*}", "ports", if_set(drill->ports), "address",
                                  if_set(drill->address), "group", if_set(drill->group));
    if (!drill->enabled)
        json_object_set_new(json, "exempt", json_true());
    if (drill->timeout_ms)
        json_object_set_new(json, "timeout_ms", json_integer((json_int_t)drill->timeout_ms));
    return json_object_size(json) ? json_incref(json) : NULL;
}

struct guest_drill
guest_drill_decode(const json_t *json)
{
    long long timeout_ms = json_number(json, "timeout_ms");
    struct guest_drill drill = {
        .enabled = !json_flag(json, "exempt"),
        .timeout_ms = timeout_ms > 0 ? (uint64_t)timeout_ms : 0,
    };

    snprintf(drill.ports, sizeof drill.ports, "%s", json_str(json, "ports"));
    snprintf(drill.address, sizeof drill.address, "%s", json_str(json, "address"));
    snprintf(drill.group, sizeof drill.group, "%s", json_str(json, "group"));
    return drill;
}

void
guest_island_name(const char *id, const char *network, char ret_name[GUEST_ISLAND_SIZE])
{
    static const uint8_t key[16] = "botella islands";
    unsigned hash = (unsigned)(siphash24(key, network, strlen(network)) & 0xfffff);
    snprintf(ret_name, GUEST_ISLAND_SIZE, ISLAND_PREFIX "%.5s%05x", id, hash);
}

bool
guest_is_island(const char *name, const char *id)
{
    if (strncmp(name, ISLAND_PREFIX, strlen(ISLAND_PREFIX)) != 0)
        return false;

    const char *digits = name + strlen(ISLAND_PREFIX);
    if (strspn(digits, "0123456789abcdef") != ISLAND_DIGITS || digits[ISLAND_DIGITS])
        return false;
    return !id || strncmp(digits, id, GUEST_TRIAL_ID_LENGTH) == 0;
}
