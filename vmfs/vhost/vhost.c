/* SPDX-License-Identifier: GPL-2.0-or-later */
/* See vhost.h.  A thread for each disk waits for its QEMU and does what that says; it also tries again what was held back. */
#include "vmfs/vhost/vhost.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/log.h"
#include "base/scope.h"
#include "vmfs/inode/writers.h"
#include "vmfs/vhost/vhost_session.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <sys/un.h>

#define RETRY_MS    1000
#define RECONNECT_MS 2000               /* QEMU reconnects every second */
#define PATIENCE_S  5
#define SILENT_MS   2000                /* a QEMU that has noticed its connection speaks at once */
#define SILENT_MS_MAX 3600000
#define IDLE_NS     (600 * NS_PER_S)    /* a disk without a QEMU for so long is another host's guest's by now */
#define STATE_BYTES (1024u * 1024u)

struct disk {
    LIST_ENTRY(disk) link;
    struct vhost_server *server;
    struct vhost_disk device;
    char guest[VMFS_GUEST_NAME_MAX + 1], socket[VHOST_SOCKET_MAX + 1];
    uid_t user;
    bool foreign, resumed;
    bool is_open;                       /* the file counts as open; only its thread uses this */
    int listener;
    int wake;                           /* eventfd: something is held back, or it is over */
    atomic_bool over;
    atomic_bool connected;
    atomic_bool unreachable;            /* its QEMU has no channel for our requests */
    bool closed;                        /* it has no thread and no socket; under the server's mutex */
    int silent_ms;                      /* when to report that its QEMU has said nothing yet; 0: it has */
    _Atomic uint64_t since_ns;          /* it is not */
    _Atomic int holds;                  /* the error because of which requests are held back; 0: none are */
    _Atomic int told;                   /* the same as others were told */
    bool lasting;                       /* and that a retry has failed too; only its thread uses this */
    pthread_t thread;
};

struct vhost_server {
    struct vhost_server_options options;
    struct vhost_pool *pool;
    pthread_mutex_t mutex;              /* over 'disks' */
    LIST_HEAD(, disk) disks;
};

/* --- one disk ------------------------------------------------------------------------------------------------------------------------- */

static void
wake(struct disk *disk)
{
    const uint64_t one = 1;
    (void)!write(disk->wake, &one, sizeof one);
}

/* Takes 'body'. */
static void
send_event(const struct disk *disk, const char *event, json_t *body)
{
    const struct vhost_server_options *options = &disk->server->options;
    json_object_set_new(body, "guest", json_string(disk->guest));
    json_object_set_new(body, "socket", json_string(disk->socket));
    if (options->event)
        options->event(options->arg, event, body);
    else
        json_decref(body);
}

static void
tell(const struct disk *disk, int error)
{
    if (error && !disk->lasting)
        log_warn("guest %s: requests to its disk are on hold: %s (%s)", disk->guest, bot_strerror(error), disk->socket);
    else if (!error)
        log_note("guest %s: requests to its disk have resumed (%s)", disk->guest, disk->socket);
    send_event(disk, disk->lasting ? "disk_fails" : "disk_waits",
               json_pack("{s:s?, s:b}", "why", error ? bot_strerror(error) : NULL, "full", error == -ENOSPC));
}

/* Less and less often: the guest may be paused, or have no driver for the disk. */
static void
tell_silence(struct disk *disk)
{
    send_event(disk, "disk_silent", json_object());
    disk->silent_ms = MIN_OF(disk->silent_ms * 2, SILENT_MS_MAX);
}

static void
on_hold(void *arg, int error)
{
    struct disk *disk = arg;
    atomic_store(&disk->holds, error);
    wake(disk);
}

/* Has what is held back done again, every second; says when it begins to wait, when a retry fails too, and when it has gone on. */
static void
retry(struct disk *disk)
{
    int error = atomic_exchange(&disk->holds, 0);       /* who is held back again says so */
    disk->lasting = error && error != -ENOSPC && disk->told;
    if (!error != !disk->told || disk->lasting)
        tell(disk, error);
    disk->told = error;
    for (unsigned n = 0; error && n < VHOST_QUEUES_MAX; n++)
        vhost_queue_retry(&disk->device.queues[n]);
}

/* Waits until 'fd' can be read.  False: it is over.  'session' may be NULL. */
static bool
wait_for(struct disk *disk, int fd, struct vhost_session *session)
{
    struct pollfd fds[] = { { .fd = fd, .events = POLLIN }, { .fd = disk->wake, .events = POLLIN } };
    uint64_t count;
    while (!disk->over) {
        if (session && !vhost_session_announce(session))
            log_warn("guest %s sees the new size of its disk only after it is started again (%s)", disk->guest, disk->socket);
        int got = poll(fds, 2, disk->silent_ms ? disk->silent_ms : disk->holds || disk->told ? RETRY_MS : -1);
        if (got > 0 && fds[1].revents)
            (void)!read(disk->wake, &count, sizeof count);
        if (got > 0 && fds[0].revents)
            return !disk->over;
        if (got == 0 && disk->silent_ms)
            tell_silence(disk);
        else if (got == 0)
            retry(disk);
    }
    return false;
}

static void
converse(struct disk *disk, int fd)
{
    struct vhost_session session;
    struct vhost_message message;
    int result = 0;
    vhost_session_open(&session, &disk->device);
    disk->silent_ms = SILENT_MS;
    disk->unreachable = true;
    while (result >= 0 && wait_for(disk, fd, &session)) {
        disk->silent_ms = 0;
        result = vhost_receive(fd, &message);
        if (result == 0)
            result = vhost_session_do(&session, &message);
        if (result < 0 && result != -ECONNRESET)
            log_warn("disk %s: message %u of its QEMU: %s", disk->socket, message.header.call, bot_strerror(result));
        if (result == 1)
            result = vhost_reply(fd, &message);
        vhost_message_clear(&message);
        disk->unreachable = session.requests < 0;
    }
    vhost_session_close(&session);
    disk->silent_ms = 0;
    disk->unreachable = false;
    disk->holds = disk->told = 0;
}

/* The file is open while a QEMU is connected.  False: it is being rolled back.  A disk in the guest's own folder is opened without
 * its lock, which the destination of a migration does not have yet. */
static bool
open_file(struct disk *disk)
{
    struct vmfs_inode *inode = disk->device.inode;
    if (disk->is_open || disk->device.read_only)
        return true;
    int err = disk->foreign ? vmfs_open(inode, true) : BOT_ELOCKED;
    if (err == -EBUSY)
        return false;
    disk->is_open = !err || !vmfs_inode_hold(inode);
    if (disk->is_open)
        vmfs_writers_add(inode);
    return true;
}

static void
close_file(struct disk *disk)
{
    if (disk->is_open)
        vmfs_close(disk->device.inode);
    disk->is_open = false;
}

/* After a restart of the daemon, the file stays open until its QEMU has had time to reconnect. */
static void
await_reconnection(struct disk *disk)
{
    struct pollfd fds[] = { { .fd = disk->listener, .events = POLLIN }, { .fd = disk->wake, .events = POLLIN } };
    if (open_file(disk) && (poll(fds, 2, RECONNECT_MS) <= 0 || !fds[0].revents))
        close_file(disk);
}

/* Who begins with a message, or an answer, must not keep us for ever. */
static void *
serve(void *arg)
{
    const struct timeval patience = { .tv_sec = PATIENCE_S };
    struct disk *disk = arg;
    if (disk->resumed)
        await_reconnection(disk);
    while (wait_for(disk, disk->listener, NULL)) {
        int fd = accept4(disk->listener, NULL, NULL, SOCK_CLOEXEC);
        if (fd < 0)
            continue;
        (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
        (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
        disk->connected = open_file(disk);
        if (disk->connected)
            converse(disk, fd);
        disk->since_ns = clock_now_ns();
        disk->connected = false;
        close(fd);
        close_file(disk);
    }
    close_file(disk);
    return NULL;
}

static int
listen_at(struct disk *disk)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    memcpy(address.sun_path, disk->socket, sizeof disk->socket);
    (void)unlink(disk->socket);
    disk->listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (disk->listener < 0 || fchmod(disk->listener, 0600) || bind(disk->listener, (struct sockaddr *)&address, sizeof address) ||
        lchown(disk->socket, disk->user, (gid_t)-1) || listen(disk->listener, 1))
        return -errno;
    return 0;
}

static void
disk_free(struct disk *disk)
{
    if (disk->listener >= 0)
        close(disk->listener);
    if (disk->wake >= 0)
        close(disk->wake);
    vmfs_inode_put(disk->device.inode);
    vhost_disk_close(&disk->device);
    free(disk);
}

/* The socket goes first: a QEMU that connects waits for an answer. */
static void
disk_close(struct disk *disk)
{
    if (disk->closed)
        return;
    (void)unlink(disk->socket);
    disk->over = true;
    disk->closed = true;
    wake(disk);
    pthread_join(disk->thread, NULL);
    close(disk->listener);
    disk->listener = -1;
}

static void
disk_end(struct disk *disk)
{
    disk_close(disk);
    disk_free(disk);
}

/* Finds the file. */
static int
disk_find(struct disk *disk, const struct vhost_export *export)
{
    struct stat st;
    int err = vmfs_inode_get(disk->device.vol, export->inode, export->generation, &disk->device.inode);
    if (err)
        return err;
    err = vmfs_stat(disk->device.inode, &st);
    disk->device.size_bytes = disk->device.known_bytes = err ? 0 : (uint64_t)st.st_size;
    return err ? err : S_ISREG(st.st_mode) ? 0 : -EINVAL;
}

static int
disk_begin(struct vhost_server *server, const struct vhost_export *export, struct disk **ret_disk)
{
    struct disk *disk = calloc(1, sizeof *disk);
    if (!disk)
        return -ENOMEM;
    *disk = (struct disk){ .server = server, .user = export->user, .foreign = export->foreign, .listener = -1, .wake = -1, .device = {
        .vol = server->options.vol, .pool = server->pool, .read_only = export->read_only, .discards = export->discard,
        .tells_errors = export->tell_errors, .holds = on_hold, .arg = disk } };
    disk->resumed = export->resumed;
    snprintf(disk->guest, sizeof disk->guest, "%s", export->guest);
    snprintf(disk->socket, sizeof disk->socket, "%s", export->socket);
    snprintf(disk->device.serial, sizeof disk->device.serial, "%s", export->serial);
    int err = vhost_disk_open(&disk->device);
    if (err) {
        free(disk);
        return err;
    }
    disk->since_ns = clock_now_ns();
    disk->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    err = disk->wake < 0 ? -errno : disk_find(disk, export);
    if (!err)
        err = listen_at(disk);
    if (!err)
        err = -pthread_create(&disk->thread, NULL, serve, disk);
    if (err)
        disk_free(disk);
    else
        *ret_disk = disk;
    return err;
}

/* --- what is served --------------------------------------------------------------------------------------------------------------------- */

static json_t *
disk_json(struct disk *disk)
{
    struct vhost_disk *device = &disk->device;
    SCOPED_LOCK(&device->mutex);
    return json_pack("{s:s, s:s, s:I, s:I, s:I, s:b, s:b, s:b, s:s, s:b, s:o, s:b, s:{s:I, s:I, s:I, s:I, s:I, s:I}}", "guest", disk->guest,
                     "socket", disk->socket, "inode",
                     (json_int_t)vmfs_inode_number(device->inode), "generation", (json_int_t)vmfs_inode_generation(device->inode),
                     "user", (json_int_t)disk->user, "read_only", device->read_only, "discard", device->discards, "tell_errors",
                     device->tells_errors, "serial", device->serial, "connected", disk->connected, "waits_for",
                     disk->told ? json_string(bot_strerror(disk->told)) : json_null(), "foreign", disk->foreign, "stats",
                     "rd_operations", (json_int_t)device->reads, "wr_operations", (json_int_t)device->writes,
                     "rd_bytes", (json_int_t)device->read_bytes, "wr_bytes", (json_int_t)device->written_bytes,
                     "rd_total_time_ns", (json_int_t)device->read_ns, "wr_total_time_ns", (json_int_t)device->write_ns);
}

/* Under the mutex. */
static json_t *
list(const struct vhost_server *server, const char *socket, const char *guest)
{
    json_t *array = json_array();
    struct disk *disk;
    LIST_FOREACH (disk, &server->disks, link)
        if (!disk->closed && (!socket || strcmp(disk->socket, socket) == 0) && (!guest || strcmp(disk->guest, guest) == 0))
            (void)json_array_append_new(array, disk_json(disk));
    return array;
}

/* Under the mutex: for the daemon after this one. */
static int
write_down(const struct vhost_server *server)
{
    json_t *array = list(server, NULL, NULL);
    CLEANUP_FREE char *text = json_dumps(array, JSON_COMPACT);
    json_decref(array);
    return text ? file_replace(server->options.state, text, strlen(text), 0600) : -ENOMEM;
}

/* Under the mutex: ends what is at 'socket', or belongs to 'guest'; NULL: neither matters.  Returns whether there was anything. */
static bool
end(struct vhost_server *server, const char *socket, const char *guest)
{
    struct disk *disk = LIST_FIRST(&server->disks), *next;
    bool some = false;
    for (; disk; disk = next) {
        next = LIST_NEXT(disk, link);
        if ((socket && strcmp(disk->socket, socket)) || (guest && (disk->foreign || strcmp(disk->guest, guest))))
            continue;
        LIST_REMOVE(disk, link);
        disk_end(disk);
        some = true;
    }
    return some;
}

/* Under the mutex.  A guest that was moved away leaves its disks. */
static void
end_idle(struct vhost_server *server)
{
    struct disk *disk = LIST_FIRST(&server->disks), *next;
    for (; disk; disk = next) {
        next = LIST_NEXT(disk, link);
        if (disk->connected || clock_now_ns() - disk->since_ns < IDLE_NS)
            continue;
        LIST_REMOVE(disk, link);
        disk_end(disk);
    }
}

/* Under the mutex: serves 'export' in the place of what was served there. */
static int
begin(struct vhost_server *server, const struct vhost_export *export)
{
    struct disk *disk;
    if (strlen(export->socket) > VHOST_SOCKET_MAX || export->socket[0] != '/' || strlen(export->guest) > VMFS_GUEST_NAME_MAX)
        return -EINVAL;
    (void)end(server, export->socket, NULL);
    int err = disk_begin(server, export, &disk);
    if (!err)
        LIST_INSERT_HEAD(&server->disks, disk, link);
    return err;
}

int
vhost_serve(struct vhost_server *server, const struct vhost_export *export)
{
    if (!vmfs_io_can_watch(server->options.vol))
        return -EOPNOTSUPP;
    SCOPED_LOCK(&server->mutex);
    end_idle(server);
    int err = begin(server, export);
    if (err)
        return err;
    err = write_down(server);
    if (err)
        (void)end(server, export->socket, NULL);
    return err;
}

static void
end_for_good(struct vhost_server *server, const char *socket, const char *guest)
{
    SCOPED_LOCK(&server->mutex);
    if (end(server, socket, guest) && write_down(server))
        log_warn("%s cannot be written: a later mount.botella may serve disks that are no longer in use", server->options.state);
}

void
vhost_end(struct vhost_server *server, const char *guest)
{
    end_for_good(server, NULL, guest);
}

void
vhost_end_socket(struct vhost_server *server, const char *socket)
{
    end_for_good(server, socket, NULL);
}

/* Under the mutex. */
static struct disk *
find(const struct vhost_server *server, const char *socket)
{
    struct disk *disk = LIST_FIRST(&server->disks);
    while (disk && strcmp(disk->socket, socket))
        disk = LIST_NEXT(disk, link);
    return disk;
}

int
vhost_resize(struct vhost_server *server, const char *socket)
{
    struct stat st;
    SCOPED_LOCK(&server->mutex);
    struct disk *disk = find(server, socket);
    int err = disk ? vmfs_stat(disk->device.inode, &st) : -ENOENT;
    if (err || (uint64_t)st.st_size <= disk->device.size_bytes)
        return err;
    SCOPED_LOCK(&disk->device.mutex);
    disk->device.size_bytes = (uint64_t)st.st_size;
    vhost_dirty_stop(&disk->device.dirty);
    wake(disk);
    return disk->unreachable;
}

int
vhost_disconnect(struct vhost_server *server, const char *socket)
{
    SCOPED_LOCK(&server->mutex);
    struct disk *disk = find(server, socket);
    if (!disk)
        return -ENOENT;
    disk_close(disk);
    return write_down(server);
}

int
vhost_changes(struct vhost_server *server, const char *socket, uint64_t offset, unsigned max, json_t *ranges)
{
    SCOPED_LOCK(&server->mutex);
    struct disk *disk = find(server, socket);
    if (!disk)
        return -ENOENT;
    struct vhost_disk *device = &disk->device;
    SCOPED_LOCK(&device->mutex);
    bool begins = !device->dirty.bits;
    int err = begins ? vhost_dirty_start(&device->dirty, device->size_bytes) : 0;
    if (begins)
        offset = 0;
    for (uint64_t length; !err && json_array_size(ranges) < max && (length = vhost_dirty_take(&device->dirty, &offset)); offset += length)
        err = json_array_append_new(ranges, json_pack("[I, I]", (json_int_t)offset, (json_int_t)length)) ? -ENOMEM : 0;
    return err ? err : begins;
}

void
vhost_forget_changes(struct vhost_server *server, const char *socket)
{
    SCOPED_LOCK(&server->mutex);
    struct disk *disk = find(server, socket);
    if (!disk)
        return;
    SCOPED_LOCK(&disk->device.mutex);
    vhost_dirty_stop(&disk->device.dirty);
}

json_t *
vhost_list(struct vhost_server *server, const char *socket, const char *guest)
{
    SCOPED_LOCK(&server->mutex);
    return list(server, socket, guest);
}

/* --- after another daemon ----------------------------------------------------------------------------------------------------------------- */

static int
serve_again(struct vhost_server *server, const json_t *json)
{
    json_int_t inode, generation, user;
    int read_only, discard, tell_errors;
    const char *guest, *socket, *serial;
    if (json_unpack((json_t *)json, "{s:s, s:s, s:I, s:I, s:I, s:b, s:b, s:b, s:s}", "guest", &guest, "socket", &socket, "inode",
                    &inode, "generation", &generation, "user", &user, "read_only", &read_only, "discard", &discard, "tell_errors",
                    &tell_errors, "serial", &serial))
        return BOT_EPROTO;
    const struct vhost_export export = { .guest = guest, .socket = socket, .inode = (uint64_t)inode, .generation = (uint32_t)generation,
                                         .user = (uid_t)user, .read_only = read_only, .discard = discard,
                                         .tell_errors = tell_errors, .serial = serial, .resumed = true,
                                         .foreign = json_is_true(json_object_get(json, "foreign")) };
    return begin(server, &export);
}

/* What is written down stays so: this daemon, too, may die before it serves all of it. */
static int
resume(struct vhost_server *server)
{
    CLEANUP_FREE char *text = NULL;
    size_t size, i;
    json_t *each;
    int err = file_read(server->options.state, STATE_BYTES, &text, &size);
    if (err)
        return err == -ENOENT ? 0 : err;
    json_t *array = json_loadb(text, size, 0, NULL);
    json_array_foreach (array, i, each) {
        err = serve_again(server, each);
        if (err)
            log_err("a disk of a guest is no longer served: %s; the guest waits for it until it is stopped", bot_strerror(err));
    }
    json_decref(array);
    return 0;
}

int
vhost_server_open(const struct vhost_server_options *options, struct vhost_server **ret_server)
{
    struct vhost_server *server = calloc(1, sizeof *server);
    if (!server)
        return -ENOMEM;
    server->options = *options;
    pthread_mutex_init(&server->mutex, NULL);
    int err = vhost_pool_open(&server->pool);
    if (!err && options->resume)
        err = resume(server);
    else if (!err && unlink(options->state) && errno != ENOENT)
        err = -errno;
    if (err)
        vhost_server_close(server);
    else
        *ret_server = server;
    return err;
}

void
vhost_server_close(struct vhost_server *server)
{
    if (!server)
        return;
    (void)end(server, NULL, NULL);
    vhost_pool_close(server->pool);
    pthread_mutex_destroy(&server->mutex);
    free(server);
}
