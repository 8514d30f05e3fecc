/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The journal of one guest's move from vSphere, VOLUME/.vsphere/INSTANCE-UUID.json
 * (docs/reference/stored-files.md).  It is stored before each change, so that any host can continue
 * or undo the move.  It says what Botella has meant to do, and what a copy was made from; what is
 * the case now is read from both sides (import/vsphere/step.h).
 *
 *      new -> copying <-> stopping -> imported -> moved <-> reverting
 *
 * A move returns to "copying" whenever the guest belongs to VMware again.  The file is deleted when
 * a move has been abandoned or reverted.
 */
#ifndef BOTELLA_IMPORT_VSPHERE_JOURNAL_H
#define BOTELLA_IMPORT_VSPHERE_JOURNAL_H

#include "import/machine.h"
#include "import/why.h"

enum journal_state {
    JOURNAL_NEW,       /* nothing is stored yet */
    JOURNAL_COPYING,   /* the guest belongs to VMware, and may have snapshots of ours */
    JOURNAL_STOPPING,  /* the cutover shuts it down, disconnects it, and finishes the copy */
    JOURNAL_IMPORTED,  /* the copy is published, but may still have to be started */
    JOURNAL_MOVED,     /* at most the snapshots in VMware remain to be deleted */
    JOURNAL_REVERTING, /* the copy is being stopped, and the original restored */
    JOURNAL_UNKNOWN,   /* the file names a state that this release does not have */
};

/* The name of a field's key follows its comment where the two differ. */
struct journal {
    /* The document as it was last read or written, so that unknown keys survive.  It owns the
     * texts below, which are "" if they are absent. */
    json_t *stored;

    enum journal_state state;
    const char *name;     /* of the guest here */
    const char *uuid;     /* of the guest here; see journal_set_uuid() */
    const char *snapshot; /* unique: names the move's snapshots in VMware, and marks its copy */
    /* What the commands so far have given of "luns" and of the options in struct import_args.
     * It belongs to 'stored'; see journal_merge_options(). */
    const json_t *options;

    /* The original before the move; see journal_set_original(). */
    bool was_running; /* a cutover starts the copy, and the way back the original: "running" */
    json_t *nics;     /* as in struct estate_guest */

    /* As import/vsphere/proof.h makes them.  They are NULL in a journal of release 0.5.0. */
    json_t *origin;  /* which guest of which server this is about */
    json_t *basis;   /* the snapshots on which the warm copy rests */
    json_t *content; /* of the original's disks, of which the published copy was made */

    /* The warm copy. */
    json_t *datastores; /* the IDs of those on which its snapshots may grow; may be NULL */
    uint64_t whole_ms;  /* how long its first pass took */
    bool is_exported;   /* it comes from one export, and cannot have further passes: "exported" */
    bool has_stage;     /* warm passes have begun, so a copy and snapshots may exist */
    bool is_warm;       /* the last of them has succeeded, so the cutover can build on the copy */
    bool has_timing;    /* the next field is set */
    uint64_t expected_downtime_ms; /* how long the last warm pass took */

    /* The cutover. */
    json_t *report;   /* the guest's entry in the result, for a repeated command; may be NULL */
    int64_t asked_s;  /* when it was asked to shut down, by the wall clock */
    bool was_asked;   /* a request to shut down may have reached the original: "asked" */
    bool has_stopped; /* it was seen to be off, so the last copy may have begun: "stopped" */
    bool has_started; /* the copy was started: "started" */

    /* The way back. */
    bool was_serving; /* the copy ran when it began: "serving" */
    json_t *retired;  /* the earlier values of the keys that it changes in guest.conf, or NULL */
};

/* Reads the journal at 'path'.  If there is none, it begins one in memory for a guest that will
 * be called 'name'.  journal_close() follows either way; it also accepts a journal of zeros. */
int journal_open(struct journal *journal, const char *path, const char *name,
                 struct why *why) BOT_CHECK_RESULT;
void journal_close(struct journal *journal);
/* Replaces the file atomically and durably.  No other function here writes to it. */
int journal_save(struct journal *journal, const char *path, struct why *why) BOT_CHECK_RESULT;

/* Whether the move has gone beyond copying, so that only --cutover or --revert can end it. */
bool journal_has_cutover_begun(const struct journal *journal);

/* Whether it has seen its copy published. */
bool journal_has_published(const struct journal *journal);

/* These copy or reference their arguments.  An empty 'uuid' changes nothing. */
void journal_set_uuid(struct journal *journal, const char *uuid);
void journal_set_original(struct journal *journal, bool is_running, json_t *nics);
void journal_set_name(struct journal *journal, const char *name);
/* Replaces one of the fields that are JSON, and takes over 'value', which may be NULL. */
void journal_replace(json_t **field, json_t *value);
/* Adds the options among the arguments 'given' to those of earlier commands. */
void journal_merge_options(struct journal *journal, const json_t *given);
/* Whether 'given' has a "network" or keys in "conf" that earlier commands have not given so. */
bool journal_lacks_options(const struct journal *journal, const json_t *given);

/* The NICs that the move has disconnected, by their device keys in vSphere: "disconnected". */
void journal_add_disconnected(struct journal *journal, const char *device_key);
bool journal_has_disconnected(const struct journal *journal, const char *device_key);
void journal_clear_disconnected(struct journal *journal);

/* Returns to JOURNAL_COPYING, and forgets all about a cutover and its copy. */
void journal_fall_back(struct journal *journal);
/* Forgets all about a warm copy, except that snapshots may exist. */
void journal_drop_warm(struct journal *journal);

#endif
