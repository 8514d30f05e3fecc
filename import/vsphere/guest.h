/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A guest in vSphere, and all that Botella changes there.  import/vsphere/step.h decides in which
 * order.  Errors come with their message in the job's 'why'.
 */
#ifndef BOTELLA_IMPORT_VSPHERE_GUEST_H
#define BOTELLA_IMPORT_VSPHERE_GUEST_H

#include "hypervisor/conf/guest_conf.h"
#include "import/job.h"
#include "import/vsphere/args.h"
#include "import/vsphere/journal.h"
#include "import/vsphere/step.h"

#include <limits.h>

/* One call, which works on its guests one after the other. */
struct batch {
    struct job *job;
    struct batch_args args; /* of the call; those of 'job' change with each pass */
    struct vsphere client;  /* its 'why' is the job's */
    char folder[PATH_MAX];  /* of the journals */
    json_t *watched;        /* by ID, the datastores on which this batch has snapshots */
    uint64_t watched_ms;    /* when their free space was last checked */
    const json_t *filling;  /* the one of them that is nearly full, or NULL */
    size_t count;           /* of the selected guests */
    json_t *granted;        /* "ID PRIVILEGE": true, for those that the user was found to have */
    json_t *addresses;      /* of servers by their names; see import/vsphere/depend.h */
    json_t *reached;        /* "HOST:PORT": true, for the ESXi hosts that have answered */
    json_t *started;        /* for import/vsphere/answer.h */
    bool has_license;       /* it was checked */
    bool has_exports;       /* likewise */
};

/* The guest that the batch is working on. */
struct remote {
    struct batch *batch;
    const struct estate_guest *guest; /* as it was when the batch began */
    json_t *vm;                       /* its object among the client's */
    struct estate_runtime runtime;    /* of 'vm'; remote_refresh() reads both again */
    struct journal journal;
    char path[PATH_MAX]; /* of the journal */
    int lock;            /* the descriptor that locks the journal, or -1 */
    json_t *compared;    /* the stamps of the files on a LUN that equal their downloads */
    bool was_locked;     /* ESXi has refused one of its frozen files */
    bool hides_files;    /* it has done so again, although they are not on VMFS-6 */
    char copy_name[GUEST_NAME_SIZE]; /* as of the last step; it may have been renamed */
    struct sight sight;              /* as of the last step */
};

/* Reads its journal.  With 'locks', it first waits for any other import of this guest, and reads
 * the guest's state again.  'guest' must outlive 'remote'.  remote_close() follows either way. */
int remote_open(struct remote *remote, struct batch *batch, const struct estate_guest *guest,
                bool locks) BOT_CHECK_RESULT;
void remote_close(struct remote *remote);

/* Stores the journal. */
int remote_save(struct remote *remote) BOT_CHECK_RESULT;
/* The same, in a new state.  The journal in memory has that state even after an error. */
int remote_enter(struct remote *remote, enum journal_state state) BOT_CHECK_RESULT;
/* Deletes the stored journal. */
int remote_forget(struct remote *remote) BOT_CHECK_RESULT;

int remote_refresh(struct remote *remote) BOT_CHECK_RESULT;
/* The same, with the present sizes of its files. */
int remote_measure(struct remote *remote) BOT_CHECK_RESULT;
/* Whether it was known to be off at the last refresh. */
bool remote_is_off(const struct remote *remote);

/* Whether a NIC that it had in use would not connect at a power-on. */
bool remote_needs_plugging(const struct remote *remote);

/* Sets what the sight has of the original, as of the last refresh. */
void remote_look(struct remote *remote);
/* Records in the journal, in memory, which guest it is about. */
void remote_note_origin(struct remote *remote);

/* Fails if a datastore had too little room for snapshots when it was last read. */
int batch_check_datastore(const struct batch *batch, const json_t *store) BOT_CHECK_RESULT;
/* Adds the datastores that have its snapshots to those that batch_check_space() watches. */
void batch_watch(struct batch *batch, const struct journal *journal);
/* Fails, and sets 'filling', if a watched datastore is nearly full. */
int batch_check_space(struct batch *batch) BOT_CHECK_RESULT;
bool batch_is_space_check_due(const struct batch *batch);

/* These may be repeated.  They act on the last refresh, and store the journal as needed. */
int remote_snapshot(struct remote *remote) BOT_CHECK_RESULT;
/* Deletes only the snapshots of this move, and merges any delta that they leave behind. */
int remote_delete_snapshots(struct remote *remote) BOT_CHECK_RESULT;
/* Returns when it is off.  -ETIME: it has been asked to, but is not known to be off. */
int remote_shut_down(struct remote *remote) BOT_CHECK_RESULT;
/* Only waits for that.  If the time runs out, it is no longer expected to stop. */
int remote_await_off(struct remote *remote) BOT_CHECK_RESULT;
/* Keeps its NICs from connecting, in case somebody starts it by mistake. */
int remote_disconnect(struct remote *remote) BOT_CHECK_RESULT;
/* Undoes that. */
int remote_reconnect(struct remote *remote) BOT_CHECK_RESULT;
int remote_power_on(struct remote *remote) BOT_CHECK_RESULT;
/* Connects the NICs of remote_needs_plugging() while it runs. */
int remote_plug_in(struct remote *remote) BOT_CHECK_RESULT;

#endif
