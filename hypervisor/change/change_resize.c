/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella resize: memory and vCPUs. */
#include "hypervisor/change/change_priv.h"

#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/qemu/qemu_device.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define DIMM_UNIT (128ULL << 20) /* the memory block size of Linux */

/* Returns why the running guest cannot get 'bytes' of memory now, or NULL. */
static const char *
memory_waits(const struct qemu_config *config, uint64_t bytes)
{
    const struct guest_conf *conf = &config->conf;
    uint64_t unit = conf->memory_hugepages == GUEST_HUGEPAGES_1G ? 1ULL << 30 : DIMM_UNIT;

    if (bytes == conf->memory_bytes)
        return NULL;
    if (bytes < conf->memory_bytes)
        return "memory cannot be removed from a running guest";
    if (bytes > conf->memory_max_bytes)
        return "memory can be hot-added only up to the memory.max that the guest was started with";
    if ((bytes - conf->memory_bytes) % unit)
        return "memory is hot-added in multiples of 128 MiB, or of the huge page size";
    return config->dimm_count < QEMU_DIMMS_MAX ? NULL : "all memory slots are in use";
}

/* The same for 'count' vCPUs. */
static const char *
cpus_wait(const struct guest_conf *conf, uint64_t count)
{
    if (count < conf->cpu_count)
        return "vCPUs cannot be removed from a running guest";
    if (count > conf->cpu_count && count > conf->cpu_max)
        return "vCPUs can be hot-added only up to the cpu.max that the guest was started with";
    return NULL;
}

static int
limits_step(struct change *change, void *arg)
{
    struct guest *guest = change_guest(change);
    (void)arg;
    int error = guest ? guest_apply_limits(guest) : BOT_ENOTRUNNING;
    if (error)
        return op_fail(&change->op, error, "its memory limit cannot be raised: %s",
                       bot_strerror(error));
    return 0;
}

/* Returns 0, or an error with the reason in 'arg' if this host has no room for change->conf. */
static int
room_step(struct change *change, void *arg)
{
    const struct guest *guest = change_guest(change);
    return guest ? guest_has_room(guest, &change->conf, true, arg, GUEST_WHY_SIZE / 2) : 0;
}

static int
add_memory(struct change *change, uint64_t bytes)
{
    struct qemu_config *config = &change->running;
    if (bytes == config->conf.memory_bytes)
        return 0;

    unsigned slot = config->dimm_count++;
    config->dimm_bytes[slot] = bytes - config->conf.memory_bytes;
    config->conf.memory_bytes = bytes;

    int error = change_keep(change);
    if (error)
        return error;
    error = change_call(change, limits_step, NULL);
    if (error)
        return error;
    return change_qmp_all(change, qemu_dimm_commands(config, slot));
}

static int
add_cpus(struct change *change, uint64_t count)
{
    struct qemu_config *config = &change->running;
    unsigned first = (unsigned)config->conf.cpu_count;

    config->conf.cpu_count = count;
    int error = count > first ? change_keep(change) : 0;
    for (unsigned k = first; !error && k < count; k++)
        error = change_qmp(change, qmp_device_add(qemu_cpu_device(config, k)), NULL);
    return error;
}

/* Gives the running guest what it can get of change->conf.  'reason' says why the rest waits. */
static int
resize_running(struct change *change, bool memory, bool cpus, char *reason, size_t reason_size)
{
    const struct guest_conf *conf = &change->conf;
    const char *for_memory = memory ? memory_waits(&change->running, conf->memory_bytes) : NULL;
    const char *for_cpus = cpus ? cpus_wait(&change->running.conf, conf->cpu_count) : NULL;
    char why[GUEST_WHY_SIZE / 2], no_room[GUEST_WHY_SIZE / 2] = "";

    if (memory && !for_memory && conf->memory_bytes > change->running.conf.memory_bytes &&
        change_call(change, room_step, no_room))
        for_memory = no_room;

    if (cpus && !for_cpus) {
        uint64_t count = change->running.conf.cpu_count;
        change->running.conf.cpu_count = conf->cpu_count;
        for_cpus = change_conflict(&change->running.conf, why, sizeof why);
        change->running.conf.cpu_count = count;
    }
    snprintf(reason, reason_size, "%s%s%s", for_memory ? for_memory : "",
             for_memory && for_cpus ? "; " : "", for_cpus ? for_cpus : "");

    int error = memory && !for_memory ? add_memory(change, conf->memory_bytes) : 0;
    if (!error && cpus && !for_cpus)
        error = add_cpus(change, conf->cpu_count);

    error = change_unless_stopped(change, error);
    if (error && change_sync(change))
        return BOT_EUNKNOWN;
    return error;
}

int
change_resize(struct change *change)
{
    const char *memory = rpc_args_text(change->op.args, "memory");
    const json_t *cpus = json_object_get(change->op.args, "cpus");
    char reason[GUEST_WHY_SIZE] = "";
    char text[32];
    CLEANUP_JSON json_t *settings = json_object();

    if (!memory && !cpus)
        return op_fail(&change->op, -EINVAL, "give --memory, --cpus or both");

    if (memory)
        json_object_set_new(settings, "memory", json_string(memory));
    if (cpus)
        json_object_set_new(settings, "cpu.count", json_sprintf("%lld", json_integer_value(cpus)));

    int error = change_open(change);
    if (!error)
        error = change_write(change, settings);
    if (!error && change->live)
        error = resize_running(change, memory != NULL, cpus != NULL, reason, sizeof reason);
    if (error)
        return error;

    const struct guest_conf *conf = &change->conf;
    change_applied(change, reason[0] ? reason : NULL);
    change_say(change, "summary", "resized to %s of memory and %" PRIu64 " vCPU%s",
               text_format_size(conf->memory_bytes, text, sizeof text), conf->cpu_count,
               conf->cpu_count == 1 ? "" : "s");
    json_object_set_new(change->op.result, "memory_bytes",
                        json_integer((json_int_t)conf->memory_bytes));
    json_object_set_new(change->op.result, "cpus", json_integer((json_int_t)conf->cpu_count));
    return 0;
}
