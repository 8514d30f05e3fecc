/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A guest as JSON: what `show` and `list` print, and events carry. */
#include "hypervisor/guest_rpc.h"

#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_backend.h"
#include "hypervisor/files/guest_restore.h"
#include "hypervisor/guest_priv.h"
#include "hypervisor/qemu/guest_pending.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

static json_t *
paused_by(unsigned reasons)
{
    static const struct { unsigned bit; const char *name; } names[] = {
        { GUEST_PAUSED_ADMIN, "admin" }, { GUEST_PAUSED_SPACE, "no-space" }, { GUEST_PAUSED_ERROR, "io-error" },
        { GUEST_PAUSED_OTHER, "other" }, { GUEST_PAUSED_STORAGE, "storage" },
    };
    json_t *list = json_array();
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        if (reasons & names[i].bit)
            (void)json_array_append_new(list, json_string(names[i].name));
    return list;
}

/* 'conf' is what it runs with, or 'defined'. */
static const char *
backend_reason(const struct guest_conf *conf, const struct guest_conf *defined, unsigned n, bool emulated)
{
    if (defined->disks[n].backend != GUEST_BACKEND_AUTO)
        return NULL;
    if (guest_backend_of(conf, n, emulated) == GUEST_BACKEND_VHOST_USER)
        return "auto: the disk's options allow it";
    const char *obstacle = guest_backend_obstacle(conf, n, emulated);
    return obstacle ? obstacle : "until the next start: it was hot-added or restored live, or vhost-user failed (see botellad's log)";
}

static json_t *
disks_to_json(const struct guest *guest, const struct guest_conf *conf)
{
    static const char *const buses[] = { "virtio-blk", "scsi", "sata", "ide", "pvscsi", "lsi-sas" };
    _Static_assert(ARRAY_SIZE(buses) == GUEST_BUS_LSI_SAS + 1, "a name for each bus");
    json_t *list = json_array();
    const struct guest_look *seen = guest_files_see(guest->host, guest->volume, guest->name);
    if (seen && (seen->error || seen->conf_error))
        seen = NULL;
    bool emulated = guest->host->config.accel == ACCEL_TCG;
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        if (!conf->disks[n].present)
            continue;
        json_t *disk = json_pack("{s:i, s:s, s:s, s:b}", "number", (int)n, "file", conf->disks[n].file, "bus",
                                 buses[conf->disks[n].bus], "readonly", conf->disks[n].readonly);
        const char *reason = backend_reason(conf, seen ? &seen->conf : &guest->conf, n, emulated);
        (void)json_object_set_new(disk, "backend", json_string(guest_backend_name(guest_backend_of(conf, n, emulated))));
        if (reason)
            (void)json_object_set_new(disk, "backend_reason", json_string(reason));
        if (conf->disks[n].volume[0])
            (void)json_object_set_new(disk, "volume", json_string(conf->disks[n].volume));
        if (conf->disks[n].lun[0])
            (void)json_object_set_new(disk, "lun", rpc_json_text(conf->disks[n].lun));
        if (!seen || conf->disks[n].lun[0] || strcmp(seen->conf.disks[n].file, conf->disks[n].file)) {
            ;                           /* its volume does not answer, or guest.conf has no such file */
        } else if (seen->disks[n].there) {
            (void)json_object_set_new(disk, "size_bytes", json_integer((json_int_t)seen->disks[n].size_bytes));
            (void)json_object_set_new(disk, "used_bytes", json_integer((json_int_t)seen->disks[n].used_bytes));
            if (seen->disks[n].restoring)
                (void)json_object_set_new(disk, "restoring", json_true());
        } else {
            (void)json_object_set_new(disk, "missing", json_true());
        }
        (void)json_array_append_new(list, disk);
    }
    return list;
}

static json_t *
nics_to_json(const struct guest *guest, const struct guest_conf *conf)
{
    json_t *list = json_array();
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++) {
        char mac[18];
        if (!conf->nics[n].present)
            continue;
        if (conf->nics[n].mac[0])
            text_copy(mac, conf->nics[n].mac);
        else
            qemu_derive_mac(conf->uuid, n, mac);
        json_t *nic = json_pack("{s:i, s:s, s:s}", "number", (int)n, "network", conf->nics[n].network, "mac", mac);
        if (guest->taps[n][0])
            (void)json_object_set_new(nic, "interface", json_string(guest->taps[n]));
        (void)json_array_append_new(list, nic);
    }
    return list;
}

static json_t *
process_to_json(const struct guest *guest)
{
    const struct qemu_config *config = guest->resolved;
    return json_pack("{s:I, s:s, s:s, s:s, s:b, s:i}", "pid", (json_int_t)guest->process.pid, "machine",
                     config->machine,
                     "accel", accel_name(config->accel), "cpu_model", config->cpu_model, "qmp",
                     guest->qmp && qmp_is_ready(guest->qmp), "crashes", (int)guest->machine.crashes);
}

static json_t *
pending_to_json(const struct guest *guest)
{
    const struct qemu_config *running = guest_resolved(guest);
    const struct guest_look *seen = running ? guest_files_see(guest->host, guest->volume, guest->name) : NULL;
    if (!seen || seen->error || seen->conf_error)
        return json_array();

    json_t *pending = guest_pending(&running->conf, &seen->conf);
    if (guest->has_refused_keys)
        guest_pending_add_live(pending, &running->conf, &seen->conf);
    guest_pending_add_clock(pending, running->clock_offset, &seen->conf);
    return pending;
}

/* What the guest runs with, but with the keys that apply at once as guest.conf has them now. */
static struct guest_conf *
effective_conf(const struct guest *guest, const struct guest_conf *conf)
{
    const struct guest_look *seen = guest_files_see(guest->host, guest->volume, guest->name);
    struct guest_conf *effective = seen && !seen->error && !seen->conf_error ? malloc(sizeof *effective) : NULL;
    if (effective) {
        *effective = *conf;
        guest_conf_take_placement(effective, &seen->conf);
    }
    return effective;
}

/* QEMU reports that the CPUs have stopped only when its disk requests have ended, which a suspended volume puts off. */
static enum guest_state
shown_state(const struct guest *guest)
{
    const struct guest_machine *machine = &guest->machine;
    return machine->state == GUEST_RUNNING && (machine->suspended || guest->sleeps) ? GUEST_PAUSED : machine->state;
}

json_t *
guest_to_json(const struct guest *guest, bool full)
{
    const struct guest_machine *machine = &guest->machine;
    const struct guest_conf *conf = machine->qemu && guest->resolved ? &guest->resolved->conf : &guest->conf;
    char serial[GUEST_PATH_SIZE], vnc[GUEST_PATH_SIZE], log[GUEST_PATH_SIZE * 2];
    json_t *json = json_pack("{s:s, s:s, s:s, s:s, s:b, s:I, s:I, s:s, s:o}", "name", guest->name, "volume",
                             guest->volume,
                             "uuid", conf->uuid, "state", guest_state_name(shown_state(guest)), "held", machine->held,
                             "memory_bytes", (json_int_t)conf->memory_bytes, "cpus", (json_int_t)conf->cpu_count,
                                 "wanted",
                             machine->wanted == GUEST_WANT_RUNNING ? "running" : "stopped", "paused_by",
                             paused_by(machine->paused_by & ~(guest->lacks_lease ? (unsigned)GUEST_PAUSED_STORAGE : 0)));
    if (!json)
        return NULL;
    if (guest->lacks_lease)
        (void)json_array_append_new(json_object_get(json, "paused_by"), json_string("site"));
    if (guest->sleeps)
        (void)json_array_append_new(json_object_get(json, "paused_by"), json_string("sleep"));
    if (guest->why[0])
        (void)json_object_set_new(json, "why", rpc_json_text(guest->why));
    if (machine->qemu)
        (void)json_object_set_new(json, "shutdown_timeout_ms", json_integer(machine->shutdown_ms));
    if (!full)
        return json;
    CLEANUP_FREE struct guest_conf *effective = effective_conf(guest, conf);
    conf = effective ? effective : conf;
    (void)json_object_set_new(json, "description", rpc_json_text(conf->description));
    (void)json_object_set_new(json, "tags", rpc_json_text(conf->tags));
    if (conf->owner[0])
        (void)json_object_set_new(json, "owner", rpc_json_text(conf->owner));
    (void)json_object_set_new(json, "zone", json_string(conf->zone));
    (void)json_object_set_new(json, "directory", rpc_json_text(guest->directory));
    (void)json_object_set_new(json, "disks", disks_to_json(guest, conf));
    (void)json_object_set_new(json, "nics", nics_to_json(guest, conf));
    (void)json_object_set_new(json, "pending", pending_to_json(guest));
    (void)json_object_set_new(json, "failover", json_pack("{s:b, s:I, s:I, s:s}", "restart",
                                                          conf->failover == GUEST_FAILOVER_RESTART,
                                                          "priority", (json_int_t)conf->failover_priority, "limit",
                                                          (json_int_t)conf->failover_limit, "hosts", conf->failover_hosts));
    (void)json_object_update_new(json, json_pack("{s:s, s:s, s:I}", "firmware", conf->firmware == GUEST_FIRMWARE_UEFI ? "uefi" : "bios",
                                                 "boot_order", conf->boot_order, "start_order", (json_int_t)conf->start_order));
    if (conf->together[0])
        (void)json_object_set_new(json, "together", json_string(conf->together));
    if (conf->apart[0])
        (void)json_object_set_new(json, "apart", json_string(conf->apart));
    (void)json_object_set_new(json, "migrate", json_boolean(conf->migrate == GUEST_MIGRATE_LIVE));
    (void)json_object_set_new(json, "start", json_string(conf->start == GUEST_START_AUTO ? "auto" : "manual"));
    (void)json_object_set_new(json, "console", json_pack("{s:s, s:s, s:s}", "serial",
                                                         guest_serial_path(guest, serial, sizeof serial), "vnc",
                                                         guest_vnc_path(guest, vnc, sizeof vnc), "log",
                                                         guest_console_log_path(guest, log, sizeof log)));
    if (machine->qemu && !strcmp(guest->change, GUEST_RESTORE_CHANGE))
        (void)json_object_set_new(json, "restoring", json_true());
    if (conf->qemu_args[0])
        (void)json_object_set_new(json, "unsupported", json_pack("{s:o}", "qemu.args", rpc_json_text(conf->qemu_args)));
    if (machine->qemu && guest->resolved)
        (void)json_object_set_new(json, "process", process_to_json(guest));
    return json;
}
