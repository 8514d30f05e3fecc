/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Real guests under TCG: Debian's cloud kernel with a small initramfs (make-guest.sh).  Two "hosts" in one process
 * share one "disk" of run records and one directory as volume; each has its own RUNDIR and control groups.  Everything
 * happens in mount and network namespaces of our own, so that nothing of it can stay behind.
 *
 * The tests stand in one order and hand one guest on, because a boot takes seconds here.
 */
#include "tests/test.h"

#include "base/clock.h"
#include "base/process.h"
#include "base/scope.h"
#include "hypervisor/host/console.h"
#include "hypervisor/monitor/guest_qmp.h"
#include "hypervisor/monitor/guest_transfer.h"
#include "hypervisor/qemu/qemu.h"
#include "tests/hypervisor/fake_record.h"
#include "tests/hypervisor/guests.h"
#include "tests/hypervisor/wait.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>

#define BOOT_MS 60000

static char top[64];                    /* everything is below it */
static qb_loop_t *loop;
static struct fake_disk disk;

struct side {
    const char *name;
    struct fake_record record;
    struct guest_host *host;
    char run[96], logs[96], volume[96], cgroup[64];
    unsigned crashes;
    char migration[32];                 /* last status told by MIGRATION events */
    int64_t stop_us, resume_us;
};
static struct side a = { .name = "host-a" }, b = { .name = "host-b" };

/* --- helpers ------------------------------------------------------------------------------------------------------ */

static void
shell(const char *format, ...)
{
    char command[1024];
    va_list args;
    va_start(args, format);
    vsnprintf(command, sizeof command, format, args);
    va_end(args);
    if (system(command))
        fail_msg("failed: %s", command);
}

static void
on_crashed(void *context, struct guest *guest, bool again, const char *how)
{
    (void)guest, (void)again, (void)how;
    ((struct side *)context)->crashes++;
}

static void
on_vm_event(void *context, struct guest *guest, const struct vm_event *event)
{
    (void)guest;
    struct side *side = context;
    if (event->kind == VM_EVENT_TRANSFER)
        snprintf(side->migration, sizeof side->migration, "%s", event->phase_name);
    if (event->kind == VM_EVENT_CPUS_STOPPED)
        side->stop_us = event->wall_us;
    if (event->kind == VM_EVENT_CPUS_RESUMED)
        side->resume_us = event->wall_us;
}

static const struct guest_host_ops ops = { .crashed = on_crashed, .vm_event = on_vm_event };

static void
open_side(struct side *side)
{
    char why[GUEST_WHY_SIZE] = "";
    snprintf(side->run, sizeof side->run, "%s/run-%s", top, side->name);
    snprintf(side->logs, sizeof side->logs, "%s/log-%s", top, side->name);
    snprintf(side->volume, sizeof side->volume, "%s/volume", top);
    snprintf(side->cgroup, sizeof side->cgroup, "botella-test/%d-%s", (int)getpid(), side->name);
    side->record = (struct fake_record){ .loop = loop, .disk = &disk, .host = side->name };
    struct guest_host_config config = {
        .loop = loop, .run_directory = side->run, .log_directory = side->logs, .cgroup = side->cgroup,
            .qemu = QEMU_PROGRAM,
        .accel = ACCEL_TCG, .reads_at_once = true, .unprivileged = true, .record = &fake_record_ops,
        .record_context = &side->record, .ops = &ops, .context = side,
    };
    if (guest_host_open(&config, &side->host, why, sizeof why))
        fail_msg("%s", why);
    assert_int_equal(guest_host_add_volume(side->host, side->volume), 0);
}

static void
close_side(struct side *side)
{
    guest_host_close(side->host);
    side->host = NULL;
}

static struct guest *
get(struct side *side, const char *name)
{
    struct guest *guest = NULL;
    char why[GUEST_WHY_SIZE] = "";
    if (guest_get(side->host, name, NULL, &guest, why, sizeof why))
        fail_msg("%s", why);
    return guest;
}

static int
wish(struct guest *guest, enum guest_event event, struct result *ret_result)
{
    return guests_wish(loop, guest, event, ret_result);
}

static void
must(struct guest *guest, enum guest_event event)
{
    guests_must(loop, guest, event);
}

/* Returns the last N of "beat N" in the guest's console log on 'side', or -1. */
static int
last_beat(struct side *side)
{
    char path[256];
    static char text[1 << 20];
    snprintf(path, sizeof path, "%s/web1.console.log", side->logs);
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t got = fd < 0 ? 0 : read(fd, text, sizeof text - 1);
    text[got > 0 ? got : 0] = '\0';
    int beat = -1;
    for (char *at = text; (at = strstr(at, "beat ")) != NULL; at += 5)
        if (strchr(at, '\n'))
            beat = atoi(at + 5);
    return beat;
}

struct beat_wait {
    struct side *side;
    int beyond;
};

static bool
beats_beyond(void *arg)
{
    struct beat_wait *wait = arg;
    return last_beat(wait->side) > wait->beyond;
}

static void
wait_beat(struct side *side, int beyond)
{
    if (!wait_until(loop, beats_beyond, &(struct beat_wait){ side, beyond }, BOOT_MS))
        fail_msg("%s: no beat beyond %d", side->name, beyond);
}

struct state_wait {
    struct guest *guest;
    enum guest_state state;
};

static bool
is_in_state(void *arg)
{
    struct state_wait *wait = arg;
    return guest_machine(wait->guest)->state == wait->state;
}

static void
wait_state(struct guest *guest, enum guest_state state, uint64_t ms)
{
    if (!wait_until(loop, is_in_state, &(struct state_wait){ guest, state }, ms))
        fail_msg("it is %s instead of %s: %s", guest_state_name(guest_machine(guest)->state), guest_state_name(state),
                 guest_why(guest));
}

static void
define(const char *name, const char *more)
{
    char volume[96];
    shell("mkdir -p %s/volume/vms/%s && cd %s/volume/vms/%s && ln -f %s/vmlinuz %s/initrd.gz . && "
          "truncate -s 16M disk.img", top, name, top, name, top, top);
    snprintf(volume, sizeof volume, "%s/volume", top);
    guests_define(volume, name, "memory = 192M\nboot.kernel = vmlinuz\nboot.initrd = initrd.gz\n"
                  "boot.append = console=ttyS0 quiet panic=-1\nshutdown.timeout = 30s\n%s", more);
}

static bool
exists(const char *format, ...)
{
    char path[256];
    va_list args;
    va_start(args, format);
    vsnprintf(path, sizeof path, format, args);
    va_end(args);
    return access(path, F_OK) == 0;
}

static int
interfaces(void)
{
    int count = 0;
    struct if_nameindex *list = if_nameindex();
    for (struct if_nameindex *at = list; at && at->if_index; at++)
        count += !strncmp(at->if_name, "guest", 5);
    if_freenameindex(list);
    return count;
}

/* --- tests -------------------------------------------------------------------------------------------------------- */

static void
starts_once_anywhere(void **state)
{
    (void)state;
    struct guest *guest = get(&a, "web1");
    struct result result;
    char path[256];
    must(guest, GUEST_EV_START);
    assert_int_equal(guest_machine(guest)->state, GUEST_RUNNING);
    assert_string_equal(fake_record_owner(&disk, "web1"), "host-a");
    assert_non_null(strstr(disk.records[0].config, "pc-q35-"));
    assert_true(disk.records[0].wanted_running && disk.records[0].disks == 1);
    assert_int_equal(interfaces(), 1);
    wait_beat(&a, 1);
    assert_true(exists("%s", guest_vnc_path(guest, path, sizeof path)));
    assert_int_equal(wish(guest, GUEST_EV_START, &result), BOT_ERUNNING);
    /* Another host. */
    assert_int_equal(wish(get(&b, "web1"), GUEST_EV_START, &result), BOT_ELOCKED);
    assert_non_null(strstr(result.why, "held by host host-a"));
    assert_false(exists("%s/guests/web1", b.run));
    /* The same host without its memory: the control group knows, and the record stays. */
    struct side other = a;
    other.name = "host-a";
    shell("mv %s %s.away", a.run, a.run);
    open_side(&other);
    snprintf(other.cgroup, sizeof other.cgroup, "%s", a.cgroup);
    assert_int_equal(wish(get(&other, "web1"), GUEST_EV_START, &result), BOT_ERUNNING);
    assert_non_null(strstr(result.why, "1 processes of a guest of this name are running"));
    close_side(&other);
    shell("rm -rf %s && mv %s.away %s", a.run, a.run, a.run);
    assert_string_equal(fake_record_owner(&disk, "web1"), "host-a");
    wait_beat(&a, last_beat(&a));
    assert_int_equal(a.crashes, 0);
}

static void
pauses_and_resumes(void **state)
{
    (void)state;
    struct guest *guest = get(&a, "web1");
    must(guest, GUEST_EV_PAUSE);
    assert_int_equal(guest_machine(guest)->state, GUEST_PAUSED);
    int beat = last_beat(&a);
    wait_until(loop, NULL, NULL, 400);
    assert_int_equal(last_beat(&a), beat);
    /* A pause of an admin outlives botellad. */
    close_side(&a);
    open_side(&a);
    assert_int_equal(guest_host_adopt(a.host), 1);
    guest = guest_find(a.host, "web1");
    wait_state(guest, GUEST_PAUSED, 5000);
    assert_int_equal(guest_machine(guest)->paused_by, GUEST_PAUSED_ADMIN);
    must(guest, GUEST_EV_RESUME);
    wait_beat(&a, beat + 2);
}

static void
is_adopted_by_the_next_botellad(void **state)
{
    (void)state;
    int beat = last_beat(&a);
    pid_t pid = guest_pid(get(&a, "web1"));
    close_side(&a);
    clock_sleep_ms(300);
    open_side(&a);
    assert_int_equal(guest_host_adopt(a.host), 1);
    struct guest *guest = guest_find(a.host, "web1");
    assert_non_null(guest);
    wait_state(guest, GUEST_RUNNING, 5000);
    assert_int_equal(guest_pid(guest), pid);
    assert_non_null(guest_resolved(guest));
    assert_string_equal(guest_resolved(guest)->conf.nics[0].network, "front");
    /* Nothing of the console was lost: every number is there. */
    wait_beat(&a, beat + 5);
    char path[256], line[64];
    snprintf(path, sizeof path, "%s/web1.console.log", a.logs);
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    int expected = 0, number;
    while (fgets(line, sizeof line, file))
        if (sscanf(line, "beat %d", &number) == 1)
            assert_int_equal(number, expected++);
    fclose(file);
    assert_true(expected > beat);
}

static void
its_console_can_be_attached(void **state)
{
    (void)state;
    char path[256], text[4096] = "";
    int in[2], out[2];
    enum console_end end;
    assert_int_equal(pipe(in), 0);
    assert_int_equal(pipe(out), 0);
    assert_int_equal(write(in[1], "hello\x1d", 6), 6);
    assert_int_equal(console_attach(guest_serial_path(get(&a, "web1"), path, sizeof path), in[0], out[1], false, &end),
                     0);
    assert_int_equal(end, CONSOLE_ESCAPED);
    close(in[1]);
    close(out[1]);
    (void)!read(out[0], text, sizeof text - 1);
    close(in[0]);
    close(out[0]);
    assert_int_equal(console_attach("/nonexistent", 0, 1, false, &end), -ENOENT);
}

/* The next QMP command of ours on a guest's connection. */
static void
on_answer(void *arg, int error, json_t *result, const char *why)
{
    (void)result;
    on_done(arg, error, why ? why : "");
}

static void
command(struct guest *guest, const char *name, json_t *arguments)
{
    struct result result = { 0 };
    assert_non_null(guest_qmp(guest));
    assert_int_equal(qmp_send(guest_qmp(guest), name, arguments, 0, on_answer, &result), 0);
    assert_true(wait_until(loop, wait_flag, &result.done, 20000));
    if (result.error)
        fail_msg("%s: %s", name, result.why);
}

static json_t *
capability(const char *name)
{
    return json_pack("{s:s, s:b}", "capability", name, "state", true);
}

struct status_wait {
    struct side *side;
    const char *status;
};

static bool
migration_is(void *arg)
{
    struct status_wait *wait = arg;
    return !strcmp(wait->side->migration, wait->status);
}

static void
wait_migration(struct side *side, const char *status)
{
    if (!wait_until(loop, migration_is, &(struct status_wait){ side, status }, 30000))
        fail_msg("%s: migration is \"%s\" instead of \"%s\"", side->name, side->migration, status);
}

static void
on_record(void *arg, int error, const struct run_record_state *record, const char *why)
{
    (void)record;
    on_done(arg, error, why);
}

/* Gives each QEMU one end of a connection.  tests/migration/test-relay.c has what botellad puts in between. */
static void
connect_qemus(struct guest *source, struct guest *destination)
{
    struct guest *const guests[] = { source, destination };
    int ends[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
    for (int i = 0; i < 2; i++) {
        struct result result = { 0 };
        assert_int_equal(guest_transfer_attach(guests[i], ends[i], on_done, &result), 0);
        assert_true(wait_until(loop, wait_flag, &result.done, 20000));
        assert_int_equal(result.error, 0);
        close(ends[i]);
    }
}

/* Begins a migration of web1 from 'from' to 'to' and goes as far as "completed". */
static void
migrate_memory(struct side *from, struct side *to)
{
    struct guest *source = get(from, "web1"), *destination = get(to, "web1");
    struct result result = { 0 };
    char why[GUEST_WHY_SIZE] = "";
    json_t *json = qemu_config_to_json(guest_resolved(source));
    struct qemu_config *config = malloc(sizeof *config);
    if (qemu_config_from_json(json, config, why, sizeof why) ||
        guest_open_incoming(destination, config, false, on_done, &result, why, sizeof why))
        fail_msg("%s", why);
    json_decref(json);
    free(config);
    assert_true(wait_until(loop, wait_flag, &result.done, 20000));
    if (result.error)
        fail_msg("%s", result.why);
    from->migration[0] = to->migration[0] = '\0';
    connect_qemus(source, destination);
    command(destination, "migrate-set-capabilities",
            json_pack("{s:[o, o, o]}", "capabilities", capability("events"), capability("return-path"),
                      capability("late-block-activate")));
    command(destination, "migrate-incoming", json_pack("{s:s}", "uri", "fd:" GUEST_TRANSFER_SOCKET));
    assert_int_equal(guest_migration(source, GUEST_EV_MIGRATE_BEGIN, NULL, NULL), 0);
    command(source, "migrate-set-capabilities",
            json_pack("{s:[o, o, o]}", "capabilities", capability("events"), capability("return-path"),
                      capability("pause-before-switchover")));
    command(source, "migrate", json_pack("{s:s}", "uri", "fd:" GUEST_TRANSFER_SOCKET));
    wait_migration(from, "pre-switchover");
    assert_int_equal(wish(source, GUEST_EV_RESUME, &result), -EBUSY);
    command(source, "migrate-continue", json_pack("{s:s}", "state", "pre-switchover"));
    wait_migration(from, "completed");
    wait_migration(to, "completed");
}

static void
migrates_to_another_qemu(void **state)
{
    (void)state;
    struct guest *source = get(&a, "web1"), *destination = get(&b, "web1");
    struct result result = { 0 };
    int beat = last_beat(&a);
    migrate_memory(&a, &b);
    fake_record_ops.grant(&a.record, a.volume, "web1", "host-b", on_record, &result);
    assert_true(wait_until(loop, wait_flag, &result.done, 1000));
    assert_int_equal(result.error, 0);
    result = (struct result){ 0 };
    fake_record_ops.accept(&b.record, b.volume, "web1", on_record, &result);
    assert_true(wait_until(loop, wait_flag, &result.done, 1000));
    assert_int_equal(result.error, 0);
    result = (struct result){ 0 };
    assert_int_equal(guest_migration(destination, GUEST_EV_INCOMING_WON, on_done, &result), 0);
    assert_true(wait_until(loop, wait_flag, &result.done, 20000));
    assert_int_equal(result.error, 0);
    print_message("# downtime %d ms\n", (int)((b.resume_us - a.stop_us) / 1000));
    assert_int_equal(guest_machine(destination)->state, GUEST_RUNNING);
    result = (struct result){ 0 };
    assert_int_equal(guest_migration(source, GUEST_EV_MIGRATE_MOVED, on_done, &result), 0);
    assert_true(wait_until(loop, wait_flag, &result.done, 20000));
    assert_int_equal(guest_machine(source)->state, GUEST_STOPPED);
    assert_false(exists("%s/guests/web1", a.run));
    assert_string_equal(fake_record_owner(&disk, "web1"), "host-b");
    wait_beat(&b, beat + 5);
    assert_int_equal(interfaces(), 1);
}

static void
a_migration_that_fails_leaves_it_where_it_was(void **state)
{
    (void)state;
    struct guest *source = get(&b, "web1"), *destination = get(&a, "web1");
    struct result result = { 0 };
    migrate_memory(&b, &a);
    /* Before the grant: thrown away there, goes on here. */
    assert_int_equal(guest_migration(destination, GUEST_EV_INCOMING_LOST, on_done, &result), 0);
    assert_true(wait_until(loop, wait_flag, &result.done, 20000));
    assert_false(exists("%s/guests/web1", a.run));
    int beat = last_beat(&b);
    assert_int_equal(guest_migration(source, GUEST_EV_MIGRATE_KEPT, NULL, NULL), 0);
    wait_state(source, GUEST_RUNNING, 5000);
    wait_beat(&b, beat + 3);
}

static void
dies_and_is_restarted_in_place(void **state)
{
    (void)state;
    struct guest *guest = get(&b, "web1");
    pid_t pid = guest_pid(guest);
    assert_int_equal(kill(pid, SIGKILL), 0);
    wait_state(guest, GUEST_LAUNCHING, 5000);
    wait_state(guest, GUEST_RUNNING, 20000);
    assert_int_not_equal(guest_pid(guest), pid);
    assert_int_equal(b.crashes, 1);
    assert_string_equal(fake_record_owner(&disk, "web1"), "host-b");
    assert_non_null(strstr(guest_resolved(guest)->conf.nics[0].mac, "02:b0:7e:"));
    /* And while nobody looks: the next botellad restarts it. */
    pid = guest_pid(guest);
    close_side(&b);
    assert_int_equal(kill(pid, SIGKILL), 0);
    open_side(&b);
    assert_int_equal(guest_host_adopt(b.host), 1);
    guest = get(&b, "web1");
    wait_state(guest, GUEST_RUNNING, 20000);
    assert_int_not_equal(guest_pid(guest), pid);
}

static void
shuts_down_and_leaves_nothing(void **state)
{
    (void)state;
    struct guest *guest = get(&b, "web1");
    shell("true > %s/web1.console.log", b.logs);
    wait_beat(&b, 3);
    must(guest, GUEST_EV_SHUTDOWN);
    assert_int_equal(guest_machine(guest)->state, GUEST_STOPPED);
    assert_string_equal(fake_record_owner(&disk, "web1"), "");
    assert_false(disk.records[0].wanted_running);
    assert_false(exists("%s/guests/web1", b.run));
    assert_int_equal(interfaces(), 0);
    assert_int_equal(wish(guest, GUEST_EV_STOP, NULL), BOT_ENOTRUNNING);
}

static void
a_full_volume_pauses_it(void **state)
{
    (void)state;
    char small[96];
    struct guest *guest = NULL;
    struct result result;
    snprintf(small, sizeof small, "%s/small", top);
    shell("mkdir %s && mount -t tmpfs -o size=17M small %s && mkdir -p %s/vms/tight && cd %s/vms/tight && "
          "cp %s/vmlinuz %s/initrd.gz . && truncate -s 16M disk.img && sed 's/web1/tight/' "
          "%s/volume/vms/web1/guest.conf > guest.conf", small, small, small, small, top, top, top);
    assert_int_equal(guest_host_add_volume(b.host, small), 0);
    assert_int_equal(guest_get(b.host, "tight", small, &guest, result.why, sizeof result.why), 0);
    shell("dd if=/dev/zero of=%s/filler bs=4k 2>/dev/null; truncate -s -32K %s/filler", small, small);
    must(guest, GUEST_EV_START);
    wait_state(guest, GUEST_PAUSED, BOOT_MS);
    assert_int_equal(guest_machine(guest)->paused_by, GUEST_PAUSED_SPACE);
    /* The next botellad finds the reason again. */
    close_side(&b);
    open_side(&b);
    assert_int_equal(guest_host_add_volume(b.host, small), 0);
    assert_int_equal(guest_host_adopt(b.host), 1);
    guest = guest_find(b.host, "tight");
    wait_state(guest, GUEST_PAUSED, 5000);
    assert_int_equal(guest_machine(guest)->paused_by, GUEST_PAUSED_SPACE);
    shell("rm %s/filler", small);
    guest_host_space_back(b.host, small);
    wait_state(guest, GUEST_RUNNING, 5000);
    must(guest, GUEST_EV_STOP);
    guest_host_remove_volume(b.host, small, false);
    shell("umount -l %s", small);
}

static void
a_lost_volume_ends_it(void **state)
{
    (void)state;
    struct guest *guest = get(&b, "web1");
    must(guest, GUEST_EV_START);
    guest_host_remove_volume(b.host, b.volume, true);
    wait_state(guest, GUEST_STOPPED, 5000);
    assert_string_equal(fake_record_owner(&disk, "web1"), "host-b"); /* not touched */
    assert_true(disk.records[0].wanted_running);
    assert_false(exists("%s/guests/web1", b.run));
    disk.records[0].phase = RUN_RECORD_FREE;
    disk.records[0].owner[0] = '\0';
    /* When it is back the guest is, too; but not if another host took it meanwhile. */
    assert_int_equal(guest_host_add_volume(b.host, b.volume), 0);
    wait_state(guest, GUEST_RUNNING, 10000);
    guest_host_remove_volume(b.host, b.volume, true);
    wait_state(guest, GUEST_STOPPED, 5000);
    strcpy(disk.records[0].owner, "host-a");
    assert_int_equal(guest_host_add_volume(b.host, b.volume), 0);
    wait_until(loop, NULL, NULL, 2500);
    assert_int_equal(guest_machine(guest)->state, GUEST_STOPPED);
    assert_int_equal(guest_machine(guest)->wanted, GUEST_WANT_STOPPED);
    disk.records[0].phase = RUN_RECORD_FREE;
    disk.records[0].owner[0] = '\0';
}

/* It ran elsewhere while the volume was away, and was shut down there. */
static void
what_was_stopped_elsewhere_stays_down_when_its_volume_is_back(void **state)
{
    (void)state;
    struct guest *guest = get(&b, "web1");
    must(guest, GUEST_EV_START);
    guest_host_remove_volume(b.host, b.volume, true);
    wait_state(guest, GUEST_STOPPED, 5000);
    disk.records[0].phase = RUN_RECORD_FREE;
    disk.records[0].owner[0] = '\0';
    disk.records[0].wanted_running = false;
    strcpy(disk.records[0].wanted_by, "root");
    assert_int_equal(guest_host_add_volume(b.host, b.volume), 0);
    wait_until(loop, NULL, NULL, 2500);
    assert_int_equal(guest_machine(guest)->state, GUEST_STOPPED);
    assert_false(exists("%s/guests/web1", b.run));
    assert_string_equal(fake_record_owner(&disk, "web1"), "");
    assert_false(disk.records[0].wanted_running);
    assert_string_equal(disk.records[0].wanted_by, "root");
}

static void
what_cannot_start_says_why(void **state)
{
    (void)state;
    struct result result;
    define("wrong", "qemu.args = -nonsense\n");
    struct guest *guest = get(&a, "wrong");
    assert_int_equal(wish(guest, GUEST_EV_START, &result), BOT_EQEMU);
    if (!strstr(result.why, "-nonsense: invalid option"))
        fail_msg("%s", result.why);
    assert_string_equal(fake_record_owner(&disk, "wrong"), "");
    assert_false(exists("%s/guests/wrong", a.run));
    define("wrong", "nic.0.network = nowhere\n");
    assert_int_equal(wish(guest, GUEST_EV_START, &result), -ENODEV);
    assert_non_null(strstr(result.why, "nic.0 (network nowhere): there is no bridge nowhere"));
    define("wrong", "disk.0.file = missing.img\n");
    assert_int_equal(wish(guest, GUEST_EV_START, &result), BOT_EQEMU);
    assert_non_null(strstr(result.why, "missing.img"));
    define("wrong", "colour = red\n");
    assert_int_equal(wish(guest, GUEST_EV_START, &result), BOT_ECONFIG);
    assert_non_null(strstr(result.why, "guest.conf:9: unknown key \"colour\""));
    a.record.fail_next = BOT_EFENCED;
    define("wrong", "");
    assert_int_equal(wish(guest, GUEST_EV_START, &result), BOT_EFENCED);
    a.record.unknown_next = true;
    assert_int_equal(wish(guest, GUEST_EV_START, &result), BOT_EUNKNOWN);
    assert_string_equal(fake_record_owner(&disk, "wrong"), "");
    char why[256];
    assert_int_equal(guest_get(a.host, "nobody", NULL, &guest, why, sizeof why), -ENOENT);
    assert_int_equal(guest_get(a.host, "../web1", NULL, &guest, why, sizeof why), -EINVAL);
}

/* QEMU takes every device that guest.conf can ask for, and gives it the place that was decided. */
static void
every_device_is_accepted(void **state)
{
    (void)state;
    static const char q35[] =
        "cpu.count = 4\ncpu.sockets = 2\ncpu.limit = 1.5\ncpu.weight = 50\ncpu.pin = 0\nos = windows\nrtc = local\n"
        "disk.0.file = a\ndisk.0.iops = 100\ndisk.0.serial = S1\ndisk.3.file = b\ndisk.3.bus = scsi\n"
        "disk.3.readonly = yes\n"
        "disk.4.file = c\ndisk.4.bus = sata\ndisk.4.bandwidth = 1M\ndisk.13.file = d\ndisk.13.on-error = report\n"
        "disk.5.file = g\ndisk.5.backend = kernel\n"
        "cdrom.0.file = e\ncdrom.1.file = f\nnic.0.network = front\nnic.1.network = front\nnic.1.model = e1000e\n"
        "nic.2.network = front\nnic.2.model = e1000\nnic.3.network = front\nnic.3.model = rtl8139\nnic.3.link = down\n"
        "nic.7.network = front\nusb = yes\nwatchdog = pause\nmemory.share = yes\nboot.order = network\nmigrate = off\n";
    static const char pc[] =
        "machine = pc\ndisk.0.file = a\ndisk.0.bus = ide\ndisk.1.file = b\ndisk.1.bus = ide\ncdrom.0.file = c\n"
        "disk.2.file = d\nnic.0.network = front\nnic.0.model = e1000\ndisplay = none\nserial = no\nrng = no\n"
        "watchdog = reset\nusb = yes\n";
    const char *const kinds[] = { q35, pc };
    for (int i = 0; i < 2; i++) {
        define("zoo", kinds[i]);
        shell("cd %s/volume/vms/zoo && truncate -s 1M a b c d e f g", top);
        struct guest *guest = get(&a, "zoo");
        must(guest, GUEST_EV_START);
        assert_int_equal(interfaces(), i == 0 ? 5 : 1);
        assert_string_equal(fake_record_bypassed(&disk, "zoo"), "g");
        if (i == 0)
            assert_int_equal(guest_migration(guest, GUEST_EV_MIGRATE_BEGIN, NULL, NULL), BOT_EREFUSED);
        must(guest, GUEST_EV_STOP);
        assert_int_equal(interfaces(), 0);
    }
}

static bool
is_known(void *name)
{
    return guest_find(a.host, name) != NULL;
}

static void
starts_by_itself(void **state)
{
    (void)state;
    define("auto1", "start = auto\n");
    assert_true(guest_host_autostart(a.host, a.volume, "first", NULL));
    assert_true(wait_until(loop, is_known, (char[]){ "auto1" }, BOOT_MS));
    struct guest *guest = guest_find(a.host, "auto1");
    wait_state(guest, GUEST_RUNNING, 20000);
    assert_int_equal(guest_machine(get(&a, "web1"))->state, GUEST_STOPPED);
    must(guest, GUEST_EV_STOP);
}

struct reads_wait {
    unsigned beyond;
};

static bool
record_was_read(void *arg)
{
    return a.record.calls > ((struct reads_wait *)arg)->beyond;
}

/* Hosts died soon after they had started it, or it came with a copy of a volume: no host starts it by itself. */
static void
what_was_given_up_does_not_start_by_itself(void **state)
{
    static const char *const mounts[] = { "second", "third", "fourth" };
    (void)state;
    unsigned at = 0, before;
    struct guest *guest = get(&a, "auto1");
    while (strcmp(disk.records[at].guest, "auto1"))
        assert_true(++at < FAKE_RECORDS_MAX);
    for (int way = 0; way < 3; way++) {
        disk.records[at].given_up = way == 0;
        disk.records[at].copied = way == 1;
        disk.records[at].deaths = way == 2 ? 4 : 0;
        before = a.record.calls;
        assert_true(guest_host_autostart(a.host, a.volume, mounts[way], NULL));
        assert_true(wait_until(loop, record_was_read, &(struct reads_wait){ before }, BOOT_MS));
        wait_until(loop, NULL, NULL, 300);
        assert_int_equal(guest_machine(guest)->state, GUEST_STOPPED);
        assert_int_equal(a.record.calls, before + 1);
    }
    disk.records[at].deaths = 3;
    assert_true(guest_host_autostart(a.host, a.volume, "fifth", NULL));
    wait_state(guest, GUEST_RUNNING, 20000);
    disk.records[at].deaths = 0;
    must(guest, GUEST_EV_STOP);
}

/* --- set-up ------------------------------------------------------------------------------------------------------- */

static int
set_up(void **state)
{
    (void)state;
    loop = qb_loop_create();
    define("web1", "disk.0.file = disk.img\nnic.0.network = front\n");
    open_side(&a);
    open_side(&b);
    return 0;
}

static int
tear_down(void **state)
{
    (void)state;
    struct side *sides[] = { &a, &b };
    for (int i = 0; i < 2; i++) {
        if (sides[i]->host)
            guests_kill(sides[i]->host);
        close_side(sides[i]);
    }
    qb_loop_destroy(loop);
    return 0;
}

/* Returns why it cannot run here, or NULL. */
static const char *
prepare(void)
{
    char command[256];
    if (getuid())
        return "needs root (namespaces, control groups, taps)";
    if (access(QEMU_PROGRAM, X_OK))
        return "needs qemu-system-x86";
    if (unshare(CLONE_NEWNS | CLONE_NEWNET) || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL))
        return "needs namespaces";
    /* /var/tmp: on a disk, where direct I/O works everywhere. */
    snprintf(top, sizeof top, "/var/tmp/botella-test-guest-%d", (int)getpid());
    snprintf(command, sizeof command, "mkdir -p %s/volume/vms && sh %s/tests/hypervisor/make-guest.sh %s >&2", top,
             getenv("srcdir") ? getenv("srcdir") : ".", top);
    if (system(command))
        return "cannot make a guest (no kernel package, busybox-static or cpio)";
    if (system("ip link add front type bridge && ip link set front up && ip link set lo up"))
        return "needs bridges";
    return NULL;
}

/* Else another host would start again what an admin has stopped (migrate/rescue.h). */
static void
its_record_is_free_only_after_it_says_unwanted(void **state)
{
    (void)state;
    struct guest *guest = get(&a, "auto1");
    must(guest, GUEST_EV_START);
    a.record.freed_wanted = 0;
    a.record.fail_wanted = 1000000;
    assert_int_equal(guest_wish(guest, GUEST_EV_STOP, NULL, NULL, (char[256]){ "" }, 256), 0);
    wait_state(guest, GUEST_RELEASING, 20000);
    assert_string_equal(fake_record_owner(&disk, "auto1"), "host-a");
    a.record.fail_wanted = 0;
    wait_state(guest, GUEST_STOPPED, 20000);
    assert_string_equal(fake_record_owner(&disk, "auto1"), "");
    assert_int_equal(a.record.freed_wanted, 0);
}

static void
a_stop_does_not_wait_for_a_damaged_record(void **state)
{
    (void)state;
    static const int damages[] = { BOT_ECORRUPT, BOT_EMAGIC, BOT_ECHECKSUM, BOT_EADDRESS, BOT_EMEDIUM };
    struct guest *guest = get(&a, "auto1");

    for (size_t i = 0; i < ARRAY_SIZE(damages); i++) {
        struct result result;

        must(guest, GUEST_EV_START);
        a.record.fail_next = damages[i];
        assert_int_equal(wish(guest, GUEST_EV_STOP, &result), damages[i]);
        wait_state(guest, GUEST_STOPPED, 20000);
    }
}

static bool
is_down(void *arg)
{
    enum guest_state state = guest_machine(arg)->state;
    return state == GUEST_STOPPED || state == GUEST_CRASHED;
}

/* Starts "wrong", which cannot start, as a failover does. */
static struct guest *
rescue_wrong(struct result *result, unsigned *ret_at)
{
    *result = (struct result){ 0 };
    define("wrong", "qemu.args = -nonsense\n");
    struct guest *guest = get(&a, "wrong");
    for (*ret_at = 0; strcmp(disk.records[*ret_at].guest, "wrong");)
        assert_true(++*ret_at < FAKE_RECORDS_MAX);
    disk.records[*ret_at].wanted_running = true;
    assert_int_equal(guest_rescue(guest, "failover", on_done, result, result->why, sizeof result->why), 0);
    return guest;
}

/* A failover that does not succeed on one host is tried on another; what a person says meanwhile is not undone. */
static void
it_stays_wanted_when_a_failover_fails(void **state)
{
    (void)state;
    struct result result;
    unsigned at;
    struct guest *guest = rescue_wrong(&result, &at);
    assert_true(wait_until(loop, wait_flag, &result.done, BOOT_MS));
    assert_int_equal(result.error, BOT_EQEMU);
    assert_true(wait_until(loop, is_down, guest, 20000));
    assert_string_equal(fake_record_owner(&disk, "wrong"), "");
    assert_true(disk.records[at].wanted_running);
    assert_string_equal(disk.records[at].wanted_by, "failover");
    guest = rescue_wrong(&result, &at);
    guest_set_by(guest, "root");
    assert_int_equal(guest_wish(guest, GUEST_EV_STOP, NULL, NULL, (char[256]){ "" }, 256), 0);
    assert_true(wait_until(loop, wait_flag, &result.done, BOOT_MS));
    assert_true(wait_until(loop, is_down, guest, 20000));
    assert_string_equal(fake_record_owner(&disk, "wrong"), "");
    assert_false(disk.records[at].wanted_running);
    assert_string_equal(disk.records[at].wanted_by, "root");
}

/* Whoever asked for it has seen the record a while ago. */
static void
a_failover_does_not_start_what_was_stopped_meanwhile(void **state)
{
    (void)state;
    struct result result = { 0 };
    struct guest *guest = get(&a, "auto1");
    unsigned at = 0;
    while (strcmp(disk.records[at].guest, "auto1"))
        at++;
    disk.records[at].wanted_running = false;
    strcpy(disk.records[at].wanted_by, "root");
    assert_int_equal(guest_rescue(guest, "failover", on_done, &result, result.why, sizeof result.why), 0);
    assert_true(wait_until(loop, wait_flag, &result.done, BOOT_MS));
    assert_int_equal(result.error, BOT_ESTALE);
    assert_string_equal(result.why, "it was stopped in the meantime");
    assert_int_equal(guest_machine(guest)->state, GUEST_STOPPED);
    assert_string_equal(fake_record_owner(&disk, "auto1"), "");
    assert_false(disk.records[at].wanted_running);
    assert_string_equal(disk.records[at].wanted_by, "root");
}

/* It is nobody's since its host died, and a person is faster than failover, but on a host where it cannot run. */
static void
a_start_in_vain_does_not_make_it_unwanted(void **state)
{
    (void)state;
    struct result result;
    unsigned at = 0;
    define("wrong", "qemu.args = -nonsense\n");
    struct guest *guest = get(&a, "wrong");
    while (strcmp(disk.records[at].guest, "wrong"))
        at++;
    for (int wanted = 0; wanted < 2; wanted++) {
        disk.records[at].wanted_running = wanted;
        assert_int_equal(wish(guest, GUEST_EV_START, &result), BOT_EQEMU);
        assert_true(wait_until(loop, is_down, guest, 20000));
        assert_string_equal(fake_record_owner(&disk, "wrong"), "");
        assert_int_equal(disk.records[at].wanted_running, wanted);
    }
}

int
main(void)
{
    const char *cannot = prepare();
    if (cannot) {
        printf("1..0 # SKIP %s\n", cannot);
        return 0;
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(starts_once_anywhere), cmocka_unit_test(pauses_and_resumes),
        cmocka_unit_test(is_adopted_by_the_next_botellad), cmocka_unit_test(its_console_can_be_attached),
        cmocka_unit_test(migrates_to_another_qemu), cmocka_unit_test(a_migration_that_fails_leaves_it_where_it_was),
        cmocka_unit_test(dies_and_is_restarted_in_place), cmocka_unit_test(shuts_down_and_leaves_nothing),
        cmocka_unit_test(a_full_volume_pauses_it), cmocka_unit_test(a_lost_volume_ends_it),
        cmocka_unit_test(what_was_stopped_elsewhere_stays_down_when_its_volume_is_back),
        cmocka_unit_test(what_cannot_start_says_why), cmocka_unit_test(every_device_is_accepted),
        cmocka_unit_test(starts_by_itself), cmocka_unit_test(what_was_given_up_does_not_start_by_itself),
        cmocka_unit_test(its_record_is_free_only_after_it_says_unwanted),
        cmocka_unit_test(a_stop_does_not_wait_for_a_damaged_record),
        cmocka_unit_test(it_stays_wanted_when_a_failover_fails),
        cmocka_unit_test(a_failover_does_not_start_what_was_stopped_meanwhile),
        cmocka_unit_test(a_start_in_vain_does_not_make_it_unwanted),
    };
    int failed = cmocka_run_group_tests(tests, set_up, tear_down);
    if (!getenv("KEEP"))
        shell("rm -rf %s", top);
    return failed;
}
