/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * demo-rot FILE: zeroes the second sector of a file in a snapshot, in place on the LUN.  The
 * array's reservation keeps strangers out, so this goes the way of a repair, with wrong data.
 */
#include "base/repair_xattr.h"
#include "base/sums.h"

#include <err.h>
#include <fcntl.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#define SECTOR_BYTES 512

int
main(int argc, char **argv)
{
    static char block[SUMS_BLOCK_BYTES];
    if (argc != 2)
        errx(2, "usage: demo-rot FILE");

    int fd = open(argv[1], O_RDONLY | O_CLOEXEC);
    if (fd < 0 || read(fd, block, sizeof block) != sizeof block)
        err(1, "%s", argv[1]);

    memset(block + SECTOR_BYTES, 0, SECTOR_BYTES);
    if (fsetxattr(fd, REPAIR_XATTR "0", block, sizeof block, 0))
        err(1, "%s", argv[1]);
    return 0;
}
