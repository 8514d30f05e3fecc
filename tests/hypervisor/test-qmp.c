/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The QMP client against a peer that misbehaves in every way a dying or broken QEMU can. */
#include "tests/test.h"

#include "base/scope.h"
#include "hypervisor/qemu/qmp.h"
#include "tests/hypervisor/wait.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

#define GREETING                                                                                                       \
    "{\"QMP\": {\"version\": {\"qemu\": {\"micro\": 22, \"minor\": 2, \"major\": 7}, \"package\": \"\"}, "             \
    "\"capabilities\": [\"oob\"]}}\r\n"
#define AGREED "{\"return\": {}, \"id\": 1}\r\n"
/* query-status has id 1 where it was sent before the greeting came, and negotiation then id 2. */
#define AGREED2 "{\"return\": {}, \"id\": 2}\r\n"
#define BEGIN { SAY, GREETING }, { HEAR, "qmp_capabilities" }, { SAY, AGREED2 }, { HEAR, "query-status" }

/* What the peer does, one after the other. */
struct step {
    enum { END, SAY, SAY_BYTEWISE, HEAR, HEAR_ONLY, PAUSE_MS } what;
    const char *text;   /* HEAR: must be part of the next line; HEAR_ONLY: all that has come */
    unsigned ms;
    size_t size;        /* SAY: 0 = all of it */
};

struct peer {
    int listening;
    const struct step *steps;
    bool heard_other;
    pthread_t thread;
    char path[64];
};

static void
peer_hear(struct peer *peer, int fd, const char *expected)
{
    char line[65536];
    size_t used = 0;
    while (used < sizeof line - 1 && recv(fd, line + used, 1, 0) == 1 && line[used] != '\n')
        used++;
    line[used] = '\0';
    if (!strstr(line, expected))
        peer->heard_other = true;
}

static void
peer_hear_only(struct peer *peer, int fd, const char *expected)
{
    char text[256] = "";
    if (recv(fd, text, sizeof text - 1, 0) <= 0 || strcmp(text, expected))
        peer->heard_other = true;
}

static void *
peer_run(void *arg)
{
    struct peer *peer = arg;
    int fd = accept(peer->listening, NULL, NULL);
    for (const struct step *step = peer->steps; fd >= 0 && step->what != END; step++) {
        size_t size = step->size ? step->size : step->text ? strlen(step->text) : 0;
        if (step->what == SAY)
            (void)!send(fd, step->text, size, MSG_NOSIGNAL);
        for (size_t i = 0; step->what == SAY_BYTEWISE && i < size; i++) {
            (void)!send(fd, step->text + i, 1, MSG_NOSIGNAL);
            usleep(200);
        }
        if (step->what == HEAR)
            peer_hear(peer, fd, step->text);
        if (step->what == HEAR_ONLY)
            peer_hear_only(peer, fd, step->text);
        if (step->what == PAUSE_MS)
            usleep(step->ms * 1000);
    }
    if (fd >= 0)
        close(fd);
    return NULL;
}

#define GUARD_MS 30000      /* nothing here takes so long, however busy the machine is */

/* What the client said. */
struct heard {
    struct qmp *qmp;
    unsigned patience_ms;   /* with a peer that says nothing; 0: GUARD_MS */
    bool ready, closed, close_in_event, close_in_done, close_in_ready;
    int closed_error, events, dones, error;
    char event[64], why[256], status[64];
    int64_t wall_us;
    bool done;
};

static void
on_ready(void *arg)
{
    struct heard *heard = arg;
    heard->ready = true;
    if (heard->close_in_ready) {
        qmp_close(heard->qmp);
        heard->qmp = NULL;
        heard->done = true;
    }
}

static void
on_event(void *arg, const struct qmp_event *event)
{
    struct heard *heard = arg;
    heard->events++;
    heard->wall_us = event->wall_us;
    snprintf(heard->event, sizeof heard->event, "%s", event->name);
    if (heard->close_in_event) {
        qmp_close(heard->qmp);
        heard->qmp = NULL;
        heard->done = true;
    }
}

static void
on_closed(void *arg, int error, const char *why)
{
    struct heard *heard = arg;
    assert_false(heard->closed);
    assert_non_null(why);
    heard->closed = true;
    heard->closed_error = error;
}

static void
on_done(void *arg, int error, json_t *result, const char *why)
{
    struct heard *heard = arg;
    heard->dones++;
    heard->error = error;
    snprintf(heard->why, sizeof heard->why, "%s", why ? why : "");
    const char *status = json_string_value(json_object_get(result, "status"));
    snprintf(heard->status, sizeof heard->status, "%s", status ? status : "");
    heard->done = true;
    if (heard->close_in_done && heard->qmp) {
        struct qmp *qmp = heard->qmp;
        heard->qmp = NULL;
        qmp_close(qmp);
    }
}

static const struct qmp_ops ops = { on_ready, on_event, on_closed };

static void
peer_start(struct peer *peer, const struct step *steps)
{
    static int count;
    *peer = (struct peer){ .steps = steps };
    snprintf(peer->path, sizeof peer->path, "/tmp/botella-test-qmp-%d-%d", (int)getpid(), count++);
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    strcpy(address.sun_path, peer->path);
    peer->listening = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(peer->listening, (struct sockaddr *)&address, sizeof address), 0);
    assert_int_equal(listen(peer->listening, 1), 0);
    assert_int_equal(pthread_create(&peer->thread, NULL, peer_run, peer), 0);
}

static void
peer_stop(struct peer *peer)
{
    shutdown(peer->listening, SHUT_RDWR);
    pthread_join(peer->thread, NULL);
    close(peer->listening);
    unlink(peer->path);
    assert_false(peer->heard_other);
}

/* Opens to a peer with 'steps', sends query-status (unless 'send' is false), waits for done or closed. */
static void
talk(qb_loop_t *loop, const struct step *steps, struct heard *heard, bool send)
{
    struct peer peer;
    peer_start(&peer, steps);
    assert_int_equal(qmp_open(loop, peer.path, heard->patience_ms ? heard->patience_ms : GUARD_MS, &ops, heard, &heard->qmp), 0);
    if (send)
        assert_int_equal(qmp_send(heard->qmp, "query-status", NULL, GUARD_MS, on_done, heard), 0);
    wait_until(loop, wait_flag, send || heard->close_in_event || heard->close_in_ready ? &heard->done : &heard->closed,
               GUARD_MS);
    wait_until(loop, NULL, NULL, 30);
    qmp_close(heard->qmp);
    heard->qmp = NULL;
    peer_stop(&peer);
}

static int
make_loop(void **state)
{
    *state = qb_loop_create();
    return *state == NULL;
}

static int
drop_loop(void **state)
{
    qb_loop_destroy(*state);
    return 0;
}

static void
a_command_is_answered(void **state)
{
    static const struct step steps[] = {
        BEGIN, { SAY, "{\"return\": {\"status\": \"running\"}, \"id\": " }, { PAUSE_MS, .ms = 20 }, { SAY, "1}\r\n" },
        { PAUSE_MS, .ms = 100 }, { END },
    };
    struct heard heard = { 0 };
    talk(*state, steps, &heard, true);
    assert_true(heard.ready);
    assert_int_equal(heard.error, 0);
    assert_int_equal(heard.dones, 1);
    assert_string_equal(heard.status, "running");
}

static void
a_refusal_says_why(void **state)
{
    static const struct step steps[] = {
        BEGIN, { SAY, "{\"error\": {\"class\": \"GenericError\", \"desc\": \"not now\"}, \"id\": 1}\n" },
        { PAUSE_MS, .ms = 60 }, { END },
    };
    struct heard heard = { 0 };
    talk(*state, steps, &heard, true);
    assert_int_equal(heard.error, BOT_EQEMU);
    assert_string_equal(heard.why, "not now");
}

static void
bytes_come_one_by_one_and_lines_together(void **state)
{
    static const struct step steps[] = {
        { SAY_BYTEWISE, GREETING }, { HEAR, "qmp_capabilities" }, { SAY, AGREED2 }, { HEAR, "query-status" },
        { SAY, "{\"timestamp\": {\"seconds\": 1700000000, \"microseconds\": 5}, \"event\": \"STOP\"}\r\n\r\n"
               "{\"timestamp\": {\"seconds\": 1700000001, \"microseconds\": 6}, \"event\": \"RESUME\", \"data\": {}}\n"
               "{\"return\": {\"status\": \"paused\"}, \"id\": 1}\r\n" },
        { PAUSE_MS, .ms = 60 }, { END },
    };
    struct heard heard = { 0 };
    talk(*state, steps, &heard, true);
    assert_int_equal(heard.events, 2);
    assert_string_equal(heard.event, "RESUME");
    assert_true(heard.wall_us == 1700000001000006);
    assert_string_equal(heard.status, "paused");
}

static void
death_with_a_command_in_flight_is_unknown(void **state)
{
    static const struct step steps[] = { BEGIN, { SAY, "{\"return\": {\"sta" }, { END } };
    struct heard heard = { 0 };
    talk(*state, steps, &heard, true);
    assert_int_equal(heard.dones, 1);
    assert_int_equal(heard.error, BOT_EUNKNOWN);
    assert_true(heard.closed);
    assert_int_equal(heard.closed_error, -ECONNRESET);
}

static void
a_late_answer_is_dropped(void **state)
{
    static const struct step steps[] = {
        { SAY, GREETING }, { HEAR, "qmp_capabilities" }, { SAY, AGREED }, { HEAR, "query-status" }, { HEAR, "query-version" },
        { SAY, "{\"return\": {\"status\": \"running\"}, \"id\": 2}\r\n" },
        { SAY, "{\"event\": \"RESET\"}\r\n" }, { PAUSE_MS, .ms = 100 }, { END },
    };
    struct heard heard = { 0 };
    struct peer peer;
    peer_start(&peer, steps);
    assert_int_equal(qmp_open(*state, peer.path, GUARD_MS, &ops, &heard, &heard.qmp), 0);
    assert_true(wait_until(*state, wait_flag, &heard.ready, GUARD_MS));
    assert_int_equal(qmp_send(heard.qmp, "query-status", NULL, 50, on_done, &heard), 0);
    assert_true(wait_until(*state, wait_flag, &heard.done, GUARD_MS));
    assert_int_equal(qmp_send(heard.qmp, "query-version", NULL, 0, NULL, NULL), 0);     /* now it may be answered */
    assert_true(wait_until(*state, wait_flag, &heard.closed, GUARD_MS));
    assert_int_equal(heard.dones, 1);
    assert_int_equal(heard.error, BOT_EUNKNOWN);
    assert_int_equal(heard.events, 1);
    assert_int_equal(qmp_send(heard.qmp, "query-status", NULL, 0, NULL, NULL), -ENOTCONN);
    qmp_close(heard.qmp);
    peer_stop(&peer);
}

/* The peer stops at every byte of a whole conversation. */
static void
death_at_every_byte(void **state)
{
    static const char tail[] = "{\"event\": \"STOP\"}\r\n{\"return\": {\"status\": \"running\"}, \"id\": 1}\r\n";
    for (size_t cut = 1; cut < sizeof GREETING - 1; cut += 7) {
        struct step steps[] = { { SAY, GREETING, 0, cut }, { END } };
        struct heard heard = { 0 };
        talk(*state, steps, &heard, true);
        assert_true(heard.closed && !heard.ready);
        assert_int_equal(heard.error, -ECANCELED);
    }
    for (size_t cut = 1; cut < sizeof tail - 1; cut += 3) {
        struct step steps[] = { BEGIN, { SAY, tail, 0, cut }, { END } };
        struct heard heard = { 0 };
        talk(*state, steps, &heard, true);
        assert_true(heard.closed && heard.ready);
        assert_int_equal(heard.error, cut >= sizeof tail - 2 ? 0 : BOT_EUNKNOWN);
        assert_int_equal(heard.dones, 1);
    }
}

static void
what_is_not_qmp_ends_the_connection(void **state)
{
    static const char *const garbage[] = {
        "SSH-2.0-OpenSSH_9.2\r\n", "[]\n", "{}\n", "{\"QMP\": 7}\n", "\x00\x01\x02\n", "{\"return\": {}, \"id\": 1}\n",
        "{\"event\": \"STOP\"}\n", GREETING GREETING, GREETING "{\"return\": {}}\n", GREETING "nonsense\n",
        GREETING "{\"return\": {}, \"id\": 2}\n{\"other\": 1}\n",
    };
    for (size_t i = 0; i < ARRAY_SIZE(garbage); i++) {
        struct step steps[] = { { SAY, garbage[i], 0, i == 4 ? 4 : 0 }, { PAUSE_MS, .ms = 100 }, { END } };
        struct heard heard = { 0 };
        talk(*state, steps, &heard, false);
        if (heard.closed_error != BOT_EPROTO)
            fail_msg("%s gave %s", garbage[i], bot_errname(heard.closed_error));
    }
}

static void
a_line_without_end_is_refused(void **state)
{
    char *endless = malloc(QMP_LINE_MAX + 10);
    memset(endless, ' ', QMP_LINE_MAX + 9);
    endless[QMP_LINE_MAX + 9] = '\0';
    struct step steps[] = { { SAY, endless }, { PAUSE_MS, .ms = 50 }, { END } };
    struct heard heard = { 0 };
    talk(*state, steps, &heard, false);
    assert_int_equal(heard.closed_error, BOT_EPROTO);
    free(endless);
}

static void
silence_and_absence_end_in_time(void **state)
{
    struct step steps[] = { { HEAR, "" }, { END } };
    struct heard heard = { .patience_ms = 100 };
    talk(*state, steps, &heard, false);
    assert_int_equal(heard.closed_error, -ETIMEDOUT);
    struct heard absent = { 0 };
    assert_int_equal(qmp_open(*state, "/nonexistent/qmp.sock", 100, &ops, &absent, &absent.qmp), 0);
    assert_false(absent.closed);
    assert_true(wait_until(*state, wait_flag, &absent.closed, GUARD_MS));
    assert_int_equal(absent.closed_error, -ENOENT);
    qmp_close(absent.qmp);
    char path[200];
    memset(path, 'x', sizeof path);
    path[sizeof path - 1] = '\0';
    assert_int_equal(qmp_open(*state, path, 100, &ops, &absent, &absent.qmp), -ENAMETOOLONG);
}

static void
may_be_closed_in_callbacks(void **state)
{
    struct step in_event[] = { { SAY, GREETING "{\"event\": \"A\"}\n{\"event\": \"B\"}\n" }, { PAUSE_MS, .ms = 30 },
                               { END } };
    struct heard heard = { .close_in_event = true };
    talk(*state, in_event, &heard, false);
    assert_int_equal(heard.events, 1);
    assert_false(heard.closed);
    struct step in_done[] = { BEGIN, { SAY, "{\"return\": {}, \"id\": 1}\n{\"event\": \"B\"}\n" }, { PAUSE_MS,
            .ms = 30 }, { END } };
    heard = (struct heard){ .close_in_done = true };
    talk(*state, in_done, &heard, true);
    assert_int_equal(heard.dones, 1);
    assert_int_equal(heard.events, 0);
    assert_false(heard.closed);
    struct step in_ready[] = { { SAY, GREETING }, { HEAR, "qmp_cap" }, { SAY, AGREED "{\"event\": \"B\"}\n" },
                               { PAUSE_MS, .ms = 30 }, { END } };
    heard = (struct heard){ .close_in_ready = true };
    talk(*state, in_ready, &heard, false);
    assert_int_equal(heard.events, 0);
    assert_false(heard.closed);
}

/* More than the socket takes at once waits and arrives whole. */
static void
a_long_command_arrives(void **state)
{
    struct step steps[] = {
        { SAY, GREETING }, { HEAR, "qmp_capabilities" }, { SAY, AGREED2 }, { HEAR, "human-monitor-command" },
        { SAY, "{\"return\": {}, \"id\": 1}\n" }, { PAUSE_MS, .ms = 30 }, { END },
    };
    struct heard heard = { 0 };
    struct peer peer;
    peer_start(&peer, steps);
    char *text = malloc(60001);
    memset(text, 'x', 60000);
    text[60000] = '\0';
    assert_int_equal(qmp_open(*state, peer.path, GUARD_MS, &ops, &heard, &heard.qmp), 0);
    assert_int_equal(qmp_send(heard.qmp, "human-monitor-command", json_pack("{s:s}", "command-line", text), GUARD_MS,
                              on_done,
                              &heard), 0);
    free(text);
    assert_true(wait_until(*state, wait_flag, &heard.done, GUARD_MS));
    assert_int_equal(heard.error, 0);
    assert_int_equal(qmp_version(heard.qmp), 70222);
    qmp_close(heard.qmp);
    peer_stop(&peer);
}

/* A QEMU that hangs still takes some commands, if it offers that. */
static void
a_command_goes_past_those_that_wait(void **state)
{
    static const struct step offers[] = {
        { SAY, GREETING }, { HEAR, "{\"enable\":[\"oob\"]}" }, { SAY, AGREED }, { HEAR, "\"execute\":\"query-status\"" },
        { HEAR, "\"exec-oob\":\"yank\"" }, { SAY, "{\"return\": {}, \"id\": 3}\r\n" }, { PAUSE_MS, .ms = 60 }, { END },
    };
    static const struct step does_not[] = {
        { SAY, "{\"QMP\": {\"version\": {\"qemu\": {\"micro\": 0, \"minor\": 11, \"major\": 2}}, \"capabilities\": []}}\n" },
        { HEAR, "\"execute\":\"qmp_capabilities\",\"id\":1}" }, { SAY, AGREED }, { PAUSE_MS, .ms = 60 }, { END },
    };
    for (int way = 0; way < 2; way++) {
        struct heard heard = { 0 };
        struct peer peer;
        peer_start(&peer, way ? does_not : offers);
        assert_int_equal(qmp_open(*state, peer.path, GUARD_MS, &ops, &heard, &heard.qmp), 0);
        assert_int_equal(qmp_send_at_once(heard.qmp, "yank", NULL, 0, NULL, NULL), -EOPNOTSUPP);
        assert_true(wait_until(*state, wait_flag, &heard.ready, GUARD_MS));
        if (way) {
            assert_int_equal(qmp_send_at_once(heard.qmp, "yank", NULL, 0, NULL, NULL), -EOPNOTSUPP);
        } else {
            assert_int_equal(qmp_send(heard.qmp, "query-status", NULL, 0, NULL, NULL), 0);
            assert_int_equal(qmp_send_at_once(heard.qmp, "yank", NULL, 0, on_done, &heard), 0);
            assert_true(wait_until(*state, wait_flag, &heard.done, GUARD_MS));
            assert_int_equal(heard.error, 0);
        }
        qmp_close(heard.qmp);
        peer_stop(&peer);
    }
}

/* A byte that arrives while QEMU executes getfd can crash it. */
static void
nothing_follows_getfd_before_its_answer(void **state)
{
    static const struct step steps[] = {
        { SAY, GREETING }, { HEAR, "qmp_capabilities" }, { SAY, AGREED }, { PAUSE_MS, .ms = 60 },
        { HEAR_ONLY, "{\"execute\":\"getfd\",\"id\":2,\"arguments\":{\"fdname\":\"x\"}}" }, { SAY, AGREED2 },
        { HEAR, "query-status" }, { SAY, "{\"return\": {}, \"id\": 3}\r\n" }, { END },
    };
    struct heard heard = { 0 };
    struct peer peer;
    peer_start(&peer, steps);
    assert_int_equal(qmp_open(*state, peer.path, GUARD_MS, &ops, &heard, &heard.qmp), 0);
    assert_true(wait_until(*state, wait_flag, &heard.ready, GUARD_MS));
    assert_int_equal(qmp_send_fd(heard.qmp, "x", STDOUT_FILENO, NULL, NULL), 0);
    assert_int_equal(qmp_send(heard.qmp, "query-status", NULL, 0, on_done, &heard), 0);
    assert_true(wait_until(*state, wait_flag, &heard.done, GUARD_MS));
    assert_int_equal(heard.error, 0);
    qmp_close(heard.qmp);
    peer_stop(&peer);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, make_loop, drop_loop)

int
main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_command_is_answered), TEST(a_refusal_says_why), TEST(bytes_come_one_by_one_and_lines_together),
        TEST(death_with_a_command_in_flight_is_unknown), TEST(a_late_answer_is_dropped), TEST(death_at_every_byte),
        TEST(what_is_not_qmp_ends_the_connection), TEST(a_line_without_end_is_refused),
        TEST(silence_and_absence_end_in_time), TEST(may_be_closed_in_callbacks), TEST(a_long_command_arrives),
        TEST(a_command_goes_past_those_that_wait),
        TEST(nothing_follows_getfd_before_its_answer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
