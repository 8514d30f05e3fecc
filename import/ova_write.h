/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Packs an OVA file: the descriptor, the disks, and a manifest with their SHA-256 digests. */
#ifndef BOTELLA_IMPORT_OVA_WRITE_H
#define BOTELLA_IMPORT_OVA_WRITE_H

#include "import/job.h"
#include "import/ovf_write.h"

/* Writes to 'fd'.  The disks are files in 'folder'; each is removed once it is packed. */
int ova_write(struct job *job, const struct guest_conf *conf, const char *folder,
              const struct ovf_disk *disks, size_t count, int fd) BOT_CHECK_RESULT;

#endif
