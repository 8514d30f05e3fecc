/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The control socket of a mounted volume, /run/botella/volume-LABEL.sock: base/rpc.h's protocol.  docs/reference/volume-calls.md has the
 * calls and events.
 *
 * Calls that may block run on a thread each and are answered through the loop.  News from the lock layer come on its
 * threads and are passed to the loop as well.
 */
#ifndef BOTELLA_VMFS_MOUNT_CTL_H
#define BOTELLA_VMFS_MOUNT_CTL_H

#include "vmfs/vhost/vhost.h"

#include <jansson.h>
#include <qb/qbloop.h>

#define VMFS_SECRET_MAX 65536

struct vmfs_ctl;

struct vmfs_ctl_options {
    qb_loop_t *loop;
    const char *path;               /* of the socket */
    struct vmfs_volume *vol;
    const char *source, *mount_point;
    const char *rejoin;             /* options to mount it with again when it was lost; NULL: nobody shall */
    pid_t supervisor;               /* our parent, as long as it lives: starts another daemon if this one dies; 0: nobody does */
    bool resume;                    /* another daemon has served it until now */
    bool standalone;                /* no botellad says when the volume may be upgraded */
    const char *watchdog;           /* "armed", "off", "missing"; NULL: the volume needs none */
    const struct lun_options *login;        /* with which 'source' was opened */
    const char *secret;             /* what its secret file held then; NULL: it has none */
};

/* From the loop's thread.  -EADDRINUSE: another daemon serves this volume on this host. */
int vmfs_ctl_open(const struct vmfs_ctl_options *options, struct vmfs_ctl **ret_ctl) BOT_CHECK_RESULT;
/* From the loop's thread: no more calls and events; waits for calls under way.  Then the volume may be unmounted. */
void vmfs_ctl_stop(struct vmfs_ctl *ctl);
/* After that, when no news can come any more: frees.  NULL is fine. */
void vmfs_ctl_close(struct vmfs_ctl *ctl);

/* How the network lease stands: lock/netlease.h. */
struct vmfs_net_lease {
    const char *state;              /* a static text */
    int error;                      /* 0, or why it is unused or failed */
};

/* News; from any thread but the loop's own callbacks of close. */
void vmfs_ctl_host_event(struct vmfs_ctl *ctl, enum lockspace_event event, unsigned slot, uint64_t now_ns);
void vmfs_ctl_lost(struct vmfs_ctl *ctl, int error, const char *why);
void vmfs_ctl_hint(struct vmfs_ctl *ctl, uint64_t address, enum lock_mode mode, struct lock_host owner);
void vmfs_ctl_net_lease(struct vmfs_ctl *ctl, const struct vmfs_net_lease *net_lease);
void vmfs_ctl_space(struct vmfs_ctl *ctl, bool low, uint64_t free_bytes);
void vmfs_ctl_notice(struct vmfs_ctl *ctl, const char *name, const json_t *body);

/* What events are called in the socket, in logs and timelines: "late", "fenced" ... */
const char *vmfs_host_event_name(enum lockspace_event event);

/* --- ctl_locks.c: calls that block; each as docs/reference/volume-calls.md says --------------------------------------------------- */

int vmfs_ctl_lock_list(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
int vmfs_ctl_lock_show(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
int vmfs_ctl_registrations(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
int vmfs_ctl_forget_key(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
int vmfs_ctl_force(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
int vmfs_ctl_stay_reserved(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
/* volume.fenced: another host says that it has recovered us while we are suspended. */
int vmfs_ctl_fenced(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
int vmfs_ctl_cluster_record(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
int vmfs_ctl_expect_fence(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;

/* --- ctl_snapshots.c: the same ------------------------------------------------------------------------------------------ */

int vmfs_ctl_snapshot_create(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
/* With "paths", as vmfs_snapshot_take_held(). */
int vmfs_ctl_snapshot_create_held(struct vmfs_volume *vol, const json_t *args, void (*held)(void *arg), void *arg, json_t **ret_result)
    BOT_CHECK_RESULT;
int vmfs_ctl_snapshot_list(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
int vmfs_ctl_snapshot_delete(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
int vmfs_ctl_snapshot_diff(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
int vmfs_ctl_snapshot_clone(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
int vmfs_ctl_snapshot_room(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
int vmfs_ctl_snapshot_rollback(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;

/* --- ctl_bypass.c: the same --------------------------------------------------------------------------------------------- */

int vmfs_ctl_bypass(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
int vmfs_ctl_bypass_list(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;

/* --- ctl_usage.c: the same ---------------------------------------------------------------------------------------------- */

int vmfs_ctl_usage(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;

/* --- ctl_waits.c: the same ---------------------------------------------------------------------------------------------- */

int vmfs_ctl_disk_waits(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;

/* --- ctl_inventory.c: the same ------------------------------------------------------------------------------------------ */

int vmfs_ctl_guest_list(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
int vmfs_ctl_guest_names(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
int vmfs_ctl_guest_describe(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;

/* --- ctl_restart.c: the same, but that it does not return if it can be done ------------------------------------------------- */

int vmfs_ctl_reconnect(const struct vmfs_ctl_options *options, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
int vmfs_ctl_restart(const struct vmfs_ctl_options *options, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
/* Whether another daemon would be started: its supervisor may have died. */
bool vmfs_ctl_is_supervised(const struct vmfs_ctl_options *options);

/* --- ctl_grow.c: the same ----------------------------------------------------------------------------------------------- */

int vmfs_ctl_grow(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;

/* --- ctl_disks.c: the same, about disks that are served past the kernel ------------------------------------------ */

int vmfs_ctl_prepare(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
int vmfs_ctl_disk_serve(struct vmfs_volume *vol, struct vhost_server *disks, const json_t *args, json_t **ret_result)
    BOT_CHECK_RESULT;
int vmfs_ctl_disk_end(struct vhost_server *disks, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
int vmfs_ctl_disk_resize(struct vhost_server *disks, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
int vmfs_ctl_disk_changes(struct vhost_server *disks, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;
int vmfs_ctl_disk_list(struct vmfs_volume *vol, struct vhost_server *disks, const json_t *args, json_t **ret_result)
    BOT_CHECK_RESULT;
/* These end with the run record. */
int vmfs_ctl_release(struct vmfs_volume *vol, struct vhost_server *disks, const json_t *args, json_t **ret_result)
    BOT_CHECK_RESULT;
int vmfs_ctl_give_back(struct vmfs_volume *vol, struct vhost_server *disks, const json_t *args, json_t **ret_result)
    BOT_CHECK_RESULT;

/* --- ctl_json.c --------------------------------------------------------------------------------------------------------- */

struct vmfs_lost {
    int error;                      /* 0: not lost */
    uint64_t since_ns;              /* clock_now_ns() */
    char why[256];
};

json_t *vmfs_json_status(struct vmfs_volume *vol, const struct vmfs_ctl_options *options, const struct vmfs_lost *lost,
                         const struct vmfs_net_lease *net_lease);
json_t *vmfs_json_net_lease(const struct vmfs_net_lease *net_lease);
json_t *vmfs_json_slot(const struct lock_slot_info *info, unsigned slot);
json_t *vmfs_json_guest(struct vmfs_volume *vol, const struct vmfs_guest_info *info);
/* Text of 36 characters to 16 bytes; -EINVAL. */
int vmfs_uuid_parse(const char *text, uint8_t ret_uuid[16]) BOT_CHECK_RESULT;

/* --- ctl_scrub.c -------------------------------------------------------------------------------------------------------- */

/* A call that takes long, on its thread. */
struct vmfs_ctl_job;
/* Whether nobody waits for it any more: the caller has gone, or the mount ends. */
bool vmfs_ctl_job_is_over(const struct vmfs_ctl_job *job);
/* Tells the caller how far it is; takes 'body' over. */
void vmfs_ctl_job_progress(struct vmfs_ctl_job *job, json_t *body);

int vmfs_ctl_scrub(struct vmfs_volume *vol, const json_t *args, struct vmfs_ctl_job *job, json_t **ret_result) BOT_CHECK_RESULT;

/* --- ctl_hold.c --------------------------------------------------------------------------------------------------------- */

int vmfs_ctl_snapshot_hold(struct vmfs_volume *vol, const json_t *args, struct vmfs_ctl_job *job, json_t **ret_result) BOT_CHECK_RESULT;
int vmfs_ctl_snapshot_release(struct vmfs_volume *vol, const json_t *args, json_t **ret_result) BOT_CHECK_RESULT;

/* ctl_peers.c */
int vmfs_ctl_peer_recover(struct vmfs_volume *vol, const json_t *args, json_t **ret_result);
int vmfs_ctl_peer_network(struct vmfs_volume *vol, const json_t *args, json_t **ret_result);
int vmfs_ctl_peer_absent(struct vmfs_volume *vol, const json_t *args, json_t **ret_result);
int vmfs_ctl_peer_hint(struct vmfs_volume *vol, const json_t *args, json_t **ret_result);

#endif
