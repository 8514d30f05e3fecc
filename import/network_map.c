/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/network_map.h"

#include "base/scope.h"
#include "base/text.h"
#include "import/candidates.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

struct entry {
    char text[1024];
    const char *network; /* NULL: it is the default */
    const char *bridge;
};

/* Reads the entry at '*rest', and advances that.  Returns false at the end of the map. */
static bool
next_entry(const char **rest, struct entry *entry)
{
    const char *at = *rest + strspn(*rest, ", ");
    size_t length = 0;

    if (!*at)
        return false;
    for (; *at && *at != ','; at++) {
        if (at[0] == '\\' && at[1] == ',')
            at++;
        if (length < sizeof entry->text - 1)
            entry->text[length++] = *at;
    }
    entry->text[length] = '\0';
    *rest = at;

    char *equals = strrchr(entry->text, '=');
    if (equals) {
        *equals = '\0';
        text_tidy(equals + 1);
    }
    text_tidy(entry->text);
    entry->network = equals ? entry->text : NULL;
    entry->bridge = equals ? equals + 1 : entry->text;
    return true;
}

/* How well an entry fits a network. */
enum fit { FIT_NONE, FIT_DEFAULT, FIT_OTHER_CASE, FIT_EXACT };

static enum fit
fit_of(const struct entry *entry, const char *network)
{
    if (!entry->network)
        return FIT_DEFAULT;
    if (!network || strcasecmp(entry->network, network))
        return FIT_NONE;
    return strcmp(entry->network, network) ? FIT_OTHER_CASE : FIT_EXACT;
}

bool
network_map_find(const char *map, const char *network, char bridge[GUEST_NAME_SIZE])
{
    enum fit best = FIT_NONE;
    bool has_names = false;
    struct entry entry;

    *bridge = '\0';
    while (next_entry(&map, &entry)) {
        enum fit fit = fit_of(&entry, network);
        has_names |= entry.network != NULL;
        if (fit > best || (fit == FIT_DEFAULT && best == FIT_DEFAULT)) {
            best = fit;
            snprintf(bridge, GUEST_NAME_SIZE, "%.*s", GUEST_NAME_SIZE - 1, entry.bridge);
        }
    }
    return best == FIT_DEFAULT && has_names;
}

/* How many entries of 'map' fit 'network' in that way. */
static size_t
count_entries(const char *map, const char *network, enum fit fit)
{
    struct entry entry;
    size_t count = 0;

    while (next_entry(&map, &entry))
        count += fit_of(&entry, network) == fit;
    return count;
}

bool
network_map_names(const char *map, const char *network)
{
    return count_entries(map, network, FIT_EXACT) || count_entries(map, network, FIT_OTHER_CASE);
}

/* An entry also fits a network whose name differs in case, unless that has an entry of its own. */
static int
check_entry(const char *map, const struct entry *entry, const json_t *networks, struct why *why)
{
    json_auto_t *fitting = json_array();
    struct candidates text;
    json_t *name;
    size_t i;

    json_array_foreach(networks, i, name) {
        const char *network = json_string_value(name);
        enum fit fit = fit_of(entry, network);
        if (fit == FIT_NONE)
            continue;
        if (fit == FIT_OTHER_CASE && json_array_has_text(networks, entry->network) &&
            count_entries(map, network, FIT_EXACT))
            continue;

        json_array_append(fitting, name);
        if (count_entries(map, network, fit) > 1 ||
            (fit == FIT_OTHER_CASE && count_entries(map, network, FIT_EXACT)))
            return WHY(why, -EINVAL, "--network maps \"%s\" twice", network);
    }

    if (!json_array_size(fitting))
        return WHY(why, -ENOENT, "--network: there is no network \"%s\"; the source has %s",
                   entry->network, candidates_near(networks, entry->network, &text));
    if (json_array_size(fitting) > 1)
        return WHY(why, BOT_EREFUSED, "--network: \"%s\" can mean %s: map each by its exact name",
                   entry->network, candidates_near(fitting, "", &text));
    return 0;
}

int
network_map_check(const char *map, const json_t *networks, struct why *why)
{
    struct entry entry;

    if (count_entries(map, NULL, FIT_DEFAULT) > 1)
        return WHY(why, -EINVAL,
                   "--network has several defaults: write NETWORK=BRIDGE for the others, and a "
                   "comma in a name as \\,");

    for (const char *rest = map; next_entry(&rest, &entry);) {
        int error = entry.network ? check_entry(map, &entry, networks, why) : 0;
        if (error)
            return error;
        if (text_check_name(entry.bridge))
            return WHY(why, -EINVAL,
                       "--network: \"%s\" is not the name of a bridge: write NETWORK=BRIDGE",
                       entry.bridge);
    }
    return 0;
}
