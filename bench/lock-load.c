/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How long locks take, on any LUN.
 *
 *      lock-load [-n TAKES] [-h HOSTS] [-i] [-t SECONDS] [-o caw|reserve6] [-f pr|time] [-r] SOURCE
 *
 *          -h  hosts that want the one lock (1)        -o  how locks change (caw)
 *          -n  takes of a single host (1000)           -f  how the dead are fenced (pr)
 *          -t  seconds of several hosts (5)            -r  a fence does not trust the abort
 *          -c  the LUN is taken to have no volatile cache, as most arrays say of theirs
 *          -i  the first of them takes the lock, the others only beat and watch each other
 *
 * One host: in turns a bare compare-and-write, one with the flush that makes it durable where the cache of the LUN is volatile
 * (else the same once more), a take of a known lock, and its release; all through the same session.  Several hosts: each
 * a process with a session and a slot of its own, that takes the lock, gives it back, and takes it again.
 *
 * Prints one JSON object.  WRITES OVER WHAT IS THERE.
 */
#include "base/clock.h"
#include "lock/slot.h"
#include "lock/timeouts.h"

#include <assert.h>
#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uuid.h>

#define HOSTS_MAX   64u
#define SAMPLES_MAX 100000u
#define STATE_AT    (1u << 20)
#define BEAT_AT     (2u << 20)
#define LOCK_AT     (4u << 20)
#define BLOCK_AT    (5u << 20)
#define TAKE_MS     120000

/* What the processes of the hosts share. */
struct shared {
    _Atomic unsigned ready, failed;
    _Atomic bool go, stop;
    uint64_t takes[HOSTS_MAX], worst_ns[HOSTS_MAX], sum_ns[HOSTS_MAX];
    double cpu_s[HOSTS_MAX];        /* while the lock was taken */
};

struct load {
    const char *source;
    struct lock_geometry geometry;
    unsigned long hosts, takes, seconds;
    bool idle;
    bool no_cache;
    struct shared *shared;
};

struct member {
    unsigned number;
    struct lun *lun;
    struct lockspace *ls;
};

struct samples {
    const char *name;
    uint64_t ns[SAMPLES_MAX];
    size_t count;
};

/* --- a host ------------------------------------------------------------------------------------------------------------------ */

static int
on_replay(void *arg, unsigned slot, const struct lock_slot_info *info)
{
    (void)arg;
    (void)slot;
    (void)info;
    return 0;
}

static void
on_wanted(void *arg, uint64_t address, enum lock_mode mode, unsigned by_slot)
{
    (void)arg;
    (void)address;
    (void)mode;
    (void)by_slot;
}

static void
on_lost(void *arg, int error, const char *why)
{
    struct member *m = arg;
    fprintf(stderr, "lock-load: host %u lost its lease: %s (%s)\n", m->number, why, bot_strerror(error));
}

static const struct lockspace_ops member_ops = { .replay = on_replay, .wanted = on_wanted, .lost = on_lost };

static int
member_join(struct member *m, const struct load *load)
{
    char id[64], why[256] = "";
    struct lockspace_options options = { .geometry = load->geometry, .host_name = "bench", .ops = &member_ops, .arg = m };
    options.host_uuid[0] = (uint8_t)(m->number + 1);
    uuid_unparse_lower(options.host_uuid, id);
    int r = lun_open(load->source, &(struct lun_options){ .host_id = id }, &m->lun, why, sizeof why);
    if (r == 0) {
        m->lun->info.volatile_cache = m->lun->info.volatile_cache && !load->no_cache;
        r = lockspace_join(m->lun, &options, &m->ls, why, sizeof why);
        if (r < 0)
            lun_close(m->lun);
    }
    if (r < 0)
        fprintf(stderr, "lock-load: host %u cannot join: %s\n", m->number, why[0] ? why : bot_strerror(r));
    return r;
}

static void
member_leave(struct member *m)
{
    lockspace_leave(m->ls);
    lun_close(m->lun);
}

/* --- one host ------------------------------------------------------------------------------------------------------------------ */

static int
compare(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

static void
samples_add(struct samples *samples, uint64_t begun_ns)
{
    assert(samples->count < SAMPLES_MAX);
    samples->ns[samples->count++] = clock_now_ns() - begun_ns;
}

static void
samples_print(struct samples *samples)
{
    size_t count = samples->count;
    qsort(samples->ns, count, sizeof *samples->ns, compare);
    printf("\"%s_us\": %.1f, \"%s_p99_us\": %.1f", samples->name, (double)samples->ns[count / 2] / 1e3, samples->name,
           (double)samples->ns[count * 99 / 100] / 1e3);
}

/* Flips the block between two contents; 'durable': flushed where that is needed. */
static int
bare(const struct member *m, uint8_t (*images)[LOCK_PLACE_BYTES], unsigned *turn, bool durable)
{
    struct lun_queue *queue = lockspace_queue(m->ls);
    int r = lun_caw(queue, BLOCK_AT, images[*turn], images[!*turn]);
    if (r == 0)
        *turn = !*turn;
    return r == 0 && durable && m->lun->info.volatile_cache ? lun_flush(queue) : r;
}

static int
solo_round(const struct member *m, uint8_t (*images)[LOCK_PLACE_BYTES], unsigned *turn, struct lock_record *record,
           struct samples *samples)
{
    uint64_t begun_ns = clock_now_ns();
    int r = bare(m, images, turn, false);
    samples_add(&samples[0], begun_ns);
    if (r == 0) {
        begun_ns = clock_now_ns();
        r = bare(m, images, turn, true);
        samples_add(&samples[1], begun_ns);
    }
    if (r == 0) {
        begun_ns = clock_now_ns();
        r = lockspace_take(m->ls, LOCK_AT, LOCK_EXCLUSIVE, record, TAKE_MS, record);
        samples_add(&samples[2], begun_ns);
    }
    if (r == 0) {
        begun_ns = clock_now_ns();
        r = lockspace_release(m->ls, record);
        samples_add(&samples[3], begun_ns);
    }
    return r;
}

static int
solo(const struct load *load)
{
    static uint8_t images[2][LOCK_PLACE_BYTES] __attribute__((aligned(LOCK_PLACE_BYTES)));
    static struct samples samples[4] = { { .name = "caw" }, { .name = "caw_durable" }, { .name = "take" },
                                         { .name = "release" } };
    struct member m = { 0 };
    struct lock_record record;
    unsigned turn = 0;
    images[1][0] = 1;
    int r = member_join(&m, load);
    if (r < 0)
        return r;
    r = lockspace_read(m.ls, LOCK_AT, &record);
    for (unsigned long i = 0; r == 0 && i < load->takes; i++)
        r = solo_round(&m, images, &turn, &record, samples);
    member_leave(&m);
    if (r < 0) {
        fprintf(stderr, "lock-load: %s: %s\n", load->source, bot_strerror(r));
        return r;
    }
    printf("{");
    for (unsigned i = 0; i < 4; i++) {
        samples_print(&samples[i]);
        printf(", ");
    }
    /* The middles are sorted now. */
    double take = (double)samples[2].ns[load->takes / 2] / (double)samples[1].ns[load->takes / 2];
    double release = (double)samples[3].ns[load->takes / 2] / (double)samples[0].ns[load->takes / 2];
    printf("\"take_ratio\": %.3f, \"release_ratio\": %.3f}\n", take, release);
    return 0;
}

/* --- several hosts ------------------------------------------------------------------------------------------------------------------ */

static double
cpu_s(void)
{
    struct rusage usage;
    if (getrusage(RUSAGE_SELF, &usage))
        return 0;
    return (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) + (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
}

static int
contend(struct member *m, struct shared *shared)
{
    struct lock_record record;
    bool known = false;
    while (!shared->stop) {
        uint64_t begun_ns = clock_now_ns();
        int r = lockspace_take(m->ls, LOCK_AT, LOCK_EXCLUSIVE, known ? &record : NULL, TAKE_MS, &record);
        uint64_t waited_ns = clock_now_ns() - begun_ns;
        if (r == 0)
            r = lockspace_release(m->ls, &record);
        if (r < 0) {
            fprintf(stderr, "lock-load: host %u: %s\n", m->number, bot_strerror(r));
            return r;
        }
        known = true;
        shared->takes[m->number]++;
        shared->sum_ns[m->number] += waited_ns;
        if (waited_ns > shared->worst_ns[m->number])
            shared->worst_ns[m->number] = waited_ns;
    }
    return 0;
}

static _Noreturn void
member_run(const struct load *load, unsigned number)
{
    struct member m = { .number = number };
    struct shared *shared = load->shared;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    int r = member_join(&m, load);
    if (r < 0) {
        shared->failed++;
        _exit(1);
    }
    shared->ready++;
    while (!shared->go)
        clock_sleep_ms(1);
    double cpu = cpu_s();
    if (!load->idle || number == 0)
        r = contend(&m, shared);
    while (!shared->stop)
        clock_sleep_ms(10);
    shared->cpu_s[number] = cpu_s() - cpu;
    if (r < 0)
        shared->failed++;
    member_leave(&m);
    _exit(r < 0);
}

static int
together(const struct load *load)
{
    struct shared *shared = load->shared;
    pid_t pids[HOSTS_MAX];
    for (unsigned i = 0; i < load->hosts; i++) {
        pids[i] = fork();
        if (pids[i] == 0)
            member_run(load, i);
        assert(pids[i] > 0);
        while (shared->ready + shared->failed < i + 1)      /* some targets take a second for each login */
            clock_sleep_ms(10);
    }
    uint64_t begun_ns = clock_now_ns();
    shared->go = true;
    if (!shared->failed)
        clock_sleep_ms(load->seconds * 1000);
    shared->stop = true;
    double took_s = (double)(clock_now_ns() - begun_ns) / 1e9;
    uint64_t takes = 0, most = 0, least = UINT64_MAX, worst_ns = 0, sum_ns = 0;
    double watching_s = 0;
    for (unsigned i = 0; i < load->hosts; i++) {
        uint64_t own = shared->takes[i];
        takes += own;
        most = own > most ? own : most;
        least = own < least ? own : least;
    }
    for (unsigned i = 0; i < load->hosts; i++) {
        waitpid(pids[i], NULL, 0);
        worst_ns = shared->worst_ns[i] > worst_ns ? shared->worst_ns[i] : worst_ns;     /* also of waits that end now */
        sum_ns += shared->sum_ns[i];
        watching_s += i ? shared->cpu_s[i] : 0;
    }
    if (shared->failed)
        return -EIO;
    if (load->idle) {
        printf("{\"takes_per_s\": %.1f, \"mean_wait_ms\": %.2f, \"worst_wait_ms\": %.1f, \"watching_cpu_percent\": %.2f}\n",
               (double)takes / took_s, (double)sum_ns / 1e6 / (double)(takes ? takes : 1), (double)worst_ns / 1e6,
               watching_s * 100 / took_s / (double)(load->hosts - 1));
        return 0;
    }
    printf("{\"takes_per_s\": %.1f, \"mean_wait_ms\": %.2f, \"worst_wait_ms\": %.1f, \"least_takes\": %llu, \"most_takes\": "
           "%llu}\n", (double)takes / took_s, (double)sum_ns / 1e6 / (double)(takes ? takes : 1), (double)worst_ns / 1e6,
           (unsigned long long)least, (unsigned long long)most);
    return 0;
}

/* --- the LUN ------------------------------------------------------------------------------------------------------------------------ */

static int
put(struct lun_queue *queue, uint64_t offset, const void *bytes, size_t size)
{
    uint8_t place[LOCK_PLACE_BYTES] __attribute__((aligned(LOCK_PLACE_BYTES))) = { 0 };
    memcpy(place, bytes, size);
    return lun_write(queue, offset, place, sizeof place, true);
}

static int
format(const struct load *load, struct lun_queue *queue)
{
    uint8_t bytes[SLOT_BLOCK_BYTES], zero[1] = { 0 };
    struct lock_record record;
    int r = put(queue, BLOCK_AT, zero, sizeof zero);
    for (uint16_t slot = 0; r == 0 && slot < load->geometry.slot_count; slot++) {
        struct slot_state state;
        struct slot_beat beat = { .slot = slot, .volume_key = load->geometry.volume_key };
        slot_state_init(&state, slot, load->geometry.volume_key);
        slot_state_encode(&state, bytes);
        r = put(queue, STATE_AT + slot * LOCK_PLACE_BYTES, bytes, sizeof bytes);
        slot_beat_encode(&beat, bytes);
        if (r == 0)
            r = put(queue, BEAT_AT + slot * LOCK_PLACE_BYTES, bytes, sizeof bytes);
    }
    lock_record_init(&record, LOCK_AT, LOCK_KIND_TEST);
    lock_record_encode(&record, bytes);
    return r < 0 ? r : put(queue, LOCK_AT, bytes, sizeof bytes);
}

/* Also takes away what an earlier run, killed, has left registered; the queue ends with it, so that forking is safe. */
static int
prepare(const struct load *load)
{
    char why[256] = "";
    struct lun *lun;
    struct lun_queue *queue = NULL;
    int r = lun_open(load->source, &(struct lun_options){ 0 }, &lun, why, sizeof why);
    if (r < 0) {
        fprintf(stderr, "lock-load: %s: %s\n", load->source, why[0] ? why : bot_strerror(r));
        return r;
    }
    r = lun_queue_open(lun, &(struct lun_queue_options){ .role = "tool" }, &queue);
    struct lun_pr pr = { .new_key = 0x4a4d00000000ffff };
    struct lun_io io = { .op = LUN_PR_REGISTER, .pr = &pr };
    if (r == 0 && load->geometry.fence == LOCK_FENCE_PR) {
        r = lun_run(queue, &io);
        pr = (struct lun_pr){ .key = pr.new_key };
        io = (struct lun_io){ .op = LUN_PR_CLEAR, .pr = &pr };
        if (r == 0)
            r = lun_run(queue, &io);
    }
    if (r == 0)
        r = format(load, queue);
    lun_queue_close(queue);
    lun_close(lun);
    if (r < 0)
        fprintf(stderr, "lock-load: cannot prepare %s: %s\n", load->source, bot_strerror(r));
    return r;
}

static bool
options(struct load *load, int argc, char **argv)
{
    struct lock_geometry *g = &load->geometry;
    char why[200] = "";
    int option;
    while ((option = getopt(argc, argv, "n:h:it:o:f:rc")) != -1) {
        switch (option) {
        case 'n': load->takes = strtoul(optarg, NULL, 10); break;
        case 'h': load->hosts = strtoul(optarg, NULL, 10); break;
        case 'i': load->idle = true; break;
        case 'c': load->no_cache = true; break;
        case 't': load->seconds = strtoul(optarg, NULL, 10); break;
        case 'o': g->lockop = strcmp(optarg, "caw") == 0 ? LOCK_BY_CAW : LOCK_BY_RESERVE6; break;
        case 'f': g->fence = strcmp(optarg, "pr") == 0 ? LOCK_FENCE_PR : LOCK_FENCE_TIME; break;
        case 'r': g->fence_needs_reset = true; break;
        default: return false;
        }
    }
    if (optind + 1 != argc || load->hosts < 1 || load->hosts > HOSTS_MAX || load->takes < 1 || load->takes > SAMPLES_MAX ||
        (load->idle && load->hosts == 1))
        return false;
    load->source = argv[optind];
    g->volume_key = 0x4a4d;
    memcpy(g->volume_uuid, &(pid_t){ getpid() }, sizeof(pid_t));
    g->slot_count = HOSTS_MAX;
    g->state_offset = STATE_AT;
    g->beat_offset = BEAT_AT;
    lock_times_fill(g, LOCK_PROFILE_SAFE);
    if (lock_geometry_check(g, why, sizeof why) == 0)
        return true;
    fprintf(stderr, "lock-load: %s\n", why);
    return false;
}

int
main(int argc, char **argv)
{
    struct load load = {
        .hosts = 1, .takes = 1000, .seconds = 5,
        .geometry = { .lockop = LOCK_BY_CAW, .fence = LOCK_FENCE_PR, .pr_type = 7 },
    };
    if (!options(&load, argc, argv)) {
        fprintf(stderr, "usage: lock-load [-n TAKES] [-h HOSTS] [-i] [-t SECONDS] [-o caw|reserve6] [-f pr|time] [-r] SOURCE\n");
        return 2;
    }
    load.shared = mmap(NULL, sizeof *load.shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (load.shared == MAP_FAILED) {
        perror("lock-load");
        return 1;
    }
    if (prepare(&load) < 0)
        return 1;
    return (load.hosts == 1 ? solo(&load) : together(&load)) < 0;
}
