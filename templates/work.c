/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "templates/work.h"

#include "base/file.h"
#include "base/recycle.h"
#include "base/room.h"
#include "base/rpc.h"
#include "base/table.h"
#include "base/text.h"
#include "base/time_limit.h"
#include "hypervisor/conf/guest_conf.h"

#include <errno.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define CALL_MS ((uint64_t)10 * 60 * 1000)
#define LANES 8

int
work_fail(struct work *work, int error, const char *format, ...)
{
    char why[sizeof work->why]; /* an argument may be work->why */
    va_list args;
    va_start(args, format);
    vsnprintf(why, sizeof why, format, args);
    va_end(args);
    text_copy(work->why, why);
    return error;
}

int
work_fail_at(struct work *work, int error, const char *path)
{
    return work_fail(work, error, "%s: %s", path, bot_strerror(error));
}

int
work_check_cancel(struct work *work)
{
    return work->cancelled ? work_fail(work, -ECANCELED, "cancelled; nothing was changed") : 0;
}

int
work_check_space(struct work *work, const struct work_volume *volume, uint64_t bytes)
{
    char needed[32], available[32];
    uint64_t free_bytes;
    int error = recycle_available_bytes(volume->mount_point, &free_bytes);
    if (error)
        return work_fail_at(work, error, volume->mount_point);
    if (bytes <= free_bytes)
        return 0;
    return work_fail(work, -ENOSPC, ROOM_MESSAGE, volume->label,
                     text_format_size(bytes, needed, sizeof needed),
                     text_format_size(free_bytes, available, sizeof available));
}

bool
work_has(const struct work *work, const char *key)
{
    return json_is_true(json_object_get(work->args, key));
}

int
work_call(struct work *work, const struct work_volume *volume, const char *call, json_t *args,
          json_t **ret_result)
{
    struct rpc_client *client = NULL;
    json_t *result = NULL;
    int error = rpc_client_open(volume->socket, &client);
    if (error) {
        json_decref(args);
        return work_fail(work, -ENOTCONN, "volume %s does not respond: %s", volume->label,
                         bot_strerror(error));
    }
    uint64_t limit_ms = time_limit_volume_call_ms(call, args, CALL_MS);
    error = rpc_client_call(client, call, args, limit_ms, NULL, &result);
    if (error)
        work_fail(work, error, "volume %s: %s", volume->label, rpc_client_message(client));
    else if (ret_result)
        *ret_result = result;
    else
        json_decref(result);
    rpc_client_close(client);
    return error;
}

struct batch {
    struct work *work;
    const struct work_volume *volume;
    const char *call;
    const json_t *list;
    atomic_size_t next;
    atomic_int error; /* the first; the lane that sets it writes work->why */
};

static void *
run_lane(void *data)
{
    struct batch *batch = data;
    struct work own = { 0 };
    json_t *args;
    while (!batch->error && !batch->work->cancelled &&
           (args = json_array_get(batch->list, batch->next++))) {
        int none = 0, error = work_call(&own, batch->volume, batch->call, json_incref(args), NULL);
        if (error && atomic_compare_exchange_strong(&batch->error, &none, error))
            text_copy(batch->work->why, own.why);
        batch->work->done_steps++;
    }
    return NULL;
}

int
work_call_each(struct work *work, const struct work_volume *volume, const char *call,
               const json_t *list)
{
    struct batch batch = { .work = work, .volume = volume, .call = call, .list = list };
    pthread_t threads[LANES - 1];
    size_t count = 0;
    while (count < LANES - 1 && count + 1 < json_array_size(list) &&
           !pthread_create(&threads[count], NULL, run_lane, &batch))
        count++;
    run_lane(&batch);
    while (count)
        pthread_join(threads[--count], NULL);
    return batch.error ? batch.error : work_check_cancel(work);
}

int
work_check_stopped(struct work *work, const char *name)
{
    json_t *record = NULL;
    int error = work_call(work, work->volume, "guest.show", json_pack("{s:s}", "name", name),
                          &record);
    if (error)
        return error == -ENOENT ? 0 : error; /* it has never been started */
    const json_t *owner = json_object_get(record, "owner");
    bool is_held = json_is_true(json_object_get(owner, "alive"));
    bool is_wanted = !strcmp(json_text(record, "wanted"), "running");
    if (json_is_true(json_object_get(record, "changing")))
        error = work_fail(work, -EBUSY, "guest %s is being rolled back; try again later", name);
    else if (is_held && !is_wanted)
        error = work_fail(work, BOT_ERUNNING,
                          "guest %s is locked by host %s for a change, a start or a stop; try "
                          "again later",
                          name, json_text(owner, "host"));
    else if (is_held)
        error = work_fail(work, BOT_ERUNNING, "guest %s runs on host %s: shut it down first", name,
                          json_text(owner, "host"));
    else if (is_wanted)
        error = work_fail(work, BOT_ERUNNING,
                          "guest %s is waiting to be restarted; first run: botella stop %s", name,
                          name);
    json_decref(record);
    return error;
}

int
work_read_conf(struct work *work, const char *name, char ret_path[WORK_PATH_SIZE], char **ret_text,
               size_t *ret_size)
{
    snprintf(ret_path, WORK_PATH_SIZE, "%s/vms/%s/" GUEST_CONF_NAME, work->volume->mount_point,
             name);
    int error = file_read(ret_path, GUEST_CONF_BYTES_MAX, ret_text, ret_size);
    if (error == -ENOENT)
        return work_fail(work, error, "there is no guest %s on volume %s", name,
                         work->volume->label);
    return error ? work_fail_at(work, error, ret_path) : 0;
}
