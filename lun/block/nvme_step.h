/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the replies of an NVMe controller mean (NVM Express Base Specification 2.1).  Pure. */
#ifndef BOTELLA_LUN_BLOCK_NVME_STEP_H
#define BOTELLA_LUN_BLOCK_NVME_STEP_H

#include "lun/cdb.h"

#define NVME_PAGE_BYTES 4096U
#define NVME_REPORT_MAX (64U * (LUN_PR_KEYS_MAX + 1))

/* 'status' is the result of the kernel's passthrough ioctl, or a negative errno.  SCSI_ABORTED
 * has an error if a retry is useless. */
struct scsi_outcome nvme_outcome_of(enum lun_op op, int status);

/* NVMe's number of a reservation type, or 0. */
unsigned nvme_type_of(enum lun_pr_type type);

/* Fills in everything that LUN_PR_READ_KEYS and LUN_PR_READ_RESERVATION return, with one key for
 * each host.  -EOVERFLOW: the report is longer than 'size'. */
int nvme_decode_report(const uint8_t *data, size_t size, bool is_extended,
                       struct lun_pr *pr) BOT_CHECK_RESULT;

/* The identity, from the Namespace Identification Descriptor list: the NGUID, or else the UUID or
 * the EUI-64.  BOT_EIDENTITY: there is none. */
int nvme_decode_identity(const uint8_t *data, size_t size, struct lun_info *info) BOT_CHECK_RESULT;

/*
 * When another host may last have removed a registration.  Its abort may still be running while
 * the key is already gone, unlike one of ours that has returned.  What we have not caused of the
 * report's generation is another host's.  That may rise only after the abort, so the number of keys
 * is watched too.
 */
struct nvme_changes {
    uint32_t begun, ended, succeeded; /* our commands that raise the generation */
    uint32_t preempted;
    uint64_t foreign;
    uint64_t foreign_ns; /* 0: no report yet */
};

/* 'before' is a copy from when the report was requested.  Returns false if a command of ours
 * overlapped it, so that it tells nothing. */
bool nvme_changes_note(struct nvme_changes *changes, const struct nvme_changes *before,
                       const struct lun_pr *report, uint64_t now_ns);

#endif
