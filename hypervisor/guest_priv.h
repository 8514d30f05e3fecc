/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the files guest*.c share.  Nobody else includes this. */
#ifndef BOTELLA_HYPERVISOR_GUEST_PRIV_H
#define BOTELLA_HYPERVISOR_GUEST_PRIV_H

#include "base/process.h"
#include "base/runner.h"
#include "base/worker.h"
#include "hypervisor/guest.h"
#include "hypervisor/guest_files.h"
#include "hypervisor/host/cgroup.h"
#include "hypervisor/launch/guest_reap.h"
#include "hypervisor/launch/guest_steps.h"
#include "hypervisor/monitor/guest_qmp.h"
#include "hypervisor/net/tap.h"
#include "hypervisor/qemu/qemu.h"
#include "hypervisor/qemu/qemu_user.h"
#include "lun/block/bypass.h"

#define GUEST_EVENTS_MAX 32
#define GUEST_MOUNT_SIZE 80
#define GUEST_AGENT_SOCKET "agent.sock" /* for guest_run_path() */
#define RUN_DIRECTORY_SIZE 108  /* sockets below it must fit sun_path */

struct guest_waiter {
    struct guest_waiter *next;
    enum guest_goal goal;
    bool ends_wanted;                   /* the run record must also say that the guest is not to run */
    guest_done *done;
    void *arg;
    struct rpc_request *request;        /* gets the progress, and is answered by 'done'; may be NULL */
};

/* An operation on a run record: outlives the guest's interest in it. */
struct guest_record_call {
    struct guest *guest;                /* NULL: nobody wants to know any more */
};

#define GUEST_LANES 17

struct guest_volume {
    struct guest_volume *next;
    char mountpoint[GUEST_PATH_SIZE];
    char mount[GUEST_MOUNT_SIZE];       /* guest_host_autostart() was done for it; "": not yet */
    bool noted;                         /* what is left to start */
    struct worker *worker;              /* changes its files, in order */
    struct worker *lanes[GUEST_LANES];  /* list (the first) and prepare guests; NULL until needed */
};

struct guest {
    struct guest *next;
    struct guest_host *host;
    char name[GUEST_NAME_SIZE];
    char volume[GUEST_PATH_SIZE];
    char directory[GUEST_PATH_SIZE + GUEST_NAME_SIZE + 8];
    struct guest_conf conf;             /* as last read */
    struct qemu_config *resolved;       /* NULL: not decided */
    char last_version[GUEST_VERSION_SIZE];      /* machine.version of its last start; "": unknown */
    struct guest_machine machine;
    bool unattended;                    /* no person has asked for the next LAUNCH */
    bool conf_unconfirmed;              /* conf was read before the run record was taken; the next LAUNCH compares it */
    bool starting_fresh;                /* the next LAUNCH decides anew from conf */

    struct process process;
    struct process tpm;                 /* its swtpm, if this botellad has started it */
    struct reaping reaping;
    struct qmp *qmp;
    struct guest_agent *agent;          /* guest_agent.c; NULL without QMP or with agent = no */
    struct guest_record_call *call;     /* the operation on the run record that is under way */
    struct guest_record_call *wanted_call;
    enum guest_wanted told_wanted;      /* what the record says */
    bool release_waits;                 /* the release follows when that has been told */
    int release_error;                  /* the damage that keeps the run record from being released; 0: none */
    bool told;                          /* and whether that is known */
    bool editing;                       /* the record is taken while its files are changed: guest_take_record() */
    char by[36];                        /* who wants it */
    char suspended_by[RUN_RECORD_BY_SIZE]; /* who stops it once its memory is saved; "": a user */
    bool rescuing;                      /* failover starts it: until it has run, or a person stops it, it stays wanted */
    bool was_orphan;                    /* this start has found it wanted, and not parked */
    uint64_t crashed_ms;                /* its QEMU died then, and it has not run since; 0: not so */
    uint64_t pinged_ms;                 /* QEMU was last asked for a sign of life then */
    bool ping_is_open;
    enum qemu_aio aio;
    off_t log_offset;                   /* where this QEMU's messages begin */
    char taps[GUEST_NICS_MAX][IFNAMSIZ];
    char volume_uuid[NETGATE_UUID_SIZE];        /* by which its taps are gated; "": by nothing */
    unsigned gates_wait;                /* taps that are on their way to the gate */
    bool cont_waits;                    /* `cont` follows when they are there */
    struct cgroup group;
    bool grouped;
    struct launch launch;
    struct prestart *prestart;          /* it is only a placeholder (guest_prestart.h) */
    struct bypass bypasses[GUEST_DISKS_MAX];    /* for the next QEMU */
    uint64_t unserved;                  /* for the next QEMU: a bit for each disk for which auto falls back to the file */
    uint64_t restoring;                 /* for the next QEMU: a bit for each disk of guest_restore.h */
    uid_t uid;                          /* of its QEMU (guest_own.c); 0: as we run */
    int ruleset;                        /* for the next QEMU; 0: none */
    json_t *mounts;                     /* those that existed for its ruleset; NULL: it has none */
    char change[48];                    /* the change in progress (hypervisor/change/), which bars migration; "": none */
    bool changing;                      /* that is a change of devices, which `stop` waits for */
    bool switching;                     /* its disks are being switched to their copies: it stays paused */
    bool devices_changed;               /* QEMU may lack devices that 'resolved' has */
    bool is_checked;                    /* a change is finding that out */
    bool lacks_lease;                   /* see guest_lease() */
    bool awaits_volume;                 /* one of its volumes is suspended */
    bool keeps_pause;                   /* a lease that returns does not end it before 'change' is over */
    bool sleeps;                        /* it has suspended itself to RAM */
    bool has_refused_keys;              /* a live key of its guest.conf is not applied */
    bool clock_is_unread;               /* it may have set its clock while nobody listened */
    char new_offset[GUEST_OFFSET_SIZE]; /* it has set its clock to this rtc.offset, which may not be stored yet; else "" */
    char defined_offset[GUEST_OFFSET_SIZE];     /* the one that its guest.conf gives, as last seen; "": not seen */
    uint64_t next_offset_ms;            /* no other one is stored before then */
    uint64_t press_ms;                  /* it was woken to be shut down: press the power button again then; 0: no */
    enum { GUEST_RESUME_NONE, GUEST_RESUME_LOADING, GUEST_RESUME_LOADED } resuming;     /* guest_resume.c */
    bool discards_memory;               /* this start does not resume it */
    bool was_resumed;                   /* this start has */
    int transfer_events;                /* guest_watch_transfer(); 0: none */
    int64_t stopped_us, resumed_us;     /* when its CPUs last did, by QEMU's clock */
    bool prepared;                      /* RUNDIR/guests/NAME and the group are ours to clean */

    enum guest_event queue[GUEST_EVENTS_MAX];
    unsigned queued;
    bool busy;                          /* guest_feed() is on the stack */
    struct guest_waiter *waiters;
    int error;                          /* what went wrong last, and a sentence about it */
    char why[GUEST_WHY_SIZE];
    bool autostarting;                  /* it is left to start by itself */
    char autostart_uuid[37];            /* of the guest that is meant, which may be renamed meanwhile */
    uint64_t autostart_ms;              /* start it then; 0: no */
    unsigned autostart_tries;
    bool autostart_failed;              /* for good; see 'why' */
    bool autostart_again;               /* only if it is still wanted: its volume was lost and is back */
    bool gone;                          /* its definition was deleted: to be forgotten */
};

struct guest_host {
    qb_loop_t *loop;
    struct guest_host_config config;
    char run_directory[RUN_DIRECTORY_SIZE], log_directory[GUEST_PATH_SIZE], cgroup[GUEST_NAME_SIZE],
        qemu[GUEST_PATH_SIZE];
    char name[GUEST_NAME_SIZE + 8];     /* "host h1" */
    char zone_cpu_model[GUEST_NAME_SIZE];
    struct qemu_facts facts;
    char boot_id[40];
    struct qemu_user user;              /* with config.unprivileged */
    char no_user[512];                  /* why there is none: no guest starts */
    enum qemu_aio aio;
    struct guest *guests, *placeholders;
    struct guest_volume *volumes;
    struct looking *lookings;           /* guest_files.c: who waits for volumes */
    struct waiting_stop *stops;         /* guest_rpc.c */
    uint64_t look_id;
    struct runner media_checks;         /* guest_media.c, guest_resume.c */
    struct worker *log_worker;          /* guest_logs.c */
    json_t *log_links;                  /* logs_read_links() */
    unsigned log_jobs;                  /* that it has not finished */
    struct files_work *works;           /* guest_files.c: what volumes' threads do */
    const struct guest_look *looks;     /* what was seen, while 'looked' */
    bool looked;
    struct guest_look *at_once;         /* with config.reads_at_once: what was read last */
    qb_loop_timer_handle timer;
    unsigned ticks;
    uint64_t opened_ms;
    uint64_t launch_ids;
    bool closing;
};

/* guest.c: gives 'event' to the machine and carries out what it says; in order, never nested. */
void guest_feed(struct guest *guest, enum guest_event event);
/* Carries out 'actions'. */
void guest_perform(struct guest *guest, unsigned actions);
/* Keeps what went wrong. */
void guest_say(struct guest *guest, int error, const char *format, ...) __attribute__((format(printf, 3, 4)));
struct guest *guest_new(struct guest_host *host, const char *name, const char *volume);
void guest_free(struct guest *guest);

/* guest_files.c: what was seen of a guest; an entry of the whole volume, with an error, if that did not answer; NULL: nothing is
 * there. */
const struct guest_look *guest_files_see(struct guest_host *host, const char *mountpoint, const char *name);
/* A volume is going away: nobody waits for it any more. */
void guest_files_volume_gone(struct guest_host *host, const char *mountpoint);
/* Frees what reads_at_once has left. */
void guest_files_forget(struct guest_host *host);

/* guest_host.c: where the volume mounted at 'mountpoint' is linked, or NULL stands at the end of them. */
struct guest_volume **guest_host_find_volume(struct guest_host *host, const char *mountpoint);

/* guest_autostart.c: has it started by itself at 'at_ms'; 'again': its volume was lost and is back, so only if its record still wants it. */
void guest_autostart_at(struct guest *guest, uint64_t at_ms, bool again);
/* That time has come. */
void guest_autostart(struct guest *guest);
/* Notes for the next botellad what is left to start. */
void guest_autostart_note(struct guest_host *host);

/* guest_record.c: the run record */
void guest_take(struct guest *guest);
void guest_release(struct guest *guest);
void guest_read_record(struct guest *guest);
void guest_drop_call(struct guest *guest);
/* Has the record say what is wanted, if that has changed. */
void guest_tell_wanted(struct guest *guest);
/* Begins to keep the resolved configuration with the record. */
int guest_keep_config(struct guest *guest) BOT_CHECK_RESULT;

/* guest_bypass.c: closes the kernel disks that were made for the next QEMU. */
void guest_bypass_close(struct guest *guest);
/* Whether QEMU may have one. */
bool guest_has_bypass(const struct guest *guest);

/* guest_launch.c: decides guest->resolved from guest->conf. */
int guest_resolve(struct guest *guest) BOT_CHECK_RESULT;
/* Returns the arguments that a prestarted QEMU would get, but for those of vhost-net; or NULL. */
json_t *guest_command_line(const struct guest *guest);
/* Whether nothing of 'guest', which is down as far as we know, runs on this host: 0, or BOT_ERUNNING with a sentence in 'why'. */
int guest_check_alone(const struct guest *guest, char *why, size_t why_size) BOT_CHECK_RESULT;
/* Writes guest->resolved where a restarted botellad finds it. */
int guest_keep_copy(struct guest *guest) BOT_CHECK_RESULT;
/* Sets the limits of its control group from guest->resolved.  Returns 0 or a negative error. */
int guest_apply_limits(struct guest *guest) BOT_CHECK_RESULT;
/* Starts 'options->argv' as the guest's user in its control group. */
int guest_spawn(const struct guest *guest, struct process_options *options, struct process *ret_process)
    BOT_CHECK_RESULT;
void guest_clean(struct guest *guest);
void guest_kill(struct guest *guest);
/* Whether its swtpm must not save again, as versions from 0.8 on do when QEMU ends: the state's file is another host's now. */
bool guest_tpm_is_outdated(const struct guest *guest);
int guest_watch_process(struct guest *guest) BOT_CHECK_RESULT;
const char *guest_run_path(const struct guest *guest, const char *file, char *to, size_t size);

/* guest_hardware.c: readies the host for the guest's hardware and puts descriptors into 'place';
 * helper programs write to 'log'.  On failure guest_say() has the reason. */
int guest_hardware_open(struct guest *guest, struct qemu_place *place, int log) BOT_CHECK_RESULT;
/* Opens vhost-net for each queue of 'nic'; or for none, and returns false: QEMU moves its packets. */
bool guest_open_vhost_net(const struct guest *guest, const struct guest_nic *nic, int ret_fds[GUEST_QUEUES_MAX]);
/* Closes the descriptors in 'place'. */
void guest_hardware_close(struct qemu_place *place);
/* Ends helper programs and removes their files. */
void guest_hardware_clean(struct guest *guest);

/* guest_luns.c: starts a server for each raw LUN and each unfinished disk, and puts its socket into 'place'. */
int guest_luns_open(struct guest *guest, struct qemu_place *place, int log) BOT_CHECK_RESULT;

/* guest_gate.c: its taps at the gate */
void guest_gate(struct guest *guest);
void guest_ungate(struct guest *guest);
/* Reads back by what they were gated, from state.json. */
void guest_gate_adopt(struct guest *guest, const char *volume_uuid);

/* guest_talk.c: QMP */
void guest_connect(struct guest *guest);
void guest_disconnect(struct guest *guest);
void guest_cont(struct guest *guest);
void guest_stop_cpus(struct guest *guest);
void guest_look(struct guest *guest);
/* Does nothing unless it sleeps.  'to_shut_down': it misses the power button while it wakes, so that is pressed again. */
void guest_wake(struct guest *guest, bool to_shut_down);
/* With each tick, for guest_is_hung(). */
void guest_ping(struct guest *guest);
/* Sends a command without arguments whose answer matters to nobody but the log. */
void guest_command(struct guest *guest, struct qmp_command command);

/* Has a copy of the eventfd 'fd' signalled whenever a memory transfer changes its phase; -1 ends that. */
void guest_watch_transfer(struct guest *guest, int fd);

/* guest_resume.c: loads the saved memory into a QEMU that has become ready, and then feeds QMP_READY. */
void guest_resume_load(struct guest *guest);
/* As guest_say(), for a start that leaves the guest suspended.  'why' may be guest->why. */
void guest_resume_advise(struct guest *guest, int error, const char *why);
/* From a runner's thread: deletes the snapshot GUEST_SUSPENDED, if there is one. */
void guest_resume_drop_snapshot(struct guest_host *host, const char *volume, const char *name, const struct guest_conf *conf);

/* guest_rpc.c: carries out each `stop` that need no longer wait for a change. */
void guest_rpc_resume_stops(struct guest_host *host);

/* guest_save.c */
int guest_save(const struct guest *guest) BOT_CHECK_RESULT;
/* Reads RUNDIR/guests/NAME and returns the guest, with its machine going on; NULL with a warning in the log if that
 * is not possible. */
struct guest *guest_adopt(struct guest_host *host, const char *name);

#endif
