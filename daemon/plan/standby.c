/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/plan/standby.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/json_member.h"
#include "base/text.h"
#include "daemon/plan/fit_private.h"
#include "daemon/state/table.h"
#include "hypervisor/launch/guest_prestart.h"
#include "migrate/failover.h"

#include <stdio.h>
#include <string.h>

#define KNOWN_MAX 2048
#define DEFINITION_MAX 32768
#define FORGET_MS 300000 /* a definition that no plan uses */

/* A guest that another host's plan may send here. */
struct standby_guest {
    struct standby_guest *next;
    char key[INVENTORY_KEY_SIZE]; /* VOLUME/GUEST */
    uint64_t asked_ms;
    bool prestarted;   /* as of the last tick */
    char *cold;        /* why it is not; NULL: no tick has said */
    char definition[]; /* its guest.conf */
};

static bool
is_standby(const struct guests *guests)
{
    return guests->agent->host.self && guests->agent->host.self->standby;
}

static void
forget(struct standby *standby, struct standby_guest **link)
{
    struct standby_guest *known = *link;
    *link = known->next;
    standby->known_count--;
    free(known->cold);
    free(known);
}

void
standby_clear(struct standby *standby)
{
    while (standby->known)
        forget(standby, &standby->known);
}

/* Returns the link to the guest 'key', or else the end of the list. */
static struct standby_guest **
find_link(struct standby *standby, const char *key)
{
    struct standby_guest **link = &standby->known;
    while (*link && strcmp((*link)->key, key) != 0)
        link = &(*link)->next;
    return link;
}

/* Returns NULL if there is no room.  A guest whose definition has changed counts as a new one. */
static struct standby_guest *
remember(struct standby *standby, const char *key, const char *definition)
{
    struct standby_guest **link = find_link(standby, key);
    if (*link && strcmp((*link)->definition, definition) == 0)
        return *link;
    if (*link)
        forget(standby, link);

    size_t length = strlen(definition);
    if (standby->known_count >= KNOWN_MAX || length > DEFINITION_MAX)
        return NULL;
    struct standby_guest *known = calloc(1, sizeof *known + length + 1);
    if (!known)
        return NULL;
    text_copy(known->key, key);
    memcpy(known->definition, definition, length + 1);

    *find_link(standby, key) = known;
    standby->known_count++;
    return known;
}

static json_t *
answer_cold(const char *why)
{
    return json_pack("{s:b, s:o}", "prestarted", false, "cold", rpc_json_text(why));
}

json_t *
standby_asked(struct guests *guests, const char *volume, const char *name, const char *definition)
{
    if (!is_standby(guests) || text_check_name(name) || !definition)
        return json_null();

    char key[INVENTORY_KEY_SIZE];
    snprintf(key, sizeof key, "%.36s/%.63s", volume, name);
    struct standby_guest *known = remember(&guests->fit->standby, key, definition);
    if (!known)
        return answer_cold("too many or too large definitions");

    known->asked_ms = clock_now_ms();
    if (known->prestarted)
        return json_pack("{s:b}", "prestarted", true);
    return answer_cold(known->cold ? known->cold : PRESTART_PENDING);
}

/* The last report of a host outlasts its recovery. */
static bool
is_member(const struct volume *volume, const char *host)
{
    for (unsigned i = 0; i < VOLUME_SLOTS_MAX; i++)
        if (volume->slots[i].active && strcmp(volume->slots[i].host, host) == 0)
            return true;
    return false;
}

/* Returns whether some host's plan sends the guest 'key' here, and then fills in 'request'. */
static bool
is_planned(const struct guests *guests, const struct inventory_table *table, const char *key,
           struct prestart_request *request)
{
    char uuid[37];
    snprintf(uuid, sizeof uuid, "%.36s", key);
    const struct volume *volume = volumes_find(guests->agent->volumes, uuid);

    for (size_t i = 0; volume && i < table->host_count; i++) {
        const json_t *told = table->hosts[i].reported.guests;
        const json_t *plan = json_object_get(json_object_get(told, key), "plan");
        if (!json_says(plan, "to", table->self) || !is_member(volume, table->hosts[i].name))
            continue;

        request->name = strchr(key, '/') + 1;
        request->volume = volume->mount_point;
        request->priority = (unsigned)json_number(plan, "priority");
        return true;
    }
    return false;
}

void
standby_tick(struct guests *guests, const struct inventory_table *table)
{
    struct standby *standby = &guests->fit->standby;
    if (fit_is_stopped(guests->fit) || failover_is_busy(guests->failover))
        return;
    CLEANUP_FREE struct prestart_request *requests = calloc(standby->known_count + 1,
                                                            sizeof *requests);
    if (!requests)
        return;

    standby->planned = 0;
    for (struct standby_guest **link = &standby->known; *link;) {
        struct standby_guest *known = *link;
        known->prestarted = false;
        free(known->cold);
        known->cold = NULL;

        struct prestart_request *request = &requests[standby->planned];
        *request = (struct prestart_request){ .definition = known->definition, .context = known };
        if (is_standby(guests) && is_planned(guests, table, known->key, request)) {
            standby->planned++;
        } else if (clock_now_ms() - known->asked_ms > FORGET_MS) {
            forget(standby, link);
            continue;
        }
        link = &known->next;
    }

    standby->ready = 0;
    prestart_follow(guests->host, requests, standby->planned, standby->budget_bytes);

    for (unsigned i = 0; i < standby->planned; i++) {
        struct standby_guest *known = requests[i].context;
        if (requests[i].cold) {
            known->cold = strdup(requests[i].cold);
        } else {
            known->prestarted = true;
            standby->ready++;
        }
    }
}

json_t *
standby_status(const struct guests *guests)
{
    const struct standby *standby = &guests->fit->standby;
    if (!is_standby(guests))
        return NULL;

    return json_pack("{s:I, s:I, s:i, s:i}", "budget_bytes", (json_int_t)standby->budget_bytes,
                     "used_bytes", (json_int_t)standby->ready * PRESTART_BYTES, "planned",
                     (int)standby->planned, "ready", (int)standby->ready);
}
