/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A botellad without guests, for tests of what asks it: serves SOCKET.  A migration ends only when it is cancelled; DEAF: not even then.
 * Each call is a line on standard output.  A file $ANSWERS/CALL.json is the answer to CALL, which is logged with its arguments.
 */
#include "base/rpc.h"
#include "base/scope.h"

#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct rpc_request *moving;
static struct rpc_server *server;
static bool deaf;

static void
on_migrate(struct rpc_request *request, json_t *args, void *data)
{
    const char *guest = rpc_args_text(args, "guest");
    bool cancel = json_is_true(json_object_get(args, "cancel"));
    (void)data;
    printf("%s %s\n", cancel ? "cancel" : "migrate", guest);
    if (!cancel)
        moving = request;
    if (!cancel || deaf)
        return;
    rpc_request_error(moving, -ECANCELED, "guest %s was cancelled", guest);
    rpc_request_result(request, NULL);
    moving = NULL;
}

static void
on_plan(struct rpc_request *request, json_t *args, void *data)
{
    (void)args, (void)data;
    rpc_request_result(request, json_pack("[{s:s, s:s, s:n, s:b}, {s:s, s:s, s:n, s:b}]", "guest", "db", "to", "h2", "why", "soon", false,
                                          "guest", "mail", "to", "h2", "why", "soon", false));
}

static void
on_maintenance(struct rpc_request *request, json_t *args, void *data)
{
    (void)args, (void)data;
    rpc_request_result(request, json_object());
}

/* Returns the file $ANSWERS/CALL.SUFFIX, or NULL. */
static json_t *
canned(const char *call, const char *suffix)
{
    char path[4096];
    snprintf(path, sizeof path, "%s/%s.%s", getenv("ANSWERS"), call, suffix);
    return json_load_file(path, 0, NULL);
}

static void
send_events(json_t *events)
{
    json_t *event;
    size_t i;
    json_array_foreach(events, i, event)
        rpc_server_event(server, "cluster.event", json_incref(event));
    json_decref(events);
}

/* An array is paged.  The events in CALL.before and CALL.after surround the answer. */
static void
on_canned(struct rpc_request *request, json_t *args, void *call)
{
    json_t *answer = canned(call, "json"), *limit = json_object_get(args, "limit");
    printf("%s ", (const char *)call);
    json_dumpf(args, stdout, JSON_COMPACT | JSON_SORT_KEYS);
    printf("\n");
    for (json_int_t skip = json_integer_value(json_object_get(args, "offset")); skip > 0; skip--)
        json_array_remove(answer, 0);
    while (limit && json_array_remove(answer, (size_t)json_integer_value(limit)) == 0)
        continue;
    send_events(canned(call, "before"));
    rpc_request_result(request, answer);
    send_events(canned(call, "after"));
}

static int
add_canned(struct rpc_verbs *verbs)
{
    static glob_t files;                /* the verbs keep their names */
    char pattern[4096];
    if (!getenv("ANSWERS"))
        return 0;
    snprintf(pattern, sizeof pattern, "%s/*.json", getenv("ANSWERS"));
    int error = glob(pattern, 0, NULL, &files);
    for (size_t i = 0; !error && i < files.gl_pathc; i++) {
        char *call = strrchr(files.gl_pathv[i], '/') + 1;
        *strrchr(call, '.') = '\0';
        error = rpc_verbs_add(verbs, call, on_canned, call);
    }
    return error;
}

int
main(int argc, char **argv)
{
    static const struct { const char *name; rpc_handler *handler; } table[] = {
        { "guest.migrate", on_migrate }, { "host.plan", on_plan }, { "host.maintenance", on_maintenance },
    };
    if (argc < 2)
        return 2;
    deaf = argc > 2;
    setvbuf(stdout, NULL, _IOLBF, 0);
    qb_loop_t *loop = qb_loop_create();
    struct rpc_verbs *verbs = rpc_verbs_new();
    if (add_canned(verbs))
        return 1;
    for (size_t i = 0; !getenv("ANSWERS") && i < ARRAY_SIZE(table); i++)
        if (rpc_verbs_add(verbs, table[i].name, table[i].handler, NULL))
            return 1;
    if (rpc_server_open(loop, argv[1], verbs, &server))
        return 1;
    qb_loop_run(loop);
    return 0;
}
