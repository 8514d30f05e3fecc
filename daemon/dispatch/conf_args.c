/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/dispatch/conf_args.h"

#include "base/conf.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "templates/pieces.h"

#include <string.h>

static void
visit_set(conf_arg_visitor *visit, void *arg, const char *key, const char *value)
{
    if (key && value && *value)
        visit(arg, key, value);
}

static void
visit_text(conf_arg_visitor *visit, void *arg, const json_t *pieces)
{
    CLEANUP_FREE char *text = pieces_join(pieces);
    struct conf *conf = NULL;
    struct conf_error why;
    if (!text || conf_parse("", text, strlen(text), &conf, &why))
        return;

    for (size_t i = 0; i < conf->count; i++)
        visit_set(visit, arg, conf->entries[i].key, conf->entries[i].value);
    conf_free(conf);
}

void
conf_args_each(const struct api_verb *verb, const json_t *args, conf_arg_visitor *visit, void *arg)
{
    const char *key;
    json_t *value;

    if (api_verb_param(verb, "conf"))
        json_object_foreach(json_object_get(args, "conf"), key, value)
            visit_set(visit, arg, key, json_string_value(value));
    if (api_verb_checks(verb, API_CHECK_KEY))
        visit_set(visit, arg, rpc_args_text(args, "key"), rpc_args_text(args, "value"));
    if (api_verb_checks(verb, API_CHECK_TEXT))
        visit_text(visit, arg, json_object_get(args, "text"));
}
