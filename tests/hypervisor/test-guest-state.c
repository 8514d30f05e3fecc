/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The life of a guest: transcripts of the usual cases, then a simulated world (a run record, a QEMU that may die at any
 * moment, commands that fail or get lost, botellad restarting) driven at random, with the promises checked after every
 * step.
 */
#include "tests/test.h"

#include "base/scope.h"
#include "hypervisor/guest_state.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* --- transcripts -------------------------------------------------------------------------------------------------- */

static struct guest_machine machine;
static uint64_t now;

/* Takes 'event' and expects 'actions' (as text, SAVE left out) and the new state. */
static void
expect(enum guest_event event, const char *actions, enum guest_state state)
{
    struct guest_step step = guest_machine_step(&machine, event, now);
    char text[256];
    guest_actions_text(step.actions & ~(unsigned)GUEST_DO_SAVE, text, sizeof text);
    if (strcmp(text, actions) || machine.state != state || step.error)
        fail_msg("%s gave \"%s\", %s, error %d; expected \"%s\", %s", guest_event_name(event), text,
                 guest_state_name(machine.state), step.error, actions, guest_state_name(state));
}

static void
expect_refused(enum guest_event event, int error)
{
    struct guest_machine before = machine;
    struct guest_step step = guest_machine_step(&machine, event, now);
    if (step.error != error || step.actions)
        fail_msg("%s gave %s instead of %s", guest_event_name(event), bot_errname(step.error), bot_errname(error));
    assert_memory_equal(&before, &machine, sizeof machine);
}

static void
begin(void)
{
    now = 1000000;
    guest_machine_init(&machine, 60000, now);
}

static void
begin_running(void)
{
    begin();
    expect(GUEST_EV_START, "TAKE", GUEST_TAKING);
    expect(GUEST_EV_TAKEN, "LAUNCH", GUEST_LAUNCHING);
    expect(GUEST_EV_QMP_READY, "CONT", GUEST_STARTING);
    expect(GUEST_EV_CPUS_RUN, "", GUEST_RUNNING);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_RUNNING), 1);
}

static void
starts_and_shuts_down(void **state)
{
    (void)state;
    begin_running();
    expect_refused(GUEST_EV_START, BOT_ERUNNING);
    expect(GUEST_EV_SHUTDOWN, "POWERDOWN", GUEST_SHUTTING);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_STOPPED), 0);
    expect(GUEST_EV_POWERED_OFF, "QUIT", GUEST_STOPPING);
    expect(GUEST_EV_CPUS_STOPPED, "", GUEST_STOPPING);
    expect_refused(GUEST_EV_START, -EBUSY);
    expect(GUEST_EV_QEMU_ENDED, "CLEAN RELEASE", GUEST_RELEASING);
    expect(GUEST_EV_RELEASE_FAILED, "", GUEST_RELEASING);
    expect(GUEST_EV_TICK, "", GUEST_RELEASING);
    now += GUEST_RELEASE_RETRY_MS;
    expect(GUEST_EV_TICK, "RELEASE", GUEST_RELEASING);
    expect(GUEST_EV_RELEASED, "", GUEST_STOPPED);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_STOPPED), 1);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_POWERED_OFF), 1);
    expect_refused(GUEST_EV_SHUTDOWN, BOT_ENOTRUNNING);
    expect_refused(GUEST_EV_STOP, BOT_ENOTRUNNING);
    expect_refused(GUEST_EV_PAUSE, BOT_ENOTRUNNING);
}

static void
a_record_held_elsewhere(void **state)
{
    (void)state;
    begin();
    expect(GUEST_EV_START, "TAKE", GUEST_TAKING);
    expect(GUEST_EV_TAKE_FAILED, "", GUEST_STOPPED);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_RUNNING), -ECANCELED);
    expect(GUEST_EV_START, "TAKE", GUEST_TAKING);
    expect(GUEST_EV_TAKE_UNKNOWN, "RELEASE", GUEST_RELEASING);
    expect(GUEST_EV_RELEASED, "", GUEST_STOPPED);
    /* Stopped before the record came. */
    expect(GUEST_EV_START, "TAKE", GUEST_TAKING);
    expect(GUEST_EV_STOP, "", GUEST_TAKING);
    expect(GUEST_EV_TAKEN, "RELEASE", GUEST_RELEASING);
    expect(GUEST_EV_RELEASED, "", GUEST_STOPPED);
}

static void
a_shutdown_that_the_guest_ignores(void **state)
{
    (void)state;
    begin_running();
    expect(GUEST_EV_SHUTDOWN, "POWERDOWN", GUEST_SHUTTING);
    now += 59000;
    expect(GUEST_EV_TICK, "", GUEST_SHUTTING);
    now += 1000;
    expect(GUEST_EV_TICK, "", GUEST_RUNNING);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_STOPPED), -ETIMEDOUT);
    expect(GUEST_EV_SHUTDOWN_FORCE, "POWERDOWN", GUEST_SHUTTING);
    now += 60000;
    expect(GUEST_EV_TICK, "QUIT", GUEST_STOPPING);
    now += GUEST_QUIT_MS;
    expect(GUEST_EV_TICK, "KILL", GUEST_STOPPING);
    expect(GUEST_EV_QEMU_ENDED, "CLEAN RELEASE", GUEST_RELEASING);
}

static void
a_reboot_stays_in_place(void **state)
{
    (void)state;
    begin_running();
    expect(GUEST_EV_REBOOT, "POWERDOWN", GUEST_SHUTTING);
    expect(GUEST_EV_POWERED_OFF, "RESET CONT", GUEST_STARTING);
    expect(GUEST_EV_CPUS_STOPPED, "", GUEST_STARTING);
    expect(GUEST_EV_WAS_RESET, "", GUEST_STARTING);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_REBOOTED), 0);
    expect(GUEST_EV_CPUS_RUN, "", GUEST_RUNNING);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_REBOOTED), 1);

    expect(GUEST_EV_RESET, "RESET", GUEST_RUNNING);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_RESET), 0);
    now += GUEST_RESET_MS;
    expect(GUEST_EV_TICK, "", GUEST_RUNNING);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_RESET), BOT_EUNKNOWN);

    expect(GUEST_EV_RESET, "RESET", GUEST_RUNNING);
    expect(GUEST_EV_WAS_RESET, "", GUEST_RUNNING);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_RESET), 1);
}

static void
pauses_and_who_made_them(void **state)
{
    (void)state;
    begin_running();
    expect(GUEST_EV_PAUSE, "PAUSE", GUEST_RUNNING);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_PAUSED), 0);
    expect(GUEST_EV_CPUS_STOPPED, "", GUEST_PAUSED);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_PAUSED), 1);
    now += GUEST_RETRY_ERROR_MS * 2;
    expect(GUEST_EV_TICK, "", GUEST_PAUSED);
    expect(GUEST_EV_SPACE_BACK, "", GUEST_PAUSED);
    expect_refused(GUEST_EV_SHUTDOWN, BOT_EREFUSED);
    expect(GUEST_EV_CPUS_RUN, "PAUSE", GUEST_PAUSED); /* somebody else's cont */
    expect(GUEST_EV_RESUME, "CONT", GUEST_PAUSED);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_RUNNING), 0);      /* who has asked for it hears "running", not "paused" */
    expect(GUEST_EV_CPUS_RUN, "", GUEST_RUNNING);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_RUNNING), 1);
    /* An I/O error: it may be over soon where the kernel writes past the mount. */
    machine.refused_briefly = true;
    expect(GUEST_EV_IO_ERROR, "", GUEST_RUNNING);
    expect(GUEST_EV_CPUS_STOPPED, "", GUEST_PAUSED);
    expect(GUEST_EV_TICK, "", GUEST_PAUSED);
    now += GUEST_RETRY_SOON_MS;
    expect(GUEST_EV_TICK, "CONT", GUEST_PAUSED);
    expect(GUEST_EV_CPUS_RUN, "", GUEST_RUNNING);
    machine.refused_briefly = false;
    /* A full volume: goes on by itself, unless an admin pauses it too. */
    expect(GUEST_EV_NO_SPACE, "", GUEST_RUNNING);
    expect(GUEST_EV_CPUS_STOPPED, "", GUEST_PAUSED);
    assert_int_equal(machine.paused_by, GUEST_PAUSED_SPACE);
    expect(GUEST_EV_TICK, "", GUEST_PAUSED);
    now += GUEST_RETRY_SPACE_MS;
    expect(GUEST_EV_TICK, "CONT", GUEST_PAUSED);
    expect(GUEST_EV_CPUS_RUN, "", GUEST_RUNNING);
    expect(GUEST_EV_NO_SPACE, "", GUEST_RUNNING);
    expect(GUEST_EV_CPUS_STOPPED, "", GUEST_PAUSED);
    expect(GUEST_EV_SPACE_BACK, "CONT", GUEST_PAUSED);
    expect(GUEST_EV_PAUSE, "", GUEST_PAUSED);
    expect(GUEST_EV_CPUS_RUN, "PAUSE", GUEST_PAUSED);
    expect(GUEST_EV_SPACE_BACK, "", GUEST_PAUSED);
}

static void
dies_and_is_restarted_three_times(void **state)
{
    (void)state;
    begin_running();
    for (int i = 0; i < 3; i++) {
        now += 60000;
        expect(GUEST_EV_QEMU_ENDED, "CLEAN TELL_CRASH LAUNCH", GUEST_LAUNCHING);
        expect(GUEST_EV_QMP_READY, "CONT", GUEST_STARTING);
        expect(GUEST_EV_CPUS_RUN, "", GUEST_RUNNING);
    }
    struct guest_machine thrice = machine;
    now += 60000;
    expect(GUEST_EV_QEMU_ENDED, "CLEAN TELL_CRASH RELEASE", GUEST_RELEASING);
    expect(GUEST_EV_RELEASED, "", GUEST_CRASHED);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_RUNNING), BOT_EQEMU);
    expect(GUEST_EV_START, "TAKE", GUEST_TAKING);
    /* When the first of the three is long ago, there is a fourth time. */
    machine = thrice;
    now += GUEST_RESTARTS_MS - 130000;
    expect(GUEST_EV_QEMU_ENDED, "CLEAN TELL_CRASH LAUNCH", GUEST_LAUNCHING);
    expect(GUEST_EV_LAUNCH_FAILED, "CLEAN TELL_CRASH RELEASE", GUEST_RELEASING);
}

static void
does_not_start_at_all(void **state)
{
    (void)state;
    begin();
    expect(GUEST_EV_START, "TAKE", GUEST_TAKING);
    expect(GUEST_EV_TAKEN, "LAUNCH", GUEST_LAUNCHING);
    expect(GUEST_EV_LAUNCH_FAILED, "CLEAN RELEASE", GUEST_RELEASING);
    expect(GUEST_EV_RELEASED, "", GUEST_STOPPED);
    expect(GUEST_EV_START_OWNED, "LAUNCH", GUEST_LAUNCHING);
    expect(GUEST_EV_QMP_LOST, "KILL", GUEST_LAUNCHING);
    expect(GUEST_EV_QEMU_ENDED, "CLEAN RELEASE", GUEST_RELEASING);
    expect(GUEST_EV_RELEASED, "", GUEST_STOPPED);
    expect(GUEST_EV_START_OWNED, "LAUNCH", GUEST_LAUNCHING);
    now += GUEST_LAUNCH_MS;
    expect(GUEST_EV_TICK, "KILL", GUEST_LAUNCHING);
    expect(GUEST_EV_QEMU_ENDED, "CLEAN RELEASE", GUEST_RELEASING);
    expect(GUEST_EV_RELEASED, "", GUEST_STOPPED);
    expect(GUEST_EV_START_OWNED, "LAUNCH", GUEST_LAUNCHING);
    expect(GUEST_EV_QMP_READY, "CONT", GUEST_STARTING);
    expect(GUEST_EV_CONT_FAILED, "QUIT", GUEST_STOPPING);
}

static void
a_lost_volume_ends_it_at_once(void **state)
{
    (void)state;
    begin_running();
    expect(GUEST_EV_VOLUME_LOST, "KILL", GUEST_STOPPING);
    expect(GUEST_EV_QEMU_ENDED, "CLEAN", GUEST_STOPPED);
}

static void
migrates_away(void **state)
{
    (void)state;
    begin_running();
    expect(GUEST_EV_MIGRATE_BEGIN, "", GUEST_MIGRATING);
    expect_refused(GUEST_EV_STOP, -EBUSY);
    expect_refused(GUEST_EV_RESUME, -EBUSY);
    expect(GUEST_EV_CPUS_STOPPED, "", GUEST_MIGRATING);
    struct guest_machine paused = machine;
    expect(GUEST_EV_MIGRATE_MOVED, "QUIT", GUEST_STOPPING);
    expect(GUEST_EV_QEMU_ENDED, "CLEAN", GUEST_STOPPED);
    machine = paused;
    expect(GUEST_EV_MIGRATE_KEPT, "CONT LOOK", GUEST_RUNNING);
    machine = paused;
    expect(GUEST_EV_QEMU_ENDED, "", GUEST_MIGRATING);
    struct guest_machine dead = machine;
    expect(GUEST_EV_MIGRATE_KEPT, "CLEAN TELL_CRASH LAUNCH", GUEST_LAUNCHING);
    machine = dead;
    expect(GUEST_EV_MIGRATE_MOVED, "CLEAN", GUEST_STOPPED);
    machine = paused;
    expect(GUEST_EV_POWERED_OFF, "", GUEST_MIGRATING);
    expect(GUEST_EV_MIGRATE_KEPT, "QUIT", GUEST_STOPPING);
}

static void
migrates_here(void **state)
{
    (void)state;
    begin();
    expect(GUEST_EV_OPEN_INCOMING, "LAUNCH_INCOMING", GUEST_INCOMING);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_INCOMING), 0);
    expect(GUEST_EV_QMP_READY, "", GUEST_INCOMING);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_INCOMING), 1);
    expect_refused(GUEST_EV_START, BOT_ERUNNING);
    struct guest_machine waiting = machine;
    expect(GUEST_EV_INCOMING_WON, "CONT", GUEST_INCOMING);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_RUNNING), 0);
    expect(GUEST_EV_CONT_FAILED, "", GUEST_INCOMING);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_RUNNING), BOT_EQEMU);  /* who waits for it is told, and may try again */
    expect(GUEST_EV_INCOMING_WON, "CONT", GUEST_INCOMING);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_RUNNING), 0);
    expect(GUEST_EV_CPUS_RUN, "LOOK", GUEST_RUNNING);
    machine = waiting;
    expect(GUEST_EV_CPUS_RUN, "KILL", GUEST_STOPPING); /* not ours: it must not run */
    machine = waiting;
    expect(GUEST_EV_INCOMING_LOST, "KILL", GUEST_STOPPING);
    expect(GUEST_EV_QEMU_ENDED, "CLEAN", GUEST_STOPPED);
    machine = waiting;
    expect(GUEST_EV_INCOMING_COLD, "KILL", GUEST_STOPPING);
    expect(GUEST_EV_QEMU_ENDED, "CLEAN LAUNCH", GUEST_LAUNCHING);
    machine = waiting;
    expect(GUEST_EV_QEMU_ENDED, "CLEAN", GUEST_STOPPED);
}

static void
comes_paused_and_stays_so(void **state)
{
    (void)state;
    begin();
    machine.look_reasons = GUEST_PAUSED_ADMIN;
    expect(GUEST_EV_OPEN_INCOMING, "LAUNCH_INCOMING", GUEST_INCOMING);
    expect(GUEST_EV_QMP_READY, "", GUEST_INCOMING);
    struct guest_machine waiting = machine;
    expect(GUEST_EV_INCOMING_WON, "", GUEST_PAUSED);
    assert_int_equal(guest_machine_goal(&machine, GUEST_GOAL_RUNNING), 1);
    expect(GUEST_EV_SPACE_BACK, "", GUEST_PAUSED);
    struct guest_machine paused = machine;
    assert_true(machine.asleep);
    expect(GUEST_EV_MIGRATE_BEGIN, "", GUEST_MIGRATING);
    machine = paused;
    expect(GUEST_EV_RESUME, "CONT", GUEST_PAUSED);
    expect(GUEST_EV_CPUS_RUN, "", GUEST_RUNNING);
    expect(GUEST_EV_MIGRATE_BEGIN, "", GUEST_MIGRATING);
    machine = paused;
    expect(GUEST_EV_QEMU_ENDED, "CLEAN TELL_CRASH LAUNCH", GUEST_LAUNCHING);
    expect(GUEST_EV_QMP_READY, "", GUEST_PAUSED);
    expect(GUEST_EV_MIGRATE_BEGIN, "", GUEST_MIGRATING);
    expect(GUEST_EV_MIGRATE_KEPT, "LOOK", GUEST_PAUSED);
    machine = waiting;
    expect(GUEST_EV_INCOMING_COLD, "KILL", GUEST_STOPPING);
    expect(GUEST_EV_QEMU_ENDED, "CLEAN LAUNCH", GUEST_LAUNCHING);
    expect(GUEST_EV_QMP_READY, "", GUEST_PAUSED);
}

static void
adopted(enum guest_state saved_state, bool qemu, const char *actions, enum guest_state state)
{
    begin_running();
    struct guest_machine saved = machine;
    saved.state = saved_state;
    struct guest_step step = guest_machine_adopt(&machine, &saved, qemu, now);
    char text[256];
    assert_string_equal(guest_actions_text(step.actions & ~(unsigned)GUEST_DO_SAVE, text, sizeof text), actions);
    assert_int_equal(machine.state, state);
}

static void
is_found_again_after_a_restart(void **state)
{
    (void)state;
    adopted(GUEST_RUNNING, true, "CONNECT READ_RECORD", GUEST_ADOPTING);
    expect(GUEST_EV_QMP_READY, "LOOK READ_RECORD", GUEST_ADOPTING);
    expect(GUEST_EV_RECORD_OURS, "", GUEST_ADOPTING);
    struct guest_machine waiting = machine;
    expect(GUEST_EV_LOOK_RUNNING, "", GUEST_RUNNING);
    machine = waiting;
    expect(GUEST_EV_LOOK_OFF, "QUIT", GUEST_STOPPING);
    machine = waiting;
    machine.look_reasons = GUEST_PAUSED_SPACE;
    expect(GUEST_EV_LOOK_PAUSED, "", GUEST_PAUSED);
    now += GUEST_RETRY_SPACE_MS;
    expect(GUEST_EV_TICK, "", GUEST_PAUSED);
    now += GUEST_RETRY_SPACE_MS;
    expect(GUEST_EV_TICK, "CONT", GUEST_PAUSED);
    adopted(GUEST_RUNNING, true, "CONNECT READ_RECORD", GUEST_ADOPTING);
    expect(GUEST_EV_RECORD_THEIRS, "KILL", GUEST_STOPPING);
    adopted(GUEST_RUNNING, false, "READ_RECORD", GUEST_ADOPTING);
    expect(GUEST_EV_TICK, "READ_RECORD", GUEST_ADOPTING);
    struct guest_machine dead = machine;
    expect(GUEST_EV_RECORD_OURS, "CLEAN TELL_CRASH LAUNCH", GUEST_LAUNCHING);
    machine = dead;
    expect(GUEST_EV_RECORD_THEIRS, "CLEAN", GUEST_STOPPED);
    adopted(GUEST_STOPPING, true, "CONNECT READ_RECORD", GUEST_ADOPTING);
    expect(GUEST_EV_RECORD_OURS, "", GUEST_ADOPTING);
    expect(GUEST_EV_QMP_READY, "LOOK READ_RECORD", GUEST_ADOPTING);
    expect(GUEST_EV_LOOK_RUNNING, "QUIT", GUEST_STOPPING);
    adopted(GUEST_MIGRATING, true, "CONNECT", GUEST_MIGRATING);
    adopted(GUEST_INCOMING, true, "CONNECT", GUEST_INCOMING);
    adopted(GUEST_INCOMING, false, "READ_RECORD", GUEST_ADOPTING);
    expect(GUEST_EV_RECORD_OURS, "CLEAN TELL_CRASH LAUNCH", GUEST_LAUNCHING);
    begin();
    expect(GUEST_EV_START, "TAKE", GUEST_TAKING);
    expect(GUEST_EV_TAKEN, "LAUNCH", GUEST_LAUNCHING);
    struct guest_machine saved = machine;
    guest_machine_adopt(&machine, &saved, true, now);
    expect(GUEST_EV_RECORD_OURS, "", GUEST_ADOPTING);
    expect(GUEST_EV_QMP_READY, "LOOK READ_RECORD", GUEST_ADOPTING);
    expect(GUEST_EV_LOOK_PAUSED, "CONT", GUEST_STARTING);
}

/* --- the simulated world ------------------------------------------------------------------------------------------ */

static uint64_t seed;

static unsigned
dice(unsigned sides)
{
    seed ^= seed << 13;
    seed ^= seed >> 7;
    seed ^= seed << 17;
    return (unsigned)(seed >> 33) % sides;
}

static struct {
    bool ours;              /* the run record, as it is on the disk */
    bool process, running;  /* QEMU */
    bool off;               /* the guest has powered off */
    bool admin_paused;      /* and nobody has resumed it since */
    bool moving_there;      /* the record was granted away: QEMU is stopped and must not run */
    enum guest_event due[64];
    unsigned due_count;
    struct guest_machine saved;
} world;

static void
due(enum guest_event event)
{
    if (world.due_count < ARRAY_SIZE(world.due))
        world.due[world.due_count++] = event;
}

static void
let_run(void)
{
    if (!world.process || world.off || dice(10) == 0) {
        due(GUEST_EV_CONT_FAILED);
        return;
    }
    /* The promise: */
    assert_true(world.ours);
    assert_false(world.moving_there);
    world.running = true;
    due(GUEST_EV_CPUS_RUN);
}

static void
stop_cpus(void)
{
    if (world.running)
        due(GUEST_EV_CPUS_STOPPED);
    world.running = false;
}

static void
qemu_dies(void)
{
    if (world.process)
        due(GUEST_EV_QEMU_ENDED);
    world.process = world.running = world.off = false;
}

static void
carry_out(unsigned actions)
{
    if (actions & GUEST_DO_TAKE) {
        assert_false(world.process);
        bool lands = dice(4) > 0;
        world.ours = world.ours || lands;
        due(dice(8) == 0 ? GUEST_EV_TAKE_UNKNOWN : world.ours ? GUEST_EV_TAKEN : GUEST_EV_TAKE_FAILED);
    }
    if (actions & GUEST_DO_RELEASE) {
        assert_false(world.process); /* the promise */
        bool lands = dice(4) > 0;
        world.ours = world.ours && !lands;
        due(lands ? GUEST_EV_RELEASED : GUEST_EV_RELEASE_FAILED);
    }
    if (actions & (GUEST_DO_LAUNCH | GUEST_DO_LAUNCH_INCOMING)) {
        assert_false(world.process); /* never two */
        world.process = dice(8) > 0;
        world.running = world.off = false;
        due(world.process ? GUEST_EV_QMP_READY : GUEST_EV_LAUNCH_FAILED);
    }
    if (actions & GUEST_DO_CONNECT && world.process)
        due(dice(4) ? GUEST_EV_QMP_READY : GUEST_EV_QMP_LOST);
    if (actions & GUEST_DO_RESET)
        world.off = false;
    if (actions & GUEST_DO_CONT)
        let_run();
    if (actions & GUEST_DO_PAUSE)
        stop_cpus();
    if (actions & GUEST_DO_POWERDOWN && world.process && dice(2)) {
        world.off = true;
        world.running = false;
        due(GUEST_EV_POWERED_OFF);
    }
    if (actions & GUEST_DO_KILL || (actions & GUEST_DO_QUIT && dice(4)))
        qemu_dies();
    if (actions & GUEST_DO_LOOK && world.process) {
        machine.look_reasons = 0;
        due(world.off ? GUEST_EV_LOOK_OFF : world.running ? GUEST_EV_LOOK_RUNNING : GUEST_EV_LOOK_PAUSED);
    }
    if (actions & GUEST_DO_READ_RECORD && dice(2))
        due(world.ours && !world.moving_there ? GUEST_EV_RECORD_OURS : GUEST_EV_RECORD_THEIRS);
    if (actions & GUEST_DO_SAVE)
        world.saved = machine;
}

static void
step(enum guest_event event)
{
    struct guest_step result = guest_machine_step(&machine, event, now);
    if (!result.error) {
        if (event == GUEST_EV_PAUSE || (event == GUEST_EV_OPEN_INCOMING && machine.paused_by))
            world.admin_paused = true;
        if (event == GUEST_EV_RESUME || machine.state == GUEST_STOPPED || machine.state == GUEST_CRASHED)
            world.admin_paused = false;
    }
    carry_out(result.actions);
}

/* Migration as migrate/ does it: only at these points the record moves. */
static void
migrate_something(void)
{
    if (machine.state == GUEST_MIGRATING && !world.moving_there) {
        stop_cpus();
        world.moving_there = dice(2);
        if (!world.moving_there && dice(2))
            step(GUEST_EV_MIGRATE_KEPT);
    } else if (machine.state == GUEST_MIGRATING) {
        world.ours = false;
        step(GUEST_EV_MIGRATE_MOVED);
        world.moving_there = false;
    } else if (machine.state == GUEST_INCOMING) {
        unsigned what = dice(4);
        if (what == 0)
            step(GUEST_EV_INCOMING_LOST);
        else if (machine.qmp || !machine.paused_by) {       /* else its memory cannot have come yet */
            world.ours = true;
            step(what == 1 ? GUEST_EV_INCOMING_COLD : GUEST_EV_INCOMING_WON);
        }
    } else {
        machine.look_reasons = dice(4) ? 0 : GUEST_PAUSED_ADMIN;
        step(dice(2) ? GUEST_EV_MIGRATE_BEGIN : GUEST_EV_OPEN_INCOMING);
    }
}

static void
something_happens(void)
{
    static const enum guest_event wishes[] = {
        GUEST_EV_START, GUEST_EV_START, GUEST_EV_SHUTDOWN, GUEST_EV_SHUTDOWN_FORCE, GUEST_EV_STOP, GUEST_EV_REBOOT,
        GUEST_EV_RESET, GUEST_EV_PAUSE, GUEST_EV_RESUME, GUEST_EV_SPACE_BACK,
    };
    switch (dice(16)) {
    case 0: qemu_dies(); break;
    case 1:
        if (world.running) {
            due(dice(2) ? GUEST_EV_NO_SPACE : GUEST_EV_IO_ERROR);
            stop_cpus();
        }
        break;
    case 2:
        if (world.running) {
            world.off = true;
            world.running = false;
            due(GUEST_EV_POWERED_OFF);
        }
        break;
    case 3:
        if (machine.qmp)
            due(GUEST_EV_QMP_LOST);
        break;
    case 4:
        if (dice(4) == 0 && !world.moving_there) {
            world.ours = false;
            step(GUEST_EV_VOLUME_LOST);
        }
        break;
    case 5:
        if (dice(4) == 0) { /* botellad dies; what was under way is lost with it */
            world.due_count = 0;
            carry_out(guest_machine_adopt(&machine, &world.saved, world.process, now).actions);
        }
        break;
    case 6:
    case 7: migrate_something(); break;
    default: step(wishes[dice(ARRAY_SIZE(wishes))]); break;
    }
}

static void
one_turn(void)
{
    unsigned what = dice(8);
    if (world.due_count && what > 1) {
        /* QEMU's death may overtake what it said before; otherwise in order. */
        unsigned at = dice(6) ? 0 : dice(world.due_count);
        if (world.due[at] != GUEST_EV_QEMU_ENDED)
            at = 0;
        enum guest_event event = world.due[at];
        memmove(&world.due[at], &world.due[at + 1], (--world.due_count - at) * sizeof world.due[0]);
        step(event);
    } else if (what == 0) {
        now += dice(20000);
        step(GUEST_EV_TICK);
    } else {
        something_happens();
    }
}

static void
promises_hold_at_random(void **state)
{
    (void)state;
    unsigned visits[GUEST_CRASHED + 1] = { 0 };
    for (uint64_t run = 1; run <= 200; run++) {
        seed = run * 0x9e3779b97f4a7c15u;
        memset(&world, 0, sizeof world);
        begin();
        machine.shutdown_ms = 30000;
        world.saved = machine;
        for (int i = 0; i < 2000; i++) {
            one_turn();
            visits[machine.state]++;
            /* Nobody runs whose record is not ours. */
            assert_true(!world.running || world.ours);
            assert_true(!world.moving_there || !world.running);
            /* What a person paused runs only when a person has resumed it. */
            if (world.admin_paused && machine.state == GUEST_RUNNING && world.running && !world.due_count)
                assert_true(machine.paused_by & GUEST_PAUSED_ADMIN);
        }
        /* And it comes to rest: no orphan is left when everything is stopped. */
        world.moving_there = false;
        for (int i = 0; i < 500 && machine.state != GUEST_STOPPED; i++) {
            if (machine.state == GUEST_MIGRATING)
                step(GUEST_EV_MIGRATE_KEPT);
            if (machine.state == GUEST_INCOMING)
                step(GUEST_EV_INCOMING_LOST);
            if (machine.state == GUEST_CRASHED || machine.state == GUEST_STOPPED)
                break;
            step(GUEST_EV_STOP);
            while (world.due_count) {
                enum guest_event event = world.due[0];
                memmove(&world.due[0], &world.due[1], --world.due_count * sizeof world.due[0]);
                step(event);
            }
            now += 5000;
            step(GUEST_EV_TICK);
        }
        if (machine.state != GUEST_STOPPED && machine.state != GUEST_CRASHED)
            fail_msg("seed %d ends in %s", (int)run, guest_state_name(machine.state));
        assert_false(world.process);
    }
    for (unsigned s = 0; s <= GUEST_CRASHED; s++)
        if (!visits[s])
            fail_msg("%s was never reached", guest_state_name((enum guest_state)s));
}

static void
names_go_both_ways(void **state)
{
    (void)state;
    for (unsigned s = 0; s <= GUEST_CRASHED; s++) {
        enum guest_state found;
        assert_int_equal(guest_state_parse(guest_state_name((enum guest_state)s), &found), 0);
        assert_int_equal(found, s);
    }
    enum guest_state found;
    assert_int_equal(guest_state_parse("nowhere", &found), -EINVAL);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(starts_and_shuts_down), cmocka_unit_test(a_record_held_elsewhere),
        cmocka_unit_test(a_shutdown_that_the_guest_ignores), cmocka_unit_test(a_reboot_stays_in_place),
        cmocka_unit_test(pauses_and_who_made_them), cmocka_unit_test(dies_and_is_restarted_three_times),
        cmocka_unit_test(does_not_start_at_all), cmocka_unit_test(a_lost_volume_ends_it_at_once),
        cmocka_unit_test(migrates_away), cmocka_unit_test(migrates_here), cmocka_unit_test(comes_paused_and_stays_so),
            cmocka_unit_test(is_found_again_after_a_restart),
        cmocka_unit_test(promises_hold_at_random), cmocka_unit_test(names_go_both_ways),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
