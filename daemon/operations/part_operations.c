/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad for certificates and leaving hosts. */
#include "daemon/parts.h"

#include "daemon/operations/certificate.h"
#include "daemon/operations/leave.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct operations {
    struct certificate certificate;
    struct leave leave;
};

static int
open_part(struct agent *agent, void **ret_self)
{
    struct operations *self = calloc(1, sizeof *self);
    if (!self)
        return -ENOMEM;

    int error = certificate_open(&self->certificate, agent);
    if (!error)
        error = leave_open(&self->leave, agent);
    if (error) {
        free(self);
        return error;
    }

    *ret_self = self;
    return 0;
}

static void
close_part(void *data)
{
    struct operations *self = data;
    leave_close(&self->leave);
    free(self);
}

/* A renewal that has failed is tried again as soon as the host with the CA connects. */
static void
on_channel(void *data, const char *host, bool up)
{
    struct certificate *certificate = &((struct operations *)data)->certificate;
    if (up && strcmp(host, certificate->agent->host.roster->ca_host) == 0)
        certificate->next_try_ms = 0;
}

static void
on_second(void *data, const struct inventory_table *table)
{
    (void)table;
    certificate_tick(&((struct operations *)data)->certificate);
}

static void
add_status(void *data, json_t *status)
{
    certificate_add_alarm(&((struct operations *)data)->certificate, status);
}

const struct agent_part part_operations = {
    .name = "operations",
    .open = open_part,
    .close = close_part,
    .channel = on_channel,
    .status = add_status,
    .inventory = on_second,
};
