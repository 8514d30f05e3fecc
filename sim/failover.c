/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sim/failover.h"

#include "migrate/place.h"
#include "migrate/rescue_step.h"
#include "sim/calls.h"
#include "sim/client.h"
#include "sim/guest.h"
#include "sim/network.h"
#include "sim/shim.h"
#include "sim/verdict.h"
#include "sim/words.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define INBOX_MAX       512
#define PROFILE_LEASE_MS 6000           /* the lease for which the times of migrate/ are made */
#define TICK_MS         50              /* of the scaled clock, while somebody is suspected */
#define CALM_MS         500
#define WORDS_MS        1000
#define LIST_MS         10000           /* migrate/rescue.h */
#define LIST_BUSY_MS    1000
#define LIST_URGENT_MS  250
#define RECOVERED_MS    10000
#define START_MS        120000
#define RECOVER_MS      60000

enum news { N_NETWORK, N_VOLUME_ADDED, N_VOLUME_GONE, N_EVENT, N_ABSENT, N_RECOVERED, N_LISTED, N_START, N_STARTED };

struct letter {
    enum news news;
    unsigned volume, about;             /* about: a host */
    bool silent;
    enum lockspace_event event;
    unsigned slot;
    struct slot_seen seen;
    int result;
    uint32_t id;
    uint64_t until_ns;
    struct failover_listing listing;
};

struct peer {
    bool known;
    struct judge judge;
    struct words words;
    bool calls[SIM_VOLUMES_MAX];        /* its recovery there was asked for */
    bool recover_failed;
};

struct keeper {
    unsigned host;
    struct fiber *fiber;
    uint64_t words_ns, list_ns;         /* the next looks */
    struct volume_seen volumes[SIM_VOLUMES_MAX];
    struct peer peers[SIM_HOSTS_MAX];
    bool orphaned, listing;
    struct rescue_orphan orphan;
    uint64_t recovered_ns[SIM_SLOTS_MAX];       /* until then the guests of that slot, recovered by us, are urgent */
    unsigned asked_by;                  /* for whom the guest is to be started here; the last one */
    uint32_t asked_id;
    unsigned start_host;                /* of the start under way */
    uint32_t start_id, start_life;
    uint64_t start_ns;
    struct letter inbox[INBOX_MAX];
    unsigned first, last;
};

static struct keeper keepers[SIM_HOSTS_MAX];
static uint32_t next_start;

/* --- letters ---------------------------------------------------------------------------------------------------------- */

static struct slot_seen
slot_seen(const struct lockspace *ls, unsigned slot)
{
    const struct slot_state *state = &ls->beat.peers[slot].state;
    return (struct slot_seen){ .active = ls->beat.peers[slot].seen && state->state == LOCK_SLOT_ACTIVE,
                               .generation = state->generation, .host = (int)state->host_uuid[0] - 1 };
}

static void
keeper_get(unsigned host, const struct letter *letter)
{
    struct keeper *k = &keepers[host];
    unsigned next = (k->last + 1) % INBOX_MAX;
    if (!failover_is_up(host))
        return;
    assert(next != k->first);
    k->inbox[k->last] = *letter;
    k->last = next;
    if (k->fiber)
        fiber_wake(k->fiber);
}

static void
keeper_letter_arrives(void *arg, uint64_t value)
{
    const struct keeper *k = arg;
    struct letter letter = { .news = value >> 40 & 1 ? N_STARTED : N_START, .about = (unsigned)(value >> 32 & 0xff),
                             .id = (uint32_t)value, .result = -(int)(value >> 48) };
    keeper_get(k->host, &letter);
}

/* To botellad of another host, or of this one. */
static void
keeper_send(unsigned from, unsigned to, const struct letter *letter)
{
    if (from == to) {
        keeper_get(to, letter);
        return;
    }
    if (!network_reaches(from, to) || (!sim.healing && sim_chance(60)))
        return;
    assert(letter->news == N_START || letter->news == N_STARTED);
    uint64_t value = (uint64_t)(uint16_t)-letter->result << 48 | (uint64_t)(letter->news == N_STARTED) << 40
        | (uint64_t)letter->about << 32 | letter->id;
    unsigned context = fiber_enter(SIM_AGENTS);
    fiber_at(fiber_now_ns() + sim_between_ns(200, sim_chance(100) ? 400000 : 3000), (int)to, keeper_letter_arrives, &keepers[to], value);
    (void)fiber_enter(context);
}

void
failover_network(unsigned host, unsigned about, bool silent)
{
    keeper_get(host, &(struct letter){ .news = N_NETWORK, .about = about, .silent = silent });
}

void
failover_volume_added(unsigned host)
{
    keeper_get(host, &(struct letter){ .news = N_VOLUME_ADDED, .volume = fiber_context() });
}

void
failover_volume_gone(unsigned host)
{
    keeper_get(host, &(struct letter){ .news = N_VOLUME_GONE, .volume = fiber_context() });
}

void
failover_volume_event(unsigned host, enum lockspace_event event, unsigned slot)
{
    if (event == LOCKSPACE_LUN_LOST || event == LOCKSPACE_LUN_BACK || event == LOCKSPACE_CAW_BROKEN || event == LOCKSPACE_CAW_SOUND)
        return;
    if (event == LOCKSPACE_SUSPENDED || event == LOCKSPACE_RESUMED)
        return;
    keeper_get(host, &(struct letter){ .news = N_EVENT, .volume = fiber_context(), .event = event, .slot = slot,
                                       .seen = slot_seen(client_lockspace(host), slot) });
}

void
failover_absent(unsigned host, unsigned about, uint64_t until_ns)
{
    keeper_get(host, &(struct letter){ .news = N_ABSENT, .volume = fiber_context(), .about = about, .until_ns = until_ns });
}

void
failover_recovered(unsigned host, unsigned about, int result)
{
    keeper_get(host, &(struct letter){ .news = N_RECOVERED, .volume = fiber_context(), .about = about, .result = result });
}

void
failover_listed(unsigned host, const struct failover_listing *listing)
{
    keeper_get(host, &(struct letter){ .news = N_LISTED, .listing = *listing });
}

void
failover_started(unsigned host, unsigned by, uint32_t id, int result)
{
    keeper_send(host, by, &(struct letter){ .news = N_STARTED, .about = host, .id = id, .result = result });
}

/* --- time ----------------------------------------------------------------------------------------------------------- */

static unsigned
keeper_scale(void)
{
    unsigned lease_ms = sim.config.geometry.lease_ms;
    return lease_ms < PROFILE_LEASE_MS ? PROFILE_LEASE_MS / lease_ms : 1;
}

/* What the steps take for the time. */
static uint64_t
keeper_now_ns(const struct keeper *k)
{
    return sim_local_ns(&sim.machines[SIM_AGENTS][k->host]) * keeper_scale();
}

/* --- who we are ----------------------------------------------------------------------------------------------------- */

static struct judge_self
keeper_self(const struct keeper *k)
{
    struct judge_self self = { .armed = true, .standby = k->host == sim.config.standby, .heard = 1, .hosts = 1 };
    for (unsigned i = 0; i < sim.config.hosts; i++) {
        const struct peer *peer = &k->peers[i];
        if (!peer->known || peer->judge.state == JUDGE_GONE || peer->judge.state == JUDGE_DEAD)
            continue;
        self.hosts++;
        self.heard += !peer->judge.net_silent;
        self.rank += !peer->judge.net_silent && i < k->host;
    }
    return self;
}

static struct peer *
keeper_peer(struct keeper *k, int host)
{
    if (host < 0 || (unsigned)host == k->host)
        return NULL;
    struct peer *peer = &k->peers[host];
    if (!peer->known) {
        *peer = (struct peer){ .known = true };
        judge_init(&peer->judge, keeper_now_ns(k));
        words_init(&peer->words, k->host, (unsigned)host, k->volumes);
    }
    return peer;
}

/* --- judging -------------------------------------------------------------------------------------------------------- */

static void keeper_feed(struct keeper *k, struct peer *peer, enum judge_event event);

static void
keeper_recover(struct keeper *k, struct peer *peer)
{
    int host = (int)(peer - k->peers);
    bool any = false;
    verdict_asks(k->host, (unsigned)host);
    peer->recover_failed = false;
    for (unsigned v = 0; v < sim.config.volumes; v++) {
        int slot = k->volumes[v].known ? volume_seen_slot(&k->volumes[v], host) : -1;
        if (slot < 0 || peer->calls[v])
            continue;
        unsigned from = fiber_enter(v);
        peer->calls[v] = calls_recover(k->host, (unsigned)host, (unsigned)slot, k->volumes[v].slots[slot].generation,
                                        RECOVER_MS / keeper_scale());
        (void)fiber_enter(from);
        any = any || peer->calls[v];
    }
    if (!any)
        keeper_feed(k, peer, JUDGE_EV_RECOVER_FAILED);
}

static void
keeper_take_guests(struct keeper *k, const struct peer *peer)
{
    uint64_t now_ns = keeper_now_ns(k);
    for (unsigned i = 0; k->volumes[0].known && i < SIM_SLOTS_MAX; i++)
        if (!k->volumes[0].slots[i].active && k->volumes[0].slots[i].host == (int)(peer - k->peers))
            k->recovered_ns[i] = now_ns + RECOVERED_MS * NS_PER_MS;
    k->list_ns = 0;
}

static void
keeper_feed(struct keeper *k, struct peer *peer, enum judge_event event)
{
    struct judge_self self = keeper_self(k);
    unsigned actions = judge_step(&peer->judge, &self, event, keeper_now_ns(k));
    if (actions & JUDGE_DO_TELL)
        TRACE("host %u judges: host %u is %s%s", k->host, (unsigned)(peer - k->peers), judge_state_name(peer->judge.state),
              peer->judge.quarantined ? ", quarantined" : "");
    if (actions & JUDGE_DO_RECOVER)
        keeper_recover(k, peer);
    if (actions & JUDGE_DO_TAKE_GUESTS)
        keeper_take_guests(k, peer);
}

static void
keeper_read_network(struct keeper *k, const struct letter *letter)
{
    struct peer *peer = keeper_peer(k, (int)letter->about);
    if (!peer || peer->judge.net_silent == letter->silent)
        return;
    if (!letter->silent)
        verdict_reconciled(k->host, letter->about);
    words_network(&peer->words, letter->silent, keeper_now_ns(k));
    keeper_feed(k, peer, letter->silent ? JUDGE_EV_NET_SILENT : JUDGE_EV_NET_HEARD);
}

/* Whether the beats of 'peer' stand still on some volume, as they said; tells its judge what is new of that. */
static void
keeper_lateness(struct keeper *k, struct peer *peer)
{
    bool late = false;
    for (unsigned v = 0; v < sim.config.volumes; v++)
        for (unsigned i = 0; i < SIM_SLOTS_MAX && k->volumes[v].known; i++)
            late = late || (k->volumes[v].slots[i].late && k->volumes[v].slots[i].host == (int)(peer - k->peers));
    if (late != peer->judge.beat_late)
        keeper_feed(k, peer, late ? JUDGE_EV_BEAT_LATE : JUDGE_EV_BEAT_MOVES);
}

static void
keeper_read_event(struct keeper *k, const struct letter *letter)
{
    if (!k->volumes[letter->volume].known)
        return;
    struct slot_seen *slot = &k->volumes[letter->volume].slots[letter->slot];
    bool news = letter->event != LOCKSPACE_FENCE_BEGIN && letter->event != LOCKSPACE_FENCED && letter->event != LOCKSPACE_REPLAYED;
    bool late = news ? letter->event == LOCKSPACE_HOST_LATE : slot->late;
    *slot = letter->seen;
    slot->late = late;
    struct peer *peer = keeper_peer(k, letter->seen.host);
    if (!peer)
        return;
    words_event(&peer->words, letter->volume, letter->event, letter->slot, keeper_now_ns(k));
    if (letter->event == LOCKSPACE_HOST_JOINED) {
        keeper_feed(k, peer, JUDGE_EV_JOINED);
    } else if (letter->event == LOCKSPACE_HOST_LEFT) {
        keeper_feed(k, peer, JUDGE_EV_LEFT);
    } else if (letter->event == LOCKSPACE_RECOVERED) {
        if (letter->volume == 0)        /* what is known of the slot may be older than its recovery */
            k->recovered_ns[letter->slot] = keeper_now_ns(k) + RECOVERED_MS * NS_PER_MS;
        keeper_feed(k, peer, JUDGE_EV_RECOVERED);
    } else if (letter->event == LOCKSPACE_RECOVERED_ELSEWHERE) {
        keeper_feed(k, peer, JUDGE_EV_RECOVERED_ELSEWHERE);
    }
    keeper_lateness(k, peer);
}

static void
keeper_answered(struct keeper *k, struct peer *peer, unsigned volume, int result)
{
    bool any = false;
    peer->calls[volume] = false;
    peer->recover_failed = peer->recover_failed || result < 0;
    for (unsigned v = 0; v < SIM_VOLUMES_MAX; v++)
        any = any || peer->calls[v];
    if (!any && peer->recover_failed)
        keeper_feed(k, peer, JUDGE_EV_RECOVER_FAILED);
}

/* --- volumes come and go ---------------------------------------------------------------------------------------------- */

static void
keeper_volume_added(struct keeper *k, unsigned volume)
{
    unsigned from = fiber_enter(volume);
    const struct lockspace *ls = client_answers(k->host) ? client_lockspace(k->host) : NULL;
    k->volumes[volume].known = ls != NULL;
    for (unsigned i = 0; ls && i < sim.config.geometry.slot_count; i++) {
        k->volumes[volume].slots[i] = slot_seen(ls, i);
        if (k->volumes[volume].slots[i].active)
            (void)keeper_peer(k, k->volumes[volume].slots[i].host);
    }
    for (unsigned i = 0; ls && i < sim.config.geometry.slot_count; i++) {       /* as failover_words_clear_unknown() */
        unsigned host = (unsigned)k->volumes[volume].slots[i].host;
        if (ls->beat.peers[i].state.state == LOCK_SLOT_RECOVERING && host != k->host && !k->peers[host].known)
            (void)calls_network(k->host, host, 0);
    }
    if (ls)
        k->volumes[volume].self_slot = ls->self.slot;
    (void)fiber_enter(from);
    for (unsigned i = 0; ls && i < sim.config.hosts; i++)
        if (k->peers[i].known)
            words_volume_added(&k->peers[i].words, volume, keeper_now_ns(k));
}

static void
keeper_volume_gone(struct keeper *k, unsigned volume)
{
    k->volumes[volume].known = false;
    for (unsigned i = 0; volume == 0 && i < sim.config.hosts; i++)
        if (k->peers[i].words.asked)
            words_absent(&k->peers[i].words, volume, 0, keeper_now_ns(k));
    for (unsigned i = 0; i < sim.config.hosts; i++)
        if (k->peers[i].known && k->peers[i].calls[volume])
            keeper_answered(k, &k->peers[i], volume, -ENOTCONN);
    for (unsigned i = 0; i < sim.config.hosts; i++)
        if (k->peers[i].known)
            keeper_lateness(k, &k->peers[i]);
    if (volume == 0)
        k->listing = false;
    if (volume == 0 && k->asked_id != 0)        /* answered already, perhaps: then once more does no harm */
        failover_started(k->host, k->asked_by, k->asked_id, -ENOTCONN);
    if (volume == 0)
        k->asked_id = 0;
}

/* --- the guest ------------------------------------------------------------------------------------------------------ */

/* The hosts that could take it, as capacity.c finds them. */
static unsigned
keeper_hosts(struct keeper *k, struct place_host hosts[SIM_HOSTS_MAX], unsigned numbers[SIM_HOSTS_MAX])
{
    unsigned count = 0;
    for (unsigned i = 0; i < sim.config.hosts; i++) {
        const struct peer *peer = &k->peers[i];
        if (i != k->host && !peer->known)
            continue;
        numbers[count] = i;
        struct place_host *host = &hosts[count++];
        *host = (struct place_host){ .standby = i == sim.config.standby, .zones = { "z" },
                                     .memory_bytes = sim.config.small >> i & 1 ? 1 : 2 };
        host->alive = i == k->host || (peer->judge.state == JUDGE_ALIVE && volume_seen_slot(&k->volumes[0], (int)i) >= 0);
        host->quarantined = i != k->host && peer->judge.quarantined;
        snprintf(host->name, sizeof host->name, "%u", i);
    }
    return count;
}

static void
keeper_start_on(struct keeper *k, unsigned host)
{
    TRACE("host %u has the guest started on host %u", k->host, host);
    rescue_begin(&k->orphan);
    k->start_host = host;
    k->start_id = ++next_start;
    k->start_life = sim.machines[SIM_AGENTS][host].life;
    k->start_ns = keeper_now_ns(k);
    struct letter letter = { .news = N_START, .about = k->host, .id = k->start_id };
    keeper_send(k->host, host, &letter);
}

/* Places it and has it started. */
static void
keeper_place(struct keeper *k)
{
    struct place_host hosts[SIM_HOSTS_MAX];
    unsigned numbers[SIM_HOSTS_MAX], count = keeper_hosts(k, hosts, numbers);
    char self[8];
    const char *only[] = { self, NULL };
    snprintf(self, sizeof self, "%u", k->host);
    struct place_guest guest = { .name = "guest", .zone = "z", .memory_bytes = 2, .failover = true,
                                 .hosts = k->orphan.ours ? only : NULL, .avoid = k->orphan.avoid[0] ? k->orphan.avoid : NULL };
    place_guests(&guest, 1, hosts, count);
    if (guest.host >= 0)
        keeper_start_on(k, numbers[guest.host]);
    else
        rescue_failed(&k->orphan, NULL, keeper_now_ns(k));
}

static void
keeper_read_listing(struct keeper *k, const struct failover_listing *listing)
{
    uint64_t now_ns = keeper_now_ns(k);
    k->listing = false;
    if (listing->error)
        return;
    if (!listing->orphan) {
        k->orphaned = k->orphaned && k->orphan.starting;
        return;
    }
    if (!k->orphaned)
        k->orphan = (struct rescue_orphan){ .since_ns = now_ns };
    k->orphaned = true;
    k->orphan.ours = listing->ours;
    if (listing->owner_slot < SIM_SLOTS_MAX && k->recovered_ns[listing->owner_slot] > now_ns)
        k->orphan.urgent = true;
    struct judge_self self = keeper_self(k);
    if (rescue_due(&k->orphan, &self, now_ns))
        keeper_place(k);
}

static void
keeper_look_at_guest(struct keeper *k)
{
    uint64_t now_ns = keeper_now_ns(k), pause_ms = k->orphaned ? LIST_BUSY_MS : LIST_MS;
    for (unsigned i = 0; i < SIM_SLOTS_MAX; i++)
        pause_ms = k->recovered_ns[i] > now_ns ? LIST_URGENT_MS : pause_ms;
    k->list_ns = now_ns + pause_ms * NS_PER_MS;
    unsigned from = fiber_enter(0);
    k->listing = calls_list(k->host);
    (void)fiber_enter(from);
}

static void
keeper_read_started(struct keeper *k, const struct letter *letter)
{
    if (!k->orphan.starting || k->start_id != letter->id)
        return;
    char host[8];
    snprintf(host, sizeof host, "%u", k->start_host);
    bool taken = letter->result == BOT_ELOCKED || letter->result == -EBUSY;
    if (letter->result < 0)
        rescue_failed(&k->orphan, taken ? NULL : host, keeper_now_ns(k));
    k->orphan.starting = false;
    k->list_ns = 0;
}

/* Another host, or we ourselves, have it started here. */
static void
keeper_read_start(struct keeper *k, const struct letter *letter)
{
    unsigned from = fiber_enter(0);
    bool asked = guest_start(k->host, letter->about, letter->id);
    (void)fiber_enter(from);
    k->asked_by = letter->about;
    k->asked_id = letter->id;
    if (!asked)
        failover_started(k->host, letter->about, letter->id, BOT_EREFUSED);
}

/* A host that died, or forgot what it was asked, will not answer. */
static void
keeper_check_start(struct keeper *k)
{
    if (!k->orphan.starting)
        return;
    bool late = keeper_now_ns(k) - k->start_ns >= START_MS * NS_PER_MS;
    bool gone = sim.machines[SIM_AGENTS][k->start_host].life != k->start_life || !failover_is_up(k->start_host);
    if (late || gone)
        keeper_read_started(k, &(struct letter){ .id = k->start_id, .result = BOT_EUNKNOWN });
}

/* --- the daemon ------------------------------------------------------------------------------------------------------- */

static void
keeper_read(struct keeper *k, const struct letter *letter)
{
    switch (letter->news) {
    case N_NETWORK: keeper_read_network(k, letter); break;
    case N_VOLUME_ADDED: keeper_volume_added(k, letter->volume); break;
    case N_VOLUME_GONE: keeper_volume_gone(k, letter->volume); break;
    case N_EVENT: keeper_read_event(k, letter); break;
    case N_ABSENT:
        if (k->peers[letter->about].known)      /* it may be for the botellad before us */
            words_absent(&k->peers[letter->about].words, letter->volume, letter->until_ns, keeper_now_ns(k));
        break;
    case N_RECOVERED:
        if (k->peers[letter->about].calls[letter->volume])
            keeper_answered(k, &k->peers[letter->about], letter->volume, letter->result);
        break;
    case N_LISTED: keeper_read_listing(k, &letter->listing); break;
    case N_START: keeper_read_start(k, letter); break;
    case N_STARTED: keeper_read_started(k, letter); break;
    }
}

/* Returns whether nothing is to be decided soon. */
static bool
keeper_tick(struct keeper *k)
{
    uint64_t now_ns = keeper_now_ns(k);
    bool look = now_ns >= k->words_ns, calm = !k->orphaned;
    if (look)
        k->words_ns = now_ns + WORDS_MS * NS_PER_MS;
    for (unsigned i = 0; i < sim.config.hosts; i++) {
        if (!k->peers[i].known)
            continue;
        keeper_feed(k, &k->peers[i], JUDGE_EV_TICK);
        calm = calm && k->peers[i].judge.state != JUDGE_SUSPECT;
        if (look)
            words_look(&k->peers[i].words, now_ns);
        else
            words_ask(&k->peers[i].words);
        calm = calm && !arbiter_asks(&k->peers[i].words.arbiter);
    }
    keeper_check_start(k);
    if (k->volumes[0].known && !k->listing && now_ns >= k->list_ns)
        keeper_look_at_guest(k);
    return calm;
}

static void *
keeper_main(void *arg)
{
    struct keeper *k = arg;
    k->fiber = fiber_self();
    for (unsigned v = 0; v < sim.config.volumes; v++)
        keeper_volume_added(k, v);
    for (;;) {
        if (k->first != k->last && sim_chance(30))
            fiber_wait(fiber_now_ns() + sim_between_ns(0, 50000));     /* it has something else to do */
        while (k->first != k->last) {
            struct letter letter = k->inbox[k->first];
            k->first = (k->first + 1) % INBOX_MAX;
            keeper_read(k, &letter);
        }
        bool calm = keeper_tick(k);
        uint64_t until_ns = fiber_now_ns() + (calm ? CALM_MS : TICK_MS) * SIM_MS / keeper_scale();
        while (k->first == k->last && fiber_now_ns() < until_ns)
            fiber_wait(until_ns);
    }
    return NULL;
}

bool
failover_is_up(unsigned host)
{
    return sim.machines[SIM_AGENTS][host].up;
}

void
failover_start(unsigned host)
{
    unsigned from = fiber_enter(SIM_AGENTS);
    struct keeper *k = &keepers[host];
    assert(!sim.hosts[host].up);
    memset(k, 0, offsetof(struct keeper, inbox));
    k->first = k->last = 0;
    k->host = host;
    sim.hosts[host].up = true;
    sim.hosts[host].life = ++sim.lives;
    TRACE("host %u: botellad begins", host);
    verdict_keeper_begins(host);
    fiber_begin((int)host, "keeper", keeper_main, k);
    for (unsigned i = 0; i < sim.config.hosts; i++)
        if (i != host)
            network_say_again(host, i);
    (void)fiber_enter(from);
}

void
failover_kill(unsigned host)
{
    unsigned from = fiber_enter(SIM_AGENTS);
    if (sim.hosts[host].up) {
        TRACE("host %u: botellad is gone", host);
        fiber_kill((int)host);
        sim.hosts[host].up = false;
        keepers[host].fiber = NULL;
    }
    (void)fiber_enter(from);
}

bool
failover_shares_first(unsigned host, unsigned about)
{
    const struct peer *peer = &keepers[host].peers[about];
    return peer->known && words_share_first(&peer->words);
}

bool
failover_has_room(void)
{
    for (unsigned i = 0; i < sim.config.hosts; i++)
        if (sim.machines[0][i].wanted_up && !(sim.config.small >> i & 1))
            return true;
    return false;
}

void
failover_reset(void)
{
    next_start = 0;                 /* what a keeper knows is forgotten when it begins */
}
