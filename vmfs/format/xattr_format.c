/* SPDX-License-Identifier: GPL-2.0-or-later */
/* How extended attributes are packed: see format.h. */
#include "vmfs/inode/xattr.h"

#include "vmfs/format/wanted_copy.h"

#include <endian.h>
#include <string.h>

size_t
vmfs_xattr_bytes(const struct vmfs_disk_xattr *attr)
{
    return sizeof *attr + attr->name_length + le16toh(attr->value_length);
}

const struct vmfs_disk_xattr *
vmfs_xattr_next(const uint8_t *area, size_t size, size_t *at)
{
    const struct vmfs_disk_xattr *attr = (const void *)(area + *at);
    if (*at + sizeof *attr > size || attr->name_length == 0)
        return NULL;
    *at += vmfs_xattr_bytes(attr);
    return *at > size ? NULL : attr;
}

bool
vmfs_xattr_is(const struct vmfs_disk_xattr *attr, const char *name)
{
    return attr->name_length == strlen(name) && memcmp(attr->data, name, attr->name_length) == 0;
}

bool
vmfs_xattrs_are_valid(const uint8_t *area, size_t size)
{
    const struct vmfs_disk_xattr *attr;
    size_t at = 0;
    while ((attr = vmfs_xattr_next(area, size, &at)))
        if (attr->reserved || memchr(attr->data, 0, attr->name_length))
            return false;
    return at <= size && vmfs_is_zero(area + at, size - at);
}

bool
vmfs_has_wanted_copy(const struct vmfs_super *super, const struct vmfs_disk_inode *inode)
{
    if (!vmfs_keeps_wanted_copies(super) || !(le32toh(inode->flags) & VMFS_INODE_GUEST_RUN))
        return false;

    const struct vmfs_disk_xattr *attr;
    size_t at = 0;
    while ((attr = vmfs_xattr_next(inode->xattrs, sizeof inode->xattrs, &at)))
        if (vmfs_xattr_is(attr, VMFS_XATTR_WANTED))
            return true;
    return false;
}
