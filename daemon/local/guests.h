/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * This host's guests, as the features of botellad see them: agent->guests.  The part "guests"
 * (daemon/guests/) opens all that this struct points to, and connects it.
 */
#ifndef BOTELLA_DAEMON_LOCAL_GUESTS_H
#define BOTELLA_DAEMON_LOCAL_GUESTS_H

#include "base/err.h"
#include "daemon/agent.h"
#include "daemon/hosts/maintenance.h"
#include "hypervisor/guest.h"
#include "hypervisor/run_record_rpc.h"
#include "migrate/volumes.h"

struct guests {
    struct agent *agent;           /* the daemon that this belongs to */
    struct guest_host *host;       /* runs this host's guests (hypervisor/guest.h) */
    struct migrations *migrations; /* live migrations from and to this host */
    struct failover *failover;     /* restarts the guests of hosts that have failed */
    struct rejoin *rejoin;         /* mounts lost volumes again (storage/rejoin.h) */
    struct net_lease *net_lease;   /* this host's network lease (local/net_lease.h) */
    struct fit *fit;               /* checks whether a host can run a guest (plan/fit.h) */
    struct plan *plan;             /* where this host's guests would go (plan/plan.h) */

    bool memory_is_set;       /* `host capacity` has given the memory for guests a size */
    bool may_overcommit;      /* `host capacity` has removed the limit (plan/capacity.h) */
    bool shutting_down;       /* cluster.shutdown is in force (operations/shutdown.c) */
    bool maintenance_ordered; /* maintenance is on because of an order in the cluster settings */
    bool rehearsing;          /* a rehearsal is in progress (plan/rehearse.h) */

    /* The guests whose automatic start, or its failure, all hosts are to drop:
     * { inventory key: the clock_now_ms() until which this host's report says so }. */
    json_t *dismissed;

    struct guests_watch *watch;     /* checks the files of running guests (guests_watch.h) */
    struct guests_qemu *qemu;       /* what this host's QEMU can do (guests_qemu.h) */
    struct maintenance maintenance; /* whether this host is in maintenance, and so gets no guests */
    struct run_record_rpc record;   /* reaches the run records through the volumes' daemons */
    struct move *moves;             /* the calls of guest.migrate in progress, as a list */
    struct evacuation *evacuation;  /* the call of host.evacuate in progress, or NULL */
};

/* --- starts.c --------------------------------------------------------------------------------- */

/* Starts the guests of 'volume', which is mounted, that start by themselves; later if the host is
 * in maintenance. */
void guests_autostart(struct guests *guests, struct volume *volume);
/* Does that for the volumes that had to wait. */
void guests_start_waiting(struct guests *guests);

/* guest_host_ops.may_start, without guests_qemu_can_run(). */
int guests_may_start(struct guests *guests, const char *volume, const struct guest_conf *conf,
                     char *why, size_t why_size) BOT_CHECK_RESULT;
/* As guest_host_ops.may_start_itself. */
int guests_may_start_itself(void *guests, const char *volume, const struct guest_conf *conf,
                            char *why, size_t why_size);
/* As guest_host_ops.may_start. */
int guests_check_start(void *guests, const char *volume, const struct guest_conf *conf, char *why,
                       size_t why_size) BOT_CHECK_RESULT;
/* Makes the checks of a start other than its feasibility (plan/fit.h): guest_host_ops.is_unique and
 * may_start. */
int guests_admit(struct guests *guests, const char *volume, const struct guest_conf *conf,
                 char *why, size_t why_size) BOT_CHECK_RESULT;

/* As guest_host_ops.restarted: raises the alarm that stays until it is acknowledged. */
void guests_note_restart(void *guests, struct guest *guest, uint64_t crashed_ms);

/* --- copies.c --------------------------------------------------------------------------------- */

/* The test copies that are active on this host and give way (guest_gives_way()). */
struct guests_copies {
    unsigned count;
    uint64_t memory_bytes;
};

struct guests_copies guests_copies(const struct guests *guests);

/* --- guests_clock.c --------------------------------------------------------------------------- */

/* Once a second: stores the rtc.offset of guests that have set their clocks. */
void guests_store_clocks(struct guests *guests);

/* --- guests_report.c -------------------------------------------------------------------------- */

/* The part's hook 'report': adds this host's guests and modes to its report. */
void guests_add_report(void *guests, json_t *report);
/* The part's hook 'inventory': forgets idle guests about which there is nothing left to tell. */
void guests_tidy(void *guests, const struct inventory_table *table);
/* Tells the inventory that 'guest' has left the state 'before'. */
void guests_report_change(struct guests *guests, const struct guest *guest,
                          enum guest_state before);

/* The volume of 'guest', also if it is lost; NULL: its daemon is not known. */
const struct volume *guests_volume_of(const struct guests *guests, const struct guest *guest);
/* Returns a guest of this host as the subject of an alarm. */
json_t *guests_subject(const struct agent *agent, const struct guest *guest);
/* Returns the guest 'name' if it is active on this host and on 'volume' (NULL: any), else NULL. */
struct guest *guests_find_active(const struct agent *agent, const char *name, const char *volume);

/* --- guests_hardware.c ------------------------------------------------------------------------ */

/* As guest_host_ops.zone. */
int guests_zone(void *guests, const char *mount_point, const struct guest_conf *conf,
                struct qemu_zone *ret_zone, char *why, size_t why_size);
/* Lets the guests of other volumes have disks on 'volume'. */
void guests_disks_came(const struct volume *volume);
/* Undoes that, and tells the guests of its zone that such disks are lost. */
void guests_disks_gone(struct guests *guests, struct volume *volume);

#endif
