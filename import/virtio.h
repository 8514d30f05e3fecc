/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Prepares a staged guest for virtio, under a snapshot that can undo it. */
#ifndef BOTELLA_IMPORT_VIRTIO_H
#define BOTELLA_IMPORT_VIRTIO_H

#include "import/staged.h"

#define VIRTIO_SNAPSHOT "before-virtio"

/* Takes the snapshot, with the guest.conf that is in the folder, and converts the disks of
 * 'machine', which gets the notes.  After an error the disks are unusable until virtio_undo(). */
int virtio_prepare(const struct staged_guest *guest, json_t *machine,
                   bool *ret_has_virtio_net) BOT_CHECK_RESULT;

/* Rolls back the disks that have the snapshot, and deletes it.  It may be repeated. */
int virtio_undo(const struct staged_guest *guest) BOT_CHECK_RESULT;

#endif
