/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/why.h"

#include <stdarg.h>
#include <stdio.h>

void
why_set(struct why *why, const char *format, ...)
{
    struct why next;
    va_list args;
    va_start(args, format);
    vsnprintf(next.text, sizeof next.text, format, args);
    va_end(args);
    for (char *at = next.text; *at; at++)
        if ((unsigned char)*at < ' ' || *at == 0x7f)
            *at = ' ';
    *why = next;
}
