/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Any bytes as the export of a disk.  Its data stays within the disk, and in order. */
#include "base/scope.h"
#include "import/bytes.h"
#include "import/read/stream.h"
#include "tests/fuzz.h"

#include <assert.h>

#define PART_BYTES ((size_t)509) /* so that items are split anywhere */

struct disk {
    uint64_t bytes;
    uint64_t end; /* of the data so far */
};

static int
on_data(void *arg, uint64_t offset, const char *data, size_t size, struct why *why)
{
    struct disk *disk = arg;

    (void)data, (void)why;
    assert(size && offset >= disk->end && offset + size <= disk->bytes);
    disk->end = offset + size;
    return 0;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct disk disk = { .bytes = size < 20 ? 0 : le32_at(data, 12) * 512 };
    CLEANUP_FREE struct stream *stream = stream_new(disk.bytes, on_data, &disk);
    struct why why = { "" };
    int error = 0;

    assert(stream);
    for (size_t at = 0; !error && at < size; at += PART_BYTES)
        error = stream_add(stream, (const char *)data + at, MIN_OF(PART_BYTES, size - at), &why);
    if (!error)
        error = stream_check_end(stream, &why);

    assert(!error || *why.text);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/import/corpus/stream", FUZZ_BUDGET / 50);
}
#endif
