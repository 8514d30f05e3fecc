/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/qemu/qmp_migration.h"

#include "base/json_member.h"
#include "base/table.h"

#include <errno.h>
#include <string.h>

#define DEFAULT_BYTES_PER_S (16ULL << 30)
#define BYTES_PER_MEGABIT 125000

static void
enable(json_t *list, const char *name)
{
    json_array_append_new(list, json_pack("{s:s, s:b}", "capability", name, "state", true));
}

/* Not multifd, whose source can hang in a cancel.  tests/migration/soak-streams.py tests a QEMU. */
struct qmp_command
qmp_migration_capabilities(bool source)
{
    json_t *list = json_array();
    enable(list, "events");
    enable(list, "return-path");
    enable(list, "late-block-activate");
    if (source) {
        enable(list, "pause-before-switchover");
        enable(list, "auto-converge"); /* or a write-heavy guest would never finish */
    }
    return qmp_command("migrate-set-capabilities", json_pack("{s:o}", "capabilities", list));
}

struct qmp_command
qmp_migration_save_capabilities(void)
{
    json_t *list = json_pack("[{s:s, s:b}]", "capability", "return-path", "state", false);
    enable(list, "events");
    enable(list, "pause-before-switchover");
    enable(list, "auto-converge");
    return qmp_command("migrate-set-capabilities", json_pack("{s:o}", "capabilities", list));
}

struct qmp_command
qmp_migration_load(const char *fd_name)
{
    return qmp_command("migrate-incoming", json_pack("{s:s+}", "uri", "fd:", fd_name));
}

struct qmp_command
qmp_migration_limits(uint64_t bytes_per_s, uint64_t downtime_ms)
{
    uint64_t bandwidth = bytes_per_s ? bytes_per_s : DEFAULT_BYTES_PER_S;
    json_t *limits = json_pack("{s:I}", "max-bandwidth", (json_int_t)bandwidth);
    if (downtime_ms)
        json_object_set_new(limits, "downtime-limit", json_integer((json_int_t)downtime_ms));
    return qmp_command("migrate-set-parameters", limits);
}

struct qmp_command
qmp_migration_no_tls(void)
{
    return qmp_command("migrate-set-parameters", json_pack("{s:s}", "tls-creds", ""));
}

struct qmp_command
qmp_migration_start(const char *fd_name)
{
    return qmp_command("migrate", json_pack("{s:s+}", "uri", "fd:", fd_name));
}

struct qmp_command
qmp_migration_continue(void)
{
    return qmp_command("migrate-continue", json_pack("{s:s}", "state", "pre-switchover"));
}

struct qmp_command
qmp_migration_cancel(void)
{
    return qmp_command("migrate_cancel", NULL);
}

struct qmp_command
qmp_query_migrate(void)
{
    return qmp_command("query-migrate", NULL);
}

struct qmp_command
qmp_calc_dirty_rate(unsigned pages_per_gib)
{
    return qmp_command("calc-dirty-rate",
                       json_pack("{s:i, s:i}", "calc-time", 1, "sample-pages", (int)pages_per_gib));
}

struct qmp_command
qmp_query_dirty_rate(void)
{
    return qmp_command("query-dirty-rate", NULL);
}

struct qmp_command
qmp_migration_yank(void)
{
    json_t *arguments = json_pack("{s:[{s:s}]}", "instances", "type", "migration");
    return (struct qmp_command){ .name = "yank", .arguments = arguments, .out_of_band = true };
}

/* Unlike json_str(), it returns NULL for what is missing, as struct transfer_status has it. */
static const char *
string_member(const json_t *object, const char *key)
{
    return json_string_value(json_object_get(object, key));
}

static enum transfer_phase
phase_of(const char *name)
{
    if (!name || strcmp(name, "none") == 0)
        return TRANSFER_NONE;
    if (strcmp(name, "pre-switchover") == 0)
        return TRANSFER_SWITCHOVER;
    if (strcmp(name, "completed") == 0)
        return TRANSFER_COMPLETED;
    if (strcmp(name, "failed") == 0)
        return TRANSFER_FAILED;
    if (strcmp(name, "cancelled") == 0)
        return TRANSFER_CANCELLED;
    return TRANSFER_ACTIVE;
}

struct transfer_status
qmp_migration_status(const json_t *reply)
{
    const json_t *ram = json_object_get(reply, "ram");
    const char *name = string_member(reply, "status");
    return (struct transfer_status){
        .phase = phase_of(name),
        .phase_name = name,
        .has_memory = ram != NULL,
        .total_bytes = json_number(ram, "total"),
        .remaining_bytes = json_number(ram, "remaining"),
        .transferred_bytes = json_number(ram, "transferred"),
        .throttle_percent = (int)json_number(reply, "cpu-throttle-percentage"),
        .passes = json_number(ram, "dirty-sync-count"),
        .bytes_per_s =
            (int64_t)(json_number_value(json_object_get(ram, "mbps")) * BYTES_PER_MEGABIT),
        .dirty_bytes_per_s = json_number(ram, "dirty-pages-rate") * json_number(ram, "page-size"),
        .failure = string_member(reply, "error-desc"),
    };
}

int
qmp_dirty_rate(const json_t *reply, int64_t *ret_bytes_per_s)
{
    if (!json_says(reply, "status", "measured"))
        return -EAGAIN;

    json_int_t mebibytes = json_number(reply, "dirty-rate");
    *ret_bytes_per_s = mebibytes * (1 << 20);
    return mebibytes < 0 ? -ENODATA : 0;
}

bool
qmp_migration_is_finishing(const json_t *reply)
{
    return json_says(reply, "status", "finish-migrate");
}

bool
qmp_migration_is_sent(const json_t *reply)
{
    return json_says(reply, "status", "postmigrate");
}
