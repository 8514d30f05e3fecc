/* SPDX-License-Identifier: GPL-2.0-or-later */
/* FUSE: how recent the state must be that a request reads (vmfs/as_of.h). */
#include "vmfs/mount/fuse_data.h"

#include "base/clock.h"
#include "base/read_batch.h"
#include "base/scope.h"
#include "vmfs/as_of.h"
#include "vmfs/core.h"
#include "vmfs/guest/guest_find.h"
#include "vmfs/inode/name.h"
#include "vmfs/inode/read_ahead.h"

#include <errno.h>

/* Of the request that this thread serves. */
static _Thread_local uint32_t reader;     /* the calling thread, if it may be scanning */
static _Thread_local bool is_from_a_scan; /* the request's instant is that of a scan */

static bool
is_qemu_reaching_disk(struct fuse_nodes *nodes, const struct fuse_in_header *header)
{
    uint64_t number = header->nodeid == FUSE_ROOT_ID ? vmfs_root(nodes->vol) : header->nodeid;
    const char *name = header->opcode == FUSE_LOOKUP ? (const char *)(header + 1) : NULL;
    bool is_qemu = header->uid == READ_BATCH_QEMU_UID ||
                   header->uid - READ_BATCH_ZONE_UID_FIRST < READ_BATCH_ZONE_UIDS;
    if (!is_qemu)
        return false;

    return vmfs_guest_is_on_path(nodes->vol, number, vmfs_fuse_generation(nodes, number), name);
}

static bool
reads_names_or_attributes(const struct fuse_request *request)
{
    const struct fuse_in_header *header = fuse_request_header(request);
    uint32_t opcode = header->opcode;
    return opcode == FUSE_LOOKUP || opcode == FUSE_GETATTR || opcode == FUSE_GETXATTR ||
           opcode == FUSE_READDIR || opcode == FUSE_READLINK || fuse_statx_is(request);
}

static uint64_t
instant_of(struct fuse_nodes *nodes, const struct fuse_request *request, bool may_wait)
{
    const struct fuse_in_header *header = fuse_request_header(request);
    uint32_t opcode = header->opcode;
    uint64_t now_ns = clock_now_ns();

    if (!reads_names_or_attributes(request)) {
        fuse_scan_end(&nodes->scans, header->pid);
        bool opens = opcode == FUSE_OPEN || opcode == FUSE_OPENDIR || opcode == FUSE_READ;
        return opens ? fuse_batch_files_as_of(&nodes->batches, header->pid, now_ns) : 0;
    }

    reader = header->pid;
    uint64_t scan_ns = fuse_scan_request(&nodes->scans, reader, now_ns);
    if (opcode == FUSE_READDIR || opcode == FUSE_READLINK)
        return 0;
    if (may_wait && is_qemu_reaching_disk(nodes, header))
        return VMFS_ANY_TIME;

    uint64_t batch_ns = fuse_batch_as_of(&nodes->batches, reader, now_ns);
    is_from_a_scan = scan_ns < batch_ns;
    return MIN_OF(scan_ns, batch_ns);
}

void
fuse_instant_begin(struct fuse_nodes *nodes, const struct fuse_request *request, bool may_wait)
{
    vmfs_set_as_of(instant_of(nodes, request, may_wait));
}

void
fuse_instant_answered(struct fuse_nodes *nodes)
{
    if (reader)
        fuse_scan_answered(&nodes->scans, reader, clock_now_ns());
}

void
fuse_instant_end(void)
{
    reader = 0;
    is_from_a_scan = false;
    vmfs_set_as_of(0);
}

/* Gives this request the instant that it would have without a scan.  Returns the present time. */
static uint64_t
leave_scan(struct fuse_nodes *nodes)
{
    uint64_t now_ns = clock_now_ns();
    vmfs_set_as_of(fuse_batch_as_of(&nodes->batches, reader, now_ns));
    is_from_a_scan = false;
    return now_ns;
}

static int
find_entry(struct fuse_nodes *nodes, struct vmfs_inode *dir, const char *name,
           struct vmfs_dirent *ret_entry)
{
    int err = vmfs_name_find(dir, name, ret_entry);
    if (!reader || (err && err != -ENOENT))
        return err;

    enum fuse_scan_step step = fuse_scan_lookup(&nodes->scans, reader, vmfs_inode_number(dir),
                                                err ? 0 : ret_entry->cookie);
    if (step == FUSE_SCAN_GO_ON || (step == FUSE_SCAN_ENDED && !is_from_a_scan))
        return err;
    if (step == FUSE_SCAN_READ_AHEAD && vmfs_in_hurry())
        return -EAGAIN;

    uint64_t now_ns = leave_scan(nodes);
    if (step == FUSE_SCAN_READ_AHEAD)
        fuse_scan_ahead(&nodes->scans, reader, vmfs_read_ahead_entries(dir, ret_entry->cookie),
                        now_ns);
    return vmfs_name_find(dir, name, ret_entry);
}

int
fuse_instant_lookup(struct fuse_nodes *nodes, struct vmfs_inode *dir, const char *name,
                    struct vmfs_inode **ret_inode)
{
    struct vmfs_dirent entry;
    int err = find_entry(nodes, dir, name, &entry);
    if (err)
        return err;
    return vmfs_inode_get(nodes->vol, entry.inode, entry.generation, ret_inode);
}
