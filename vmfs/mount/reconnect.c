/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/mount/reconnect.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

int
reconnect_options(const struct relay_head *head, struct mount_options *options)
{
    char *given;

    if (head->source[0]) {
        options->found = strdup(head->source);
        options->source = options->found;
        if (!options->source)
            return -ENOMEM;
    }

    if (!head->secret_file[0])
        return 0;
    if (asprintf(&given, "%s,secret-file=%s", options->given, head->secret_file) < 0)
        return -ENOMEM;
    free(options->given);
    free(options->secret_file);
    options->given = given;
    options->secret_file = strdup(head->secret_file);
    return options->secret_file ? 0 : -ENOMEM;
}

static int
log_in_with_each_role(struct lun *lun)
{
    static const char *const roles[] = { "data", "beat" };

    for (size_t i = 0; i < ARRAY_SIZE(roles); i++) {
        struct lun_queue *queue;
        int err = lun_queue_open(lun, &(struct lun_queue_options){ .role = roles[i] }, &queue);
        if (err)
            return err;
        lun_queue_close(queue);
    }
    return 0;
}

/* A login replaces the session that has its names, and ends its commands (RFC 7143, 6.3.5). */
static int
replace_sessions(const char *source, const struct lun_options *login)
{
    struct lun *lun = NULL;
    char why[400];

    int err = lun_open(source, login, &lun, why, sizeof why);
    if (!err && lun->info.path_count > 1)
        err = lun_expel(lun, login->host_id, &lun->portals);
    else if (!err && lun->info.path_count == 1)
        err = log_in_with_each_role(lun);
    lun_close(lun);
    return err;
}

void
reconnect_end_sessions(struct relay_head *head, const struct lun_options *login, uint32_t wait_ms)
{
    int err = 0;
    if (head->former_source[0] && wait_ms)
        err = replace_sessions(head->former_source, login);
    if (err) {
        log_warn("the sessions to %s cannot be ended: %s; waiting %u ms", head->former_source,
                 bot_strerror(err), wait_ms);
        clock_sleep_ms(wait_ms);
    }
    head->former_source[0] = '\0';
}
