/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Reads the state of the paths of a multipath device or an NVMe namespace, quickly enough for every
 * batch of completions.  The kernel changes that state before it resends a command.
 */
#ifndef BOTELLA_LUN_BLOCK_PATH_STATE_H
#define BOTELLA_LUN_BLOCK_PATH_STATE_H

#include "base/err.h"
#include "lun/block/lost_step.h"

#include <sys/types.h>

struct path_state;

/* The caller calls path_state_close() even after an error. */
int path_state_open(dev_t device, bool is_nvme, struct path_state **ret_reader) BOT_CHECK_RESULT;
/* The same for a namespace's folder in sysfs. */
int path_state_open_at(const char *folder, struct path_state **ret_reader) BOT_CHECK_RESULT;
void path_state_close(struct path_state *reader); /* NULL is fine */

/* The result is valid until the next call.  NULL: the state cannot be read. */
const struct lost_sample *path_state_read(struct path_state *reader, uint64_t now_ns);

/* Parses the status line of dm-multipath. */
bool path_state_parse(const char *status, struct lost_sample *ret_sample);

#endif
