/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The message that goes with an error. */
#ifndef BOTELLA_IMPORT_WHY_H
#define BOTELLA_IMPORT_WHY_H

#include "base/err.h"

struct why {
    char text[900];
};

/* Sets the message; an argument may be the old one.  Control characters become blanks. */
void why_set(struct why *why, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Sets the message, and has the value of 'error'. */
#define WHY(why, error, ...)                    \
    ({                                          \
        int why_error_ = (error);               \
        why_set((why), __VA_ARGS__);            \
        why_error_ ? why_error_ : BOT_EUNKNOWN; \
    })

/* The same for errno: "WHAT: No such file or directory". */
#define WHY_ERRNO(why, what) WHY((why), -errno, "%s: %m", (what))

#endif
