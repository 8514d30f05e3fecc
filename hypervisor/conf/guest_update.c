/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/conf/guest_update.h"

#include "base/file.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "hypervisor/conf/guest_key.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define PATH_SIZE (GUEST_PATH_SIZE + GUEST_NAME_SIZE + 32)

static int
complain(int error, const char *path, char *why, size_t why_size)
{
    snprintf(why, why_size, "%s: %s", path, bot_strerror(error));
    return error;
}

static int
store(const char *path, const char *text, char *why, size_t why_size)
{
    int error = guest_text_parse(text, strlen(text), path, NULL, why, why_size);
    if (error)
        return error;

    error = file_replace(path, text, strlen(text), 0640);
    return error ? complain(error, path, why, why_size) : 0;
}

int
guest_conf_update(const struct guest_lock *lock, guest_conf_editor *editor, void *arg, char *why,
                  size_t why_size)
{
    char path[PATH_SIZE], unused[1];
    CLEANUP_FREE char *text = NULL;
    CLEANUP_FREE char *edited = NULL;
    size_t size;

    snprintf(path, sizeof path, "%s/" GUEST_CONF_NAME, guest_lock_folder(lock));
    int error = file_read(path, GUEST_CONF_BYTES_MAX, &text, &size);
    if (error == -ENOENT) {
        snprintf(why, why_size, "%s is missing: the guest was renamed, moved or deleted", path);
        return error;
    }
    if (error)
        return complain(error, path, why, why_size);

    error = editor(arg, text, size, &edited, why, why_size);
    if (error || !edited)
        return error;

    error = store(path, edited, why, why_size);
    /* If the old text was valid, the change is to blame. */
    if (error == BOT_ECONFIG && !guest_text_parse(text, size, path, NULL, unused, sizeof unused))
        return -EINVAL;
    return error;
}

/* Whether a change of 'key' could have changed the decision on the caller's rights. */
static bool
limits_rights(const char *key, bool reverts)
{
    struct guest_key_ref ref;
    char unused[1];
    if (guest_key_find(key, &ref, unused, sizeof unused))
        return true;

    if (reverts)
        return ref.key->setter != GUEST_SET_OWNER;
    return ref.key->setter == GUEST_SET_ADMIN || ref.key->setter == GUEST_SET_HOST;
}

int
guest_conf_confirm(const char *folder, const char *checked, bool reverts, char *why,
                   size_t why_size)
{
    char path[PATH_SIZE];
    CLEANUP_FREE char *text = NULL;
    size_t size;
    if (!checked)
        return 0;

    snprintf(path, sizeof path, "%s/" GUEST_CONF_NAME, folder);
    int error = file_read(path, GUEST_CONF_BYTES_MAX, &text, &size);
    if (error)
        return complain(error, path, why, why_size);

    json_auto_t *present = rpc_json_text(text); /* as 'checked' has been converted */
    json_auto_t *changes = present ? guest_text_changes(checked, json_string_value(present)) : NULL;
    if (!changes)
        return complain(-ENOMEM, path, why, why_size);

    for (size_t i = 0; i < json_array_size(changes); i++) {
        const char *key = json_str(json_array_get(changes, i), "key");
        if (limits_rights(key, reverts)) {
            snprintf(why, why_size, "%.64s was changed in the meantime; try again", key);
            return BOT_ESTALE;
        }
    }
    return 0;
}

int
guest_conf_create(const struct guest_lock *lock, const char *text, char *why, size_t why_size)
{
    char path[PATH_SIZE];
    snprintf(path, sizeof path, "%s/" GUEST_CONF_NAME, guest_lock_folder(lock));
    if (access(path, F_OK) == 0)
        return complain(-EEXIST, path, why, why_size);
    if (errno != ENOENT)
        return complain(-errno, path, why, why_size);

    return store(path, text, why, why_size);
}
