/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Blocks of a LUN that is not changed meanwhile, read in pieces of 64 KiB: for metadata, where what is beside a block is wanted next, and
 * what will be wanted can be told ahead.  For one thread.
 */
#ifndef BOTELLA_VMFS_FSCK_READCACHE_H
#define BOTELLA_VMFS_FSCK_READCACHE_H

#include "lun/lun.h"

struct readcache;

/* NULL without memory.  'queue' must outlive it. */
struct readcache *readcache_new(struct lun_queue *queue);
/* Waits for what was told ahead.  NULL is fine. */
void readcache_free(struct readcache *cache);

/* Reads block 'number' of 4 KiB into 'data'; errors as of lun_read(). */
int readcache_read(struct readcache *cache, uint64_t number, void *data) BOT_CHECK_RESULT;
/* Tells that block 'number' will be read soon: what it is in is read together with what lies beside it and was told, too.  Nothing is done
 * if much is on its way already. */
void readcache_ahead(struct readcache *cache, uint64_t number);

#endif
