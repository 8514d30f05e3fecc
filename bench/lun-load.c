/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Load on a raw LUN through lun/: what a mounted volume is compared with where the kernel has no device to give to fio.
 *
 *      lun-load [-i] [-w | -m PERCENT] [-f] [-q] [-b BYTES] [-d DEPTH] [-t SECONDS] [-s SPAN] SOURCE
 *
 *          -w  write (else read)      -b  size of an I/O (4096)      -t  seconds (3)
 *          -m  so many are reads      -d  so many under way (1)      -s  within the first SPAN bytes (all)
 *          -q  one after the other    -f  a flush after each write, which is done with it
 *                (else at random)
 *          -i  one run for each line "PERCENT DEPTH FLUSH" of the input, in one session: a login can take seconds
 *
 * Prints one JSON object: iops, mean_us, p99_us, cpu_s_per_million.  WRITES OVER WHAT IS THERE with -w.
 */
#include "base/clock.h"
#include "lun/lun.h"

#include <errno.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#define DEPTH_MAX   256u
#define SAMPLES_MAX (1u << 22)

struct load {
    struct lun *lun;
    struct lun_queue *queue;
    bool sequential, flush, lines;
    unsigned long reads_percent, bytes, depth, span;
    double seconds;
    uint64_t end_ns;
    uint64_t places, next;          /* how many I/Os fit into the span; the next one, if sequential */
    uint64_t random;
    uint32_t *samples_ns;           /* latencies; all of this from here on belongs to the queue's thread */
    uint64_t done, sum_ns;
    int error;
    unsigned under_way;
    sem_t idle;
};

struct slot {
    struct load *load;
    struct lun_io io;
    struct iovec iov;
    uint64_t begun_ns;
    bool flushing;
};

/* Marsaglia's xorshift: the same places in each run. */
static uint64_t
random_next(struct load *load)
{
    load->random ^= load->random << 13;
    load->random ^= load->random >> 7;
    load->random ^= load->random << 17;
    return load->random;
}

static void on_done(struct lun_io *io, int result);

static void
begin(struct slot *slot, uint64_t now_ns)
{
    struct load *load = slot->load;
    uint64_t place = load->sequential ? load->next++ % load->places : random_next(load) % load->places;
    bool read = load->reads_percent == 100 || (load->reads_percent && (random_next(load) >> 20) % 100 < load->reads_percent);
    slot->io = (struct lun_io){ .op = read ? LUN_READ : LUN_WRITE, .offset = place * load->bytes,
                                .iov = &slot->iov, .iovcnt = 1, .done = on_done, .arg = slot };
    slot->begun_ns = now_ns;
    slot->flushing = load->flush && !read;
    lun_submit(load->queue, &slot->io);
}

static void
on_done(struct lun_io *io, int result)
{
    struct slot *slot = io->arg;
    struct load *load = slot->load;
    if (slot->flushing && result >= 0) {
        slot->flushing = false;
        *io = (struct lun_io){ .op = LUN_FLUSH, .done = on_done, .arg = slot };
        lun_submit(load->queue, io);
        return;
    }
    uint64_t now_ns = clock_now_ns(), took_ns = now_ns - slot->begun_ns;
    if (result < 0 && !load->error)
        load->error = result;
    load->samples_ns[load->done % SAMPLES_MAX] = took_ns > UINT32_MAX ? UINT32_MAX : (uint32_t)took_ns;
    load->sum_ns += took_ns;
    load->done++;
    if (!load->error && now_ns < load->end_ns)
        begin(slot, now_ns);
    else if (--load->under_way == 0)
        sem_post(&load->idle);
}

/* The first I/Os are begun on the queue's thread, too: nothing of 'load' needs a lock. */
static void
on_start(struct lun_io *io, int result)
{
    struct slot *slots = io->arg;
    struct load *load = slots[0].load;
    (void)result;
    uint64_t now_ns = clock_now_ns();
    load->end_ns = now_ns + (uint64_t)(load->seconds * NS_PER_S);
    load->under_way = (unsigned)load->depth;
    for (unsigned i = 0; i < load->depth; i++)
        begin(&slots[i], now_ns);
}

static int
compare(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

static double
cpu_s(void)
{
    struct rusage usage;
    if (getrusage(RUSAGE_SELF, &usage))
        return 0;
    return (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
           (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
}

static int
run(struct load *load)
{
    struct slot *slots = calloc(load->depth, sizeof *slots);
    struct lun_io start = { .op = LUN_NOTHING, .done = on_start, .arg = slots };
    if (!slots)
        return -ENOMEM;
    for (unsigned i = 0; i < load->depth; i++) {
        slots[i].load = load;
        slots[i].iov = (struct iovec){ aligned_alloc(4096, load->bytes), load->bytes };
        if (!slots[i].iov.iov_base)
            return -ENOMEM;
        memset(slots[i].iov.iov_base, 0x5a, load->bytes);
    }
    double cpu = cpu_s();
    uint64_t begun_ns = clock_now_ns();
    lun_submit(load->queue, &start);
    while (sem_wait(&load->idle))
        ;
    double took_s = (double)(clock_now_ns() - begun_ns) / 1e9;
    cpu = cpu_s() - cpu;
    uint64_t kept = load->done < SAMPLES_MAX ? load->done : SAMPLES_MAX;
    qsort(load->samples_ns, kept, sizeof *load->samples_ns, compare);
    printf("{\"iops\": %.0f, \"mean_us\": %.1f, \"p99_us\": %.1f, \"cpu_s_per_million\": %.2f}\n", (double)load->done / took_s,
           (double)load->sum_ns / (double)load->done / 1e3, load->samples_ns[kept * 99 / 100] / 1e3,
           cpu * 1e6 / (double)load->done);
    for (unsigned i = 0; i < load->depth; i++)
        free(slots[i].iov.iov_base);
    free(slots);
    return load->error;
}

static int
run_lines(struct load *load)
{
    int r = 0;
    for (char line[64], *next; r == 0 && fgets(line, sizeof line, stdin); fflush(stdout)) {
        load->reads_percent = strtoul(line, &next, 10);
        load->depth = strtoul(next, &next, 10);
        load->flush = strtoul(next, NULL, 10);
        load->done = load->sum_ns = 0;
        r = load->reads_percent <= 100 && load->depth >= 1 && load->depth <= DEPTH_MAX ? run(load) : -EINVAL;
    }
    return r;
}

static bool
options(struct load *load, int argc, char **argv)
{
    int option;
    while ((option = getopt(argc, argv, "iwm:fqb:d:t:s:")) != -1) {
        switch (option) {
        case 'i': load->lines = true; break;
        case 'w': load->reads_percent = 0; break;
        case 'm': load->reads_percent = strtoul(optarg, NULL, 10); break;
        case 'f': load->flush = true; break;
        case 'q': load->sequential = true; break;
        case 'b': load->bytes = strtoul(optarg, NULL, 10); break;
        case 'd': load->depth = strtoul(optarg, NULL, 10); break;
        case 't': load->seconds = strtod(optarg, NULL); break;
        case 's': load->span = strtoul(optarg, NULL, 10); break;
        default: return false;
        }
    }
    return optind + 1 == argc && load->reads_percent <= 100 && load->bytes >= 4096 && load->bytes % 4096 == 0 && load->bytes <= 16u << 20 &&
           load->depth >= 1 && load->depth <= DEPTH_MAX && load->seconds > 0;
}

int
main(int argc, char **argv)
{
    struct load load = { .reads_percent = 100, .bytes = 4096, .depth = 1, .seconds = 3, .random = 0x9e3779b97f4a7c15 };
    char why[256] = "";
    if (!options(&load, argc, argv)) {
        fprintf(stderr, "usage: lun-load [-i] [-w | -m PERCENT] [-f] [-q] [-b BYTES] [-d DEPTH] [-t SECONDS] [-s SPAN] SOURCE\n");
        return 2;
    }
    sem_init(&load.idle, 0, 0);
    load.samples_ns = malloc(SAMPLES_MAX * sizeof *load.samples_ns);
    int r = load.samples_ns ? lun_open(argv[optind], &(struct lun_options){ 0 }, &load.lun, why, sizeof why) : -ENOMEM;
    if (r == 0)
        r = lun_queue_open(load.lun, &(struct lun_queue_options){ .role = "data" }, &load.queue);
    if (r == 0) {
        if (!load.span || load.span > load.lun->info.size_bytes)
            load.span = load.lun->info.size_bytes;
        load.places = load.span / load.bytes;
        r = !load.places ? -EINVAL : load.lines ? run_lines(&load) : run(&load);
    }
    lun_queue_close(load.queue);
    lun_close(load.lun);
    free(load.samples_ns);
    if (r < 0)
        fprintf(stderr, "lun-load: %s: %s\n", argv[optind], why[0] ? why : bot_strerror(r));
    return r < 0 ? 1 : 0;
}
