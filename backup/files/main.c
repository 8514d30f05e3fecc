/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella-files LIBRARY: answers the calls of botella-backup from within a jail; see serve.c. */
#include "backup/files/link.h"
#include "backup/files/tree.h"
#include "base/helper.h"
#include "base/scope.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

static int
carry_out(struct files_tree *tree, const struct rpc_message *call, json_t *result)
{
    static const struct {
        const char *name;
        files_call *function;
    } calls[] = {
        { "launch", files_tree_launch },
        { "files.readdir", files_tree_list },
        { "files.open", files_tree_open },
        { "files.read", files_tree_read },
    };

    for (size_t i = 0; call->name && i < ARRAY_SIZE(calls); i++)
        if (strcmp(calls[i].name, call->name) == 0)
            return calls[i].function(tree, call->body, result);
    return files_tree_fail(tree, -ENOSYS, "botella-files does not know this call");
}

/* Returns when botella-backup has gone, or the appliance is not running after a call. */
static void
answer_calls(struct files_tree *tree, struct files_link *link)
{
    struct rpc_message call;
    while (files_link_receive(link, UINT64_MAX, &call) == 0) {
        json_t *result = json_object();
        int error = carry_out(tree, &call, result);
        int lost = files_link_answer(link, call.id, result, error, tree->why);
        rpc_message_clear(&call);

        if (lost || !tree->g || tree->library.is_config(tree->g))
            return;
    }
}

int
main(int argc, char **argv)
{
    static struct files_tree tree;
    static struct files_link link = { .fd = HELPER_FD };

    if (argc != 2 || fcntl(HELPER_FD, F_SETFD, FD_CLOEXEC)) {
        fprintf(stderr, "botella-files is started by botellad; use: botella file --help\n");
        return 2;
    }

    const char *failure = files_library_load(argv[1], &tree.library);
    if (failure)
        files_tree_fail(&tree, 0, FILES_NOT_INSTALLED " (%s)", failure);

    /* The first message answers no call: it says that the sockets of the disks are listening. */
    int lost = files_link_answer(&link, 0, json_object(), failure ? -ENOPKG : 0, tree.why);
    if (!lost && !failure)
        answer_calls(&tree, &link);

    _exit(0); /* as process 1 of the jail, it takes the appliance along */
}
