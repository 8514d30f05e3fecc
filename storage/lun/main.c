/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "storage/lun/step.h"

#include "base/log.h"
#include "base/op_serve.h"
#include "base/scope.h"
#include "base/secret_file.h"
#include "lun/initiator.h"

#include <stdarg.h>
#include <string.h>
#include <sys/stat.h>

void
step_note(struct step *step, const char *key, const char *format, ...)
{
    char text[900];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (!json_object_get(step->op.result, key))
        json_object_set_new(step->op.result, key, rpc_json_text(text));
}

const struct volume_ref *
step_volume(const struct step *step, const char *uuid)
{
    volume_refs_foreach(step->survey.volumes, volume)
        if (strcmp(volume->uuid, uuid) == 0)
            return volume;
    return NULL;
}

static bool
set_secret(struct step *step)
{
    const char *secret = rpc_args_text(step->op.args, "chap");
    if (!secret)
        return true;
    int error = secret_file_hold(secret, step->secret_file, sizeof step->secret_file);
    if (error)
        return step_error(step, "cannot hold the CHAP secret: %s", bot_strerror(error));
    step->options.secret_file = step->secret_file;
    return true;
}

static bool
dispatch(struct step *step)
{
    static const struct {
        const char *name;
        bool (*run)(struct step *step);
    } steps[] = {
        { "list", step_list },
        { "describe", step_describe },
        { "check", step_check },
        { "read", step_read },
        { "check-guests", step_check_guests },
        { "format", step_format },
        { "mount", step_mount },
        { "hosts", step_hosts },
        { "reconnect", step_reconnect },
        { "release", step_release },
        { "check-needs", step_check_needs },
        { "unmount", step_unmount },
        { "unlist", step_unlist },
    };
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
    step->survey = survey_decode(json_incref(op->args));
    step->options.read_only = true;
    /* Without a host ID each session gets a random ISID, and so replaces no other. */
    step->options.initiator = lun_initiator_of(rpc_args_text(args, "initiator"),
                                               json_str(args, "host"), json_str(args, "host_uuid"),
                                               step->initiator);
    if (!(set_secret(step) && dispatch(step)) && !json_object_get(step->op.result, "refused"))
        step_note(step, "error", "the step has failed");
    step_close(step);
    survey_clear(&step->survey);
    return 0;
}

int
main(void)
{
    static struct step step;
    umask(022);
    log_open("botella-lun", true, false);
    int code = op_serve(&step.op, run, OP_KILLED);
    log_close();
    return code;
}
