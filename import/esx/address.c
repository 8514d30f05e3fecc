/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/esx/address.h"

/* Removes a field from '*bits' and returns it. */
static uint64_t
take(uint64_t *bits, unsigned first, unsigned width)
{
    uint64_t value = *bits >> first & ((UINT64_C(1) << width) - 1);
    *bits ^= value << first;
    return value;
}

struct esx_address
esx_address_decode(uint64_t raw, bool is_vmfs6)
{
    enum esx_kind kind = (enum esx_kind)take(&raw, 0, 3);
    struct esx_address address = { kind };
    if (kind == ESX_DESCRIPTOR) {
        address.cluster = take(&raw, 6, 16);
        address.item = take(&raw, 22, 10);
    } else if (kind == ESX_SUB_BLOCK || kind == ESX_POINTER_BLOCK || kind == ESX_POINTER_BLOCK2) {
        address.cluster = take(&raw, 6, is_vmfs6 ? 34 : 22);
        address.item = is_vmfs6 ? take(&raw, 56, 8) : take(&raw, 28, 4);
        if (!is_vmfs6 && kind == ESX_SUB_BLOCK)
            address.item += take(&raw, 3, 2) << 4;
    } else if (is_vmfs6 && (kind == ESX_FILE_BLOCK || kind == ESX_LARGE_BLOCK)) {
        address.to_be_zeroed = take(&raw, 7, 1);
        address.block = take(&raw, 15, 31) * ESX_BLOCKS_PER_LARGE;
        if (kind == ESX_FILE_BLOCK)
            address.block += take(&raw, 51, 9);
    } else if (kind == ESX_FILE_BLOCK) {
        address.to_be_zeroed = take(&raw, 5, 1);
        address.block = take(&raw, 6, 26);
    } else {
        address.kind = ESX_INVALID;
    }
    return raw ? (struct esx_address){ ESX_INVALID } : address;
}
