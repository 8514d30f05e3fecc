/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/place_conf.h"

#include <stdio.h>
#include <string.h>

const char *const *
place_split(const char *hosts, struct place_names *names)
{
    size_t count = 0;
    snprintf(names->text, sizeof names->text, "%s", hosts);
    for (char *save, *word = strtok_r(names->text, ", ", &save); word && count < PLACE_HOSTS_MAX; word = strtok_r(NULL, ", ", &save))
        names->list[count++] = word;
    names->list[count] = NULL;
    return count ? names->list : NULL;
}
