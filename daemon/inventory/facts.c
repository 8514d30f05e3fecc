/* SPDX-License-Identifier: GPL-2.0-or-later */
/* From what mount.botella says about a guest to the facts of the inventory. */
#include "daemon/inventory/reader.h"

#include "base/json_member.h"
#include "base/scope.h"
#include "hypervisor/conf/guest_conf.h"
#include "hypervisor/conf/guest_drill.h"
#include "hypervisor/conf/guest_key.h"
#include "hypervisor/qemu/qemu_config.h"
#include "hypervisor/run_record.h"
#include "migrate/placing.h"

#include <stdio.h>
#include <string.h>

#define ERRORS_BYTES 512

static json_t *
record_facts(const json_t *record)
{
    const json_t *owner = json_object_get(record, "owner");
    const char *error = rpc_args_text(record, "error");
    if (error)
        return json_pack("{s:s}", "error", error);

    const char *phase = rpc_args_text(record, "phase");
    const char *wanted = rpc_args_text(record, "wanted");
    const char *host = rpc_args_text(owner, "host");
    bool is_alive = host && json_flag(owner, "alive");
    if (!json_is_object(owner) || !phase)
        phase = "free";

    const char *by = json_str(record, "wanted_by");
    bool matters = run_record_is_failure(by) || run_record_is_parked(by) ||
                   !strcmp(by, RUN_RECORD_DRAINED);
    return json_pack("{s:s*, s:s, s:s, s:b, s:s}", "by", matters ? by : NULL, "phase", phase,
                     "owner", host ? host : "", "alive", is_alive, "wanted",
                     wanted ? wanted : "nothing");
}

/* Returns the bytes that 'hex' stands for, or NULL. */
static char *
from_hex(const char *hex, size_t *ret_size)
{
    size_t size = strlen(hex) / 2;
    char *bytes = malloc(size + 1);
    *ret_size = size;
    if (!bytes)
        return NULL;

    for (size_t i = 0; i < size; i++) {
        const char digits[] = { hex[2 * i], hex[2 * i + 1], '\0' };
        bytes[i] = (char)strtoul(digits, NULL, 16);
    }
    bytes[size] = '\0';
    return bytes;
}

/* Returns the MAC addresses and networks, or NULL. */
static json_t *
nic_words(const struct guest_conf *conf)
{
    char text[GUEST_NICS_MAX * (20 + sizeof conf->nics[0].network)] = "";
    size_t used = 0;
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++) {
        const struct guest_nic *nic = &conf->nics[n];
        char derived[18];
        if (!nic->present)
            continue;
        qemu_derive_mac(conf->uuid, n, derived);
        used += (size_t)snprintf(text + used, sizeof text - used, " %s %s",
                                 *nic->mac ? nic->mac : derived, nic->network);
    }
    return used ? rpc_json_text(text + 1) : NULL;
}

/* Adds the files of the disks that a backup takes, and the keys of those that it leaves out. */
static void
add_disks(json_t *facts, const struct guest_conf *conf)
{
    json_t *taken = json_array();
    json_auto_t *left_out = json_array();

    for (unsigned n = 0; n < ARRAY_SIZE(conf->disks); n++) {
        const struct guest_disk *disk = &conf->disks[n];
        if (disk->present && disk->backup && !disk->lun[0])
            json_array_append_new(taken, rpc_json_text(disk->file));
        else if (disk->present)
            json_array_append_new(left_out, json_sprintf("disk.%u", n));
    }

    json_object_set_new(facts, "disks", taken);
    if (json_array_size(left_out))
        json_object_set(facts, "left_out", left_out);
}

static json_t *
os_word(const struct guest_conf *conf)
{
    char text[GUEST_TEXT_SIZE], why[200];
    struct guest_key_ref ref;
    if (guest_key_find("os", &ref, why, sizeof why))
        return NULL;

    guest_key_value(conf, &ref, text);
    return json_string(text);
}

/* Paths are relative to the volume, as hosts may mount it in different places. */
static void
add_definition(json_t *facts, const char *name, const char *hex, const char *read_error)
{
    char path[GUEST_NAME_SIZE + 32], errors[ERRORS_BYTES] = "";
    struct guest_conf_text collected = { .text = errors, .size = sizeof errors };
    const struct guest_conf_report report = { .say = guest_conf_collect, .arg = &collected };
    size_t size = 0;
    char *text = hex ? from_hex(hex, &size) : NULL;
    struct guest_conf *conf = malloc(sizeof *conf);

    snprintf(path, sizeof path, "vms/%s/" GUEST_CONF_NAME, name);
    if (!text || !conf) {
        snprintf(errors, sizeof errors, "%s: cannot be read: %.200s", path,
                 read_error ? read_error : "out of memory");
    } else if (guest_conf_parse(text, size, path, &report, conf) == 0) {
        json_object_set_new(facts, "uuid", json_string(conf->uuid));
        json_object_set_new(facts, "memory_bytes", json_integer((json_int_t)conf->memory_bytes));
        json_object_set_new(facts, "cpus", json_integer((json_int_t)conf->cpu_count));
        json_object_set_new(facts, "tags", rpc_json_text(conf->tags));
        json_object_set_new(facts, "placement", placing_policy(conf));
        json_object_set_new(facts, "nic_words", nic_words(conf));
        json_object_set_new(facts, "drill", guest_drill_encode(&conf->drill));
        add_disks(facts, conf);
        if (guest_is_copy(conf))
            json_object_set_new(facts, "copy_of", json_string(conf->trial.of));
        if (guest_gives_way(conf))
            json_object_update_new(facts, json_pack("{s:s, s:s}", "trial_host", conf->trial.host,
                                                    "trial_id", conf->trial.id));
        json_object_set_new(facts, "os", os_word(conf));
        if (conf->description[0])
            json_object_set_new(facts, "description", rpc_json_text(conf->description));
        if (conf->owner[0])
            json_object_set_new(facts, "owner", rpc_json_text(conf->owner));
        if (conf->start == GUEST_START_AUTO)
            json_object_set_new(facts, "auto", json_true());
        if (conf->is_template)
            json_object_set_new(facts, "template", json_true());
        if (strcmp(conf->name, name) != 0)
            snprintf(errors, sizeof errors, "%s: name = %s, but its directory is %s", path,
                     conf->name, name);
    } else if (!errors[0]) {
        snprintf(errors, sizeof errors, "%s is invalid; see: botella check %s", path, name);
    }

    if (errors[0])
        json_object_set_new(facts, "errors", rpc_json_text(errors));
    free(text);
    free(conf);
}

json_t *
inventory_facts(const char *name, const json_t *described)
{
    const char *hex = rpc_args_text(described, "conf_hex");
    const char *read_error = rpc_args_text(described, "conf_error");
    if (!json_flag(described, "exists"))
        return NULL;

    json_t *facts = json_pack("{s:b, s:o}", "defined", hex || read_error, "record",
                              record_facts(json_object_get(described, "record")));
    if (json_flag(described, "suspended"))
        json_object_set_new(facts, "suspended", json_true());
    if (facts && (hex || read_error))
        add_definition(facts, name, hex, read_error);

    json_object_set(facts, "changed", json_object_get(described, "changed"));
    json_object_set(facts, "doubts", json_object_get(described, "doubts"));

    /* The copy of a drill fetches only what it reads, and is not meant to be completed. */
    if (json_flag(described, "restoring") && !json_object_get(facts, "trial_id"))
        json_object_set_new(facts, "restoring", json_true());
    return facts;
}

struct restore_progress
inventory_restore_progress(const json_t *described)
{
    struct restore_progress progress = { 0 };
    const json_t *status;
    size_t i;

    json_array_foreach(json_object_get(described, "restore_status"), i, status) {
        progress.done_bytes += (uint64_t)json_number(status, "done_bytes");
        if (!progress.error && rpc_args_text(status, "error"))
            progress.error = strndup(json_str(status, "error"), ERRORS_BYTES);
    }
    return progress;
}
