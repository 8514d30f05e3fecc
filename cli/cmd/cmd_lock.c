/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella lock: who holds what on a volume, since when. */
#include "cli/cmd/cmd.h"
#include "base/table.h"
#include "cli/cmd/storage_session.h"
#include "cli/run.h"

#include "storage/describe.h"

#include <stdio.h>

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

int
cmd_lock_ls(struct command *command)
{
    return storage_verb(command, "volumes", show_locks);
}

/* ---- lock show ---- */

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
        printf("Held by:  %s\n", storage_describe_holder(owner, text, sizeof text));
    if (json_is_object(other))
        printf("Phase:    %s, the peer is %s\n", json_text(lock, "phase"), storage_describe_holder(other, text, sizeof text));
    json_array_foreach(json_object_get(lock, "sharers"), i, sharer)
        printf("Shared by %s\n", storage_describe_holder(sharer, text, sizeof text));
    printf("Sequence: %lld\n", json_number(lock, "sequence"));
}

int
cmd_lock_show(struct command *command)
{
    return storage_verb(command, NULL, show_lock);
}

/* ---- lock break ---- */

static void
show_broken(const json_t *result)
{
    printf("%s\n", json_text(result, "text"));
}

static int
break_lock(struct storage_session *session, json_t *args)
{
    json_t *result;
    int code = storage_session_plan(session, "lock.break", args, &result);
    if (code)
        return code;
    if (json_object_get(result, "plan") && !command_has(session->command, "dry-run")) {
        fprintf(stderr, "%s\n", json_text(result, "text"));
        json_decref(result);
        code = run_confirm(session->command, "Continue?");
        if (!code)
            code = storage_session_call(session, "lock.break", args, &result);
    }
    return code ? code : storage_session_report(session, result, NULL, show_broken);
}

int
cmd_lock_break(struct command *command)
{
    return storage_session_run(command, break_lock);
}
