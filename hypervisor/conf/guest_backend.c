/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/conf/guest_backend.h"

#include "hypervisor/conf/guest_profile.h"

const char *
guest_backend_obstacle(const struct guest_conf *conf, unsigned n, bool emulated)
{
    const struct guest_disk *disk = &conf->disks[n];
    if (disk->lun[0])
        return "it is a raw LUN";
    if (disk->bus != GUEST_BUS_VIRTIO_BLK)
        return "vhost-user needs bus = virtio-blk";
    if (disk->iops || disk->bandwidth)
        return "vhost-user has no I/O limits";
    if (conf->memory_share)
        return "vhost-user excludes memory.share";
    if (conf->memory_hugepages)
        return "vhost-user excludes memory.hugepages";
    if (conf->memory_max_bytes > conf->memory_bytes)
        return "vhost-user would limit memory hot-add";
    if (!guest_profile(conf->os)->linux_kernel && disk->on_error == GUEST_ON_ERROR_STOP)
        return "after an I/O error vhost-user lets requests wait, which only Linux tolerates";
    /* TCG keeps its translation of code that another process overwrites, such as a boot sector. */
    if (emulated && !conf->boot_kernel[0])
        return "without KVM, a guest cannot boot from a vhost-user disk";
    return NULL;
}

enum guest_backend
guest_backend_of(const struct guest_conf *conf, unsigned n, bool emulated)
{
    if (conf->disks[n].backend != GUEST_BACKEND_AUTO)
        return conf->disks[n].backend;
    return guest_backend_obstacle(conf, n, emulated) ? GUEST_BACKEND_FILE
                                                     : GUEST_BACKEND_VHOST_USER;
}

const char *
guest_backend_name(enum guest_backend backend)
{
    static const char *const names[] = { "file", "vhost-user", "kernel", "auto" };
    return names[backend];
}
