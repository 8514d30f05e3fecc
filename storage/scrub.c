/* SPDX-License-Identifier: GPL-2.0-or-later */
/* volume.scrub: mount.botella checks the metadata on the LUN while guests run.  Their data follows.
 */
#include "storage/calls.h"

#include "base/quantity.h"
#include "base/table.h"
#include "storage/scrub_data.h"
#include "storage/volumes.h"

#include <errno.h>
#include <string.h>

/* A scrub that was just cancelled takes a moment to stop. */
#define BUSY_TRIES 10
#define BUSY_PAUSE_MS 100

#define DATA_RATE_MIB 32

#define SCHEDULE_MS 10000 /* a dead host may have the lock of the root directory */

static int
ask(struct storage_op *op, const json_t *volume, const json_t *args, json_t **ret_result)
{
    json_t *rate = json_object_get(args, "rate");
    for (int tries = 1;; tries++) {
        json_t *request = json_is_integer(rate) ? json_pack("{s:O}", "rate_mib", rate) : NULL;
        int error = storage_volume_ask(op, volume, "volume.scrub", request, 0, ret_result);
        if (error != -EBUSY || tries == BUSY_TRIES)
            return error;
        if (storage_sleep(op, BUSY_PAUSE_MS))
            return -ECANCELED;
    }
}

static int
set_interval(struct storage_op *op, const json_t *volume, const char *every)
{
    uint64_t ms = 0;
    if (strcmp(every, "0") != 0 && (!quantity_time_with_unit(every, &ms) || ms % 1000)) {
        storage_fail(op, -EINVAL, "--every needs a time with a unit, such as 7d, or 0 for never");
        return -EINVAL;
    }

    json_auto_t *schedule = NULL;
    json_t *request = json_pack("{s:I}", "every_s", (json_int_t)(ms / 1000));
    int error = storage_volume_ask(op, volume, "volume.scrub_schedule", request, 0, &schedule);
    if (error)
        storage_fail(op, error,
                     "the scrub interval of volume %s cannot be set: %s; that needs a writable "
                     "mount",
                     json_text(volume, "label"), bot_strerror(error));
    return error;
}

static void
add_schedule(struct storage_op *op, const json_t *volume, json_t *result)
{
    json_t *schedule;
    if (!storage_volume_ask(op, volume, "volume.scrub_schedule", NULL, SCHEDULE_MS, &schedule))
        json_object_update_new(result, schedule);
}

/* Files may not be readable behind damaged metadata, so that is reported at once. */
static int
add_data(struct storage_op *op, const json_t *volume, const json_t *args, json_t *result)
{
    if (json_flag(args, "metadata_only") || json_number(result, "damaged") ||
        json_number(result, "undecided"))
        return 0;

    json_t *data = NULL;
    json_int_t rate_mib = json_number(args, "rate");
    const struct scrub_order order = { rate_mib ? (uint64_t)rate_mib : DATA_RATE_MIB,
                                       json_flag(args, "resume"), json_says(args, "every", "0") };
    int error = storage_scrub_data(op, volume, order, &data);
    json_object_set_new(result, "data", data);
    return error;
}

static int
scrub(struct storage_op *op, const json_t *volume, const json_t *args, json_t *results)
{
    const char *label = json_text(volume, "label");
    json_t *result;
    const char *every = json_string_value(json_object_get(args, "every"));
    int error = every ? set_interval(op, volume, every) : 0;
    if (!error && json_says(args, "every", "0"))
        error = storage_scrub_release(op, volume);
    if (error)
        return error;

    error = ask(op, volume, args, &result);
    if (error == -EBUSY) {
        storage_fail(op, error, "volume %s is being scrubbed already", label);
    } else if (error == -ECANCELED) {
        storage_fail(op, -ECANCELED, "the scrub of volume %s was cancelled", label);
    } else if (error) {
        storage_fail(op, error, "the scrub of volume %s did not finish: %s", label,
                     bot_strerror(error));
    } else {
        json_object_set_new(result, "label", json_string(label));
        add_schedule(op, volume, result);
        json_array_append_new(results, result);
        error = add_data(op, volume, args, result);
    }
    return error;
}

/* Records a failure for each volume on which blocks were counted under 'key'. */
static void
judge(struct storage_op *op, const json_t *results, const char *key, int error, const char *what)
{
    const json_t *result;
    size_t i;
    json_array_foreach(results, i, result) {
        long long count = json_number(result, key);
        if (count)
            storage_fail(op, error, "volume %s has %lld %s block%s", json_text(result, "label"),
                         count, what, count == 1 ? "" : "s");
    }
}

static void
judge_data(struct storage_op *op, const json_t *results, const char *key, int error,
           const char *what)
{
    const json_t *result;
    size_t i;
    json_array_foreach(results, i, result) {
        long long bytes = json_number(json_object_get(result, "data"), key);
        if (bytes)
            storage_fail(op, error, "volume %s has %lld KiB of %s guest data",
                         json_text(result, "label"), bytes >> 10, what);
    }
}

int
storage_volume_scrub(struct storage_op *op, const json_t *args, json_t **ret_result)
{
    json_t *volumes = storage_select(op, args), *results = json_array(), *volume;
    size_t i;
    storage_fail_unresponsive(op);
    op->begun = json_pack("{s:b}", "running", true);
    json_array_foreach(volumes, i, volume)
        if (op->error == -ECANCELED || scrub(op, volume, args, results) == -ECANCELED)
            break;
    json_decref(volumes);
    judge(op, results, "damaged", BOT_ECORRUPT, "damaged");
    judge_data(op, results, "damaged_bytes", BOT_ECORRUPT, "damaged");
    judge(op, results, "undecided", BOT_EUNKNOWN, "unverified");
    judge_data(op, results, "unreadable_bytes", BOT_EUNKNOWN, "unreadable");
    return storage_collect(op, results, ret_result);
}
