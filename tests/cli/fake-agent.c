/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A botellad without guests, for tests of what asks it: serves SOCKET.  A migration or an evacuation is a task that ends only when it is
 * cancelled; DEAF: not even then.  A shutdown is a task that cannot be cancelled.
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
static const char *target;
static bool deaf;

static void
on_task(struct rpc_request *request, json_t *args, void *data)
{
    const char *guest = rpc_args_text(args, "guest");
    (void)data;
    moving = request;
    target = guest;
    rpc_request_progress(request, json_pack("{s:s}", "task", "alpha:7"));
    if (!guest)
        rpc_request_progress(request, json_pack("{s:s, s:{s:s, s:s, s:s}}", "text", "evacuating", "moved",
                                                "guest", "app", "from", "alpha", "to", "h2"));
    printf("%s %s\n", rpc_request_verb(request), guest ? guest : rpc_args_text(args, "host"));
}

static void
on_cancel(struct rpc_request *request, json_t *args, void *data)
{
    const char *call = rpc_request_verb(moving);
    (void)data;
    printf("cancel %s\n", rpc_args_text(args, "task"));
    if (deaf)
        return;
    if (strcmp(call, "guest.shutdown") == 0) {
        rpc_request_error(request, BOT_EREFUSED, "the task cannot be cancelled");
        return;
    }
    if (strcmp(call, "guest.migrate") == 0)
        rpc_request_error(moving, -ECANCELED, "guest %s was cancelled", target);
    else
        rpc_request_result(moving, json_pack("{s:s, s:[{s:s, s:s, s:s}], s:[{s:s, s:s}, {s:s, s:s}], s:{s:s, s:i, s:s}}", "host", "alpha",
                                             "moved", "guest", "app", "from", "alpha", "to", "h2",
                                             "left", "guest", "db", "why", "guest db was cancelled", "guest", "mail", "why", "not tried any more",
                                             "incomplete", "code", "ECANCELED", "number", -ECANCELED,
                                             "message", "the evacuation was cancelled"));
    rpc_request_result(request, NULL);
    moving = NULL;
}

static void
on_show(struct rpc_request *request, json_t *args, void *data)
{
    (void)args, (void)data;
    rpc_request_result(request, json_pack("{s:s}", "state", moving ? "running" : "cancelled"));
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
        { "guest.migrate", on_task }, { "host.evacuate", on_task }, { "guest.shutdown", on_task }, { "task.cancel", on_cancel },
        { "task.show", on_show },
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
