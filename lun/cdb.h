/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * SCSI commands and their parameters as bytes.  Pure; shared by the backends that speak SCSI (libiscsi, SG_IO).
 * Sources: SPC-4 (EXTENDED COPY, INQUIRY, MODE SENSE, PERSISTENT RESERVE, TEST UNIT READY), SBC-3 (the rest), SPC-2 (RESERVE(6)).
 * Multi-byte fields are big-endian.
 */
#ifndef BOTELLA_LUN_CDB_H
#define BOTELLA_LUN_CDB_H

#include "lun/lun.h"

#define CDB_PR_OUT_BYTES   24
#define CDB_UNMAP_BYTES    24
#define CDB_COPY_BYTES     108
#define CDB_PR_IN_BYTES    (8 + 8 * LUN_PR_KEYS_MAX)
#define CDB_SENSE_BYTES    96

enum cdb_direction { CDB_NONE, CDB_IN, CDB_OUT };

struct cdb {
    uint8_t bytes[16];
    uint8_t length;
    enum cdb_direction direction;
    uint32_t transfer_bytes;        /* of the data that go with it */
};

/* --- commands --------------------------------------------------------------------------------------------------------------- */

struct cdb cdb_test_unit_ready(void);
struct cdb cdb_read16(uint64_t lba, uint32_t blocks, uint32_t block_bytes);
struct cdb cdb_write16(uint64_t lba, uint32_t blocks, uint32_t block_bytes, bool fua);
struct cdb cdb_synchronize_cache16(void);
/* For a unit that rejects the 16-byte command. */
struct cdb cdb_synchronize_cache10(void);
/* COMPARE AND WRITE of one block: the data are the expected and the new block. */
struct cdb cdb_compare_and_write(uint64_t lba, uint32_t block_bytes, bool fua);
struct cdb cdb_unmap(void);
struct cdb cdb_extended_copy(void);
struct cdb cdb_reserve6(void);
struct cdb cdb_release6(void);
/* 'page' of the vital product data, or -1 for the standard data. */
struct cdb cdb_inquiry(int page, uint16_t allocation);
struct cdb cdb_read_capacity16(uint32_t allocation);
/* REPORT TARGET PORT GROUPS; lun/alua.h reads the answer. */
struct cdb cdb_report_port_groups(uint32_t allocation);
/* MODE SENSE(6) of the caching page. */
struct cdb cdb_mode_sense_caching(uint8_t allocation);
/* For LUN_PR_READ_KEYS, LUN_PR_READ_RESERVATION, LUN_PR_CAPABILITIES. */
struct cdb cdb_pr_in(enum lun_op op, uint16_t allocation);
/* For LUN_PR_REGISTER and the others that follow it. */
struct cdb cdb_pr_out(enum lun_op op, const struct lun_pr *pr);

/* --- parameters that go out ---------------------------------------------------------------------------------------------------- */

/* The parameter list of cdb_unmap() for one range. */
void cdb_unmap_parameters(uint64_t lba, uint32_t blocks, uint8_t to[CDB_UNMAP_BYTES]);
/* Whether the standard INQUIRY data claim EXTENDED COPY, and the identity in 'info' can name the unit in it. */
bool cdb_can_copy(const uint8_t *inquiry, size_t size, const struct lun_info *info);
/* The parameter list of cdb_extended_copy() for one range within such a unit. */
void cdb_copy_parameters(const struct lun_info *info, uint64_t from_lba, uint64_t to_lba, uint16_t blocks, uint8_t to[CDB_COPY_BYTES]);
void cdb_pr_out_parameters(enum lun_op op, const struct lun_pr *pr, uint8_t to[CDB_PR_OUT_BYTES]);

/* --- parameters that come in; 'size' is what was transferred.  Errors: BOT_EPROTO --------------------------------------------------- */

int cdb_decode_pr_in(enum lun_op op, const uint8_t *data, size_t size, struct lun_pr *pr) BOT_CHECK_RESULT;

/* READ CAPACITY(16): size, block size, thin provisioning. */
int cdb_decode_capacity(const uint8_t *data, size_t size, struct lun_info *info, bool *ret_thin) BOT_CHECK_RESULT;

/* Standard INQUIRY data: vendor, product.  -ENODEV if there is no such unit (qualifier not 0), -EMEDIUMTYPE if it is no disk. */
int cdb_decode_inquiry(const uint8_t *data, size_t size, struct lun_info *info) BOT_CHECK_RESULT;

/* VPD page 83h: the best designator of the logical unit (NAA, EUI-64, SCSI name, T10 vendor) with its type in front becomes
 * the identity.  -ENOENT if there is none. */
int cdb_decode_identification(const uint8_t *data, size_t size, struct lun_info *info) BOT_CHECK_RESULT;
/* VPD page 80h: vendor, product and serial number become the identity.  -ENOENT if the number is blank. */
int cdb_decode_serial(const uint8_t *data, size_t size, struct lun_info *info) BOT_CHECK_RESULT;

/* What VPD page B0h says. */
struct cdb_limits {
    uint32_t transfer_max_blocks;   /* 0: not stated, as below */
    uint32_t caw_max_blocks;
    uint32_t unmap_max_blocks;
    uint32_t unmap_granule_blocks;
    uint32_t unmap_alignment_blocks;
};
int cdb_decode_limits(const uint8_t *data, size_t size, struct cdb_limits *ret_limits) BOT_CHECK_RESULT;

/* MODE SENSE(6) with the caching page: write cache enabled; DPO and FUA supported. */
int cdb_decode_caching(const uint8_t *data, size_t size, bool *ret_write_cache, bool *ret_fua) BOT_CHECK_RESULT;

/* --- outcomes --------------------------------------------------------------------------------------------------------------------- */

enum scsi_kind {
    SCSI_DONE,
    SCSI_FAILED,            /* certainly not carried out, or (medium error) undefined: 'error' */
    SCSI_ATTENTION,         /* not carried out: a unit attention, or an error of an earlier command, was reported instead: 'events', 'reset' */
    SCSI_BUSY,              /* not carried out: try again in a moment */
    SCSI_STANDBY,           /* not carried out: this path carries nothing now, another one may */
    SCSI_ABORTED,           /* it has ended, perhaps half-way; it can no longer land */
    SCSI_LOST,              /* no reply: it may still land */
};

struct scsi_outcome {
    enum scsi_kind kind;
    int error;              /* FAILED: BOT_ERESERVED, BOT_EMISCOMPARE, -EOPNOTSUPP ... */
    unsigned events;        /* ATTENTION, FAILED: mask of 1 << enum lun_event */
    bool reset;             /* ATTENTION: all commands of this nexus from before have ended (SPC-4, 5.14: 29h) */
    bool access_changes;    /* BUSY: the ALUA state of the path is in transition; ATTENTION: it has changed */
    uint32_t transferred;   /* DONE: bytes */
    uint32_t reply;         /* for lun_io.reply */
};

/* With a sense key: the error is one of an earlier command, which had been confirmed, and this one was not carried out (SPC-4, 4.5.7). */
#define SCSI_DEFERRED 0x10

/* What status (SAM-5, 5.3.1) and sense (SPC-4, 4.5) mean for operation 'op'; 'ascq' is (additional sense code << 8 | qualifier). */
struct scsi_outcome scsi_outcome_of(enum lun_op op, uint8_t status, uint8_t sense_key, uint16_t ascq);

/* Whether a path in standby refuses the command; what it says to others tells nothing of that. */
bool cdb_needs_active_path(const uint8_t *cdb);

/* Takes key, with SCSI_DEFERRED or not, and code out of sense data of either format; zeros if there is none. */
void scsi_parse_sense(const uint8_t *sense, size_t size, uint8_t *ret_key, uint16_t *ret_ascq);

#endif
