/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/err.h"

#include <errno.h>
#include <stddef.h>
#include <string.h>

static const struct {
    int value;
    const char *name;
    const char *text;
} errors[] = {
#define X(name, value, text) { value, #name, text },
    BOT_ERRORS(X)
#undef X
};

const char *
bot_strerror(int error)
{
    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++)
        if (errors[i].value == error)
            return errors[i].text;
    if (error == 0)
        return "no error";
    if (error == -ETOOMANYREFS)       /* only an iSCSI login ends so */
        return "the array is starting, or at its session limit: allow multiple sessions on the target (Synology), or use a "
               "multipath device (IBM FlashSystem)";
    if (error < 0 && error > -1000) {
        static _Thread_local char text[128];
        return strerror_r(-error, text, sizeof text);
    }
    return "unknown error";
}

const char *
bot_errname(int error)
{
    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++)
        if (errors[i].value == error)
            return errors[i].name;
    if (error < 0 && error > -1000) {
        const char *name = strerrorname_np(-error);
        if (name)
            return name;
    }
    return "unknown";
}
