/* SPDX-License-Identifier: GPL-2.0-or-later */
/* guest.top: each host samples its guests twice, and the busiest of all hosts are listed. */
#include "daemon/monitor/private.h"

#include "base/scope.h"
#include "base/table.h"
#include "hypervisor/monitor/guest_usage.h"

#include <errno.h>
#include <string.h>

#define WINDOW_MS 1000
#define LIMIT_DEFAULT 1000

/* Guests are sorted by the sum of these members, largest first, then by name. */
static const struct order {
    const char *name, *keys[2];
} orders[] = {
    { "cpu", { "cpu_percent" } },
    { "memory", { "resident_bytes" } },
    { "disk", { "disk_read_bytes_per_s", "disk_write_bytes_per_s" } },
    { "iops", { "disk_reads_per_s", "disk_writes_per_s" } },
    { "net", { "net_rx_bytes_per_s", "net_tx_bytes_per_s" } },
    { "name", { NULL } },
};

struct top {
    struct top *next;
    struct monitor *monitor;
    struct rpc_request *request;
    json_t *args, *before;
    qb_loop_timer_handle timer;
};

struct ranked {
    json_t *row;
    double load;
};

static const struct order *
order_of(const json_t *args)
{
    const char *name = rpc_args_text(args, "sort");
    for (size_t i = 0; i < ARRAY_SIZE(orders); i++)
        if (!name || !strcmp(orders[i].name, name))
            return &orders[i];
    return NULL;
}

static int
by_load(const void *left, const void *right)
{
    const struct ranked *a = left, *b = right;
    if (a->load != b->load)
        return a->load < b->load ? 1 : -1;
    return strverscmp(json_str(a->row, "guest"), json_str(b->row, "guest"));
}

/* Returns the first of 'rows' (taken over), sorted and limited as 'args' say. */
static json_t *
rank(json_t *rows, const json_t *args)
{
    const struct order *order = order_of(args);
    size_t count = json_array_size(rows);
    size_t limit = (size_t)json_number(args, "limit");
    if (!limit)
        limit = LIMIT_DEFAULT;

    struct ranked *ranked = calloc(count + 1, sizeof *ranked);
    if (!ranked) {
        json_decref(rows);
        return NULL;
    }

    for (size_t i = 0; i < count; i++) {
        ranked[i].row = json_array_get(rows, i);
        for (size_t k = 0; k < ARRAY_SIZE(order->keys) && order->keys[k]; k++)
            ranked[i].load += (double)json_number(ranked[i].row, order->keys[k]);
    }
    qsort(ranked, count, sizeof *ranked, by_load);

    json_t *first = json_array();
    for (size_t i = 0; i < count && i < limit; i++)
        json_array_append(first, ranked[i].row);
    free(ranked);
    json_decref(rows);
    return first;
}

json_t *
monitor_merge_tops(json_t *parts, json_t *unreachable, const json_t *args)
{
    json_t *rows = json_array(), *part;
    json_int_t total = 0;
    const char *host;
    json_object_foreach(parts, host, part) {
        json_array_extend(rows, json_object_get(part, "guests"));
        total += json_number(part, "total");
    }
    return json_pack("{s:o, s:I, s:O}", "guests", rank(rows, args), "total", total, "unreachable",
                     unreachable);
}

static void
discard(struct top *top)
{
    struct top **link = &top->monitor->tops;
    while (*link && *link != top)
        link = &(*link)->next;
    if (*link)
        *link = top->next;

    monitor_release(top->monitor);
    json_decref(top->args);
    json_decref(top->before);
    free(top);
}

static void
cancel(struct top *top)
{
    rpc_request_error(top->request, -ECANCELED, "botellad is stopping");
    discard(top);
}

static void
on_second(void *arg, json_t *sample)
{
    struct top *top = arg;
    json_t *rows = guest_usage_rates(top->before, sample), *row;
    size_t i;
    json_decref(sample);
    if (top->monitor->closed) {
        json_decref(rows);
        cancel(top);
        return;
    }

    json_array_foreach(rows, i, row)
        json_object_set_new(row, "host", json_string(top->monitor->agent->host.name));
    json_int_t total = (json_int_t)json_array_size(rows);
    rpc_request_result(top->request,
                       json_pack("{s:o, s:I}", "guests", rank(rows, top->args), "total", total));
    discard(top);
}

static void
on_window_over(void *data)
{
    struct top *top = data;
    top->timer = 0;
    guest_usage_sample(top->monitor->host, on_second, top);
}

static void
on_first(void *arg, json_t *sample)
{
    struct top *top = arg;
    top->before = sample;
    if (top->monitor->closed)
        cancel(top);
    else
        agent_timer(top->monitor->agent, &top->timer, json_object_size(sample) ? WINDOW_MS : 0,
                    on_window_over, top);
}

void
monitor_on_top(struct rpc_request *request, json_t *args, void *data)
{
    struct monitor *monitor = data;
    const char *host = rpc_args_text(args, "on");
    if (!order_of(args)) {
        rpc_request_error(request, -EINVAL, "--sort takes cpu, memory, disk, iops, net or name");
        return;
    }
    if (host && !roster_find(monitor->agent->host.roster, host)) {
        rpc_request_error(request, -ENOENT, "there is no host %s in the cluster", host);
        return;
    }

    if (!monitor->host || (host && strcmp(host, monitor->agent->host.name) != 0)) {
        rpc_request_result(request, json_pack("{s:[], s:i}", "guests", "total", 0));
        return;
    }

    struct top *top = malloc(sizeof *top);
    if (!top) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }
    *top = (struct top){
        .next = monitor->tops, .monitor = monitor, .request = request, .args = json_incref(args)
    };
    monitor->tops = top;
    monitor->references++;
    guest_usage_sample(monitor->host, on_first, top);
}

void
monitor_close_tops(struct monitor *monitor)
{
    for (struct top *top = monitor->tops, *next; top; top = next) {
        next = top->next;
        if (top->timer) {
            agent_timer_stop(monitor->agent, &top->timer);
            cancel(top);
        }
    }
}
