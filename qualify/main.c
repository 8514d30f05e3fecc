/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "qualify/step.h"

#include "base/helper.h"
#include "base/log.h"
#include "base/op_serve.h"
#include "base/process.h"
#include "base/scope.h"
#include "base/secret_file.h"
#include "lun/initiator.h"
#include "qualify/load.h"

#include <errno.h>
#include <stdarg.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>

#define PROGRAM_MS 300000

void
step_note(struct step *step, const char *key, const char *format, ...)
{
    char text[700];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (!json_object_get(step->op.result, key))
        json_object_set_new(step->op.result, key, rpc_json_text(text));
}

void
step_number(struct step *step, const char *key, uint64_t value)
{
    json_object_set_new(step->op.result, key, json_integer((json_int_t)value));
}

int
step_run(struct step *step, const char **argv)
{
    CLEANUP_FREE char *text = NULL;
    const char *name = argv[0];
    char path[PATH_MAX];
    int status = 0;
    argv[0] = helper_find_program(name, path);
    int error = process_run((char *const *)argv, PROGRAM_MS, &text, &status);
    argv[0] = name;
    for (char *at = text; at && (at = strchr(at, '\n'));)
        *at = at[1] ? ' ' : '\0';
    if (error || status)
        step_note(step, "error", "%s has failed: %s", name, error ? bot_strerror(error) : text);
    return error || !WIFEXITED(status) ? -1 : WEXITSTATUS(status);
}

static bool
step_read(struct step *step)
{
    return load_read(step, json_str(step->op.args, "file"));
}

static bool
dispatch(struct step *step)
{
    static const struct {
        const char *name;
        bool (*run)(struct step *step);
    } steps[] = {
        { "inspect", step_inspect },
        { "claim", step_claim },
        { "format", step_format },
        { "count-caw", step_count_caw },
        { "mount", step_mount },
        { "count-flock", step_count_flock },
        { "fence", step_fence },
        { "be-fenced", step_be_fenced },
        { "stand-by", step_stand_by },
        { "write-fenced", step_write_fenced },
        { "read", step_read },
        { "cut-paths", step_cut_paths },
        { "install-guest", step_install_guest },
        { "read-guest", step_read_guest },
        { "unmount", step_unmount },
        { "fsck", step_fsck },
        { "confirm-unused", step_confirm_unused },
        { "erase", step_erase },
        { "release", step_release },
    };
    if (strchr(json_str(step->op.args, "initiator"), ',') ||
        strchr(json_str(step->op.args, "secret_file"), ','))
        return step_error(step, "--initiator and --secret-file cannot contain a comma");
    const char *secret = rpc_args_text(step->op.args, "chap");
    if (secret && rpc_args_text(step->op.args, "secret_file"))
        return step_error(step, "give the CHAP secret either as text or as a file, not both");
    if (secret) {
        int error = secret_file_hold(secret, step->secret_file, sizeof step->secret_file);
        if (error)
            return step_error(step, "cannot hold the CHAP secret: %s", bot_strerror(error));
        step->options.secret_file = step->secret_file;
    }
    for (size_t i = 0; i < ARRAY_SIZE(steps); i++)
        if (json_says(step->op.args, "step", steps[i].name))
            return steps[i].run(step);
    return step_error(step, "it does not know this step; upgrade all hosts to one version");
}

static int
run(struct op *op, const char *call)
{
    struct step *step = (struct step *)op;
    const json_t *args = op->args;
    (void)call;

    /* Without it, the folder that the steps create and remove would be /qualify. */
    const char *run_dir = json_str(args, "run_dir");
    if (!*run_dir)
        return op_fail(op, -EINVAL, "\"run_dir\" is missing");

    const char *pattern = rpc_args_text(args, "initiator");
    step->source = json_str(args, "source");
    step->host = json_str(args, "host");
    step->options = (struct lun_options){ .host_id = json_str(args, "host_uuid"),
                                          .initiator = pattern ? step->initiator : NULL,
                                          .secret_file = rpc_args_text(args, "secret_file") };
    (void)lun_initiator_of(pattern, step->host, step->options.host_id, step->initiator);
    snprintf(step->folder, sizeof step->folder, "%s/qualify", run_dir);
    snprintf(step->mount_point, sizeof step->mount_point, "%s/volume", step->folder);
    if (!dispatch(step))
        step_note(step, "error", "the step has failed");
    if (json_object_get(step->op.result, "unsafe"))
        json_object_del(step->op.result, "error");
    step_close_lun(step);
    const char *failure = rpc_args_text(op->result, "error");
    return failure ? op_reword(op, -EIO, "%s", failure) : 0;
}

int
main(void)
{
    static struct step step;
    umask(022);
    log_open("botella-qualify", true, false);
    int code = op_serve(&step.op, run, OP_KILLED);
    log_close();
    return code;
}
