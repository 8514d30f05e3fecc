/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The last events: in memory, and appended to a file of JSON lines, so that they survive a restart.  The file begins
 * anew (the old one is kept as .1) when it is FILE_MAX long.  It is history, not truth: a line that cannot be written
 * is lost.
 */
#include "daemon/agent.h"

#include "base/file.h"
#include "base/log.h"
#include "base/scope.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#define KEEP     500
#define FILE_MAX (1u << 20)

struct agent_events {
    char *path;
    int fd;                 /* -1: not writable */
    off_t size;
    json_t *last;           /* array */
};

static void
keep(struct agent_events *events, json_t *event)
{
    if (json_array_append(events->last, event))
        return;
    if (json_array_size(events->last) > KEEP)
        json_array_remove(events->last, 0);
}

/* Reads what an earlier life has written; lines that are damaged (a crash) are skipped. */
static void
load(struct agent_events *events)
{
    char *text, *at;
    size_t size;
    if (file_read(events->path, 2 * FILE_MAX, &text, &size))
        return;
    for (at = text; *at;) {
        size_t length = strcspn(at, "\n");
        json_t *event = json_loadb(at, length, 0, NULL);
        if (json_is_object(event))
            keep(events, event);
        json_decref(event);
        at += length;
        at += *at == '\n';
    }
    free(text);
}

static void
open_file(struct agent_events *events)
{
    events->fd = open(events->path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (events->fd < 0)
        log_warn("events are not kept in %s: %m", events->path);
    else
        events->size = lseek(events->fd, 0, SEEK_END);
}

struct agent_events *
agent_events_open(const char *path)
{
    struct agent_events *events = calloc(1, sizeof *events);
    if (!events)
        return NULL;
    events->fd = -1;
    events->path = strdup(path);
    events->last = json_array();
    if (!events->path || !events->last) {
        agent_events_close(events);
        return NULL;
    }
    load(events);
    open_file(events);
    return events;
}

void
agent_events_close(struct agent_events *events)
{
    if (!events)
        return;
    if (events->fd >= 0)
        close(events->fd);
    json_decref(events->last);
    free(events->path);
    free(events);
}

/* Puts the full file aside. */
static void
rotate(struct agent_events *events)
{
    char old[PATH_MAX];
    if (snprintf(old, sizeof old, "%s.1", events->path) >= (int)sizeof old || rename(events->path, old))
        return;
    close(events->fd);
    open_file(events);
}

void
agent_events_add(struct agent_events *events, json_t *event)
{
    keep(events, event);
    char *line = events->fd >= 0 ? json_dumps(event, JSON_COMPACT) : NULL;
    if (!line)
        return;
    size_t size = strlen(line);
    line[size++] = '\n';            /* over the NUL: one write, so that lines do not mix */
    ssize_t n = write(events->fd, line, size);
    if (n > 0)
        events->size += n;
    free(line);
    if (events->size >= (off_t)FILE_MAX)
        rotate(events);
}

json_t *
agent_events_last(const struct agent_events *events, size_t limit)
{
    json_t *list = json_array();
    size_t count = json_array_size(events->last);
    for (size_t i = count > limit ? count - limit : 0; list && i < count; i++)
        json_array_append(list, json_array_get(events->last, i));
    return list;
}
