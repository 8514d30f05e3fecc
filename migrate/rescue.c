/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/rescue_private.h"

#include "base/clock.h"
#include "base/json_member.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/guest_files.h"
#include "migrate/unseen.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define CALL_MS      RESCUE_CALL_MS
#define RECOVERED_MAX RESCUE_RECOVERED_MAX
#define RECOVERED_MS 10000
#define GUESTS_MAX   256        /* placed at a time; the rest follows with the next look */
#define CHECKS_MAX   32         /* records read at a time, and per round of those that are not due */
#define RETRIES_HELD 2          /* retries of a start that background work waits for */

/* A listing, or the read of one guest's record, under way. */
struct listing {
    struct rescue *rescue;
    char volume[37], guest[RESCUE_NAME_MAX];
    uint64_t began_ns;
};

/* --- the table --------------------------------------------------------------------------------------------------- */

struct orphan *
rescue_find_orphan(struct rescue *rescue, const char *volume, const char *guest)
{
    struct orphan *orphan = rescue->orphans;
    while (orphan && (strcmp(orphan->step.volume, volume) != 0 || strcmp(orphan->step.guest, guest) != 0))
        orphan = orphan->next;
    return orphan;
}

static struct orphan *
get_orphan(struct rescue *rescue, const char *volume, const char *guest, uint64_t now_ns)
{
    struct orphan *orphan = rescue_find_orphan(rescue, volume, guest);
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
        if (strcmp(orphan->step.volume, volume) == 0 && !orphan->step.seen && !orphan->step.starting && !orphan->check) {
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
        json_decref(room->left_out);
        json_decref(room->unseen);
        memset(room, 0, sizeof *room);
        snprintf(room->volume, sizeof room->volume, "%s", volume);
    }
    return room;
}

/* --- placing ----------------------------------------------------------------------------------------------------- */

/* The spec of a guest (placing.h), from the definition that it will be started with, as looked at; NULL: there is none. */
static json_t *
describe_guest(const struct rescue *rescue, const struct volume *volume, const char *name)
{
    const struct guest_look *look = guest_host_looked(rescue->config.guests, volume->mount_point, name);
    if (!look || look->error || (look->conf_error && !look->restart))
        return NULL;
    json_t *spec = placing_spec(look->restart ? look->restart : &look->conf, volume->uuid, volume->zone);
    json_object_set_new(spec, "guest", json_string(name));
    return spec;
}

/* While another host works through its queue, this one would only upset the order. */
static bool
is_due(const struct rescue *rescue, const struct orphan *orphan, const struct volume *volume)
{
    struct judge_self self = rescue->config.who(rescue->config.context);
    if (strcmp(orphan->step.volume, volume->uuid) != 0 || orphan->settled)
        return false;
    if (!orphan->undo && !orphan->unwanted && guest_host_must_wait(rescue->config.guests, volume->mount_point, orphan->step.guest))
        return false;
    return rescue_due(&orphan->step, &self, clock_now_ns()) &&
           (orphan->step.ours || orphan->step.home || !rescue->config.is_busy_elsewhere(rescue->config.context, volume->uuid));
}

/* Says once why a guest stays down. */
static void
stays_down(struct rescue *rescue, struct orphan *orphan, const char *reason)
{
    if (strncmp(orphan->reason, reason, sizeof orphan->reason - 1) != 0) {
        log_err("failover: guest %s stays down: %s", orphan->step.guest, reason);
        rescue->config.tell(rescue->config.context, "failover.guest",
                            json_pack("{s:s, s:s, s:b, s:s}", "guest", orphan->step.guest, "volume_uuid", orphan->step.volume,
                                      "started", false, "why", reason));
    }
    (void)rescue->config.times(rescue->config.context, orphan->host, orphan->step.volume, orphan->step.guest);    /* lists it */
    snprintf(orphan->reason, sizeof orphan->reason, "%s", reason);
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

static void
undone(void *data, const struct rpc_answer *answer)
{
    (void)data;
    if (answer->error && answer->error != BOT_ELOCKED)      /* that: the destination has not returned it yet */
        log_warn("failover: an interrupted migration cannot be undone yet: %s", answer->message);
}

/* The next read of the record shows the result. */
static void
undo_hand_over(struct volume *volume, struct orphan *orphan)
{
    const struct rpc_callback callback = { .done = undone };
    log_note("failover: guest %s: undoing its interrupted migration", orphan->step.guest);
    (void)!volume_call(volume, orphan->undo, json_pack("{s:s}", "name", orphan->step.guest), CALL_MS, &callback);
    rescue_failed(&orphan->step, NULL, clock_now_ns());
}

/* A look at the definitions of guests that are due. */
struct look {
    struct rescue *rescue;
    char volume[37];
};

/* Returns the specs of the guests of 'volume' that are to be placed now. */
static json_t *
gather(struct rescue *rescue, struct volume *volume)
{
    json_t *specs = json_array();
    char why[GUEST_WHY_SIZE];
    bool closed = guest_host_is_open(rescue->config.guests, why, sizeof why);
    for (struct orphan *orphan = rescue->orphans; orphan; orphan = orphan->next) {
        /* One that has become due since the look began is left to the next. */
        if (!is_due(rescue, orphan, volume) || (!guest_host_looked(rescue->config.guests, volume->mount_point, orphan->step.guest) &&
                                                !guest_host_looked(rescue->config.guests, volume->mount_point, "")))
            continue;
        if (orphan->undo) {
            undo_hand_over(volume, orphan);
            continue;
        }
        /* Nobody wants it; or it was tried here in vain, or this host gets no guests, and others may start it. */
        if (orphan->unwanted || (orphan->step.ours && (orphan->step.tries || closed))) {
            free_record(rescue, volume, orphan);
            continue;
        }
        json_t *spec = describe_guest(rescue, volume, orphan->step.guest);
        if (!spec) {
            stays_down(rescue, orphan, "its guest.conf cannot be read");
        } else if (rescue_is_too_often(&orphan->step, (uint64_t)json_integer_value(json_object_get(spec, "limit")))) {
            give_up(rescue, volume, orphan);
        } else {
            if (orphan->step.ours || (orphan->step.home && (!orphan->step.tries || !json_flag(spec, "restart"))))
                json_object_set_new(spec, "hosts", json_string(rescue->config.self));
            if (orphan->step.home)
                json_object_set_new(spec, "restart", json_true());
            if (orphan->step.avoid[0])
                json_object_set_new(spec, "avoid", json_string(orphan->step.avoid));
            json_array_append(specs, spec);
        }
        json_decref(spec);
    }
    return specs;
}

/* Places the orphans of 'specs' (taken over) and queues their starts.  What a 'planned' one lacks is left to check_orphans(). */
static void
place_and_queue(struct rescue *rescue, const struct volume *volume, json_t *specs, bool planned)
{
    json_t *queued = json_array(), *spec;
    size_t i;
    rescue_add_queued(rescue, queued);
    if (json_array_size(specs) && !rescue->config.place(rescue->config.context, specs, queued)) {
        log_note("failover: volume %s: %zu guests need a host%s", volume->label, json_array_size(specs), planned ? ", as planned" : "");
        json_array_foreach(specs, i, spec) {
            struct orphan *orphan = rescue_find_orphan(rescue, volume->uuid, json_str(spec, "guest"));
            if (orphan && !orphan->step.starting && rpc_args_text(spec, "to"))
                rescue_enqueue(rescue, orphan, spec, planned);
            else if (orphan && !planned)
                stays_down(rescue, orphan, json_str(spec, "why"));
        }
    }
    json_decref(queued);
    json_decref(specs);
    rescue_pump(rescue);
}

static void
place_and_start(void *arg)
{
    CLEANUP_FREE struct look *look = arg;
    struct rescue *rescue = look->rescue;
    struct volume *volume = rescue->stopped ? NULL : volumes_find(rescue->config.volumes, look->volume);
    if (volume && !volume->lost)
        place_and_queue(rescue, volume, gather(rescue, volume), false);
}

/* Looks at the definitions of what is due; the rest follows from there. */
static void
look_at_due(struct rescue *rescue, const struct volume *volume)
{
    const char *names[GUESTS_MAX];
    size_t count = 0;
    for (const struct orphan *orphan = rescue->orphans; orphan && count < GUESTS_MAX; orphan = orphan->next)
        if (is_due(rescue, orphan, volume))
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

static bool
is_used_here(const struct rescue *rescue, const struct volume *volume, const json_t *entry)
{
    const struct guest *guest = guest_find(rescue->config.guests, json_str(entry, "name"));
    return guest && strcmp(guest_volume(guest), volume->mount_point) == 0 && guest_uses_record(guest);
}

/* A host that reboots before it is fenced stays a party to its migrations, but has forgotten them.  The destination returns the
 * record, and the source takes it back. */
static const char *
undo_of(const struct rescue *rescue, const struct volume *volume, const json_t *entry)
{
    const json_t *other = json_object_get(entry, "other");
    bool granted = json_says(entry, "phase", "granted");
    if ((!granted && !json_says(entry, "phase", "returned")) || is_used_here(rescue, volume, entry))
        return NULL;
    if (json_is_true(json_object_get(entry, "mine")))
        return "guest.take_back";
    return granted && is_alive(other) && json_says(other, "host", rescue->config.self) ? "guest.give_back" : NULL;
}

/* The record says that we run it, but its daemon has not taken it, or we know of no reason why it has: an earlier botellad ended while it
 * started or ended the guest. */
static bool
is_left_behind(const struct rescue *rescue, const struct volume *volume, const json_t *entry)
{
    const char *phase = rpc_args_text(entry, "phase");
    if (!json_is_true(json_object_get(entry, "mine")) || !phase || strcmp(phase, "held") != 0 ||
        json_is_true(json_object_get(entry, "changing")))       /* its daemon needs it itself */
        return false;
    return !is_used_here(rescue, volume, entry) || !json_is_true(json_object_get(entry, "held"));
}

static bool
is_wanted(const json_t *guest)
{
    const char *wanted = rpc_args_text(guest, "wanted");
    return wanted && strcmp(wanted, "running") == 0;
}

bool
rescue_needs_host(const json_t *record, const char *dead)
{
    const json_t *owner = json_object_get(record, "owner"), *other = json_object_get(record, "other");
    bool owned = is_alive(owner) && !(*dead && strcmp(json_str(owner, "host"), dead) == 0);
    return is_wanted(record) && !owned && (!is_alive(other) || json_says(record, "phase", "returned"));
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

/* Tells what the list of 'volume' leaves out, once, if the list before left out the same.  A host that has just died may hold the folders of some
 * guests until it is recovered, and one that has changed hundreds of guests releases some more of theirs for each list. */
static void
keep_unseen(struct rescue *rescue, struct looked *looked, const struct volume *volume, const struct rpc_answer *answer)
{
    json_t *unseen = unseen_in(volume->label, answer);
    bool same_mount = looked->unseen_mount_ns == volume->known_ns;
    bool again = same_mount && unseen_is_same(unseen, looked->left_out);
    looked->unseen_mount_ns = volume->known_ns;
    json_decref(looked->left_out);
    looked->left_out = unseen;

    if (again && !json_equal(unseen, looked->unseen))
        rescue->config.tell(rescue->config.context, "failover.unseen", json_incref(unseen));
    if (again || !unseen || !same_mount) {
        json_decref(looked->unseen);
        looked->unseen = again ? json_incref(unseen) : NULL;
    }
}

/* Marks the guest as seen if its record is that of an orphan.  'dead' as for rescue_needs_host(). */
static void
note_record(const struct listing *listing, const struct volume *volume, const json_t *item, const char *dead)
{
    struct rescue *rescue = listing->rescue;
    uint64_t now_ns = clock_now_ns();
    const char *undo = volume ? undo_of(rescue, volume, item) : NULL;
    bool ours = undo || (volume && is_left_behind(rescue, volume, item));
    struct orphan *unreadable = rpc_args_text(item, "error") ? rescue_find_orphan(rescue, listing->volume, json_str(item, "name")) : NULL;
    if (unreadable)
        unreadable->step.seen = true;
    if (!rpc_args_text(item, "name") || !(ours || rescue_needs_host(item, dead)))
        return;
    struct orphan *orphan = get_orphan(rescue, listing->volume, rpc_args_text(item, "name"), now_ns);
    if (!orphan)
        return;
    orphan->step.seen = true;
    if (rescue_is_outdated(&orphan->step, listing->began_ns))
        return;
    orphan->settled = false;
    orphan->step.ours = ours;
    orphan->undo = undo;
    orphan->unwanted = !is_wanted(item);
    orphan->step.deaths = rescue_deaths(rescue, orphan, item);
    char by[RUN_RECORD_BY_SIZE], why[GUEST_WHY_SIZE];
    orphan->step.parked = run_record_is_parked(rpc_args_text(item, "wanted_by"));
    orphan->step.home = json_says(item, "wanted_by", run_record_parked_on(rescue->config.self, by)) &&
                        !guest_host_is_open(rescue->config.guests, why, sizeof why);
    orphan->waits = volume && guest_host_must_wait(rescue->config.guests, volume->mount_point, orphan->step.guest);
    if (orphan->waits && orphan->step.parked && !orphan->step.home)     /* when its turn comes, its own host goes first */
        orphan->step.next_ns = now_ns + 2 * JUDGE_ORPHANS_MS * NS_PER_MS;
    mark_urgent(rescue, orphan, json_object_get(item, "owner"), now_ns);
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
    json_array_foreach(answer->result, i, item)
        note_record(listing, volume, item, "");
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
    listing->began_ns = clock_now_ns();
    snprintf(listing->volume, sizeof listing->volume, "%s", volume->uuid);
    const struct rpc_callback callback = { .done = listed, .data = listing };
    looked->listing = !volume_call(volume, "guest.list", NULL, CALL_MS, &callback);
    if (!looked->listing)
        free(listing);
}

static void send_checks(struct rescue *rescue, struct volume *volume, struct looked *looked);

/* An orphan whose record cannot be read is kept, as its start checks the record again.  A listing reports the error. */
static void
checked(void *data, const struct rpc_answer *answer)
{
    CLEANUP_FREE struct listing *check = data;
    struct rescue *rescue = check->rescue;
    if (rescue->stopped)
        return;
    struct volume *volume = volumes_find(rescue->config.volumes, check->volume);
    struct looked *looked = get_looked(rescue, check->volume);
    struct orphan *orphan = rescue_find_orphan(rescue, check->volume, check->guest);
    if (orphan)
        orphan->check = CHECK_NONE;
    for (struct orphan *other = rescue->orphans; other; other = other->next)
        other->step.seen = other != orphan || (answer->error && answer->error != -ENOENT);
    /* The volume's daemon takes a moment to see that a recovered host is not alive. */
    bool recent = orphan && check->began_ns < orphan->step.since_ns + RESCUE_HOLD_MS * NS_PER_MS;
    if (!answer->error)
        note_record(check, volume, answer->result, recent ? orphan->host : "");
    else if (looked && !looked->left_out && answer->error != -ENOENT)
        looked->next_ns = 0;
    forget_unseen(rescue, check->volume);
    if (looked && looked->checking)
        looked->checking--;
    if (!looked || !volume || volume->lost)
        return;
    send_checks(rescue, volume, looked);
    if (!looked->checking)
        look_at_due(rescue, volume);
}

static void
send_checks(struct rescue *rescue, struct volume *volume, struct looked *looked)
{
    for (struct orphan *orphan = rescue->orphans; orphan && looked->checking < CHECKS_MAX; orphan = orphan->next) {
        if (orphan->check != CHECK_QUEUED || strcmp(orphan->step.volume, volume->uuid) != 0)
            continue;
        struct listing *check = malloc(sizeof *check);
        if (!check)
            return;
        *check = (struct listing){ .rescue = rescue, .began_ns = clock_now_ns() };
        text_copy(check->volume, volume->uuid);
        text_copy(check->guest, orphan->step.guest);
        orphan->checked_ns = check->began_ns;
        looked->check_ns = check->began_ns + RESCUE_LIST_BUSY_MS * NS_PER_MS;
        const struct rpc_callback callback = { .done = checked, .data = check };
        if (volume_call(volume, "guest.show", json_pack("{s:s}", "name", check->guest), CALL_MS, &callback)) {
            free(check);
            return;
        }
        orphan->check = CHECK_SENT;
        looked->checking++;
    }
}

/* Reads the records of the known orphans, and then starts those that are due.  The others are read less often if they are many. */
static void
check_orphans(struct rescue *rescue, struct volume *volume, struct looked *looked, uint64_t now_ns)
{
    size_t count = 0;
    for (const struct orphan *orphan = rescue->orphans; orphan; orphan = orphan->next)
        count += strcmp(orphan->step.volume, volume->uuid) == 0;
    uint64_t pause_ns = count * RESCUE_LIST_BUSY_MS / CHECKS_MAX * NS_PER_MS;
    for (struct orphan *orphan = rescue->orphans; orphan; orphan = orphan->next) {
        if (orphan->check || orphan->step.starting || strcmp(orphan->step.volume, volume->uuid) != 0)
            continue;
        if (is_due(rescue, orphan, volume) || (!volume->failing_over && now_ns >= orphan->checked_ns + pause_ns))
            orphan->check = CHECK_QUEUED;
    }
    send_checks(rescue, volume, looked);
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
    if (rescue)
        rescue_clear_queue(rescue);
    while (rescue && rescue->orphans) {
        struct orphan *orphan = rescue->orphans;
        rescue->orphans = orphan->next;
        free(orphan);
    }
    for (size_t i = 0; rescue && i < ARRAY_SIZE(rescue->looked); i++) {
        json_decref(rescue->looked[i].left_out);
        json_decref(rescue->looked[i].unseen);
    }
    free(rescue);
}

/* Queues the guests that 'host' has told of.  Returns false if it has told no plan. */
static bool
follow_plan(struct rescue *rescue, const char *host, const struct volume *volume)
{
    json_t *planned = rescue->config.planned(rescue->config.context, host, volume->uuid), *spec;
    size_t i;
    if (!planned)
        return false;
    json_t *specs = json_array();
    json_array_foreach(planned, i, spec) {
        const char *name = json_str(spec, "guest");
        struct orphan *orphan = text_check_name(name) ? NULL : get_orphan(rescue, volume->uuid, name, clock_now_ns());
        if (!orphan || orphan->step.starting)
            continue;
        orphan->step.urgent = true;
        orphan->step.ours = orphan->unwanted = orphan->settled = false;
        orphan->undo = NULL;
        snprintf(orphan->host, sizeof orphan->host, "%s", host);
        json_array_append(specs, spec);
    }
    json_decref(planned);
    place_and_queue(rescue, volume, specs, true);
    return true;
}

/* Reads the records that last named 'host'.  Returns false if they are not known. */
static bool
follow_inventory(struct rescue *rescue, const char *host, struct volume *volume, struct looked *looked)
{
    json_auto_t *names = rescue->config.last_owned(rescue->config.context, host, volume->uuid);
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        bool is_new = !rescue_find_orphan(rescue, volume->uuid, name);
        struct orphan *orphan = get_orphan(rescue, volume->uuid, name, clock_now_ns());
        if (!orphan || orphan->step.starting)
            continue;
        orphan->settled |= is_new;      /* until its record says that it needs a host */
        orphan->step.urgent = true;
        snprintf(orphan->host, sizeof orphan->host, "%s", host);
        if (!orphan->check)
            orphan->check = CHECK_QUEUED;
    }
    send_checks(rescue, volume, looked);
    return names != NULL;
}

void
rescue_host(struct rescue *rescue, const char *host, struct volume *volume, unsigned slot, bool by_us)
{
    struct recovered *room = &rescue->recovered[0];
    struct looked *looked = get_looked(rescue, volume->uuid);
    uint64_t now_ns = clock_now_ns();
    for (size_t i = 0; i < RECOVERED_MAX; i++) {
        struct recovered *known = &rescue->recovered[i];
        if (!by_us && known->planned && known->until_ns > now_ns && known->slot == slot && strcmp(known->volume, volume->uuid) == 0)
            return;
        if (known->until_ns < room->until_ns)
            room = known;
    }
    snprintf(room->volume, sizeof room->volume, "%s", volume->uuid);
    snprintf(room->host, sizeof room->host, "%s", host);
    room->slot = slot;
    room->until_ns = now_ns + RECOVERED_MS * NS_PER_MS;
    room->planned = (!by_us && rescue->config.is_busy_elsewhere(rescue->config.context, volume->uuid)) ||
                    follow_plan(rescue, host, volume) || (looked && follow_inventory(rescue, host, volume, looked));
    if (!looked)
        return;
    looked->next_ns = 0;
    if (by_us || !room->planned)        /* else rescue_host_failing() has seen the recovery */
        looked->death_ns = room->planned ? now_ns : 0;
    if (!room->planned && !looked->listing)
        list(rescue, volume, looked);
}

void
rescue_expect(struct rescue *rescue, struct volume *volume, const char *guest)
{
    struct looked *looked = get_looked(rescue, volume->uuid);
    if (!looked || rescue_find_orphan(rescue, volume->uuid, guest))
        return;

    struct orphan *orphan = get_orphan(rescue, volume->uuid, guest, clock_now_ns());
    if (!orphan)
        return;
    orphan->settled = true; /* until its record says that it needs a host */
    orphan->check = CHECK_QUEUED;
    send_checks(rescue, volume, looked);
}

void
rescue_host_failing(struct rescue *rescue, const char *host, struct volume *volume)
{
    struct looked *looked = get_looked(rescue, volume->uuid);
    json_t *planned = rescue->config.planned(rescue->config.context, host, volume->uuid);
    if (!planned)
        planned = rescue->config.last_owned(rescue->config.context, host, volume->uuid);
    if (looked && planned) {
        looked->death_ns = clock_now_ns();
        volume->failing_over = true;
    }
    json_decref(planned);
}

/* Background work would take the LUN and the guests' folders from the starts. */
static bool
is_failing_over(const struct rescue *rescue, const struct looked *looked, uint64_t now_ns)
{
    uint64_t age_ms = now_ns > looked->death_ns ? (now_ns - looked->death_ns) / NS_PER_MS : 0;
    if (!looked->death_ns || age_ms >= RESCUE_YIELD_MS)
        return false;
    if (age_ms < RESCUE_HOLD_MS || rescue_is_starting(rescue, looked->volume))
        return true;
    for (const struct orphan *orphan = rescue->orphans; orphan && age_ms < PACE_PATIENCE_MS; orphan = orphan->next)
        if (orphan->step.urgent && !orphan->settled && !orphan->step.starting && !orphan->reason[0] &&
            orphan->step.tries <= RETRIES_HELD && strcmp(orphan->step.volume, looked->volume) == 0)
            return true;
    return rescue->config.is_busy_elsewhere(rescue->config.context, looked->volume);
}

/* How soon to look at a volume again. */
static uint64_t
look_pause_ms(const struct rescue *rescue, const char *volume, uint64_t now_ns)
{
    for (size_t i = 0; i < RECOVERED_MAX; i++)
        if (rescue->recovered[i].until_ns > now_ns && !rescue->recovered[i].planned && strcmp(rescue->recovered[i].volume, volume) == 0)
            return RESCUE_LIST_URGENT_MS;
    return RESCUE_LIST_MS;
}

void
rescue_tick(struct rescue *rescue, uint64_t now_ns)
{
    struct judge_self self = rescue->config.who(rescue->config.context);
    rescue_pump(rescue);
    for (struct volume *volume = volumes_first(rescue->config.volumes); volume; volume = volume->next) {
        struct looked *looked = volume->known && !volume->lost && !volume->read_only ? get_looked(rescue, volume->uuid) : NULL;
        volume->failing_over = looked && is_failing_over(rescue, looked, now_ns);
        if (!looked || !self.armed)
            continue;
        if (!looked->checking && now_ns >= looked->check_ns)
            check_orphans(rescue, volume, looked, now_ns);
        if (looked->listing || now_ns < looked->next_ns || volume->failing_over)
            continue;
        uint64_t pause_ms = look_pause_ms(rescue, volume->uuid, now_ns);
        looked->next_ns = now_ns + pause_ms * NS_PER_MS;
        if (pause_ms != RESCUE_LIST_MS || looked->left_out || !rescue->config.is_quiet(rescue->config.context, volume->uuid))
            list(rescue, volume, looked);
    }
}

bool
rescue_is_idle(const struct rescue *rescue, uint64_t now_ns)
{
    for (const struct orphan *orphan = rescue->orphans; orphan; orphan = orphan->next)
        if (!orphan->unwanted && !orphan->settled)
            return false;
    for (const struct volume *volume = volumes_first(rescue->config.volumes); volume; volume = volume->next)
        if (volume->failing_over || look_pause_ms(rescue, volume->uuid, now_ns) != RESCUE_LIST_MS)
            return false;
    return true;
}

json_t *
rescue_status(const struct rescue *rescue, uint64_t now_ns)
{
    json_t *array = json_array();
    for (const struct orphan *orphan = rescue->orphans; orphan; orphan = orphan->next)
        if (!orphan->unwanted && !orphan->settled)
            json_array_append_new(array, json_pack("{s:b, s:s, s:s, s:b, s:I, s:i, s:b, s:o}", "waits", orphan->waits,
                                                   "guest", orphan->step.guest, "volume",
                                                   orphan->step.volume, "urgent", orphan->step.urgent, "since_ms",
                                                   (json_int_t)((now_ns - orphan->step.since_ns) / NS_PER_MS), "tries",
                                                   (int)orphan->step.tries, "starting", orphan->step.starting, "reason",
                                                   rpc_json_text(orphan->reason[0] ? orphan->reason : orphan->failure)));
    return array;
}

json_t *
rescue_unseen(const struct rescue *rescue)
{
    json_t *array = json_array();
    for (size_t i = 0; i < ARRAY_SIZE(rescue->looked); i++) {
        const struct looked *looked = &rescue->looked[i];
        if (!looked->unseen)
            continue;

        /* The errors of a mount that was lost say nothing about the next one. */
        const struct volume *volume = volumes_find(rescue->config.volumes, looked->volume);
        if (volume && volume->known_ns == looked->unseen_mount_ns)
            json_array_append(array, looked->unseen);
    }
    return array;
}
