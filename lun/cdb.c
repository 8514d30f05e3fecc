/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "lun/cdb.h"

#include "base/scope.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <string.h>

static void put16(uint8_t *to, uint16_t v) { to[0] = (uint8_t)(v >> 8); to[1] = (uint8_t)v; }
static void put32(uint8_t *to, uint32_t v) { put16(to, (uint16_t)(v >> 16)); put16(to + 2, (uint16_t)v); }
static void put64(uint8_t *to, uint64_t v) { put32(to, (uint32_t)(v >> 32)); put32(to + 4, (uint32_t)v); }
static uint16_t get16(const uint8_t *from) { return (uint16_t)(from[0] << 8 | from[1]); }
static uint32_t get32(const uint8_t *from) { return (uint32_t)get16(from) << 16 | get16(from + 2); }
static uint64_t get64(const uint8_t *from) { return (uint64_t)get32(from) << 32 | get32(from + 4); }

/* --- commands ------------------------------------------------------------------------------------------------------------- */

static struct cdb
command(uint8_t opcode, uint8_t length, enum cdb_direction direction, uint32_t transfer_bytes)
{
    return (struct cdb){ .bytes = { opcode }, .length = length, .direction = direction, .transfer_bytes = transfer_bytes };
}

struct cdb
cdb_test_unit_ready(void)
{
    return command(0x00, 6, CDB_NONE, 0);
}

struct cdb
cdb_reserve6(void)
{
    return command(0x16, 6, CDB_NONE, 0);
}

struct cdb
cdb_release6(void)
{
    return command(0x17, 6, CDB_NONE, 0);
}

struct cdb
cdb_read16(uint64_t lba, uint32_t blocks, uint32_t block_bytes)
{
    struct cdb c = command(0x88, 16, CDB_IN, blocks * block_bytes);
    put64(c.bytes + 2, lba);
    put32(c.bytes + 10, blocks);
    return c;
}

struct cdb
cdb_write16(uint64_t lba, uint32_t blocks, uint32_t block_bytes, bool fua)
{
    struct cdb c = command(0x8a, 16, CDB_OUT, blocks * block_bytes);
    c.bytes[1] = fua ? 1 << 3 : 0;
    put64(c.bytes + 2, lba);
    put32(c.bytes + 10, blocks);
    return c;
}

struct cdb
cdb_synchronize_cache16(void)
{
    return command(0x91, 16, CDB_NONE, 0);      /* from block 0, 0 blocks: all */
}

struct cdb
cdb_synchronize_cache10(void)
{
    return command(0x35, 10, CDB_NONE, 0);      /* the same, whatever the size of the unit */
}

struct cdb
cdb_compare_and_write(uint64_t lba, uint32_t block_bytes, bool fua)
{
    struct cdb c = command(0x89, 16, CDB_OUT, 2 * block_bytes);
    c.bytes[1] = fua ? 1 << 3 : 0;
    put64(c.bytes + 2, lba);
    c.bytes[13] = 1;
    return c;
}

struct cdb
cdb_unmap(void)
{
    struct cdb c = command(0x42, 10, CDB_OUT, CDB_UNMAP_BYTES);
    put16(c.bytes + 7, CDB_UNMAP_BYTES);
    return c;
}

struct cdb
cdb_extended_copy(void)
{
    struct cdb c = command(0x83, 16, CDB_OUT, CDB_COPY_BYTES);
    put32(c.bytes + 10, CDB_COPY_BYTES);
    return c;
}

struct cdb
cdb_inquiry(int page, uint16_t allocation)
{
    struct cdb c = command(0x12, 6, CDB_IN, allocation);
    c.bytes[1] = page >= 0;
    c.bytes[2] = page >= 0 ? (uint8_t)page : 0;
    put16(c.bytes + 3, allocation);
    return c;
}

struct cdb
cdb_read_capacity16(uint32_t allocation)
{
    struct cdb c = command(0x9e, 16, CDB_IN, allocation);
    c.bytes[1] = 0x10;
    put32(c.bytes + 10, allocation);
    return c;
}

struct cdb
cdb_report_port_groups(uint32_t allocation)
{
    struct cdb c = command(0xa3, 12, CDB_IN, allocation);
    c.bytes[1] = 0x0a;
    put32(c.bytes + 6, allocation);
    return c;
}

struct cdb
cdb_mode_sense_caching(uint8_t allocation)
{
    struct cdb c = command(0x1a, 6, CDB_IN, allocation);
    c.bytes[1] = 1 << 3;        /* no block descriptors */
    c.bytes[2] = 0x08;
    c.bytes[4] = allocation;
    return c;
}

struct cdb
cdb_pr_in(enum lun_op op, uint16_t allocation)
{
    struct cdb c = command(0x5e, 10, CDB_IN, allocation);
    c.bytes[1] = op == LUN_PR_READ_KEYS ? 0 : op == LUN_PR_READ_RESERVATION ? 1 : 2;
    put16(c.bytes + 7, allocation);
    return c;
}

static uint8_t
pr_out_action(enum lun_op op, const struct lun_pr *pr)
{
    switch (op) {
    case LUN_PR_REGISTER:       return pr->old_key ? 0 : 6;     /* REGISTER; REGISTER AND IGNORE EXISTING KEY */
    case LUN_PR_RESERVE:        return 1;
    case LUN_PR_RELEASE:        return 2;
    case LUN_PR_CLEAR:          return 3;
    case LUN_PR_PREEMPT:        return 4;
    default:
        assert(op == LUN_PR_PREEMPT_ABORT);
        return 5;
    }
}

struct cdb
cdb_pr_out(enum lun_op op, const struct lun_pr *pr)
{
    struct cdb c = command(0x5f, 10, CDB_OUT, CDB_PR_OUT_BYTES);
    c.bytes[1] = pr_out_action(op, pr);
    c.bytes[2] = op == LUN_PR_REGISTER || op == LUN_PR_CLEAR ? 0 : (uint8_t)pr->type;
    put32(c.bytes + 5, CDB_PR_OUT_BYTES);
    return c;
}

/* --- parameters out --------------------------------------------------------------------------------------------------------- */

void
cdb_unmap_parameters(uint64_t lba, uint32_t blocks, uint8_t to[CDB_UNMAP_BYTES])
{
    memset(to, 0, CDB_UNMAP_BYTES);
    put16(to, CDB_UNMAP_BYTES - 2);
    put16(to + 2, CDB_UNMAP_BYTES - 8);
    put64(to + 8, lba);
    put32(to + 16, blocks);
}

/* The array finds both ends of a copy by that name, so it must be unique: NAA 6 with a company ID. */
bool
cdb_can_copy(const uint8_t *inquiry, size_t size, const struct lun_info *info)
{
    return size > 5 && inquiry[5] & 0x08 && info->id[0] == 3 && info->id_length == 17 && info->id[1] >> 4 == 6 &&
           (get32(info->id + 1) >> 4 & 0xffffff) != 0;
}

/* A header, two identification descriptors (E4h), and one segment from block device to block device (02h). */
void
cdb_copy_parameters(const struct lun_info *info, uint64_t from_lba, uint64_t to_lba, uint16_t blocks, uint8_t to[CDB_COPY_BYTES])
{
    uint8_t *segment = to + 80;
    memset(to, 0, CDB_COPY_BYTES);
    to[1] = 3 << 3;             /* no list identifier */
    put16(to + 2, 64);
    put32(to + 8, 28);
    for (uint8_t *unit = to + 16; unit < segment; unit += 32) {
        unit[0] = 0xe4;
        unit[4] = 1;            /* binary */
        unit[5] = 3;            /* NAA */
        unit[7] = 16;
        memcpy(unit + 8, info->id + 1, 16);
        put32(unit + 28, info->block_bytes);
    }
    segment[0] = 0x02;
    put16(segment + 2, 24);
    put16(segment + 6, 1);
    put16(segment + 10, blocks);
    put64(segment + 12, from_lba);
    put64(segment + 20, to_lba);
}

void
cdb_pr_out_parameters(enum lun_op op, const struct lun_pr *pr, uint8_t to[CDB_PR_OUT_BYTES])
{
    memset(to, 0, CDB_PR_OUT_BYTES);
    bool preempts = op == LUN_PR_PREEMPT || op == LUN_PR_PREEMPT_ABORT;
    put64(to, op == LUN_PR_REGISTER ? pr->old_key : pr->key);
    put64(to + 8, op == LUN_PR_REGISTER ? pr->new_key : preempts ? pr->victim : 0);
    to[20] = op == LUN_PR_REGISTER && pr->aptpl;
}

/* --- parameters in ------------------------------------------------------------------------------------------------------------ */

static int
decode_keys(const uint8_t *data, size_t size, struct lun_pr *pr)
{
    uint32_t stated = get32(data + 4) / 8;
    uint32_t here = (uint32_t)((size - 8) / 8);
    if (here < stated && here < LUN_PR_KEYS_MAX)
        return BOT_EPROTO;
    pr->generation = get32(data);
    pr->key_count = stated;
    for (uint32_t i = 0; i < stated && i < LUN_PR_KEYS_MAX; i++)
        pr->keys[i] = get64(data + 8 + 8 * i);
    return 0;
}

static int
decode_reservation(const uint8_t *data, size_t size, struct lun_pr *pr)
{
    bool held = get32(data + 4) >= 16;
    if (held && size < 24)
        return BOT_EPROTO;
    pr->generation = get32(data);
    pr->held = held;
    pr->key = held ? get64(data + 8) : 0;
    pr->type = held ? data[21] & 0x0f : 0;
    return 0;
}

static int
decode_capabilities(const uint8_t *data, struct lun_pr *pr)
{
    pr->aptpl_capable = data[2] & 1;
    pr->aptpl_active = data[3] & 1;
    pr->types = 0;
    if (data[3] & 0x80)     /* the mask is valid: bit n of byte 4 is type n, bit 0 of byte 5 is type 8 */
        pr->types = (uint16_t)((data[4] & 0xea) | (data[5] & 1) << 8);
    return 0;
}

int
cdb_decode_pr_in(enum lun_op op, const uint8_t *data, size_t size, struct lun_pr *pr)
{
    if (size < 8)
        return BOT_EPROTO;
    if (op == LUN_PR_READ_KEYS)
        return decode_keys(data, size, pr);
    return op == LUN_PR_READ_RESERVATION ? decode_reservation(data, size, pr) : decode_capabilities(data, pr);
}

int
cdb_decode_capacity(const uint8_t *data, size_t size, struct lun_info *info, bool *ret_thin)
{
    if (size < 12)
        return BOT_EPROTO;
    uint64_t last = get64(data);
    uint32_t block = get32(data + 8);
    if ((block != 512 && block != 4096) || last >= UINT64_MAX / block - 1)
        return BOT_EBLOCKSIZE;
    info->size_bytes = (last + 1) * block;
    info->block_bytes = block;
    *ret_thin = size >= 16 && data[14] & 0x80;
    info->reads_zero_after_unmap = size >= 16 && data[14] & 0x40;
    return 0;
}

static void
copy_text(char *to, const uint8_t *from, size_t size)
{
    for (size_t i = 0; i < size; i++)
        to[i] = isprint(from[i]) ? (char)from[i] : ' ';
    while (size > 0 && to[size - 1] == ' ')
        size--;
    to[size] = '\0';
}

int
cdb_decode_inquiry(const uint8_t *data, size_t size, struct lun_info *info)
{
    if (size < 36)
        return BOT_EPROTO;
    if (data[0] >> 5 != 0)
        return -ENODEV;
    if ((data[0] & 0x1f) != 0)
        return -EMEDIUMTYPE;
    copy_text(info->vendor, data + 8, 8);
    copy_text(info->product, data + 16, 16);
    return 0;
}

/* How well a designator identifies; 0: not at all. */
static unsigned
rank(uint8_t type)
{
    switch (type) {
    case 3:  return 4;      /* NAA */
    case 2:  return 3;      /* EUI-64 */
    case 8:  return 2;      /* SCSI name string */
    case 1:  return 1;      /* T10 vendor */
    default: return 0;
    }
}

/* Products rename the Linux target, but keep its company ID in the NAA name, or its T10 name of the form VENDOR, PRODUCT, ':', SERIAL. */
static bool
is_of_lio(const uint8_t *designator, const char *product)
{
    size_t length = strlen(product);
    const uint8_t *name = designator + 4;
    if ((designator[1] & 0x0f) == 3)
        return designator[3] == 16 && get32(name) >> 4 == 0x6001405;
    return (designator[1] & 0x0f) == 1 && designator[3] > 8 + length && memcmp(name + 8, product, length) == 0 && name[8 + length] == ':';
}

int
cdb_decode_identification(const uint8_t *data, size_t size, struct lun_info *info)
{
    if (size < 4)
        return BOT_EPROTO;
    size_t end = MIN_OF(size, (size_t)4 + get16(data + 2));
    const uint8_t *best = NULL;
    for (size_t at = 4; at + 4 <= end && at + 4 + data[at + 3] <= end; at += 4 + (size_t)data[at + 3]) {
        bool of_unit = (data[at + 1] >> 4 & 3) == 0;
        uint8_t type = data[at + 1] & 0x0f;
        info->is_lio |= of_unit && is_of_lio(data + at, info->product);
        if (of_unit && data[at + 3] > 0 && rank(type) > (best ? rank(best[1] & 0x0f) : 0))
            best = data + at;
    }
    if (!best)
        return -ENOENT;
    size_t length = MIN_OF((size_t)best[3], (size_t)LUN_ID_MAX - 1);
    memset(info->id, 0, sizeof info->id);
    info->id[0] = best[1] & 0x0f;
    memcpy(info->id + 1, best + 4, length);
    info->id_length = (uint16_t)(length + 1);
    return 0;
}

int
cdb_decode_serial(const uint8_t *data, size_t size, struct lun_info *info)
{
    if (size < 4)
        return BOT_EPROTO;
    char serial[33];
    size_t stated = MIN_OF((size_t)get16(data + 2), sizeof serial - 1);
    copy_text(serial, data + 4, MIN_OF(size - 4, stated));
    size_t length = strlen(serial), blank = strspn(serial, " 0");
    if (length == 0 || blank == length)
        return -ENOENT;
    memset(info->id, 0, sizeof info->id);
    info->id[0] = 0x80;
    memcpy(info->id + 1, info->vendor, 8);
    memcpy(info->id + 9, info->product, 16);
    memcpy(info->id + 25, serial, length);
    info->id_length = (uint16_t)(25 + length);
    return 0;
}

int
cdb_decode_limits(const uint8_t *data, size_t size, struct cdb_limits *ret_limits)
{
    if (size < 16)
        return BOT_EPROTO;
    *ret_limits = (struct cdb_limits){ .transfer_max_blocks = get32(data + 8), .caw_max_blocks = data[5] };
    if (size >= 36) {
        ret_limits->unmap_max_blocks = get32(data + 20);
        ret_limits->unmap_granule_blocks = get32(data + 28);
        uint32_t alignment = get32(data + 32);
        ret_limits->unmap_alignment_blocks = alignment >> 31 ? alignment & 0x7fffffff : 0;
    }
    return 0;
}

int
cdb_decode_caching(const uint8_t *data, size_t size, bool *ret_write_cache, bool *ret_fua)
{
    if (size < 4)
        return BOT_EPROTO;
    size_t at = 4 + (size_t)data[3];
    if (at + 3 > size || (data[at] & 0x3f) != 0x08)
        return BOT_EPROTO;
    *ret_write_cache = data[at + 2] & 1 << 2;
    *ret_fua = data[2] & 1 << 4;
    return 0;
}

/* --- outcomes -------------------------------------------------------------------------------------------------------------------- */

void
scsi_parse_sense(const uint8_t *sense, size_t size, uint8_t *ret_key, uint16_t *ret_ascq)
{
    *ret_key = 0;
    *ret_ascq = 0;
    uint8_t format = size > 0 ? sense[0] & 0x7f : 0;
    uint8_t deferred = format == 0x71 || format == 0x73 ? SCSI_DEFERRED : 0;
    if ((format == 0x70 || format == 0x71) && size >= 3) {
        *ret_key = deferred | (sense[2] & 0x0f);
        *ret_ascq = size >= 14 ? get16(sense + 12) : 0;
    } else if ((format == 0x72 || format == 0x73) && size >= 4) {
        *ret_key = deferred | (sense[1] & 0x0f);
        *ret_ascq = get16(sense + 2);
    }
}

static struct scsi_outcome
failed(int error)
{
    return (struct scsi_outcome){ .kind = SCSI_FAILED, .error = error };
}

static struct scsi_outcome
attention(uint16_t ascq)
{
    struct scsi_outcome o = { .kind = SCSI_ATTENTION };
    switch (ascq) {
    case 0x2a03: case 0x2a04: case 0x2a05:
        o.events = 1u << LUN_EVENT_REGISTRATIONS_LOST;
        break;
    case 0x2a06: case 0x2a07:
        o.access_changes = true;
        break;
    case 0x2a09:
        o.events = 1u << LUN_EVENT_CAPACITY_CHANGED;
        break;
    case 0x3807:
        o.events = 1u << LUN_EVENT_SPACE_LOW;
        break;
    case 0x2907:            /* this nexus was lost: our commands have ended; nobody else's rights have changed */
        o.reset = true;
        break;
    default:
        if (ascq >> 8 == 0x29) {
            o.events = 1u << LUN_EVENT_RESET;
            o.reset = true;
        }
    }
    return o;
}

static int
illegal_request(enum lun_op op, uint16_t ascq)
{
    bool plain = op == LUN_READ || op == LUN_WRITE;
    switch (ascq) {
    case 0x2000:            /* invalid operation code */
        return -EOPNOTSUPP;
    case 0x2100:            /* block address out of range */
        return -ERANGE;
    case 0x2500:            /* logical unit not supported */
        return -ENODEV;
    case 0x2604:            /* invalid release of a reservation */
        return -EINVAL;
    case 0x5504:            /* insufficient registration resources */
        return -ENOSPC;
    default:                /* an invalid field: a variant of the command that is not known there */
        return plain ? -EINVAL : -EOPNOTSUPP;
    }
}

/* Most of what keeps a unit from being ready passes by itself, but for what an administrator has to do. */
static struct scsi_outcome
not_ready(uint16_t ascq)
{
    switch (ascq) {
    case 0x040b: case 0x040c:       /* the target port is in standby, or unavailable */
        return (struct scsi_outcome){ .kind = SCSI_STANDBY };
    case 0x040a:                    /* asymmetric access in transition */
        return (struct scsi_outcome){ .kind = SCSI_BUSY, .access_changes = true };
    case 0x0401:                    /* becoming ready */
    case 0x0404: case 0x0405: case 0x0406: case 0x0407: case 0x0408: case 0x0409:   /* formats, rebuilds, tests itself ... */
    case 0x0411: case 0x041a:       /* spins up, starts or stops */
    case 0x0414:                    /* allocates space */
    case 0x041b: case 0x041d:       /* sanitizes, is being configured */
        return (struct scsi_outcome){ .kind = SCSI_BUSY };
    default:
        return failed(-EIO);
    }
}

/* Medium errors of one block: unrecovered read error, no address mark, no data mark.  Others are of the whole unit. */
static bool
is_lost_block(uint16_t ascq)
{
    return ascq >> 8 == 0x11 || ascq >> 8 == 0x13 || ascq >> 8 == 0x14;
}

/* Of an earlier command, which was confirmed before it had reached the medium.  Unless that was put right since, it never will. */
static struct scsi_outcome
deferred(uint8_t key)
{
    bool recovered = key <= 0x1;
    return (struct scsi_outcome){ .kind = SCSI_ATTENTION, .events = recovered ? 0 : 1u << LUN_EVENT_WRITES_LOST };
}

/* Of a medium, or of the unit.  What a flush could not write the array may forget: the next one would be good. */
static struct scsi_outcome
broken(enum lun_op op, int error)
{
    return (struct scsi_outcome){ .kind = SCSI_FAILED, .error = error, .events = op == LUN_FLUSH ? 1u << LUN_EVENT_WRITES_LOST : 0 };
}

static struct scsi_outcome
check_condition(enum lun_op op, uint8_t key, uint16_t ascq)
{
    if (key & SCSI_DEFERRED && key != (SCSI_DEFERRED | 0x6))
        return deferred(key & 0x0f);
    switch (key & 0x0f) {
    case 0x0:               /* no sense: it has ended, and nothing says how */
        return (struct scsi_outcome){ .kind = SCSI_ABORTED };
    case 0x1:               /* recovered error */
        return (struct scsi_outcome){ .kind = SCSI_DONE };
    case 0x2:               /* 08/xx: LIO's answer to any error of its backing store */
        return ascq >> 8 == 0x08 ? broken(op, -EIO) : not_ready(ascq);
    case 0x3:
        return broken(op, op == LUN_READ && is_lost_block(ascq) ? BOT_EMEDIUM : -EIO);
    case 0x4:
        return broken(op, -EIO);
    case 0x5:
        return failed(illegal_request(op, ascq));
    case 0x6:
        return attention(ascq);
    case 0x7:               /* data protect; 27/07: space allocation failed */
        return ascq == 0x2707 ? broken(op, -ENOSPC) : failed(-EROFS);
    case 0xb:
        return (struct scsi_outcome){ .kind = SCSI_ABORTED };
    case 0xe:
        return failed(op == LUN_CAW ? BOT_EMISCOMPARE : -EIO);
    default:
        return failed(-EIO);
    }
}

struct scsi_outcome
scsi_outcome_of(enum lun_op op, uint8_t status, uint8_t sense_key, uint16_t ascq)
{
    switch (status) {
    case 0x00: case 0x04:
        return (struct scsi_outcome){ .kind = SCSI_DONE };
    case 0x02:
        return check_condition(op, sense_key, ascq);
    case 0x08: case 0x28:   /* busy, task set full */
        return (struct scsi_outcome){ .kind = SCSI_BUSY };
    case 0x18:
        return failed(BOT_ERESERVED);
    case 0x40:
        return (struct scsi_outcome){ .kind = SCSI_ABORTED };
    default:
        return failed(-EIO);
    }
}

bool
cdb_needs_active_path(const uint8_t *cdb)
{
    switch (cdb[0]) {
    case 0x12: case 0x1a: case 0x5e: case 0x5f: case 0x9e:      /* INQUIRY, MODE SENSE, PERSISTENT RESERVE, READ CAPACITY */
    case 0xa3:                                                  /* REPORT TARGET PORT GROUPS */
        return false;
    default:
        return true;
    }
}
