/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A block device for the real block backend, in a program without one: its node is a file, where data goes, and what the backend asks by SG_IO
 * the test answers.  ioctl() is this program's own, and takes the place of block_look.c.
 */
#ifndef BOTELLA_TESTS_LUN_FAKE_SG_H
#define BOTELLA_TESTS_LUN_FAKE_SG_H

#include <scsi/sg.h>
#include <stdbool.h>

#define FAKE_SG_BLOCK 512

/* The test's: carries out a command, or returns -1 with errno. */
int fake_sg_io(int fd, sg_io_hdr_t *hdr);
/* For that: ended well so far. */
void fake_sg_good(sg_io_hdr_t *hdr);

/* SG_SCSI_RESET: whether the LUN reset itself fails, and how often the kernel has gone on to a wider reset, which succeeds. */
extern _Atomic bool fake_sg_reset_fails;
extern _Atomic unsigned fake_sg_escalations;

#endif
