/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/health/isolation.h"

#include "base/clock.h"
#include "base/json_member.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"
#include "daemon/health/isolation_step.h"
#include "daemon/health/taker.h"
#include "daemon/inventory/inventory.h"
#include "daemon/plan/plan.h"
#include "daemon/zones/uplinks.h"
#include "daemon/zones/zones.h"
#include "hypervisor/conf/guest_drill.h"
#include "hypervisor/files/guest_memory.h"
#include "hypervisor/guest_outage.h"
#include "migrate/failover.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

static_assert(ISOLATION_HOST_SIZE >= ROSTER_NAME_SIZE);

/* A guest of this host that nobody can reach, or that is leaving for that reason. */
struct stranded {
    struct stranded *next;
    char name[GUEST_NAME_SIZE], volume[37];
    struct isolation_state state;
    struct rpc_request *saving; /* our guest.suspend */
    bool is_abandoned;          /* botellad is ending, and on_saved() frees this */
};

struct isolation {
    struct guests *guests;
    struct letters *letters;
    struct taker *taker;
    struct stranded *list;
};

/* --- facts ------------------------------------------------------------------------------------ */

/* Returns NULL if it is down here. */
static struct guest *
guest_of(const struct isolation *isolation, const struct stranded *it)
{
    struct guest *guest = guest_find(isolation->guests->host, it->name);
    const struct volume *volume = guest ? guests_volume_of(isolation->guests, guest) : NULL;
    return volume && strcmp(volume->uuid, it->volume) == 0 && !guest_is_down(guest) ? guest : NULL;
}

static struct uplink_count
uplinks_of(struct guests *guests, const struct guest *guest)
{
    const struct volume *volume = guests_volume_of(guests, guest);
    const struct qemu_config *running = guest_resolved(guest);
    const struct guest_conf *conf = running ? &running->conf : guest_conf(guest);
    return zones_count_uplinks(guests->agent, volume->zone, conf);
}

static bool
is_unreachable(struct guests *guests, const struct guest *guest)
{
    if (!guests_volume_of(guests, guest) || guest_is_down(guest))
        return false;
    if (guest_lacks_only_lease(guest))
        return true;

    const struct uplink_count uplinks = uplinks_of(guests, guest);
    return uplinks.down && !uplinks.up;
}

/* This host must be able to take it back, in case the taker fails. */
static bool
may_leave(struct guests *guests, const struct guest *guest, const struct inventory_entry *entry)
{
    const struct volume *volume = guests_volume_of(guests, guest);
    const struct qemu_config *running = guest_resolved(guest);
    char why[GUEST_WHY_SIZE];

    if (!running || guest_stays(guest) || guest_memory_check(running, why, sizeof why))
        return false;
    if (guest_gives_way(&running->conf) || uplinks_zone_stays(guests->agent, volume->zone))
        return false;
    if (!entry || !json_flag(entry->guest.placement, "restart"))
        return false;
    if (!failover_is_armed(guests->failover) || guest_host_is_open(guests->host, why, sizeof why))
        return false;
    return !guests_may_start_itself(guests, volume->mount_point, &running->conf, why, sizeof why);
}

/* Returns NULL if that host has left the guest's volume, or has been recovered. */
static const struct volume_slot *
slot_of(const struct agent *agent, const struct stranded *it, const char *name)
{
    const struct volume *volume = volumes_find(agent->volumes, it->volume);
    const struct roster_host *host = roster_find(agent->host.roster, name);
    int slot = host && volume ? volume_slot_of(volume, host->uuid) : -1;
    return slot < 0 ? NULL : &volume->slots[slot];
}

/* Returns the answer of 'host' if that accepts the guest, else NULL. */
static const json_t *
acceptance(const struct isolation *isolation, const struct stranded *it, const char *host)
{
    const struct agent *agent = isolation->guests->agent;
    const struct volume_slot *slot = slot_of(agent, it, host);
    if (!slot || slot->late)
        return NULL;

    const struct volume *volume = volumes_find(agent->volumes, it->volume);
    const json_t *letter = json_object_get(letters_on(isolation->letters, volume), host);
    const json_t *answer = json_object_get(json_object_get(letter, "accepts"), agent->host.name);
    uint64_t asked_ms = (uint64_t)json_number(answer, "asked_ms");
    if (!isolation_is_fresh(&it->state, asked_ms, clock_now_ms()))
        return NULL;
    return json_array_has_text(json_object_get(answer, "guests"), it->name) ? answer : NULL;
}

/* The guests leave for one host at a time, which keeps their groups together.  Returns the host
 * that accepts the most, or NULL. */
static const char *
choose_taker(const struct isolation *isolation)
{
    const struct roster *roster = isolation->guests->agent->host.roster;
    const char *best = NULL;
    unsigned most = 0;

    for (unsigned i = 0; isolation->list && i < roster->host_count; i++) {
        unsigned count = 0;
        for (const struct stranded *it = isolation->list; it; it = it->next)
            count += acceptance(isolation, it, roster->hosts[i].name) != NULL;
        if (count > most) {
            most = count;
            best = roster->hosts[i].name;
        }
    }
    return best;
}

static bool
is_settled(const struct agent *agent, const struct inventory_entry *entry)
{
    if (!entry || !entry->facts)
        return true;
    if (!entry->guest.record.phase)
        return false;

    bool is_taken = entry->guest.record.alive &&
                    strcmp(entry->guest.record.owner, agent->host.name) != 0;
    return is_taken || strcmp(entry->guest.record.wanted, "running") != 0;
}

static struct isolation_facts
facts_of(const struct isolation *isolation, const struct stranded *it, const char *taker)
{
    struct guests *guests = isolation->guests;
    const struct agent *agent = guests->agent;
    const struct guest *guest = guest_of(isolation, it);
    const struct inventory_entry *entry = inventory_table_find(agent->known, it->volume, it->name);
    const json_t *answer = taker ? acceptance(isolation, it, taker) : NULL;

    struct isolation_facts facts = {
        .guest = ISOLATION_GUEST_DOWN,
        .taker = answer ? taker : NULL,
        .accepted_ms = (uint64_t)json_number(answer, "asked_ms"),
        .is_saving = it->saving,
        .has_lost_taker = !slot_of(agent, it, it->state.taker),
        .is_settled = is_settled(agent, entry),
    };
    if (!guest)
        return facts;

    const struct guest_machine *machine = guest_machine(guest);
    bool would_run = machine->state == GUEST_PAUSED && machine->paused_by == GUEST_PAUSED_STORAGE &&
                     guest_lacks_only_lease(guest);
    bool runs = machine->state == GUEST_RUNNING || would_run;
    facts.guest = runs ? ISOLATION_GUEST_RUNS : ISOLATION_GUEST_BUSY;
    facts.is_unreachable = is_unreachable(guests, guest);
    facts.may_leave = may_leave(guests, guest, entry);
    return facts;
}

/* --- actions ---------------------------------------------------------------------------------- */

static void
on_saved(void *arg, const struct rpc_answer *answer)
{
    struct stranded *it = arg;
    it->saving = NULL;

    if (it->is_abandoned)
        free(it);
    else if (answer->error)
        log_warn("guest %s stays on this host: %s", it->name, answer->message);
}

static void
suspend(struct agent *agent, struct stranded *it)
{
    const struct rpc_peer peer = { .kind = RPC_PEER_LOCAL, .uid = geteuid(), .user = "botellad" };
    char by[RUN_RECORD_BY_SIZE];
    json_t *args = json_pack("{s:s, s:s, s:s}", "guest", it->name, "volume", it->volume,
                             "stopped_by", run_record_parked_on(it->state.taker, by));

    log_note("guest %s: suspending it for host %s, as this host has lost its networks", it->name,
             it->state.taker);
    rpc_verbs_call(agent->verbs, "guest.suspend", args, &peer,
                   &(struct rpc_callback){ .done = on_saved, .data = it }, &it->saving);
}

/* Returns false if the guest is to be forgotten. */
static bool
step(struct isolation *isolation, struct stranded *it, const struct isolation_facts *facts,
     uint64_t now_ms)
{
    struct agent *agent = isolation->guests->agent;

    switch (isolation_step(&it->state, facts, now_ms)) {
    case ISOLATION_WAIT:
        break;
    case ISOLATION_SUSPEND:
        suspend(agent, it);
        break;
    case ISOLATION_CANCEL:
        (void)rpc_request_cancel(it->saving);
        break;
    case ISOLATION_FORGET:
        return false;
    }

    if (it->state.phase == ISOLATION_LEFT)
        inventory_refresh(agent->inventory, it->volume, it->name);
    return true;
}

/* --- the tick --------------------------------------------------------------------------------- */

static void
notice_guest(void *arg, struct guest *guest)
{
    struct isolation *isolation = arg;
    if (!is_unreachable(isolation->guests, guest))
        return;

    struct stranded **link = &isolation->list;
    while (*link && guest_of(isolation, *link) != guest)
        link = &(*link)->next;
    if (*link)
        return;

    struct stranded *it = calloc(1, sizeof *it);
    if (!it)
        return; /* The next tick tries again. */
    text_copy(it->name, guest_name(guest));
    text_copy(it->volume, guests_volume_of(isolation->guests, guest)->uuid);
    *link = it;
}

/* Returns NULL if the guest has ended since the step. */
static json_t *
offer_of(const struct isolation *isolation, const struct stranded *it)
{
    const struct guest *guest = guest_of(isolation, it);
    if (!guest)
        return NULL;

    json_auto_t *question = plan_question(isolation->guests->plan, guest, FIT_MIGRATE);
    const struct uplink_count uplinks = uplinks_of(isolation->guests, guest);
    return json_pack("{s:O, s:O, s:I, s:b}", "conf", json_object_get(question, "conf"), "running",
                     json_object_get(question, "running"), "unreachable_ms",
                     (json_int_t)(clock_now_ms() - it->state.unreachable_ms), "has_uplinks",
                     uplinks.up || uplinks.down);
}

static json_t *
write_letter(void *arg, const struct volume *volume)
{
    const struct isolation *isolation = arg;
    json_auto_t *offers = json_array();
    json_auto_t *leaving = json_array();
    json_auto_t *letter = json_object();

    for (const struct stranded *it = isolation->list; it; it = it->next) {
        if (strcmp(it->volume, volume->uuid) != 0)
            continue;
        if (it->state.phase == ISOLATION_OFFERED)
            json_array_append_new(offers, offer_of(isolation, it));
        else if (isolation_is_leaving(&it->state))
            json_array_append_new(leaving, json_string(it->name));
    }

    if (json_array_size(offers)) {
        json_object_set(letter, "offers", offers);
        json_object_set_new(letter, "asked_ms", json_integer((json_int_t)clock_now_ms()));
    }
    if (json_array_size(leaving))
        json_object_set(letter, "leaving", leaving);
    json_object_set(letter, "accepts", taker_accepts(isolation->taker, volume));
    return json_object_size(letter) ? json_incref(letter) : NULL;
}

void
isolation_tick(struct isolation *isolation)
{
    guest_host_each(isolation->guests->host, notice_guest, isolation);

    uint64_t now_ms = clock_now_ms();
    const char *taker = choose_taker(isolation);
    bool some_leave = false;
    for (const struct stranded *it = isolation->list; it; it = it->next)
        some_leave |= isolation_is_leaving(&it->state);

    for (struct stranded **link = &isolation->list; *link;) {
        struct stranded *it = *link;
        struct isolation_facts facts = facts_of(isolation, it, taker);
        facts.others_leave = some_leave;

        if (step(isolation, it, &facts, now_ms)) {
            link = &it->next;
        } else {
            *link = it->next;
            free(it);
        }
    }

    taker_tick(isolation->taker, isolation->letters);
    letters_tick(isolation->letters, write_letter, isolation);
}

int
isolation_open(struct guests *guests, struct isolation **ret_isolation)
{
    struct isolation *isolation = malloc(sizeof *isolation);
    if (!isolation)
        return -ENOMEM;

    *isolation = (struct isolation){
        .guests = guests,
        .letters = letters_open(guests->agent),
        .taker = taker_open(guests),
    };
    if (!isolation->letters || !isolation->taker) {
        isolation_close(isolation);
        return -ENOMEM;
    }

    *ret_isolation = isolation;
    return 0;
}

void
isolation_close(struct isolation *isolation)
{
    while (isolation->list) {
        struct stranded *it = isolation->list;
        isolation->list = it->next;
        it->is_abandoned = true;
        if (!it->saving)
            free(it);
    }

    taker_close(isolation->taker);
    letters_close(isolation->letters);
    free(isolation);
}
