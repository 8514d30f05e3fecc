/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The replies of S3 servers, S3 URLs, and the duration of a lock. */
#include "backup/target/s3_reply.h"
#include "backup/target/url.h"
#include "base/scope.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define VERSIONS(content) "<ListVersionsResult xmlns='urn:s3'>" content "</ListVersionsResult>"
#define LAST "<IsTruncated>false</IsTruncated>"
#define MORE "<IsTruncated>true</IsTruncated>"

static const char first_page[] = VERSIONS(
    MORE "<NextKeyMarker>a%2Bb+c</NextKeyMarker><NextVersionIdMarker>2+</NextVersionIdMarker>"
         "<DeleteMarker><Key>a%2Bb+c</Key><VersionId>3</VersionId></DeleteMarker>\n"
         "<Version><Key>a%2Bb+c</Key><VersionId>2+</VersionId><Size>5000000000</Size></Version>"
         "<EncodingType>url</EncodingType>");

static int
parse(struct s3_listing *listing, const char *text)
{
    return s3_listing_parse(listing, true, text, strlen(text));
}

static void
test_pages(void **state)
{
    struct s3_listing listing = { 0 };
    (void)state;
    assert_int_equal(parse(&listing, first_page), 0);
    assert_true(listing.is_truncated);
    assert_string_equal(listing.next, "a+b c");
    assert_string_equal(listing.next_version, "2+");
    assert_int_equal(parse(&listing, first_page), BOT_EPROTO); /* it would never end */
    assert_int_equal(parse(&listing,
                           VERSIONS(LAST
                                    "<CommonPrefixes><Prefix>d+&amp;/</Prefix></CommonPrefixes>")),
                     0);
    assert_false(listing.is_truncated);
    assert_int_equal(listing.count, 3);
    assert_int_equal(listing.entries[0].kind, S3_DELETE_MARKER);
    assert_string_equal(listing.entries[1].key, "a+b c");
    assert_true(listing.entries[1].kind == S3_OBJECT && listing.entries[1].size == 5000000000);
    assert_string_equal(listing.entries[2].key, "d+&/");
    s3_listing_clear(&listing);
}

static void
test_no_listing_has_gaps(void **state)
{
    static const char *const bad[] = {
        "<html>Sign in</html>",
        "<ListBucketResult>" LAST "</ListBucketResult>",
        VERSIONS(""),
        VERSIONS(MORE),
        VERSIONS(LAST "<Version><Key>a</Key><Size>1</Size></Version>"),
        VERSIONS(LAST "<Version><Key>a</Key><VersionId>1</VersionId></Version>"),
        VERSIONS(LAST "<Version><Key>a</Key><VersionId>1</VersionId><Size>-1</Size></Version>"),
        VERSIONS(LAST "<CommonPrefixes><Prefix>a<b/>c</Prefix></CommonPrefixes>"),
        "<!DOCTYPE a [<!ENTITY e 'x'>]>" VERSIONS(LAST),
    };
    struct s3_listing listing = { 0 };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
        if (parse(&listing, bad[i]) != BOT_EPROTO)
            fail_msg("accepted: %s", bad[i]);
    for (size_t size = 0; size < strlen(first_page); size++)
        assert_int_equal(s3_listing_parse(&listing, true, first_page, size), BOT_EPROTO);
    s3_listing_clear(&listing);
}

static void
test_retention(void **state)
{
    static const char good[] = "<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>"
                               "2040-01-01T00:00:01.000Z</RetainUntilDate></Retention>";
    static const char bad[] = "<Retention><RetainUntilDate>soon</RetainUntilDate></Retention>";
    char date[S3_DATE_SIZE];
    int64_t until_s = 0;
    bool is_compliance = true;
    (void)state;
    assert_int_equal(s3_retention_parse(good, strlen(good), &until_s, &is_compliance), 0);
    assert_true(until_s == 2208988801 && !is_compliance);
    assert_string_equal(s3_date_format(until_s, date), "2040-01-01T00:00:01Z");
    assert_int_equal(s3_retention_parse(bad, strlen(bad), &until_s, &is_compliance), BOT_EPROTO);
}

static void
test_retention_in_time_zones(void **state)
{
    static const struct {
        const char *date;
        int error;
    } cases[] = {
        { "2040-01-01T00:00:01Z", 0 },
        { "2040-01-01T00:00:01.000000000Z", 0 },
        { "2040-01-01T00:00:01+00:00", 0 },
        { "2040-01-01T05:45:01+05:45", 0 },
        { "2039-12-31T21:00:01.5-03:00", 0 },
        { "2040-01-01T00:00:01", BOT_EPROTO },
        { "2040-01-01T00:00:01+01:00 DST", BOT_EPROTO },
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        char text[200];
        int64_t until_s = 0;
        snprintf(text, sizeof text, "<Retention><RetainUntilDate>%s</RetainUntilDate></Retention>",
                 cases[i].date);
        assert_int_equal(s3_retention_parse(text, strlen(text), &until_s, &(bool){ false }),
                         cases[i].error);
        assert_int_equal(until_s, cases[i].error ? 0 : 2208988801);
    }
}

static void
test_a_listing_means_no_object_lock(void **state)
{
    static const char listing[] = "<ListBucketResult>" LAST "</ListBucketResult>";
    static const char page[] = "<html>Sign in</html>";
    bool is_enabled = true, has_default = true;
    (void)state;
    assert_int_equal(s3_lock_configuration_parse(page, strlen(page), &is_enabled, &has_default),
                     BOT_EPROTO);
    assert_int_equal(s3_lock_configuration_parse(listing, strlen(listing), &is_enabled,
                                                 &has_default),
                     0);
    assert_false(is_enabled || has_default);
}

static void
test_urls_and_durations(void **state)
{
    static const char *const bad_urls[] = { "s3://bucket", "s3:///bucket", "s3://host/a/../b",
                                            "s3://host//b", "s3://key:secret@host/b" };
    static const char *const bad_times[] = { "", "30", "3m", "0d", "3651d", "1.5d", "5ms", "1y" };
    struct target_error why;
    struct target_url url;
    int64_t seconds = 0;
    (void)state;
    assert_int_equal(target_url_parse("s3+http://host:9000/bucket/a/", &url, &why), 0);
    assert_true(url.kind == TARGET_S3_HTTP && url.port == 9000);
    assert_string_equal(url.path, "/bucket/a");
    for (size_t i = 0; i < ARRAY_SIZE(bad_urls); i++)
        assert_int_equal(target_url_check(bad_urls[i], &why), BOT_ECONFIG);
    assert_true(target_lock_for_parse("3650 days", &seconds) && seconds == 3650 * 86400LL);
    assert_true(target_lock_for_parse("12h", &seconds) && seconds == 43200);
    for (size_t i = 0; i < ARRAY_SIZE(bad_times); i++)
        assert_false(target_lock_for_parse(bad_times[i], &seconds));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_pages),
        cmocka_unit_test(test_no_listing_has_gaps),
        cmocka_unit_test(test_retention),
        cmocka_unit_test(test_retention_in_time_zones),
        cmocka_unit_test(test_a_listing_means_no_object_lock),
        cmocka_unit_test(test_urls_and_durations),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
