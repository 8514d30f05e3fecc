/* SPDX-License-Identifier: GPL-2.0-or-later */
/* audit.list: each host reads its own log, on a thread. */
#include "daemon/access/private.h"

#include "access/audit.h"
#include "base/file.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "base/worker.h"
#include "daemon/inventory/inventory.h"

#include <errno.h>
#include <stdio.h>

#define QUERIES_MAX 8
#define FILE_BYTES_MAX (32u << 20)

struct audit_reader {
    struct agent *agent;
    struct worker *worker; /* started at the first query */
    struct rpc_request *requests[QUERIES_MAX];
};

struct query {
    struct rpc_request **request; /* its place in the reader */
    char folder[HOST_PATH_SIZE];
    json_t *args, *records;
    json_int_t since_ms;
    int error;
};

static void
query_free(void *data)
{
    struct query *query = data;
    json_decref(query->args);
    json_decref(query->records);
    free(query);
}

/* On the thread. */
static void
read_files(void *data)
{
    static const char *const names[] = { "audit.jsonl", "audit.jsonl.1" };
    struct query *query = data;
    size_t bytes = 0, count = 0;

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        char path[HOST_PATH_SIZE + 32];
        CLEANUP_FREE char *text = NULL;
        size_t size;
        int error = file_read(host_path(query->folder, names[i], path, sizeof path), FILE_BYTES_MAX,
                              &text, &size);
        if (!error)
            audit_select(text, size, query->args, query->since_ms, query->records);
        else if (error != -ENOENT)
            query->error = error;
    }

    /* The record that exceeds the limit is kept, which tells merge() that there may be more. */
    for (; count < json_array_size(query->records) && bytes <= AUDIT_ANSWER_BYTES_MAX; count++)
        bytes += json_dumpb(json_array_get(query->records, count), NULL, 0, JSON_COMPACT);
    while (json_array_size(query->records) > count)
        json_array_remove(query->records, json_array_size(query->records) - 1);
}

static void
on_read(void *data)
{
    struct query *query = data;
    struct rpc_request *request = *query->request;
    *query->request = NULL;

    if (query->error)
        rpc_request_error(request, query->error, "cannot read the audit log in %s: %s",
                          query->folder, bot_strerror(query->error));
    else
        rpc_request_result(request, json_incref(query->records));
    query_free(query);
}

static int
submit(struct audit_reader *reader, struct rpc_request *request, const json_t *args,
       json_int_t since_ms)
{
    size_t place = 0;
    while (place < QUERIES_MAX && reader->requests[place])
        place++;
    if (place == QUERIES_MAX)
        return -EBUSY;

    int error = reader->worker ? 0 : worker_open(reader->agent->loop, &reader->worker);
    if (error)
        return error;
    struct query *query = calloc(1, sizeof *query);
    if (!query)
        return -ENOMEM;

    query->request = &reader->requests[place];
    query->args = json_deep_copy(args);
    if (rpc_args_text(args, "guest"))
        json_object_set_new(query->args, "selected",
                            inventory_selection(inventory_table(reader->agent->inventory), NULL,
                                                rpc_args_text(args, "guest")));
    query->records = json_array();
    query->since_ms = since_ms;
    text_copy(query->folder, reader->agent->host.state_dir);

    error = worker_submit(reader->worker, read_files, on_read, query_free, query);
    if (error)
        query_free(query);
    else
        reader->requests[place] = request;
    return error;
}

static void
on_list(struct rpc_request *request, json_t *args, void *reader)
{
    const char *since = rpc_args_text(args, "since");
    uint64_t now_ms = (uint64_t)identity_now_ms();
    uint64_t ms = now_ms;
    if (since && text_time(since, &ms)) {
        rpc_request_error(request, -EINVAL, "--since takes a time such as 30min, 2h or 7d");
        return;
    }

    int error = submit(reader, request, args, (json_int_t)(now_ms - MIN_OF(ms, now_ms)));
    if (error)
        rpc_request_error(request, error, "cannot read the audit log now: %s", bot_strerror(error));
}

static json_t *
merge(json_t *parts, json_t *unreachable, const json_t *args)
{
    json_t *records = audit_merge(parts, args);
    bool more = (long long)json_array_size(records) >= json_number(args, "limit") ||
                json_dumpb(parts, NULL, 0, JSON_COMPACT) > AUDIT_ANSWER_BYTES_MAX;
    return json_pack("{s:o, s:b, s:O}", "records", records, "more", more, "unreachable",
                     unreachable);
}

int
audit_reader_open(struct agent *agent, struct audit_reader **ret_reader)
{
    struct audit_reader *reader = calloc(1, sizeof *reader);
    if (!reader)
        return -ENOMEM;

    int error = calls_add_merged(agent->calls, "audit.list", on_list, reader, merge);
    if (error) {
        free(reader);
        return error;
    }

    reader->agent = agent;
    *ret_reader = reader;
    return 0;
}

void
audit_reader_close(struct audit_reader *reader)
{
    if (!reader)
        return;

    worker_close(reader->worker);
    for (size_t i = 0; i < QUERIES_MAX; i++)
        if (reader->requests[i])
            rpc_request_error(reader->requests[i], -ECANCELED, "botellad is stopping");
    free(reader);
}
