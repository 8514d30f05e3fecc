/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The inventory's table: what it answers, and that its copies converge on what the volume holds. */
#include "tests/test.h"

#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "daemon/state/view.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define FAST "0a0a0a0a-0000-4000-8000-000000000001"
#define SLOW "0b0b0b0b-0000-4000-8000-000000000002"
#define WEB_UUID "6f2a3b1c-0d4e-4f5a-8b9c-1d2e3f405162"

static struct inventory_table table;

/* JSON with ' for ". */
static json_t *
parse(const char *text)
{
    char copy[2048];
    snprintf(copy, sizeof copy, "%s", text);
    for (char *c = copy; (c = strchr(c, '\''));)
        *c = '"';
    json_t *json = json_loads(copy, 0, NULL);
    assert_non_null(json);
    return json;
}

static void
report(const char *host, bool reachable, const char *members)
{
    char text[1024];
    snprintf(text, sizeof text, "{%s}", members);
    json_t *json = parse(text);
    inventory_table_report(&table, host, json);
    json_decref(json);
    table.hosts[inventory_table_host(&table, host) - table.hosts].reachable = reachable;
}

#define HAS_FAST "'volumes':{'" FAST "':{'label':'fast','mount_point':'/vmfs/fast','ok':true}}"
#define HAS_SLOW "'volumes':{'" SLOW "':{'label':'slow','mount_point':'/vmfs/slow','ok':true}}"
#define RUNS(state, held) ",'guests':{'" FAST "/web':{'state':'" state "','held':" held "}}"
#define FREE(wanted) "'defined':true,'record':{'phase':'free','owner':'','wanted':'" wanted "'}"
#define HELD(host, alive)                                                       \
    "'defined':true,'record':{'phase':'held','owner':'" host "','alive':" alive \
    ",'wanted':'running'}"

static struct inventory_entry *
define(const char *volume, const char *name, const char *members)
{
    char text[1024];
    snprintf(text, sizeof text, "{%s}", members ? members : "");
    json_t *facts = members ? parse(text) : NULL;
    struct inventory_entry *entry = inventory_table_get(&table, volume, name);
    assert_true(inventory_table_read(&table, entry, inventory_table_ticket(&table), facts, false));
    json_decref(facts);
    return entry;
}

static void
assert_list(const char *expected)
{
    char text[400] = "";
    json_t *list = inventory_list(&table, NULL, 0, SIZE_MAX, NULL), *guest;
    size_t i, at = 0;
    json_array_foreach(list, i, guest)
        at += (size_t)snprintf(text + at, sizeof text - at, "%s%s %s %s%s", i ? ", " : "",
                               json_text(guest, "name"), json_text(guest, "state"),
                               json_text(guest, "host"),
                               json_is_true(json_object_get(guest, "stale")) ? " stale" : "");
    json_decref(list);
    assert_string_equal(text, expected);
}

static int
setup(void **state)
{
    (void)state;
    inventory_table_init(&table, "h1");
    report("h1", true, HAS_FAST);
    return 0;
}

static int
teardown(void **state)
{
    (void)state;
    inventory_table_clear(&table);
    return 0;
}

static void
guests_are_sorted_and_folders_are_no_guests(void **state)
{
    size_t total;
    (void)state;
    define(FAST, "web10", FREE("stopped"));
    define(FAST, "web2", FREE("stopped"));
    define(FAST, "kept-disks", "'defined':false");
    define(FAST, "deleted", NULL);
    define(SLOW, "unmounted", FREE("stopped"));
    assert_list("web2 stopped -, web10 stopped -");
    json_t *page = inventory_list(&table, FAST, 1, 1, &total);
    assert_int_equal(total, 2);
    assert_string_equal(json_text(json_array_get(page, 0), "name"), "web10");
    json_decref(page);
    for (int i = 0; i < 3; i++)
        inventory_table_age(&table, 2);
    assert_int_equal(table.count, 3);
}

static void
a_migrating_guest_is_on_one_host(void **state)
{
    (void)state;
    define(FAST, "web", HELD("h2", "true"));
    report("h2", true, HAS_FAST RUNS("migrating", "true"));
    report("h3", true, HAS_FAST RUNS("incoming", "false"));
    assert_list("web migrating h2");
    report("h3", true, HAS_FAST RUNS("running", "true"));
    define(FAST, "web", HELD("h3", "true"));
    assert_list("web running h3");
    report("h2", true, HAS_FAST RUNS("stopping", "false"));
    assert_list("web running h3");
}

static void
what_cannot_be_confirmed_is_stale(void **state)
{
    (void)state;
    const struct inventory_entry *web = define(FAST, "web", HELD("h2", "true"));
    assert_list("web unknown h2 stale");
    report("h2", false, HAS_FAST RUNS("running", "true"));
    assert_list("web running h2 stale");
    assert_false(inventory_needs_failover(&table, web));
    define(FAST, "web", HELD("", "false"));
    assert_list("web stopped -");
    assert_true(inventory_needs_failover(&table, web));
    report("h1", true, "");
    assert_list("web stopped - stale");
}

static void
a_dead_host_does_not_bring_back_a_deleted_guest(void **state)
{
    (void)state;
    report("h2", false, HAS_FAST RUNS("running", "true"));
    define(FAST, "web", NULL);
    assert_list("");
}

static void
an_unheard_host_may_have_started_a_stopped_guest(void **state)
{
    (void)state;
    define(FAST, "db", FREE("stopped"));
    define(FAST, "web", HELD("h1", "true"));
    report("h1", true, "'volumes':{'" FAST "':{'ok':true,'unheard':'h2'}}" RUNS("running", "true"));
    assert_list("db stopped - stale, web running h1");
}

static void
a_record_left_behind_needs_failover(void **state)
{
    (void)state;
    const struct inventory_entry *web = define(FAST, "web", HELD("h1", "true"));
    assert_true(inventory_needs_failover(&table, web));
    report("h1", true, HAS_FAST RUNS("running", "true"));
    assert_false(inventory_needs_failover(&table, web));
    assert_true(inventory_needs_failover(&table, define(FAST, "db", "'record':{'error':'x'}")));
    assert_false(inventory_needs_failover(&table, define(FAST, "db", FREE("stopped"))));
}

static void
a_crashed_guest_that_was_deleted_is_gone(void **state)
{
    (void)state;
    define(FAST, "web", FREE("stopped"));
    report("h2", true, HAS_FAST RUNS("crashed", "false"));
    assert_list("web crashed -");
    define(FAST, "web", NULL);
    assert_list("");
}

static void
names_are_resolved_or_refused(void **state)
{
    static const char *const names[] = { "fast", "LABEL=fast", "/vmfs/fast/", ("UUID=" FAST),
                                         "0A0A0A0A-0000-4000-8000-000000000001" };
    const struct inventory_entry *found,
        *web = define(FAST, "web", "'uuid':'" WEB_UUID "'," FREE(""));
    char why[300], uuid[37];
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        assert_int_equal(inventory_find_volume(&table, names[i], uuid, why, sizeof why), 0);
        assert_string_equal(uuid, FAST);
    }
    assert_int_equal(inventory_find_volume(&table, "/vmfs/fas", uuid, why, sizeof why), -ENOENT);
    report("h2", true, HAS_SLOW);
    define(SLOW, "web", "'defined':false");
    assert_int_equal(inventory_find_guest(&table, "web", NULL, &found, why, sizeof why), 0);
    assert_ptr_equal(found, web);
    const struct inventory_entry *other = define(SLOW, "web", FREE(""));
    assert_int_equal(inventory_find_guest(&table, "web", NULL, &found, why, sizeof why),
                     BOT_EREFUSED);
    assert_non_null(strstr(why, "volumes fast and slow"));
    assert_int_equal(inventory_find_guest(&table, "web", SLOW, &found, why, sizeof why), 0);
    assert_ptr_equal(found, other);
    assert_int_equal(inventory_find_guest(&table, WEB_UUID, NULL, &found, why, sizeof why), 0);
    assert_ptr_equal(found, web);
}

static void
the_least_loaded_fit_host_is_picked(void **state)
{
    (void)state;
    assert_null(inventory_pick_host(&table, SLOW));
    report("h2", false, HAS_SLOW);
    assert_null(inventory_pick_host(&table, SLOW));
    report("h3", true, HAS_SLOW ",'maintenance':true");
    report("h4", true, HAS_SLOW ",'standby':true");
    assert_string_equal(inventory_pick_host(&table, SLOW), "h4");
    report("h5", true, HAS_SLOW ",'used_bytes':9");
    report("h6", true, HAS_SLOW ",'used_bytes':5");
    assert_string_equal(inventory_pick_host(&table, SLOW), "h6");
    report("h1", true, HAS_FAST ",'quarantined':['h6']");
    assert_string_equal(inventory_pick_host(&table, SLOW), "h5");
    assert_string_equal(inventory_pick_host(&table, FAST), "h1");
}

/* --- convergence ------------------------------------------------------------------------------ */

#define HOSTS 4
#define READERS 3 /* the last host has not mounted the volume */
#define GUESTS 3

struct link {
    uint64_t cursor;
    bool all;
    json_t *in_flight;
    bool in_flight_all;
};

struct world {
    uint64_t random;
    int volume[GUESTS]; /* 0: no such guest */
    struct inventory_table tables[HOSTS];
    struct link links[HOSTS][HOSTS];
    struct {
        uint64_t ticket; /* 0: none in progress */
        int value;
        bool assertive;
    } reads[READERS][GUESTS];
};

static unsigned
pick(struct world *world, unsigned count)
{
    world->random = world->random * 6364136223846793005ULL + 1442695040888963407ULL;
    return (unsigned)(world->random >> 33) % count;
}

static struct inventory_entry *
entry_of(struct world *world, unsigned host, unsigned guest)
{
    return inventory_table_get(&world->tables[host], FAST, (char[]){ (char)('a' + guest), 0 });
}

/* Finishes the read in progress, or starts one. */
static void
read_step(struct world *world, unsigned host, unsigned guest, bool assertive)
{
    struct inventory_entry *entry = entry_of(world, host, guest);
    __typeof__(&world->reads[0][0]) read = &world->reads[host][guest];
    if (!read->ticket) {
        entry->due = INVENTORY_NOT_DUE;
        read->ticket = inventory_table_ticket(&world->tables[host]);
        read->value = world->volume[guest];
        read->assertive = assertive;
        return;
    }
    json_t *facts = read->value ? json_pack("{s:i}", "value", read->value) : NULL;
    if (!inventory_table_read(&world->tables[host], entry, read->ticket, facts, read->assertive))
        entry->due = INVENTORY_DUE_NOW;
    json_decref(facts);
    read->ticket = 0;
}

/* Delivers the message in flight, or sends one.  Returns whether there was anything to do. */
static bool
link_step(struct world *world, unsigned from, unsigned to)
{
    struct link *link = &world->links[from][to];
    if (from == to)
        return false;
    if (link->in_flight) {
        inventory_table_apply(&world->tables[to], link->in_flight, link->in_flight_all);
        json_decref(link->in_flight);
        link->in_flight = NULL;
        return true;
    }
    link->in_flight_all = link->all;
    link->in_flight = inventory_table_collect(&world->tables[from], link->cursor, link->all,
                                              &link->cursor);
    link->all = link->all && link->in_flight;
    return link->in_flight;
}

/* What the host had not sent yet is lost with it. */
static void
restart(struct world *world, unsigned host)
{
    inventory_table_clear(&world->tables[host]);
    inventory_table_init(&world->tables[host], (char[]){ 'h', (char)('1' + host), 0 });
    for (unsigned other = 0; other < HOSTS; other++) {
        json_decref(world->links[host][other].in_flight);
        json_decref(world->links[other][host].in_flight);
        world->links[host][other] = world->links[other][host] = (struct link){ .all = true };
    }
    for (unsigned guest = 0; host < READERS && guest < GUESTS; guest++) {
        world->reads[host][guest].ticket = 0;
        entry_of(world, host, guest)->due = INVENTORY_DUE_NOW;
    }
}

static bool
has_value(struct world *world, unsigned host, unsigned guest)
{
    return json_number(entry_of(world, host, guest)->facts, "value") == world->volume[guest];
}

/* Until no read is due and no message is left. */
static void
settle(struct world *world)
{
    unsigned rounds = 0;
    for (bool busy = true; busy; rounds++) {
        assert_true(rounds < 200);
        busy = false;
        for (unsigned n = 0; n < HOSTS * HOSTS; n++)
            busy |= link_step(world, n / HOSTS, n % HOSTS);
        for (unsigned n = 0; n < READERS * GUESTS; n++) {
            unsigned host = n / GUESTS, guest = n % GUESTS;
            if (world->reads[host][guest].ticket || entry_of(world, host, guest)->due) {
                read_step(world, host, guest, false);
                busy = true;
            }
        }
    }
}

static void
run_world(struct world *world)
{
    for (unsigned host = 0; host < HOSTS; host++)
        restart(world, host);
    for (int step = 1; step <= 200; step++) {
        unsigned what = pick(world, 40), guest = pick(world, GUESTS);
        if (what == 0)
            restart(world, pick(world, HOSTS));
        else if (what < 6)
            world->volume[guest] = pick(world, 4) ? step : 0;
        else if (what < 18)
            read_step(world, pick(world, READERS), guest, pick(world, 3) == 0);
        else
            link_step(world, pick(world, HOSTS), pick(world, HOSTS));
    }
    settle(world);
}

/* Whatever was lost, overtaken or restarted before: one host's read corrects every copy. */
static void
copies_converge_on_the_volume(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 2000; seed++) {
        struct world *world = calloc(1, sizeof *world);
        assert_non_null(world);
        world->random = seed;
        run_world(world);
        for (unsigned guest = 0; guest < GUESTS; guest++)
            read_step(world, pick(world, READERS), guest, true);
        settle(world);
        for (unsigned n = 0; n < HOSTS * GUESTS; n++)
            if (!has_value(world, n / GUESTS, n % GUESTS))
                fail_msg("seed %d: host %u has guest %u wrong", (int)seed, n / GUESTS, n % GUESTS);
        for (unsigned host = 0; host < HOSTS; host++)
            inventory_table_clear(&world->tables[host]);
        free(world);
    }
}

static void
a_suspended_mount_is_marked(void **state)
{
    (void)state;
    report("h1", true, HAS_FAST);
    report("h2", true, "'volumes':{'" FAST "':{'suspended':true}}");
    report("h3", true, "'volumes':{'" FAST "':{'suspended':true,'lost':true}}");
    json_auto_t *volumes = inventory_list_volumes(&table);
    json_auto_t *hosts = parse("['h1','h2']"), *suspended = parse("['h2']");
    assert_true(json_equal(json_object_get(json_array_get(volumes, 0), "hosts"), hosts));
    assert_true(json_equal(json_object_get(json_array_get(volumes, 0), "suspended_on"), suspended));
}

static void
guests_beyond_the_maximum_are_refused(void **state)
{
    char name[16];
    (void)state;
    for (unsigned n = 0; n < 16383; n++) {
        snprintf(name, sizeof name, "g%05u", n);
        define(n < 4095 ? FAST : SLOW, name, "");
    }
    assert_null(inventory_table_refusal(&table, FAST, 1));
    assert_non_null(strstr(inventory_table_refusal(&table, SLOW, 1), "at most 4096 guests"));
    define(FAST, "last", "");
    assert_non_null(strstr(inventory_table_refusal(&table, NULL, 1), "at most 16384 guests"));
}

int
main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(guests_are_sorted_and_folders_are_no_guests),
        TEST(a_migrating_guest_is_on_one_host),
        TEST(what_cannot_be_confirmed_is_stale),
        TEST(a_dead_host_does_not_bring_back_a_deleted_guest),
        TEST(an_unheard_host_may_have_started_a_stopped_guest),
        TEST(a_record_left_behind_needs_failover),
        TEST(a_crashed_guest_that_was_deleted_is_gone),
        TEST(names_are_resolved_or_refused),
        TEST(the_least_loaded_fit_host_is_picked),
        TEST(guests_beyond_the_maximum_are_refused),
        TEST(a_suspended_mount_is_marked),
        cmocka_unit_test(copies_converge_on_the_volume),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
