/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "lun/alua.h"

static int
get16(const uint8_t *from)
{
    return from[0] << 8 | from[1];
}

bool
alua_is_supported(const uint8_t *data, size_t size)
{
    return size > 5 && (data[5] & 0x30) != 0;
}

int
alua_port_group(const uint8_t *data, size_t size)
{
    enum { OF_PORT = 0x10, PORT_GROUP = 0x05 };
    if (size >= 4 && size > 4 + (size_t)get16(data + 2))
        size = 4 + (size_t)get16(data + 2);
    for (size_t at = 4; at + 8 <= size; at += 4 + (size_t)data[at + 3])
        if ((data[at + 1] & 0x3f) == (OF_PORT | PORT_GROUP) && data[at + 3] == 4)
            return get16(data + at + 6);
    return -1;
}

static enum alua_state
state_of(uint8_t code)
{
    switch (code) {
    case 0x0:
        return ALUA_OPTIMIZED;
    case 0x1:
        return ALUA_NON_OPTIMIZED;
    case 0x2:
    case 0x3:
    case 0xe:
        return ALUA_INACTIVE;
    case 0xf:
        return ALUA_TRANSITIONING;
    default:
        return ALUA_UNKNOWN;
    }
}

enum alua_state
alua_group_state(const uint8_t *data, size_t size, int group)
{
    if (size >= 4 && get16(data) == 0 && size > 4 + (size_t)get16(data + 2))
        size = 4 + (size_t)get16(data + 2);
    for (size_t at = 4; at + 8 <= size; at += 8 + 4 * (size_t)data[at + 7])
        if (get16(data + at + 2) == group)
            return state_of(data[at] & 0x0f);
    return ALUA_UNKNOWN;
}
