/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The second part of a scrub: guest data, against the checksums beside its snapshots (base/sums.h).
 * Where no recent backup has made those, it has botellad renew its own (backup/worker/own_sums.h).
 */
#ifndef BOTELLA_STORAGE_SCRUB_DATA_H
#define BOTELLA_STORAGE_SCRUB_DATA_H

#include "storage/op.h"

struct scrub_order {
    uint64_t rate_mib; /* per second */
    bool resumes;      /* it skips the guests that were checked since a scrub last ended */
    bool takes_none;   /* of its own snapshots */
};

/* Reads the data on 'volume'.  Damage is noted in its guest's folder (guest_changed.h).  Returns 0
 * and the "data" of a Scrub (api/shapes_storage.c), or storage_fail() and what it has found until
 * then. */
int storage_scrub_data(struct storage_op *op, const json_t *volume, struct scrub_order order,
                       json_t **ret_data) BOT_CHECK_RESULT;
/* Has botellad delete the scrub's snapshots on 'volume'.  Returns 0 or storage_fail(). */
int storage_scrub_release(struct storage_op *op, const json_t *volume) BOT_CHECK_RESULT;

#endif
