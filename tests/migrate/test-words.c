/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which volumes botellad tells that a host is silent, and for how long: migrate/words.c over volumes that only write down what they
 * are told. */
#include "tests/test.h"

#include "migrate/failover_private.h"

#include "base/clock.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define PEER "99999999-0000-0000-0000-000000000000"
#define SUSPECT_MS 3000000          /* so that nothing is asked twice because this test is slow */

static struct volume second = { .known = true, .label = "second", .uuid = "4fffffff-0000-0000-0000-000000000000", .suspect_ms = SUSPECT_MS };
static struct volume first = {
    .next = &second, .known = true, .label = "first", .uuid = "1aaaaaaa-0000-0000-0000-000000000000", .suspect_ms = SUSPECT_MS,
};
static struct rpc_callback asked;   /* the last question */
static char said[1024];

struct volume *
volumes_first(struct volumes *volumes)
{
    (void)volumes;
    return &first;
}

struct peer *
failover_peer(struct failover *failover, const char *name)
{
    return failover->peers && strcmp(failover->peers->name, name) == 0 ? failover->peers : NULL;
}

int
volume_slot_of(const struct volume *volume, const char *host_uuid)
{
    for (int i = 0; i < VOLUME_SLOTS_MAX; i++)
        if (volume->slots[i].active && strcmp(volume->slots[i].host_uuid, host_uuid) == 0)
            return i;
    return -1;
}

int
volume_call(struct volume *volume, const char *verb, json_t *args, uint64_t timeout_ms, const struct rpc_callback *callback)
{
    size_t length = strlen(said);
    (void)timeout_ms;
    assert_string_equal(rpc_args_text(args, "host_uuid"), PEER);
    if (strcmp(verb, "host.absent") == 0) {
        asked = *callback;
        snprintf(said + length, sizeof said - length, "%s? ", volume->label);
    } else {
        json_int_t until_ns = json_integer_value(json_object_get(args, "until_ns"));
        bool silent = json_is_true(json_object_get(args, "silent"));
        snprintf(said + length, sizeof said - length, "%s:%s%.0d ", volume->label, silent ? "silent" : "heard", (int)until_ns);
    }
    json_decref(args);
    return 0;
}

static void
expect(const char *what)
{
    assert_string_equal(said, what);
    said[0] = '\0';
}

static void
answer(int error, int until_ns)
{
    json_t *result = json_pack("{s:i}", "until_ns", until_ns);
    asked.done(asked.data, &(struct rpc_answer){ .error = error, .message = "", .result = error ? NULL : result });
    json_decref(result);
}

static void
put(struct volume *volume, unsigned slot, uint32_t generation, bool active)
{
    volume->slots[slot] = (struct volume_slot){ .active = active, .generation = generation, .host = "h2", .host_uuid = PEER };
}

static void
a_win_is_confirmed_again_and_again(void **state)
{
    (void)state;
    static struct failover failover;
    static struct peer peer = { .failover = &failover, .name = "h2", .uuid = PEER };
    uint64_t now_ns = clock_now_ns();
    arbiter_init(&peer.arbiter);
    put(&first, 1, 5, true);
    put(&second, 1, 5, true);
    failover_words(&peer, now_ns);
    expect("");
    failover_words_network(&peer, true, now_ns);
    expect("first:silent ");
    put(&first, 1, 5, false);
    failover_words_event(&peer, &first, 1, "fenced", now_ns);
    expect("first? ");
    failover_words_ask(&peer, now_ns);              /* one question at a time */
    expect("");
    answer(0, 700);
    expect("second:silent700 ");
    failover_words(&peer, now_ns);
    expect("");
    now_ns += SUSPECT_MS * NS_PER_MS / 4;
    failover_words_ask(&peer, now_ns);
    expect("first? ");
    answer(0, 800);
    expect("second:silent800 ");
    now_ns += SUSPECT_MS * NS_PER_MS / 4;
    failover_words_ask(&peer, now_ns);
    answer(-ETIMEDOUT, 0);                          /* its daemon stands still */
    expect("first? second:heard ");

    put(&first, 2, 5, true);                        /* back in another slot; its old one is free only now */
    put(&first, 1, 6, false);
    failover_words_event(&peer, &first, 2, "joined", now_ns);
    expect("first:silent ");                        /* it is as silent in its new life */
    failover_words_event(&peer, &first, 1, "recovered_elsewhere", now_ns);
    failover_words_ask(&peer, now_ns + SUSPECT_MS * NS_PER_MS);
    expect("");
    failover_words_network(&peer, false, now_ns);
    expect("first:heard ");
}

static void
a_new_botellad_clears_a_host_that_is_being_recovered(void **state)
{
    (void)state;
    static struct failover failover;
    static struct peer peer = { .failover = &failover, .name = "h2", .uuid = PEER };
    static struct volume volume = { .known = true, .label = "third" };
    put(&volume, 3, 1, false);
    failover_words_clear_unknown(&failover, &volume);
    expect("third:heard ");
    failover.peers = &peer;                         /* it may be silent: failover_words_added() decides */
    failover_words_clear_unknown(&failover, &volume);
    expect("");
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_win_is_confirmed_again_and_again),
        cmocka_unit_test(a_new_botellad_clears_a_host_that_is_being_recovered),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
