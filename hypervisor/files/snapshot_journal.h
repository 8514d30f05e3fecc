/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What is stored about snapshots that span volumes; docs/reference/format.md has the members.
 *
 * The index, in the guest's folder, names the other volumes that may hold parts of its snapshots.
 * A guest without an index has all its snapshots in its folder.
 *
 * The journal exists while an action changes several volumes.  It takes the place of the journal of
 * a move, VOLUME/.moves/GUEST.json, so it bars the same commands and is settled by the same watch.
 * Its version is one that no parser of moves accepts.
 *
 * Both are written under the guest's lock.  File I/O on a volume: not for the thread of a loop.
 */
#ifndef BOTELLA_HYPERVISOR_FILES_SNAPSHOT_JOURNAL_H
#define BOTELLA_HYPERVISOR_FILES_SNAPSHOT_JOURNAL_H

#include "hypervisor/conf/guest_conf.h"

#include <jansson.h>

#define MOVE_FOLDER ".moves"
#define MOVE_JOURNAL_BYTES_MAX (1U << 20)
/* No snapshot's name begins with a dot. */
#define SNAPSHOT_INDEX_NAME GUEST_SNAPSHOT_PREFIX ".volumes"

/* --- VOLUME/.moves/GUEST.json, of either kind; 'volume' is a mount point ---------------------- */

int journal_file_read(const char *volume, const char *guest, char **ret_text,
                      size_t *ret_size) BOT_CHECK_RESULT;
int journal_file_write(const char *volume, const char *guest, const char *text) BOT_CHECK_RESULT;
/* A missing one is no error. */
int journal_file_remove(const char *volume, const char *guest) BOT_CHECK_RESULT;

/* --- the journal of a snapshot ---------------------------------------------------------------- */

/* 'action' is create, delete, rollback or clone.  Returns NULL without memory. */
json_t *snapshot_journal_new(const char *action, const char *uuid, const char *volume_uuid,
                             const char *snapshot);
/* Whether it is of that action; 'journal' may be NULL. */
bool snapshot_journal_is(const json_t *journal, const char *action);
/* Returns 0, -ENOENT (it is a move's), BOT_EVERSION or BOT_ECORRUPT.  No name in the result leads
 * out of its folder.  No I/O. */
int snapshot_journal_parse(const char *text, size_t size, json_t **ret_journal) BOT_CHECK_RESULT;
/* -ENOENT also if there is none. */
int snapshot_journal_read(const char *volume, const char *guest,
                          json_t **ret_journal) BOT_CHECK_RESULT;
/* Returns 0, or -EBUSY with 'why' if the guest's disks may be a mixture of two states. */
int snapshot_journal_check_start(const char *volume, const char *guest, char *why,
                                 size_t why_size) BOT_CHECK_RESULT;
/* Removes the journal if it is that of a rollback. */
int snapshot_journal_end_rollback(const char *volume, const char *guest) BOT_CHECK_RESULT;

/* --- the index -------------------------------------------------------------------------------- */

/* Returns 0, -ENOENT, BOT_EVERSION, BOT_ECORRUPT or another error.  The first does no I/O. */
int snapshot_index_parse(const char *text, size_t size, json_t **ret_index) BOT_CHECK_RESULT;
int snapshot_index_read(const char *folder, json_t **ret_index) BOT_CHECK_RESULT;
/* Creates the index if necessary, and adds the volumes 'labels' (an array, or NULL).  Unless
 * 'abandoned_ns' is 0, snapshots of that time are marked as never completed. */
int snapshot_index_add(const char *folder, const json_t *labels,
                       int64_t abandoned_ns) BOT_CHECK_RESULT;
int snapshot_index_remove(const char *folder, const char *label) BOT_CHECK_RESULT;

#endif
