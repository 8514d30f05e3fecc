/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The probe of an NVMe namespace's reservations.  All paths of a host share one registration, so
 * one host can test only how the namespace treats its own.
 */
#include "base/scope.h"
#include "lun/probe/probe_private.h"

#include <errno.h>

#define TYPE LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS
#define FIRST PROBE_KEY(1, 0)
#define SECOND PROBE_KEY(2, 0)

static const struct trial {
    const char *name;
    struct lun_pr pr;
    enum lun_op op;
    int result;

    /* What the report says afterwards. */
    uint64_t key; /* 0: there is none */
    bool held;
    uint32_t generations; /* by how much the generation has grown */
} trials[] = {
    {
        .name = "Register",
        .op = LUN_PR_REGISTER,
        .pr = { .new_key = FIRST },
        .key = FIRST,
        .generations = 1,
    },
    {
        .name = "Acquire",
        .op = LUN_PR_RESERVE,
        .pr = { .key = FIRST },
        .key = FIRST,
        .held = true,
    },
    {
        .name = "Replace",
        .op = LUN_PR_REGISTER,
        .pr = { .new_key = SECOND },
        .key = SECOND,
        .held = true,
        .generations = 1,
    },
    {
        .name = "Replace with a wrong key",
        .op = LUN_PR_REGISTER,
        .pr = { .old_key = FIRST, .new_key = FIRST },
        .result = BOT_ERESERVED,
        .key = SECOND,
        .held = true,
    },
    {
        .name = "Replace with the same key",
        .op = LUN_PR_REGISTER,
        .pr = { .old_key = SECOND, .new_key = SECOND },
        .key = SECOND,
        .held = true,
        .generations = 1,
    },
    {
        .name = "Preempt and Abort with a wrong key",
        .op = LUN_PR_PREEMPT_ABORT,
        .pr = { .key = FIRST, .victim = 1 },
        .result = BOT_ERESERVED,
        .key = SECOND,
        .held = true,
    },
    {
        .name = "Preempt and Abort of an absent key",
        .op = LUN_PR_PREEMPT_ABORT,
        .pr = { .key = SECOND, .victim = 1 },
        .result = BOT_ERESERVED,
        .key = SECOND,
        .held = true,
    },
    {
        .name = "Unregister",
        .op = LUN_PR_REGISTER,
        .pr = { .old_key = SECOND },
        .generations = 1,
    },
    {
        .name = "Replace without a registration",
        .op = LUN_PR_REGISTER,
        .pr = { .old_key = SECOND, .new_key = SECOND },
        .result = BOT_ERESERVED,
    },
};

/* Whether a new report, read into 'seen', and a write confirm what 'trial' expects. */
static bool
has_effect(struct probe *p, const struct trial *trial, struct lun_pr *seen)
{
    uint32_t before = seen->generation;
    bool replaces = seen->key_count && trial->pr.new_key; /* SPDK does not count those */

    if (probe_pr(p, 0, LUN_PR_READ_KEYS, seen))
        return false;

    bool has_key = seen->key_count == (trial->key != 0) &&
                   (!trial->key || seen->keys[0] == trial->key);
    bool has_generation = seen->generation == before + trial->generations ||
                          (replaces && seen->generation == before);
    bool has_type = seen->type == (trial->held ? TYPE : 0);
    if (!has_key || !has_generation || !has_type)
        return false;

    return probe_write(p, 0, 0, 1) == 0;
}

static bool
passes(struct probe *p, const struct trial *trial, struct lun_pr *seen)
{
    struct lun_pr pr = trial->pr;
    pr.type = TYPE;
    pr.aptpl = true;

    int result = probe_pr(p, 0, trial->op, &pr);
    if (trial->op == LUN_PR_PREEMPT_ABORT && (result == -EINVAL || result == -EOPNOTSUPP)) {
        p->verdict.fence_needs_reset = true;
        result = probe_pr(p, 0, LUN_PR_PREEMPT, &pr);
    }

    bool is_right = result == trial->result && has_effect(p, trial, seen);
    if (!is_right)
        probe_note(p, "NVMe reservations: wrong result or report after %s (%s)", trial->name,
                   result ? bot_errname(result) : "success");
    p->verdict.aptpl |= seen->aptpl_active;
    return is_right;
}

int
probe_nvme(struct probe *p)
{
    uint64_t keys[LUN_PR_KEYS_MAX];
    struct lun_pr seen = { .keys = keys };

    probe_step(p, "NVMe reservations");
    bool works = !probe_pr(p, 0, LUN_PR_READ_KEYS, &seen) && seen.types & 1U << TYPE;
    if (!works)
        probe_note(p, "NVMe reservations: the type Write Exclusive - All Registrants is missing");

    for (size_t i = 0; works && i < ARRAY_SIZE(trials); i++)
        works = passes(p, &trials[i], &seen);
    if (!works)
        return p->trouble ? probe_unfinished(p, "NVMe reservations") : 0;

    p->verdict.pr_type = TYPE;
    p->verdict.one_host = true;
    p->verdict.preempt_abort = !p->verdict.fence_needs_reset;
    if (!p->verdict.preempt_abort)
        probe_note(p, "NVMe reservations: there is no Preempt and Abort, so a fence waits");
    probe_note(p, "NVMe reservations: they work for this host, and %s through a power loss",
               p->verdict.aptpl ? "persist" : "do NOT persist");
    probe_note(p, "fencing: one host cannot test it; botella qualify does");
    return 0;
}
