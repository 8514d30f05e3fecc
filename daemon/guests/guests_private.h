/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the files of one part of botellad share: the glue (part_guests.c) and the files guests_*.c. */
#ifndef BOTELLA_DAEMON_GUESTS_GUESTS_PRIVATE_H
#define BOTELLA_DAEMON_GUESTS_GUESTS_PRIVATE_H

#include "daemon/agent.h"
#include "daemon/hosts/maintenance.h"

#include "hypervisor/guest.h"
#include "hypervisor/run_record_rpc.h"
#include "migrate/volumes.h"

#define SHOW_MS 10000

struct guests {
    struct agent *agent;
    struct guest_host *host;
    struct migrations *migrations;
    struct failover *failover;
    struct rejoin *rejoin;
    struct net_lease *net_lease;
    struct fit *fit;                    /* plan/fit.h */
    struct plan *plan;                  /* plan/plan.h */
    bool memory_is_set;                 /* by `host capacity` */
    bool may_overcommit;                /* plan/capacity.h */
    bool shutting_down;                 /* operations/shutdown.c */
    bool maintenance_ordered;           /* while this host was down */
    json_t *dismissed;                  /* guests_down.c: { inventory key: until when that is reported } */
    bool rehearsing;                    /* plan/rehearse.h */
    struct guests_watch *watch;
    struct guests_qemu *qemu;
    struct maintenance maintenance;
    struct run_record_rpc record;
    struct move *moves;                 /* guests_migrate.c */
    struct evacuation *evacuation;      /* guests_evacuate.c; NULL: none */
};

/* Starts the guests of 'volume', which is mounted, that start by themselves; later if the host is in maintenance. */
void guests_autostart(struct guests *guests, struct volume *volume);
/* Does that for the volumes that had to wait. */
void guests_start_waiting(struct guests *guests);

/* guest_host_ops.may_start, without guests_qemu_can_run(). */
int guests_may_start(struct guests *guests, const char *volume, const struct guest_conf *conf, char *why, size_t why_size);
/* What a start checks besides the feasibility (plan/fit.h): guest_host_ops.is_unique and may_start. */
int guests_admit(struct guests *guests, const char *volume, const struct guest_conf *conf, char *why, size_t why_size);

/* guests_down.c, for guest_host_ops: a wish for a guest that does not run here. */
void guests_not_running(void *guests, struct rpc_request *request, json_t *args);

/* The handlers of guest.migrate and host.evacuate; and their end, after migrations and volumes have stopped. */
void guests_on_migrate(struct rpc_request *request, json_t *args, void *guests);
void guests_on_evacuate(struct rpc_request *request, json_t *args, void *guests);
void guests_close_moves(struct guests *guests);
void guests_close_evacuation(struct guests *guests);
/* Returns false if it has failed, and has answered 'request'. */
bool guests_set_maintenance(struct guests *guests, struct rpc_request *request, bool on);

/* Enters the maintenance that was ordered while this host was down, and removes the orders that are carried out. */
void guests_follow_orders(struct guests *guests);

/* guests_report.c: the hooks 'report' and 'inventory' of the part, and what follows a change of a guest's state. */
void guests_add_report(void *guests, json_t *report);
void guests_tidy(void *guests, const struct inventory_table *table);
void guests_report_change(struct guests *guests, const struct guest *guest, enum guest_state before);
/* The volume of 'guest', also if it is lost; NULL: its daemon is not known. */
const struct volume *guests_volume_of(const struct guests *guests, const struct guest *guest);

/* guests_hardware.c: guest_host_ops.zone; and volumes that may hold disks of other volumes' guests. */
int guests_zone(void *guests, const char *mount_point, const struct guest_conf *conf,
                struct qemu_zone *ret_zone, char *why, size_t why_size);
void guests_disks_came(const struct volume *volume);
void guests_disks_gone(struct guests *guests, struct volume *volume);

/* Adds what people and other hosts may ask about guests, their moves and failover. */
int guests_add_verbs(struct guests *guests) BOT_CHECK_RESULT;

/* Returns "io-error" or "space" if storage has paused the guest, else NULL. */
const char *guests_pause_cause(const struct guest *guest);
/* Returns a guest of this host as the subject of an alarm. */
json_t *guests_subject(const struct agent *agent, const struct guest *guest);

/* Adds guests, migrations, failover and what is wrong with them to `botella status`. */
void guests_add_status(void *guests, json_t *status);

#endif
