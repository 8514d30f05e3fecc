/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * place.h for guests that are described in JSON, as hosts exchange them.  No I/O.  A *spec* is
 *
 *      { guest, uuid, volume: UUID, zone, memory_bytes, restart, priority, order, delay_ms, limit,
 *        hosts, together, apart,       lists separated by commas; absent if empty
 *        networks: [NAME],             of its NICs; absent if it has none
 *        avoid: HOST,                  optional: only if there is no other host
 *        unfit: { HOST: [{ text }] } } optional: what hosts have said against it
 *
 * A *resident* is the spec of a guest that has a host, with "host".
 */
#ifndef BOTELLA_MIGRATE_PLACING_H
#define BOTELLA_MIGRATE_PLACING_H

#include "base/err.h"
#include "hypervisor/conf/guest_conf.h"
#include "hypervisor/launch/start_pace.h"
#include "migrate/place.h"

#include <jansson.h>

struct place_names;

struct placing_input {
    struct place_host *hosts;
    size_t host_count;
    const json_t *residents; /* an array; with "pending", its host does not count its memory yet */
    bool moves;
    /* Returns the hosts, as bits, that do not have the volume with this UUID.  May be NULL. */
    uint64_t (*lacking)(void *arg, const char *volume);
    void *arg;
    /* Whether the guest would lack an uplink on that host.  It also gets 'arg', and may be NULL. */
    bool (*is_cut_off)(void *arg, const char *host, const json_t *spec);
};

/* Returns the spec of a guest, or NULL without memory. */
json_t *placing_spec(const struct guest_conf *conf, const char *volume, const char *zone);
/* Returns the part of a spec that `set` changes while the guest runs: "restart" to "apart". */
json_t *placing_policy(const struct guest_conf *conf);
/* Replaces that part of 'spec'. */
void placing_set_policy(json_t *spec, const json_t *policy);
/* Whether two specs are of one guest. */
bool placing_is_same(const json_t *a, const json_t *b);
/* Whether one of two guests names the other in 'rule': "together" or "apart". */
bool placing_are_related(const json_t *a, const json_t *b, const char *rule);
/* Describes a guest, but for what depends on the hosts; the result points into the arguments. */
void placing_describe(json_t *spec, struct place_names *names, struct place_guest *ret_guest);
/* Describes the start of a placed guest; the result points into 'spec'. */
struct pace_item placing_pace(const json_t *spec);

/* Sets "to" or "why" (the other is null) and "split" in each of 'specs', and "risk" if a guest
 * lacks an uplink there.  Sorts them: by priority if they move, else in start order.  Returns 0 or
 * -ENOMEM. */
int placing_run(json_t *specs, const struct placing_input *input) BOT_CHECK_RESULT;

#endif
