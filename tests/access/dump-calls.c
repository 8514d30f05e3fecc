/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Prints the calls of the verb table as JSON, for test-every-call.sh. */
#include "tests/access/sample.h"

#include <stdio.h>

/* With "x" there, these calls would change the cluster for the next ones. */
static const char *const spoiled[][2] = {
    { "guest.create", "guest" }, { "guest.provision", "guest" },  { "host.fence", "host" },
    { "host.remove", "host" },   { "failover.rehearse", "zone" }, { NULL },
};

int
main(void)
{
    json_t *list = json_array();
    const struct api_verb *verb;
    for (size_t i = 0; (verb = api_verb_at(i)); i++) {
        if (!verb->call)
            continue;
        json_t *args = sample_args(verb, "no such thing");
        for (size_t n = 0; spoiled[n][0]; n++)
            if (!strcmp(verb->call, spoiled[n][0]))
                json_object_set_new(args, spoiled[n][1], json_string("no such thing"));
        json_array_append_new(list, json_pack("{s:s, s:o}", "call", verb->call, "args", args));
    }
    int failed = json_dumpf(list, stdout, JSON_COMPACT);
    json_decref(list);
    return failed != 0;
}
