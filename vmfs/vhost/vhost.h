/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Disks of guests past the kernel: each at a socket of its own, where its QEMU speaks vhost-user (device vhost-user-blk-pci).
 *
 *      botellad --disk.serve--> struct vhost_server --- thread for each socket: vhost_session.c
 *                                                         |
 *                                guest's memory <--- queues on the LUN's thread: vhost_disk.h ---> the file
 *
 * Who has a socket can read and write that file, and nothing else.  What is served is written down, so that the daemon after this one
 * serves it, too; QEMU connects again, and what was not answered is done again.
 *
 * The file is not open because of this: its QEMU has it open through the mount, which so is in use, too.  Whether it is ours to write each
 * write finds out: the guest may be on its way from another host, or to one.
 */
#ifndef BOTELLA_VMFS_VHOST_VHOST_H
#define BOTELLA_VMFS_VHOST_VHOST_H

#include "vmfs/vmfs.h"

#include <jansson.h>

#define VHOST_SOCKET_MAX 107u       /* as long as the path of a socket may be */

struct vhost_server;

struct vhost_export {
    const char *guest;              /* whose it is */
    const char *socket;
    uint64_t inode;                 /* number and generation of the file */
    uint32_t generation;
    uid_t user;                     /* may connect */
    bool read_only;
    bool discard;                   /* what the guest discards is given back to the volume */
    bool tell_errors;               /* to the guest; else what failed is held back and tried again */
    bool foreign;                   /* the guest's run record is on another volume: vhost_end() leaves it alone */
    bool resumed;                   /* the previous daemon has served it */
    const char *serial;             /* at most 20 bytes count */
};

/* An event of docs/reference/volume-calls.md; takes 'body'.  On any thread; must not block. */
typedef void vhost_event(void *arg, const char *name, json_t *body);

struct vhost_server_options {
    struct vmfs_volume *vol;
    const char *state;              /* the file in which is written down what is served; must stay */
    bool resume;                    /* serve what is there */
    vhost_event *event;             /* may be NULL */
    void *arg;
};
int vhost_server_open(const struct vhost_server_options *options, struct vhost_server **ret_server) BOT_CHECK_RESULT;
/* Ends all; it stays written down, as a daemon that could not begin is followed by another one.  NULL is fine. */
void vhost_server_close(struct vhost_server *server);

/* Serves 'export' from now on, in the place of what was served there.  -EINVAL: not a plain file, or a socket's path that is too long.
 * -EOPNOTSUPP: the LUN's thread cannot watch queues. */
int vhost_serve(struct vhost_server *server, const struct vhost_export *export) BOT_CHECK_RESULT;
/* Ends the disks of 'guest', when what is under way has landed. */
void vhost_end(struct vhost_server *server, const char *guest);
/* Ends what is served at 'socket', if anything. */
void vhost_end_socket(struct vhost_server *server, const char *socket);
/* Tells the guest that the file served at 'socket' has grown.  1: its QEMU cannot be told.  -ENOENT: nothing is served there. */
int vhost_resize(struct vhost_server *server, const char *socket) BOT_CHECK_RESULT;
/* Disconnects QEMU and stops serving, also after a restart; only vhost_changes() still finds the disk. */
int vhost_disconnect(struct vhost_server *server, const char *socket) BOT_CHECK_RESULT;
/* Appends up to 'max' ranges [offset, length], from 'offset' on, that the guest has written since they were last returned.  Returns 1 if
 * tracking has only begun, which makes it the whole disk; else 0, -ENOENT or -ENOMEM. */
int vhost_changes(struct vhost_server *server, const char *socket, uint64_t offset, unsigned max, json_t *ranges) BOT_CHECK_RESULT;
void vhost_forget_changes(struct vhost_server *server, const char *socket);
/* An array of what is served at 'socket' and for 'guest'; NULL: any. */
json_t *vhost_list(struct vhost_server *server, const char *socket, const char *guest);

#endif
