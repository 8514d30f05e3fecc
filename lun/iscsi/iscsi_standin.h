/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Carries out standin_step() for a queue of the iSCSI backend: up to two sessions beside those of its paths.  On the queue's thread. */
#ifndef BOTELLA_LUN_ISCSI_ISCSI_STANDIN_H
#define BOTELLA_LUN_ISCSI_ISCSI_STANDIN_H

#include "lun/iscsi/iscsi.h"
#include "lun/iscsi/iscsi_session.h"
#include "lun/iscsi/standin_step.h"

#include <poll.h>

#define ISCSI_STANDIN_SESSIONS 2

struct iscsi_path;

struct iscsi_standin {
    struct standin step;
    bool off;                       /* one path, or nobody who listens: nothing is ever done */
    const struct iscsi_lun *lun;
    char role[32];
    struct {
        struct iscsi_session session;
        bool used;
        bool fallen;                /* went down since it was begun */
        bool by_itself;             /* because we gave it up: it heard nothing */
        bool leaving;               /* logged out, or given up: it goes on until it is IDLE */
    } seats[ISCSI_STANDIN_SESSIONS];
    unsigned newer;                 /* TRY: the seat that logs in while the other one, which is up, is watched */
    unsigned round;                 /* TRY: 0: the older one is logging in; 1, 2: it is to fall */
    uint64_t isid;                  /* TRY: nobody else's */
    struct iscsi_command question;  /* to the older one, when the newer one is in */
    bool asked, answered;
    uint64_t deadline_ns;           /* of the job */
};

void iscsi_standin_init(struct iscsi_standin *s, const struct iscsi_lun *lun, unsigned path_count, const char *role, bool off);
/* Ends all its sessions at once. */
void iscsi_standin_stop(struct iscsi_standin *s);
/* Takes in how the paths are and does what is to be done; returns when to call again at the latest. */
uint64_t iscsi_standin_tick(struct iscsi_standin *s, const struct standin_look *looks, uint64_t now_ns);
/* What to wait for; and what has come of it. */
void iscsi_standin_poll(struct iscsi_standin *s, struct pollfd fds[ISCSI_STANDIN_SESSIONS]);
void iscsi_standin_service(struct iscsi_standin *s, const struct pollfd fds[ISCSI_STANDIN_SESSIONS]);

#endif
