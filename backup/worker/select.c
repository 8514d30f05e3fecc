/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/worker/select.h"

int
backup_select(struct backup_job *job, json_t *selector, json_t **ret_selection)
{
    json_auto_t *selection = NULL;
    int error = backup_job_call(job, "guest.select", json_incref(selector), &selection);
    if (error)
        return error;

    /* A long answer comes in pages; "more" names the next one. */
    while (rpc_args_text(selection, "more")) {
        json_auto_t *page = NULL;
        error = backup_job_call(job, "guest.select",
                                json_pack("{s:s}", "more", json_str(selection, "more")), &page);
        if (error)
            return error;

        json_array_extend(json_object_get(selection, "guests"), json_object_get(page, "guests"));
        json_object_del(selection, "more");
        json_object_set(selection, "more", json_object_get(page, "more"));
    }

    *ret_selection = json_incref(selection);
    return 0;
}

int
backup_selected_error(struct backup_job *job, const json_t *item)
{
    int error = (int)json_number(item, "error_number");
    if (error)
        return backup_fail(&job->why, error, "%s", json_text(item, "error"));
    return 0;
}

void
backup_note_away(struct backup_job *job, const json_t *selection)
{
    json_t *away = json_object_get(selection, "away");
    if (!away)
        return;

    json_t *noted = json_object_get(job->op.result, "away");
    if (noted)
        json_array_extend(noted, away);
    else
        json_object_set_new(job->op.result, "away", json_copy(away));
}
