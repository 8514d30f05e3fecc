/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Samples the host and its guests at multiples of HISTORY_SAMPLE_S on the wall clock. */
#include "daemon/history/private.h"

#include "base/clock.h"
#include "base/table.h"
#include "daemon/local/guests.h"
#include "daemon/parts.h"
#include "history/metrics.h"
#include "hypervisor/monitor/guest_usage.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { STAT_IDLE = 3, STAT_IOWAIT = 4, STAT_FIELDS = 8 };

struct sampler {
    struct history *history; /* NULL: closed while QEMUs were being asked */
    bool busy;
    int64_t slot_s;
    json_t *counters, *latest;
    uint64_t cpu_total, cpu_idle;
};

static struct guest_host *
guest_host(const struct agent *agent)
{
    const struct guests *guests = agent->guests;
    return guests ? guests->host : NULL;
}

static void
read_start(const char *path, char *text, size_t size)
{
    FILE *file = fopen(path, "re");
    if (!file) {
        text[0] = '\0';
        return;
    }

    size_t length = fread(text, 1, size - 1, file);
    text[length] = '\0';
    (void)fclose(file);
}

/* Returns how busy the CPUs were since the last call, or JSON's null if that is not known. */
static json_t *
host_cpu_percent(struct sampler *sampler)
{
    char text[256];
    char *at = text + strlen("cpu");
    uint64_t total = 0, idle = 0;

    read_start("/proc/stat", text, sizeof text);
    for (int field = 0; field < STAT_FIELDS && strncmp(text, "cpu ", 4) == 0; field++) {
        uint64_t ticks = strtoull(at, &at, 10);
        total += ticks;
        if (field == STAT_IDLE || field == STAT_IOWAIT)
            idle += ticks;
    }

    uint64_t passed = total - sampler->cpu_total, idled = idle - sampler->cpu_idle;
    bool known = sampler->cpu_total && total > sampler->cpu_total && idled <= passed;
    sampler->cpu_total = total;
    sampler->cpu_idle = idle;
    if (!known)
        return json_null();

    uint64_t per_mille = (passed - idled) * 1000 / passed;
    return json_real((double)per_mille / 10);
}

static json_int_t
meminfo_bytes(const char *text, const char *key)
{
    const char *at = strstr(text, key);
    return at ? strtoll(at + strlen(key), NULL, 10) * 1024 : 0;
}

static json_t *
host_figures(struct sampler *sampler, const json_t *guests)
{
    char text[512];
    read_start("/proc/meminfo", text, sizeof text);
    json_int_t memory = meminfo_bytes(text, "MemTotal:");
    json_t *host = json_pack("{s:i, s:i, s:o, s:I, s:I}", "cpus",
                             (int)sysconf(_SC_NPROCESSORS_ONLN), "guests",
                             (int)json_array_size(guests), "cpu_percent", host_cpu_percent(sampler),
                             "memory_bytes", memory, "resident_bytes",
                             memory - meminfo_bytes(text, "MemAvailable:"));

    for (size_t metric = HISTORY_METRIC_FIRST_IO; metric < HISTORY_METRICS; metric++) {
        json_int_t sum = 0;
        for (size_t i = 0; i < json_array_size(guests); i++)
            sum += json_number(json_array_get(guests, i), history_metrics[metric]);
        json_object_set_new(host, history_metrics[metric], json_integer(sum));
    }
    return host;
}

static const char *
volume_of(const struct agent *agent, const char *name)
{
    const struct guest *guest = guest_find(guest_host(agent), name);
    if (!guest)
        return NULL;

    for (const struct volume *volume = volumes_first(agent->volumes); volume; volume = volume->next)
        if (strcmp(volume->mount_point, guest_volume(guest)) == 0)
            return volume->uuid;
    return NULL;
}

/* Completes 'figures' for history.latest, and returns them as an object for history_write(). */
static json_t *
object_of(const struct sampler *sampler, json_t *figures, const char *kind, const char *name,
          const char *uuid)
{
    json_object_set_new(figures, "host", json_string(sampler->history->agent->host.name));
    json_object_set_new(figures, "time_ms", json_integer(sampler->slot_s * 1000));
    json_t *object = json_copy(figures);
    json_object_update_new(object,
                           json_pack("{s:s, s:s, s:s}", "kind", kind, "name", name, "uuid", uuid));
    return object;
}

static void
on_sample(void *arg, json_t *counters)
{
    struct sampler *sampler = arg;
    json_t *guests = guest_usage_rates(sampler->counters, counters);
    json_t *guest;
    size_t i;

    json_decref(sampler->counters);
    sampler->counters = counters;
    sampler->busy = false;
    if (!sampler->history) {
        json_decref(guests);
        sampler_close(sampler);
        return;
    }

    const struct agent *agent = sampler->history->agent;
    json_t *host = host_figures(sampler, guests);
    json_t *objects =
        json_pack("[o]", object_of(sampler, host, "host", agent->host.name, agent->host.uuid));
    json_array_foreach(guests, i, guest) {
        const char *name = json_str(guest, "guest");
        json_object_set_new(guest, "volume", json_string(volume_of(agent, name)));
        /* A guest without a UUID is stored under "-", as find_object() of calls.c expects. */
        const char *uuid = text_or_dash(json_str(guest, "uuid"));
        json_array_append_new(objects, object_of(sampler, guest, "guest", name, uuid));
    }

    json_decref(sampler->latest);
    sampler->latest = json_pack("{s:o, s:[o]}", "guests", guests, "hosts", host);
    /* Rates are those of the period that has just ended. */
    history_flush(sampler->history,
                  json_pack("{s:I, s:o}", "time_s", (json_int_t)sampler->slot_s - HISTORY_SAMPLE_S,
                            "objects", objects));
}

void
sampler_tick(struct sampler *sampler)
{
    struct guest_host *host = guest_host(sampler->history->agent);
    int64_t now_s = clock_wall_ns() / (int64_t)NS_PER_S;
    int64_t slot_s = now_s - now_s % HISTORY_SAMPLE_S;
    if (sampler->busy || slot_s == sampler->slot_s)
        return;

    sampler->slot_s = slot_s;
    sampler->busy = true;
    if (host)
        guest_usage_sample(host, on_sample, sampler);
    else
        on_sample(sampler, NULL);
}

const json_t *
sampler_latest(const struct sampler *sampler)
{
    return sampler->latest;
}

struct sampler *
sampler_open(struct history *history)
{
    struct sampler *sampler = calloc(1, sizeof *sampler);
    if (sampler)
        sampler->history = history;
    return sampler;
}

void
sampler_close(struct sampler *sampler)
{
    if (!sampler)
        return;
    sampler->history = NULL;
    if (sampler->busy)
        return;
    json_decref(sampler->counters);
    json_decref(sampler->latest);
    free(sampler);
}
