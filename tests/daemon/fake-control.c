/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A scripted control socket: fake-control SOCKET DIR CALL...
 *
 * Answers each CALL with the contents of DIR/CALL.json, or never if that file does not exist.
 * Prints each call with its arguments.
 */
#include "base/rpc.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

static void
on_call(struct rpc_request *request, json_t *args, void *data)
{
    char path[PATH_MAX];
    char *text = json_dumps(args, JSON_COMPACT | JSON_SORT_KEYS);
    printf("%s %s\n", rpc_request_verb(request), text);
    free(text);
    snprintf(path, sizeof path, "%s/%s.json", (const char *)data, rpc_request_verb(request));
    json_t *answer = json_load_file(path, 0, NULL);
    if (answer)
        rpc_request_result(request, answer);
}

int
main(int argc, char **argv)
{
    struct rpc_server *server;
    if (argc < 4)
        return 2;
    setvbuf(stdout, NULL, _IOLBF, 0);
    qb_loop_t *loop = qb_loop_create();
    struct rpc_verbs *verbs = rpc_verbs_new();
    for (int i = 3; i < argc; i++)
        if (rpc_verbs_add(verbs, argv[i], on_call, argv[2]))
            return 1;
    if (rpc_server_open(loop, argv[1], verbs, &server))
        return 1;
    qb_loop_run(loop);
    return 0;
}
