/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/candidates.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#define SHOWN_MAX 12
#define TAIL_BYTES 32 /* for " and N more" */

/* Counts the pairs of adjacent characters of 'given' that 'name' has too. */
static size_t
likeness(const char *name, const char *given)
{
    size_t count = 0;

    for (; given[0] && given[1]; given++)
        count += strcasestr(name, (char[]){ given[0], given[1], '\0' }) != NULL;
    return count;
}

static size_t
find_likest(const json_t *names, const char *given)
{
    size_t best = 0, most = 0;

    for (size_t i = 0; i < json_array_size(names); i++) {
        size_t count = likeness(json_string_value(json_array_get(names, i)), given);
        if (count > most) {
            best = i;
            most = count;
        }
    }
    return best;
}

const char *
candidates_near(const json_t *names, const char *given, struct candidates *to)
{
    json_auto_t *rest = json_deep_copy(names);
    size_t length = 0;

    for (unsigned shown = 0; shown < SHOWN_MAX && json_array_size(rest); shown++) {
        size_t best = find_likest(rest, given);
        const char *name = json_string_value(json_array_get(rest, best));
        if (length + strlen(name) + TAIL_BYTES > sizeof to->text)
            break;

        length += (size_t)snprintf(to->text + length, sizeof to->text - length, "%s\"%s\"",
                                   length ? ", " : "", name);
        json_array_remove(rest, best);
    }

    if (json_array_size(rest))
        snprintf(to->text + length, sizeof to->text - length, " and %zu more",
                 json_array_size(rest));
    else if (!length)
        snprintf(to->text, sizeof to->text, "none");
    return to->text;
}
