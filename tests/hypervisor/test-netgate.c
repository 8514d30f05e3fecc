/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The gate: what nft is told, to the letter, and when those who wait are called; with an nft made here. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "hypervisor/net/netgate.h"
#include "tests/hypervisor/wait.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define A "aaaaaaaa-0000-0000-0000-000000000001"
#define B "bbbbbbbb-0000-0000-0000-000000000002"
#define C "cccccccc-0000-0000-0000-000000000003"
#define EMPTY "{\"nftables\": [{\"metainfo\": {\"version\": \"1.0.6\"}}]}"

/* --- scripts ------------------------------------------------------------------------------------------------------ */

#define HEAD "add table bridge botella\nadd counter bridge botella muted\n" \
             "add map bridge botella taps { type ifname : verdict; }\n" \
             "add chain bridge botella frames { type filter hook prerouting priority -400; policy accept; }\n"
#define SET(uuid) "add set bridge botella volume-" uuid " { type iface_type; flags timeout; }\n"
#define RULE(tap, uuid) "add rule bridge botella " tap " meta iiftype != @volume-" uuid " counter name muted drop\n"
#define TAP(tap, rules) "add chain bridge botella " tap "\nflush chain bridge botella " tap "\n" rules \
                        "add element bridge botella taps { \"" tap "\" : jump " tap " }\n"
#define FRAMES "add rule bridge botella frames iifname vmap @taps\n"

static void
expect_script(const struct netgate_wish *wish, const char *listed, const char *text)
{
    bool check = true;
    char *script = netgate_script(wish, listed, &check);
    assert_non_null(script);
    assert_false(check);
    assert_string_equal(script, text);
    free(script);
}

static void
a_script_makes_all_of_it(void **state)
{
    (void)state;
    const struct netgate_wish_volume volumes[] = { { A, true }, { B, true }, { C, false } };
    const struct netgate_wish_tap taps[] = { { "guest0", 1, { A } }, { "guest1", 3, { A, B, C } }, { "guest2", 0, { "" } } };
    struct netgate_wish wish = { volumes, 3, taps, 3, false };
    /* By C, whose daemon cannot keep the lease, nobody is muted. */
    expect_script(&wish, EMPTY, HEAD SET(A) SET(B) SET(C) "flush chain bridge botella frames\n" TAP("guest0", RULE("guest0", A))
                  TAP("guest1", RULE("guest1", A) RULE("guest1", B)) TAP("guest2", "") FRAMES);
    bool check;
    assert_null(netgate_script(&wish, "Error: what?", &check));
}

/* What an earlier botellad has left, beside a table of somebody else. */
#define LEFT "{\"nftables\": [{\"table\": {\"family\": \"bridge\", \"name\": \"botella\"}}," \
             "{\"set\": {\"table\": \"botella\", \"name\": \"volume-" A "\"}}, {\"set\": {\"table\": \"botella\", \"name\": \"volume-" B "\"}}," \
             "{\"set\": {\"table\": \"botella\", \"name\": \"volume-" C "\"}}, {\"set\": {\"table\": \"other\", \"name\": \"volume-x\"}}," \
             "{\"chain\": {\"table\": \"botella\", \"name\": \"frames\"}}, {\"chain\": {\"table\": \"botella\", \"name\": \"guest0\"}}," \
             "{\"chain\": {\"table\": \"botella\", \"name\": \"guest9\"}}, {\"chain\": {\"table\": \"other\", \"name\": \"guest8\"}}]}"

static void
what_was_left_stays_until_it_is_known(void **state)
{
    (void)state;
    const struct netgate_wish_volume volumes[] = { { A, true } };
    const struct netgate_wish_tap taps[] = { { "guest0", 2, { A, B } } };
    struct netgate_wish wish = { volumes, 1, taps, 1, false };
    /* B is not mounted yet, but its set tells that guests were gated by it. */
    expect_script(&wish, LEFT, HEAD SET(A) "flush chain bridge botella frames\n"
                  TAP("guest0", RULE("guest0", A) RULE("guest0", B)) FRAMES);
    wish.settled = true;
    expect_script(&wish, LEFT, HEAD SET(A) "flush chain bridge botella frames\nflush map bridge botella taps\n"
                  "flush chain bridge botella guest9\n" TAP("guest0", RULE("guest0", A) RULE("guest0", B)) FRAMES
                  "delete chain bridge botella guest9\ndelete set bridge botella volume-" C "\n");
}

#define ZERO "00000000-0000-0000-0000-000000000000"

static void
without_volumes_and_guests_there_is_none(void **state)
{
    (void)state;
    struct netgate_wish wish = { 0 };
    bool check = false;
    char *script = netgate_script(&wish, EMPTY, &check);
    assert_true(check);                     /* this kernel is tried */
    assert_string_equal(script, HEAD SET(ZERO) "flush chain bridge botella frames\n" TAP("try", RULE("try", ZERO)) FRAMES);
    free(script);
    expect_script(&wish, LEFT, "");         /* of an earlier botellad: perhaps its guests live */
    wish.settled = true;
    expect_script(&wish, LEFT, netgate_removal);
}

static void
names_cannot_be_scripts(void **state)
{
    (void)state;
    assert_true(netgate_name_good("guest0"));
    assert_true(netgate_name_good("a.b-c_d"));
    const char *const bad[] = { "", "0guest", "guest 0", "guest0;", "guest\n", "\"", "frames", "guest0123456789a" };
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
        assert_false(netgate_name_good(bad[i]));
}

/* --- the gate ----------------------------------------------------------------------------------------------------- */

struct nft {
    pthread_mutex_t mutex;
    pthread_cond_t cond;
    unsigned lists, applies;
    int list_error, apply_error;
    bool hang;
    char script[4096];          /* the last one */
};

static struct nft nft;
static qb_loop_t *loop;
static struct netgate *gate;
static unsigned told, done_calls;
static bool told_works;
static int done_error;
static char done_scripts[2][4096];  /* when it was called */
static char told_why[256];

static int
list(void *context, char **ret_json, char *why, size_t why_size)
{
    struct nft *n = context;
    SCOPED_LOCK(&n->mutex);
    n->lists++;
    pthread_cond_broadcast(&n->cond);
    while (n->hang)
        pthread_cond_wait(&n->cond, &n->mutex);
    if (n->list_error)
        snprintf(why, why_size, "no list");
    else
        *ret_json = strdup(EMPTY);
    return n->list_error;
}

static int
apply(void *context, const char *script, bool check, char *why, size_t why_size)
{
    struct nft *n = context;
    SCOPED_LOCK(&n->mutex);
    n->applies += !check;
    snprintf(n->script, sizeof n->script, "%s", script);
    if (n->apply_error)
        snprintf(why, why_size, "not applied");
    return n->apply_error;
}

#define WAIT_UNTIL(what)                                                                                                \
    do {                                                                                                                \
        uint64_t end_ms_ = clock_now_ms() + 60000;                                                                      \
        while (!(what) && clock_now_ms() < end_ms_)                                                                     \
            wait_until(loop, NULL, NULL, 2);                                                                            \
        assert_true(what);                                                                                              \
    } while (0)

static const struct netgate_ops ops = { list, apply };

static void
on_told(void *context, bool works, const char *why)
{
    (void)context;
    told++;
    told_works = works;
    snprintf(told_why, sizeof told_why, "%s", why);
}

static void
on_done(void *arg, int error)
{
    assert_ptr_equal(arg, &nft);
    done_error = error;
    SCOPED_LOCK(&nft.mutex);
    if (done_calls < ARRAY_SIZE(done_scripts))
        memcpy(done_scripts[done_calls], nft.script, sizeof nft.script);
    done_calls++;
}

static unsigned
lists(void)
{
    SCOPED_LOCK(&nft.mutex);
    return nft.lists;
}

static bool
scripted(const char *text)
{
    SCOPED_LOCK(&nft.mutex);
    return strstr(nft.script, text);
}

static void
hang(bool on)
{
    SCOPED_LOCK(&nft.mutex);
    nft.hang = on;
    pthread_cond_broadcast(&nft.cond);
}

static void
add(const char *name)
{
    const char *const uuids[] = { A };
    assert_int_equal(netgate_add(gate, name, uuids, 1, on_done, &nft), 0);
}

static int
setup(void **state)
{
    (void)state;
    nft = (struct nft){ 0 };
    pthread_mutex_init(&nft.mutex, NULL);
    pthread_cond_init(&nft.cond, NULL);
    told = done_calls = 0;
    loop = qb_loop_create();
    struct netgate_config config = { .loop = loop, .ops = &ops, .ops_context = &nft, .told = on_told };
    return netgate_open(&config, &gate);
}

static int
teardown(void **state)
{
    (void)state;
    netgate_close(gate);
    gate = NULL;
    qb_loop_destroy(loop);
    return 0;
}

static void
changes_are_gathered_and_told(void **state)
{
    (void)state;
    WAIT_UNTIL(told == 1);
    assert_true(told_works);
    assert_int_equal(nft.applies, 0);
    netgate_volume(gate, A, true);
    add("guest0");
    assert_int_equal(done_calls, 0);
    WAIT_UNTIL(done_calls == 1);
    assert_int_equal(done_error, 0);
    assert_int_equal(lists(), 2);           /* one transaction for both */
    assert_string_equal(nft.script, HEAD SET(A) "flush chain bridge botella frames\n" TAP("guest0", RULE("guest0", A)) FRAMES);
    netgate_volume(gate, A, true);          /* as before */
    netgate_remove(gate, "guest1");
    netgate_settled(gate);
    netgate_remove(gate, "guest0");
    WAIT_UNTIL(scripted("flush map"));
    assert_int_equal(lists(), 3);
    assert_string_equal(nft.script, HEAD SET(A) "flush chain bridge botella frames\nflush map bridge botella taps\n" FRAMES);
    netgate_volume_gone(gate, A);
    WAIT_UNTIL(lists() == 4 && scripted("\"try\""));    /* as our nft lists nothing */
    assert_int_equal(told, 1);
}

/* What comes while nft is at work is done after it; a tap waits for the transaction that has it. */
static void
a_tap_waits_for_its_own_transaction(void **state)
{
    (void)state;
    WAIT_UNTIL(told == 1);
    hang(true);
    add("guest0");
    WAIT_UNTIL(lists() == 2);
    add("guest1");
    add("guest2");
    netgate_remove(gate, "guest2");         /* is not called any more */
    hang(false);
    WAIT_UNTIL(done_calls == 2);
    assert_non_null(strstr(done_scripts[0], "guest0"));
    assert_null(strstr(done_scripts[0], "guest1"));
    assert_non_null(strstr(done_scripts[1], "guest1"));
    assert_null(strstr(done_scripts[1], "guest2"));
}

static void
failures_are_told_and_tried_again(void **state)
{
    (void)state;
    const char *why = "";
    WAIT_UNTIL(told == 1);
    nft.apply_error = -EIO;
    add("guest0");
    WAIT_UNTIL(done_calls == 1);
    assert_int_equal(done_error, -EIO);
    assert_int_equal(told, 2);
    assert_false(netgate_works(gate, &why));
    assert_string_equal(why, "not applied");
    nft.apply_error = 0;
    nft.list_error = -ENOENT;
    WAIT_UNTIL(told == 3);            /* by itself */
    assert_string_equal(told_why, "no list");
    nft.list_error = 0;
    WAIT_UNTIL(told == 4);
    assert_true(told_works);
    assert_int_equal(done_calls, 1);
}

/* With a guest, or before it is known that there is none, the table stays. */
static void
the_end_removes_what_nobody_needs(void **state)
{
    (void)state;
    WAIT_UNTIL(told == 1);
    netgate_settled(gate);
    WAIT_UNTIL(lists() == 2 && scripted("try"));
    netgate_close(gate);                    /* there is none */
    assert_int_equal(nft.applies, 0);
    qb_loop_destroy(loop);
    setup(state);
    netgate_volume(gate, A, true);
    WAIT_UNTIL(scripted(A));
    netgate_close(gate);                    /* not settled */
    assert_int_equal(nft.applies, 1);
    qb_loop_destroy(loop);
    setup(state);
    netgate_settled(gate);
    add("guest0");
    WAIT_UNTIL(done_calls == 1);
    unsigned applies = nft.applies;
    netgate_close(gate);                    /* with a guest */
    assert_int_equal(nft.applies, applies);
    qb_loop_destroy(loop);
    setup(state);
    hang(true);
    netgate_settled(gate);
    netgate_volume(gate, A, true);
    WAIT_UNTIL(lists() == 1);
    hang(false);
    netgate_close(gate);                    /* after the transaction under way, not beside it */
    assert_string_equal(nft.script, netgate_removal);
    gate = NULL;
}

static void
bad_arguments(void **state)
{
    (void)state;
    const char *const uuids[] = { A };
    assert_int_equal(netgate_add(gate, "a b", uuids, 1, NULL, NULL), -EINVAL);
    assert_int_equal(netgate_add(gate, "guest0", uuids, NETGATE_VOLUMES_MAX + 1, NULL, NULL), -E2BIG);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_script_makes_all_of_it),
        cmocka_unit_test(what_was_left_stays_until_it_is_known),
        cmocka_unit_test(without_volumes_and_guests_there_is_none),
        cmocka_unit_test(names_cannot_be_scripts),
        cmocka_unit_test_setup_teardown(changes_are_gathered_and_told, setup, teardown),
        cmocka_unit_test_setup_teardown(a_tap_waits_for_its_own_transaction, setup, teardown),
        cmocka_unit_test_setup_teardown(failures_are_told_and_tried_again, setup, teardown),
        cmocka_unit_test_setup_teardown(the_end_removes_what_nobody_needs, setup, teardown),
        cmocka_unit_test_setup_teardown(bad_arguments, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
