/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Fuzz target for the header of saved memory, and for the stored tree of snapshots. */
#include "tests/fuzz.h"

#include "base/rpc.h"
#include "base/scope.h"
#include "hypervisor/files/guest_memory.h"
#include "hypervisor/files/snapshot_tree.h"

#include <assert.h>

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const names[] = { "a", "b", "c" };
    static struct guest_memory memory;
    char why[1024] = "";
    int error = guest_memory_parse(size ? (const char *)data : "", size, &memory, why, sizeof why);
    assert(error ? why[0] : memory.bytes > 0);

    json_auto_t *stored = json_loadb((const char *)data, size, 0, NULL), *list = json_array();
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        json_array_append_new(list, json_pack("{s:s, s:i}", "snapshot", names[i], "created_ns", 5));
    (void)snapshot_tree_remove(stored, "d");
    json_auto_t *tree = snapshot_tree_update(stored, list, 10);
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        size_t steps = 0;
        for (const char *name = names[i]; name; steps++) {
            assert(snapshot_tree_entry(tree, name) && steps < ARRAY_SIZE(names));
            name = rpc_args_text(snapshot_tree_entry(tree, name), "parent");
        }
    }
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/snapshots/corpus/notes", FUZZ_BUDGET);
}
#endif
