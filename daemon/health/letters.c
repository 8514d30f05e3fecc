/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/health/letters.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/json_member.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"
#include "base/worker.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FOLDER ".cluster"
#define LETTER_VERSION 1
#define QUIET_MS 10000 /* a host that has died is recovered before anybody looks for its letter */
#define REST_MS 1000   /* between two exchanges */
#define LETTER_BYTES_MAX (16 << 20)
#define PATH_SIZE (VOLUME_PATH_SIZE + 80)

/* One volume.  It has a thread of its own, as its LUN may hang. */
struct box {
    struct box *next;
    char volume[37];
    struct worker *worker; /* NULL: none is needed at present */
    bool is_busy;
    uint64_t split_ms; /* since when a host of the volume cannot be reached; 0: all can */
    uint64_t due_ms;
    json_t *sent;     /* our letter on the volume: JSON null if there is none, NULL if not known */
    bool has_written; /* there may be one of this botellad */
    json_t *received;
    int told_error;
};

struct letters {
    struct agent *agent;
    struct box *boxes;
};

/* The thread's work.  It shares no JSON with the loop. */
struct exchange {
    struct box *box; /* for the loop only */
    char mount_point[VOLUME_PATH_SIZE], self[37];
    json_t *letter;  /* to be written; JSON null: to be removed; NULL: unchanged */
    json_t *senders; /* { HOST: its UUID } */
    json_t *received;
    int error; /* of writing */
};

/* --- on the thread ---------------------------------------------------------------------------- */

static const char *
path_of(const struct exchange *exchange, const char *host_uuid, char to[PATH_SIZE])
{
    snprintf(to, PATH_SIZE, "%s/" FOLDER "/letter-%.36s.json", exchange->mount_point, host_uuid);
    return to;
}

static int
write_letter(const struct exchange *exchange)
{
    char path[PATH_SIZE];
    if (json_is_null(exchange->letter))
        return unlink(path_of(exchange, exchange->self, path)) && errno != ENOENT ? -errno : 0;

    snprintf(path, sizeof path, "%s/" FOLDER, exchange->mount_point);
    if (mkdir(path, 0700) && errno != EEXIST)
        return -errno;

    CLEANUP_FREE char *text = json_dumps(exchange->letter, JSON_COMPACT);
    if (!text)
        return -ENOMEM;
    return file_replace(path_of(exchange, exchange->self, path), text, strlen(text), 0600);
}

/* Returns NULL if there is none that this release understands. */
static json_t *
read_letter(const char *path)
{
    CLEANUP_FREE char *text = NULL;
    size_t size = 0;
    if (file_read(path, LETTER_BYTES_MAX, &text, &size))
        return NULL;

    json_auto_t *letter = json_loadb(text, size, 0, NULL);
    return json_number(letter, "version") == LETTER_VERSION ? json_incref(letter) : NULL;
}

static void
work(void *arg)
{
    struct exchange *exchange = arg;
    char path[PATH_SIZE];
    const char *host;
    json_t *uuid;

    if (exchange->letter)
        exchange->error = write_letter(exchange);

    json_object_foreach(exchange->senders, host, uuid)
        json_object_set_new(exchange->received, host,
                            read_letter(path_of(exchange, json_string_value(uuid), path)));
}

static void
free_exchange(void *arg)
{
    struct exchange *exchange = arg;
    json_decref(exchange->letter);
    json_decref(exchange->senders);
    json_decref(exchange->received);
    free(exchange);
}

/* --- on the loop ------------------------------------------------------------------------------ */

static void
on_exchanged(void *arg)
{
    struct exchange *exchange = arg;
    struct box *box = exchange->box;

    box->is_busy = false;
    box->due_ms = clock_now_ms() + REST_MS;
    json_decref(box->received);
    box->received = json_incref(exchange->received);

    if (exchange->letter) {
        json_decref(box->sent);
        box->sent = exchange->error ? NULL : json_incref(exchange->letter);
        box->has_written = !json_is_null(box->sent);
    }

    if (exchange->error && exchange->error != box->told_error)
        log_warn("%s: no letter can be left for the hosts that cannot be reached: %s",
                 exchange->mount_point, bot_strerror(exchange->error));
    box->told_error = exchange->error;
    free_exchange(exchange);
}

/* Returns the other members that have the volume and cannot be reached: { HOST: its UUID }. */
static json_t *
unreachable_hosts(const struct agent *agent, const struct volume *volume)
{
    const struct roster *roster = agent->host.roster;
    json_t *hosts = json_object();

    for (unsigned i = 0; roster && i < roster->host_count; i++) {
        const struct roster_host *host = &roster->hosts[i];
        if (strcmp(host->name, agent->host.name) == 0 || volume_slot_of(volume, host->uuid) < 0)
            continue;
        if (!agent_is_connected(agent, host->name) || agent_is_silent(agent, host->name))
            json_object_set_new(hosts, host->name, json_string(host->uuid));
    }
    return hosts;
}

/* 'letter' is JSON null if there is nothing to say.  If this fails, the next tick tries again. */
static void
begin_exchange(struct agent *agent, struct box *box, const struct volume *volume,
               const json_t *senders, const json_t *letter)
{
    if (!box->worker && worker_open(agent->loop, &box->worker))
        return;
    struct exchange *exchange = malloc(sizeof *exchange);
    if (!exchange)
        return;

    *exchange = (struct exchange){
        .box = box,
        .letter = json_equal(letter, box->sent) ? NULL : json_deep_copy(letter),
        .senders = json_deep_copy(senders),
        .received = json_object(),
    };
    text_copy(exchange->mount_point, volume->mount_point);
    text_copy(exchange->self, agent->host.uuid);

    box->is_busy = !worker_submit(box->worker, work, on_exchanged, free_exchange, exchange);
    if (!box->is_busy)
        free_exchange(exchange);
}

static void
rest(struct box *box)
{
    worker_close(box->worker);
    box->worker = NULL;
    json_decref(box->received);
    box->received = NULL;
}

static void
tick_box(struct agent *agent, struct box *box, const struct volume *volume, letters_writer *writer,
         void *arg)
{
    json_auto_t *senders = unreachable_hosts(agent, volume);
    uint64_t now_ms = clock_now_ms();

    if (!json_object_size(senders))
        box->split_ms = 0;
    else if (!box->split_ms)
        box->split_ms = now_ms;
    if (box->is_busy || now_ms < box->due_ms || volume->failing_over)
        return;

    bool is_split = box->split_ms && now_ms - box->split_ms >= QUIET_MS;
    if (!is_split && !box->has_written) {
        rest(box);
        return;
    }

    json_auto_t *letter = is_split ? writer(arg, volume) : NULL;
    json_object_set_new(letter, "version", json_integer(LETTER_VERSION));
    begin_exchange(agent, box, volume, senders, letter ? letter : json_null());
}

static struct box *
find_box(const struct letters *letters, const struct volume *volume)
{
    struct box *box = letters->boxes;
    while (box && strcmp(box->volume, volume->uuid) != 0)
        box = box->next;
    return box;
}

/* Returns NULL without memory. */
static struct box *
get_box(struct letters *letters, const struct volume *volume)
{
    struct box *box = find_box(letters, volume);
    if (box)
        return box;

    box = malloc(sizeof *box);
    if (!box)
        return NULL;
    *box = (struct box){ .next = letters->boxes };
    text_copy(box->volume, volume->uuid);
    letters->boxes = box;
    return box;
}

static void
drop_box(struct box **link)
{
    struct box *box = *link;
    *link = box->next;
    rest(box);
    json_decref(box->sent);
    free(box);
}

void
letters_tick(struct letters *letters, letters_writer *writer, void *arg)
{
    struct volumes *volumes = letters->agent->volumes;

    for (struct box **link = &letters->boxes; *link;) {
        if (volume_is(volumes_find(volumes, (*link)->volume), VOLUME_WRITABLE))
            link = &(*link)->next;
        else
            drop_box(link);
    }

    for (const struct volume *volume = volumes_first(volumes); volume; volume = volume->next) {
        struct box *box = volume_is(volume, VOLUME_WRITABLE) ? get_box(letters, volume) : NULL;
        if (box)
            tick_box(letters->agent, box, volume, writer, arg);
    }
}

json_t *
letters_on(const struct letters *letters, const struct volume *volume)
{
    const struct box *box = find_box(letters, volume);
    return box ? box->received : NULL;
}

struct letters *
letters_open(struct agent *agent)
{
    struct letters *letters = malloc(sizeof *letters);
    if (letters)
        *letters = (struct letters){ .agent = agent };
    return letters;
}

void
letters_close(struct letters *letters)
{
    while (letters && letters->boxes)
        drop_box(&letters->boxes);
    free(letters);
}
