/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/settings/proofs.h"

#include "base/clock.h"
#include "base/log.h"
#include "daemon/settings/settings.h"

#include <stdio.h>

void
proofs_note(struct agent *agent, const char *kind, const char *name, json_t *proof)
{
    char key[SETTINGS_KEY_MAX + 1];
    if (!proof)
        return;

    snprintf(key, sizeof key, "%s/%s", kind, name);
    json_object_set_new(proof, "kind", json_string(kind));
    json_object_set_new(proof, "time_ms", json_integer(clock_wall_ns() / (int64_t)NS_PER_MS));

    int error = settings_note(agent->settings, PROOFS_SECTION, key, proof);
    if (error)
        log_note("this test (%s) does not count for the checklist: %s", kind,
                 settings_strerror(error));
}
