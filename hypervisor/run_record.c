/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/run_record.h"

#include "base/scope.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static const char *const names[] = { "free", "held", "granted", "returned" };

const char *
run_record_phase_name(enum run_record_phase phase)
{
    return names[phase];
}

int
run_record_phase_parse(const char *name, enum run_record_phase *ret_phase)
{
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        if (!strcmp(names[i], name)) {
            *ret_phase = (enum run_record_phase)i;
            return 0;
        }
    return -EINVAL;
}

bool
run_record_is_parked(const char *by)
{
    return by && !strncmp(by, RUN_RECORD_PARKED, strlen(RUN_RECORD_PARKED));
}

const char *
run_record_parked_on(const char *host, char to[RUN_RECORD_BY_SIZE])
{
    snprintf(to, RUN_RECORD_BY_SIZE, RUN_RECORD_PARKED "%.22s", host);
    return to;
}

bool
run_record_is_failure(const char *by)
{
    return !strcmp(by, RUN_RECORD_GIVEN_UP) || !strcmp(by, RUN_RECORD_CRASHED);
}
