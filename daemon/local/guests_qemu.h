/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What this host's QEMU can do: its accelerator, machine types and CPU models.  Whatever fails is
 * an alarm, and is tried again in the background.
 */
#ifndef BOTELLA_DAEMON_LOCAL_GUESTS_QEMU_H
#define BOTELLA_DAEMON_LOCAL_GUESTS_QEMU_H

#include "daemon/local/guests.h"

/* Makes the first attempt, which blocks. */
int guests_qemu_open(struct guests *guests, struct guests_qemu **ret_qemu) BOT_CHECK_RESULT;
/* Accepts NULL. */
void guests_qemu_close(struct guests_qemu *qemu);
/* Once a second. */
void guests_qemu_tick(struct guests_qemu *qemu);

bool guests_qemu_is_ready(const struct guests_qemu *qemu);
/* Returns 0, or BOT_EREFUSED with 'why'. */
int guests_qemu_can_run(const struct guests_qemu *qemu, const struct guest_conf *conf, char *why,
                        size_t why_size) BOT_CHECK_RESULT;
void guests_qemu_alarms(const struct guests_qemu *qemu, json_t *status);

/* Another QEMU has been installed: it is queried anew. */
void guests_qemu_replaced(struct guests_qemu *qemu);

#endif
