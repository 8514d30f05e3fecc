/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/volumes.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/text.h"
#include "base/volume_name.h"

#include <dirent.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <unistd.h>

#define LOOK_EVERY_MS   1000
#define LOOK_SOON_MS    100
#define STATUS_EVERY    2           /* looks */
#define CALL_MS         10000

struct volumes {
    qb_loop_t *loop;
    char run_dir[VOLUME_PATH_SIZE];
    const struct volumes_ops *ops;
    void *context;
    struct volume *first;
    int inotify_fd;
    qb_loop_timer_handle timer, soon;
    unsigned looks;
    volumes_suspension *suspension;
    void *suspension_context;
};

/* --- what a daemon says ------------------------------------------------------------------------------------------------------- */

static void
copy_text(char *to, size_t size, const json_t *from, const char *key)
{
    const char *text = rpc_args_text(from, key);
    snprintf(to, size, "%s", text ? text : "");
}

static void
take_slot(struct volume *volume, const json_t *json)
{
    json_int_t number = json_integer_value(json_object_get(json, "slot"));
    const char *state = rpc_args_text(json, "state");
    if (number < 0 || number >= VOLUME_SLOTS_MAX || !state)
        return;
    struct volume_slot *slot = &volume->slots[number];
    slot->active = strcmp(state, "active") == 0;
    slot->generation = (uint32_t)json_integer_value(json_object_get(json, "generation"));
    if (rpc_args_text(json, "host")) {      /* a free slot keeps the name of its last host here */
        copy_text(slot->host, sizeof slot->host, json, "host");
        copy_text(slot->host_uuid, sizeof slot->host_uuid, json, "host_uuid");
    }
}

/* Returns whether it is otherwise than before. */
static bool
take_net_lease(struct volume *volume, const json_t *json)
{
    char before[sizeof volume->net_lease];
    memcpy(before, volume->net_lease, sizeof before);
    copy_text(volume->net_lease, sizeof volume->net_lease, json, "state");
    copy_text(volume->net_lease_why, sizeof volume->net_lease_why, json, "why");
    return strcmp(before, volume->net_lease) != 0;
}

static struct volume_damage
damage_of(const json_t *status)
{
    const json_t *scrubbed = json_object_get(status, "scrubbed"), *slot;
    struct volume_damage damage = {
        .blocks = (uint64_t)json_integer_value(json_object_get(scrubbed, "damaged")),
        .inode = (uint64_t)json_integer_value(json_object_get(status, "damaged_inode")),
        .healed = (uint64_t)json_integer_value(json_object_get(status, "healed_blocks")),
    };
    size_t i;

    json_array_foreach(json_object_get(status, "damaged_slots"), i, slot)
        damage.slots |= 1ull << (json_integer_value(slot) & (VOLUME_SLOTS_MAX - 1));
    return damage;
}

static struct volume_one_copy
one_copy_of(const json_t *status)
{
    const json_t *json = json_object_get(status, "one_copy");
    struct volume_one_copy one_copy = {
        .age_ms = (uint64_t)json_integer_value(json_object_get(json, "age_ms")),
        .grow_bytes = (uint64_t)json_integer_value(json_object_get(json, "grow_bytes")),
    };

    copy_text(one_copy.reason, sizeof one_copy.reason, json, "reason");
    return one_copy;
}

static void
take_status(struct volume *volume, const json_t *status)
{
    const json_t *self = json_object_get(status, "self"), *slots = json_object_get(status, "slots");
    const json_t *space = json_object_get(status, "space"), *slot;
    size_t i;
    copy_text(volume->label, sizeof volume->label, status, "label");
    copy_text(volume->uuid, sizeof volume->uuid, status, "uuid");
    copy_text(volume->claimed_zone, sizeof volume->claimed_zone, status, "zone");
    copy_text(volume->mount_point, sizeof volume->mount_point, status, "mount_point");
    copy_text(volume->source, sizeof volume->source, status, "source");
    copy_text(volume->rejoin, sizeof volume->rejoin, status, "rejoin");
    copy_text(volume->watchdog, sizeof volume->watchdog, status, "watchdog");
    volume->daemon = (pid_t)json_integer_value(json_object_get(status, "pid"));
    volume->supervisor = (pid_t)json_integer_value(json_object_get(status, "supervisor"));
    volume->read_only = json_is_true(json_object_get(status, "read_only"));
    volume->too_old = !json_object_get(status, "metadata_mirror");      /* every later one has it */
    volume->suspect_ms = (uint32_t)json_integer_value(json_object_get(status, "suspect_ms"));
    volume->lease_ms = (uint32_t)json_integer_value(json_object_get(status, "lease_ms"));
    volume->total_bytes = (uint64_t)json_integer_value(json_object_get(space, "total_bytes"));
    volume->free_bytes = (uint64_t)json_integer_value(json_object_get(space, "free_bytes"));
    volume->pool_full = json_is_true(json_object_get(space, "pool_full"));
    const json_t *array_error = json_object_get(status, "array_error");
    const char *code = rpc_args_text(array_error, "code");
    copy_text(volume->array_error, sizeof volume->array_error, array_error, "why");
    volume->array_error_is_space = code && strcmp(code, bot_errname(-ENOSPC)) == 0;
    volume->self_slot = self ? (int)json_integer_value(json_object_get(self, "slot")) : -1;
    volume->self_generation = self ? (uint32_t)json_integer_value(json_object_get(self, "generation")) : 0;
    volume->damage = damage_of(status);
    volume->one_copy = one_copy_of(status);
    const char *upgrade = rpc_args_text(status, "upgrade");
    volume->holds_upgrade = upgrade && strcmp(upgrade, "held") == 0;
    volume->cache_too_small = json_is_true(json_object_get(json_object_get(status, "cache"), "too_small"));
    const json_t *path;
    volume->paths_down = 0;
    json_array_foreach(json_object_get(status, "paths_down"), i, path)
        volume->paths_down |= 1u << (json_integer_value(path) & 31);
    json_array_foreach(slots, i, slot)
        take_slot(volume, slot);
    if (volume->volumes->ops->set_zone && volume->mount_point[0])
        volume->volumes->ops->set_zone(volume->volumes->context, volume);
    else
        memcpy(volume->zone, volume->claimed_zone, sizeof volume->zone);
}

static void
tell_lost(struct volume *volume, const json_t *lost)
{
    const char *why = rpc_args_text(lost, "why");
    if (volume->lost)
        return;
    volume->lost = true;
    volume->lost_ns = clock_now_ns();
    copy_text(volume->lost_code, sizeof volume->lost_code, lost, "code");
    snprintf(volume->lost_why, sizeof volume->lost_why, "%s", why ? why : "");
    if (volume->known)
        volume->volumes->ops->gone(volume->volumes->context, volume, true, why ? why : "");
}

static void
take_suspended(struct volume *volume, bool suspended)
{
    const struct volumes *volumes = volume->volumes;
    if (!volume->known || volume->lost || suspended == (volume->suspended_ns != 0))
        return;
    uint64_t now_ns = clock_now_ns(), lasted_ms = suspended ? 0 : (now_ns - volume->suspended_ns) / NS_PER_MS;
    volume->suspended_ns = suspended ? now_ns : 0;
    if (volumes->suspension)
        volumes->suspension(volumes->suspension_context, volume, lasted_ms);
}

/* Another daemon answers than before.  If it is of another life of this host, the volume was gone in between. */
static void
come_back(struct volume *volume, const json_t *status)
{
    const json_t *self = json_object_get(status, "self");
    uint64_t away_ms = (clock_now_ns() - volume->away_ns) / NS_PER_MS;
    bool same = volume->self_slot < 0 ? !self : json_integer_value(json_object_get(self, "slot")) == volume->self_slot &&
                json_integer_value(json_object_get(self, "generation")) == volume->self_generation;
    volume->away_ns = 0;
    if (!same) {
        volume->known = false;
        volume->volumes->ops->gone(volume->volumes->context, volume, false, "its daemon has exited");
        return;
    }
    take_status(volume, status);
    json_t *body = json_pack("{s:I}", "away_ms", (json_int_t)away_ms);
    volume->volumes->ops->event(volume->volumes->context, volume, "resumed", body);
    json_decref(body);
}

static void
status_done(void *data, const struct rpc_answer *answer)
{
    struct volume *volume = data;
    volume->asking = false;
    if (answer->error) {
        if (volume->conn)
            log_warn("volume at %s: volume.status: %s", volume->path, answer->message);
        return;
    }
    if (volume->away_ns)
        come_back(volume, answer->result);
    take_status(volume, answer->result);
    json_t *net_lease = json_object_get(answer->result, "net_lease");
    bool news = take_net_lease(volume, net_lease) && volume->known && !volume->lost;
    const json_t *lost = json_object_get(answer->result, "lost");
    if (!volume->known && volume->mount_point[0]) {
        volume->known = true;
        volume->known_ns = clock_now_ns();
        if (!json_is_object(lost))
            volume->volumes->ops->added(volume->volumes->context, volume);
    }
    if (json_is_object(lost))
        tell_lost(volume, lost);
    else if (news)
        volume->volumes->ops->event(volume->volumes->context, volume, "net_lease", net_lease);
    /* After an event the answer may be older than that: then the next one counts. */
    if (!volume->outdated)
        take_suspended(volume, json_is_true(json_object_get(answer->result, "suspended")));
}

static void
ask_status(struct volume *volume)
{
    const struct rpc_callback callback = { .done = status_done, .data = volume };
    if (volume->asking || !volume->conn)
        return;
    volume->outdated = false;
    volume->asking = !rpc_conn_call(volume->conn, "volume.status", NULL, CALL_MS, &callback);
}

static void
on_event(void *data, const char *name, json_t *body)
{
    struct volume *volume = data;
    const char *what = rpc_args_text(body, "event");
    if (strcmp(name, "latency") == 0) {
        array_time_report((uint64_t)json_integer_value(json_object_get(body, "latency_ms")));
        return;
    }
    if (what && (strcmp(what, "lun_suspended") == 0 || strcmp(what, "lun_resumed") == 0)) {
        volume->outdated = true;
        take_suspended(volume, strcmp(what, "lun_suspended") == 0);
    }
    if (strcmp(name, "host") == 0) {
        take_slot(volume, body);
        ask_status(volume);
    }
    if (strcmp(name, "net_lease") == 0 && !take_net_lease(volume, body))
        return;                     /* volume.status has told it already */
    if (strcmp(name, "lost") == 0)
        tell_lost(volume, body);
    else if (volume->known)
        volume->volumes->ops->event(volume->volumes->context, volume, name, body);
}

static void look_soon(struct volumes *volumes);

/* --- coming and going ------------------------------------------------------------------------------------------------------------ */

/* Its daemon has ended, and there will be no other. */
static void
end(struct volume *volume, const char *why)
{
    struct volumes *volumes = volume->volumes;
    struct volume **at = &volumes->first;
    while (*at != volume)
        at = &(*at)->next;
    *at = volume->next;
    if (volume->known && !volume->lost)
        volumes->ops->gone(volumes->context, volume, false, why);
    free(volume);
}

static bool
is_supervised(const struct volume *volume)
{
    return volume->known && !volume->lost && volume->supervisor > 0 && kill(volume->supervisor, 0) == 0;
}

static void
on_closed(void *data, int error)
{
    struct volume *volume = data;
    volume->conn = NULL;
    volume->asking = false;
    if (!is_supervised(volume)) {
        end(volume, error ? bot_strerror(error) : "its daemon has exited");
        return;
    }
    if (!volume->away_ns)
        volume->away_ns = clock_now_ns();
    look_soon(volume->volumes);
}

static void
events_on_done(void *data, const struct rpc_answer *answer)
{
    struct volume *volume = data;
    if (answer->error && volume->conn)
        log_warn("volume at %s: no events: %s", volume->path, answer->message);
}

/* Fails if the socket is one that a dead daemon left, or not ready: the next look tells. */
static int
connect_volume(struct volume *volume)
{
    struct rpc_conn_config config = { .loop = volume->volumes->loop, .event = on_event, .closed = on_closed, .data = volume };
    int err = rpc_connect_unix(volume->path, &config, &volume->conn);
    if (err)
        return err;
    const struct rpc_callback callback = { .done = events_on_done, .data = volume };
    if (rpc_conn_call(volume->conn, "rpc.events", json_pack("{s:b}", "on", true), CALL_MS, &callback))
        log_warn("volume at %s: cannot subscribe to events", volume->path);
    ask_status(volume);
    return 0;
}

static void
connect_to(struct volumes *volumes, const char *path)
{
    struct volume *volume = calloc(1, sizeof *volume);
    if (!volume)
        return;
    volume->volumes = volumes;
    volume->self_slot = -1;
    snprintf(volume->path, sizeof volume->path, "%s", path);
    volume->next = volumes->first;
    volumes->first = volume;
    if (connect_volume(volume)) {
        volumes->first = volume->next;
        free(volume);
    }
}

/* Those whose daemon has died: is the next one there, or will there be none? */
static void
look_for_next(struct volumes *volumes)
{
    for (struct volume *volume = volumes->first, *next; volume; volume = next) {
        next = volume->next;
        if (volume->conn || connect_volume(volume) == 0)
            continue;
        if (!is_supervised(volume))
            end(volume, "its daemon has exited");
        else if (clock_now_ns() - volume->away_ns >= (volume->lease_ms + volume->away_extra_ms) * NS_PER_MS)
            end(volume, "its daemon has died, and no other has taken over within the lease: other hosts may have its guests");
        else
            look_soon(volumes);
    }
}

static bool
is_known(const struct volumes *volumes, const char *path)
{
    for (const struct volume *volume = volumes->first; volume; volume = volume->next)
        if (strcmp(volume->path, path) == 0)
            return true;
    return false;
}

static void
look(struct volumes *volumes)
{
    DIR *dir = opendir(volumes->run_dir);
    struct dirent *entry;
    char path[VOLUME_PATH_SIZE];
    look_for_next(volumes);
    while (dir && (entry = readdir(dir))) {
        size_t length = strlen(entry->d_name);
        if (strncmp(entry->d_name, "volume-", 7) != 0 || length < 12 || strcmp(entry->d_name + length - 5, ".sock") != 0)
            continue;
        if (snprintf(path, sizeof path, "%s/%s", volumes->run_dir, entry->d_name) >= (int)sizeof path)
            continue;
        if (!is_known(volumes, path))
            connect_to(volumes, path);
    }
    if (dir)
        closedir(dir);
}

static void
on_soon(void *data)
{
    struct volumes *volumes = data;
    volumes->soon = 0;
    look_for_next(volumes);
}

/* While one is away, as its guests stand still. */
static void
look_soon(struct volumes *volumes)
{
    if (!volumes->soon)
        qb_loop_timer_add(volumes->loop, QB_LOOP_MED, LOOK_SOON_MS * NS_PER_MS, volumes, on_soon, &volumes->soon);
}

static void
on_timer(void *data)
{
    struct volumes *volumes = data;
    look(volumes);
    if (++volumes->looks % STATUS_EVERY == 0)
        for (struct volume *volume = volumes->first; volume; volume = volume->next)
            ask_status(volume);
    qb_loop_timer_add(volumes->loop, QB_LOOP_MED, LOOK_EVERY_MS * NS_PER_MS, volumes, on_timer, &volumes->timer);
}

static int
on_inotify(int32_t fd, int32_t revents, void *data)
{
    char buffer[4096];
    (void)revents;
    while (read(fd, buffer, sizeof buffer) > 0)
        ;
    look(data);
    return 0;
}

/* --- interface ----------------------------------------------------------------------------------------------------------------------- */

int
volumes_open(qb_loop_t *loop, const char *run_dir, const struct volumes_ops *ops, void *context,
             struct volumes **ret_volumes)
{
    struct volumes *volumes = calloc(1, sizeof *volumes);
    if (!volumes)
        return -ENOMEM;
    volumes->loop = loop;
    volumes->ops = ops;
    volumes->context = context;
    snprintf(volumes->run_dir, sizeof volumes->run_dir, "%s", run_dir);
    /* Without inotify the timer alone finds new volumes, up to a second later. */
    volumes->inotify_fd = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
    if (volumes->inotify_fd >= 0 &&
        (inotify_add_watch(volumes->inotify_fd, run_dir, IN_CREATE | IN_MOVED_TO) < 0 ||
         qb_loop_poll_add(loop, QB_LOOP_MED, volumes->inotify_fd, POLLIN, volumes, on_inotify))) {
        close(volumes->inotify_fd);
        volumes->inotify_fd = -1;
    }
    on_timer(volumes);
    *ret_volumes = volumes;
    return 0;
}

void
volumes_on_suspension(struct volumes *volumes, volumes_suspension *changed, void *context)
{
    volumes->suspension = changed;
    volumes->suspension_context = context;
}

void
volumes_close(struct volumes *volumes)
{
    if (!volumes)
        return;
    qb_loop_timer_del(volumes->loop, volumes->timer);
    if (volumes->soon)
        qb_loop_timer_del(volumes->loop, volumes->soon);
    if (volumes->inotify_fd >= 0) {
        qb_loop_poll_del(volumes->loop, volumes->inotify_fd);
        close(volumes->inotify_fd);
    }
    while (volumes->first) {
        struct volume *volume = volumes->first;
        struct rpc_conn *conn = volume->conn;
        volumes->first = volume->next;
        volume->conn = NULL;
        if (conn)
            rpc_conn_close(conn);
        free(volume);
    }
    free(volumes);
}

struct volume *
volumes_first(struct volumes *volumes)
{
    return volumes->first;
}

struct volume *
volumes_find(struct volumes *volumes, const char *name)
{
    struct volume *labelled = NULL;
    bool is_lost = false;
    for (struct volume *volume = volumes->first; volume; volume = volume->next) {
        bool usable = volume->known && !volume->lost;
        enum volume_fit fit = volume_name_fit(name, volume->uuid, volume->label, volume->mount_point);
        if (fit == VOLUME_FIT_UNIQUE) {
            if (usable)
                return volume;
            is_lost = true;
        } else if (usable && !labelled && fit) {
            labelled = volume;
        }
    }
    return is_lost ? NULL : labelled;
}

const struct volume *
volumes_too_old(const struct volumes *volumes)
{
    for (const struct volume *volume = volumes ? volumes->first : NULL; volume; volume = volume->next)
        if (volume->too_old && volume_is(volume, VOLUME_MOUNTED))
            return volume;
    return NULL;
}

bool
volume_is(const struct volume *volume, enum volume_need need)
{
    return volume && volume->known && !volume->lost && !(need == VOLUME_WRITABLE && volume->read_only) &&
           !(need == VOLUME_RESPONDING && volume->suspended_ns);
}

json_t *
volumes_encode(struct volumes *volumes, enum volume_need need)
{
    struct volume_refs refs;
    json_t *array = volumes_copy(volumes, need, &refs) ? NULL : volume_refs_encode(&refs);
    free(refs.items);
    return array;
}

int
volumes_copy(struct volumes *volumes, enum volume_need need, struct volume_refs *ret_refs)
{
    const struct volume *first = volumes ? volumes->first : NULL;
    size_t room = 1;
    for (const struct volume *volume = first; volume; volume = volume->next)
        room++;
    *ret_refs = (struct volume_refs){ calloc(room, sizeof *ret_refs->items), 0 };
    if (!ret_refs->items)
        return -ENOMEM;
    for (const struct volume *volume = first; volume; volume = volume->next) {
        if (!volume_is(volume, need))
            continue;
        struct volume_ref *ref = &ret_refs->items[ret_refs->count++];
        text_copy(ref->label, volume->label);
        text_copy(ref->uuid, volume->uuid);
        text_copy(ref->zone, volume->zone);
        text_copy(ref->mount_point, volume->mount_point);
        text_copy(ref->socket, volume->path);
        ref->total_bytes = volume->total_bytes;
    }
    return 0;
}

int
volume_call(struct volume *volume, const char *verb, json_t *args, uint64_t timeout_ms, const struct rpc_callback *callback)
{
    if (!volume->conn) {
        json_decref(args);
        return -ENOTCONN;
    }
    const char *guest = rpc_args_text(args, "name");
    log_debug("volume %s: call %s %s", volume->label, verb, guest ? guest : "");
    return rpc_conn_call(volume->conn, verb, args, timeout_ms, callback);
}

int
volume_slot_of(const struct volume *volume, const char *host_uuid)
{
    for (int i = 0; i < VOLUME_SLOTS_MAX; i++)
        if (volume->slots[i].active && strcmp(volume->slots[i].host_uuid, host_uuid) == 0)
            return i;
    return -1;
}
