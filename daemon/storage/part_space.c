/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Watches how full the volumes of this host are: keeps their history (api/space_history.h), tells when a threshold is passed, and
 * gives alarms.
 *
 *      volume.status, every two seconds -> struct volume -> look: level passed -> event "volume.space", sample
 *                                                                 three hours later -> sample -> forecast
 *
 * The level that was told last follows from the last sample, so a restarted botellad does not tell it again.
 */
#include "daemon/parts.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"
#include "api/space_history.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define LOOK_MS         5000
#define BACK_PERCENT    2u              /* a level ends so far below its threshold */
#define ALARM_PERCENT   90u
#define ALARM_DAYS      7u

struct watched {
    struct watched *next;
    char uuid[37];
    unsigned percent, level;            /* used; the threshold passed last, 0: none */
    bool pool_full;                     /* as told */
    bool has_forecast;
    unsigned days;                      /* until it is full */
    struct space_history history;
};

struct space {
    struct agent *agent;
    struct watched *first;
    qb_loop_timer_handle timer;
};

/* The recycle bin gives way, so it counts as free. */
static uint64_t
room_of(const struct volume *volume)
{
    return MIN_OF(volume->free_bytes + volume->bin_bytes, volume->total_bytes);
}

static unsigned
level_of(unsigned percent, unsigned before)
{
    static const unsigned thresholds[] = { 80, 90, 95, 99 };
    unsigned level = 0;
    for (size_t n = 0; n < ARRAY_SIZE(thresholds); n++)
        if (percent >= thresholds[n] || (before >= thresholds[n] && percent + BACK_PERCENT >= thresholds[n]))
            level = thresholds[n];
    return level;
}

static unsigned
percent_of(uint64_t used_bytes, uint64_t total_bytes)
{
    return (unsigned)((double)used_bytes / (double)total_bytes * 100);
}

static void
forecast(struct watched *watched, int64_t now_s, uint64_t free_bytes)
{
    watched->has_forecast = space_history_forecast(&watched->history, now_s, free_bytes, &watched->days);
}

/* --- looking -------------------------------------------------------------------------------------------------------------- */

/* Those of volumes that are no longer mounted stay: they are few, and come again. */
static struct watched *
find(struct space *space, const struct volume *volume)
{
    char path[HOST_PATH_SIZE + 64];
    for (struct watched *watched = space->first; watched; watched = watched->next)
        if (!strcmp(watched->uuid, volume->uuid))
            return watched;
    struct watched *watched = calloc(1, sizeof *watched);
    if (!watched)
        return NULL;
    text_copy(watched->uuid, volume->uuid);
    int error = space_history_read(space_history_path(space->agent->host.state_dir, volume->uuid, path, sizeof path),
                                   &watched->history);
    if (error)
        log_warn("volume %s: cannot read the usage history: %s: %s", volume->label, path, bot_strerror(error));
    if (watched->history.count) {
        const struct space_sample *last = &watched->history.sample[watched->history.count - 1];
        watched->level = level_of(percent_of(last->used_bytes, last->total_bytes), 0);
    }
    forecast(watched, clock_wall_ns() / (int64_t)NS_PER_S, room_of(volume));
    watched->next = space->first;
    space->first = watched;
    return watched;
}

static void
note(struct space *space, const struct volume *volume, struct watched *watched, const struct space_sample *sample)
{
    char path[HOST_PATH_SIZE + 64];
    space_history_add(&watched->history, sample);
    forecast(watched, sample->time_s, room_of(volume));
    int error = space_history_write(space_history_path(space->agent->host.state_dir, volume->uuid, path, sizeof path),
                                    &watched->history);
    if (error)
        log_warn("volume %s: cannot save the usage history: %s: %s", volume->label, path, bot_strerror(error));
}

static void
tell_level(struct space *space, const struct volume *volume, const struct watched *watched, bool more)
{
    agent_event(space->agent, EVENT_VOLUME_SPACE,
                notice_values("volume", volume->label, "used_percent", watched->percent,
                              "available_bytes", room_of(volume), "forecast", watched->has_forecast,
                              "days", watched->has_forecast ? watched->days : 0,
                              "threshold", watched->level, "falling", (bool)!more,
                              "free_bytes", volume->free_bytes,
                              "total_bytes", volume->total_bytes));
}

static void
look_at(struct space *space, const struct volume *volume)
{
    struct watched *watched = find(space, volume);
    if (!watched)
        return;
    const struct space_sample now = {
        .time_s = clock_wall_ns() / (int64_t)NS_PER_S, .total_bytes = volume->total_bytes,
        .used_bytes = volume->total_bytes - room_of(volume),
    };
    const struct space_history *history = &watched->history;
    int64_t last_s = history->count ? history->sample[history->count - 1].time_s : 0;
    unsigned before = watched->level;
    watched->percent = percent_of(now.used_bytes, now.total_bytes);
    watched->level = level_of(watched->percent, before);
    if (watched->level != before || now.time_s - last_s >= SPACE_EVERY_S || now.time_s < last_s)
        note(space, volume, watched, &now);
    if (watched->pool_full != volume->pool_full)
        agent_event(space->agent, EVENT_VOLUME_POOL,
                    notice_values("volume", volume->label, "full", (bool)volume->pool_full));
    watched->pool_full = volume->pool_full;
    if (watched->level != before)
        tell_level(space, volume, watched, watched->level > before);
}

static bool
is_known(const struct volume *volume)
{
    return volume->known && !volume->lost && volume->total_bytes && volume->free_bytes <= volume->total_bytes;
}

static void
on_timer(void *data)
{
    struct space *space = data;
    for (const struct volume *volume = volumes_first(space->agent->volumes); volume; volume = volume->next)
        if (is_known(volume))
            look_at(space, volume);
    if (qb_loop_timer_add(space->agent->loop, QB_LOOP_LOW, LOOK_MS * NS_PER_MS, space, on_timer, &space->timer))
        log_err("free space monitoring has stopped: no timer");
}

/* --- the part ------------------------------------------------------------------------------------------------------------- */

static void
add_status(void *self, json_t *status)
{
    struct space *space = self;
    for (const struct volume *volume = volumes_first(space->agent->volumes); volume; volume = volume->next) {
        const struct watched *watched = is_known(volume) ? find(space, volume) : NULL;
        if (watched && volume->pool_full)
            alarm_raise(status, ALARM_POOL_FULL, subject_volume(volume->uuid),
                        "volume", volume->label);
        if (watched && (watched->level >= ALARM_PERCENT || (watched->has_forecast && watched->days < ALARM_DAYS)))
            alarm_raise(status, ALARM_VOLUME_FULL, subject_volume(volume->uuid),
                        "volume", volume->label, "used_percent", watched->percent,
                        "available_bytes", room_of(volume), "forecast", watched->has_forecast,
                        "days", watched->has_forecast ? watched->days : 0);
    }
}

static void
close_part(void *self)
{
    struct space *space = self;
    (void)qb_loop_timer_del(space->agent->loop, space->timer);
    while (space->first) {
        struct watched *watched = space->first;
        space->first = watched->next;
        free(watched);
    }
    free(space);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    if (!agent->volumes)
        return BOT_EREFUSED;            /* the part "guests" did not open, and has said why */
    struct space *space = calloc(1, sizeof *space);
    if (!space)
        return -ENOMEM;
    space->agent = agent;
    int error = qb_loop_timer_add(agent->loop, QB_LOOP_LOW, LOOK_MS * NS_PER_MS, space, on_timer, &space->timer);
    if (error) {
        free(space);
        return error;
    }
    *ret_self = space;
    return 0;
}

const struct agent_part part_space = { .name = "space", .open = open_part, .close = close_part, .status = add_status };
