/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which snapshots a guest with files on several volumes is offered, and who reads the journals. */
#include "hypervisor/change/spread_list.h"

#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/change/move_journal.h"
#include "hypervisor/files/guest_snapshot.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define UUID "11111111-2222-4333-8444-555555555555"
#define HEAD "version = 1\nname = db\nuuid = " UUID "\nmemory = 64M\ndisk.0.file = a\n"
#define TIERED HEAD "disk.1.file = b\ndisk.1.volume = slow\n"
#define A "{'snapshot':'s','created_ns':5,'file':'a'}"
#define B_ON(volume) "{'snapshot':'s','created_ns':5,'file':'b','volume':'" volume "'}"
#define B_AT_HOME "{'snapshot':'s','created_ns':5,'file':'b'}"
#define RECORD "'records':{'s':{'files':['a','slow/b'],'created_ns':6}}"

static json_t *
load(const char *quoted)
{
    CLEANUP_FREE char *text = strdup(quoted);
    for (char *at = text; (at = strchr(at, '\''));)
        *at = '"';
    json_t *json = json_loads(text, 0, NULL);
    assert_non_null(json);
    return json;
}

/* 'expected' is like "s: a slow/b -lost;" for each snapshot. */
static void
offers(const char *definition, const char *facts_text, const char *expected)
{
    static struct guest_conf conf;
    assert_int_equal(guest_conf_parse(definition, strlen(definition), "", NULL, &conf), 0);
    json_auto_t *facts = load(facts_text);
    json_auto_t *list = spread_list(&(struct spread_facts){
        json_object_get(facts, "parts"), json_object_get(facts, "records"),
        json_object_get(facts, "unfinished"), json_object_get(facts, "abandoned"), &conf,
        json_is_true(json_object_get(facts, "incomplete")) });
    CLEANUP_FREE char *text = NULL;
    const json_t *snapshot, *file;
    size_t size, i, n;
    FILE *to = open_memstream(&text, &size);
    assert_non_null(list);
    json_array_foreach(list, i, snapshot) {
        fprintf(to, "%s:", json_text(snapshot, "snapshot"));
        json_array_foreach(json_object_get(snapshot, "files"), n, file)
            fprintf(to, " %s%s%s", spread_volume_of(file), *spread_volume_of(file) ? "/" : "",
                    json_text(file, "file"));
        json_array_foreach(json_object_get(snapshot, "missing"), n, file)
            fprintf(to, " -%s", json_string_value(file));
        fputc(';', to);
    }
    assert_int_equal(fclose(to), 0);
    assert_string_equal(text, expected);
}

static void
parts_are_found_wherever_they_have_moved(void **state)
{
    (void)state;
    offers(TIERED, "{'parts':[" A "," B_ON("slow") "]," RECORD "}", "s: a slow/b;");
    offers(HEAD, "{'parts':[" A "," B_ON("third") "]," RECORD "}", "s: a third/b;");
    offers(HEAD, "{'parts':[" A "," B_AT_HOME "]," RECORD "}", "s: a b;");
}

static void
a_half_made_snapshot_is_not_offered(void **state)
{
    (void)state;
    offers(TIERED, "{'parts':[" A "],'unfinished':['s']}", "");
    offers(TIERED, "{'parts':[" A "," B_ON("slow") "],'unfinished':['s']," RECORD "}", "");
    offers(TIERED, "{'parts':[],'unfinished':['s'],'incomplete':true," RECORD "}", "");
    offers(TIERED, "{'parts':[" B_ON("slow") "],'abandoned':[5]}", "");
    offers(TIERED, "{'parts':[" B_ON("slow") "],'abandoned':[4]}", "s: slow/b;");
}

static void
the_spare_file_of_a_move_is_left_out(void **state)
{
    (void)state;
    offers(TIERED, "{'parts':[" A "," B_AT_HOME "," B_ON("slow") "]," RECORD "}", "s: a slow/b;");
    offers(HEAD "disk.1.file = b\n", "{'parts':[" A "," B_AT_HOME "," B_ON("slow") "]," RECORD "}",
           "s: a b;");
    offers(HEAD, "{'parts':[" A "," B_ON("slow") "," B_ON("third") "]," RECORD "}", "s: a slow/b;");
}

static void
other_files_do_not_join(void **state)
{
    (void)state;
    offers(TIERED, "{'parts':[" A "," B_ON("slow") "],'records':{'s':{'files':['a']}}}", "s: a;");
    offers(HEAD, "{'parts':[" A "," B_ON("slow") "]}", "s: a;");
}

static void
missing_files_are_named(void **state)
{
    (void)state;
    offers(TIERED, "{'parts':[" A "]," RECORD "}", "s: a -b;");
    offers(TIERED, "{'parts':[],'incomplete':true," RECORD "}", "s: -a -b;");
    offers(TIERED, "{'parts':[]," RECORD "}", "");
}

static void
the_oldest_comes_first(void **state)
{
    (void)state;
    offers(TIERED, "{'parts':[" A ",{'snapshot':'r','created_ns':4,'file':'b','volume':'slow'}]}",
           "r: slow/b;s: a;");
}

static void
a_temporary_snapshot_is_disposable(void **state)
{
    char name[GUEST_NAME_SIZE];
    (void)state;
    assert_true(guest_snapshot_is_temporary(guest_snapshot_temporary(name)));
    assert_true(guest_snapshot_is_backup_base(name));
    assert_int_equal(text_check_name(name), 0);
}

/* Releases before 0.3.0 refuse any version above 1. */
static void
journals_are_not_taken_for_each_other(void **state)
{
    static struct move move = { UUID, "one", "two", .count = 1, .items = { { .file = "a" } } };
    static struct move parsed;
    json_auto_t *journal = snapshot_journal_new("rollback", UUID, UUID, "s"), *again = NULL;
    CLEANUP_FREE char *text = json_dumps(journal, 0);
    (void)state;
    assert_int_equal(move_journal_parse(text, strlen(text), &parsed), BOT_EVERSION);
    assert_int_equal(snapshot_journal_parse(text, strlen(text), &again), 0);
    assert_true(snapshot_journal_is(again, "rollback"));
    for (int history = 0; history < 2; history++) {
        move.items[0].history = history;
        CLEANUP_FREE char *moving = move_journal_format(&move);
        json_auto_t *json = json_loads(moving, 0, NULL);
        assert_int_equal(json_number(json, "version"), 1 + history);
        assert_int_equal(snapshot_journal_parse(moving, strlen(moving), &again), -ENOENT);
        assert_int_equal(move_journal_parse(moving, strlen(moving), &parsed), 0);
        assert_int_equal(parsed.items[0].history, history);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(parts_are_found_wherever_they_have_moved),
        cmocka_unit_test(a_half_made_snapshot_is_not_offered),
        cmocka_unit_test(the_spare_file_of_a_move_is_left_out),
        cmocka_unit_test(other_files_do_not_join),
        cmocka_unit_test(missing_files_are_named),
        cmocka_unit_test(the_oldest_comes_first),
        cmocka_unit_test(a_temporary_snapshot_is_disposable),
        cmocka_unit_test(journals_are_not_taken_for_each_other),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
