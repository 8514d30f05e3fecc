/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The part of botellad for single files: it keeps the open views, each a botella-backup process
 * (backup/files/serve.c), and passes the calls files.* on to them.
 *
 * The dispatcher checks every call against the guest that it names, so that must be the view's.
 * The view of a restore point has no guest, which takes a role on the cluster.
 */
#include "daemon/parts.h"

#include "base/clock.h"
#include "base/runner.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "cluster/pki.h"
#include "daemon/backup/backup_worker.h"
#include "daemon/zones/zones.h"

#include <errno.h>
#include <string.h>

#define VIEWS_MAX 4 /* each has a virtual machine */
#define CALLS_MAX 16
#define OPEN_FILES_MAX 256
#define IDLE_MS 300000
#define YIELD_MS 30000  /* after this long unused, a view makes room for another */
#define BUSY_MS 1800000 /* more than the worker's own limits */
#define GRACE_MS 5000
#define ID_BYTES 16

struct view {
    struct view *next;
    struct files *files;
    struct run *run;
    json_t *args;   /* of the call that has opened it */
    json_t *handle; /* NULL: it is not open yet */
    json_t *paths;  /* { PATH: true } after files.open */
    char user[sizeof((struct rpc_peer){ 0 }.user)];
    struct rpc_request *opener, *closer;
    unsigned calls; /* in progress */
    uint64_t used_ms;
    qb_loop_timer_handle timer;
    bool is_closing;
};

struct files {
    struct agent *agent;
    struct view *views;
    struct runner runner;
};

struct relayed {
    struct view *view;
    struct rpc_request *request;
    json_t *opens; /* a path, or NULL */
};

/* --- the life of a view ----------------------------------------------------------------------- */

static void
close_view(void *data)
{
    struct view *view = data;
    view->is_closing = true;
    run_cancel(view->run);
}

static void
on_unused(void *data)
{
    struct view *view = data;
    view->timer = 0;
    close_view(view);
}

static void
note_use(struct view *view)
{
    view->used_ms = clock_now_ms();
    agent_timer(view->files->agent, &view->timer, view->calls || view->opener ? BUSY_MS : IDLE_MS,
                on_unused, view);
}

static void
on_ended(void *data, const struct rpc_answer *outcome)
{
    struct view *view = data;
    struct view **link = &view->files->views;
    while (*link != view)
        link = &(*link)->next;
    *link = view->next;
    agent_timer_stop(view->files->agent, &view->timer);

    if (view->opener) {
        bool is_known = outcome->error && outcome->error != BOT_EUNKNOWN;
        rpc_request_on_gone(view->opener, NULL, NULL);
        rpc_request_error(view->opener, is_known ? outcome->error : -EIO, "%s",
                          outcome->error ? outcome->message : "cancelled");
    }
    if (view->closer)
        rpc_request_result(view->closer, json_object());

    json_decref(view->args);
    json_decref(view->handle);
    json_decref(view->paths);
    free(view);
}

/* The id names the source, so that the audit records of files.open do. */
static void
on_progress(void *data, json_t *progress)
{
    struct view *view = data;
    struct rpc_request *opener = view->opener;
    json_t *opened = json_object_get(progress, "opened");
    const char *snapshot = rpc_args_text(view->args, "snapshot");
    /* The caller receives the handle and sends it back, with "-" for a missing part. */
    const char *guest = text_or_dash(json_str(view->args, "guest"));
    char unique[2 * ID_BYTES + 1];

    if (opener && !opened)
        rpc_request_progress(opener, json_incref(progress));
    if (!opener || !opened || view->is_closing)
        return;
    if (pki_random_hex(unique, ID_BYTES)) {
        close_view(view);
        return;
    }

    view->handle =
        json_pack("{s:s*, s:s*, s:s, s:o}", "guest", snapshot ? guest : NULL, "volume",
                  snapshot ? text_or_dash(json_str(view->args, "volume")) : NULL, "host",
                  view->files->agent->host.name, "view",
                  json_sprintf("%s@%s:%s", guest,
                               snapshot ? snapshot : text_or_dash(json_str(opened, "point")),
                               unique));
    json_t *result = json_pack("{s:O, s:s*}", "handle", view->handle, "snapshot", snapshot);
    json_object_update(result, opened);

    view->opener = NULL;
    note_use(view);
    rpc_request_on_gone(opener, NULL, NULL);
    rpc_request_result(opener, result);
}

/* A caller may have left without files.close.  Returns whether there is room for another view. */
static bool
make_room(struct files *files)
{
    struct view *oldest = NULL;
    unsigned count = 0;
    for (struct view *view = files->views; view; view = view->next) {
        if (view->is_closing)
            continue;
        count++;
        bool is_idle = view->handle && !view->calls;
        if (is_idle && (!oldest || view->used_ms < oldest->used_ms))
            oldest = view;
    }

    if (count < VIEWS_MAX)
        return true;
    if (!oldest || clock_now_ms() - oldest->used_ms < YIELD_MS)
        return false;
    close_view(oldest);
    return true;
}

static json_t *
our_zones(struct agent *agent)
{
    const char *names[ROSTER_ZONES_MAX + 1];
    json_t *zones = json_array();
    for (unsigned i = 0, count = zones_served(agent, agent->host.name, names); i < count; i++)
        json_array_append_new(zones, json_string(names[i]));
    return zones;
}

/* 'volume' is that of a snapshot's guest; NULL for a restore point. */
static void
open_view(struct files *files, struct rpc_request *request, json_t *args,
          const struct volume *volume)
{
    struct agent *agent = files->agent;
    json_auto_t *work = json_copy(args);
    json_t *context = backup_worker_context(agent);
    if (volume)
        json_object_update_new(context,
                               json_pack("{s:s++, s:s}", "folder", volume->mount_point, "/vms/",
                                         json_str(args, "guest"), "zone", volume->zone));
    json_object_update_new(context, json_pack("{s:o, s:s*, s:o}", "appliance",
                                              json_sprintf("%s/appliance", agent->host.state_dir),
                                              "accel", rpc_args_text(agent->offer, "accel"),
                                              "zones", our_zones(agent)));
    json_object_set_new(work, "context", context);

    if (!make_room(files)) {
        rpc_request_error(request, -EBUSY,
                          "%d snapshots or backups are open on host %s, which is the limit; try "
                          "again later, or use --on HOST",
                          VIEWS_MAX, agent->host.name);
        return;
    }

    struct view *view = malloc(sizeof *view);
    if (!view) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }
    *view = (struct view){
        .next = files->views,
        .files = files,
        .args = json_copy(args),
        .paths = json_object(),
        .opener = request,
    };
    text_copy(view->user, rpc_request_peer(request)->user);
    files->views = view;

    const struct run_config config = {
        .arg = view,
        .done = on_ended,
        .observe = on_progress,
        .ret_run = &view->run,
        .process = { HELPER_BACKUP, "files.serve", work, .grace_ms = GRACE_MS },
    };
    if (!run_start(&files->runner, &config))
        return;
    rpc_request_on_gone(request, close_view, view);
    note_use(view);
}

static void
on_browse_backup(struct rpc_request *request, json_t *args, void *data)
{
    open_view(data, request, args, NULL);
}

static void
on_browse_snapshot(struct rpc_request *request, json_t *args, void *data)
{
    struct files *files = data;
    const char *guest = json_str(args, "guest");
    const char *snapshot = json_str(args, "snapshot");
    const char *name = files->agent->volumes ? rpc_args_text(args, "volume") : NULL;
    const struct volume *volume = name ? volumes_find(files->agent->volumes, name) : NULL;
    if (text_check_name(guest) || text_check_name(snapshot))
        rpc_request_error(request, -EINVAL, "invalid name of a guest or snapshot");
    else if (!volume || !volume->known)
        rpc_request_error(request, -ENOENT, "there is no guest %s on the volumes of host %s", guest,
                          files->agent->host.name);
    else
        open_view(files, request, args, volume);
}

/* --- calls on a view -------------------------------------------------------------------------- */

static bool
is_named(const struct view *view, const json_t *args)
{
    static const char *const keys[] = { "view", "guest", "volume" };
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        const char *ours = rpc_args_text(view->handle, keys[i]);
        const char *given = rpc_args_text(args, keys[i]);
        bool is_same = ours && given ? strcmp(ours, given) == 0 : ours == given;
        if (!is_same)
            return false;
    }
    return true;
}

static void
refuse_closed(struct rpc_request *request)
{
    rpc_request_error(request, -EPIPE, "the snapshot or backup has been closed; open it again");
}

/* Returns the caller's view, or answers the request and returns NULL. */
static struct view *
find_view(struct files *files, struct rpc_request *request, const json_t *args)
{
    for (struct view *view = files->views; view; view = view->next)
        if (!view->is_closing && is_named(view, args) &&
            strcmp(view->user, rpc_request_peer(request)->user) == 0)
            return view;
    refuse_closed(request);
    return NULL;
}

static void
on_relayed(void *data, const struct rpc_answer *answer)
{
    struct relayed *relayed = data;
    struct view *view = relayed->view;
    view->calls--;
    note_use(view);

    if (relayed->opens && !answer->error) {
        json_object_del(view->paths, json_string_value(relayed->opens)); /* it becomes the newest */
        json_object_set_new(view->paths, json_string_value(relayed->opens), json_true());
    }
    if (json_object_size(view->paths) > OPEN_FILES_MAX)
        json_object_del(view->paths, json_object_iter_key(json_object_iter(view->paths)));

    if (answer->error == BOT_EUNKNOWN || answer->error == -ECANCELED)
        refuse_closed(relayed->request);
    else if (answer->error)
        rpc_request_error(relayed->request, answer->error, "%s", answer->message);
    else
        rpc_request_result(relayed->request, json_incref(answer->result));

    json_decref(relayed->opens);
    free(relayed);
}

static void
on_call(struct rpc_request *request, json_t *args, void *data)
{
    const char *call = rpc_request_verb(request);
    json_t *path = json_object_get(args, "path");
    struct view *view = find_view(data, request, args);
    if (!view)
        return;
    if (!strcmp(call, "files.read") && !json_object_get(view->paths, json_string_value(path))) {
        rpc_request_error(request, -EINVAL, "call files.open for this path first");
        return;
    }

    struct relayed *relayed = view->calls < CALLS_MAX ? malloc(sizeof *relayed) : NULL;
    if (!relayed) {
        rpc_request_error(request, -EBUSY, "too many calls on this view; the limit is %d at a time",
                          CALLS_MAX);
        return;
    }
    *relayed = (struct relayed){
        .view = view,
        .request = request,
        .opens = strcmp(call, "files.open") ? NULL : json_incref(path),
    };
    view->calls++;
    if (view->calls == 1) /* further calls must not keep a worker alive that hangs */
        note_use(view);

    if (run_call_process(view->run, call,
                         json_pack("{s:O*, s:O*}", "path", path, "offset",
                                   json_object_get(args, "offset")),
                         &(struct rpc_callback){ .done = on_relayed, .data = relayed }))
        on_relayed(relayed, &(struct rpc_answer){ BOT_EUNKNOWN, "", NULL });
}

/* It is answered when the worker has let go of the volume. */
static void
on_close(struct rpc_request *request, json_t *args, void *data)
{
    struct view *view = find_view(data, request, args);
    if (!view)
        return;
    view->closer = request;
    close_view(view);
}

static void
close_part(void *self)
{
    struct files *files = self;
    runner_stop(&files->runner);
    free(files);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    static const struct {
        const char *call;
        rpc_handler *handler;
    } calls[] = {
        { "snapshot.browse", on_browse_snapshot },
        { "backup.browse", on_browse_backup },
        { "files.readdir", on_call },
        { "files.open", on_call },
        { "files.read", on_call },
        { "files.close", on_close },
    };
    struct files *files = malloc(sizeof *files);
    if (!files)
        return -ENOMEM;

    for (size_t i = 0; i < ARRAY_SIZE(calls); i++) {
        int error = rpc_verbs_add(agent->verbs, calls[i].call, calls[i].handler, files);
        if (error) {
            free(files);
            return error;
        }
    }

    *files = (struct files){
        .agent = agent,
        .runner = { agent->loop, 2 * VIEWS_MAX, "file readers" },
    };
    *ret_self = files;
    return 0;
}

const struct agent_part part_files = { .name = "files", .open = open_part, .close = close_part };
