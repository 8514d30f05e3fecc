/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What an NVMe namespace is, and whether a path leads to it. */
#include "lun/block/block.h"

#include "base/scope.h"
#include "base/text.h"
#include "lun/backend.h"
#include "lun/block/nvme_paths.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/nvme_ioctl.h>
#include <nvme/types.h>
#include <string.h>
#include <sys/ioctl.h>

#define TRANSFER_MAX (16U << 20)
#define QUIESCE_TIME_AT 386 /* CQT of Identify Controller, which libnvme 1.3 lacks */
#define KAS_UNIT_MS 100

static int
ask(int fd, struct nvme_passthru_cmd *command)
{
    int status = ioctl(fd, NVME_IOCTL_ADMIN_CMD, command);
    struct scsi_outcome o = nvme_outcome_of(LUN_CHECK, status < 0 ? -errno : status);
    return o.kind == SCSI_DONE || o.kind == SCSI_FAILED ? o.error : -ECONNABORTED;
}

static int
identify(int fd, uint32_t nsid, enum nvme_identify_cns what, void *to)
{
    struct nvme_passthru_cmd command = {
        .opcode = nvme_admin_identify,
        .nsid = nsid,
        .addr = (uintptr_t)to,
        .data_len = NVME_PAGE_BYTES,
        .cdw10 = what,
    };

    memset(to, 0, NVME_PAGE_BYTES);
    return ask(fd, &command);
}

static int
ask_keep_alive(int fd, struct nvme_times *times)
{
    struct nvme_passthru_cmd command = { .opcode = nvme_admin_get_features,
                                         .cdw10 = NVME_FEAT_FID_KATO };
    int error = ask(fd, &command);
    times->keep_alive_ms = error ? 0 : command.result;
    return error == -EINVAL || error == -EOPNOTSUPP ? 0 : error;
}

static int
ask_controller(int fd, struct block_nvme *nvme, struct lun_info *info)
{
    _Alignas(NVME_PAGE_BYTES) struct nvme_id_ctrl controller;
    const uint8_t *quiesce = (const uint8_t *)&controller + QUIESCE_TIME_AT;

    int error = identify(fd, 0, NVME_IDENTIFY_CNS_CTRL, &controller);

    text_copy(info->vendor, "NVMe");
    memcpy(info->product, controller.mn, sizeof info->product - 1);
    for (size_t n = strlen(info->product); n && info->product[n - 1] == ' '; n--)
        info->product[n - 1] = '\0';

    info->volatile_cache = controller.vwc & NVME_CTRL_VWC_PRESENT;
    info->can_unmap = le16toh(controller.oncs) & NVME_CTRL_ONCS_DSM;
    nvme->times.quiesce_ms = quiesce[0] | (uint32_t)quiesce[1] << 8;
    nvme->times.granularity_ms = le16toh(controller.kas) * KAS_UNIT_MS;

    if (!error && !info->id_length)
        error = nvme_make_identity((const uint8_t *)&controller, nvme->nsid, info);
    if (error || !controller.kas)
        return error;
    return ask_keep_alive(fd, &nvme->times);
}

/* Before NVMe 1.3 there is no list of descriptors.  One is then made from 'space'. */
static int
ask_identity(int fd, uint32_t nsid, const struct nvme_id_ns *space, struct lun_info *info)
{
    _Alignas(NVME_PAGE_BYTES) uint8_t list[NVME_PAGE_BYTES];
    uint8_t old[32] = { NVME_NIDT_NGUID, 16, [20] = NVME_NIDT_EUI64, 8 };

    int error = identify(fd, nsid, NVME_IDENTIFY_CNS_NS_DESC_LIST, list);
    if (!error)
        return nvme_decode_identity(list, sizeof list, info);
    if (error != -EINVAL && error != -EOPNOTSUPP)
        return error;

    memcpy(old + 4, space->nguid, sizeof space->nguid);
    memcpy(old + 24, space->eui64, sizeof space->eui64);
    return nvme_decode_identity(old, sizeof old, info);
}

static int
ask_namespace(int fd, struct block_nvme *nvme, struct lun_info *info)
{
    _Alignas(NVME_PAGE_BYTES) struct nvme_id_ns space;

    int nsid = ioctl(fd, NVME_IOCTL_ID);
    if (nsid == -1)
        return errno == EAGAIN ? -ENODEV : -errno;
    nvme->nsid = (uint32_t)nsid;

    int error = identify(fd, nvme->nsid, NVME_IDENTIFY_CNS_NS, &space);
    if (error)
        return error;

    const struct nvme_lbaf *format = &space.lbaf[(space.flbas & 0x0f) | (space.flbas & 0x60) >> 1];
    if ((format->ds != 9 && format->ds != 12) || format->ms)
        return BOT_EBLOCKSIZE;

    info->block_bytes = 1U << format->ds;
    info->size_bytes = le64toh(space.nsze) << format->ds;
    if (space.nsfeat & NVME_NS_FEAT_IO_OPT)
        info->unmap_granule_bytes = (le16toh(space.npdg) + 1ULL) << format->ds;
    nvme->capabilities = space.rescap;

    return ask_identity(fd, nvme->nsid, &space, info);
}

static const char *
reason_for(int error)
{
    switch (error) {
    case BOT_EIDENTITY:
        return "the namespace has no NGUID, UUID, EUI-64 or serial number";
    case BOT_EBLOCKSIZE:
        return "its blocks must have 512 or 4096 bytes, and no metadata";
    case -ENODEV:
        return "no path is usable; see nvme list-subsys";
    default:
        return bot_strerror(error);
    }
}

/* Deallocation is only advice, so 'reads_zero_after_unmap' stays false. */
int
block_nvme_look(struct block_lun *lun, struct lun_info *ret_info, char *why, size_t why_size)
{
    struct lun_info info = { .reach = LUN_REACH_BLOCK, .path_count = 1, .is_nvme = true };
    struct multipath map;

    CLEANUP_CLOSE int fd = open(lun->node, O_RDONLY | O_CLOEXEC);
    int error = fd < 0 ? -errno : nvme_paths_read(lun->lun.device, &map);
    if (fd >= 0 && !error) {
        info.nvme_path_count = (uint8_t)map.path_count;
        info.kernel_resends = map.nvme.host_id[0]; /* PCI Express stops the controller first */
        error = ask_namespace(fd, &lun->nvme, &info);
    }
    /* A namespace without an identity gets one from its controller. */
    if (!error || error == BOT_EIDENTITY)
        error = ask_controller(fd, &lun->nvme, &info);
    if (error)
        return lun_why(why, why_size, error, "%s: %s", lun->node, reason_for(error));

    info.fua_works = !info.volatile_cache || lun->lun.trust_fua;
    info.io_unbounded = true;
    info.transfer_max_bytes = TRANSFER_MAX;
    info.drain_ms = LUN_DRAIN_MS;
    *ret_info = info;
    return 0;
}

bool
block_nvme_is_accessible(struct block_lun *lun)
{
    struct multipath map;
    if (nvme_paths_read(lun->lun.device, &map))
        return false;

    bool is_bounded = map.nvme.keep_alive_s != MULTIPATH_NEVER; /* else there is an alarm */
    uint32_t ms = nvme_lost_ms(&lun->nvme.times, is_bounded ? 1000 * map.nvme.keep_alive_s : 0);
    if (lun->lost_ms < ms)
        lun->lost_ms = ms;
    return map.nvme.is_accessible;
}
