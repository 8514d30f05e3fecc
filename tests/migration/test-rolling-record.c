/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The stored form of a rolling maintenance, which hosts of other releases read and write. */
#include "tests/test.h"

#include "base/text.h"
#include "daemon/migration/rolling_record.h"
#include "daemon/settings/settings.h"

/* Stands in for the cluster settings, with one value. */
struct settings {
    json_t *value;
};

static struct settings cluster;
static struct agent agent = { .host.name = "h1", .settings = &cluster };

json_t *
settings_get(const struct settings *settings, const char *section, const char *key)
{
    assert_string_equal(section, "maintenance");
    assert_string_equal(key, "rolling");
    return settings->value;
}

int
settings_set(struct settings *settings, const char *section, const char *key, json_t *value)
{
    json_decref(settings_get(settings, section, key));
    settings->value = value;
    return 0;
}

/* The JSON in these tests has single quotes. */
static json_t *
parse(const char *text)
{
    char copy[1024];
    text_copy(copy, text);
    for (char *c = copy; *c; c++)
        if (*c == '\'')
            *c = '"';

    json_t *json = json_loads(copy, 0, NULL);
    assert_non_null(json);
    return json;
}

static void
given(const char *text)
{
    json_decref(cluster.value);
    cluster.value = parse(text);
}

static void
assert_stored(const char *text)
{
    json_auto_t *expected = parse(text);
    assert_true(json_equal(cluster.value, expected));
}

static void
a_new_record_has_only_the_keys_that_it_needs(void **state)
{
    struct rolling_record record = {
        .hosts = { "h1", "h2" },
        .host_count = 2,
        .skipped = json_array(),
        .id = "x",
    };
    (void)state;

    assert_int_equal(rolling_record_store(&agent, &record, ROLLING_RUNNING), 0);
    assert_stored("{'hosts':['h1','h2'],'skipped':[],'next':0,'phase':'evacuate','hook':false,"
                  "'parallel':0,'migrations':0,'id':'x','by':'h1','state':'running'}");
    rolling_record_clear(&record);
}

static void
progress_keeps_the_keys_of_another_release(void **state)
{
    struct rolling_record record;
    (void)state;

    given("{'hosts':['h1','h2'],'skipped':['h3'],'next':0,'phase':'health','hook':true,"
          "'parallel':2,'migrations':3,'reboot':true,'upgrade':true,'timeout_ms':10000,'id':'x',"
          "'by':'h2','state':'stopped','volumes':['v'],'alarms':{'a ':'A'},'must_reboot':true,"
          "'later':{'key':[1]}}");
    assert_true(rolling_record_load(&agent, &record));
    assert_string_equal(rolling_record_rival(&agent), "h2");
    assert_int_equal(record.phase, ROLLING_HEALTH);
    assert_int_equal(record.reboot, ROLLING_REBOOT_NEEDED);

    record.next++;
    record.phase = ROLLING_INSTALL;
    json_decref(record.volumes);
    record.volumes = NULL;
    assert_int_equal(rolling_record_store(&agent, &record, ROLLING_RUNNING), 0);

    assert_stored("{'hosts':['h1','h2'],'skipped':['h3'],'next':1,'phase':'install','hook':true,"
                  "'parallel':2,'migrations':3,'reboot':true,'upgrade':true,'timeout_ms':10000,"
                  "'id':'x','by':'h1','state':'running','alarms':{'a ':'A'},'must_reboot':true,"
                  "'later':{'key':[1]}}");
    rolling_record_clear(&record);
}

static void
a_finished_or_malformed_record_is_not_loaded(void **state)
{
    static const char *const records[] = {
        "{'id':'x','hosts':['h1'],'next':1}",
        "{'id':'x','hosts':['h1'],'next':-1}",
        "{'id':'x','hosts':['h1',2],'next':0}",
        "{'hosts':['h1'],'next':0}",
        "[]",
    };
    struct rolling_record record;
    (void)state;

    for (size_t i = 0; i < sizeof records / sizeof *records; i++) {
        given(records[i]);
        assert_false(rolling_record_load(&agent, &record));
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_record_has_only_the_keys_that_it_needs),
        cmocka_unit_test(progress_keeps_the_keys_of_another_release),
        cmocka_unit_test(a_finished_or_malformed_record_is_not_loaded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
