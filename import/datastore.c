/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/datastore.h"

#include "base/scope.h"
#include "import/fd.h"
#include "import/loop.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>

int
datastore_fusermount(void)
{
    const int fd = JAIL_FUSE_FD;
    const char *peer = getenv("_FUSE_COMMFD");
    uint64_t socket;
    union {
        struct cmsghdr header;
        char bytes[CMSG_SPACE(sizeof(int))];
    } control = { .header = { CMSG_LEN(sizeof(int)), SOL_SOCKET, SCM_RIGHTS } };
    const struct msghdr message = {
        .msg_iov = &(struct iovec){ &(char){ 0 }, 1 },
        .msg_iovlen = 1,
        .msg_control = &control,
        .msg_controllen = sizeof control,
    };
    memcpy(CMSG_DATA(&control.header), &fd, sizeof fd);
    return !peer || !parse_decimal(peer, &socket) || sendmsg((int)socket, &message, 0) != 1;
}

/* Returns the descriptor of the connection. */
static int
mount_privately(struct datastore *datastore, struct why *why)
{
    char path[] = "/tmp/botella-vmfs-XXXXXX", options[128];
    if (unshare(CLONE_NEWNS) || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL))
        return WHY_ERRNO(why, "reading a VMFS datastore needs root");
    if (!mkdtemp(path))
        return WHY_ERRNO(why, path);
    snprintf(datastore->path, sizeof datastore->path, "%s", path);
    CLEANUP_CLOSE int fd = open("/dev/fuse", O_RDWR | O_CLOEXEC);
    snprintf(options, sizeof options, "fd=%d,rootmode=40000,user_id=0,group_id=0,allow_other", fd);
    if (fd < 0 || mount("vmfs", path, "fuse", MS_RDONLY | MS_NOSUID | MS_NODEV, options))
        return WHY_ERRNO(why, "cannot mount with /dev/fuse");
    return fd_keep(&fd);
}

/* Closes 'fuse_fd', so that calls on the mount fail if the server exits. */
static int
serve(struct job *job, const char *device, unsigned version, int fuse_fd, struct child *server)
{
    CLEANUP_CLOSE int fd = fuse_fd;
    json_auto_t *visible = json_pack("[s]", device);
    const struct jail jail = { visible, device, NULL, fd };
    const char *const argv[] = { version == 6 ? "vmfs6-fuse" : "vmfs-fuse", "-f", device,
                                 JAIL_FUSE_FOLDER, NULL };
    return child_start(job, &jail, version == 6 ? "vmfs6-tools" : "vmfs-tools", argv, server);
}

int
datastore_open(struct job *job, const char *source, uint64_t offset, unsigned version,
               struct datastore *datastore)
{
    char device[LOOP_PATH_SIZE];
    struct stat st;
    *datastore = (struct datastore){ 0 };
    if (version != 3 && version != 5 && version != 6)
        return WHY(&job->why, BOT_EVERSION, "VMFS version %u is not supported", version);
    if (geteuid())
        return WHY(&job->why, -EPERM, "reading a VMFS datastore needs root");
    CLEANUP_CLOSE int loop = loop_attach(source, offset, device, &job->why);
    int fd = loop < 0 ? loop : mount_privately(datastore, &job->why);
    int error = fd < 0 ? fd : serve(job, device, version, fd, &datastore->server);
    if (error || !stat(datastore->path, &st))
        return error;
    child_stop(&datastore->server, &job->why);
    return WHY(&job->why, BOT_ECORRUPT, "the VMFS-%u datastore cannot be read: %s", version,
               job->why.text);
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
}
