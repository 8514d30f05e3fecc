/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Any bytes as an EFI system partition. */
#include "base/scope.h"
#include "import/read/esp.h"
#include "tests/fuzz.h"

#include <assert.h>
#include <string.h>
#include <sys/mman.h>

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP_CLOSE int fd = memfd_create("partition", MFD_CLOEXEC);
    struct esp_loader best = { 0 };

    if (fd < 0 || write(fd, data, size) != (ssize_t)size)
        abort();
    esp_search(fd, 0, &best);

    assert(best.rank == ESP_NONE ? !*best.path : has_prefix(best.path, "\\EFI\\"));
    for (const char *at = best.path; *at; at++)
        assert(*at >= ' ' && *at <= '~');
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/import/corpus/esp", FUZZ_BUDGET / 20);
}
#endif
