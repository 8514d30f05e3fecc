/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/suggest.h"

#include "base/scope.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

static bool
same(char a, char b)
{
    return tolower((unsigned char)a) == tolower((unsigned char)b);
}

/* The number of letters to insert, delete, replace or swap with their neighbour. */
static unsigned
distance(const char *a, size_t rows, const char *b, size_t columns)
{
    unsigned table[3][SUGGEST_WORD_SIZE] = { 0 }; /* its last three rows */
    for (size_t i = 0; i <= rows; i++) {
        unsigned *row = table[i % 3];
        const unsigned *above = table[(i + 2) % 3];
        const unsigned *before = table[(i + 1) % 3];

        for (size_t k = 0; k <= columns; k++) {
            row[k] = (unsigned)(i + k);
            if (!i || !k)
                continue;
            unsigned shifted = MIN_OF(above[k], row[k - 1]) + 1;
            row[k] = MIN_OF(shifted, above[k - 1] + !same(a[i - 1], b[k - 1]));
            if (i > 1 && k > 1 && same(a[i - 1], b[k - 2]) && same(a[i - 2], b[k - 1]))
                row[k] = MIN_OF(row[k], before[k - 2] + 1);
        }
    }
    return table[rows % 3][columns];
}

static unsigned
mistakes_allowed(size_t length)
{
    if (length < 2)
        return 0;
    return length < 7 ? 1 : 2;
}

void
suggest(struct suggestion *it, const char *candidate)
{
    size_t typed = strlen(it->typed);
    size_t length = candidate ? strlen(candidate) : 0;
    if (it->is_known || !length || MAX_OF(typed, length) >= SUGGEST_WORD_SIZE)
        return;

    it->is_known = strcmp(it->typed, candidate) == 0;
    if (it->is_known) {
        it->text[0] = '\0';
        return;
    }

    unsigned found = distance(it->typed, typed, candidate, length);
    if (found > mistakes_allowed(typed) || (it->text[0] && found >= it->distance))
        return;

    it->distance = found;
    snprintf(it->text, sizeof it->text, "; did you mean %s?", candidate);
}
