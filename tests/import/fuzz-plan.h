/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What must hold for every guest that a reader accepts. */
#ifndef BOTELLA_TESTS_IMPORT_FUZZ_PLAN_H
#define BOTELLA_TESTS_IMPORT_FUZZ_PLAN_H

#undef NDEBUG
#include "base/scope.h"
#include "import/plan.h"

#include <assert.h>
#include <string.h>

/* It can be printed, and is either refused with a reason or defined with its own size. */
static inline void
fuzz_plan(json_t *machine)
{
    const struct plan_options options = { "guest", "11111111-2222-4333-8444-555555555555", "" };
    struct why why = { "" };
    json_auto_t *keys = NULL;
    CLEANUP_FREE char *json = json_dumps(machine, 0), *text = NULL;
    static struct guest_conf parsed, *conf = &parsed;
    assert(json && member_number(machine, "vcpus") && member_number(machine, "memory_mib"));
    if (plan_guest(machine, &options, &keys, &text, &why)) {
        assert(why.text[0]);
        return;
    }
    int error = guest_conf_parse(text, strlen(text), "fuzz", NULL, conf);
    size_t disks = 0;
    assert(!error);
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        disks += conf->disks[n].present;
    assert(disks == json_array_size(json_object_get(machine, "disks")));
    assert(conf->cpu_count == member_number(machine, "vcpus"));
    assert(conf->memory_bytes >> 20 == member_number(machine, "memory_mib"));
    assert(!conf->qemu_args[0] && !conf->boot_kernel[0]);
}

#endif
