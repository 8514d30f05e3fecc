/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The volumes that every host of a zone mounts.  They are cluster settings, keyed by label:
 *
 *      { label, uuid, zone, source, id, since_ms, initiator?, chap?, watchdog?, trust_fua? }
 *
 * "id" is the identity of the LUN.  A new "since_ms" makes hosts mount a volume that they have
 * unmounted.  daemon/storage/part_fstab.c mounts them.
 */
#ifndef BOTELLA_DAEMON_SETTINGS_ZONE_MOUNTS_H
#define BOTELLA_DAEMON_SETTINGS_ZONE_MOUNTS_H

#include "base/runner.h"
#include "daemon/agent.h"

#define ZONE_MOUNTS_SECTION "mounts"
#define ZONE_MOUNTS_STEP_MS 900000

/* Returns the entry (borrowed) with this label or UUID, or NULL. */
json_t *zone_mounts_find(const struct agent *agent, const char *name);
/* Returns 0, also if there is no such entry, or as settings_set(). */
int zone_mounts_remove(struct agent *agent, const char *uuid) BOT_CHECK_RESULT;
/* Writes where this host mounts the volume 'label'; returns 'to'. */
const char *zone_mounts_dir(const struct agent *agent, const char *label, char to[PATH_MAX]);

/* Has botella-lun carry out 'step' (storage/lun/step.h) with 'args' (borrowed) on this host.
 * 'config' needs only its callback and request. */
void zone_mounts_run(struct agent *agent, struct runner *runner, const char *step, json_t *args,
                     struct run_config config);

#endif
