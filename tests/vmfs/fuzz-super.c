/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Fuzz target for the superblock, up to where a volume would be mounted: the input is a list of changes, three bytes each (le16
 * offset, the byte to put there), to one of the three copies of a good one in turn; checksums are put right afterwards, but not for
 * an odd number of changes.  What is found and judged fit must be what was written, field for field, and lie on the LUN.
 */
#include "tests/fuzz.h"

#include "base/scope.h"
#include "tests/vmfs/sample.h"
#include "vmfs/format/super.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

static struct vmfs_super super;
static uint8_t copies[VMFS_SUPER_COPIES][VMFS_BLOCK_BYTES];

/* --- a LUN that has nothing but the copies ------------------------------------------------------------------------------------ */

static void
read_block(uint64_t offset, uint8_t *to)
{
    memset(to, 0, VMFS_BLOCK_BYTES);
    for (unsigned n = 0; n < VMFS_SUPER_COPIES; n++)
        if (offset == vmfs_super_offset(n, super.size_bytes))
            memcpy(to, copies[n], VMFS_BLOCK_BYTES);
}

static void
fuzz_submit(struct lun_queue *queue, struct lun_io *io)
{
    uint64_t done = 0;
    (void)queue;
    assert(io->op == LUN_READ);
    if (io->offset % VMFS_BLOCK_BYTES) {    /* the size in a superblock with features of the future can be anything */
        io->done(io, -EINVAL);
        return;
    }
    for (int i = 0; i < io->iovcnt; i++) {
        assert(io->iov[i].iov_len % VMFS_BLOCK_BYTES == 0);
        for (uint64_t at = 0; at < io->iov[i].iov_len; at += VMFS_BLOCK_BYTES, done += VMFS_BLOCK_BYTES) {
            assert(io->offset + done < super.size_bytes);
            read_block(io->offset + done, (uint8_t *)io->iov[i].iov_base + at);
        }
    }
    io->done(io, (int)done);
}

static const struct lun_ops fuzz_ops = { .name = "fuzz", .submit = fuzz_submit };
static struct lun fuzz_lun = { .ops = &fuzz_ops };
static struct lun_queue fuzz_queue = { .ops = &fuzz_ops, .lun = &fuzz_lun };

/* --- one run -------------------------------------------------------------------------------------------------------------------- */

static void
change_copies(const uint8_t *data, size_t size)
{
    for (unsigned n = 0; n < VMFS_SUPER_COPIES; n++)
        vmfs_super_encode(&super, vmfs_super_offset(n, super.size_bytes), copies[n]);
    size_t changes = size / 3;
    for (size_t i = 0; i < changes; i++, data += 3)
        copies[i % VMFS_SUPER_COPIES][(data[0] | data[1] << 8) % VMFS_BLOCK_BYTES] = data[2];
    for (unsigned n = 0; n < VMFS_SUPER_COPIES && changes % 2 == 0; n++)
        vmfs_block_seal(copies[n]);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct vmfs_super found;
    struct vmfs_super_copy known[VMFS_SUPER_COPIES];
    char why[256] = "";
    if (!super.size_bytes)
        sample_super(&super);
    change_copies(data, size);
    int error = vmfs_super_find(&fuzz_queue, super.size_bytes, &found, known, why, sizeof why);
    if (error) {
        assert(why[0]);
        return 0;
    }
    struct lun_info info = { .size_bytes = super.size_bytes, .block_bytes = 512 };
    bool read_only, same = false;
    if (vmfs_super_judge(&found, &info, &read_only, why, sizeof why))
        return 0;
    uint64_t end = VMFS_GROUPS_OFFSET + ((uint64_t)found.group_count * found.group_clusters << found.cluster_shift);
    assert(end <= found.size_bytes && found.size_bytes <= info.size_bytes);
    assert(found.slot_count >= 1 && found.slot_count <= VMFS_SLOTS_MAX);
    for (unsigned n = 0; n < VMFS_SUPER_COPIES; n++) {
        uint8_t again[VMFS_BLOCK_BYTES];
        vmfs_super_encode(&found, known[n].offset, again);
        same = same || (known[n].error == 0 && memcmp(again, copies[n], sizeof again) == 0);
    }
    assert(same);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/vmfs/corpus/super", FUZZ_BUDGET);
}
#endif
