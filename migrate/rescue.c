/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/rescue.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "hypervisor/guest_files.h"
#include "migrate/place_conf.h"
#include "migrate/timeline.h"
#include "migrate/unseen.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define CALL_MS      30000
#define START_MS     120000     /* until a guest's CPUs run */
#define RECOVERED_MAX 16
#define RECOVERED_MS 10000
#define GUESTS_MAX   256        /* placed at a time; the rest follows with the next look */

struct orphan {
    struct orphan *next;
    struct rescue_orphan step;
    bool unwanted;                  /* it is not to be started: only its record is to be freed */
    char host[RESCUE_NAME_MAX];     /* that it ran on, if that was recovered by us; empty: not known */
};

struct rescue {
    struct rescue_config config;
    bool stopped;
    struct orphan *orphans;
    struct looked {             /* when the guests of a volume were listed */
        char volume[37];
        uint64_t next_ns;
        bool listing;
        bool left_out;          /* the last list did not show all guests */
        json_t *unseen;         /* what it left out, if the one before did so, too (unseen.h); NULL: nothing */
    } looked[VOLUME_SLOTS_MAX];
    /* Slots that we have recovered: their guests are urgent.  They are looked for more than once, as a record's owner counts as
     * alive until the volume's daemon has read the slots again. */
    struct recovered {
        char volume[37], host[RESCUE_NAME_MAX];
        unsigned slot;
        uint64_t until_ns;      /* 0: this place is free */
    } recovered[RECOVERED_MAX];
};

/* A listing under way. */
struct listing {
    struct rescue *rescue;
    char volume[37];
};

/* A start under way, here or on another host. */
struct start {
    struct rescue *rescue;
    char guest[RESCUE_NAME_MAX], volume[37], to[RESCUE_NAME_MAX];
    char from[RESCUE_NAME_MAX];     /* the failed host; empty: not known */
};

/* --- the table --------------------------------------------------------------------------------------------------- */

static struct orphan *
find_orphan(struct rescue *rescue, const char *volume, const char *guest)
{
    struct orphan *orphan = rescue->orphans;
    while (orphan && (strcmp(orphan->step.volume, volume) != 0 || strcmp(orphan->step.guest, guest) != 0))
        orphan = orphan->next;
    return orphan;
}

static struct orphan *
get_orphan(struct rescue *rescue, const char *volume, const char *guest, uint64_t now_ns)
{
    struct orphan *orphan = find_orphan(rescue, volume, guest);
    if (orphan)
        return orphan;
    orphan = calloc(1, sizeof *orphan);
    if (!orphan)
        return NULL;
    snprintf(orphan->step.volume, sizeof orphan->step.volume, "%s", volume);
    snprintf(orphan->step.guest, sizeof orphan->step.guest, "%s", guest);
    orphan->step.since_ns = now_ns;
    orphan->next = rescue->orphans;
    rescue->orphans = orphan;
    return orphan;
}

/* Those of 'volume' that the last listing did not show are orphans no more. */
static void
forget_unseen(struct rescue *rescue, const char *volume)
{
    for (struct orphan **link = &rescue->orphans; *link;) {
        struct orphan *orphan = *link;
        if (strcmp(orphan->step.volume, volume) == 0 && !orphan->step.seen && !orphan->step.starting) {
            *link = orphan->next;
            free(orphan);
        } else {
            link = &orphan->next;
        }
    }
}

static struct looked *
get_looked(struct rescue *rescue, const char *volume)
{
    struct looked *room = NULL;
    for (size_t i = 0; i < ARRAY_SIZE(rescue->looked); i++) {
        struct looked *looked = &rescue->looked[i];
        if (strcmp(looked->volume, volume) == 0)
            return looked;
        if (!room && (!looked->volume[0] || !volumes_find(rescue->config.volumes, looked->volume)))
            room = looked;
    }
    if (room) {
        json_decref(room->unseen);
        memset(room, 0, sizeof *room);
        snprintf(room->volume, sizeof room->volume, "%s", volume);
    }
    return room;
}

/* --- starting ---------------------------------------------------------------------------------------------------- */

/* A start has ended.  After a failure the guest is wanted as before (guest_rescue()), unless somebody has stopped it meanwhile: the
 * next look at the volume tells. */
static void
start_ended(struct start *start, int error, const char *why)
{
    struct rescue *rescue = start->rescue;
    if (rescue->stopped) {          /* the next botellad, or another host, looks after it */
        free(start);
        return;
    }
    struct orphan *orphan = find_orphan(rescue, start->volume, start->guest);
    bool taken = error == BOT_ELOCKED || error == BOT_ERUNNING || error == -EBUSY;
    if (!error)
        log_note("failover: guest %s runs on %s", start->guest, start->to);
    else if (error == BOT_ESTALE)
        log_note("failover: guest %s is not started on %s: %s", start->guest, start->to, why);
    else if (error == -ENOENT)
        log_note("failover: guest %s is not started on %s: it, or a file of it, no longer exists: %s", start->guest, start->to, why);
    else
        log_err("failover: guest %s does not start on %s: %s", start->guest, start->to, why);
    if (!error)     /* also where another host has started it */
        timeline_stamp(rescue->config.times(rescue->config.context, start->from, start->guest), "running", clock_now_ns());
    if (orphan) {
        if (error)
            rescue_failed(&orphan->step, taken ? NULL : start->to, clock_now_ns());
        orphan->step.starting = false;
    }
    rescue->config.tell(rescue->config.context, "failover.guest",
                        json_pack("{s:s, s:s, s:b, s:o}", "guest", start->guest, "to", start->to, "started", error == 0, "why",
                                  rpc_json_text(error ? why : "")));
    free(start);
}

static void
started_here(void *arg, int error, const char *why)
{
    start_ended(arg, error, why);
}

static void
started_there(void *data, const struct rpc_answer *answer)
{
    start_ended(data, answer->error, answer->message);
}

/* Within a look at the guest. */
static int
start_here(struct rescue *rescue, const char *name, const char *mount_point, guest_done *done, void *arg, char *why,
           size_t why_size)
{
    struct guest *guest;
    int error = guest_get(rescue->config.guests, name, mount_point, &guest, why, why_size);
    if (error)
        return error;
    return guest_rescue(guest, "failover", done, arg, why, why_size);
}

static void
start_guest(struct rescue *rescue, struct orphan *orphan, const char *to, const struct volume *volume)
{
    char why[GUEST_WHY_SIZE] = "";
    int error = -ENOMEM;
    json_t *times = rescue->config.times(rescue->config.context, orphan->host, orphan->step.guest);
    struct start *start = calloc(1, sizeof *start);
    if (!start)
        return;
    start->rescue = rescue;
    snprintf(start->guest, sizeof start->guest, "%s", orphan->step.guest);
    snprintf(start->volume, sizeof start->volume, "%s", volume->uuid);
    snprintf(start->to, sizeof start->to, "%s", to);
    snprintf(start->from, sizeof start->from, "%s", orphan->host);
    rescue_begin(&orphan->step);
    if (times)
        json_object_set_new(times, "to", json_string(to));
    timeline_stamp(times, "start", clock_now_ns());
    log_note("failover: guest %s of %s: to be started on %s", start->guest,
             orphan->host[0] ? orphan->host : "a dead host", to);
    if (strcmp(to, rescue->config.self) == 0) {
        error = start_here(rescue, start->guest, volume->mount_point, started_here, start, why, sizeof why);
    } else {
        const struct rpc_callback callback = { .done = started_there, .data = start };
        error = rescue->config.net->call(rescue->config.net_context, to, "failover.start",
                                         json_pack("{s:s, s:s}", "guest", start->guest, "volume", volume->uuid), START_MS,
                                         &callback);
    }
    if (error)
        start_ended(start, error, why[0] ? why : bot_strerror(error));
}

/* --- placing ----------------------------------------------------------------------------------------------------- */

struct placing {
    struct place_guest guests[GUESTS_MAX];
    struct place_names names[GUESTS_MAX];
    struct place_host hosts[VOLUME_SLOTS_MAX];
    size_t guest_count, host_count;
};

/* What one guest needs, from the definition that it will be started with, as looked at. */
static bool
describe_guest(const struct rescue *rescue, const struct volume *volume, const char *name, struct place_guest *ret_guest,
               struct place_names *names, uint64_t *ret_limit)
{
    const struct guest_look *look = guest_host_looked(rescue->config.guests, volume->mount_point, name);
    if (!look || look->error || (look->conf_error && !look->restart))
        return false;
    const struct guest_conf *conf = look->restart ? look->restart : &look->conf;
    place_describe(conf, volume->zone, names, ret_guest);
    snprintf(ret_guest->name, sizeof ret_guest->name, "%s", name);
    *ret_limit = conf->failover_limit;
    return true;
}

/* Says once why a guest stays down. */
static void
stays_down(struct rescue *rescue, struct orphan *orphan, const char *reason)
{
    if (!orphan->step.told || strcmp(orphan->step.told, reason) != 0) {
        log_err("failover: guest %s stays down: %s", orphan->step.guest, reason);
        rescue->config.tell(rescue->config.context, "failover.guest",
                            json_pack("{s:s, s:b, s:s}", "guest", orphan->step.guest, "started", false, "why", reason));
    }
    orphan->step.told = reason;
    rescue_failed(&orphan->step, NULL, clock_now_ns());
}

static void
given_up(void *data, const struct rpc_answer *answer)
{
    CLEANUP_FREE char *guest = data;
    if (answer->error)
        log_warn("failover: guest %s: cannot write to its run record that it stays down: %s; retrying", guest, answer->message);
}

/* It may be what its hosts died of: the record says that it stays down, so that no other host, and no start = auto, tries. */
static void
give_up(struct rescue *rescue, struct volume *volume, struct orphan *orphan)
{
    stays_down(rescue, orphan, "failover.limit was reached: that many hosts in a row died soon after starting it, so it may be "
               "the cause; after investigating, start it with `botella start`");
    char *kept = strdup(orphan->step.guest);
    const struct rpc_callback callback = { .done = given_up, .data = kept };
    if (!kept || volume_call(volume, "guest.set_wanted", json_pack("{s:s, s:s, s:s}", "name", orphan->step.guest, "wanted", "stopped",
                                                                   "by", RUN_RECORD_GIVEN_UP), CALL_MS, &callback))
        free(kept);         /* its volume is going away; else the next look finds it again */
}

/* Has the record say no longer that this host has the guest; until it does it is tried again. */
static void
free_record(struct rescue *rescue, const struct volume *volume, struct orphan *orphan)
{
    struct guest *guest;
    char why[GUEST_WHY_SIZE] = "";
    int error = guest_get(rescue->config.guests, orphan->step.guest, volume->mount_point, &guest, why, sizeof why);
    if (!error)
        error = guest_free_record(guest, why, sizeof why);
    if (error)
        log_warn("guest %s: its stale run record cannot be released: %s", orphan->step.guest, why[0] ? why : bot_strerror(error));
    rescue_failed(&orphan->step, NULL, clock_now_ns());
}

/* A look at the definitions of guests that are due. */
struct look {
    struct rescue *rescue;
    char volume[37];
};

static void
gather(struct rescue *rescue, struct volume *volume, struct placing *placing)
{
    uint64_t limit;
    struct judge_self self = rescue->config.who(rescue->config.context);
    char why[GUEST_WHY_SIZE];
    bool closed = guest_host_is_open(rescue->config.guests, why, sizeof why);
    uint64_t now_ns = clock_now_ns();
    for (struct orphan *orphan = rescue->orphans; orphan && placing->guest_count < GUESTS_MAX; orphan = orphan->next) {
        size_t n = placing->guest_count;
        if (strcmp(orphan->step.volume, volume->uuid) != 0 || !rescue_due(&orphan->step, &self, now_ns))
            continue;
        /* Nobody wants it; or it was tried here in vain, or this host gets no guests, and others may start it. */
        if (orphan->unwanted || (orphan->step.ours && (orphan->step.tries || closed))) {
            free_record(rescue, volume, orphan);
            continue;
        }
        struct place_names *names = &placing->names[n];
        if (!describe_guest(rescue, volume, orphan->step.guest, &placing->guests[n], names, &limit)) {
            stays_down(rescue, orphan, "its guest.conf cannot be read");
            continue;
        }
        if (rescue_is_too_often(&orphan->step, limit)) {
            give_up(rescue, volume, orphan);
            continue;
        }
        if (orphan->step.ours) {
            names->list[0] = rescue->config.self;
            names->list[1] = NULL;
            placing->guests[n].hosts = names->list;
        }
        placing->guests[n].avoid = orphan->step.avoid[0] ? orphan->step.avoid : NULL;
        placing->guest_count++;
    }
}

static void
place_and_start(void *arg)
{
    CLEANUP_FREE struct look *look = arg;
    struct rescue *rescue = look->rescue;
    if (rescue->stopped)
        return;
    struct volume *volume = volumes_find(rescue->config.volumes, look->volume);
    CLEANUP_FREE struct placing *placing = calloc(1, sizeof *placing);
    if (!placing || !volume || volume->lost)
        return;
    gather(rescue, volume, placing);
    if (!placing->guest_count)
        return;
    placing->host_count = rescue->config.hosts(rescue->config.context, volume, placing->hosts, VOLUME_SLOTS_MAX);
    place_guests(placing->guests, placing->guest_count, placing->hosts, placing->host_count);
    log_note("failover: volume %s: %zu guests need a host", volume->label, placing->guest_count);
    for (size_t n = 0; n < placing->guest_count; n++) {
        const struct place_guest *guest = &placing->guests[n];
        struct orphan *orphan = find_orphan(rescue, volume->uuid, guest->name);
        if (orphan && guest->host >= 0)
            start_guest(rescue, orphan, placing->hosts[guest->host].name, volume);
        else if (orphan)
            stays_down(rescue, orphan, guest->reason);
    }
}

/* Looks at the definitions of what is due; the rest follows from there. */
static void
look_at_due(struct rescue *rescue, const struct volume *volume)
{
    struct judge_self self = rescue->config.who(rescue->config.context);
    const char *names[GUESTS_MAX];
    size_t count = 0;
    uint64_t now_ns = clock_now_ns();
    for (const struct orphan *orphan = rescue->orphans; orphan && count < GUESTS_MAX; orphan = orphan->next)
        if (strcmp(orphan->step.volume, volume->uuid) == 0 && rescue_due(&orphan->step, &self, now_ns))
            names[count++] = orphan->step.guest;
    struct look *look = count ? calloc(1, sizeof *look) : NULL;
    if (!look)
        return;
    look->rescue = rescue;
    snprintf(look->volume, sizeof look->volume, "%s", volume->uuid);
    if (guest_host_look(rescue->config.guests, volume->mount_point, names, count, place_and_start, look))
        free(look);
}

/* --- listing ----------------------------------------------------------------------------------------------------- */

static bool
is_alive(const json_t *host)
{
    return json_is_object(host) && json_is_true(json_object_get(host, "alive"));
}

/* The record says that we run it, but its daemon has not taken it, or we know of no reason why it has: an earlier botellad ended while it
 * started or ended the guest. */
static bool
is_left_behind(const struct rescue *rescue, const struct volume *volume, const json_t *entry)
{
    const char *phase = rpc_args_text(entry, "phase"), *name = rpc_args_text(entry, "name");
    if (!json_is_true(json_object_get(entry, "mine")) || !phase || strcmp(phase, "held") != 0 ||
        json_is_true(json_object_get(entry, "changing")))       /* its daemon needs it itself */
        return false;
    const struct guest *guest = name ? guest_find(rescue->config.guests, name) : NULL;
    bool used = guest && strcmp(guest_volume(guest), volume->mount_point) == 0 && guest_uses_record(guest);
    return !used || !json_is_true(json_object_get(entry, "held"));
}

static bool
is_wanted(const json_t *guest)
{
    const char *wanted = rpc_args_text(guest, "wanted");
    return wanted && strcmp(wanted, "running") == 0;
}

static bool
is_nobodys(const json_t *guest)
{
    return !is_alive(json_object_get(guest, "owner")) && !is_alive(json_object_get(guest, "other"));
}

/* Is it one of those that we have recovered the host of? */
static void
mark_urgent(struct rescue *rescue, struct orphan *orphan, const json_t *owner, uint64_t now_ns)
{
    for (size_t i = 0; json_is_object(owner) && i < RECOVERED_MAX; i++) {
        const struct recovered *recovered = &rescue->recovered[i];
        if (recovered->until_ns <= now_ns || strcmp(recovered->volume, orphan->step.volume) != 0 ||
            json_integer_value(json_object_get(owner, "slot")) != recovered->slot)
            continue;
        orphan->step.urgent = true;
        snprintf(orphan->host, sizeof orphan->host, "%s", recovered->host);
    }
}

/* Tells what the list of 'volume' leaves out, once.  Not the first time: a host that has just died may hold the folders of some guests until it
 * is recovered. */
static void
keep_unseen(struct rescue *rescue, struct looked *looked, const struct volume *volume, const struct rpc_answer *answer)
{
    json_t *unseen = unseen_in(volume->label, answer);
    bool again = looked->left_out;
    looked->left_out = unseen != NULL;
    if (!again) {
        json_decref(unseen);
        unseen = NULL;
    }
    if (unseen && !json_equal(unseen, looked->unseen))
        rescue->config.tell(rescue->config.context, "failover.unseen", json_incref(unseen));
    json_decref(looked->unseen);
    looked->unseen = unseen;
}

static void
listed(void *data, const struct rpc_answer *answer)
{
    CLEANUP_FREE struct listing *listing = data;
    struct rescue *rescue = listing->rescue;
    if (rescue->stopped)
        return;
    struct volume *volume = volumes_find(rescue->config.volumes, listing->volume);
    struct looked *looked = get_looked(rescue, listing->volume);
    uint64_t now_ns = clock_now_ns();
    const json_t *item;
    size_t i;
    if (looked)
        looked->listing = false;
    if (looked && volume && !volume->lost)
        keep_unseen(rescue, looked, volume, answer);
    if (answer->error)
        return;
    for (struct orphan *orphan = rescue->orphans; orphan; orphan = orphan->next)
        orphan->step.seen = false;
    json_array_foreach(answer->result, i, item) {
        bool ours = volume && is_left_behind(rescue, volume, item);
        if (!rpc_args_text(item, "name") || !(ours || (is_wanted(item) && is_nobodys(item))))
            continue;
        struct orphan *orphan = get_orphan(rescue, listing->volume, rpc_args_text(item, "name"), now_ns);
        if (!orphan)
            return;
        orphan->step.seen = true;
        orphan->step.ours = ours;
        orphan->unwanted = !is_wanted(item);
        orphan->step.deaths = (unsigned)json_integer_value(json_object_get(item, "deaths_next"));
        mark_urgent(rescue, orphan, json_object_get(item, "owner"), now_ns);
    }
    forget_unseen(rescue, listing->volume);
    if (volume && !volume->lost)
        look_at_due(rescue, volume);
}

static void
list(struct rescue *rescue, struct volume *volume, struct looked *looked)
{
    struct listing *listing = calloc(1, sizeof *listing);
    if (!listing)
        return;
    listing->rescue = rescue;
    snprintf(listing->volume, sizeof listing->volume, "%s", volume->uuid);
    const struct rpc_callback callback = { .done = listed, .data = listing };
    looked->listing = !volume_call(volume, "guest.list", NULL, CALL_MS, &callback);
    if (!looked->listing)
        free(listing);
}

/* --- interface --------------------------------------------------------------------------------------------------- */

int
rescue_open(const struct rescue_config *config, struct rescue **ret_rescue)
{
    struct rescue *rescue = calloc(1, sizeof *rescue);
    if (!rescue)
        return -ENOMEM;
    rescue->config = *config;
    *ret_rescue = rescue;
    return 0;
}

void
rescue_stop(struct rescue *rescue)
{
    rescue->stopped = true;
}

void
rescue_close(struct rescue *rescue)
{
    while (rescue && rescue->orphans) {
        struct orphan *orphan = rescue->orphans;
        rescue->orphans = orphan->next;
        free(orphan);
    }
    for (size_t i = 0; rescue && i < ARRAY_SIZE(rescue->looked); i++)
        json_decref(rescue->looked[i].unseen);
    free(rescue);
}

void
rescue_host(struct rescue *rescue, const char *host, struct volume *volume, unsigned slot)
{
    struct recovered *room = &rescue->recovered[0];
    struct looked *looked = get_looked(rescue, volume->uuid);
    for (size_t i = 0; i < RECOVERED_MAX; i++)
        if (rescue->recovered[i].until_ns < room->until_ns)
            room = &rescue->recovered[i];
    snprintf(room->volume, sizeof room->volume, "%s", volume->uuid);
    snprintf(room->host, sizeof room->host, "%s", host);
    room->slot = slot;
    room->until_ns = clock_now_ns() + RECOVERED_MS * NS_PER_MS;
    if (!looked)
        return;
    looked->next_ns = 0;
    if (!looked->listing)
        list(rescue, volume, looked);
}

/* How soon to look at a volume again. */
static uint64_t
look_pause_ms(const struct rescue *rescue, const char *volume, uint64_t now_ns)
{
    for (size_t i = 0; i < RECOVERED_MAX; i++)
        if (rescue->recovered[i].until_ns > now_ns && strcmp(rescue->recovered[i].volume, volume) == 0)
            return RESCUE_LIST_URGENT_MS;
    for (const struct orphan *orphan = rescue->orphans; orphan; orphan = orphan->next)
        if (strcmp(orphan->step.volume, volume) == 0)
            return RESCUE_LIST_BUSY_MS;
    return RESCUE_LIST_MS;
}

void
rescue_tick(struct rescue *rescue, uint64_t now_ns)
{
    struct judge_self self = rescue->config.who(rescue->config.context);
    for (struct volume *volume = volumes_first(rescue->config.volumes); volume; volume = volume->next) {
        struct looked *looked = volume->known && !volume->lost && !volume->read_only ? get_looked(rescue, volume->uuid) : NULL;
        if (!looked || looked->listing || now_ns < looked->next_ns || !self.armed)
            continue;
        uint64_t pause_ms = look_pause_ms(rescue, volume->uuid, now_ns);
        looked->next_ns = now_ns + pause_ms * NS_PER_MS;
        if (pause_ms != RESCUE_LIST_MS || looked->left_out || !rescue->config.is_quiet(rescue->config.context, volume->uuid))
            list(rescue, volume, looked);
    }
}

json_t *
rescue_status(const struct rescue *rescue, uint64_t now_ns)
{
    json_t *array = json_array();
    for (const struct orphan *orphan = rescue->orphans; orphan; orphan = orphan->next)
        if (!orphan->unwanted)
            json_array_append_new(array, json_pack("{s:s, s:s, s:b, s:I, s:i, s:b, s:s}", "guest", orphan->step.guest, "volume",
                                                   orphan->step.volume, "urgent", orphan->step.urgent, "since_ms",
                                                   (json_int_t)((now_ns - orphan->step.since_ns) / NS_PER_MS), "tries",
                                                   (int)orphan->step.tries, "starting", orphan->step.starting, "reason",
                                                   orphan->step.told ? orphan->step.told : ""));
    return array;
}

json_t *
rescue_unseen(const struct rescue *rescue)
{
    json_t *array = json_array();
    for (size_t i = 0; i < ARRAY_SIZE(rescue->looked); i++)
        if (rescue->looked[i].unseen && volumes_find(rescue->config.volumes, rescue->looked[i].volume))
            json_array_append(array, rescue->looked[i].unseen);
    return array;
}

/* --- another host asks ------------------------------------------------------------------------------------------- */

/* A start that another host has asked for. */
struct asked {
    struct rescue *rescue;
    struct rpc_request *request;
    char guest[RESCUE_NAME_MAX], mount_point[VOLUME_PATH_SIZE];
};

static void
started_for(void *arg, int error, const char *why)
{
    struct rpc_request *request = arg;
    if (error)
        rpc_request_error(request, error, "%s", why);
    else
        rpc_request_result(request, NULL);
}

static void
asked_looked(void *arg)
{
    CLEANUP_FREE struct asked *asked = arg;
    char why[GUEST_WHY_SIZE] = "";
    int error = start_here(asked->rescue, asked->guest, asked->mount_point, started_for, asked->request, why, sizeof why);
    if (error)
        rpc_request_error(asked->request, error, "%s: %s", asked->rescue->config.self, why[0] ? why : bot_strerror(error));
}

static void
on_start(struct rpc_request *request, json_t *args, void *data)
{
    struct rescue *rescue = data;
    const char *name = rpc_args_text(args, "guest"), *uuid = rpc_args_text(args, "volume");
    struct volume *volume = uuid ? volumes_find(rescue->config.volumes, uuid) : NULL;
    char why[GUEST_WHY_SIZE];
    if (!name || !volume) {
        rpc_request_error(request, BOT_EREFUSED, "%s: the guest's volume is not mounted here", rescue->config.self);
        return;
    }
    if (guest_host_is_open(rescue->config.guests, why, sizeof why)) {
        rpc_request_error(request, BOT_EREFUSED, "%s", why);
        return;
    }
    struct asked *asked = calloc(1, sizeof *asked);
    int error = asked ? 0 : -ENOMEM;
    if (asked) {
        asked->rescue = rescue;
        asked->request = request;
        snprintf(asked->guest, sizeof asked->guest, "%s", name);
        snprintf(asked->mount_point, sizeof asked->mount_point, "%s", volume->mount_point);
        error = guest_host_look(rescue->config.guests, asked->mount_point, (const char *const[]){ asked->guest }, 1, asked_looked,
                                asked);
    }
    if (error) {
        free(asked);
        rpc_request_error(request, error, "%s: %s", rescue->config.self, bot_strerror(error));
    }
}

int
rescue_add_peer_verbs(struct rescue *rescue, struct rpc_verbs *verbs)
{
    return rpc_verbs_add(verbs, "failover.start", on_start, rescue);
}
