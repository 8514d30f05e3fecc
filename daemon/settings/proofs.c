/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/settings/proofs.h"

#include "base/clock.h"
#include "base/json_member.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"
#include "daemon/settings/settings.h"

#include <stdio.h>
#include <string.h>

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

/* --- drills ----------------------------------------------------------------------------------- */

struct place {
    char section[32];
    char key[SETTINGS_KEY_MAX + 1];
};

static struct place
place_of(enum drill_source source, const char *zone, const char *uuid)
{
    struct place place;
    snprintf(place.section, sizeof place.section, "drill-%s", drill_source_name(source));
    snprintf(place.key, sizeof place.key, "%.63s/%.36s", zone, uuid);
    text_lower(strrchr(place.key, '/'));
    return place;
}

bool
proofs_is_outcome(const char *text)
{
    return strcmp(text, "proven") == 0 || strcmp(text, "unproven") == 0 ||
           strcmp(text, "failed") == 0;
}

json_t *
proofs_find(const struct agent *agent, enum drill_source source, const char *zone, const char *uuid)
{
    if (!uuid)
        return NULL;

    const struct place place = place_of(source, zone ? zone : "", uuid);
    json_t *proof = settings_get(agent->settings, place.section, place.key);
    return proofs_is_outcome(json_str(proof, "outcome")) ? proof : NULL;
}

json_t *
proofs_of_source(const struct agent *agent, enum drill_source source)
{
    json_auto_t *stored = settings_list(agent->settings, place_of(source, "", "").section);
    json_t *proofs = json_object();
    const char *key;
    json_t *proof;

    json_object_foreach(stored, key, proof) {
        /* Only the key tells which zone's hosts may have written it. */
        const char *uuid = json_str(proof, "uuid");
        if (proofs_find(agent, source, json_str(proof, "zone"), uuid) != proof)
            continue;
        if (json_number(proof, "tried_ms") >=
            json_number(json_object_get(proofs, uuid), "tried_ms"))
            json_object_set(proofs, uuid, proof);
    }
    return proofs;
}

int
proofs_store(struct agent *agent, enum drill_source source, const char *zone, const char *uuid,
             json_t *proof)
{
    const struct place place = place_of(source, zone, uuid);
    if (!proof && !settings_get(agent->settings, place.section, place.key))
        return 0;
    return settings_set(agent->settings, place.section, place.key, proof);
}

json_t *
proofs_show(const json_t *proof)
{
    static const char *const private_keys[] = { "uuid", "name", "zone", "site" };
    json_t *shown = json_deep_copy(proof);
    for (size_t i = 0; i < ARRAY_SIZE(private_keys); i++)
        json_object_del(shown, private_keys[i]);
    return shown;
}
