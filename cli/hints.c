/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/hints.h"

#include "base/scope.h"
#include "base/suggest.h"
#include "base/table.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define LIST_MS 3000

/* botellad filters these lists, so a hint names only what the user may see. */
static const struct kind {
    const char *placeholder, *what, *call, *list, *name;
    int error; /* for an unknown name */
} kinds[] = {
    { "GUEST", "guest", "guest.list", NULL, "name", -ENOENT },
    { "GUEST|FILE", "guest", "guest.list", NULL, "name", -ENOENT },
    { "HOST", "host", "host.list", NULL, "name", -ENOENT },
    { "VOLUME", "volume", "status", "cluster_volumes", "label", -ENOENT },
    { "ZONE", "zone", "zone.list", NULL, "name", -ENOENT },
    { "JOB", "job", "job.list", "jobs", "job", -ENOENT },
    { "SITE", "site", "site.list", "sites", "site", -ENOENT },
    { "TARGET", "target", "target.list", "targets", "target", -EINVAL },
    { "TARGET", "target", "target.list", "targets", "target", -ENOENT }, /* as a directory */
};

static void
hint(struct command *command, const struct kind *kind, const char *word)
{
    struct suggestion meant = { .typed = word };
    json_auto_t *result = NULL;
    const json_t *item;
    size_t i;

    if (rpc_client_call(command->client, kind->call, json_object(), LIST_MS, NULL, &result))
        return;

    json_array_foreach(kind->list ? json_object_get(result, kind->list) : result, i, item)
        suggest(&meant, rpc_args_text(item, kind->name));
    if (*meant.text)
        fprintf(stderr, "botella: unknown %s %s%s\n", kind->what, word, meant.text);
}

void
hints_after_failure(struct command *command)
{
    if (!command->client)
        return;

    json_int_t error = json_number(json_object_get(command->failure, "error"), "number");
    for (unsigned i = 0; command->verb->params[i].key; i++) {
        const char *placeholder = command->verb->params[i].value;
        const char *word = command->values[i];
        if (!placeholder || !word)
            continue;

        for (size_t k = 0; k < ARRAY_SIZE(kinds); k++)
            if (error == kinds[k].error && strcmp(placeholder, kinds[k].placeholder) == 0)
                hint(command, &kinds[k], word);
    }
}
