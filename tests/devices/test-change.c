/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Editing guest.conf, pending changes, and the journal and verdict of a move. */
#include "hypervisor/change/change_priv.h"
#include "base/json_member.h"
#include "hypervisor/change/move_journal.h"
#include "hypervisor/qemu/guest_pending.h"

#include "base/scope.h"
#include "base/text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define UUID "11111111-2222-4333-8444-555555555555"
#define HEAD "version = 1\nname = web\nuuid = " UUID "\nmemory = 64M\n"

static struct guest_conf one, other;
static struct move move, parsed;

static void
parse(const char *text, struct guest_conf *conf)
{
    assert_int_equal(guest_conf_parse(text, strlen(text), "guest.conf", NULL, conf), 0);
}

static void
edits(const char *text, const char *settings_text, const char *expected)
{
    CLEANUP_JSON json_t *settings = json_loads(settings_text, 0, NULL);
    CLEANUP_FREE char *edited = NULL;
    assert_int_equal(guest_text_apply(text, settings, &edited, NULL, 0), 0);
    assert_string_equal(edited, expected);
}

static void
edit_keeps_other_lines(void **state)
{
    (void)state;
    edits("# a\n\nb = 1 # c\r\nd = 2", "{\"d\": \"3\", \"e\": \" #\", \"f\": null}",
          "# a\n\nb = 1 # c\r\nd = 3\ne = \" #\"\n");
    edits("disk.1.file = a\ndisk.10.file = b\n  disk.1.bus=scsi\n# disk.1.x = y\n",
          "{\"disk.1.\": null}", "disk.10.file = b\n# disk.1.x = y\n");
}

/* Any order of adding and removing disks gives the definition that a model predicts. */
static void
edits_match_a_model(void **state)
{
    bool present[GUEST_DISKS_MAX] = { false };
    unsigned seed = 18;
    char *text = strdup(HEAD);
    (void)state;
    for (unsigned turn = 0; turn < 300; turn++) {
        CLEANUP_JSON json_t *settings = json_object();
        CLEANUP_FREE char *before = text;
        unsigned n = (unsigned)rand_r(&seed) % GUEST_DISKS_MAX;
        char file[32];
        snprintf(file, sizeof file, "d %u.img", n);
        change_setting(settings, "disk", n, present[n] ? "" : "file", present[n] ? NULL : file);
        if (!present[n])
            change_setting(settings, "disk", n, "serial", "x");
        present[n] = !present[n];
        assert_int_equal(guest_text_apply(before, settings, &text, NULL, 0), 0);
        parse(text, &one);
        for (n = 0; n < GUEST_DISKS_MAX; n++)
            assert_int_equal(one.disks[n].present, present[n]);
    }
    free(text);
}

static void
pending_lists_what_needs_a_start(void **state)
{
    (void)state;
    parse(HEAD "disk.0.file = a\ndisk.1.file = b\nnic.0.network = br0\n", &one);
    parse(HEAD "disk.0.file = a\ndisk.0.serial = 5\nnic.0.network = br0\nnic.1.network = br1\n"
               "failover.priority = 3\ntags = x\ncpu.weight = 5\nnic.0.limit = 1M\n",
          &other);
    qemu_derive_mac(UUID, 0, one.nics[0].mac);
    CLEANUP_JSON json_t *pending = guest_pending(&one, &other);
    assert_int_equal(json_array_size(pending), 3);
    assert_string_equal(rpc_args_text(json_find(pending, "key", "disk.0.serial"), "next"), "5");
    assert_string_equal(rpc_args_text(json_find(pending, "key", "disk.1"), "current"), "b");
    assert_true(json_is_null(json_object_get(json_find(pending, "key", "nic.1"), "current")));
}

static int
round_trip(const char *file, const char *volume, const char *to)
{
    move = (struct move){ .uuid = UUID, .home = "one", .phase = MOVE_SWITCHING, .count = 1 };
    text_copy(move.to, to);
    text_copy(move.items[0].file, file);
    text_copy(move.items[0].volume, volume);
    CLEANUP_FREE char *text = move_journal_format(&move);
    return move_journal_parse(text, strlen(text), &parsed);
}

static void
journal_names_stay_in_their_folders(void **state)
{
    (void)state;
    assert_int_equal(round_trip("a.img", "", "two"), 0);
    assert_memory_equal(&move, &parsed, sizeof move);
    assert_int_equal(round_trip("../a.img", "", "two"), BOT_ECORRUPT);
    assert_int_equal(round_trip("..", "", "two"), BOT_ECORRUPT);
    assert_int_equal(round_trip("a.img", "../x", "two"), BOT_ECORRUPT);
    assert_int_equal(round_trip("a.img", "two", "two"), BOT_ECORRUPT);
    assert_int_equal(round_trip("a.img", "", "one"), BOT_ECORRUPT);
    assert_int_equal(move_journal_parse("{\"version\": 3}", 14, &parsed), BOT_EVERSION);
}

static void
verdict_keeps_what_the_guest_wrote(void **state)
{
    (void)state;
    for (enum move_side side = MOVE_AT_ORIGINAL; side <= MOVE_ELSEWHERE; side++) {
        assert_int_equal(move_decide(MOVE_COPYING, false, side, MOVE_AT_COPY), MOVE_UNDO);
        assert_int_equal(move_decide(MOVE_UNDONE, true, side, side), MOVE_UNDO);
        assert_int_equal(move_decide(MOVE_DONE, true, side, side), MOVE_COMPLETE);
        assert_int_equal(move_decide(MOVE_SWITCHING, true, MOVE_AT_COPY, side), MOVE_COMPLETE);
        assert_int_equal(move_decide(MOVE_SWITCHING, true, MOVE_AT_ORIGINAL, side), MOVE_UNDO);
        assert_int_equal(move_decide(MOVE_SWITCHING, false, side, MOVE_AT_COPY), MOVE_COMPLETE);
        assert_int_equal(move_decide(MOVE_SWITCHING, false, side, MOVE_AT_ORIGINAL), MOVE_UNDO);
        assert_int_equal(move_decide(MOVE_SWITCHING, false, side, MOVE_ELSEWHERE), MOVE_KEEP_BOTH);
    }
    assert_int_equal(round_trip("a.img", "two", "one"), 0);
    parse(HEAD "disk.0.file = a.img\n", &one);
    assert_int_equal(move_side_of(&move, &one), MOVE_AT_COPY);
    parse(HEAD "disk.0.file = a.img\ndisk.0.volume = two\n", &one);
    assert_int_equal(move_side_of(&move, &one), MOVE_AT_ORIGINAL);
    parse(HEAD "disk.0.file = b.img\n", &one);
    assert_int_equal(move_side_of(&move, &one), MOVE_ELSEWHERE);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(edit_keeps_other_lines),
        cmocka_unit_test(edits_match_a_model),
        cmocka_unit_test(pending_lists_what_needs_a_start),
        cmocka_unit_test(journal_names_stay_in_their_folders),
        cmocka_unit_test(verdict_keeps_what_the_guest_wrote),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
