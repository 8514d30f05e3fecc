/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the tests of the metadata mirror share. */
#ifndef BOTELLA_TESTS_VMFS_MIRROR_FIXTURE_H
#define BOTELLA_TESTS_VMFS_MIRROR_FIXTURE_H

#include "tests/vmfs/mount_fixture.h"
#include "vmfs/fsck/repair.h"
#include "vmfs/fsck/scrub.h"

#define BLOCKS_MAX 8192U

struct blocks {
    uint64_t homes[BLOCKS_MAX], mirrors[BLOCKS_MAX];
    unsigned count;
};

/* --- on the LUN --- */

uint8_t *block_at(const struct ram_lun *ram, uint64_t block);
void destroy(struct ram_lun *ram, uint64_t block);
struct vmfs_super super_of(const struct ram_lun *ram);
uint64_t mirror_of(const struct ram_lun *ram, uint64_t block);
/* All blocks in use in the groups. */
struct blocks *list_blocks(const struct ram_lun *ram);

/* --- through a mount --- */

void write_text(struct vmfs_inode *dir, const char *name, const char *text);
void assert_text(struct mount_host *host, const char *path, const char *text);
uint64_t inode_block(struct mount_host *host, const char *path);
struct vmfs_scrub_result scrub(struct mount_host *host);

/* --- while it is not mounted --- */

/* Makes empty files that are named by their numbers. */
void make_files(struct ram_lun *ram, unsigned first, unsigned end);
uint64_t count_unmirrored(struct ram_lun *ram);
int repair(struct ram_lun *ram, bool enables, struct repair_result *ret_result);
/* Destroys every home in the groups, and requires that a repair brings all of them back. */
void assert_all_mirrored(struct ram_lun *ram);

#endif
