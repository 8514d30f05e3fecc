/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What botellad gives to the operations on definitions, templates, images and the recycle bin. */
#ifndef BOTELLA_TEMPLATES_WORK_H
#define BOTELLA_TEMPLATES_WORK_H

#include "access/rights.h"
#include "base/op.h"
#include "hypervisor/bin/survey.h"

#define WORK_PATH_SIZE 2048

struct work {
    struct op op;
    const struct volume_ref *volume;      /* that of the guest, or the one named; may be NULL */
    const struct volume_ref *destination; /* of a deployment */
    json_t *running;                      /* has a member "VOLUME-UUID/NAME" for each such guest */
    char unseen[64];   /* label of a volume that is not mounted here, but beside one that is */
    int input;         /* of an upload: the socket that its bytes come from */
    json_t *rule_map;  /* edit, rename: how placement rules are stored (guest_rules.h) */
    json_t *level;     /* of the guest's zone (guest_level.h); NULL while a host is too old */
    bool has_namesake; /* rename: another guest of the zone has the old name */

    struct bin_survey survey;    /* hypervisor/bin/survey.h; not for an operation on a guest */
    struct access_rights rights; /* the caller's; likewise */
    const struct api_verb *verb; /* likewise */
    json_t *originals;           /* daemon/calls/originals.h; likewise */

    atomic_uint_fast64_t done_bytes, total_bytes;
    atomic_uint done_steps, total_steps; /* progress, if no bytes are copied */

    json_t *referrers; /* rename: [{guest, volume, by_name}], whose rules had the old name */
    json_t *event;     /* values of the event about what was changed; NULL: nothing was */
};

/* Sets work->op.result and returns 0, or returns a negative error with work->op.why. */
typedef int work_operation(struct work *work);

/* Returns -ENOSPC unless 'volume' has 'bytes' free.  Filling it would pause its guests. */
int work_check_space(struct work *work, const struct volume_ref *volume,
                     uint64_t bytes) BOT_CHECK_RESULT;
/* Makes 'call' with each of the 'list' of arguments, several at a time, so that they share their
 * flushes.  Each counts as a step.  Ends at the first error, or when cancelled. */
int work_call_each(struct work *work, const struct volume_ref *volume, const char *call,
                   const json_t *list) BOT_CHECK_RESULT;
/* Asks the run record of guest 'name' on work->volume.  BOT_ERUNNING unless it is stopped. */
int work_check_stopped(struct work *work, const char *name) BOT_CHECK_RESULT;
/* Reads the guest.conf of 'name' on work->volume; '*ret_text' is to be freed. */
int work_read_conf(struct work *work, const char *name, char ret_path[WORK_PATH_SIZE],
                   char **ret_text, size_t *ret_size) BOT_CHECK_RESULT;

#endif
