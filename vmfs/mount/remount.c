/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Only the kernel is told: the daemon keeps the options that it was started with.  It syncs the volume when that becomes read-only.
 *
 * mount(8) gives all that shall hold from now on, together from the command line and from fstab(5) or the kernel's table, and leaves out what
 * it takes for the default.  So what is not given becomes what it would be at a first mount.
 */
#include "vmfs/mount/remount.h"

#include "base/scope.h"
#include "vmfs/mount/fuse.h"

#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>

static const struct {
    const char *word;
    unsigned long set, clear;
} words[] = {
    { "ro", MS_RDONLY, 0 }, { "rw", 0, MS_RDONLY }, { "nosuid", MS_NOSUID, 0 }, { "suid", 0, MS_NOSUID }, { "nodev", MS_NODEV, 0 },
    { "dev", 0, MS_NODEV }, { "noexec", MS_NOEXEC, 0 }, { "exec", 0, MS_NOEXEC }, { "sync", MS_SYNCHRONOUS, 0 },
    { "async", 0, MS_SYNCHRONOUS }, { "dirsync", MS_DIRSYNC, 0 }, { "nosymfollow", MS_NOSYMFOLLOW, 0 },
};

static unsigned long
flags_of(char *list)
{
    unsigned long flags = MS_NOATIME;
    char *save = NULL;
    for (char *word = strtok_r(list, ",", &save); word; word = strtok_r(NULL, ",", &save))
        for (size_t i = 0; i < ARRAY_SIZE(words); i++)
            if (strcmp(word, words[i].word) == 0)
                flags = (flags | words[i].set) & ~words[i].clear;
    return flags;
}

static int
set_flags(const char *dir, unsigned long flags)
{
    return mount("none", dir, NULL, MS_REMOUNT | flags, NULL) ? -errno : 0;
}

/* Whether the daemon writes nothing, whatever the kernel lets through: asked by a change that is none. */
static bool
is_never_written(const char *dir)
{
    return removexattr(dir, "trusted.botella.none") && errno == EROFS;
}

int
vmfs_remount(const char *dir, const char *given, char *why, size_t why_size)
{
    CLEANUP_FREE char *list = strdup(given);
    struct statvfs st;
    if (!list)
        return -ENOMEM;
    if (statvfs(dir, &st)) {
        int err = -errno;
        snprintf(why, why_size, "%s: %s", dir, strerror(-err));
        return err;
    }
    unsigned long flags = flags_of(list);
    int err = set_flags(dir, flags);
    if (err) {
        snprintf(why, why_size, "%s cannot be remounted: %s", dir, err == -EINVAL ? "nothing is mounted there" : strerror(-err));
        return err;
    }
    if ((st.f_flag & ST_RDONLY) && !(flags & MS_RDONLY) && is_never_written(dir)) {
        snprintf(why, why_size, "%s was mounted read-only: unmount it, and mount it without \"ro\"", dir);
        err = set_flags(dir, flags | MS_RDONLY);
        return err ? err : -EROFS;
    }
    /* ENODATA: the daemon is of an older version. */
    if ((flags & MS_RDONLY) && getxattr(dir, VMFS_XATTR_SYNC, NULL, 0) < 0 && errno != ENODATA) {
        err = -errno;
        snprintf(why, why_size, "%s is read-only now, but cannot be synced: %s", dir, strerror(-err));
        return err;
    }
    return 0;
}
