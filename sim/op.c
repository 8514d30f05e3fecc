/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sim/op.h"

const char *
op_name(enum lun_op op)
{
    static const char *const names[] = {
        [LUN_READ] = "read", [LUN_WRITE] = "write", [LUN_FLUSH] = "flush", [LUN_UNMAP] = "unmap", [LUN_CAW] = "caw",
        [LUN_CHECK] = "check", [LUN_PR_READ_KEYS] = "read-keys", [LUN_PR_READ_RESERVATION] = "read-reservation",
        [LUN_PR_CAPABILITIES] = "pr-capabilities", [LUN_PR_REGISTER] = "register", [LUN_PR_RESERVE] = "reserve",
        [LUN_PR_RELEASE] = "pr-release", [LUN_PR_CLEAR] = "pr-clear", [LUN_PR_PREEMPT] = "preempt",
        [LUN_PR_PREEMPT_ABORT] = "preempt-abort", [LUN_RESERVE6] = "reserve6", [LUN_RELEASE6] = "release6",
        [LUN_RESET] = "reset", [LUN_NOTHING] = "nothing",
    };
    return names[op];
}

const char *
event_name(enum lun_event event)
{
    static const char *const names[] = {
        [LUN_EVENT_RESET] = "reset", [LUN_EVENT_REGISTRATIONS_LOST] = "registrations lost", [LUN_EVENT_WRITES_LOST] = "writes lost",
        [LUN_EVENT_PATH_BACK] = "path back", [LUN_EVENT_PATH_LOST] = "path lost",
    };
    return names[event];
}

bool
op_writes(enum lun_op op)
{
    return op == LUN_WRITE || op == LUN_CAW || op == LUN_UNMAP;
}

bool
op_is_immediate(enum lun_op op)
{
    return op >= LUN_CHECK;
}

bool
op_is_pr_in(enum lun_op op)
{
    return op == LUN_PR_READ_KEYS || op == LUN_PR_READ_RESERVATION || op == LUN_PR_CAPABILITIES;
}

bool
op_is_question(enum lun_op op)
{
    return op == LUN_READ || op == LUN_CHECK || op_is_pr_in(op);
}

bool
op_goes_early(const struct lun_io *io)
{
    bool held_back = io->op == LUN_CAW || io->op == LUN_UNMAP || (io->op == LUN_WRITE && io->once);
    return sim.config.kernel ? !held_back : op_is_question(io->op) || io->op == LUN_PR_REGISTER;
}

bool
op_is_the_kernels(const struct lun_io *io)
{
    return sim.config.kernel && !io->once && (io->op == LUN_READ || io->op == LUN_WRITE || io->op == LUN_FLUSH);
}

bool
op_goes_in_standby(enum lun_op op)
{
    return op_is_pr_in(op) || op == LUN_RESET;
}

bool
op_repeats(const struct lun_io *io)
{
    return !io->once && (io->op == LUN_WRITE || io->op == LUN_FLUSH || op_is_question(io->op));
}
