/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Probes a LUN and prints the verdict: probe SOURCE [OFFSET].  Destroys 1 MiB at OFFSET. */
#include "base/clock.h"
#include "base/text.h"
#include "lun/probe/probe.h"

#include <stdio.h>
#include <string.h>

static void
progress(void *arg, const char *step)
{
    (void)arg;
    fprintf(stderr, "# %s\n", step);
}

int
main(int argc, char **argv)
{
    struct lun_probe_options probe = { .length = LUN_PROBE_SCRATCH_MIN, .progress = progress };
    struct lun_verdict v;
    char why[256] = "";
    if (argc < 2 || argc > 3 || (argc == 3 && text_size(argv[2], &probe.offset) < 0)) {
        fprintf(stderr, "usage: probe SOURCE [OFFSET]\n");
        return 2;
    }
    uint64_t start = clock_now_ms();
    int error = lun_probe(argv[1], NULL, &probe, &v, why, sizeof why);
    if (error < 0) {
        printf("error=%s %s\n", bot_errname(error), why);
        return 1;
    }
    printf("lockop=%d fence=%d caw=%d reserve6=%d pr_type=%d preempt_abort=%d needs_reset=%d wait_ms=%u aptpl=%d ends=%d unmap=%d "
           "zero=%d granule=%u late=%u ms=%llu\n%s", v.lockop, v.fence, v.caw, v.reserve6, v.pr_type, v.preempt_abort,
           v.fence_needs_reset, v.fence_wait_ms, v.aptpl, v.registrations_end, v.unmap, v.zero_after_unmap, v.unmap_granule_bytes, v.late_writes,
           (unsigned long long)(clock_now_ms() - start), v.reasons);
    return 0;
}
