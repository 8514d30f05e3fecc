/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The settings of the external database, and the loop that empties the outbox into it. */
#include "daemon/history/private.h"

#include "backup/jobs/settings.h"
#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/settings/stored_login.h"

#include <stdio.h>
#include <string.h>

#define EXPORT_MS 120000
#define PAUSE_MS 2000 /* between two connections, unless rows are left */
#define RETRY_MAX_MS 60000
#define CONNECTION_MAX 2000
#define OUTBOX_MIN (64ULL << 10)
#define OUTBOX_MAX (64ULL << 30)

static bool
has_attribute(const char *text, const char *name)
{
    for (; text; text = strchr(text, ';')) {
        text += strspn(text, "; \t");
        size_t length = strcspn(text, "= \t;");
        if (length == strlen(name) && strncasecmp(text, name, length) == 0)
            return true;
    }
    return false;
}

static int
check_connection(const char *key, const char *text, struct target_error *why)
{
    if (has_attribute(text, "PWD") || has_attribute(text, "Password"))
        return target_fail(why, BOT_ECONFIG,
                           "%s must not contain a password: put it into a file, and set "
                           "credentials=FILE",
                           key);

    if (strlen(text) > CONNECTION_MAX ||
        !(has_attribute(text, "DSN") || has_attribute(text, "Driver")))
        return target_fail(why, BOT_ECONFIG,
                           "%s must be an ODBC connection string with DSN= or Driver=, of at most "
                           "%d bytes",
                           key, CONNECTION_MAX);
    return 0;
}

static int
check_size(const char *key, const char *text, struct target_error *why)
{
    uint64_t bytes;
    if (text_size(text, &bytes) == 0 && bytes >= OUTBOX_MIN && bytes <= OUTBOX_MAX)
        return 0;
    return target_fail(why, BOT_ECONFIG, "%s must be a size from 64K to 64G", key);
}

static const struct form_field fields[] = {
    { "connection", check_connection },
    { "credentials", form_check_login },
    { "hosts", job_setting_check },
    { "outbox-size", check_size, "256M" },
    { 0 },
};

const struct form history_form = { "history", fields };

const char *
history_target(const struct history *history)
{
    const char *hosts = form_text(&history_form, history->agent, "hosts");
    if (hosts && !job_has_word(hosts, history->agent->host.name))
        return NULL;
    return form_text(&history_form, history->agent, "connection");
}

void
history_send(struct history *history, json_t *rows, run_done *done, void *data)
{
    const struct agent *agent = history->agent;
    json_auto_t *input = form_values(&history_form, agent);
    stored_login_resolve(agent, input, "credentials");
    json_object_update_new(input, json_pack("{s:s, s:s, s:s, s:o}", "cluster",
                                            agent->host.roster->cluster, "host", agent->host.name,
                                            "host_uuid", agent->host.uuid, "rows", rows));

    const struct run_config config = {
        .arg = data,
        .done = done,
        .idle_ms = EXPORT_MS,
        .process = { HELPER_EXPORT, .args = input },
    };
    run_start(&history->runner, &config);
}

static void
pause_export(struct history *history, bool failed)
{
    uint64_t longer = MIN_OF(history->backoff_ms * 2, (uint64_t)RETRY_MAX_MS);
    history->backoff_ms = failed && longer ? longer : PAUSE_MS;
    history->retry_ms = clock_now_ms() + history->backoff_ms;
    history->exporting = false;
    history->dirty |= !failed; /* for the outbox's figures */
}

static void on_rows(void *data, json_t *result);

static void
on_sent(void *data, const struct rpc_answer *outcome)
{
    struct history *history = data;
    const char *error = outcome->error ? outcome->message : NULL;
    snprintf(history->export_error, sizeof history->export_error, "%s", error ? error : "");
    if (error) {
        pause_export(history, true);
        return;
    }

    history->exported_ms = clock_wall_ns() / (int64_t)NS_PER_MS;
    history_queue_run(history->queue, history_outbox, json_pack("{s:I}", "sent", history->sending),
                      on_rows, history);
}

static void
on_rows(void *data, json_t *result)
{
    struct history *history = data;
    json_t *rows = json_object_get(result, "rows");
    history->sending = json_number(result, "last");
    if (json_array_size(rows) && history_target(history))
        history_send(history, json_incref(rows), on_sent, history);
    else
        pause_export(history, !rows);
}

void
history_export_tick(struct history *history)
{
    if (!history_target(history)) {
        history->export_error[0] = '\0';
        return;
    }

    if (history->exporting || clock_now_ms() < history->retry_ms ||
        !json_number(history->usage, "outbox_rows"))
        return;

    history->exporting = true;
    history_queue_run(history->queue, history_outbox, json_object(), on_rows, history);
}
