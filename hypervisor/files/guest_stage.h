/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Staging: guests are built in a hidden folder of their volume and published by one rename, so
 * that a failure, a cancel or a crash leaves no incomplete guest.
 *
 *      VOLUME/.staging/ID.lock     locked with flock() for as long as the stage is open
 *      VOLUME/.staging/ID/NAME/    becomes VOLUME/vms/NAME/
 *
 * flock() holds between hosts, so a stage whose lock is free was abandoned, and any host may
 * remove it.  Only the stage of a warm import, VOLUME/.warm/NAME.stage, outlasts its process.
 *
 * File I/O on a volume: not for the thread of a loop.  Functions that return an int return 0, or a
 * negative error with a message in 'why'.
 */
#ifndef BOTELLA_HYPERVISOR_FILES_GUEST_STAGE_H
#define BOTELLA_HYPERVISOR_FILES_GUEST_STAGE_H

#include "base/err.h"

#include <stdbool.h>
#include <stddef.h>

#define GUEST_STAGE_FOLDER ".staging"
#define GUEST_STAGE_WARM_PATH "%s/.warm/%s.stage" /* volume, name */
#define GUEST_STAGE_PATH_SIZE 1024

struct guest_stage;

/* Opens a new stage on the volume mounted at 'volume', after guest_stage_sweep(). */
int guest_stage_open(const char *volume, struct guest_stage **ret_stage, char *why,
                     size_t why_size) BOT_CHECK_RESULT;
/* Opens or creates the warm stage of the guest 'name', which is kept.  -EBUSY: it is open. */
int guest_stage_open_warm(const char *volume, const char *name, struct guest_stage **ret_stage,
                          char *why, size_t why_size) BOT_CHECK_RESULT;
void guest_stage_keep(struct guest_stage *stage, bool keep);
/* Removes all that was not published, unless the stage is kept, and frees it.  Accepts NULL. */
void guest_stage_close(struct guest_stage *stage);
/* Returns the stage's own folder.  Scratch files in it have names that begin with a dot. */
const char *guest_stage_path(const struct guest_stage *stage);

/* Checks that 'name' is valid (else -EINVAL) and not in use on 'volume' (else -EEXIST). */
int guest_stage_check_name(const char *volume, const char *name, char *why,
                           size_t why_size) BOT_CHECK_RESULT;
/* Checks 'name' and creates the empty folder of that guest. */
int guest_stage_add(struct guest_stage *stage, const char *name,
                    char ret_folder[GUEST_STAGE_PATH_SIZE], char *why,
                    size_t why_size) BOT_CHECK_RESULT;
/* Validates 'conf_text' and writes it as the guest.conf of 'name'.  Only needed to complete several
 * guests before the first is published. */
int guest_stage_define(struct guest_stage *stage, const char *name, const char *conf_text,
                       char *why, size_t why_size) BOT_CHECK_RESULT;
/* Calls guest_stage_define() unless 'conf_text' is NULL, syncs the files of 'name', and moves its
 * folder to VOLUME/vms durably.  -EEXIST: the name was taken in the meantime. */
int guest_stage_publish(struct guest_stage *stage, const char *name, const char *conf_text,
                        char *why, size_t why_size) BOT_CHECK_RESULT;
/* Only the move, for a caller that publishes many guests and syncs the volume before and after. */
int guest_stage_move(struct guest_stage *stage, const char *name, char *why,
                     size_t why_size) BOT_CHECK_RESULT;

/* Removes the abandoned stages of 'volume'.  Returns how many. */
unsigned guest_stage_sweep(const char *volume);

#endif
