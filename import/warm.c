/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/warm.h"

#include "base/file.h"
#include "base/scope.h"
#include "import/paths.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define STATE_FILE ".state.json"
#define STATE_VERSION 1
#define STATE_BYTES_MAX (64 << 20)

static const char *
state_path(const struct warm *warm, char to[PATH_MAX])
{
    return paths_join(guest_stage_path(warm->stage), STATE_FILE, to);
}

int
warm_open(const char *volume, const char *name, const char *source, struct warm *warm,
          struct why *why)
{
    char path[PATH_MAX];
    CLEANUP_FREE char *text = NULL;
    size_t size;
    *warm = (struct warm){ 0 };
    int error = guest_stage_open_warm(volume, name, &warm->stage, why->text, sizeof why->text);
    if (error)
        return error;
    error = file_read(state_path(warm, path), STATE_BYTES_MAX, &text, &size);
    warm->exists = error != -ENOENT;
    if (error && warm->exists)
        return WHY(why, error, "%s: %s", path, bot_strerror(error));
    warm->state = warm->exists ? json_loadb(text, size, 0, NULL)
                               : json_pack("{s:i, s:s, s:{}, s:[]}", "version", STATE_VERSION,
                                           "source", source, "options", "disks");
    if (member_number(warm->state, "version") != STATE_VERSION)
        return WHY(why, BOT_ECORRUPT,
                   "%s is damaged, or from a newer release: remove the warm copy with --abandon",
                   path);
    if (strcmp(json_str(warm->state, "source"), source))
        return WHY(why, BOT_EREFUSED,
                   "the warm copy %s is of another guest (%s): choose another --name, or remove it "
                   "with --abandon",
                   name, json_str(warm->state, "source"));
    return 0;
}

void
warm_close(struct warm *warm)
{
    if (warm->stage)
        guest_stage_keep(warm->stage, warm->exists);
    guest_stage_close(warm->stage);
    json_decref(warm->state);
    *warm = (struct warm){ 0 };
}

int
warm_save(struct warm *warm, struct why *why)
{
    char path[PATH_MAX];
    CLEANUP_FREE char *text = json_dumps(warm->state, JSON_INDENT(1));
    int error = text ? file_replace(state_path(warm, path), text, strlen(text), 0600) : -ENOMEM;
    if (error)
        return WHY(why, error, "cannot write to the volume: %s", bot_strerror(error));
    warm->exists = true;
    return 0;
}

bool
warm_exists(const char *volume, const char *name)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, GUEST_STAGE_WARM_PATH, volume, name);
    return !access(path, F_OK) || errno != ENOENT;
}

int
warm_abandon(const char *volume, const char *name, bool dry_run, struct why *why)
{
    struct warm warm = { .exists = dry_run };
    if (!warm_exists(volume, name))
        return WHY(why, -ENOENT, "there is no warm copy of %s on this volume", name);
    int error = guest_stage_open_warm(volume, name, &warm.stage, why->text, sizeof why->text);
    warm_close(&warm);
    if (!error && !dry_run && warm_exists(volume, name))
        return WHY(why, -EIO, "cannot remove " GUEST_STAGE_WARM_PATH, volume, name);
    return error;
}

void
warm_merge_options(struct warm *warm, json_t *args)
{
    static const char *const names[] = { "network", "conf", "new_identity", "generic" };
    json_t *stored = json_object_get(warm->state, "options");
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        json_t *given = json_object_get(args, names[i]), *old = json_object_get(stored, names[i]);
        if (json_is_object(old))
            json_object_update(old, given);
        else if (given)
            json_object_set_new(stored, names[i], json_deep_copy(given));
        if (old)
            json_object_set(args, names[i], json_object_get(stored, names[i]));
    }
}

/* A stream has told only the names of its layers.  Its snapshots vouch for their content. */
static bool
is_same_layer(const json_t *written, const json_t *now)
{
    return json_flag(written, "streamed") ? json_same(written, now, "name")
                                          : json_equal(written, now);
}

size_t
warm_reusable(const json_t *record, const json_t *chain, struct why *reason)
{
    const json_t *written = json_object_get(record, "chain"), *layer;
    size_t n, complete = member_number(record, "complete");
    if (json_flag(record, "differs")) {
        why_set(reason, "it has failed a comparison");
        return 0;
    }
    json_array_foreach(written, n, layer) {
        if (!is_same_layer(layer, json_array_get(chain, n))) {
            why_set(reason,
                    "%s has changed since it was copied, as when a snapshot is deleted or reverted",
                    json_str(layer, "name"));
            return 0;
        }
    }
    why_set(reason, "no pass has completed it");
    return complete <= json_array_size(written) ? complete : 0;
}
