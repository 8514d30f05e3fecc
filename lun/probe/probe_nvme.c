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
    enum lun_op op;
    int result;
    struct lun_pr pr;
    uint64_t key; /* afterwards, as the next two */
    bool held;
    uint32_t generations;
} trials[] = {
    { "Register", LUN_PR_REGISTER, 0, { .new_key = FIRST }, FIRST, false, 1 },
    { "Acquire", LUN_PR_RESERVE, 0, { .key = FIRST }, FIRST, true, 0 },
    { "Replace", LUN_PR_REGISTER, 0, { .new_key = SECOND }, SECOND, true, 1 },
    { "Replace with a wrong key",
      LUN_PR_REGISTER,
      BOT_ERESERVED,
      { .old_key = FIRST, .new_key = FIRST },
      SECOND,
      true,
      0 },
    { "Replace with the same key",
      LUN_PR_REGISTER,
      0,
      { .old_key = SECOND, .new_key = SECOND },
      SECOND,
      true,
      1 },
    { "Preempt and Abort with a wrong key",
      LUN_PR_PREEMPT_ABORT,
      BOT_ERESERVED,
      { .key = FIRST, .victim = 1 },
      SECOND,
      true,
      0 },
    { "Preempt and Abort of an absent key",
      LUN_PR_PREEMPT_ABORT,
      BOT_ERESERVED,
      { .key = SECOND, .victim = 1 },
      SECOND,
      true,
      0 },
    { "Unregister", LUN_PR_REGISTER, 0, { .old_key = SECOND }, 0, false, 1 },
    { "Replace without a registration",
      LUN_PR_REGISTER,
      BOT_ERESERVED,
      { .old_key = SECOND, .new_key = SECOND },
      0,
      false,
      0 },
};

/* 'seen' is the last report, and gets the next. */
static bool
passes(struct probe *p, const struct trial *trial, struct lun_pr *seen)
{
    struct lun_pr pr = trial->pr;
    uint32_t before = seen->generation;
    bool replaces = seen->key_count && trial->pr.new_key; /* SPDK does not count those */
    pr.type = TYPE;
    pr.aptpl = true;
    int result = probe_pr(p, 0, trial->op, &pr);
    if (trial->op == LUN_PR_PREEMPT_ABORT && (result == -EINVAL || result == -EOPNOTSUPP)) {
        p->verdict.fence_needs_reset = true;
        result = probe_pr(p, 0, LUN_PR_PREEMPT, &pr);
    }
    bool is_right = result == trial->result && !probe_pr(p, 0, LUN_PR_READ_KEYS, seen) &&
                    seen->key_count == (trial->key != 0) &&
                    (seen->generation == before + trial->generations ||
                     (replaces && seen->generation == before)) &&
                    (!trial->key || seen->keys[0] == trial->key) &&
                    seen->type == (trial->held ? TYPE : 0) && !probe_write(p, 0, 0, 1);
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
