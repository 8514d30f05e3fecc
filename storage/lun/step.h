/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * botella-lun: does one step on a LUN or a volume of this host, for botellad.  Its input has
 *
 *      step, host, host_uuid, run_dir, root, mount_point
 *      volumes: [{ label, uuid, zone, mount_point, socket }]   those that work on this host
 *      source, id?, initiator?, chap?                          the LUN
 *
 * and what the step names below.  Its result has "error" if the step has failed, and "refused" if
 * it has found a reason not to go on.
 */
#ifndef BOTELLA_STORAGE_LUN_STEP_H
#define BOTELLA_STORAGE_LUN_STEP_H

#include "base/op.h"
#include "base/rpc.h"
#include "base/table.h"
#include "hypervisor/bin/survey.h"
#include "lun/lun.h"
#include "vmfs/volume/find.h"

#define STEP_ID_SIZE (2 * LUN_ID_MAX + 1)

struct step {
    struct op op;
    struct bin_survey survey;
    struct lun_options options; /* read-only */
    char initiator[512];        /* the name with which this host's mounts log in */
    char secret_file[64];

    char source[VMFS_SOURCE_MAX]; /* of the open LUN, on this host */
    char id[STEP_ID_SIZE];
    struct lun *lun;
    struct lun_queue *queue;
    char why[600]; /* of step_open() */
};

/* A function that returns false has called one of these two.  The first text for a key stays. */
#define step_error(step, ...) (step_note(step, "error", __VA_ARGS__), false)
#define step_refuse(step, ...) (step_note(step, "refused", __VA_ARGS__), false)

/* main.c */
void step_note(struct step *step, const char *key, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Returns the member of "volumes" with this UUID, or NULL. */
const struct volume_ref *step_volume(const struct step *step, const char *uuid);

/* look.c */
/* Returns 0, or an error with step->why. */
int step_open(struct step *step, const char *source) BOT_CHECK_RESULT;
void step_close(struct step *step);
/* Opens the LUN with the identity "id"; a block device may have another name on this host. */
bool step_locate(struct step *step);
int step_find_volume(struct step *step, struct vmfs_super *ret_super) BOT_CHECK_RESULT;
/* Refuses the open LUN if it has a signature, a user or data in a sample. */
bool step_check_empty(struct step *step);
bool step_list(struct step *step);     /* places -> luns, warnings */
bool step_describe(struct step *step); /* -> lun */
bool step_read(struct step *step);     /* offset -> offset, up to which it has only zeros */

/* users.c */
bool step_check_guests(struct step *step);   /* uuids: no guest on these volumes has the LUN */
bool step_check_needs(struct step *step);    /* uuid, label, keep_files -> files, directory */
bool step_check_contents(struct step *step); /* the same, without reading other volumes */
bool step_save_records(struct step *step);   /* uuid: those of guests that have left the volume */

/* mount.c */
bool step_check(struct step *step);     /* empty -> source: this host could format or mount it */
bool step_format(struct step *step);    /* label, zone, slots, profile?, no_* -> volume, probe? */
bool step_reconnect(struct step *step); /* uuid, socket */
bool step_release(struct step *step);   /* uuid */
bool step_mount(struct step *step);     /* uuid, zone, watchdog? */
bool step_hosts(struct step *step);     /* uuid -> state, hosts: as in cluster.take_over */
bool step_unmount(struct step *step);   /* as step_check_contents(); the last releases the LUN */
bool step_unlist(struct step *step);    /* directory? -> changed: disables its line in fstab */

#endif
