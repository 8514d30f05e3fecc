/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What an array answered to a failed command, in words for logs and alarms. */
#ifndef BOTELLA_LUN_REPLY_H
#define BOTELLA_LUN_REPLY_H

#include "lun/lun.h"

/* The value of lun_io.reply.  'ascq' is (additional sense code << 8 | qualifier). */
static inline uint32_t
lun_reply(uint8_t status, uint8_t sense_key, uint16_t ascq)
{
    return (uint32_t)status << 24 | (uint32_t)(sense_key & 0x0f) << 16 | ascq;
}

/* Describes why 'io' ended with 'error', such as "write protected (sense 07/27/00)". */
void lun_reply_text(const struct lun_io *io, int error, char *to, size_t size);

#endif
