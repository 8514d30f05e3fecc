/* SPDX-License-Identifier: GPL-2.0-or-later */
/* volume.reservations, volume.clear_reservations: the registrations of a mounted volume. */
#include "storage/calls.h"

#include "base/table.h"
#include "storage/volumes.h"

#include <errno.h>

#define CALL_MS 20000

/* Returns them, or NULL after storage_fail(). */
static json_t *
read_registrations(struct storage_op *op, const json_t *volume)
{
    json_t *answer;
    if (!storage_volume_has_pr(volume)) {
        storage_fail(op, -EOPNOTSUPP, "volume %s is fenced by time: it uses no reservations",
                     json_text(volume, "label"));
        return NULL;
    }
    int error = storage_volume_ask(op, volume, "volume.registrations", NULL, CALL_MS, &answer);
    if (error)
        storage_fail(op, error, "%s", op->reply);
    return answer;
}

int
storage_reservations_show(struct storage_op *op, const json_t *args, json_t **ret_result)
{
    json_t *volume = storage_volume(op, args);
    *ret_result = volume ? read_registrations(op, volume) : NULL;
    json_decref(volume);
    return op->error;
}

static json_t *
stale_keys(const json_t *registrations, const json_t *args)
{
    json_t *stale = json_array(), *key;
    size_t i;
    json_array_foreach(json_object_get(registrations, "keys"), i, key)
        if (!json_flag(key, "in_use") && storage_is_planned(args, json_str(key, "key")))
            json_array_append(stale, json_object_get(key, "key"));
    return stale;
}

static json_t *
remove_keys(struct storage_op *op, const json_t *volume, const json_t *keys)
{
    json_t *key;
    size_t i;
    json_array_foreach(keys, i, key) {
        json_t *args = json_pack("{s:O}", "key", key);
        int error = storage_volume_ask(op, volume, "volume.forget_key", args, CALL_MS, NULL);
        if (error) {
            storage_fail(op, error, "cannot remove key %s (%zu of %zu were removed): %s",
                         json_string_value(key), i, json_array_size(keys), op->reply);
            return NULL;
        }
    }
    return json_pack("{s:i}", "removed", (int)json_array_size(keys));
}

int
storage_reservations_clear(struct storage_op *op, const json_t *args, json_t **ret_result)
{
    json_t *volume = storage_volume(op, args);
    json_t *registrations = volume ? read_registrations(op, volume) : NULL;
    if (!registrations) {
        json_decref(volume);
        return op->error;
    }
    json_t *stale = stale_keys(registrations, args);
    if (json_flag(args, "dry_run")) {
        json_object_set(registrations, "plan", stale);
        *ret_result = json_incref(registrations);
    } else {
        *ret_result = remove_keys(op, volume, stale);
        if (!op->error && json_flag(registrations, "more"))
            storage_fail(op, -EAGAIN,
                         "the array has more registrations than could be listed: run this again");
    }
    json_decref(stale);
    json_decref(registrations);
    json_decref(volume);
    return op->error;
}
