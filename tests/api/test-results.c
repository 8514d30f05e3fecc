/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Every verb declares its result, and the check of replies finds each kind of mismatch. */
#include "api/conform.h"

#include "api/alarm.h"
#include "api/shapes.h"
#include "base/scope.h"
#include "tests/test.h"

#include <stdlib.h>
#include <string.h>

/* Descriptions go into comments and POD unescaped. */
static void
check_help(const char *owner, const char *help)
{
    if (!help || !*help || strstr(help, "*/") || strpbrk(help, "<>\n"))
        fail_msg("%s: a description is missing, or has markup", owner);
}

static void check_definition(const char *owner, const struct api_shape *shape);

/* A named type is checked once, on its own. */
static void
check_shape(const char *owner, const struct api_shape *shape)
{
    if (shape && !shape->name)
        check_definition(owner, shape);
}

static void
check_definition(const char *owner, const struct api_shape *shape)
{
    struct api_field field, other;
    check_shape(owner, shape->item);
    for (const struct api_field *one = shape->fields; one && one->shape; one++) {
        if (one->key || shape->kind == SHAPE_CHOICE)
            check_help(owner, one->help);
        else
            assert_true(one->shape->kind == SHAPE_OBJECT && !one->shape->item);
        check_shape(owner, one->shape);
    }
    for (size_t i = 0; shape->kind == SHAPE_OBJECT && api_field_at(shape, i, &field); i++)
        for (size_t k = i + 1; api_field_at(shape, k, &other); k++)
            if (strcmp(field.key, other.key) == 0)
                fail_msg("%s has the key %s twice", owner, field.key);
}

static void
every_verb_declares_its_result(void **state)
{
    struct api_types types = { 0 };
    const struct api_verb *verb;
    struct api_field field;
    (void)state;
    for (size_t i = 0; (verb = api_verb_at(i)); i++) {
        if (!verb->result)
            fail_msg("\"%s\" declares no result", verb->summary);
        if (verb->flags & API_TASK && (!api_field_by_key(verb->result, "task", &field) ||
                                       !api_field_by_key(verb->result, "host", &field)))
            fail_msg("%s is a task: include shape_tasked", verb->call);
        check_shape(verb->summary, verb->result);
        check_shape(verb->summary, verb->prints);
        api_types_add(&types, verb->result);
        api_types_add(&types, verb->prints);
    }
    for (size_t i = 0; i < types.count; i++) {
        assert_true(i == 0 || strcmp(types.at[i - 1]->name, types.at[i]->name) < 0);
        check_help(types.at[i]->name, types.at[i]->help);
        check_definition(types.at[i]->name, types.at[i]);
    }
}

static void
check_message(const struct notice_kind *kind, const struct api_shape *values)
{
    struct api_field field;
    char key[64];
    for (const char *at = kind->message; (at = strchr(at, '{'));) {
        size_t length = strcspn(++at, ":=?}");
        snprintf(key, sizeof key, "%.*s", (int)length, at);
        if (!api_field_by_key(values, key, &field))
            fail_msg("%s: add a VALUE for \"%s\" to api/notices.def", kind->name, key);
        if (strncmp(at + length, ":size", 5) == 0 || strncmp(at + length, ":duration", 9) == 0)
            assert_ptr_equal(field.shape, INTEGER);
    }
}

static void
every_field_of_a_message_is_declared(void **state)
{
    (void)state;
    for (size_t i = 0; i < ALARM_KINDS; i++)
        check_message(&alarm_kinds[i], &shape_alarm_values);
    for (size_t i = 0; i < EVENT_KINDS; i++)
        check_message(&event_kinds[i], &shape_cluster_event);
}

/* clang-format off */
static const struct api_shape sample = GROUP(
    KEY("name", "", STRING),
    OPT("mode", "", ENUM("on", "off")),
    OPT("load", "", NULLABLE(NUMBER)),
    OPT("disks", "", ARRAY(OBJECT(KEY("size", "", INTEGER)))),
    OPT("flags", "", MAP(BOOLEAN)),
    OPT("either", "", ONE_OF(CASE("", ARRAY(STRING)), CASE("", &shape_failure),
                             CASE("", &shape_settings))),
    OPT("call", "", STRING),
    OPT("args", "", CALL_ARGUMENTS),
    OPT("result", "", CALL_RESULT),
    INCLUDE_OPTIONAL(shape_merged));
/* clang-format on */

/* Both texts have single quotes for double ones. */
static void
finds(const char *text, unsigned flags, const char *expected)
{
    CLEANUP_FREE char *quoted = strdup(text);
    char found[400] = "";
    const char *mismatch;
    json_t *item;
    for (char *at = quoted; (at = strchr(at, '\''));)
        *at = '"';
    json_auto_t *value = json_loads(quoted, JSON_DECODE_ANY, NULL);
    json_auto_t *mismatches = conform_check(&sample, value, flags);
    assert_non_null(value);
    json_object_foreach(mismatches, mismatch, item)
        snprintf(found + strlen(found), sizeof found - strlen(found), "%s; ", mismatch);
    for (char *at = found; (at = strchr(at, '"'));)
        *at = '\'';
    assert_string_equal(found, expected);
}

static void
all_mismatches_are_found(void **state)
{
    (void)state;
    finds("{'name':'a','mode':'on','load':1,'disks':[{'size':1}],'flags':{'x':true}}", 0, "");
    finds("{'name':'a','load':null,'unreachable':['h'],'either':{'settings':{}}}", 0, "");
    finds("null", 0, ".: unexpected 'null'; ");
    finds("{'token':{'a':['secret','too']},'mode':'dim'}", 0,
          ".token: undeclared {'a':['string']}; .mode: unexpected 'string'; .name: missing; ");
    finds("{'name':null,'disks':[{},{'size':1.5},{}],'flags':{'x':1}}", 0,
          ".name: unexpected 'null'; .disks[].size: missing; "
          ".disks[].size: unexpected 'number'; .flags.*: unexpected 'integer'; ");
    finds("{'disks':[{}]}", CONFORM_STARTED, ".disks[].size: missing; ");
    finds("{'name':'a','either':{'code':'','number':1}}", 0, ".either.message: missing; ");
    finds("{'name':'a','either':1}", 0, ".either: unexpected 'integer'; ");
    finds("{'name':'a','call':'job.delete','args':{'job':'j','x':1},'result':{}}", 0,
          ".args.job.delete.x: undeclared 'integer'; .result.job.delete.job: missing; ");
}

static void
mismatches_are_logged_only_on_request(void **state)
{
    const struct api_verb *verb = api_verb_by_call("failover.arm");
    json_auto_t *result = json_pack("{s:i}", "armed", 1), *status = json_object();
    json_auto_t *event = notice_values("event", "link.up", "text", "", "host", "a", "time_ms", 1,
                                       "seq", 1, "actor", "botellad", "link", "1");
    char path[] = "/tmp/botella-results-XXXXXX", text[400] = "";
    int fd = mkstemp(path);
    (void)state;
    setenv("BOTELLA_RESULT_LOG", path, 1);
    conform_log(verb, result, 0);
    conform_log(verb, result, CONFORM_PRINTED);
    alarm_raise(status, ALARM_HOST_SILENT, NULL, "which", "b", "herd", 1);
    conform_log_event("link.up", event);
    unsetenv("BOTELLA_RESULT_LOG");
    conform_log(verb, result, 0);
    unlink(path);
    assert_true(read(fd, text, sizeof text - 1) > 0);
    close(fd);
    assert_string_equal(text, "failover.arm: .armed: undeclared \"integer\"\n"
                              "botella failover arm: .armed: unexpected \"integer\"\n"
                              "raised host.silent\n"
                              "host.silent (alarm): .herd: undeclared \"integer\"\n"
                              "link.up (event): .link: unexpected \"string\"\n");
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_verb_declares_its_result),
        cmocka_unit_test(every_field_of_a_message_is_declared),
        cmocka_unit_test(all_mismatches_are_found),
        cmocka_unit_test(mismatches_are_logged_only_on_request),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
