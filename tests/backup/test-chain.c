/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Seeded sequences of writes, discards, resizes, backups, prunes and copies, of which many crash:
 * every restore point that is visible reads back byte for byte, and no kept one is lost.
 * BOTELLA_SEEDS=N runs more of them.
 */
#include "tests/test.h"

#include "backup/find.h"
#include "backup/jobs/claim.h"
#include "backup/read_back.h"
#include "backup/reader.h"
#include "backup/upkeep.h"
#include "backup/writer.h"
#include "base/scope.h"
#include "base/table.h"
#include "tests/backup/memory-target.h"

#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

#define UUID "00000000-0000-4000-8000-000000000001"
#define FOLDER "night/web." UUID
#define STEPS 120
#define POINTS_MAX STEPS
/* The disk is written only in a window across the end of its first page. */
#define WINDOW (3U << 19)
#define WINDOW_AT (BACKUP_PAGE_BYTES - WINDOW / 4)
#define SIZE_MAX_BYTES (WINDOW_AT + WINDOW)

struct state {
    char id[BACKUP_ID_SIZE];
    uint64_t size;
    uint8_t data[WINDOW];
    uint8_t changed[WINDOW / BACKUP_BLOCK_BYTES]; /* since then */
    bool kept;                                    /* it must exist */
    int snapshot;                                 /* the disk then, as the LUN has it now */
    char sums[32];                                /* their path */
};

static struct {
    uint64_t random;
    int fd;
    struct state now, *points[POINTS_MAX];
    unsigned count;
    struct backup_store *store, *copy;
    struct target_error why;
    struct backup_owner owner;         /* who backs up and prunes */
    bool is_full;                      /* of the next backups */
    uint64_t read_bytes;               /* by the last backup */
    uint64_t differs_from, differs_to; /* as it has found */
    bool is_corrupt;
    bool has_no_sums;                      /* the next backups write none, like release 0.6.0 */
    void (*meanwhile)(struct state *last); /* once a backup has opened the earlier checksums */
    unsigned renewals;                     /* of witnesses */
} world;

static const struct backup_owner by_hand = { .kind = BACKUP_MANUAL };

#define assert_ok(call)                                \
    do {                                               \
        if (call)                                      \
            fail_msg("%s: %s", #call, world.why.text); \
    } while (0)

static unsigned
below(unsigned limit)
{
    world.random = world.random * 6364136223846793005ULL + 1442695040888963407ULL;
    return (unsigned)(world.random >> 33) % limit;
}

static struct backup_store *
open_store(const char *url, bool encrypted)
{
    struct backup_store *store = NULL;
    assert_ok(backup_store_open(&(struct backup_store_config){ url }, &store, &world.why));
    if (store && encrypted) {
        store->passphrase = strdup("correct horse battery");
        store->key.iterations = 2; /* inherited by the first point; the default is slow */
        backup_key_derive(&store->key, store->passphrase);
    }
    return store;
}

static void
begin(unsigned seed, bool encrypted)
{
    memset(&world, 0, sizeof world);
    world.random = seed;
    world.owner = by_hand;
    world.fd = memfd_create("disk", 0);
    world.now.size = SIZE_MAX_BYTES;
    assert_int_equal(ftruncate(world.fd, (off_t)world.now.size), 0);
    world.store = open_store("a", encrypted);
    world.copy = open_store("b", encrypted);
}

static void
end(void)
{
    while (world.count) {
        struct state *state = world.points[--world.count];
        close(state->snapshot);
        unlink(state->sums);
        free(state);
    }
    backup_store_close(world.store);
    backup_store_close(world.copy);
    close(world.fd);
    memory_clear();
}

/* --- the guest -------------------------------------------------------------------------------- */

static void
note_change(unsigned at, unsigned length)
{
    for (unsigned i = 0; length && i < world.count; i++)
        for (unsigned block = at / BACKUP_BLOCK_BYTES; block * BACKUP_BLOCK_BYTES < at + length;
             block++)
            world.points[i]->changed[block] = true;
}

enum change { WRITE, WRITE_ZEROS, DISCARD };

static void
change(enum change how, unsigned at, unsigned length)
{
    uint8_t *data = world.now.data + at;
    if (WINDOW_AT + at + length > world.now.size)
        return;
    memset(data, how == WRITE ? (int)below(256) : 0, length);
    for (unsigned i = 0; how == WRITE && i < length; i += 509)
        data[i] = (uint8_t)below(256);
    if (how == DISCARD)
        assert_int_equal(fallocate(world.fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                                   (off_t)(WINDOW_AT + at), length),
                         0);
    else
        assert_int_equal(pwrite(world.fd, data, length, (off_t)(WINDOW_AT + at)), length);
    note_change(at, length);
}

static void
resize(unsigned length)
{
    unsigned old = (unsigned)(world.now.size - WINDOW_AT);
    world.now.size = WINDOW_AT + length;
    assert_int_equal(ftruncate(world.fd, (off_t)world.now.size), 0);
    memset(world.now.data + length, 0, WINDOW - length);
    if (length < old)
        note_change(length, old - length);
}

/* --- the operations --------------------------------------------------------------------------- */

static struct state *
state_of(const char *id)
{
    for (unsigned i = 0; i < world.count; i++)
        if (strcmp(world.points[i]->id, id) == 0)
            return world.points[i];
    fail_msg("restore point %s was never written", id);
    abort();
}

static int
take_lock(struct backup_store *store, struct backup_lock **ret_lock)
{
    const struct backup_holder holder = { "h1", "test", { "guard" } };
    return backup_lock_take(store, FOLDER, &holder, ret_lock, &world.why);
}

static void
take_snapshot(struct state *state)
{
    off_t from = WINDOW_AT, to = WINDOW_AT;
    size_t size = world.now.size - WINDOW_AT;
    state->snapshot = memfd_create("snapshot", 0);
    assert_int_equal(ftruncate(state->snapshot, (off_t)world.now.size), 0);
    assert_int_equal(copy_file_range(world.fd, &from, state->snapshot, &to, size, 0), size);
}

static FILE *
create_sums(struct state *state)
{
    strcpy(state->sums, "/tmp/test-chain-XXXXXX");
    int fd = mkstemp(state->sums);
    assert_true(fd >= 0);
    return fdopen(fd, "w");
}

static struct sums *
open_sums(const struct state *state)
{
    struct sums *sums = NULL;
    if (state)
        assert_int_equal(sums_open(state->sums, &sums), 0);
    return sums;
}

/* The last point's snapshot has gone, and no other has taken its place. */
static int
drop_witness(void *, struct backup_source *source, struct target_error *)
{
    source->witness = NULL;
    world.renewals++;
    return 0;
}

/* Every block that has a sum must have that of the data which the guest has written. */
static void
check_sums(const struct state *state)
{
    static struct sums_page page;
    struct sums *sums = open_sums(state);
    for (uint64_t at = 0; WINDOW_AT + at < state->size; at += BACKUP_BLOCK_BYTES) {
        uint64_t offset = WINDOW_AT + at;
        const struct sums_key key = { "disk", 1, (uint32_t)(offset / SUMS_PAGE_BYTES) };
        if (at == 0 || offset % SUMS_PAGE_BYTES == 0)
            assert_int_equal(sums_read(sums, &key, &page), 0);

        uint32_t sum = page.blocks[offset % SUMS_PAGE_BYTES / SUMS_BLOCK_BYTES];
        if (sum != SUMS_UNKNOWN)
            assert_int_equal(sum, sums_of(state->data + at, BACKUP_BLOCK_BYTES));
    }
    sums_close(sums);
}

static int
write_point(struct backup_plan *plan)
{
    CLEANUP_FREE struct backup_bitmap *bitmap = backup_bitmap_new(world.now.size);
    struct backup_source source = { json_pack("{s:s, s:I}", "name", "disk", "size",
                                              (json_int_t)world.now.size),
                                    world.fd, bitmap };
    const struct state *base = plan->parent ? state_of(plan->parent->id) : NULL;
    for (unsigned block = 0; base && block < sizeof base->changed; block++)
        if (base->changed[block])
            backup_bitmap_add(bitmap, WINDOW_AT + block * BACKUP_BLOCK_BYTES, 1);
    struct state *state = world.points[world.count++] = malloc(sizeof *state);
    *state = world.now;
    take_snapshot(state);

    /* The witness is the last point, unless that is the parent. */
    const struct state *last = world.count > 1 ? world.points[world.count - 2] : NULL;
    struct sums *base_sums = open_sums(base);
    struct sums *last_sums = open_sums(last);
    if (world.meanwhile)
        world.meanwhile(world.points[world.count - 2]);

    const struct backup_base snapshot = { "base", base ? base->snapshot : -1, 1, base_sums };
    const struct backup_base witness = { "last", last ? last->snapshot : -1, 1, last_sums };
    source.witness = last && last != base ? &witness : NULL;
    source.is_witness_newer = true;
    FILE *sums = create_sums(state);
    source.base = base ? &snapshot : NULL;
    source.identity = 1;
    plan->sums = world.has_no_sums ? NULL : sums;

    backup_new_id(1000000LL * world.count, plan->survey->newest_id, state->id);
    plan->id = state->id;
    plan->owner = world.owner;
    plan->is_full = world.is_full;
    plan->renew_witness = drop_witness;
    plan->sources = &source;
    plan->source_count = 1;
    plan->manifest = json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:i}", "guest", "web", "uuid", UUID,
                               "session", "night", "zone", "dmz", "volume", "fast", "consistency",
                               "stopped", "time_ms", 1000000 * (int)world.count);
    int error = backup_write(world.store, plan, &world.why);
    assert_int_equal(fclose(sums), 0);
    sums_close(base_sums);
    sums_close(last_sums);
    if (!source.corrupt.end)
        check_sums(state);

    state->kept = !error;
    world.is_corrupt = source.corrupt.end != 0;
    assert_int_equal(json_flag(plan->manifest, BACKUP_CORRUPT_SOURCE), !error && world.is_corrupt);
    world.differs_from = source.damage.begin;
    world.differs_to = source.damage.end;
    world.read_bytes = (uint64_t)json_number(plan->manifest, "read_bytes");
    json_decref(plan->manifest);
    json_decref(source.entry);
    plan->sources = NULL;
    return error;
}

/* The parent is the newest point but 'skip'; too many give a full backup. */
static int
back_up(unsigned skip)
{
    struct backup_survey survey = { .count = 0 };
    struct backup_plan plan = { &survey };
    int error = take_lock(world.store, &plan.lock);
    if (!error)
        error = backup_survey(world.store, FOLDER, &survey, &world.why);
    for (size_t i = survey.count; !error && !plan.parent && i-- > 0;)
        if (survey.entries[i].has_catalog && !skip--)
            error = backup_point_load(world.store, FOLDER, survey.entries[i].id, &plan.parent,
                                      &world.why);
    if (!error)
        error = write_point(&plan);
    backup_point_free(plan.parent);
    backup_survey_clear(&survey);
    backup_lock_release(plan.lock);
    return error;
}

static bool
is_visible(const struct state *state)
{
    char path[TARGET_PATH_MAX];
    snprintf(path, sizeof path, "a/" FOLDER "/%s/" BACKUP_MANIFEST, state->id);
    for (size_t i = 0; memory_object(i); i++)
        if (strcmp(memory_object(i)->path, path) == 0)
            return true;
    return false;
}

static int
prune(unsigned last)
{
    struct backup_pruning pruning = { &(struct backup_keep){ { last } }, world.owner };
    for (unsigned i = world.count, seen = 0; i-- > 0;)
        world.points[i]->kept = is_visible(world.points[i]) && seen++ < last;
    int error = take_lock(world.store, &pruning.lock);
    if (!error)
        error = backup_prune(world.store, FOLDER, &pruning, &world.why);
    backup_lock_release(pruning.lock);
    for (unsigned i = 0; !error && i < world.count; i++)
        assert_int_equal(is_visible(world.points[i]), world.points[i]->kept);
    return error;
}

static int
copy(void)
{
    struct backup_survey survey = { .count = 0 };
    struct backup_copying copying = { world.store, world.copy, FOLDER, &survey };
    struct backup_pruning pruning = { &(struct backup_keep){ { 2 } }, .with_copies = true };
    int error = take_lock(world.copy, &copying.lock);
    if (!error)
        error = backup_survey(world.copy, FOLDER, &survey, &world.why);
    for (unsigned i = 0; !error && i < world.count; i++)
        if (world.points[i]->kept)
            error = backup_copy(&copying, world.points[i]->id, &world.why);
    pruning.lock = copying.lock;
    if (!error)
        error = backup_prune(world.copy, FOLDER, &pruning, &world.why);
    backup_survey_clear(&survey);
    backup_lock_release(copying.lock);
    return error;
}

/* --- the checks ------------------------------------------------------------------------------- */

static void
check_reader(struct backup_store *store, struct backup_point *point, const struct state *state)
{
    static uint8_t data[WINDOW];
    struct backup_reader *reader = NULL;
    unsigned length = (unsigned)(state->size - WINDOW_AT), cut = below(length + 1);
    uint64_t extent;
    bool is_data;
    assert_ok(backup_reader_open(store, point, 0, &reader, &world.why));
    assert_ok(backup_reader_read(reader, data + cut, length - cut, WINDOW_AT + cut, &world.why));
    assert_ok(backup_reader_read(reader, data, cut, WINDOW_AT, &world.why));
    assert_true(memcmp(data, state->data, length) == 0);
    assert_int_equal(backup_reader_read(reader, data, 1, state->size, &world.why), -EINVAL);
    for (uint64_t at = 0; at < state->size; at += extent) {
        assert_ok(backup_reader_extent(reader, at, &extent, &is_data, &world.why));
        assert_true(extent > 0 && (at + BACKUP_DATA_FRAME_MAX > WINDOW_AT || !is_data));
        uint64_t from = MAX_OF(at, WINDOW_AT);
        if (!is_data && at + extent > from)
            assert_true(backup_is_zero(state->data + (from - WINDOW_AT), at + extent - from));
    }
    backup_reader_close(reader);
}

static void
check_extract(struct backup_store *store, struct backup_point *point, const struct state *state)
{
    static uint8_t data[WINDOW];
    CLEANUP_CLOSE int fd = memfd_create("restored", 0);
    uint64_t done = 0;
    assert_ok(backup_extract(store, point, 0, fd, &done, &world.why));
    assert_int_equal(done, backup_point_data_bytes(point));
    assert_int_equal(lseek(fd, 0, SEEK_END), state->size);
    assert_int_equal(pread(fd, data, WINDOW, WINDOW_AT), state->size - WINDOW_AT);
    assert_true(memcmp(data, state->data, state->size - WINDOW_AT) == 0);
}

static void
check_points(struct backup_store *store)
{
    struct backup_survey survey;
    uint64_t read_bytes = 0;
    assert_ok(backup_survey(store, FOLDER, &survey, &world.why));
    for (size_t i = 0; i < survey.count; i++) {
        struct backup_entry *entry = &survey.entries[i];
        struct backup_point *point = NULL;
        if (entry->state == BACKUP_INCOMPLETE)
            continue;
        assert_ok(backup_verify(store, &survey, entry, &read_bytes, &world.why));
        assert_int_equal(entry->state, BACKUP_OK);
        assert_ok(backup_point_load(store, FOLDER, entry->id, &point, &world.why));
        (below(4) ? check_reader : check_extract)(store, point, state_of(entry->id));
        backup_point_free(point);
    }
    backup_survey_clear(&survey);
    for (unsigned i = 0; i < world.count; i++)
        assert_true(!world.points[i]->kept || is_visible(world.points[i]));
}

/* With one point left, the target has its files and no others. */
static void
check_no_garbage(void)
{
    struct backup_point *point = NULL;
    size_t files = 0;
    assert_ok(back_up(0));
    assert_ok(prune(1));
    assert_ok(backup_find(world.store, &(struct backup_query){ "web" }, &point, &world.why));
    for (size_t i = 0; memory_object(i); i++) {
        const struct memory_object *object = memory_object(i);
        files += object->path[0] == 'a' && !object->is_directory &&
                 !strstr(object->path, "lock-") && !strstr(object->path, BACKUP_READ_BACK);
    }
    assert_true(point && files == point->pack_count + 6 + (point->page_count > 0));
    backup_point_free(point);
}

static void
random_step(void)
{
    unsigned what = below(20), at = below(WINDOW);
    unsigned length = 1 + below(below(3) ? 5000 : WINDOW);
    if (what < 12) {
        change(what < 8   ? WRITE
               : what < 9 ? WRITE_ZEROS
                          : DISCARD,
               at, MIN_OF(length, WINDOW - at));
        return;
    }
    if (what < 13) {
        resize(below(2) ? WINDOW : at);
        return;
    }
    bool crashes = below(3) == 0;
    world.is_full = below(8) == 0;
    memory_crash_after(crashes ? 1 + (int)below(9) : -1);
    int error = what < 17   ? back_up(below(4) ? 0 : below(5))
                : what < 19 ? prune(1 + below(3))
                            : copy();
    memory_crash_after(-1);
    assert_ok(crashes ? 0 : error);
    assert_int_equal(world.differs_to, 0);
    check_points(what < 19 ? world.store : world.copy);
}

static void
test_random_sequences(void **unused)
{
    const char *more = getenv("BOTELLA_SEEDS");
    unsigned seeds = more ? (unsigned)strtoul(more, NULL, 10) : 6 / test_brief(6);
    (void)unused;
    for (unsigned seed = 1; seed <= seeds; seed++) {
        print_message("# seed %u\n", seed);
        begin(seed, seed % 2 == 0);
        for (unsigned step = 1; step < STEPS; step++)
            random_step();
        check_no_garbage();
        check_points(world.store);
        end();
    }
}

static void
test_only_changes_are_read(void **unused)
{
    (void)unused;
    begin(1, false);
    change(WRITE, 0, WINDOW);
    assert_ok(back_up(0));
    assert_int_equal(world.read_bytes, WINDOW);
    assert_ok(back_up(0));
    assert_int_equal(world.read_bytes, 0);
    change(WRITE, 70000, 10);
    change(DISCARD, 3 * BACKUP_BLOCK_BYTES, WINDOW - 3 * BACKUP_BLOCK_BYTES);
    assert_ok(back_up(0));
    assert_int_equal(world.read_bytes, BACKUP_BLOCK_BYTES);
    /* Now only two blocks of the first pack are in use: they are read again, and it can go. */
    assert_ok(back_up(0));
    assert_int_equal(world.read_bytes, 2 * BACKUP_BLOCK_BYTES);
    assert_ok(prune(1));
    for (size_t i = 0; memory_object(i); i++)
        assert_null(strstr(memory_object(i)->path, world.points[0]->id));
    check_points(world.store);
    end();
}

static enum backup_state
verify_first(struct backup_store *store)
{
    struct backup_survey survey;
    uint64_t read_bytes = 0;
    assert_ok(backup_survey(store, FOLDER, &survey, &world.why));
    assert_ok(backup_verify(store, &survey, survey.entries, &read_bytes, &world.why));
    enum backup_state state = survey.entries[0].state;
    backup_survey_clear(&survey);
    return state;
}

/* It is found wherever it is, the next point is whole, and the damaged one is not what is kept. */
static void
test_flipped_bit(void **unused)
{
    (void)unused;
    for (unsigned seed = 1; seed <= 40 / test_brief(10); seed++) {
        struct memory_object *object;
        begin(seed, seed % 2 == 0);
        change(WRITE, 0, 200000);
        assert_ok(back_up(0));
        do
            object = memory_object(below(16));
        while (!object || !object->size || strstr(object->path, "/pages") ||
               strstr(object->path, "/points") || strstr(object->path, "/" BACKUP_OWNER));
        object->data[below((unsigned)object->size)] ^= (uint8_t)(1 << below(8));
        assert_int_equal(verify_first(world.store), BACKUP_DAMAGED);
        assert_ok(back_up(0));
        assert_ok(prune(1));
        check_points(world.store);
        end();
    }
}

static void
test_damaged_point_does_not_displace_a_good_one(void **unused)
{
    struct backup_pruning pruning = { &(struct backup_keep){ { 1 } }, by_hand };
    (void)unused;
    begin(1, false);
    change(WRITE, 0, 1000);
    assert_ok(back_up(0));
    assert_ok(back_up(1));
    assert_ok(target_remove(world.store->target,
                            backup_path(FOLDER "/data/%s/00000001.pack", world.points[1]->id).text,
                            &world.why));
    assert_ok(take_lock(world.store, &pruning.lock));
    assert_ok(backup_prune(world.store, FOLDER, &pruning, &world.why));
    backup_lock_release(pruning.lock);
    assert_int_equal(pruning.kept, 2);
    assert_int_equal(verify_first(world.store), BACKUP_OK);
    end();
}

/* --- a target that lies ----------------------------------------------------------------------- */

static struct {
    enum memory_call call;
    unsigned one_in;
    const char *only; /* a part of the path */
} lie;

static bool
denies(enum memory_call call, const char *path)
{
    return call == lie.call && strstr(path, lie.only) && below(lie.one_in) == 0;
}

static int
try_prune(unsigned last, bool follows_backup)
{
    struct backup_pruning pruning = { &(struct backup_keep){ { last } }, world.owner,
                                      .backup_began_ms = follows_backup ? backup_wall_ms() : 0 };
    int error = take_lock(world.store, &pruning.lock);
    if (!error)
        error = backup_prune(world.store, FOLDER, &pruning, &world.why);
    backup_lock_release(pruning.lock);
    return error;
}

static void
make_points(unsigned count)
{
    while (world.count < count) {
        change(WRITE, below(4) * BACKUP_BLOCK_BYTES, 1 + below(100000));
        assert_ok(back_up(below(2) ? 0 : below(5)));
    }
}

/* Whatever it denies, the points that the rules keep stay, and all that stay are whole. */
static void
test_lying_target(void **unused)
{
    const char *more = getenv("BOTELLA_SEEDS");
    unsigned seeds = more ? (unsigned)strtoul(more, NULL, 10) : 60 / test_brief(6), refusals = 0;
    (void)unused;
    for (unsigned seed = 1; seed <= seeds; seed++) {
        begin(seed, false);
        make_points(4);
        const char *const parts[] = { "",
                                      "Z-",
                                      "/data",
                                      ".pack",
                                      BACKUP_MANIFEST,
                                      world.points[3]->id,
                                      world.points[below(4)]->id };
        unsigned last = 1 + below(4);
        for (unsigned i = 0; i < world.count; i++)
            world.points[i]->kept = i + last >= world.count;
        for (unsigned round = 0; round < 3; round++) {
            lie.call = below(2) ? MEMORY_LIST : below(2) ? MEMORY_READ : MEMORY_REMOVE;
            lie.one_in = below(2) ? 1 : 2 + below(8);
            lie.only = parts[below(ARRAY_SIZE(parts))];
            memory_lie(denies);
            refusals += try_prune(last, below(2)) != 0;
            memory_lie(NULL);
        }
        check_points(world.store);
        check_no_garbage();
        end();
    }
    assert_true(refusals > 0);
}

/* The newest point is in no listing, and needs a pack that no listed point keeps. */
static void
test_hidden_point_keeps_older_packs(void **unused)
{
    (void)unused;
    begin(1, false);
    change(WRITE, 0, 1000);
    assert_ok(back_up(0));
    assert_ok(back_up(1));
    assert_ok(back_up(1));
    lie = (typeof(lie)){ MEMORY_LIST, 1, world.points[2]->id };
    memory_lie(denies);
    int error = try_prune(1, false);
    memory_lie(NULL);
    assert_int_equal(error, -EIO);
    assert_non_null(strstr(world.why.text, "listing is incomplete"));
    check_points(world.store);
    end();
}

static void
test_unlisted_backup_fails(void **unused)
{
    static const char *const parts[] = { "Z-", "lock-", UUID };
    (void)unused;
    for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
        begin(1, false);
        lie = (typeof(lie)){ MEMORY_LIST, 1, parts[i] };
        memory_lie(denies);
        int error = back_up(0);
        memory_lie(NULL);
        assert_int_equal(error, -EIO);
        end();
    }
}

/* --- salvage ---------------------------------------------------------------------------------- */

static void
damage_a_pack(void)
{
    struct memory_object *object;
    do
        object = memory_object(below(64));
    while (!object || !strstr(object->path, BACKUP_PACK_SUFFIX));
    if (below(4) == 0)
        *strstr(object->path, BACKUP_PACK_SUFFIX) = '\0';
    else if (below(2))
        object->size = below((unsigned)object->size);
    else
        object->data[below((unsigned)object->size)] ^= 1;
}

/* The map is exact: zeros inside, the guest's data outside, and nothing readable is given up. */
static void
test_salvage(void **unused)
{
    uint64_t lost_bytes = 0;
    (void)unused;
    for (unsigned seed = 1; seed <= 30 / test_brief(5); seed++) {
        static uint8_t data[WINDOW];
        CLEANUP_CLOSE int fd = memfd_create("salvaged", 0);
        struct backup_point *point = NULL;
        struct backup_reader *reader = NULL;
        const json_t *range;
        uint64_t done = 0;
        size_t i;
        begin(seed, seed % 2 == 0);
        change(WRITE, 0, WINDOW);
        make_points(2);
        damage_a_pack();
        assert_ok(backup_point_load(world.store, FOLDER, world.points[1]->id, &point, &world.why));
        point->lost = json_array();
        assert_ok(backup_extract(world.store, point, 0, fd, &done, &world.why));
        assert_ok(backup_reader_open(world.store, point, 0, &reader, &world.why));
        json_array_foreach(point->lost, i, range) {
            uint64_t offset = json_number(range, "offset"), length = json_number(range, "length");
            assert_string_equal(json_text(range, "why"), "data");
            for (uint64_t at = offset; at < offset + length; at += BACKUP_BLOCK_BYTES)
                assert_true(backup_is_damage(backup_reader_read(reader, data, 1, at, &world.why)));
            memset(world.now.data + (offset - WINDOW_AT), 0, length);
            lost_bytes += length;
        }
        assert_int_equal(pread(fd, data, WINDOW, WINDOW_AT), WINDOW);
        assert_true(memcmp(data, world.now.data, WINDOW) == 0);
        backup_reader_close(reader);
        backup_point_free(point);
        end();
    }
    assert_true(lost_bytes > 0);
}

static void
test_lock(void **unused)
{
    const struct backup_holder stranger = { "h2", "prune", { "other" } };
    static const char old[] = "{\"time_ms\": 1000}";
    struct backup_lock *first = NULL, *second = NULL;
    (void)unused;
    begin(1, false);
    assert_ok(take_lock(world.store, &first));
    assert_int_equal(backup_lock_take(world.store, FOLDER, &stranger, &second, &world.why),
                     BOT_ELOCKED);
    assert_non_null(strstr(world.why.text, "host h1"));
    assert_ok(backup_lock_renew(first, true, &world.why));
    assert_ok(target_put(world.store->target, FOLDER "/lock-old", old, strlen(old), &world.why));
    assert_ok(take_lock(world.store, &second));
    assert_int_equal(backup_lock_renew(first, true, &world.why), BOT_ELOCKED);
    backup_lock_release(first);
    backup_lock_release(second);
    assert_null(memory_object(1));
    end();
}

static struct memory_object *
object_of(struct backup_store *store, const char *part)
{
    for (size_t i = 0; memory_object(i); i++)
        if (memory_object(i)->path[0] == target_name(store->target)[0] &&
            strstr(memory_object(i)->path, part))
            return memory_object(i);
    return NULL;
}

/* The mark goes when the pack reads correctly again, or has been copied again. */
static void
test_damage_is_repaired(void **unused)
{
    (void)unused;
    begin(1, false);
    change(WRITE, 0, 200000);
    assert_ok(back_up(0));
    assert_ok(copy());
    for (unsigned by_copy = 0; by_copy < 2; by_copy++) {
        uint8_t *data = object_of(world.copy, BACKUP_PACK_SUFFIX)->data;
        data[100] ^= 1;
        assert_int_equal(verify_first(world.copy), BACKUP_DAMAGED);
        assert_non_null(object_of(world.copy, BACKUP_DAMAGED_SUFFIX));
        if (by_copy) {
            assert_ok(copy());
        } else {
            data[100] ^= 1;
            assert_int_equal(verify_first(world.copy), BACKUP_OK);
        }
        assert_null(object_of(world.copy, BACKUP_DAMAGED_SUFFIX));
        check_points(world.copy);
    }
    end();
}

static void
test_full_target_is_pruned(void **unused)
{
    (void)unused;
    begin(1, false);
    for (unsigned i = 0; i < 3; i++) {
        change(WRITE, 0, 200000);
        assert_ok(back_up(0));
    }
    memory_set_full(true);
    int error = prune(1);
    memory_set_full(false);
    assert_ok(error);
    check_points(world.store);
    end();
}

/* Lets the server have had the point for long enough. */
static void
settle(unsigned number)
{
    struct backup_path path = backup_path(FOLDER "/%s/" BACKUP_COMPLETE, world.points[number]->id);
    char marker[BACKUP_COMPLETE_MAX];
    snprintf(marker, sizeof marker, "%lld", (long long)(backup_wall_ms() - BACKUP_SETTLE_MS));
    assert_ok(target_put(world.store->target, path.text, marker, strlen(marker), &world.why));
}

/* 'expected' has a character for each point: x if it is stored. */
static void
prunes_to(const char *expected)
{
    assert_ok(try_prune(1, true));
    for (unsigned i = 0; i < world.count; i++) {
        world.points[i]->kept = expected[i] == 'x';
        assert_int_equal(is_visible(world.points[i]), world.points[i]->kept);
    }
    check_points(world.store);
}

static void
test_an_unconfirmed_point_displaces_no_settled_one(void **)
{
    begin(1, false);
    memory_set_durable(false);
    make_points(3);
    prunes_to("x-x");

    settle(0);
    make_points(4);
    prunes_to("x--x");

    settle(3);
    make_points(5);
    prunes_to("---xx");

    settle(4);
    prunes_to("----x");
    memory_set_durable(true);
    end();
}

/* --- owners and pins -------------------------------------------------------------------------- */

static void
test_a_rule_prunes_only_its_own(void **unused)
{
    static const struct backup_owner owners[] = {
        { BACKUP_MANUAL },
        { BACKUP_JOB, "nightly", 1 },
        { BACKUP_JOB, "nightly", 2 },
        { BACKUP_JOB, "monthly", 1 },
        { BACKUP_UNKNOWN },
    };
    (void)unused;
    for (unsigned seed = 1; seed <= 6 / test_brief(3); seed++) {
        unsigned owner_of[12];
        begin(seed, false);
        for (unsigned n = 0; n < ARRAY_SIZE(owner_of); n++) {
            unsigned last = 1 + below(2);
            owner_of[n] = below(ARRAY_SIZE(owners));
            world.owner = owners[owner_of[n]];
            change(WRITE, below(4) * BACKUP_BLOCK_BYTES, 1 + below(100000));
            assert_ok(back_up(0));
            assert_ok(try_prune(last, true));

            for (unsigned i = n + 1, seen = 0; i-- > 0;) {
                struct state *point = world.points[i];
                if (point->kept && owner_of[i] == owner_of[n] && world.owner.kind != BACKUP_UNKNOWN)
                    point->kept = seen++ < last;
                assert_int_equal(is_visible(point), point->kept);
            }
        }
        check_points(world.store);
        end();
    }
}

static const struct backup_holder reader_host = { "h2" };
static struct backup_store *late_reader;

/* A reader that arrives when pruning has chosen its point, and has not touched it yet. */
static bool
pins_late(enum memory_call call, const char *path)
{
    if (call == MEMORY_REMOVE && strstr(path, BACKUP_COMPLETE) && !late_reader->pin) {
        memory_lie(NULL);
        assert_ok(backup_pin(late_reader, FOLDER, world.points[0]->id, &reader_host, &world.why));
    }
    return false;
}

static void
test_a_pinned_point_stays(void **unused)
{
    (void)unused;
    for (unsigned is_late = 0; is_late < 2; is_late++) {
        begin(1, false);
        make_points(2);
        late_reader = open_store("a", false);
        if (is_late)
            memory_lie(pins_late);
        else
            assert_ok(
                backup_pin(late_reader, FOLDER, world.points[0]->id, &reader_host, &world.why));
        assert_ok(try_prune(1, false));
        assert_non_null(late_reader->pin);
        check_points(world.store);

        backup_unpin(late_reader);
        assert_ok(prune(1));
        assert_int_equal(backup_pin(late_reader, FOLDER, world.points[0]->id, &reader_host,
                                    &world.why),
                         -ENOENT);
        backup_store_close(late_reader);
        assert_null(object_of(world.store, "pin-"));
        end();
    }
}

static void
test_only_the_pin_of_a_reader_expires(void **unused)
{
    static const char old[] = "{\"time_ms\": 1000}";
    struct target *target;
    (void)unused;
    begin(1, false);
    make_points(3);
    target = world.store->target;
    assert_ok(target_put(target, backup_path(FOLDER "/pin-0-%s", world.points[0]->id).text, old,
                         strlen(old), &world.why));
    assert_ok(target_put(target, backup_path(FOLDER "/restore-0-%s", world.points[1]->id).text, old,
                         strlen(old), &world.why));

    assert_ok(try_prune(1, false));
    assert_false(is_visible(world.points[0]));
    assert_null(object_of(world.store, "pin-"));
    world.points[0]->kept = false;
    check_points(world.store);
    end();
}

/* --- old data --------------------------------------------------------------------------------- */

/* Whatever the size and the schedule, no pack waits longer than 30 days, and no run reads much
 * more than its share. */
static void
test_every_pack_has_its_turn(void **unused)
{
    static const int64_t hours[] = { 1, 6, 24, 7 * 24, 31 * 24 };
    static struct backup_turn turns[3000];
    (void)unused;
    for (unsigned seed = 1; seed <= 10 / test_brief(2); seed++) {
        int64_t interval_ms = hours[seed % ARRAY_SIZE(hours)] * 3600000;
        world.random = seed;
        size_t count = 1 + below(ARRAY_SIZE(turns) / 2), most = 0;
        for (size_t i = 0; i < ARRAY_SIZE(turns); i++)
            turns[i] = (struct backup_turn){ .size = 1 + below(BACKUP_PACK_MAX) };

        for (int64_t now_ms = 0; now_ms < 2 * BACKUP_READ_BACK_MS; now_ms += interval_ms) {
            for (size_t i = 0; i < count; i++) {
                turns[i].age_ms += interval_ms;
                assert_true(turns[i].age_ms <= MAX_OF(interval_ms, (int64_t)BACKUP_READ_BACK_MS));
            }
            size_t taken = backup_turns_take(turns, count, interval_ms, 0);
            for (size_t i = 0; i < taken; i++)
                turns[i].age_ms = 0;
            most = MAX_OF(most, taken);
            count += below(2);
        }
        if (interval_ms <= 86400000)
            assert_in_range(most, 1, count / 10 + 16);
    }
}

static struct backup_read_back
read_back(void)
{
    struct backup_survey survey;
    struct backup_read_back result;
    assert_ok(backup_survey_newest(world.store, FOLDER, &survey, &world.why));
    assert_ok(backup_read_back(world.store, &survey, &result, &world.why));
    backup_survey_clear(&survey);
    return result;
}

/* Also in a pack that only an older point uses. */
static void
test_reading_back_finds_damage(void **unused)
{
    (void)unused;
    for (unsigned skip = 0; skip < 2; skip++) {
        begin(1, false);
        change(WRITE, 0, 200000);
        assert_ok(back_up(0));
        assert_ok(back_up(skip));
        assert_int_equal(read_back().damaged, 0);

        object_of(world.store, BACKUP_PACK_SUFFIX)->data[100] ^= 1;
        assert_int_equal(read_back().damaged, 1);
        assert_int_equal(read_back().damaged, 0);
        assert_ok(back_up(0));
        assert_ok(prune(1));
        check_points(world.store);
        end();
    }
}

/* No prune follows a backup blindly, even if all points share the damage. */
static void
test_unread_data_displaces_nothing(void **unused)
{
    (void)unused;
    begin(1, false);
    change(WRITE, 0, 200000);
    assert_ok(back_up(0));
    assert_ok(back_up(0));
    object_of(world.store, BACKUP_PACK_SUFFIX)->data[100] ^= 1;
    assert_int_equal(try_prune(1, true), BOT_ECORRUPT);
    assert_true(is_visible(world.points[0]));
    end();
}

/* Changes a sector of the last block in the disk and in the snapshots from 'first' on.  Returns its
 * offset. */
static uint64_t
rot_from(unsigned first)
{
    static const uint8_t junk[2][512] = { { 0, 1 }, { '?' } };
    const uint8_t *sector = junk[below(2)];
    uint64_t at = WINDOW_AT + WINDOW - BACKUP_BLOCK_BYTES + 512 * (uint64_t)(1 + below(127));

    assert_int_equal(pwrite(world.fd, sector, 512, (off_t)at), 512);
    for (unsigned i = first; i < world.count; i++)
        assert_int_equal(pwrite(world.points[i]->snapshot, sector, 512, (off_t)at), 512);
    return at;
}

/* A compaction, a repair, a full backup or a write to its block has such a sector read again.  The
 * point must get what the guest wrote. */
static void
test_unchanged_data_is_not_replaced(void **unused)
{
    enum { COMPACTION, REPAIR, FULL, WRITE_BESIDE, WAYS };
    (void)unused;
    for (unsigned seed = 0; seed < 32 / test_brief(4); seed++) {
        begin(seed, seed % 3 == 0);
        change(WRITE, 0, WINDOW);
        world.has_no_sums = seed / WAYS % 2;
        assert_ok(back_up(0));
        world.has_no_sums = false;

        uint64_t at = rot_from(0);
        if (seed % WAYS == COMPACTION) {
            change(WRITE, 0, WINDOW - BACKUP_BLOCK_BYTES);
            assert_ok(back_up(0));
        } else if (seed % WAYS == REPAIR) {
            object_of(world.store, BACKUP_PACK_SUFFIX)->data[10] ^= 1;
            assert_int_equal(read_back().damaged, 1);
        } else if (seed % WAYS == WRITE_BESIDE) {
            change(WRITE, WINDOW - BACKUP_BLOCK_BYTES, 512);
        }
        world.is_full = seed % WAYS == FULL;

        for (unsigned run = 0; run < 2; run++) {
            assert_ok(back_up(0));
            assert_int_equal(world.differs_from, at);
            assert_int_equal(world.differs_to, at + 512);
            assert_false(world.is_corrupt);
            change(WRITE, WINDOW - BACKUP_BLOCK_BYTES, 512);
        }
        assert_ok(prune(1));
        check_points(world.store);
        end();
    }
}

static void
test_overwritten_damage_is_none(void **unused)
{
    (void)unused;
    begin(1, false);
    change(WRITE, 0, WINDOW);
    assert_ok(back_up(0));

    change(WRITE, (unsigned)(rot_from(0) - WINDOW_AT), 512);
    assert_ok(back_up(0));
    assert_int_equal(world.differs_to, 0);
    check_points(world.store);
    end();
}

/* The checksum tells of the damage, also in the points that follow. */
static void
test_damage_without_a_copy_is_flagged(void **unused)
{
    (void)unused;
    begin(1, false);
    change(WRITE, WINDOW - BACKUP_BLOCK_BYTES, BACKUP_BLOCK_BYTES);
    assert_ok(back_up(0));

    rot_from(0);
    object_of(world.store, BACKUP_PACK_SUFFIX)->data[10] ^= 1;
    assert_int_equal(read_back().damaged, 1);
    for (unsigned run = 0; run < 2; run++) {
        assert_ok(back_up(0));
        assert_true(world.is_corrupt);
        assert_int_equal(world.differs_from, WINDOW_AT + WINDOW - BACKUP_BLOCK_BYTES);
        assert_int_equal(world.differs_to, WINDOW_AT + WINDOW);
        world.is_full = true;
    }

    world.is_full = false;
    assert_ok(back_up(0));
    assert_true(world.is_corrupt);

    change(WRITE, WINDOW - BACKUP_BLOCK_BYTES, BACKUP_BLOCK_BYTES);
    assert_ok(back_up(0));
    assert_false(world.is_corrupt);
    end();
}

/* The parent is too old to have the block, or there is none. */
static void
test_the_last_backup_is_a_witness(void **unused)
{
    (void)unused;
    for (unsigned skip = 1; skip <= 2; skip++) {
        begin(skip, false);
        change(WRITE, 0, WINDOW);
        assert_ok(back_up(0));
        change(WRITE, WINDOW - BACKUP_BLOCK_BYTES, BACKUP_BLOCK_BYTES);
        assert_ok(back_up(0));

        rot_from(1);
        assert_ok(back_up(skip));
        assert_true(world.is_corrupt);
        assert_int_equal(world.differs_from, WINDOW_AT + WINDOW - BACKUP_BLOCK_BYTES);
        end();
    }
}

static void
spoil_snapshot(struct state *state)
{
    close(state->snapshot);
    state->snapshot = open("/", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static void
delete_sums(struct state *state)
{
    assert_int_equal(unlink(state->sums), 0);
}

static void
spoil_sums(struct state *state)
{
    delete_sums(state);
    assert_int_equal(symlink("/", state->sums), 0);
}

/* The last point is the parent, or the witness of a first backup.  What it cannot tell is no proof
 * of good data. */
static void
test_unreadable_evidence_fails_the_backup(void **unused)
{
    (void)unused;
    for (unsigned way = 0; way < 4; way++) {
        begin(way, false);
        change(WRITE, 0, WINDOW);
        assert_ok(back_up(0));
        rot_from(0);
        change(WRITE, WINDOW - BACKUP_BLOCK_BYTES, 512);

        world.meanwhile = way % 2 ? spoil_sums : spoil_snapshot;
        assert_int_equal(back_up(way / 2), way % 2 ? -ELOOP : -EISDIR);
        assert_non_null(strstr(world.why.text, way / 2 ? "snapshot last" : "snapshot base"));
        assert_false(is_visible(world.points[1]));
        end();
    }
}

static void
test_a_deleted_witness_is_renewed(void **unused)
{
    (void)unused;
    begin(1, false);
    change(WRITE, 0, WINDOW);
    assert_ok(back_up(0));

    world.meanwhile = delete_sums;
    assert_ok(back_up(1));
    assert_int_equal(world.renewals, 1);
    check_points(world.store);
    end();
}

/* A host whose clock is behind must not remove the claims of later runs. */
static void
test_only_old_claims_go(void **unused)
{
    (void)unused;
    begin(1, false);
    struct target *target = world.store->target;
    for (int64_t slot = 1; slot <= 15; slot++)
        assert_ok(job_claim(target, "night", slot * 1000, 0, &world.why));
    assert_ok(job_claim(target, "night", 5000, 0, &world.why));
    assert_ok(job_claim(target, "night", 1000, 0, &world.why));
    for (int64_t slot = 5; slot <= 15; slot++)
        assert_int_equal(job_claim(target, "night", slot * 1000, 0, &world.why), -EEXIST);
    end();
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_changes_are_read),
        cmocka_unit_test(test_flipped_bit),
        cmocka_unit_test(test_damaged_point_does_not_displace_a_good_one),
        cmocka_unit_test(test_lying_target),
        cmocka_unit_test(test_hidden_point_keeps_older_packs),
        cmocka_unit_test(test_unlisted_backup_fails),
        cmocka_unit_test(test_salvage),
        cmocka_unit_test(test_lock),
        cmocka_unit_test(test_damage_is_repaired),
        cmocka_unit_test(test_full_target_is_pruned),
        cmocka_unit_test(test_a_rule_prunes_only_its_own),
        cmocka_unit_test(test_a_pinned_point_stays),
        cmocka_unit_test(test_an_unconfirmed_point_displaces_no_settled_one),
        cmocka_unit_test(test_only_the_pin_of_a_reader_expires),
        cmocka_unit_test(test_every_pack_has_its_turn),
        cmocka_unit_test(test_reading_back_finds_damage),
        cmocka_unit_test(test_unread_data_displaces_nothing),
        cmocka_unit_test(test_unchanged_data_is_not_replaced),
        cmocka_unit_test(test_overwritten_damage_is_none),
        cmocka_unit_test(test_damage_without_a_copy_is_flagged),
        cmocka_unit_test(test_the_last_backup_is_a_witness),
        cmocka_unit_test(test_unreadable_evidence_fails_the_backup),
        cmocka_unit_test(test_a_deleted_witness_is_renewed),
        cmocka_unit_test(test_only_old_claims_go),
        cmocka_unit_test(test_random_sequences),
    };
    /* MALLOC_PERTURB_ would fill the large buffers, of which little is used here. */
    mallopt(M_PERTURB, 0);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
