/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Guests that come to this host; built as outgoing.c is. */
#include "migrate/migration_private.h"

#include "base/clock.h"
#include "base/json_member.h"
#include "base/log.h"
#include "base/scope.h"
#include "hypervisor/conf/guest_time.h"
#include "hypervisor/guest_files.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KEEP_NS (60 * NS_PER_S)         /* one that is over still answers for so long */

static void feed(struct incoming *in, enum dest_event event);

static struct guest *
guest_of(struct incoming *in)
{
    return guest_find(in->migrations->config.guests, in->guest);
}

static struct dest_deadlines
deadlines_of(const struct guest_conf *conf)
{
    return conf ? dest_deadlines_for(guest_time_start_ms(conf, 0), guest_time_scan_ms(conf, 0)) : dest_deadlines_default;
}

static void
say(struct incoming *in, const char *text)
{
    if (!in->why[0])
        migration_why(in->why, text);
}

static void
forgotten(void *data, const struct rpc_answer *answer)
{
    struct incoming *in = data;
    (void)answer;
    in->calls--;
}

static void
tell_source(struct incoming *in, const char *verb, void (*done)(void *, const struct rpc_answer *))
{
    const struct migrations_config *config = &in->migrations->config;
    const struct rpc_callback callback = { .done = done, .data = in };
    const struct volume *volume = volumes_find(config->volumes, in->volume);
    json_t *args = json_pack("{s:s, s:s, s:s, s:o}", "id", in->id, "guest", in->guest, "volume", volume ? volume->uuid : "", "why",
                             rpc_json_text(in->why));
    if (!config->net->call(config->net_context, in->from, verb, args, MIGRATION_CALL_MS, &callback))
        in->calls++;
}

/* --- opening: QEMU that waits for memory -------------------------------------------------------------------------------------------- */

static void
open_failed(struct incoming *in, const char *why)
{
    say(in, why);
    feed(in, DEST_EV_OPEN_FAILED);
}

static void
step_failed(void *arg, int error, const char *why)
{
    struct incoming *in = arg;
    in->calls--;
    if (error && in->step.state == DEST_OPENING)
        open_failed(in, why);
}

static void
listening(void *arg, int error, const char *why)
{
    struct incoming *in = arg;
    step_failed(in, error, why);
    if (in->step.state != DEST_OPENING)
        return;
    if (in->prepare)
        rpc_request_result(in->prepare, json_pack("{s:s, s:s, s:b}", "uri", in->uri, "secret", in->secret, "devices", true));
    in->prepare = NULL;
    explicit_bzero(in->secret, sizeof in->secret);
    feed(in, DEST_EV_OPENED);
}

/* Returns the socket for QEMU, or a negative error with 'why'. */
static int
start_relay(struct incoming *in, const char *address, char *why, size_t why_size)
{
    CLEANUP_CLOSE int listener = dial_listen(address, in->uri);
    if (listener < 0) {
        snprintf(why, why_size, "cannot listen on %s, ports %d-%d: %s", address, MIGRATION_PORT_FIRST, MIGRATION_PORT_LAST,
                 bot_strerror(listener));
        return listener;
    }
    int error = migration_secret_new(in->secret);
    int fd = error ? error : relay_start(&in->relay, in->migrations->config.relay, RELAY_RECEIVES, listener, in->secret);
    if (fd < 0)
        snprintf(why, why_size, "cannot start botella-relay: %s", bot_strerror(fd));
    return fd;
}

/* Counts a call to QEMU that returned 'error'.  Returns whether it was sent; then its callback comes. */
static bool
sent(struct incoming *in, int error)
{
    in->calls += !error;
    return !error;
}

static void
opened(void *arg, int error, const char *why)
{
    struct incoming *in = arg;
    struct guest *guest = guest_of(in);
    const char *address = migration_listen_address(in->migrations, volumes_find(in->migrations->config.volumes, in->volume));
    char text[GUEST_WHY_SIZE];
    in->calls--;
    if (error || !guest || !address) {
        open_failed(in, error ? why : "this host has no address on the migration network");
        return;
    }
    if (in->step.state != DEST_OPENING || in->migrations->stopped)
        return;
    CLEANUP_CLOSE int fd = start_relay(in, address, text, sizeof text);
    if (fd < 0) {
        open_failed(in, text);
        return;
    }
    if (!sent(in, guest_transfer_attach(guest, fd, step_failed, in)) ||
        !sent(in, guest_transfer_prepare(guest, false, step_failed, in)) ||
        !sent(in, guest_transfer_receive(guest, listening, in)))
        open_failed(in, "no connection to QEMU");
}

static void
open_looked(void *arg)
{
    struct incoming *in = arg;
    struct guest *guest;
    char why[GUEST_WHY_SIZE] = "";
    in->calls--;
    int error = in->step.state == DEST_OPENING ? 0 : -ECANCELED;
    if (!error)
        error = guest_get(in->migrations->config.guests, in->guest, in->volume, &guest, why, sizeof why);
    if (!error && guest_is_down(guest))
        error = guest_has_room(guest, &in->config->conf, true, why, sizeof why);
    const struct migrations_config *config = &in->migrations->config;
    if (!error && guest_is_down(guest) && config->may_arrive)
        error = config->may_arrive(config->tell_context, guest_volume(guest), in->config, why, sizeof why);
    if (!error)
        error = guest_open_incoming(guest, in->config, in->paused, opened, in, why, sizeof why);
    if (error)
        open_failed(in, why[0] ? why : bot_strerror(error));
    else
        in->calls++;
}

static void
open_guest(struct incoming *in)
{
    const char *const names[] = { in->guest };
    if (guest_host_look(in->migrations->config.guests, in->volume, names, 1, open_looked, in))
        open_failed(in, "out of memory");
    else
        in->calls++;
}

/* --- the record -------------------------------------------------------------------------------------------------------------------------- */

static void
record_accepted(void *arg, int error, const struct run_record_state *state, const char *why)
{
    struct incoming *in = arg;
    (void)state;
    in->calls--;
    if (error)
        log_warn("guest %s from %s: taking over its run record: %s", in->guest, in->from, why);
    feed(in, !error ? DEST_EV_ACCEPTED : error == BOT_EUNKNOWN ? DEST_EV_ACCEPT_UNKNOWN : DEST_EV_ACCEPT_FAILED);
}

static void
record_returned(void *arg, int error, const struct run_record_state *state, const char *why)
{
    struct incoming *in = arg;
    (void)state, (void)why;
    in->calls--;
    if (error != BOT_EUNKNOWN)
        feed(in, error ? DEST_EV_RETURN_FAILED : DEST_EV_RETURNED);
}

static void
record_read(void *arg, int error, const struct run_record_state *state, const char *why)
{
    struct incoming *in = arg;
    enum dest_event event = DEST_EV_RECORD_OTHER;
    in->calls--;
    in->reading = false;
    /* Begun under an earlier botellad: the owner is the source, and can be asked whether it knows of it. */
    if (!error && !in->from[0] && !state->ours)
        snprintf(in->from, sizeof in->from, "%s", state->owner);
    if (error) {
        log_info("guest %s: reading the run record: %s", in->guest, why);
        event = DEST_EV_RECORD_UNREADABLE;
    } else if (state->granted_to_us) {
        event = DEST_EV_RECORD_GRANTED;
    } else if (state->phase == RUN_RECORD_HELD && state->ours) {
        event = DEST_EV_RECORD_MINE;
    } else if (state->phase == RUN_RECORD_HELD && (!in->from[0] || strcmp(state->owner, in->from) == 0)) {
        event = DEST_EV_RECORD_THEIRS;
    }
    feed(in, event);
}

/* --- carrying out -------------------------------------------------------------------------------------------------------------------------- */

static void
started(void *arg, int error, const char *why)
{
    struct incoming *in = arg;
    in->calls--;
    if (error)
        log_warn("guest %s from %s: resuming it: %s", in->guest, in->from, why);
    feed(in, error ? DEST_EV_CONT_FAILED : DEST_EV_RUNS);
}

static void
take_over(struct incoming *in)
{
    struct guest *guest = guest_of(in);
    if (!guest || !sent(in, guest_migration(guest, GUEST_EV_INCOMING_WON, started, in)))
        feed(in, DEST_EV_CONT_FAILED);
}

static void
paused_answered(void *arg, int error, const struct transfer_status *status, const char *why)
{
    struct incoming *in = arg;
    (void)status;
    if (error) {
        started(in, error, why);
        return;
    }

    in->calls--;
    if (in->step.state == DEST_STARTING && !in->migrations->stopped)
        take_over(in);
}

/* A paused guest gets no `cont`, so its QEMU must show in another way that it still has the memory. */
static void
start(struct incoming *in)
{
    struct guest *guest = guest_of(in);
    in->held_ns = in->held_ns ? in->held_ns : clock_now_ns();
    if (!guest || !guest_machine(guest)->paused_by)
        take_over(in);
    else if (!sent(in, guest_transfer_query(guest, paused_answered, in)))
        feed(in, DEST_EV_CONT_FAILED);
}

static bool
stays_paused(struct incoming *in)
{
    const struct guest *guest = guest_of(in);
    return in->step.state == DEST_RUNNING && guest && guest_is_held_paused(guest);
}

static void
tell_outcome(struct incoming *in)
{
    bool paused = stays_paused(in);
    json_t *result = in->accept ? json_pack("{s:b, s:b}", "runs", true, "paused", paused) : NULL;
    /* Started anew, it does not go on: nothing can be said of how long it stood still. */
    if (in->step.state == DEST_RUNNING && in->resume_ns && in->accept_ns && !paused) {
        json_object_set_new(result, "took_ns", json_integer((json_int_t)(in->resume_ns - in->accept_ns)));
        json_object_set_new(result, "accept_ns", json_integer((json_int_t)(in->held_ns - in->accept_ns)));
    }
    if (in->accept)
        rpc_request_result(in->accept, result);
    else
        tell_source(in, "migrate.runs", forgotten);
    in->accept = NULL;
}

static void
tell_refused(struct incoming *in)
{
    struct rpc_request **waiting = in->prepare ? &in->prepare : in->accept ? &in->accept : NULL;
    if (waiting)
        rpc_request_error(*waiting, BOT_EREFUSED, "%s: %s", in->migrations->self, in->why[0] ? in->why : "given up");
    else
        tell_source(in, "migrate.refused", forgotten);
    if (waiting)
        *waiting = NULL;
}

static void
asked(void *data, const struct rpc_answer *answer)
{
    struct incoming *in = data;
    const char *state = answer->error ? NULL : rpc_args_text(answer->result, "state");
    in->calls--;
    in->asking = false;
    in->confirmed = state && strcmp(state, "active") == 0;
    if (state && strcmp(state, "unknown") == 0)
        feed(in, DEST_EV_ABORT);
    else if (state && strcmp(state, "granted") == 0)
        feed(in, DEST_EV_ACCEPT);
}

static void
use_record(struct incoming *in, unsigned actions)
{
    const struct migrations_config *config = &in->migrations->config;
    if (actions & DEST_DO_ACCEPT) {
        in->calls++;
        config->record->accept(config->record_context, in->volume, in->guest, record_accepted, in);
    }
    if (actions & DEST_DO_RETURN) {
        in->calls++;
        config->record->give_back(config->record_context, in->volume, in->guest, record_returned, in);
    }
    /* While the source sends and answers, a read tells nothing, and the accept might have to wait for it. */
    if ((actions & DEST_DO_READ_RECORD) && in->step.state == DEST_RECEIVING && in->confirmed) {
        in->confirmed = false;
    } else if ((actions & DEST_DO_READ_RECORD) && !in->reading) {
        in->calls++;
        in->reading = true;
        config->record->read(config->record_context, in->volume, in->guest, record_read, in);
    }
}

static int
start_cold(struct incoming *in, struct guest *guest)
{
    log_warn("guest %s from %s: its memory is lost; it is started from its disks", in->guest, in->from);
    if (!guest)
        return -ENOENT;
    if (guest_machine(guest)->state == GUEST_LAUNCHING)     /* as after any crash */
        return 0;
    if (guest_machine(guest)->state == GUEST_INCOMING)
        return guest_migration(guest, GUEST_EV_INCOMING_COLD, NULL, NULL);
    return guest_wish(guest, GUEST_EV_START_OWNED, NULL, NULL, in->why, sizeof in->why);
}

static void
carry_out(struct incoming *in, unsigned actions)
{
    struct guest *guest = guest_of(in);
    if (actions & DEST_DO_OPEN)
        open_guest(in);
    if (actions & DEST_DO_TELL_READY)
        tell_source(in, "migrate.ready", forgotten);
    use_record(in, actions);
    if (actions & DEST_DO_CONT)
        start(in);
    int error = 0;
    if ((actions & DEST_DO_KILL) && !(actions & DEST_DO_START_COLD) && guest && guest_machine(guest)->state == GUEST_INCOMING)
        error = guest_migration(guest, GUEST_EV_INCOMING_LOST, NULL, NULL);
    if (actions & DEST_DO_START_COLD)
        error = start_cold(in, guest);
    if (error)
        log_err("guest %s from %s: QEMU here: %s", in->guest, in->from, bot_strerror(error));
    if (actions & DEST_DO_TELL_REFUSED)
        tell_refused(in);
    if (actions & (DEST_DO_TELL_RUNS | DEST_DO_TELL_COLD))
        tell_outcome(in);
    if ((actions & DEST_DO_ASK_SOURCE) && !in->asking && in->from[0]) {
        unsigned before = in->calls;
        tell_source(in, "migrate.ask", asked);
        in->asking = in->calls > before;
    }
}

static void
feed(struct incoming *in, enum dest_event event)
{
    if (in->migrations->stopped)
        return;
    assert(in->queued < MIGRATION_EVENTS_MAX);
    in->queue[in->queued++] = event;
    if (in->busy)
        return;
    in->busy = true;
    while (in->queued) {
        enum dest_event next = in->queue[0];
        memmove(in->queue, in->queue + 1, --in->queued * sizeof in->queue[0]);
        enum dest_state before = in->step.state;
        unsigned actions = dest_step(&in->step, next, clock_now_ns());
        if (in->step.state != before) {
            log_debug("guest %s from %s: %s: %s -> %s", in->guest, in->from, dest_event_name(next), dest_state_name(before),
                      dest_state_name(in->step.state));
            migration_reached(in->migrations, "dest", dest_state_name(in->step.state));
        }
        /* QEMU's event of it may still be on its way to us. */
        if (in->step.state == DEST_RUNNING && before != DEST_RUNNING && !in->resume_ns)
            in->resume_ns = clock_now_ns();
        carry_out(in, actions);
        if (in->step.state >= DEST_RUNNING && !in->over) {
            in->over = true;
            in->over_ns = clock_now_ns();
            relay_stop(&in->relay);
            if (in->step.state == DEST_RUNNING)
                migration_tell(in->migrations, "migrate.arrived", json_pack("{s:s, s:s, s:I}", "guest", in->guest, "from",
                                                                            in->from, "now_ns", (json_int_t)in->resume_ns));
        }
    }
    in->busy = false;
}

/* --- time and events ------------------------------------------------------------------------------------------------------------------------- */

static void
incoming_free(struct incoming *in)
{
    relay_forget(&in->relay);
    free(in->config);
    free(in);
}

/* A QEMU whose transfer has failed exits by itself, and its log then tells why.  A kill would hide that. */
static void
await_last_words(struct incoming *in)
{
    if (!in->doomed_ns)
        in->doomed_ns = clock_now_ns() + MIGRATION_CAUSE_MS * NS_PER_MS;
}

static void
end_doomed(struct incoming *in)
{
    char failure[GUEST_WHY_SIZE];
    if (*relay_failure(&in->relay, failure, sizeof failure))    /* QEMU has seen only the end of its input */
        migration_why(in->why, failure);
    if (in->abort)
        rpc_request_result(in->abort, json_pack("{s:o}", "why", rpc_json_text(in->why)));
    in->abort = NULL;
    in->doomed_ns = 0;
    feed(in, DEST_EV_QEMU_GONE);
}

static void adopt_soon(struct incoming *in);

void
incoming_tick(struct migrations *migrations)
{
    uint64_t now_ns = clock_now_ns();
    for (struct incoming **at = &migrations->incoming; *at;) {
        struct incoming *in = *at;
        if (in->over && !in->calls && now_ns - in->over_ns > KEEP_NS) {
            *at = in->next;
            incoming_free(in);
            continue;
        }
        if (in->doomed_ns && (in->over || now_ns >= in->doomed_ns))
            end_doomed(in);
        if (in->adopting && !in->over)
            adopt_soon(in);
        else if (!in->over)
            feed(in, DEST_EV_TICK);
        at = &in->next;
    }
}

static struct incoming *
find(struct migrations *migrations, const char *guest)
{
    struct incoming *in = migrations->incoming;
    while (in && (in->over || strcmp(in->guest, guest) != 0))
        in = in->next;
    return in;
}

void
incoming_vm_event(struct migrations *migrations, struct guest *guest, const struct vm_event *event)
{
    struct incoming *in = find(migrations, guest_name(guest));
    if (!in)
        return;
    if (event->kind == VM_EVENT_CPUS_RESUMED)
        in->resume_ns = event->seen_ns;
    if (event->phase == TRANSFER_COMPLETED)
        feed(in, DEST_EV_STATE_COMPLETE);
    else if (event->phase == TRANSFER_FAILED)
        await_last_words(in);
}

void
incoming_guest_changed(struct migrations *migrations, struct guest *guest)
{
    struct incoming *in = find(migrations, guest_name(guest));
    /* A QEMU that dies while the record is ours is replaced at once, by one that boots. */
    bool is_gone = !guest_machine(guest)->qemu || guest_machine(guest)->state == GUEST_LAUNCHING;
    if (!in || in->step.state == DEST_OPENING || !is_gone)
        return;
    say(in, guest_why(guest));
    end_doomed(in);
}

/* --- calls from S ------------------------------------------------------------------------------------------------------------------------------- */

static struct incoming *
incoming_new(struct migrations *migrations, const char *id, const char *guest, const char *mount_point, const char *from)
{
    struct incoming *in = calloc(1, sizeof *in);
    if (!in)
        return NULL;
    in->migrations = migrations;
    in->relay = RELAY_NONE;
    snprintf(in->id, sizeof in->id, "%s", id);
    snprintf(in->guest, sizeof in->guest, "%s", guest);
    snprintf(in->volume, sizeof in->volume, "%s", mount_point);
    snprintf(in->from, sizeof in->from, "%s", from);
    in->next = migrations->incoming;
    migrations->incoming = in;
    migration_wake(migrations);
    return in;
}

static void
prepare(struct migrations *migrations, struct rpc_request *request, const json_t *args, struct volume *volume)
{
    const char *id = rpc_args_text(args, "id"), *guest = rpc_args_text(args, "guest");
    struct qemu_config *config = calloc(1, sizeof *config);
    char why[GUEST_WHY_SIZE] = "";
    int error = config ? qemu_config_from_json(json_object_get(args, "config"), config, why, sizeof why) : -ENOMEM;
    struct incoming *in = error ? NULL : incoming_new(migrations, id, guest, volume->mount_point, rpc_request_peer(request)->host);
    if (!in) {
        free(config);
        rpc_request_error(request, error ? error : -ENOMEM, "%s", why[0] ? why : "out of memory");
        return;
    }
    in->config = config;
    in->paused = json_is_true(json_object_get(args, "paused"));
    in->prepare = request;
    in->confirmed = true;
    in->busy = true;
    const struct dest_deadlines deadlines = deadlines_of(&config->conf);
    unsigned actions = dest_init(&in->step, &deadlines, clock_now_ns());
    carry_out(in, actions);
    in->busy = false;
    feed(in, DEST_EV_TICK);
}

static void
on_prepare(struct rpc_request *request, json_t *args, void *data)
{
    struct migrations *migrations = data;
    const char *id = rpc_args_text(args, "id"), *guest = rpc_args_text(args, "guest"), *uuid = rpc_args_text(args, "volume");
    struct volume *volume = uuid ? volumes_find(migrations->config.volumes, uuid) : NULL;
    char why[GUEST_WHY_SIZE];
    if (!id || strlen(id) >= MIGRATION_ID_SIZE || !guest || strlen(guest) >= GUEST_NAME_SIZE || !uuid)
        rpc_request_error(request, BOT_EPROTO, "migrate.prepare: id, guest and volume are needed");
    else if (!volume)
        rpc_request_error(request, BOT_EREFUSED, "the guest's volume %s is not mounted on %s", uuid, migrations->self);
    else if (guest_host_is_open(migrations->config.guests, why, sizeof why))
        rpc_request_error(request, BOT_EREFUSED, "%s", why);
    else if (find(migrations, guest))
        rpc_request_error(request, -EALREADY, "guest %s is already being migrated to %s", guest, migrations->self);
    else
        prepare(migrations, request, args, volume);
}

/* Finds the migration a call means; one of another host is not found.  One that an earlier botellad began has no number here until
 * its source names it. */
static struct incoming *
find_called(struct migrations *migrations, struct rpc_request *request, const json_t *args)
{
    const char *id = rpc_args_text(args, "id"), *guest = rpc_args_text(args, "guest"), *from = rpc_request_peer(request)->host;
    for (struct incoming *in = migrations->incoming; id && in; in = in->next)
        if (strcmp(in->id, id) == 0 && strcmp(in->from, from) == 0)
            return in;
    struct incoming *in = id && guest && strlen(id) < MIGRATION_ID_SIZE ? find(migrations, guest) : NULL;
    if (!in || strcmp(in->id, MIGRATION_ADOPTED) != 0 || (in->from[0] && strcmp(in->from, from) != 0))
        return NULL;
    snprintf(in->id, sizeof in->id, "%s", id);
    snprintf(in->from, sizeof in->from, "%s", from);
    return in;
}

/* Finds the migration that a question means, also one that is over.  A botellad that was restarted, here or there, has lost the id.  The
 * list begins with the newest. */
static struct incoming *
find_asked(struct migrations *migrations, struct rpc_request *request, const json_t *args)
{
    const char *id = rpc_args_text(args, "id"), *from = rpc_request_peer(request)->host;
    for (struct incoming *in = migrations->incoming; in; in = in->next) {
        bool is_theirs = json_says(args, "guest", in->guest) && (!in->from[0] || strcmp(in->from, from) == 0);
        if (is_theirs && (!id || strcmp(in->id, id) == 0 || strcmp(in->id, MIGRATION_ADOPTED) == 0))
            return in;
    }
    return NULL;
}

static void
on_status(struct rpc_request *request, json_t *args, void *data)
{
    struct incoming *in = find_asked(data, request, args);
    bool gone = !in || in->step.state == DEST_GONE || (in->over && in->adopting);
    rpc_request_result(request, json_pack("{s:b, s:b, s:s, s:b}", "ready", in && in->step.state == DEST_READY, "gone", gone, "state",
                                          in ? dest_state_name(in->step.state) : "unknown", "paused", in && stays_paused(in)));
}

static void
stray_returned(void *arg, int error, const struct run_record_state *state, const char *why)
{
    struct rpc_request *request = arg;
    (void)error, (void)state, (void)why;
    rpc_request_error(request, BOT_EREFUSED, "no such migration here; the guest was returned to its source");
}

/* A call about a migration that this botellad does not know: what may have been granted to us goes back. */
static void
give_back_stray(struct migrations *migrations, struct rpc_request *request, const json_t *args)
{
    const char *guest = rpc_args_text(args, "guest"), *uuid = rpc_args_text(args, "volume");
    struct volume *volume = uuid ? volumes_find(migrations->config.volumes, uuid) : NULL;
    if (!guest || !volume) {
        rpc_request_error(request, BOT_EREFUSED, "no such migration here");
        return;
    }
    migrations->config.record->give_back(migrations->config.record_context, volume->mount_point, guest, stray_returned, request);
}

static void
on_accept(struct rpc_request *request, json_t *args, void *data)
{
    struct incoming *in = find_called(data, request, args);
    if (!in) {
        give_back_stray(data, request, args);
        return;
    }
    if (in->accept)
        rpc_request_error(in->accept, -EALREADY, "asked again");
    in->accept = request;
    in->accept_ns = clock_now_ns();
    feed(in, DEST_EV_ACCEPT);
}

static void
on_abort(struct rpc_request *request, json_t *args, void *data)
{
    struct incoming *in = find_called(data, request, args);
    if (!in) {
        give_back_stray(data, request, args);
        return;
    }
    if (json_flag(args, "broke") && in->step.state == DEST_RECEIVING && !in->abort) {
        in->abort = request;
        await_last_words(in);
        return;
    }
    rpc_request_result(request, json_pack("{s:o}", "why", rpc_json_text(in->why)));
    say(in, "the source aborted the migration");
    feed(in, DEST_EV_ABORT);
}

int
incoming_add_verbs(struct migrations *migrations, struct rpc_verbs *verbs)
{
    static const struct { const char *name; rpc_handler *handler; } table[] = {
        { "migrate.prepare", on_prepare }, { "migrate.status", on_status }, { "migrate.accept", on_accept },
        { "migrate.abort", on_abort },
    };
    for (size_t i = 0; i < sizeof table / sizeof table[0]; i++) {
        int error = rpc_verbs_add(verbs, table[i].name, table[i].handler, migrations);
        if (error)
            return error;
    }
    return 0;
}

/* A restarted botellad found an incoming QEMU: only QEMU and the record know more.  Who sends is told by the record. */
static void
adopted(void *arg, int error, const struct transfer_status *status, const char *why)
{
    struct incoming *in = arg;
    (void)error, (void)why;
    in->calls--;
    if (in->migrations->stopped || in->over)
        return;
    in->asking = in->adopting = false;
    const struct dest_deadlines deadlines = deadlines_of(guest_of(in) ? guest_conf(guest_of(in)) : NULL);
    unsigned actions = dest_adopt(&in->step, &deadlines, status->phase == TRANSFER_COMPLETED, clock_now_ns());
    in->busy = true;
    carry_out(in, actions);
    in->busy = false;
    feed(in, status->phase == TRANSFER_FAILED ? DEST_EV_QEMU_GONE : DEST_EV_TICK);
}

/* Its volume need not have answered yet: the record is read again until it does. */
void
incoming_adopt(struct migrations *migrations, struct guest *guest)
{
    const char *name = guest_name(guest);
    struct incoming *in = find(migrations, name) ? NULL : incoming_new(migrations, MIGRATION_ADOPTED, name, guest_volume(guest), "");
    if (in)
        in->adopting = true;
}

/* As in outgoing.c. */
static void
adopt_soon(struct incoming *in)
{
    struct guest *guest = guest_of(in);
    if (!guest || !guest_machine(guest)->qemu) {
        in->over = true;
        in->over_ns = clock_now_ns();
    } else if (!in->asking && !guest_transfer_query(guest, adopted, in)) {
        in->asking = true;
        in->calls++;
    }
}

void
incoming_stop(struct migrations *migrations)
{
    for (struct incoming *in = migrations->incoming; in; in = in->next) {
        if (in->prepare)
            rpc_request_error(in->prepare, -ECANCELED, "botellad is shutting down");
        if (in->accept)
            rpc_request_error(in->accept, BOT_EUNKNOWN, "botellad is shutting down");
        if (in->abort)
            rpc_request_result(in->abort, NULL);
        in->prepare = in->accept = in->abort = NULL;
    }
}

void
incoming_close(struct migrations *migrations)
{
    for (struct incoming *in; (in = migrations->incoming);) {
        migrations->incoming = in->next;
        incoming_free(in);
    }
}
