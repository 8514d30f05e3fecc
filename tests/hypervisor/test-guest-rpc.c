/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The guest verbs over a socket, with real QEMUs whose guests have nothing to boot. */
#include "tests/test.h"

#include "base/process.h"
#include "base/scope.h"
#include "hypervisor/guest_files.h"
#include "hypervisor/guest_rpc.h"
#include "hypervisor/qemu/qemu.h"
#include "hypervisor/qemu/qemu_user.h"
#include "tests/hypervisor/fake_record.h"
#include "tests/hypervisor/guests.h"
#include "tests/hypervisor/wait.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

static char top[64], volume[96];
static qb_loop_t *loop;
static struct fake_disk disk;
static struct fake_record record = { .disk = &disk, .host = "host-a" };
static struct guest_host *host;
static struct rpc_verbs *verbs;
static struct rpc_server *server;
static struct rpc_conn *conn;
static bool zone_says_no;

static int
may_start(void *context, const char *of_volume, const struct guest_conf *conf, char *why, size_t why_size)
{
    (void)context, (void)of_volume, (void)conf;
    if (zone_says_no)
        snprintf(why, why_size, "guest %s is of another zone", conf->name);
    return zone_says_no ? BOT_EZONE : 0;
}

static const struct guest_host_ops ops = { .may_start = may_start };

/* The last answer. */
static struct {
    bool done;
    int error;
    char message[4096];
    json_t *result;
} last;

static void
on_answer(void *data, const struct rpc_answer *answer)
{
    (void)data;
    last.done = true;
    last.error = answer->error;
    snprintf(last.message, sizeof last.message, "%s", answer->message);
    last.result = json_incref(answer->result);
}

/* The second volume: its files are not answered about while 'hangs'. */
static char second[96];
static pthread_mutex_t hang_mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t hang_cond = PTHREAD_COND_INITIALIZER;
static bool hangs;
static unsigned lets_pass;      /* so many touches of them do not hang yet */
static unsigned hanging;        /* threads that stand still */

static void
touching(void *context, const char *of_volume)
{
    (void)context;
    pthread_mutex_lock(&hang_mutex);
    bool passes = strcmp(of_volume, second) || lets_pass;
    lets_pass -= lets_pass && !strcmp(of_volume, second);
    hanging++;
    while (hangs && !passes)
        pthread_cond_wait(&hang_cond, &hang_mutex);
    hanging--;
    pthread_mutex_unlock(&hang_mutex);
}

static void
hang(bool on)
{
    pthread_mutex_lock(&hang_mutex);
    hangs = on;
    pthread_cond_broadcast(&hang_cond);
    pthread_mutex_unlock(&hang_mutex);
}

/* Calls 'verb' with arguments as JSON text with ' for ". */
static int
call(const char *verb, const char *arguments)
{
    char text[1024];
    snprintf(text, sizeof text, "%s", arguments);
    for (char *c = text; *c; c++)
        *c = *c == '\'' ? '"' : *c;
    json_t *args = json_loads(text, 0, NULL);
    assert_non_null(args);
    json_decref(last.result);
    memset(&last, 0, sizeof last);
    struct rpc_callback callback = { .done = on_answer };
    assert_int_equal(rpc_conn_call(conn, verb, args, 60000, &callback), 0);
    assert_true(wait_until(loop, wait_flag, &last.done, 60000));
    return last.error;
}

static void
must(const char *verb, const char *arguments)
{
    if (call(verb, arguments))
        fail_msg("%s %s: %s: %s", verb, arguments, bot_errname(last.error), last.message);
}

static void
refused(const char *verb, const char *arguments, int error, const char *because)
{
    if (call(verb, arguments) != error || !strstr(last.message, because))
        fail_msg("%s %s: %s: %s", verb, arguments, bot_errname(last.error), last.message);
}

static const char *
text_at(json_t *json, const char *key)
{
    const char *text = json_string_value(json_object_get(json, key));
    return text ? text : "";
}

static bool
exists(const char *file)
{
    char path[256];
    snprintf(path, sizeof path, "%s/vms/%s", volume, file);
    return access(path, F_OK) == 0;
}

static void
guests_are_made(void **state)
{
    (void)state;
    refused("guest.show", "{'guest':'web1'}", -ENOENT, "there is no guest web1");
    must("guest.create", "{'guest':'web1','conf':{'memory':'64M','disk.1.file':'data.img','description':'a # b'},"
                         "'disks':['1M',{'size':'2M'}]}");
    assert_string_equal(text_at(last.result, "state"), "stopped");
    assert_int_equal(json_array_size(json_object_get(last.result, "disks")), 2);
    assert_string_equal(text_at(json_object_get(last.result, "record"), "phase"), "free");
    assert_string_equal(text_at(last.result, "description"), "a # b");
    assert_true(exists("web1/guest.conf") && exists("web1/disk0.img") && exists("web1/data.img"));
    refused("guest.create", "{'guest':'web1','conf':{'memory':'64M'}}", -EEXIST, "there is a guest web1");
    refused("guest.create", "{'guest':'a/b','conf':{'memory':'64M'}}", -EINVAL, "cannot be a guest's name");
    refused("guest.create", "{'guest':'web2','conf':{'memory':'64M','colour':'red'}}", -EINVAL,
            "unknown key \"colour\"");
    refused("guest.create", "{'guest':'web2','conf':{}}", -EINVAL, "memory is missing");
    refused("guest.create", "{'guest':'web2','conf':{'memory':64}}", -EINVAL, "must be a single-line string");
    refused("guest.create", "{'guest':'web2','conf':{'memory':'64M'},'disks':['1000']}", -EINVAL, "a multiple of 4096");
    refused("guest.create", "{'guest':'web2','conf':{'memory':'64M'},'disks':['1M',{'file':'x','size':'7'}]}", -EINVAL,
            "disk 1");
    refused("guest.create", "{'guest':'web2','volume':'/nowhere','conf':{'memory':'64M'}}", -EINVAL, "not a volume");
    refused("guest.create", "{}", -EINVAL, "\"guest\" is missing");
    assert_false(exists("web2"));
    must("guest.show", "{'guest':'web1'}");
    refused("guest.show", "{'guest':'web2'}", -ENOENT, "there is no guest web2");
}

static void
definitions_are_checked_and_changed(void **state)
{
    (void)state;
    must("guest.check", "{'guest':'web1'}");
    assert_true(json_is_true(json_object_get(last.result, "good")));
    must("guest.set", "{'guest':'web1','key':'cpu.count','value':'2'}");
    assert_int_equal(json_integer_value(json_object_get(last.result, "cpus")), 2);
    refused("guest.set", "{'guest':'web1','key':'cpu.count','value':'many'}", -EINVAL, "cpu.count = \"many\"");
    refused("guest.set", "{'guest':'web1','key':'name','value':'web9'}", BOT_EREFUSED, "name and uuid cannot be changed");
    refused("guest.set", "{'guest':'web1','key':'cpu.count','value':3}", -EINVAL, "\"value\" a string");
    must("guest.set", "{'guest':'web1','key':'cpu.count','value':null}");
    assert_int_equal(json_integer_value(json_object_get(last.result, "cpus")), 1);
    zone_says_no = true;
    must("guest.check", "{'guest':'web1'}");
    assert_false(json_is_true(json_object_get(last.result, "good")));
    assert_string_equal(json_string_value(json_array_get(json_object_get(last.result, "errors"), 0)),
                        "guest web1 is of another zone");
    refused("guest.start", "{'guest':'web1'}", BOT_EZONE, "another zone");
    zone_says_no = false;
    char command[256];
    snprintf(command, sizeof command, "cd %s/vms/web1 && cp guest.conf ../saved && echo wrong >> guest.conf && "
                                      "echo 'machine = x' >> guest.conf", volume);
    assert_int_equal(system(command), 0);
    must("guest.check", "{'guest':'web1'}");
    assert_true(json_array_size(json_object_get(last.result, "errors")) >= 1);
    refused("guest.start", "{'guest':'web1'}", BOT_ECONFIG, "guest.conf:");
    must("guest.show", "{'guest':'web1'}");
    assert_non_null(strstr(text_at(last.result, "errors"), "guest.conf:"));
    snprintf(command, sizeof command, "mv %s/vms/saved %s/vms/web1/guest.conf", volume, volume);
    assert_int_equal(system(command), 0);
}

static void
guests_run_and_stop(void **state)
{
    (void)state;
    uint64_t begin_ms = clock_now_ms();
    must("guest.start", "{'guest':'web1'}");
    print_message("# started in %d ms\n", (int)(clock_now_ms() - begin_ms));
    assert_string_equal(text_at(last.result, "state"), "running");
    assert_string_equal(disk.records[0].wanted_by, "root");
    refused("guest.start", "{'guest':'web1'}", BOT_ERUNNING, "running");
    refused("guest.delete", "{'guest':'web1'}", BOT_ERUNNING, "running");
    must("guest.show", "{'guest':'web1'}");
    json_t *process = json_object_get(last.result, "process");
    assert_true(json_integer_value(json_object_get(process, "pid")) > 1);
    assert_string_equal(text_at(process, "accel"), "tcg");
    must("guest.console", "{'guest':'web1'}");
    struct stat st;
    assert_int_equal(stat(text_at(last.result, "serial"), &st), 0);
    assert_int_equal(stat(text_at(last.result, "vnc"), &st), 0);
    must("guest.pause", "{'guest':'web1'}");
    assert_string_equal(text_at(last.result, "state"), "paused");
    refused("guest.shutdown", "{'guest':'web1'}", BOT_EREFUSED, "resume it");
    must("guest.resume", "{'guest':'web1'}");
    must("guest.reset", "{'guest':'web1'}");
    must("guest.set", "{'guest':'web1','key':'shutdown.timeout','value':'1s'}");
    must("guest.stop", "{'guest':'web1'}");
    assert_string_equal(text_at(last.result, "state"), "stopped");
    refused("guest.stop", "{'guest':'web1'}", BOT_ENOTRUNNING, "not running");
    /* Nobody presses the button there: it times out, and force ends it. */
    must("guest.start", "{'guest':'web1','no_wait':true}");
    must("guest.show", "{'guest':'web1'}");
    assert_string_not_equal(text_at(last.result, "state"), "stopped");
    for (unsigned tries = 0; tries < 1200 && strcmp(text_at(last.result, "state"), "running") != 0; tries++) {
        wait_until(loop, NULL, NULL, 50);
        must("guest.show", "{'guest':'web1'}");
    }
    refused("guest.shutdown", "{'guest':'web1'}", -ETIMEDOUT, "did not power off in time");
    must("guest.shutdown", "{'guest':'web1','force':true}");
    assert_string_equal(text_at(last.result, "state"), "stopped");
}

/* mount.botella is away for a moment, just when the guest has ended: its record is not left behind. */
static void
a_record_is_released_in_the_end(void **state)
{
    (void)state;
    must("guest.start", "{'guest':'web1'}");
    record.fail_next = -ENOTCONN;
    must("guest.stop", "{'guest':'web1'}");
    assert_int_equal(record.fail_next, 0);
    assert_string_equal(fake_record_owner(&disk, "web1"), "");
}

/* Its state is kept before there is a QEMU: however soon botellad dies, the next one finds it. */
static void
nothing_is_started_that_could_not_be_found_again(void **state)
{
    char path[256];
    (void)state;
    snprintf(path, sizeof path, "%s/run/guests/web1", top);
    assert_int_equal(mkdir(path, 0755), 0);
    strcat(path, "/state.json.new");
    assert_int_equal(mkdir(path, 0755), 0);         /* where a file is to be written */
    refused("guest.start", "{'guest':'web1'}", -EIO, "cannot be saved");
    assert_int_equal(rmdir(path), 0);
    must("guest.start", "{'guest':'web1'}");
    must("guest.stop", "{'guest':'web1'}");
}

static void
held_elsewhere_is_said(void **state)
{
    (void)state;
    strcpy(disk.records[0].owner, "host-b");
    disk.records[0].phase = RUN_RECORD_HELD;
    refused("guest.start", "{'guest':'web1'}", BOT_ELOCKED, "held by host host-b");
    refused("guest.delete", "{'guest':'web1'}", BOT_ELOCKED, "host-b");
    assert_true(exists("web1/disk0.img"));
    must("guest.show", "{'guest':'web1'}");
    assert_string_equal(text_at(json_object_get(last.result, "record"), "owner"), "host-b");
    disk.records[0].phase = RUN_RECORD_FREE;
    disk.records[0].owner[0] = '\0';
    refused("guest.show", "{'guest':'nobody'}", -ENOENT, "there is no guest nobody");
    refused("guest.start", "{'guest':7}", -EINVAL, "missing");
}

static void open_host(bool unprivileged);

/* Returns the user that runs process 'pid'. */
static uid_t
user_of(json_int_t pid)
{
    char path[64];
    struct stat st;
    snprintf(path, sizeof path, "/proc/%lld", (long long)pid);
    assert_int_equal(stat(path, &st), 0);
    return st.st_uid;
}

static void
qemu_can_run_without_rights(void **state)
{
    (void)state;
    struct qemu_user user;
    char why[256];
    assert_int_equal(qemu_user_find(&user, why, sizeof why), 0);
    assert_int_not_equal(user.uid, 0);
    rpc_conn_close(conn);
    rpc_server_close(server);
    guest_host_close(host);
    rpc_verbs_free(verbs);
    open_host(true);
    must("guest.start", "{'guest':'web1'}");
    must("guest.show", "{'guest':'web1'}");
    assert_int_equal(user_of(json_integer_value(json_object_get(json_object_get(last.result, "process"), "pid"))),
                     user.uid);
    must("guest.console", "{'guest':'web1'}");
    struct stat st;
    assert_int_equal(stat(text_at(last.result, "vnc"), &st), 0);
    must("guest.stop", "{'guest':'web1'}");
}

/* Arguments with a volume in them; good until the next call. */
static const char *
with(const char *before, const char *of_volume, const char *after)
{
    static char text[512];
    snprintf(text, sizeof text, "%s%s%s", before, of_volume, after);
    return text;
}

static void
leave(void *arg)
{
    guest_host_remove_volume(host, arg, false);
}

struct beats {
    unsigned count;
    bool stop;
    qb_loop_timer_handle timer;
};

/* What botellad's ping is: something that the loop has to do every few milliseconds. */
static void
beat(void *arg)
{
    struct beats *beats = arg;
    beats->count++;
    if (!beats->stop)
        (void)qb_loop_timer_add(loop, QB_LOOP_HIGH, 5 * NS_PER_MS, beats, beat, &beats->timer);
}

/* Every call about its files waits, and is given up; the loop beats on, and other volumes' guests do not notice. */
static void
a_volume_that_hangs_stops_nobody(void **state)
{
    struct beats beats = { 0 };
    (void)state;
    assert_int_equal(mkdir(second, 0755), 0);
    assert_int_equal(guest_host_add_volume(host, second), 0);
    must("guest.create", with("{'guest':'far1','volume':'", second, "','conf':{'memory':'64M'},'disks':['1M']}"));
    must("guest.create", with("{'guest':'far2','volume':'", second, "','conf':{'memory':'64M'}}"));
    must("guest.start", "{'guest':'far1'}");
    must("guest.start", "{'guest':'web1'}");
    hang(true);
    beat(&beats);
    refused("guest.start", "{'guest':'far2'}", -ETIMEDOUT, "does not respond");
    assert_true(beats.count > 10);                  /* of about 80: it went on meanwhile */
    assert_true(hanging == 1);
    must("guest.show", "{'guest':'far1'}");         /* it runs, so it is known without its volume */
    assert_string_equal(text_at(last.result, "state"), "running");
    refused("guest.create", "{'guest':'far3','volume':'/nowhere','conf':{}}", -EINVAL, "not a volume");
    /* Who runs here needs no file. */
    must("guest.pause", "{'guest':'far1'}");
    must("guest.resume", "{'guest':'far1'}");
    must("guest.stop", "{'guest':'web1'}");
    must("guest.show", with("{'guest':'web1','volume':'", volume, "'}"));
    must("guest.stop", "{'guest':'far1'}");
    hang(false);
    must("guest.start", "{'guest':'far2'}");
    must("guest.stop", "{'guest':'far2'}");
    /* It goes away while it hangs, and somebody waits: he is told, and its thread ends when it can. */
    hang(true);
    qb_loop_timer_handle leaving;
    assert_int_equal(qb_loop_timer_add(loop, QB_LOOP_LOW, 50 * NS_PER_MS, second, leave, &leaving), 0);
    refused("guest.create", with("{'guest':'far4','volume':'", second, "','conf':{'memory':'64M'}}"), -ECANCELED, "became unavailable");
    assert_false(guest_host_has_volume(host, second));
    hang(false);
    beats.stop = true;
    (void)qb_loop_timer_del(loop, beats.timer);
}

static void
set_flag(void *arg)
{
    *(bool *)arg = true;
}

static bool
none_hangs(void *arg)
{
    (void)arg;
    pthread_mutex_lock(&hang_mutex);
    bool none = hanging == 0;
    pthread_mutex_unlock(&hang_mutex);
    return none;
}

/* On a slow LUN, a listing of all guests and the start of one do not wait for each other. */
static void
a_slow_listing_does_not_delay_a_start(void **state)
{
    (void)state;
    assert_true(wait_until(loop, none_hangs, NULL, 60000));         /* of the test before */
    assert_int_equal(guest_host_add_volume(host, second), 0);
    hang(true);
    bool given_up = false;
    assert_int_equal(guest_host_look(host, second, NULL, 0, set_flag, &given_up), 0);
    assert_true(wait_until(loop, wait_flag, &given_up, 60000));     /* its thread still hangs */
    pthread_mutex_lock(&hang_mutex);
    lets_pass = 100;
    pthread_mutex_unlock(&hang_mutex);
    must("guest.start", "{'guest':'far2'}");
    must("guest.stop", "{'guest':'far2'}");
    pthread_mutex_lock(&hang_mutex);
    unsigned still_hanging = hanging;
    lets_pass = 0;
    pthread_mutex_unlock(&hang_mutex);
    hang(false);
    assert_int_equal(still_hanging, 1);
    guest_host_remove_volume(host, second, false);
}

static void
guests_are_deleted(void **state)
{
    (void)state;
    must("guest.delete", "{'guest':'web1','dry_run':true}");
    assert_int_equal(json_array_size(json_object_get(last.result, "removed")), 3);
    assert_true(exists("web1/disk0.img"));
    assert_int_equal(json_array_size(json_object_get(last.result, "left")), 0);
    must("guest.delete", "{'guest':'web1','keep_disks':true}");
    assert_int_equal(json_array_size(json_object_get(last.result, "removed")), 1);
    assert_int_equal(json_array_size(json_object_get(last.result, "left")), 2);
    refused("guest.create", "{'guest':'web1','conf':{'memory':'64M'}}", -EEXIST, "without guest.conf");
    assert_true(exists("web1/disk0.img") && !exists("web1/guest.conf"));
    assert_string_equal(fake_record_owner(&disk, "web1"), "");
    refused("guest.start", "{'guest':'web1'}", -ENOENT, "guest.conf");
    must("guest.create", "{'guest':'web3','conf':{'memory':'64M'},'disks':[4096]}");
    must("guest.delete", "{'guest':'web3'}");
    assert_false(exists("web3"));
    refused("guest.delete", "{'guest':'web3'}", -ENOENT, "there is no guest web3");
}

static void
on_deleted(void *data, const struct rpc_answer *answer)
{
    assert_int_equal(answer->error, 0);
    *(bool *)data = true;
}

/* Both are asked for before either is begun: whoever is second finds that the first has the run record. */
static void
what_is_being_deleted_is_not_started(void **state)
{
    bool deleted = false;
    const struct rpc_callback callback = { .done = on_deleted, .data = &deleted };
    (void)state;
    must("guest.create", "{'guest':'web2','conf':{'memory':'64M'},'disks':[4096]}");
    must("guest.start", "{'guest':'web2'}");
    must("guest.stop", "{'guest':'web2'}");
    assert_int_equal(rpc_conn_call(conn, "guest.delete", json_pack("{s:s}", "guest", "web2"), 60000, &callback), 0);
    refused("guest.start", "{'guest':'web2'}", -EBUSY, "its files are being modified");
    assert_true(wait_until(loop, wait_flag, &deleted, 60000));
    assert_false(exists("web2"));
}

static bool
is_hanging(void *arg)
{
    (void)arg;
    pthread_mutex_lock(&hang_mutex);
    bool is = hanging > 0;
    pthread_mutex_unlock(&hang_mutex);
    return is;
}

/* There is no run record that would keep others away. */
static void
what_was_never_started_is_not_started_either(void **state)
{
    char why[GUEST_WHY_SIZE];
    bool deleted = false;
    const struct rpc_callback callback = { .done = on_deleted, .data = &deleted };
    (void)state;
    assert_true(!mkdir(second, 0755) || errno == EEXIST);
    assert_int_equal(guest_host_add_volume(host, second), 0);
    must("guest.create", with("{'guest':'far5','volume':'", second, "','conf':{'memory':'64M'},'disks':[4096]}"));
    record.fail_next = -ENOENT;
    lets_pass = 1;                                  /* the look; then its files are to go */
    hang(true);
    assert_int_equal(rpc_conn_call(conn, "guest.delete", json_pack("{s:s}", "guest", "far5"), 60000, &callback), 0);
    assert_true(wait_until(loop, is_hanging, NULL, 60000));
    assert_int_equal(guest_check_idle(guest_find(host, "far5"), why, sizeof why), -EBUSY);
    hang(false);
    assert_true(wait_until(loop, wait_flag, &deleted, 60000));
    must("guest.create", with("{'guest':'far5','volume':'", second, "','conf':{'memory':'64M'}}"));
    must("guest.start", "{'guest':'far5'}");
    must("guest.stop", "{'guest':'far5'}");
    guest_host_remove_volume(host, second, false);
}

static void
put(const char *name, bool folder)
{
    char path[256];
    snprintf(path, sizeof path, "%s/%s", volume, name);
    int fd = folder ? mkdir(path, 0755) : open(path, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0600);
    assert_true(fd >= 0);
    if (!folder)
        close(fd);
}

/* What guest.conf does not name is told, and stays until somebody says that it shall go. */
static void
nothing_is_deleted_that_nobody_named(void **state)
{
    (void)state;
    must("guest.create", "{'guest':'web4','conf':{'memory':'64M'},'disks':[4096]}");
    put("outside", true);
    put("outside/file", false);
    put("vms/web4/old.img", false);
    put("vms/web4/notes", true);
    put("vms/web4/notes/one", false);
    char link[256], target[256];
    snprintf(link, sizeof link, "%s/vms/web4/notes/link", volume);
    snprintf(target, sizeof target, "%s/outside", volume);
    assert_int_equal(symlink(target, link), 0);
    must("guest.delete", "{'guest':'web4','dry_run':true,'all':true}");
    assert_int_equal(json_array_size(json_object_get(last.result, "removed")), 4);
    assert_true(exists("web4/old.img") && exists("web4/notes/one"));
    must("guest.delete", "{'guest':'web4','dry_run':true}");
    assert_int_equal(json_array_size(json_object_get(last.result, "removed")), 2);
    assert_int_equal(json_array_size(json_object_get(last.result, "left")), 2);
    must("guest.delete", "{'guest':'web4','all':true}");
    assert_false(exists("web4"));
    assert_int_equal(access(target, F_OK), 0);
    strcat(target, "/file");
    assert_int_equal(access(target, F_OK), 0);
}

static bool
runs(void *name)
{
    const struct guest *guest = guest_find(host, name);
    return guest && guest_machine(guest)->state == GUEST_RUNNING;
}

/* What is noted as left to start is nothing, or the guest 'name'. */
static bool
is_left(void *name)
{
    char path[256];
    snprintf(path, sizeof path, "%s/run/started.json", top);
    json_t *notes = json_load_file(path, 0, NULL);
    const json_t *left = json_object_get(json_object_get(notes, volume), "left");
    const char *first = json_string_value(json_array_get(left, 0));
    bool is = json_array_size(left) == (name ? 1 : 0) && json_is_array(left) && (!name || !strcmp(first, name));
    json_decref(notes);
    return is;
}

static bool
is_noted(void *mount)
{
    char path[256];
    snprintf(path, sizeof path, "%s/run/started.json", top);
    json_t *notes = json_load_file(path, 0, NULL);
    const char *noted = json_string_value(json_object_get(json_object_get(notes, volume), "mount"));
    bool is = noted && !strcmp(noted, mount);
    json_decref(notes);
    return is;
}

static void
restart(void)
{
    rpc_conn_close(conn);
    rpc_server_close(server);
    guest_host_close(host);
    rpc_verbs_free(verbs);
    open_host(true);
}

/* Guests start by themselves once for each mount of their volume, however often botellad is restarted. */
static void
what_was_shut_down_stays_down_when_botellad_is_restarted(void **state)
{
    char auto1[] = "auto1", auto2[] = "auto2";
    (void)state;
    must("guest.create", "{'guest':'auto1','conf':{'memory':'64M','start':'auto'}}");
    must("guest.create", "{'guest':'auto2','conf':{'memory':'64M','start':'auto','start.order':'200','start.delay':'1h'}}");
    assert_true(guest_host_autostart(host, volume, "first", NULL));
    assert_true(wait_until(loop, runs, auto1, 60000));
    assert_true(wait_until(loop, is_left, auto2, 60000));
    must("guest.stop", "{'guest':'auto1'}");
    restart();
    must("guest.set", "{'guest':'auto2','key':'start.delay','value':null}");
    assert_true(guest_host_autostart(host, volume, "first", NULL));
    assert_true(wait_until(loop, runs, auto2, 60000));
    assert_false(runs(auto1));
    assert_true(wait_until(loop, is_left, NULL, 60000));
    must("guest.stop", "{'guest':'auto2'}");
    restart();
    assert_false(guest_host_autostart(host, volume, "first", NULL));
    assert_true(guest_host_autostart(host, volume, "second", NULL));
    assert_true(wait_until(loop, runs, auto1, 60000) && wait_until(loop, runs, auto2, 60000));
    must("guest.stop", "{'guest':'auto1'}");
    must("guest.stop", "{'guest':'auto2'}");
    /* The volume was lost and is back: that is no reason to start them again, for the next botellad neither. */
    assert_true(wait_until(loop, is_left, NULL, 60000));
    assert_false(guest_host_autostart(host, volume, "third", "second"));
    assert_true(wait_until(loop, is_noted, (char[]){ "third" }, 60000));
    restart();
    assert_false(guest_host_autostart(host, volume, "third", NULL));
    /* Of the mount that was lost nothing is known: it may not have begun to start them. */
    assert_true(guest_host_autostart(host, volume, "fifth", "fourth"));
    assert_true(wait_until(loop, runs, auto1, 60000) && wait_until(loop, runs, auto2, 60000));
    must("guest.stop", "{'guest':'auto1'}");
    must("guest.stop", "{'guest':'auto2'}");
}

/* Leaves a guest as an earlier botellad would have: it runs on a volume, and its QEMU is there. */
static void
leave_behind(const char *run, const char *name, const char *on, struct process *ret_qemu)
{
    char path[256], boot[64] = "", *argv[] = { (char[]){ "/bin/sleep" }, (char[]){ "100" }, NULL };
    FILE *file = fopen("/proc/sys/kernel/random/boot_id", "r");
    assert_true(file && fscanf(file, "%63s", boot) == 1);
    fclose(file);
    assert_int_equal(process_start(&(struct process_options){ .argv = argv, .output = -1 }, ret_qemu), 0);
    snprintf(path, sizeof path, "%s/guests/%s", run, name);
    assert_int_equal(mkdir(path, 0755), 0);
    strcat(path, "/state.json");
    file = fopen(path, "w");
    assert_non_null(file);
    fprintf(file, "{\"version\": 1, \"boot\": \"%s\", \"volume\": \"%s\", \"state\": \"running\", \"wanted\": \"running\", \"held\": true,"
                  "\"ran\": true, \"paused_by\": 0, \"crashes\": 0, \"force\": false, \"reboot\": false, \"cold\": false, \"pid\": %d,"
                  "\"start_ticks\": %llu}", boot, on, (int)ret_qemu->pid, (unsigned long long)ret_qemu->start_ticks);
    fclose(file);
}

static void
hold(const char *name)
{
    (void)fake_record_owner(&disk, name);           /* now there is one */
    for (int i = 0; i < FAKE_RECORDS_MAX; i++)
        if (!strcmp(disk.records[i].guest, name)) {
            strcpy(disk.records[i].owner, record.host);
            disk.records[i].phase = RUN_RECORD_HELD;
        }
}

static bool
has_ended(void *process)
{
    int status;
    return process_ended(process, &status);
}

/* Its daemon has ended with the earlier botellad: nobody will say that it is lost. */
static void
who_waits_for_a_volume_in_vain_is_ended(void **state)
{
    char why[1024] = "", run[96], logs[96], cgroup[64];
    struct process here, forsaken;
    struct guest_host *next;
    (void)state;
    snprintf(run, sizeof run, "%s/next", top);
    snprintf(logs, sizeof logs, "%s/log", top);
    snprintf(cgroup, sizeof cgroup, "botella-test/next-%d", (int)getpid());
    struct guest_host_config config = {
        .loop = loop, .run_directory = run, .log_directory = logs, .cgroup = cgroup, .qemu = QEMU_PROGRAM,
        .accel = ACCEL_TCG, .record = &fake_record_ops, .record_context = &record, .volume_ms = 1,
    };
    if (guest_host_open(&config, &next, why, sizeof why))
        fail_msg("%s", why);
    leave_behind(run, "here", volume, &here);
    leave_behind(run, "forsaken", "/vmfs/gone", &forsaken);
    hold("here");
    hold("forsaken");
    assert_int_equal(guest_host_adopt(next), 2);
    assert_int_equal(guest_host_add_volume(next, volume), 0);
    assert_true(wait_until(loop, has_ended, &forsaken, 60000));
    assert_false(has_ended(&here));
    assert_int_equal(guest_machine(guest_find(next, "here"))->state, GUEST_ADOPTING);
    guest_host_close(next);
    assert_int_equal(process_signal(&here, SIGKILL), 0);
    process_forget(&here);
    process_forget(&forsaken);
}

/* Opens the host, its verbs and a connection to them. */
static void
open_host(bool unprivileged)
{
    char why[1024] = "", run[96], logs[96], cgroup[64], path[128];
    snprintf(run, sizeof run, "%s/run", top);
    snprintf(logs, sizeof logs, "%s/log", top);
    snprintf(cgroup, sizeof cgroup, "botella-test/rpc-%d", (int)getpid());
    struct guest_host_config config = {
        .loop = loop, .run_directory = run, .log_directory = logs, .cgroup = cgroup, .qemu = QEMU_PROGRAM,
        .accel = ACCEL_TCG, .record = &fake_record_ops, .record_context = &record, .ops = &ops, .unprivileged = unprivileged,
        .look_ms = 400, .touching = touching,
    };
    if (guest_host_open(&config, &host, why, sizeof why) || guest_host_add_volume(host, volume))
        fail_msg("%s", why);
    verbs = rpc_verbs_new();
    assert_int_equal(guest_rpc_register(verbs, host), 0);
    snprintf(path, sizeof path, "%s/rpc", top);
    assert_int_equal(rpc_server_open(loop, path, verbs, &server), 0);
    struct rpc_conn_config conn_config = { .loop = loop };
    assert_int_equal(rpc_connect_unix(path, &conn_config, &conn), 0);
}

static int
set_up(void **state)
{
    (void)state;
    snprintf(top, sizeof top, "/var/tmp/botella-rpc-%d", (int)getpid());
    snprintf(volume, sizeof volume, "%s/volume", top);
    snprintf(second, sizeof second, "%s/second", top);
    assert_int_equal(mkdir(top, 0755) || mkdir(volume, 0755), 0);
    loop = record.loop = qb_loop_create();
    open_host(false);
    return 0;
}

static int
tear_down(void **state)
{
    (void)state;
    char command[128];
    guests_kill(host);
    rpc_conn_close(conn);
    rpc_server_close(server);
    guest_host_close(host);
    rpc_verbs_free(verbs);
    json_decref(last.result);
    qb_loop_destroy(loop);
    snprintf(command, sizeof command, "rm -rf %s", top);
    return system(command);
}

int
main(void)
{
    if (getuid() || access(QEMU_PROGRAM, X_OK)) {
        printf("1..0 # SKIP needs root and qemu-system-x86\n");
        return 0;
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(guests_are_made), cmocka_unit_test(definitions_are_checked_and_changed),
        cmocka_unit_test(guests_run_and_stop), cmocka_unit_test(a_record_is_released_in_the_end),
        cmocka_unit_test(nothing_is_started_that_could_not_be_found_again), cmocka_unit_test(a_volume_that_hangs_stops_nobody),
        cmocka_unit_test(a_slow_listing_does_not_delay_a_start),
        cmocka_unit_test(held_elsewhere_is_said),
        cmocka_unit_test(qemu_can_run_without_rights), cmocka_unit_test(guests_are_deleted),
        cmocka_unit_test(what_is_being_deleted_is_not_started), cmocka_unit_test(what_was_never_started_is_not_started_either),
        cmocka_unit_test(nothing_is_deleted_that_nobody_named),
        cmocka_unit_test(what_was_shut_down_stays_down_when_botellad_is_restarted),
        cmocka_unit_test(who_waits_for_a_volume_in_vain_is_ended),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
