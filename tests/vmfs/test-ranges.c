/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Damage to one range of a LUN, from a sector to 1 GiB, and what is left after the repair.
 *
 *      test-ranges [--full] [--verbose] [FIRST COUNT]
 *
 * Every byte outside the damage must be under its name, unless both rings of a journal are hit;
 * --full allows not even that.  Half of the volumes got their mirror from an upgrade.
 *
 * Consecutive seeds share a volume, and each runs in a child process on its own copy.  Every second
 * volume was mounted by a host that has died.  On the others, every third damage happens under a
 * live host.  Every fourth repair is first cut short.  A third of the volumes are small, and a
 * third are aged.
 *
 * After a death, half of the ranges are aimed at the last commits, in one ring or in both.  Half of
 * those are followed by a failover before the repair.
 */
#include "tests/test.h"
#include "tests/vmfs/ranges.h"

#include "base/scope.h"
#include "vmfs/fsck/fsck_recover.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define SEEDS_PER_VOLUME 25U

static const char *const failure_names[] = {
    "the full promise", "mapped data", "kept data", "the report", "foreign data", "the repair",
};

static bool is_upgraded, is_full, is_verbose;
static unsigned failures[ARRAY_SIZE(failure_names)], failed_seeds;
static struct outcome outcome;

static void
on_finding(void *arg, const struct fsck_finding *finding)
{
    (void)arg;
    (void)finding;
}

static void
on_change(void *arg, const struct repair_change *change)
{
    (void)arg;
    if (is_verbose)
        printf("    %s: %s\n", change->code, change->text);
}

static void
on_loss(void *arg, const struct repair_loss *loss)
{
    (void)arg;
    assert_true(outcome.loss_count < RANGES_LOSSES);
    outcome.losses[outcome.loss_count++] = *loss;
}

static bool
agree(void *arg, const struct repair_result *plan)
{
    (void)plan;
    ranges_cut_power(*(unsigned *)arg);
    return true;
}

/* Adds what the fake lockspace lacks: taking the place of a dead host, and the first BEAT. */
static void
join(struct fsck_host *host, struct ram_lun *ram, struct lun_queue *queue)
{
    static const uint8_t beat[LOCK_PLACE_BYTES];
    int error = fsck_host_join(host, &ram->lun, queue);
    if (error == BOT_ENOSLOT) {
        host->id = "01010101-0101-0101-0101-010101010101";
        error = fsck_host_join(host, &ram->lun, queue);
    }
    if (error)
        fail_msg("fsck cannot join: %s: %s", bot_strerror(error), host->why);
    if (!host->ls)
        return;

    uint64_t offset = VMFS_BEAT_OFFSET + lockspace_self(host->ls).slot * sizeof beat;
    assert_int_equal(lun_write(queue, offset, beat, sizeof beat, false), 0);
}

/* Does what fsck.botella -y does.  The power fails at write 'cut' of the plan, unless that is 0. */
static void
repair(struct ram_lun *ram, unsigned cut)
{
    struct fsck_host host = { .leave_out = true };
    struct lun_queue *queue;
    assert_int_equal(lun_queue_open(&ram->lun, &(struct lun_queue_options){ 0 }, &queue), 0);
    join(&host, ram, queue);

    /* Until the superblock is marked, only this process knows of a lost journal (repair.md). */
    if (cut && host.lost_journals)
        cut += 1 + 3;

    struct repair_options options = {
        .check = { .finding = on_finding, .arg = &cut, .joined = host.ls },
        .change = on_change,
        .agree = agree,
        .loss = on_loss,
        .lost_journals = host.lost_journals,
    };
    if (host.ls)
        options.check.slot = lockspace_self(host.ls).slot;

    struct repair_result result;
    int error = vmfs_repair(&ram->lun, host.ls ? lockspace_queue(host.ls) : queue, &options,
                            &result);
    if (error && !(cut && result.broken_off))
        fail_msg("the repair ends with: %s", bot_strerror(error));

    ranges_cut_power(0);
    fsck_host_leave(&host);
    lun_queue_close(queue);
    fake_lockspace_detach(&ram->lun);
}

/* It does not reach from a block to its mirror. */
static uint64_t
longest_range(const struct census *census)
{
    return census->super.size_bytes / (is_upgraded ? 8 : 3);
}

/* A range of less than 2^'orders' sectors that starts at, ends at or surrounds sector 'target'. */
static struct damage
range_around(const struct census *census, uint64_t target, unsigned orders, uint64_t *dice)
{
    uint64_t most = 1ULL << ram_random(dice) % orders;
    most = MIN_OF(most, longest_range(census) / RANGES_SECTOR);

    uint64_t sectors = most - ram_random(dice) % ((most + 1) / 2);
    uint64_t leads[] = { 0, sectors - 1, ram_random(dice) % sectors };
    uint64_t lead = leads[ram_random(dice) % ARRAY_SIZE(leads)];
    uint64_t first = target - MIN_OF(lead, target);
    uint64_t end = MIN_OF(target + sectors - lead, census->super.size_bytes / RANGES_SECTOR);
    return (struct damage){ first * RANGES_SECTOR, (end - first) * RANGES_SECTOR,
                            (enum fill)(ram_random(dice) % FILLS) };
}

/* Around a sector of some kind of metadata. */
static struct damage
choose_damage(const struct census *census, uint64_t *dice)
{
    unsigned kind;
    do
        kind = (unsigned)(ram_random(dice) % TARGET_KINDS);
    while (!census->target_count[kind]);

    uint64_t target = census->targets[kind][ram_random(dice) % census->target_count[kind]] * 8;
    if (ram_random(dice) % 2)
        target += ram_random(dice) % 8;
    return range_around(census, target, 22, dice);
}

/* A sector of a commit that is needed, or of the blocks around them. */
static uint64_t
choose_commit_sector(uint64_t extent, uint64_t *dice)
{
    const struct last_journal *journal = &outcome.journal;
    uint64_t first = journal->tail - VMFS_BLOCK_BYTES;
    uint64_t blocks = (journal->end - first) / VMFS_BLOCK_BYTES + 1;
    uint64_t block = ram_random(dice) % 2 ? blocks - 2 : ram_random(dice) % blocks;

    uint64_t offset = journal_offset_in(&journal->place, extent, first + block * VMFS_BLOCK_BYTES);
    return offset / RANGES_SECTOR + ram_random(dice) % 2 * (ram_random(dice) % 8);
}

static struct damage
choose_journal_damage(const struct census *census, uint64_t *dice)
{
    uint64_t in_own = choose_commit_sector(outcome.journal.place.offset, dice);
    uint64_t in_twin = choose_commit_sector(outcome.journal.twin, dice);
    uint64_t low = MIN_OF(in_own, in_twin);
    uint64_t sectors = MAX_OF(in_own, in_twin) + 1 - low;

    unsigned aim = (unsigned)(ram_random(dice) % 5);
    if (aim == 0 && sectors * RANGES_SECTOR <= longest_range(census))
        return (struct damage){ low * RANGES_SECTOR, sectors * RANGES_SECTOR,
                                (enum fill)(ram_random(dice) % FILLS) };
    return range_around(census, aim == 1 ? in_twin : in_own, 15, dice);
}

static bool
is_within(const struct damage *damage, uint64_t extent)
{
    return damage->offset >= extent &&
           damage->offset + damage->length <= extent + outcome.journal.place.bytes;
}

static void
run_seed(struct ram_lun *ram, const struct census *census, uint64_t seed)
{
    static const char *const fills[] = { "zeroes", "noise", "unreadable" };
    uint64_t dice = seed;
    bool aims_at_journal = outcome.mounted && seed % 2 == 0;
    struct damage damage = aims_at_journal ? choose_journal_damage(census, &dice)
                                           : choose_damage(census, &dice);
    bool hits_only_journal = is_within(&damage, outcome.journal.place.offset) ||
                             is_within(&damage, outcome.journal.twin);
    bool fails_over = aims_at_journal && seed % 4 == 0;
    unsigned cut = seed % 4 == 3 ? 1 + (unsigned)(ram_random(&dice) % 60) : 0;
    bool is_live = !outcome.mounted && seed % 3 == 0;

    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        if (is_live)
            ranges_damage_live(ram, census, &damage);
        else
            ranges_damage(&damage);
        if (fails_over)
            ranges_recover(ram, hits_only_journal, &outcome);
        if (cut)
            repair(ram, cut);
        repair(ram, 0);
        _exit((int)(ranges_judge(ram, census, &outcome) << 1)); /* sanitizers exit with 1 */
    }

    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    unsigned result = FAILS_REPAIR;
    if (WIFEXITED(status) && WEXITSTATUS(status) % 2 == 0)
        result = (unsigned)WEXITSTATUS(status) >> 1;
    if (result)
        result |= FAILS_FULL;

    for (size_t i = 0; i < ARRAY_SIZE(failures); i++)
        failures[i] += result >> i & 1;
    if (result == 0 || (result == FAILS_FULL && !is_full))
        return;

    failed_seeds++;
    printf("seed %" PRIu64 " fails: blocks %" PRIu64 " to %" PRIu64 ", %s, %s%s, power cut %u\n",
           seed, damage.offset / VMFS_BLOCK_BYTES,
           (damage.offset + damage.length - 1) / VMFS_BLOCK_BYTES, fills[damage.fill],
           outcome.mounted ? "mounted" : "unmounted", is_live || fails_over ? ", then in use" : "",
           cut);
}

static void
run_volume(uint64_t volume, uint64_t first, uint64_t end)
{
    bool is_deep = volume % 40 == 36 || volume % 40 == 38;
    const struct volume_kind kind = {
        .mounted = volume % 2,
        .upgraded = volume / 2 % 2,
        .deep = is_deep,
        .small = !is_deep && volume % 3 == 1,
        .aged = volume % 9 == 1 || volume % 9 == 3 || volume % 9 == 8,
    };
    struct ram_lun *ram = ranges_volume(volume, &kind, &outcome.journal);
    outcome.mounted = kind.mounted;
    is_upgraded = kind.upgraded;

    /* The truth is the volume with its journal replayed. */
    ranges_mark();
    repair(ram, 0);
    assert_int_equal(outcome.loss_count, 0);
    struct census *census = census_take(ram);
    assert_true(census->unit_count > 1000);
    ranges_undo(ram);

    for (uint64_t seed = first; seed < end; seed++)
        run_seed(ram, census, seed);
    census_free(census);
    ram_lun_free(ram);
}

int
main(int argc, char **argv)
{
    uint64_t numbers[] = { 0, 4ULL * SEEDS_PER_VOLUME };
    size_t given = 0;
    for (int i = 1; i < argc; i++) {
        char *rest = argv[i];
        if (strcmp(argv[i], "--full") == 0) {
            is_full = true;
        } else if (strcmp(argv[i], "--verbose") == 0) {
            is_verbose = true;
        } else {
            if (given < ARRAY_SIZE(numbers))
                numbers[given++] = strtoull(argv[i], &rest, 10);
            if (*rest) {
                fputs("usage: test-ranges [--full] [--verbose] [FIRST COUNT]\n", stderr);
                return 2;
            }
        }
    }

    setvbuf(stdout, NULL, _IONBF, 0);
    setenv("CMOCKA_TEST_ABORT", "1", true); /* or assertions outside a test fail silently */
    uint64_t end = numbers[0] + numbers[1];
    for (uint64_t seed = numbers[0]; seed < end;) {
        uint64_t volume = seed / SEEDS_PER_VOLUME;
        uint64_t next = MIN_OF((volume + 1) * SEEDS_PER_VOLUME, end);
        run_volume(volume, seed, next);
        seed = next;
    }

    for (size_t i = 0; i < ARRAY_SIZE(failures); i++)
        printf("%s: %u failures\n", failure_names[i], failures[i]);

    puts("1..1"); /* the test driver reads TAP */
    printf("%s 1 - %u of %" PRIu64 " seeds fail\n", failed_seeds ? "not ok" : "ok", failed_seeds,
           numbers[1]);
    return failed_seeds != 0;
}
