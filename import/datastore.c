/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/datastore.h"

#include "base/scope.h"
#include "import/esx/server.h"
#include "import/fd.h"
#include "import/loop.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>

int
datastore_mount(struct datastore *datastore, struct why *why)
{
    char path[] = "/tmp/botella-vmfs-XXXXXX", options[128];
    static bool is_private; /* a second namespace would keep copies of the first one's mounts */
    if (!is_private && (unshare(CLONE_NEWNS) || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL)))
        return WHY_ERRNO(why, "reading a VMFS datastore needs root");
    is_private = true;
    if (!mkdtemp(path))
        return WHY_ERRNO(why, path);
    snprintf(datastore->path, sizeof datastore->path, "%s", path);
    CLEANUP_CLOSE int fd = open("/dev/fuse", O_RDWR | O_CLOEXEC);
    snprintf(options, sizeof options, "fd=%d,rootmode=40000,user_id=0,group_id=0,allow_other", fd);
    if (fd < 0 || mount("vmfs", path, "fuse", MS_RDONLY | MS_NOSUID | MS_NODEV, options))
        return WHY_ERRNO(why, "cannot mount with /dev/fuse");
    return fd_keep(&fd);
}

/* ESXi's writes to a shared LUN do not pass through this host's page cache. */
static void
drop_caches(const struct datastore *datastore)
{
    for (size_t i = 0; i < datastore->fd_count; i++)
        (void)posix_fadvise(datastore->fds[i], 0, 0, POSIX_FADV_DONTNEED);
}

static int
add_device(struct datastore *datastore, const char *name, json_t *devices, struct why *why)
{
    char path[PATH_MAX];
    struct stat st;
    if (json_array_size(devices) == ESX_EXTENTS_MAX)
        return WHY(why, -E2BIG, "a datastore has at most %d extents", ESX_EXTENTS_MAX);
    if (*name != '/')
        return WHY(why, -EINVAL, "\"%s\" is not an absolute path", name);
    if (!realpath(name, path) || stat(path, &st))
        return WHY_ERRNO(why, name);
    if (S_ISBLK(st.st_mode)) {
        CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
        int loop = fd < 0 ? WHY_ERRNO(why, name) : loop_attach(name, path, why);
        if (loop < 0)
            return loop;
        datastore->fds[datastore->fd_count++] = fd_keep(&fd);
        datastore->fds[datastore->fd_count++] = loop;
    } else if (!S_ISREG(st.st_mode)) {
        return WHY(why, BOT_EMAGIC, "%s is neither a file nor a block device", name);
    }
    if (json_array_append_new(devices, json_pack("{s:s, s:s}", "path", path, "name", name)))
        return WHY(why, BOT_ECONFIG, "the path of %s is not UTF-8", name);
    return 0;
}

/* Keeps no descriptor of the connection, so that calls on the mount fail if the server exits. */
static int
serve(struct job *job, const struct datastore_source *source, json_t *devices,
      struct datastore *datastore)
{
    CLEANUP_CLOSE int fd = datastore_mount(datastore, &job->why);
    if (fd < 0)
        return fd;
    json_auto_t *visible = json_array();
    json_auto_t *args = json_pack("{s:O, s:b, s:b}", "devices", devices, "ignore_locks",
                                  source->ignore_locks, "warm", source->warm);
    for (size_t i = 0; i < json_array_size(devices); i++)
        json_array_append(visible, json_object_get(json_array_get(devices, i), "path"));
    const struct jail jail = { visible, json_string_value(json_array_get(visible, 0)), NULL, fd };
    drop_caches(datastore);
    return child_start(job, &jail, esx_server_run, args, &datastore->server);
}

int
datastore_open(struct job *job, const struct datastore_source *source, struct datastore *datastore)
{
    CLEANUP_FREE char *extents = strdup(source->extents);
    json_auto_t *devices = json_array();
    struct stat st;
    *datastore = (struct datastore){ 0 };
    if (geteuid())
        return WHY(&job->why, -EPERM, "reading a VMFS datastore needs root");
    int error = add_device(datastore, source->device, devices, &job->why);
    for (char *rest = extents; !error && rest && *rest;)
        error = add_device(datastore, strsep(&rest, ","), devices, &job->why);
    if (!error)
        error = serve(job, source, devices, datastore);
    if (error || !stat(datastore->path, &st))
        return error;
    child_stop(&datastore->server, &job->why);
    return WHY(&job->why, BOT_ECORRUPT, "the VMFS-%u datastore cannot be read: %s", source->version,
               job->why.text);
}

int
datastore_explain(const struct datastore *datastore, int error, struct why *why)
{
    if (!datastore->path[0] || error == -ECANCELED)
        return error;
    int cause = esx_server_take_failure(datastore->path, why);
    return cause ? cause : error;
}

int
datastore_verify(const struct datastore *datastore, json_t *files, json_t *machine, struct why *why)
{
    const char *path;
    const json_t *stamp;
    struct why lock;
    drop_caches(datastore);
    (void)esx_server_take_ignored_lock(datastore->path, &lock);
    json_object_foreach(files, path, stamp) {
        CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
        if (fd < 0)
            return datastore_explain(datastore, WHY_ERRNO(why, path), why);
        if (esx_server_take_ignored_lock(datastore->path, &lock))
            machine_note(machine, "%s: its last writes may be missing; check the guest's data",
                         lock.text);
    }
    return datastore_explain(datastore, 0, why);
}

void
datastore_close(struct datastore *datastore)
{
    child_stop(&datastore->server, NULL);
    if (datastore->path[0]) {
        (void)umount2(datastore->path, MNT_DETACH);
        (void)rmdir(datastore->path);
    }
    datastore->path[0] = '\0';
    while (datastore->fd_count)
        close(datastore->fds[--datastore->fd_count]);
}
