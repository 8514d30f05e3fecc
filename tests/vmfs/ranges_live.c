/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The damage happens under a host that has the volume mounted and goes on using it.  Its operations
 * may fail, but must neither return wrong data nor make the damage worse.
 */
#include "tests/test.h"
#include "tests/vmfs/ranges.h"

#include "base/scope.h"
#include "vmfs/format/logbook.h"

#include <string.h>

#define HOST 3U
#define LIVE_UNITS 8U

/* Reads some units of every 'step'th file. */
static void
read_files(struct mount_host *host, const struct census *census, unsigned step)
{
    uint8_t data[VMFS_UNIT_BYTES] __attribute__((aligned(4096)));

    for (unsigned i = 1; i < census->file_count; i += step) {
        const struct census_file *file = &census->files[i];
        struct vmfs_inode *inode;
        if (vmfs_walk(host->vol, file->path + 1, &inode))
            continue;

        for (size_t n = 0; n < census->unit_count; n += 7) {
            const struct unit *unit = &census->units[n];
            if (unit->file != file || unit->epoch)
                continue;
            if (ranges_hit(unit->block << VMFS_BLOCK_SHIFT, VMFS_UNIT_BYTES))
                continue;

            ssize_t got = vmfs_read(inode, unit->offset, data, sizeof data);
            if (got < 0)
                break;
            assert_int_equal(got, sizeof data);
            assert_memory_equal(data, &unit->stamp, sizeof unit->stamp);
        }
        vmfs_inode_put(inode);
    }
}

/* Allocates, so that the host has dirty blocks and needs its groups. */
static void
write_more(struct vmfs_inode *file, uint64_t first)
{
    static const uint8_t zeros[VMFS_UNIT_BYTES] __attribute__((aligned(4096)));

    for (uint64_t i = first; i < first + LIVE_UNITS; i++)
        if (vmfs_write(file, i << 20, zeros, sizeof zeros) < 0)
            return;
    (void)!vmfs_fsync(file, false);
}

void
ranges_damage_live(struct ram_lun *ram, const struct census *census, const struct damage *damage)
{
    struct mount_host host;
    mount_up(&host, ram, HOST);
    read_files(&host, census, 2);
    struct vmfs_inode *file = mount_make(host.root, "live", S_IFREG | 0600);
    write_more(file, 0);

    ranges_damage(damage);
    read_files(&host, census, 1);
    write_more(file, LIVE_UNITS);

    vmfs_inode_put(file);
    vmfs_inode_put(host.root);
    (void)!vmfs_unmount(host.vol);
    fake_lockspace_detach(&ram->lun);
}

static void
add_doubts(struct vmfs_volume *vol, struct outcome *outcome)
{
    CLEANUP_FREE struct vmfs_logbooks *books = NULL;
    assert_int_equal(vmfs_logbooks_read(vol->queue, &vol->super, &books), 0);

    for (unsigned i = 0; i < books->of[0].doubt_count; i++) {
        const struct vmfs_doubt *doubt = &books->of[0].doubts[i];
        outcome->losses[outcome->loss_count++] = (struct repair_loss){ .inode = doubt->inode,
                                                                       .offset = doubt->offset,
                                                                       .length = doubt->length };
    }
}

void
ranges_recover(struct ram_lun *ram, bool must, struct outcome *outcome)
{
    struct vmfs_mount_options options = { .host_name = "test", .lock_timeout_ms = 100 };
    struct vmfs_volume *vol;

    memset(options.host_uuid, HOST + 1, sizeof options.host_uuid);
    if (vmfs_mount(&ram->lun, &options, &vol, NULL, 0) == 0) {
        outcome->was_recovered = fake_lockspace_recover(vol->ls, 0) == 0;
        add_doubts(vol, outcome);
        (void)!vmfs_unmount(vol);
    }
    fake_lockspace_detach(&ram->lun);
    assert_true(outcome->was_recovered || !must);
}
