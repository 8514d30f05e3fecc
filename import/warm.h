/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The copy that a warm import keeps between its passes.  It is a stage
 * (hypervisor/files/guest_stage.h), so no host takes it for a guest.  Its .state.json says what the
 * disks hold:
 *
 *      {version, source, options, disks: [{chain, complete, differs?}]}
 *
 * "chain" (image_chain()) lists every layer that may have been written, and is stored before the
 * first write.  Its first "complete" layers are synced, and had not changed after they were read.
 * Applying the others again, in order, gives the same disk wherever a pass was interrupted.
 */
#ifndef BOTELLA_IMPORT_WARM_H
#define BOTELLA_IMPORT_WARM_H

#include "hypervisor/files/guest_stage.h"
#include "import/machine.h"
#include "import/why.h"

struct warm {
    struct guest_stage *stage;
    json_t *state;
    bool exists; /* its state is stored */
};

/* Locks the copy of the guest 'name'.  'source' identifies the guest in VMware.  warm_close()
 * follows either way, and removes a stage without a state. */
int warm_open(const char *volume, const char *name, const char *source, struct warm *warm,
              struct why *why) BOT_CHECK_RESULT;
void warm_close(struct warm *warm);
int warm_save(struct warm *warm, struct why *why) BOT_CHECK_RESULT;

bool warm_exists(const char *volume, const char *name);
/* Removes the copy, whatever its state is. */
int warm_abandon(const char *volume, const char *name, bool dry_run,
                 struct why *why) BOT_CHECK_RESULT;

/* Completes 'args' with the options of earlier passes, and remembers the result. */
void warm_merge_options(struct warm *warm, json_t *args);

/* How many layers of 'chain' need not be copied, given the disk's 'record' (may be NULL).  With 0,
 * the copy is useless, and 'reason' says why.  No I/O. */
size_t warm_reusable(const json_t *record, const json_t *chain, struct why *reason);

#endif
