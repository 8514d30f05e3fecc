/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The calls host.check and host.report, for callers without a shell on this host.  They run
 * `botella check` and `botella report`, which must also work without botellad.
 */
#include "daemon/parts.h"

#include "api/bytes.h"
#include "base/file.h"
#include "base/op.h"
#include "base/process.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>

#define CHECKS_MAX 8
#define CHECK_MS 30000
#define FIREWALL_MS 10000
#define REPORT_MS 600000
#define REPORT_BYTES_MAX ((size_t)8 << 20)

/* What a thread needs to know of the host.  'root' is the value of --root, or "". */
struct place {
    char root[HOST_PATH_SIZE], run_dir[HOST_PATH_SIZE];
};

struct inspector {
    struct agent *agent;
    struct runner checks, reports;
    struct place place;
};

struct inspection {
    struct op op;
    struct place place;
};

/* Returns the error of process_run().  'output' is the value of --output, or NULL for --json. */
static int
run_command(struct inspection *it, const char *verb, const char *output, uint32_t limit_ms,
            char **ret_text, int *ret_status)
{
    char self[PATH_MAX / 2] = "", program[PATH_MAX];
    const char *folder = readlink("/proc/self/exe", self, sizeof self - 1) > 0 ? dirname(self) : "";
    snprintf(program, sizeof program, "%s/botella", folder);
    if (access(program, X_OK)) /* in a build tree */
        snprintf(program, sizeof program, "%s/../cli/botella", folder);

    const char *argv[8] = { program, verb };
    const char **next = argv + 2;
    if (it->place.root[0]) {
        *next++ = "--root";
        *next++ = it->place.root;
    }
    *next++ = output ? "--output" : "--json";
    *next = output;

    int error = process_run((char *const *)argv, limit_ms, ret_text, ret_status);
    return error ? op_fail(&it->op, error, "botella %s: %s", verb, bot_strerror(error)) : 0;
}

/* Returns whether an input chain drops by default, or NULL if the rules cannot be read. */
static json_t *
has_firewall(void)
{
    const char *const argv[] = { "/usr/sbin/nft", "-j", "list", "chains", NULL };
    CLEANUP_FREE char *text = NULL;
    const json_t *item;
    size_t i;

    if (process_output((char *const *)argv, FIREWALL_MS, &text))
        return NULL;
    json_auto_t *rules = json_loads(text, 0, NULL);
    json_array_foreach(json_object_get(rules, "nftables"), i, item) {
        const json_t *chain = json_object_get(item, "chain");
        if (json_says(chain, "hook", "input") && json_says(chain, "policy", "drop") &&
            (json_says(chain, "family", "inet") || json_says(chain, "family", "ip")))
            return json_true();
    }
    return rules ? json_false() : NULL;
}

static int
run_check(struct op *op)
{
    CLEANUP_FREE char *text = NULL;
    int status;
    int error = run_command((struct inspection *)op, "check", NULL, CHECK_MS, &text, &status);
    if (error)
        return error;

    /* Standard error is mixed in. */
    const char *list = *text == '[' ? text : strstr(text, "\n[");
    json_auto_t *findings = list ? json_loads(list, JSON_DISABLE_EOF_CHECK, NULL) : NULL;
    if (!findings)
        return op_fail(op, -EIO, "botella check has failed: %.300s", text);

    json_object_set(op->result, "findings", findings);
    json_object_set_new(op->result, "firewall", has_firewall());
    return 0;
}

/* Has `botella report` write its bundle to 'path', and reads that. */
static int
make_bundle(struct inspection *it, const char *path, char **ret_data, size_t *ret_size)
{
    CLEANUP_FREE char *text = NULL;
    int status = 0;

    int error = run_command(it, "report", path, REPORT_MS, &text, &status);
    if (error)
        return error;
    if (status)
        return op_fail(&it->op, -EIO, "botella report has failed: %.1500s", text);

    error = file_read(path, REPORT_BYTES_MAX, ret_data, ret_size);
    if (error)
        op_fail(&it->op, error, "cannot send the bundle: %s; run botella report on the host",
                bot_strerror(error));
    return error;
}

static int
run_report(struct op *op)
{
    struct inspection *it = (struct inspection *)op;
    CLEANUP_FREE char *data = NULL;
    char path[HOST_PATH_SIZE + 32];
    size_t size = 0;

    /* Only one runs at a time, so a file of this name is a remnant. */
    (void)unlink(host_path(it->place.run_dir, "report.tar.gz", path, sizeof path));
    int error = make_bundle(it, path, &data, &size);
    (void)unlink(path);
    if (error)
        return error;

    if (json_object_set_new(op->result, "data", bytes_to_json(data, size)))
        return op_fail(op, -ENOMEM, "out of memory");
    return 0;
}

/* 'known' (taken over) is the part of the result that the loop has. */
static void
start(struct inspector *self, const struct op_class *class, struct runner *runner,
      struct rpc_request *request, json_t *known)
{
    struct inspection *it = op_new(class, request, NULL);
    if (!it) {
        json_decref(known);
        return;
    }
    it->place = self->place;
    it->op.result = known;
    (void)op_start(&it->op, runner, 0);
}

static void
on_check(struct rpc_request *request, json_t *args, void *data)
{
    static const struct op_class class = { .size = sizeof(struct inspection), .run = run_check };
    struct inspector *self = data;
    const struct agent *agent = self->agent;
    json_t *volumes = json_array();
    (void)args;

    for (const struct volume *volume = agent->volumes ? volumes_first(agent->volumes) : NULL;
         volume; volume = volume->next)
        if (volume->known)
            json_array_append_new(volumes,
                                  json_pack("{s:s, s:s*}", "label", volume->label, "watchdog",
                                            volume->watchdog[0] ? volume->watchdog : NULL));

    start(self, &class, &self->checks, request,
          json_pack("{s:s, s:s, s:o}", "host", agent->host.name, "accel",
                    agent->host.accel[0] ? agent->host.accel : "auto", "volumes", volumes));
}

static void
on_report(struct rpc_request *request, json_t *args, void *data)
{
    static const struct op_class class = { .size = sizeof(struct inspection), .run = run_report };
    struct inspector *self = data;
    (void)args;
    start(self, &class, &self->reports, request,
          json_pack("{s:s}", "host", self->agent->host.name));
}

static int
open_part(struct agent *agent, void **ret_self)
{
    const struct host *host = &agent->host;
    struct host plain;
    int error = host_init(&plain, "");
    if (error)
        return error;

    struct inspector *self = malloc(sizeof *self);
    if (!self)
        return -ENOMEM;
    *self = (struct inspector){
        .agent = agent,
        .checks = { .loop = agent->loop, .limit = CHECKS_MAX, .what = "checks of this host" },
        .reports = { .loop = agent->loop, .limit = 1, .what = "support bundles" },
    };

    /* The value of --root is the prefix by which conf_dir differs from the default one. */
    snprintf(self->place.root, sizeof self->place.root, "%.*s",
             (int)(strlen(host->conf_dir) - strlen(plain.conf_dir)), host->conf_dir);
    text_copy(self->place.run_dir, host->run_dir);

    error = rpc_verbs_add(agent->verbs, "host.check", on_check, self);
    if (!error)
        error = rpc_verbs_add(agent->verbs, "host.report", on_report, self);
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
    struct inspector *self = data;
    runner_stop(&self->checks);
    runner_stop(&self->reports);
    free(self);
}

const struct agent_part part_inspect = { .name = "inspect",
                                         .open = open_part,
                                         .close = close_part };
