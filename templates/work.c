/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "templates/work.h"

#include "base/file.h"
#include "base/recycle.h"
#include "base/room.h"
#include "base/rpc.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/conf/guest_conf.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#define LANES 8

int
work_check_space(struct work *work, const struct volume_ref *volume, uint64_t bytes)
{
    char needed[32], available[32];
    uint64_t free_bytes;
    int error = recycle_available_bytes(volume->mount_point, &free_bytes);
    if (error)
        return op_fail_at(&work->op, error, volume->mount_point);
    if (bytes <= free_bytes)
        return 0;
    return op_fail(&work->op, -ENOSPC, ROOM_MESSAGE, volume->label,
                   text_format_size(bytes, needed, sizeof needed),
                   text_format_size(free_bytes, available, sizeof available));
}

struct batch {
    struct work *work;
    const struct volume_ref *volume;
    const char *call;
    const json_t *list;
    atomic_size_t next;
    atomic_int error; /* the first; the lane that sets it writes work->op.why */
};

static void *
run_lane(void *data)
{
    struct batch *batch = data;
    struct op own = { 0 };
    json_t *args;
    while (!batch->error && !batch->work->op.cancelled &&
           (args = json_array_get(batch->list, batch->next++))) {
        int none = 0, error = op_call(&own, batch->volume, batch->call, json_incref(args), NULL);
        if (error && atomic_compare_exchange_strong(&batch->error, &none, error))
            text_copy(batch->work->op.why, own.why);
        batch->work->done_steps++;
    }
    return NULL;
}

int
work_call_each(struct work *work, const struct volume_ref *volume, const char *call,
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
    return batch.error ? batch.error : op_check_cancel(&work->op);
}

int
work_check_stopped(struct work *work, const char *name)
{
    json_t *record = NULL;
    int error = op_call(&work->op, work->volume, "guest.show", json_pack("{s:s}", "name", name),
                        &record);
    if (error == -ENOENT) /* it has never been started */
        op_forget(&work->op);
    if (error)
        return error == -ENOENT ? 0 : error;
    const json_t *owner = json_object_get(record, "owner");
    bool is_held = json_is_true(json_object_get(owner, "alive"));
    bool is_wanted = json_says(record, "wanted", "running");
    if (json_is_true(json_object_get(record, "changing")))
        error = op_fail(&work->op, -EBUSY, "guest %s is being rolled back; try again later", name);
    else if (is_held && !is_wanted)
        error = op_fail(&work->op, BOT_ERUNNING,
                        "guest %s is locked by host %s for a change, a start or a stop; try "
                        "again later",
                        name, json_text(owner, "host"));
    else if (is_held)
        error = op_fail(&work->op, BOT_ERUNNING, "guest %s runs on host %s: shut it down first",
                        name, json_text(owner, "host"));
    else if (is_wanted)
        error = op_fail(&work->op, BOT_ERUNNING,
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
        return op_fail(&work->op, error, "there is no guest %s on volume %s", name,
                       work->volume->label);
    return error ? op_fail_at(&work->op, error, ret_path) : 0;
}
