/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Live migrations between two botellads in one process: the real steps and calls, run records in memory, and real QEMUs.  The guest boots a
 * sector that waits for a key and then powers off.  It gets away at once, or not at all: then its memory is sent at 100 bytes a second.
 */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "hypervisor/monitor/guest_qmp.h"
#include "hypervisor/qemu/qemu.h"
#include "hypervisor/monitor/guest_transfer.h"
#include "migrate/migration.h"
#include "tests/hypervisor/fake_record.h"
#include "tests/hypervisor/guests.h"
#include "tests/hypervisor/wait.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>

#define WAIT_MS 60000

static char top[64], volume[96], run_directory[96];
static qb_loop_t *loop;
static struct fake_disk disk;
static struct rpc_verbs *volume_verbs;
static struct rpc_server *volume_server;

static struct side {
    const char *name;
    struct fake_record record;
    struct guest_host *host;
    struct volumes *volumes;
    struct migrations *migrations;
    struct rpc_verbs *peer_verbs, *verbs;
    struct rpc_conn *peer;              /* to the other side */
} sides[2] = { { .name = "h1" }, { .name = "h2" } };
#define H1 (&sides[0])
#define H2 (&sides[1])

/* --- what botellad does ------------------------------------------------------------------------------------------- */

static bool cut;                        /* the hosts cannot call each other */

static int
call_peer(void *context, const char *host, const char *verb, json_t *args, uint64_t timeout_ms, const struct rpc_callback *callback)
{
    struct side *side = context;
    (void)host;
    if (cut) {
        json_decref(args);
        return -ENOTCONN;
    }
    return rpc_conn_call(side->peer, verb, args, timeout_ms, callback);
}

static const char *
address(void *context, const char *host)
{
    (void)context, (void)host;
    return "127.0.0.1";
}

static const char *
uuid(void *context, const char *host)
{
    (void)context;
    return host;                        /* records in memory know hosts by their names */
}

static const struct migrations_net net = { call_peer, address, uuid };

static void
changed(void *context, struct guest *guest, enum guest_state before)
{
    struct side *side = context;
    (void)before;
    migrations_guest_changed(side->migrations, guest);
}

static void
vm_event(void *context, struct guest *guest, const struct vm_event *event)
{
    struct side *side = context;
    migrations_vm_event(side->migrations, guest, event);
}

static const struct guest_host_ops guest_ops = { .changed = changed, .vm_event = vm_event };

static void
no_volume(void *context, struct volume *of)
{
    (void)context, (void)of;
}

static void
no_volume_gone(void *context, struct volume *of, bool lost, const char *why)
{
    (void)context, (void)of, (void)lost, (void)why;
}

static void
no_volume_event(void *context, struct volume *of, const char *name, json_t *body)
{
    (void)context, (void)of, (void)name, (void)body;
}

/* As if that host had lost its power: QEMU would wait for it until TCP gives up. */
static void
freeze(struct side *side)
{
    cut = true;
    assert_int_equal(kill(guest_pid(guest_find(side->host, "web")), SIGSTOP), 0);
}

static const char *freeze_at;           /* h2, when a migration comes to this place */

static void
reached(void *context, const char *place)
{
    (void)context;
    if (!freeze_at || strcmp(place, freeze_at) != 0)
        return;
    freeze_at = NULL;
    freeze(H2);
}

static const struct volumes_ops volume_ops = { no_volume, no_volume_gone, no_volume_event };

static void
on_status(struct rpc_request *request, json_t *args, void *data)
{
    (void)args, (void)data;
    rpc_request_result(request, json_pack("{s:s, s:s, s:s}", "label", "fast", "uuid", "aaaaaaaa-0000-0000-0000-000000000001",
                                          "mount_point", volume));
}

static void
on_checkpoint(struct rpc_request *request, json_t *args, void *data)
{
    (void)args, (void)data;
    rpc_request_result(request, NULL);
}

/* --- what people ask ---------------------------------------------------------------------------------------------- */

struct answer {
    bool done;
    int error;
    unsigned told;                      /* how often there was progress */
    char message[1024], progress[256];
    json_t *result;
};

static struct rpc_conn *people;         /* to h1 */

static void
on_answer(void *data, const struct rpc_answer *from)
{
    struct answer *answer = data;
    answer->done = true;
    answer->error = from->error;
    snprintf(answer->message, sizeof answer->message, "%s", from->message);
    answer->result = json_incref(from->result);
}

static void
on_progress(void *data, json_t *progress)
{
    struct answer *answer = data;
    answer->told++;
    snprintf(answer->progress, sizeof answer->progress, "%s", json_string_value(json_object_get(progress, "text")));
}

static struct migration_limit next_limit;

static void
on_migrate(struct rpc_request *request, json_t *args, void *data)
{
    struct side *side = data;
    char why[GUEST_WHY_SIZE] = "";
    (void)args;
    int error = migrations_start(side->migrations, guest_find(side->host, "web"), "h2", next_limit, request, why, sizeof why);
    next_limit = (struct migration_limit){ 0 };
    if (error)
        rpc_request_error(request, error, "%s", why);
}

static void
on_cancel(struct rpc_request *request, json_t *args, void *data)
{
    struct side *side = data;
    (void)args;
    int error = migrations_cancel(side->migrations, "web", request);
    if (error)
        rpc_request_error(request, error, "no");
}

static void
ask(const char *verb, struct answer *answer)
{
    const struct rpc_callback callback = { .done = on_answer, .progress = on_progress, .data = answer };
    memset(answer, 0, sizeof *answer);
    assert_int_equal(rpc_conn_call(people, verb, NULL, 0, &callback), 0);
}

static void
await(struct answer *answer)
{
    assert_true(wait_until(loop, wait_flag, &answer->done, WAIT_MS));
}

/* --- guests ------------------------------------------------------------------------------------------------------- */

static struct guest *
web(struct side *side)
{
    struct guest *guest = NULL;
    char why[GUEST_WHY_SIZE] = "";
    if (guest_get(side->host, "web", NULL, &guest, why, sizeof why))
        fail_msg("%s", why);
    return guest;
}

static void
must(struct side *side, enum guest_event event)
{
    guests_must(loop, web(side), event);
}

/* What the guest boots: says that it runs (LIVES at LIVES_AT), waits for a key, then powers off by ACPI ... */
static const uint8_t waits[] = { 0x2e, 0xc6, 0x06, 0xfd, 0x7d, 0x77,
                                 0x31, 0xc0, 0xcd, 0x16, 0xba, 0x04, 0x06, 0xb8, 0x00, 0x20, 0xef, 0xf4, 0xeb, 0xfd };
/* ... or says so, and counts for ever in each page from 128 to 512 KiB. */
#define LIVES    "0x77"
#define LIVES_AT "0x7dfd"
static const uint8_t writes[] = { 0x2e, 0xc6, 0x06, 0xfd, 0x7d, 0x77,
                                  0xb8, 0x00, 0x20, 0x8e, 0xc0, 0x26, 0xff, 0x06, 0x00, 0x00, 0x05, 0x00, 0x01, 0x3d, 0x00, 0x80,
                                  0x72, 0xf1, 0xeb, 0xec };

static void
write_boot_sector(const uint8_t *code, size_t size)
{
    uint8_t sector[512] = { [510] = 0x55, [511] = 0xaa };
    char path[256];
    memcpy(sector, code, size);
    snprintf(path, sizeof path, "%s/vms/web/disk.img", volume);
    FILE *file = fopen(path, "r+");
    assert_non_null(file);
    assert_int_equal(fwrite(sector, sizeof sector, 1, file), 1);
    fclose(file);
}

/* Starts it on h1. */
static void
start(const char *more)
{
    guests_define(volume, "web", "memory = 128M\ndisk.0.file = disk.img\n%s", more);
    must(H1, GUEST_EV_START);
}

struct place {
    struct side *side;
    enum guest_state state;
};

static bool
is_there(void *arg)
{
    const struct place *place = arg;
    const struct guest *guest = guest_find(place->side->host, "web");
    return (guest ? guest_machine(guest)->state : GUEST_STOPPED) == place->state;
}

static void
wait_state(struct side *side, enum guest_state state)
{
    if (!wait_until(loop, is_there, &(struct place){ side, state }, WAIT_MS))
        fail_msg("%s: %s instead of %s", side->name, guest_state_name(guest_machine(web(side))->state), guest_state_name(state));
}

/* Whether the migration that leaves h1 is in state 'arg'. */
static bool
is_at(void *arg)
{
    json_t *list = migrations_list(H1->migrations);
    const char *state = json_string_value(json_object_get(json_array_get(list, 0), "state"));
    bool there = state && strcmp(state, arg) == 0;
    json_decref(list);
    return there;
}

static char copying[] = "COPYING", finishing[] = "FINISHING";

/* Begins a migration that does not get on; 'answer' comes when it is over. */
static void
begin_slow_migration(struct answer *answer)
{
    start("migrate.bandwidth = 100\n");
    ask("migrate", answer);
    assert_true(wait_until(loop, is_at, copying, WAIT_MS));
}

static void
on_query(void *arg, int error, json_t *result, const char *why)
{
    struct answer *answer = arg;
    answer->done = true;
    answer->error = error;
    snprintf(answer->message, sizeof answer->message, "%s", error ? why : json_string_value(json_object_get(result, "status")));
}

/* Its QEMU says so itself. */
static void
is_running(struct side *side)
{
    struct answer answer = { 0 };
    wait_state(side, GUEST_RUNNING);
    assert_int_equal(qmp_send(guest_qmp(web(side)), "query-status", NULL, 0, on_query, &answer), 0);
    await(&answer);
    assert_string_equal(answer.message, "running");
}

/* It is on h1 as before, and h2 has nothing of it. */
static void
stays(void)
{
    is_running(H1);
    wait_state(H2, GUEST_STOPPED);
    assert_string_equal(fake_record_owner(&disk, "web"), "h1");
    must(H1, GUEST_EV_STOP);
}

/* --- tests -------------------------------------------------------------------------------------------------------- */

static void
a_guest_moves(void **state)
{
    struct answer answer;
    (void)state;
    start("");
    ask("migrate", &answer);
    await(&answer);
    if (answer.error)
        fail_msg("%s", answer.message);
    assert_true(json_is_real(json_object_get(answer.result, "downtime_ms")));
    json_decref(answer.result);
    wait_state(H1, GUEST_STOPPED);
    wait_state(H2, GUEST_RUNNING);
    assert_string_equal(fake_record_owner(&disk, "web"), "h2");
    must(H2, GUEST_EV_STOP);
}

static void
who_cancels_it_hears_where_the_guest_is(void **state)
{
    struct answer moved, cancelled, again;
    (void)state;
    begin_slow_migration(&moved);
    ask("cancel", &cancelled);
    ask("cancel", &again);
    await(&again);
    assert_int_equal(again.error, -EALREADY);
    await(&moved);
    await(&cancelled);
    assert_int_equal(moved.error, -ECANCELED);
    assert_non_null(strstr(moved.message, "it was cancelled and runs here as before"));
    if (cancelled.error)
        fail_msg("%s", cancelled.message);
    assert_string_equal(json_string_value(json_object_get(cancelled.result, "from")), "h1");
    json_decref(cancelled.result);
    stays();
    ask("cancel", &again);
    await(&again);
    assert_int_equal(again.error, -ENOENT);
}

/* Ends the migration under way as the network's word that h2 is silent does. */
static void
fall_silent(struct answer *moved)
{
    migrations_network(H1->migrations, "h2", true);
    await(moved);
    assert_int_equal(moved->error, BOT_EPEER);
    assert_non_null(strstr(moved->message, "the other host does not respond"));
    is_running(H1);
    migrations_network(H1->migrations, "h2", false);
    cut = false;
    stays();
}

static bool
has_progress(void *arg)
{
    return ((struct answer *)arg)->told > 0;
}

/* Starts a guest whose memory has more in it than connections hold back. */
static void
start_full(const char *more)
{
    char text[512];
    snprintf(text, sizeof text, "%sqemu.args = -device loader,file=%s/random,addr=0x1000000,force-raw=on\n", more, top);
    start(text);
}

static void
a_host_that_dies_while_memory_is_copied_ends_it(void **state)
{
    struct answer moved;
    (void)state;
    start_full("migrate.bandwidth = 5M\n");            /* for long enough to be frozen meanwhile */
    ask("migrate", &moved);
    assert_true(wait_until(loop, has_progress, &moved, WAIT_MS));
    freeze(H2);
    fall_silent(&moved);
}

static void
a_host_that_dies_while_the_guest_stands_still_ends_it(void **state)
{
    (void)state;
    for (int is_full = 0; is_full < 2; is_full++) {
        struct answer moved;
        /* With much left to send QEMU waits for the other one with its main loop. */
        if (is_full)
            start_full("migrate.bandwidth = 50M\nmigrate.max-downtime = 60s\n");
        else
            start("");
        freeze_at = "source.SWITCHOVER";
        ask("migrate", &moved);
        assert_true(wait_until(loop, is_at, finishing, WAIT_MS));
        fall_silent(&moved);
    }
}

static void
one_that_was_paused_at_the_limit_runs_again(void **state)
{
    struct answer moved;
    (void)state;
    start("migrate.bandwidth = 1K\n");
    next_limit = (struct migration_limit){ .given = true, .ms = 1, .pause = true };
    freeze_at = "source.SWITCHOVER";
    ask("migrate", &moved);
    assert_true(wait_until(loop, is_at, finishing, WAIT_MS));
    fall_silent(&moved);
}

/* Nor does the other host tell, as it cannot be reached. */
static void
a_qemu_that_dies_on_the_way_is_started_again(void **state)
{
    struct answer moved;
    (void)state;
    begin_slow_migration(&moved);
    assert_true(wait_until(loop, has_progress, &moved, WAIT_MS));
    cut = true;
    assert_int_equal(kill(guest_pid(web(H1)), SIGKILL), 0);
    await(&moved);
    assert_int_equal(moved.error, BOT_EPEER);
    if (!strstr(moved.message, "its QEMU died during the migration, and it was restarted here"))
        fail_msg("%s", moved.message);
    is_running(H1);
    cut = false;
    stays();
}

static bool
has_news(void *arg)
{
    return ((struct answer *)arg)->told >= 8;
}

/* What is sent may drown the hosts' pings. */
static void
memory_that_gets_through_is_a_sign_of_life(void **state)
{
    struct answer moved, cancelled;
    (void)state;
    begin_slow_migration(&moved);
    assert_true(wait_until(loop, has_progress, &moved, WAIT_MS));
    migrations_network(H1->migrations, "h2", true);
    moved.told = 0;
    assert_true(wait_until(loop, has_news, &moved, WAIT_MS));
    assert_true(is_at(copying) && !moved.done);
    migrations_network(H1->migrations, "h2", false);
    ask("cancel", &cancelled);
    await(&cancelled);
    json_decref(cancelled.result);
    stays();
}

static void
on_byte(void *arg, int error, json_t *result, const char *why)
{
    struct answer *answer = arg;
    answer->done = true;
    answer->error = error;
    snprintf(answer->message, sizeof answer->message, "%s", error ? why : json_string_value(result));
}

static void
wait_until_it_lives(void)
{
    uint64_t until_ms = clock_now_ms() + WAIT_MS;
    struct answer answer;
    do {
        assert_true(clock_now_ms() < until_ms);
        memset(&answer, 0, sizeof answer);
        assert_int_equal(qmp_send(guest_qmp(web(H1)), "human-monitor-command", json_pack("{s:s}", "command-line", "xp /1bx " LIVES_AT), 0,
                                  on_byte, &answer), 0);
        await(&answer);
    } while (!strstr(answer.message, LIVES));
}

static bool
is_slowed(void *arg)
{
    return strstr(((struct answer *)arg)->progress, "web: transferring memory to h2, throttled by ") != NULL;
}

/* Else it would never get away. */
static void
a_guest_that_writes_too_much_is_slowed_down(void **state)
{
    struct answer moved, cancelled;
    (void)state;
    write_boot_sector(writes, sizeof writes);
    start("migrate.bandwidth = 1M\nmigrate.max-downtime = 1ms\n");
    wait_until_it_lives();
    ask("migrate", &moved);
    assert_true(wait_until(loop, is_slowed, &moved, WAIT_MS));
    ask("cancel", &cancelled);
    await(&cancelled);
    json_decref(cancelled.result);
    stays();
    write_boot_sector(waits, sizeof waits);
}

static void
what_a_person_has_paused_stays_paused(void **state)
{
    struct answer answer;
    (void)state;
    start("");
    must(H1, GUEST_EV_PAUSE);
    ask("migrate", &answer);
    await(&answer);
    if (answer.error)
        fail_msg("%s", answer.message);
    assert_true(json_is_true(json_object_get(answer.result, "paused")));
    json_decref(answer.result);
    wait_state(H1, GUEST_STOPPED);
    assert_int_equal(guest_machine(web(H2))->state, GUEST_PAUSED);
    assert_int_equal(guest_machine(web(H2))->paused_by, GUEST_PAUSED_ADMIN);
    assert_true(guest_transfer_needs_rousing(web(H2)));
    must(H2, GUEST_EV_RESUME);
    assert_int_equal(guest_machine(web(H2))->state, GUEST_RUNNING);
    assert_false(guest_transfer_needs_rousing(web(H2)));
    must(H2, GUEST_EV_STOP);
}

/* Presses a key, on which the guest powers off once it has booted. */
static bool
press_until_over(void *arg)
{
    const struct answer *answer = arg;
    struct guest *guest = guest_find(H1->host, "web");
    struct qmp *qmp = guest ? guest_qmp(guest) : NULL;
    if (!answer->done && qmp && !guest_machine(guest)->powered_off)
        (void)!qmp_send(qmp, "send-key", json_pack("{s:[{s:s, s:s}]}", "keys", "type", "qcode", "data", "ret"), 0, NULL, NULL);
    return answer->done;
}

static void
a_guest_that_powers_off_on_the_way_stays_off(void **state)
{
    struct answer moved;
    (void)state;
    start("migrate.bandwidth = 100\n");
    wait_until_it_lives(); /* no key must arrive while the BIOS resets the keyboard */
    ask("migrate", &moved);
    assert_true(wait_until(loop, is_at, copying, WAIT_MS));
    assert_true(wait_until(loop, press_until_over, &moved, WAIT_MS));
    assert_int_equal(moved.error, BOT_ENOTRUNNING);
    assert_string_equal(moved.message, "guest web was not migrated to h2: it has powered off");
    wait_state(H1, GUEST_STOPPED);
    wait_state(H2, GUEST_STOPPED);
    assert_string_equal(fake_record_owner(&disk, "web"), "");
    assert_false(disk.records[0].wanted_running);
}

/* --- set-up ------------------------------------------------------------------------------------------------------- */

static void
connect_sides(const char *to, struct rpc_verbs *there, const char *from, struct rpc_verbs *here, struct rpc_conn *ret_conns[2])
{
    int fds[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds), 0);
    struct rpc_conn_config configs[2] = { { .loop = loop, .fd = fds[0], .verbs = here, .peer.kind = RPC_PEER_HOST },
                                          { .loop = loop, .fd = fds[1], .verbs = there, .peer.kind = RPC_PEER_HOST } };
    snprintf(configs[0].peer.host, sizeof configs[0].peer.host, "%s", to);
    snprintf(configs[1].peer.host, sizeof configs[1].peer.host, "%s", from);
    for (int i = 0; i < 2; i++)
        assert_int_equal(rpc_conn_open(&configs[i], &ret_conns[i]), 0);
}

static void
open_side(struct side *side)
{
    char why[GUEST_WHY_SIZE] = "", run[128], logs[128], cgroup[64];
    snprintf(run, sizeof run, "%s/%s", top, side->name);
    snprintf(logs, sizeof logs, "%s/%s-log", top, side->name);
    snprintf(cgroup, sizeof cgroup, "botella-test/%d-%s", (int)getpid(), side->name);
    side->record = (struct fake_record){ .loop = loop, .disk = &disk, .host = side->name };
    const struct guest_host_config host = {
        .loop = loop, .run_directory = run, .log_directory = logs, .cgroup = cgroup, .qemu = QEMU_PROGRAM, .accel = ACCEL_TCG,
        .name = side->name, .reads_at_once = true, .record = &fake_record_ops, .record_context = &side->record, .ops = &guest_ops,
        .context = side,
    };
    if (guest_host_open(&host, &side->host, why, sizeof why) || guest_host_add_volume(side->host, volume))
        fail_msg("%s", why);
    assert_int_equal(volumes_open(loop, run_directory, &volume_ops, side, &side->volumes), 0);
    static char relay[4096];
    snprintf(relay, sizeof relay, "%s/migrate/botella-relay", getenv("builddir"));
    const struct migrations_config config = {
        .relay = relay, .loop = loop, .self = side->name, .guests = side->host, .volumes = side->volumes, .record = &fake_record_ops,
        .record_context = &side->record, .net = &net, .net_context = side, .reached = reached,
    };
    assert_int_equal(migrations_open(&config, &side->migrations), 0);
    side->peer_verbs = rpc_verbs_new();
    side->verbs = rpc_verbs_new();
    assert_int_equal(migrations_add_peer_verbs(side->migrations, side->peer_verbs), 0);
    assert_int_equal(rpc_verbs_add(side->verbs, "migrate", on_migrate, side), 0);
    assert_int_equal(rpc_verbs_add(side->verbs, "cancel", on_cancel, side), 0);
}

static bool
volume_is_seen(void *arg)
{
    (void)arg;
    return volumes_find(H1->volumes, "fast") && volumes_find(H2->volumes, "fast");
}

static struct rpc_conn *asked;          /* the other end of 'people' */

static int
set_up(void **state)
{
    char path[512];
    struct rpc_conn *conns[2];
    (void)state;
    snprintf(top, sizeof top, "/var/tmp/botella-migration-%d", (int)getpid());
    snprintf(volume, sizeof volume, "%s/volume", top);
    snprintf(run_directory, sizeof run_directory, "%s/run", top);
    snprintf(path, sizeof path, "mkdir -p %s/vms/web %s && truncate -s 16M %s/vms/web/disk.img && head -c 64M /dev/urandom >%s/random",
             volume, run_directory, volume, top);
    assert_int_equal(system(path), 0);
    write_boot_sector(waits, sizeof waits);
    loop = qb_loop_create();
    volume_verbs = rpc_verbs_new();
    assert_int_equal(rpc_verbs_add(volume_verbs, "volume.status", on_status, NULL), 0);
    assert_int_equal(rpc_verbs_add(volume_verbs, "guest.checkpoint", on_checkpoint, NULL), 0);
    snprintf(path, sizeof path, "%s/volume-fast.sock", run_directory);
    assert_int_equal(rpc_server_open(loop, path, volume_verbs, &volume_server), 0);
    open_side(H1);
    open_side(H2);
    connect_sides("h2", H2->peer_verbs, "h1", H1->peer_verbs, conns);
    H1->peer = conns[0];
    H2->peer = conns[1];
    connect_sides("h1", H1->verbs, "", NULL, conns);
    people = conns[0];
    asked = conns[1];
    assert_true(wait_until(loop, volume_is_seen, NULL, WAIT_MS));
    return 0;
}

static int
tear_down(void **state)
{
    char command[128];
    (void)state;
    for (int i = 0; i < 2; i++) {
        migrations_stop(sides[i].migrations);
        guests_kill(sides[i].host);
    }
    rpc_conn_close(people);
    rpc_conn_close(asked);
    rpc_conn_close(H1->peer);
    rpc_conn_close(H2->peer);
    for (int i = 0; i < 2; i++) {
        volumes_close(sides[i].volumes);
        guest_host_close(sides[i].host);
        migrations_close(sides[i].migrations);
        rpc_verbs_free(sides[i].verbs);
        rpc_verbs_free(sides[i].peer_verbs);
    }
    rpc_server_close(volume_server);
    rpc_verbs_free(volume_verbs);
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
        cmocka_unit_test(a_guest_moves), cmocka_unit_test(who_cancels_it_hears_where_the_guest_is),
        cmocka_unit_test(a_host_that_dies_while_memory_is_copied_ends_it),
        cmocka_unit_test(a_host_that_dies_while_the_guest_stands_still_ends_it),
        cmocka_unit_test(one_that_was_paused_at_the_limit_runs_again),
        cmocka_unit_test(what_a_person_has_paused_stays_paused), cmocka_unit_test(a_guest_that_powers_off_on_the_way_stays_off),
        cmocka_unit_test(memory_that_gets_through_is_a_sign_of_life), cmocka_unit_test(a_qemu_that_dies_on_the_way_is_started_again),
        cmocka_unit_test(a_guest_that_writes_too_much_is_slowed_down),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
