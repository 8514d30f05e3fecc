/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The network lease with the real kernel: a bridge in a network namespace of our own, frames sent into one of its ports and
 * looked for behind another.
 *
 *      "vm" ==== guest0 |        | uplink === "wire"
 *                       | bridge |
 *      "vm2" === guest1 |        |
 */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "hypervisor/net/netgate.h"
#include "lock/netlease.h"
#include "tests/hypervisor/wait.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_packet.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <unistd.h>

#define ETHER_TEST 0x88b5       /* for experiments */
#define LONG_MS    3600000ull   /* a lease that does not end while we test */
#define GUARD_MS   60000        /* nothing here takes so long, however busy the machine is: it hangs */
#define SETTLE_MS  20           /* the kernel counts in ticks of up to 10 ms */

static const uint8_t uuid_a[16] = { 0xaa }, uuid_b[16] = { 0xbb };
#define A "aa000000-0000-0000-0000-000000000000"
#define B "bb000000-0000-0000-0000-000000000000"

static qb_loop_t *loop;
static struct netgate *gate;
static int wire;
static uint32_t sent;
static char script[] = "/tmp/botella-netlease.XXXXXX";

#define WAIT_UNTIL(what)                                                                                                \
    do {                                                                                                                \
        uint64_t end_ms_ = clock_now_ms() + GUARD_MS;                                                                   \
        while (!(what) && clock_now_ms() < end_ms_)                                                                     \
            wait_until(loop, NULL, NULL, 2);                                                                            \
        assert_true(what);                                                                                              \
    } while (0)

/* --- frames ------------------------------------------------------------------------------------------------------- */

static int
open_port(const char *name)
{
    int fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, htons(ETHER_TEST));
    struct sockaddr_ll address = { .sll_family = AF_PACKET, .sll_protocol = htons(ETHER_TEST),
                                   .sll_ifindex = (int)if_nametoindex(name) };
    assert_true(fd >= 0 && address.sll_ifindex > 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&address, sizeof address), 0);
    return fd;
}

/* Sends a frame out of interface 'name'; returns its number. */
static uint32_t
send_frame(const char *name)
{
    CLEANUP_CLOSE int fd = open_port(name);
    unsigned char frame[64] = { 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 2, 0, 0, 0, 0, 1, ETHER_TEST >> 8, ETHER_TEST & 0xff };
    sent++;
    memcpy(frame + 14, &sent, sizeof sent);
    assert_int_equal(send(fd, frame, sizeof frame, 0), sizeof frame);
    return sent;
}

/*
 * Whether frame 'first' came through, given that 'last' must: between these two ports frames keep their order, so 'first'
 * has been dropped when 'last' is there without it.
 */
static bool
came_before(uint32_t first, uint32_t last)
{
    bool came = false;
    for (;;) {
        unsigned char frame[128];
        uint32_t number;
        struct pollfd look = { .fd = wire, .events = POLLIN };
        assert_int_equal(poll(&look, 1, GUARD_MS), 1);
        ssize_t got = recv(wire, frame, sizeof frame, 0);
        assert_true(got >= 18);
        memcpy(&number, frame + 14, sizeof number);
        came = came || number == first;
        if (number == last)
            return came;
    }
}

/* Whether a frame sent by the guest behind 'name' leaves the host now.  "free" is a port that is nobody's tap. */
static bool
leaves(const char *name)
{
    uint32_t first = send_frame(name);
    return came_before(first, send_frame("free"));
}

/* Waits until the bridge forwards from 'name': it does so a moment after the cable is in. */
static bool
warm_up(const char *name)
{
    struct pollfd look = { .fd = wire, .events = POLLIN };
    unsigned char frame[128];
    for (unsigned tries = 0; tries < GUARD_MS / 100; tries++) {
        uint32_t number, last = send_frame(name);
        while (poll(&look, 1, 100) == 1 && recv(wire, frame, sizeof frame, 0) >= 18) {
            memcpy(&number, frame + 14, sizeof number);
            if (number == last)
                return true;
        }
    }
    return false;
}

/* --- the two sides ------------------------------------------------------------------------------------------------ */

static void
on_done(void *arg, int error)
{
    assert_int_equal(error, 0);
    ++*(unsigned *)arg;
}

static bool
gate_works(void)
{
    const char *why = "";
    if (!netgate_works(gate, &why) && strcmp(why, "not tried yet"))
        fail_msg("%s", why);
    return netgate_works(gate, NULL);
}

static void
open_gate(void)
{
    struct netgate_config config = { .loop = loop, .ops = &netgate_nft_ops, .ops_context = script };
    assert_int_equal(netgate_open(&config, &gate), 0);
    WAIT_UNTIL(gate_works());
}

static void
add(const char *tap, const char *first, const char *second)
{
    const char *const uuids[] = { first, second };
    unsigned done = 0;
    assert_int_equal(netgate_add(gate, tap, uuids, second ? 2 : 1, on_done, &done), 0);
    WAIT_UNTIL(done == 1);
}

static void *
nft(void)
{
    void *context;
    assert_int_equal(netlease_nft_open(&context), 0);
    return context;
}

static int
hold(void *context, const uint8_t uuid[16], uint64_t ms)
{
    char set[NETLEASE_SET_SIZE];
    return netlease_nft_ops.hold(context, netlease_set(uuid, set), ms);
}

static int
drop(void *context, const uint8_t uuid[16])
{
    char set[NETLEASE_SET_SIZE];
    return netlease_nft_ops.drop(context, netlease_set(uuid, set));
}

static int
setup(void **state)
{
    (void)state;
    loop = qb_loop_create();
    open_gate();
    return 0;
}

static int
teardown(void **state)
{
    (void)state;
    netgate_settled(gate);
    netgate_close(gate);
    qb_loop_destroy(loop);
    return system("nft flush ruleset");
}

/* --- tests -------------------------------------------------------------------------------------------------------- */

static void
frames_leave_while_the_lease_is_held(void **state)
{
    (void)state;
    void *kernel = nft();
    assert_true(leaves("vm"));
    assert_int_equal(hold(kernel, uuid_a, LONG_MS), -ENOENT);       /* nobody asks for it */
    netgate_volume(gate, A, true);
    add("guest0", A, NULL);
    assert_false(leaves("vm"));
    assert_int_equal(hold(kernel, uuid_a, LONG_MS), 0);
    assert_true(leaves("vm"));
    assert_int_equal(hold(kernel, uuid_a, LONG_MS), 0);             /* again and again */
    assert_true(leaves("vm"));
    assert_int_equal(drop(kernel, uuid_a), 0);
    assert_false(leaves("vm"));
    assert_int_equal(drop(kernel, uuid_a), 0);
    assert_int_equal(drop(kernel, uuid_b), -ENOENT);
    assert_true(leaves("vm2"));                                     /* nobody's tap */
    netgate_settled(gate);
    netgate_remove(gate, "guest0");
    WAIT_UNTIL(leaves("vm"));
    netlease_nft_ops.close(kernel);
}

/* After its end nothing leaves, whatever was held before; a later, shorter hold counts, and so does a later, longer one. */
static void
it_ends_by_itself(void **state)
{
    (void)state;
    void *kernel = nft();
    netgate_volume(gate, A, true);
    add("guest0", A, NULL);
    assert_int_equal(hold(kernel, uuid_a, LONG_MS), 0);
    assert_int_equal(hold(kernel, uuid_a, 200), 0);                 /* sooner */
    uint64_t end_ms = clock_now_ms() + 200 + SETTLE_MS;
    while (clock_now_ms() < end_ms)
        (void)leaves("vm");
    assert_false(leaves("vm"));
    for (int i = 0; i < 5; i++) {
        assert_int_equal(hold(kernel, uuid_a, 50), 0);              /* over, or nearly, when the next one comes */
        clock_sleep_ms(40 + 10 * (uint64_t)(i % 3));
    }
    assert_int_equal(hold(kernel, uuid_a, LONG_MS), 0);             /* later */
    clock_sleep_ms(100);
    assert_true(leaves("vm"));
    netlease_nft_ops.close(kernel);
}

static void
all_volumes_of_a_guest_count(void **state)
{
    (void)state;
    void *kernel = nft();
    netgate_volume(gate, A, true);
    netgate_volume(gate, B, true);
    add("guest0", A, B);
    add("guest1", B, NULL);
    assert_int_equal(hold(kernel, uuid_a, LONG_MS), 0);
    assert_false(leaves("vm"));
    assert_false(leaves("vm2"));
    assert_int_equal(hold(kernel, uuid_b, LONG_MS), 0);
    assert_true(leaves("vm"));
    assert_true(leaves("vm2"));
    assert_int_equal(drop(kernel, uuid_a), 0);
    assert_false(leaves("vm"));
    assert_true(leaves("vm2"));
    netlease_nft_ops.close(kernel);
}

/* Its guests run on; what is held stays held, and who was muted stays muted, until the new one knows all taps, and after. */
static void
botellad_is_restarted(void **state)
{
    (void)state;
    void *kernel = nft();
    netgate_volume(gate, A, true);
    netgate_volume(gate, B, true);
    add("guest0", A, NULL);
    add("guest1", B, NULL);
    assert_int_equal(hold(kernel, uuid_a, LONG_MS), 0);
    netgate_close(gate);                    /* with guests: the table stays */
    assert_true(leaves("vm"));
    assert_false(leaves("vm2"));
    open_gate();
    assert_true(leaves("vm"));
    assert_false(leaves("vm2"));
    netgate_volume(gate, A, true);          /* B's daemon has not been heard of yet */
    add("guest0", A, NULL);
    add("guest1", B, NULL);
    assert_true(leaves("vm"));
    assert_false(leaves("vm2"));
    netgate_settled(gate);
    netgate_remove(gate, "guest1");
    WAIT_UNTIL(leaves("vm2"));
    assert_true(leaves("vm"));
    assert_int_equal(drop(kernel, uuid_a), 0);
    assert_false(leaves("vm"));
    netlease_nft_ops.close(kernel);
}

/* `nft flush ruleset`, as reloading a firewall does: the lease's thread notices, the gate is made anew. */
static void
told_state(void *arg, enum netlease_state state, int error)
{
    (void)error;
    *(_Atomic int *)arg = (int)state;
}

static void
beat(struct netlease *lease)
{
    uint64_t now_ns = clock_now_ns(), end_ns = now_ns + LONG_MS * NS_PER_MS;
    netlease_until(lease, &(struct netlease_voice){ now_ns, end_ns, end_ns });
}

static void
rules_are_flushed(void **state)
{
    (void)state;
    _Atomic int now = -1;
    struct netlease *lease;
    struct netlease_options options = { .ops = &netlease_nft_ops, .context = nft(), .told = told_state, .arg = &now,
                                        .step_ns = LONG_MS * NS_PER_MS };
    memcpy(options.volume_uuid, uuid_a, sizeof uuid_a);
    assert_int_equal(netlease_start(&options, &lease), 0);
    beat(lease);
    WAIT_UNTIL(now == NETLEASE_UNUSED);
    netgate_volume(gate, A, true);
    add("guest0", A, NULL);
    beat(lease);
    WAIT_UNTIL(now == NETLEASE_HELD);
    assert_true(leaves("vm"));
    assert_int_equal(system("nft flush ruleset"), 0);
    beat(lease);
    WAIT_UNTIL(now == NETLEASE_UNUSED);
    netgate_check(gate);
    WAIT_UNTIL(!leaves("vm"));
    beat(lease);
    WAIT_UNTIL(now == NETLEASE_HELD);
    assert_true(leaves("vm"));
    netlease_end(lease);
    WAIT_UNTIL(now == NETLEASE_OVER);
    assert_false(leaves("vm"));
    assert_int_equal(netlease_stop(lease, GUARD_MS), 0);
    netlease_free(lease);
}

/* Nothing stays behind, and nothing of others is touched. */
static void
the_end_leaves_nothing(void **state)
{
    (void)state;
    netgate_volume(gate, A, true);
    add("guest0", A, NULL);
    assert_int_equal(system("nft add table bridge other && nft list table bridge botella >/dev/null"), 0);
    netgate_settled(gate);
    netgate_remove(gate, "guest0");
    netgate_close(gate);
    assert_int_equal(system("test \"$(nft list ruleset)\" = \"$(printf 'table bridge other {\\n}')\""), 0);
    open_gate();
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(frames_leave_while_the_lease_is_held, setup, teardown),
        cmocka_unit_test_setup_teardown(it_ends_by_itself, setup, teardown),
        cmocka_unit_test_setup_teardown(all_volumes_of_a_guest_count, setup, teardown),
        cmocka_unit_test_setup_teardown(botellad_is_restarted, setup, teardown),
        cmocka_unit_test_setup_teardown(rules_are_flushed, setup, teardown),
        cmocka_unit_test_setup_teardown(the_end_leaves_nothing, setup, teardown),
    };
    if (getuid() || unshare(CLONE_NEWNET) || system("nft list ruleset >/dev/null 2>&1 && "
            "ip link add front type bridge && ip link set front up && "
            "for pair in guest0:vm guest1:vm2 open:free uplink:wire; do "
            "  ip link add ${pair%:*} type veth peer name ${pair#*:} && ip link set ${pair%:*} master front up && "
            "  ip link set ${pair#*:} up || exit 1; done")) {
        printf("1..0 # SKIP needs root, nft, network namespaces and bridges\n");
        return 0;
    }
    int fd = mkstemp(script);
    if (fd < 0)
        return 1;
    close(fd);
    wire = open_port("wire");
    if (!warm_up("free") || !warm_up("vm") || !warm_up("vm2"))
        return 1;
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    unlink(script);
    return failed;
}
