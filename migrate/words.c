/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which volume is told the network's word that a host is silent: carries out what arbiter_step.h says, with what the volumes'
 * daemons tell of their slots.
 */
#include "migrate/failover_private.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/text.h"

#include <string.h>

#define ASKED_IN_SUSPECT 4      /* so often in that time the arbiter's daemon is asked whether what was won still stands */

static void
step(struct peer *peer, const struct arbiter_event *event, uint64_t now_ns)
{
    arbiter_step(&peer->arbiter, event, now_ns);
}

/* --- what a volume was told ------------------------------------------------------------------------------------------- */

static int
told_at(const struct peer *peer, const char *volume)
{
    for (unsigned i = 0; i < peer->told_count; i++)
        if (strcmp(peer->told[i].volume, volume) == 0)
            return (int)i;
    return -1;
}

static void
forget(struct peer *peer, const struct volume *volume)
{
    int at = told_at(peer, volume->uuid);
    if (at >= 0)
        memmove(&peer->told[at], &peer->told[at + 1], (--peer->told_count - (unsigned)at) * sizeof peer->told[0]);
}

static void
answered(void *data, const struct rpc_answer *answer)
{
    (void)data;
    if (answer->error)
        log_warn("a volume did not accept a host's network state: %s", answer->message);
}

/* Tells 'volume' that the host is silent until 'until_ns'; 0: that it is not. */
static bool
send_word(struct volume *volume, const char *host, const char *host_uuid, uint64_t until_ns)
{
    const struct rpc_callback callback = { .done = answered };
    json_t *word = json_pack("{s:s, s:b}", "host_uuid", host_uuid, "silent", until_ns != 0);
    if (until_ns != 0 && until_ns != ARBITER_ALWAYS)
        json_object_set_new(word, "until_ns", json_integer((json_int_t)until_ns));
    int error = volume_call(volume, "network", word, FAILOVER_CALL_MS, &callback);
    if (error)
        log_warn("volume %s cannot be told that %s is %s", volume->label, host, until_ns ? "silent" : "heard");
    return !error;
}

static void
tell_volume(struct peer *peer, struct volume *volume, uint64_t until_ns)
{
    if (!send_word(volume, peer->name, peer->uuid, until_ns))
        return;                     /* tried again at the next look */
    forget(peer, volume);
    if (until_ns == 0)
        return;
    text_copy(peer->told[peer->told_count].volume, volume->uuid);
    peer->told[peer->told_count++].until_ns = until_ns;
}

static uint64_t
told_until_ns(const struct peer *peer, const struct volume *volume)
{
    int at = told_at(peer, volume->uuid);
    return at < 0 ? 0 : peer->told[at].until_ns;
}

/* --- who is a member where ---------------------------------------------------------------------------------------------- */

static struct volume *
find_volume(const struct failover *failover, const char *uuid)
{
    struct volume *volume = volumes_first(failover->config.volumes);
    while (volume && !(volume->known && strcmp(volume->uuid, uuid) == 0))
        volume = volume->next;
    return volume;
}

/* What the volume's slots say of 'peer'. */
static void
look_at_slots(struct peer *peer, const struct volume *volume, uint64_t now_ns)
{
    int slot = volume_slot_of(volume, peer->uuid);
    struct arbiter_event event = { .kind = slot < 0 ? ARBITER_EV_LEFT : ARBITER_EV_MEMBER, .volume = volume->uuid };
    if (slot >= 0) {
        event.slot = (unsigned)slot;
        event.generation = volume->slots[slot].generation;
        step(peer, &event, now_ns);
        return;
    }
    /* A free slot has the generation of its next life; how the last one ended is told by events, if we were there to hear. */
    for (event.slot = 0; event.slot < VOLUME_SLOTS_MAX; event.slot++) {
        event.generation = volume->slots[event.slot].generation;
        if (event.generation && strcmp(volume->slots[event.slot].host_uuid, peer->uuid) == 0)
            step(peer, &event, now_ns);
    }
}

static void
look(struct peer *peer, uint64_t now_ns)
{
    struct failover *failover = peer->failover;
    for (struct volume *volume = volumes_first(failover->config.volumes); volume; volume = volume->next)
        if (volume->known && !volume->lost && !volume->read_only && volume->self_slot >= 0)
            look_at_slots(peer, volume, now_ns);
    for (unsigned i = 0; i < peer->arbiter.count; i++)
        if (!find_volume(failover, peer->arbiter.stakes[i].volume))
            step(peer, &(struct arbiter_event){ .kind = ARBITER_EV_UNMOUNTED, .volume = peer->arbiter.stakes[i].volume }, now_ns);
    step(peer, &(struct arbiter_event){ .kind = ARBITER_EV_TICK }, now_ns);
}

/* --- whether what was won still stands --------------------------------------------------------------------------------- */

static void
sure(void *data, const struct rpc_answer *answer)
{
    struct peer *peer = data;
    json_int_t until_ns = answer->error ? 0 : json_integer_value(json_object_get(answer->result, "until_ns"));
    const struct arbiter_event event = { .kind = ARBITER_EV_SURE, .volume = peer->asked, .until_ns = (uint64_t)until_ns };
    uint64_t now_ns = clock_now_ns();
    step(peer, &event, now_ns);
    peer->asked[0] = '\0';
    if (!peer->failover->stopped)
        failover_words(peer, now_ns);
}

void
failover_words_ask(struct peer *peer, uint64_t now_ns)
{
    const char *uuid = arbiter_asks(&peer->arbiter);
    struct volume *volume = uuid && !peer->asked[0] && now_ns >= peer->ask_ns ? find_volume(peer->failover, uuid) : NULL;
    if (!volume)
        return;
    const struct rpc_callback callback = { .done = sure, .data = peer };
    peer->ask_ns = now_ns + volume->suspect_ms * NS_PER_MS / ASKED_IN_SUSPECT;
    text_copy(peer->asked, volume->uuid);
    if (volume_call(volume, "host.absent", json_pack("{s:s}", "host_uuid", peer->uuid), volume->suspect_ms, &callback))
        peer->asked[0] = '\0';      /* what was said runs out */
}

void
failover_words(struct peer *peer, uint64_t now_ns)
{
    if (!peer->uuid[0])
        return;
    look(peer, now_ns);
    for (struct volume *volume = volumes_first(peer->failover->config.volumes); volume; volume = volume->next) {
        uint64_t until_ns = volume->known ? arbiter_word(&peer->arbiter, volume->uuid) : 0, told_ns = told_until_ns(peer, volume);
        if (volume->known && !volume->lost && until_ns != told_ns && (told_ns || peer->told_count < ARBITER_VOLUMES_MAX))
            tell_volume(peer, volume, until_ns);
    }
    failover_words_ask(peer, now_ns);
}

void
failover_words_added(struct peer *peer, struct volume *volume, uint64_t now_ns)
{
    forget(peer, volume);
    failover_words(peer, now_ns);
    /* The botellad before us may have said otherwise, and nobody would ever take that back. */
    if (peer->uuid[0] && told_at(peer, volume->uuid) < 0)
        tell_volume(peer, volume, 0);
}

/* A slot that is being recovered becomes active again if the array loses that write.  The volume ignores free slots. */
void
failover_words_clear_unknown(struct failover *failover, struct volume *volume)
{
    for (unsigned i = 0; i < VOLUME_SLOTS_MAX; i++) {
        const char *host = volume->slots[i].host, *uuid = volume->slots[i].host_uuid;
        const struct peer *peer = failover_peer(failover, host);
        if (!volume->slots[i].active && host[0] && uuid[0] && strcmp(host, failover->self) != 0 && !(peer && peer->uuid[0]))
            (void)send_word(volume, host, uuid, 0);
    }
}

void
failover_words_network(struct peer *peer, bool silent, uint64_t now_ns)
{
    step(peer, &(struct arbiter_event){ .kind = silent ? ARBITER_EV_SILENT : ARBITER_EV_HEARD }, now_ns);
    failover_words(peer, now_ns);
}

void
failover_words_event(struct peer *peer, const struct volume *volume, unsigned slot, const char *what, uint64_t now_ns)
{
    struct arbiter_event event = { .kind = ARBITER_EV_LEFT, .volume = volume->uuid, .slot = slot };
    if (strcmp(what, "fenced") == 0 || strcmp(what, "recovered") == 0 || strcmp(what, "recovered_elsewhere") == 0) {
        event.kind = ARBITER_EV_RECOVERED;
        peer->ask_ns = 0;           /* the others wait for it */
    }
    if (event.kind == ARBITER_EV_RECOVERED || strcmp(what, "left") == 0)
        step(peer, &event, now_ns);
    if (strcmp(what, "joined") == 0)
        forget(peer, volume);       /* the volume was told of an earlier life */
    failover_words(peer, now_ns);
}
