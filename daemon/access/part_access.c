/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad for logins, grants, API tokens and reading the audit log. */
#include "daemon/parts.h"

#include "base/scope.h"
#include "daemon/access/groups.h"
#include "daemon/access/private.h"
#include "daemon/access/sso.h"
#include "daemon/calls/originals.h"
#include "daemon/settings/rebuild.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct access_part {
    struct agent *agent;
    struct logins *logins;
    struct sso *sso;
    struct audit_reader *audit;
    struct account_review *review;
};

static void
on_change(void *data, const char *section, const char *key, json_t *value)
{
    const struct access_part *part = data;
    (void)key;
    if (strcmp(section, SETTINGS_SIDS) != 0 || !value)
        account_review_soon(part->review);
    if (part->agent->server)
        rpc_server_hint(part->agent->server, "access.changed");
}

static void
close_part(void *self)
{
    struct access_part *part = self;
    settings_unwatch(part->agent->settings, part);
    account_review_close(part->review);
    logins_close(part->logins);
    sso_close(part->sso);
    audit_reader_close(part->audit);
    free(part);
}

/* After an error, close_part() closes what has been opened. */
static int
open_features(struct access_part *part)
{
    static int (*const add_verbs[])(struct agent *) = {
        sessions_add_verbs,  grants_add_verbs, groups_add_verbs,     tokens_add_verbs,
        directory_add_verbs, sids_add_verbs,   revocation_add_verbs,
    };
    static const char *const watched[] = { SETTINGS_DIRECTORY, SETTINGS_SIDS, SETTINGS_GRANTS };
    struct agent *agent = part->agent;

    int error = logins_open(agent, &part->logins);
    if (error)
        return error;
    error = sso_open(agent, &part->sso);
    if (error)
        return error;
    error = audit_reader_open(agent, &part->audit);
    if (error)
        return error;

    for (size_t i = 0; i < ARRAY_SIZE(add_verbs); i++) {
        error = add_verbs[i](agent);
        if (error)
            return error;
    }

    error = account_review_open(agent, &part->review);
    if (error)
        return error;

    for (size_t i = 0; i < ARRAY_SIZE(watched); i++) {
        error = settings_watch(agent->settings, watched[i], on_change, part);
        if (error)
            return error;
    }
    return 0;
}

static int
open_part(struct agent *agent, void **ret_self)
{
    if (!agent->settings)
        return -ENODATA;

    struct access_part *part = calloc(1, sizeof *part);
    if (!part)
        return -ENOMEM;
    part->agent = agent;

    int error = open_features(part);
    if (error) {
        close_part(part);
        return error;
    }

    *ret_self = part;
    return 0;
}

static void
on_status(void *self, json_t *status)
{
    const struct access_part *part = self;
    logins_add_alarms(part->logins, status);
    account_review_add_alarms(part->review, status);
}

static void
on_inventory(void *self, const struct inventory_table *table)
{
    const struct access_part *part = self;
    originals_follow(part->agent, table);
    if (!rebuild_is_passive(part->agent)) /* it asks the directory */
        account_review_tick(part->review);
    revocation_cancel_tasks(part->agent);
}

const struct agent_part part_access = {
    .name = "access",
    .open = open_part,
    .close = close_part,
    .status = on_status,
    .inventory = on_inventory,
};
