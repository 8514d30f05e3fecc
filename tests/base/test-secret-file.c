/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Secrets as editors and shells save them. */
#include "base/secret_file.h"

#include "base/encoding.h"
#include "base/scope.h"
#include "tests/test.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>

#define BYTES(text) text, sizeof(text) - 1

static const struct secret_kind kind = { "key file" };
static char why[300];

static int
read_fd(const struct secret_kind *as, int fd, struct secret_file *file)
{
    char path[40];
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    return secret_file_read(as, path, file, why, sizeof why);
}

static int
read_bytes(const char *data, size_t size, mode_t mode, struct secret_file *file)
{
    CLEANUP_CLOSE int fd = memfd_create("secret", 0);
    assert_true(fchmod(fd, mode) == 0 && write(fd, data, size) == (ssize_t)size);
    return read_fd(&kind, fd, file);
}

static const char *
first_line(const char *data, size_t size)
{
    static char line[64];
    FILE *from = fmemopen((void *)data, size, "r");
    secret_read_line(from, line, sizeof line);
    fclose(from);
    return line;
}

static void
test_encodings(void **state)
{
    static const struct {
        const char *data;
        size_t size;
        const char *whole, *text;
    } cases[] = {
        { BYTES(""), "", "" },
        { BYTES(" a \r\n"), " a \r\n", " a \r\n" },
        { BYTES(ENCODING_BOM "xy"), ENCODING_BOM "xy", "xy" },
        { BYTES("\xff\xfex\0\xf1\0\n\0"), "x\xc3\xb1\n", "x\xc3\xb1\n" },
        { BYTES("\xfe\xff\0x\0y"), "xy", "xy" },
        { BYTES("x\0y\0"), "xy", "xy" },
        { BYTES("\xff\xfe\x80random"), "\xff\xfe\x80random", "\xff\xfe\x80random" },
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        CLEANUP_SECRET struct secret_file file = { 0 };
        assert_int_equal(read_bytes(cases[i].data, cases[i].size, 0400, &file), 0);
        assert_string_equal(file.whole, cases[i].whole);
        assert_string_equal(file.text, cases[i].text);
        assert_int_equal(file.size, strlen(cases[i].text));
    }
}

static void
test_refusals(void **state)
{
    static const char large[SECRET_FILE_BYTES_MAX + 1];
    const struct stat foreign = { .st_mode = S_IFREG | 0600, .st_uid = geteuid() + 1 };
    struct secret_file file = { 0 };
    (void)state;
    assert_int_equal(read_bytes(BYTES("sesame"), 0640, &file), BOT_ECONFIG);
    assert_non_null(strstr(why, "chmod 600"));
    assert_int_equal(read_bytes(BYTES("\xff\xfex\0y"), 0600, &file), BOT_ECONFIG);
    assert_non_null(strstr(why, "UTF-16"));
    assert_int_equal(read_bytes(large, sizeof large, 0600, &file), BOT_ECONFIG);
    assert_non_null(strstr(why, "64 KiB"));
    assert_int_equal(secret_file_read(&kind, "/", &file, why, sizeof why), BOT_ECONFIG);
    assert_int_equal(secret_file_read(&kind, "/no/such", &file, why, sizeof why), -ENOENT);
    assert_int_equal(secret_file_check(&kind, "f", &foreign, why, sizeof why), 0);
    assert_int_equal(secret_file_check(&(struct secret_kind){ "file", .must_own = true }, "f",
                                       &foreign, why, sizeof why),
                     BOT_ECONFIG);
    assert_null(file.whole);
}

static void
test_lines_and_tokens(void **state)
{
    char token[] = ENCODING_BOM " \r\na b\xc2\xa0\t\r\n", large[100];
    (void)state;
    assert_string_equal(first_line(BYTES(ENCODING_BOM " pass \r\nnext\n")), " pass ");
    assert_string_equal(first_line(BYTES("\xff\xfex\0\n\x01y\0\n\0z\0")), "x\xc4\x8ay");
    assert_string_equal(first_line(memset(large, 'x', sizeof large), sizeof large), "");
    assert_true(secret_has_outer_blank(token));
    assert_string_equal(secret_trim(token), "a b");
    assert_false(secret_has_outer_blank(token) || secret_has_outer_blank(""));
}

/* Any token is the same in every encoding, with any line end, from a file and from a stream. */
static void
test_random_tokens(void **state)
{
    static const char *const ends[] = { "", "\n", "\r\n", " \r\n", "\t\n\n" };
    static const struct {
        const char *mark;
        size_t width, at;
    } forms[] = {
        { "", 1, 0 },         { ENCODING_BOM, 1, 0 }, { "\xff\xfe", 2, 0 },
        { "\xfe\xff", 2, 1 }, { "", 2, 0 },
    };
    (void)state;
    for (unsigned round = 0, seed = 1; round < 1000; round++) {
        CLEANUP_SECRET struct secret_file file = { 0 };
        char token[41] = "", text[50], data[110] = "";
        size_t form = round % ARRAY_SIZE(forms), size = strlen(forms[form].mark);
        for (int i = 0, length = 2 + rand_r(&seed) % 39; i < length; i++)
            token[i] = (char)('!' + rand_r(&seed) % 94);
        snprintf(text, sizeof text, "%s%s", token, ends[rand_r(&seed) % 5]);
        memcpy(data, forms[form].mark, size);
        for (const char *at = text; *at; at++, size += forms[form].width)
            data[size + forms[form].at] = *at;
        assert_int_equal(read_bytes(data, size, 0600, &file), 0);
        assert_string_equal(file.text, text);
        assert_string_equal(secret_trim((char *)first_line(data, size)), token);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_encodings),
        cmocka_unit_test(test_refusals),
        cmocka_unit_test(test_lines_and_tokens),
        cmocka_unit_test(test_random_tokens),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
