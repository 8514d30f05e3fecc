/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * host.require_kvm writes accel = kvm to botella.conf.  It needs no restart, because a botellad
 * that has chosen KVM never changes to emulation.
 */
#include "daemon/parts.h"

#include "base/file.h"
#include "base/op.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/local/guests_qemu.h"
#include "hypervisor/conf/guest_text.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

struct editor {
    struct agent *agent;
    struct runner runner;
};

struct change {
    struct op op;
    struct host *host; /* for the loop only */
    char path[HOST_PATH_SIZE + 16];
};

/* botella.conf has the syntax of guest.conf, so the same line editor serves both. */
static int
edit_text(const char *path, const char *text, size_t size, char **ret_text, struct conf_error *why)
{
    json_auto_t *settings = json_pack("{s:s}", "accel", "kvm");
    struct conf *conf = NULL;

    /* The text is parsed only so that a damaged file is refused. */
    int error = conf_parse(path, text, size, &conf, why);
    conf_free(conf);
    if (error)
        return error;
    return guest_text_apply(text, settings, ret_text, why->text, sizeof why->text);
}

/* The file may have been edited since botellad read it, so all other lines are kept. */
static int
run_change(struct op *op)
{
    const struct change *change = (struct change *)op;
    CLEANUP_FREE char *text = NULL, *edited = NULL;
    struct conf_error why;
    struct stat old;
    size_t size = 0;

    CLEANUP_FREE char *path = realpath(change->path, NULL);
    if (!path || stat(path, &old))
        return op_fail_at(op, -errno, change->path);
    int error = file_read(path, CONF_SIZE_MAX, &text, &size);
    if (error)
        return op_fail_at(op, error, path);

    error = edit_text(path, text, size, &edited, &why);
    if (error)
        return op_fail(op, error, "%s", why.text);

    error = file_replace_for(path, edited, strlen(edited), old.st_mode & ACCESSPERMS, old.st_uid,
                             old.st_gid);
    return error ? op_fail_at(op, error, path) : 0;
}

static void
changed(struct op *op, int error)
{
    if (!error)
        text_copy(((struct change *)op)->host->accel, "kvm");
    op_answer(op, error);
}

static void
on_require(struct rpc_request *request, json_t *args, void *data)
{
    static const struct op_class class = { .size = sizeof(struct change),
                                           .run = run_change,
                                           .done = changed };
    struct editor *self = data;
    struct host *host = &self->agent->host;
    const struct guests *guests = self->agent->guests;
    (void)args;

    if (!guests || !guests_qemu_is_ready(guests->qemu) ||
        !json_says(self->agent->offer, "accel", "kvm")) {
        rpc_request_error(request, BOT_EREFUSED,
                          "host %s does not use KVM now; enable it first, as described under "
                          "\"KVM and emulation\" in hardware.md",
                          host->name);
        return;
    }

    struct change *change = op_new(&class, request, NULL);
    if (!change)
        return;
    change->host = host;
    host_path(host->conf_dir, "botella.conf", change->path, sizeof change->path);
    change->op.result = json_pack("{s:s}", "host", host->name);
    (void)op_start(&change->op, &self->runner, 0);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    struct editor *self = malloc(sizeof *self);
    if (!self)
        return -ENOMEM;
    *self = (struct editor){
        .agent = agent,
        .runner = { .loop = agent->loop, .limit = 1, .what = "changes of botella.conf" },
    };

    int error = rpc_verbs_add(agent->verbs, "host.require_kvm", on_require, self);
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
    struct editor *self = data;
    runner_stop(&self->runner);
    free(self);
}

const struct agent_part part_accel = { .name = "accel", .open = open_part, .close = close_part };
