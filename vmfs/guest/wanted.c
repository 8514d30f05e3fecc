/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/guest/wanted.h"

#include "base/scope.h"
#include "vmfs/format/wanted_copy.h"
#include "vmfs/inode/xattr.h"
#include "vmfs/meta/journal.h"

#include <errno.h>
#include <string.h>

/* Leaves the struct vmfs_guest_app at 'app' zero if there is no copy. */
static int
read_copy(const struct vmfs_tree *tree, void *app)
{
    uint8_t bytes[VMFS_LOCK_APP_BYTES] = {};
    size_t length;
    int error = 0;

    if (vmfs_has_wanted_copy(&tree->vol->super, tree->inode->inode))
        error = vmfs_xattr_get(tree, VMFS_XATTR_WANTED, bytes, sizeof bytes, &length);
    vmfs_guest_app_decode(bytes, app);
    return error == -ERANGE ? 0 : error;
}

int
vmfs_wanted_read(struct vmfs_inode *run, const struct lock_record *record,
                 struct vmfs_guest_app *ret_app)
{
    vmfs_guest_app_decode(record->app, ret_app);
    if (vmfs_guest_app_is_written(record->app) || !vmfs_keeps_wanted_copies(&run->vol->super))
        return 0;

    /* A list of guests and a failover must not wait for other hosts. */
    return vmfs_inode_read_within(run, read_copy, ret_app, 0);
}

struct copying {
    const struct vmfs_guest_app *app;
    bool has_new_state; /* more has changed than who wants it */
};

static int
write_copy(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    struct copying *copying = arg;
    const struct vmfs_guest_app *app = copying->app;
    struct vmfs_guest_app old;

    int error = read_copy(tree, &old);
    if (error)
        return error;
    if (old.wanted == app->wanted && strcmp(old.by, app->by) == 0 &&
        (app->wanted == VMFS_WANTED_NOTHING || memcmp(old.uuid, app->uuid, sizeof old.uuid) == 0))
        return 0;

    uint8_t bytes[VMFS_LOCK_APP_BYTES];
    vmfs_guest_app_encode(app, bytes);
    copying->has_new_state |= old.wanted != app->wanted;
    return vmfs_xattr_set(tx, tree, VMFS_XATTR_WANTED, bytes, sizeof bytes);
}

int
vmfs_wanted_write(struct vmfs_inode *run, const struct vmfs_guest_app *app)
{
    struct vmfs_volume *vol = run->vol;
    struct copying copying = { .app = app };
    uint8_t bytes[VMFS_LOCK_APP_BYTES];
    int error = 0;

    if (vmfs_keeps_wanted_copies(&vol->super))
        error = vmfs_inode_change_begun(run, write_copy, &copying);
    if (error)
        return error;

    /* The commit runs beside the change of the record.  A failover waits for none. */
    if (copying.has_new_state)
        vmfs_journal_begin_sync(vol);

    vmfs_guest_app_encode(app, bytes);
    if (memcmp(run->lock->record.app, bytes, sizeof bytes) != 0)
        error = vmfs_lock_set_app(vol, run->lock, bytes);
    if (error || !copying.has_new_state)
        return error;
    return vmfs_sync(vol, 0);
}

static int
copy_if_held(struct vmfs_inode *run)
{
    struct vmfs_guest_app app;
    if (vmfs_inode_guest_taken(run) != BOT_ERUNNING)
        return 0;

    int error = vmfs_lock_begin(run->vol, run->lock, VMFS_LOCK_WRITE, 0);
    if (error)
        return error;

    error = vmfs_wanted_read(run, &run->lock->record, &app);
    if (!error)
        error = vmfs_wanted_write(run, &app);
    vmfs_lock_close(run->vol, run->lock, VMFS_LOCK_WRITE);
    return error;
}

int
vmfs_wanted_copy_all(struct vmfs_volume *vol)
{
    CLEANUP_FREE struct vmfs_guest_info *infos = NULL;
    unsigned count = 0;
    int error = vmfs_guest_list(vol, &infos, &count);

    for (unsigned i = 0; !error && i < count; i++) {
        struct vmfs_inode *run;
        if (!infos[i].held)
            continue;

        error = vmfs_guest_find(vol, infos[i].name, &run);
        if (error)
            break;
        error = copy_if_held(run);
        vmfs_inode_put(run);
    }
    return error;
}
