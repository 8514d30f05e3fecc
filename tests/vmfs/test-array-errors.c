/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * No volume fails silently.  Each answer of an array meets each kind of request, once and for a
 * long time, on two hosts with real locks and heartbeats.  There are two good ends:
 *
 *      resumes     the cause is on record while it lasts, and the work completes afterwards
 *      gives up    the host says why, the other one recovers it, and both can work again
 *
 * In both, what was synced can be read on the other host, and fsck finds nothing.  The cases mostly
 * wait, so several run at once, each in a process.  Without --all, only a sample runs.
 */
#include "tests/test.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "lock/lockspace_private.h"
#include "lun/backend.h"
#include "lun/cdb.h"
#include "lun/filter/filter.h"
#include "lun/reply.h"
#include "tests/lun/memory.h"
#include "vmfs/fsck/fsck.h"
#include "vmfs/meta/journal_private.h"
#include "vmfs/pool.h"
#include "vmfs/vmfs.h"
#include "vmfs/volume/mkfs.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uuid/uuid.h>

#define BLOCK 4096
#define DATA "guest data"
#define HANG_S 120
#define AT_ONCE 6
#define NO_REPLY 0xff

/* --- the table ------------------------------------------------------------------------------- */

static const struct answer {
    const char *name;
    uint8_t status, key;
    uint16_t ascq;
    const char *cause; /* part of what the alarm says */
} answers[] = {
    { "no space", 0x02, 0x7, 0x2707, "pool is full (sense 07/27/07)" },
    { "LIO", 0x02, 0x2, 0x0800, "LIO reports a full pool" },
    { "unreadable", 0x02, 0x3, 0x1100, "medium error (sense 03/11/00)" },
    { "unwritable", 0x02, 0x3, 0x0c00, "medium error (sense 03/0c/00)" },
    { "hardware", 0x02, 0x4, 0x4400, "hardware error" },
    { "protected", 0x02, 0x7, 0x2700, "write protected" },
    { "offline", 0x02, 0x2, 0x0403, "not ready (sense 02/04/03)" },
    { "starting", 0x02, 0x2, 0x0401, "not ready (sense 02/04/01)" },
    { "standby", 0x02, 0x2, 0x040b, "not ready (sense 02/04/0b)" },
    { "aborted", 0x02, 0xb, 0x4700, "aborted command" },
    { "bad field", 0x02, 0x5, 0x2400, "illegal request" },
    { "bad opcode", 0x02, 0x5, 0x2000, "illegal request" },
    { "shrunk", 0x02, 0x5, 0x2100, "out of range" },
    { "gone", 0x02, 0x5, 0x2500, "not mapped to this host" },
    { "vendor", 0x02, 0x9, 0x8000, "check condition (sense 09/80/00)" },
    { "busy", 0x08, 0, 0, "busy" },
    { "queue full", 0x28, 0, 0, "task set full" },
    { "conflict", 0x18, 0, 0, "reservation conflict" },
    { "timeout", NO_REPLY, 0, 0, "timed out" },
};

enum request {
    DATA_READ,
    METADATA_READ,
    LOCK_READ,
    HEARTBEAT_READ,
    KEYS_READ,
    DATA_WRITE, /* the first that changes something */
    JOURNAL_WRITE,
    METADATA_WRITE,
    LOCK_WRITE,
    FLUSH,
    HEARTBEAT_WRITE,
    ALL_HEARTBEATS, /* of both hosts */
    REQUESTS
};

static const char *const request_names[REQUESTS] = {
    "data read",  "metadata read", "lock read",       "heartbeat read",
    "keys read",  "data write",    "journal write",   "metadata write",
    "lock write", "flush",         "heartbeat write", "all heartbeats",
};

enum duration { ONCE, LASTING, BEYOND_LIMIT /* of the mount option suspend= */, DURATIONS };
static const char *const duration_names[DURATIONS] = { "once", "lasting", "beyond the limit" };

struct row {
    const struct answer *answer;
    enum request request;
    enum duration duration;
};

enum end { RESUMES, GIVES_UP, EITHER };

static struct scsi_outcome
outcome_of(const struct answer *answer, enum lun_op op)
{
    return scsi_outcome_of(op, answer->status, answer->key, answer->ascq);
}

/* What lun/ reports when its own retries have not helped. */
static int
error_of(const struct answer *answer, enum lun_op op)
{
    struct scsi_outcome outcome = outcome_of(answer, op);
    if (answer->status == NO_REPLY)
        return lun_op_writes(op) || op == LUN_FLUSH ? BOT_EUNKNOWN : -ETIMEDOUT;
    if (outcome.kind == SCSI_ABORTED)
        return op == LUN_CAW ? BOT_EUNKNOWN : -ETIMEDOUT;
    return outcome.kind == SCSI_FAILED ? outcome.error : -EBUSY;
}

static bool
is_metadata_write(const struct row *row)
{
    return row->request == JOURNAL_WRITE || row->request == METADATA_WRITE;
}

static enum end
end_of(const struct row *row)
{
    int error = error_of(row->answer, row->request == FLUSH ? LUN_FLUSH : LUN_WRITE);
    if (error == BOT_ERESERVED && row->request >= DATA_WRITE)
        return GIVES_UP;
    /* It depends on whose flush it is, and on whether the array may have dropped a write. */
    if (row->request == FLUSH && (error == -EIO || error == -ENOSPC || error == BOT_EUNKNOWN))
        return EITHER;
    if (row->duration == ONCE)
        return RESUMES;
    if (row->request == HEARTBEAT_WRITE || row->duration == BEYOND_LIMIT)
        return GIVES_UP;
    return is_metadata_write(row) && error == BOT_EUNKNOWN ? GIVES_UP : RESUMES;
}

static bool
exists(const struct row *row)
{
    if (row->duration == BEYOND_LIMIT)
        return is_metadata_write(row) && error_of(row->answer, LUN_WRITE) != -ENOSPC;
    return row->duration == LASTING || row->request != ALL_HEARTBEATS;
}

/* --- one case, in its own process ------------------------------------------------------------ */

struct host {
    struct filter filter; /* first */
    unsigned number;
    struct vmfs_volume *vol;
    struct vmfs_inode *root;
    _Atomic int lost;
    char lost_why[256];
};

static struct row row;
static struct memory_store *store;
static _Atomic bool armed, worked;
static _Atomic unsigned hits;
static _Atomic int work_error;
static _Atomic uint64_t data_offset;
static struct journal_place journal;

static void
check(bool holds, const char *what, int line)
{
    if (holds)
        return;
    fprintf(stderr, "%s, %s, %s: line %d: %s\n", row.answer->name, request_names[row.request],
            duration_names[row.duration], line, what);
    _exit(1);
}

#define CHECK(condition) check(condition, #condition, __LINE__)
#define WAIT_FOR(condition)                                                                        \
    for (uint64_t until_ms = clock_now_ms() + HANG_S * 1000 / 2; !(condition); clock_sleep_ms(10)) \
    check(clock_now_ms() < until_ms, #condition, __LINE__)

static bool
holds_data(const struct lun_io *io)
{
    return io->op == LUN_WRITE && io->iovcnt > 0 && !memcmp(io->iov[0].iov_base, DATA, sizeof DATA);
}

static enum request
request_of(const struct lun_io *io)
{
    bool slots = io->offset >= VMFS_STATE_OFFSET && io->offset < VMFS_SLOT_OFFSET;
    switch (io->op) {
    case LUN_READ:
        if (slots)
            return HEARTBEAT_READ;
        if (io->offset == data_offset)
            return DATA_READ;
        return io->iov[0].iov_len < BLOCK ? LOCK_READ : METADATA_READ;
    case LUN_WRITE:
        if (slots)
            return row.request == ALL_HEARTBEATS ? ALL_HEARTBEATS : HEARTBEAT_WRITE;
        if (io->offset - journal.offset < journal.bytes)
            return JOURNAL_WRITE;
        return holds_data(io) ? DATA_WRITE : METADATA_WRITE;
    case LUN_CAW:
        return LOCK_WRITE;
    case LUN_FLUSH:
        return FLUSH;
    case LUN_PR_READ_KEYS:
        return KEYS_READ;
    default:
        return REQUESTS;
    }
}

/* As a medium error does, a fault of guest data stays with one block. */
static bool
is_hit(const struct host *host, const struct lun_io *io)
{
    if (!armed || request_of(io) != row.request)
        return false;
    if (row.request == DATA_WRITE && ((const char *)io->iov[0].iov_base)[sizeof DATA] != 'n')
        return false;
    if (host->number != 0 && row.request != ALL_HEARTBEATS)
        return false;
    return atomic_fetch_add(&hits, 1) == 0 || row.duration != ONCE;
}

static void
submit(struct filter *filter, struct filter_io *io)
{
    const struct host *host = (struct host *)filter;
    const struct answer *answer = row.answer;
    enum lun_op op = io->lower.op;
    if (holds_data(&io->lower) && !data_offset)
        data_offset = io->lower.offset;
    if (!is_hit(host, &io->lower)) {
        filter_pass(io);
        return;
    }
    if (answer->status != NO_REPLY)
        io->lower.reply = lun_reply(answer->status, answer->key, answer->ascq);
    if (outcome_of(answer, op).events & 1u << LUN_EVENT_WRITES_LOST)
        ls_queue_event_data(host->vol->ls, LUN_EVENT_WRITES_LOST, 0);
    filter_finish(io, error_of(answer, op));
}

static void
on_lost(void *arg, int error, const char *why)
{
    struct host *host = arg;
    snprintf(host->lost_why, sizeof host->lost_why, "%s", why);
    host->lost = error;
}

static struct host *
host_up(unsigned number)
{
    static const struct filter_ops ops = { .name = "array", .submit = submit };
    static const struct vmfs_watch watch = { .lost = on_lost };
    struct host *host = calloc(1, sizeof *host);
    struct vmfs_mount_options options = { .host_name = "test", .watch = &watch, .arg = host };
    struct lun *memory;
    char id[UUID_STR_LEN], why[256];
    CHECK(host != NULL);
    memset(options.host_uuid, (int)number + 1, sizeof options.host_uuid);
    uuid_unparse_lower(options.host_uuid, id);
    CHECK(memory_lun_open(store, &(struct lun_options){ .host_id = id }, &memory) == 0);
    filter_init(&host->filter, &ops, memory);
    host->number = number;
    CHECK(vmfs_mount(&host->filter.lun, &options, &host->vol, why, sizeof why) == 0);
    host->vol->ls->landing_ms = 50;
    host->vol->ls->patience_ms = 3000;
    bool limited = row.duration == BEYOND_LIMIT && number == 0;
    lockspace_ride_through(host->vol->ls, limited ? 2000 : LOCKSPACE_FOREVER);
    CHECK(vmfs_inode_get(host->vol, vmfs_root(host->vol), 0, &host->root) == 0);
    return host;
}

static void
host_down(struct host *host)
{
    vmfs_inode_put(host->root);
    CHECK(vmfs_unmount(host->vol) == 0 || host->lost);
    lun_close(&host->filter.lun);
}

static void
fill(uint8_t block[BLOCK], char mark)
{
    memset(block, mark, BLOCK);
    memcpy(block, DATA, sizeof DATA);
}

/* Writes block 'n' of a file, and syncs it. */
static int
put(struct host *host, const char *name, unsigned n, char mark)
{
    uint8_t block[BLOCK] __attribute__((aligned(BLOCK)));
    struct vmfs_inode *file;
    int error = vmfs_lookup(host->root, name, &file);
    if (error == -ENOENT)
        error = vmfs_make(host->root, name, &(struct vmfs_new){ .mode = S_IFREG | 0600 }, &file);
    if (error)
        return error;
    fill(block, mark);
    ssize_t size = vmfs_write(file, (uint64_t)n * BLOCK, block, BLOCK);
    error = size < 0 ? (int)size : vmfs_fsync(file, false);
    vmfs_inode_put(file);
    return error;
}

static int
get(struct host *host, const char *name, unsigned n, char mark)
{
    uint8_t block[BLOCK] __attribute__((aligned(BLOCK))), expected[BLOCK];
    struct vmfs_inode *file;
    int error = vmfs_lookup(host->root, name, &file);
    if (error)
        return error;
    ssize_t size = vmfs_read(file, (uint64_t)n * BLOCK, block, BLOCK);
    vmfs_inode_put(file);
    fill(expected, mark);
    CHECK(size < 0 || (size == BLOCK && !memcmp(block, expected, BLOCK)));
    return size < 0 ? (int)size : 0;
}

static _Atomic bool synced;

/* Needs every kind of request.  After an error it tries again, as a paused guest does. */
static void *
work(void *arg)
{
    struct host *host = arg;
    while (!worked && !host->lost) {
        int error = get(host, "disk", 0, 'o');
        if (!error)
            error = put(host, "disk", 100, 'n');
        synced = synced || !error;
        if (!error)
            error = vmfs_checkpoint(host->vol, NULL);
        worked = !error;
        if (error) {
            work_error = error;
            clock_sleep_ms(50);
        }
    }
    return NULL;
}

static bool
names_cause(struct host *host)
{
    struct lockspace_fault fault;
    return lockspace_last_fault(host->vol->ls, false, &fault) &&
           strstr(fault.why, row.answer->cause);
}

/* What the host shows while the fault lasts. */
static void
watch_lasting(struct host *host)
{
    bool silence = row.answer->status == NO_REPLY;
    if (row.request == ALL_HEARTBEATS) {
        WAIT_FOR(lockspace_is_suspended(host->vol->ls));
        WAIT_FOR(silence || names_cause(host));
        return;
    }
    WAIT_FOR(host->lost || names_cause(host));
    if (row.request == JOURNAL_WRITE)
        WAIT_FOR(vmfs_pool_is_stalled(host->vol));
    if (row.request != HEARTBEAT_READ && row.request != KEYS_READ)
        CHECK(!worked);
    if (row.request == DATA_READ || row.request == DATA_WRITE) {
        WAIT_FOR(work_error != 0);
        CHECK(put(host, "other", 1, 'b') == 0 && get(host, "other", 1, 'b') == 0);
        CHECK(!vmfs_pool_is_stalled(host->vol));
    }
}

static void
format(void)
{
    const struct memory_options array = { .size_bytes = 1024 * VMFS_MIB, .volatile_cache = true };
    struct vmfs_mkfs_options options = { .label = "test", .slots = 4 };
    const struct vmfs_mkfs_verdict verdict = { .probed = true, .caw = true, .pr_type = 7 };
    struct vmfs_super super;
    struct lun *lun;
    struct lun_queue *queue;
    char why[256];
    CHECK(memory_store_create(&array, &store) == 0);
    CHECK(memory_lun_open(store, &(struct lun_options){ 0 }, &lun) == 0);
    CHECK(vmfs_mkfs_plan(&options, &lun->info, &verdict, &super, why, sizeof why) == 0);
    super.beat_interval_ms = 50;
    super.suspect_ms = 600;
    super.lease_ms = 1500;
    CHECK(lun_queue_open(lun, NULL, &queue) == 0);
    CHECK(vmfs_mkfs_write(lun, queue, &super) == 0);
    lun_queue_close(queue);
    lun_close(lun);
}

static void
tell_finding(void *arg, const struct fsck_finding *finding)
{
    (void)arg;
    if (finding->severity != FSCK_NOTE)
        fprintf(stderr, "fsck: %s\n", finding->text);
}

static void
check_volume(void)
{
    struct fsck_result result;
    struct lun *lun;
    struct lun_queue *queue;
    CHECK(memory_lun_open(store, &(struct lun_options){ 0 }, &lun) == 0);
    CHECK(lun_queue_open(lun, NULL, &queue) == 0);
    CHECK(vmfs_fsck(lun, queue, &(struct fsck_options){ .finding = tell_finding }, &result) == 0);
    CHECK(result.errors + result.leaks == 0);
    lun_queue_close(queue);
    lun_close(lun);
}

/* The other host takes over, and this one mounts the volume again. */
static struct host *
recover(struct host *host, struct host *other)
{
    struct lock_host life = lockspace_self(host->vol->ls);
    CHECK(host->lost_why[0] != '\0' && vmfs_check(host->vol) < 0);
    if (row.duration == BEYOND_LIMIT &&
        end_of(&(struct row){ row.answer, row.request, LASTING }) == RESUMES)
        CHECK(host->lost == BOT_ELEASE && strstr(host->lost_why, row.answer->cause));
    CHECK(put(host, "disk", 0, 'x') < 0);
    if (other->lost) {
        host_down(host);
        return host_up(0);
    }
    WAIT_FOR(!lockspace_is_alive(other->vol->ls, life));
    host_down(host);
    return host_up(0);
}

static void
run_case(void)
{
    pthread_t thread;
    alarm(HANG_S);
    format();
    struct host *other = host_up(1);
    CHECK(put(other, "disk", 0, 'o') == 0);
    host_down(other);
    other = host_up(1);
    struct host *host = host_up(0);
    CHECK(put(host, "other", 0, 'a') == 0 && vmfs_checkpoint(host->vol, NULL) == 0);
    journal = host->vol->journal->place;

    enum end end = end_of(&row);
    armed = true;
    CHECK(pthread_create(&thread, NULL, work, host) == 0);
    WAIT_FOR(hits > 0);
    if (end == GIVES_UP)
        WAIT_FOR(host->lost || other->lost);
    else if (row.duration == LASTING)
        watch_lasting(host);
    armed = false;
    CHECK(pthread_join(thread, NULL) == 0);
    CHECK(work_error != -EINVAL); /* a guest would get that one instead of pausing */
    if (end == RESUMES)
        CHECK(worked && !host->lost && !vmfs_pool_is_stalled(host->vol));
    if (!host->lost && lockspace_check(host->vol->ls) < 0)
        WAIT_FOR(host->lost);

    if (host->lost)
        host = recover(host, other);
    if (other->lost) {
        host_down(other);
        other = host_up(1);
    }
    CHECK(get(other, "disk", 0, 'o') == 0 && get(other, "other", 0, 'a') == 0);
    CHECK(!synced || get(other, "disk", 100, 'n') == 0);
    CHECK(put(other, "disk", 200, 'p') == 0 && get(host, "disk", 200, 'p') == 0);
    CHECK(put(host, "disk", 300, 'q') == 0);
    host_down(host);
    host_down(other);
    check_volume();
    memory_store_free(store);
}

/* --- all cases ------------------------------------------------------------------------------- */

static bool all;

static bool
is_in_sample(const struct row *candidate)
{
    static const struct {
        const char *answer;
        enum request request;
        enum duration duration;
    } sample[] = {
        { "LIO", JOURNAL_WRITE, LASTING },        { "hardware", JOURNAL_WRITE, BEYOND_LIMIT },
        { "protected", ALL_HEARTBEATS, LASTING }, { "unwritable", METADATA_WRITE, ONCE },
        { "unreadable", DATA_READ, LASTING },     { "bad field", DATA_WRITE, LASTING },
    };
    for (size_t i = 0; i < ARRAY_SIZE(sample); i++)
        if (!strcmp(sample[i].answer, candidate->answer->name) &&
            sample[i].request == candidate->request && sample[i].duration == candidate->duration)
            return true;
    return false;
}

/* BOTELLA_CASE: only those whose name contains this, with their logs. */
static bool
is_chosen(const struct row *candidate, const char *name)
{
    const char *only = getenv("BOTELLA_CASE");
    return exists(candidate) &&
           (only ? strstr(name, only) != NULL : all || is_in_sample(candidate));
}

struct child {
    pid_t pid;
    char name[80];
};

/* Returns the place of the child that has ended. */
static struct child *
reap(struct child *children, unsigned *failed)
{
    int status;
    pid_t pid = wait(&status);
    assert_true(pid > 0);
    while (children->pid != pid)
        children++;
    if (status != 0) {
        print_message("# failed with status %#x: %s\n", (unsigned)status, children->name);
        ++*failed;
    }
    return children;
}

static void
each_error_has_a_good_end(void **state)
{
    struct child children[AT_ONCE] = { 0 };
    unsigned started = 0, failed = 0;
    (void)state;
    for (unsigned n = 0; n < ARRAY_SIZE(answers) * REQUESTS * DURATIONS; n++) {
        char name[sizeof children[0].name];
        row = (struct row){ &answers[n / DURATIONS / REQUESTS], n / DURATIONS % REQUESTS,
                            n % DURATIONS };
        snprintf(name, sizeof name, "%s, %s, %s", row.answer->name, request_names[row.request],
                 duration_names[row.duration]);
        if (!is_chosen(&row, name))
            continue;
        struct child *child = started < AT_ONCE ? &children[started] : reap(children, &failed);
        memcpy(child->name, name, sizeof name);
        fflush(NULL);
        child->pid = fork();
        assert_true(child->pid >= 0);
        if (child->pid == 0) {
            if (getenv("BOTELLA_CASE"))
                log_open("test", true, false);
            run_case();
            _exit(0);
        }
        started++;
    }
    for (unsigned left = MIN_OF(started, (unsigned)AT_ONCE); left > 0; left--)
        reap(children, &failed);
    print_message("# %u cases\n", started);
    assert_true(started > 0);
    assert_int_equal(failed, 0);
}

int
main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(each_error_has_a_good_end) };
    all = argc > 1 && !strcmp(argv[1], "--all");
    return cmocka_run_group_tests(tests, NULL, NULL);
}
