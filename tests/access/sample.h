/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Valid arguments for any verb, derived from the table. */
#ifndef BOTELLA_TESTS_ACCESS_SAMPLE_H
#define BOTELLA_TESTS_ACCESS_SAMPLE_H

#include "api/verb.h"

#include <jansson.h>
#include <string.h>

/* Has the required parameters, and those that name a guest, host, volume or zone, which are "x".
 * Other texts are 'text'.  A verb that has a dry run only does that. */
static inline json_t *
sample_args(const struct api_verb *verb, const char *text)
{
    json_t *args = json_object();
    for (const struct api_param *param = verb->params; param->key; param++) {
        bool is_object = !strcmp(param->key, "guest") || !strcmp(param->key, "volume") ||
                         !strcmp(param->key, "zone") ||
                         (!strcmp(param->key, "host") &&
                          (param->flags & API_REQUIRED || !api_verb_param(verb, "guest")));
        bool wanted = param->flags & API_REQUIRED || is_object || !strcmp(param->key, "dry_run");
        if (!wanted || param->flags & API_CLIENT)
            continue;
        json_t *value = param->type == API_BOOL       ? json_true()
                        : param->type == API_INT      ? json_integer(param->min)
                        : param->type == API_LIST     ? json_array()
                        : param->type == API_SETTINGS ? json_object()
                        : !strcmp(param->key, "key")  ? json_string("description")
                                                      : json_string(is_object ? "x" : text);
        json_object_set_new(args, param->key, value);
    }
    return args;
}

#endif
