/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Fuzz target for the journal of a move.  What it accepts names no path, and survives a rewrite. */
#include "tests/fuzz.h"

#include "hypervisor/change/move_journal.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct move move, again;
    if (move_journal_parse((const char *)data, size, &move))
        return 0;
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
