/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Each single difference from a healthy host raises exactly its alarm (S9 in docs/design.md). */
#include "daemon/state/compare.h"

#include "base/scope.h"
#include "base/table.h"
#include "cluster/roster.h"
#include "migrate/volumes.h"
#include "tests/test.h"

#include <stdio.h>
#include <string.h>

#define VOLUME "00000000-0000-4000-8000-000000000001"
#define OTHER "00000000-0000-4000-8000-000000000002"

/* The texts from 'volume' to 'status' are JSON with single quotes.  NULL leaves a part healthy. */
struct difference {
    const char *name;
    const char *kind;                     /* of the last alarm */
    const char *volume, *guest, *uplinks; /* in the host's report */
    const char *volumes, *protections;    /* in struct compare_input */
    const char *status;
    const struct volume *mounted;
    const struct wanted_mount *mount;
    const struct pending_setting *setting;
    unsigned more_guests; /* that are like the first */
};

#define MOUNT(...) (&(const struct wanted_mount){ .mount_point = "/m", .label = "", __VA_ARGS__ })

static struct difference differences[] = {
    { "healthy" },
    { "lost", "volume.lost", .mounted = &(struct volume){ .known = true, .lost = true } },
    { "suspended", "volume.suspended",
      .mounted = &(struct volume){ .known = true, .suspended_ns = 1 } },
    { "array_error", "volume.array_error",
      .mounted = &(struct volume){ .known = true, .array_error = "x" } },
    { "slot", "volume.slot_damaged",
      .mounted = &(struct volume){ .known = true, .damage.slots = 4 } },
    { "cache", "volume.cache_too_small",
      .mounted = &(struct volume){ .known = true, .cache_too_small = true } },
    { "mirror_full", "volume.one_copy",
      .mounted = &(struct volume){ .known = true, .one_copy = { "full" } } },
    { "no_room_for_a_mirror", "volume.one_copy",
      .mounted = &(struct volume){ .known = true, .one_copy = { "no_room", 0, 1 << 30 } } },
    { "old_hosts", "volume.one_copy",
      .mounted = &(struct volume){ .known = true, .one_copy = { "hosts", 60000 } } },
    { "no_room_for_a_twin", "volume.one_copy",
      .mounted = &(struct volume){ .known = true, .one_copy = { "journal", 60000 } } },
    { "copying_briefly",
      .mounted = &(struct volume){ .known = true, .one_copy = { "copying", 9000 } } },
    { "checking",
      .mounted = &(struct volume){ .known = true, .one_copy = { "checking", 600000 } } },
    { "scrubbed", "volume.damaged",
      .mounted = &(struct volume){ .known = true, .damage.blocks = 1 } },
    { "inode", "volume.damaged", .mounted = &(struct volume){ .known = true, .damage.inode = 9 } },
    { "stranger", "volume.stranger",
      .mounted = &(struct volume){ .known = true, .slots[0].active = true } },
    { "unmounted", "volume.missing", .mount = MOUNT(.uuid = OTHER, .why = "") },
    { "mount_failed", "volume.mount_failed", .mount = MOUNT(.why = "x") },
    { "fstab", "volume.unmounted", .mount = MOUNT(.why = "x", .in_fstab = true) },
    { "nowhere", "volume.missing", .volumes = "{'" OTHER "': {}}" },
    { "unreadable", "volume.missing", .volume = "{'ok': false}" },
    { "multipath", "volume.multipath", .volume = "{'ok': true, 'paths': {'unsafe': 'x'}}" },
    { "paths", "volume.paths", .volume = "{'ok': true, 'paths': {'degraded': true}}" },
    { "cut_off", "guest.no_uplink", .guest = "{'state': 'running', 'cut_off': 'br0'}" },
    { "crashed", "guest.crashed", .guest = "{'state': 'crashed'}" },
    { "hung", "guest.unresponsive", .guest = "{'state': 'running', 'hung': true}" },
    { "paused", "guest.paused", .guest = "{'state': 'paused', 'paused_by': ['io-error']}" },
    { "panicked", "guest.down", .guest = "{'state': 'paused', 'paused_by': []}" },
    { "unlisted", "guest.unlisted", .guest = "{'state': 'crashed'}",
      .more_guests = COMPARE_GUESTS_MAX },
    { "damaged", "backup.damaged",
      .protections = "[{'job': 'j', 'guests': [{'guest': 'g0', 'damaged': true}]}]" },
    { "unconfirmed", "backup.unconfirmed",
      .protections = "[{'job': 'j', 'unconfirmed': true, "
                     "'guests': [{'guest': 'g0', 'backup': 'unconfirmed'}]}]" },
    { "unconfirmed_briefly",
      .protections = "[{'job': 'j', 'guests': [{'guest': 'g0', 'backup': 'unconfirmed'}]}]" },
    { "uplink", "link.uplink_down", .uplinks = "{'br0': false}" },
    { "ring", "corosync.missing",
      .status = "{'corosync': true, 'hosts': [{'name': 'b', 'network': 'heard'}]}" },
    { "setting", "settings.pending",
      .setting =
          &(struct pending_setting){ .what = (char[]){ "network n" }, .zone = "z", .why = "x" } },
};

static json_t *
parse(const char *given, const char *healthy)
{
    char text[200];
    snprintf(text, sizeof text, "%s", given ? given : healthy);
    for (char *quote; (quote = strchr(text, '\''));)
        *quote = '"';

    json_t *json = json_loads(text, 0, NULL);
    assert_non_null(json);
    return json;
}

static void
fill_table(struct inventory_table *table, const struct difference *it)
{
    json_t *guests = json_object();
    inventory_table_init(table, "a");
    for (unsigned n = 0; n <= it->more_guests; n++) {
        char name[16], key[INVENTORY_KEY_SIZE];
        snprintf(name, sizeof name, "g%u", n);
        json_object_set_new(guests, inventory_key(inventory_table_get(table, VOLUME, name), key),
                            parse(it->guest, "{'state': 'running'}"));
    }

    json_auto_t *report = json_pack("{s:{s:o}, s:o, s:o}", "volumes", VOLUME,
                                    parse(it->volume, "{'ok': true}"), "guests", guests, "uplinks",
                                    parse(it->uplinks, "{'br0': true}"));
    inventory_table_report(table, "a", report);
}

static void
test_difference(void **state)
{
    static const struct roster no_members;
    const struct difference *it = *state;
    struct inventory_table table;
    fill_table(&table, it);

    json_auto_t *volumes = parse(it->volumes, "{'" VOLUME "': {}}");
    json_auto_t *protections = parse(it->protections, "[]");
    struct compare_input input = {
        .table = &table,
        .volumes = volumes,
        .mounts = it->mount ? it->mount : MOUNT(.uuid = VOLUME, .why = ""),
        .mount_count = 1,
        .settings = it->setting,
        .setting_count = it->setting ? 1 : 0,
        .mounted = it->mounted,
        .protections = protections,
        .roster = &no_members,
    };

    struct compare_memory since = { 0 };
    json_auto_t *first = parse(it->status, "{}");
    json_auto_t *later = parse(it->status, "{}");
    compare_step(&since, &input, first);
    input.now_ms += COMPARE_GRACE_MS;
    compare_step(&since, &input, later);
    compare_forget(&since);
    inventory_table_clear(&table);

    const json_t *alarms = json_object_get(later, "alarm_details");
    assert_int_equal(json_array_size(alarms), it->kind ? it->more_guests + 1 : 0);
    if (it->kind)
        assert_string_equal(json_str(json_array_get(alarms, it->more_guests), "kind"), it->kind);
}

int
main(void)
{
    struct CMUnitTest tests[ARRAY_SIZE(differences)];
    for (size_t i = 0; i < ARRAY_SIZE(differences); i++)
        tests[i] = (struct CMUnitTest){ differences[i].name, test_difference,
                                        .initial_state = &differences[i] };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
