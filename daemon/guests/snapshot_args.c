/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/guests/snapshot_args.h"

#include "base/rpc.h"
#include "base/text.h"

#include <string.h>

#define NAME_RULE                                                                                \
    " has a name of 1 to 63 letters, digits, dots, dashes and underscores, that begins with no " \
    "dot or dash"

const char *
snapshot_args_check(const char *verb, const json_t *args)
{
    const char *guest = rpc_args_text(args, "guest"), *snapshot = rpc_args_text(args, "snapshot");
    const char *to = rpc_args_text(args, "to");
    bool clones = !strcmp(verb, "snapshot.clone");
    bool optional = clones || !strcmp(verb, "snapshot.create") || !strcmp(verb, "snapshot.list");
    if (!guest || text_check_name(guest))
        return "a valid guest name is required";
    if (snapshot ? text_check_name(snapshot) : !optional)
        return "a snapshot" NAME_RULE;
    return clones && (!to || text_check_name(to)) ? "a guest" NAME_RULE : NULL;
}
