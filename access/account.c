/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "access/account.h"

#include <stdio.h>
#include <string.h>

static bool
is_valid(const char *text, size_t length, size_t size)
{
    if (!length || length >= size || text[0] == ' ' || text[length - 1] == ' ')
        return false;
    for (size_t i = 0; i < length; i++)
        if ((unsigned char)text[i] < ' ' || strchr("\"/\\[]:;|=,+*?<>@\x7f", text[i]))
            return false;
    return true;
}

bool
account_parse(const char *typed, struct account *ret_account)
{
    const char *separator = strpbrk(typed, "@\\"), *name = typed;
    size_t length = strlen(typed);
    if (separator) {
        size_t before = (size_t)(separator - typed), after = length - before - 1;
        bool domain_first = *separator == '\\';
        if (!is_valid(domain_first ? typed : separator + 1, domain_first ? before : after,
                      ACCOUNT_DOMAIN_SIZE))
            return false;
        name = domain_first ? separator + 1 : typed;
        length = domain_first ? after : before;
    }
    if (!is_valid(name, length, ACCOUNT_NAME_SIZE))
        return false;
    snprintf(ret_account->name, sizeof ret_account->name, "%.*s", (int)length, name);
    ret_account->has_domain = separator != NULL;
    return true;
}
