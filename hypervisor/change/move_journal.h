/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The journal of a move: what it takes to complete or undo it.  It is VOLUME/.moves/GUEST.json on
 * the guest's original volume, and names no paths, since hosts mount volumes in different places.
 * It applies only to the guest and the volumes whose UUIDs it holds.  No I/O.
 */
#ifndef BOTELLA_HYPERVISOR_CHANGE_MOVE_JOURNAL_H
#define BOTELLA_HYPERVISOR_CHANGE_MOVE_JOURNAL_H

#include "hypervisor/conf/guest_conf.h"
#include "hypervisor/files/snapshot_journal.h"

#define MOVE_ITEMS_MAX 256
#define MOVE_NODE_SIZE 32

enum move_phase {
    MOVE_COPYING,   /* the originals are valid */
    MOVE_SWITCHING, /* both sets were equal once; move_decide() tells which one is valid */
    MOVE_DONE,      /* the originals are to be deleted */
    MOVE_UNDONE,    /* the copies are to be deleted */
};

/* A file at one moment.  Inode 0: not recorded; time 0: only the inode is. */
struct move_stamp {
    int64_t inode, size, mtime_ns;
};

struct move_item {
    struct move_stamp original, copy; /* as of when they were equal */
    char file[GUEST_PATH_SIZE];
    char volume[GUEST_NAME_SIZE]; /* of the original; "": it is in the guest's folder */
    char node[MOVE_NODE_SIZE];    /* QEMU's block node on the original; "": it is not open */
    bool exported;                /* the guest uses it by vhost-user; it has no node then */
    bool history;                 /* its snapshots move with it */
    int disk;                     /* its number; -1: another file of the guest's folder */
    /* Not in the journal: the newest snapshot of the original that was copied; "": none. */
    char base[GUEST_NAME_SIZE];
    int64_t base_epoch;
};

struct move {
    char uuid[37];
    char home[GUEST_NAME_SIZE], to[GUEST_NAME_SIZE]; /* labels */
    char home_uuid[37], to_uuid[37]; /* "": an older version's journal, without stamps */
    bool whole;                      /* the guest's folder moves too */
    enum move_phase phase;
    bool resume;  /* the move pauses the guest */
    bool restart; /* the guest ran when the switch began */
    unsigned count;
    struct move_item items[MOVE_ITEMS_MAX];
};

/* Returns the text, to be freed; NULL without memory. */
char *move_journal_format(const struct move *move) BOT_CHECK_RESULT;
/* Returns 0, BOT_EVERSION or BOT_ECORRUPT.  No name in the result leads out of its folder. */
int move_journal_parse(const char *text, size_t size, struct move *ret_move) BOT_CHECK_RESULT;

/* Where a definition has the files of a move. */
enum move_side { MOVE_AT_ORIGINAL, MOVE_AT_COPY, MOVE_ELSEWHERE };
enum move_verdict { MOVE_COMPLETE, MOVE_UNDO, MOVE_KEEP_BOTH };

/* Whether any item has 'history'.  Older releases cannot read such a journal. */
bool move_has_history(const struct move *move);
/* Whether the running guest has the file open. */
bool move_is_in_use(const struct move_item *item);
/* The value of disk.N.volume for the copies. */
const char *move_copy_volume(const struct move *move);
/* For the move of one disk. */
enum move_side move_side_of(const struct move *move, const struct guest_conf *conf);
/* Decides how a move ends.  A running guest writes to the files of its resolved configuration,
 * 'running'; a stopped one has last used, or is equal to, those of its definition, 'defined'. */
enum move_verdict move_decide(enum move_phase phase, bool runs, enum move_side running,
                              enum move_side defined);

#endif
