/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The hammer: processes of several "hosts" take one lock as often as they can, over any LUN; some are killed in between.
 *
 *      hammer [-t TAKES] [-k KILLS] [-p PROCESSES] [-o caw|intent|reserve6] [-f pr|time] [-y TYPE] [-r] [-w MS] [-v] [-s] SOURCE
 *
 *          -t  takes in all (2000)            -y  type of the reservation (7)
 *          -k  processes to kill (8)          -r  PREEMPT AND ABORT is not enough
 *          -p  processes (8: two hosts        -w  wait after fencing, ms
 *              with four each)                -v  tell what happens
 *                                             -s  they join one after the other
 *
 * Each process is a member of the volume of its own.  The owner is proven by a block that it reads, adds to and writes back
 * under the lock.  The block has a total and a count for each process; each process checks before it adds that the counts
 * give the total and that none of its own was lost.  Of a process that was killed one addition may or may not have landed.
 *
 * Every second killed process comes back as what it was: the same host, whose daemon was restarted.  The others come back as
 * new hosts, so that their old slots are recovered by those who need the lock.  A process that loses its lease (the machine
 * may be busy) ends and comes back too.
 *
 * Every take and release goes into a history, which must be linearizable: `linearize`, beside this program, looks.
 *
 * Prints one TAP line for each check; exit status 0 if all is well.
 */
#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "lock/slot.h"
#include "lock/timeouts.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uuid.h>

#define PROCESSES_MAX 16
#define SLOTS         32
#define STATE_AT      (1u << 20)
#define BEAT_AT       (2u << 20)
#define INTENT_AT     (3u << 20)
#define LOCK_AT       (4u << 20)
#define DATA_AT       (5u << 20)
#define EXIT_LOST     3
#define EXIT_BROKEN   4
#define TAKE_MS       60000
#define HISTORY_MAX   (1u << 20)
#define TRY_EVERY     7                         /* of so many takes one does not wait */

struct block {
    uint64_t magic;
    uint64_t total;
    uint64_t counts[PROCESSES_MAX];
    uint64_t writer;
    uint64_t rest[45];
};
_Static_assert(sizeof(struct block) == 512, "one logical block");

/* A take or release; each start of a process is a client of its own. */
struct event {
    unsigned client, number, life;
    bool is_release;
    bool is_blocked;                            /* the lock was free, but a rival's intent stayed for the suspect time */
    int result;                                 /* 0, BOT_ELOCKED; else open, as it is while it is under way */
    uint64_t invoke_ns, end_ns, sequence;
};

/* What all processes share; it outlives each of them. */
struct shared {
    _Atomic uint64_t event_count;
    struct event events[HISTORY_MAX];
    _Atomic uint64_t takes;
    _Atomic uint64_t joined;                    /* bit for each process that has joined once: nobody begins before all have */
    _Atomic uint64_t done[PROCESSES_MAX];       /* additions whose write was acknowledged */
    _Atomic uint64_t open[PROCESSES_MAX];       /* ends of the process at which one may have been under way */
    _Atomic uint64_t replays, lost, wanted;
    _Atomic uint64_t broken;                    /* the lock did not protect */
};

struct hammer {
    const char *source;
    uint64_t goal, kills;
    unsigned processes;
    bool verbose, serial, is_stalled;
    int turn_fd;                                /* take_turn() */
    struct lock_geometry geometry;
    struct shared *shared;
    pid_t pids[PROCESSES_MAX];
    unsigned lives[PROCESSES_MAX];              /* new hosts so far */
    unsigned clients[PROCESSES_MAX];            /* of the process that runs, or ran last */
    unsigned client_count;
    uint64_t over_ns[HISTORY_MAX];              /* of a client: killed then; 1: lost its rights; 0: neither */
    uint64_t first_sequence;
    char linearize[4096];
    unsigned failed_checks, checks;
};

/* --- one process -------------------------------------------------------------------------------------------------- */

struct member {
    struct hammer *hammer;
    unsigned number;
    struct lun *lun;
    struct lockspace *ls;
    uint8_t *data;
};

static int
on_replay(void *arg, unsigned slot, const struct lock_slot_info *info)
{
    struct member *m = arg;
    (void)slot;
    (void)info;
    m->hammer->shared->replays++;
    return 0;
}

static void
on_wanted(void *arg, uint64_t address, enum lock_mode mode, unsigned by_slot)
{
    struct member *m = arg;
    (void)address;
    (void)mode;
    (void)by_slot;
    m->hammer->shared->wanted++;
}

static void
on_lost(void *arg, int error, const char *why)
{
    struct member *m = arg;
    if (m->hammer->verbose)
        printf("# process %u lost its lease: %s (%s)\n", m->number, why, bot_strerror(error));
    m->hammer->shared->lost++;
}

static const struct lockspace_ops member_ops = { .replay = on_replay, .wanted = on_wanted, .lost = on_lost };

/* Adds 1; 0, or an error of the LUN.  Ends the process if the block is not as the lock promises. */
static int
member_add(struct member *m)
{
    struct shared *shared = m->hammer->shared;
    struct lun_queue *queue = lockspace_queue(m->ls);
    size_t size = m->lun->info.block_bytes;
    struct block *block = (struct block *)m->data;
    int r = lun_read(queue, DATA_AT, m->data, size);
    if (r < 0)
        return r;
    uint64_t sum = 0;
    for (unsigned i = 0; i < PROCESSES_MAX; i++)
        sum += block->counts[i];
    uint64_t done = shared->done[m->number], open = shared->open[m->number], count = block->counts[m->number];
    if (sum != block->total || count < done || count > done + open) {
        printf("# process %u: sum %llu total %llu, own count %llu, done %llu, open %llu, last writer %llu\n", m->number,
               (unsigned long long)sum, (unsigned long long)block->total, (unsigned long long)count,
               (unsigned long long)done, (unsigned long long)open, (unsigned long long)block->writer);
        fflush(stdout);
        shared->broken++;
        _exit(EXIT_BROKEN);
    }
    block->total++;
    block->counts[m->number]++;
    block->writer = m->number;
    r = lun_write(queue, DATA_AT, m->data, size, false);
    if (r == 0)
        shared->done[m->number]++;
    return r;
}

/* With -s one process joins at a time: istgt takes a second for each login and carries them out one after the other, so that eight that
 * came together would all give up and come again, for ever.  The turn ends with the file's description, or its process. */
static int
take_turn(const struct hammer *h)
{
    char path[64];
    snprintf(path, sizeof path, "/proc/self/fd/%d", h->turn_fd);
    int fd = open(path, O_RDWR | O_CLOEXEC);        /* a description of its own */
    if (fd < 0 || flock(fd, LOCK_EX) < 0)
        abort();
    return fd;
}

static int
member_join(struct member *m)
{
    struct hammer *h = m->hammer;
    char id[64], why[256] = "";
    struct lockspace_options options = {
        .geometry = h->geometry, .host_name = "hammer", .ops = &member_ops, .arg = m,
    };
    options.host_uuid[0] = (uint8_t)(m->number + 1);
    options.host_uuid[1] = (uint8_t)h->lives[m->number];
    uuid_unparse_lower(options.host_uuid, id);
    CLEANUP_CLOSE int turn = h->serial ? take_turn(h) : -1;
    (void)turn;
    int r = lun_open(h->source, &(struct lun_options){ .host_id = id }, &m->lun, why, sizeof why);
    if (r < 0) {
        printf("# process %u: %s: %s\n", m->number, why, bot_strerror(r));
        return r;
    }
    r = lockspace_join(m->lun, &options, &m->ls, why, sizeof why);
    if (r < 0 && h->verbose)
        printf("# process %u cannot join: %s\n", m->number, why[0] ? why : bot_strerror(r));
    if (r < 0)
        lun_close(m->lun);
    return r;
}

static struct event *
history_begin(struct member *m, bool is_release)
{
    const struct hammer *h = m->hammer;
    uint64_t at = h->shared->event_count++;
    if (at >= HISTORY_MAX) {
        printf("# the history is full\n");
        _exit(EXIT_BROKEN);
    }
    struct event *event = &h->shared->events[at];
    *event = (struct event){
        .client = h->clients[m->number], .number = m->number, .life = h->lives[m->number], .is_release = is_release,
        .result = BOT_EUNKNOWN, .invoke_ns = clock_now_ns(),
    };
    return event;
}

static int
history_end(struct event *event, int result, uint64_t sequence)
{
    event->sequence = sequence;
    event->end_ns = clock_now_ns();
    /* Killed before this, it is open; seen, it is whole. */
    __atomic_store_n(&event->result, result, __ATOMIC_RELEASE);
    return result;
}

static int
member_take(struct member *m, const struct lock_record *known, bool wait, struct lock_record *ret_record)
{
    struct event *event = history_begin(m, false);
    int r = wait ? lockspace_take(m->ls, LOCK_AT, LOCK_EXCLUSIVE, known, TAKE_MS, ret_record)
                 : lockspace_try(m->ls, LOCK_AT, LOCK_EXCLUSIVE, known, ret_record);
    const struct lock_geometry *g = &m->hammer->geometry;
    event->is_blocked = r == BOT_ELOCKED && g->lockop == LOCK_BY_INTENT && ret_record->mode == LOCK_FREE
        && clock_now_ns() - event->invoke_ns > g->suspect_ms * NS_PER_MS;
    return history_end(event, r, r == 0 ? ret_record->sequence : 0);
}

static int
member_release(struct member *m, struct lock_record *record)
{
    struct event *event = history_begin(m, true);
    int r = lockspace_release(m->ls, record);
    return history_end(event, r, record->sequence);
}

static int
member_loop(struct member *m)
{
    struct shared *shared = m->hammer->shared;
    struct lock_record record;
    bool known = false;
    for (unsigned round = 1; shared->takes < m->hammer->goal; round++) {
        bool wait = round % TRY_EVERY != 0;
        struct lock_record seen = { 0 };
        int r = member_take(m, known ? &record : NULL, wait, &seen);
        if (r == BOT_ELOCKED && !wait)
            continue;
        record = seen;
        if (r < 0) {
            if (m->hammer->verbose)
                printf("# process %u: take: %s\n", m->number, bot_strerror(r));
            return EXIT_LOST;
        }
        r = member_add(m);
        if (r == 0)
            shared->takes++;
        if (r == 0)
            r = member_release(m, &record);
        if (r < 0) {
            if (m->hammer->verbose)
                printf("# process %u: %s\n", m->number, bot_strerror(r));
            return EXIT_LOST;
        }
        known = true;
    }
    return 0;
}

static _Noreturn void
member_run(struct hammer *h, unsigned number)
{
    struct member m = { .hammer = h, .number = number };
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (h->verbose)
        log_open("hammer", true, false);
    m.data = aligned_alloc(4096, 4096);
    if (!m.data || member_join(&m) < 0) {
        fflush(stdout);
        _exit(EXIT_LOST);
    }
    h->shared->joined |= 1ull << number;
    while (h->shared->joined != (1ull << h->processes) - 1)
        clock_sleep_ms(5);
    int r = member_loop(&m);
    if (r == 0) {
        lockspace_leave(m.ls);
        lun_close(m.lun);
    }
    free(m.data);
    fflush(stdout);
    _exit(r);
}

/* --- the parent --------------------------------------------------------------------------------------------------- */

static void
put(struct lun_queue *queue, uint64_t offset, const void *bytes, size_t size)
{
    uint8_t place[LOCK_PLACE_BYTES] __attribute__((aligned(4096))) = { 0 };
    memcpy(place, bytes, size);
    int r = lun_write(queue, offset, place, sizeof place, true);
    if (r < 0) {
        printf("Bail out! cannot write at %llu: %s\n", (unsigned long long)offset, bot_strerror(r));
        exit(1);
    }
}

static void
hammer_format(const struct hammer *h, struct lun_queue *queue)
{
    uint8_t bytes[SLOT_BLOCK_BYTES];
    for (uint16_t slot = 0; slot < SLOTS; slot++) {
        struct slot_state state;
        struct slot_beat beat = { .slot = slot, .volume_key = h->geometry.volume_key };
        slot_state_init(&state, slot, h->geometry.volume_key);
        slot_state_encode(&state, bytes);
        put(queue, STATE_AT + slot * LOCK_PLACE_BYTES, bytes, sizeof bytes);
        slot_beat_encode(&beat, bytes);
        put(queue, BEAT_AT + slot * LOCK_PLACE_BYTES, bytes, sizeof bytes);
    }
    struct lock_record record;
    lock_record_init(&record, LOCK_AT, LOCK_KIND_TEST);
    assert(record.sequence == h->first_sequence);
    lock_record_encode(&record, bytes);
    put(queue, LOCK_AT, bytes, sizeof bytes);
    struct block block = { .magic = 1 };
    put(queue, DATA_AT, &block, sizeof block);
}

static struct lun *
hammer_open(const struct hammer *h, struct lun_queue **ret_queue)
{
    char why[256] = "";
    struct lun *lun;
    int r = lun_open(h->source, &(struct lun_options){ .host_id = "hammer-parent" }, &lun, why, sizeof why);
    if (r == 0)
        r = lun_queue_open(lun, &(struct lun_queue_options){ .role = "tool" }, ret_queue);
    if (r < 0) {
        printf("Bail out! %s: %s (%s)\n", h->source, bot_strerror(r), why);
        exit(1);
    }
    return lun;
}

static void
hammer_start(struct hammer *h, unsigned number)
{
    assert(h->client_count < HISTORY_MAX);
    h->clients[number] = h->client_count++;
    fflush(stdout);
    pid_t pid = fork();
    if (pid == 0)
        member_run(h, number);
    assert(pid > 0);
    h->pids[number] = pid;
}

/* A process ended; starts it again while there is something to do.  Returns whether one is running. */
static bool
hammer_ended(struct hammer *h, unsigned number, int status)
{
    h->pids[number] = 0;
    if (WIFEXITED(status) && WEXITSTATUS(status) == 0)
        return false;
    if (WIFEXITED(status) && WEXITSTATUS(status) == EXIT_BROKEN)
        return false;
    if (WIFSIGNALED(status) && WTERMSIG(status) != SIGKILL) {
        printf("# process %u died of signal %d\n", number, WTERMSIG(status));
        h->shared->broken++;
        return false;
    }
    h->shared->open[number]++;
    if (!WIFSIGNALED(status))
        h->over_ns[h->clients[number]] = 1;
    if (h->shared->takes >= h->goal)
        return false;
    if (WIFSIGNALED(status) && (h->shared->open[number] + number) % 2)
        h->lives[number]++;             /* as another host: its old slot must be recovered */
    hammer_start(h, number);
    return true;
}

static void
hammer_reap(struct hammer *h)
{
    int status;
    pid_t pid;
    while ((pid = waitpid(-1, &status, WNOHANG)) > 0)
        for (unsigned i = 0; i < h->processes; i++)
            if (h->pids[i] == pid)
                (void)hammer_ended(h, i, status);
}

static bool
hammer_is_running(const struct hammer *h)
{
    for (unsigned i = 0; i < h->processes; i++)
        if (h->pids[i])
            return true;
    return false;
}

/* Kills a process each time that another part of the takes is done; every fourth time a whole host, a half of them. */
static void
hammer_run(struct hammer *h)
{
    uint64_t killed = 0, start_ms = clock_now_ms(), told_ms = start_ms, told = 0, stuck_ms = start_ms;
    unsigned seed = 1;
    for (unsigned i = 0; i < h->processes; i++)
        hammer_start(h, i);
    while (hammer_is_running(h) && !h->shared->broken) {
        clock_sleep_ms(10);
        hammer_reap(h);
        uint64_t takes = h->shared->takes, now_ms = clock_now_ms();
        if (takes != told)
            stuck_ms = now_ms;
        if (now_ms - told_ms > 10000) {
            printf("# %llu takes after %llu s, %llu killed\n", (unsigned long long)takes,
                   (unsigned long long)(now_ms - start_ms) / 1000, (unsigned long long)killed);
            fflush(stdout);
            told_ms = now_ms;
        }
        told = takes;
        if (now_ms - stuck_ms > 2 * TAKE_MS) {
            printf("# no take has succeeded for %d s; -v shows the recoveries and the timeouts\n", 2 * TAKE_MS / 1000);
            h->is_stalled = true;
            break;
        }
        if (killed >= h->kills || takes < h->goal * (killed + 1) / (h->kills + 1) || takes >= h->goal)
            continue;
        unsigned first = (unsigned)rand_r(&seed) % h->processes, count = killed % 4 == 3 ? h->processes / 2 : 1;
        if (count > 1)
            first = first < h->processes / 2 ? 0 : h->processes / 2;
        for (unsigned i = first; i < first + count; i++)
            if (h->pids[i]) {
                kill(h->pids[i], SIGKILL);
                h->over_ns[h->clients[i]] = clock_now_ns();
            }
        killed++;
    }
    for (unsigned i = 0; i < h->processes; i++)
        if (h->pids[i]) {
            kill(h->pids[i], SIGKILL);
            waitpid(h->pids[i], NULL, 0);
        }
    printf("# %llu takes in %llu ms, %llu kills, %llu replays, %llu lost their rights, %llu were asked\n",
           (unsigned long long)h->shared->takes, (unsigned long long)(clock_now_ms() - start_ms), (unsigned long long)killed,
           (unsigned long long)h->shared->replays, (unsigned long long)h->shared->lost, (unsigned long long)h->shared->wanted);
}

static void
check(struct hammer *h, bool good, const char *what)
{
    printf("%s %u - %s\n", good ? "ok" : "not ok", ++h->checks, what);
    h->failed_checks += !good;
}

/* --- the history -------------------------------------------------------------------------------------------------- */

static void
history_write_client(const struct hammer *h, FILE *file, unsigned client)
{
    const struct shared *shared = h->shared;
    uint64_t last_ns = 0;
    bool known = false;
    for (uint64_t i = 0; i < shared->event_count; i++) {
        const struct event *e = &shared->events[i];
        if (e->client != client || e->invoke_ns == 0)
            continue;
        if (!known)
            fprintf(file, "client %u %u.%u\n", client, e->number, e->life);
        known = true;
        fprintf(file, "%s %u %llu ", e->is_release ? "release" : "take", client, (unsigned long long)e->invoke_ns);
        if (e->result != 0 && e->result != BOT_ELOCKED) {
            fprintf(file, "- open 0\n");
            continue;
        }
        fprintf(file, "%llu %s %llu\n", (unsigned long long)e->end_ns, e->result == 0 ? "ok" : e->is_blocked ? "blocked" : "locked",
                (unsigned long long)e->sequence);
        last_ns = e->end_ns;
    }
    /* One that lost its rights may have been fenced at any time since it last had them for certain. */
    uint64_t over_ns = h->over_ns[client] == 1 ? last_ns : h->over_ns[client];
    if (known && over_ns)
        fprintf(file, "end %u %llu\n", client, (unsigned long long)over_ns);
}

/* Whether the history is linearizable; one that is not is kept. */
static bool
history_check(const struct hammer *h)
{
    const char *tmp = getenv("TMPDIR");
    char folder[4000], path[4096];      /* tests/sandbox.sh keeps only folders */
    snprintf(folder, sizeof folder, "%s/botella-history.XXXXXX", tmp && tmp[0] ? tmp : "/tmp");
    bool made = mkdtemp(folder) != NULL;
    snprintf(path, sizeof path, "%s/history", folder);
    FILE *file = made ? fopen(path, "w") : NULL;
    if (!file) {
        printf("# %s: %s\n", path, strerror(errno));
        return false;
    }
    fprintf(file, "begin %llu\n", (unsigned long long)h->first_sequence);
    for (unsigned client = 0; client < h->client_count; client++)
        history_write_client(h, file, client);
    bool written = !ferror(file);
    if (fclose(file) != 0 || !written)
        return false;
    fflush(stdout);
    int status = -1;
    pid_t pid = fork();
    if (pid == 0) {
        execl(h->linearize, "linearize", path, NULL);
        _exit(127);
    }
    bool good = pid > 0 && waitpid(pid, &status, 0) == pid && WIFEXITED(status) && WEXITSTATUS(status) == 0;
    if (!good || unlink(path) != 0 || rmdir(folder) != 0)
        printf("# the history is in %s\n", path);
    return good;
}

static void
hammer_check(struct hammer *h, struct lun_queue *queue)
{
    uint8_t place[LOCK_PLACE_BYTES] __attribute__((aligned(4096)));
    struct block block;
    int r = lun_read(queue, DATA_AT, place, sizeof place);
    memcpy(&block, place, sizeof block);
    uint64_t sum = 0;
    bool none_lost = r == 0, none_twice = r == 0;
    for (unsigned i = 0; i < h->processes; i++) {
        sum += block.counts[i];
        none_lost = none_lost && block.counts[i] >= h->shared->done[i];
        none_twice = none_twice && block.counts[i] <= h->shared->done[i] + h->shared->open[i];
    }
    check(h, h->shared->broken == 0, "nobody found the block changed under the lock");
    check(h, r == 0 && sum == block.total, "the counts give the total");
    check(h, none_lost, "no addition that was acknowledged is missing");
    check(h, none_twice, "no addition is there twice");
    check(h, h->shared->takes >= h->goal && !h->is_stalled, "all takes were made, and all processes ended");
    check(h, history_check(h), "the history of takes and releases is linearizable");
}

static void
hammer_geometry(struct hammer *h)
{
    struct lock_geometry *g = &h->geometry;
    g->volume_key = 0x4a4d;
    memcpy(g->volume_uuid, &(pid_t){ getpid() }, sizeof(pid_t));
    g->slot_count = SLOTS;
    g->state_offset = STATE_AT;
    g->intent_offset = INTENT_AT;
    g->beat_offset = BEAT_AT;
    g->beat_interval_ms = 200;
    g->suspect_ms = 1000;
    g->lease_ms = 5000;
    if (g->fence == LOCK_FENCE_TIME && g->fence_wait_ms < lock_fence_wait_min_ms(g))
        g->fence_wait_ms = lock_fence_wait_min_ms(g);
    char why[200] = "";
    if (lock_geometry_check(g, why, sizeof why) < 0) {
        fprintf(stderr, "hammer: %s\n", why);
        exit(2);
    }
}

static bool
hammer_options(struct hammer *h, int argc, char **argv)
{
    struct lock_geometry *g = &h->geometry;
    int option;
    while ((option = getopt(argc, argv, "t:k:p:o:f:y:rw:vs")) != -1) {
        switch (option) {
        case 't': h->goal = strtoull(optarg, NULL, 10); break;
        case 'k': h->kills = strtoull(optarg, NULL, 10); break;
        case 'p': h->processes = (unsigned)strtoul(optarg, NULL, 10); break;
        case 'o': g->lockop = strcmp(optarg, "caw") == 0 ? LOCK_BY_CAW : strcmp(optarg, "intent") == 0 ? LOCK_BY_INTENT : LOCK_BY_RESERVE6; break;
        case 'f': g->fence = strcmp(optarg, "pr") == 0 ? LOCK_FENCE_PR : LOCK_FENCE_TIME; break;
        case 'y': g->pr_type = (uint8_t)strtoul(optarg, NULL, 10); break;
        case 'r': g->fence_needs_reset = true; break;
        case 'w': g->fence_wait_ms = (uint32_t)strtoul(optarg, NULL, 10); break;
        case 'v': h->verbose = true; break;
        case 's': h->serial = true; break;
        default: return false;
        }
    }
    h->source = argv[optind];
    return optind + 1 == argc && h->processes >= 2 && h->processes <= PROCESSES_MAX;
}

/* What an earlier try has left registered would keep us from formatting. */
static void
hammer_clear(struct lun_queue *queue)
{
    struct lun_pr pr = { .new_key = 0x4a4d00000000ffff };
    struct lun_io io = { .op = LUN_PR_REGISTER, .pr = &pr };
    if (lun_run(queue, &io) < 0)
        return;
    pr = (struct lun_pr){ .key = 0x4a4d00000000ffff };
    io = (struct lun_io){ .op = LUN_PR_CLEAR, .pr = &pr };
    if (lun_run(queue, &io) < 0)
        printf("# registrations cannot be cleared\n");
}

int
main(int argc, char **argv)
{
    static struct hammer h = {
        .goal = 2000, .kills = 8, .processes = 8, .first_sequence = 1,
        .geometry = { .lockop = LOCK_BY_CAW, .fence = LOCK_FENCE_PR, .pr_type = 7 },
    };
    struct lun_queue *queue;
    if (!hammer_options(&h, argc, argv)) {
        fprintf(stderr, "usage: hammer [-t TAKES] [-k KILLS] [-p PROCESSES] [-o caw|intent|reserve6] [-f pr|time] [-y TYPE] [-r] "
                        "[-w MS] [-v] [-s] SOURCE\n");
        return 2;
    }
    hammer_geometry(&h);
    const char *slash = strrchr(argv[0], '/');
    snprintf(h.linearize, sizeof h.linearize, "%.*slinearize", slash ? (int)(slash + 1 - argv[0]) : 0, argv[0]);
    h.shared = mmap(NULL, sizeof *h.shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    h.turn_fd = memfd_create("hammer-turn", MFD_CLOEXEC);
    assert(h.shared != MAP_FAILED && h.turn_fd >= 0);
    struct lun *lun = hammer_open(&h, &queue);
    if (h.geometry.fence == LOCK_FENCE_PR)
        hammer_clear(queue);
    hammer_format(&h, queue);
    lun_queue_close(queue);     /* and its thread: no fork with threads */
    lun_close(lun);
    printf("1..6\n");
    hammer_run(&h);
    lun = hammer_open(&h, &queue);
    hammer_check(&h, queue);
    lun_queue_close(queue);
    lun_close(lun);
    return h.failed_checks ? 1 : 0;
}
