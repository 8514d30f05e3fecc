/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps the resolved configuration equal to QEMU's machine.
 *
 * A device enters the configuration before QEMU gets it, and leaves it after QEMU has lost it.  So
 * whatever interrupts a change, and however late the guest releases a device, the two differ only
 * by devices that QEMU lacks.
 */
#include "hypervisor/change/change_priv.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"
#include "hypervisor/change/move.h"
#include "hypervisor/conf/guest_update.h"
#include "hypervisor/files/guest_memory.h"
#include "hypervisor/files/guest_restore.h"
#include "hypervisor/qemu/qemu_device.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#define UNPLUG_SECONDS 30
#define NODE_TRIES 50 /* QEMU lets go of a node shortly after its device has gone */

static bool
lacks(const json_t *devices, const char *prefix, unsigned n)
{
    char id[CHANGE_ID_SIZE];
    snprintf(id, sizeof id, "%s%u", prefix, n);
    return !qmp_has_device(devices, id);
}

/* Returns false if QEMU still holds on to a node of disk 'n'. */
static bool
delete_nodes(struct change *change, unsigned n)
{
    static const char *const forms[][2] = {
        { "limited", "" },
        { "disk", "" },
        { "disk", "-a" },
        { "disk", "-b" },
        { "disk", CHANGE_FILE_NODE },
    };
    CLEANUP_JSON json_t *nodes = NULL;
    bool gone = true;

    if (change_qmp(change, qmp_query_nodes(), &nodes))
        return true;

    for (size_t i = 0; i < ARRAY_SIZE(forms); i++) {
        char node[CHANGE_ID_SIZE];
        snprintf(node, sizeof node, "%s%u%s", forms[i][0], n, forms[i][1]);
        if (qmp_node(nodes, node).name && change_qmp_try(change, qmp_blockdev_del(node)))
            gone = false;
    }
    return gone;
}

static void
end_export(struct change *change, unsigned n)
{
    char id[CHANGE_ID_SIZE];
    snprintf(id, sizeof id, QEMU_ID_DISK "-socket", n);
    for (unsigned turn = 0; turn < NODE_TRIES; turn++) {
        if (!change_qmp_try(change, qmp_chardev_remove(id)))
            break;
        clock_sleep_ms(CHANGE_POLL_MS);
    }

    (void)change_export_call(change, NULL, n, "disk.end", NULL, NULL);
}

/* Forgets the disks that 'devices' lack, and returns whether there were any. */
static bool
sync_disks(struct change *change, const json_t *devices)
{
    bool changed = false;

    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        struct guest_disk *disk = &change->running.conf.disks[n];
        char group[CHANGE_ID_SIZE];
        if (!disk->present || !lacks(devices, "disk", n))
            continue;

        for (unsigned turn = 0; turn < NODE_TRIES && !delete_nodes(change, n); turn++)
            clock_sleep_ms(CHANGE_POLL_MS);
        if (change_is_exported(change, n))
            end_export(change, n);
        snprintf(group, sizeof group, "limit%u", n);
        (void)change_qmp_try(change, qmp_object_del(group));

        memset(disk, 0, sizeof *disk);
        changed = true;
    }
    return changed;
}

/* The same for vCPUs, NICs, controllers and memory modules. */
static bool
sync_others(struct change *change, const json_t *devices, size_t cpus)
{
    struct qemu_config *config = &change->running;
    bool changed = cpus < config->conf.cpu_count;
    if (changed)
        config->conf.cpu_count = cpus;

    for (unsigned n = 0; n < GUEST_NICS_MAX; n++) {
        if (!config->conf.nics[n].present || !lacks(devices, "nic", n))
            continue;
        change_nic_forget(change, n);
        memset(&config->conf.nics[n], 0, sizeof config->conf.nics[n]);
        changed = true;
    }

    for (unsigned bit = 0; bit < sizeof config->controllers * CHAR_BIT; bit++) {
        if (!(config->controllers >> bit & 1))
            continue;
        CLEANUP_JSON json_t *device = qemu_controller_device(config, bit);
        if (!device || qmp_has_device(devices, json_str(device, "id")))
            continue;
        config->controllers &= ~(1U << bit);
        changed = true;
    }

    while (config->dimm_count && lacks(devices, "dimm", config->dimm_count - 1)) {
        char backend[CHANGE_ID_SIZE];
        config->dimm_count--;
        snprintf(backend, sizeof backend, "mem%u", config->dimm_count);
        (void)change_qmp_try(change, qmp_object_del(backend));
        config->conf.memory_bytes -= config->dimm_bytes[config->dimm_count];
        changed = true;
    }
    return changed;
}

static int
sync_devices(struct change *change)
{
    CLEANUP_JSON json_t *devices = NULL;
    CLEANUP_JSON json_t *cpus = NULL;

    int error = change_qmp(change, qmp_query_devices(), &devices);
    if (error)
        return error;
    error = change_qmp(change, qmp_query_cpus(), &cpus);
    if (error)
        return error;

    bool lost_disks = sync_disks(change, devices);
    bool lost_others = sync_others(change, devices, qmp_count(cpus));
    if (!lost_disks && !lost_others)
        return 0;

    error = change_keep(change);
    if (error || !lost_disks)
        return error;
    return change_record_tie(change, &change->running.conf);
}

int
change_sync(struct change *change)
{
    if (!change->live)
        return 0;

    int error = sync_devices(change);
    change->unfinished = error != 0;
    return error;
}

int
change_open(struct change *change)
{
    int error = change_acquire(change);
    if (error)
        return error;
    error = guest_conf_confirm(change->folder, rpc_args_text(change->op.args, GUEST_CONF_CHECKED),
                               false, change->op.why, sizeof change->op.why);
    if (error)
        return error;
    error = move_refuse_unfinished(change, change->volume);
    if (error)
        return error;

    error = change_sync(change);
    if (error)
        return error;
    error = change_read(change);
    if (error)
        return error;

    if (guest_restore_disks(change->folder, &change->conf))
        return op_fail(&change->op, BOT_EREFUSED, GUEST_RESTORE_UNFINISHED);
    if (!change->live && !change->kind->is_move && guest_memory_is_suspended(change->folder) > 0)
        return op_fail(&change->op, BOT_EREFUSED,
                       "it is suspended: resume it first, or discard its memory with botella "
                       "stop");
    return 0;
}

int
change_unplug(struct change *change, const char *id)
{
    const json_t *timeout = json_object_get(change->op.args, "timeout");
    uint64_t seconds = timeout ? (uint64_t)json_integer_value(timeout) : UNPLUG_SECONDS;
    uint64_t until_ms = clock_now_ms() + seconds * 1000;

    int error = change_qmp(change, qmp_device_del(id), NULL);
    if (error == BOT_EQEMU && qmp_is_unplugging(change->op.why)) {
        op_forget(&change->op);
        error = 0;
    }

    while (!error) {
        CLEANUP_JSON json_t *devices = NULL;
        error = change_qmp(change, qmp_query_devices(), &devices);
        if (!error && !qmp_has_device(devices, id))
            return change_sync(change);
        if (!error && clock_now_ms() >= until_ms)
            return -ETIMEDOUT;
        clock_sleep_ms(CHANGE_POLL_MS);
    }
    return error;
}
