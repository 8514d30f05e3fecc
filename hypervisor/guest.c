/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One guest: events go into a short queue, are given to the machine in order, and what it says is carried out.  An
 * action that fails at once puts its event into the same queue, so that nothing is ever nested.
 */
#include "hypervisor/conf/guest_time.h"
#include "hypervisor/guest_priv.h"
#include "hypervisor/monitor/guest_agent.h"

#include "base/clock.h"
#include "base/debug_stop.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/files/guest_memory.h"
#include "hypervisor/files/guest_restore.h"
#include "hypervisor/guest_rpc_priv.h"
#include "hypervisor/host/logs.h"
#include "hypervisor/launch/guest_confine.h"

#include <assert.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void
guest_say(struct guest *guest, int error, const char *format, ...)
{
    va_list args;
    guest->error = error;
    va_start(args, format);
    vsnprintf(guest->why, sizeof guest->why, format, args);
    va_end(args);
}

/* --- actions ------------------------------------------------------------------------------------------------------ */

/* Keeps the state for a restart of botellad, once there is a QEMU to be found again. */
static void
keep(const struct guest *guest)
{
    bool here = !guest_is_down(guest) && guest->machine.state != GUEST_TAKING && guest->machine.state != GUEST_RELEASING;
    if (here && !guest->launch.id && guest_save(guest))
        log_warn("guest %s: its state cannot be saved for a restart of botellad", guest->name);
}

static void
tell_crash(struct guest *guest)
{
    const struct guest_host_config *config = &guest->host->config;
    bool again = guest->machine.state == GUEST_LAUNCHING;
    log_err("guest %s: %s; %s", guest->name, guest->why[0] ? guest->why : "QEMU died",
            again ? "restarting it" : "too often within ten minutes, it stays down");
    if (config->ops && config->ops->crashed)
        config->ops->crashed(config->context, guest, again, guest->why);
}

void
guest_perform(struct guest *guest, unsigned actions)
{
    if (actions & GUEST_DO_TELL_CRASH)
        tell_crash(guest);
    if (actions & GUEST_DO_CLEAN)
        guest_clean(guest);
    if (actions & GUEST_DO_TAKE)
        guest_take(guest);
    if (actions & GUEST_DO_RELEASE)
        guest_release(guest);
    if (actions & GUEST_DO_READ_RECORD)
        guest_read_record(guest);
    if (actions & (GUEST_DO_LAUNCH | GUEST_DO_LAUNCH_INCOMING))
        launch_begin(guest, actions & GUEST_DO_LAUNCH_INCOMING);
    if (actions & GUEST_DO_CONNECT)
        guest_connect(guest);
    if (actions & GUEST_DO_RESET)
        guest_command(guest, qmp_system_reset());
    if (actions & GUEST_DO_CONT)
        guest_cont(guest);
    if (actions & GUEST_DO_PAUSE)
        guest_stop_cpus(guest);
    if (actions & GUEST_DO_POWERDOWN)
        guest_power_down(guest);
    if (actions & GUEST_DO_QUIT && guest_tpm_is_outdated(guest))
        guest_kill(guest);
    else if (actions & GUEST_DO_QUIT)
        guest_command(guest, qmp_quit());
    if (actions & GUEST_DO_KILL)
        guest_kill(guest);
    if (actions & GUEST_DO_LOOK)
        guest_look(guest);
    if (actions & GUEST_DO_SAVE)
        keep(guest);
}

/* --- waiting ------------------------------------------------------------------------------------------------------ */

static void
finish(struct guest_waiter *waiter, int error, const char *why)
{
    if (waiter->done)
        waiter->done(waiter->arg, error, why);
    free(waiter);
}

/* Until then, whoever gets the record next starts the guest. */
static bool
has_recorded_stop(const struct guest *guest)
{
    return guest->told && guest->told_wanted == GUEST_WANT_STOPPED && !guest->wanted_call;
}

/* As guest_machine_goal().  After an error, '*ret_why' explains it; it may be guest->why. */
static int
judge_wait(const struct guest *guest, const struct guest_waiter *waiter, const char **ret_why)
{
    const struct guest_machine *machine = &guest->machine;
    int reached = guest_machine_goal(machine, waiter->goal);
    bool stops = waiter->goal == GUEST_GOAL_STOPPED || waiter->goal == GUEST_GOAL_POWERED_OFF;
    if (!reached && stops && machine->state == GUEST_RELEASING)
        reached = guest->release_error;
    /* "Cancelled" is what the machine calls a start that came to nothing: the reason is kept in the guest. */
    if (reached == -ECANCELED && guest->error)
        reached = guest->error;

    if (waiter->ends_wanted && guest_is_down(guest) && !has_recorded_stop(guest)) {
        *ret_why = "it is off, but this host does not have its run record any more, so it may be "
                   "started again; repeat the command";
        return BOT_EFENCED;
    }

    if (reached == -ETIMEDOUT && machine->timed_out)
        *ret_why = "the guest did not power off in time";
    else if (reached == BOT_EQEMU && machine->state == GUEST_LAUNCHING)
        *ret_why = "its QEMU has died, so it has lost its memory and is started again";
    else if (reached == BOT_EQEMU && waiter->goal == GUEST_GOAL_POWERED_OFF)
        *ret_why = "it is off, but its QEMU ended before it had powered off, as in a power cut";
    else if (reached == BOT_EUNKNOWN && waiter->goal == GUEST_GOAL_RESET)
        *ret_why = "its QEMU has not confirmed the reset; if it hangs, stop and start the guest";
    else if (reached < 0)
        *ret_why = guest->why[0] ? guest->why : bot_strerror(reached);
    return reached;
}

/* Ends the waits whose goal is reached or out of reach; returns whether there was one. */
static bool
check_one_waiter(struct guest *guest)
{
    for (struct guest_waiter **link = &guest->waiters; *link; link = &(*link)->next) {
        struct guest_waiter *waiter = *link;
        const char *reason = "";
        int reached = judge_wait(guest, waiter, &reason);
        if (!reached)
            continue;

        char why[GUEST_WHY_SIZE];
        snprintf(why, sizeof why, "%s", reason);
        *link = waiter->next;
        finish(waiter, MIN_OF(reached, 0), why);
        return true;
    }
    return false;
}

static bool
is_stop(enum guest_event event)
{
    return event == GUEST_EV_STOP || event == GUEST_EV_SHUTDOWN || event == GUEST_EV_SHUTDOWN_FORCE;
}

static int
add_waiter(struct guest *guest, enum guest_event event, enum guest_goal goal, guest_done *done, void *arg)
{
    if (!done)
        return 0;
    struct guest_waiter *waiter = calloc(1, sizeof *waiter);
    if (!waiter)
        return -ENOMEM;
    *waiter = (struct guest_waiter){ .goal = goal, .ends_wanted = is_stop(event), .done = done, .arg = arg };
    struct guest_waiter **link = &guest->waiters;
    while (*link)
        link = &(*link)->next;
    *link = waiter;
    return 0;
}

/* --- events ------------------------------------------------------------------------------------------------------- */

/* A guest that was started before release 0.6.0, or while this host's CPU was unknown, has no
 * record of it.  Its QEMU gives it what a start on this host would. */
static void
complete_cpu(struct guest *guest)
{
    if (!guest->resolved || guest->resolved->cpu_vendor[0])
        return;

    const json_t *offer = guest_host_zone(guest->host, guest->volume).own_offer;
    qemu_config_record_cpu(guest->resolved, rpc_args_text(offer, "vendor"),
                           rpc_args_text(offer, "features"));
}

static struct guest_step
step_once(struct guest *guest, enum guest_event event)
{
    enum guest_state before = guest->machine.state;
    guest->machine.memory_ms = guest_time_start_ms(launch_conf(guest), 0);
    struct guest_step step = guest_machine_step(&guest->machine, event, clock_now_ms());
    char text[256];
    if (event != GUEST_EV_TICK || step.actions)
        log_debug("guest %s: %s in %s -> %s: %s", guest->name, guest_event_name(event), guest_state_name(before),
                  guest_state_name(guest->machine.state), guest_actions_text(step.actions, text, sizeof text));
    if (event == GUEST_EV_START || event == GUEST_EV_START_OWNED)
        guest->starting_fresh = guest->starting_fresh || !step.error;
    if (guest_is_down(guest) || guest->machine.ran)
        guest->discards_memory = false;
    if (guest->machine.ran || guest->machine.state == GUEST_INCOMING)
        guest->rescuing = false;
    bool has_lost_memory = (event == GUEST_EV_INCOMING_COLD || event == GUEST_EV_START_OWNED) && !step.error;
    if ((step.actions & GUEST_DO_TELL_CRASH || has_lost_memory) && !guest->crashed_ms)
        guest->crashed_ms = clock_now_ms();
    guest_perform(guest, step.actions);
    guest_tell_wanted(guest);
    const struct guest_host_config *config = &guest->host->config;
    bool is_up = guest->machine.state == GUEST_RUNNING || guest->machine.state == GUEST_PAUSED;
    if (is_up)
        complete_cpu(guest);
    if (is_up && (guest->was_orphan || guest->crashed_ms) && config->ops && config->ops->restarted)
        config->ops->restarted(config->context, guest, guest->crashed_ms);
    if (is_up || guest_is_down(guest)) {
        guest->was_orphan = false;
        guest->crashed_ms = 0;
    }
    guest->autostart_failed &= !is_up;
    if (before != guest->machine.state && config->ops && config->ops->changed)
        config->ops->changed(config->context, guest, before);
    return step;
}

/* Works until nothing is left: events first, then those who wait, who may call us again. */
static void
pump(struct guest *guest)
{
    if (guest->busy || guest->host->closing)
        return;
    do {
        guest->busy = true;
        while (guest->queued) {
            enum guest_event event = guest->queue[0];
            memmove(guest->queue, guest->queue + 1, --guest->queued * sizeof guest->queue[0]);
            (void)step_once(guest, event);
        }
        guest->busy = false;
    } while (check_one_waiter(guest) || guest->queued);
}

void
guest_feed(struct guest *guest, enum guest_event event)
{
    if (guest->queued == GUEST_EVENTS_MAX) {
        log_err("guest %s: %s was dropped: too many events", guest->name, guest_event_name(event));
        return;
    }
    guest->queue[guest->queued++] = event;
    pump(guest);
}

/* Gives a wish to the machine at once, which may refuse it, then adds the wait for it. */
static int
ask(struct guest *guest, enum guest_event event, enum guest_goal goal, guest_done *done, void *arg)
{
    if (guest->busy)
        return -EBUSY; /* from within changed() */
    guest->busy = true;
    struct guest_step step = step_once(guest, event);
    int error = step.error ? step.error : add_waiter(guest, event, goal, done, arg);
    guest->busy = false;
    pump(guest);
    return error;
}

/* --- wishes ------------------------------------------------------------------------------------------------------- */

/* What a wish that cannot be granted now is told: who holds what, since when. */
static const char *
refusal(const struct guest *guest, enum guest_event event, int error, char *text, size_t size)
{
    enum guest_state state = guest->machine.state;
    if (guest->machine.suspended && state == GUEST_PAUSED && (error == BOT_EREFUSED || error == -EBUSY))
        return guest->lacks_lease ? "its second site may have taken it over; see botella site ls"
                                  : "its volume is suspended: all paths to the LUN are down";
    if (error == BOT_EREFUSED && (event == GUEST_EV_SHUTDOWN || event == GUEST_EV_REBOOT))
        return "it is paused and cannot power off: resume it, or stop it";
    if ((error == BOT_ERUNNING || error == -EBUSY) && state == GUEST_INCOMING)
        return "it is being migrated to this host";
    if (error == BOT_ERUNNING) {
        snprintf(text, size, "it is already %s: it is held by %s, for %llu s", guest_state_name(state), guest->host->name,
                 (unsigned long long)(clock_now_ms() - guest->machine.entered_ms) / 1000);
        return text;
    }
    if (error == -EBUSY && state == GUEST_MIGRATING) {
        snprintf(text, size, "it is being migrated: wait, or cancel that: botella migrate %s --cancel", guest->name);
        return text;
    }
    if (error == -EBUSY)
        return guest_state_name(state);
    return bot_strerror(error);
}

static enum guest_goal
goal_of(enum guest_event event)
{
    switch (event) {
    case GUEST_EV_SHUTDOWN: return GUEST_GOAL_POWERED_OFF;
    case GUEST_EV_SHUTDOWN_FORCE:
    case GUEST_EV_STOP: return GUEST_GOAL_STOPPED;
    case GUEST_EV_PAUSE: return GUEST_GOAL_PAUSED;
    case GUEST_EV_RESUME: return GUEST_GOAL_RESUMED;
    case GUEST_EV_RESET: return GUEST_GOAL_RESET;
    case GUEST_EV_REBOOT: return GUEST_GOAL_REBOOTED;
    default: return GUEST_GOAL_RUNNING;
    }
}

int
guest_check_idle(const struct guest *guest, char *why, size_t why_size)
{
    char text[GUEST_WHY_SIZE] = "its files are being modified";
    int error = guest->editing ? -EBUSY : guest_check_alone(guest, text, sizeof text);
    if (error)
        snprintf(why, why_size, "guest %s: %s", guest->name, text);
    return error;
}

/* Takes the definition for the next start: guest.conf, but for a rescue what the guest ran with. */
static int
load_for_start(struct guest *guest, bool rescue, char *why, size_t why_size)
{
    const struct guest_look *look = rescue ? guest_files_see(guest->host, guest->volume, guest->name) : NULL;
    guest->last_version[0] = '\0';
    if (look && look->restart) {
        guest->conf = *look->restart;
        if (look->conf_error || !look->conf.machine_version[0]) {   /* not pinned, so a host that lacks it may use another */
            text_copy(guest->last_version, guest->conf.machine_version);
            guest->conf.machine_version[0] = '\0';
        }
        if (guest->conf.genid[0] && !look->conf_error && look->conf.genid[0])
            text_copy(guest->conf.genid, look->conf.genid);     /* its host may have died in the start after a rollback */
        guest->machine.shutdown_ms = (uint32_t)guest->conf.shutdown_timeout_ms;
        return 0;
    }
    int error = guest_reload(guest, why, why_size);
    look = error ? NULL : guest_files_see(guest->host, guest->volume, guest->name);
    if (look && look->restart)
        text_copy(guest->last_version, look->restart->machine_version);
    if (!look || !look->not_raw)
        return error;
    snprintf(why, why_size, "guest %s: %s", guest->name, look->not_raw);
    return BOT_ECONFIG;
}

static int
check_unattended(const struct guest *guest, char *why, size_t why_size)
{
    const struct guest_host_config *config = &guest->host->config;
    if (!config->ops || !config->ops->may_start_itself)
        return 0;
    return config->ops->may_start_itself(config->context, guest->volume, &guest->conf, why, why_size);
}

/* Starts what is down from its definition as it is now, if it may start here. */
static int
check_start(struct guest *guest, enum guest_event event, bool rescue, const char *by, char *why, size_t why_size)
{
    /* What is ours already and comes from another host is started from the definition that came with it. */
    bool known = event == GUEST_EV_START_OWNED && guest->resolved && !guest->host->looked;
    /* First of all: the record of a guest that runs here after all is not touched. */
    int error = guest_check_idle(guest, why, why_size);
    if (!error && !known)
        error = load_for_start(guest, rescue, why, why_size);
    guest->unattended = rescue || (by && !strcmp(by, RUN_RECORD_AUTO));
    if (!error && guest->unattended)
        error = check_unattended(guest, why, why_size);
    guest->conf_unconfirmed = !error && !rescue && event == GUEST_EV_START;
    if (guest->conf_unconfirmed) {
        debug_stop_here(guest->host->run_directory, "start.read");
        error = guest_check_unique(guest, &guest->conf, why, why_size);
    }
    return error ? error : guest_may_start(guest, &guest->conf, why, why_size);
}

/* 'by' NULL: who has wished before. */
static int
wish(struct guest *guest, enum guest_event event, bool rescue, const char *by, guest_done *done, void *arg, char *why, size_t why_size)
{
    bool start = event == GUEST_EV_START || event == GUEST_EV_START_OWNED;
    assert(event <= GUEST_EV_RESUME);
    if (guest->switching && (event == GUEST_EV_RESUME || (event == GUEST_EV_PAUSE && by))) {
        snprintf(why, why_size, "guest %s: %s", guest->name,
                 strcmp(guest->change, GUEST_MEMORY_CHANGE) ? "its disks are being snapshotted or switched to another volume"
                                                            : "its memory is being saved");
        return -EBUSY;
    }
    int error = start && guest_is_down(guest) ? check_start(guest, event, rescue, by, why, why_size) : 0;
    if (error)
        return error;
    char text[160], by_before[sizeof guest->by];
    bool before = guest->rescuing;
    text_copy(by_before, guest->by);
    if (by)
        guest_set_by(guest, by);
    if (start || is_stop(event))
        guest->rescuing = rescue;
    if (event == GUEST_EV_STOP)
        guest->crashed_ms = 0;
    if (run_record_is_parked(by_before) != run_record_is_parked(guest->by))
        guest->told = false;
    if (!start && event != GUEST_EV_STOP && guest->machine.state == GUEST_RUNNING)
        guest_wake(guest, event == GUEST_EV_SHUTDOWN || event == GUEST_EV_SHUTDOWN_FORCE || event == GUEST_EV_REBOOT);
    debug_stop_here(guest->host->run_directory, "guest.wish");
    error = ask(guest, event, goal_of(event), done, arg);
    if (error) {
        guest->rescuing = before;
        guest_set_by(guest, by_before);
        snprintf(why, why_size, "guest %s: %s", guest->name, refusal(guest, event, error, text, sizeof text));
    }
    return error;
}

int
guest_wish_by(struct guest *guest, enum guest_event event, const char *by, guest_done *done, void *arg, char *why, size_t why_size)
{
    int error = event == GUEST_EV_START && guest_is_down(guest) ? guest_host_is_open(guest->host, why, why_size) : 0;
    return error ? error : wish(guest, event, false, by, done, arg, why, why_size);
}

int
guest_wish(struct guest *guest, enum guest_event event, guest_done *done, void *arg, char *why, size_t why_size)
{
    return guest_wish_by(guest, event, NULL, done, arg, why, why_size);
}

int
guest_rescue(struct guest *guest, const char *by, guest_done *done, void *arg, char *why, size_t why_size)
{
    return wish(guest, GUEST_EV_START, true, by, done, arg, why, why_size);
}

int
guest_open_incoming(struct guest *guest, const struct qemu_config *config, bool paused, guest_done *done, void *arg, char *why,
                    size_t why_size)
{
    if (strcmp(config->conf.name, guest->name)) {
        snprintf(why, why_size, "guest %s: the incoming guest is %s", guest->name, config->conf.name);
        return BOT_ECONFIG;
    }
    int error = guest_may_start(guest, &config->conf, why, why_size);
    if (error)
        return error;
    if (guest_is_down(guest)) {
        if (run_record_is_parked(guest->by))
            guest_set_by(guest, "");
        if (!guest->resolved && !(guest->resolved = malloc(sizeof *guest->resolved)))
            return -ENOMEM;
        *guest->resolved = *config;
        qemu_offer_hide_surplus(guest_host_zone(guest->host, guest->volume).own_offer, guest->resolved);
        guest->conf = config->conf;
        guest->machine.shutdown_ms = (uint32_t)config->conf.shutdown_timeout_ms;
    }
    char text[160];
    guest->machine.look_reasons = paused ? GUEST_PAUSED_ADMIN : 0;
    error = ask(guest, GUEST_EV_OPEN_INCOMING, GUEST_GOAL_INCOMING, done, arg);
    if (error)
        snprintf(why, why_size, "guest %s: %s", guest->name,
                 refusal(guest, GUEST_EV_OPEN_INCOMING, error, text, sizeof text));
    return error;
}

bool
guest_is_held_paused(const struct guest *guest)
{
    return guest->machine.paused_by & (GUEST_PAUSED_ADMIN | GUEST_PAUSED_OTHER);
}

const char *
guest_stays(const struct guest *guest)
{
    if (guest->conf.migrate == GUEST_MIGRATE_OFF)
        return "migrate = off in its guest.conf";
    if (!strcmp(guest->change, GUEST_RESTORE_CHANGE))
        return GUEST_RESTORE_UNFINISHED;
    if (!strcmp(guest->change, GUEST_MEMORY_CHANGE))
        return "its memory is being saved; see botella tasks";
    if (guest->change[0])
        return "its devices or disks are being changed; see botella tasks";
    if (guest->resolved && guest->resolved->conf.passthrough[0])
        return "it uses a PCI device of its host (passthrough)";
    return NULL;
}

bool
guest_has_released_device(const struct guest *guest)
{
    return guest->devices_changed || guest->is_checked;
}

bool
guest_sleeps(const struct guest *guest)
{
    return guest->sleeps;
}

int
guest_migration(struct guest *guest, enum guest_event event, guest_done *done, void *arg)
{
    bool ends = event == GUEST_EV_MIGRATE_MOVED || event == GUEST_EV_INCOMING_LOST;
    assert(event >= GUEST_EV_INCOMING_WON && event <= GUEST_EV_MIGRATE_MOVED);
    if (event == GUEST_EV_MIGRATE_BEGIN && guest_stays(guest))
        return BOT_EREFUSED;
    return ask(guest, event, ends ? GUEST_GOAL_STOPPED : GUEST_GOAL_RUNNING,
               event == GUEST_EV_MIGRATE_BEGIN ? NULL : done, arg);
}

/* --- definition and memory ---------------------------------------------------------------------------------------- */

int
guest_reload(struct guest *guest, char *why, size_t why_size)
{
    const struct guest_look *look = guest_files_see(guest->host, guest->volume, guest->name);
    int error = !look ? -ENOENT : look->error ? look->error : look->conf_error;
    if (error == -ETIMEDOUT)
        snprintf(why, why_size, "guest %s: its volume %s does not respond", guest->name, guest->volume);
    else if (error)
        snprintf(why, why_size, "%s", look && look->wrong ? look->wrong : bot_strerror(error));
    if (error)
        return error;
    if (strcmp(look->conf.name, guest->name)) {
        snprintf(why, why_size, "%s/" GUEST_CONF_NAME ": name = %s, but its directory is %s", guest->directory,
                 look->conf.name, guest->name);
        return BOT_ECONFIG;
    }
    guest->conf = look->conf;
    guest->machine.shutdown_ms = (uint32_t)look->conf.shutdown_timeout_ms;
    return 0;
}

struct guest *
guest_new(struct guest_host *host, const char *name, const char *volume)
{
    struct guest *guest = calloc(1, sizeof *guest);
    if (!guest)
        return NULL;
    guest->host = host;
    guest->aio = host->aio;
    guest->process = guest->tpm = (struct process)PROCESS_NONE;
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        guest->bypasses[n] = (struct bypass)BYPASS_NONE;
    snprintf(guest->name, sizeof guest->name, "%s", name);
    snprintf(guest->volume, sizeof guest->volume, "%s", volume);
    snprintf(guest->directory, sizeof guest->directory, "%s/vms/%s", guest->volume, guest->name);
    guest_conf_defaults(&guest->conf);
    guest_machine_init(&guest->machine, (uint32_t)guest->conf.shutdown_timeout_ms, clock_now_ms());
    guest->next = host->guests;
    host->guests = guest;
    return guest;
}

void
guest_free(struct guest *guest)
{
    process_forget(&guest->tpm);
    struct guest **link = guest->prestart ? &guest->host->placeholders : &guest->host->guests;
    while (*link != guest)
        link = &(*link)->next;
    *link = guest->next;
    guest_disconnect(guest);
    guest_reap_cancel(guest);
    process_forget(&guest->process);
    guest_drop_call(guest);
    while (guest->waiters) {
        struct guest_waiter *waiter = guest->waiters;
        guest->waiters = waiter->next;
        finish(waiter, -ECANCELED, "botellad is shutting down");
    }
    guest_confine_forget(guest);
    free(guest->resolved);
    free(guest);
}

void
guest_set_by(struct guest *guest, const char *by)
{
    snprintf(guest->by, sizeof guest->by, "%s", by);
}

int
guest_may_start(const struct guest *guest, const struct guest_conf *conf, char *why, size_t why_size)
{
    const struct guest_host_config *config = &guest->host->config;
    if (!config->ops || !config->ops->may_start)
        return 0;
    return config->ops->may_start(config->context, guest->volume, conf, why, why_size);
}

int
guest_check_unique(const struct guest *guest, const struct guest_conf *conf, char *why, size_t why_size)
{
    const struct guest_host_config *config = &guest->host->config;
    if (!config->ops || !config->ops->is_unique)
        return 0;
    return config->ops->is_unique(config->context, guest->volume, conf, why, why_size);
}

bool
guest_is_idle(const struct guest *guest)
{
    return guest_is_down(guest) && guest->machine.wanted == GUEST_WANT_STOPPED && !guest->waiters && !guest->busy && !guest->editing &&
           !guest->call && !guest->wanted_call && !guest->launch.id && !guest->autostarting && !guest->autostart_ms;
}

void
guest_forget(struct guest *guest)
{
    guest->gone = true;
}

/* --- looking from outside ----------------------------------------------------------------------------------------- */

const char *guest_name(const struct guest *guest) { return guest->name; }
const char *guest_volume(const struct guest *guest) { return guest->volume; }
const char *guest_directory(const struct guest *guest) { return guest->directory; }
const struct guest_machine *guest_machine(const struct guest *guest) { return &guest->machine; }
const struct guest_conf *guest_conf(const struct guest *guest) { return &guest->conf; }
struct guest_host *guest_host_of(const struct guest *guest) { return guest->host; }
pid_t guest_pid(const struct guest *guest) { return guest->process.pid; }
const char *guest_by(const struct guest *guest) { return guest->by; }
const char *guest_why(const struct guest *guest) { return guest->why; }

bool
guest_is_down(const struct guest *guest)
{
    return guest->machine.state == GUEST_STOPPED || guest->machine.state == GUEST_CRASHED;
}

const struct qemu_config *
guest_resolved(const struct guest *guest)
{
    return guest->machine.qemu ? guest->resolved : NULL;
}

struct qmp *
guest_qmp(const struct guest *guest)
{
    return guest->qmp && qmp_is_ready(guest->qmp) ? guest->qmp : NULL;
}

const char *
guest_serial_path(const struct guest *guest, char *to, size_t size)
{
    return guest_run_path(guest, "serial.sock", to, size);
}

const char *
guest_vnc_path(const struct guest *guest, char *to, size_t size)
{
    return guest_run_path(guest, "io/vnc.sock", to, size);
}

const char *
guest_console_log_path(const struct guest *guest, char *to, size_t size)
{
    const struct guest_look *look = guest_is_down(guest) ? guest_host_looked(guest->host, guest->volume, guest->name) : NULL;
    const char *uuid = look && !look->error && !look->conf_error ? look->conf.uuid : "";
    char zone[GUEST_NAME_SIZE];
    if (look)
        return logs_console_path(guest->host->log_directory, guest->host->log_links, guest->name, uuid,
                                 guest_paths_zone(guest->volume, zone), to, size);
    snprintf(to, size, "%s/%s.console.log", guest->host->log_directory, guest->name);
    return to;
}
