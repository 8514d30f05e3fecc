/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * This host's guests, as the features of botellad see them: agent->guests.  The part "guests"
 * (daemon/guests/) opens all that this struct points to, and connects it.
 */
#ifndef BOTELLA_DAEMON_LOCAL_GUESTS_H
#define BOTELLA_DAEMON_LOCAL_GUESTS_H

#include "daemon/agent.h"
#include "daemon/hosts/maintenance.h"
#include "hypervisor/guest.h"
#include "hypervisor/run_record_rpc.h"
#include "migrate/volumes.h"

struct guests {
    struct agent *agent;
    struct guest_host *host;
    struct migrations *migrations;
    struct failover *failover;
    struct rejoin *rejoin;
    struct net_lease *net_lease;
    struct fit *fit;          /* plan/fit.h */
    struct plan *plan;        /* plan/plan.h */
    bool memory_is_set;       /* by `host capacity` */
    bool may_overcommit;      /* plan/capacity.h */
    bool shutting_down;       /* operations/shutdown.c */
    bool maintenance_ordered; /* while this host was down */
    json_t *dismissed;        /* guests_down.c: { inventory key: until when that is reported } */
    bool rehearsing;          /* plan/rehearse.h */
    struct guests_watch *watch;
    struct guests_qemu *qemu;
    struct maintenance maintenance;
    struct run_record_rpc record;
    struct move *moves;            /* guests_migrate.c */
    struct evacuation *evacuation; /* guests_evacuate.c; NULL: none */
};

/* --- starts.c --------------------------------------------------------------------------------- */

/* Starts the guests of 'volume', which is mounted, that start by themselves; later if the host is
 * in maintenance. */
void guests_autostart(struct guests *guests, struct volume *volume);
/* Does that for the volumes that had to wait. */
void guests_start_waiting(struct guests *guests);

/* guest_host_ops.may_start, without guests_qemu_can_run(). */
int guests_may_start(struct guests *guests, const char *volume, const struct guest_conf *conf,
                     char *why, size_t why_size);
/* As guest_host_ops.may_start. */
int guests_check_start(void *guests, const char *volume, const struct guest_conf *conf, char *why,
                       size_t why_size);
/* What a start checks besides the feasibility (plan/fit.h): guest_host_ops.is_unique and may_start.
 */
int guests_admit(struct guests *guests, const char *volume, const struct guest_conf *conf,
                 char *why, size_t why_size);

/* As guest_host_ops.restarted: raises the alarm that stays until it is acknowledged. */
void guests_note_restart(void *guests, struct guest *guest, uint64_t crashed_ms);

/* --- guests_report.c -------------------------------------------------------------------------- */

/* The hooks 'report' and 'inventory' of the part, and what follows a change of a guest's state. */
void guests_add_report(void *guests, json_t *report);
void guests_tidy(void *guests, const struct inventory_table *table);
void guests_report_change(struct guests *guests, const struct guest *guest,
                          enum guest_state before);

/* The volume of 'guest', also if it is lost; NULL: its daemon is not known. */
const struct volume *guests_volume_of(const struct guests *guests, const struct guest *guest);
/* Returns a guest of this host as the subject of an alarm. */
json_t *guests_subject(const struct agent *agent, const struct guest *guest);
/* Returns the guest 'name' if it is active on this host and on 'volume' (NULL: any), else NULL. */
struct guest *guests_find_active(const struct agent *agent, const char *name, const char *volume);

/* --- guests_hardware.c ------------------------------------------------------------------------ */

/* As guest_host_ops.zone; and volumes that may hold disks of other volumes' guests. */
int guests_zone(void *guests, const char *mount_point, const struct guest_conf *conf,
                struct qemu_zone *ret_zone, char *why, size_t why_size);
void guests_disks_came(const struct volume *volume);
void guests_disks_gone(struct guests *guests, struct volume *volume);

#endif
