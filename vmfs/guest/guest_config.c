/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The content of run.json: the resolved configuration that a guest runs with. */
#include "base/scope.h"
#include "vmfs/inode/inode.h"
#include "vmfs/meta/vlock.h"

#include <errno.h>
#include <string.h>

#define CONFIG_MAX (1u << 20)

static int
read_text(struct vmfs_inode *run, char **ret_text, size_t *ret_size)
{
    struct stat st;
    int err = vmfs_stat(run, &st);
    if (err)
        return err;
    if (st.st_size > CONFIG_MAX)
        return BOT_ECORRUPT;

    char *text = malloc((size_t)st.st_size + 1);
    if (!text)
        return -ENOMEM;
    ssize_t size = vmfs_read(run, 0, text, (size_t)st.st_size);
    if (size < 0) {
        free(text);
        return (int)size;
    }

    text[size] = '\0';
    *ret_text = text;
    *ret_size = (size_t)size;
    return 0;
}

static bool
has_text(struct vmfs_inode *run, const char *text, size_t size)
{
    CLEANUP_FREE char *old = NULL;
    size_t old_size = 0;
    if (read_text(run, &old, &old_size))
        return false;
    return old && old_size == size && !memcmp(old, text, size);
}

static int
replace_text(struct vmfs_inode *run, const char *text, size_t size)
{
    run->lock->may_use_reserve = true;
    int err = vmfs_truncate(run, 0);
    if (err)
        return err;

    ssize_t written = vmfs_write(run, 0, text, size);
    if (written < 0)
        return (int)written;
    return (size_t)written < size ? -ENOSPC : 0;
}

int
vmfs_guest_write_config(struct vmfs_volume *vol, const char *name, const char *text, size_t size)
{
    struct vmfs_inode *run;

    if (size > CONFIG_MAX)
        return -EFBIG;
    int err = vmfs_guest_find(vol, name, &run);
    if (err)
        return err;

    if (!vmfs_lock_is_held(vol, run->lock) || !has_text(run, text, size))
        err = replace_text(run, text, size);
    if (!err)
        err = vmfs_fsync(run, false);
    vmfs_inode_put(run);
    return err;
}

int
vmfs_guest_read_config(struct vmfs_volume *vol, const char *name, char **ret_text, size_t *ret_size)
{
    struct vmfs_inode *run;
    int err = vmfs_guest_find(vol, name, &run);
    if (err)
        return err;
    err = read_text(run, ret_text, ret_size);
    vmfs_inode_put(run);
    return err;
}
