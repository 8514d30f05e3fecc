/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/worker/job.h"

#include "api/args.h"
#include "backup/jobs/hook.h"
#include "backup/immutable.h"
#include "backup/target/url.h"
#include "base/array_time.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/quantity.h"
#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>

#define REPORT_MS 500
#define RESUME_BUSY_MS 3600000 /* for a move or a migration to end */
#define RESUME_MS 30000        /* for a guest that has changed its volume to be found again */
#define INSIST_MS 120000
#define INSIST_PAUSE_MS 500
#define GUARD_WAIT_MS 2000
#define GUESTS_AT_ONCE 500
#define REPORTS_BYTES_MAX (RPC_LINE_MAX - (64U << 10))

int
backup_job_pause(struct backup_job *job, unsigned ms)
{
    clock_sleep_ms(ms);
    return op_serve_cancelled() ? backup_fail(&job->why, -ECANCELED, "cancelled") : 0;
}

/* --- arguments -------------------------------------------------------------------------------- */

const char *
backup_job_text(const struct backup_job *job, const char *key)
{
    return rpc_args_text(job->op.args, key);
}

const char *
backup_job_host(const struct backup_job *job)
{
    return json_str(job->context, "host");
}

struct backup_query
backup_job_query(const struct backup_job *job)
{
    return (struct backup_query){
        .guest = backup_job_text(job, "guest"),
        .session = backup_job_text(job, "session"),
        .at = backup_job_text(job, "at"),
    };
}

/* --- progress and results --------------------------------------------------------------------- */

static void
on_store_progress(void *arg, uint64_t done, uint64_t total)
{
    struct backup_job *job = arg;
    if (!total || clock_now_ms() - job->reported_ms < REPORT_MS)
        return;

    job->reported_ms = clock_now_ms();
    op_progress(&job->op,
                json_pack("{s:o, s:I, s:I}", "text", rpc_json_text(job->activity), "done_bytes",
                          (json_int_t)done, "total_bytes", (json_int_t)total));
}

void
backup_job_activity(struct backup_job *job, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    vsnprintf(job->activity, sizeof job->activity, format, list);
    va_end(list);

    op_progress(&job->op, json_pack("{s:o}", "text", rpc_json_text(job->activity)));
}

void
backup_job_wait(struct backup_job *job, uint64_t limit_ms)
{
    op_progress(&job->op, json_pack("{s:o, s:I}", "text", rpc_json_text(job->activity), "wait_ms",
                                    (json_int_t)limit_ms));
}

void
backup_job_outcome(const struct backup_job *job, json_t *report, int error)
{
    json_object_set_new(report, "ok", json_boolean(!error));
    if (!error)
        return;

    json_object_set_new(report, "error", rpc_json_text(job->why.text));
    json_object_set_new(report, "error_number", json_integer(error));
}

/* Drops reports, good ones first, until the rest fits an answer.  Returns how many. */
static size_t
shorten(json_t *reports)
{
    size_t size = json_dumpb(reports, NULL, 0, JSON_COMPACT);
    size_t before = json_array_size(reports);

    for (int round = 0; round < 2; round++) {
        bool spares_failures = round == 0;
        for (size_t i = 0; size > REPORTS_BYTES_MAX && i < json_array_size(reports);) {
            const json_t *report = json_array_get(reports, i);
            if (spares_failures && !json_flag(report, "ok")) {
                i++;
                continue;
            }
            size -= json_dumpb(report, NULL, 0, JSON_COMPACT);
            json_array_remove(reports, i);
        }
    }

    return before - json_array_size(reports);
}

void
backup_job_summarize(struct backup_job *job, const char *key, json_t *reports, const char *what)
{
    const json_t *first_failure = NULL;
    size_t count = json_array_size(reports);
    size_t failed = 0;

    for (size_t i = 0; i < count; i++) {
        const json_t *report = json_array_get(reports, i);
        if (json_flag(report, "ok"))
            continue;
        if (!first_failure)
            first_failure = report;
        failed++;
    }
    json_object_set_new(job->op.result, "ok", json_integer((json_int_t)(count - failed)));
    json_object_set_new(job->op.result, "failed", json_integer((json_int_t)failed));

    if (first_failure && what) {
        struct target_error message;
        char share[120] = "";
        /* A refusal of one among several is no refusal of the whole. */
        int error = count == 1 ? (int)json_number(first_failure, "error_number") : -EIO;
        if (count > 1)
            snprintf(share, sizeof share, "%zu of %zu %s; ", failed, count, what);
        backup_fail(&message, error, "%s%s: %s", share, json_text(first_failure, "guest"),
                    json_text(first_failure, "error"));
        api_set_incomplete(job->op.result, error, message.text);
    }
    if (op_serve_cancelled())
        api_set_incomplete(job->op.result, -ECANCELED, "cancelled");

    size_t omitted = shorten(reports);
    if (omitted)
        json_object_set_new(job->op.result, "omitted", json_integer((json_int_t)omitted));
    json_object_set_new(job->op.result, key, reports);
}

/* --- targets ---------------------------------------------------------------------------------- */

static void
on_retry(void *arg, const char *text)
{
    const struct backup_job *job = arg;
    fprintf(stderr, "botella-backup: %s\n", text);
    op_progress(&job->op, json_pack("{s:o}", "text", rpc_json_text(text)));
}

int
backup_job_retry(struct backup_job *job, const char *retry_for, struct target_retry *ret_retry)
{
    *ret_retry =
        (struct target_retry){ .cancelled = op_serve_cancelled, .report = on_retry, .arg = job };

    if (!job->is_query && !target_retry_parse(retry_for, ret_retry))
        return backup_fail(&job->why, -EINVAL, "retry-for must be " TARGET_RETRY_RULE);
    if (job->has_waited)
        ret_retry->open_ms = 0;
    return 0;
}

int64_t
backup_job_lock_for(const struct backup_job *job)
{
    const char *text = backup_job_text(job, "lock_for");
    int64_t seconds;
    if (!text || !target_lock_for_parse(text, &seconds))
        return 0;
    return seconds;
}

int
backup_job_lock_point(struct backup_job *job, struct backup_store *store, struct backup_lock *lock,
                      const char *folder, const char *id, json_t *report)
{
    int64_t duration_s = backup_job_lock_for(job);
    if (!duration_s)
        return 0;

    int64_t until_s;
    backup_job_activity(job, "locking %s", id);
    int error = backup_make_immutable(store, lock, folder, id, duration_s, &until_s, &job->why);
    if (error)
        return error;

    json_object_set_new(report, "locked_until_ms", json_integer(until_s * 1000));
    return 0;
}

int
backup_job_store(struct backup_job *job, const char *url_key, const char *credentials_key,
                 struct backup_store **ret_store)
{
    const char *bwlimit = backup_job_text(job, "bwlimit");
    /* The second target of a copy has its own credentials and key. */
    bool is_second = strcmp(credentials_key, "credentials") != 0;
    struct backup_store_config config = {
        .url = json_str(job->op.args, url_key),
        .credentials = backup_job_text(job, credentials_key),
        .key_file = backup_job_text(job, is_second ? "to_key_file" : "key_file"),
        .cancel = &job->op.cancelled,
        .progress = on_store_progress,
        .arg = job,
    };

    if (bwlimit && !quantity_bwlimit(bwlimit, &config.bwlimit))
        return backup_fail(&job->why, -EINVAL,
                           "bwlimit \"%.64s\": expected bytes per second, at least 64K, such as 5M",
                           bwlimit);
    if ((config.credentials && config.credentials[0] != '/') ||
        (config.key_file && config.key_file[0] != '/'))
        return backup_fail(&job->why, -EINVAL, "credentials and key files need an absolute path");
    if (backup_job_text(job, "lock_for") && !backup_job_lock_for(job))
        return backup_fail(&job->why, -EINVAL, "lock-for must be " TARGET_LOCK_RULE);

    int error = backup_job_retry(job, backup_job_text(job, "retry_for"), &config.retry);
    if (!error)
        error = backup_store_open(&config, ret_store, &job->why);
    job->has_waited = error == -ENOTCONN || error == -ETIMEDOUT;
    if (error)
        return error;

    bool must_retain = backup_job_lock_for(job) && strcmp(url_key, "to") == 0;
    if (must_retain && !target_can_retain((*ret_store)->target)) {
        backup_store_close(*ret_store);
        *ret_store = NULL;
        return backup_fail(&job->why, BOT_ECONFIG,
                           "lock-for needs an S3 bucket with Object Lock, and %s is none",
                           config.url);
    }
    return 0;
}

int
backup_job_store_at(struct backup_job *job, const json_t *access, struct backup_store **ret_store)
{
    const struct backup_store_config config = {
        .url = json_str(access, "url"),
        .credentials = rpc_args_text(access, "credentials"),
        .key_file = rpc_args_text(access, "key_file"),
        .cancel = &job->op.cancelled,
        .progress = on_store_progress,
        .arg = job,
        .retry = { .cancelled = op_serve_cancelled },
    };
    return backup_store_open(&config, ret_store, &job->why);
}

int
backup_job_admit(struct backup_job *job, const char *zone)
{
    const json_t *refusals = json_object_get(job->context, "refusals");
    const json_t *why = json_object_get(refusals, zone ? zone : BACKUP_CLUSTER_NAME);

    /* Only managers may read a zone that has no hosts. */
    if (!why)
        why = json_object_get(refusals, BACKUP_CLUSTER_NAME);
    if (json_is_string(why))
        return backup_fail(&job->why, BOT_EREFUSED, "%s", json_string_value(why));
    return 0;
}

/* Returns the locked descriptor, or a negative error. */
static int
take_guard(const char *directory, const char *key)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/.backup-locks", directory);
    if (mkdir(path, 0700) && errno != EEXIST)
        return -errno;

    snprintf(path, sizeof path, "%s/.backup-locks/%s", directory, key);
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return -errno;

    /* Other hosts see the lock of a process for a moment after its exit. */
    uint64_t until_ms = array_time_ms() + GUARD_WAIT_MS;
    while (flock(fd, LOCK_EX | LOCK_NB)) {
        int error = -errno;
        array_time_ask_fd(fd);
        if (error != -EWOULDBLOCK || array_time_ms() >= until_ms) {
            close(fd);
            return error;
        }
        clock_sleep_ms(100);
    }
    return fd;
}

struct guard_search {
    const struct op *op;
    char key[BACKUP_HASH_TEXT_SIZE]; /* stands for the target and the folder */
};

/* Another's guard is "VOLUME-UUID/KEY".  It may be on a volume other than ours, as the guest may
 * have moved since its backup died. */
static bool
can_take_guard(void *arg, const char *guard)
{
    const struct guard_search *search = arg;
    char uuid[37], expected[128];

    snprintf(uuid, sizeof uuid, "%.36s", guard);
    const struct volume_ref *volume = op_volume(search->op, uuid);
    if (!volume)
        return false;

    snprintf(expected, sizeof expected, "%.36s/%s", volume->uuid, search->key);
    if (strcmp(guard, expected) != 0)
        return false;

    CLEANUP_CLOSE int fd = take_guard(volume->mount_point, search->key);
    return fd >= 0;
}

int
backup_job_claim(struct backup_job *job, struct backup_store *store, const char *folder,
                 const char *purpose, const struct volume_ref *volume,
                 struct backup_claim *ret_claim)
{
    /* The first guard is on this host, the second on the volume. */
    const char *const directories[] = { json_str(job->context, "run_dir"),
                                        volume ? volume->mount_point : NULL };
    const char *const owners[] = { json_str(job->context, "host_uuid"),
                                   volume ? volume->uuid : NULL };
    struct guard_search search = { .op = &job->op };
    struct backup_holder holder = {
        .host = backup_job_host(job),
        .purpose = purpose,
        .can_take = can_take_guard,
        .arg = &search,
    };
    *ret_claim = (struct backup_claim){ .guard_fds = { -1, -1 } };

    char place[2 * PATH_MAX];
    uint8_t hash[BACKUP_HASH_BYTES];
    char *key = search.key;
    snprintf(place, sizeof place, "%s\n%s", target_name(store->target), folder);
    backup_hash(place, strlen(place), hash);
    text_hex(hash, sizeof hash / 2, key);

    char guards[BACKUP_GUARDS_MAX][128];
    for (unsigned i = 0; i < BACKUP_GUARDS_MAX && directories[i]; i++) {
        int fd = take_guard(directories[i], key);
        if (fd == -EWOULDBLOCK)
            return backup_fail(&job->why, BOT_ELOCKED,
                               "another backup, prune or copy is using %s; see botella tasks",
                               folder);

        /* If the volume fails, this host may be about to die.  Without that guard it would leave a
         * lock that no other host can remove before it is stale. */
        bool volume_fails = i > 0 && fd < 0 && fd != -ENOSPC && fd != -EROFS;
        if (volume_fails && strcmp(purpose, "backup") == 0)
            return backup_fail(&job->why, fd, "cannot lock a file in %s/.backup-locks: %s",
                               directories[i], bot_strerror(fd));
        if (fd < 0)
            continue; /* the lock holds without it */

        ret_claim->guard_fds[i] = fd;
        snprintf(guards[i], sizeof guards[i], "%.36s/%s", owners[i], key);
        holder.guards[i] = guards[i];
    }

    return backup_lock_take(store, folder, &holder, &ret_claim->lock, &job->why);
}

void
backup_job_release(struct backup_claim *claim)
{
    backup_lock_release(claim->lock);
    for (unsigned i = 0; i < BACKUP_GUARDS_MAX; i++) {
        if (claim->guard_fds[i] < 0)
            continue;
        flock(claim->guard_fds[i], LOCK_UN);
        close(claim->guard_fds[i]);
    }
}

/* --- hooks ------------------------------------------------------------------------------------ */

static bool
is_cancelled(void *data)
{
    (void)data;
    return op_serve_cancelled();
}

int
backup_job_hook(struct backup_job *job, const char *name, const char *program, int64_t timeout_ms)
{
    if (!program)
        return 0;

    backup_job_activity(job, "running the %s", name);
    backup_job_wait(job, (uint64_t)timeout_ms);

    /* Hooks get "-" for what is missing, such as the job of a backup that was started by hand. */
    const json_t *outcome = job->op.result;
    const char *state = json_str(outcome, "state");
    json_t *environment =
        json_pack("{s:s, s:s, s:s, s:s}", "BOTELLA_JOB", text_or_dash(json_str(outcome, "job")),
                  "BOTELLA_TARGET", text_or_dash(json_str(outcome, "target")), "BOTELLA_SESSION",
                  text_or_dash(json_str(outcome, "session")), "BOTELLA_STATE", state);
    struct hook hook = {
        .program = program,
        .input = outcome,
        .environment = environment,
        .timeout_ms = timeout_ms,
        /* The hook that follows a cancellation must run to its end. */
        .cancelled = strcmp(state, "cancelled") == 0 ? NULL : is_cancelled,
    };
    int error = hook_run(&hook, &job->why);
    json_decref(environment);

    if (*hook.output)
        json_object_set_new(json_object_get(outcome, "hooks"), name, rpc_json_text(hook.output));
    if (error)
        return backup_fail(&job->why, error, "%s: %s", name, job->why.text);
    return 0;
}

/* --- calls to botellad ------------------------------------------------------------------------ */

/* Follows a call that botellad runs as a task, so that it can be cancelled with the job. */
struct follower {
    struct backup_job *job;
    bool cleans_up; /* the call was made after the job was cancelled */
    char task[96];  /* "": not known yet, or already cancelled */
};

static int
connect_daemon(const struct backup_job *job, struct rpc_client **ret_client)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/botellad.sock", json_str(job->context, "run_dir"));
    return rpc_client_open(path, ret_client);
}

static void
pass_on_cancel(void *data)
{
    struct follower *follower = data;
    uint64_t count;
    (void)!read(op_serve_cancel_fd(), &count, sizeof count);
    if (!op_serve_cancelled() || follower->cleans_up || !follower->task[0])
        return;

    /* The job's own connection is waiting for the task's answer. */
    struct rpc_client *client;
    if (connect_daemon(follower->job, &client))
        return;

    json_t *args = json_pack("{s:s, s:b}", "task", follower->task, "no_wait", true);
    json_t *result;
    if (!rpc_client_call(client, "task.cancel", args, 0, NULL, &result))
        json_decref(result);
    rpc_client_close(client);
    follower->task[0] = '\0';
}

static void
on_call_progress(void *data, json_t *progress)
{
    struct follower *follower = data;
    if (rpc_args_text(progress, "task")) {
        snprintf(follower->task, sizeof follower->task, "%s", rpc_args_text(progress, "task"));
        pass_on_cancel(follower);
    } else if (rpc_args_text(progress, "text")) {
        op_progress(&follower->job->op, json_incref(progress));
    }
}

static void
on_slow(void *data, uint64_t latency_ms)
{
    (void)data;
    array_time_report(latency_ms);
}

int
backup_job_call(struct backup_job *job, const char *call, json_t *args, json_t **ret_result)
{
    struct follower follower = { .job = job, .cleans_up = op_serve_cancelled() };
    const struct rpc_client_hooks hooks = {
        .progress = on_call_progress,
        .ready = pass_on_cancel,
        .fd = op_serve_cancel_fd(),
        .data = &follower,
        .slow = on_slow,
    };

    int error = job->client ? 0 : connect_daemon(job, &job->client);
    if (error) {
        json_decref(args);
        return backup_fail(&job->why, -ENOTCONN, "cannot reach botellad: %s", bot_strerror(error));
    }

    json_t *result;
    error = rpc_client_call(job->client, call, args, 0, &hooks, &result);
    if (error)
        return backup_fail(&job->why, error, "%s", rpc_client_message(job->client));

    if (ret_result)
        *ret_result = result;
    else
        json_decref(result);
    return 0;
}

int
backup_job_insist(struct backup_job *job, const char *call, json_t *args, json_t **ret_result)
{
    uint64_t until_ms = array_time_ms() + INSIST_MS;
    int error;

    for (;;) {
        error = backup_job_call(job, call, json_incref(args), ret_result);
        bool may_pass = error == BOT_ELOCKED || error == -ENOTCONN || error == -EAGAIN;
        if (!may_pass || array_time_ms() >= until_ms || op_serve_cancelled())
            break;
        clock_sleep_ms(INSIST_PAUSE_MS);
    }

    json_decref(args);
    return error;
}

/* A move or a migration that has found the guest paused leaves it so, and refuses a resume until it
 * ends.  A cancellation does not end the wait: botellad's undo takes over if we are killed. */
int
backup_job_resume(struct backup_job *job, json_t *args)
{
    json_auto_t *guest = args;
    uint64_t began_ms = array_time_ms();

    for (;;) {
        int error = backup_job_insist(job, "guest.resume", json_incref(guest), NULL);
        uint64_t patience_ms = error == -EBUSY ? RESUME_BUSY_MS : RESUME_MS;
        if (!error || error == BOT_ENOTRUNNING || array_time_ms() - began_ms >= patience_ms)
            return error;
        clock_sleep_ms(INSIST_PAUSE_MS);
    }
}

int
backup_job_guests(struct backup_job *job, json_t **ret_guests)
{
    json_t *guests = json_array();

    for (size_t count = GUESTS_AT_ONCE; count == GUESTS_AT_ONCE;) {
        json_t *args = json_pack("{s:I, s:i}", "offset", (json_int_t)json_array_size(guests),
                                 "limit", GUESTS_AT_ONCE);
        json_t *page = NULL;
        int error = backup_job_call(job, "guest.list", args, &page);
        if (error) {
            json_decref(guests);
            return error;
        }

        count = json_array_size(page);
        json_array_extend(guests, page);
        json_decref(page);
    }

    *ret_guests = guests;
    return 0;
}

/* --- the undo record -------------------------------------------------------------------------- */

int
backup_job_record_undo(struct backup_job *job, const char *volume, json_t *calls)
{
    const char *path = json_str(job->context, "undo");
    json_t *record = json_pack("{s:s, s:o}", "volume", volume, "calls", calls);
    CLEANUP_FREE char *text = json_dumps(record, 0);
    json_decref(record);

    int error = text ? file_replace(path, text, strlen(text), 0600) : -ENOMEM;
    if (error)
        return backup_fail(&job->why, error, "%s: %s", path, bot_strerror(error));
    return 0;
}

void
backup_job_forget_undo(struct backup_job *job)
{
    (void)!file_remove(json_str(job->context, "undo"));
}

void
backup_job_defer_undo(struct backup_job *job)
{
    const char *path = json_str(job->context, "undo");
    char other[PATH_MAX];
    snprintf(other, sizeof other, "%s-%llu", path, (unsigned long long)clock_now_ns());
    rename(path, other);
}
