/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A guest's machine while its volume is suspended. */
#include "tests/test.h"

#include "hypervisor/guest_state.h"

#include <errno.h>

static struct guest_machine machine;
static uint64_t now_ms;

static void
expect(enum guest_event event, const char *actions, enum guest_state state)
{
    struct guest_step step = guest_machine_step(&machine, event, now_ms);
    char text[256];
    guest_actions_text(step.actions & ~(unsigned)GUEST_DO_SAVE, text, sizeof text);
    assert_int_equal(step.error, 0);
    assert_string_equal(text, actions);
    assert_string_equal(guest_state_name(machine.state), guest_state_name(state));
}

static int
launch(void **unused)
{
    (void)unused;
    now_ms = 1000;
    guest_machine_init(&machine, 60000, now_ms);
    expect(GUEST_EV_START_OWNED, "LAUNCH", GUEST_LAUNCHING);
    return 0;
}

static int
run(void **unused)
{
    launch(unused);
    expect(GUEST_EV_QMP_READY, "CONT", GUEST_STARTING);
    expect(GUEST_EV_CPUS_RUN, "", GUEST_RUNNING);
    return 0;
}

static void
ten_minutes_pass(enum guest_state state)
{
    for (unsigned i = 0; i < 600; i++) {
        now_ms += 1000;
        expect(GUEST_EV_TICK, "", state);
    }
}

static void
test_paused_and_resumed(void **unused)
{
    (void)unused;
    expect(GUEST_EV_VOLUME_SUSPENDED, "PAUSE", GUEST_RUNNING);
    expect(GUEST_EV_CPUS_STOPPED, "", GUEST_PAUSED);
    assert_int_equal(guest_machine_step(&machine, GUEST_EV_RESUME, now_ms).error, -EBUSY);
    assert_int_equal(guest_machine_step(&machine, GUEST_EV_MIGRATE_BEGIN, now_ms).error, -EBUSY);
    ten_minutes_pass(GUEST_PAUSED);
    expect(GUEST_EV_VOLUME_RESUMED, "CONT", GUEST_PAUSED);
    expect(GUEST_EV_CPUS_RUN, "", GUEST_RUNNING);
    assert_int_equal(machine.paused_by, 0);
    expect(GUEST_EV_TICK, "", GUEST_RUNNING);
}

static void
test_qemu_answers_only_afterwards(void **unused)
{
    (void)unused;
    expect(GUEST_EV_VOLUME_SUSPENDED, "PAUSE", GUEST_RUNNING);
    expect(GUEST_EV_QMP_LOST, "", GUEST_RUNNING);
    expect(GUEST_EV_VOLUME_RESUMED, "", GUEST_RUNNING);
    expect(GUEST_EV_QMP_READY, "LOOK", GUEST_RUNNING);
    expect(GUEST_EV_LOOK_PAUSED, "", GUEST_PAUSED);
    expect(GUEST_EV_TICK, "CONT", GUEST_PAUSED);
    expect(GUEST_EV_CPUS_RUN, "", GUEST_RUNNING);
}

static void
test_pause_of_an_administrator_stays(void **unused)
{
    (void)unused;
    expect(GUEST_EV_VOLUME_SUSPENDED, "PAUSE", GUEST_RUNNING);
    expect(GUEST_EV_CPUS_STOPPED, "", GUEST_PAUSED);
    expect(GUEST_EV_PAUSE, "", GUEST_PAUSED);
    expect(GUEST_EV_VOLUME_RESUMED, "", GUEST_PAUSED);
    ten_minutes_pass(GUEST_PAUSED);
    assert_int_equal(machine.paused_by, GUEST_PAUSED_ADMIN);
}

static void
test_shutdown_does_not_time_out(void **unused)
{
    (void)unused;
    expect(GUEST_EV_SHUTDOWN_FORCE, "POWERDOWN", GUEST_SHUTTING);
    expect(GUEST_EV_VOLUME_SUSPENDED, "PAUSE", GUEST_SHUTTING);
    expect(GUEST_EV_CPUS_STOPPED, "", GUEST_SHUTTING);
    ten_minutes_pass(GUEST_SHUTTING);
    expect(GUEST_EV_VOLUME_RESUMED, "CONT", GUEST_SHUTTING);
    expect(GUEST_EV_CPUS_RUN, "", GUEST_SHUTTING);
    expect(GUEST_EV_TICK, "", GUEST_SHUTTING);
}

static void
test_start_waits(void **unused)
{
    (void)unused;
    expect(GUEST_EV_VOLUME_SUSPENDED, "", GUEST_LAUNCHING);
    ten_minutes_pass(GUEST_LAUNCHING);
    expect(GUEST_EV_QMP_READY, "PAUSE", GUEST_STARTING);
    expect(GUEST_EV_CPUS_STOPPED, "", GUEST_PAUSED);
    expect(GUEST_EV_VOLUME_RESUMED, "CONT", GUEST_PAUSED);
    expect(GUEST_EV_CPUS_RUN, "", GUEST_RUNNING);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_RUNNING), 1);
}

static void
test_failed_migration_waits(void **unused)
{
    (void)unused;
    expect(GUEST_EV_MIGRATE_BEGIN, "", GUEST_MIGRATING);
    expect(GUEST_EV_VOLUME_SUSPENDED, "PAUSE", GUEST_MIGRATING);
    expect(GUEST_EV_VOLUME_RESUMED, "", GUEST_MIGRATING);
    expect(GUEST_EV_MIGRATE_KEPT, "LOOK", GUEST_PAUSED);
    expect(GUEST_EV_TICK, "CONT", GUEST_PAUSED);
}

static void
test_new_botellad_resumes_it(void **unused)
{
    (void)unused;
    expect(GUEST_EV_VOLUME_SUSPENDED, "PAUSE", GUEST_RUNNING);
    expect(GUEST_EV_CPUS_STOPPED, "", GUEST_PAUSED);
    struct guest_machine saved = machine;
    saved.suspended = false; /* not saved */
    assert_int_equal(guest_machine_adopt(&machine, &saved, true, now_ms).error, 0);
    expect(GUEST_EV_QMP_READY, "LOOK READ_RECORD", GUEST_ADOPTING);
    expect(GUEST_EV_LOOK_PAUSED, "", GUEST_ADOPTING);
    expect(GUEST_EV_RECORD_OURS, "", GUEST_PAUSED);
    expect(GUEST_EV_TICK, "CONT", GUEST_PAUSED);
}

static void
test_fenced_host_kills_it(void **unused)
{
    (void)unused;
    expect(GUEST_EV_VOLUME_SUSPENDED, "PAUSE", GUEST_RUNNING);
    expect(GUEST_EV_VOLUME_LOST, "KILL", GUEST_STOPPING);
    expect(GUEST_EV_QEMU_ENDED, "CLEAN", GUEST_STOPPED);
    expect(GUEST_EV_START_OWNED, "LAUNCH", GUEST_LAUNCHING);
    expect(GUEST_EV_QMP_READY, "CONT", GUEST_STARTING);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_paused_and_resumed, run),
        cmocka_unit_test_setup(test_qemu_answers_only_afterwards, run),
        cmocka_unit_test_setup(test_pause_of_an_administrator_stays, run),
        cmocka_unit_test_setup(test_shutdown_does_not_time_out, run),
        cmocka_unit_test_setup(test_start_waits, launch),
        cmocka_unit_test_setup(test_failed_migration_waits, run),
        cmocka_unit_test_setup(test_new_botellad_resumes_it, run),
        cmocka_unit_test_setup(test_fenced_host_kills_it, run),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
