/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * balance-sim SEED: a day of a zone with 64 hosts and 2,000 guests under three policies, and the
 * time that single plans take.  Prints a line of JSON for each.
 *
 * Every policy gets the same load, averaged over five minutes, and migrates one guest at a time.
 */
#include "base/scope.h"
#include "migrate/balance.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define HOSTS 64
#define WORKERS (HOSTS - 1) /* the last host is the standby */
#define GUESTS 2000
#define HOST_CPUS 32
#define GIB (UINT64_C(1) << 30)
#define HOST_BYTES (256 * GIB)

#define STEP_S 30
#define HOUR_S 3600
#define DAY_S (24 * HOUR_S)
#define WINDOW_S (BALANCE_WINDOW_MS / 1000)
#define SAMPLES (WINDOW_S / STEP_S)
#define MAINTENANCE_S (4 * HOUR_S) /* host 0 is evacuated, and comes back two hours later */
#define BACK_S (6 * HOUR_S)
#define GREEDY_GAP 0.10

struct life {
    double base, phase, resident; /* parts of its CPUs, of a day, and of its memory */
    int burst_until_s, moved_s, came_from;
    int partner; /* of its rule; -1: none */
    double now, samples[SAMPLES];
};

struct world {
    unsigned short dice[3];
    struct balance_host hosts[HOSTS];
    struct balance_guest guests[GUESTS];
    struct life lives[GUESTS];
    struct balance_plan plan;
    size_t next; /* move of the plan */
    double busy_until_s;
    int planned_s;
    /* Results. */
    double deviation, peak, starved, demand, copied_bytes, slowest_ms;
    int moves, returns, refilled, broken;
};

static double
roll(struct world *world)
{
    return erand48(world->dice);
}

static void
put(struct world *world, int guest, int host)
{
    struct place_guest *place = &world->guests[guest].place;
    if (place->host >= 0)
        world->hosts[place->host].place.used_bytes -= place->memory_bytes;
    world->hosts[host].place.used_bytes += place->memory_bytes;
    place->host = host;
}

static bool
may_run(const struct world *world, int guest, int host)
{
    const struct place_host *place = &world->hosts[host].place;
    int partner = world->lives[guest].partner;
    bool barred = world->guests[guest].place.apart && world->guests[partner].place.host == host;
    return !place->maintenance && !barred &&
           place->used_bytes + world->guests[guest].place.memory_bytes <= place->memory_bytes;
}

/* As an evacuation does it: beside its companion, else where the most memory is free. */
static void
put_by_memory(struct world *world, int guest, int host_count)
{
    int partner = world->lives[guest].partner, best = -1;
    int beside = world->guests[guest].place.together ? world->guests[partner].place.host : -1;
    for (int host = 0; host < host_count; host++)
        if (may_run(world, guest, host) &&
            (best < 0 || world->hosts[host].place.used_bytes < world->hosts[best].place.used_bytes))
            best = host;
    if (best < 0)
        abort();
    put(world, guest, beside >= 0 && may_run(world, guest, beside) ? beside : best);
}

/* A tenth of the guests are in pairs that must be apart, as many together; 2 % cannot migrate. */
static void
make_guest(struct world *world, int i)
{
    static const int cpus[] = { 1, 1, 1, 2, 2, 2, 2, 4, 4, 8 };
    struct balance_guest *guest = &world->guests[i];
    int count = cpus[(int)(roll(world) * 10)], partner = i % 20 < 4 ? i ^ 1 : -1;
    guest->place = (struct place_guest){ .zone = "", .failover = true, .host = -1 };
    guest->place.memory_bytes = (uint64_t)count * (roll(world) < 0.75 ? 2 : 4) * GIB;
    snprintf(guest->place.name, sizeof guest->place.name, "guest%d", i);
    if (partner >= 0)
        *(i % 20 < 2 ? &guest->place.apart
                     : &guest->place.together) = world->guests[partner].place.name;
    guest->cpus = count;
    guest->fixed = i % 50 == 49;
    struct life *life = &world->lives[i];
    *life = (struct life){ .moved_s = -DAY_S, .partner = partner };
    life->base = 0.03 + 0.45 * pow(roll(world), 2);
    life->phase = roll(world) < 0.7 ? 0.55 : 0.1;
    life->phase += 0.1 * roll(world);
    life->resident = 0.5 + 0.45 * roll(world);
}

static void
make_world(struct world *world, long seed, int host_count)
{
    memset(world, 0, sizeof *world);
    world->dice[1] = (unsigned short)seed;
    world->dice[2] = (unsigned short)(seed >> 16);
    for (int i = 0; i < HOSTS; i++) {
        world->hosts[i] = (struct balance_host){
            { .alive = true, .standby = i == WORKERS, .memory_bytes = HOST_BYTES },
            { HOST_CPUS, (double)HOST_BYTES },
        };
        snprintf(world->hosts[i].place.name, PLACE_NAME_MAX, "host%d", i);
    }
    for (int i = 0; i < GUESTS; i++)
        make_guest(world, i);
    for (int i = 0; i < GUESTS; i++)
        put_by_memory(world, i, host_count);
}

/* A daily cycle, noise, and twice a day a burst of 1 minute to 2 hours. */
static void
change_load(struct world *world, int now_s)
{
    for (int i = 0; i < GUESTS; i++) {
        struct balance_guest *guest = &world->guests[i];
        struct life *life = &world->lives[i];
        double cycle = cos(2 * M_PI * ((double)now_s / DAY_S - life->phase)), sum = 0;
        if (roll(world) < 2.0 * STEP_S / DAY_S)
            life->burst_until_s = now_s + (int)(60 * pow(120, roll(world)));
        double busy = life->base * (1 + 0.8 * cycle) * (0.7 + 0.6 * roll(world));
        life->now = guest->cpus * (now_s < life->burst_until_s ? 0.95 : MIN_OF(busy, 1.0));
        life->samples[now_s / STEP_S % SAMPLES] = life->now;
        for (int n = 0; n < SAMPLES; n++)
            sum += life->samples[n];
        int age_s = now_s - life->moved_s;
        guest->load[BALANCE_CPUS] = sum * STEP_S * 1000 / BALANCE_WINDOW_MS;
        guest->load[BALANCE_BYTES] = life->resident * (double)guest->place.memory_bytes;
        guest->measured = now_s >= WINDOW_S && age_s >= WINDOW_S;
        guest->held = age_s < BALANCE_HOLD_WINDOWS * WINDOW_S;
        guest->left = age_s < BALANCE_RETURN_WINDOWS * WINDOW_S ? PLACE_BIT(life->came_from) : 0;
    }
}

/* --- policies: each fills in the plan --------------------------------------------------------- */

static void
plan_nothing(struct world *world)
{
    world->plan.move_count = 0;
}

/* While the busiest and the idlest host are 10 points apart, the guest that evens them out best. */
static void
plan_greedily(struct world *world)
{
    double load[HOSTS] = { 0 }, best = 0;
    int from = 1, to = 1;
    for (int i = 0; i < GUESTS; i++)
        load[world->guests[i].place.host] += world->guests[i].load[BALANCE_CPUS] / HOST_CPUS;
    for (int host = 0; host < WORKERS; host++) {
        const struct place_host *place = &world->hosts[host].place;
        if (place->maintenance)
            continue;
        from = load[host] > load[from] ? host : from;
        to = load[host] < load[to] && place->used_bytes + 8 * GIB <= HOST_BYTES ? host : to;
    }
    world->plan.move_count = 0;
    for (int i = 0; load[from] - load[to] > GREEDY_GAP && i < GUESTS; i++) {
        const struct balance_guest *guest = &world->guests[i];
        double part = guest->load[BALANCE_CPUS] / HOST_CPUS;
        double gain = part * (load[from] - load[to] - part);
        if (guest->place.host != from || guest->fixed || guest->place.together || gain <= best ||
            !may_run(world, i, to))
            continue;
        best = gain;
        world->plan.moves[0] = (struct balance_move){ i, from, to };
        world->plan.move_count = 1;
    }
    if (world->plan.move_count)
        world->planned_s = -DAY_S; /* it goes on at once */
}

static double
cpu_time_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

static void
plan_botella(struct world *world)
{
    const struct balance_zone zone = { world->hosts, HOSTS, world->guests, GUESTS };
    double began_ms = cpu_time_ms();
    if (balance_plan(&zone, &world->plan))
        abort();
    double ms = cpu_time_ms() - began_ms;
    world->slowest_ms = MAX_OF(world->slowest_ms, ms);
}

/* --- a day ------------------------------------------------------------------------------------ */

static void
migrate(struct world *world, int now_s, void (*policy)(struct world *world))
{
    world->busy_until_s = MAX_OF(world->busy_until_s, (double)now_s);
    while (now_s >= WINDOW_S && world->busy_until_s < now_s + STEP_S) {
        if (world->next == world->plan.move_count) {
            if (now_s - world->planned_s < WINDOW_S / BALANCE_PLANS_PER_WINDOW)
                return;
            world->planned_s = now_s;
            world->next = 0;
            policy(world);
            continue;
        }
        const struct balance_move *move = &world->plan.moves[world->next++];
        struct balance_guest *guest = &world->guests[move->guest];
        struct life *life = &world->lives[move->guest];
        world->moves++;
        world->returns += life->came_from == move->to && now_s - life->moved_s < 2 * HOUR_S;
        world->copied_bytes += guest->load[BALANCE_BYTES];
        world->busy_until_s += balance_cost_s(guest);
        life->moved_s = now_s;
        life->came_from = move->from;
        guest->held = true;
        put(world, move->guest, move->to);
    }
}

static void
maintain(struct world *world, int now_s)
{
    world->hosts[0].place.maintenance = now_s >= MAINTENANCE_S && now_s < BACK_S;
    if (now_s == MAINTENANCE_S)
        world->plan.move_count = world->next = 0;
    for (int i = 0; i < GUESTS; i++) {
        if (now_s == MAINTENANCE_S && world->guests[i].place.host == 0)
            put_by_memory(world, i, WORKERS);
        world->refilled += now_s == BACK_S + HOUR_S && world->guests[i].place.host == 0;
    }
}

static void
observe(struct world *world)
{
    double load[HOSTS] = { 0 }, sum = 0, squares = 0, peak = 0, count = 0;
    for (int i = 0; i < GUESTS; i++)
        load[world->guests[i].place.host] += world->lives[i].now / HOST_CPUS;
    for (int host = 0; host < WORKERS; host++) {
        count += !world->hosts[host].place.maintenance;
        sum += load[host];
        squares += load[host] * load[host];
        peak = MAX_OF(peak, load[host]);
        world->starved += load[host] > 1 ? load[host] - 1 : 0;
    }
    world->demand += sum;
    world->deviation += sqrt(squares / count - pow(sum / count, 2));
    world->peak += peak;
}

static void
run_day(struct world *world, long seed, const char *name, void (*policy)(struct world *world))
{
    const double steps = (double)DAY_S / STEP_S;
    make_world(world, seed, WORKERS);
    for (int now_s = 0; now_s < DAY_S; now_s += STEP_S) {
        change_load(world, now_s);
        maintain(world, now_s);
        migrate(world, now_s, policy);
        observe(world);
    }
    for (int i = 0; i < GUESTS; i++) {
        const struct place_guest *guest = &world->guests[i].place;
        int partner = world->lives[i].partner;
        world->broken += partner > i &&
                         (guest->host == world->guests[partner].place.host) == !!guest->apart;
    }
    printf("{\"what\": \"day\", \"target\": \"%s\", \"mean_percent\": %.1f, "
           "\"deviation_percent\": %.1f, \"peak_percent\": %.1f, \"starved_percent\": %.3f, "
           "\"moves\": %d, \"returns\": %d, \"copied_gib\": %.0f, \"refilled\": %d, "
           "\"broken\": %d, \"slowest_ms\": %.1f}\n",
           name, 100 * world->demand / steps / WORKERS, 100 * world->deviation / steps,
           100 * world->peak / steps, 100 * world->starved / world->demand, world->moves,
           world->returns, world->copied_bytes / GIB, world->refilled, world->broken,
           world->slowest_ms);
}

/* --- hard cases ------------------------------------------------------------------------------- */

/* With 'spare_gib' (0: no limit), that much memory is free on each host, and there is no standby:
 * then the failover plan has to be worked out in full for every move that is tried. */
static void
time_plan(struct world *world, long seed, const char *name, int host_count, uint64_t spare_gib)
{
    make_world(world, seed, host_count);
    for (int now_s = DAY_S / 2; now_s <= DAY_S / 2 + WINDOW_S; now_s += STEP_S)
        change_load(world, now_s);
    for (int i = 0; spare_gib && i < HOSTS; i++) {
        struct place_host *host = &world->hosts[i].place;
        host->memory_bytes = host->used_bytes + spare_gib * GIB;
        host->alive = !host->standby;
    }
    plan_botella(world);
    printf("{\"what\": \"plan\", \"target\": \"%s\", \"moves\": %zu, \"slowest_ms\": %.1f}\n", name,
           world->plan.move_count, world->slowest_ms);
}

int
main(int argc, char **argv)
{
    static struct world world;
    char *end = NULL;
    long seed = argc == 2 ? strtol(argv[1], &end, 10) : 0;
    if (!end || *end) {
        (void)fputs("usage: balance-sim SEED\n", stderr);
        return 2;
    }
    run_day(&world, seed, "none", plan_nothing);
    run_day(&world, seed, "greedy", plan_greedily);
    run_day(&world, seed, "botella", plan_botella);
    time_plan(&world, seed, "3 empty hosts", WORKERS - 3, 0);
    time_plan(&world, seed, "16 GiB free on each host", WORKERS, 16);
    time_plan(&world, seed, "8 GiB free on each host", WORKERS, 8);
    return 0;
}
