/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"

#include "base/scope.h"
#include "migrate/balance.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define GIB (UINT64_C(1) << 30)
#define HOSTS_MAX 6
#define GUESTS_MAX 26

static struct balance_host hosts[HOSTS_MAX];
static struct balance_guest guests[GUESTS_MAX];
static struct balance_zone zone;
static struct balance_plan plan;

static void
make_hosts(size_t count, double cpus, uint64_t gib)
{
    zone = (struct balance_zone){ hosts, count, guests, 0 };
    for (size_t i = 0; i < count; i++) {
        hosts[i] = (struct balance_host){ { .alive = true, .memory_bytes = gib * GIB },
                                          { cpus, (double)(gib * GIB) } };
        snprintf(hosts[i].place.name, sizeof hosts[i].place.name, "h%zu", i);
    }
}

static void
put(struct balance_guest *guest, int host)
{
    if (guest->place.host >= 0)
        hosts[guest->place.host].place.used_bytes -= guest->place.memory_bytes;
    if (host >= 0)
        hosts[host].place.used_bytes += guest->place.memory_bytes;
    guest->place.host = host;
}

/* Guests are named a, b, c... */
static struct balance_guest *
add(int host, double cpus, uint64_t gib)
{
    struct balance_guest *guest = &guests[zone.guest_count];
    *guest = (struct balance_guest){
        .place = { .name = { (char)('a' + zone.guest_count++) },
                   .zone = "",
                   .memory_bytes = gib * GIB,
                   .host = -1 },
        .load = { cpus, (double)(gib * GIB) },
        .cpus = 8,
        .measured = true,
    };
    put(guest, host);
    return guest;
}

/* Returns the plan as "GUEST>HOST:REASON ... !REASON ...". */
static const char *
planned(void)
{
    static const char *const reasons[] = {
        "apart", "together", "standby", "cpu", "memory", "refill"
    };
    static char text[1000];
    int length = 0;
    assert_int_equal(balance_plan(&zone, &plan), 0);
    for (const struct balance_move *move = plan.moves; move < plan.moves + plan.move_count; move++)
        length += snprintf(text + length, sizeof text - (size_t)length, " %c>%d:%s",
                           'a' + move->guest, move->to,
                           move->companion ? "follows" : reasons[move->reason]);
    for (size_t i = 0; i < plan.note_count; i++)
        length += snprintf(text + length, sizeof text - (size_t)length, " !%s",
                           reasons[plan.notes[i].reason]);
    return length ? text + 1 : "";
}

/* Host 0 has 90 % CPU load, hosts 1 and 2 have 30 % and 20 %. */
static void
make_overload(void)
{
    make_hosts(3, 10, 100);
    add(0, 4, 4);
    add(0, 1, 4);
    add(0, 1, 4);
    add(0, 1, 4);
    add(0, 2, 4)->fixed = true;
    add(1, 3, 20)->fixed = true;
    add(2, 2, 20)->fixed = true;
}

static void
one_large_move_beats_several_small_ones(void **state)
{
    (void)state;
    make_overload();
    assert_string_equal(planned(), "a>2:cpu");
    assert_int_equal((int)(plan.moves[0].from_load * 100 + 0.5), 90);
    assert_int_equal((int)(plan.moves[0].to_load * 100 + 0.5), 20);
    assert_int_equal((int)(plan.after[0][BALANCE_CPUS] * 100 + 0.5), 50);
}

static void
small_differences_and_low_load_are_left_alone(void **state)
{
    static const double loads[][2] = { { 4, 3.2 }, { 3.6, 0.1 }, { 4.9, 4.6 } };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(loads); i++) {
        make_hosts(2, 10, 100);
        for (int n = 0; n < 4; n++)
            add(n % 2, loads[i][n % 2], 10);
        assert_string_equal(planned(), "");
    }
}

static void
the_cheaper_guest_moves_and_a_dear_one_never(void **state)
{
    (void)state;
    make_hosts(2, 10, 4000);
    add(0, 4, 32);
    add(0, 4, 2);
    add(1, 0, 30)->fixed = true;
    assert_string_equal(planned(), "b>1:cpu");
    guests[1].fixed = true;
    assert_string_equal(planned(), "a>1:cpu");
    guests[0].load[BALANCE_BYTES] = guests[2].load[BALANCE_BYTES] = 500.0 * GIB;
    assert_string_equal(planned(), "!cpu");
}

static void
memory_pressure_moves_a_guest(void **state)
{
    (void)state;
    make_hosts(2, 10, 100);
    add(0, 1, 60);
    add(0, 1, 30);
    add(1, 2, 30);
    assert_string_equal(planned(), "b>1:memory");
}

static void
a_guest_that_is_the_overload_stays(void **state)
{
    (void)state;
    make_hosts(2, 4, 100);
    add(0, 4, 10);
    assert_string_equal(planned(), "!cpu");
    hosts[1].size[BALANCE_CPUS] = 16;
    assert_string_equal(planned(), "a>1:cpu");
}

static void
recent_moves_and_short_measurements_hold_guests(void **state)
{
    (void)state;
    make_overload();
    guests[0].left = PLACE_BIT(2);
    assert_memory_equal(planned(), "a>1:cpu", 7);
    guests[0].held = true;
    assert_null(strchr(planned(), 'a'));
    make_overload();
    guests[0].measured = false;
    assert_string_equal(planned(), "");
}

static void
destinations_obey_the_rules(void **state)
{
    static const char *const listed[] = { "h0", "h1", NULL };
    (void)state;
    for (int obstacle = 0; obstacle < 10; obstacle++) {
        make_overload();
        guests[1].fixed = guests[2].fixed = guests[3].fixed = true;
        guests[0].place.apart = obstacle == 0 ? "g" : NULL;
        guests[6].place.apart = obstacle == 1 ? "x, 0A" : NULL;
        guests[0].place.uuid = "0a";
        guests[0].place.hosts = obstacle == 2 ? listed : NULL;
        guests[0].place.lacking = obstacle == 3 ? PLACE_BIT(2) : 0;
        guests[0].place.unfit = obstacle == 4 ? PLACE_BIT(2) : 0;
        guests[0].refused = obstacle == 5 ? PLACE_BIT(2) : 0;
        hosts[2].place.maintenance = obstacle == 6;
        hosts[2].place.quarantined = obstacle == 7;
        hosts[2].place.standby = obstacle == 8;
        hosts[2].place.memory_bytes = obstacle == 9 ? 23 * GIB : 100 * GIB;
        assert_memory_equal(planned(), "a>1:cpu", 7);
    }
}

static void
companions_move_as_one(void **state)
{
    (void)state;
    make_overload();
    guests[0].load[BALANCE_CPUS] = 3;
    guests[3].load[BALANCE_CPUS] = 2;
    guests[3].fixed = true;
    guests[0].place.together = "b";
    assert_string_equal(planned(), "a>2:cpu b>2:follows");
    guests[1].fixed = true;
    assert_string_equal(planned(), "c>2:cpu !cpu");
}

static void
broken_rules_are_repaired_with_the_fewest_moves(void **state)
{
    (void)state;
    make_hosts(2, 10, 100);
    add(0, 0, 8)->place.apart = "b";
    add(0, 0, 2)->measured = false;
    add(1, 0, 8);
    assert_string_equal(planned(), "b>1:apart");
    assert_int_equal(plan.moves[0].other, 0);
    guests[1].fixed = true;
    assert_string_equal(planned(), "a>1:apart");
    guests[0].fixed = true;
    assert_string_equal(planned(), "!apart");

    make_hosts(2, 10, 100);
    add(0, 0, 1)->place.together = "b,c";
    add(0, 0, 1);
    add(1, 0, 3);
    add(1, 0, 3);
    assert_string_equal(planned(), "c>0:together");
    guests[2].held = true; /* somebody has begun to move them all */
    assert_string_equal(planned(), "a>1:together b>1:together");
    guests[0].fixed = guests[2].fixed = true;
    assert_string_equal(planned(), "!together");
}

static void
apart_wins_over_together(void **state)
{
    (void)state;
    make_hosts(2, 10, 100);
    add(0, 0, 1)->place.apart = "b";
    add(0, 0, 2)->place.together = "a";
    assert_string_equal(planned(), "a>1:apart");
    put(&guests[0], 1);
    assert_string_equal(planned(), "");
}

static void
the_standby_is_emptied_unless_that_overloads_the_others(void **state)
{
    (void)state;
    make_hosts(2, 10, 100);
    hosts[1].place.standby = true;
    add(0, 5, 10);
    add(1, 4, 10);
    add(1, 4, 10);
    assert_string_equal(planned(), "b>0:standby !standby");
    guests[0].load[BALANCE_CPUS] = 1;
    assert_string_equal(planned(), "b>0:standby c>0:standby");
    guests[1].measured = false;
    guests[2].held = true;
    assert_string_equal(planned(), "");
}

static void
a_host_is_refilled_after_maintenance(void **state)
{
    (void)state;
    make_hosts(3, 10, 100);
    for (int i = 0; i < 6; i++)
        add(i % 2, 0.1, 4);
    hosts[2].place.maintenance = true;
    assert_string_equal(planned(), "");
    hosts[2].place.maintenance = false;
    assert_string_equal(planned(), "a>2:refill b>2:refill");
}

/* The large guest of host 0 can be restarted only on host 2, and only while that is as empty. */
static void
the_failover_plan_stays_complete(void **state)
{
    (void)state;
    make_hosts(3, 10, 100);
    add(0, 4, 70)->fixed = true;
    add(1, 4, 10);
    add(1, 4, 35)->fixed = true;
    add(2, 0, 25)->fixed = true;
    guests[1].refused = PLACE_BIT(0);
    assert_string_equal(planned(), "b>2:cpu");
    guests[0].place.failover = true;
    assert_null(strchr(planned(), '>'));
    guests[1].place.apart = "c"; /* a rule goes first */
    assert_memory_equal(planned(), "b>2:apart", 9);
    guests[1].refused = 0;
    assert_memory_equal(planned(), "b>0:apart", 9);
}

static void
a_start_is_placed_by_the_same_rule(void **state)
{
    (void)state;
    make_overload();
    struct balance_guest *guest = add(-1, 1, 4);
    assert_int_equal(balance_place(&zone), 2);
    guest->place.apart = "g";
    assert_int_equal(balance_place(&zone), 1);
    guest->place.together = "e";
    assert_int_equal(balance_place(&zone), 0);
    hosts[0].place.standby = true;
    assert_int_equal(balance_place(&zone), -ENOENT);

    make_hosts(3, 10, 100);
    add(0, 5, 70)->place.failover = true;
    add(1, 5, 40);
    add(2, 0, 25);
    add(-1, 1, 10);
    assert_int_equal(balance_place(&zone), 1);
    guests[3].refused = PLACE_BIT(0) | PLACE_BIT(1); /* it starts, even if that leaves a gap */
    assert_int_equal(balance_place(&zone), 2);
}

/* --- random zones ----------------------------------------------------------------------------- */

static unsigned short dice[3];

static int
roll(size_t sides)
{
    return (int)(erand48(dice) * (double)sides);
}

static void
make_random(void)
{
    make_hosts(2 + (size_t)roll(HOSTS_MAX - 1), 1, 1);
    for (size_t i = 0; i < zone.host_count; i++) {
        hosts[i].size[BALANCE_CPUS] = 4 << roll(3);
        hosts[i].place.memory_bytes = (UINT64_C(32) << roll(2)) * GIB;
        hosts[i].size[BALANCE_BYTES] = (double)hosts[i].place.memory_bytes;
        hosts[i].place.standby = i == 2 && roll(2);
        hosts[i].place.maintenance = !roll(12);
    }
    for (int n = roll(GUESTS_MAX); n > 0; n--) {
        int host = MIN_OF(roll(zone.host_count), (int)zone.host_count - 1 - roll(2));
        uint64_t gib = 1 + (uint64_t)roll(16);
        if (hosts[host].place.used_bytes + gib * GIB > hosts[host].place.memory_bytes)
            continue;
        struct balance_guest *guest = add(host, roll(400) / 100.0, gib);
        guest->load[BALANCE_BYTES] *= (30 + roll(70)) / 100.0;
        guest->place.failover = roll(8);
        guest->place.priority = roll(3);
        guest->place.unfit = roll(8) ? 0 : PLACE_BIT(roll(zone.host_count));
        guest->place.apart = roll(8) ? NULL : guests[roll(zone.guest_count)].place.name;
        guest->place.together = roll(8) ? NULL : guests[roll(zone.guest_count)].place.name;
        guest->fixed = !roll(10);
    }
}

static bool
are_apart(const struct place_guest *a, const struct place_guest *b)
{
    return a != b && (place_names_have(a->apart, b->name) || place_names_have(b->apart, a->name));
}

/* Whether the failover plan is complete, by place.h alone. */
static bool
is_covered(void)
{
    for (int failed = 0; failed < (int)zone.host_count; failed++) {
        struct place_host others[HOSTS_MAX];
        struct place_guest orphans[GUESTS_MAX];
        size_t count = 0;
        for (size_t i = 0; i < zone.host_count; i++)
            others[i] = hosts[i].place;
        others[failed].alive = false;
        for (size_t i = 0; i < zone.guest_count; i++) {
            const struct place_guest *guest = &guests[i].place;
            if (guest->host != failed)
                continue;
            struct place_guest *orphan = &orphans[count++];
            *orphan = *guest;
            for (size_t n = 0; n < zone.guest_count; n++) {
                const struct place_guest *other = &guests[n].place;
                uint64_t bit = other->host == failed ? 0 : PLACE_BIT(other->host);
                orphan->barred |= are_apart(guest, other) ? bit : 0;
                if (place_names_have(guest->together, other->name) ||
                    place_names_have(other->together, guest->name))
                    orphan->near |= bit;
            }
        }
        place_guests(orphans, count, others, zone.host_count);
        for (size_t i = 0; i < count; i++)
            if (orphans[i].failover && orphans[i].host < 0)
                return false;
    }
    return true;
}

static void
make_move(const struct balance_move *move)
{
    struct balance_guest *guest = &guests[move->guest];
    const struct place_host *to = &hosts[move->to].place;
    assert_int_equal(guest->place.host, move->from);
    assert_int_not_equal(move->from, move->to);
    assert_false(guest->fixed || guest->place.unfit & PLACE_BIT(move->to));
    assert_false(to->standby || to->maintenance || hosts[move->from].place.maintenance);
    for (size_t i = 0; i < zone.guest_count; i++)
        assert_false(guests[i].place.host == move->to &&
                     are_apart(&guest->place, &guests[i].place));
    put(guest, move->to);
    assert_true(to->used_bytes <= to->memory_bytes);
}

/* No guest is ever held here, so nothing but the decision itself makes the plans end. */
static void
every_move_is_legal_and_no_placement_comes_back(void **state)
{
    unsigned moves = 0, kept = 0;
    (void)state;
    for (unsigned seed = 1; seed <= 10000 / test_brief(10); seed++) {
        char seen[8][GUESTS_MAX] = { 0 };
        dice[0] = dice[2] = 0;
        dice[1] = (unsigned short)seed;
        make_random();
        for (size_t round = 0; strchr(planned(), '>'); round++) {
            assert_true(round < ARRAY_SIZE(seen));
            for (size_t i = 0; i < zone.guest_count; i++)
                seen[round][i] = (char)guests[i].place.host;
            for (size_t before = 0; before < round; before++)
                assert_memory_not_equal(seen[before], seen[round], GUESTS_MAX);
            bool covered = is_covered();
            for (size_t i = 0; i < plan.move_count; i++, moves++) {
                make_move(&plan.moves[i]);
                if (i + 1 < plan.move_count && plan.moves[i + 1].companion)
                    continue;
                if (covered && plan.moves[i].reason > BALANCE_TOGETHER && !is_covered())
                    fail_msg("seed %u: move %zu leaves a gap in the failover plan", seed, i);
                kept += covered;
                covered = is_covered();
            }
        }
    }
    assert_true(moves > 1000 && kept > 300);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_large_move_beats_several_small_ones),
        cmocka_unit_test(small_differences_and_low_load_are_left_alone),
        cmocka_unit_test(the_cheaper_guest_moves_and_a_dear_one_never),
        cmocka_unit_test(memory_pressure_moves_a_guest),
        cmocka_unit_test(a_guest_that_is_the_overload_stays),
        cmocka_unit_test(recent_moves_and_short_measurements_hold_guests),
        cmocka_unit_test(destinations_obey_the_rules),
        cmocka_unit_test(companions_move_as_one),
        cmocka_unit_test(broken_rules_are_repaired_with_the_fewest_moves),
        cmocka_unit_test(apart_wins_over_together),
        cmocka_unit_test(the_standby_is_emptied_unless_that_overloads_the_others),
        cmocka_unit_test(a_host_is_refilled_after_maintenance),
        cmocka_unit_test(the_failover_plan_stays_complete),
        cmocka_unit_test(a_start_is_placed_by_the_same_rule),
        cmocka_unit_test(every_move_is_legal_and_no_placement_comes_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
