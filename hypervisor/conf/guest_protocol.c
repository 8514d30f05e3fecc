/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/conf/guest_protocol.h"

#include "hypervisor/conf/guest_key.h"
#include "hypervisor/conf/guest_level.h"

#include <string.h>

/* How many disks and NICs protocol 1 knows. */
#define FIRST_DISKS 14
#define FIRST_NICS 8

/* 'words' are separated by "|". */
static bool
is_among(const char *words, const char *value)
{
    while (*words) {
        size_t length = strcspn(words, "|");
        if (length == strlen(value) && strncmp(words, value, length) == 0)
            return true;

        words += length;
        if (*words == '|')
            words++;
    }
    return false;
}

unsigned
guest_protocol_of(const char *key, const char *value)
{
    struct guest_key_ref ref;
    char why[GUEST_TEXT_SIZE];
    if (guest_key_find(key, &ref, why, sizeof why))
        return 1;

    unsigned long level = strcmp(ref.key->name, "hardware") == 0 ? strtoul(value, NULL, 10) : 0;
    if (level >= GUEST_HARDWARE_TUNED)
        return GUEST_TUNED_PROTOCOL;
    if (level == GUEST_HARDWARE_PORTS)
        return GUEST_PORTS_PROTOCOL;
    if (ref.key->since)
        return ref.key->since;

    bool is_long_serial = ref.group == GUEST_KEYS_DISK && strcmp(ref.key->name, "serial") == 0 &&
                          strlen(value) > guest_disk_serial_max(GUEST_BUS_VIRTIO_BLK);
    if (is_long_serial)
        return 3;

    if ((ref.group == GUEST_KEYS_DISK && ref.number >= FIRST_DISKS) ||
        (ref.group == GUEST_KEYS_NIC && ref.number >= FIRST_NICS))
        return 2;
    if (ref.key->first_words)
        return is_among(ref.key->first_words, value) ? 1 : 2;
    return ref.key->later ? 2 : 1;
}
