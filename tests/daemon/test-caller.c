/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Who a caller is taken for, and what it may do. */
#include "tests/test.h"

#include "daemon/calls/caller.h"

static const struct rpc_peer other_host = { .kind = RPC_PEER_HOST, .host = "h2" };

static void
only_a_host_can_name_another_caller(void **state)
{
    const struct rpc_peer local = { .kind = RPC_PEER_LOCAL, .uid = 54321 };
    json_t *args = json_pack("{s:{s:s, s:i, s:s}}", "caller", "user", "ada", "uid", 0, "host",
                             "h9");
    char text[CALLER_TEXT_SIZE];
    (void)state;
    struct rpc_peer caller = caller_of(&local, args, "h1");
    assert_string_equal(caller_text(&caller, text), "uid-54321@h1");
    assert_int_equal(caller.uid, 54321);
    caller = caller_of(&other_host, args, "h1");
    assert_string_equal(caller_text(&caller, text), "ada@h9");
    assert_int_equal(caller.uid, 0);
    json_decref(args);
}

static void
nobody_but_the_administrator_has_a_right(void **state)
{
    const struct api_verb *verb;
    struct rpc_peer user = { .kind = RPC_PEER_LOCAL, .uid = 1000, .user = "ada", .host = "h2" };
    const struct rpc_peer stranger = { .kind = RPC_PEER_STRANGER };
    json_t *relayed = json_pack("{s:o}", "caller", caller_to_json(&user));
    json_t *garbled = json_pack("{s:{s:I}}", "caller", "uid", (json_int_t)1 << 32);
    const struct rpc_peer from_afar = caller_of(&other_host, relayed, "h1");
    const struct rpc_peer unclear = caller_of(&other_host, garbled, "h1");
    const struct rpc_peer older = caller_of(&other_host, NULL, "h1");
    (void)state;
    for (size_t i = 0; (verb = api_verb_at(i)); i++) {
        assert_false(caller_may(&user, verb, 0));
        assert_false(caller_may(&from_afar, verb, 0));
        assert_false(caller_may(&unclear, verb, 0));
        assert_false(caller_may(&stranger, verb, 0));
        assert_true(caller_may(&user, verb, 1000));
        assert_true(caller_may(&older, verb, 0));
    }
    json_decref(relayed);
    json_decref(garbled);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_host_can_name_another_caller),
        cmocka_unit_test(nobody_but_the_administrator_has_a_right),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
