/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Whether somebody uses, or may want, what is on a LUN: what mkfs asks before it destroys it.  Only looks. */
#ifndef BOTELLA_VMFS_VOLUME_INUSE_H
#define BOTELLA_VMFS_VOLUME_INUSE_H

#include "base/err.h"
#include "lun/lun.h"

#include <stdbool.h>

#define VMFS_FINDINGS_MAX 24

enum vmfs_finding_kind {
    VMFS_FOUND_OLD,             /* content, or traces of hosts: may be wanted */
    VMFS_FOUND_LIVE,            /* somebody uses it now */
};

struct vmfs_finding {
    enum vmfs_finding_kind kind;
    char text[240];             /* a sentence */
};

struct vmfs_findings {
    unsigned count;             /* when there is no room left, the last one says so */
    struct vmfs_finding item[VMFS_FINDINGS_MAX];
    unsigned host_count;        /* of a Botella volume: the first hosts that have not left their slots */
    struct {
        char name[64];
        bool beats;
    } hosts[VMFS_FINDINGS_MAX];
    bool vmware;                /* one of them is a VMware VMFS datastore */
    bool our_gpt;               /* it has a protective GPT (gpt.h), which is no finding beside its volume */
};

/*
 * Looks at 'lun' through 'queue': signatures of file systems, partitions, volume managers; a Botella volume, which hosts have
 * it and whether they beat (watches for about the volume's 'suspect' time); registrations and reservations; whether this
 * machine has the device or file mounted, in a loop device or under another device.
 * Returns 0 with what it found ('ret_findings->count' 0: nothing), or an error when something could not be looked at.
 */
int vmfs_inuse_look(struct lun *lun, struct lun_queue *queue, struct vmfs_findings *ret_findings) BOT_CHECK_RESULT;

/* These two look for data without a signature.  They return 1 if there is anything but zeros in the MiB at '*ret_offset', 0, or an error. */
int vmfs_inuse_read(struct lun_queue *queue, uint64_t offset, uint64_t length, uint64_t *ret_offset) BOT_CHECK_RESULT;
/* Reads the first 8 MiB, the last one, and 256 evenly spaced samples of 64 KiB. */
int vmfs_inuse_sample(struct lun_queue *queue, uint64_t *ret_offset) BOT_CHECK_RESULT;

/* Removes all registrations and the reservation, so that this process can write: registers a key of its own for the moment.
 * For who was told to go ahead. */
int vmfs_inuse_clear(struct lun_queue *queue) BOT_CHECK_RESULT;

#endif
