/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Freezing and thawing through a socket, with the real thaw guard and a mock of the agent. */
#include "tests/test.h"

#include "hypervisor/agent/freezer.h"
#include "hypervisor/agent/thaw_guard.h"
#include "tests/hypervisor/wait.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define LONG_MS 120000 /* never reached */

static struct world {
    qb_loop_t *loop;
    char folder[80];
    struct sockaddr_un address;
    int listener, client;
    char input[1024];
    size_t used;
    /* the agent */
    bool frozen, deaf;
    const char *freeze_reply; /* NULL: the normal one */
    unsigned freezes, thaws, thaws_to_refuse;
    /* botellad */
    struct freezer *freezer;
    struct freeze freeze;
    bool told;
} w;

static int32_t on_listener(int32_t fd, int32_t revents, void *arg);

static void
say(const char *text)
{
    (void)send(w.client, text, strlen(text), MSG_NOSIGNAL);
}

static void
execute(const char *line)
{
    char text[80];
    if (strstr(line, "guest-sync")) {
        snprintf(text, sizeof text, "%s{\"return\": %llu}\n",
                 strstr(line, "delimited") ? "\xff" : "",
                 strtoull(strrchr(line, ':') + 1, NULL, 10));
        say(text);
    } else if (strstr(line, "guest-fsfreeze-freeze")) {
        w.frozen = true;
        w.freezes++;
        say(w.freeze_reply ? w.freeze_reply : "{\"return\": 2}\n");
    } else if (strstr(line, "guest-fsfreeze-status")) {
        say(w.frozen ? "{\"return\": \"frozen\"}\n" : "{\"return\": \"thawed\"}\n");
    } else if (w.thaws_to_refuse) {
        w.thaws_to_refuse--;
        say("{\"error\": {\"desc\": \"busy\"}}\n");
    } else {
        assert_non_null(strstr(line, "guest-fsfreeze-thaw"));
        say(w.frozen ? "{\"return\": 2}\n" : "{\"return\": 0}\n");
        w.frozen = false;
        w.thaws++;
    }
}

/* One client at a time, as with QEMU. */
static int32_t
on_client(int32_t fd, int32_t revents, void *arg)
{
    (void)revents;
    ssize_t got = read(fd, w.input + w.used, 1);
    if (got <= 0) {
        qb_loop_poll_del(w.loop, fd);
        close(fd);
        w.client = -1;
        return qb_loop_poll_add(w.loop, QB_LOOP_MED, w.listener, POLLIN, arg, on_listener);
    }
    if (w.input[w.used++] != '\n')
        return 0;
    w.input[w.used] = '\0';
    w.used = 0;
    if (!w.deaf)
        execute(w.input);
    return 0;
}

static int32_t
on_listener(int32_t fd, int32_t revents, void *arg)
{
    (void)revents;
    w.client = accept(fd, NULL, NULL);
    w.used = 0;
    qb_loop_poll_del(w.loop, fd);
    return qb_loop_poll_add(w.loop, QB_LOOP_MED, w.client, POLLIN, arg, on_client);
}

static void
on_done(void *arg)
{
    (void)arg;
    assert_false(w.told);
    w.told = true;
}

static int
set_up(void **state)
{
    (void)state;
    w = (struct world){ .loop = qb_loop_create(), .client = -1, .address.sun_family = AF_UNIX };
    snprintf(w.folder, sizeof w.folder, "/tmp/botella-freezer.XXXXXX");
    assert_non_null(mkdtemp(w.folder));
    snprintf(w.address.sun_path, sizeof w.address.sun_path, "%s/agent.sock", w.folder);
    w.listener = socket(AF_UNIX, SOCK_STREAM, 0);
    assert_int_equal(bind(w.listener, (struct sockaddr *)&w.address, sizeof w.address), 0);
    assert_int_equal(listen(w.listener, 1), 0);
    w.freezer = freezer_new(w.loop, qga_new(w.loop, w.address.sun_path), "db");
    return qb_loop_poll_add(w.loop, QB_LOOP_MED, w.listener, POLLIN, NULL, on_listener);
}

static int
tear_down(void **state)
{
    (void)state;
    if (w.freezer)
        freezer_free(w.freezer);
    qb_loop_destroy(w.loop);
    close(w.listener);
    if (w.client >= 0)
        close(w.client);
    return unlink(w.address.sun_path) || rmdir(w.folder);
}

static void
wait_told(void)
{
    assert_true(wait_until(w.loop, wait_flag, &w.told, LONG_MS));
    w.told = false;
}

static void
begin(uint32_t limit_ms)
{
    w.freeze = (struct freeze){ .limit_ms = limit_ms, .done = on_done };
    assert_true(freeze_begin(w.freezer, &w.freeze));
}

static bool
has_freeze(void *arg)
{
    (void)arg;
    return w.frozen;
}

static bool
is_thawed(void *arg)
{
    (void)arg;
    return !w.frozen && (!w.freezer || freezer_is_idle(w.freezer));
}

static void
wait_thawed(void)
{
    assert_true(wait_until(w.loop, is_thawed, NULL, LONG_MS));
}

static void
assert_spoiled(const char *why)
{
    assert_false(freeze_end(&w.freeze));
    assert_string_equal(w.freeze.why, why);
}

static void
freezes_and_thaws(void **state)
{
    struct freeze second = { .limit_ms = LONG_MS };
    (void)state;
    for (unsigned n = 1; n <= 3; n++) {
        begin(LONG_MS);
        wait_told();
        assert_true(w.frozen);
        assert_false(freeze_begin(w.freezer, &second));
        assert_string_equal(second.why, "another snapshot of the guest is in progress");
        assert_true(freeze_end(&w.freeze));
        wait_told();
        assert_string_equal(w.freeze.why, "");
        assert_true(is_thawed(NULL));
        assert_int_equal(w.thaws, n);
    }
}

static void
a_failed_freeze_is_thawed(void **state)
{
    static const char *const cases[][2] = {
        { "{\"error\": {\"desc\": \"no\\nway\"}}\n", "the guest agent reports \"no?way\"" },
        { "{\"return\": 0}\n", "the guest agent froze no file system" },
        { "{\"return\": \"yes\"}\n", "the guest agent froze no file system" },
        { "nonsense\n", "the guest agent's reply is malformed or too long" },
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        w.freeze_reply = cases[i][0];
        begin(LONG_MS);
        wait_told();
        assert_spoiled(cases[i][1]);
        wait_thawed();
        assert_int_equal(w.thaws, i + 1);
    }
}

static void
a_silent_agent_gets_no_freeze(void **state)
{
    (void)state;
    w.deaf = true;
    begin(50);
    wait_told();
    assert_spoiled("the guest agent did not respond in time");
    assert_true(freezer_is_idle(w.freezer));
}

static void
the_time_limit_thaws(void **state)
{
    (void)state;
    begin(LONG_MS);
    w.freeze.limit_ms = 20;
    wait_told();
    wait_thawed();
    assert_int_equal(w.freezes, 1);
    assert_spoiled("the guest was thawed at the time limit");
}

static void
an_early_thaw_is_noticed(void **state)
{
    (void)state;
    begin(LONG_MS);
    wait_told();
    w.frozen = false;
    assert_true(freeze_end(&w.freeze));
    wait_told();
    assert_string_equal(w.freeze.why, "the guest was thawed early");
}

static void
a_failed_thaw_is_repeated(void **state)
{
    (void)state;
    w.thaws_to_refuse = 1;
    begin(LONG_MS);
    wait_told();
    assert_true(freeze_end(&w.freeze));
    wait_told();
    assert_string_equal(w.freeze.why, "the guest agent reports \"busy\"");
    assert_true(freezer_is_overdue(w.freezer));
    wait_thawed();
    assert_false(freezer_is_overdue(w.freezer));
}

static void
an_abandoned_freeze_is_thawed(void **state)
{
    (void)state;
    begin(LONG_MS);
    freeze_abandon(&w.freeze);
    wait_thawed();
    assert_int_equal(w.freezes, 1);
    assert_false(w.told);
}

static void
a_guest_found_frozen_is_thawed(void **state)
{
    (void)state;
    w.frozen = true;
    freezer_check(w.freezer, true);
    wait_thawed();
    assert_int_equal(w.thaws, 1);
}

static void
the_guard_thaws_when_its_owner_is_gone(void **state)
{
    (void)state;
    w.freeze_reply = "";
    begin(LONG_MS * 2);
    assert_true(wait_until(w.loop, has_freeze, NULL, LONG_MS));
    freezer_free(w.freezer);
    w.freezer = NULL;
    assert_true(w.told);
    assert_spoiled("the guest has stopped or left this host");
    wait_thawed();
}

static void
the_guard_thaws_when_its_owner_hangs(void **state)
{
    (void)state;
    w.frozen = true;
    int guard = thaw_guard_start(&w.address, 20);
    assert_true(guard >= 0);
    wait_thawed();
    close(guard);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int
main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(freezes_and_thaws),
        TEST(a_failed_freeze_is_thawed),
        TEST(a_silent_agent_gets_no_freeze),
        TEST(the_time_limit_thaws),
        TEST(an_early_thaw_is_noticed),
        TEST(a_failed_thaw_is_repeated),
        TEST(an_abandoned_freeze_is_thawed),
        TEST(a_guest_found_frozen_is_thawed),
        TEST(the_guard_thaws_when_its_owner_is_gone),
        TEST(the_guard_thaws_when_its_owner_hangs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
