/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Time limits grow with a guest's memory and a disk's size, and the pure steps follow them. */
#include "base/clock.h"
#include "hypervisor/conf/guest_time.h"
#include "hypervisor/guest_state.h"
#include "migrate/dest_step.h"
#include "migrate/source_step.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define GIB (UINT64_C(1) << 30)

static const struct guest_conf small = { .memory_bytes = GIB / 2 };
static const struct guest_conf large = { .memory_bytes = 512 * GIB };
static const struct guest_conf huge_pages = { .memory_bytes = 512 * GIB,
                                              .memory_hugepages = GUEST_HUGEPAGES_1G };
static const struct guest_conf passthrough = { .memory_bytes = 512 * GIB,
                                               .passthrough = "0000:3b:00.0" };

static void
limits_grow_and_never_wrap(void **state)
{
    (void)state;
    assert_int_equal(guest_time_start_ms(&small, 60000), 60000);
    assert_int_equal(guest_time_start_ms(&large, 60000), 572000);
    assert_int_equal(guest_time_start_ms(&huge_pages, 60000), 2108000);
    assert_int_equal(guest_time_start_ms(&passthrough, 60000), 2108000);
    assert_int_equal(guest_time_scan_ms(&passthrough, 10000), 61200);
    assert_int_equal(time_limit_ms(0, TIME_LIMIT_COPY, 10 * GIB), 10240000);
    assert_int_equal(time_limit_ms(UINT32_MAX, TIME_LIMIT_COPY, UINT64_MAX), TIME_LIMIT_MAX_MS);
}

/* Returns the seconds from 'now_ms' until the machine gives up its QEMU. */
static unsigned
seconds_until_end(struct guest_machine machine, uint64_t now_ms)
{
    unsigned seconds = 0;
    while (!(guest_machine_step(&machine, GUEST_EV_TICK, now_ms + seconds * 1000ULL).actions &
             (GUEST_DO_KILL | GUEST_DO_QUIT)))
        assert_in_range(++seconds, 1, 10000);
    return seconds;
}

static void
check_guest(const struct guest_conf *conf, unsigned more_s)
{
    struct guest_machine machine;
    guest_machine_init(&machine, 60000, 1);
    machine.memory_ms = guest_time_start_ms(conf, 0);
    assert_int_equal(guest_machine_step(&machine, GUEST_EV_START_OWNED, 1).error, 0);
    assert_int_equal(seconds_until_end(machine, 1), 60 + more_s);
    assert_true(guest_machine_step(&machine, GUEST_EV_QMP_READY, 2).actions & GUEST_DO_CONT);
    assert_int_equal(seconds_until_end(machine, 2), 60 + more_s);
    assert_true(guest_machine_step(&machine, GUEST_EV_STOP, 3).actions & GUEST_DO_QUIT);
    assert_int_equal(seconds_until_end(machine, 3), 15 + more_s);
}

static void
qemu_gets_time_to_start_and_exit(void **state)
{
    (void)state;
    check_guest(&small, 0);
    check_guest(&large, 512);
    check_guest(&passthrough, 2048);
}

static void
a_migration_waits_for_a_large_destination(void **state)
{
    (void)state;
    uint32_t start_ms = guest_time_start_ms(&huge_pages, 0);
    uint32_t scan_ms = guest_time_scan_ms(&huge_pages, 0);
    const struct source_deadlines ours = source_deadlines_for(start_ms, scan_ms);
    const struct dest_deadlines theirs = dest_deadlines_for(start_ms, scan_ms);
    struct source source;
    struct dest dest;
    source_init(&source, &ours);
    assert_int_equal(source_step(&source, SOURCE_EV_START, 0), SOURCE_DO_PREPARE_D);
    assert_int_equal(dest_init(&dest, &theirs, 0), DEST_DO_OPEN);
    assert_int_equal(source_step(&source, SOURCE_EV_TICK, 2077 * NS_PER_S), 0);
    assert_int_equal(dest_step(&dest, DEST_EV_TICK, 2077 * NS_PER_S), 0);
    assert_true(source_step(&source, SOURCE_EV_TICK, 2078 * NS_PER_S) & SOURCE_DO_ABORT_D);
    assert_true(dest_step(&dest, DEST_EV_TICK, 2078 * NS_PER_S) & DEST_DO_KILL);
    /* While the guest is paused, a hung QEMU is not given the time of a start. */
    assert_int_equal(ours.finish_ms, 111200);
    assert_int_equal(theirs.cont_ms, 66200);
}

static void
calls_that_grow_with_a_disk_have_no_timeout(void **state)
{
    (void)state;
    json_auto_t *space = json_pack("{s:b}", "space", true);
    assert_int_equal(time_limit_volume_call_ms("snapshot.rollback", NULL, 30000), 0);
    assert_int_equal(time_limit_volume_call_ms("snapshot.diff", NULL, 30000), 0);
    assert_int_equal(time_limit_volume_call_ms("volume.usage", NULL, 30000), 0);
    assert_int_equal(time_limit_volume_call_ms("snapshot.list", space, 30000), 0);
    assert_int_equal(time_limit_volume_call_ms("snapshot.list", NULL, 30000), 30000);
    assert_int_equal(time_limit_volume_call_ms("volume.status", space, 30000), 30000);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(limits_grow_and_never_wrap),
        cmocka_unit_test(qemu_gets_time_to_start_and_exit),
        cmocka_unit_test(a_migration_waits_for_a_large_destination),
        cmocka_unit_test(calls_that_grow_with_a_disk_have_no_timeout),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
