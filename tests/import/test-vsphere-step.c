/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The promises of import/vsphere/step.h hold for any sight, and a cut export is never accepted. */
#include "base/file.h"
#include "base/scope.h"
#include "import/read/stream.h"
#include "import/vsphere/step.h"
#include "tests/test.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#define SIGHTS 2000000
#define CORPUS_DISK_BYTES (256 << 10)

static unsigned
pick(uint64_t *dice, unsigned count)
{
    unsigned value = (unsigned)(*dice % count);
    *dice /= count;
    return value;
}

static struct sight
make_sight(uint64_t dice)
{
    struct sight it = { 0 };
    bool *const flags[] = {
        &it.may_be_stopping, &it.is_connected,   &it.is_cut_off,  &it.has_snapshots,
        &it.is_quick,        &it.has_origin,     &it.was_running, &it.was_asked,
        &it.has_started,     &it.was_serving,    &it.has_retired, &it.cold,
        &it.no_start,        &it.is_checked,     &it.has_copied,  &it.has_seen_off,
        &it.has_shut_down,   &it.has_powered_on, &it.is_retired,  &it.is_unplugged,
    };

    for (size_t i = 0; i < ARRAY_SIZE(flags); i++)
        *flags[i] = pick(&dice, 2);
    it.power = pick(&dice, POWER_SUSPENDED + 1);
    it.proof = pick(&dice, PROOF_DIFFERS + 1);
    it.warmth = pick(&dice, WARM_USABLE + 1);
    it.state = pick(&dice, JOURNAL_UNKNOWN);
    it.copy = it.state > JOURNAL_COPYING ? pick(&dice, COPY_RUNS + 1) : COPY_NONE;
    it.may_be_stopping &= it.power == POWER_ON;
    return it;
}

static void
check_promises(enum aim aim, const struct sight *it, enum action action)
{
    bool is_off = it->power == POWER_OFF;
    bool is_idle_here = it->copy == COPY_NONE ||
                        (it->copy != COPY_RUNS && it->copy != COPY_WANTED && it->is_retired);

    if (action == STEP_START) {
        assert_true(is_off && !it->is_connected && it->proof != PROOF_DIFFERS);
        assert_true(it->proof == PROOF_SAME || it->has_started || aim == AIM_RESUME);
    }
    if (action == STEP_POWER_ON || action == STEP_RECONNECT || action == STEP_PLUG_IN)
        assert_true(is_idle_here);
    if (action == STEP_DISCARD)
        assert_true(it->copy == COPY_FRESH && it->has_origin);
    if (action == STEP_DISCARD && it->state == JOURNAL_MOVED)
        assert_true(!is_off || it->proof == PROOF_DIFFERS);
    if (action == STEP_COPY_REST)
        assert_true(is_off && !it->is_connected && it->warmth == WARM_USABLE);
    if (action == STEP_COPY_ALL)
        assert_true(is_off && (aim == AIM_IMPORT || it->warmth == WARM_NONE));
    if (action == STEP_COPY_WARM)
        assert_true(it->is_checked && it->warmth != WARM_STALE);
    if (action == STEP_SHUT_DOWN && !is_off && !it->may_be_stopping)
        assert_true(aim == AIM_CUTOVER && it->is_checked &&
                    (it->cold || it->warmth == WARM_USABLE));
    if (action == STEP_FORGET)
        assert_true(!it->has_snapshots && !it->is_cut_off && it->warmth == WARM_NONE);
    if (action == STEP_DONE && aim == AIM_CUTOVER)
        assert_true(is_off && it->copy != COPY_NONE && it->proof != PROOF_DIFFERS &&
                    !it->has_snapshots);
}

static void
test_no_sight_breaks_a_promise(void **state)
{
    unsigned seen[STEP_FORGET + 1] = { 0 };

    (void)state;
    for (uint64_t n = 0; n < SIGHTS; n++) {
        const struct sight sight = make_sight(n * UINT64_C(0x9e3779b97f4a7c15) >> 8);
        enum aim aim = (enum aim)(n % (AIM_RESUME + 1));
        if (aim == AIM_WARM && sight.cold)
            continue; /* botellad refuses that */

        enum action action = step_next(aim, &sight).action;
        check_promises(aim, &sight, action);
        seen[action]++;
    }

    for (size_t action = 0; action < ARRAY_SIZE(seen); action++)
        assert_true(seen[action] > 0);
}

static int
count_bytes(void *total, uint64_t offset, const char *data, size_t size, struct why *why)
{
    (void)offset, (void)data, (void)why;
    *(size_t *)total += size;
    return 0;
}

/* Returns the bytes of data, or -1 if the stream is refused. */
static ssize_t
unpack(const char *file, size_t size)
{
    size_t total = 0;
    CLEANUP_FREE struct stream *stream = stream_new(CORPUS_DISK_BYTES, count_bytes, &total);
    struct why why;

    return stream_add(stream, file, size, &why) || stream_check_end(stream, &why) ? -1
                                                                                  : (ssize_t)total;
}

/* Both files have two grains of 64 KiB.  qemu-img has written the second. */
static void
test_a_cut_export_is_refused(void **state)
{
    static const char *const names[] = { "tables-last", "tables-first" };
    char path[PATH_MAX];
    size_t size;

    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        CLEANUP_FREE char *file = NULL;
        snprintf(path, sizeof path, "%s/tests/import/corpus/stream/%s",
                 getenv("srcdir") ? getenv("srcdir") : ".", names[i]);
        assert_int_equal(file_read(path, 1 << 20, &file, &size), 0);

        assert_int_equal(unpack(file, size), 128 << 10);
        for (size_t cut = 0; cut < size; cut += 256) {
            ssize_t total = unpack(file, cut);
            assert_true(total == -1 || total == 128 << 10);
        }
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_sight_breaks_a_promise),
        cmocka_unit_test(test_a_cut_export_is_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
