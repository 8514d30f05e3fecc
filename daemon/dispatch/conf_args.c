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
conf_args_each(const char *call, const json_t *args, conf_arg_visitor *visit, void *arg)
{
    const char *key;
    json_t *value;
    if (!strcmp(call, "guest.create") || !strcmp(call, "guest.set") ||
        !strcmp(call, "template.deploy") || !strcmp(call, "guest.provision") ||
        !strcmp(call, "guest.import"))
        json_object_foreach(json_object_get(args, "conf"), key, value)
            visit_set(visit, arg, key, json_string_value(value));
    if (!strcmp(call, "guest.set"))
        visit_set(visit, arg, rpc_args_text(args, "key"), rpc_args_text(args, "value"));
    if (!strcmp(call, "guest.edit"))
        visit_text(visit, arg, json_object_get(args, "text"));
}
