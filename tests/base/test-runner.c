/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The runner, with real threads and with shell scripts as helper programs. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/runner.h"
#include "base/text.h"

#include <errno.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* Reads the call, and defines "say MEMBER" to send a message about it. */
#define SCRIPT                                                            \
    "#!/bin/bash\nread -r call <&3\n[[ $call =~ \\\"id\\\":([0-9]+) ]]\n" \
    "say() { echo \"{\\\"id\\\":${BASH_REMATCH[1]},$1}\" >&3; }\n"

static qb_loop_t *loop;
static const char *folder;
static struct runner runner;
static sem_t gate, dropped;
static struct {
    struct rpc_request *request;
    unsigned answers, reports, polls;
    int error, late_step;
    char message[200];
    json_int_t value;
} seen;

static void
on_answer(void *data, const struct rpc_answer *answer)
{
    (void)data;
    seen.answers++;
    seen.error = answer->error;
    seen.value = json_integer_value(json_object_get(answer->result, "value"));
    text_copy(seen.message, answer->message);
    qb_loop_stop(loop);
}

static void
on_progress(void *data, json_t *progress)
{
    (void)data, (void)progress;
    seen.reports++;
    qb_loop_stop(loop);
}

static void
done(void *request, const struct rpc_answer *outcome)
{
    assert_false(rpc_request_cancel(request));
    if (outcome->error)
        rpc_request_error(request, outcome->error, "%s", outcome->message);
    else
        rpc_request_result(request, json_incref(outcome->result));
}

static bool
begin(struct run_config config)
{
    seen.request = rpc_request_new("test", json_object(), &(struct rpc_peer){ 0 },
                                   &(struct rpc_callback){ on_answer, on_progress });
    config.arg = config.request = seen.request;
    config.done = done;
    config.cancellable = true;
    return run_start(&runner, &config);
}

static void
await(unsigned *counter)
{
    while (!*counter)
        qb_loop_run(loop);
    --*counter;
}

static void
expect_answer(int error, const char *words)
{
    await(&seen.answers);
    assert_int_equal(seen.error, error);
    if (!strstr(seen.message, words))
        fail_msg("no \"%s\" in \"%s\"", words, seen.message);
}

static int
reset(void **state)
{
    (void)state;
    memset(&seen, 0, sizeof seen);
    runner = (struct runner){ loop, 1, "trials" };
    return 0;
}

static int
step(struct run *run, void *arg)
{
    (void)arg;
    run_reply(run, getpid() == gettid() ? -ECANCELED : -EINVAL);
    return RUN_LATER;
}

static int
work(void *arg)
{
    json_auto_t *progress = json_object();
    run_progress(progress);
    sem_wait(&gate);
    return seen.late_step = run_on_loop(step, arg);
}

static void
open_gate(void *arg)
{
    (void)arg;
    sem_post(&gate);
}

static void
drop(void *arg)
{
    (void)arg;
    sem_post(&dropped);
}

static void
thread_is_limited_and_cancelled(void **state)
{
    const struct run_config config = { .thread = { work, open_gate } };
    (void)state;
    assert_true(begin(config));
    struct rpc_request *first = seen.request;
    await(&seen.reports);
    assert_false(begin(config));
    expect_answer(-EBUSY, "the limit of 1 concurrent trials");
    assert_true(rpc_request_cancel(first));
    expect_answer(-ECANCELED, "");
    assert_int_equal(runner.count, 0);
}

static json_t *
advance_twice(void *arg)
{
    (void)arg;
    return json_pack("{s:b}", "late", ++seen.polls > 1);
}

/* Timers fire in order, so a poll always precedes the deadline that the previous one has set. */
static void
deadline_counts_time_without_progress(void **state)
{
    (void)state;
    begin((struct run_config){ .idle_ms = 600, .thread = { work, open_gate, advance_twice } });
    expect_answer(-ETIMEDOUT, "without progress");
    assert_true(seen.polls >= 3);
}

static void
hung_thread_is_abandoned(void **state)
{
    const struct run_config config = { .thread = { work, .drop = drop } };
    (void)state;
    begin(config);
    await(&seen.reports);
    runner_stop(&runner);
    expect_answer(BOT_EUNKNOWN, "stopping");
    assert_int_equal(sem_trywait(&dropped), -1);
    sem_post(&gate);
    sem_wait(&dropped);
    assert_int_equal(seen.late_step, -ESHUTDOWN);
    assert_false(begin(config));
    expect_answer(-ESHUTDOWN, "stopping");
}

static void
stop_may_meet_a_thread_anywhere(void **state)
{
    for (unsigned round = 0; round < 100; round++) {
        reset(state);
        sem_post(&gate);
        begin((struct run_config){ .thread = { work, .drop = drop } });
        if (round % 2)
            await(&seen.reports);
        usleep(round);
        runner_stop(&runner);
        assert_int_equal(seen.answers, 1);
        if (seen.error == BOT_EUNKNOWN)
            sem_wait(&dropped);
    }
    assert_int_equal(sem_trywait(&dropped), -1);
}

static void
begin_script(const char *script, struct run_config config)
{
    char path[PATH_MAX];
    json_auto_t *args = json_pack("{s:i}", "value", 7);
    snprintf(path, sizeof path, "%s/botella-convert", folder);
    assert_int_equal(file_replace_unsynced(path, script, strlen(script), 0700), 0);
    config.process.helper = HELPER_CONVERT;
    config.process.args = args;
    begin(config);
}

static void
process_ends_in_any_way(void **state)
{
    static const struct {
        const char *call, *script;
        int error;
        const char *words;
    } cases[] = {
        { "x", SCRIPT "say '\"result\":{\"value\":7}'", 0, "" },
        { "x", SCRIPT "say '\"result\":{\"value\":7}'; exec sleep 100", 0, "" },
        { "x", SCRIPT "kill -9 $$", BOT_EUNKNOWN, "exited unexpectedly: killed by signal 9" },
        { "x", SCRIPT "read -r <&3 & exit 3", BOT_EUNKNOWN, "status 3" },
        { "x", "#!/missing\n", -ENOENT, "cannot start botella-convert" },
        { NULL, "#!/bin/sh\ncat <&3 >&4", 0, "" },
        { NULL, "#!/bin/sh\necho '{\"error\":\"no route\"}' >&4", -EIO, "no route" },
        { NULL, "#!/bin/sh\necho '{' >&4", BOT_EUNKNOWN, "exited unexpectedly" },
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        begin_script(cases[i].script, (struct run_config){ .process.call = cases[i].call });
        expect_answer(cases[i].error, cases[i].words);
        assert_int_equal(seen.value, cases[i].error ? 0 : 7);
    }
    begin_script("#!/bin/sh\nexec sleep 100", (struct run_config){ .idle_ms = 1 });
    expect_answer(BOT_EUNKNOWN, "timed out");
    for (siginfo_t info; waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0;)
        clock_sleep_ms(1); /* until no child is left, not even a zombie */
}

static void
deadline_of_a_process(void **state)
{
    struct run_config config = {
        .idle_ms = 1, .process = { .call = "x", .watches_socket = true, .grace_ms = 100000 }
    };
    (void)state;
    begin_script(SCRIPT "read -r <&3; say '\"result\":{}'", config);
    expect_answer(-ETIMEDOUT, "without progress");
}

static json_t *
announce_wait(void *arg)
{
    if (++seen.polls == 4)
        sem_post(&gate);
    (void)arg;
    return json_pack("{s:i}", "wait_ms", 600000);
}

static void
announced_wait_extends_the_deadline(void **state)
{
    (void)state;
    begin((struct run_config){ .idle_ms = 600, .thread = { work, open_gate, announce_wait } });
    expect_answer(-ECANCELED, ""); /* what 'work' returns, instead of -ETIMEDOUT */
    assert_true(seen.polls >= 4);
}

static void
process_is_cancelled_or_stopped(void **state)
{
    const char *deaf = SCRIPT "trap '' TERM; say '\"progress\":{}'; exec sleep 100";
    (void)state;
    begin_script(deaf, (struct run_config){ .process.call = "x" });
    await(&seen.reports);
    rpc_request_cancel(seen.request);
    expect_answer(-ECANCELED, "cancelled");

    /* Work that completes in spite of the cancellation is reported as done. */
    begin_script(SCRIPT "say '\"progress\":{}'; read -r <&3; say '\"result\":{}'",
                 (struct run_config){
                     .process = { .call = "x", .watches_socket = true, .grace_ms = 100000 } });
    await(&seen.reports);
    rpc_request_cancel(seen.request);
    expect_answer(0, "");

    begin_script(deaf, (struct run_config){ .process.call = "x" });
    await(&seen.reports);
    runner_stop(&runner);
    expect_answer(-ECANCELED, "stopping");
}

int
main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(thread_is_limited_and_cancelled, reset),
        cmocka_unit_test_setup(deadline_counts_time_without_progress, reset),
        cmocka_unit_test_setup(hung_thread_is_abandoned, reset),
        cmocka_unit_test_setup(stop_may_meet_a_thread_anywhere, reset),
        cmocka_unit_test_setup(process_ends_in_any_way, reset),
        cmocka_unit_test_setup(process_is_cancelled_or_stopped, reset),
        cmocka_unit_test_setup(deadline_of_a_process, reset),
        cmocka_unit_test_setup(announced_wait_extends_the_deadline, reset),
    };
    /* Helpers are found beside the program, so a copy of it runs in a temporary folder. */
    if (argc < 2)
        return execl(
            "/bin/sh", "sh", "-ec",
            "d=$(mktemp -d); trap 'rm -r \"$d\"' EXIT; cp \"$0\" \"$d/t\"; \"$d/t\" \"$d\"",
            argv[0], NULL);
    folder = argv[1];
    alarm(90);
    sem_init(&gate, 0, 0);
    sem_init(&dropped, 0, 0);
    loop = qb_loop_create();
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    qb_loop_destroy(loop);
    return failed;
}
