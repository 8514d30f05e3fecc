/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Concurrent changes of one replicated value, also among hosts of protocol 2. */
#include "base/replica.h"
#include "base/table.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define HOSTS 4
#define OLD 3 /* the host of protocol 2 */
#define KEY "k"

static void
open_all(struct replica hosts[HOSTS])
{
    for (int i = 0; i < HOSTS; i++)
        replica_init(&hosts[i], (char[]){ (char)('a' + i), 0 });
}

/* The old host keeps the higher entry as it is. */
static bool
push(struct replica hosts[HOSTS], int from, int to)
{
    json_auto_t *entry = json_deep_copy(json_object_get(hosts[from].entries, KEY));
    const json_t *ours = json_object_get(hosts[to].entries, KEY);
    long long ahead = json_number(entry, "version") - json_number(ours, "version");
    if (to != OLD)
        return replica_merge(&hosts[to], entry);
    if (ahead < 0 || (!ahead && strcmp(json_text(entry, "origin"), json_text(ours, "origin")) <= 0))
        return false;
    return json_object_set(hosts[to].entries, KEY, entry) == 0;
}

static void
settle(struct replica hosts[HOSTS])
{
    bool changed = true;
    for (int round = 0; changed; round++) {
        assert_true(round < 10);
        changed = false;
        for (int i = 0; i < HOSTS * HOSTS; i++)
            changed |= push(hosts, i / HOSTS, i % HOSTS);
    }
}

/* Returns the value on which the hosts agree, without its versions, and closes them. */
static json_t *
outcome(struct replica hosts[HOSTS])
{
    settle(hosts);
    json_t *value = json_deep_copy(replica_get(&hosts[0], KEY));
    for (int i = 0; i < HOSTS; i++) {
        const json_t *own = replica_get(&hosts[i], KEY);
        assert_true(value ? json_equal(value, own) : !own);
        replica_clear(&hosts[i]);
    }
    json_object_del(value, "@versions");
    return value;
}

static void
test_every_field_keeps_its_last_change(void **state)
{
    (void)state;
    for (unsigned round = 1; round <= 300; round++) {
        struct replica hosts[HOSTS];
        json_auto_t *model = json_object();
        unsigned seed = round;
        open_all(hosts);
        for (int step = 1; step < 40; step++) {
            const char field[] = { (char)('p' + rand_r(&seed) % 8), 0 };
            int host = rand_r(&seed) % HOSTS, action = rand_r(&seed) % 8;
            json_auto_t *fields = json_pack("{s:o?}", field, action ? json_integer(step) : NULL);
            if (action > 2 || host == OLD) {
                push(hosts, host, rand_r(&seed) % HOSTS);
                continue;
            }
            replica_change(&hosts[host], KEY, fields, step * 1000LL);
            json_object_update(model, fields);
            if (!action)
                json_object_del(model, field);
        }
        json_auto_t *value = outcome(hosts);
        if (!json_equal(value, model))
            fail_msg("seed %u", round);
    }
}

static void
test_copies_converge_with_any_clocks(void **state)
{
    (void)state;
    for (unsigned round = 1; round <= 300; round++) {
        struct replica hosts[HOSTS];
        unsigned seed = round;
        open_all(hosts);
        for (int step = 1; step < 40; step++) {
            int host = rand_r(&seed) % HOSTS, action = rand_r(&seed) % 12, ms = rand_r(&seed) % 20;
            json_auto_t *fields = json_pack("{s:i}", step % 2 ? "s/x" : "y", step);
            if (action < 2)
                replica_write(&hosts[host], KEY, action ? json_pack("{s:{}}", "s") : NULL, ms);
            else if (action < 6 && host != OLD)
                (action < 5 ? replica_change : replica_amend)(&hosts[host], KEY, fields, ms);
            else
                push(hosts, host, rand_r(&seed) % HOSTS);
        }
        json_decref(outcome(hosts));
    }
}

static void
test_an_old_host_can_change_a_versioned_value(void **state)
{
    json_auto_t *first = json_pack("{s:i}", "x", 1), *last = json_pack("{s:i}", "y", 3);
    json_auto_t *expected = json_pack("{s:i, s:i}", "x", 2, "y", 3);
    struct replica hosts[HOSTS];
    (void)state;
    open_all(hosts);
    replica_change(&hosts[0], KEY, first, 1000);
    settle(hosts);
    json_t *copy = json_copy(replica_get(&hosts[OLD], KEY));
    json_object_set_new(copy, "x", json_integer(2));
    replica_write(&hosts[OLD], KEY, copy, 2000);
    replica_change(&hosts[1], KEY, last, 3000);
    push(hosts, OLD, 2); /* it would drop a change that it has not sent yet */
    json_auto_t *value = outcome(hosts);
    assert_true(json_equal(value, expected));
}

static void
test_an_amendment_yields(void **state)
{
    json_auto_t *user = json_pack("{s:i}", "x", 1);
    json_auto_t *early = json_pack("{s:i, s:i}", "x", 2, "y", 2);
    json_auto_t *late = json_pack("{s:i, s:i}", "x", 3, "y", 3);
    json_auto_t *expected = json_pack("{s:i, s:i}", "x", 1, "y", 2);
    struct replica hosts[HOSTS];
    (void)state;
    open_all(hosts);
    replica_write(&hosts[0], KEY, json_object(), 1000);
    settle(hosts);
    replica_change(&hosts[0], KEY, user, 2000);
    replica_amend(&hosts[1], KEY, early, 3000);
    replica_amend(&hosts[2], KEY, late, 4000);
    json_auto_t *value = outcome(hosts);
    assert_true(json_equal(value, expected));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_field_keeps_its_last_change),
        cmocka_unit_test(test_copies_converge_with_any_clocks),
        cmocka_unit_test(test_an_old_host_can_change_a_versioned_value),
        cmocka_unit_test(test_an_amendment_yields),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
