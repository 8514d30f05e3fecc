/* SPDX-License-Identifier: GPL-2.0-or-later */
/* This host's ifupdown: its files and its programs.  Everything here blocks. */
#ifndef BOTELLA_DAEMON_INTERFACES_IFUPDOWN_H
#define BOTELLA_DAEMON_INTERFACES_IFUPDOWN_H

#include "daemon/interfaces/plan.h"

#include <stdint.h>

/* The new file during a trial.  It is hidden, so that no "source" pattern finds it, and in the same
 * folder, so that relative ones mean the same. */
#define IFUPDOWN_TRIAL_PATH "/etc/network/.interfaces.botella"
#define IFUPDOWN_BACKUP_PATH "/etc/network/.interfaces.old"

struct ifupdown {
    const char *manager;   /* what configures this host: "ifupdown", "NetworkManager", ... */
    char *text, *included; /* as in struct interface_host; NULL after a failure */
};

/* Returns 0, or a negative error with 'why' if this host's network cannot be changed. */
int ifupdown_read(struct ifupdown *ret_files, char why[INTERFACE_WHY_SIZE]) BOT_CHECK_RESULT;
void ifupdown_clear(struct ifupdown *files);

/* Writes IFUPDOWN_TRIAL_PATH. */
int ifupdown_begin_trial(const char *text, char why[INTERFACE_WHY_SIZE]) BOT_CHECK_RESULT;
/* Carries out the steps of a plan, each within 'limit_ms'. */
int ifupdown_apply(const json_t *steps, uint32_t limit_ms,
                   char why[INTERFACE_WHY_SIZE]) BOT_CHECK_RESULT;
/* Undoes them, however far they have come. */
int ifupdown_revert(const json_t *steps, char why[INTERFACE_WHY_SIZE]) BOT_CHECK_RESULT;
/* Makes the trial's file the real one, unless that is no longer 'old_text'. */
int ifupdown_keep(const char *old_text, char why[INTERFACE_WHY_SIZE]) BOT_CHECK_RESULT;
/* Makes that durable. */
int ifupdown_sync(char why[INTERFACE_WHY_SIZE]) BOT_CHECK_RESULT;

#endif
