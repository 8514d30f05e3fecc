/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a journal records of the original, so that a later command can tell whether a copy is of
 * this guest in its present state.  No I/O.  'vm' is an object of import/vsphere/estate.h, and
 * each result is new.
 */
#ifndef BOTELLA_IMPORT_VSPHERE_PROOF_H
#define BOTELLA_IMPORT_VSPHERE_PROOF_H

#include "import/vsphere/estate.h"
#include "import/vsphere/journal.h"
#include "import/vsphere/step.h"

/* Which guest it is.  'server' identifies its vCenter or lone ESXi host. */
json_t *proof_origin(const json_t *objects, const json_t *vm, const char *server);
/* Whether 'journal', which has its instanceUuid, is about this guest and not about a copy of its
 * folder.  'origin' is the guest's present one. */
bool proof_is_about(const struct journal *journal, const json_t *vm, const json_t *origin);

/* The snapshots below its present state, and its disks.  While all of those snapshots exist, no
 * file below them changes.  The files themselves cannot show that: they have no time over HTTPS, a
 * merge need not change their size, and a running guest keeps their content IDs. */
json_t *proof_basis(const json_t *vm);
/* Whether it still has the snapshots of 'basis', and if 'with_disks', exactly its disks, with
 * the files that these snapshots have frozen. */
bool proof_basis_holds(const json_t *basis, const json_t *vm, bool with_disks);
/* How many more snapshots are below its present state than 'basis' has. */
size_t proof_count_later_snapshots(const json_t *basis, const json_t *vm);
/* Returns its newest snapshot (borrowed) if that has this name, or else NULL. */
json_t *proof_newest_snapshot(const json_t *vm, const char *name);

/* The content of the disks of a guest that is off. */
json_t *proof_content(const json_t *vm);
/* What a comparison records when it has found a difference. */
json_t *proof_content_differs(void);
/* 'content' may be NULL. */
enum proof proof_compare(const json_t *content, const json_t *vm);

#endif
