/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Status codes are those of SAM-5, 5.3.1; sense keys and codes those of SPC-4, 4.5.6. */
#include "lun/reply.h"

#include "base/scope.h"

#include <errno.h>
#include <stdio.h>

#define CHECK_CONDITION 0x02
#define STATUS 0xff000000u
#define KEY 0xffff0000u
#define CODE 0xffffff00u
#define ALL 0xffffffffu

/* The first match counts. */
static const struct {
    uint32_t reply, mask;
    const char *text;
} replies[] = {
    /* LIO has no other answer for an error of its backing store. */
    { 0x02020800, CODE,
      "logical unit communication failure, which is how LIO reports a full pool or a failed disk" },
    { 0x02020000, KEY, "not ready" },
    { 0x02030000, KEY, "medium error" },
    { 0x02040000, KEY, "hardware error" },
    { 0x02052100, CODE, "block address out of range" },
    { 0x02052500, CODE, "the LUN does not exist or is not mapped to this host" },
    { 0x02050000, KEY, "illegal request" },
    { 0x02072707, ALL, "space allocation failed: the array's pool is full" },
    { 0x02070000, KEY, "write protected" },
    { 0x020b0000, KEY, "aborted command" },
    { 0x02000000, STATUS, "check condition" },
    { 0x08000000, STATUS, "busy" },
    { 0x18000000, STATUS, "reservation conflict" },
    { 0x28000000, STATUS, "task set full" },
    { 0x40000000, STATUS, "task aborted" },
};

/* For block devices and files, whose kernel keeps the sense data to itself. */
static const char *
error_text(int error)
{
    switch (error) {
    case -ENOSPC:
        return "the array's pool is full";
    case -EROFS:
        return "write protected";
    case BOT_EMEDIUM:
        return "medium error";
    case -ETIMEDOUT:
    case BOT_EUNKNOWN:
        return "timed out";
    default:
        return bot_strerror(error);
    }
}

void
lun_reply_text(const struct lun_io *io, int error, char *to, size_t size)
{
    uint32_t reply = io->reply;
    const char *text = error_text(error);

    for (size_t i = 0; i < ARRAY_SIZE(replies); i++) {
        if ((reply & replies[i].mask) == replies[i].reply) {
            text = replies[i].text;
            break;
        }
    }

    if (reply >> 24 == CHECK_CONDITION)
        snprintf(to, size, "%s (sense %02x/%02x/%02x)", text, reply >> 16 & 0xff, reply >> 8 & 0xff,
                 reply & 0xff);
    else if (reply)
        snprintf(to, size, "%s (SCSI status %02x)", text, reply >> 24);
    else
        snprintf(to, size, "%s", text);
}
