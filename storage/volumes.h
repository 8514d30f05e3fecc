/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The volumes that are mounted on this host.  A volume is the answer of its mount.botella to
 * "volume.status" (volume-calls.md), plus the path of its control socket as "socket".
 */
#ifndef BOTELLA_STORAGE_VOLUMES_H
#define BOTELLA_STORAGE_VOLUMES_H

#include "storage/op.h"

#define STORAGE_STATUS_MS 3000

/* Returns all as a new array.  One that does not respond is left out with a warning, and sets
 * op->unresponsive.  Sockets of processes that have died are ignored. */
json_t *storage_volumes(struct storage_op *op);
/* Returns the one that args "volume" names, or NULL after storage_fail(). */
json_t *storage_volume(struct storage_op *op, const json_t *args);
/* Returns an array of that one or, if 'args' names none, of all; or NULL after storage_fail(). */
json_t *storage_select(struct storage_op *op, const json_t *args);

/* As volume_name_fit(), and UUID=LABEL and LABEL=UUID, which these verbs have always accepted. */
bool storage_volume_is(const json_t *volume, const char *name);
bool storage_volume_is_lost(const json_t *volume);
/* Whether it fences by persistent reservations. */
bool storage_volume_has_pr(const json_t *volume);

/* storage_ask() on the control socket of 'volume'. */
int storage_volume_ask(struct storage_op *op, const json_t *volume, const char *verb, json_t *args,
                       uint64_t timeout_ms, json_t **ret_result) BOT_CHECK_RESULT;

/* Records a failure if op->unresponsive is set. */
void storage_fail_unresponsive(struct storage_op *op);
/* Ends a call that has one entry per volume: the result is {"volumes": 'entries'} (taken over).
 * There is none if something failed and there is no entry.  Returns op->error. */
int storage_collect(struct storage_op *op, json_t *entries, json_t **ret_result);

#endif
