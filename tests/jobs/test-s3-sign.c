/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Signature Version 4.  The keys and signatures are those of the examples in Amazon's S3 API
 * reference, "Signature Calculations for the Authorization Header". */
#include "backup/target/s3_sign.h"
#include "base/scope.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#define TIME "20130524T000000Z"

static void
check_get(const char *path, const struct s3_field *query, const char *range, const char *signature)
{
    CLEANUP_FREE char *resource = s3_resource_format(path, query);
    char hash[S3_HASH_SIZE], expected[300];
    s3_hash("", 0, hash);
    const struct s3_message message = {
        .method = "GET",
        .resource = resource,
        .time = TIME,
        .hash = hash,
        .headers = { { "host", "examplebucket.s3.amazonaws.com" },
                     { "range", range },
                     { "x-amz-content-sha256", hash },
                     { "x-amz-date", TIME } },
    };
    CLEANUP_FREE char *header = s3_sign(&message, "us-east-1", "KEY",
                                        "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY");
    snprintf(expected, sizeof expected,
             "AWS4-HMAC-SHA256 Credential=KEY/20130524/us-east-1/s3/aws4_request, "
             "SignedHeaders=host;%sx-amz-content-sha256;x-amz-date, Signature=%s",
             range ? "range;" : "", signature);
    assert_string_equal(header, expected);
}

static void
test_published_signatures(void **state)
{
    const struct s3_field none[S3_FIELDS_MAX] = { 0 };
    const struct s3_field lifecycle[S3_FIELDS_MAX] = { { "lifecycle", "" } };
    const struct s3_field list[S3_FIELDS_MAX] = { { "max-keys", "2" }, { "prefix", "J" } };
    (void)state;
    check_get("/test.txt", none, "bytes=0-9",
              "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");
    check_get("/", lifecycle, NULL,
              "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543");
    check_get("/", list, NULL, "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");
}

static void
test_encoding(void **state)
{
    const struct s3_field query[S3_FIELDS_MAX] = { { "continuation-token", "1+a/b==" },
                                                   { "delimiter", NULL },
                                                   { "prefix", "é ~*&%2B" } };
    CLEANUP_FREE char *resource = s3_resource_format("/b/../+ é~@?#", query);
    (void)state;
    assert_string_equal(resource,
                        "/b/../%2B%20%C3%A9~%40%3F%23"
                        "?continuation-token=1%2Ba%2Fb%3D%3D&prefix=%C3%A9%20~%2A%26%252B");
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_published_signatures),
        cmocka_unit_test(test_encoding),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
