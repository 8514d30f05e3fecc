/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "lun/block/nvme_step.h"

#include "base/scope.h"
#include "base/siphash.h"

#include <endian.h>
#include <errno.h>
#include <nvme/types.h>
#include <string.h>

#define KEEP_ALIVES 3 /* until a controller has noticed that its host is gone */
#define STATUS_MASK 0x7ff
#define MEDIA(code) (NVME_SCT_MEDIA << NVME_SCT_SHIFT | (code))
#define PATH(code) (NVME_SCT_PATH << NVME_SCT_SHIFT | (code))

static const struct {
    int status;
    enum scsi_kind kind;
    int error;
} outcomes[] = {
    { NVME_SC_SUCCESS, SCSI_DONE },
    { NVME_SC_RESERVATION_CONFLICT, SCSI_FAILED, BOT_ERESERVED },
    { NVME_SC_INVALID_OPCODE, SCSI_FAILED, -EOPNOTSUPP },
    { NVME_SC_INVALID_FIELD, SCSI_FAILED, -EINVAL },
    { NVME_SC_HOSTID_FORMAT, SCSI_FAILED, -EINVAL },
    { NVME_SC_INVALID_NS, SCSI_FAILED, -ENODEV },
    { NVME_SC_LBA_RANGE, SCSI_FAILED, -ERANGE },
    { NVME_SC_CAP_EXCEEDED, SCSI_FAILED, -ENOSPC },
    { NVME_SC_NS_WRITE_PROTECTED, SCSI_FAILED, -EROFS },
    { NVME_SC_NS_NOT_READY, SCSI_BUSY },
    { PATH(NVME_SC_ANA_PERSISTENT_LOSS), SCSI_STANDBY },
    { PATH(NVME_SC_ANA_INACCESSIBLE), SCSI_STANDBY },
    { PATH(NVME_SC_ANA_TRANSITION), SCSI_STANDBY },
    { -EAGAIN, SCSI_FAILED, -ENODEV }, /* the kernel has no usable path */
    { -ENODEV, SCSI_FAILED, -ENODEV },
    { -EACCES, SCSI_FAILED, -EACCES },
    { -EINVAL, SCSI_FAILED, -EINVAL },
    { -ENOMEM, SCSI_FAILED, -ENOMEM },
};

struct scsi_outcome
nvme_outcome_of(enum lun_op op, int status)
{
    int code = status < 0 ? status : status & STATUS_MASK;
    for (size_t i = 0; i < ARRAY_SIZE(outcomes); i++)
        if (outcomes[i].status == code)
            return (struct scsi_outcome){ .kind = outcomes[i].kind, .error = outcomes[i].error };

    if (code < 0 || code >> NVME_SCT_SHIFT == NVME_SCT_PATH)
        return (struct scsi_outcome){ .kind = SCSI_LOST };
    if (code >> NVME_SCT_SHIFT != NVME_SCT_MEDIA) {
        bool may_retry = !(status & NVME_SC_DNR);
        return (struct scsi_outcome){ .kind = SCSI_ABORTED, .error = may_retry ? 0 : -EIO };
    }

    bool is_unreadable = op == LUN_READ && code == MEDIA(NVME_SC_READ_ERROR);
    return (struct scsi_outcome){ .kind = SCSI_FAILED,
                                  .error = is_unreadable ? BOT_EMEDIUM : -EIO };
}

static const enum lun_pr_type types[] = {
    [NVME_RESERVATION_RTYPE_WE] = LUN_PR_WRITE_EXCLUSIVE,
    [NVME_RESERVATION_RTYPE_EA] = LUN_PR_EXCLUSIVE_ACCESS,
    [NVME_RESERVATION_RTYPE_WERO] = LUN_PR_WRITE_EXCLUSIVE_REGISTRANTS_ONLY,
    [NVME_RESERVATION_RTYPE_EARO] = LUN_PR_EXCLUSIVE_ACCESS_REGISTRANTS_ONLY,
    [NVME_RESERVATION_RTYPE_WEAR] = LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS,
    [NVME_RESERVATION_RTYPE_EAAR] = LUN_PR_EXCLUSIVE_ACCESS_ALL_REGISTRANTS,
};

unsigned
nvme_type_of(enum lun_pr_type type)
{
    for (unsigned i = 1; i < ARRAY_SIZE(types); i++)
        if (types[i] == type)
            return i;
    return 0;
}

/* The header is as long as an entry, in both formats. */
static struct nvme_registered_ctrl_ext
entry_at(const uint8_t *data, bool is_extended, size_t n)
{
    struct nvme_registered_ctrl_ext entry = { 0 };
    struct nvme_registered_ctrl brief;

    if (is_extended) {
        memcpy(&entry, data + (n + 1) * sizeof entry, sizeof entry);
        return entry;
    }

    memcpy(&brief, data + (n + 1) * sizeof brief, sizeof brief);
    memcpy(entry.hostid, &brief.hostid, sizeof brief.hostid);
    entry.rcsts = brief.rcsts;
    entry.rkey = brief.rkey;
    return entry;
}

/* Some arrays list a host once for each of its controllers, which come and go. */
static bool
is_repeated(const uint8_t *data, bool is_extended, size_t n)
{
    struct nvme_registered_ctrl_ext entry = entry_at(data, is_extended, n);
    while (n--) {
        struct nvme_registered_ctrl_ext other = entry_at(data, is_extended, n);
        if (other.rkey == entry.rkey && !memcmp(other.hostid, entry.hostid, sizeof entry.hostid))
            return true;
    }
    return false;
}

int
nvme_decode_report(const uint8_t *data, size_t size, bool is_extended, struct lun_pr *pr)
{
    struct nvme_resv_status head;
    size_t step = is_extended ? sizeof head.regctl_eds[0] : sizeof head.regctl_ds[0];

    if (size < step)
        return BOT_EPROTO;

    memcpy(&head, data, step);
    size_t count = head.regctl[0] | (size_t)head.regctl[1] << 8;
    if (head.rtype >= ARRAY_SIZE(types))
        return BOT_EPROTO;
    if (count > LUN_PR_KEYS_MAX || (count + 1) * step > size)
        return -EOVERFLOW;

    *pr = (struct lun_pr){ .keys = pr->keys, .held = head.rtype, .type = types[head.rtype] };
    pr->generation = le32toh(head.gen);
    pr->aptpl_active = head.ptpls & 1;

    for (size_t n = 0; n < count; n++) {
        struct nvme_registered_ctrl_ext entry = entry_at(data, is_extended, n);
        bool is_holder = (entry.rcsts & 1) && pr->held;
        if (is_holder && head.rtype < NVME_RESERVATION_RTYPE_WEAR) /* else all hosts hold it */
            pr->key = le64toh(entry.rkey);
        if (pr->keys)
            pr->keys[pr->key_count] = le64toh(entry.rkey);
        if (!is_repeated(data, is_extended, n))
            pr->key_count++;
    }
    return 0;
}

int
nvme_decode_identity(const uint8_t *data, size_t size, struct lun_info *info)
{
    /* 'designator' is SCSI's type for the same kind of name (SPC-5, 7.7.6). */
    static const struct {
        uint8_t type, length, designator;
    } kinds[] = { { NVME_NIDT_NGUID, 16, 2 },
                  { NVME_NIDT_UUID, 16, 10 },
                  { NVME_NIDT_EUI64, 8, 2 } };
    static const uint8_t zero[16];
    const size_t head = sizeof(struct nvme_ns_id_desc);

    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        uint8_t length = kinds[i].length;
        for (size_t at = 0; at + head + length <= size && data[at + 1]; at += head + data[at + 1]) {
            const uint8_t *name = data + at + head;
            if (data[at] != kinds[i].type || data[at + 1] != length || !memcmp(name, zero, length))
                continue;

            info->id[0] = kinds[i].designator;
            memcpy(info->id + 1, name, length);
            info->id_length = length + 1;
            return 0;
        }
    }
    return BOT_EIDENTITY;
}

int
nvme_make_identity(const uint8_t *controller, uint32_t nsid, struct lun_info *info)
{
    static const uint8_t key[16] = "botella nvme id";
    const size_t serial = offsetof(struct nvme_id_ctrl, sn);
    const size_t model = offsetof(struct nvme_id_ctrl, mn);
    const size_t length = model - serial;
    uint64_t rest[] = { htole64(siphash24(key, controller + model, 40)),
                        htole64((uint64_t)nsid << 16 | controller[1] << 8 | controller[0]) };

    bool has_serial = false;
    for (size_t at = serial; at < model; at++)
        has_serial |= controller[at] > '0';

    info->id[0] = 0; /* vendor specific */
    memcpy(info->id + 1, controller + serial, length);
    memcpy(info->id + 1 + length, rest, sizeof rest);
    info->id_length = 1 + length + sizeof rest;
    return has_serial ? 0 : BOT_EIDENTITY;
}

uint32_t
nvme_lost_ms(const struct nvme_times *times, uint32_t requested_ms)
{
    uint64_t step = MAX_OF(times->granularity_ms, 1U);
    uint64_t ms = MAX_OF((requested_ms + step - 1) / step * step, (uint64_t)times->keep_alive_ms);
    return (uint32_t)MIN_OF(KEEP_ALIVES * ms + times->quiesce_ms, (uint64_t)UINT32_MAX);
}
