/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Sessions on a bus under one mutex; each has a list of messages to dispatch and an eventfd. */
#include "tests/cluster/membership_loopback.h"

#include "base/scope.h"

#include <errno.h>
#include <stdint.h>
#include <string.h>
#include <sys/eventfd.h>

struct message {
    struct message *next;
    bool change;                        /* members have changed; else a hint */
    uint32_t id;
    uint32_t ids[MEMBERSHIP_HOSTS_MAX], left[1];
    enum membership_left why[1];
    size_t count, left_count, size;
    unsigned char bytes[];
};

struct session {
    struct session *next;
    struct loopback_bus *bus;
    struct membership_sink sink;
    uint32_t id;
    int fd;
    bool lost;
    struct message *first, **end;
};

struct loopback_bus {
    pthread_mutex_t mutex;
    struct session *sessions;
    bool down[MEMBERSHIP_HOSTS_MAX + 1];
};

struct loopback_bus *
loopback_bus_new(void)
{
    struct loopback_bus *bus = calloc(1, sizeof *bus);
    if (bus)
        pthread_mutex_init(&bus->mutex, NULL);
    return bus;
}

void
loopback_bus_free(struct loopback_bus *bus)
{
    pthread_mutex_destroy(&bus->mutex);
    free(bus);
}

static void
ring(struct session *session)
{
    uint64_t one = 1;
    (void)!write(session->fd, &one, sizeof one);
}

/* Queues a message for 'session'; a test without memory loses it. */
static void
deliver(struct session *session, const struct message *message)
{
    struct message *copy = malloc(sizeof *copy + message->size);
    if (!copy)
        return;
    memcpy(copy, message, sizeof *copy + message->size);
    copy->next = NULL;
    *session->end = copy;
    session->end = &copy->next;
    ring(session);
}

/* Tells all sessions who is there; 'left' (0 = nobody) has gone because of 'why'. */
static void
tell_change(struct loopback_bus *bus, uint32_t left, enum membership_left why)
{
    struct message message = { .change = true, .left = { left }, .why = { why }, .left_count = left != 0 };
    for (struct session *session = bus->sessions; session; session = session->next)
        if (!session->lost)
            message.ids[message.count++] = session->id;
    for (struct session *session = bus->sessions; session; session = session->next)
        if (!session->lost)
            deliver(session, &message);
}

static int
loopback_open(void *driver, const struct membership_sink *sink, void **ret_session, int *ret_fd)
{
    struct loopback_node *node = driver;
    SCOPED_LOCK(&node->bus->mutex);
    if (node->bus->down[node->id])
        return -ENOTCONN;
    struct session *session = calloc(1, sizeof *session);
    if (!session)
        return -ENOMEM;
    session->bus = node->bus;
    session->sink = *sink;
    session->id = node->id;
    session->end = &session->first;
    session->fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (session->fd < 0) {
        free(session);
        return -errno;
    }
    session->next = node->bus->sessions;
    node->bus->sessions = session;
    tell_change(node->bus, 0, MEMBERSHIP_LEFT_CLEAN);
    *ret_session = session;
    *ret_fd = session->fd;
    return 0;
}

static int
loopback_dispatch(void *opaque)
{
    struct session *session = opaque;
    uint64_t count;
    (void)!read(session->fd, &count, sizeof count);
    for (;;) {
        struct message *message;
        {
            SCOPED_LOCK(&session->bus->mutex);
            if (session->lost)
                return -ENOTCONN;
            message = session->first;
            if (!message)
                return 0;
            session->first = message->next;
            if (!session->first)
                session->end = &session->first;
        }
        if (message->change)
            session->sink.members(session->sink.context, message->ids, message->count, message->left, message->why,
                                  message->left_count);
        else
            session->sink.hint(session->sink.context, message->id, message->bytes, message->size);
        free(message);
    }
}

static int
loopback_send(void *opaque, const void *bytes, size_t size)
{
    struct session *session = opaque;
    SCOPED_LOCK(&session->bus->mutex);
    if (session->lost)
        return -ENOTCONN;
    struct message *message = calloc(1, sizeof *message + size);
    if (!message)
        return -ENOMEM;
    message->id = session->id;
    message->size = size;
    memcpy(message->bytes, bytes, size);
    for (struct session *other = session->bus->sessions; other; other = other->next)
        if (!other->lost)
            deliver(other, message);
    free(message);
    return 0;
}

static void
loopback_close(void *opaque)
{
    struct session *session = opaque;
    struct loopback_bus *bus = session->bus;
    SCOPED_LOCK(&bus->mutex);
    struct session **at = &bus->sessions;
    while (*at != session)
        at = &(*at)->next;
    *at = session->next;
    if (!session->lost)
        tell_change(bus, session->id, MEMBERSHIP_LEFT_CLEAN);
    while (session->first) {
        struct message *message = session->first;
        session->first = message->next;
        free(message);
    }
    close(session->fd);
    free(session);
}

void
loopback_set(struct loopback_bus *bus, uint32_t id, bool up)
{
    SCOPED_LOCK(&bus->mutex);
    bus->down[id] = !up;
    for (struct session *session = bus->sessions; session && !up; session = session->next)
        if (session->id == id && !session->lost) {
            session->lost = true;
            ring(session);
            tell_change(bus, id, MEMBERSHIP_LEFT_HOST);
        }
}

const struct membership_ops membership_loopback = {
    .open = loopback_open, .dispatch = loopback_dispatch, .send = loopback_send, .close = loopback_close,
};
