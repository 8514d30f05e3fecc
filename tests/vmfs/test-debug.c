/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Every kind of block is shown, whole or damaged; paths and numbers lead to what they name. */
#include "tests/test.h"

#include "base/scope.h"
#include "tests/vmfs/block_samples.h"
#include "vmfs/fsck/debug.h"
#include "vmfs/format/super.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct world {
    struct ram_lun *ram;
    struct lun_queue *queue;
    struct vmfs_super super;
    struct samples samples;
};

static int
world_up(void **state)
{
    struct world *w = calloc(1, sizeof *w);
    assert_non_null(w);
    w->ram = samples_volume();
    samples_find(&w->samples, w->ram);
    assert_int_equal(lun_queue_open(&w->ram->lun, &(struct lun_queue_options){ .role = "tool" }, &w->queue), 0);
    assert_int_equal(vmfs_super_find(w->queue, w->ram->lun.info.size_bytes, &w->super, NULL, NULL, 0), 0);
    *state = w;
    return 0;
}

static int
world_down(void **state)
{
    struct world *w = *state;
    lun_queue_close(w->queue);
    ram_lun_free(w->ram);
    free(w);
    return 0;
}

static void
test_every_kind_is_shown(void **state)
{
    struct world *w = *state;
    for (unsigned i = 0; i < w->samples.count; i++) {
        const struct sample *sample = &w->samples.items[i];
        json_t *object;
        assert_int_equal(vmfs_debug(w->queue, &w->super, "BLOCK", sample->block, &object), 0);
        assert_non_null(json_object_get(object, "type"));
        assert_null(json_object_get(object, "damage"));
        json_decref(object);
    }
}

/* Whatever a field says, under a right checksum, nothing beyond the block is looked at (the sanitizers tell). */
static void
test_damaged_blocks_are_shown(void **state)
{
    struct world *w = *state;
    unsigned damaged = 0;
    for (unsigned i = 0; i < w->samples.count; i++)
        for (unsigned byte = 0; byte < 320; byte++) {
            const struct sample *sample = &w->samples.items[i];
            uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
            memcpy(data, w->ram->image + (sample->block << VMFS_BLOCK_SHIFT), sizeof data);
            data[byte] ^= 0xff;
            sample_seal(sample, data);
            json_t *object = vmfs_debug_block(&w->super, sample->block, data);
            damaged += json_object_get(object, "damage") != NULL;
            json_decref(object);
        }
    assert_true(damaged > 1000);
}

static uint64_t
inode_of(struct world *w, const char *path)
{
    json_t *object;
    assert_int_equal(vmfs_debug(w->queue, &w->super, path, 0, &object), 0);
    uint64_t number = (uint64_t)json_integer_value(json_object_get(json_object_get(object, "inode"), "owner"));
    json_decref(object);
    return number;
}

static void
test_paths_and_numbers(void **state)
{
    struct world *w = *state;
    json_t *object;
    assert_int_equal(inode_of(w, "/"), w->super.root_inode);
    uint64_t file = inode_of(w, "/many/file");
    assert_int_equal(inode_of(w, "//many/000000000000000000000000007"), file);         /* 27 digits, another name of it */
    assert_int_equal(vmfs_debug(w->queue, &w->super, "/many/nix", 0, &object), -ENOENT);
    assert_int_equal(vmfs_debug(w->queue, &w->super, "/many/file/below", 0, &object), -ENOENT);
    assert_int_equal(vmfs_debug(w->queue, &w->super, "SLOT", w->super.slot_count, &object), -ERANGE);
    assert_int_equal(vmfs_debug(w->queue, &w->super, "GROUP", w->super.group_count, &object), -ERANGE);
    assert_int_equal(vmfs_debug(w->queue, &w->super, "INODE", file + 1, &object), -ERANGE);
    assert_int_equal(vmfs_debug(w->queue, &w->super, "BLOCK", UINT64_MAX, &object), -ERANGE);
    assert_int_equal(vmfs_debug(w->queue, &w->super, "NIX", 0, &object), -EINVAL);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_kind_is_shown),
        cmocka_unit_test(test_damaged_blocks_are_shown),
        cmocka_unit_test(test_paths_and_numbers),
    };
    return cmocka_run_group_tests(tests, world_up, world_down);
}
