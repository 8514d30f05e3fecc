/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The volumes mounted on this host, as botellad sees them: a connection to each mount.botella's control socket
 * (RUNDIR/volume-LABEL.sock), found by looking into the directory whenever it changes and once a second.
 *
 * A volume is there from the first answer to volume.status until its daemon ends for good.  If one dies and its supervisor starts
 * another, the volume is away meanwhile, for as long as its lease at most: it is still there, but calls of its daemon fail with
 * -ENOTCONN.  Its slots are asked for again at every event about a host, and every two seconds, so that names and generations are at
 * hand.
 *
 * Everything belongs to the thread of the loop.
 */
#ifndef BOTELLA_MIGRATE_VOLUMES_H
#define BOTELLA_MIGRATE_VOLUMES_H

#include "base/release.h"
#include "base/rpc.h"
#include "base/volume_ref.h"

#include <sys/types.h>

#define VOLUME_SLOTS_MAX 64
#define VOLUME_PATH_SIZE 512
#define VOLUME_OPTIONS_SIZE 1024

struct volume_slot {
    bool active;
    bool late;                      /* its BEAT stands still, as the daemon's last event said; failover.c keeps it */
    uint32_t generation;
    char host[64], host_uuid[37];
};

/* What its mount daemon knows to be damaged.  All zero: nothing. */
struct volume_damage {
    uint64_t slots;                 /* a bit for each */
    uint64_t blocks;                /* how many the last scrub has found */
    uint64_t inode;                 /* the last one that an operation has met */
    uint64_t healed;                /* blocks that were restored from their other copy */
};

/* Why some of its metadata has no mirror. */
struct volume_one_copy {
    char reason[16];                /* as in volume-calls.md; "": all has one */
    uint64_t age_ms, grow_bytes;
};

struct volumes;

struct volume {
    struct volume *next;
    struct volumes *volumes;
    char path[VOLUME_PATH_SIZE];           /* of the socket */
    struct rpc_conn *conn;
    bool known;                     /* volume.status was answered */
    uint64_t known_ns;              /* since then */
    uint32_t paths_down;            /* a bit for each portal of an iscsi:// source */
    bool lost;                      /* this host has lost its rights on it */
    uint64_t lost_ns;               /* when we heard so */
    char lost_why[256];
    char lost_code[24];             /* the name of the error */
    uint64_t suspended_ns;          /* all paths are down, or the journal cannot be written, and I/O waits since then; 0: not so */
    bool asking, outdated;          /* volume.status is under way; an event has come since it was sent */
    bool failing_over;              /* guests are being restarted, or about to be: background work waits; rescue.c keeps it */
    bool starts_wait;               /* guests with start = auto are started when the host's maintenance ends */
    char label[64], uuid[37], zone[64], mount_point[VOLUME_PATH_SIZE], source[VOLUME_PATH_SIZE];
    char claimed_zone[64];          /* by its superblock; 'zone' is what this host accepts */
    char rejoin[VOLUME_OPTIONS_SIZE];   /* options to mount it with again when it was lost; "" = nobody shall */
    pid_t daemon, supervisor;       /* 0: nobody starts another one */
    uint64_t away_ns;               /* its daemon has died then, and the next one is not there yet; 0: it is there */
    uint32_t away_extra_ms;         /* how much longer than its lease the next daemon may take */
    bool read_only;
    bool too_old;                   /* its daemon is of a release before RELEASE_OLDEST */
    int self_slot;                  /* -1: none (read-only) */
    uint32_t self_generation;
    int lost_slot;                  /* the life in which this host lost the volume, if this one takes its place; else -1 */
    uint32_t lost_generation;
    uint32_t suspect_ms, lease_ms;
    uint64_t total_bytes, free_bytes;   /* 0: not known */
    uint64_t bin_bytes;             /* what its recycle bin would give way; daemon/bin/part_bin.c keeps it */
    bool pool_full;                 /* the array has no room left below it */
    char array_error[200];          /* what the array has failed lately; "": nothing */
    bool array_error_is_space;      /* that was for lack of room */
    bool cache_too_small;           /* its metadata cache */
    struct volume_damage damage;
    struct volume_one_copy one_copy;
    bool holds_upgrade;             /* its daemon waits for volume.upgrade */
    char watchdog[12];              /* of volume.status: "armed", "off", "missing"; "": it needs none */
    char net_lease[12], net_lease_why[128];     /* of volume.status; "": its daemon knows of none */
    struct volume_slot slots[VOLUME_SLOTS_MAX];
};

struct volumes_ops {
    void (*added)(void *context, struct volume *volume);
    /* Its daemon has ended ('lost' false), or this host has lost its rights ('lost' true; the daemon may still be there). */
    void (*gone)(void *context, struct volume *volume, bool lost, const char *why);
    /* An event of its daemon, after this file has seen it: "host", "hint_wanted", "space_low", "net_lease"
     * (which also comes when volume.status says otherwise than before).  And "resumed", with "away_ms": another daemon goes on where one
     * died. */
    void (*event)(void *context, struct volume *volume, const char *name, json_t *body);
    /* Optional: sets volume->zone after each volume.status.  By default it is the claimed one. */
    void (*set_zone)(void *context, struct volume *volume);
};

/* Starts to look into 'run_dir'.  'ops' must stay.  Returns 0 or a negative error. */
int volumes_open(qb_loop_t *loop, const char *run_dir, const struct volumes_ops *ops, void *context,
                 struct volumes **ret_volumes) BOT_CHECK_RESULT;
/* Has 'changed' told when a volume is suspended, and when it is not any more after 'lasted_ms'; not when it is lost. */
typedef void volumes_suspension(void *context, struct volume *volume, uint64_t lasted_ms);
void volumes_on_suspension(struct volumes *volumes, volumes_suspension *changed, void *context);
/* Closes all connections.  NULL is fine. */
void volumes_close(struct volumes *volumes);

struct volume *volumes_first(struct volumes *volumes);
/* By mount point or uuid, else by label; NULL if there is none that is known. */
struct volume *volumes_find(struct volumes *volumes, const char *name);
/* One whose daemon is too old, or NULL.  While there is one, this host takes no guests and changes none.  'volumes' may be NULL. */
const struct volume *volumes_too_old(const struct volumes *volumes);
#define VOLUME_TOO_OLD_TEXT \
    "on host %s, volume %s is served by a mount.botella from before " RELEASE_OLDEST_NAME "; run there: botella volume restart %s"
/* Each also means: known and not lost. */
enum volume_need { VOLUME_MOUNTED, VOLUME_WRITABLE, VOLUME_RESPONDING };
/* 'volume' may be NULL. */
bool volume_is(const struct volume *volume, enum volume_need need);
/* Returns those that meet 'need', as volume_refs_encode() does.  'volumes' may be NULL. */
json_t *volumes_encode(struct volumes *volumes, enum volume_need need);
/* Copies them; free ret_refs->items. */
int volumes_copy(struct volumes *volumes, enum volume_need need, struct volume_refs *ret_refs) BOT_CHECK_RESULT;

/* Calls 'verb' of the volume's daemon; arguments as of rpc_conn_call(). */
int volume_call(struct volume *volume, const char *verb, json_t *args, uint64_t timeout_ms,
                const struct rpc_callback *callback) BOT_CHECK_RESULT;

/* Returns the slot in which host 'uuid' is active, or -1. */
int volume_slot_of(const struct volume *volume, const char *host_uuid);

#endif
