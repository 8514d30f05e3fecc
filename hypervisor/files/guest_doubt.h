/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A guest whose data a repair, a lost journal or a revert of the LUN has put in doubt has a note in
 * its folder (base/doubt_note.h).  It then starts only by hand, is not replicated, and keeps its
 * copies.  The functions do file I/O on a volume.
 */
#ifndef BOTELLA_HYPERVISOR_FILES_GUEST_DOUBT_H
#define BOTELLA_HYPERVISOR_FILES_GUEST_DOUBT_H

#include "hypervisor/conf/guest_conf.h"

#include <jansson.h>

/* Why an automatic start is refused.  Argument: the guest. */
#define GUEST_DOUBT_REFUSAL \
    "its data is in doubt, so it starts only by hand; check it, then run: botella accept %s"

/* Has mount.botella write the note that is due in 'folder', or for a mount point all notes. */
int guest_doubt_settle(const char *folder) BOT_CHECK_RESULT;
/* Returns 1 if the guest is in doubt, 0 if not, or why that cannot be told. */
int guest_doubt_look(const char *folder) BOT_CHECK_RESULT;
/* Whether it is, or that cannot be told. */
bool guest_doubt_has(const char *folder);
/* Moves the notes about its disks on other volumes into 'folder'. */
int guest_doubt_collect(const char *folder, const struct guest_conf *conf) BOT_CHECK_RESULT;
/* Gives the doubts in the folder 'from', if any, to a copy of that guest. */
int guest_doubt_copy(const char *from, const char *to) BOT_CHECK_RESULT;

/* Ends the doubts, and returns them as doubt_note_parse() does.  -ENOENT: there are none.  The
 * volume must be settled, or the note would come back. */
int guest_doubt_accept(const char *folder, json_t **ret_doubts) BOT_CHECK_RESULT;
/* All data of the guest has matched checksums from up to 'summed_ms', in a comparison that began at
 * 'began_ms'.  Ends the doubts if all are from between, and are about damage: checksums cannot show
 * that writes are lost. */
int guest_doubt_compared(const char *folder, int64_t summed_ms, int64_t began_ms) BOT_CHECK_RESULT;

/* The rule for all pruning.  Returns NULL, or the command by which the guest's backups, replica
 * points and snapshots can be pruned again; '*ret_what' then says what the guest has. */
const char *guest_keeps_copies(const char *folder, const char **ret_what);
/* The same for a guest that another host has looked at. */
const char *guest_keeps_copies_if(bool has_finding, bool is_in_doubt, const char **ret_what);

#endif
