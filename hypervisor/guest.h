/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Guests of this host: what carries out guest_state.h's actions with QEMU, control groups, taps and run records.
 *
 *      guest_rpc.c, migrate/
 *            | guest_wish()               changed(), vm_event()
 *      struct guest  --- guest_machine_step() ---> actions
 *            |
 *      launch (process, cgroup, taps, sockets)   QMP   run record   RUNDIR/guests/NAME
 *
 * On this host a guest has RUNDIR/guests/NAME with state.json (the machine, pid and time of start of QEMU, so that a
 * restarted botellad finds it again), resolved.json (a copy of what is on the volume), qmp.sock, serial.sock and
 * io/vnc.sock. The definition is VOLUME/vms/NAME/guest.conf; names are unique on a host, whatever the volume.
 *
 * Everything belongs to the thread of the loop, which touches no file on a volume: guest_files.h.
 */
#ifndef BOTELLA_HYPERVISOR_GUEST_H
#define BOTELLA_HYPERVISOR_GUEST_H

#include "hypervisor/qemu/accel.h"
#include "hypervisor/conf/guest_conf.h"
#include "hypervisor/guest_state.h"
#include "hypervisor/net/netgate.h"
#include "hypervisor/net/tap.h"
#include "hypervisor/qemu/qemu_offer.h"
#include "hypervisor/qemu/report.h"
#include "hypervisor/run_record.h"

#include <jansson.h>
#include <qb/qbloop.h>

#define GUEST_WHY_SIZE 1024

struct guest;
struct guest_confinement;
struct guest_host;
struct qemu_facts;
struct rpc_request;

/* What hypervisor/ asks of, and tells to, those above it.  All may be NULL. */
struct guest_host_ops {
    /* Finds 'network' for a guest on the volume mounted at 'volume'.  Returns 0 or a negative error with a sentence in
     * 'why'.  NULL: networks are bridges of the same name. */
    int (*network)(void *context, const char *volume, const char *network, struct tap_port *ret_port, char *why,
                   size_t why_size);
    /* Writes the UUID of the volume mounted at 'volume' into 'to' (37 bytes).  Returns 0, or -ENODEV.  NULL: nobody knows, and
     * guests are not gated (config.netgate). */
    int (*volume_uuid)(void *context, const char *volume, char *to);
    /* The mount point of the volume that is called so: a label, a UUID or a mount point; NULL: there is none. */
    const char *(*mount_point)(void *context, const char *volume);
    /* Is there a volume whose daemon has not said yet where it is mounted?  NULL: none. */
    bool (*volume_may_come)(void *context);
    /* Whether this host takes no guests now: a sentence in 'why'.  Those that are its own already are not asked about. */
    bool (*closed)(void *context, char *why, size_t why_size);
    /* May the guest start (or come) here: zones, capacity.  Returns 0, or BOT_EZONE or BOT_EREFUSED with 'why'. */
    int (*may_start)(void *context, const char *volume, const struct guest_conf *conf, char *why, size_t why_size);
    /* Fills in how its QEMU is confined (guest_confine.h).  Returns 0 or a negative error. */
    int (*confine)(void *context, const char *volume, const struct guest_conf *conf, struct guest_confinement *ret_confinement);
    /* Is there room for it now: memory, placement rules.  'placed': its host was chosen by them.  0, or BOT_EREFUSED with 'why'. */
    int (*has_room)(void *context, const char *volume, const struct guest_conf *conf, bool placed, char *why, size_t why_size);
    /* At a cold start: what all hosts that may run the guest have.  Returns 0, or a negative error
     * with 'why' if its disks are on volumes that it cannot use. */
    int (*zone)(void *context, const char *volume, const struct guest_conf *conf,
                struct qemu_zone *ret_zone, char *why, size_t why_size);
    /* Whether no other guest has its UUID or a MAC address of it: 0, or BOT_EREFUSED with 'why'.  Not
     * asked for failover and migration. */
    int (*is_unique)(void *context, const char *volume, const struct guest_conf *conf, char *why, size_t why_size);
    /* For a start that no person has asked for: whether no other guest with its UUID runs or may be the newer one, and it is not
     * known to be in doubt.  0; or with 'why' BOT_EREFUSED, or -EAGAIN while that guest's volume has not been read. */
    int (*may_start_itself)(void *context, const char *volume, const struct guest_conf *conf, char *why, size_t why_size);
    /* Returns a survey (bin/survey.h).  NULL: there are only this host's volumes. */
    json_t *(*survey)(void *context);
    /* A guest was deleted into the entry 'bin' of the recycle bin; NULL: permanently. */
    void (*deleted)(void *context, const char *volume, const char *name, const char *uuid, const char *bin);
    /* The guest has changed from state 'before'.  No wishes from within. */
    void (*changed)(void *context, struct guest *guest, enum guest_state before);
    /* QEMU died; 'again': it is started again. */
    void (*crashed)(void *context, struct guest *guest, bool again, const char *how);
    /* It runs again after a failure: of its QEMU at 'crashed_ms', or else (0) of its host or volume. */
    void (*restarted)(void *context, struct guest *guest, uint64_t crashed_ms);
    /* Whether an automatic start of this guest has to wait, as for a guest with a lower start.order on any host. */
    bool (*must_wait)(void *context, const char *volume, const char *name);
    /* Whether no host has outlasted the failure that stopped this guest. */
    bool (*is_cold)(void *context, const char *volume, const char *name);
    /* Something came from QEMU; after this file has seen it. */
    void (*vm_event)(void *context, struct guest *guest, const struct vm_event *event);
    /* Somebody wants to stop a guest that is MIGRATING: asks that migration to end. */
    void (*cancel_migration)(void *context, const char *name);
    /* Somebody wants something of a guest that does not run here: answers 'request'.  'args' are the request's, borrowed. */
    void (*elsewhere)(void *context, struct rpc_request *request, json_t *args);
};

struct guest_host_config {
    qb_loop_t *loop;
    const char *run_directory;          /* "/run/botella" */
    const char *log_directory;          /* "/var/log/botella": NAME.console.log, NAME.qemu.log */
    const char *cgroup;                 /* base of the guests' control groups: "botella/HOST" */
    const char *qemu;                   /* QEMU_PROGRAM */
    enum accel accel;
    bool defers_qemu;                   /* QEMU is not queried; guest_host_set_qemu() follows */
    const char *name;                   /* this host's, for messages; NULL: "this host" */
    const char *zone_cpu_model;         /* for cpu.model = zone; NULL: a model that everything has */
    /* This host's UUID and /etc/botella, for raw LUNs (guest_luns.h); not copied.  NULL: no LUNs. */
    const char *host_id, *conf_directory;
    bool unprivileged;                  /* QEMU runs as qemu_user.h says; else as we do */
    /* For programs whose loop may wait for a volume: guest_get() and guest_reload() read without guest_host_look(). */
    bool reads_at_once;
    /* How long to wait for a volume that does not answer; 0: GUEST_LOOK_MS. */
    uint32_t look_ms;
    /* How long a guest of an earlier botellad waits for its volume; 0: for the longest lease. */
    uint32_t volume_ms;
    /* For tests, whose volumes hang: called on the thread of 'volume' before its files are touched.  May be NULL. */
    void (*touching)(void *context, const char *volume);
    const struct run_record_ops *record;
    void *record_context;
    const struct guest_host_ops *ops;
    void *context;                      /* of ops */
    /* The taps of guests are brought to it, and their CPUs run only when they are there (or cannot be).  NULL: none. */
    struct netgate *netgate;
};

/* The outcome of a wish: 0, or why not. */
typedef void guest_done(void *arg, int error, const char *why);

/* --- the host ----------------------------------------------------------------------------------------------------- */

/* Prepares (directories, machine types, user).  Texts of 'config' are copied; the tables of functions must stay.
 * Returns 0 or a negative error with 'why'. */
int guest_host_open(const struct guest_host_config *config, struct guest_host **ret_host, char *why, size_t why_size)
    BOT_CHECK_RESULT;
/* For the guests that start from now on.  Returns false, and does nothing, while one is being launched. */
bool guest_host_set_qemu(struct guest_host *host, enum accel accel, const struct qemu_facts *facts);
/* Lets go of everything; guests run on.  Wishes still open end with -ECANCELED.  NULL is fine. */
void guest_host_close(struct guest_host *host);

/* Finds the guests that an earlier botellad left in RUNDIR, and goes on with them as soon as their volumes are added.  Those whose
 * volume does not come are ended: its daemon has ended meanwhile.  Returns how many, or a negative error. */
int guest_host_adopt(struct guest_host *host) BOT_CHECK_RESULT;

/* Whether this host takes guests that are not its own yet: 0, or BOT_EREFUSED with 'why' (ops->closed). */
int guest_host_is_open(const struct guest_host *host, char *why, size_t why_size) BOT_CHECK_RESULT;

/* As in guest_host_ops; false without them. */
bool guest_host_must_wait(const struct guest_host *host, const char *volume, const char *name);
bool guest_host_is_cold(const struct guest_host *host, const char *volume, const char *name);

/* A volume is mounted at 'mountpoint'.  Guests that ended when it was lost and are still wanted are started again
 * within a second, unless another host has them by now, or had them and they were stopped there. */
int guest_host_add_volume(struct guest_host *host, const char *mountpoint) BOT_CHECK_RESULT;
/* It is no longer: 'lost' = this host lost its rights on it (its guests are killed at once), else it was empty of
 * guests. */
void guest_host_remove_volume(struct guest_host *host, const char *mountpoint, bool lost);
/* The volume has room again: guests that wait for it go on. */
void guest_host_space_back(struct guest_host *host, const char *mountpoint);
bool guest_host_has_volume(struct guest_host *host, const char *mountpoint);
/* Calls 'each' for every volume, or every guest known here. */
void guest_host_each_volume(struct guest_host *host, void (*each)(void *arg, const char *mountpoint), void *arg);
void guest_host_each(struct guest_host *host, void (*each)(void *arg, struct guest *guest), void *arg);
/* Starts every guest with start = auto that is not running here, by start.order; those held elsewhere are left alone.  Once for each 'mount',
 * a text that is another one whenever the volume is mounted anew: what an earlier botellad has started for it, and somebody has shut down since,
 * stays down.  'lost' is that text of an earlier mount that this one takes the place of, as the volume was lost and is back: it goes on where that
 * one ended.  NULL: there is none.  Returns false if nothing was left to start. */
bool guest_host_autostart(struct guest_host *host, const char *mountpoint, const char *mount, const char *lost);

/* --- one guest ---------------------------------------------------------------------------------------------------- */

/* Returns the guest 'name' if it is known here (it runs, or somebody asked for it), else NULL. */
struct guest *guest_find(struct guest_host *host, const char *name);

/* Finds the guest 'name' by its directory on one of the volumes, or on 'volume' if that is not NULL; one that runs needs no
 * look, others are found within the 'done' of a guest_host_look() only.  Returns 0, -ENOENT, -ETIMEDOUT (a volume does not
 * answer), or BOT_EREFUSED if the name is on two volumes; 'why' says it. */
int guest_get(struct guest_host *host, const char *name, const char *volume, struct guest **ret_guest, char *why,
              size_t why_size) BOT_CHECK_RESULT;

/* Takes its guest.conf anew, as the present look has seen it (guest_host_look()).  While it is not running that is what the next
 * start takes.  Errors as guest_conf_read(), and BOT_ECONFIG if name or directory differ. */
int guest_reload(struct guest *guest, char *why, size_t why_size) BOT_CHECK_RESULT;

/*
 * Wishes: 'event' is one of GUEST_EV_START to GUEST_EV_RESUME, or START_OWNED.  'done' (may be NULL) is called when it
 * has come true, or will not: START when the CPUs run, SHUTDOWN and STOP when the guest has ended and its record is
 * free, PAUSE when the CPUs stand still.  Returns 0, or the error at once, with 'why'; then done is not called.  START of a
 * guest that is down takes its definition anew: within a look.
 */
int guest_wish(struct guest *guest, enum guest_event event, guest_done *done, void *arg, char *why, size_t why_size)
    BOT_CHECK_RESULT;
/* The same, and keeps who wants it, as guest_set_by(), unless it is refused at once. */
int guest_wish_by(struct guest *guest, enum guest_event event, const char *by, guest_done *done, void *arg, char *why, size_t why_size)
    BOT_CHECK_RESULT;

/*
 * START of a guest that was wanted when its host, or the volume, was lost, as guest_wish(); 'by' as in guest_set_by().  It gets the
 * definition that it ran with, whatever guest.conf says by now (guest_folder_for_restart()).  Its run record decides:
 * if somebody has stopped it since, it ends with BOT_ESTALE.  Should it not come to run here, it stays wanted, and is tried elsewhere;
 * unless a person stops it meanwhile.
 */
int guest_rescue(struct guest *guest, const char *by, guest_done *done, void *arg, char *why, size_t why_size) BOT_CHECK_RESULT;

/* For migrate/: starts a QEMU that waits for memory (-incoming defer), from 'config' as the source has it; done when
 * QMP talks. Nothing is taken; INCOMING_WON, INCOMING_COLD or INCOMING_LOST follow by guest_migration().  'paused': a person has paused
 * it there, and it stays so here. */
int guest_open_incoming(struct guest *guest, const struct qemu_config *config, bool paused, guest_done *done, void *arg, char *why,
                        size_t why_size) BOT_CHECK_RESULT;
/* For migrate/: has somebody paused it who will not let it go on by himself?  A full volume or an I/O error does not count. */
bool guest_is_held_paused(const struct guest *guest);

/* For migrate/: MIGRATE_BEGIN, MIGRATE_KEPT, MIGRATE_MOVED (done: QEMU has ended), INCOMING_WON (done: the CPUs run, it stays paused,
 * or `cont` failed and may be tried again), INCOMING_COLD, INCOMING_LOST.  Returns 0 or a negative error
 * (BOT_EREFUSED: guest_stays() says why). */
int guest_migration(struct guest *guest, enum guest_event event, guest_done *done, void *arg) BOT_CHECK_RESULT;
/* Why it cannot be moved to another host until somebody changes that, as a sentence; NULL: it can. */
const char *guest_stays(const struct guest *guest);
/* Whether guest_resolved() may still have a device that QEMU has lost.  That passes within a second. */
bool guest_has_released_device(const struct guest *guest);
/* Whether it has suspended itself to RAM.  Its machine is RUNNING meanwhile. */
bool guest_sleeps(const struct guest *guest);

/* The volume 'label' is gone.  If the guest has a disk there, its QEMU is ended as in a crash: its
 * open files would never work again. */
void guest_lose_disks(struct guest *guest, const char *label);

/* Who has wished last. */
const char *guest_by(const struct guest *guest);
/* Keeps who wants what is wished next ("root", "host h2"); at most 35 bytes of it. */
void guest_set_by(struct guest *guest, const char *by);
/* Whether nothing is done here with 'guest', which is down: 0, -EBUSY (its files are being changed), or BOT_ERUNNING (there are processes of
 * it, though we know of none), with 'why'. */
int guest_check_idle(const struct guest *guest, char *why, size_t why_size) BOT_CHECK_RESULT;
/* Operations on the run record of a guest that is not running here: read; take, if it is idle, to change its files; give back.  Nothing else
 * is done with the guest here in between, also when it was never started and has no record. */
void guest_ask_record(struct guest *guest, run_record_done *done, void *arg);
void guest_take_record(struct guest *guest, run_record_done *done, void *arg);
/* Between the two: has the record say that the guest is not wanted. */
void guest_unwant_record(struct guest *guest, run_record_done *done, void *arg);
void guest_give_record(struct guest *guest, run_record_done *done, void *arg);
/* Whether there is a reason why this host holds the record: the guest runs, starts or ends here, or its files are changed. */
bool guest_uses_record(const struct guest *guest);
/* For migrate/: frees the record, which this host holds without a reason.  Returns 0 if that has begun, or a negative error: there is one. */
int guest_free_record(struct guest *guest, char *why, size_t why_size) BOT_CHECK_RESULT;
/* Would a guest with 'conf' be allowed to start here?  As guest_host_ops.may_start. */
int guest_may_start(const struct guest *guest, const struct guest_conf *conf, char *why,
                    size_t why_size) BOT_CHECK_RESULT;
/* As guest_host_ops.has_room. */
int guest_has_room(const struct guest *guest, const struct guest_conf *conf, bool placed, char *why, size_t why_size) BOT_CHECK_RESULT;
/* As guest_host_ops.is_unique. */
int guest_check_unique(const struct guest *guest, const struct guest_conf *conf, char *why,
                       size_t why_size) BOT_CHECK_RESULT;
/* Whether it is down and nothing is planned or in progress for it on this host. */
bool guest_is_idle(const struct guest *guest);
/* Its definition was removed, or it is idle: it is forgotten when it is not needed any more. */
void guest_forget(struct guest *guest);

const char *guest_name(const struct guest *guest);
const char *guest_volume(const struct guest *guest);
const char *guest_directory(const struct guest *guest);
const struct guest_machine *guest_machine(const struct guest *guest);
/* Nothing of it is here: it is stopped, or its QEMU died too often. */
bool guest_is_down(const struct guest *guest);
const struct guest_conf *guest_conf(const struct guest *guest);
/* What it runs with; NULL while it does not. */
const struct qemu_config *guest_resolved(const struct guest *guest);
pid_t guest_pid(const struct guest *guest);
/* What went wrong last; empty: nothing. */
const char *guest_why(const struct guest *guest);
/* Whether its QEMU has not answered for GUEST_HUNG_MS. */
#define GUEST_HUNG_MS 15000
bool guest_is_hung(const struct guest *guest);
/* Whether it is left to start by itself; and why that has failed for good, or NULL. */
bool guest_autostart_is_pending(const struct guest *guest);
const char *guest_autostart_failure(const struct guest *guest);
/* A user wants it to stay down. */
void guest_autostart_dismiss(struct guest *guest);
/* Writes paths of its consoles into 'to'. */
const char *guest_serial_path(const struct guest *guest, char *to, size_t size);
const char *guest_vnc_path(const struct guest *guest, char *to, size_t size);
const char *guest_console_log_path(const struct guest *guest, char *to, size_t size);
struct guest_host *guest_host_of(const struct guest *guest);

/* Returns a survey (bin/survey.h), which a thread may take over. */
json_t *guest_host_survey(const struct guest_host *host);

#endif
