/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The steps that find and read LUNs.  They write nothing. */
#include "storage/lun/step.h"

#include "base/clock.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "base/text.h"
#include "lun/iscsi/iscsi_source.h"
#include "vmfs/format/super.h"
#include "vmfs/volume/inuse.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <uuid/uuid.h>

#define DISKS "/sys/class/block"
#define MAPPER "/dev/mapper/"
#define READ_MS 3000 /* of one step, so that the task shows progress and can be cancelled */
#define READ_BYTES ((uint64_t)32 * VMFS_MIB)
#define DATA_MESSAGE "it holds data of an unknown format at %llu MiB"

static bool
starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

void
step_close(struct step *step)
{
    lun_queue_close(step->queue);
    lun_close(step->lun);
    step->queue = NULL;
    step->lun = NULL;
}

int
step_open(struct step *step, const char *source)
{
    const struct lun_queue_options tool = {
        .role = "tool",
        .why = step->why,
        .why_size = sizeof step->why,
    };
    step_close(step);
    step->why[0] = '\0';
    int error = lun_open(source, &step->options, &step->lun, step->why, sizeof step->why);
    if (!error)
        error = lun_queue_open(step->lun, &tool, &step->queue);
    if (error) {
        if (!step->why[0])
            text_copy(step->why, bot_strerror(error));
        step_close(step);
        return error;
    }
    snprintf(step->source, sizeof step->source, "%s", source);
    text_hex(step->lun->info.id, step->lun->info.id_length, step->id);
    return 0;
}

/* --- one LUN ---------------------------------------------------------------------------------- */

static bool
has_wanted(const struct step *step)
{
    const char *id = rpc_args_text(step->op.args, "id");
    return step->lun && (!id || strcasecmp(id, step->id) == 0);
}

/* During a boot, a path can appear before its multipath device. */
static void
try_disk(void *arg, const char *source)
{
    struct step *step = arg;
    if (!has_wanted(step) &&
        (starts_with(source, MAPPER) || !starts_with(json_str(step->op.args, "source"), MAPPER)))
        (void)!step_open(step, source);
}

bool
step_locate(struct step *step)
{
    const char *source = json_str(step->op.args, "source"),
               *id = rpc_args_text(step->op.args, "id");
    char why[sizeof step->why];
    if (!step_open(step, source) && !has_wanted(step))
        snprintf(step->why, sizeof step->why, "here it is another LUN, with the identity %s",
                 step->id);
    text_copy(why, step->why);
    if (!has_wanted(step) && id && starts_with(source, "/dev/"))
        (void)!vmfs_find_disks(&(struct vmfs_find){ .arg = step, .unit = try_disk }, DISKS);
    if (has_wanted(step))
        return true;
    return step_error(step, "cannot open %s%s%s: %s", source, id ? " as LUN " : "", id ? id : "",
                      why);
}

int
step_find_volume(struct step *step, struct vmfs_super *ret_super)
{
    return vmfs_super_find(step->queue, step->lun->info.size_bytes, ret_super, NULL, NULL, 0);
}

/* Returns "empty", "vmfs", "data", "in-use" or "unknown", with the evidence in 'detail'. */
static const char *
judge_content(struct step *step, char *detail, size_t size)
{
    struct vmfs_findings findings = { 0 };
    const struct vmfs_finding *shown = findings.item;
    uint64_t offset = 0;
    int found = vmfs_inuse_look(step->lun, step->queue, &findings);
    for (unsigned i = 0; i < findings.count; i++)
        if (findings.item[i].kind > shown->kind)
            shown = &findings.item[i];
    snprintf(detail, size, "%s", shown->text);
    if (findings.count)
        return findings.vmware ? "vmfs" : shown->kind == VMFS_FOUND_LIVE ? "in-use" : "data";
    if (!found)
        found = vmfs_inuse_sample(step->queue, &offset);
    if (found == BOT_ERESERVED) {
        snprintf(detail, size, "another host has it reserved");
        return "in-use";
    }
    if (found > 0)
        snprintf(detail, size, DATA_MESSAGE, (unsigned long long)(offset / VMFS_MIB));
    else if (found)
        snprintf(detail, size, "it cannot be read: %s", bot_strerror(found));
    return found > 0 ? "data" : found ? "unknown" : "empty";
}

bool
step_check_empty(struct step *step)
{
    if (MUTATE(CREATE_ON_VOLUME))
        return true;

    struct vmfs_super super;
    char detail[300];
    if (!step_find_volume(step, &super))
        return step_refuse(step, "the LUN is not empty: it holds Botella volume %s", super.label);
    return strcmp(judge_content(step, detail, sizeof detail), "empty") == 0 ||
           step_refuse(step, "the LUN is not empty: %s", detail);
}

static json_t *
describe(struct step *step)
{
    const struct lun_info *info = &step->lun->info;
    struct vmfs_super super;
    char detail[600] = "", uuid[UUID_STR_LEN];
    bool read_only;
    json_t *lun = json_pack("{s:o, s:s, s:o, s:o, s:I, s:i}", "source", rpc_json_text(step->source),
                            "id", step->id, "vendor", rpc_json_text(info->vendor), "product",
                            rpc_json_text(info->product), "size_bytes",
                            (json_int_t)info->size_bytes, "paths", lun_physical_paths(info));
    const char *content = "botella";
    if (step_find_volume(step, &super)) {
        content = judge_content(step, detail, sizeof detail);
    } else {
        if (vmfs_super_judge(&super, info, &read_only, detail, sizeof detail))
            content = "data";
        uuid_unparse_lower(super.uuid, uuid);
        json_object_set_new(lun, "volume",
                            json_pack("{s:o, s:s, s:o}", "label", rpc_json_text(super.label),
                                      "uuid", uuid, "zone", rpc_json_text(super.zone)));
    }
    json_object_set_new(lun, "content", json_string(content));
    json_object_set_new(lun, "detail", rpc_json_text(detail));
    return lun;
}

bool
step_describe(struct step *step)
{
    return step_locate(step) && !json_object_set_new(step->op.result, "lun", describe(step));
}

/* The holes of a file need not be read. */
static uint64_t
next_data(const struct step *step, uint64_t offset)
{
    const struct lun_info *info = &step->lun->info;
    CLEANUP_CLOSE int fd = info->reach == LUN_REACH_FILE ? open(step->source, O_RDONLY | O_CLOEXEC)
                                                         : -1;
    off_t at = fd < 0 ? (off_t)offset : lseek(fd, (off_t)offset, SEEK_DATA);
    if (at >= 0)
        return ROUND_DOWN((uint64_t)at, (uint64_t)VMFS_MIB);
    return errno == ENXIO ? info->size_bytes : offset;
}

bool
step_read(struct step *step)
{
    uint64_t offset = (uint64_t)json_number(step->op.args, "offset"), at = 0;
    if (!step_locate(step))
        return false;
    uint64_t size = step->lun->info.size_bytes, until_ms = clock_now_ms() + READ_MS;
    do {
        offset = next_data(step, offset);
        int found = vmfs_inuse_read(step->queue, offset, READ_BYTES, &at);
        if (found < 0)
            return step_error(step, "cannot read the LUN at %llu MiB: %s",
                              (unsigned long long)(offset / VMFS_MIB), bot_strerror(found));
        if (found)
            return step_refuse(step, "the LUN is not empty: " DATA_MESSAGE,
                               (unsigned long long)(at / VMFS_MIB));
        offset += READ_BYTES;
    } while (offset < size && clock_now_ms() < until_ms);
    return !json_object_set_new(step->op.result, "offset", json_integer((json_int_t)offset));
}

/* --- all LUNs --------------------------------------------------------------------------------- */

static void
warn(void *arg, const char *text)
{
    const struct step *step = arg;
    json_array_append_new(json_object_get(step->op.result, "warnings"), rpc_json_text(text));
}

/* Returns whether the open LUN is 'known'; if it is reached over another portal, adds that path. */
static bool
add_path(const struct step *step, json_t *known)
{
    struct iscsi_source all, more;
    char text[VMFS_SOURCE_MAX];
    if (!json_says(known, "id", step->id))
        return false;
    if (json_says(known, "source", step->source))
        return true;
    if (iscsi_source_parse(json_str(known, "source"), &all, NULL, 0) ||
        iscsi_source_parse(step->source, &more, NULL, 0))
        return false;
    unsigned before = all.path_count;
    iscsi_source_merge(&all, &more, &step->lun->info);
    if (all.path_count == before || iscsi_source_format(&all, text, sizeof text))
        return false;
    json_object_set_new(known, "source", rpc_json_text(text));
    json_object_set_new(known, "paths", json_integer(all.path_count));
    return true;
}

static void
add_lun(void *arg, const char *source)
{
    struct step *step = arg;
    json_t *luns = json_object_get(step->op.result, "luns"), *known;
    char text[VMFS_SOURCE_MAX + sizeof step->why];
    size_t i;
    int error = step_open(step, source);
    snprintf(text, sizeof text, "%s: %s", source, step->why);
    if (error && error != -EMEDIUMTYPE) /* such as the controller of an array */
        warn(step, text);
    if (error)
        return;
    json_array_foreach(luns, i, known)
        if (add_path(step, known))
            return;
    json_array_append_new(luns, describe(step));
}

bool
step_list(struct step *step)
{
    const struct vmfs_find find = { &step->options, .tell = warn, .arg = step, .unit = add_lun };
    const json_t *places = json_object_get(step->op.args, "places"), *place;
    char why[600] = "";
    size_t i;
    json_object_set_new(step->op.result, "luns", json_array());
    json_object_set_new(step->op.result, "warnings", json_array());
    step_note(step, "host", "%s", json_text(step->op.args, "host"));
    step_note(step, "initiator", "%s", step->initiator);
    int error = json_array_size(places) ? 0 : vmfs_find_disks(&find, DISKS);
    if (!error && !json_array_size(places))
        error = vmfs_find_at_known(&find, json_string_value(json_object_get(step->op.args, "root")),
                                   why, sizeof why);
    json_array_foreach(places, i, place)
        if (!error && json_is_string(place))
            error = vmfs_find_at(&find, json_string_value(place), why, sizeof why);
    return !error || step_error(step, "%s", *why ? why : bot_strerror(error));
}
