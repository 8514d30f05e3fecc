/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/migration_private.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/json_member.h"
#include "base/scope.h"
#include "base/text.h"
#include "base/tick.h"
#include "migrate/forecast.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TICK_MS 50

/* The steps measure real time, for the downtime and for silent hosts; their deadlines follow the array's clock. */
static void
follow_array_time(struct migrations *migrations)
{
    int64_t now_ms = (int64_t)clock_now_ms(), behind_ms = now_ms - (int64_t)array_time_ms();
    if (behind_ms <= migrations->behind_ms)
        return;
    uint64_t ns = (uint64_t)(behind_ms - migrations->behind_ms) * NS_PER_MS;
    migrations->behind_ms = behind_ms;
    for (struct outgoing *out = migrations->outgoing; out; out = out->next)
        source_extend(&out->step, ns);
    for (struct incoming *in = migrations->incoming; in; in = in->next)
        dest_extend(&in->step, ns);
}

static void
on_timer(void *data)
{
    struct migrations *migrations = data;
    migrations->idle = false;           /* there is no timer to replace */
    follow_array_time(migrations);
    outgoing_tick(migrations);
    incoming_tick(migrations);
    survey_tick(migrations);
    bool idle = migrations->idle = !migrations->outgoing && !migrations->incoming && !migrations->surveys;
    qb_loop_timer_add(migrations->config.loop, QB_LOOP_MED, tick_wait_ns(idle ? 10 * TICK_MS : TICK_MS), migrations, on_timer,
                      &migrations->timer);
}

void
migration_wake(struct migrations *migrations)
{
    if (!migrations->idle || migrations->stopped)
        return;
    migrations->idle = false;
    qb_loop_timer_del(migrations->config.loop, migrations->timer);
    qb_loop_timer_add(migrations->config.loop, QB_LOOP_MED, TICK_MS * NS_PER_MS, migrations, on_timer, &migrations->timer);
}

int
migrations_open(const struct migrations_config *config, struct migrations **ret_migrations)
{
    struct migrations *migrations = calloc(1, sizeof *migrations);
    if (!migrations)
        return -ENOMEM;
    migrations->config = *config;
    migrations->bandwidths = json_object();
    snprintf(migrations->self, sizeof migrations->self, "%s", config->self);
    on_timer(migrations);
    *ret_migrations = migrations;
    return 0;
}

void
migrations_stop(struct migrations *migrations)
{
    if (!migrations || migrations->stopped)
        return;
    migrations->stopped = true;
    qb_loop_timer_del(migrations->config.loop, migrations->timer);
    outgoing_stop(migrations);
    incoming_stop(migrations);
    survey_stop(migrations);
}

void
migrations_close(struct migrations *migrations)
{
    if (!migrations)
        return;
    migrations_stop(migrations);
    outgoing_close(migrations);
    incoming_close(migrations);
    survey_close(migrations);
    json_decref(migrations->bandwidths);
    free(migrations);
}

int
migrations_add_peer_verbs(struct migrations *migrations, struct rpc_verbs *verbs)
{
    int error = outgoing_add_verbs(migrations, verbs);
    if (!error)
        error = survey_add_verbs(migrations, verbs);
    return error ? error : incoming_add_verbs(migrations, verbs);
}

static void
adopt_one(void *arg, struct guest *guest)
{
    struct migrations *migrations = arg;
    if (guest_machine(guest)->state == GUEST_MIGRATING)
        outgoing_adopt(migrations, guest);
    else if (guest_machine(guest)->state == GUEST_INCOMING)
        incoming_adopt(migrations, guest);
}

void
migrations_adopt(struct migrations *migrations)
{
    guest_host_each(migrations->config.guests, adopt_one, migrations);
}

void
migrations_vm_event(struct migrations *migrations, struct guest *guest, const struct vm_event *event)
{
    outgoing_vm_event(migrations, guest, event);
    incoming_vm_event(migrations, guest, event);
}

static uint64_t
fastest_link(const struct migrations *migrations)
{
    uint64_t fastest = 0;
    for (const struct volume *volume = volumes_first(migrations->config.volumes); volume; volume = volume->next) {
        const char *address = migration_listen_address(migrations, volume);
        uint64_t speed = address ? dial_address_speed(address) : 0;
        fastest = MAX_OF(fastest, speed);
    }
    return fastest;
}

unsigned
migrations_parallel(const struct migrations *migrations)
{
    return forecast_parallel(fastest_link(migrations), (unsigned)sysconf(_SC_NPROCESSORS_ONLN));
}

uint64_t
migrations_best_rate(const struct migrations *migrations, const char *to, unsigned parallel)
{
    uint64_t measured = (uint64_t)json_number(migrations->bandwidths, to);
    return forecast_best_rate(measured, fastest_link(migrations), parallel);
}

void
migrations_network(struct migrations *migrations, const char *host, bool silent)
{
    outgoing_silent(migrations, host, silent);
}

void
migrations_guest_changed(struct migrations *migrations, struct guest *guest)
{
    outgoing_guest_changed(migrations, guest);
    incoming_guest_changed(migrations, guest);
}

bool
migrations_leftover(const struct migrations *migrations, const struct guest *guest,
                    enum guest_state before, struct migration_leftover *ret_leftover)
{
    const struct guest_machine *machine = guest_machine(guest);
    /* A guest that really stops releases its run record on the way. */
    bool ended = machine->state == GUEST_STOPPED &&
                 (before == GUEST_STOPPING || before == GUEST_MIGRATING || before == GUEST_INCOMING);
    if (!ended && !guest_machine_is_leftover(machine))
        return false;
    const struct outgoing *out = migrations->outgoing;
    const struct incoming *in = migrations->incoming;
    while (out && strcmp(out->guest, guest_name(guest)) != 0)
        out = out->next;
    while (in && strcmp(in->guest, guest_name(guest)) != 0)
        in = in->next;
    if (out && source_has_left(&out->step))
        *ret_leftover = (struct migration_leftover){ migrations->self, out->to, true };
    else if (!out && in && in->step.state != DEST_RUNNING && !machine->ran)
        *ret_leftover = (struct migration_leftover){ in->from, migrations->self, false };
    else
        return false;
    return true;
}

json_t *
migrations_list(struct migrations *migrations)
{
    json_t *list = json_array();
    for (const struct outgoing *out = migrations->outgoing; out; out = out->next)
        if (!out->over)
            json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:s, s:s}", "guest", out->guest, "from", migrations->self,
                                                  "to", out->to, "state", source_state_name(out->step.state), "id", out->id));
    for (const struct incoming *in = migrations->incoming; in; in = in->next)
        if (!in->over)
            json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:s, s:s}", "guest", in->guest, "from", in->from, "to",
                                                  migrations->self, "state", dest_state_name(in->step.state), "id", in->id));
    return list;
}

enum source_event
migration_word(const struct rpc_answer *status)
{
    if (status->error)
        return SOURCE_EV_D_LOST;
    if (json_flag(status->result, "gone"))
        return SOURCE_EV_D_REFUSED;
    if (json_says(status->result, "state", dest_state_name(DEST_RUNNING)))
        return SOURCE_EV_D_RUNS;
    return json_says(status->result, "state", dest_state_name(DEST_COLD)) ? SOURCE_EV_D_COLD : SOURCE_EV_D_BUSY;
}

void
migration_tell(struct migrations *migrations, const char *event, json_t *body)
{
    if (migrations->config.tell)
        migrations->config.tell(migrations->config.tell_context, event, body);
    json_decref(body);
}

void
migration_why(char *to, const char *text)
{
    snprintf(to, GUEST_WHY_SIZE, "%s", text);
}

void
migration_reached(const struct migrations *migrations, const char *side, const char *state)
{
    char place[64];
    snprintf(place, sizeof place, "%s.%s", side, state);
    if (migrations->config.reached)
        migrations->config.reached(migrations->config.tell_context, place);
}

const char *
migration_listen_address(const struct migrations *migrations, const struct volume *volume)
{
    const struct migrations_config *config = &migrations->config;
    if (volume && config->net->listen_address)
        return config->net->listen_address(config->net_context, volume->zone);
    return config->net->address(config->net_context, migrations->self);
}

bool
migration_limit_parse(struct rpc_request *request, const json_t *args, struct migration_limit *ret_limit)
{
    const char *time = rpc_args_text(args, "timeout"), *action = rpc_args_text(args, "on_timeout");
    *ret_limit = (struct migration_limit){ .given = time != NULL, .pause = action && strcmp(action, "pause") == 0 };
    if (time && (text_time(time, &ret_limit->ms) || ret_limit->ms > FORECAST_LIMIT_MAX_MS))
        rpc_request_error(request, -EINVAL, "--timeout needs a time up to 168h, such as 30min, or 0 for no limit");
    else if (action && !ret_limit->pause && strcmp(action, "cancel") != 0)
        rpc_request_error(request, -EINVAL, "--on-timeout is cancel or pause");
    else
        return true;
    return false;
}

json_t *
migration_limit_pass(const json_t *args, json_t *to)
{
    json_object_update_new(to, json_pack("{s:s*, s:s*}", "timeout", rpc_args_text(args, "timeout"), "on_timeout",
                                         rpc_args_text(args, "on_timeout")));
    return to;
}

uint64_t
migration_limit_ms(struct migration_limit limit, const struct guest *guest)
{
    return limit.given ? limit.ms : forecast_limit_ms(guest_conf(guest)->memory_bytes, guest_conf(guest)->migrate_bandwidth);
}
