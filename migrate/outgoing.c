/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Guests that leave this host.  Events go into a queue, are given to the step in order, and what it says is carried out; an action
 * that fails at once queues its event.  Every call under way is counted, and a migration that is over is freed when none is
 * left, so that late answers find it.
 */
#include "migrate/migration_private.h"

#include "base/clock.h"
#include "base/json_member.h"
#include "base/log.h"
#include "base/text.h"
#include "hypervisor/conf/guest_time.h"
#include "migrate/forecast.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uuid.h>

#define PROGRESS_NS (200 * NS_PER_MS)

static struct guest *
guest_of(struct outgoing *out)
{
    return guest_find(out->migrations->config.guests, out->guest);
}

static struct source_deadlines
deadlines_of(const struct guest *guest)
{
    const struct guest_conf *conf = guest ? guest_conf(guest) : NULL;
    return conf ? source_deadlines_for(guest_time_start_ms(conf, 0), guest_time_scan_ms(conf, 0)) : source_deadlines_default;
}

static json_t *
named(const struct outgoing *out)
{
    const struct volume *volume = volumes_find(out->migrations->config.volumes, out->volume);
    return json_pack("{s:s, s:s, s:s}", "id", out->id, "guest", out->guest, "volume", volume ? volume->uuid : "");
}

void
outgoing_say(struct outgoing *out, const char *text)
{
    if (!out->why[0])
        migration_why(out->why, text);
}

/* --- calls to D ------------------------------------------------------------------------------------------------------- */

static int
call_dest(struct outgoing *out, const char *verb, json_t *args, void (*done)(void *, const struct rpc_answer *))
{
    const struct rpc_callback callback = { .done = done, .data = out };
    const struct migrations_config *config = &out->migrations->config;
    uint64_t timeout_ms = out->step.state == SOURCE_PREPARING ? deadlines_of(guest_of(out)).prepare_ms : MIGRATION_CALL_MS;
    if (out->awaits_cause)
        timeout_ms = 2 * MIGRATION_CAUSE_MS;
    int error = config->net->call(config->net_context, out->to, verb, args, timeout_ms, &callback);
    out->calls += !error;
    return error;
}

static bool
is_lost(int error)
{
    return error == BOT_EUNKNOWN || error == -ENOTCONN || error == -ENOBUFS;
}

static void
lost(struct outgoing *out)
{
    outgoing_say(out, "the other host does not respond");
    outgoing_feed(out, SOURCE_EV_D_LOST);
}

static void
look_for_dest(struct outgoing *out)
{
    if (out->silent && source_misses_dest(&out->step, out->sent_ns, clock_now_ns()))
        lost(out);
}

static void
prepared(void *data, const struct rpc_answer *answer)
{
    struct outgoing *out = data;
    const char *uri = answer->error ? NULL : rpc_args_text(answer->result, "uri");
    const char *secret = answer->error ? NULL : rpc_args_text(answer->result, "secret");
    char why[GUEST_WHY_SIZE];
    out->calls--;
    if (out->migrations->stopped || out->step.state != SOURCE_PREPARING)
        return;
    if (uri && secret && strlen(secret) == MIGRATION_SECRET_SIZE - 1) {
        snprintf(out->uri, sizeof out->uri, "%s", uri);
        text_copy(out->secret, secret);
        outgoing_connect(out);
        return;
    }
    if (answer->error == BOT_ECONFIG) {
        snprintf(why, sizeof why, "host %s cannot read its configuration; upgrade that host: %.800s", out->to, answer->message);
        outgoing_say(out, why);
    }
    outgoing_say(out, answer->error ? answer->message : "the other host sent no address, or no key");
    out->refusal = answer->error == BOT_EREFUSED || answer->error == BOT_EZONE ? answer->error : 0;
    outgoing_feed(out, is_lost(answer->error) ? SOURCE_EV_D_LOST : SOURCE_EV_D_REFUSED);
}

static void
prepare_dest(struct outgoing *out)
{
    struct guest *guest = guest_of(out);
    json_t *args = named(out), *config = guest && guest_resolved(guest) ? qemu_config_to_json(guest_resolved(guest)) : NULL;
    if (!config) {
        json_decref(args);
        outgoing_say(out, "its configuration is not known");
        outgoing_feed(out, SOURCE_EV_D_REFUSED);
        return;
    }
    json_object_set_new(args, "config", config);
    json_object_set_new(args, "paused", json_boolean(guest_is_held_paused(guest)));     /* until it has left nobody can change that */
    int error = call_dest(out, "migrate.prepare", args, prepared);
    if (error) {
        outgoing_say(out, "the other host cannot be reached");
        outgoing_feed(out, SOURCE_EV_D_LOST);
    }
}

static void
roused(void *arg, int error, const char *why)
{
    struct outgoing *out = arg;
    out->calls--;
    if (out->migrations->stopped || out->step.state != SOURCE_PREPARING)
        return;
    if (!error) {
        prepare_dest(out);
        return;
    }
    outgoing_say(out, why);
    outgoing_feed(out, SOURCE_EV_D_REFUSED);
}

static void
begin(struct outgoing *out)
{
    struct guest *guest = guest_of(out);
    if (!guest || !guest_transfer_needs_rousing(guest)) {
        prepare_dest(out);
        return;
    }
    out->calls++;
    int error = guest_transfer_rouse(guest, roused, out);
    if (error)
        roused(out, error, "its QEMU does not respond");
}

static void
status_told(void *data, const struct rpc_answer *answer)
{
    struct outgoing *out = data;
    out->calls--;
    out->asking = false;
    if (out->step.state == SOURCE_CONFIRMING) {
        out->paused = json_flag(answer->result, "paused");
        outgoing_feed(out, migration_word(answer));
    } else if (is_lost(answer->error))
        lost(out);
    else if (!answer->error && json_is_true(json_object_get(answer->result, "ready")))
        outgoing_feed(out, SOURCE_EV_D_READY);
    else if (!answer->error && json_is_true(json_object_get(answer->result, "gone")))
        outgoing_feed(out, SOURCE_EV_D_REFUSED);
}

static void
ask_dest(struct outgoing *out)
{
    if (out->asking)
        return;

    json_t *args = named(out);
    if (out->is_adopted)
        json_object_del(args, "id");
    out->asking = !call_dest(out, "migrate.status", args, status_told);
}

static void
accepted(void *data, const struct rpc_answer *answer)
{
    struct outgoing *out = data;
    out->calls--;
    out->telling = false;
    if (answer->error && source_has_left(&out->step))
        return;             /* a restarted botellad may not know the id, and yet know the outcome */
    if (answer->error) {
        outgoing_say(out, answer->message);
        outgoing_feed(out, is_lost(answer->error) ? SOURCE_EV_D_LOST : SOURCE_EV_D_REFUSED);
        return;
    }
    const json_t *took = json_object_get(answer->result, "took_ns");
    out->timed = json_is_integer(took);
    out->took_ns = json_integer_value(took);
    out->accept_ns = json_integer_value(json_object_get(answer->result, "accept_ns"));
    out->paused = json_is_true(json_object_get(answer->result, "paused"));
    outgoing_feed(out, out->timed || out->paused ? SOURCE_EV_D_RUNS : SOURCE_EV_D_COLD);
}

static void
tell_dest(struct outgoing *out)
{
    if (out->telling)
        return;             /* D has not answered yet: it would be told the same */
    out->told_ns = clock_now_ns();
    out->telling = !call_dest(out, "migrate.accept", named(out), accepted);
    if (!out->telling)
        outgoing_feed(out, SOURCE_EV_D_LOST);
}

static void
aborted(void *data, const struct rpc_answer *answer)
{
    struct outgoing *out = data;
    out->calls--;
    if (!out->awaits_cause || out->migrations->stopped)
        return;
    out->awaits_cause = false;
    migration_why(out->cause, json_str(answer->result, "why"));
    if (out->step.state == SOURCE_FAILED)
        outgoing_report(out);
}

static void
abort_dest(struct outgoing *out)
{
    json_t *args = named(out);
    out->awaits_cause = out->has_broken;
    json_object_set_new(args, "broke", json_boolean(out->has_broken));
    if (!call_dest(out, "migrate.abort", args, aborted))
        return;
    out->awaits_cause = false;
    log_info("guest %s: %s cannot be told that the migration is over; it will ask", out->guest, out->to);
}

/* --- QEMU here -------------------------------------------------------------------------------------------------------- */

static void
command_done(void *arg, int error, const char *why)
{
    struct outgoing *out = arg;
    out->calls--;
    if (!error)
        return;
    outgoing_say(out, why);
    outgoing_feed(out, SOURCE_EV_QEMU_FAILED);
}

/* 'cancel' and 'continue' tell by events what became of them. */
static void
command_sent(void *arg, int error, const char *why)
{
    struct outgoing *out = arg;
    out->calls--;
    if (error)
        log_warn("guest %s: migration: %s", out->guest, why);
}

/* Counts a call to QEMU that returned 'error'. */
static void
sent(struct outgoing *out, int error)
{
    if (error)
        outgoing_feed(out, SOURCE_EV_QEMU_FAILED);
    else
        out->calls++;
}

/* Ends its connection first: QEMU may wait for a dead host with its main loop, and then it takes no other command. */
static void
cancel_qemu(struct outgoing *out)
{
    int error = outgoing_disconnect(out, guest_of(out));
    if (error)
        log_info("guest %s: migration: its connection cannot be closed immediately: %s", out->guest, bot_strerror(error));
    sent(out, guest_transfer_cancel(guest_of(out), command_sent, out));
}

/* QEMU serves commands in order, so these may follow one another without waiting. */
static void
start_migration(struct outgoing *out)
{
    struct guest *guest = guest_of(out);
    out->aim_ms = guest ? forecast_first_aim_ms(guest_conf(guest)->migrate_downtime_ms) : 0;
    out->bandwidth = guest ? guest_conf(guest)->migrate_bandwidth : 0;
    int error = guest_transfer_attach(guest, out->socket, command_done, out);
    sent(out, error);
    if (error)
        return;
    sent(out, guest_transfer_prepare(guest, true, command_done, out));
    sent(out, guest_transfer_set_limits(guest, out->aim_ms, command_done, out));
    sent(out, guest_transfer_drop_tls(guest, command_done, out));
    if (guest_transfer_needs_pause(guest)) {
        log_note("guest %s: paused for its migration, as this QEMU could miss its writes",
                 out->guest);
        sent(out, guest_transfer_pause(guest, command_done, out));
    }
    sent(out, guest_transfer_send(guest, command_done, out));
    migration_tell(out->migrations, "migrate.copying", json_pack("{s:s, s:s, s:I}", "guest", out->guest, "to", out->to, "now_ns",
                                                                 (json_int_t)clock_now_ns()));
}

/* --- the record ------------------------------------------------------------------------------------------------------- */

static void
granted(void *arg, int error, const struct run_record_state *state, const char *why)
{
    struct outgoing *out = arg;
    (void)state;
    out->calls--;
    if (error)
        outgoing_say(out, why);
    /* Whatever the error: the record tells, and taking it back makes sure that no attempt lands later. */
    outgoing_feed(out, error ? SOURCE_EV_GRANT_UNKNOWN : SOURCE_EV_GRANT_OK);
}

static void
grant(struct outgoing *out)
{
    const struct migrations_config *config = &out->migrations->config;
    const char *uuid = config->net->uuid(config->net_context, out->to);
    if (!uuid) {
        outgoing_feed(out, SOURCE_EV_GRANT_FAILED);
        return;
    }
    out->calls++;
    config->record->grant(config->record_context, out->volume, out->guest, uuid, granted, out);
}

static void
taken_back(void *arg, int error, const struct run_record_state *state, const char *why)
{
    struct outgoing *out = arg;
    (void)state;
    out->calls--;
    if (error)
        log_info("guest %s: taking the run record back: %s", out->guest, why);
    outgoing_feed(out, error ? SOURCE_EV_TAKE_BACK_FAILED : SOURCE_EV_TAKEN_BACK);
}

static void
record_read(void *arg, int error, const struct run_record_state *state, const char *why)
{
    struct outgoing *out = arg;
    enum source_event event = SOURCE_EV_RECORD_MOVED;
    out->calls--;
    /* Begun under an earlier botellad: the record knows to where. */
    const char *to = error ? "" : state->ours ? state->other : state->owner;
    if (strcmp(out->to, OUTGOING_TO_UNKNOWN) == 0 && to[0])
        snprintf(out->to, sizeof out->to, "%s", to);
    if (error) {
        log_info("guest %s: reading the run record: %s", out->guest, why);
        event = SOURCE_EV_RECORD_UNREADABLE;
    } else if (state->ours && state->phase == RUN_RECORD_HELD) {
        event = SOURCE_EV_RECORD_HELD;
    } else if (state->ours && state->phase == RUN_RECORD_GRANTED) {
        event = SOURCE_EV_RECORD_GRANTED;
    } else if (state->ours && state->phase == RUN_RECORD_RETURNED) {
        event = SOURCE_EV_RECORD_RETURNED;
    }
    outgoing_feed(out, event);
}

/* --- carrying out ----------------------------------------------------------------------------------------------------- */

static void
quit(void *arg, int error, const char *why)
{
    struct outgoing *out = arg;
    out->calls--;
    if (error)
        log_warn("guest %s: QEMU here does not exit after its migration: %s", out->guest, why);
}

void
outgoing_read_record(struct outgoing *out)
{
    const struct migrations_config *config = &out->migrations->config;
    out->calls++;
    config->record->read(config->record_context, out->volume, out->guest, record_read, out);
}

static void
carry_out(struct outgoing *out, unsigned actions)
{
    const struct migrations_config *config = &out->migrations->config;
    if (actions & SOURCE_DO_PREPARE_D)
        begin(out);
    if (actions & SOURCE_DO_CHECKPOINT)
        outgoing_checkpoint(out);
    if (actions & SOURCE_DO_MIGRATE)
        start_migration(out);
    if (actions & SOURCE_DO_PAUSE)
        outgoing_pause(out);
    if (actions & SOURCE_DO_CONTINUE)
        sent(out, guest_transfer_continue(guest_of(out), command_done, out));
    if (actions & SOURCE_DO_CANCEL_QEMU)
        cancel_qemu(out);
    if (actions & SOURCE_DO_ASK_D)
        ask_dest(out);
    if (actions & SOURCE_DO_GRANT)
        grant(out);
    if (actions & SOURCE_DO_TELL_D)
        tell_dest(out);
    if (actions & SOURCE_DO_READ_RECORD)
        outgoing_read_record(out);
    if (actions & SOURCE_DO_TAKE_BACK) {
        out->calls++;
        config->record->take_back(config->record_context, out->volume, out->guest, taken_back, out);
    }
    if (actions & SOURCE_DO_ABORT_D)
        abort_dest(out);
    if (actions & SOURCE_DO_RESUME)
        outgoing_resume(out);
    if (actions & SOURCE_DO_QUIT) {
        struct guest *guest = guest_of(out);
        if (guest && !guest_migration(guest, GUEST_EV_MIGRATE_MOVED, quit, out))
            out->calls++;
    }
    if ((actions & SOURCE_DO_REPORT) && !out->awaits_cause)
        outgoing_report(out);
}

void
outgoing_feed(struct outgoing *out, enum source_event event)
{
    if (out->migrations->stopped)
        return;
    assert(out->queued < MIGRATION_EVENTS_MAX);
    out->queue[out->queued++] = event;
    if (out->busy)
        return;
    out->busy = true;
    while (out->queued) {
        enum source_event next = out->queue[0];
        memmove(out->queue, out->queue + 1, --out->queued * sizeof out->queue[0]);
        enum source_state before = out->step.state;
        unsigned actions = source_step(&out->step, next, clock_now_ns());
        if (out->step.state != before) {
            out->has_broken |= next == SOURCE_EV_QEMU_FAILED && before != SOURCE_CANCELLING;
            out->finishing = out->finishing || out->step.state == SOURCE_FINISHING;
            outgoing_note_step(out, next, before);
            log_debug("guest %s to %s: %s: %s -> %s", out->guest, out->to, source_event_name(next), source_state_name(before),
                      source_state_name(out->step.state));
            migration_reached(out->migrations, "source", source_state_name(out->step.state));
        }
        carry_out(out, actions);
    }
    out->busy = false;
}

/* --- time and events -------------------------------------------------------------------------------------------------- */

static void
feed_phase(struct outgoing *out, enum transfer_phase phase)
{
    if (phase == TRANSFER_FAILED || phase == TRANSFER_CANCELLED)
        outgoing_feed(out, SOURCE_EV_QEMU_FAILED);
    else if (phase == TRANSFER_COMPLETED)
        outgoing_feed(out, SOURCE_EV_COMPLETED);
    else if (phase == TRANSFER_SWITCHOVER)
        outgoing_feed(out, SOURCE_EV_PRE_SWITCHOVER);
}

static void
queried(void *arg, int error, const struct transfer_status *status, const char *why)
{
    struct outgoing *out = arg;
    (void)error, (void)why;
    out->calls--;
    out->querying = false;
    if (status->failure && out->step.state != SOURCE_CANCELLING)
        outgoing_say(out, status->failure);
    if (status->phase_name)
        outgoing_progress(out, status);
    outgoing_steer(out, status);
    /* Events may have been missed (a restart of ours): what it says counts as well. */
    feed_phase(out, status->phase);
}

static void
query(struct outgoing *out, uint64_t now_ns)
{
    struct guest *guest = guest_of(out);
    bool sending = out->step.state == SOURCE_COPYING || out->step.state == SOURCE_FINISHING ||
                   out->step.state == SOURCE_CANCELLING;
    if (sending && guest && !guest_machine(guest)->qemu) {      /* it has died; nobody tells, as the guest's state is the same */
        outgoing_feed(out, SOURCE_EV_QEMU_FAILED);
        return;
    }
    if (!sending || out->querying || now_ns - out->progress_ns < PROGRESS_NS)
        return;
    out->progress_ns = now_ns;
    out->querying = !guest_transfer_query(guest, queried, out);
    out->calls += out->querying;
}

static void adopt_soon(struct outgoing *out);

void
outgoing_tick(struct migrations *migrations)
{
    uint64_t now_ns = clock_now_ns();
    for (struct outgoing **at = &migrations->outgoing; *at;) {
        struct outgoing *out = *at;
        if (out->over && !out->calls) {
            *at = out->next;
            free(out);
            continue;
        }
        if (out->adopting && !out->over) {
            adopt_soon(out);
        } else if (!out->over) {
            query(out, now_ns);
            look_for_dest(out);
            outgoing_watch(out);
            outgoing_feed(out, SOURCE_EV_TICK);
        }
        at = &out->next;
    }
}

static struct outgoing *
find(struct migrations *migrations, const char *guest)
{
    struct outgoing *out = migrations->outgoing;
    while (out && (out->over || strcmp(out->guest, guest) != 0))
        out = out->next;
    return out;
}

void
outgoing_vm_event(struct migrations *migrations, struct guest *guest, const struct vm_event *event)
{
    struct outgoing *out = find(migrations, guest_name(guest));
    if (!out || source_has_left(&out->step))    /* a failover may have brought the guest back */
        return;
    if (event->kind == VM_EVENT_CPUS_STOPPED)
        out->stop_ns = event->seen_ns;
    if (event->kind == VM_EVENT_IO_ERROR || event->kind == VM_EVENT_NO_SPACE ||
        (event->kind == VM_EVENT_CPUS_STOPPED && out->step.state < SOURCE_COPYING))
        out->may_be_stuck = true;
    if (event->kind == VM_EVENT_DEVICE_DELETED && out->step.state <= SOURCE_SWITCHOVER && !out->step.cancelled) {
        outgoing_say(out, "it has released a device, which the other host still expects");
        out->refusal = -EAGAIN;
        outgoing_feed(out, SOURCE_EV_D_REFUSED);
    }
    if (guest_machine(guest)->powered_off && !out->off) {       /* there is nothing left to move: it ends here, as it would have */
        out->off = true;
        outgoing_feed(out, SOURCE_EV_CANCEL);
    }
    /* The event does not say why it has failed. */
    if (event->phase == TRANSFER_FAILED && !guest_transfer_query(guest, queried, out))
        out->calls++;
    else
        feed_phase(out, event->phase);
}

void
outgoing_guest_changed(struct migrations *migrations, struct guest *guest)
{
    struct outgoing *out = find(migrations, guest_name(guest));
    if (out && !out->adopting && !guest_machine(guest)->qemu)
        outgoing_feed(out, SOURCE_EV_QEMU_GONE);
}

void
outgoing_silent(struct migrations *migrations, const char *host, bool silent)
{
    for (struct outgoing *out = migrations->outgoing; out; out = out->next) {
        if (out->over || strcmp(out->to, host) != 0)
            continue;
        out->silent = silent;
        look_for_dest(out);
    }
}

/* --- beginning -------------------------------------------------------------------------------------------------------- */

static struct outgoing *
outgoing_new(struct migrations *migrations, struct guest *guest, const char *to)
{
    struct outgoing *out = calloc(1, sizeof *out);
    uuid_t id;
    if (!out)
        return NULL;
    uuid_generate(id);
    uuid_unparse_lower(id, out->id);
    out->migrations = migrations;
    out->relay = RELAY_NONE;
    out->socket = -1;
    out->began_ns = clock_now_ns();
    snprintf(out->guest, sizeof out->guest, "%s", guest_name(guest));
    snprintf(out->volume, sizeof out->volume, "%s", guest_volume(guest));
    snprintf(out->to, sizeof out->to, "%s", to);
    const struct source_deadlines deadlines = deadlines_of(guest);
    source_init(&out->step, &deadlines);
    out->next = migrations->outgoing;
    migrations->outgoing = out;
    migration_wake(migrations);
    return out;
}

int
migrations_check(struct migrations *migrations, struct guest *guest, const char *to, char *why, size_t why_size)
{
    const char *stays = guest_stays(guest);
    if (!stays && guest_transfer_needs_idle_disks(guest) && guest_machine(guest)->paused_by & (GUEST_PAUSED_ERROR | GUEST_PAUSED_SPACE))
        stays = MIGRATION_STUCK_REQUESTS;
    if (strcmp(to, migrations->self) == 0) {
        snprintf(why, why_size, "guest %s is on %s already", guest_name(guest), to);
        return BOT_EREFUSED;
    }
    if (!migrations->config.net->address(migrations->config.net_context, to)) {
        snprintf(why, why_size, "there is no host %s in the cluster", to);
        return -ENOENT;
    }
    if (stays) {
        snprintf(why, why_size, "guest %s: %s", guest_name(guest), stays);
        return BOT_EREFUSED;
    }
    if (find(migrations, guest_name(guest))) {
        snprintf(why, why_size, "guest %s is already being migrated", guest_name(guest));
        return -EALREADY;
    }
    return 0;
}

int
migrations_start(struct migrations *migrations, struct guest *guest, const char *to, struct migration_limit limit,
                 struct rpc_request *request, char *why, size_t why_size)
{
    int error = migrations_check(migrations, guest, to, why, why_size);
    if (error)
        return error;
    if (guest_has_released_device(guest)) {
        snprintf(why, why_size, "guest %s has just released a device; try again", guest_name(guest));
        return -EAGAIN;
    }
    error = guest_migration(guest, GUEST_EV_MIGRATE_BEGIN, NULL, NULL);
    if (error) {
        snprintf(why, why_size, "guest %s: %s", guest_name(guest), bot_strerror(error));
        return error;
    }
    struct outgoing *out = outgoing_new(migrations, guest, to);
    if (!out) {
        snprintf(why, why_size, "out of memory");
        return guest_migration(guest, GUEST_EV_MIGRATE_KEPT, NULL, NULL) ? BOT_EQEMU : -ENOMEM;
    }
    out->request = request;
    out->may_be_stuck = guest_machine(guest)->paused_by != 0;
    out->step.deadlines.prepare_ms = 0;         /* the call has it, which waits longer while D's array is slow */
    out->step.deadlines.copy_ms = (uint32_t)migration_limit_ms(limit, guest);
    out->step.pause_at_limit = limit.pause;
    outgoing_feed(out, SOURCE_EV_START);
    return 0;
}

int
migrations_cancel(struct migrations *migrations, const char *guest, struct rpc_request *request)
{
    struct outgoing *out = find(migrations, guest);
    if (!out)
        return -ENOENT;
    if (request && out->canceller)
        return -EALREADY;
    if (request)
        out->canceller = request;
    outgoing_feed(out, SOURCE_EV_CANCEL);
    return 0;
}

/* Goes on as the step says, with what QEMU says of its migration. */
static void
go_on(struct outgoing *out, enum transfer_phase phase)
{
    out->adopting = false;
    const struct source_deadlines deadlines = deadlines_of(guest_of(out));
    unsigned actions = source_adopt(&out->step, &deadlines, phase == TRANSFER_COMPLETED, clock_now_ns());
    out->busy = true;
    carry_out(out, actions);
    out->busy = false;
    outgoing_feed(out, phase == TRANSFER_NONE || phase == TRANSFER_FAILED || phase == TRANSFER_CANCELLED
                  ? SOURCE_EV_QEMU_FAILED : SOURCE_EV_TICK);
}

/* QEMU alone knows how far it came.  If it has not answered, the next tick tells whether it is still there. */
static void
adopted(void *arg, int error, const struct transfer_status *status, const char *why)
{
    struct outgoing *out = arg;
    (void)why;
    out->calls--;
    out->querying = false;
    if (!out->migrations->stopped && !out->over && !error)
        go_on(out, status->phase);
}

void
outgoing_adopt(struct migrations *migrations, struct guest *guest)
{
    struct outgoing *out = find(migrations, guest_name(guest));
    if (!out)
        out = outgoing_new(migrations, guest, OUTGOING_TO_UNKNOWN);
    if (!out)
        return;
    outgoing_say(out, "botellad was restarted during the migration");
    out->adopting = out->is_adopted = true;
}

/* A new botellad has no connection to QEMU yet.  If QEMU has ended, only the record tells whose the guest is, as when it had sent all. */
static void
adopt_soon(struct outgoing *out)
{
    struct guest *guest = guest_of(out);
    if (!guest || guest_machine(guest)->state != GUEST_MIGRATING) {
        migration_why(out->why, "its volume is no longer available");
        out->step.outcome = SOURCE_STOPPED;
        outgoing_report(out);
    } else if (!guest_machine(guest)->qemu) {
        go_on(out, TRANSFER_COMPLETED);
    } else if (!out->querying && !guest_transfer_query(guest, adopted, out)) {
        out->querying = true;
        out->calls++;
    }
}

void
outgoing_stop(struct migrations *migrations)
{
    for (struct outgoing *out = migrations->outgoing; out; out = out->next) {
        if (out->request)
            rpc_request_error(out->request, -ECANCELED, "botellad is shutting down; the migration of %s continues and is "
                              "completed or rolled back after the restart", out->guest);
        if (out->canceller)
            rpc_request_error(out->canceller, -ECANCELED, "botellad is shutting down; the migration of %s is completed or "
                              "rolled back after the restart", out->guest);
        out->request = out->canceller = NULL;
        outgoing_hang_up(out);
    }
}

void
outgoing_close(struct migrations *migrations)
{
    for (struct outgoing *out; (out = migrations->outgoing);) {
        migrations->outgoing = out->next;
        relay_forget(&out->relay);
        free(out);
    }
}
