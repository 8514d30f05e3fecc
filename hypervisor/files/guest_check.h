/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps silent data corruption out of a full clone, a move, an export or a replica.  Data that
 * differs from its newest checksum was either written since, or is damaged in that checksum's
 * snapshot too.  A linked clone without checksums is checked against those of its origin.  If there
 * are none either, all data in the range of a finding counts as corrupt.  File I/O on a volume.
 */
#ifndef BOTELLA_HYPERVISOR_FILES_GUEST_CHECK_H
#define BOTELLA_HYPERVISOR_FILES_GUEST_CHECK_H

#include "hypervisor/files/guest_sums.h"

/* Arguments: the file, the offset, guest_check_culprit(). */
#define GUEST_CHECK_REFUSAL                                                                \
    "%s has silent data corruption at offset %llu, which must not be copied; run botella " \
    "backup repair %s"

struct guest_check;

/* Call it before anything is read.  It ignores checksums from before 'since_ms'.  '*file' must
 * outlive '*ret_check', which is to be closed also after an error. */
int guest_check_open(const struct guest_file *file, int64_t since_ms,
                     struct guest_check **ret_check) BOT_CHECK_RESULT;
/* Checks 'size' bytes that were read at 'offset', a multiple of 512.  Returns 0, or an error. After
 * BOT_ECORRUPT the culprit has a finding for the block at '*ret_offset'.  -EAGAIN: they may have
 * been repaired since they were read. */
int guest_check_data(struct guest_check *check, const void *data, size_t size, uint64_t offset,
                     uint64_t *ret_offset) BOT_CHECK_RESULT;
/* Whether there is anything by which guest_check_data() could tell damage. */
bool guest_check_can_fail(const struct guest_check *check);
/* Returns the name of the guest to repair: the file's, or its origin. */
const char *guest_check_culprit(const struct guest_check *check);
/* Accepts NULL. */
void guest_check_close(struct guest_check *check);

#endif
