/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Alarms for the multipath devices of mounted volumes: unsafe settings and failed paths. */
#include "daemon/parts.h"

#include "api/alarm.h"
#include "base/clock.h"
#include "base/text.h"
#include "base/worker.h"
#include "lun/block/multipath.h"
#include "migrate/volumes.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define INTERVAL_MS 5000

struct device {
    char volume[37], node[VOLUME_PATH_SIZE];
    bool is_multipath;
    struct multipath map;
};

struct survey {
    struct watch *watch;
    size_t count;
    struct device devices[];
};

struct watch {
    struct agent *agent;
    struct worker *worker; /* started for the first volume on a block device */
    struct survey *last;
    bool busy;
    uint64_t due_ms;
};

static void
survey_work(void *arg)
{
    struct survey *survey = arg;
    for (size_t i = 0; i < survey->count; i++) {
        struct device *device = &survey->devices[i];
        device->is_multipath = multipath_read(device->node, &device->map, NULL, 0) == 0;
    }
}

static void
survey_done(void *arg)
{
    struct survey *survey = arg;
    free(survey->watch->last);
    survey->watch->last = survey;
    survey->watch->busy = false;
}

static bool
is_on_device(const struct volume *volume)
{
    return strncmp(volume->source, "/dev/", strlen("/dev/")) == 0;
}

/* Returns NULL if no volume is on a block device. */
static struct survey *
survey_new(struct watch *watch)
{
    const struct volume *first = volumes_first(watch->agent->volumes);
    size_t count = 0;
    for (const struct volume *volume = first; volume; volume = volume->next)
        count += is_on_device(volume);
    if (!count)
        return NULL;
    struct survey *survey = calloc(1, sizeof *survey + count * sizeof(struct device));
    if (!survey)
        return NULL;
    survey->watch = watch;
    for (const struct volume *volume = first; volume; volume = volume->next) {
        if (!is_on_device(volume))
            continue;
        struct device *device = &survey->devices[survey->count++];
        text_copy(device->volume, volume->uuid);
        text_copy(device->node, volume->source);
    }
    return survey;
}

static void
on_tick(void *self, const struct inventory_table *table)
{
    struct watch *watch = self;
    (void)table;
    if (watch->busy || !watch->agent->volumes || clock_now_ms() < watch->due_ms)
        return;
    watch->due_ms = clock_now_ms() + INTERVAL_MS;
    struct survey *survey = survey_new(watch);
    watch->busy = survey && (watch->worker || !worker_open(watch->agent->loop, &watch->worker)) &&
                  !worker_submit(watch->worker, survey_work, survey_done, free, survey);
    if (!watch->busy)
        free(survey);
}

static void
add_status(void *self, json_t *status)
{
    const struct watch *watch = self;
    char why[MULTIPATH_WHY_SIZE];
    for (size_t i = 0; watch->last && i < watch->last->count; i++) {
        const struct device *device = &watch->last->devices[i];
        const struct volume *volume = volumes_find(watch->agent->volumes, device->volume);
        if (!device->is_multipath || !volume || strcmp(volume->source, device->node) != 0)
            continue;
        if (multipath_is_unsafe(&device->map, why, sizeof why))
            alarm_raise(status, ALARM_MULTIPATH_UNSAFE, subject_volume(volume->uuid), "volume",
                        volume->label, "why", why);
        if (multipath_is_degraded(&device->map))
            alarm_raise(status, ALARM_PATHS_DEGRADED, subject_volume(volume->uuid), "volume",
                        volume->label, "device", device->map.name);
    }
}

static int
open_part(struct agent *agent, void **ret_self)
{
    struct watch *watch = calloc(1, sizeof *watch);
    if (!watch)
        return -ENOMEM;
    watch->agent = agent;
    *ret_self = watch;
    return 0;
}

static void
close_part(void *self)
{
    struct watch *watch = self;
    worker_close(watch->worker);
    free(watch->last);
    free(watch);
}

const struct agent_part part_multipath = {
    .name = "multipath",
    .open = open_part,
    .close = close_part,
    .status = add_status,
    .inventory = on_tick,
};
