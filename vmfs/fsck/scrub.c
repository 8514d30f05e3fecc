/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Going through the metadata of a volume in use.  See scrub.h. */
#include "vmfs/fsck/scrub_private.h"

#include "base/clock.h"
#include "base/crc32c.h"
#include "base/scope.h"
#include "vmfs/format/geometry.h"
#include "vmfs/format/mirror.h"
#include "vmfs/format/super.h"
#include "vmfs/fsck/scrub_heal.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define NAP_MS 200ull                   /* how long the end may have to be waited for */

/* --- reading -------------------------------------------------------------------------------------------------------------- */

int
scrub_pace(struct scrub *scrub, uint64_t bytes)
{
    const struct vmfs_scrub_options *options = scrub->options;
    uint64_t now_ns;
    for (;;) {
        if (options->go_on && !options->go_on(options->arg))
            return -ECANCELED;
        now_ns = clock_now_ns();
        if (!options->bytes_per_s || scrub->next_ns < now_ns + NS_PER_MS)
            break;
        clock_sleep_ms(MIN_OF((scrub->next_ns - now_ns) / NS_PER_MS, NAP_MS));
    }
    if (options->bytes_per_s)
        scrub->next_ns = MAX_OF(scrub->next_ns, now_ns) + bytes * NS_PER_S / options->bytes_per_s;
    return 0;
}

/* 0 if any of the superblocks at fixed places can be read: then the LUN is there, and an error is that of a block. */
static int
lun_answers(struct scrub *scrub)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    int err = lun_read(scrub->queue, VMFS_SUPER0_OFFSET, data, sizeof data);
    return err ? lun_read(scrub->queue, VMFS_SUPER1_OFFSET, data, sizeof data) : 0;
}

int
scrub_read(struct scrub *scrub, uint64_t first, unsigned count)
{
    int err = scrub_pace(scrub, (uint64_t)count * VMFS_BLOCK_BYTES);
    if (err)
        return err;
    memset(scrub->errors, 0, sizeof scrub->errors);
    if (!lun_read(scrub->queue, first << VMFS_BLOCK_SHIFT, scrub->data, (size_t)count * VMFS_BLOCK_BYTES))
        return 0;
    err = lun_answers(scrub);
    for (unsigned n = 0; n < count && !err; n++) {
        scrub->errors[n] = lun_read(scrub->queue, (first + n) << VMFS_BLOCK_SHIFT, scrub->data + n * VMFS_BLOCK_BYTES,
                                    VMFS_BLOCK_BYTES);
        bool of_block = scrub->errors[n] == -EIO || scrub->errors[n] == BOT_EMEDIUM;
        err = of_block ? 0 : scrub->errors[n];      /* a time-out says nothing about the block */
    }
    return err;
}

/* --- checking ------------------------------------------------------------------------------------------------------------- */

/* Locks and states take the first bytes of their place only. */
static int
check_rest(const uint8_t *data, const char **ret_why)
{
    for (size_t i = LOCK_RECORD_BYTES; i < LOCK_PLACE_BYTES; i++)
        if (data[i]) {
            *ret_why = "bytes behind the record";
            return BOT_ECORRUPT;
        }
    return 0;
}

static int
check_lock(const struct scrub_place *place, const uint8_t *data, const char **ret_why)
{
    struct lock_record record;
    int err = lock_record_decode(data, place->block << VMFS_BLOCK_SHIFT, &record);
    if (err)
        return err;
    if (record.kind != place->kind) {
        *ret_why = "lock of another kind";
        return BOT_ECORRUPT;
    }
    return check_rest(data, ret_why);
}

static int
check_state(const struct vmfs_super *super, const struct scrub_place *place, const uint8_t *data, const char **ret_why)
{
    struct slot_state state;
    uint64_t slot = place->block - (VMFS_STATE_OFFSET >> VMFS_BLOCK_SHIFT);
    int err = slot_state_decode(data, (uint16_t)slot, super->volume_key, &state);
    return err ? err : check_rest(data, ret_why);
}

/* Whether blocks of 'type' are items of node chunks; other types have places of their own. */
static bool
is_node_type(uint16_t type)
{
    return type > VMFS_BLOCK_INODE && type != VMFS_BLOCK_JOURNAL;
}

static int
check_node(const struct vmfs_super *super, const struct scrub_place *place, const uint8_t *data, const char **ret_why)
{
    uint16_t type = le16toh(((const struct vmfs_disk_header *)data)->type);
    int err = vmfs_block_check(super, data, place->block, 0, ret_why);
    if (!err && !is_node_type(type)) {
        *ret_why = "block of another type";
        err = BOT_ECORRUPT;
    }
    return err;
}

static int
check_mirror(const struct scrub *scrub, unsigned n, const char **ret_why)
{
    size_t at = (size_t)n * VMFS_BLOCK_BYTES;
    if (vmfs_mirror_matches(&scrub->super, scrub->data + at, scrub->homes + at))
        return 0;
    *ret_why = "differs from the block that it mirrors";
    return BOT_ECORRUPT;
}

static int
check(const struct scrub *scrub, unsigned n, const struct scrub_place *place, const char **ret_why)
{
    const struct vmfs_super *super = &scrub->super;
    const uint8_t *data = scrub->data + n * VMFS_BLOCK_BYTES;
    switch (place->form) {
    case SCRUB_BLOCK: return vmfs_block_check(super, data, place->block, place->type, ret_why);
    case SCRUB_NODE: return check_node(super, place, data, ret_why);
    case SCRUB_LOCK: return check_lock(place, data, ret_why);
    case SCRUB_STATE: return check_state(super, place, data, ret_why);
    case SCRUB_MIRROR: return check_mirror(scrub, n, ret_why);
    }
    return -EINVAL;
}

bool
scrub_is_good(struct scrub *scrub, unsigned n, const struct scrub_place *place, struct scrub_suspect *ret_suspect)
{
    const uint8_t *data = scrub->data + n * VMFS_BLOCK_BYTES;
    const char *why = NULL;
    int err = scrub->errors[n] ? scrub->errors[n] : check(scrub, n, place, &why);
    *ret_suspect = (struct scrub_suspect){ .place = *place, .error = err, .why = why,
                                           .crc = scrub->errors[n] ? 0 : crc32c(data, VMFS_BLOCK_BYTES) };
    return !err;
}

bool
scrub_look(struct scrub *scrub, unsigned n, const struct scrub_place *place)
{
    struct scrub_suspect suspect;
    scrub->result->blocks++;
    if (scrub_is_good(scrub, n, place, &suspect))
        return true;
    scrub->suspects[scrub->suspect_count++] = suspect;
    return false;
}

bool
scrub_look_or_mirror(struct scrub *scrub, unsigned n, const struct scrub_place *place)
{
    uint8_t *data = scrub->data + n * VMFS_BLOCK_BYTES;
    if (scrub_look(scrub, n, place))
        return true;
    return !vmfs_mirror_find(scrub->queue, &scrub->super, place->block, data) &&
           !vmfs_block_check(&scrub->super, data, place->block, place->type, NULL);
}

/* Counts the blocks that have no mirror, and returns the others. */
static uint64_t
drop_unmirrored(struct scrub *scrub, uint64_t first, uint64_t blocks)
{
    for (uint64_t left = blocks; left; left &= left - 1) {
        unsigned n = (unsigned)__builtin_ctzll(left);
        const struct vmfs_disk_header *header = (const void *)(scrub->data + n * VMFS_BLOCK_BYTES);
        if (vmfs_mirror_is_kept(&scrub->super, first + n) && vmfs_mirror_of(&scrub->super, header))
            continue;

        blocks &= ~(1ull << n);
        scrub->result->unmirrored += !scrub_is_list_of_free_slot(scrub->queue, &scrub->super, header);
    }
    return blocks;
}

int
scrub_mirrors(struct scrub *scrub, uint64_t first, uint64_t blocks, uint64_t chunk)
{
    blocks = vmfs_has_mirror(&scrub->super) ? drop_unmirrored(scrub, first, blocks) : 0;
    if (!blocks)
        return 0;

    unsigned lowest = (unsigned)__builtin_ctzll(blocks), count = 64 - (unsigned)__builtin_clzll(blocks);
    uint64_t mirror = vmfs_mirror_of(&scrub->super, scrub->data + lowest * VMFS_BLOCK_BYTES);
    memcpy(scrub->homes, scrub->data, (size_t)count * VMFS_BLOCK_BYTES);
    int err = scrub_read(scrub, mirror - lowest, count);
    for (unsigned n = lowest; n < count && !err; n++) {
        const struct scrub_place place = { .block = mirror - lowest + n, .chunk = n ? chunk : 0, .home = first + n, .form = SCRUB_MIRROR };
        if (blocks >> n & 1)
            (void)scrub_look(scrub, n, &place);
    }
    return err;
}

int
scrub_make_room(struct scrub *scrub)
{
    return scrub->suspect_count + 2 * SCRUB_BLOCKS_MAX > SCRUB_SUSPECTS_MAX ? scrub_judge(scrub) : 0;
}

/* --- what is at fixed places ---------------------------------------------------------------------------------------------- */

static int
scrub_supers(struct scrub *scrub)
{
    int err = 0;
    for (unsigned i = 0; i < VMFS_SUPER_COPIES && !err; i++) {
        uint64_t block = vmfs_super_offset(i, scrub->super.size_bytes) >> VMFS_BLOCK_SHIFT;
        err = scrub_read(scrub, block, 1);
        if (!err)
            (void)scrub_look(scrub, 0, &(struct scrub_place){ .block = block, .type = VMFS_BLOCK_SUPER });
    }
    return err;
}

/* Looks at the mirror of the volume block or a slot root.  scrub->data is overwritten. */
static int
scrub_fixed_mirror(struct scrub *scrub, uint64_t block)
{
    if (!vmfs_mirror_is_kept(&scrub->super, block))
        return 0;

    int err = scrub_read(scrub, block, 1);
    if (err || scrub->errors[0] || vmfs_block_check(&scrub->super, scrub->data, block, 0, NULL))
        return err;
    return scrub_mirrors(scrub, block, 1, 0);
}

static int
scrub_slots(struct scrub *scrub)
{
    uint64_t states = VMFS_STATE_OFFSET >> VMFS_BLOCK_SHIFT, roots = VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT;
    unsigned count = scrub->super.slot_count;
    int err = scrub_read(scrub, states, count);
    for (unsigned n = 0; n < count && !err; n++)
        (void)scrub_look(scrub, n, &(struct scrub_place){ .block = states + n, .form = SCRUB_STATE });
    if (!err)
        err = scrub_read(scrub, roots, count);
    for (unsigned n = 0; n < count && !err; n++)
        (void)scrub_look(scrub, n, &(struct scrub_place){ .block = roots + n, .type = VMFS_BLOCK_SLOT });
    for (unsigned n = 0; n < count && !err; n++)
        err = scrub_fixed_mirror(scrub, roots + n);
    return err;
}

/* '*ret_begun': how many groups there are, or 0 if the volume block does not tell. */
static int
scrub_volume_block(struct scrub *scrub, uint64_t *ret_begun)
{
    uint64_t block = VMFS_VOLUME_OFFSET >> VMFS_BLOCK_SHIFT;
    int err = scrub_read(scrub, block, 2);
    if (err)
        return err;
    (void)scrub_look(scrub, 0, &(struct scrub_place){ .block = block, .form = SCRUB_LOCK, .kind = LOCK_KIND_VOLUME });
    bool good = scrub_look_or_mirror(scrub, 1, &(struct scrub_place){ .block = block + 1, .type = VMFS_BLOCK_VOLUME });
    *ret_begun = good ? le64toh(((const struct vmfs_disk_volume *)(scrub->data + VMFS_BLOCK_BYTES))->groups_begun) : 0;
    return scrub_fixed_mirror(scrub, block + 1);
}

/* --- the whole ------------------------------------------------------------------------------------------------------------ */

static int
scrub_all(struct scrub *scrub)
{
    uint64_t begun;
    char why[256];
    int err = vmfs_super_find(scrub->queue, lun_size(scrub->lun), &scrub->super, NULL, why, sizeof why);
    if (!err)
        err = scrub_supers(scrub);
    if (!err)
        err = scrub_slots(scrub);
    if (!err)
        err = scrub_volume_block(scrub, &begun);
    if (!err)
        err = scrub_groups(scrub, begun);
    return err ? err : scrub_judge(scrub);
}

int
vmfs_scrub(struct lun *lun, struct lun_queue *queue, const struct vmfs_scrub_options *options,
           struct vmfs_scrub_result *ret_result)
{
    struct scrub scrub = { .options = options, .result = ret_result, .lun = lun, .queue = queue };
    memset(ret_result, 0, sizeof *ret_result);
    scrub.data = aligned_alloc(VMFS_BLOCK_BYTES, SCRUB_BLOCKS_MAX * VMFS_BLOCK_BYTES);
    scrub.suspects = calloc(SCRUB_SUSPECTS_MAX, sizeof *scrub.suspects);
    scrub.homes = malloc(SCRUB_BLOCKS_MAX * VMFS_BLOCK_BYTES);
    int err = scrub.data && scrub.suspects && scrub.homes ? scrub_all(&scrub) : -ENOMEM;
    free(scrub.data);
    free(scrub.homes);
    free(scrub.suspects);
    return err;
}
