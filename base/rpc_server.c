/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A server on a UNIX socket.
 *
 * Who may connect is decided by the mode of the socket (0600, set before bind, so that there is no moment with another
 * one); who did is asked from the kernel (SO_PEERCRED).  'path'.lock is held as long as the server lives, so a socket
 * file that is there although we got the lock is a dead server's and can be replaced.
 */
#include "base/rpc_private.h"

#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

struct client {
    struct client *next;
    struct rpc_server *server;
    struct rpc_conn *conn;
    bool is_public;
};

struct rpc_server {
    qb_loop_t *loop;
    struct rpc_verbs *verbs;
    char *path;
    int fd;
    int lock_fd;
    struct client *clients;
    unsigned count;             /* of the clients that are not public */
    char *public_path;          /* NULL: there is no public socket */
    int public_fd;
    rpc_event_filter *filter;
    void *filter_data;
};

int
rpc_unix_address(const char *path, struct sockaddr_un *ret_address)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    if (strlen(path) >= sizeof address.sun_path)
        return -ENAMETOOLONG;
    text_copy(address.sun_path, path);
    *ret_address = address;
    return 0;
}

static void
client_free(struct client *client)
{
    struct client **at = &client->server->clients;
    while (*at != client)
        at = &(*at)->next;
    *at = client->next;
    client->server->count -= !client->is_public;
    free(client);
}

static void
client_closed(void *data, int error)
{
    if (error)
        log_debug("a client of %s ended: %s", ((struct client *)data)->server->path, bot_strerror(error));
    client_free(data);
}

static bool
has_public_room(const struct rpc_server *server, uid_t uid)
{
    unsigned all = 0, same = 0;
    for (const struct client *client = server->clients; client; client = client->next) {
        all += client->is_public;
        same += client->is_public && rpc_conn_peer(client->conn)->uid == uid;
    }
    return all < RPC_PUBLIC_CONNS_MAX && same < RPC_PUBLIC_CONNS_PER_UID;
}

/* Serves the connected socket 'fd', which it takes over. */
static int
client_open(struct rpc_server *server, int fd, bool is_public)
{
    struct ucred cred;
    socklen_t size = sizeof cred;
    int error = getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &cred, &size) ? -errno : 0;
    if (!error && is_public && !has_public_room(server, cred.uid)) {
        _Static_assert(RPC_PUBLIC_CONNS_MAX == 256 && RPC_PUBLIC_CONNS_PER_UID == 192, "the message names the limits");
        static const char full[] = "{\"id\":null,\"error\":{\"code\":\"EAGAIN\",\"number\":-11,"
                                   "\"message\":\"too many clients: the limit is 256 connections, 192 per user\"}}\n";
        (void)!send(fd, full, sizeof full - 1, MSG_NOSIGNAL | MSG_DONTWAIT);
        close(fd);
        return 0;
    }
    struct client *client = error ? NULL : calloc(1, sizeof *client);
    if (!client) {
        close(fd);
        return error ? error : -ENOMEM;
    }
    struct rpc_conn_config config = {
        .loop = server->loop, .fd = fd, .verbs = server->verbs, .closed = client_closed, .data = client,
        .peer = { .kind = RPC_PEER_LOCAL, .pid = cred.pid, .uid = cred.uid, .gid = cred.gid },
    };
    error = rpc_conn_open(&config, &client->conn);
    if (error) {
        free(client);
        close(fd);
        return error;
    }
    client->server = server;
    client->next = server->clients;
    server->clients = client;
    client->is_public = is_public;
    server->count += !is_public;
    return 0;
}

static int32_t
on_connect(int32_t listen_fd, int32_t events, void *data)
{
    struct rpc_server *server = data;
    (void)events;
    int fd = accept4(listen_fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) {
        if (errno != EAGAIN && errno != ECONNABORTED && errno != EINTR)
            log_warn("cannot accept a client on %s: %m", server->path);
        return 0;
    }
    bool is_public = listen_fd != server->fd;
    if (!is_public && server->count >= RPC_CONNS_MAX) {
        _Static_assert(RPC_CONNS_MAX == 64, "the message names the limit");
        static const char full[] = "{\"id\":null,\"error\":{\"code\":\"EAGAIN\",\"number\":-11,"
                                   "\"message\":\"too many clients: the limit is 64 connections\"}}\n";
        (void)!send(fd, full, sizeof full - 1, MSG_NOSIGNAL | MSG_DONTWAIT); /* best effort: it is refused anyway */
        close(fd);
        return 0;
    }
    int error = client_open(server, fd, is_public);
    if (error)
        log_warn("cannot serve a client on %s: %s", server->path, bot_strerror(error));
    return 0;
}

/* Takes the lock file of 'path'.  Returns its descriptor, -EADDRINUSE or another error. */
static int
lock_path(const char *path)
{
    char lock[sizeof((struct sockaddr_un *)0)->sun_path + 8];
    snprintf(lock, sizeof lock, "%s.lock", path);
    int fd = open(lock, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        return -errno;
    if (flock(fd, LOCK_EX | LOCK_NB)) {
        int error = errno == EWOULDBLOCK ? -EADDRINUSE : -errno;
        close(fd);
        return error;
    }
    return fd;
}

/* Makes the listening socket.  It gets its name once it listens: who watches the folder may connect when it sees it. */
static int
listen_on(const char *path, mode_t mode)
{
    char name[sizeof((struct sockaddr_un *)0)->sun_path + 2];
    struct sockaddr_un address;
    struct stat old;
    snprintf(name, sizeof name, "%s~", path);
    int error = rpc_unix_address(name, &address);
    if (error)
        return error;
    if (lstat(path, &old) == 0 && !S_ISSOCK(old.st_mode))
        return -EADDRINUSE;
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -errno;
    (void)unlink(name);         /* of one that died here; we hold the lock file */
    /* On Linux the mode of an unbound socket becomes the mode of its file. */
    if (fchmod(fd, 0600) || bind(fd, (struct sockaddr *)&address, sizeof address) || listen(fd, 64) ||
        (mode != 0600 && chmod(name, mode)) || rename(name, path)) {
        error = -errno;
        (void)unlink(name);
        close(fd);
        return error;
    }
    return fd;
}

int
rpc_server_open(qb_loop_t *loop, const char *path, struct rpc_verbs *verbs, struct rpc_server **ret_server)
{
    struct sockaddr_un address;
    int error = rpc_unix_address(path, &address);
    if (error)
        return error;
    struct rpc_server *server = calloc(1, sizeof *server);
    if (!server)
        return -ENOMEM;
    *server = (struct rpc_server){ .loop = loop, .verbs = verbs, .path = strdup(path), .fd = -1 };
    error = -ENOMEM;
    if (!server->path)
        goto free_server;
    error = server->lock_fd = lock_path(path);
    if (error < 0)
        goto free_server;
    error = server->fd = listen_on(path, 0600);
    if (error < 0)
        goto unlock;
    error = qb_loop_poll_add(loop, QB_LOOP_MED, server->fd, POLLIN, server, on_connect);
    if (error)
        goto unlisten;
    *ret_server = server;
    return 0;

unlisten:
    unlink(path);
    close(server->fd);
unlock:
    close(server->lock_fd);
free_server:
    free(server->path);
    free(server);
    return error;
}

int
rpc_server_open_public(struct rpc_server *server, const char *path)
{
    int fd = listen_on(path, 0666);
    if (fd < 0)
        return fd;
    char *copy = strdup(path);
    int error = copy ? qb_loop_poll_add(server->loop, QB_LOOP_MED, fd, POLLIN, server, on_connect) : -ENOMEM;
    if (error) {
        unlink(path);
        close(fd);
        free(copy);
        return error;
    }
    server->public_path = copy;
    server->public_fd = fd;
    return 0;
}

void
rpc_server_set_filter(struct rpc_server *server, rpc_event_filter *filter, void *data)
{
    server->filter = filter;
    server->filter_data = data;
}

static bool
gets_event(const struct client *client, const char *name, const json_t *body)
{
    const struct rpc_server *server = client->server;
    const json_t *context = rpc_conn_event_context(client->conn);
    if (!rpc_conn_wants_events(client->conn))
        return false;
    return !context || (server->filter && server->filter(server->filter_data, client->conn, context, name, body));
}

void
rpc_server_event(struct rpc_server *server, const char *name, json_t *body)
{
    for (struct client *client = server->clients; client; client = client->next)
        if (gets_event(client, name, body))
            rpc_conn_event(client->conn, name, json_incref(body));
    json_decref(body);
}

unsigned
rpc_server_hint(struct rpc_server *server, const char *name)
{
    unsigned count = 0;
    for (struct client *client = server->clients; client; client = client->next)
        if (rpc_conn_event_context(client->conn) && gets_event(client, name, NULL)) {
            rpc_conn_event(client->conn, name, json_object());
            count++;
        }
    return count;
}

unsigned
rpc_server_conns(const struct rpc_server *server)
{
    return server->count;
}

void
rpc_server_close(struct rpc_server *server)
{
    if (!server)
        return;
    (void)qb_loop_poll_del(server->loop, server->fd);
    while (server->clients) {
        struct client *client = server->clients;
        rpc_conn_close(client->conn);
        client_free(client);
    }
    if (server->public_path) {
        (void)qb_loop_poll_del(server->loop, server->public_fd);
        unlink(server->public_path);
        close(server->public_fd);
        free(server->public_path);
    }
    unlink(server->path);
    close(server->fd);
    close(server->lock_fd);
    free(server->path);
    free(server);
}
