/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The call that scrubs: docs/reference/volume-calls.md. */
#include "vmfs/mount/ctl.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/rpc.h"
#include "vmfs/format/geometry.h"
#include "vmfs/fsck/scrub.h"
#include "vmfs/fsck/scrub_gpt.h"
#include "vmfs/space/metamap.h"
#include "vmfs/volume/purser.h"

#include <errno.h>
#include <string.h>

#define RATE_MIB         32
#define RATE_MIB_MAX     100000
#define DAMAGE_TOLD_MAX  1000u          /* blocks in the answer; all are counted */
#define PROGRESS_MS      500u

struct scrub_call {
    struct vmfs_ctl_job *job;
    const char *label;
    json_t *damage;
    uint64_t told_ms;                   /* last progress */
};

static bool
go_on(void *arg)
{
    const struct scrub_call *call = arg;
    return !vmfs_ctl_job_is_over(call->job);
}

static void
tell_progress(void *arg, const char *what, uint64_t done, uint64_t total)
{
    struct scrub_call *call = arg;
    uint64_t now_ms = clock_now_ms();
    if (now_ms - call->told_ms < PROGRESS_MS)
        return;
    call->told_ms = now_ms;
    json_t *body = json_pack("{s:s}", "text", what);
    if (total)
        json_object_set_new(body, "percent", json_real(100.0 * (double)done / (double)total));
    vmfs_ctl_job_progress(call->job, body);
}

static void
add_damage(void *arg, const struct vmfs_scrub_damage *damage)
{
    struct scrub_call *call = arg;
    if (json_array_size(call->damage) >= DAMAGE_TOLD_MAX)
        return;
    log_err("volume %s: block %lu (%s) is damaged: %s%s%s", call->label, (unsigned long)damage->block, damage->kind,
            bot_strerror(damage->error), damage->why ? ": " : "", damage->why ? damage->why : "");
    json_t *json = json_pack("{s:I, s:s, s:s, s:s}", "block", (json_int_t)damage->block, "kind", damage->kind, "code",
                             bot_errname(damage->error), "why", damage->why ? damage->why : bot_strerror(damage->error));
    json_object_set_new(json, "inode", damage->inode ? json_integer((json_int_t)damage->inode) : json_null());
    if (damage->is_in_use_elsewhere)
        json_object_set_new(json, "in_use_elsewhere", json_true());
    json_array_append_new(call->damage, json);
}

int
vmfs_ctl_scrub(struct vmfs_volume *vol, const json_t *args, struct vmfs_ctl_job *job, json_t **ret_result)
{
    const json_t *rate = json_object_get(args, "rate_mib");
    json_int_t rate_mib = rate ? json_integer_value(rate) : RATE_MIB;
    if (rate_mib < 1 || rate_mib > RATE_MIB_MAX)
        return -EINVAL;
    struct scrub_call call = { .job = job, .label = vmfs_super(vol)->label, .damage = json_array() };
    const struct vmfs_scrub_options options = { .bytes_per_s = (uint64_t)rate_mib * VMFS_MIB, .vol = vol, .go_on = go_on,
                                                .progress = tell_progress, .damage = add_damage, .arg = &call };
    struct vmfs_scrub_result result;
    uint64_t suspect = vmfs_metamap_told(vol);
    uint64_t healed = atomic_load(&vol->healed);
    bool was_wanted = atomic_exchange(&vol->wants_scrub, false);
    int err = vmfs_scrub(vol->lun, vol->queue, &options, &result);
    const char *gpt = NULL;
    if (!err)
        err = vmfs_scrub_gpt(vol, !json_is_true(json_object_get(args, "automatic")), &options, &result, &gpt);
    if (!err)
        err = purser_scrubbed(vol, result.damaged, strcmp(gpt, "foreign") == 0);
    if (err) {
        if (was_wanted)
            atomic_store(&vol->wants_scrub, true);
        json_decref(call.damage);
        return err;
    }
    if (!result.damaged && !result.undecided)
        vmfs_metamap_retract(vol, suspect);

    /* Guest data may be damaged too, so the count stays until a person's scrub has found nothing more. */
    if (!result.damaged && !result.undecided && !result.healed && !json_is_true(json_object_get(args, "automatic")))
        atomic_compare_exchange_strong(&vol->healed, &healed, 0);

    *ret_result = json_pack("{s:I, s:I, s:I, s:I, s:o}", "blocks", (json_int_t)result.blocks, "damaged",
                            (json_int_t)result.damaged, "undecided", (json_int_t)result.undecided, "ended_ns",
                            (json_int_t)clock_now_ns(), "damage", call.damage);
    if (!*ret_result)
        return -ENOMEM;

    json_object_set_new(*ret_result, "partition_table", json_string(gpt));
    if (vmfs_has_mirror(vmfs_super(vol))) {
        json_object_set_new(*ret_result, "healed", json_integer((json_int_t)result.healed));
        json_object_set_new(*ret_result, "unmirrored", json_integer((json_int_t)result.unmirrored));
    }
    return 0;
}
