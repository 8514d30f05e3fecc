/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Fuzz target for the journals of moves and snapshots, and the index of snapshots.  What it accepts
 * names no path, and a move survives a rewrite. */
#include "tests/fuzz.h"

#include "hypervisor/change/move_journal.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

static void
check_names(const json_t *names)
{
    for (size_t i = 0; i < json_array_size(names); i++)
        assert(!strchr(json_string_value(json_array_get(names, i)), '/'));
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct move move, again;
    json_auto_t *journal = NULL, *index = NULL;
    if (!snapshot_index_parse((const char *)data, size, &index))
        check_names(json_object_get(index, "volumes"));
    if (!snapshot_journal_parse((const char *)data, size, &journal)) {
        check_names(json_object_get(journal, "volumes"));
        assert(!strchr(json_string_value(json_object_get(journal, "snapshot")), '/'));
    }
    if (move_journal_parse((const char *)data, size, &move))
        return 0;
    assert(!journal);
    for (unsigned i = 0; i < move.count; i++)
        assert(!strchr(move.items[i].file, '/') && !strchr(move.items[i].volume, '/'));
    char *text = move_journal_format(&move);
    int error = move_journal_parse(text, strlen(text), &again);
    assert(!error && again.count == move.count && again.phase == move.phase);
    free(text);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/devices/corpus/move-journal", FUZZ_BUDGET / 10);
}
#endif
