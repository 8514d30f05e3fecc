/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella-export: history_export() in its own process, as an ODBC driver may hang or crash.  The
 * input also has "connection" and "credentials", the path of a file. */
#include "backup/target/credentials.h"
#include "base/helper_main.h"
#include "base/rpc.h"
#include "base/table.h"
#include "history/odbc.h"

static json_t *
work(const json_t *input)
{
    struct credentials credentials;
    struct target_error why;
    if (credentials_read(rpc_args_text(input, "credentials"), &credentials, &why))
        return json_pack("{s:o}", "error", rpc_json_text(why.text));
    return history_export(json_text(input, "connection"), credentials.user, credentials.password,
                          input);
}

int
main(void)
{
    return helper_main(work);
}
