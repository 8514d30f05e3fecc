/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "lun/iscsi/iscsi_address.h"

#include "base/scope.h"
#include "base/text.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

struct iscsi_address {
    char host[ISCSI_PORTAL_MAX + 1];        /* empty: the portal is given by number */
    char port[8];
    pthread_mutex_t mutex;                  /* guards the rest */
    char number[ISCSI_PORTAL_MAX + 1];      /* with the port; empty: not known yet */
    int error;                              /* of the last lookup */
    bool asking;                            /* a thread does; if nobody else needs this any more it is the thread's */
    bool unused;
};

struct iscsi_address *
iscsi_address_new(const char *portal)
{
    struct iscsi_address *a = calloc(1, sizeof *a);
    struct in_addr number;
    if (!a)
        return NULL;
    pthread_mutex_init(&a->mutex, NULL);
    const char *colon = strrchr(portal, ':');
    snprintf(a->host, sizeof a->host, "%.*s", (int)(colon - portal), portal);
    snprintf(a->port, sizeof a->port, "%s", colon + 1);
    if (a->host[0] == '[' || inet_pton(AF_INET, a->host, &number) == 1) {
        a->host[0] = '\0';
        text_copy(a->number, portal);
    }
    return a;
}

static void
address_destroy(struct iscsi_address *a)
{
    pthread_mutex_destroy(&a->mutex);
    free(a);
}

void
iscsi_address_free(struct iscsi_address *a)
{
    if (!a)
        return;
    pthread_mutex_lock(&a->mutex);
    a->unused = true;
    bool asking = a->asking;
    pthread_mutex_unlock(&a->mutex);
    if (!asking)
        address_destroy(a);
}

/* Asks the name server, for as long as that takes. */
static int
look_up(const struct iscsi_address *a, char *to, size_t size)
{
    struct addrinfo hints = { .ai_socktype = SOCK_STREAM }, *found;
    char number[ISCSI_PORTAL_MAX + 1 - sizeof "[]:65535"];
    if (getaddrinfo(a->host, NULL, &hints, &found) != 0)
        return -ENOENT;
    int error = getnameinfo(found->ai_addr, found->ai_addrlen, number, sizeof number, NULL, 0, NI_NUMERICHOST) ? -ENOENT : 0;
    bool v6 = found->ai_family == AF_INET6;
    freeaddrinfo(found);
    if (error == 0)
        snprintf(to, size, v6 ? "[%s]:%s" : "%s:%s", number, a->port);
    return error;
}

static void *
ask(void *arg)
{
    struct iscsi_address *a = arg;
    char number[sizeof a->number];
    int error = look_up(a, number, sizeof number);
    pthread_mutex_lock(&a->mutex);
    a->error = error;
    if (error == 0)
        text_copy(a->number, number);
    a->asking = false;
    bool unused = a->unused;
    pthread_mutex_unlock(&a->mutex);
    if (unused)
        address_destroy(a);
    return NULL;
}

/* With the mutex. */
static void
begin_to_ask(struct iscsi_address *a)
{
    pthread_t thread;
    sigset_t all, old;              /* signals are for the program's own threads */
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &old);
    int error = pthread_create(&thread, NULL, ask, a);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    a->asking = error == 0;
    if (a->asking)
        pthread_detach(thread);
    else
        a->error = -error;
}

int
iscsi_address_get(struct iscsi_address *a, char to[ISCSI_PORTAL_MAX + 1])
{
    SCOPED_LOCK(&a->mutex);
    if (a->host[0] && !a->asking)
        begin_to_ask(a);
    if (!a->number[0])
        return a->error ? a->error : -EINPROGRESS;
    memcpy(to, a->number, sizeof a->number);
    return 0;
}
