/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Guests whose QEMU runs as a user of its own: what it is given, what it is refused, who it is when the guest comes from elsewhere.
 * A guest without a system on its disk will do.  In a mount namespace, for an /etc/passwd of our own.
 */
#include "tests/test.h"

#include "base/crc32c.h"
#include "base/scope.h"
#include "hypervisor/guest.h"
#include "hypervisor/qemu/qemu.h"
#include "hypervisor/qemu/qemu_user.h"
#include "tests/hypervisor/fake_record.h"
#include "tests/hypervisor/guests.h"
#include "tests/hypervisor/wait.h"

#include <sched.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>

#define LIMIT_MS 60000

static char top[64], volume[80];
static struct fake_disk disk;
static struct fake_record record = { .disk = &disk, .host = "host-a" };
static struct guest_host *host;
static struct guest *guest;

/* --- helpers ------------------------------------------------------------------------------------------------------ */

static void __attribute__((format(printf, 1, 2)))
shell(const char *format, ...)
{
    char command[512];
    va_list args;
    va_start(args, format);
    vsnprintf(command, sizeof command, format, args);
    va_end(args);
    if (system(command))
        fail_msg("failed: %s", command);
}

static struct stat
stat_of(const char *format, ...)
{
    char path[256];
    struct stat st;
    va_list args;
    va_start(args, format);
    vsnprintf(path, sizeof path, format, args);
    va_end(args);
    if (stat(path, &st))
        fail_msg("%s: %m", path);
    return st;
}

static uid_t
user_of_qemu(void)
{
    return stat_of("/proc/%d", (int)guest_pid(guest)).st_uid;
}

/* Writes the guest's definition, with 'more' in it. */
static void
define(const char *more)
{
    guests_define(volume, "web1", "memory = 64M\ndisk.0.file = disk.img\n%s", more);
}

static struct result
wish(enum guest_event event)
{
    struct result result;
    result.error = guests_wish(record.loop, guest, event, &result);
    return result;
}

static void
must(enum guest_event event)
{
    guests_must(record.loop, guest, event);
}

static void
open_host(void)
{
    char run[96], logs[96], cgroup[64], why[GUEST_WHY_SIZE] = "";
    snprintf(run, sizeof run, "%s/run", top);
    snprintf(logs, sizeof logs, "%s/state/log", top);
    snprintf(cgroup, sizeof cgroup, "botella-test/user-%d", (int)getpid());
    struct guest_host_config config = {
        .loop = record.loop, .run_directory = run, .log_directory = logs, .cgroup = cgroup, .qemu = QEMU_PROGRAM, .accel = ACCEL_TCG,
        .unprivileged = true, .reads_at_once = true, .record = &fake_record_ops, .record_context = &record,
    };
    if (guest_host_open(&config, &host, why, sizeof why) || guest_host_add_volume(host, volume) ||
        guest_get(host, "web1", NULL, &guest, why, sizeof why))
        fail_msg("%s", why);
}

/* --- tests -------------------------------------------------------------------------------------------------------- */

/* Whatever root's files are like, as an admin has put them there. */
static void
gets_what_is_the_guests(void **state)
{
    (void)state;
    define("disk.1.file = old.img\ndisk.1.readonly = yes\ncdrom.0.file = cd.iso\n");
    shell("cd %s/vms/web1 && truncate -s 1M disk.img old.img cd.iso && chmod 600 *.i* && chmod 700 .", volume);
    must(GUEST_EV_START);
    assert_int_equal(user_of_qemu(), QEMU_USER_ID);
    assert_int_equal(stat_of("%s/vms/web1/disk.img", volume).st_uid, QEMU_USER_ID);
    assert_int_equal(disk.records[0].published, 1);
    /* What it only reads it cannot change. */
    assert_int_equal(stat_of("%s/vms/web1/old.img", volume).st_uid, 0);
    assert_int_equal(stat_of("%s/vms/web1/cd.iso", volume).st_mode & 0777, 0640);
    assert_int_equal(stat_of("%s/vms/web1", volume).st_mode & 0777, 0710);
    must(GUEST_EV_STOP);
    must(GUEST_EV_START);
    assert_int_equal(disk.records[0].published, 1);
    must(GUEST_EV_STOP);
}

static void
what_is_closed_to_it_is_named(void **state)
{
    char more[128];
    (void)state;
    shell("mkdir -m 700 %s/closed && truncate -s 1M %s/closed/cd.iso", top, top);
    snprintf(more, sizeof more, "cdrom.0.file = %s/closed/cd.iso\n", top);
    define(more);
    struct result result = wish(GUEST_EV_START);
    assert_int_equal(result.error, BOT_EQEMU);
    if (!strstr(result.why, "closed/cd.iso': Permission denied. QEMU runs as user 74210, not as root: make the file and its parent"))
        fail_msg("%s", result.why);
    shell("chmod 711 %s/closed", top);
    must(GUEST_EV_START);
    must(GUEST_EV_STOP);
}

/* It alone may connect where mount.botella serves a disk; without that there is no QEMU. */
static void
has_disks_served(void **state)
{
    char expected[512];
    (void)state;
    define("disk.0.backend = vhost-user\n");
    record.fail_serve = -EIO;
    struct result result = wish(GUEST_EV_START);
    assert_int_equal(result.error, -EIO);
    assert_non_null(strstr(result.why, "disk.0 is not served by vhost-user"));
    snprintf(expected, sizeof expected, "disk.img %s/run/disks/web1.0.%04x %d", top, crc32c(volume, strlen(volume)) & 0xffff, QEMU_USER_ID);
    assert_string_equal(disk.records[0].served, expected);
    assert_true(guest_pid(guest) <= 0);
    assert_string_equal(fake_record_owner(&disk, "web1"), "");
    define("");
    must(GUEST_EV_START);
    must(GUEST_EV_STOP);
}

/* The disks stay as they are, as the source has them open; their owner does not make QEMU root. */
static void
comes_as_whose_its_disks_are(void **state)
{
    static const uid_t owners[] = { 0, QEMU_USER_ID, 4711 };
    (void)state;
    CLEANUP_FREE struct qemu_config *config = malloc(sizeof *config);
    define("");
    must(GUEST_EV_START);
    memcpy(config, guest_resolved(guest), sizeof *config);
    must(GUEST_EV_STOP);
    for (int i = 0; i < 3; i++) {
        struct result result = { 0 };
        shell("chown %d %s/vms/web1/disk.img", (int)owners[i], volume);
        if (guest_open_incoming(guest, config, false, on_done, &result, result.why, sizeof result.why))
            fail_msg("%s", result.why);
        assert_true(wait_until(record.loop, wait_flag, &result.done, LIMIT_MS));
        assert_int_equal(result.error == 0, i == 1);
        assert_int_equal(stat_of("%s/vms/web1/disk.img", volume).st_uid, owners[i]);
        if (result.error) {
            assert_non_null(strstr(result.why, "its disks belong to user"));
            assert_true(guest_pid(guest) <= 0);
            continue;
        }
        assert_int_equal(user_of_qemu(), QEMU_USER_ID);
        result.done = false;
        assert_int_equal(guest_migration(guest, GUEST_EV_INCOMING_LOST, on_done, &result), 0);
        assert_true(wait_until(record.loop, wait_flag, &result.done, LIMIT_MS));
    }
    must(GUEST_EV_START);
    assert_int_equal(user_of_qemu(), QEMU_USER_ID);
    must(GUEST_EV_STOP);
}

/* The number is somebody else's here: then rather no guest than one with his rights, or root's. */
static void
does_not_start_as_somebody_else(void **state)
{
    (void)state;
    guest_host_close(host);
    shell("echo alice:x:%d:100::/:/bin/sh >>%s/passwd", QEMU_USER_ID, top);
    open_host();
    struct result result = wish(GUEST_EV_START);
    assert_int_equal(result.error, BOT_ECONFIG);
    assert_non_null(strstr(result.why, "that is user alice here"));
    assert_true(guest_pid(guest) <= 0);
    assert_string_equal(fake_record_owner(&disk, "web1"), "");
}

/* --- set-up ------------------------------------------------------------------------------------------------------- */

static int
set_up(void **state)
{
    (void)state;
    snprintf(top, sizeof top, "/var/tmp/botella-user-%d", (int)getpid());
    snprintf(volume, sizeof volume, "%s/volume", top);
    /* The folder of logs is closed, as /var/lib/botella is. */
    shell("umask 022 && mkdir -p %s/vms/web1 && mkdir -m 700 %s/state", volume, top);
    shell("grep -v " QEMU_USER " /etc/passwd >%s/passwd && mount --bind %s/passwd /etc/passwd", top, top);
    define("");
    record.loop = qb_loop_create();
    open_host();
    return 0;
}

static int
tear_down(void **state)
{
    (void)state;
    if (guest && guest_pid(guest) > 0)
        kill(guest_pid(guest), SIGKILL);
    guest_host_close(host);
    qb_loop_destroy(record.loop);
    shell("umount /etc/passwd && rm -rf %s", top);
    return 0;
}

int
main(void)
{
    if (getuid() || access(QEMU_PROGRAM, X_OK) || unshare(CLONE_NEWNS) || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL)) {
        printf("1..0 # SKIP needs root, qemu-system-x86 and a mount namespace\n");
        return 0;
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(gets_what_is_the_guests), cmocka_unit_test(what_is_closed_to_it_is_named),
        cmocka_unit_test(has_disks_served), cmocka_unit_test(comes_as_whose_its_disks_are), cmocka_unit_test(does_not_start_as_somebody_else),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
