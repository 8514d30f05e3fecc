/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Taking a guest out of the recycle bin.  guest.conf is the first file to enter an entry and the
 * last to leave it, so no incomplete guest is ever defined.  An open entry is always moved out:
 * that one step undoes an interrupted delete and completes an interrupted undelete.
 *
 * File I/O on volumes.  The functions return 0, or a negative error with 'why'.
 */
#ifndef BOTELLA_HYPERVISOR_BIN_UNDELETE_H
#define BOTELLA_HYPERVISOR_BIN_UNDELETE_H

#include "hypervisor/bin/entry.h"

/* Checks that the guest would be whole, with the disks that stayed outside the bin.  Adds the
 * entry's space to '*used_bytes'. */
int bin_check_guest(const struct bin_entry *entry, uint64_t *used_bytes,
                    char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;
/* Brings the guest of a locked entry back as 'name'.  -EEXIST: its name or UUID is taken. */
int bin_undelete(struct bin_entry *entry, const char *name,
                 char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;
/* Moves the files of an open, locked entry out, and removes it.  The caller has locked the name. */
int bin_move_out(struct bin_entry *entry, char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;

#endif
