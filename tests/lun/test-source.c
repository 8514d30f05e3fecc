/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Names of iSCSI LUNs: what is refused, and how the paths to one unit are put together. */
#include "tests/test.h"

#include "base/scope.h"
#include "lun/iscsi/iscsi_source.h"

#include <errno.h>
#include <string.h>

static void
test_invalid_sources(void **unused)
{
    (void)unused;
    static const char *const cases[] = {
        "iscsi://a/t/32768",
        "iscsi://a/t/1,",
        "iscsi://a/t/1,b",
        "iscsi://a/t/1,a/t/2",
        "iscsi://a,a/t/1",
        "iscsi://a//1",
        "iscsi://a/t/u/1",
        "iscsi://a/t/1?digest=header,b/u/1",
        "iscsi://a,b,c,d,e/t/1,f,g,h,i/u/1",
    };
    struct iscsi_source source;
    for (unsigned i = 0; i < ARRAY_SIZE(cases); i++) {
        char why[300] = "";
        assert_int_equal(iscsi_source_parse(cases[i], &source, why, sizeof why), -EINVAL);
        assert_non_null(strstr(why, "use iscsi://"));
    }
}

static void
test_merge(void **unused)
{
    (void)unused;
    static const struct lun_info naa = { .id_length = 9, .id = { 3, 0x60, 0x01, 0x40, 0x50 } };
    static const struct lun_info eui = { .id_length = 9, .id = { 2, 0x00, 0x25, 0x38 } };
    static const struct lun_info no_company = { .id_length = 9, .id = { 3, 0x60, 0, 0, 0x0e } };
    static const struct lun_info local = { .id_length = 9, .id = { 3, 0x30, 0, 0, 0x11 } };
    static const struct lun_info serial = { .id_length = 30, .id = { 0x80, 'A', 'B' } };
    static const struct {
        const char *more;
        const struct lun_info *info;
        const char *all;
    } cases[] = {
        { "iscsi://b:1/t/1", &serial, "iscsi://a:1,b:1/t/1" },
        { "iscsi://b:1/u/1", &naa, "iscsi://a:1/t/1,b:1/u/1" },
        { "iscsi://b:1,c:1/t/2", &eui, "iscsi://a:1/t/1,b:1,c:1/t/2" },
        { "iscsi://a:1/u/1", &naa, "iscsi://a:1/t/1" },
        { "iscsi://b:1/u/1", &no_company, "iscsi://a:1/t/1" },
        { "iscsi://b:1/u/1", &local, "iscsi://a:1/t/1" },
        { "iscsi://b:1/t/2", &serial, "iscsi://a:1/t/1" },
        { "iscsi://b:1,b:2,b:3,b:4,b:5,b:6,b:7,b:8/t/1", &naa,
          "iscsi://a:1,b:1,b:2,b:3,b:4,b:5,b:6,b:7/t/1" },
    };
    for (unsigned i = 0; i < ARRAY_SIZE(cases); i++) {
        struct iscsi_source source, more;
        char text[200];
        assert_int_equal(iscsi_source_parse("iscsi://a:1/t/1", &source, NULL, 0), 0);
        assert_int_equal(iscsi_source_parse(cases[i].more, &more, NULL, 0), 0);
        iscsi_source_merge(&source, &more, cases[i].info);
        assert_int_equal(iscsi_source_format(&source, text, sizeof text), 0);
        assert_string_equal(text, cases[i].all);
        assert_int_equal(iscsi_source_format(&source, text, strlen(cases[i].all)), -ENAMETOOLONG);
    }
}

/* Hosts find each other's sessions by mark and ISID, however they write the other paths. */
static void
test_a_path_keeps_its_names(void **unused)
{
    (void)unused;
    const struct lun_options options = { .host_id = "77c1e2a4-0a3b-4c5d-8e6f-102132435465" };
    struct iscsi_source both, alone;
    struct iscsi_login one, other;
    assert_int_equal(iscsi_source_parse("iscsi://a/t/1,b/u/2", &both, NULL, 0), 0);
    assert_int_equal(iscsi_source_parse("iscsi://b/u/2", &alone, NULL, 0), 0);
    assert_int_equal(iscsi_portal_mark(&both, 1), iscsi_portal_mark(&alone, 0));
    iscsi_login_for(&both, 1, 0, &options, "data", &one);
    iscsi_login_for(&alone, 0, 0, &options, "data", &other);
    assert_int_equal(one.isid, other.isid);
    assert_string_equal(one.target, "u");
    assert_int_equal(one.lun, 2);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_invalid_sources),
        cmocka_unit_test(test_merge),
        cmocka_unit_test(test_a_path_keeps_its_names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
