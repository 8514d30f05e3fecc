/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * When to freeze and thaw a guest's file systems, as a pure step.
 *
 *      IDLE -> FREEZING -> FROZEN -> THAWING -> IDLE
 *                 |          |          |
 *                 `----------`----------`-> RECOVERING (thaws until the agent confirms it) -> IDLE
 *
 * Once a freeze may have reached the agent, IDLE is reached only by a confirmed thaw, or by the
 * agent's word that nothing is frozen.
 */
#ifndef BOTELLA_HYPERVISOR_AGENT_FREEZE_STATE_H
#define BOTELLA_HYPERVISOR_AGENT_FREEZE_STATE_H

enum freeze_state {
    FREEZE_IDLE,
    FREEZE_FREEZING,
    FREEZE_FROZEN,
    FREEZE_THAWING,
    FREEZE_RECOVERING,
};

enum freeze_event {
    FREEZE_EV_BEGIN,
    FREEZE_EV_END,     /* the caller is done */
    FREEZE_EV_FOUND,   /* the agent says "frozen" */
    FREEZE_EV_DONE,    /* the command has succeeded */
    FREEZE_EV_NOTHING, /* it has succeeded, for no file system */
    FREEZE_EV_FAILED,  /* it has failed, or its outcome is unknown */
    FREEZE_EV_UNSENT,  /* it has not reached the agent */
    FREEZE_EV_TIMER,
};

enum freeze_action {
    FREEZE_DO_FREEZE = 1 << 0,
    FREEZE_DO_THAW = 1 << 1,
    FREEZE_DO_LIMIT = 1 << 2,   /* set the timer to the time limit */
    FREEZE_DO_RETRY = 1 << 3,   /* set it to the pause between two thaws */
    FREEZE_DO_DISMISS = 1 << 4, /* end the thaw guard */
    FREEZE_DO_SPOIL = 1 << 5,   /* the caller's snapshot is not quiesced; detach the caller */
    FREEZE_DO_TELL = 1 << 6,    /* the caller's wait is over */
};

/* Returns the actions, or 0 if the state ignores 'event'.  Any action stops the timer. */
unsigned freeze_step(enum freeze_state *state, enum freeze_event event);

#endif
