/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * botella host drain and undrain: around a reboot.
 *
 * The drain notes in the state directory what it has changed, before it changes it:
 *
 *      {"was_in_maintenance": false, "guests": [{"guest": NAME, "volume": UUID, "uuid": UUID}]}
 *
 * An older version's record has no "uuid", and is matched by name.
 *
 * At a system shutdown, a guest that no other host is left to take is also parked
 * (hypervisor/run_record.h), because this host may not be the one that boots next.
 *
 * With --timeout, its phases are planned backwards from the deadline:
 *
 *      migrate | suspend or shut down, at most half | cut the power, unmount
 *
 * botellad decides how each guest that stays goes down (daemon/operations/depart_step.h).
 */
#include "cli/cmd/cmd_operations.h"

#include "api/args.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/process.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "cli/cmd/volumes_here.h"
#include "hypervisor/launch/start_pace.h"

#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/timerfd.h>

#define POLL_MS 500
#define CALL_MS 60000
#define PAGE 500
#define EVACUATIONS 3
#define UNMOUNT_TRIES 20
#define RETRY_PAUSE_MS 5000
#define CANCEL_MS 15000               /* for a cancelled migration to end */
#define FINISH_MS UINT64_C(120000)    /* to stop guests and unmount; at most a third of the time */
#define SHUTDOWN_MS (20 * 60000ULL)   /* for a guest whose shutdown.timeout is not reported */
#define SUSPEND_MAX_MS (5 * 60000ULL) /* that suspensions take away from the migrations */
#define TIMEOUT_MIN_MS 10000
#define TIMEOUT_MAX_MS (7 * 86400000ULL)
/* --timeout auto.  botella-guests.service and botella-shutdown.conf must allow for the maximum. */
#define AUTO_BASE_MS (24 * 60000ULL)
#define AUTO_MS_PER_GIB 5000 /* three passes in one stream */
#define AUTO_MAX_MS (230 * 60000ULL)
#define NEVER UINT64_MAX
#define VOLUMES_MS (60 * 60000ULL) /* after a power failure, the array may come up last */
#define MISSING_POLLS 60           /* until a guest that is not on its volume counts as deleted */

struct drain {
    struct command *command;
    struct host host;
    char path[HOST_PATH_SIZE + 32], socket[HOST_PATH_SIZE + 32];
    json_t *record;     /* NULL: the host is not drained */
    json_t *status;     /* for its volumes; older than the list of guests */
    json_t *plan;       /* where the guests that have not migrated could run */
    json_t *departures; /* [{ guest: reference, task?, seen_done?, concluded? }] */
    uint64_t shut_down_ms, stop_ms, end_ms; /* when each phase begins at the latest, or NEVER */
    int save_code;                          /* not 0: a save() has failed */
    bool is_auto;                           /* the deadline grows with the guests' memory */
    unsigned interrupted;  /* guests that have left, and may not have kept their memory */
    uint64_t memory_bytes; /* of the guests that ran here at first */
};

/* The timeout of a call that must end by 'until_ms'; never 0, which means none. */
static uint64_t
time_until(uint64_t until_ms, uint64_t most_ms)
{
    uint64_t now_ms = clock_now_ms();
    return until_ms > now_ms ? MIN_OF(until_ms - now_ms, most_ms) : 1;
}

static int
save(const struct drain *drain)
{
    CLEANUP_FREE char *text = json_dumps(drain->record, 0);
    int error = text ? file_replace(drain->path, text, strlen(text), 0600) : -ENOMEM;
    return error ? command_fail(drain->command, error, "%s: %s", drain->path, bot_strerror(error))
                 : 0;
}

struct bounded_call {
    struct rpc_client *client;
    struct rpc_client_hooks shown;
};

static void
on_progress(void *data, json_t *progress)
{
    const struct bounded_call *call = data;
    call->shown.progress(call->shown.data, progress);
}

static void
on_deadline(void *data)
{
    rpc_client_abort(((struct bounded_call *)data)->client);
}

/* A call whose failure is only a warning.  Unlike that of other calls, its timeout does not grow
 * while the array is slow: systemd's does not either.  'ret_result' may be NULL. */
static int
try_call(const struct drain *drain, const char *verb, json_t *args, uint64_t timeout_ms,
         json_t **ret_result)
{
    struct bounded_call call = { .shown = command_hooks(drain->command) };
    const struct itimerspec when = {
        .it_value = { (time_t)(timeout_ms / 1000), (long)(timeout_ms % 1000 * NS_PER_MS) },
    };
    CLEANUP_CLOSE int timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
    const struct rpc_client_hooks hooks = {
        .progress = on_progress,
        .ready = on_deadline,
        .fd = timer,
        .data = &call,
    };
    json_t *result = NULL;
    int error = timer < 0 || timerfd_settime(timer, 0, &when, NULL)
                    ? -errno
                    : rpc_client_open(drain->socket, &call.client);
    if (error) {
        json_decref(args);
        return error;
    }
    error = rpc_client_call(call.client, verb, args, timeout_ms, &hooks, &result);
    command_end_progress(drain->command);
    if (error && error != BOT_EUNKNOWN)
        fprintf(stderr, "%s\n", rpc_client_message(call.client));
    rpc_client_close(call.client);
    if (ret_result)
        *ret_result = result;
    else
        json_decref(result);
    return error;
}

/* botellad stops and deletes the copies of a drill by itself. */
static void
drop_test_copies(json_t *guests)
{
    for (size_t i = json_array_size(guests); i-- > 0;)
        if (json_flag(json_array_get(guests, i), "gives_way"))
            json_array_remove(guests, i);
}

/* Returns NULL if botellad does not answer. */
static json_t *
list_guests(const struct drain *drain)
{
    json_t *guests = json_array(), *page = NULL;
    for (size_t count = PAGE; count == PAGE; json_decref(page)) {
        json_t *args = json_pack("{s:i, s:i}", "offset", (int)json_array_size(guests), "limit",
                                 PAGE);
        if (try_call(drain, "guest.list", args, time_until(drain->end_ms, CALL_MS), &page)) {
            json_decref(guests);
            return NULL;
        }
        count = json_array_size(page);
        json_array_extend(guests, page);
    }

    drop_test_copies(guests);
    return guests;
}

static const char *
uuid_of(const json_t *guest)
{
    const char *uuid = rpc_args_text(guest, "uuid");
    return uuid && *uuid ? uuid : NULL;
}

static bool
has_same_uuid(const json_t *a, const json_t *b)
{
    return uuid_of(a) && uuid_of(b) && strcasecmp(uuid_of(a), uuid_of(b)) == 0;
}

static json_t *
reference_to(const json_t *guest)
{
    return json_pack("{s:s, s:s, s:s*}", "guest", json_str(guest, "name"), "volume",
                     json_str(guest, "volume_uuid"), "uuid", uuid_of(guest));
}

static bool
is_in_state(const json_t *guest, const char *state)
{
    return json_says(guest, "state", state);
}

static bool
is_off(const json_t *guest)
{
    return is_in_state(guest, "stopped") || is_in_state(guest, "crashed");
}

static int
call(const struct drain *drain, const char *verb, json_t *args)
{
    json_t *result = NULL;
    int code = command_call(drain->command, verb, args, &result);
    json_decref(result);
    return code;
}

/* --- drain ------------------------------------------------------------------------------------ */

static bool
runs_here(const json_t *guest)
{
    return json_is_true(json_object_get(guest, "held")) && !is_off(guest);
}

static bool
is_among(const json_t *references, const json_t *guest)
{
    json_t *wanted = reference_to(guest);
    bool found = false;
    for (size_t i = 0; !found && i < json_array_size(references); i++)
        found = json_equal(json_array_get(references, i), wanted);
    json_decref(wanted);
    return found;
}

/* Starts a task without waiting for it.  'ret_result' may be NULL. */
static int
order(const struct drain *drain, const char *verb, json_t *args, const char *option,
      json_t **ret_result)
{
    json_object_set_new(args, "no_wait", json_true());
    if (option)
        json_object_set_new(args, option, json_true());
    return try_call(drain, verb, args, time_until(drain->end_ms, CANCEL_MS), ret_result);
}

/* Returns the destinations of the guests that are still here, or NULL. */
static json_t *
plan_moves(const struct drain *drain, uint64_t timeout_ms)
{
    json_t *plan = NULL;
    (void)try_call(drain, "host.evacuate",
                   json_pack("{s:s, s:b}", "host", drain->host.name, "dry_run", true), timeout_ms,
                   &plan);
    return plan;
}

/* Whether a guest that is still here has a destination. */
static bool
can_migrate_more(const struct drain *drain)
{
    json_t *plan = plan_moves(drain, time_until(drain->shut_down_ms, CALL_MS)), *move;
    size_t i;
    bool can = false;
    json_array_foreach(plan, i, move)
        can = can || json_is_string(json_object_get(move, "to"));
    json_decref(plan);
    return can;
}

/* Also one that somebody else has started. */
static void
cancel_evacuation(const struct drain *drain)
{
    json_t *list = NULL, *task;
    size_t i;
    (void)try_call(drain, "task.list", json_pack("{s:b}", "running", true),
                   time_until(drain->stop_ms, CANCEL_MS), &list);
    json_array_foreach(json_object_get(list, "tasks"), i, task)
        if (json_says(task, "call", "host.evacuate") && json_says(task, "host", drain->host.name))
            (void)order(drain, "task.cancel", json_pack("{s:s}", "task", json_str(task, "id")),
                        NULL, NULL);
    json_decref(list);
}

/* Returns whether the host is known to be in maintenance. */
static bool
evacuate(struct drain *drain)
{
    bool begun = false;
    for (unsigned round = 1; clock_now_ms() < drain->shut_down_ms;) {
        json_t *result = NULL, *left;
        const char *why;
        size_t i;
        uint64_t left_ms = time_until(drain->shut_down_ms, TIMEOUT_MAX_MS);
        json_t *args = json_pack("{s:s, s:I}", "host", drain->host.name, "within_ms",
                                 (json_int_t)left_ms);
        int error = try_call(drain, "host.evacuate", args, left_ms, &result);
        begun = begun || !error || error == -EBUSY || drain->command->task[0];
        bool failed = !error && api_incomplete(result, &why) == BOT_EPEER; /* not: cancelled */
        json_array_foreach(json_object_get(result, "left"), i, left)
            fprintf(stderr, "%s: not migrated: %s\n", json_text(left, "guest"),
                    json_text(left, "why"));
        json_array_foreach(json_object_get(result, "interrupted"), i, left) {
            fprintf(stderr, "%s\n", json_text(left, "why"));
            drain->interrupted++;
        }
        json_decref(result);
        /* -EBUSY: an evacuation is running, perhaps this one after a restart of botellad. */
        if (error != -EBUSY && clock_now_ms() + POLL_MS < drain->shut_down_ms) {
            if (round == EVACUATIONS || !(error || (failed && can_migrate_more(drain))))
                return begun;
            fprintf(stderr, "Retrying the evacuation (attempt %u of %d)\n", ++round, EVACUATIONS);
        }
        clock_sleep_ms(time_until(drain->shut_down_ms, RETRY_PAUSE_MS));
    }
    fprintf(stderr, "Cancelling the evacuation: the remaining time is needed for shutdowns\n");
    cancel_evacuation(drain);
    return begun;
}

/* Whether no host but this one has the volume mounted and takes guests. */
static bool
is_last_on(const struct drain *drain, const char *uuid)
{
    const json_t *volume = json_find(json_object_get(drain->status, "cluster_volumes"), "uuid",
                                     uuid);
    const json_t *hosts = json_object_get(drain->status, "hosts");
    const json_t *host;
    size_t i;

    json_array_foreach(hosts, i, host)
        if (!json_flag(host, "self") && !json_flag(host, "maintenance") &&
            json_array_has_text(json_object_get(volume, "hosts"), json_str(host, "name")))
            return false;
    return volume && json_array_size(hosts) > 1;
}

static bool
is_to_be_parked(const struct drain *drain, const json_t *guest)
{
    return command_has(drain->command, "unmount") && json_says(guest, "wanted", "running") &&
           (!drain->host.self || is_last_on(drain, json_str(guest, "volume_uuid")));
}

/* Returns the task, or NULL if botellad has been restarted since, or does not answer. */
static json_t *
task_of(const struct drain *drain, const json_t *departure)
{
    const char *id = rpc_args_text(departure, "task");
    json_t *task = NULL;
    if (id)
        (void)try_call(drain, "task.show", json_pack("{s:s}", "task", id),
                       time_until(drain->end_ms, CANCEL_MS), &task);
    return task;
}

static json_t *
find_departure(const struct drain *drain, const json_t *guest)
{
    json_auto_t *wanted = reference_to(guest);
    json_t *departure;
    size_t i;
    json_array_foreach(drain->departures, i, departure)
        if (json_equal(json_object_get(departure, "guest"), wanted))
            return departure;
    return NULL;
}

/* Sees to it that botellad is taking a guest that runs here down. */
static void
bring_down(struct drain *drain, const json_t *guest)
{
    if (is_in_state(guest, "migrating")) {
        (void)order(drain, "guest.migrate", reference_to(guest), "cancel", NULL);
        return;
    }

    json_t *departure = find_departure(drain, guest);
    if (!departure) {
        departure = json_pack("{s:o}", "guest", reference_to(guest));
        json_array_append_new(drain->departures, departure);
        json_array_append_new(json_object_get(drain->record, "guests"), reference_to(guest));
        drain->save_code = save(drain) ? EXIT_FAILED : drain->save_code;
        fprintf(stderr, "%s: it cannot migrate, and is taken down\n", json_text(guest, "name"));
    }

    /* The list of guests is older than the task's state, so only the next one shows a restart. */
    json_auto_t *task = task_of(drain, departure);
    bool has_just_ended = json_says(task, "state", "done") && !json_flag(departure, "seen_done");
    json_object_set_new(departure, "seen_done", json_boolean(has_just_ended));
    if (json_says(task, "state", "running") || has_just_ended)
        return;

    json_t *args = json_pack("{s:s}", "guest", json_str(guest, "name"));
    if (is_to_be_parked(drain, guest))
        json_object_set_new(args, "parked_on", json_string(drain->host.name));
    if (drain->stop_ms != NEVER)
        json_object_set_new(args, "within_ms",
                            json_integer((json_int_t)time_until(drain->stop_ms, TIMEOUT_MAX_MS)));

    json_auto_t *begun = NULL;
    const char *option = command_has(drain->command, "no-suspend") ? "no_suspend" : NULL;
    if (order(drain, "guest.depart", args, option, &begun) == 0)
        json_object_set(departure, "task", json_object_get(begun, "task"));
}

/* A guest whose migration has only failed need not wait for this host.  If the start fails, it
 * stays suspended until the undrain. */
static void
resume_elsewhere(const struct drain *drain, const json_t *guest)
{
    const char *name = json_str(guest, "name");
    const char *to = rpc_args_text(json_find(drain->plan, "guest", name), "to");
    if (!to)
        return;

    json_t *args = reference_to(guest);
    json_object_set_new(args, "on", json_string(to));
    if (order(drain, "guest.start", args, NULL, NULL) == 0)
        fprintf(stderr, "%s: resuming it on %s\n", name, to);
}

/* Adds a guest that has been taken down to its list in 'result'.  Returns false if its task has yet
 * to end. */
static bool
conclude(struct drain *drain, const json_t *guest, json_t *departure, json_t *result)
{
    if (json_flag(departure, "concluded"))
        return true;
    json_auto_t *task = task_of(drain, departure);
    if (json_says(task, "state", "running"))
        return false;

    const json_t *outcome = json_object_get(task, "result");
    const char *name = json_text(guest, "name");
    const char *way = rpc_args_text(outcome, "way");
    if (!way)
        way = json_flag(guest, "suspended") ? "suspended" : "shut_down";
    json_array_append_new(json_object_get(result, way), reference_to(guest));
    json_object_set_new(departure, "concluded", json_true());

    if (strcmp(way, "suspended") == 0) {
        fprintf(stderr, "%s: suspended\n", name);
        resume_elsewhere(drain, guest);
    } else {
        fprintf(stderr, "%s: %s; it was not suspended: %s\n", name,
                strcmp(way, "power_cut") == 0 ? "its power was cut" : "shut down",
                json_text(outcome, "why"));
    }
    return true;
}

static json_t *
orders_here(const json_t *guests)
{
    json_t *orders = json_array(), *guest;
    size_t i;
    json_array_foreach(guests, i, guest)
        if (runs_here(guest) && !json_array_has(orders, json_object_get(guest, "start_order")))
            json_array_append(orders, json_object_get(guest, "start_order"));
    return orders;
}

/* In reverse start order.  Counts in 'result' which guests of 'before' now run elsewhere. */
static int
shut_down(struct drain *drain, const json_t *before, json_t *result)
{
    json_auto_t *all = NULL;
    uint64_t began_ms = clock_now_ms(), total_ms = time_until(drain->stop_ms, SHUTDOWN_MS);
    size_t left = 0;
    for (; clock_now_ms() < drain->end_ms; clock_sleep_ms(POLL_MS)) {
        json_t *guests = list_guests(drain), *guest;
        json_int_t migrated = 0;
        size_t i;
        if (!guests) /* no answer does not mean no guests */
            continue;
        json_auto_t *running = orders_here(guests);
        all = all ? all : json_incref(running);
        left = 0;
        json_array_foreach(guests, i, guest) {
            json_t *departure = find_departure(drain, guest);
            left += runs_here(guest);
            if (!runs_here(guest) && departure)
                left += !conclude(drain, guest, departure, result);
            else if (!runs_here(guest))
                migrated += !is_off(guest) && is_among(before, guest);
            else if (pace_may_shut_down(all, running, json_number(guest, "start_order"),
                                        clock_now_ms() - began_ms, total_ms))
                bring_down(drain, guest);
        }
        json_decref(guests);
        json_object_set_new(result, "migrated", json_integer(migrated));
        if (!left)
            return 0;
    }
    if (left)
        return command_fail(drain->command, -EBUSY, "%zu guests still run here", left);
    return command_fail(drain->command, -ETIMEDOUT,
                        "botellad does not respond; guests may still run here");
}

/* Tries again, as a volume is busy for a moment whenever botellad's workers read it. */
static bool
unmount(const char *path, uint64_t end_ms)
{
    char seconds[24];
    const char *const argv[] = { "timeout", "-sKILL", seconds, "umount", path, NULL };

    for (unsigned tries = 1;; tries++) {
        unsigned long long left_ms = time_until(end_ms, TIMEOUT_MAX_MS);
        snprintf(seconds, sizeof seconds, "%llu", left_ms / 1000 + 1);
        if (run_program(argv, STDERR_FILENO))
            return true;

        if (tries == UNMOUNT_TRIES || clock_now_ms() + POLL_MS >= end_ms)
            return false;
        clock_sleep_ms(POLL_MS);
    }
}

/* botellad notices an unmount a moment later, and would refuse `leave` until then. */
static void
await_unmounted(const struct drain *drain)
{
    uint64_t until_ms = clock_now_ms() + time_until(drain->end_ms, CANCEL_MS);

    while (clock_now_ms() < until_ms) {
        json_auto_t *status = NULL;
        (void)try_call(drain, "status", json_object(), time_until(until_ms, CALL_MS), &status);
        if (!json_array_size(json_object_get(status, "volumes")))
            return;
        clock_sleep_ms(POLL_MS);
    }
}

static int
unmount_all(const struct drain *drain)
{
    json_t *volumes = volumes_here(drain->command, &drain->host), *volume;
    size_t i;
    int code = 0;
    json_array_foreach(volumes, i, volume) {
        /* A volume that hangs must leave time for the others. */
        uint64_t ms = time_until(drain->end_ms, TIMEOUT_MAX_MS) / (json_array_size(volumes) - i);
        const char *path = json_str(volume, "mount_point");
        if (!unmount(path, clock_now_ms() + ms))
            code = command_fail(drain->command, -EBUSY, "cannot unmount %s", path);
    }
    json_decref(volumes);
    if (!code && drain->command->incomplete)
        return command_fail(drain->command, -ETIMEDOUT,
                            "a volume does not respond and is still mounted");
    if (!code)
        await_unmounted(drain);
    return code;
}

static void
show_drained(const json_t *result)
{
    size_t cut = json_array_size(json_object_get(result, "power_cut"));
    printf("Host %s is drained: %lld guests were migrated, %zu suspended, %zu shut down.\n",
           json_text(result, "host"), json_number(result, "migrated"),
           json_array_size(json_object_get(result, "suspended")),
           json_array_size(json_object_get(result, "shut_down")));
    if (cut)
        printf("The power of %zu guests was cut: they have lost what they had not flushed.\n", cut);
}

/* Needs no botellad. */
static bool
has_qemus(const struct drain *drain)
{
    char pattern[HOST_PATH_SIZE + 32];
    glob_t files = { 0 };
    bool found = false;
    host_path(drain->host.run_dir, "guests/*/state.json", pattern, sizeof pattern);
    (void)glob(pattern, 0, NULL, &files);
    for (size_t i = 0; !found && i < files.gl_pathc; i++) {
        json_auto_t *state = json_load_file(files.gl_pathv[i], 0, NULL);
        uint64_t ticks;
        found = !process_start_ticks((pid_t)json_number(state, "pid"), &ticks) &&
                ticks == (uint64_t)json_number(state, "start_ticks");
    }
    globfree(&files);
    return found;
}

/* A host without guests must not spend its whole timeout on a botellad that was stopped. */
static bool
is_worth_waiting(const struct drain *drain)
{
    return drain->end_ms != NEVER && clock_now_ms() < drain->end_ms && has_qemus(drain);
}

/* Adds the guests that run here to 'here'.  Returns the time that taking them down may need, or 0
 * if botellad does not answer. */
static uint64_t
survey(struct drain *drain, json_t *here)
{
    uint64_t longest_ms = 0, until_ms = clock_now_ms() + RETRY_PAUSE_MS;
    json_t *guests = list_guests(drain), *guest;
    size_t i;
    while (!guests && (clock_now_ms() < until_ms || is_worth_waiting(drain))) {
        clock_sleep_ms(POLL_MS); /* it may be restarting */
        guests = list_guests(drain);
    }
    if (!guests)
        return 0;
    json_array_foreach(guests, i, guest) {
        if (!runs_here(guest))
            continue;
        uint64_t ms = (uint64_t)json_number(guest, "shutdown_timeout_ms");
        ms = ms ? ms : SHUTDOWN_MS;
        longest_ms = MAX_OF(longest_ms, ms);
        drain->memory_bytes += (uint64_t)json_number(guest, "memory_bytes");
        json_array_append_new(here, reference_to(guest));
    }
    json_auto_t *orders = orders_here(guests);
    json_decref(guests);

    uint64_t suspend_ms = MIN_OF((drain->memory_bytes >> 30) * AUTO_MS_PER_GIB,
                                 (uint64_t)SUSPEND_MAX_MS);
    return longest_ms * MAX_OF(json_array_size(orders), (size_t)1) + suspend_ms + CANCEL_MS;
}

static void
allow_for_memory(struct drain *drain)
{
    uint64_t gib = drain->memory_bytes >> 30;
    uint64_t more_ms = MIN_OF(gib * AUTO_MS_PER_GIB, (uint64_t)(AUTO_MAX_MS - AUTO_BASE_MS));

    drain->stop_ms += more_ms;
    drain->end_ms += more_ms;
    fprintf(stderr, "The time limit is %llu minutes, for %llu GiB of guest memory\n",
            (AUTO_BASE_MS + more_ms) / 60000, (unsigned long long)gib);
}

static int
empty_host(struct drain *drain, json_t *here, json_t *result)
{
    char mark[HOST_PATH_SIZE + 32];
    uint64_t needed_ms = survey(drain, here);
    if (!needed_ms)
        return command_fail(drain->command, -ECONNREFUSED,
                            "botellad does not respond; try: systemctl start botellad");
    if (drain->is_auto)
        allow_for_memory(drain);
    host_path(drain->host.state_dir, "maintenance", mark, sizeof mark);
    if (!drain->record)
        drain->record = json_pack("{s:b, s:[]}", "was_in_maintenance", access(mark, F_OK) == 0,
                                  "guests");
    drain->save_code = save(drain);
    if (drain->save_code && drain->end_ms == NEVER) /* no shutdown is under way */
        return drain->save_code;
    drain->shut_down_ms = drain->stop_ms - time_until(drain->stop_ms, 2 * needed_ms) / 2;
    /* Whatever goes wrong here, the guests that stay are taken down.  A removed host gets none. */
    bool in_maintenance = !drain->host.self || evacuate(drain);
    if (drain->end_ms == NEVER)
        drain->end_ms = clock_now_ms() + needed_ms + SHUTDOWN_MS +
                        (drain->memory_bytes >> 30) * AUTO_MS_PER_GIB;
    (void)try_call(drain, "status", json_object(), time_until(drain->stop_ms, CANCEL_MS),
                   &drain->status);
    if (drain->host.self)
        drain->plan = plan_moves(drain, time_until(drain->stop_ms, CANCEL_MS));
    drain->departures = json_array();
    int code = shut_down(drain, here, result);
    json_decrefp(&drain->departures);
    json_decrefp(&drain->plan);
    json_decrefp(&drain->status);
    if (!code && command_has(drain->command, "unmount"))
        code = unmount_all(drain);
    if (!code && !in_maintenance)
        code = command_fail(drain->command, BOT_EPEER, "host %s could not be put into maintenance",
                            drain->host.name);
    if (!code && drain->interrupted)
        code = command_fail(drain->command, BOT_EQEMU,
                            "host %s is drained, but %u of its guests did not migrate live; see "
                            "botella list",
                            drain->host.name, drain->interrupted);
    return code ? code : drain->save_code;
}

static int
drain_host(struct drain *drain)
{
    const char *timeout = command_option(drain->command, "timeout");
    if (timeout) {
        uint64_t ms = AUTO_BASE_MS;
        drain->is_auto = strcmp(timeout, "auto") == 0;
        if (!drain->is_auto &&
            (text_time(timeout, &ms) || ms < TIMEOUT_MIN_MS || ms > TIMEOUT_MAX_MS))
            return command_fail(drain->command, -EINVAL,
                                "--timeout needs a time from 10s to 168h, such as 24min, or auto");
        drain->end_ms = clock_now_ms() + ms;
        drain->stop_ms = drain->end_ms - MIN_OF(ms / 3, FINISH_MS);
    }
    json_t *here = json_array();
    json_t *result = json_pack("{s:s, s:i, s:[], s:[], s:[]}", "host", drain->host.name, "migrated",
                               0, "suspended", "shut_down", "power_cut");
    int code = empty_host(drain, here, result);
    json_decref(here);
    if (!code)
        return command_show(drain->command, result, show_drained);
    json_decref(result);
    return code;
}

/* --- undrain ---------------------------------------------------------------------------------- */

static bool
is_readable(const json_t *status, const char *uuid)
{
    const json_t *volume;
    size_t i;
    bool found = false;
    json_array_foreach(json_object_get(status, "cluster_volumes"), i, volume)
        found |= json_says(volume, "uuid", uuid) && !json_is_true(json_object_get(volume, "stale"));
    return found;
}

/* Finds the guest of a record's entry, which may have been renamed or moved.  Returns 0, -EAGAIN,
 * -ENOENT if it was deleted, or -ENOTUNIQ if it cannot be told from a copy. */
static int
find_noted(const struct drain *drain, const json_t *guests, json_t *noted, const json_t **ret_guest)
{
    const json_t *guest, *by_name = NULL;
    size_t i, by_uuid = 0;
    bool unread = false;
    json_array_foreach(guests, i, guest) {
        bool on_volume = !strcmp(json_str(guest, "volume_uuid"), json_str(noted, "volume"));
        if (on_volume && strcmp(json_str(guest, "name"), json_str(noted, "guest")) == 0)
            by_name = guest;
        unread |= on_volume && !uuid_of(guest) && !json_object_get(guest, "errors");
        if (has_same_uuid(guest, noted)) {
            *ret_guest = guest;
            by_uuid++;
        }
    }
    /* The start of a guest with an invalid definition says what is wrong. */
    if (by_name &&
        (!uuid_of(noted) || has_same_uuid(by_name, noted) || (!uuid_of(by_name) && !by_uuid))) {
        *ret_guest = by_name;
        return 0;
    }
    if (unread || !is_readable(drain->status, json_str(noted, "volume")))
        return -EAGAIN;
    if (by_uuid)
        return by_uuid == 1 ? 0 : -ENOTUNIQ;
    json_object_set_new(noted, "missed", json_integer(json_number(noted, "missed") + 1));
    return by_name || json_number(noted, "missed") > MISSING_POLLS ? -ENOENT : -EAGAIN;
}

/* Returns an exit code, or -EAGAIN if the guest's state is not known yet. */
static int
start_noted(const struct drain *drain, const json_t *guests, json_t *noted, json_t *started)
{
    const json_t *guest = NULL;
    int error = find_noted(drain, guests, noted, &guest);
    if (error == -ENOENT) {
        fprintf(stderr, "%s: not started, as it no longer exists\n", json_text(noted, "guest"));
        return 0;
    }
    if (error == -ENOTUNIQ)
        return command_fail(drain->command, BOT_EREFUSED,
                            "guest %s is not started: several guests have its UUID %s",
                            json_text(noted, "guest"), json_text(noted, "uuid"));
    if (error || json_says(guest, "state", "unknown") || json_flag(guest, "awaits_turn") ||
        json_is_true(json_object_get(guest, "stale")))
        return -EAGAIN;
    for (size_t i = 0; i < json_array_size(started); i++)
        if (has_same_uuid(json_array_get(started, i), guest))
            return 0; /* a repeated drain has noted it twice */
    if (is_in_state(guest, "stopped") && json_says(guest, "wanted", "running"))
        return 0; /* it is parked, so botellad starts it */
    if (is_off(guest) && json_flag(guest, "in_doubt")) {
        fprintf(stderr, "%s: not started, as its data is in doubt; see botella status\n",
                json_text(guest, "name"));
        return 0;
    }

    int code = is_off(guest) ? call(drain, "guest.start", reference_to(guest)) : 0;
    if (is_off(guest) && !code)
        json_array_append_new(started, reference_to(guest));
    return code;
}

/* Starts those of the record whose state is known by now, and takes them off it. */
static int
start_known(struct drain *drain, const json_t *guests, json_t *started)
{
    json_t *pending = json_object_get(drain->record, "guests");
    int code = 0;
    for (size_t at = 0; guests && at < json_array_size(pending);) {
        int failed = start_noted(drain, guests, json_array_get(pending, at), started);
        if (failed == -EAGAIN) {
            at++;
            continue;
        }
        json_array_remove(pending, at);
        code = save(drain) ? EXIT_FAILED : failed ? failed : code;
    }
    return code;
}

static void
show_undrained(const json_t *result)
{
    printf("Host %s is not drained; %zu guests were started.\n", json_text(result, "host"),
           json_array_size(json_object_get(result, "started")));
}

static int
undrain_host(struct drain *drain)
{
    const json_t *pending = json_object_get(drain->record, "guests");
    bool in_service = !drain->record ||
                      json_is_true(json_object_get(drain->record, "was_in_maintenance"));
    uint64_t until_ms = clock_now_ms() + VOLUMES_MS;
    json_t *started = json_array();
    int code = 0;
    while ((!in_service || json_array_size(pending)) && clock_now_ms() < until_ms) {
        if (command_ask_socket(drain->command, drain->socket, "status", json_object(), CALL_MS,
                               &drain->status))
            drain->status = NULL;
        json_t *guests = list_guests(drain);
        in_service |= json_flag(drain->status, "maintenance_ordered");
        if (guests && !in_service)
            in_service = !call(drain, "host.maintenance",
                               json_pack("{s:s, s:b}", "host", drain->host.name, "on", false));
        int failed = in_service ? start_known(drain, guests, started) : 0;
        code = failed ? failed : code;
        json_decref(guests);
        json_decref(drain->status);
        clock_sleep_ms(POLL_MS);
    }
    if (!in_service || json_array_size(pending))
        code = command_fail(drain->command, -ETIMEDOUT, "%s has not appeared within an hour",
                            in_service ? "a guest that was taken down" : "botellad");
    if (in_service)
        (void)!file_remove(drain->path);
    json_t *result = json_pack("{s:s, s:o}", "host", drain->host.name, "started", started);
    if (!code)
        return command_show(drain->command, result, show_undrained);
    json_decref(result);
    return code;
}

static int
with_record(struct command *command, int (*action)(struct drain *drain))
{
    struct drain drain = { .command = command, .stop_ms = NEVER, .end_ms = NEVER };
    if (geteuid() != 0)
        return command_fail(command, -EACCES, "only root can do this; use botella evacuate");
    int code = command_host(command, &drain.host);
    if (code)
        return code;
    host_path(drain.host.state_dir, "drained.json", drain.path, sizeof drain.path);
    host_path(drain.host.run_dir, "botellad.sock", drain.socket, sizeof drain.socket);
    drain.record = json_load_file(drain.path, 0, NULL);
    code = action(&drain);
    json_decref(drain.record);
    host_clear(&drain.host);
    return code;
}

int
cmd_drain(struct command *command)
{
    return with_record(command, drain_host);
}

int
cmd_undrain(struct command *command)
{
    return with_record(command, undrain_host);
}
