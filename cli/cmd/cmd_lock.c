/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * botella lock: who holds what on a volume, since when.  The daemons of the mounted volumes are asked, so this works without
 * botellad.
 *
 * A lock of a host that lives is never broken: its owner writes what it protects, and nothing but the fence keeps it from that.
 * What can be broken is the hold of a dead host, and that is one change of its slot (recovery), for all of its locks.
 */
#include "cli/cmd/cmd.h"
#include "base/table.h"
#include "cli/cmd/volumes_here.h"

#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CALL_MS    10000
#define RECOVER_MS 120000

/* ---- lock ls ---- */

static void
show_guest_locks(const json_t *guests)
{
    struct table *table = table_new("GUEST|HELD BY|PHASE|DESIRED STATE|");
    size_t i;
    json_t *guest;
    json_array_foreach(guests, i, guest) {
        if (json_object_get(guest, "error")) {
            table_row(table, "%s|-|-|-|its run record cannot be read: %s", json_text(guest, "name"), json_text(guest, "error"));
            continue;
        }
        const json_t *owner = json_object_get(guest, "owner"), *other = json_object_get(guest, "other");
        bool dead = json_is_object(owner) && !json_is_true(json_object_get(owner, "alive"));
        table_row(table, "%s|%s|%s%s%s|%s|%s", json_text(guest, "name"),
                  json_is_object(owner) ? json_text(owner, "host") : "nobody", json_text(guest, "phase"),
                  json_is_object(other) ? " to " : "", json_is_object(other) ? json_text(other, "host") : "",
                  json_text(guest, "wanted"), dead ? "its holder is gone" : "");
    }
    table_print(table);
}

static void
show_own_locks(const json_t *locks)
{
    struct table *table = table_new(">ADDRESS|KIND|HELD FOR|>USERS|");
    size_t i;
    json_t *lock;
    char held[32], wanted[32], note[80];
    json_array_foreach(locks, i, lock) {
        bool is_held = json_is_true(json_object_get(lock, "held"));
        snprintf(note, sizeof note, "%s", json_is_true(json_object_get(lock, "pinned")) ? "a running guest's" : "");
        if (json_number(lock, "wanted_ms"))
            snprintf(note, sizeof note, "requested by another host for %s",
                     text_duration((unsigned long long)json_number(lock, "wanted_ms"), wanted, sizeof wanted));
        table_row(table, "%lld|%s|%s|%lld|%s", json_number(lock, "address"), json_text(lock, "kind"),
                  !is_held                       ? "not held"
                  : json_number(lock, "held_ms") ? text_duration((unsigned long long)json_number(lock, "held_ms"), held,
                                                                 sizeof held)
                                                 : "-",
                  json_number(lock, "users"), note);
    }
    table_print(table);
}

static void
show_locks(const json_t *volumes)
{
    size_t i;
    json_t *volume;
    json_array_foreach(volumes, i, volume) {
        json_t *guests = json_object_get(volume, "guests"), *locks = json_object_get(volume, "locks");
        printf("%sVolume %s\n", i ? "\n" : "", json_text(volume, "volume"));
        if (json_array_size(guests))
            show_guest_locks(guests);
        printf("%zu lock%s held by this host%s\n", json_array_size(locks), json_array_size(locks) == 1 ? "" : "s",
               json_array_size(locks) ? ":" : "");
        if (json_array_size(locks))
            show_own_locks(locks);
    }
}

/* Asks one volume for its guests' and this host's locks.  Returns 0 or an exit code, after words. */
static int
list_volume(struct command *command, const json_t *volume, json_t *list)
{
    json_t *guests = NULL, *locks = NULL;
    bool all = command_has(command, "all");
    if (json_is_true(json_object_get(volume, "read_only")))
        return 0;                       /* it has no slot, and no locks */
    int error = command_call_socket(command, json_text(volume, "socket"), "guest.list", NULL, CALL_MS, &guests);
    if (!error)
        error = command_call_socket(command, json_text(volume, "socket"), "lock.list", json_pack("{s:b}", "all", all), CALL_MS,
                                    &locks);
    if (error) {
        json_decref(guests);
        return command_exit_code(error);
    }
    json_array_append_new(list, json_pack("{s:O, s:o, s:o}", "volume", json_object_get(volume, "label"), "guests", guests,
                                          "locks", locks));
    return 0;
}

int
cmd_lock_ls(struct command *command)
{
    const char *name = command_option(command, "volume");
    json_t *volumes, *volume, *list;
    size_t i;
    int code = name ? volume_here(command, name, &volume) : volumes_get(command, &volumes);
    if (code)
        return code;
    if (name)
        volumes = json_pack("[o]", volume);
    list = json_array();
    json_array_foreach(volumes, i, volume) {
        int failed = list_volume(command, volume, list);
        code = code ? code : failed;
    }
    json_decref(volumes);
    if (!code || json_array_size(list)) {
        int shown = command_show(command, list, show_locks);
        return shown ? shown : code;
    }
    json_decref(list);
    return code;
}

/* ---- lock show ---- */

/* What 'what' names: an address, a path (below the mount point or from the volume's root), or a guest. */
static json_t *
lock_args(const json_t *volume, const char *what)
{
    const char *mount = json_text(volume, "mount_point");
    size_t size = strlen(mount);
    uint64_t address;
    char path[400];
    if (!text_u64(what, &address))
        return json_pack("{s:I}", "address", (json_int_t)address);
    if (!strncmp(what, mount, size) && (what[size] == '/' || !what[size]))
        what = what[size] ? what + size : "/";
    if (strchr(what, '/'))
        return json_pack("{s:s}", "path", what);
    snprintf(path, sizeof path, "vms/%.255s/run.json", what);
    return json_pack("{s:s}", "path", path);
}

/* Finds the volume and reads the lock.  Returns 0 or an exit code, after words. */
static int
read_lock(struct command *command, json_t **ret_volume, json_t **ret_lock)
{
    json_t *volume;
    int code = volume_here(command, command->args[0], &volume);
    if (code)
        return code;
    const char *what = command->args[1];
    int error = command_ask_socket(command, json_text(volume, "socket"), "lock.show", lock_args(volume, what), CALL_MS, ret_lock);
    if (error) {
        code = command_fail(command, error, "volume %s: %s: %s", json_text(volume, "label"), what,
                            error == -ENOENT && !strchr(what, '/') ? "there is no such guest; the path of a file has a slash"
                                                                   : bot_strerror(error));
        json_decref(volume);
        return code;
    }
    *ret_volume = volume;
    return 0;
}

/* "host beta (slot 1, generation 4), last heartbeat 120 ms ago" */
static const char *
holder_text(const json_t *holder, char *to, size_t size)
{
    char age[32];
    const json_t *beat = json_object_get(holder, "beat_age_ms");
    int length = snprintf(to, size, "%s%s (slot %lld, generation %lld)",
                          json_is_true(json_object_get(holder, "gone")) ? "a host that is gone" : "host ",
                          json_is_true(json_object_get(holder, "gone")) ? "" : json_text(holder, "host"),
                          json_number(holder, "slot"), json_number(holder, "generation"));
    if (length > 0 && (size_t)length < size && json_is_integer(beat))
        snprintf(to + length, size - (size_t)length, ", last heartbeat %s ago",
                 text_duration((unsigned long long)json_integer_value(beat), age, sizeof age));
    return to;
}

static void
show_lock(const json_t *lock)
{
    char text[200];
    const json_t *owner = json_object_get(lock, "owner"), *other = json_object_get(lock, "other"), *sharer;
    size_t i;
    printf("Lock:     %s at %lld%s\n", json_text(lock, "kind"), json_number(lock, "address"),
           json_number(lock, "asked") != json_number(lock, "address") ? " (a guest's: its disks go with it)" : "");
    printf("Mode:     %s\n", json_text(lock, "mode"));
    if (json_is_object(owner))
        printf("Held by:  %s\n", holder_text(owner, text, sizeof text));
    if (json_is_object(other))
        printf("Phase:    %s, the peer is %s\n", json_text(lock, "phase"), holder_text(other, text, sizeof text));
    json_array_foreach(json_object_get(lock, "sharers"), i, sharer)
        printf("Shared by %s\n", holder_text(sharer, text, sizeof text));
    printf("Sequence: %lld\n", json_number(lock, "sequence"));
}

int
cmd_lock_show(struct command *command)
{
    json_t *volume, *lock;
    int code = read_lock(command, &volume, &lock);
    if (code)
        return code;
    json_decref(volume);
    return command_show(command, lock, show_lock);
}

/* ---- lock break ---- */

static void
show_broken(const json_t *result)
{
    printf("%s\n", json_text(result, "text"));
}

static int
done(struct command *command, bool broken, const char *text)
{
    return command_show(command, json_pack("{s:b, s:s}", "broken", broken, "text", text), show_broken);
}

/* Who of the lock's holders is in the way, or NULL: nobody, and '*ret_why' says why. */
static const json_t *
find_holder(const json_t *lock, const char **ret_why)
{
    const json_t *owner = json_object_get(lock, "owner"), *holder;
    const json_t *holders = json_object_get(lock, "sharers");
    size_t i;
    *ret_why = "it is not held";
    if (json_is_object(owner)) {
        *ret_why = "its holder has left or was recovered: it counts as free, and the next host that requests it gets it";
        return json_is_true(json_object_get(owner, "gone")) ? NULL : owner;
    }
    json_array_foreach(holders, i, holder) {
        *ret_why = "the hosts that shared it have left or were recovered: it counts as free";
        if (!json_is_true(json_object_get(holder, "gone")))
            return holder;
    }
    return NULL;
}

/* Has the slot of 'holder' recovered.  Returns 0 or an exit code, after words. */
static int
recover(struct command *command, const json_t *volume, const json_t *holder)
{
    char text[200];
    json_t *result = NULL;
    json_t *args = json_pack("{s:O, s:O, s:i}", "slot", json_object_get(holder, "slot"), "generation",
                             json_object_get(holder, "generation"), "timeout_ms", RECOVER_MS);
    int error = command_ask_socket(command, json_text(volume, "socket"), "host.recover", args, RECOVER_MS + CALL_MS, &result);
    json_decref(result);
    if (error == BOT_EREFUSED)
        return command_fail(command, error, "not broken: it is held by %s, which is not known to be dead yet. That takes %lld ms "
                            "after its last heartbeat, or %lld ms if it is also unreachable on the network; see `botella host "
                            "fence %s` to fence it sooner", holder_text(holder, text, sizeof text),
                            json_number(volume, "lease_ms") * 9 / 8 + json_number(volume, "beat_interval_ms"),
                            json_number(volume, "suspect_ms"), json_text(holder, "host"));
    if (error == -ETIMEDOUT)
        return command_fail(command, BOT_EUNKNOWN, "the recovery of %s is still in progress; see `botella volume show %s`",
                            holder_text(holder, text, sizeof text), json_text(volume, "label"));
    return error ? command_fail(command, error, "%s cannot be recovered: %s", holder_text(holder, text, sizeof text),
                                bot_strerror(error)) : 0;
}

static int
break_lock(struct command *command, const json_t *volume, const json_t *lock)
{
    char text[200], words[600];
    const char *why;
    const json_t *holder = find_holder(lock, &why);
    if (!holder)
        return done(command, false, why);
    holder_text(holder, text, sizeof text);
    const json_t *age = json_object_get(holder, "beat_age_ms");
    if (json_is_true(json_object_get(holder, "mine")))
        return command_fail(command, BOT_EREFUSED, "this host holds it: stop the guest or the program that uses it, and it is "
                            "released automatically");
    if (json_is_integer(age) && json_integer_value(age) < json_number(volume, "suspect_ms"))
        return command_fail(command, BOT_EREFUSED, "it is held by %s: that host is alive, and the lock of a live host is never "
                            "broken. Stop what uses it there, or fence that host: botella host fence %s --force", text, json_text(holder, "host"));
    snprintf(words, sizeof words, "It is held by %s. That host would be fenced and its journal replayed: all of its locks on %s "
             "are free then.", text, json_text(volume, "label"));
    if (command_has(command, "dry-run"))
        return done(command, false, words);
    fprintf(stderr, "%s\n", words);
    if (!command_confirm(command, command_has(command, "yes"), "Continue?"))
        return command_fail(command, BOT_EREFUSED, "not confirmed; use --yes");
    int code = recover(command, volume, holder);
    snprintf(words, sizeof words, "%s is recovered; the lock is free", text);
    return code ? code : done(command, true, words);
}

int
cmd_lock_break(struct command *command)
{
    json_t *volume, *lock;
    int code = read_lock(command, &volume, &lock);
    if (code)
        return code;
    code = break_lock(command, volume, lock);
    json_decref(volume);
    json_decref(lock);
    return code;
}
