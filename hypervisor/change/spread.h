/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The snapshots of a guest whose files are spread over several volumes.  Each file has a snapshot
 * of the same name, a "part".  What concerns only the guest's folder is left to its mount.botella.
 *
 *   create    journal -> pause -> a part on each volume -> resume -> record -> remove the journal
 *   delete    journal -> delete the parts -> remove the record -> remove the journal
 *   rollback  journal -> roll back each file -> guest.conf -> remove the journal
 *   clone     stage -> journal -> [parts, as in create] -> clone each file -> publish the stage
 *
 * A snapshot is not listed while its journal exists, and a guest does not start while that of a
 * rollback does.  After a crash a create is undone, a delete or rollback is completed, and a clone
 * is removed if its stage still exists.  Whoever writes or settles a journal has the guest's lock.
 */
#ifndef BOTELLA_HYPERVISOR_CHANGE_SPREAD_H
#define BOTELLA_HYPERVISOR_CHANGE_SPREAD_H

#include "hypervisor/change/change_priv.h"
#include "hypervisor/change/spread_list.h"
#include "hypervisor/files/guest_snapshot.h"
#include "hypervisor/files/snapshot_journal.h"

struct spread;

/* One of mount.botella's snapshot.* calls about a guest, made on all of its volumes. */
struct spread_call {
    const char *verb;
    int (*run)(struct spread *spread); /* the spread_call_*() of that verb */
    const char *snapshot;              /* NULL in a list, or a clone of the present state */
    bool is_held;    /* the caller has acquired the guest, and stops its CPUs for a create */
    bool measures;   /* list: with the space that each one uses */
    bool partial;    /* create: only the guest's folder */
    bool for_backup; /* create: not the disks with backup = no */
    const char *to;  /* clone: its name; diff: the newer snapshot, or NULL */
    /* clone: its guest.conf; rollback: that of a replica's point, or NULL */
    const char *definition;
    const char *file; /* diff: only this one, unless it is NULL */
    json_t *offset;   /* diff; may be NULL */
};

/* What is known of the guest.  change->conf is its definition if 'defined'. */
struct spread {
    struct change *change;
    struct spread_call call; /* empty for the watch */
    json_t *result;
    bool defined;
    json_t *index;                  /* NULL: it has none */
    json_t *journal;                /* NULL: there is none */
    json_t *parts, *records, *list; /* as in spread_list.h */
    char unread[GUEST_NAME_SIZE];   /* a volume that may have parts, and is not mounted here */
};
void spread_clear(struct spread *spread);
#define SPREAD(name, of) \
    __attribute__((cleanup(spread_clear))) struct spread name = { .change = (of) }

/* Makes the call for the guest in change->folder.  The caller holds its lock, except for list and
 * diff, and after a rollback calls guest_snapshot_restore().  The result of a clone has "defined"
 * if its guest.conf was written.  'ret_result' may be NULL. */
int spread_run(struct change *change, const struct spread_call *call,
               json_t **ret_result) BOT_CHECK_RESULT;
int spread_call_list(struct spread *spread);
int spread_call_create(struct spread *spread);
int spread_call_delete(struct spread *spread);
int spread_call_diff(struct spread *spread);
int spread_call_clone(struct spread *spread);
int spread_call_room(struct spread *spread);
int spread_call_rollback(struct spread *spread);

/* spread_scan.c */
struct guest_snapshot spread_snapshot(const struct change *change, const char *name);
/* Reads the guest's index. */
int spread_open(struct spread *spread) BOT_CHECK_RESULT;
void spread_read_definition(struct spread *spread);
/* Reads everything else, or again. */
int spread_scan(struct spread *spread) BOT_CHECK_RESULT;
/* Returns the mount point of a volume of the guest's zone, or NULL; "" is the guest's own. */
const char *spread_mount(const struct change *change, const char *label);
/* The same with a reason. */
const char *spread_need_mount(struct change *change, const char *label);
/* Whether the cluster still has that volume. */
bool spread_volume_exists(struct change *change, const char *label);
/* Returns the path of a part's file within its volume. */
json_t *spread_path(const struct change *change, const json_t *part);
/* The same from the root; its volume is mounted.  Returns 'to'. */
const char *spread_full_path(const struct change *change, const json_t *part, char to[PATH_MAX]);
/* Calls the volume of 'part' about its file.  'args' are taken over; 'ret_result' may be NULL. */
int spread_call_part(struct change *change, const json_t *part, const char *verb, json_t *args,
                     json_t **ret_result) BOT_CHECK_RESULT;
/* Returns the labels of the other volumes among 'parts'. */
json_t *spread_volumes(const json_t *parts);
/* Finds a snapshot in spread->list.  Refuses it if a volume that is not mounted may have parts. */
int spread_find(const struct spread *spread, const char *name,
                const json_t **ret_snapshot) BOT_CHECK_RESULT;

/* spread_settle.c */
/* Opens and scans for a call that changes something, and settles what an earlier one has left.
 * An unfinished rollback stays in spread->journal; it allows only its repetition, and the deletion
 * of other snapshots. */
int spread_prepare(struct spread *spread) BOT_CHECK_RESULT;
/* Gets the guest, so that it neither starts nor migrates, and makes spread->journal without
 * writing it.  'parts' are the files that the action concerns. */
int spread_begin(struct spread *spread, const char *action, const char *snapshot,
                 const json_t *parts) BOT_CHECK_RESULT;
int spread_write_journal(struct spread *spread) BOT_CHECK_RESULT;
int spread_remove_journal(struct spread *spread) BOT_CHECK_RESULT;
/* Deletes all parts of that snapshot, its record, its memory and its notes. */
int spread_delete(struct spread *spread, const char *snapshot) BOT_CHECK_RESULT;
/* Ends spread->journal as after a crash.  A rollback needs change->lock. */
int spread_settle(struct spread *spread) BOT_CHECK_RESULT;
/* The same for an action that has ended with 'error', which it returns.  If it cannot, the watch
 * does it later. */
int spread_end(struct spread *spread, int error) BOT_CHECK_RESULT;
/* For the watch: settles the journal on the volume mounted at 'home'.  'record' is NULL if the
 * guest runs here and is acquired.  -ENOENT: there is no such journal. */
int spread_recover(struct change *change, const char *home,
                   const struct run_record_state *record) BOT_CHECK_RESULT;

/* spread.c */
/* Hands the call to the guest's own volume. */
int spread_pass(struct spread *spread) BOT_CHECK_RESULT;
/* Returns the guest's disks on other volumes, as parts. */
json_t *spread_disks(const struct spread *spread);
/* Refuses those 'disks' if the volume of one is not mounted here; the message ends in 'advice'. */
int spread_check_disks(const struct spread *spread, const json_t *disks,
                       const char *advice) BOT_CHECK_RESULT;
/* Writes spread->journal and takes its snapshot of the guest's folder and of 'disks', at one
 * instant.  Appends the parts to 'taken'. */
int spread_take(struct spread *spread, const json_t *disks, json_t *taken) BOT_CHECK_RESULT;
/* Makes the names of 'parts' the result's "files". */
void spread_report(struct spread *spread, const json_t *parts);

/* spread_rollback.c, spread_clone.c: their part of spread_settle() */
int spread_complete_rollback(struct spread *spread) BOT_CHECK_RESULT;
int spread_undo_clone(struct spread *spread) BOT_CHECK_RESULT;

#endif
