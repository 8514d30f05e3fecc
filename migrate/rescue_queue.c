/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The starts that failover has decided on, here and on other hosts, paced by start_pace.h.
 *
 * Those that begin together are one batch: their run records are found and their folders are read
 * as of the same instant, so each directory is validated once for all of them.  No start waits for
 * another.  What must be read after the run record is taken is read again then.
 */
#include "migrate/rescue_private.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "base/time_limit.h"
#include "hypervisor/guest_files.h"
#include "migrate/timeline.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define START_MS 120000 /* until a guest's CPUs run */

/* A start stays in the queue until all have ended, because later ones are timed by it. */
struct start {
    struct start *next;
    struct rescue *rescue;
    json_t *spec;
    struct pace_item pace; /* has the guest's name and the target */
    const char *volume;
    char from[RESCUE_NAME_MAX]; /* the failed host; empty: not known */
    uint64_t batch_ns;          /* when its batch began */
    bool unread;                /* its run record has not shown yet that it needs a host */
    bool scanning;              /* its folder is being read meanwhile */
};

/* --- a start on this host --------------------------------------------------------------------- */

struct local_start {
    struct rescue *rescue;
    char guest[RESCUE_NAME_MAX], mount_point[VOLUME_PATH_SIZE];
    guest_done *done;
    void *arg;
};

/* A plan does not know of a recent edit of guest.conf by hand.  A guest whose record names this
 * host was not placed by failover.hosts. */
static int
check_keys(const struct local_start *local, const struct volume *volume, char *why, size_t why_size)
{
    struct rescue *rescue = local->rescue;
    const struct guest_look *look = guest_host_looked(rescue->config.guests, local->mount_point,
                                                      local->guest);
    if (!look || look->error || look->conf_error)
        return 0;

    const struct orphan *orphan = NULL;
    if (volume)
        orphan = rescue_find_orphan(rescue, volume->uuid, local->guest);
    if (orphan && orphan->step.home)
        return 0;

    if (look->conf.failover != GUEST_FAILOVER_RESTART) {
        snprintf(why, why_size, "failover is off for it");
        return BOT_EREFUSED;
    }

    const char *hosts = look->conf.failover_hosts;
    bool is_ours = orphan && orphan->step.ours;
    if (!is_ours && *hosts && !place_names_have(hosts, rescue->config.self)) {
        snprintf(why, why_size, "this host is not in its failover.hosts");
        return BOT_EREFUSED;
    }
    return 0;
}

static int
check_room(const struct rescue_config *config, const struct guest *guest, char *why,
           size_t why_size)
{
    const struct guest_look *look = guest_host_looked(config->guests, guest_volume(guest),
                                                      guest_name(guest));
    if (!look || look->error || (look->conf_error && !look->restart) || !guest_is_down(guest))
        return 0;
    return guest_has_room(guest, look->restart ? look->restart : &look->conf, true, why, why_size);
}

/* Returns 0 if the start has begun, which then calls local->done. */
static int
check_and_start(const struct local_start *local, char *why, size_t why_size)
{
    const struct rescue_config *config = &local->rescue->config;
    if (local->rescue->stopped)
        return -ECANCELED;

    struct guest *guest = NULL;
    int error = guest_get(config->guests, local->guest, local->mount_point, &guest, why, why_size);
    if (error)
        return error;

    error = check_keys(local, volumes_find(config->volumes, local->mount_point), why, why_size);
    if (error)
        return error;
    error = check_room(config, guest, why, why_size);
    if (error)
        return error;

    return guest_rescue(guest, "failover", local->done, local->arg, why, why_size);
}

static void
local_looked(void *arg)
{
    CLEANUP_FREE struct local_start *local = arg;
    char why[GUEST_WHY_SIZE] = "";
    int error = check_and_start(local, why, sizeof why);
    if (error)
        local->done(local->arg, error, why[0] ? why : bot_strerror(error));
}

/* 'done' is called exactly once, possibly before this returns.  'scanned': the caller is the
 * callback of a guest_host_look() at it. */
static void
start_here(struct rescue *rescue, const char *guest, const char *uuid, bool scanned,
           uint64_t batch_ns, guest_done *done, void *arg)
{
    const struct volume *volume = volumes_find(rescue->config.volumes, uuid);
    char why[GUEST_WHY_SIZE] = "the guest's volume is not mounted here";
    if (!volume || guest_host_is_open(rescue->config.guests, why, sizeof why)) {
        done(arg, BOT_EREFUSED, why);
        return;
    }

    struct local_start *local = malloc(sizeof *local);
    if (!local) {
        done(arg, -ENOMEM, bot_strerror(-ENOMEM));
        return;
    }
    *local = (struct local_start){ .rescue = rescue, .done = done, .arg = arg };
    snprintf(local->guest, sizeof local->guest, "%s", guest);
    text_copy(local->mount_point, volume->mount_point);

    if (scanned) {
        local_looked(local);
        return;
    }
    if (guest_host_look_in_batch(rescue->config.guests, local->mount_point, local->guest, batch_ns,
                                 local_looked, local)) {
        free(local);
        done(arg, -ENOMEM, bot_strerror(-ENOMEM));
    }
}

static void
started_for(void *request, int error, const char *why)
{
    if (error)
        rpc_request_error(request, error, "%s", why);
    else
        rpc_request_result(request, NULL);
}

/* Another host's batch begins here when its first order arrives. */
static uint64_t
join_batch(struct rescue *rescue, uint64_t id)
{
    if (!id)
        return 0;
    if (id != rescue->ordered.id)
        rescue->ordered = (struct ordered){ .id = id, .batch_ns = clock_now_ns() };
    return rescue->ordered.batch_ns;
}

static void
on_start(struct rpc_request *request, json_t *args, void *rescue)
{
    const char *guest = json_str(args, "guest");
    const char *volume = json_str(args, "volume");
    if (!*guest || !*volume) {
        rpc_request_error(request, BOT_EREFUSED, "\"guest\" or \"volume\" is missing");
        return;
    }

    uint64_t batch_ns = join_batch(rescue, (uint64_t)json_number(args, "batch"));
    start_here(rescue, guest, volume, false, batch_ns, started_for, request);
}

int
rescue_add_peer_verbs(struct rescue *rescue, struct rpc_verbs *verbs)
{
    return rpc_verbs_add(verbs, "failover.start", on_start, rescue);
}

/* --- one start -------------------------------------------------------------------------------- */

static void
set_state(struct start *start, enum pace_state state)
{
    start->pace.state = state;
    start->pace.since_ms = clock_now_ms();
}

static struct orphan *
orphan_of(const struct start *start)
{
    return rescue_find_orphan(start->rescue, start->volume, start->pace.name);
}

/* Ends it without an attempt.  Unless it is 'settled', rescue_tick() sees to the guest. */
static void
withdraw(struct start *start, bool settled)
{
    struct orphan *orphan = orphan_of(start);
    set_state(start, PACE_FAILED);
    if (orphan) {
        orphan->step.starting = false;
        orphan->settled = settled;
    }
}

static void
log_end(const char *guest, const char *to, int error, const char *why)
{
    if (!error)
        log_note("failover: guest %s runs on %s", guest, to);
    else if (error == BOT_ESTALE)
        log_note("failover: guest %s is not started on %s: %s", guest, to, why);
    else if (error == -ENOENT)
        log_note("failover: guest %s is not started on %s: it, or a file of it, no longer "
                 "exists: %s",
                 guest, to, why);
    else
        log_err("failover: guest %s does not start on %s: %s", guest, to, why);
}

static void
record_outcome(struct orphan *orphan, const char *to, int error, const char *why)
{
    /* That somebody else has the guest says nothing against the host. */
    bool taken = error == BOT_ELOCKED || error == BOT_ERUNNING || error == -EBUSY;
    if (error)
        rescue_failed(&orphan->step, taken ? NULL : to, clock_now_ns());
    else
        orphan->step.started_ns = clock_now_ns();
    orphan->step.starting = false;
    orphan->settled = !error;

    orphan->reason[0] = '\0';
    orphan->failure[0] = '\0';
    if (error && !taken && error != BOT_ESTALE)
        snprintf(orphan->failure, sizeof orphan->failure, "it did not start on host %s: %.300s", to,
                 why);
}

/* After a failure the guest is wanted as before (guest_rescue()), unless somebody has stopped it
 * meanwhile: its record tells. */
static void
start_ended(void *arg, int error, const char *why)
{
    struct start *start = arg;
    struct rescue *rescue = start->rescue;
    const struct rescue_config *config = &rescue->config;
    const char *guest = start->pace.name;
    const char *to = start->pace.host;

    set_state(start, error ? PACE_FAILED : PACE_STARTED);
    if (rescue->stopped) /* the next botellad, or another host, looks after it */
        return;

    struct orphan *orphan = orphan_of(start);
    log_end(guest, to, error, why);
    if (!error)
        timeline_stamp(config->times(config->context, start->from, start->volume, guest), "running",
                       clock_now_ns());
    if (orphan)
        record_outcome(orphan, to, error, why);

    config->tell(config->context, "failover.guest",
                 json_pack("{s:s, s:s, s:s, s:b, s:o}", "guest", guest, "volume_uuid",
                           start->volume, "to", to, "started", error == 0, "why",
                           rpc_json_text(error ? why : "")));
    rescue_pump(rescue);
}

static void
started_there(void *data, const struct rpc_answer *answer)
{
    start_ended(data, answer->error, answer->message);
}

/* Starts the guest on its target, which may be this host. */
static void
order(struct start *start)
{
    const struct rescue_config *config = &start->rescue->config;
    const char *guest = start->pace.name;
    const char *to = start->pace.host;

    json_t *times = config->times(config->context, start->from, start->volume, guest);
    if (times)
        json_object_set_new(times, "to", json_string(to));
    timeline_stamp(times, "start", clock_now_ns());
    log_note("failover: guest %s of %s: to be started on %s", guest,
             start->from[0] ? start->from : "a dead host", to);

    if (strcmp(to, config->self) == 0) {
        start_here(start->rescue, guest, start->volume, start->scanning, start->batch_ns,
                   start_ended, start);
        return;
    }

    /* The target applies the exact time limit, which must pass before that of the call. */
    const struct rpc_callback callback = { .done = started_there, .data = start };
    uint64_t bytes = (uint64_t)json_number(start->spec, "memory_bytes");
    int error = config->net->call(config->net_context, to, "failover.start",
                                  json_pack("{s:s, s:s, s:I}", "guest", guest, "volume",
                                            start->volume, "batch", (json_int_t)start->batch_ns),
                                  time_limit_ms(START_MS, TIME_LIMIT_PIN, bytes), &callback);
    if (error)
        start_ended(start, error, bot_strerror(error));
}

unsigned
rescue_deaths(const struct rescue *rescue, const struct orphan *orphan, const json_t *record)
{
    const struct volume *volume = volumes_find(rescue->config.volumes, orphan->step.volume);
    bool is_cold = volume && guest_host_is_cold(rescue->config.guests, volume->mount_point,
                                                orphan->step.guest);
    return is_cold ? 0 : (unsigned)json_number(record, "deaths_next");
}

static void
on_record(void *data, const struct rpc_answer *answer)
{
    struct start *start = data;
    struct rescue *rescue = start->rescue;
    if (rescue->stopped)
        return;

    struct orphan *orphan = answer->error ? NULL : orphan_of(start);
    bool needed = orphan && rescue_needs_host(answer->result, start->from);
    bool may_start = false;
    if (needed) {
        orphan->step.deaths = rescue_deaths(rescue, orphan, answer->result);
        may_start = !rescue_is_too_often(&orphan->step,
                                         (uint64_t)json_number(start->spec, "limit"));
    }

    if (may_start) {
        start->unread = false;
        if (!start->scanning)
            order(start);
        return;
    }

    withdraw(start, orphan && !needed);
    rescue_pump(rescue);
}

/* If the record takes longer than the folder, the start reads the folder again. */
static void
on_scanned(void *arg)
{
    struct start *start = arg;
    if (start->rescue->stopped)
        return;

    if (!start->unread)
        order(start);
    start->scanning = false;
    rescue_pump(start->rescue);
}

static int
read_record(struct start *start, struct volume *volume)
{
    const struct rpc_callback callback = { .done = on_record, .data = start };
    json_t *args = json_pack("{s:s, s:I}", "name", start->pace.name, "batch_ns",
                             (json_int_t)start->batch_ns);
    return volume_call(volume, "guest.show", args, RESCUE_CALL_MS, &callback);
}

static void
begin(struct start *start, uint64_t batch_ns)
{
    const struct rescue_config *config = &start->rescue->config;
    struct volume *volume = volumes_find(config->volumes, start->volume);
    set_state(start, PACE_STARTING);
    start->batch_ns = batch_ns;
    if (!start->unread) {
        order(start);
        return;
    }

    if (!volume || read_record(start, volume)) {
        withdraw(start, false);
        return;
    }

    /* For a start on this host, the folder is read at the same time as the record. */
    if (strcmp(start->pace.host, config->self) == 0) {
        int error = guest_host_look_in_batch(config->guests, volume->mount_point, start->pace.name,
                                             batch_ns, on_scanned, start);
        start->scanning = !error;
    }
}

/* --- the queue -------------------------------------------------------------------------------- */

void
rescue_enqueue(struct rescue *rescue, struct orphan *orphan, json_t *spec, bool unread)
{
    struct start *start = malloc(sizeof *start);
    if (!start)
        return; /* it stays due */

    *start = (struct start){
        .next = rescue->starts,
        .rescue = rescue,
        .spec = json_incref(spec),
        .pace = placing_pace(spec),
        .volume = json_str(spec, "volume"),
        .unread = unread,
    };
    start->pace.cold = !orphan->step.urgent;
    text_copy(start->from, orphan->host);

    rescue_begin(&orphan->step);
    rescue->starts = start;
}

void
rescue_retry(struct rescue *rescue, const char *volume, const char *guest)
{
    struct orphan *orphan = rescue_find_orphan(rescue, volume, guest);
    if (!orphan)
        return;

    orphan->step.tries = 0;
    orphan->step.next_ns = 0;
    orphan->failure[0] = '\0';
}

static bool
is_open(const struct start *start)
{
    return start->pace.state == PACE_WAITING || start->pace.state == PACE_STARTING;
}

/* Returns the start that is due next, or NULL. */
static struct start *
next_start(const struct rescue *rescue)
{
    size_t count = 0;
    struct start *start;
    for (start = rescue->starts; start; start = start->next)
        count++;
    CLEANUP_FREE struct pace_item *items = calloc(count + 1, sizeof *items);
    if (!items)
        return NULL;

    count = 0;
    for (start = rescue->starts; start; start = start->next)
        items[count++] = start->pace;

    int next = pace_next(items, count, clock_now_ms());
    if (next < 0)
        return NULL;
    for (start = rescue->starts; start && next > 0; next--)
        start = start->next;
    return start;
}

void
rescue_pump(struct rescue *rescue)
{
    if (rescue->pumping || !rescue->starts)
        return;
    bool armed = rescue->config.who(rescue->config.context).armed;
    uint64_t batch_ns = clock_now_ns();

    /* A start that ends at once calls this function again. */
    rescue->pumping = true;
    while (armed) {
        struct start *start = next_start(rescue);
        if (!start)
            break;
        begin(start, batch_ns);
    }
    rescue->pumping = false;

    bool open = false;
    for (struct start *start = rescue->starts; start; start = start->next) {
        if (!armed && start->pace.state == PACE_WAITING)
            withdraw(start, false);
        open = open || is_open(start) || start->scanning;
    }
    if (!open)
        rescue_clear_queue(rescue);
}

void
rescue_clear_queue(struct rescue *rescue)
{
    while (rescue->starts) {
        struct start *start = rescue->starts;
        rescue->starts = start->next;
        json_decref(start->spec);
        free(start);
    }
}

bool
rescue_is_starting(const struct rescue *rescue, const char *volume)
{
    for (const struct start *start = rescue->starts; start; start = start->next)
        if (start->pace.state == PACE_STARTING && strcmp(start->volume, volume) == 0 &&
            clock_now_ms() - start->pace.since_ms < array_time_scale(PACE_PATIENCE_MS))
            return true;
    return false;
}

void
rescue_add_queued(const struct rescue *rescue, json_t *residents)
{
    for (const struct start *start = rescue->starts; start; start = start->next) {
        json_t *resident = is_open(start) ? json_copy(start->spec) : NULL;
        if (!resident)
            continue;
        json_object_set_new(resident, "host", json_string(start->pace.host));
        json_object_set_new(resident, "pending", json_true());
        json_array_append_new(residents, resident);
    }
}

json_t *
rescue_busy_volumes(const struct rescue *rescue)
{
    json_t *volumes = json_object();
    for (const struct start *start = rescue->starts; start; start = start->next)
        if (is_open(start))
            json_object_set_new(volumes, start->volume, json_true());
    return volumes;
}
