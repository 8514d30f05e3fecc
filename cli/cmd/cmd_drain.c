/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * botella host drain and undrain: around a reboot.
 *
 * The drain notes in the state directory what it has changed, before it changes it:
 *
 *      {"was_in_maintenance": false, "guests": [{"guest": NAME, "volume": UUID, "uuid": UUID}]}
 *
 * An older version's record has no "uuid", and is matched by name.
 */
#include "cli/cmd/cmd_operations.h"

#include "api/args.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/scope.h"
#include "base/table.h"
#include "cli/cmd/volumes_here.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define POLL_MS 500
#define CALL_MS 60000
#define PAGE 500
#define EVACUATIONS 3
#define RETRY_PAUSE_MS 5000
#define RETRY_WITHIN_MS (3 * 60000ULL) /* SHUTDOWN_MS must still fit into the unit's timeout */
#define SHUTDOWN_MS (20 * 60000ULL)
#define VOLUMES_MS (60 * 60000ULL) /* after a power failure, the array may come up last */
#define MISSING_POLLS 60           /* until a guest that is not on its volume counts as deleted */

struct drain {
    struct command *command;
    struct host host;
    char path[HOST_PATH_SIZE + 32], socket[HOST_PATH_SIZE + 32];
    json_t *record; /* NULL: the host is not drained */
    json_t *status; /* for its volumes; older than the list of guests */
};

static int
save(const struct drain *drain)
{
    CLEANUP_FREE char *text = json_dumps(drain->record, 0);
    int error = text ? file_replace(drain->path, text, strlen(text), 0600) : -ENOMEM;
    return error ? command_fail(drain->command, error, "%s: %s", drain->path, bot_strerror(error))
                 : 0;
}

/* Returns NULL if botellad does not answer. */
static json_t *
list_guests(const struct drain *drain)
{
    json_t *guests = json_array(), *page;
    for (size_t count = PAGE; count == PAGE; json_decref(page)) {
        json_t *args = json_pack("{s:i, s:i}", "offset", (int)json_array_size(guests), "limit",
                                 PAGE);
        if (command_ask_socket(drain->command, drain->socket, "guest.list", args, CALL_MS, &page)) {
            json_decref(guests);
            return NULL;
        }
        count = json_array_size(page);
        json_array_extend(guests, page);
    }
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
    return json_pack("{s:s, s:s, s:s*}", "guest", json_text(guest, "name"), "volume",
                     json_text(guest, "volume_uuid"), "uuid", uuid_of(guest));
}

static bool
is_off(const json_t *guest)
{
    const char *state = json_text(guest, "state");
    return strcmp(state, "stopped") == 0 || strcmp(state, "crashed") == 0;
}

/* Returns references to the guests that run here. */
static json_t *
guests_here(const struct drain *drain)
{
    json_t *guests = list_guests(drain), *here = json_array(), *guest;
    size_t i;
    json_array_foreach(guests, i, guest)
        if (json_is_true(json_object_get(guest, "held")) && !is_off(guest))
            json_array_append_new(here, reference_to(guest));
    json_decref(guests);
    return here;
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

/* Whether a guest that is still here has a destination. */
static bool
can_migrate_more(const struct drain *drain)
{
    json_t *plan = NULL, *move;
    size_t i;
    bool can = false;
    (void)command_call(drain->command, "host.evacuate",
                       json_pack("{s:s, s:b}", "host", drain->host.name, "dry_run", true), &plan);
    json_array_foreach(plan, i, move)
        can = can || json_is_string(json_object_get(move, "to"));
    json_decref(plan);
    return can;
}

/* Adds to '*migrated'.  Returns false if no evacuation has returned a result. */
static bool
evacuate(const struct drain *drain, size_t *migrated)
{
    uint64_t until_ms = clock_now_ms() + RETRY_WITHIN_MS;
    for (unsigned round = 1;; round++) {
        json_t *result = NULL;
        const char *why;
        if (command_call(drain->command, "host.evacuate",
                         json_pack("{s:s}", "host", drain->host.name), &result))
            return round > 1;
        *migrated += json_array_size(json_object_get(result, "moved"));
        bool failed = api_incomplete(result, &why) == BOT_EPEER; /* not: cancelled */
        json_t *left;
        size_t i;
        json_array_foreach(json_object_get(result, "left"), i, left)
            fprintf(stderr, "%s: not migrated: %s\n", json_text(left, "guest"),
                    json_text(left, "why"));
        json_decref(result);
        if (!failed || round == EVACUATIONS || clock_now_ms() > until_ms ||
            !can_migrate_more(drain))
            return true;
        fprintf(stderr, "Retrying the evacuation (attempt %u of %d)\n", round + 1, EVACUATIONS);
        clock_sleep_ms(RETRY_PAUSE_MS);
    }
}

/* All at once.  Each is stopped after its shutdown.timeout. */
static int
shut_down(struct drain *drain, const json_t *guests)
{
    json_t *guest;
    size_t i, left;
    json_array_extend(json_object_get(drain->record, "guests"), (json_t *)guests);
    int code = save(drain);
    json_array_foreach(guests, i, guest) {
        json_t *args = json_pack("{s:b, s:b}", "force", true, "no_wait", true);
        json_object_update(args, guest);
        fprintf(stderr, "%s: shutting down\n", json_text(guest, "guest"));
        if (call(drain, "guest.shutdown", args)) /* a paused one, for example */
            (void)call(drain, "guest.stop", json_incref(guest));
    }
    for (uint64_t until_ms = clock_now_ms() + SHUTDOWN_MS;; clock_sleep_ms(POLL_MS)) {
        json_t *here = guests_here(drain);
        left = json_array_size(here);
        json_decref(here);
        if (!left || clock_now_ms() > until_ms)
            break;
    }
    return left ? command_fail(drain->command, -EBUSY, "%zu guests still run here", left) : code;
}

static int
unmount_all(const struct drain *drain)
{
    json_t *volumes = volumes_here(drain->command, &drain->host), *volume;
    size_t i;
    int code = 0;
    json_array_foreach(volumes, i, volume) {
        const char *const argv[] = { "umount", json_text(volume, "mount_point"), NULL };
        if (!run_program(argv, STDERR_FILENO))
            code = command_fail(drain->command, -EBUSY, "cannot unmount %s", argv[1]);
    }
    json_decref(volumes);
    if (!code && drain->command->incomplete)
        return command_fail(drain->command, -ETIMEDOUT,
                            "a volume does not respond and is still mounted");
    return code;
}

static void
show_drained(const json_t *result)
{
    printf("Host %s is drained: %lld guests were migrated, %zu shut down.\n",
           json_text(result, "host"), json_number(result, "migrated"),
           json_array_size(json_object_get(result, "shut_down")));
}

static int
drain_host(struct drain *drain)
{
    char mark[HOST_PATH_SIZE + 32];
    size_t migrated = 0;
    host_path(drain->host.state_dir, "maintenance", mark, sizeof mark);
    if (!drain->record)
        drain->record = json_pack("{s:b, s:[]}", "was_in_maintenance", access(mark, F_OK) == 0,
                                  "guests");
    int code = save(drain);
    if (code)
        return code;
    /* Whatever goes wrong here, the guests that stay are shut down. */
    bool evacuated = evacuate(drain, &migrated);
    json_t *left = guests_here(drain);
    json_t *result = json_pack("{s:s, s:i, s:o}", "host", drain->host.name, "migrated",
                               (int)migrated, "shut_down", left);
    code = evacuated || json_array_size(left) ? shut_down(drain, left) : EXIT_FAILED;
    if (!code && command_has(drain->command, "unmount"))
        code = unmount_all(drain);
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
        found |= strcmp(json_text(volume, "uuid"), uuid) == 0 &&
                 !json_is_true(json_object_get(volume, "stale"));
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
        bool on_volume = !strcmp(json_text(guest, "volume_uuid"), json_text(noted, "volume"));
        if (on_volume && strcmp(json_text(guest, "name"), json_text(noted, "guest")) == 0)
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
    if (unread || !is_readable(drain->status, json_text(noted, "volume")))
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
    if (error || strcmp(json_text(guest, "state"), "unknown") == 0 ||
        json_is_true(json_object_get(guest, "stale")))
        return -EAGAIN;
    for (size_t i = 0; i < json_array_size(started); i++)
        if (has_same_uuid(json_array_get(started, i), guest))
            return 0; /* a repeated drain has noted it twice */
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
                            in_service ? "a guest that was shut down" : "botellad");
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
    struct drain drain = { .command = command };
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
