/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The calls about mounted volumes, their locks and fencing; api/verbs_storage.c lists their
 * parameters.  botellad runs them on threads; the command runs them itself if botellad cannot.
 */
#ifndef BOTELLA_STORAGE_CALLS_H
#define BOTELLA_STORAGE_CALLS_H

#include "storage/op.h"

/* 'args' has been validated.  Sets '*ret_result' to an object, or returns storage_fail().  It does
 * both if only part of the work was done. */
typedef int storage_fn(struct storage_op *op, const json_t *args, json_t **ret_result);

/* Returns the name of the call at 'index', or NULL past the last one. */
const char *storage_call_at(size_t index);

/* Runs a call.  Returns 0 and an object that may have "warnings" and "incomplete" (api/args.h), or
 * an error that op->op.why explains. */
int storage_run(struct storage_op *op, const char *call, const json_t *args,
                json_t **ret_result) BOT_CHECK_RESULT;

storage_fn storage_host_fence;
storage_fn storage_lock_break;
storage_fn storage_lock_list;
storage_fn storage_lock_show;
storage_fn storage_reservations_clear;
storage_fn storage_reservations_show;
storage_fn storage_volume_df;
storage_fn storage_volume_grow;
storage_fn storage_volume_list;
storage_fn storage_volume_restart;
storage_fn storage_volume_scrub;
storage_fn storage_volume_show;

#endif
