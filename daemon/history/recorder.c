/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Collects rows on the loop, and has them written.  A row moves from "pending" to "writing", and
 * back if the write fails.  The store ignores an ID that it has, so a row may be written twice. */
#include "daemon/history/private.h"

#include "base/clock.h"
#include "base/table.h"
#include "base/text.h"
#include "history/record.h"

#include <stdio.h>
#include <stdlib.h>

struct write {
    struct history *history;
    json_t *rows;
};

void
history_record(struct history *history, const char *kind, const json_t *original)
{
    if (json_object_size(history->pending) + json_object_size(history->writing) >=
        HISTORY_PENDING_MAX) {
        history->lost++;
        return;
    }

    json_t *row = history_row(kind, original);
    json_object_set_new(history->pending, json_str(row, "id"), row);
}

static json_t *
write_input(const struct history *history, json_t *rows, json_t *sample)
{
    uint64_t limit = 0;
    (void)text_size(form_text(&history_form, history->agent, "outbox-size"), &limit);
    return json_pack("{s:I, s:O, s:o*, s:s*, s:I}", "now_s",
                     (json_int_t)(clock_wall_ns() / (int64_t)NS_PER_S), "rows", rows, "sample",
                     sample, "target", history_target(history), "outbox_bytes", (json_int_t)limit);
}

static void
on_written(void *data, json_t *result)
{
    struct write *write = data;
    struct history *history = write->history;
    const char *error = rpc_args_text(result, "error");
    json_t *row;
    size_t i;

    snprintf(history->store_error, sizeof history->store_error, "%s", error ? error : "");
    json_array_foreach(write->rows, i, row) {
        if (error)
            json_object_set(history->pending, json_str(row, "id"), row);
        json_object_del(history->writing, json_str(row, "id"));
    }
    if (!error) {
        json_decref(history->usage);
        history->usage = json_incref(result);
    }

    json_decref(write->rows);
    free(write);
}

/* After an error only a sample tries again, which spaces the attempts. */
void
history_flush(struct history *history, json_t *sample)
{
    bool due = sample ||
               (!history->store_error[0] && (history->dirty || json_object_size(history->pending)));
    struct write *write = due ? malloc(sizeof *write) : NULL;
    const char *id;
    json_t *row;
    if (!write) {
        json_decref(sample);
        return;
    }

    *write = (struct write){ .history = history, .rows = json_array() };
    json_object_foreach(history->pending, id, row)
        json_array_append(write->rows, row);
    json_object_update(history->writing, history->pending);
    json_object_clear(history->pending);

    history->dirty = false;
    history_queue_run(history->queue, history_write, write_input(history, write->rows, sample),
                      on_written, write);
}

json_t *
history_last_write(const struct history *history)
{
    json_t *rows = json_array();
    json_t *row;
    const char *id;

    json_object_foreach(history->writing, id, row)
        json_array_append(rows, row);
    json_object_foreach(history->pending, id, row)
        json_array_append(rows, row);

    json_t *input = json_array_size(rows) ? write_input(history, rows, NULL) : NULL;
    json_decref(rows);
    return input;
}
