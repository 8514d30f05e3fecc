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

/* For a namespace without those, as Linux does: from Identify Controller's vendor ID, serial number
 * and model, and the NSID.  BOT_EIDENTITY: it has no serial number. */
int nvme_make_identity(const uint8_t *controller, uint32_t nsid,
                       struct lun_info *info) BOT_CHECK_RESULT;

/* What a controller reports; 0 where it does not. */
struct nvme_times {
    uint32_t keep_alive_ms;  /* its Keep Alive Timer feature */
    uint32_t granularity_ms; /* KAS, to which it rounds a timeout up */
    uint32_t quiesce_ms;     /* CQT */
};

/* How long a command may run after its host has lost the connection (TP4129).  'requested_ms' is
 * the longest keep-alive timeout that the host has asked any controller for. */
uint32_t nvme_lost_ms(const struct nvme_times *times, uint32_t requested_ms);

#endif
