/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 *      birth          1 ... origin_epoch ...... shared_epoch ...... epoch
 *      belongs to     the origin       snapshots (and the head)     the head alone
 *      when let go    nothing          head's dead list             freed
 */
#include "vmfs/tree/dead.h"

#include <endian.h>

struct vmfs_list
vmfs_dead_list(const struct vmfs_tree *tree)
{
    return (struct vmfs_list){
        .vol = tree->vol,
        .lock = tree->lock,
        .owner = le64toh(tree->inode->header->owner),
        .holder = tree->inode,
        .offset = offsetof(struct vmfs_disk_inode, dead),
    };
}

int
vmfs_dead_free(struct vmfs_tx *tx, const struct vmfs_tree *tree, const struct vmfs_disk_run *run)
{
    uint64_t start = le64toh(run->start), clusters = le64toh(tree->inode->inode->clusters);
    uint32_t count = le32toh(run->count);

    if (run->kind == htole32(VMFS_RUN_NODE))
        return vmfs_free_node(tx, start);
    if (run->kind != htole32(VMFS_RUN_CLUSTERS) || count > clusters)
        return BOT_ECORRUPT;
    vmfs_tx_set(tx, tree->inode, inode->clusters, htole64(clusters - count));
    return vmfs_free_clusters(tx, start, count);
}

int
vmfs_dead_release(struct vmfs_tx *tx, const struct vmfs_tree *tree, enum vmfs_run_kind kind, uint64_t start,
                  uint32_t count, uint32_t birth)
{
    const struct vmfs_disk_inode *inode = tree->inode->inode;
    const struct vmfs_disk_run run = {
        .start = htole64(start),
        .count = htole32(count),
        .birth = htole32(birth),
        .kind = htole32(kind),
    };

    if (birth == 0 || birth > le32toh(inode->epoch))
        return BOT_ECORRUPT;
    if (birth <= le32toh(inode->origin_epoch))
        return 0;
    if (birth > le32toh(inode->shared_epoch))
        return vmfs_dead_free(tx, tree, &run);
    struct vmfs_list dead = vmfs_dead_list(tree);
    int err = vmfs_list_append(tx, &dead, &run);
    if (!err && kind == VMFS_RUN_CLUSTERS)
        vmfs_tx_set(tx, tree->inode, inode->dead_clusters, htole64(le64toh(inode->dead_clusters) + count));
    return err;
}
