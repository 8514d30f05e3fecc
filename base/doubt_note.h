/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The note that puts a guest in doubt.  mount.botella writes it (vmfs/guest/doubt.h), and botellad
 * obeys and removes it (hypervisor/files/guest_doubt.h).
 *
 * It counts as long as it exists, also if it is empty, as on a full volume.  Hosts only append to
 * it, a line for each doubt: {cause, time_ms, file?, offset?, length?}.
 */
#ifndef BOTELLA_BASE_DOUBT_NOTE_H
#define BOTELLA_BASE_DOUBT_NOTE_H

#include <jansson.h>

#define DOUBT_NOTE ".snapshot-.doubt" /* in a guest's folder */
#define DOUBT_REVERTED ".reverted"    /* in the root, from a revert until that is accepted */
#define DOUBT_NOTE_FULL (32U * 1024)  /* from this size on, a note gets no more lines */
#define DOUBT_NOTE_MAX (256U * 1024)

/* Reading this attribute of a folder writes the note that is due there; of the mount point, all. */
#define DOUBT_SETTLE_XATTR "trusted.botella.settle-doubts"

#define DOUBT_JOURNAL "journal"
#define DOUBT_REPAIR "repair"
#define DOUBT_OVERWRITTEN "overwritten"
#define DOUBT_REVERT "revert"
#define DOUBT_UNKNOWN "unknown" /* the note is empty, full or damaged */

/* Returns the doubts of a note, at least one.  Those of one cause and file are merged: they have
 * the latest time, and a range that spans all, or none if one has none. */
json_t *doubt_note_parse(const char *text, size_t size);

#endif
