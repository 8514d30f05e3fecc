/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A device served to one QEMU over NBD (fixed newstyle, simple replies).  All calls block. */
#ifndef BOTELLA_HYPERVISOR_HOST_NBD_SERVER_H
#define BOTELLA_HYPERVISOR_HOST_NBD_SERVER_H

#include <stdbool.h>
#include <stdint.h>

enum nbd_command { NBD_READ, NBD_WRITE, NBD_DISCONNECT, NBD_FLUSH, NBD_TRIM };

struct nbd_io {
    enum nbd_command command; /* whatever the client has sent */
    uint64_t offset;          /* not checked */
    uint32_t length;
    bool fua;
    void *buffer; /* aligned to 4 KiB */
};

struct nbd_device {
    uint64_t size;
    uint32_t block_bytes;
    bool read_only, can_trim;
    /* Returns 0 or a negative error.  Called by many threads at once. */
    int (*execute)(void *arg, const struct nbd_io *io);
    void *arg;
};

/* Serves 'device' on the socket 'fd' until the client leaves and its requests have ended. */
void nbd_server_run(int fd, const struct nbd_device *device);

/* Tells the client on 'fd' that there is no device, and 'why'; QEMU prints that. */
void nbd_server_refuse(int fd, const char *why);

#endif
