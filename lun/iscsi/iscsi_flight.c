/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "lun/iscsi/iscsi_flight.h"

#include "base/clock.h"
#include "lun/iov.h"

#include <errno.h>
#include <iscsi/iscsi.h>
#include <iscsi/scsi-lowlevel.h>
#include <stdlib.h>
#include <string.h>

struct iscsi_flight *
iscsi_flight_new(struct iscsi_session *session, struct iscsi_command *command)
{
    struct iscsi_flight *f = calloc(1, sizeof *f + (size_t)command->iovcnt * sizeof f->iov[0]);
    if (!f)
        return NULL;
    f->session = session;
    f->owner = command;
    f->op = command->op;
    f->sequence = ++session->sequence;
    f->sent_ns = clock_now_ns();
    f->iovcnt = command->iovcnt;
    if (command->iovcnt > 0)
        memcpy(f->iov, command->iov, (size_t)command->iovcnt * sizeof f->iov[0]);
    return f;
}

void
iscsi_flight_link(struct iscsi_flight *f)
{
    struct iscsi_session *session = f->session;
    f->prev = session->newest;
    if (f->prev)
        f->prev->next = f;
    else
        session->oldest = f;
    session->newest = f;
    session->outstanding++;
    f->owner->flight = f;
}

/* Takes 'f' out and returns who waited for it, or NULL. */
static struct iscsi_command *
flight_unlink(struct iscsi_flight *f)
{
    struct iscsi_session *session = f->session;
    struct iscsi_command *owner = f->owner;
    *(f->prev ? &f->prev->next : &session->oldest) = f->next;
    *(f->next ? &f->next->prev : &session->newest) = f->prev;
    session->outstanding--;
    if (owner)
        owner->flight = NULL;
    return owner;
}

static void
flight_free(struct iscsi_flight *f)
{
    if (f->task)
        scsi_free_scsi_task(f->task);
    free(f->scratch);
    free(f);
}

struct iscsi_command *
iscsi_flight_end(struct iscsi_flight *f)
{
    struct iscsi_command *owner = flight_unlink(f);
    flight_free(f);
    return owner;
}

int
iscsi_flight_copy_data(struct iscsi_flight *f)
{
    size_t size = iov_size(f->iov, f->iovcnt);
    if (size == 0 || f->scratch)
        return 0;
    f->scratch = malloc(size);
    if (!f->scratch)
        return -ENOMEM;
    uint8_t *at = f->scratch;
    for (int i = 0; i < f->iovcnt; i++) {
        memcpy(at, f->iov[i].iov_base, f->iov[i].iov_len);
        f->iov[i].iov_base = at;
        at += f->iov[i].iov_len;
    }
    return 0;
}

int
iscsi_flight_leave_data(struct iscsi_flight *f, struct iscsi_command **ret_owner)
{
    struct iscsi_session *session = f->session;
    if (iscsi_flight_copy_data(f) < 0)
        return -ENOMEM;
    *ret_owner = flight_unlink(f);
    f->sequence = session->sequence;
    f->next = session->leftovers;
    session->leftovers = f;
    return 0;
}

void
iscsi_flight_free_leftovers(struct iscsi_session *session, uint64_t sequence)
{
    struct iscsi_flight **at = &session->leftovers;
    while (*at) {
        struct iscsi_flight *f = *at;
        if (f->sequence >= sequence) {
            at = &f->next;
            continue;
        }
        *at = f->next;
        flight_free(f);
    }
}
