/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Fuzz target for the replies of an NVMe controller, and the status line of dm-multipath. */
#include "tests/fuzz.h"

#include "base/scope.h"
#include "lun/block/nvme_step.h"
#include "lun/block/path_state.h"

#include <assert.h>
#include <string.h>

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static uint64_t keys[LUN_PR_KEYS_MAX];
    struct lun_info info;
    for (int is_extended = 0; is_extended < 2; is_extended++) {
        struct lun_pr pr = { .keys = keys };
        if (nvme_decode_report(data, size, is_extended, &pr) == 0)
            assert(pr.key_count < size / 24 && nvme_type_of(pr.type) == data[4]);
    }
    if (nvme_decode_identity(data, size, &info) == 0)
        assert(info.id_length == 9 || info.id_length == 17);
    struct lost_sample sample;
    CLEANUP_FREE char *status = strndup(size ? (const char *)data : "", size);
    if (path_state_parse(status, &sample))
        assert(sample.count <= LOST_PATHS_MAX);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/nvme/corpus/nvme", FUZZ_BUDGET);
}
#endif
