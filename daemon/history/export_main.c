/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella-export: history_export() in its own process, as an ODBC driver may hang or crash.  The
 * input also has "connection" and "credentials", the path of a file. */
#include "backup/target/target.h"
#include "base/credentials.h"
#include "base/op_serve.h"
#include "base/rpc.h"
#include "base/table.h"
#include "history/odbc.h"

#include <errno.h>

static int
run(struct op *op, const char *call)
{
    struct credentials credentials;
    struct target_error why;
    (void)call;

    if (credentials_read(rpc_args_text(op->args, "credentials"), &credentials, why.text,
                         sizeof why.text))
        return op_fail(op, -EIO, "%s", why.text);

    json_t *result = history_export(json_str(op->args, "connection"), credentials.user,
                                    credentials.password, op->args);
    return json_object_update_new(op->result, result) ? -ENOMEM : 0;
}

int
main(void)
{
    static struct op op;
    return op_serve(&op, run, OP_KILLED);
}
