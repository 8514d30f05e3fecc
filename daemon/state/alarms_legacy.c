/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/state/alarms_legacy.h"

#include "base/scope.h"
#include "base/siphash.h"

#include <stdio.h>
#include <string.h>

#define TEXT_SIZE 400
#define CLAUSE_WORDS_MIN 4

bool
legacy_is_local(const char *text)
{
    return strstr(text, "this host");
}

/* A name may be a number. */
static bool
precedes_name(const char *word)
{
    static const char *const words[] = { "guest", "guests", "host", "volume", "job", "zone" };
    for (size_t i = 0; i < ARRAY_SIZE(words); i++)
        if (strcmp(word, words[i]) == 0)
            return true;
    return false;
}

static bool
is_number(const char *word)
{
    return *word >= '0' && *word <= '9' && !word[strspn(word, "0123456789.,:-%")];
}

void
legacy_id(const char *host, const char *text, char ret_id[ALARM_ID_SIZE])
{
    static const uint8_t key[16];
    char words[TEXT_SIZE], identity[TEXT_SIZE + 80], *rest = NULL;
    const char *previous = "";
    bool is_unit = false;
    unsigned count = 0;
    /* What a host says of another depends on whether it has heard it since its own start. */
    const char *unheard = strstr(text, " is not heard on the network");
    snprintf(words, sizeof words, "%.*s%s", unheard ? (int)(unheard - text) : TEXT_SIZE, text,
             unheard ? " is silent on the network" : "");
    int used = snprintf(identity, sizeof identity, "%.63s", legacy_is_local(text) ? host : "");
    for (char *word = strtok_r(words, " ", &rest); word; word = strtok_r(NULL, " ", &rest)) {
        char *last = word + strlen(word) - 1;
        bool ends = ++count >= CLAUSE_WORDS_MIN && (*last == ':' || *last == ';');
        if (ends)
            *last = '\0';
        bool is_quantity = is_number(word) && !precedes_name(previous);
        if (!is_quantity && !is_unit)
            used += snprintf(identity + used, sizeof identity - (size_t)used, " %s", word);
        if (ends)
            break;
        is_unit = is_quantity;
        previous = word;
    }
    snprintf(ret_id, ALARM_ID_SIZE, "%016llx",
             (unsigned long long)siphash24(key, identity, (size_t)used));
}
