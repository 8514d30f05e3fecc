/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Prints the calls of the verb table as JSON, for test-every-call.sh. */
#include "tests/access/sample.h"

#include <stdio.h>

int
main(void)
{
    json_t *list = json_array();
    const struct api_verb *verb;
    for (size_t i = 0; (verb = api_verb_at(i)); i++)
        if (verb->call)
            json_array_append_new(list, json_pack("{s:s, s:i, s:b, s:b, s:b, s:b, s:o}", "call",
                                                  verb->call, "rank", (int)verb->right, "mutates",
                                                  !!(verb->flags & API_MUTATES), "filters",
                                                  !!(verb->flags & API_FILTERS), "no_role",
                                                  !!(verb->flags & API_NO_ROLE), "no_login",
                                                  !!(verb->flags & API_NO_LOGIN), "args",
                                                  sample_args(verb, "no such thing")));
    int failed = json_dumpf(list, stdout, JSON_COMPACT);
    json_decref(list);
    return failed != 0;
}
