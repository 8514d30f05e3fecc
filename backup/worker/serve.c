/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The process that serves one unfinished disk to one QEMU.  It does not depend on botellad.
 *
 *      NBD threads     the guest's I/O; they fetch what is absent, and wait while the target fails
 *      background      fetches the rest on a connection of its own, and finishes the disk
 *      main            flushes and reports every second; exits as soon as QEMU has left
 */
#include "backup/worker/unfinished.h"

#include "backup/reader.h"
#include "base/clock.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "hypervisor/conf/guest_drill.h"
#include "hypervisor/host/nbd_server.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>

#define TICK_MS 1000
#define RETRY_MS 1000
#define DAMAGE_RETRY_MS 10000
#define SECTOR_BYTES 512

struct server {
    int fd; /* the connection to QEMU */
    struct unfinished disk;
    bool is_short_lived; /* the copy of a drill: it needs only what it reads */
    _Atomic uint64_t done_bytes;
    atomic_bool source_changed; /* cancels the background's attempt, and ends its pause */
    pthread_mutex_t finishing;  /* keeps the process from exiting with half of its files removed */
    atomic_bool finished;       /* the disk is complete and has its name */

    pthread_mutex_t fetching; /* guards what follows */
    struct unfinished_origin origin;
    struct backup_reader *reader; /* NULL: not connected */

    pthread_mutex_t reporting;   /* guards what follows */
    struct target_error trouble; /* explains 'error' */
    int error;                   /* of the background; 0 while it makes progress */
};

/* --- the status ------------------------------------------------------------------------------- */

static void
note_outcome(struct server *server, int error, const struct target_error *why)
{
    SCOPED_LOCK(&server->reporting);
    if (error && error != server->error)
        fprintf(stderr, "%s: the restore is stalled: %s\n", server->disk.file, why->text);
    if (error)
        server->trouble = *why;
    server->error = error;
}

static json_t *
status_of(struct server *server, const json_t *source)
{
    SCOPED_LOCK(&server->reporting);
    json_t *status = json_pack("{s:I, s:O*}", "done_bytes", (json_int_t)server->done_bytes,
                               "attempt", json_object_get(source, "attempt"));
    if (server->error && !server->source_changed) {
        json_object_set_new(status, "error", rpc_json_text(server->trouble.text));
        json_object_set_new(status, "damaged", json_boolean(backup_is_damage(server->error)));
    }
    return status;
}

/* Without a background, the guest's reads tell the drill how the target fares.  Damage stays, and
 * is stored before the guest learns of it. */
static void
report_demand(struct server *server, int error, const struct target_error *why)
{
    pthread_mutex_lock(&server->reporting);
    bool is_damaged = backup_is_damage(server->error);
    pthread_mutex_unlock(&server->reporting);
    if (is_damaged)
        return;

    note_outcome(server, error, why);
    if (error)
        unfinished_set_status(&server->disk, status_of(server, NULL));
}

/* --- on demand -------------------------------------------------------------------------------- */

static void
disconnect(struct server *server)
{
    backup_reader_close(server->reader);
    server->reader = NULL;
    unfinished_disconnect(&server->origin);
}

static int
connect_reader(struct server *server, struct target_error *why)
{
    struct unfinished_origin *origin = &server->origin;
    int error = unfinished_connect(&server->disk, (struct backup_store_config){ 0 }, origin, why);
    if (!error)
        error = backup_reader_open(origin->store, origin->point, origin->file, &server->reader,
                                   why);
    if (error)
        disconnect(server);
    return error;
}

/* '*ret_is_lost': a new connection has found the point, but not this block. */
static int
try_fetch(struct server *server, void *buffer, size_t size, uint64_t offset, bool *ret_is_lost,
          struct target_error *why)
{
    SCOPED_LOCK(&server->fetching);

    bool is_new = !server->reader;
    int error = is_new ? connect_reader(server, why) : 0;
    if (error)
        return error;

    error = backup_reader_read(server->reader, buffer, size, offset, why);
    *ret_is_lost = is_new && backup_is_damage(error);
    if (*ret_is_lost)
        fprintf(stderr, "%s: read error: %s\n", server->disk.file, why->text);
    if (error)
        disconnect(server);
    return error;
}

/* Waits for the target without limit, so that an outage is no I/O error to the guest.  It fails
 * only if the block is lost, or has become present meanwhile, which the overlay notices. */
static int
fetch(void *arg, void *buffer, size_t size, uint64_t offset)
{
    struct server *server = arg;
    for (unsigned tries = 0;; tries++) {
        struct target_error why;
        bool is_lost = false;
        int error = try_fetch(server, buffer, size, offset, &is_lost, &why);
        if (server->is_short_lived)
            report_demand(server, error && !is_lost ? -EAGAIN : error, &why);
        if (!error || is_lost || backup_overlay_has(server->disk.overlay, offset))
            return error;
        if (tries)
            clock_sleep_ms(RETRY_MS);
    }
}

static int
execute(void *overlay, const struct nbd_io *io)
{
    if (io->command == NBD_READ)
        return backup_overlay_read(overlay, io->buffer, io->length, io->offset);
    if (io->command == NBD_FLUSH)
        return backup_overlay_flush(overlay);
    if (io->command != NBD_WRITE && io->command != NBD_TRIM)
        return -EINVAL;

    int error = backup_overlay_write(overlay, io->command == NBD_WRITE ? io->buffer : NULL,
                                     io->length, io->offset);
    if (error || !io->fua)
        return error;
    return backup_overlay_flush(overlay);
}

static void *
run_nbd(void *arg)
{
    struct server *server = arg;
    const struct nbd_device device = { .size = server->disk.config.size,
                                       .block_bytes = SECTOR_BYTES,
                                       .can_trim = true,
                                       .execute = execute,
                                       .arg = server->disk.overlay };

    nbd_server_run(server->fd, &device);
    shutdown(server->fd, SHUT_RDWR);
    return NULL;
}

/* --- the background --------------------------------------------------------------------------- */

static void
on_progress(void *arg, uint64_t done, uint64_t total)
{
    struct server *server = arg;
    (void)total;
    if (done <= server->done_bytes)
        return;

    server->done_bytes = done;
    note_outcome(server, 0, NULL);
}

static int
fetch_rest(struct server *server, struct target_error *why)
{
    const struct backup_store_config config = { .cancel = &server->source_changed,
                                                .progress = on_progress,
                                                .arg = server };
    struct unfinished_origin origin;
    uint64_t done = 0;

    int error = unfinished_connect(&server->disk, config, &origin, why);
    if (!error)
        error = unfinished_fetch_all(&server->disk, &origin, &done, why);
    unfinished_disconnect(&origin);
    return error;
}

/* A test copy that was kept must not depend on its point. */
static bool
is_short_lived(const char *folder)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/" GUEST_CONF_NAME, folder);

    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    return conf && guest_conf_read(path, NULL, conf) == 0 && guest_gives_way(conf);
}

static int
finish(struct server *server, struct target_error *why)
{
    SCOPED_LOCK(&server->finishing);
    return unfinished_finish(&server->disk, why);
}

static void *
run_background(void *arg)
{
    struct server *server = arg;
    struct target_error why;

    if (server->is_short_lived)
        return NULL;

    for (;;) {
        /* An attempt with the former source may have failed after the change. */
        if (server->source_changed) {
            note_outcome(server, 0, NULL);
            server->source_changed = false;
        }

        int error = 0;
        if (!backup_overlay_is_complete(server->disk.overlay))
            error = fetch_rest(server, &why);
        if (!error)
            error = finish(server, &why);
        if (!error)
            break;

        note_outcome(server, error == -ECANCELED ? 0 : error, &why);
        uint64_t until_ms = clock_now_ms() + (backup_is_damage(error) ? DAMAGE_RETRY_MS : RETRY_MS);
        while (!server->source_changed && clock_now_ms() < until_ms)
            clock_sleep_ms(RETRY_MS / 10);
    }

    server->finished = true;
    return NULL;
}

/* --- the main thread -------------------------------------------------------------------------- */

/* A repeated botella restore replaces the source. */
static void
follow_source(struct server *server, json_t **source)
{
    json_t *now = unfinished_source(&server->disk);
    if (now && !json_equal(now, *source)) {
        server->source_changed = true;
        json_decref(*source);
        *source = json_incref(now);
    }
    json_decref(now);
}

static void
watch(struct server *server)
{
    struct pollfd hangup = { .fd = server->fd, .events = POLLRDHUP };
    json_t *source = unfinished_source(&server->disk);

    while (poll(&hangup, 1, TICK_MS) <= 0) {
        if (server->finished)
            continue;
        follow_source(server, &source);
        unfinished_set_status(&server->disk, status_of(server, source));
        (void)!backup_overlay_flush(server->disk.overlay);
    }

    json_decref(source);
    pthread_mutex_lock(&server->finishing); /* for good */
}

static int
start(struct server *server, struct target_error *why)
{
    int error = unfinished_open(&server->disk, why);
    if (error)
        return error;
    if (!backup_overlay_is_complete(server->disk.overlay)) {
        error = connect_reader(server, why);
        if (error)
            return error;
    }

    pthread_t background, nbd;
    if (pthread_create(&background, NULL, run_background, server) ||
        pthread_create(&nbd, NULL, run_nbd, server))
        return backup_fail(why, -EAGAIN, "cannot start a thread");
    pthread_detach(background);
    pthread_detach(nbd);
    return 0;
}

/* The other threads may hang at the target: they end with the process. */
int
unfinished_serve(int fd, const char *folder, const char *file)
{
    static struct server server = { .finishing = PTHREAD_MUTEX_INITIALIZER,
                                    .fetching = PTHREAD_MUTEX_INITIALIZER,
                                    .reporting = PTHREAD_MUTEX_INITIALIZER };
    signal(SIGPIPE, SIG_IGN);
    server.fd = fd;
    server.is_short_lived = is_short_lived(folder);
    server.disk = (struct unfinished){
        .folder = folder,
        .file = file,
        .config = { .fetch = fetch, .arg = &server },
    };

    struct target_error why;
    int error = start(&server, &why);
    if (error) {
        backup_fail(&why, error, "cannot continue restoring %s: %s", file, why.text);
        nbd_server_refuse(fd, why.text);
        return 1;
    }

    watch(&server);
    return backup_overlay_flush(server.disk.overlay) ? 1 : 0;
}
