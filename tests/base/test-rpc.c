/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A server and its clients on one loop; hostile peers are plain sockets. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/rpc.h"
#include "base/rpc_parts.h"
#include "base/scope.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#define GUARD_MS 60000          /* nothing here takes so long, however busy the machine is: it hangs */

static struct fixture {
    char dir[64], path[96];
    qb_loop_t *loop;
    struct rpc_verbs *verbs;
    struct rpc_server *server;
    struct rpc_request *kept;
    unsigned gone;
    bool (*until)(void);
    uint64_t deadline_ms;
    bool in_time;
} f;

/* ---- the loop, for a while ---- */

static void
tick(void *data)
{
    (void)data;
    qb_loop_timer_handle timer;
    f.in_time = f.until && f.until();
    if (f.in_time || clock_now_ms() >= f.deadline_ms)
        qb_loop_stop(f.loop);
    else
        qb_loop_timer_add(f.loop, QB_LOOP_LOW, NS_PER_MS, NULL, tick, &timer);
}

/* Runs the loop until 'until' is true (then returns true) or 'ms' are over. */
static bool
run(bool (*until)(void), unsigned ms)
{
    f.until = until;
    f.deadline_ms = clock_now_ms() + ms;
    qb_loop_timer_handle timer;
    qb_loop_timer_add(f.loop, QB_LOOP_LOW, NS_PER_MS, NULL, tick, &timer);
    qb_loop_run(f.loop);
    return f.in_time;
}

/* ---- verbs of the server ---- */

static void
serve_add(struct rpc_request *request, json_t *args, void *data)
{
    (void)data;
    json_int_t a, b;
    if (json_unpack(args, "{s:I,s:I}", "a", &a, "b", &b))
        rpc_request_error(request, -EINVAL, "add wants a and b");
    else
        rpc_request_result(request, json_integer(a + b));
}

static void
on_gone(void *data)
{
    (void)data;
    f.gone++;
}

static void
serve_keep(struct rpc_request *request, json_t *args, void *data)
{
    (void)args, (void)data;
    assert_null(f.kept);
    f.kept = request;
    rpc_request_on_gone(request, on_gone, NULL);
    rpc_request_progress(request, json_pack("{s:i}", "percent", 50));
}

static void
serve_big(struct rpc_request *request, json_t *args, void *data)
{
    (void)data;
    size_t size = (size_t)json_integer_value(json_object_get(args, "size"));
    char *text = malloc(size + 1);
    memset(text, 'x', size);
    text[size] = '\0';
    rpc_request_result(request, json_string(text));
    free(text);
}

static void
serve_who(struct rpc_request *request, json_t *args, void *data)
{
    (void)args, (void)data;
    const struct rpc_peer *peer = rpc_request_peer(request);
    rpc_request_result(request, json_pack("{s:i,s:i}", "pid", peer->pid, "uid", (int)peer->uid));
}

static void
serve_refuse(struct rpc_request *request, json_t *args, void *data)
{
    (void)args, (void)data;
    rpc_request_error(request, BOT_ELOCKED, "disk %s is held by \"%s\"", "a\xff\n", "host2");
}

static int
setup(void **state)
{
    (void)state;
    memset(&f, 0, sizeof f);
    strcpy(f.dir, "/tmp/test-rpc.XXXXXX");
    assert_non_null(mkdtemp(f.dir));
    snprintf(f.path, sizeof f.path, "%s/s", f.dir);
    f.loop = qb_loop_create();
    f.verbs = rpc_verbs_new();
    assert_int_equal(rpc_verbs_add(f.verbs, "add", serve_add, NULL), 0);
    assert_int_equal(rpc_verbs_add(f.verbs, "add", serve_add, NULL), -EEXIST);
    assert_int_equal(rpc_verbs_add(f.verbs, "keep", serve_keep, NULL), 0);
    assert_int_equal(rpc_verbs_add(f.verbs, "big", serve_big, NULL), 0);
    assert_int_equal(rpc_verbs_add(f.verbs, "who", serve_who, NULL), 0);
    assert_int_equal(rpc_verbs_add(f.verbs, "refuse", serve_refuse, NULL), 0);
    assert_int_equal(rpc_server_open(f.loop, f.path, f.verbs, &f.server), 0);
    return 0;
}

static int
teardown(void **state)
{
    (void)state;
    rpc_server_close(f.server);
    run(NULL, 5);               /* jobs still queued hold references */
    rpc_verbs_free(f.verbs);
    qb_loop_destroy(f.loop);
    char lock[128];
    snprintf(lock, sizeof lock, "%s.lock", f.path);
    unlink(lock);
    assert_int_equal(access(f.path, F_OK), -1);
    assert_int_equal(rmdir(f.dir), 0);
    return 0;
}

/* ---- a client on the loop ---- */

static struct seen {
    unsigned done, progress, events, closed;
    int error, closed_error;
    char message[256];
    char event[64];
    json_t *result;
} seen;

static void
seen_done(void *data, const struct rpc_answer *answer)
{
    (void)data;
    seen.done++;
    seen.error = answer->error;
    snprintf(seen.message, sizeof seen.message, "%s", answer->message);
    json_decref(seen.result);
    seen.result = json_incref(answer->result);
}

static void
seen_progress(void *data, json_t *progress)
{
    (void)data;
    assert_int_equal(json_integer_value(json_object_get(progress, "percent")), 50);
    seen.progress++;
}

static void
seen_event(void *data, const char *name, json_t *body)
{
    (void)data, (void)body;
    seen.events++;
    snprintf(seen.event, sizeof seen.event, "%s", name);
}

static void
seen_closed(void *data, int error)
{
    (void)data;
    seen.closed++;
    seen.closed_error = error;
}

static void
seen_clear(void)
{
    json_decref(seen.result);
    memset(&seen, 0, sizeof seen);
}

static bool has_done(void) { return seen.done > 0; }
static bool has_progress(void) { return seen.progress > 0; }
static bool has_event(void) { return seen.events > 0; }
static bool has_closed(void) { return seen.closed > 0; }
static bool has_gone(void) { return f.gone > 0; }

static const struct rpc_callback callback = { .done = seen_done, .progress = seen_progress };

static struct rpc_conn *
connect_client(void)
{
    struct rpc_conn_config config = { .loop = f.loop, .event = seen_event, .closed = seen_closed };
    struct rpc_conn *conn;
    seen_clear();
    assert_int_equal(rpc_connect_unix(f.path, &config, &conn), 0);
    return conn;
}

static void
call(struct rpc_conn *conn, const char *verb, json_t *args)
{
    seen.done = 0;
    assert_int_equal(rpc_conn_call(conn, verb, args, GUARD_MS, &callback), 0);
    assert_true(run(has_done, GUARD_MS));
}

/* ---- a hostile peer ---- */

static int
raw_connect(void)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    strcpy(address.sun_path, f.path);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&address, sizeof address), 0);
    return fd;
}

/* Writes as much as the server takes, running the loop in between.  Returns the bytes it took. */
static size_t
raw_write(int fd, const char *bytes, size_t size)
{
    size_t at = 0;
    for (unsigned idle = 0; at < size && idle < 20;) {
        ssize_t n = send(fd, bytes + at, size - at, MSG_NOSIGNAL);
        if (n > 0) {
            at += (size_t)n;
            idle = 0;
        } else if (n < 0 && errno != EAGAIN) {
            break;
        } else {
            idle++;
        }
        run(NULL, 1);
    }
    return at;
}

/* Reads until the server closes ('*ret_closed') or is silent; the bytes are ended by NUL. */
static size_t
raw_read(int fd, char *to, size_t size, bool *ret_closed)
{
    size_t at = 0;
    *ret_closed = false;
    for (unsigned idle = 0; idle < 20 && at < size - 1;) {
        run(NULL, 1);
        ssize_t n = recv(fd, to + at, size - 1 - at, 0);
        if (n == 0 || (n < 0 && errno != EAGAIN)) {
            *ret_closed = true;
            break;
        }
        if (n > 0) {
            at += (size_t)n;
            idle = 0;
        } else {
            idle++;
        }
    }
    to[at] = '\0';
    return at;
}

static void
still_serves(void)
{
    struct rpc_conn *conn = connect_client();
    call(conn, "add", json_pack("{s:i,s:i}", "a", 2, "b", 3));
    assert_int_equal(seen.error, 0);
    assert_int_equal(json_integer_value(seen.result), 5);
    rpc_conn_close(conn);
    seen_clear();
}

/* ---- tests ---- */

static void
calls_and_answers(void **state)
{
    (void)state;
    struct rpc_conn *conn = connect_client();
    call(conn, "add", json_pack("{s:i,s:i}", "a", 40, "b", 2));
    assert_int_equal(json_integer_value(seen.result), 42);
    call(conn, "add", NULL);
    assert_int_equal(seen.error, -EINVAL);
    assert_string_equal(seen.message, "add wants a and b");
    call(conn, "nothing", NULL);
    assert_int_equal(seen.error, -ENOSYS);
    call(conn, "refuse", NULL);
    assert_int_equal(seen.error, BOT_ELOCKED);
    assert_string_equal(seen.message, "disk a?\n is held by \"host2\"");
    call(conn, "who", NULL);
    assert_int_equal(json_integer_value(json_object_get(seen.result, "pid")), getpid());
    assert_int_equal(json_integer_value(json_object_get(seen.result, "uid")), getuid());
    call(conn, "rpc.verbs", NULL);
    assert_int_equal(json_array_size(seen.result), 8);
    call(conn, "big", json_pack("{s:i}", "size", 1000000));
    assert_int_equal(json_string_length(seen.result), 1000000);
    call(conn, "big", json_pack("{s:i}", "size", (int)RPC_OUT_MAX + 1));
    assert_int_equal(json_string_length(seen.result), RPC_OUT_MAX + 1);
    assert_int_equal(seen.closed, 0);
    rpc_conn_close(conn);
    seen_clear();
}

static void
parts_only_for_who_asks(void **state)
{
    (void)state;
    static const char text[] = "{\"id\":3,\"call\":\"big\",\"args\":{\"size\":2000000}}\n";
    char answer[4096];
    bool closed;
    int fd = raw_connect();
    raw_write(fd, text, sizeof text - 1);
    raw_read(fd, answer, sizeof answer, &closed);
    assert_non_null(strstr(answer, "EMSGSIZE"));
    assert_false(closed);
    close(fd);
}

static void
parts_are_joined_up_to_a_limit(void **state)
{
    (void)state;
    json_auto_t *result = json_array();
    struct rpc_buffer parts = { 0 };
    struct rpc_message message;
    const char *why;
    char *lines;
    size_t size;
    for (int n = 0; n < 40000; n++)
        json_array_append_new(result, json_string("\"\\\u00e4\n"));
    assert_int_equal(rpc_parts_make(7, result, &lines, &size), 0);
    for (char *line = lines, *end; line < lines + size; line = end + 1) {
        end = memchr(line, '\n', (size_t)(lines + size - line));
        assert_true(end - line < RPC_LINE_MAX);
        assert_int_equal(rpc_message_parse(line, (size_t)(end - line), &message, &why), 0);
        if (line == lines) {
            struct rpc_buffer full = { .end = RPC_RESULT_MAX };
            assert_int_equal(rpc_parts_take(&full, &message), -EMSGSIZE);
        }
        bool is_last = end + 1 == lines + size;
        assert_int_equal(rpc_parts_take(&parts, &message), !is_last);
        assert_int_equal(json_equal(message.body, result), is_last);
        rpc_message_clear(&message);
    }
    free(lines);
}

static void
a_call_too_long_is_refused_here(void **state)
{
    (void)state;
    struct rpc_conn *conn = connect_client();
    char *text = malloc(RPC_LINE_MAX + 1);
    memset(text, 'y', RPC_LINE_MAX);
    text[RPC_LINE_MAX] = '\0';
    assert_int_equal(rpc_conn_call(conn, "rpc.ping", json_pack("{s:s}", "t", text), 0, &callback), -EMSGSIZE);
    text[RPC_LINE_MAX - 100] = '\0';
    call(conn, "rpc.ping", json_pack("{s:s}", "t", text));
    assert_int_equal(seen.error, 0);
    assert_int_equal(json_string_length(json_object_get(seen.result, "t")), RPC_LINE_MAX - 100);
    free(text);
    rpc_conn_close(conn);
    seen_clear();
}

static void
an_answer_may_come_later(void **state)
{
    (void)state;
    struct rpc_conn *conn = connect_client();
    assert_int_equal(rpc_conn_call(conn, "keep", NULL, 0, &callback), 0);
    assert_true(run(has_progress, GUARD_MS));
    assert_int_equal(seen.done, 0);
    assert_string_equal(rpc_request_verb(f.kept), "keep");
    call(conn, "add", json_pack("{s:i,s:i}", "a", 1, "b", 1));   /* others are not held up */
    assert_int_equal(json_integer_value(seen.result), 2);
    seen.done = 0;
    rpc_request_result(f.kept, json_string("late"));
    f.kept = NULL;
    assert_true(run(has_done, GUARD_MS));
    assert_string_equal(json_string_value(seen.result), "late");
    assert_int_equal(f.gone, 0);
    rpc_conn_close(conn);
    seen_clear();
}

static void
a_lost_connection_leaves_the_outcome_unknown(void **state)
{
    (void)state;
    struct rpc_conn *conn = connect_client();
    assert_int_equal(rpc_conn_call(conn, "keep", NULL, 0, &callback), 0);
    assert_true(run(has_progress, GUARD_MS));
    rpc_conn_close(conn);
    assert_int_equal(seen.done, 1);
    assert_int_equal(seen.error, BOT_EUNKNOWN);
    assert_int_equal(seen.closed, 0);
    assert_true(run(has_gone, GUARD_MS));
    assert_null(rpc_request_conn(f.kept));
    assert_int_equal(rpc_request_peer(f.kept)->pid, -1);
    rpc_request_progress(f.kept, json_object());
    rpc_request_result(f.kept, json_true());    /* dropped, not crashed */
    f.kept = NULL;
    still_serves();

    conn = connect_client();
    assert_int_equal(rpc_conn_call(conn, "keep", NULL, 0, &callback), 0);
    assert_true(run(has_progress, GUARD_MS));
    rpc_server_close(f.server);
    assert_true(run(has_closed, GUARD_MS));
    assert_int_equal(seen.done, 1);
    assert_int_equal(seen.error, BOT_EUNKNOWN);
    rpc_request_error(f.kept, -EIO, "nobody hears this");
    f.kept = NULL;
    assert_int_equal(rpc_server_open(f.loop, f.path, f.verbs, &f.server), 0);
    seen_clear();
}

static void
a_call_times_out(void **state)
{
    (void)state;
    struct rpc_conn *conn = connect_client();
    assert_int_equal(rpc_conn_call(conn, "keep", NULL, 20, &callback), 0);
    assert_true(run(has_done, GUARD_MS));
    assert_int_equal(seen.error, BOT_EUNKNOWN);
    rpc_request_result(f.kept, NULL);           /* too late: nobody waits, nothing breaks */
    f.kept = NULL;
    call(conn, "add", json_pack("{s:i,s:i}", "a", 1, "b", 2));
    assert_int_equal(json_integer_value(seen.result), 3);
    rpc_conn_close(conn);
    seen_clear();
}

static struct rpc_conn *closing;

static void
close_in_callback(void *data, const struct rpc_answer *answer)
{
    seen_done(data, answer);
    rpc_conn_close(closing);
}

static void
closing_in_a_callback(void **state)
{
    (void)state;
    const struct rpc_callback closer = { .done = close_in_callback };
    closing = connect_client();
    assert_int_equal(rpc_conn_call(closing, "who", NULL, 0, &closer), 0);
    assert_true(run(has_done, GUARD_MS));
    run(NULL, 10);
    assert_int_equal(seen.closed, 0);
    closing = connect_client();                 /* and when it ends by itself */
    assert_int_equal(rpc_conn_call(closing, "keep", NULL, 0, &closer), 0);
    run(NULL, 20);
    rpc_server_close(f.server);
    assert_true(run(has_done, GUARD_MS));
    run(NULL, 10);
    assert_int_equal(seen.closed, 0);
    rpc_request_result(f.kept, NULL);
    f.kept = NULL;
    assert_int_equal(rpc_server_open(f.loop, f.path, f.verbs, &f.server), 0);
    seen_clear();
}

static void
garbage_is_refused(void **state)
{
    (void)state;
    static const char *const lines[] = {
        "hello", "{", "[]", "1", "null", "{}", "{\"id\":1}", "{\"id\":\"x\",\"call\":\"add\"}", "{\"call\":\"add\"}",
        "{\"id\":-5,\"call\":\"add\"}", "{\"id\":1,\"call\":7}", "{\"id\":1,\"call\":\"\"}",
        "{\"id\":1.5,\"call\":\"add\"}",
        "{\"id\":1,\"call\":\"add\",\"args\":[]}", "{\"id\":1,\"call\":\"add\",\"result\":1}", "\xff\xfe{}",
        "{\"id\":1,\"id\":2,\"call\":\"add\"}", "{\"id\":1,\"call\":\"a\\u0000b\"}",
        "{\"id\":99999999999999999999,\"call\":\"add\"}",
        "{\"id\":null,\"call\":\"add\"}", "{\"event\":1}", "{\"id\":1,\"call\":\"add\"} x",
    };
    char answer[4096];
    bool closed;
    for (size_t i = 0; i < ARRAY_SIZE(lines); i++) {
        int fd = raw_connect();
        raw_write(fd, lines[i], strlen(lines[i]));
        raw_write(fd, "\n", 1);
        raw_read(fd, answer, sizeof answer, &closed);
        assert_true(closed);
        assert_non_null(strstr(answer, "\"id\":null"));
        assert_non_null(strstr(answer, "BOT_EPROTO"));
        close(fd);
    }
    int fd = raw_connect();                     /* a NUL inside, nesting without end */
    raw_write(fd, "{\"id\":1,\0\"call\":\"add\"}\n", 23);
    raw_read(fd, answer, sizeof answer, &closed);
    assert_true(closed);
    close(fd);
    char deep[100000];
    memset(deep, '[', sizeof deep);
    deep[sizeof deep - 1] = '\n';
    fd = raw_connect();
    raw_write(fd, deep, sizeof deep);
    raw_read(fd, answer, sizeof answer, &closed);
    assert_true(closed);
    close(fd);
    run(NULL, 5);
    assert_int_equal(rpc_server_conns(f.server), 0);
    still_serves();
}

static void
answers_nobody_asked_for(void **state)
{
    (void)state;
    char answer[4096];
    bool closed;
    int fd = raw_connect();
    static const char text[] = "{\"id\":0,\"result\":1}\n{\"id\":7,\"error\":{}}\n{\"id\":7,\"error\":5}\n\n  \r\n"
                               "{\"id\":null,\"error\":null}\n{\"id\":1,\"progress\":3}\n{\"event\":\"x\"}\n"
                               "{\"id\":3,\"call\":\"add\",\"args\":{\"a\":1,\"b\":2},\"later\":\"unknown member\"}\n";
    raw_write(fd, text, sizeof text - 1);
    raw_read(fd, answer, sizeof answer, &closed);
    assert_string_equal(answer, "{\"id\":3,\"result\":3}\n");
    assert_false(closed);
    close(fd);
}

static void
lines_too_long(void **state)
{
    (void)state;
    char answer[4096];
    bool closed;
    size_t size = RPC_LINE_MAX * 4;
    char *endless = malloc(size);
    memset(endless, ' ', size);
    int fd = raw_connect();
    size_t took = raw_write(fd, endless, size);
    assert_true(took < size);
    raw_read(fd, answer, sizeof answer, &closed);
    assert_true(closed);
    close(fd);
    free(endless);
    still_serves();
}

static void
half_lines(void **state)
{
    (void)state;
    static const char text[] = "{\"id\":9,\"call\":\"add\",\"args\":{\"a\":4,\"b\":5}}\n";
    char answer[4096];
    bool closed;
    for (size_t cut = 0; cut < sizeof text - 1; cut++) {
        int fd = raw_connect();                 /* in two parts ... */
        raw_write(fd, text, cut);
        raw_write(fd, text + cut, sizeof text - 1 - cut);
        if (cut % 2)                            /* (as socat does it: it still wants the answer) */
            shutdown(fd, SHUT_WR);
        raw_read(fd, answer, sizeof answer, &closed);
        assert_string_equal(answer, "{\"id\":9,\"result\":9}\n");
        assert_int_equal(closed, cut % 2);
        close(fd);
        fd = raw_connect();                     /* ... and never finished */
        raw_write(fd, text, cut);
        close(fd);
    }
    run(NULL, 5);
    assert_int_equal(rpc_server_conns(f.server), 0);
}

static void
random_bytes(void **state)
{
    (void)state;
    static const char alphabet[] = "{}[]\":,0123456789eE+-.truefalsnlcdigvp \n\\u\xc3\xa4\xff";
    unsigned seed = 1;
    for (int round = 0; round < 300; round++) {
        char bytes[200];
        for (size_t i = 0; i < sizeof bytes; i++)
            bytes[i] = alphabet[(unsigned)rand_r(&seed) % (sizeof alphabet - 1)];
        int fd = raw_connect();
        (void)!send(fd, bytes, sizeof bytes, MSG_NOSIGNAL);
        run(NULL, 1);
        close(fd);
    }
    still_serves();
}

static void
a_peer_that_does_not_read(void **state)
{
    (void)state;
    static const char ask[] = "{\"id\":1,\"call\":\"big\",\"args\":{\"size\":50000}}\n";
    enum { CALLS = 100000 };                    /* 5 GB of answers */
    size_t size = CALLS * (sizeof ask - 1);
    char *calls = malloc(size);
    for (size_t at = 0; at < size; at += sizeof ask - 1)
        memcpy(calls + at, ask, sizeof ask - 1);
    int fd = raw_connect();
    assert_true(raw_write(fd, calls, size) < size);     /* the server stopped reading, instead of queueing */
    free(calls);
    still_serves();
    run(NULL, 10);
    assert_int_equal(rpc_server_conns(f.server), 1);
    close(fd);
    run(NULL, 10);
    assert_int_equal(rpc_server_conns(f.server), 0);
}

static void
calls_without_end_that_are_not_answered(void **state)
{
    (void)state;
    struct rpc_conn *conn = connect_client();
    for (unsigned i = 0; i < 3 * RPC_INFLIGHT_MAX; i++)
        assert_int_equal(rpc_conn_call(conn, "add", json_pack("{s:i,s:i}", "a", 1, "b", (int)i), 0, &callback), 0);
    run(NULL, 100);
    assert_int_equal(seen.done, 3 * RPC_INFLIGHT_MAX);
    rpc_conn_close(conn);
    seen_clear();
}

static void
events_for_those_who_asked(void **state)
{
    (void)state;
    struct rpc_conn *conn = connect_client();
    rpc_server_event(f.server, "early", json_object());
    call(conn, "rpc.events", json_pack("{s:b}", "on", 1));
    assert_int_equal(seen.error, 0);
    rpc_server_event(f.server, "host.left", json_pack("{s:s}", "host", "alpha"));
    assert_true(run(has_event, GUARD_MS));
    assert_int_equal(seen.events, 1);
    assert_string_equal(seen.event, "host.left");
    call(conn, "rpc.events", json_object());
    assert_int_equal(seen.error, -EINVAL);
    rpc_conn_close(conn);
    seen_clear();
}

static void
events_for_a_peer_that_does_not_read(void **state)
{
    (void)state;
    char *text = malloc(50001), *got = malloc(8u << 20);
    bool closed;
    memset(text, 'z', 50000);
    text[50000] = '\0';
    int fd = raw_connect();
    static const char ask[] = "{\"id\":1,\"call\":\"rpc.events\",\"args\":{\"on\":true}}\n";
    raw_write(fd, ask, sizeof ask - 1);
    for (int i = 0; i < 100; i++)
        rpc_server_event(f.server, "noise", json_string(text));
    size_t size = raw_read(fd, got, 8u << 20, &closed);
    assert_false(closed);
    assert_true(size < RPC_OUT_PAUSE + 200000);
    assert_non_null(strstr(got, "{\"event\":\"rpc.missed\",\"data\":{\"count\":"));
    rpc_server_event(f.server, "quiet", NULL);
    raw_read(fd, got, 8u << 20, &closed);
    assert_string_equal(got, "{\"event\":\"quiet\"}\n");
    close(fd);
    free(text);
    free(got);
}

static void
too_many_clients(void **state)
{
    (void)state;
    int fds[RPC_CONNS_MAX];
    char answer[256];
    bool closed;
    for (unsigned i = 0; i < RPC_CONNS_MAX; i++) {
        fds[i] = raw_connect();
        run(NULL, 1);
    }
    int fd = raw_connect();
    raw_read(fd, answer, sizeof answer, &closed);
    assert_true(closed);
    assert_non_null(strstr(answer, "too many clients"));
    close(fd);
    for (unsigned i = 0; i < RPC_CONNS_MAX; i++)
        close(fds[i]);
    run(NULL, 10);
    still_serves();
}

static void
the_socket(void **state)
{
    (void)state;
    struct stat st;
    assert_int_equal(stat(f.path, &st), 0);
    assert_int_equal(st.st_mode & 07777, 0600);
    struct rpc_server *other = NULL;
    assert_int_equal(rpc_server_open(f.loop, f.path, f.verbs, &other), -EADDRINUSE);
    char path[200];
    memset(path, 'p', sizeof path);
    path[sizeof path - 1] = '\0';
    assert_int_equal(rpc_server_open(f.loop, path, f.verbs, &other), -ENAMETOOLONG);
    still_serves();
    rpc_server_close(f.server);
    struct rpc_conn *conn;
    struct rpc_conn_config config = { .loop = f.loop };
    assert_int_equal(rpc_connect_unix(f.path, &config, &conn), -ENOENT);
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);   /* what a dead server leaves */
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    strcpy(address.sun_path, f.path);
    assert_int_equal(bind(fd, (struct sockaddr *)&address, sizeof address), 0);
    close(fd);
    assert_int_equal(rpc_connect_unix(f.path, &config, &conn), -ECONNREFUSED);
    assert_int_equal(rpc_server_open(f.loop, f.path, f.verbs, &f.server), 0);
    still_serves();
}

/* The name of the socket is never there without somebody who listens: it comes by a rename. */
static void
the_socket_gets_its_name_last(void **state)
{
    (void)state;
    char events[4096] __attribute__((aligned(8))), folder[sizeof f.path];
    strcpy(folder, f.path);
    char *name = strrchr(folder, '/');
    *name++ = '\0';
    rpc_server_close(f.server);
    int fd = inotify_init1(IN_NONBLOCK);
    assert_true(fd >= 0 && inotify_add_watch(fd, folder, IN_CREATE | IN_MOVED_TO) >= 0);
    assert_int_equal(rpc_server_open(f.loop, f.path, f.verbs, &f.server), 0);
    ssize_t size = read(fd, events, sizeof events);
    assert_true(size > 0);
    unsigned moved = 0;
    for (ssize_t at = 0; at < size;) {
        const struct inotify_event *event = (const void *)(events + at);
        if (strcmp(event->name, name) == 0) {
            assert_true(event->mask & IN_MOVED_TO);
            moved++;
        }
        at += (ssize_t)(sizeof *event + event->len);
    }
    assert_int_equal(moved, 1);
    close(fd);
    still_serves();
    struct stat st;                             /* something else of that name is left alone */
    rpc_server_close(f.server);
    fd = open(f.path, O_CREAT | O_WRONLY, 0600);
    assert_true(fd >= 0);
    close(fd);
    assert_int_equal(rpc_server_open(f.loop, f.path, f.verbs, &f.server), -EADDRINUSE);
    assert_true(stat(f.path, &st) == 0 && S_ISREG(st.st_mode));
    assert_int_equal(unlink(f.path), 0);
    assert_int_equal(rpc_server_open(f.loop, f.path, f.verbs, &f.server), 0);
}

/* ---- a transport that gives and takes one byte at a time ---- */

static struct drip { int fd; unsigned turn, closed; } drip;

static ssize_t
drip_read(void *transport, void *to, size_t size)
{
    struct drip *d = transport;
    (void)size;
    if (d->turn++ % 2)
        return -EAGAIN;
    ssize_t n = recv(d->fd, to, 1, MSG_DONTWAIT);
    return n < 0 ? -errno : n;
}

static ssize_t
drip_write(void *transport, const void *from, size_t size)
{
    struct drip *d = transport;
    (void)size;
    if (d->turn++ % 2)
        return -EAGAIN;
    ssize_t n = send(d->fd, from, 1, MSG_NOSIGNAL | MSG_DONTWAIT);
    return n < 0 ? -errno : n;
}

static void
drip_close(void *transport)
{
    struct drip *d = transport;
    d->closed++;
    close(d->fd);
}

static const struct rpc_transport_ops drip_ops = { .read = drip_read, .write = drip_write, .close = drip_close };

static void
other_transports_and_calls_both_ways(void **state)
{
    (void)state;
    int fds[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds), 0);
    drip = (struct drip){ .fd = fds[0] };
    struct rpc_conn *a, *b;
    struct rpc_conn_config config = { .loop = f.loop, .fd = fds[0], .ops = &drip_ops, .transport = &drip,
                                      .verbs = f.verbs, .closed = seen_closed };
    seen_clear();
    assert_int_equal(rpc_conn_open(&config, &a), 0);
    config = (struct rpc_conn_config){ .loop = f.loop, .fd = fds[1], .verbs = f.verbs,
                                       .peer = { .kind = RPC_PEER_HOST, .host = "beta" } };
    assert_int_equal(rpc_conn_open(&config, &b), 0);
    assert_string_equal(rpc_conn_peer(b)->host, "beta");
    call(b, "add", json_pack("{s:i,s:i}", "a", 7, "b", 8));
    assert_int_equal(json_integer_value(seen.result), 15);
    call(a, "add", json_pack("{s:i,s:i}", "a", 9, "b", 8));
    assert_int_equal(json_integer_value(seen.result), 17);
    rpc_conn_close(b);
    assert_true(run(has_closed, GUARD_MS));
    assert_int_equal(seen.closed_error, 0);
    assert_int_equal(drip.closed, 1);
    seen_clear();
}

/* ---- the blocking client, in a thread of its own ---- */

static struct blocking {
    bool ready;
    int add, refuse, slow, after;
    char refused[256];
    unsigned progress, events;
    json_int_t sum;
} blocking;

static void
count_progress(void *data, json_t *progress)
{
    (void)progress;
    ((struct blocking *)data)->progress++;
}

static void
count_event(void *data, const char *name, json_t *body)
{
    (void)name, (void)body;
    ((struct blocking *)data)->events++;
}

static void *
blocking_thread(void *data)
{
    struct blocking *b = data;
    struct rpc_client *client;
    json_t *result = NULL;
    struct rpc_client_hooks hooks = { .progress = count_progress, .event = count_event, .data = b };
    if (rpc_client_open(f.path, &client))
        return NULL;
    b->add = rpc_client_call(client, "add", json_pack("{s:i,s:i}", "a", 1, "b", 2), GUARD_MS, &hooks, &result);
    b->sum = json_integer_value(result);
    json_decref(result);
    b->refuse = rpc_client_call(client, "refuse", NULL, GUARD_MS, &hooks, &result);
    snprintf(b->refused, sizeof b->refused, "%s", rpc_client_message(client));
    b->slow = rpc_client_call(client, "keep", NULL, 2000, &hooks, &result);
    b->after = rpc_client_call(client, "rpc.events", json_pack("{s:b}", "on", 1), GUARD_MS, &hooks, &result);
    json_decref(result);
    __atomic_store_n(&b->ready, true, __ATOMIC_RELEASE);
    while (rpc_client_wait(client, GUARD_MS, &hooks) == 0)
        ;
    rpc_client_close(client);
    return NULL;
}

static bool
blocking_ready(void)
{
    return __atomic_load_n(&blocking.ready, __ATOMIC_ACQUIRE);
}

static void
blocking_client(void **state)
{
    (void)state;
    pthread_t thread;
    memset(&blocking, 0, sizeof blocking);
    assert_int_equal(pthread_create(&thread, NULL, blocking_thread, &blocking), 0);
    assert_true(run(blocking_ready, GUARD_MS));
    rpc_server_event(f.server, "one", json_object());
    run(NULL, 10);
    rpc_server_close(f.server);                 /* ends the wait */
    run(NULL, 5);
    pthread_join(thread, NULL);
    assert_int_equal(blocking.add, 0);
    assert_int_equal(blocking.sum, 3);
    assert_int_equal(blocking.refuse, BOT_ELOCKED);
    assert_non_null(strstr(blocking.refused, "is held by \"host2\""));
    assert_int_equal(blocking.slow, BOT_EUNKNOWN);
    assert_int_equal(blocking.progress, 1);
    assert_int_equal(blocking.after, 0);
    assert_int_equal(blocking.events, 1);
    rpc_request_result(f.kept, NULL);
    f.kept = NULL;
    assert_int_equal(rpc_server_open(f.loop, f.path, f.verbs, &f.server), 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(calls_and_answers), cmocka_unit_test(a_call_too_long_is_refused_here),
        cmocka_unit_test(calls_and_answers), cmocka_unit_test(parts_only_for_who_asks),
        cmocka_unit_test(calls_and_answers), cmocka_unit_test(parts_are_joined_up_to_a_limit),
        cmocka_unit_test(an_answer_may_come_later), cmocka_unit_test(a_lost_connection_leaves_the_outcome_unknown),
        cmocka_unit_test(a_call_times_out), cmocka_unit_test(closing_in_a_callback),
        cmocka_unit_test(garbage_is_refused), cmocka_unit_test(answers_nobody_asked_for),
        cmocka_unit_test(lines_too_long), cmocka_unit_test(half_lines), cmocka_unit_test(random_bytes),
        cmocka_unit_test(a_peer_that_does_not_read), cmocka_unit_test(calls_without_end_that_are_not_answered),
        cmocka_unit_test(events_for_those_who_asked), cmocka_unit_test(events_for_a_peer_that_does_not_read),
        cmocka_unit_test(too_many_clients), cmocka_unit_test(the_socket), cmocka_unit_test(the_socket_gets_its_name_last),
        cmocka_unit_test(other_transports_and_calls_both_ways), cmocka_unit_test(blocking_client),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
