/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/failover_private.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/tick.h"
#include "migrate/timeline.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TICK_MS         50
#define CALM_TICK_MS    200     /* while no host is in doubt and no guest needs one */
#define WORDS_EVERY_MS  1000
#define LOST_AGAIN_MS   30000   /* a connection that flaps must not hold up the listings for ever */
#define RECOVER_MS      60000

static void feed(struct peer *peer, enum judge_event event, uint64_t now_ns);

/* --- peers ------------------------------------------------------------------------------------------------------------ */

struct peer *
failover_peer(struct failover *failover, const char *name)
{
    struct peer *peer = failover->peers;
    while (peer && strcmp(peer->name, name) != 0)
        peer = peer->next;
    return peer;
}

static struct peer *
get_peer(struct failover *failover, const char *name, const char *uuid)
{
    struct peer *peer = failover_peer(failover, name);
    if (!name[0] || strcmp(name, failover->self) == 0)
        return NULL;
    if (!peer) {
        peer = calloc(1, sizeof *peer);
        if (!peer)
            return NULL;
        peer->failover = failover;
        snprintf(peer->name, sizeof peer->name, "%s", name);
        judge_init(&peer->judge, clock_now_ns());
        quarantine_recall(failover->quarantine, name, &peer->judge, clock_now_ns(), clock_wall_ns());
        arbiter_init(&peer->arbiter);
        peer->next = failover->peers;
        failover->peers = peer;
    }
    if (uuid && uuid[0])
        snprintf(peer->uuid, sizeof peer->uuid, "%s", uuid);
    return peer;
}

/* Who we are among those that may act. */
static struct judge_self
self_now(void *context)
{
    const struct failover *failover = context;
    struct judge_self self = { .armed = failover->armed, .standby = failover->config.standby, .heard = 1, .hosts = 1 };
    for (const struct peer *peer = failover->peers; peer; peer = peer->next) {
        if (peer->judge.state == JUDGE_GONE || peer->judge.state == JUDGE_DEAD)
            continue;
        self.hosts++;
        self.heard += !peer->judge.net_silent;
        if (!peer->judge.net_silent && strcmp(peer->name, failover->self) < 0)
            self.rank++;
    }
    return self;
}

/* --- news ------------------------------------------------------------------------------------------------------------- */

static void
tell(void *context, const char *event, json_t *body)
{
    struct failover *failover = context;
    if (failover->config.tell)
        failover->config.tell(failover->config.context, event, body);
    json_decref(body);
}

static void
stamp(struct peer *peer, const char *what, uint64_t now_ns)
{
    timeline_stamp(peer->entry ? json_object_get(peer->entry, "times") : NULL, what, now_ns);
    peer->failover->changed = true;
}

static void
tell_state(struct peer *peer)
{
    log_note("host %s: %s%s", peer->name, judge_state_name(peer->judge.state),
             peer->judge.quarantined ? " (quarantined: it died too often)" : "");
    tell(peer->failover, "host.state", json_pack("{s:s, s:s, s:b}", "host", peer->name, "state",
                                                 judge_state_name(peer->judge.state), "quarantined", peer->judge.quarantined));
}

/* Keeps what is known of its deaths for the next botellad. */
static void
remember(struct failover *failover, const char *host, const struct judge *judge)
{
    int error = quarantine_note(failover->quarantine, host, judge, clock_now_ns(), clock_wall_ns());
    if (error)
        log_warn("host %s: its failure count and its quarantine will be lost when botellad restarts: %s", host, bot_strerror(error));
}

/* --- guests of the dead ----------------------------------------------------------------------------------------------- */

static json_t *
guest_times(void *context, const char *host, const char *volume, const char *guest)
{
    struct failover *failover = context;
    const struct failover_config *config = &failover->config;
    const struct peer *peer = failover_peer(failover, host);
    json_t *guests = peer && peer->entry ? json_object_get(peer->entry, "guests") : NULL;
    if (!guests)
        return NULL;
    if (!json_object_get(guests, guest))
        json_object_set_new(guests, guest, config->identify ? config->identify(config->context, volume, guest) : json_object());
    failover->changed = true;
    return json_object_get(guests, guest);
}

static bool
is_quiet(void *context, const char *volume)
{
    const struct failover *failover = context;
    return failover->config.is_quiet && failover->config.is_quiet(failover->config.context, volume);
}

static int
place(void *context, json_t *specs, json_t *queued)
{
    return failover_place_with(context, specs, FAILOVER_PLACE_ORPHANS, queued);
}

static json_t *
planned(void *context, const char *host, const char *volume)
{
    const struct failover *failover = context;
    return failover->config.planned(failover->config.context, host, volume);
}

static json_t *
last_owned(void *context, const char *host, const char *volume)
{
    const struct failover *failover = context;
    return failover->config.last_owned(failover->config.context, host, volume);
}

static bool
is_busy_elsewhere(void *context, const char *volume)
{
    const struct failover *failover = context;
    return failover->config.is_busy_elsewhere(failover->config.context, volume);
}

/* Sees to the guests that 'peer' had on every volume on which its slot was. */
static void
take_guests(struct peer *peer)
{
    struct failover *failover = peer->failover;
    for (struct volume *volume = volumes_first(failover->config.volumes); volume; volume = volume->next)
        for (unsigned slot = 0; volume->known && !volume->lost && slot < VOLUME_SLOTS_MAX; slot++)
            if (!volume->slots[slot].active && strcmp(volume->slots[slot].host, peer->name) == 0)
                rescue_host(failover->rescue, peer->name, volume, slot, false);
}

/* --- recovering ------------------------------------------------------------------------------------------------------- */

struct recovery {
    struct failover *failover;
    char host[64];
};

static void
recovered(void *data, const struct rpc_answer *answer)
{
    struct recovery *recovery = data;
    struct peer *peer = failover_peer(recovery->failover, recovery->host);
    free(recovery);
    if (!peer)
        return;
    if (answer->error) {
        log_warn("host %s: not recovered: %s", peer->name, answer->message);
        peer->recover_failed = true;
    }
    /* What became of the slot comes as an event of the volume; here only a failure matters. */
    if (--peer->recovering == 0 && peer->recover_failed)
        feed(peer, JUDGE_EV_RECOVER_FAILED, clock_now_ns());
}

static void
recover(struct peer *peer)
{
    struct failover *failover = peer->failover;
    peer->recover_failed = false;
    for (struct volume *volume = volumes_first(failover->config.volumes); volume; volume = volume->next) {
        int slot = volume->known && !volume->lost ? volume_slot_of(volume, peer->uuid) : -1;
        struct recovery *recovery = slot < 0 ? NULL : calloc(1, sizeof *recovery);
        if (!recovery)
            continue;
        recovery->failover = failover;
        snprintf(recovery->host, sizeof recovery->host, "%s", peer->name);
        const struct rpc_callback callback = { .done = recovered, .data = recovery };
        json_t *args = json_pack("{s:i, s:I, s:i}", "slot", slot, "generation", (json_int_t)volume->slots[slot].generation,
                                 "timeout_ms", RECOVER_MS);
        if (volume_call(volume, "host.recover", args, RECOVER_MS + FAILOVER_CALL_MS, &callback))
            free(recovery);
        else
            peer->recovering++;
    }
    if (!peer->recovering) {
        log_warn("host %s: is suspected dead, but it has no slot on any volume mounted here", peer->name);
        feed(peer, JUDGE_EV_RECOVER_FAILED, clock_now_ns());
    }
}

static void
feed(struct peer *peer, enum judge_event event, uint64_t now_ns)
{
    if (peer->failover->stopped)
        return;
    if (event != JUDGE_EV_TICK)
        failover_hurry(peer->failover);
    struct judge_self self = self_now(peer->failover);
    enum judge_state before = peer->judge.state;
    unsigned actions = judge_step(&peer->judge, &self, event, now_ns);
    if (peer->judge.state == JUDGE_DEAD && before != JUDGE_DEAD)
        remember(peer->failover, peer->name, &peer->judge);
    if (actions & JUDGE_DO_TELL)
        tell_state(peer);
    if (peer->judge.state == JUDGE_SUSPECT && before != JUDGE_SUSPECT && !peer->entry) {
        peer->entry = timeline_begin(peer->failover->timeline, peer->name, "");
        stamp(peer, "last_beat", peer->last_beat_ns);
        stamp(peer, "silent", peer->silent_ns);
        stamp(peer, "late", peer->late_ns);
        stamp(peer, "suspect", now_ns);
    }
    if (actions & JUDGE_DO_RECOVER)
        recover(peer);
    if (actions & JUDGE_DO_TAKE_GUESTS)
        take_guests(peer);
    if (peer->judge.state == JUDGE_ALIVE)
        peer->entry = NULL;
}

/* --- what comes in ---------------------------------------------------------------------------------------------------- */

void
failover_lost(struct failover *failover, const char *host)
{
    struct peer *peer = failover->stopped ? NULL : failover_peer(failover, host);
    if (!peer || (peer->lost_ns && clock_now_ns() - peer->lost_ns < LOST_AGAIN_MS * NS_PER_MS))
        return;
    peer->lost_ns = clock_now_ns();
    failover_hurry(failover);
    for (struct volume *volume = volumes_first(failover->config.volumes); volume; volume = volume->next)
        if (volume->known && !volume->lost && volume_slot_of(volume, peer->uuid) >= 0)
            rescue_host_failing(failover->rescue, host, volume);
}

uint64_t
failover_last_beat_ns(struct failover *failover, const char *host)
{
    const struct peer *peer = failover_peer(failover, host);
    return peer ? peer->last_beat_ns : 0;
}

bool
failover_is_busy(const struct failover *failover)
{
    const struct volume *volume = failover->stopped ? NULL : volumes_first(failover->config.volumes);
    while (volume && !volume->failing_over)
        volume = volume->next;
    return volume != NULL;
}

void
failover_network(struct failover *failover, const char *host, const char *host_uuid, bool silent, uint64_t now_ns)
{
    struct peer *peer = get_peer(failover, host, host_uuid);
    if (!peer || peer->judge.net_silent == silent)
        return;
    peer->silent_ns = silent ? now_ns : 0;
    if (silent)
        failover_lost(failover, host);
    /* The lock layer may go on sooner with this word, whoever needs a lock of that host. */
    failover_words_network(peer, silent, now_ns);
    feed(peer, silent ? JUDGE_EV_NET_SILENT : JUDGE_EV_NET_HEARD, now_ns);
}

/* Tells the judge of 'peer' whether its BEAT stands still on some volume, if that is news.  A volume whose daemon has ended says
 * nothing any more. */
static void
look_at_lateness(struct peer *peer, uint64_t now_ns)
{
    bool late = false;
    for (const struct volume *volume = volumes_first(peer->failover->config.volumes); volume; volume = volume->next)
        for (unsigned i = 0; volume->known && !volume->lost && i < VOLUME_SLOTS_MAX; i++)
            late = late || (volume->slots[i].late && strcmp(volume->slots[i].host, peer->name) == 0);
    if (late != peer->judge.beat_late)
        feed(peer, late ? JUDGE_EV_BEAT_LATE : JUDGE_EV_BEAT_MOVES, now_ns);
}

static void
on_recovered(struct peer *peer, struct volume *volume, unsigned slot, bool by_us, uint64_t now_ns)
{
    /* The event comes from the recovery, not from a look at the slots: what the volume says of this one may be older, so that
     * take_guests() would take it for alive. */
    if (by_us)
        rescue_host(peer->failover->rescue, peer->name, volume, slot, true);
    else
        rescue_host_failing(peer->failover->rescue, peer->name, volume);
    if (!peer->entry)
        peer->entry = timeline_begin(peer->failover->timeline, peer->name, "");
    stamp(peer, by_us ? "recovered" : "recovered_elsewhere", now_ns);
    peer->judge.unwitnessed = MAX_OF(peer->last_beat_ns, peer->joined_ns) <= volume->known_ns;
    feed(peer, by_us ? JUDGE_EV_RECOVERED : JUDGE_EV_RECOVERED_ELSEWHERE, now_ns);
    /* A removed host may have joined again, under its old name, before its old slot was recovered. */
    for (const struct volume_slot *other = volume->slots; other < volume->slots + VOLUME_SLOTS_MAX; other++)
        if (!peer->judge.net_silent && other->active && !strcmp(other->host, peer->name) &&
            strcmp(other->host_uuid, volume->slots[slot].host_uuid) != 0)
            feed(get_peer(peer->failover, other->host, other->host_uuid), JUDGE_EV_JOINED, now_ns);
}

static bool
is_member_elsewhere(const struct peer *peer, const struct volume *except)
{
    for (const struct volume *volume = volumes_first(peer->failover->config.volumes); volume; volume = volume->next)
        if (volume != except && volume->known && !volume->lost && volume_slot_of(volume, peer->uuid) >= 0)
            return true;
    return false;
}

static bool
is_of_lun(const char *what)
{
    return !strncmp(what, "lun_", 4) || !strncmp(what, "caw_", 4) || !strncmp(what, "pool_", 5);
}

void
failover_volume_event(struct failover *failover, struct volume *volume, const char *name, const json_t *body)
{
    const char *what = rpc_args_text(body, "event");
    json_int_t slot = json_integer_value(json_object_get(body, "slot"));
    uint64_t now_ns = (uint64_t)json_integer_value(json_object_get(body, "now_ns"));
    if (strcmp(name, "host") != 0 || !what || slot < 0 || slot >= VOLUME_SLOTS_MAX)
        return;
    struct volume_slot *known = &volume->slots[slot];
    struct peer *peer = get_peer(failover, known->host, known->host_uuid);
    if (peer || is_of_lun(what))        /* of itself a host tells what it has seen of the LUN */
        tell(failover, "volume.host", json_pack("{s:s, s:s, s:s, s:I, s:I}", "volume", volume->label, "host", known->host, "what", what,
                                                "slot", slot, "now_ns", (json_int_t)now_ns));
    if (!peer)
        return;
    failover_words_event(peer, volume, (unsigned)slot, what, now_ns);
    uint64_t age_ms = (uint64_t)json_integer_value(json_object_get(body, "beat_age_ms"));
    bool news = strncmp(what, "fence", 5) != 0 && strcmp(what, "replayed") != 0;
    if (news)
        known->late = strcmp(what, "late") == 0;
    if (strcmp(what, "late") == 0) {
        rescue_host_failing(failover->rescue, peer->name, volume);
        peer->late_ns = now_ns;
        peer->last_beat_ns = now_ns - age_ms * NS_PER_MS;
    } else if (strcmp(what, "joined") == 0) {
        peer->joined_ns = clock_now_ns();
        feed(peer, JUDGE_EV_JOINED, now_ns);
    } else if (strcmp(what, "left") == 0) {
        if (!is_member_elsewhere(peer, volume))
            feed(peer, JUDGE_EV_LEFT, now_ns);
    } else if (strcmp(what, "recovered") == 0 || strcmp(what, "recovered_elsewhere") == 0) {
        on_recovered(peer, volume, (unsigned)slot, strcmp(what, "recovered") == 0, now_ns);
    } else if (!news) {
        stamp(peer, what, now_ns);      /* fence_begin, fenced, replayed */
    }
    look_at_lateness(peer, now_ns);
}

void
failover_volume_added(struct failover *failover, struct volume *volume)
{
    for (unsigned i = 0; i < VOLUME_SLOTS_MAX; i++)
        if (volume->slots[i].active)
            (void)get_peer(failover, volume->slots[i].host, volume->slots[i].host_uuid);
    failover_words_clear_unknown(failover, volume);
    failover_hurry(failover);
    /* The daemon does not know yet what the network said before it came. */
    for (struct peer *peer = failover->peers; peer; peer = peer->next) {
        failover_words_added(peer, volume, clock_now_ns());
        /* It may have joined while this host was not mounted.  The slot of a silent one is only not recovered yet. */
        bool was_away = peer->judge.state == JUDGE_GONE || (peer->judge.state == JUDGE_DEAD && !peer->judge.net_silent);
        if (was_away && volume_slot_of(volume, peer->uuid) >= 0)
            feed(peer, JUDGE_EV_JOINED, clock_now_ns());
    }
}

void
failover_guest_changed(struct failover *failover, struct guest *guest)
{
    const struct guest_machine *machine = guest_machine(guest);
    for (struct peer *peer = failover->peers; peer; peer = peer->next) {
        json_t *guests = peer->entry ? json_object_get(peer->entry, "guests") : NULL;
        json_t *times = guests ? json_object_get(guests, guest_name(guest)) : NULL;
        const char *uuid = rpc_args_text(times, "guest_uuid");
        if (!times || (uuid && strcasecmp(uuid, guest_conf(guest)->uuid) != 0))
            continue;
        if (machine->held)
            timeline_stamp(times, "taken", clock_now_ns());
        if (machine->qemu)
            timeline_stamp(times, "qemu", clock_now_ns());
        if (machine->state == GUEST_RUNNING)
            timeline_stamp(times, "running", clock_now_ns());
        failover->changed = true;
    }
}

/* --- interface -------------------------------------------------------------------------------------------------------- */

static bool
is_calm(const struct failover *failover, uint64_t now_ns)
{
    for (const struct peer *peer = failover->peers; peer; peer = peer->next)
        if (peer->judge.state != JUDGE_ALIVE && peer->judge.state != JUDGE_GONE)
            return false;
    return rescue_is_idle(failover->rescue, now_ns);
}

static void
on_timer(void *data)
{
    struct failover *failover = data;
    uint64_t now_ns = clock_now_ns();
    failover->calm = false;     /* there is no timer to replace */
    for (struct peer *peer = failover->peers; peer; peer = peer->next) {
        look_at_lateness(peer, now_ns);
        failover_words_ask(peer, now_ns);
        feed(peer, JUDGE_EV_TICK, now_ns);
    }
    if (now_ns >= failover->words_ns) {
        failover->words_ns = now_ns + WORDS_EVERY_MS * NS_PER_MS;
        for (struct peer *peer = failover->peers; peer; peer = peer->next)
            failover_words(peer, now_ns);
    }
    failover_ask_capacities(failover, now_ns);
    rescue_tick(failover->rescue, now_ns);
    if (failover->changed) {
        int error = timeline_save(failover->timeline);
        if (error)
            log_warn("the failovers' timeline cannot be written: %s", bot_strerror(error));
        failover->changed = false;
    }
    failover->calm = is_calm(failover, now_ns);
    qb_loop_timer_add(failover->config.loop, QB_LOOP_HIGH, tick_wait_ns(failover->calm ? CALM_TICK_MS : TICK_MS), failover, on_timer,
                      &failover->timer);
}

void
failover_hurry(struct failover *failover)
{
    if (!failover->calm || failover->stopped)
        return;
    failover->calm = false;
    qb_loop_timer_del(failover->config.loop, failover->timer);
    qb_loop_timer_add(failover->config.loop, QB_LOOP_HIGH, tick_wait_ns(TICK_MS), failover, on_timer, &failover->timer);
}

int
failover_open(const struct failover_config *config, struct failover **ret_failover)
{
    struct failover *failover = calloc(1, sizeof *failover);
    char path[PATH_MAX];
    if (!failover)
        return -ENOMEM;
    failover->config = *config;
    failover->armed = true;
    snprintf(failover->self, sizeof failover->self, "%s", config->self);
    snprintf(path, sizeof path, "%s/failovers.json", config->state_dir);
    const struct rescue_config rescue = {
        .self = failover->self, .guests = config->guests, .volumes = config->volumes, .net = config->net,
        .net_context = config->net_context, .who = self_now, .place = place, .times = guest_times, .tell = tell,
        .is_quiet = is_quiet, .planned = planned, .last_owned = last_owned, .is_busy_elsewhere = is_busy_elsewhere, .context = failover,
    };
    int error = timeline_open(path, FAILOVER_HISTORY_MAX, &failover->timeline);
    snprintf(path, sizeof path, "%s/quarantine.json", config->state_dir);
    if (!error)
        error = quarantine_open(path, &failover->quarantine);
    if (!error)
        error = rescue_open(&rescue, &failover->rescue);
    if (error) {
        quarantine_close(failover->quarantine);
        timeline_close(failover->timeline);
        free(failover);
        return error;
    }
    on_timer(failover);
    *ret_failover = failover;
    return 0;
}

void
failover_stop(struct failover *failover)
{
    if (!failover || failover->stopped)
        return;
    failover->stopped = true;
    qb_loop_timer_del(failover->config.loop, failover->timer);
    rescue_stop(failover->rescue);
}

void
failover_close(struct failover *failover)
{
    if (!failover)
        return;
    failover_stop(failover);
    if (failover->changed && timeline_save(failover->timeline))
        log_warn("the failovers' timeline cannot be written");
    while (failover->peers) {
        struct peer *peer = failover->peers;
        failover->peers = peer->next;
        free(peer);
    }
    rescue_close(failover->rescue);
    quarantine_close(failover->quarantine);
    timeline_close(failover->timeline);
    free(failover);
}

void
failover_arm(struct failover *failover, bool armed)
{
    failover->armed = armed;
}

bool
failover_is_armed(const struct failover *failover)
{
    return failover->armed;
}

static json_t *
peer_status(const struct peer *peer, uint64_t now_ns)
{
    const struct judge *judge = &peer->judge;
    unsigned deaths = 0;
    for (unsigned i = 0; i < JUDGE_FLAPS_MAX; i++)
        deaths += judge->deaths_ns[i] && now_ns - judge->deaths_ns[i] < JUDGE_FLAPS_NS;
    json_t *json = json_pack("{s:s, s:s, s:s, s:b, s:b, s:b, s:b, s:I, s:i}", "host", peer->name, "uuid", peer->uuid, "state",
                             judge_state_name(judge->state), "beat_late", judge->beat_late, "net_silent", judge->net_silent,
                             "quarantined", judge->quarantined, "maintenance", peer->maintenance, "since_ms",
                             (json_int_t)((now_ns - judge->since_ns) / NS_PER_MS), "deaths_in_hour", (int)deaths);
    json_object_set_new(json, "quarantined_ms", judge->quarantined
                        ? json_integer((json_int_t)((now_ns - judge->quarantined_ns) / NS_PER_MS)) : json_null());
    const char *arbiter = arbiter_volume(&peer->arbiter);
    json_object_set_new(json, "arbiter", arbiter ? json_string(arbiter) : json_null());
    return json;
}

json_t *
failover_status(struct failover *failover)
{
    json_t *list = json_array();
    for (const struct peer *peer = failover->peers; peer; peer = peer->next)
        json_array_append_new(list, peer_status(peer, clock_now_ns()));
    return list;
}

void
failover_expect(struct failover *failover, struct volume *volume, const char *guest)
{
    if (!failover->stopped)
        rescue_expect(failover->rescue, volume, guest);
}

void
failover_retry(struct failover *failover, const char *volume, const char *guest)
{
    rescue_retry(failover->rescue, volume, guest);
}

json_t *
failover_orphans(struct failover *failover)
{
    return rescue_status(failover->rescue, clock_now_ns());
}

json_t *
failover_busy_volumes(const struct failover *failover)
{
    return rescue_busy_volumes(failover->rescue);
}

json_t *
failover_unseen(struct failover *failover)
{
    return rescue_unseen(failover->rescue);
}

json_t *
failover_history(struct failover *failover)
{
    return json_deep_copy(timeline_entries(failover->timeline));
}

int
failover_release(struct failover *failover, const char *host, bool *ret_was)
{
    struct peer *peer = failover_peer(failover, host);
    struct judge judge = { 0 };
    if (!peer)                      /* not heard of yet by this botellad; an earlier one may have */
        quarantine_recall(failover->quarantine, host, &judge, clock_now_ns(), clock_wall_ns());
    *ret_was = peer ? peer->judge.quarantined : judge.quarantined;
    if (peer)
        judge_release(&peer->judge);
    remember(failover, host, NULL);
    return peer || *ret_was ? 0 : -ENOENT;
}

uint64_t
failover_quarantined_ns(const struct failover *failover, const char *host)
{
    for (const struct peer *peer = failover->peers; peer; peer = peer->next)
        if (strcmp(peer->name, host) == 0)
            return peer->judge.quarantined_ns;
    struct judge judge = { 0 };
    quarantine_recall(failover->quarantine, host, &judge, clock_now_ns(), clock_wall_ns());
    return judge.quarantined_ns;
}

void
failover_sends(struct failover *failover, const char *host, uint64_t bytes)
{
    for (struct peer *peer = failover->peers; peer; peer = peer->next)
        if (strcmp(peer->name, host) == 0)
            peer->used_bytes += bytes;
}

int
failover_add_peer_verbs(struct failover *failover, struct rpc_verbs *verbs)
{
    int error = failover_add_capacity_verb(failover, verbs);
    return error ? error : rescue_add_peer_verbs(failover->rescue, verbs);
}
