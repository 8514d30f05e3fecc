/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The command: runs seeds, a worker for each core, and prints the trace of the first one that fails. */
#include "sim/sim.h"

#include "base/scope.h"

#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>

#define FAILURES_MAX 16

enum mutation mutation;

static const struct {
    const char *name, *what;
} mutations[] = {
    [MUTATION_NONE] = { "none", "" },
#define X(id, text, what) [MUTATION_##id] = { text, what },
    MUTATIONS(X)
#undef X
};

struct options {
    uint64_t first, count;
    unsigned hosts, jobs;
    bool trace, json, all_mutations, keep_going;
    const char *list, *known;
};

/* What a worker found. */
struct found {
    uint64_t seeds, events;
    unsigned failures;
    struct {
        uint64_t seed;
        char why[sizeof sim.failure];
    } failed[FAILURES_MAX];
};

static double
seconds_now(void)
{
    struct timespec ts;
    (clock_gettime)(CLOCK_MONOTONIC, &ts);      /* the real one: sim/shim.h makes macros of these */
    return (double)ts.tv_sec + (double)ts.tv_nsec / 1e9;
}

/* Processor time of all workers so far. */
static double
seconds_used(void)
{
    struct rusage used;
    getrusage(RUSAGE_CHILDREN, &used);
    return (double)(used.ru_utime.tv_sec + used.ru_stime.tv_sec) + (double)(used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1e6;
}

/* --- workers -------------------------------------------------------------------------------------------------------- */

/* Shared by the workers: none needs to go beyond a seed that has failed, unless all failures are wanted. */
static _Atomic uint64_t *last_seed;

static void
work(const struct options *options, unsigned number, struct found *found)
{
    for (uint64_t i = number; i < options->count && options->first + i <= *last_seed; i += options->jobs) {
        uint64_t seed = options->first + i;
        bool good = sim_run(seed, options->hosts, false);
        found->seeds++;
        found->events += sim.events;
        if (good)
            continue;
        if (found->failures < FAILURES_MAX) {
            found->failed[found->failures].seed = seed;
            memcpy(found->failed[found->failures].why, sim.failure, sizeof sim.failure);
        }
        found->failures++;
        if (!options->keep_going) {
            *last_seed = MIN_OF((uint64_t)*last_seed, seed);
            break;
        }
    }
}

static void
work_child(const struct options *options, unsigned number, int to)
{
    static struct found found;
    work(options, number, &found);
    size_t done = 0;
    while (done < sizeof found) {
        ssize_t n = write(to, (const char *)&found + done, sizeof found - done);
        if (n < 0 && errno != EINTR)
            _exit(2);
        done += n > 0 ? (size_t)n : 0;
    }
    _exit(0);
}

static void
add(struct found *sum, const struct found *found)
{
    sum->seeds += found->seeds;
    sum->events += found->events;
    sum->failures += found->failures;
    for (unsigned i = 0; i < found->failures && i < FAILURES_MAX; i++) {
        unsigned at = 0;
        while (at < FAILURES_MAX && sum->failed[at].why[0] && sum->failed[at].seed < found->failed[i].seed)
            at++;
        if (at == FAILURES_MAX)
            continue;
        memmove(&sum->failed[at + 1], &sum->failed[at], (FAILURES_MAX - at - 1) * sizeof sum->failed[0]);
        sum->failed[at] = found->failed[i];
    }
}

/* Runs all seeds in workers and adds up what they found.  False: a worker died. */
static bool
run_workers(const struct options *options, struct found *ret_sum)
{
    static struct found found;
    int from[64];
    pid_t pids[64];
    bool good = true;
    *ret_sum = (struct found){ 0 };

    last_seed = mmap(NULL, sizeof *last_seed, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (last_seed == MAP_FAILED) {
        perror("sim: memory for the workers");
        exit(2);
    }
    *last_seed = UINT64_MAX;

    for (unsigned i = 0; i < options->jobs; i++) {
        int pipes[2];
        if (pipe(pipes) < 0 || (fflush(stdout), pids[i] = fork()) < 0) {
            perror("sim: a worker");
            exit(2);
        }
        if (pids[i] == 0)
            work_child(options, i, pipes[1]);
        (close)(pipes[1]);
        from[i] = pipes[0];
    }
    for (unsigned i = 0; i < options->jobs; i++) {
        size_t done = 0;
        ssize_t n = 1;
        while (done < sizeof found && n > 0) {
            n = read(from[i], (char *)&found + done, sizeof found - done);
            done += n > 0 ? (size_t)n : 0;
        }
        (close)(from[i]);
        int status;
        if (waitpid(pids[i], &status, 0) != pids[i] || done != sizeof found || status != 0) {
            fprintf(stderr, "sim: a worker died (status %#x)\n", (unsigned)status);
            good = false;
        } else {
            add(ret_sum, &found);
        }
    }
    munmap((void *)last_seed, sizeof *last_seed);
    return good;
}

/* --- what is asked for ------------------------------------------------------------------------------------------------ */

static void
report(const struct options *options, const struct found *sum, double seconds, double used)
{
    double per_minute = seconds > 0 ? (double)sum->seeds * 60 / seconds : 0;
    uint64_t average = sum->seeds ? sum->events / sum->seeds : 0;
    if (options->json)
        printf("{\"mutation\": \"%s\", \"seeds\": %" PRIu64 ", \"failures\": %u, \"seconds\": %.3f, \"per_minute\": %.0f, "
               "\"events\": %" PRIu64 ", \"events_per_seed\": %" PRIu64 ", \"workers\": %u, \"cpu_seconds\": %.3f}\n",
               mutations[mutation].name, sum->seeds, sum->failures, seconds, per_minute, sum->events, average, options->jobs, used);
    else
        printf("%" PRIu64 " seeds from %" PRIu64 " in %.1f s with %u workers: %.0f a minute (%.0f in a minute of each of them), "
               "%" PRIu64 " events each; %u broken\n", sum->seeds, options->first, seconds, options->jobs, per_minute,
               used > 0 ? (double)sum->seeds * 60 * options->jobs / used : 0, average, sum->failures);
    for (unsigned i = 0; i < sum->failures && i < FAILURES_MAX && !options->json; i++)
        printf("seed %" PRIu64 ": %s\n", sum->failed[i].seed, sum->failed[i].why);
}

static int
run_seeds(const struct options *options)
{
    static struct found sum;
    double start = seconds_now();
    bool good = run_workers(options, &sum);
    report(options, &sum, seconds_now() - start, seconds_used());
    if (sum.failures > 0 && options->trace && options->count > 1) {
        printf("--- trace of seed %" PRIu64 "\n", sum.failed[0].seed);
        (void)sim_run(sum.failed[0].seed, options->hosts, true);
    }
    return good && sum.failures == 0 ? 0 : 1;
}

/* One seed, told step by step. */
static int
run_traced(const struct options *options)
{
    bool good = sim_run(options->first, options->hosts, true);
    printf("seed %" PRIu64 ": %s, %" PRIu64 " events\n", options->first, good ? "all promises kept" : sim.failure, sim.events);
    return good ? 0 : 1;
}

/* The seed that 'file' ("NAME SEED" in each line) has for the mutation 'name'; 0: none. */
static uint64_t
known_seed(FILE *file, const char *name)
{
    char line[512], word[64];
    uint64_t seed;
    rewind(file);
    while (fgets(line, sizeof line, file))
        if (line[0] != '#' && sscanf(line, "%63s %" SCNu64, word, &seed) == 2 && strcmp(word, name) == 0)
            return seed;
    return 0;
}

/* Runs seeds until one notices the rule that is broken now; first 'known', unless it is 0, which may save a long search. */
static bool
search(const struct options *options, uint64_t known, struct found *sum)
{
    struct options one = *options;
    one.keep_going = false;
    if (known) {
        one.first = known;
        one.count = one.jobs = 1;
        if (!run_workers(&one, sum))
            return false;
        if (sum->failures > 0)
            return true;
        one.first = options->first;
        one.count = options->count;
        one.jobs = options->jobs;
    }
    if (strncmp(mutations[mutation].name, "intent-", 7) == 0 && one.first < SIM_INTENT_SEEDS)
        one.first += SIM_INTENT_SEEDS;
    return run_workers(&one, sum);
}

/* Every rule broken in turn: each must be noticed within options->count seeds. */
static int
run_mutations(const struct options *options)
{
    static struct found sum;
    unsigned missed = 0;
    FILE *known = options->known ? fopen(options->known, "r") : NULL;
    if (options->known && !known) {
        fprintf(stderr, "sim: %s: %s\n", options->known, strerror(errno));
        return 2;
    }
    for (unsigned i = 1; i < MUTATION_COUNT; i++) {
        mutation = (enum mutation)i;
        double start = seconds_now();
        if (!search(options, known ? known_seed(known, mutations[i].name) : 0, &sum)) {
            missed = MUTATION_COUNT;
            break;
        }
        bool caught = sum.failures > 0;
        missed += !caught;
        if (caught)
            printf("%-24s caught by seed %6" PRIu64 " (%.1f s): %.150s\n", mutations[i].name, sum.failed[0].seed,
                   seconds_now() - start, sum.failed[0].why);
        else
            printf("%-24s NOT caught by %" PRIu64 " seeds\n", mutations[i].name, sum.seeds);
        fflush(stdout);
    }
    if (known)
        fclose(known);
    if (missed < MUTATION_COUNT)
        printf("%u mutations, %u not caught\n", MUTATION_COUNT - 1, missed);
    return missed == 0 ? 0 : 1;
}

/* A file of seeds that failed once: "SEED HOSTS" in each line, # begins a comment. */
static int
run_list(const struct options *options)
{
    char line[512];
    unsigned broken = 0, count = 0;
    FILE *file = fopen(options->list, "r");
    if (!file) {
        fprintf(stderr, "sim: %s: %s\n", options->list, strerror(errno));
        return 2;
    }
    while (fgets(line, sizeof line, file)) {
        uint64_t seed;
        unsigned hosts;
        if (line[0] == '#' || sscanf(line, "%" SCNu64 " %u", &seed, &hosts) != 2)
            continue;
        count++;
        if (sim_run(seed, hosts, false))
            continue;
        broken++;
        printf("seed %" PRIu64 " (hosts %u): %s\n", seed, hosts, sim.failure);
    }
    fclose(file);
    printf("%u seeds of %s, %u broken\n", count, options->list, broken);
    return broken == 0 && count > 0 ? 0 : 1;
}

/* --- the command line ------------------------------------------------------------------------------------------------- */

static const char help[] =
    "Usage: botella-sim [OPTION...]\n"
    "Runs the real code of lock/ and migrate/ on simulated hosts, arrays, networks and clocks, and checks its promises.\n"
    "  --seeds N        so many seeds (1000)\n"
    "  --seed S         the first one (1); from 1000000000000 on, volumes lock by intents\n"
    "  --hosts H        2 to 9 hosts; else as the seed says\n"
    "  --jobs J         worker processes (one for each core)\n"
    "  --trace          with one seed: tells every step; with more: of the first that fails\n"
    "  --keep-going     does not end at the first seed that fails\n"
    "  --mutate NAME    with a rule broken: see --list-mutations\n"
    "  --mutations      breaks every rule in turn and tells which seed noticed\n"
    "  --known FILE     with --mutations: tries the seeds in FILE (\"NAME SEED\" in each line) before it searches\n"
    "  --list-mutations tells the rules that can be broken\n"
    "  --list FILE      runs the seeds in FILE (\"SEED HOSTS\" in each line)\n"
    "  --json           figures as JSON\n"
    "Exit: 0 all promises kept (--mutations: all noticed), 1 not, 2 bad usage.\n";

static uint64_t
number(const char *text, uint64_t least, uint64_t most)
{
    char *end;
    errno = 0;
    uint64_t value = strtoull(text, &end, 10);
    if (errno == 0 && *text >= '0' && *text <= '9' && *end == 0 && value >= least && value <= most)
        return value;
    fprintf(stderr, "sim: '%s' is not a number from %" PRIu64 " to %" PRIu64 "\n", text, least, most);
    exit(2);
}

static enum mutation
mutation_named(const char *name)
{
    for (unsigned i = 0; i < MUTATION_COUNT; i++)
        if (strcmp(mutations[i].name, name) == 0)
            return (enum mutation)i;
    fprintf(stderr, "sim: there is no mutation '%s'; see --list-mutations\n", name);
    exit(2);
}

static void
list_mutations(void)
{
    for (unsigned i = 1; i < MUTATION_COUNT; i++)
        printf("%-24s %s\n", mutations[i].name, mutations[i].what);
}

int
main(int argc, char **argv)
{
    static const struct option longs[] = {
        { "seeds", required_argument, NULL, 'n' }, { "seed", required_argument, NULL, 's' }, { "hosts", required_argument, NULL, 'h' },
        { "jobs", required_argument, NULL, 'j' }, { "trace", no_argument, NULL, 't' }, { "keep-going", no_argument, NULL, 'k' },
        { "mutate", required_argument, NULL, 'm' }, { "mutations", no_argument, NULL, 'M' },
        { "list-mutations", no_argument, NULL, 'L' }, { "list", required_argument, NULL, 'l' }, { "known", required_argument, NULL, 'K' },
        { "json", no_argument, NULL, 'J' },
        { "help", no_argument, NULL, '?' }, { NULL, 0, NULL, 0 },
    };
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
    fputs("sim: built with a sanitizer that does not know fibers: nothing is run\n", stderr);
    return 77;
#endif
    struct options options = { .first = 1, .count = 0, .jobs = (unsigned)sysconf(_SC_NPROCESSORS_ONLN) };
    bool one = false;
    for (int c; (c = getopt_long(argc, argv, "", longs, NULL)) != -1;) {
        switch (c) {
        case 'n': options.count = number(optarg, 1, UINT64_MAX); break;
        case 's': options.first = number(optarg, 0, UINT64_MAX); one = true; break;
        case 'h': options.hosts = (unsigned)number(optarg, 2, SIM_HOSTS_MAX); break;
        case 'j': options.jobs = (unsigned)number(optarg, 1, 64); break;
        case 't': options.trace = true; break;
        case 'k': options.keep_going = true; break;
        case 'm': mutation = mutation_named(optarg); break;
        case 'M': options.all_mutations = true; break;
        case 'L': list_mutations(); return 0;
        case 'l': options.list = optarg; break;
        case 'K': options.known = optarg; break;
        case 'J': options.json = true; break;
        default:
            fputs(help, optind > 1 && strcmp(argv[optind - 1], "--help") == 0 ? stdout : stderr);
            return optind > 1 && strcmp(argv[optind - 1], "--help") == 0 ? 0 : 2;
        }
    }
    if (optind < argc) {
        fputs(help, stderr);
        return 2;
    }
    if (options.count == 0)
        options.count = one ? 1 : 1000;
    options.jobs = options.jobs > 64 ? 64 : options.jobs < 1 ? 1 : options.jobs;
    if (options.jobs > options.count)
        options.jobs = (unsigned)options.count;
    if (options.list)
        return run_list(&options);
    if (options.all_mutations)
        return run_mutations(&options);
    return options.count == 1 && options.trace ? run_traced(&options) : run_seeds(&options);
}
