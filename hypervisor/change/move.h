/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Moving a disk, or all files of a guest, to another volume.
 *
 *   plan -> journal -> copy -> check -> pause -> commit -> settle: pivot, resume, delete originals
 *                       `-----------------------> settle: pause, cancel, resume, delete copies
 *
 * QEMU mirrors the files that it has open, and writes to both sides from then on.  It flushes only
 * the original, so the guest is paused from the flush of the copies until it uses them: during the
 * commit both sets are equal and durable, and a crash may leave either one in force.
 *
 * A vhost-user disk is copied by botellad, then what the guest has written meanwhile, again and
 * again, and for the last time during the pause.  QEMU reconnects to the export of the copy.
 *
 * A file with snapshots is copied by botellad too, with either backend (move_history.c).  QEMU's
 * mirror of it starts only in the pause, copies nothing, and serves for the pivot.
 *
 * Every copy is read back before the commit.  One that is made in steps lags behind its original,
 * so each step is checked against checksums of what it has written.  The others are compared with
 * their originals (move_compare.c).
 *
 * The commit of a disk empties run.json, so that failover reads guest.conf too, and then replaces
 * guest.conf.  The commit of a whole guest holds both run records, marks the old one as not wanted
 * and hides the old guest.conf; only then does the new one appear.  So the guest is never defined
 * or wanted on two volumes.
 *
 * Success, failure, cancel and recovery after a crash all end in move_settle().  It deletes a set
 * of files only after move_prove().
 */
#ifndef BOTELLA_HYPERVISOR_CHANGE_MOVE_H
#define BOTELLA_HYPERVISOR_CHANGE_MOVE_H

#include "hypervisor/bin/survey.h"
#include "hypervisor/change/change_priv.h"
#include "hypervisor/change/move_journal.h"

#include <sys/stat.h>

#define MOVE_CONF_NEW "." GUEST_CONF_NAME ".arriving"
#define MOVE_RUN_NAME "run.json"

/* How far the copy is. */
struct move_meter {
    uint64_t total, done; /* bytes */
    uint64_t bandwidth;   /* per second; 0: no limit */
    uint64_t told_ms;     /* of the last report; UINT64_MAX: the guest is paused, never report */
    bool compares;        /* it is about the comparison that follows */
};

#define MOVE_SUSPECTS_MAX 1024

/* Where a comparison has found differences that may be writes in flight. */
struct move_suspects {
    unsigned count;
    struct {
        unsigned item;
        off_t offset;
    } places[MOVE_SUSPECTS_MAX];
};

/* move.c */
int move_disk(struct change *change);
int move_guest(struct change *change);
/* A stopped guest that has no run record gets one, so that no other host can start it. */
int move_need_record(struct change *change) BOT_CHECK_RESULT;
/* Reports progress now and then; 'more' bytes count as done besides those of 'meter'.  Returns 0,
 * or -ECANCELED if the move was cancelled. */
int move_tell(struct change *change, const struct move *move, struct move_meter *meter,
              uint64_t more) BOT_CHECK_RESULT;
/* Waits until 'bytes' since 'began_ms' are within the bandwidth, and meanwhile does the same. */
int move_pace(struct change *change, const struct move *move, struct move_meter *meter,
              uint64_t began_ms, uint64_t bytes) BOT_CHECK_RESULT;
/* Stops botellad at 'place' if a test has asked for it (base/debug_stop.h). */
void move_reached(struct change *change, const char *place);

/* move_plan.c: lists what moves, and refuses what cannot.  'disk' -1: the whole guest. */
int move_plan(struct change *change, int disk, struct move *move,
              uint64_t *ret_bytes) BOT_CHECK_RESULT;
/* Refuses if the guest has gained a file, or its disks were redefined, since the plan. */
int move_check_plan(struct change *change, const struct move *move) BOT_CHECK_RESULT;

/* move_proof.c.  BOT_ESTALE is a doubt that will not pass; after other errors, try again. */
/* Records the original or the copy of item 'i' as it is now. */
int move_stamp(struct change *change, struct move *move, unsigned i, bool copy) BOT_CHECK_RESULT;
/* The labels must lead to the volumes that the move began with. */
int move_check_volumes(struct change *change, const struct move *move) BOT_CHECK_RESULT;
/* No original may have snapshots that stay behind or a writer other than the guest, or be named by
 * another guest. */
int move_check_unused(struct change *change, const struct move *move) BOT_CHECK_RESULT;
/* Before the commit: nobody but the guest has changed an original or a copy. */
int move_check_equal(struct change *change, const struct move *move) BOT_CHECK_RESULT;
/* Proves that the files in force are complete, and that nobody needs the others. */
int move_prove(struct change *change, const struct move *move) BOT_CHECK_RESULT;

/* move_files.c.  The functions that return a mount point or a path set a reason and return NULL if
 * a volume is not mounted. */
const char *move_mount(struct change *change, const char *label);
const char *move_folder_path(struct change *change, const char *label, const char *file,
                             char to[CHANGE_PATH_SIZE]);
const char *move_item_path(struct change *change, const struct move *move, unsigned i, bool copy,
                           char to[CHANGE_PATH_SIZE]);
const char *move_item_mount(struct change *change, const struct move *move, unsigned i, bool copy);
/* The file as it is in 'snapshot', or if that is NULL now. */
const char *move_snapshot_path(struct change *change, const struct move *move, unsigned i,
                               bool copy, const char *snapshot, char to[CHANGE_PATH_SIZE]);
/* Reads the guest's journal on the volume mounted at 'volume'; -ENOENT, without a reason: none. */
int move_journal_read(struct change *change, const char *volume,
                      struct move *ret_move) BOT_CHECK_RESULT;
int move_journal_write(struct change *change, const struct move *move) BOT_CHECK_RESULT;
int move_journal_remove(struct change *change, const char *volume) BOT_CHECK_RESULT;
int move_refuse_unfinished(struct change *change, const char *volume) BOT_CHECK_RESULT;

/* move_copy.c */
/* Adds the space that a copy of 'path' takes to '*bytes', in units of 'cluster' bytes. */
int move_measure(struct change *change, const char *path, uint64_t cluster,
                 uint64_t *bytes) BOT_CHECK_RESULT;
/* The same for 'ranges', an array of [offset, length]. */
int move_measure_ranges(struct change *change, const char *path, const json_t *ranges,
                        uint64_t cluster, uint64_t *bytes) BOT_CHECK_RESULT;
/* Creates the copy of item 'i', without data. */
int move_create(struct change *change, const struct move *move, unsigned i) BOT_CHECK_RESULT;
/* Fills it, and keeps holes. */
int move_copy(struct change *change, const struct move *move, unsigned i,
              struct move_meter *meter) BOT_CHECK_RESULT;
/* Gives it the size that the original has in 'snapshot', or if that is NULL now. */
int move_resize(struct change *change, const struct move *move, unsigned i,
                const char *snapshot) BOT_CHECK_RESULT;
/* Copies 'ranges' from there.  'blank': the copy has no data in them yet. */
int move_copy_ranges(struct change *change, const struct move *move, unsigned i,
                     const char *snapshot, const json_t *ranges, bool blank,
                     struct move_meter *meter) BOT_CHECK_RESULT;
/* Gives it the owner and mode of the original, and flushes it. */
int move_flush(struct change *change, const struct move *move, unsigned i) BOT_CHECK_RESULT;

/* move_compare.c.  Its functions fail with BOT_ECORRUPT if a copy differs. */
/* Whether the copy is made in steps, and so is not compared. */
bool move_is_stepwise(const struct move_item *item);
/* Compares the other items, once their mirrors are in step.  'copying' is the meter of the copy. */
int move_compare(struct change *change, const struct move *move, const struct move_meter *copying,
                 struct move_suspects *ret_suspects) BOT_CHECK_RESULT;
/* Decides about the suspects, while nothing is written. */
int move_compare_suspects(struct change *change, const struct move *move,
                          const struct move_suspects *suspects) BOT_CHECK_RESULT;
/* Returns that error, with its reason. */
int move_fail_differs(struct change *change, const char *copy, off_t offset);

/* move_history.c: the items that have snapshots */
/* Sets 'history' if the snapshots of item 'i' move with it, and then adds as move_measure(). */
int move_history_plan(struct change *change, struct move *move, unsigned i, uint64_t cluster,
                      uint64_t *bytes) BOT_CHECK_RESULT;
/* Brings the copy up to date; may be repeated. */
int move_history_copy(struct change *change, struct move *move, unsigned i,
                      struct move_meter *meter) BOT_CHECK_RESULT;
/* Under the guest's lock: makes sure that all copies have the snapshots of their originals. */
int move_history_finish(struct change *change, struct move *move,
                        struct move_meter *meter) BOT_CHECK_RESULT;
/* Proves that no snapshot, except a backup's, is lost with the original or with the copy. */
int move_history_prove(struct change *change, const struct move *move, unsigned i,
                       bool copy) BOT_CHECK_RESULT;
/* Deletes all its snapshots, or only the temporary ones.  A missing file is no error. */
int move_history_delete(struct change *change, const struct move *move, unsigned i, bool copy,
                        bool all) BOT_CHECK_RESULT;

/* move_records.c: the files in the guest's folder that describe its snapshots */
bool move_is_record(const char *file);
/* Lets the index name the volumes of the move. */
int move_records_note(struct change *change, const struct move *move) BOT_CHECK_RESULT;
/* For a whole guest, under its lock. */
int move_records_copy(struct change *change, const struct move *move) BOT_CHECK_RESULT;
void move_records_remove(const char *folder);
/* Takes the volumes that the guest has left off the index. */
void move_records_forget_volumes(struct change *change, const struct move *move);

/* move_mirror.c: the items that QEMU has open */
/* Starts the mirrors of those without 'history'.  If one is a disk, the guest pauses briefly. */
int move_mirror_start(struct change *change, struct move *move,
                      uint64_t bandwidth) BOT_CHECK_RESULT;
/* Starts the others; the guest must be paused. */
int move_mirror_start_history(struct change *change, const struct move *move) BOT_CHECK_RESULT;
/* Waits until the mirrors are in step; with 'exactly', until no write is left either. */
int move_mirror_wait(struct change *change, const struct move *move, struct move_meter *meter,
                     bool exactly) BOT_CHECK_RESULT;
/* False too if QEMU does not answer. */
bool move_mirror_is_running(struct change *change, const struct move *move);
/* Ends the mirrors that exist: switches QEMU to the copies, or leaves it on the originals. */
int move_mirror_end(struct change *change, const struct move *move, bool pivot) BOT_CHECK_RESULT;

/* move_export.c: the items that mount.botella serves.  The functions that copy also cover the items
 * with 'history' that are in use. */
/* Copies them while the guest runs, until the rest takes little time. */
int move_exports_copy(struct change *change, struct move *move,
                      struct move_meter *meter) BOT_CHECK_RESULT;
/* Stops serving the originals, just before the pause. */
int move_exports_disconnect(struct change *change, const struct move *move) BOT_CHECK_RESULT;
/* Copies the rest, while it is paused. */
int move_exports_finish(struct change *change, struct move *move) BOT_CHECK_RESULT;
/* Has the copies served instead of the originals, or leaves these. */
int move_exports_end(struct change *change, const struct move *move, bool pivot) BOT_CHECK_RESULT;

/* move_settle.c */
/* From now until move_resume(), nobody else pauses or resumes the guest.  Tells whether it is
 * active, and whether it is to be resumed. */
int move_hold(struct change *change, bool *ret_active, bool *ret_resume) BOT_CHECK_RESULT;
int move_pause(struct change *change) BOT_CHECK_RESULT;
int move_resume(struct change *change, bool resume) BOT_CHECK_RESULT;
/* Returns once the other hosts know what 'volume' says about the guest. */
void move_publish(struct change *change, const char *volume);
/* Puts the copies in force. */
int move_commit(struct change *change, const struct move *move) BOT_CHECK_RESULT;
/* Completes or undoes the move; move->phase tells which.  '*ret_resumed_ms' is set to the time at
 * which it let the guest go on. */
int move_settle(struct change *change, struct move *move,
                uint64_t *ret_resumed_ms) BOT_CHECK_RESULT;

/* move_clean.c: deletes the set of files that is not in force, then the journal. */
int move_clean(struct change *change, const struct move *move) BOT_CHECK_RESULT;
/* Ends the move without deleting a file: reports change->op.why, and removes the journal. */
int move_keep_both(struct change *change, const struct move *move) BOT_CHECK_RESULT;

#endif
